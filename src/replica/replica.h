/*
 * replica.h - what this node knows and has promised about each slot.
 *
 * There is one struct replica per node, shared by its workers. A slot's state
 * is guarded by the slot's lock in the store. Nothing here blocks.
 *
 *   TENURE_NONE --enough promises--> TENURE_OPEN --compared with the promisers
 *        ^                               |                  |
 *        +--- a newer one is promised ---+----------- TENURE_HELD
 *
 * A slot's primary holds its tenure (leader term): a stamp that N - W + 1
 * settled owners have promised. An owner refuses writes of tenures below its
 * promise, as in Lamport's "Paxos Made Simple" (2001). While the tenure is
 * OPEN, a write first reads its keys from the promisers.
 *
 * A copy is settled (in sync) if it has everything that it ever acknowledged.
 */
#ifndef REPLICA_REPLICA_H
#define REPLICA_REPLICA_H

#include "base/lock.h"
#include "bus/frame.h"
#include "bus/wire.h"
#include "ring/map.h"
#include "store/replicate.h"

#include <stdatomic.h>

/* Length of a slot's history of full and short tenures. */
enum { TENURES_KEPT = 8, SHORTS_KEPT = 8 };

/* A repair or eviction stamp further ahead than this is ignored as a clock
 * fault. */
enum { FAR_AHEAD_MS = 60 * 1000 };
/* The same limit for tenures. */
#define TENURE_AHEAD_MS (INT64_C(366) * 24 * 3600 * 1000)

enum tenure_state { TENURE_NONE, TENURE_OPEN, TENURE_HELD };

/* The fields that every write needs are in the first cache line. */
struct slot_state {
    _Alignas(
        64) struct stamp promised; /* the largest tenure promised or seen */
    uint32_t list_hash; /* the owner list that is_settled and tenure refer to */
    uint32_t
        brought; /* counts old versions that arrive by repair or hint; a round
                    that sees it change does not raise repaired-through */
    uint32_t merged;      /* counts changes made by records from other nodes */
    uint16_t promised_to; /* the holder of `promised` */
    uint8_t tenure; /* enum tenure_state of this node's own tenure, which is
                       `promised` */
    bool is_settled;
    bool is_short;    /* the tenure does not exclude other holders */
    bool is_doubtful; /* may hold keys that the other owners deleted and purged:
                         this node was DOWN, or the copy comes from the log */
    bool is_complete; /* unsettled only by doubt; one comparison settles it */
    bool has_lost; /* became unsettled or doubtful since the keeper looked, so
                      its comparisons must restart */
    bool is_caught_up; /* unsettled, but has everything that a settled copy has
                        */
    bool is_to_tell;   /* another owner asked about it outside a round, and must
                          be sent repaired-through */
    bool has_unlogged; /* some tenures were not logged because the disk was full
                        */
    bool is_wanted;    /* a write is waiting for the tenure */
    bool is_borrowed; /* lent to this node; only the command of `loan` may write
                       */
    bool is_handed_over; /* lent_to has the tenure now */
    bool is_lacking; /* is_short, and too few promises for strict writes. With W
                        = N one promise is enough, but is still short. */
    bool is_short_fine; /* a sloppy write is waiting in a strict ring */
    bool is_gained;     /* unsettled because it had other owners before */
    bool is_kept;       /* no longer owned; was settled, and stays until the new
                           owners are */
    uint16_t
        lent_to; /* the member that it is lent to or reserved for, so no write
                    may begin. This node: reserved for a local command that
                    awaits other slots. Otherwise RING_NOBODY. */
    uint8_t promiser_count; /* while OPEN; does not include this node */
    struct stamp
        full[TENURES_KEPT];        /* full tenures seen in use, newest first */
    struct stamp few[SHORTS_KEPT]; /* short ones */
    struct stamp few_dropped, full_dropped; /* the newest that no longer fit */
    struct stamp own_dropped; /* of this process run's full tenures */
    struct stamp completed;   /* the newest tenure with an accepted COPY_HELD */
    struct stamp last_written, granted; /* see deposed.h */
    struct stamp left_out_of; /* a tenure that was completed without left_out */
    struct stamp few_repeated; /* the newest dropped repeat of another node */
    uint64_t loan; /* the borrower's loan number, for lent_to or is_borrowed */
    uint16_t promisers[RING_OWNERS_MAX];
    struct stamp compared; /* the last round that asked about this copy while it
                              was not in doubt */
    _Atomic int64_t primary_reads_ms; /* coord/primary_reads.h; needs no lock */
    struct stamp contested_after, contested_through; /* contested.h */
    int64_t contested_ms;     /* the wall time until which they count */
    _Atomic int64_t relay_ms; /* relay.h; monotonic; needs no lock */
    _Atomic uint16_t relay;
    uint16_t left_out;
    bool is_partial;    /* settled without an owner that is DOWN, so it may lack
                         * acknowledged writes: its promises do not count */
    bool is_unfillable; /* is_lacking although enough owners promised: their
                         * copies were not whole */
    bool is_lacking_values; /* has stubs whose values it may need; counted in
                               replica->lacking */
};

