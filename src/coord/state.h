/*
 * state.h - the state of one worker's coordinator. It declares data only; each
 * group of fields names the module that maintains it.
 */
#ifndef COORD_STATE_H
#define COORD_STATE_H

#include "base/memory.h"
#include "coord/admission.h"
#include "coord/coord.h"
#include "coord/noop_writes.h"
#include "coord/op.h"
#include "coord/peer_ops.h"
#include "coord/slot_waits.h"
#include "pubsub/hash_index.h"
#include "store/write_context.h"

enum { REPLY_MOST = 512 << 20 };

/* Why the guard refused to run a command. */
enum obstacle {
    OBSTACLE_OTHER,       /* no tenure, too few owners, or a value on disk */
    OBSTACLE_OPEN_TENURE, /* its keys must be fetched first */
    OBSTACLE_LOST_VALUE,  /* other owners must be asked for a value */
    OBSTACLE_LOAN,        /* a slot is on loan */
};

/* The local execution in progress. It is reused for every command. */
struct execution {
    struct quorum quorum;
    enum obstacle obstacle;
    bool is_short;     /* one of its tenures is short */
    bool is_steady;    /* its tenure and slot allow noop_writes.h */
    bool lacks_owners; /* a sloppy write can reach fewer than the ring's W */
    struct touched *touched; /* owned */
    uint32_t touched_count, touched_room;
    uint32_t *named; /* owned; hash index of a long `touched`, positions + 1 */
    uint32_t named_room;
    struct buf before;     /* previous records, as in op->before */
    struct buf records;    /* new records of the changed keys, in their order */
    uint32_t *record_ends; /* owned; where each of them ends */
    uint32_t record_count, record_room;
    struct buf guards;            /* write_groups.c */
    struct write_context context; /* capture.c */
    bool may_revoke; /* its W and the ring allow revocable versions */
    /* It has several change sets, and some are in a large collection's backlog,
     * from which they could be pulled one by one. */
    bool has_long_delta;
    bool is_sorted; /* its changes are, by key */
};

struct coord {
    struct replica *replica; /* NULL: the node has no bus */
    struct store *store;
    struct cmd_env *env;
    struct coord_effects effects;
    struct coord_stats stats;
    struct cmd_router router;
    int64_t timeout_ms; /* quorum-timeout-ms */
    struct buf scratch;

    /* The command that is being routed. */
    struct asker asker;
    struct op *op; /* NULL until it needs one */

    /* execute.c and standin.c */
    struct execution exec;
    struct cmd_guard guard_write, guard_read, guard_stage;
    struct cmd_guard guard_standin_write, guard_standin_read;

    /* op.c */
    struct op **pool; /* owned; every op ever created */
    uint32_t pool_count, live_count;
    struct op *free, *oldest, *newest;
    uint32_t waiting_count; /* ops for which op_waits() is true */
    struct slot_waits waits;
    struct peer_ops peer_ops;
    struct admission admission;
    struct bytes *args; /* owned; the result of op_decode_args() */
    uint32_t args_room;

    /* coord_link.c */
    struct dc_distance {
        uint64_t dc;           /* 0: the entry is free */
        int64_t round_trip_ms; /* the shortest on any link so far */
    } distances[RING_DCS_MAX];

    /* write_groups.c */
    struct key_version *versions; /* owned; scratch */
    uint32_t versions_room;

    /* noop_writes.c */
    struct noop_writes noops;

    /* timers.c */
    int64_t retry_ms;    /* no op's timer is earlier */
    int64_t deadline_ms; /* no op's deadline is earlier */
    uint64_t taken_seen; /* last value of replica->tenures_taken */
    bool is_changed;     /* every waiting op is to try again */

    /* hedge.c */
    uint32_t hedges;  /* the budget */
    int64_t hedge_ms; /* when to look for late answers */

    /* coord_link.c */
    struct coord_link *links;
    uint64_t serial; /* of the newest link */

