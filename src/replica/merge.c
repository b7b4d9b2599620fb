#include "replica/merge.h"

#include "base/err.h"
#include "replica/deposed.h"
#include "replica/dirty.h"
#include "replica/evict.h"
#include "replica/replica.h"
#include "replica/tenure_history.h"
#include "replica/wants.h"
#include "store/collection_merge.h"
#include "store/restamp.h"
#include "store/revocable.h"

enum {
    JUST_HELD_MS = 1000,
    VOID_MS = 3000, /* for its writer to learn of the successor and drop it */
};

static bool
is_plain(const struct record *record)
{
    return record->kind == RECORD_TOMBSTONE ||
           (record->kind == RECORD_VALUE && !record_is_counter(record));
}

/* In sloppy mode a version out of tenure may have been acknowledged. */
static bool
keeps_both(const struct replica *replica, const struct store_key *key)
{
    return store_keeps_siblings(replica->store, key) &&
           !atomic_load_explicit(&replica->is_strict, memory_order_relaxed);
}

/* Return true if a version belongs to a time after `ended`, the tenure of an
 * out-of-tenure version. One of a short tenure is placed by its stamp. */
static bool
is_after(const struct slot_state *state, struct stamp stamp,
         struct stamp tenure, struct stamp ended)
{
    uint32_t i;

    if (tenure.bits != 0) return tenure.bits > ended.bits;
    for (i = 0; i < TENURES_KEPT && state->full[i].bits > ended.bits; i++) {
        if (state->full[i].bits < stamp.bits &&
            stamp_node(state->full[i]) != stamp_node(ended)) {
            return true;
        }
    }
    return false;
}

/* Compare two different versions, either of which may be out of tenure. */
static enum verdict
judge_tenures(struct replica *replica, uint32_t slot, struct stamp local,
              struct stamp local_tenure, struct stamp incoming,
              struct stamp tenure)
{
    const struct slot_state *state = &replica->slots[slot];
    bool is_incoming_out = replica_is_out(replica, slot, incoming, tenure);

    if (is_incoming_out == replica_is_out(replica, slot, local, local_tenure))
        return VERDICT_BY_STAMP;
    /* an out version loses to a later tenure's alone: what its own had
     * acknowledged before, its writer had seen, and it is part of it */
    if (is_incoming_out ? !is_after(state, local, local_tenure, tenure)
                        : !is_after(state, incoming, tenure, local_tenure)) {
        return VERDICT_BY_STAMP;
    }
    atomic_fetch_add_explicit(&replica->out_of_tenure, 1, memory_order_relaxed);
    return is_incoming_out ? VERDICT_LOCAL : VERDICT_INCOMING;
}

/* Return true if this node has every acknowledged write of `tenure`. */
static bool
may_revoke(const struct replica *replica, uint32_t slot, struct stamp tenure)
{
    const struct slot_state *state = &replica->slots[slot];

    return state->tenure == TENURE_HELD && !state->is_lacking &&
           state->is_settled && !state->is_partial && tenure.bits != 0 &&
           tenure.bits < state->promised.bits;
}

/* The key is about to get a stamp of this node's tenure, without a copy. */
static void
note_revoked(struct replica *replica, uint32_t slot)
{
    struct slot_state *state = &replica->slots[slot];

    replica_saw_tenure(replica, slot, state->promised);
    deposed_note_write(state);
    /* like a write, this commits the other keys to being discarded too */
    if (!state->is_short && state->completed.bits < state->promised.bits)
        state->completed = state->promised;
    atomic_fetch_add_explicit(&replica->out_of_tenure, 1, memory_order_relaxed);
    replica_mark_others_dirty(replica, slot);
}

/* Return true if a revocable version was written after another node had begun
 * the newest completed tenure. It was not acknowledged. */
static bool
is_void(const struct slot_state *state, struct stamp stamp, struct stamp tenure)
{
    return tenure.bits != 0 && tenure.bits < state->completed.bits &&
           state->completed.bits < stamp.bits &&
           stamp_node(state->completed) != stamp_node(stamp);
}

/* Return true if this process held the newest completed tenure, and so has
 * every write that was acknowledged before it. */
static bool
is_successor(const struct replica *replica, const struct slot_state *state)
{
    return stamp_node(state->completed) == replica->self &&
           state->completed.bits > replica->ceiling.bits &&
           (state->is_settled ? !state->is_partial : state->is_complete);
}

/* Return true if this node has completed a tenure after `tenure` and has just
 * passed it on. It can no longer revoke, but knows what was acknowledged. */