/* A slot's writes in flight. Raised under the slot's lock; read by any thread.
 */
struct under_way {
    _Atomic uint32_t unanswered;  /* the client has no reply yet */
    _Atomic uint32_t unacked;     /* some owner has not acknowledged yet */
    _Atomic uint32_t unconfirmed; /* coord/noop_writes.h; raised just after */
    _Atomic uint32_t uncommitted; /* its keys in uncommitted.h */
    _Atomic bool is_shown; /* the slot was read or exported since the first
                              unanswered write */
};

/* Flags that node/ derives from links and gossip. */
enum peer_health {
    PEER_REACHABLE = 1, /* a link is open and responsive */
    PEER_RETURNING = 2, /* serves its settled slots, but is not a primary */
    PEER_DOWN = 4,      /* confirmed by two witnesses */
    PEER_JOINING = 8,
    PEER_PROBATION = 16, /* flapping, so not a primary */
    PEER_SILENT = 32,    /* no heartbeat by any route: SUSPECT or DOWN */
    PEER_AWAY = 64,      /* there is a home data centre, and it is in another */
    PEER_PASSIVE = PEER_RETURNING | PEER_PROBATION,
};

struct replica_config {
    struct store *store;
    uint32_t slot_count;
    struct stamp ceiling; /* saved by the previous run, or STAMP_NEVER. Every
                             slot starts with it as its promise. */
};

struct replica {
    struct store *store;
    /* Copies held as a stand-in, and their hints (repair/held.h). NULL until
     * first needed. */
    struct store *_Atomic held;
    struct hints *_Atomic hints;
    struct lock standin_lock; /* guards their creation */
    _Atomic uint64_t hints_max_bytes;
    struct wants *wants;             /* wants.h */
    struct uncommitted *uncommitted; /* uncommitted.h */
    struct snapshots *snapshots; /* repair/pull_serve.h; NULL until needed */
    struct lock snapshot_lock;
    _Atomic uint64_t holding_workers; /* bitmap; see coord/held_frames.h */
    uint32_t slot_count;
    uint32_t self;        /* node number */
    struct stamp ceiling; /* as in replica_config */
    struct slot_state *slots;
    struct under_way *under_way;          /* by slot */
    struct ring_map *_Atomic map;         /* replaced by worker 0; see node.h */
    _Atomic uint8_t health[RING_NUMBERS]; /* enum peer_health, including self */
    _Atomic uint32_t read_quorum, write_quorum; /* as configured */
    _Atomic bool is_strict;                     /* quorum-mode strict */
    _Atomic uint8_t scope; /* enum quorum_scope, as in effect; for coord/ */
    _Atomic bool is_conditional_safe; /* conditional-writes, as in effect */
    _Atomic bool may_be_partitioned;  /* writes may have bypassed this node */
    _Atomic bool is_lean; /* some prefix has fewer copies than the ring */
    uint32_t lean_least; /* smallest value replaced by a stub; set at startup */
    _Atomic bool is_alone; /* a ring of one needs no tenures or settling */
    _Atomic int64_t primary_reads_ms; /* the latest of all slots */
    _Atomic int64_t contested_ms;     /* likewise */
    _Atomic int64_t relay_ms;         /* likewise */
    _Atomic bool has_collections;     /* feature level 3 or later */
    _Atomic uint32_t wanted;          /* incremented to make the keeper run */
    struct dirty
        *_Atomic dirty[RING_NUMBERS]; /* by target; NULL until needed */
    _Atomic uint32_t dirty_slots;     /* total of all marks */
    _Atomic int64_t forget_ms;        /* forget-after */
    _Atomic bool has_pressure; /* tombstones take more than their share */
    _Atomic bool is_to_tell;   /* set in some slot */
    _Atomic bool is_disk_full; /* the log is full, so copies are refused */
    /* By member: tombstones up to this stamp were purged without it, so its
     * hints may be stale. 0: none were. */
    _Atomic uint64_t forgotten[RING_NUMBERS];
    /* By member: the wall time when its process started. 0: unknown or DOWN. */
    _Atomic int64_t began_ms[RING_NUMBERS];
    /* By member: the wall time when it was last heard; see relay.h. */
    _Atomic int64_t heard_ms[RING_NUMBERS];
    /* By member: the hash of its data centre's name. */
    _Atomic uint64_t dc[RING_NUMBERS];
    /* By member: the bytes it asks to have evicted from each shared slot. node/
     * takes them. */
    _Atomic uint64_t evict_each[RING_NUMBERS];
    /* Set after evict_each has changed; cleared by node/. */
    _Atomic bool has_evict_requests;
    _Atomic uint32_t unsettled;  /* owned slots that are not settled */
    _Atomic uint32_t lacking;    /* slots with is_lacking_values */
    _Atomic uint64_t loans;      /* loan numbers issued */
    _Atomic uint32_t loan_waits; /* operations waiting for a slot on loan */
    /* Counters for INFO and kula-ctl. */
    _Atomic uint64_t short_tenures, short_settles, tenures_taken, tenures_lost,
        stale_writes;
    _Atomic uint64_t repaired_keys, repair_bytes, read_repairs;
    _Atomic uint64_t record_bytes_sent; /* by repair and transfers */
    _Atomic uint64_t out_of_tenure; /* versions discarded as out of tenure */
    _Atomic uint64_t taken_back;    /* own versions that no owner accepted */
};

