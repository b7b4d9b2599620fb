/*
 * ring_view.h - what a node's workers know about the ring: the map, each
 * member's health, and the quorums in effect.
 *
 * There is one struct ring_view per node. node/ keeps it up to date, and any
 * thread reads it without a lock.
 */
#ifndef CLUSTER_MEMBER_RING_VIEW_H
#define CLUSTER_MEMBER_RING_VIEW_H

#include "ring/map.h"
#include "storage/store/replicate.h"

#include <stdatomic.h>

/* Flags that node/ derives from links and gossip. */
enum peer_health {
    PEER_REACHABLE = 1, /* a link is open and responsive */
    PEER_RETURNING = 2, /* catching up or stopping, so not a primary */
    PEER_DOWN = 4,      /* confirmed by two witnesses */
    PEER_JOINING = 8,
    PEER_PROBATION = 16, /* flapping, so not a primary */
    PEER_SILENT = 32,    /* no heartbeat by any route: SUSPECT or DOWN */
    PEER_AWAY = 64,      /* there is a home data centre, and it is in another */
    PEER_PASSIVE = PEER_RETURNING | PEER_PROBATION,
};

struct ring_view {
    struct store *store;
    uint32_t slot_count;
    uint32_t self;                /* node number */
    struct ring_map *_Atomic map; /* replaced by worker 0; see node.h */
    _Atomic bool is_alone;        /* in a ring of one */
    _Atomic uint32_t unsettled;   /* owned slots whose copies are not whole */
    _Atomic int64_t missed_ms;    /* a member last became unreachable */
    /* Past this time, the node has stalled or restarted. Others may have taken
     * provisional writes, although it never saw them missing. */
    _Atomic int64_t watched_until_ms;

    /* By member, including this node. */
    _Atomic uint8_t health[RING_NUMBERS]; /* enum peer_health */
    _Atomic uint64_t dc[RING_NUMBERS]; /* the hash of its data centre's name */

    _Atomic uint8_t r_as_set, w_as_set; /* see ring/quorum_plan.h */
    _Atomic bool three_is_majority;
    _Atomic bool is_spreading;  /* the copies beyond three do not vote yet */
    _Atomic uint64_t voting_dc; /* the home, if the sets have only-home-votes */
    /* Settings, as in effect. */
    _Atomic uint32_t read_quorum, write_quorum;
    /* sloppy-quorum, or 0; and the same unless the ring's R or W is explicit */
    _Atomic uint8_t sloppy_quorum, sloppy_r, sloppy_w;
    /* With `sloppy-quorum majority`, those are 0. Sloppy service then needs so
     * many of the nodes for which ring_view_is_local_owner() holds. */
    _Atomic uint32_t sloppy_majority;
    _Atomic bool is_outnumbered; /* it reached fewer at the last tick */
    /* By default, a node that reaches under half of the owners serves no sloppy
     * key. node/minority.c sets these, and coord/minority.h applies them. */
    _Atomic bool is_minority;
    _Atomic bool stops_clients; /* and only that rule stops their commands */
    _Atomic bool awaits_others; /* sloppy-after-ms has yet to pass */
    /* For coord/queue/disconnect.h. Unlike is_unavailable, the first one covers
     * every prefix, and is not set while a node only waits for its peers. */
    _Atomic bool serves_no_key;
    _Atomic int64_t close_log_due_ms;
    /* With `replicas auto`, the most owners that a slot has; otherwise 0. */
    _Atomic uint32_t auto_copies;
    /* read-lease-ms, or 0 if read-quorum is set above 1 */
    _Atomic uint32_t lease_ms;
    _Atomic bool is_strict;           /* quorum-mode strict */
    _Atomic uint8_t scope;            /* enum quorum_scope */
    _Atomic bool is_conditional_safe; /* conditional-writes */
    _Atomic uint64_t hints_max_bytes;
    _Atomic bool is_lean; /* some prefix has fewer copies than the ring */
    uint32_t lean_least; /* smallest value replaced by a stub; set at startup */
    _Atomic bool has_pressure; /* tombstones take more than their share */
};

/* The store is borrowed. Free the result with mem_free(), after its map. */
struct ring_view *ring_view_new(struct store *store);

static inline const struct ring_map *
ring_view_map(const struct ring_view *view)
{
    return atomic_load_explicit(&view->map, memory_order_acquire);
}

static inline uint32_t
ring_view_health(const struct ring_view *view, uint32_t number)
{
    return atomic_load_explicit(&view->health[number], memory_order_relaxed);
}

static inline uint64_t
ring_view_dc(const struct ring_view *view, uint32_t number)
{
    return atomic_load_explicit(&view->dc[number], memory_order_relaxed);
}

/* Return true if the member is reachable, in sync and not stopping. */
static inline bool
ring_view_may_inherit(const struct ring_view *view, uint32_t number)
{
    return (ring_view_health(view, number) &
            (PEER_REACHABLE | PEER_RETURNING)) == PEER_REACHABLE;
}

/* Return what a request must name to get a quorum of so many owners. */
uint8_t ring_view_as_set(const struct ring_view *view, uint32_t owners);
/* Return the fewest nodes that can take a write with the ring's settings. */
uint32_t ring_view_least_w(const struct ring_view *view);
/* Return true if the member owns slots, and is in this node's data centre. */
bool ring_view_is_local_owner(const struct ring_view *view, uint32_t number);
/* Cap a quorum at the number of owners. */
uint32_t ring_view_cap(uint32_t quorum, const struct ring_list *list);
/* The ring's W and R, capped likewise. */
uint32_t ring_view_w(const struct ring_view *view,
                     const struct ring_list *list);
uint32_t ring_view_r(const struct ring_view *view,
                     const struct ring_list *list);

/* N - W + 1: the number of owners that overlaps every write quorum. */
static inline uint32_t
ring_view_overlap(uint32_t n_eff, uint32_t w)
{
    return n_eff >= w ? n_eff - w + 1 : 1;
}

#endif