static bool
has_just_held(const struct replica *replica, const struct slot_state *state,
              struct stamp tenure, int64_t wall_ms)
{
    return is_successor(replica, state) &&
           tenure.bits < state->completed.bits &&
           wall_ms < stamp_wall_ms(state->promised) + JUST_HELD_MS;
}

/* A void version may be the only carrier of the acknowledged writes before it.
 * A candidate that may lack those must accept it, or would go on to revoke
 * them. */
static bool
may_refuse_void(const struct replica *replica, const struct slot_state *state)
{
    return is_successor(replica, state) ||
           (replica_is_whole(state) && state->promised_to != replica->self);
}

/* Return true if a deposed primary offers its own revocable version to a mere
 * follower. The tenure's holder decides on it, and is asked for the result. If
 * that is the deposed primary again, it has yet to learn of its successor. A
 * version that is known to be void is deferred whoever offers it. */
static bool
defer_to_holder(struct replica *replica, const struct origin *origin,
                uint32_t slot, struct stamp stamp, int64_t wall_ms)
{
    const struct slot_state *state = &replica->slots[slot];
    uint32_t holder = state->promised_to;

    if (is_void(state, stamp, origin->tenure) &&
        may_refuse_void(replica, state) &&
        wall_ms < stamp_wall_ms(stamp) + VOID_MS) {
        replica_mark_others_dirty(replica, slot);
        return true;
    }
    if (origin->from != stamp_node(stamp) || origin->tenure.bits == 0 ||
        origin->tenure.bits >= state->promised.bits ||
        !replica_is_whole(state) ||
        (holder == origin->from &&
         !has_just_held(replica, state, origin->tenure, wall_ms)) ||
        holder == replica->self ||
        !ring_list_owns(ring_map_list(replica_map(replica), slot), holder)) {
        return false;
    }
    replica_mark_dirty(replica, holder, slot);
    return true;
}

struct trial {
    struct replica *replica;
    const struct origin *origin;
    uint32_t slot;
    int64_t wall_ms;
    bool is_deferred;
};

/* A base that is only the stamp of a deletion may be of a short tenure that
 * this node has not heard of. */
static struct stamp
tenure_of_base(const struct trial *trial, const struct summary *summary)
{
    if (summary->base.bits == summary->floor.bits) return STAMP_NEVER;
    return replica_tenure_of(trial->replica, trial->slot, summary->base);
}

static enum verdict
judge_collections(void *self, const struct summary *local,
                  const struct summary *incoming)
{
    struct trial *trial = self;
    struct replica *replica = trial->replica;
    struct stamp tenure = incoming->base.bits == incoming->stamp.bits &&
                                  incoming->base.bits != incoming->floor.bits
                              ? trial->origin->tenure
                              : tenure_of_base(trial, incoming);
    enum verdict verdict =
        judge_tenures(replica, trial->slot, local->base,
                      tenure_of_base(trial, local), incoming->base, tenure);

    if (verdict != VERDICT_BY_STAMP || !incoming->is_revocable ||
        incoming->base.bits < local->base.bits || trial->origin->is_adopted) {
        return verdict;
    }
    if (may_revoke(replica, trial->slot, tenure)) {
        note_revoked(replica, trial->slot);
        return VERDICT_REVOKED;
    }
    trial->is_deferred = incoming->digest == 0 &&
                         defer_to_holder(replica, trial->origin, trial->slot,
                                         incoming->base, trial->wall_ms);
    return trial->is_deferred ? VERDICT_DEFERRED : verdict;
}

static void
want(struct replica *replica, const struct origin *origin,
     const struct store_key *key, const struct record *record, int64_t wall_ms)
{
    if (origin->from == RING_NOBODY || origin->is_pulled) return;
    wants_add(replica, origin->from, key, record, origin->tenure,
              origin->is_adopted, wall_ms);
}

static NOINLINE enum store_outcome
merge_collection(struct replica *replica, const struct origin *origin,
                 const struct store_key *key, const struct record *record,
                 int64_t wall_ms, struct stamp *by)
{
    struct trial trial = {replica, origin, key->slot, wall_ms, false};
    const struct judge judge = {judge_collections, &trial};
    enum store_outcome outcome = collection_merge_record(
        replica->store, key, record, &judge, wall_ms, by);

    if (outcome == STORE_PENDING && !trial.is_deferred)
        want(replica, origin, key, record, wall_ms);
    return outcome;
}