struct replica *replica_new(const struct replica_config *config);
/* Does not free the store or the map. Call held_free first. */
void replica_free(struct replica *replica);

/* ---- any thread, without a lock ---- */

static inline const struct ring_map *
replica_map(const struct replica *replica)
{
    return atomic_load_explicit(&replica->map, memory_order_acquire);
}

static inline uint32_t
replica_health(const struct replica *replica, uint32_t number)
{
    return atomic_load_explicit(&replica->health[number], memory_order_relaxed);
}

static inline uint64_t
replica_dc(const struct replica *replica, uint32_t number)
{
    return atomic_load_explicit(&replica->dc[number], memory_order_relaxed);
}

static inline bool
replica_is_disk_full(const struct replica *replica)
{
    return UNLIKELY(
        atomic_load_explicit(&replica->is_disk_full, memory_order_relaxed));
}

/* The owner that should be primary in this node's view. Among the reachable
 * owners, the first healthy one at home, else the first healthy one, else the
 * first on probation, else the first RETURNING one. RING_NOBODY if none is
 * reachable. */
uint32_t replica_primary(const struct replica *replica,
                         const struct ring_list *list);
/* Cap a quorum at the number of owners. */
uint32_t replica_cut(uint32_t quorum, const struct ring_list *list);
/* The ring's W and R, capped likewise. */
uint32_t replica_w(const struct replica *replica, const struct ring_list *list);
uint32_t replica_r(const struct replica *replica, const struct ring_list *list);

/* N - W + 1: the number of owners that overlaps every write quorum. */
static inline uint32_t
replica_overlap(uint32_t n_eff, uint32_t w)
{
    return n_eff >= w ? n_eff - w + 1 : 1;
}

/* The number of owners that this node reaches, including itself. */
uint32_t replica_reached(const struct replica *replica,
                         const struct ring_list *list);
/* Return true if those are enough for a full tenure. */
bool replica_can_be_elected(const struct replica *replica,
                            const struct ring_list *list);

/* Put all copies in doubt, because the ring had declared this node DOWN. */
void replica_doubt_all(struct replica *replica);
/* Return true if any slot has stubs or may get some. */
bool replica_uses_stubs(const struct replica *replica);

/* ---- tenures; the slot must be locked ---- */

/* Return true if this node has the tenure, even an OPEN one, for this owner
 * list. */
