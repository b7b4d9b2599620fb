/*
 * agreed.h - add lines to the text that all members share (pairs.h).
 */
#ifndef NODE_SERVICES_SETTINGS_AGREED_H
#define NODE_SERVICES_SETTINGS_AGREED_H

#include "config/settings.h"
#include "node/services/service/service.h"
#include "node/services/settings/pairs.h"

struct ring;

/* A member_seniority() follows. The line is dropped when that number is freed.
 */
#define AGREED_PRIMARIES "primaries-"

/*
 * Save and publish lines, ignoring their `version`. Names contain no spaces;
 * values are one line and not empty. Returns false, and changes nothing, if the
 * node is switching rings or the text is full. Call on any worker, between
 * ring_enter and ring_leave.
 */
bool agreed_put_all(struct worker *worker, const struct pair *lines,
                    uint32_t count);
bool agreed_put(struct worker *worker, struct bytes name, struct bytes value);
/* Return true if this ring-wide setting has a line under its own name. */
bool agreed_has_setting(enum setting id);
/* Make this node's value of a setting of ring_config.h the ring's, and append
 * its line. Return false as agreed_put does. Takes the ring lock. */
bool agreed_share(struct worker *worker, enum setting id, struct buf *line);
/* Apply such a line at once and return true if it is news. Takes the ring
 * lock. */
bool agreed_adopt(struct worker *worker, enum setting id, struct bytes lines);

/* Return all lines. Needs the ring lock. */
struct bytes agreed_text(const struct ring *ring);

/* Worker 0. */
void agreed_start(struct ring *ring);
/* Publishes what was set here, takes over what is news. Not before the store
 * has the ring's key. Return false if there was no news. */
bool agreed_take(struct worker *worker);
/* Apply the saved eviction rules, before any key is loaded. */
void agreed_recall(struct ring *ring);
/* Put the edited eviction rules of kula.conf in force. Without a ring, nothing
 * tells when the workers have left the old table. It is returned then, for the
 * caller to free after they stop. */
struct policy_rules *agreed_reload_policies(struct node *node);
/* Another ring has other ones. */
void agreed_forget(struct ring *ring);
/* SET and DEL of KULA.PREFIX and KULA.DATABASE: any worker. */
const char *agreed_prefix(struct cmd_call *call,
                          const struct prefix_rule *rule);

extern const struct service agreed_service;

#endif
