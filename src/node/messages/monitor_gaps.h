/*
 * monitor_gaps.h - the nodes whose monitors may have missed this node's lines.
 *
 * Links and monitor_relay.c set these flags. Any thread may use them.
 */
#ifndef NODE_MESSAGES_MONITOR_GAPS_H
#define NODE_MESSAGES_MONITOR_GAPS_H

#include "node/services/service/api.h"

struct monitor_gaps {
    _Atomic bool of[RING_NUMBERS];
};

static inline struct monitor_gaps *
monitor_gaps(const struct worker *worker)
{
    return node_state(worker_node(worker), SERVICE_MONITOR);
}

#endif