bool replica_holds(const struct replica *replica, uint32_t slot,
                   uint32_t list_hash);
/* The same, but return false while the slot is reserved for a borrower. */
bool replica_may_write(const struct replica *replica, uint32_t slot,
                       uint32_t list_hash);
/* Return true if the slot is lent to another member and will come back. */
bool replica_is_lent(const struct replica *replica, uint32_t slot);
/* Promise `tenure` to `holder`, which ends an older tenure of this node. Return
 * false if a newer one is already promised. */
bool replica_promise(struct replica *replica, uint32_t slot,
                     struct stamp tenure, uint32_t holder);
/* Replace this node's tenure by a short one, unless it lacks promises already.
 * Versions written from then on merge by stamp, whoever else holds a tenure. */
void replica_shorten(struct replica *replica, uint32_t slot, int64_t wall_ms);
/* End this node's tenure, because an owner has promised `seen`. With
 * STAMP_NEVER, end it unconditionally. */
void replica_lose(struct replica *replica, uint32_t slot, struct stamp seen);

/* Return true if no write awaits its reply and, with `whole`, none awaits an
 * owner. */
static inline bool
replica_is_still(const struct replica *replica, uint32_t slot, bool whole)
{
    const struct under_way *under_way = &replica->under_way[slot];

    return atomic_load(&under_way->unanswered) == 0 &&
           atomic_load(&under_way->unconfirmed) == 0 &&
           (!whole || atomic_load(&under_way->unacked) == 0);
}

/* Record that writes in flight may have been seen. */
static inline void
replica_note_shown(struct replica *replica, uint32_t slot)
{
    struct under_way *under_way = &replica->under_way[slot];

    if (UNLIKELY(atomic_load_explicit(&under_way->unanswered,
                                      memory_order_relaxed) != 0))
        atomic_store_explicit(&under_way->is_shown, true, memory_order_relaxed);
}

static inline void
replica_note_write(struct replica *replica, uint32_t slot)
{
    struct under_way *under_way = &replica->under_way[slot];

    if (atomic_fetch_add_explicit(&under_way->unanswered, 1,
                                  memory_order_relaxed) == 0)
        atomic_store_explicit(&under_way->is_shown, false,
                              memory_order_relaxed);
    atomic_fetch_add_explicit(&under_way->unacked, 1, memory_order_relaxed);
}

/* ---- the state of a copy; the slot must be locked ---- */

/* The copy has every write that it acknowledged, so its promise counts. */
static inline bool
replica_is_whole(const struct slot_state *state)
{
    return state->is_settled && !state->is_partial;
}

bool replica_is_settled(const struct replica *replica, uint32_t slot);
/* Record that the copy has lost data. It must be compared to settle again. */
void replica_unsettle(struct replica *replica, uint32_t slot);

/* What a copy is worth to an owner that settles against it. A wire format. */
enum worth {
    WORTH_NONE = 0,
    WORTH_SETTLED = 1, /* settled, or kept by a former owner */
    WORTH_FILLING = 2, /* gained from other owners and not settled yet */
    WORTH_PARTIAL = WORTH_SETTLED | WORTH_FILLING, /* slot_state.is_partial */
};

enum worth replica_worth(const struct replica *replica,
                         const struct ring_map *map, uint32_t slot);
/* Return true if this node can answer for the slot as a current, pending or
 * former owner. */
bool replica_has_slot(const struct replica *replica, const struct ring_map *map,
                      uint32_t slot);
/* store_set_repaired, also logging forgotten-through if an owner is DOWN. */
void replica_set_repaired(struct replica *replica, uint32_t slot,
                          struct stamp repaired, struct stamp forgotten);
/* Given a peer's forgotten-through, return it if this copy is in doubt and was
 * left out of the rounds up to there. Otherwise return STAMP_NEVER. */
struct stamp replica_forgotten_by(const struct replica *replica, uint32_t slot,
                                  struct stamp through);
/* Return true if a version hinted by `from` must be refused, because the key
 * may have been deleted and its tombstone purged while `from` was DOWN. */
bool replica_is_relic(struct replica *replica, uint32_t from,
                      const struct store_key *key, struct stamp newest);
/* Record that a stub arrived, so that the keeper checks whether its value is
 * needed. */
void replica_note_stub(struct replica *replica, uint32_t slot);

#endif
