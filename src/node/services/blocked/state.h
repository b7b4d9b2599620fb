/*
 * state.h - what the files of this folder share.
 */
#ifndef NODE_SERVICES_BLOCKED_STATE_H
#define NODE_SERVICES_BLOCKED_STATE_H

#include "base/hash_index.h"
#include "base/timer_heap.h"
#include "node/services/service/api.h"

struct blocked_clients {
    struct hash_index by_serial;
    struct timer_heap timers;
    uint64_t last_serial;
    uint64_t oldest_serial;   /* no client has an earlier one */
    struct renewal *renewals; /* owned, by node number; or NULL */
    uint64_t ring_view;       /* a hash of the map and of who is reachable */
};

static inline struct blocked_clients *
blocked_clients(const struct worker *worker)
{
    return worker_state(worker, SERVICE_BLOCKED);
}

#endif
