/*
 * dead_keys.h - keep tombstones and element stamps within their budgets.
 *
 * Only a primary can shed tombstones or omit stamps (store/shed.h). A node with
 * too many therefore asks all others, with FRAME_DEAD_KEYS
 * (replication/hints/confirmation.h). replication/hints/README has the rules.
 */
#ifndef NODE_DEAD_KEYS_H
#define NODE_DEAD_KEYS_H

#include "base/buf.h"
#include "node/services/service/service.h"

/* On any worker. Return false if the frame is malformed. */
bool dead_keys_frame(struct worker *worker, struct bytes payload);

extern const struct service dead_keys_service;

#endif
