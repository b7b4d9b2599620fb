/*
 * wakeups.h - the letters between a key's registry and its blocked clients.
 *
 *     WAKE     to the client's worker: retry the command
 *     CANCEL   to the registry's node: the client no longer waits
 *
 * Both have the same payload, in which `node` and `worker` are the sender's:
 *
 *     u16 node | u8 worker | u64 serial | u8 database | key
 */
#ifndef NODE_SERVICES_BLOCKED_WAKEUPS_H
#define NODE_SERVICES_BLOCKED_WAKEUPS_H

#include "node/services/service/mail.h"
#include "redis/pubsub/waiters.h"

struct wakeup {
    struct waiter_id from;
    uint32_t db;
    struct bytes key;
};

/* Send WAKE for the changed keys, or for as many as one turn has time for. */
void wakeups_send(struct worker *worker);
/* Withdraw a blocked command of this worker from a key's registry. */
void wakeups_cancel(struct worker *worker, uint16_t node, uint64_t serial,
                    uint32_t db, struct bytes key);
/* Return false if the payload is malformed. */
bool wakeups_decode(struct bytes payload, struct wakeup *wakeup);
void wakeups_on_cancel(struct worker *worker, const struct wakeup *cancel);

#endif
