/*
 * report_data.h - the facts that the KULA.* reports and INFO have in common.
 *
 * Facts of three owners are put together here: what nodes say of themselves
 * (members, under the ring's lock), what this node knows of its replica sets
 * (replication/host/summary.h), and what follows from the facts (the map, which
 * no one frees during a turn).
 *
 * A node without a ring answers as a ring of one whose slots are all its own.
 */
#ifndef NODE_REPORTS_REPORT_DATA_H
#define NODE_REPORTS_REPORT_DATA_H

#include "cluster/replication/host/summary.h"
#include "node/services/service/api.h"
#include "redis/command/command.h"

/* What one report is made from. */
struct report {
    struct cmd_call *call;
    struct reply *reply;
    struct node *node;
    struct ring *ring;                /* NULL: alone */
    struct ring_view *view;           /* likewise */
    const struct sets_status *status; /* all zero if alone */
    struct summary_totals totals;     /* likewise */
    const struct ring_map *map;       /* NULL: alone, or not placed yet */
    struct share *shares;             /* owned; by number; NULL: not counted */
    uint32_t self;                    /* own number, once there is a map */
    uint32_t least, most;             /* copies of a slot in reach, over all */
    uint32_t pending_slots;           /* that wait for a newcomer */
};

struct share {
    uint32_t owned, first, pending; /* slots */
};

struct figures {
    uint64_t hints, dirty, unsettled, keys, memory_bytes, ops_per_s;
};

void report_init(struct report *report, struct cmd_call *call);
/* Fill shares, least, most and pending_slots. The caller frees shares. */
void report_count_shares(struct report *report);

/* This node's own, which are newer than what it last told others. */
struct figures report_own_figures(const struct report *report);
/* Count the owned slots that wait for an absent owner because this node may
 * have lost writes. Call after report_count_shares. */
uint32_t report_partial_slots(const struct report *report);
const char *report_ring_name(const struct report *report);
uint64_t report_repaired_keys(const struct sets_status *status);

#endif