/* An unfenced change to a map does not imply the changes before it. Nor does a
 * third node's later write imply what the sender has merged with its earlier
 * one. */
bool
replica_covers(const struct replica *replica, const struct store_key *key,
               const struct record *reference, uint32_t from, bool is_write,
               int64_t wall_ms)
{
    struct stamp stamp = reference->stamp;
    struct store_sight here;

    if (store_floor(replica->store, key->slot, key->db).bits >= stamp.bits)
        return true;
    if (!store_look(replica->store, key, wall_ms, &here)) return false;
    if (here.version == reference->before) return true;
    if (here.newest.bits == stamp.bits) return is_write;
    return here.newest.bits > stamp.bits && stamp_node(stamp) == from &&
           stamp_node(here.newest) == from &&
           (here.record.source == NULL ||
            overlay_summary(here.record.source).base.bits >= stamp.bits);
}

static NOINLINE enum store_outcome
merge_reference(struct replica *replica, const struct origin *origin,
                const struct store_key *key, const struct record *record,
                int64_t wall_ms)
{
    if (replica_covers(replica, key, record, origin->from, origin->is_fresh,
                       wall_ms))
        return STORE_COVERED;
    want(replica, origin, key, record, wall_ms);
    return STORE_PENDING;
}

/* Return true if a string or tombstone is void. `local` may be NULL. */
static bool
is_revoked(const struct replica *replica, const struct origin *origin,
           uint32_t slot, const struct record *record,
           const struct record *local)
{
    return vector_is_revocable(record->vector) && !origin->is_adopted &&
           may_revoke(replica, slot, origin->tenure) &&
           (local != NULL ? local->stamp.bits < record->stamp.bits
                          : record->kind != RECORD_TOMBSTONE) &&
           store_floor(replica->store, slot, record->db).bits <
               record->stamp.bits;
}

static enum store_outcome
revoke(struct replica *replica, const struct store_key *key,
       const struct record *record, int64_t wall_ms, struct stamp *by)
{
    note_revoked(replica, key->slot);
    store_learn(replica->store, key->slot, record->stamp);
    if (store_restamp(replica->store, key, wall_ms) != ERR_OK)
        return STORE_FULL;
    if (by != NULL) *by = store_newest(replica->store, key);
    return STORE_BEATEN;
}

/* One of the two, the record and what is here, may be out of tenure. */
static NOINLINE enum store_outcome
merge_judged(struct replica *replica, const struct origin *origin,
             const struct store_key *key, const struct record *record,
             int64_t wall_ms, struct stamp *by)
{
    struct store *store = replica->store;
    enum verdict verdict = VERDICT_BY_STAMP;
    struct store_sight local;
    bool is_there;

    if (collection_merge_applies(store, key, record))
        return merge_collection(replica, origin, key, record, wall_ms, by);
    if (keeps_both(replica, key) || !is_plain(record))
        return store_merge(store, key, record, wall_ms, by);
    is_there = store_look(store, key, wall_ms, &local);
    if (is_there && is_plain(&local.record) &&
        local.record.stamp.bits != record->stamp.bits) {
        verdict = judge_tenures(
            replica, key->slot, local.record.stamp,
            replica_tenure_of(replica, key->slot, local.record.stamp),
            record->stamp, origin->tenure);
    }
    if (verdict == VERDICT_LOCAL) {
        if (by != NULL) *by = local.newest;
        return STORE_BEATEN;
    }
    if (verdict == VERDICT_INCOMING) {
        store_give_way(store, key, record, wall_ms);
    } else if (is_revoked(replica, origin, key->slot, record,
                          is_there ? &local.record : NULL)) {
        return revoke(replica, key, record, wall_ms, by);
    } else if (vector_is_revocable(record->vector) &&
               local.newest.bits < record->stamp.bits &&
               revocable_is_recent(store, key->slot, wall_ms) &&
               defer_to_holder(replica, origin, key->slot, record->stamp,
                               wall_ms)) {
        return STORE_PENDING;
    }
    return store_merge(store, key, record, wall_ms, by);
}

/* Repairs do not name the short tenure of a version. Without a note of it, the
 * version would be attributed to its writer's earlier full tenure, and lose. */
static NOINLINE void
note_unfenced(struct replica *replica, uint32_t slot,
              const struct record *record)
{
    if ((is_plain(record) || record->kind == RECORD_CHANGES) &&
        !atomic_load(&replica->is_strict) &&
        replica_is_out(replica, slot, record->stamp,
                       replica_tenure_of(replica, slot, record->stamp))) {
        replica_saw_short(replica, slot, record->stamp);
    }
}

