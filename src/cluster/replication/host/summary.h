/*
 * summary.h - the state of a node's sets at the last tick, for its reports.
 *
 * A report can run inside a transaction, which holds the sets' lock. The
 * summary therefore has a lock of its own.
 */
#ifndef CLUSTER_REPLICATION_HOST_SUMMARY_H
#define CLUSTER_REPLICATION_HOST_SUMMARY_H

#include "cluster/replication/host/sets.h"
#include "ring/sets.h"

struct summary;

struct summary *summary_new(void);
void summary_free(struct summary *summary);
/* The sets' lock must be held. */
void summary_update(struct sets *sets);

/* ---- Any thread, with or without the sets' lock ---- */

struct summary_set {
    uint64_t id;
    uint64_t tenure;    /* the highest that this node has promised */
    uint16_t holder;    /* its primary, if that is reachable */
    bool has_tenure;    /* this node is that primary */
    bool has_committed; /* and takes ordered writes */
    bool is_settled;
    uint8_t dirty_count;
    uint16_t dirty[RING_OWNERS_MAX]; /* members that lack entries; see lag.h */
};

/* All zero if the slot's set does not run on this node. */
struct summary_set summary_of_slot(const struct sets *sets, uint32_t slot);

struct summary_peer {
    uint32_t dirty_slots;
    uint32_t fed_slots; /* in which it is this node's feeder */
    uint64_t hints;     /* those that wait for it */
};

struct summary_peer summary_of_peer(const struct sets *sets, uint32_t node);

/* Prepared transactions, each counted in every set that this node leads, or
 * that has no primary. */
struct summary_prepares {
    uint32_t count;
    uint32_t stuck;          /* those that are older than a few seconds */
    struct ring_set awaited; /* the oldest one cannot finish without this set */
};

struct summary_totals {
    struct summary_prepares prepares;
    uint64_t held_keys;   /* by windows */
    uint32_t dirty_slots; /* for at least one peer */
    uint32_t fed_slots;   /* that this node gets from feeders */
    uint32_t leaderless;  /* slots of this node's sets without a primary */
    uint32_t stranded;    /* unsettled slots that need absent owners or space */
    bool awaits_copy;     /* see rset_awaits_copy() */
    bool is_repairing;    /* at either end */
    int64_t oldest_hint_ms;   /* wall time; 0: there is no hint */
    uint64_t entries_sent;    /* counted once for each follower */
    uint64_t entries_applied; /* as a follower */
    uint64_t feeder_failures;
};

struct summary_totals summary_totals(const struct sets *sets);

#endif
