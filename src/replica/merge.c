#include "replica/merge.h"

#include "replica/evict.h"
#include "replica/replica.h"
#include "replica/tenure_history.h"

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

/* One of the two, the record and what is here, may be out of tenure. */
static NOINLINE enum store_outcome
merge_judged(struct replica *replica, const struct store_key *key,
             const struct record *record, struct stamp tenure, int64_t wall_ms,
             struct stamp *by)
{
    struct store *store = replica->store;
    const struct slot_state *state = &replica->slots[key->slot];
    struct store_sight local;
    struct stamp local_tenure;
    bool is_record_out, is_local_out;

    if (keeps_both(replica, key) || !is_plain(record) ||
        !store_look(store, key, wall_ms, &local) || !is_plain(&local.record) ||
        local.record.stamp.bits == record->stamp.bits) {
        return store_merge(store, key, record, wall_ms, by);
    }
    local_tenure = replica_tenure_of(replica, key->slot, local.record.stamp);
    is_record_out = replica_is_out(replica, key->slot, record->stamp, tenure);
    is_local_out =
        replica_is_out(replica, key->slot, local.record.stamp, local_tenure);
    if (is_record_out == is_local_out)
        return store_merge(store, key, record, wall_ms, by);
    /* an out version loses to a later tenure's alone: what its own had
     * acknowledged before, its writer had seen, and it is part of it */
    if (is_record_out
            ? !is_after(state, local.record.stamp, local_tenure, tenure)
            : !is_after(state, record->stamp, tenure, local_tenure)) {
        return store_merge(store, key, record, wall_ms, by);
    }
    atomic_fetch_add_explicit(&replica->out_of_tenure, 1, memory_order_relaxed);
    if (is_record_out) {
        if (by != NULL) *by = local.newest;
        return STORE_BEATEN;
    }
    store_give_way(store, key, record, wall_ms);
    return store_merge(store, key, record, wall_ms, by);
}

/* Repairs do not name the short tenure of a version. Without a note of it, the
 * version would be attributed to its writer's earlier full tenure, and lose. */
static NOINLINE void
note_unfenced(struct replica *replica, uint32_t slot,
              const struct record *record)
{
    if (is_plain(record) && !atomic_load(&replica->is_strict) &&
        replica_is_out(replica, slot, record->stamp,
                       replica_tenure_of(replica, slot, record->stamp))) {
        replica_saw_short(replica, slot, record->stamp);
    }
}

static inline enum store_outcome
merge(struct replica *replica, const struct store_key *key,
      const struct record *record, struct stamp tenure, int64_t wall_ms,
      struct stamp *by)
{
    const struct slot_state *state = &replica->slots[key->slot];
    enum store_outcome outcome;

    if (LIKELY(tenure.bits != 0)) {
        replica_saw_tenure(replica, key->slot, tenure);
    } else {
        note_unfenced(replica, key->slot, record);
    }
    if (UNLIKELY(state->tenure != TENURE_NONE) &&
        replica_was_evicted(replica, key, record)) {
        return STORE_COVERED;
    }
    if (UNLIKELY(state->full[0].bits != tenure.bits ||
                 store_keeps_siblings(replica->store, key)))
        return merge_judged(replica, key, record, tenure, wall_ms, by);
    /* of the latest tenure: it wins by its stamp, or has to be looked at */
    outcome = store_merge(replica->store, key, record, wall_ms, by);
    if (LIKELY(outcome == STORE_STORED)) return outcome;
    return merge_judged(replica, key, record, tenure, wall_ms, by);
}

enum store_outcome
replica_merge(struct replica *replica, const struct store_key *key,
              const struct record *record, struct stamp tenure, int64_t wall_ms,
              struct stamp *by)
{
    enum store_outcome outcome =
        merge(replica, key, record, tenure, wall_ms, by);

    /* what was beaten may have brought something all the same: a share */
    if (outcome == STORE_STORED || outcome == STORE_BEATEN)
        replica->slots[key->slot].merged++;
    if (UNLIKELY(record_is_stub(record)) && outcome == STORE_STORED)
        replica_note_stub(replica, key->slot);
    return outcome;
}
