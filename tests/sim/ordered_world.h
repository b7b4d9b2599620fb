/*
 * ordered_world.h - a ring with ordered replication, its clients and oracles.
 */
#ifndef SIM_ORDERED_WORLD_H
#define SIM_ORDERED_WORLD_H

#include "sim/threads.h"

enum { ORDERED_NODES_MAX = 9, ORDERED_COUNTERS = 3 };

struct ordered_world {
    struct sim *sim;
    struct sim_ring ring;
    const struct sim_log *log; /* NULL: no commit log */
    bool has_threads;          /* the seed interleaves the workers */
    bool may_lose;             /* acknowledged writes, from now on */
    uint32_t level;            /* the ring's first feature level; 0: highest */
    uint32_t nodes;            /* that exist; some may be down */
    /* A bit for each node whose clients may get errors. */
    uint32_t disturbed;
    uint32_t unlinked; /* likewise, if it has only lost its link to one other */
    uint32_t members;  /* a bit for each node that is in the ring */
    uint32_t levels[ORDERED_NODES_MAX]; /* as last seen; 0 for a new node */
    bool is_calm;                       /* ends ordered_shake() */
    bool is_noisy;
    char failure[320]; /* the first; empty: none */
    struct ordered_clients *clients;
    uint64_t replies, errors;
    int64_t longest_ms; /* that a client of an undisturbed node has waited */
};

/* `world` has its ring and node count. `started` of the nodes start at once. */
void ordered_start(struct ordered_world *world, uint64_t seed, uint32_t workers,
                   uint32_t started, bool is_noisy);
/* Give half of the seeds a history (past.h), after which the keys counter0,
 * counter1 and so on are old. */
void ordered_live(struct ordered_world *world, uint32_t counters);
void ordered_fail(struct ordered_world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Run until all nodes that are up have whole copies and no change is left.
 * Return false, as a failure, if that does not happen. */
bool ordered_settle(struct ordered_world *world);
/* Run until every node that is up has the same keys as the other members. */
void ordered_check_copies(struct ordered_world *world);
/* Return true if `node` knows that member `number` is leaving or removed. */
bool ordered_is_dismissed(const struct ordered_world *world, uint32_t node,
                          uint32_t number);
/* The feature level of a node that is up. */
uint32_t ordered_level(const struct ordered_world *world, uint32_t node);
/* The number of the node in the ring, or 0. */
uint32_t ordered_number(const struct ordered_world *world, uint32_t node);

/* ordered_faults.c */
/* Return one of the nodes whose bits are set. */
uint32_t ordered_pick(struct ordered_world *world, uint32_t among);
/* Start partitions and pauses in the background. `context` is the world. */
void ordered_shake(void *context);
/* One node fails and returns, or a member changes. Adds to `disturbed`. */
void ordered_disturb(struct ordered_world *world);
/* A node joins, or this one leaves or is removed. */
void ordered_change_members(struct ordered_world *world, uint32_t node);

/* ordered_crashes.c; these need a commit log. */
/* Perhaps crash two nodes or all, without losing an acknowledged write. */
void ordered_crash(struct ordered_world *world);
/* All nodes lose power, if possible in a handover, and start again. */
void ordered_cut_power(struct ordered_world *world);

/* ordered_disk.c; without a commit log, these do nothing. */
/* Give a node that has just started a disk tier. */
void ordered_attach_disk(const struct ordered_world *world, uint32_t node);
/* Move the key's value to disk at most nodes. Return at how many. */
uint32_t ordered_spill(const struct ordered_world *world, struct bytes name);

/* ordered_clients.c */
void ordered_clients_start(struct ordered_world *world);
/* Stop the clients, and check the final counters and the queue. */
void ordered_clients_end(struct ordered_world *world);

#endif