/* Note the record's tenure. Return false if the record was evicted here. */
static inline bool
admit(struct replica *replica, const struct store_key *key,
      const struct record *record, const struct origin *origin)
{
    if (LIKELY(origin->tenure.bits != 0)) {
        replica_saw_tenure(replica, key->slot, origin->tenure);
    } else {
        note_unfenced(replica, key->slot, record);
    }
    return LIKELY(origin->is_fresh &&
                  replica->slots[key->slot].promised_to != replica->self) ||
           !replica_refuses_evicted(replica, origin->from, key, record);
}

static inline enum store_outcome
merge(struct replica *replica, const struct origin *origin,
      const struct store_key *key, const struct record *record, int64_t wall_ms,
      struct stamp *by)
{
    const struct slot_state *state = &replica->slots[key->slot];
    enum store_outcome outcome;

    if (UNLIKELY(record->kind == RECORD_REFERENCE))
        return merge_reference(replica, origin, key, record, wall_ms);
    if (!admit(replica, key, record, origin)) return STORE_COVERED;
    if (UNLIKELY(state->full[0].bits != origin->tenure.bits ||
                 state->promised.bits != origin->tenure.bits ||
                 state->tenure != TENURE_NONE || record_is_collection(record) ||
                 store_keeps_siblings(replica->store, key)))
        return merge_judged(replica, origin, key, record, wall_ms, by);
    /* of the latest tenure: it wins by its stamp, or has to be looked at */
    outcome = store_merge(replica->store, key, record, wall_ms, by);
    if (LIKELY(outcome == STORE_STORED)) return outcome;
    return merge_judged(replica, origin, key, record, wall_ms, by);
}

static inline void
note_merged(struct replica *replica, const struct origin *origin,
            const struct store_key *key, enum store_outcome outcome)
{
    struct slot_state *state = &replica->slots[key->slot];

    /* a beaten record may still have brought a share or an element */
    if (outcome != STORE_STORED && outcome != STORE_BEATEN) return;
    state->merged++;
    /* Only a settled copy has served reads. */
    if (UNLIKELY(!origin->is_fresh) && state->is_settled)
        store_report_loss(replica->store, LOSS_REPAIRED, key);
}

enum store_outcome
replica_merge_from(struct replica *replica, const struct origin *origin,
                   const struct store_key *key, const struct record *record,
                   int64_t wall_ms, struct stamp *by)
{
    enum store_outcome outcome =
        merge(replica, origin, key, record, wall_ms, by);

    note_merged(replica, origin, key, outcome);
    if (UNLIKELY(record_is_stub(record)) && outcome == STORE_STORED)
        replica_note_stub(replica, key->slot);
    return outcome;
}

enum store_outcome
replica_merge(struct replica *replica, const struct store_key *key,
              const struct record *record, struct stamp tenure, int64_t wall_ms,
              struct stamp *by)
{
    const struct origin origin = {.from = RING_NOBODY, .tenure = tenure};

    return replica_merge_from(replica, &origin, key, record, wall_ms, by);
}

bool
replica_needs_value(struct replica *replica, const struct origin *origin,
                    const struct store_key *key, const struct record *header,
                    int64_t wall_ms)
{
    struct trial trial = {replica, origin, key->slot, wall_ms, false};
    const struct judge judge = {judge_collections, &trial};
    enum store_outcome outcome;

    if (!admit(replica, key, header, origin)) return false;
    outcome = collection_merge_record(replica->store, key, header, &judge,
                                      wall_ms, NULL);
    note_merged(replica, origin, key, outcome);
    return outcome == STORE_FULL ||
           (outcome == STORE_PENDING && !trial.is_deferred);
}

enum store_outcome
replica_merge_whole(struct replica *replica, const struct origin *origin,
                    const struct store_key *key, struct collection *collection,
                    struct piece_log *pieces, int64_t wall_ms)
{
    struct trial trial = {replica, origin, key->slot, wall_ms, false};
    const struct judge judge = {judge_collections, &trial};
    enum store_outcome outcome;
    struct record head;

    record_begin(&head, RECORD_VALUE, key->db, key->name, collection->stamp);
    if (!admit(replica, key, &head, origin)) return STORE_COVERED;
    outcome = collection_merge_whole(replica->store, key, collection, pieces,
                                     &judge, wall_ms);
    note_merged(replica, origin, key, outcome);
    return outcome;
}
