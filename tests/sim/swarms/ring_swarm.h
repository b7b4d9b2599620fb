/*
 * ring_swarm.h - the state of one seed of ring_swarm, shared by its parts:
 *
 *   ring_swarm.c         options, batches of seeds and totals
 *   ring_swarm_run.c     one seed: its plan, clients and final checks
 *   ring_swarm_faults.c  its faults and membership changes
 *   ring_swarm_large.c   distant nodes that load and refill for a long time
 */
#ifndef SIM_RING_SWARM_H
#define SIM_RING_SWARM_H

#include "sim/check.h"
#include "sim/probes.h"
#include "sim/swarms/churn.h"
#include "sim/types_client.h"

enum {
    SEVERAL_FROM = 100 * 1000, /* seeds from here on: commands over several
                                * slots, too */
    PROBES_FROM = 100 * 1000 * 1000,
};

struct swarm_options {
    const char *watched; /* --watch: a key's name; NULL */
    bool quorums;        /* connections and prefixes have their own */
    bool lean;           /* a third owner keeps no values */
    bool churn;          /* members leave, are replaced and join again */
    bool logs;           /* appendonly yes */
    bool types;          /* the clients use collections instead of strings */
    bool datacenters;    /* a WAN, scopes and a home */
    bool hints;          /* holders of hints lose their data */
    bool threads;        /* the workers are interleaved */
    bool large;          /* loads and refills are long, and nodes distant */
};

/* What a seed is about. */
struct plan {
    uint32_t nodes, clients;
    uint32_t joiners; /* come while clients are at work */
    bool has_faults, is_strict, has_jumps, keeps_siblings;
    bool keeps_jumps; /* so several clocks are wrong, and expiry has no bound */
    bool writes_alone;    /* W = R = 1; then no memory is lost */
    bool serves_in_pairs; /* sloppy-quorum 2, so counters and sets merge */
    bool heals_itself; /* replace-after is short; nothing else loses a copy */
    bool has_rounds;   /* of anti-entropy: else marks and hints must do */
    int64_t fault_ms;  /* how long there are faults */
    uint32_t fault_one_in;  /* steps */
    enum log_policy policy; /* of the logs */
    bool has_flushes, has_evictions;
    uint32_t datacenters; /* 0: one */
    bool has_stale_reads; /* read and write quorums need not overlap */
};

struct world {
    struct swarm_options with;
    struct plan plan;
    struct sim *sim;
    struct sim_ring *ring; /* a node reads it at each start */
    uint32_t wrong_clock;  /* the node whose clock jumped last */
    int64_t wrong_by_ms;
    struct rng dice; /* of the faults; not the world's */
    struct history history;
    struct ring_clients *clients;
    struct types_clients *types; /* NULL: none in this run */
    struct check_versions *versions;
    struct probes *probes;             /* NULL: none in this run */
    struct availability *availability; /* likewise */
    struct churn churn;
    struct check_rules rules;
    struct verdict verdict;
    int64_t back_ms[SIM_NODES_MAX]; /* a crashed node starts again then */
    int64_t heal_ms;                /* 0: nothing is cut */
    uint32_t present;               /* nodes that have been started once */
    bool may_lose;                  /* settled since the last lost memory */
    bool is_noisy;
    uint32_t recycled;
    bool has_exiled; /* a node has been replaced, to return from old files */
    int64_t full_until_ms[SIM_NODES_MAX]; /* of its disk; 0: it has space */
    bool has_edited_racks;
    uint32_t several; /* see ring_client.h */
    struct {
        uint32_t node;
        int64_t until_ms; /* at the latest; 0: no node is refilled slowly */
    } refill;
};

enum fault_kind {
    LOST_TOLD,
    LOST_SILENTLY,
    LOST_HINTS,
    KEPT,
    ALL_DOWN,
    PAUSE_SHORT,
    PAUSE_LONG,
    CUT_HALVES,
    CUT_ONE,
    CUT_PAIR,
    CUT_ONE_WAY,
    RESET,
    JUMP_SMALL,
    JUMP_LARGE,
    JOIN,
    CHANGE,
    WIPED,
    REMOVED,
    LEAVER_LOST,
    FULL_DISK,
    PAST_FULL_DISK,
    RACK_EDIT,
    RACKS_ADOPTED,
    LONG_REFILL,
    SLOW_LINKS,
    OFFSETS,
    DRIFT,
    SEVERAL_WORKERS,
    NO_ROUNDS,
    SIBLINGS,
    FAULT_KINDS
};

struct totals {
    uint64_t commands, refused, unknown, events;
    uint64_t faults[FAULT_KINDS];
    int64_t simulated_ms;
};

/* Run one seed and add to `totals`. Return true if the oracles found nothing;
 * otherwise print what they found, unless `is_quiet`. */
bool swarm_run_seed(uint64_t number, const struct swarm_options *with,
                    bool is_noisy, bool is_quiet, uint64_t *trace,
                    struct totals *totals);

/* Inject one random fault, if the plan allows the one that is drawn. */
void faults_inject(struct world *world, struct totals *totals);
/* Cut two nodes off so that hints arise, and soon wipe a node that has some. */
void faults_wipe_hints(struct world *world, struct totals *totals);
/* Crash a node that is up, and wipe its log or all its files. */
void faults_wipe(struct world *world, uint32_t node, bool keeps_id);
/* End the faults that are due, or all of them if `at_once`. */
void faults_end(struct world *world, bool at_once);
/* Start the next node that has never run. */
/* Now and then, change only-home-votes or the home. */
void faults_change_votes(struct world *world);
void faults_join(struct world *world, struct totals *totals);
/* Now and then, propose a membership change, wipe a node, fill its disk, edit
 * the racks, or disturb a node that is being drained. */
void faults_change_members(struct world *world, struct totals *totals);
/* Keep the disks full that are due to be, or free all if `at_once`. */
void faults_keep_disks_full(struct world *world, bool at_once);
/* A removed node exits, and a new one starts at its address. */
void faults_recycle_removed(struct world *world, bool at_once);

/* With --large. Move the nodes of a quiet ring apart, and fill it. */
void large_begin(struct world *world);
/* Now and then, replace a node's disk and have it refilled slowly. */
void large_step(struct world *world, struct totals *totals);
/* Start a node, which may then load for a long time. */
void large_start(struct world *world, uint32_t node);
/* Check that the ring still has all keys of large_begin(). */
void large_check(struct world *world);

#endif
