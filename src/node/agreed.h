/*
 * agreed.h - add lines to the text that all members share (pairs.h).
 */
#ifndef NODE_AGREED_H
#define NODE_AGREED_H

#include "config/settings.h"
#include "node/pairs.h"

struct worker;

/*
 * Save and publish lines, ignoring their `version`. Names contain no spaces;
 * values are one line and not empty. Returns false, and changes nothing, if the
 * node is switching rings or the text is full. Call on any worker, between
 * ring_enter and ring_leave.
 */
bool agreed_put_all(struct worker *worker, const struct pair *lines,
                    uint32_t count);
bool agreed_put(struct worker *worker, struct bytes name, struct bytes value);
/* Return true if even a plain CONFIG SET changes this on every node. */
bool agreed_has_setting(enum setting id);

#endif