    /* held_frames.c */
    uint32_t holding_links;
    bool has_applied; /* a held copy may have got its base in this turn */

    /* client_queue.c */
    struct client **due; /* owned; clients with replies to collect */
    uint32_t due_count, due_room;

    /* op_outbox.c */
    bool is_tracking, has_untracked;

    /* replies.c */
    struct parked *parked, *parked_last; /* oldest first */

    /* wait_replicas.c */
    uint64_t *awaits; /* owned; ids of the ops in STEP_AWAIT */
    uint32_t await_count;

    /* lend.c and loans.c */
    struct lending *lendings; /* owned; oldest first */
    uint32_t lending_count;
    bool has_freed; /* see coord_has_freed() */

    /* lease_queue.c */
    uint64_t workers_to_wake; /* bitmap */

    /* participant.c */
    struct branch *branches; /* owned */
    struct hash_index branch_index;
    int64_t branches_ms; /* when to look for silent ones */

    /* cross.c */
    uint32_t cross_count;
    uint64_t last_serial;
    struct fiber **fibers; /* owned; idle ones */
    uint32_t fiber_count;

    /* handoff.c */
    int64_t standins_ms;    /* when to look at the hints next */
    bool is_flushing_hints; /* coord_flush_hints() was called */
    bool is_redirecting;    /* the last look found hints to redirect */

    /* prefetch.c: keys of the current batch; their names point into it */
    struct store_key expected[FRAME_BATCH_PARTS];
    uint32_t expected_count, expected_at;

    struct ordered ordered; /* ordered/ */

    /* proxy.c */
    struct client proxy; /* runs commands for peers, parts and retries */
    struct reply reply;  /* its reply buffer */
};

static inline int64_t
coord_now(const struct coord *coord)
{
    return coord->env->now_ms;
}

static inline int64_t
coord_wall(const struct coord *coord)
{
    return coord->env->wall_ms;
}

/* Return true while commands are not routed, and the store may be no ring's. */
static inline bool
coord_is_alone(const struct coord *coord)
{
    return coord->env->router == NULL;
}

/* Return true if the ring uses ordered replication. */
static inline bool
coord_is_ordered(const struct coord *coord)
{
    return coord->ordered.sets != NULL;
}

static inline uint32_t
coord_self(const struct coord *coord)
{
    return coord->replica != NULL ? coord->replica->self : RING_NOBODY;
}

/* Limit a reply as the client's own node would, and to what a frame holds. */
static inline size_t
coord_reply_most(const struct coord *coord)
{
    uint64_t most = coord->env->limits.out_normal.hard_bytes;

    return most > 0 ? min_u64(most, REPLY_MOST) : REPLY_MOST;
}

/* Return true if the member owns the slot or is about to. */
static inline bool
coord_wants_slot(const struct coord *coord, uint32_t slot, uint32_t number)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);

    return ring_list_owns(list, number) || list->pending == number;
}

/* Return true if this node may write the slot. The slot must be locked. */
static inline bool
coord_holds_tenure(const struct coord *coord, uint32_t slot)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);

    return replica_holds(coord->replica, slot, list->hash);
}

/* Tell the keeper that a command waits for a tenure or a repair. */
static inline void
coord_wake_keeper(const struct coord *coord)
{
    atomic_fetch_add_explicit(&coord->replica->wanted, 1, memory_order_relaxed);
}

/* Increment a counter that only this worker writes. */
static inline void
stat_add(_Atomic uint64_t *counter)
{
    uint64_t old = atomic_load_explicit(counter, memory_order_relaxed);

    atomic_store_explicit(counter, old + 1, memory_order_relaxed);
}

/* Raise a time that the workers share to at least `least_ms`. */
static inline void
coord_raise(_Atomic int64_t *time_ms, int64_t least_ms)
{
    int64_t known = atomic_load(time_ms);

    while (known < least_ms &&
           !atomic_compare_exchange_weak(time_ms, &known, least_ms)) {
    }
}

#endif
