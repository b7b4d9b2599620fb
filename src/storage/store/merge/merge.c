/*
 * Merge records from other nodes into the store. join.h defines the result;
 * this file applies it, reports the outcome and counts conflicts.
 */
#include "storage/store/merge/merge.h"

#include "base/err.h"
#include "storage/store/clock.h"
#include "storage/store/entry.h"
#include "storage/store/fetch.h"
#include "storage/store/horizon.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/join.h"
#include "storage/store/merge/sibling_set.h"
#include "storage/store/observer.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/stubs.h"
#include "storage/store/table.h"

/* ---- into the store ---- */

/* Nothing that the floor alone does not say. */
static bool
is_trace(const struct cells *cells, struct stamp floor)
{
    return cells->kind != CELLS_NOTHING || cells->has_expiry ||
           cells->stamp.bits > floor.bits;
}

static int
put_cells(struct store *store, struct found *found, const struct store_key *key,
          const struct cells *cells, struct bytes siblings)
{
    const struct tail tail = {.vector = cells->vector, .siblings = siblings};
    bool has_tail = cells->vector.size > 0 || siblings.size > 0;
    struct draft draft = {
        .form = cells->kind == CELLS_NUMBER ? FORM_COUNTER : FORM_PLAIN,
        .is_raw = cells->is_raw,
        .is_text = cells->is_text,
        .is_tombstone = cells->kind == CELLS_NOTHING,
        .parts = &cells->value,
        .part_count = 1,
        .value_bytes = cells->value.size,
        .expire_ms = cells->expire_ms,
        .expire_stamp = cells->expire_stamp,
        .has_expiry = cells->has_expiry,
        .stamp = cells->stamp,
        .tail = has_tail ? &tail : NULL,
    };
    struct object *object;

    if (cells->kind == CELLS_NUMBER) draft.stamp = counter_newest(cells->value);
    object = entry_put(store, found, key, &draft);
    if (object == NULL) return ERR_MEMORY;
    entry_seal(store, found, key, object);
    return ERR_OK;
}

/* The newest of what this node wrote of it and a base at `floor` replaces. */
static struct stamp
own_dot(const struct store *store, const struct cells *cells,
        struct stamp floor)
{
    struct stamp own = STAMP_NEVER;

    if (cells->kind == CELLS_NUMBER)
        own = counter_newest_below(cells->value, store->node, floor);
    return own.bits == 0 && stamp_node(cells->stamp) == store->node
               ? cells->stamp
               : own;
}

/*
 * What is here gives way to what has not seen it: two wrote side by side.
 * Counted where what gives way was written, so that all its copies are one
 * conflict. Not what all owners had (then nobody wrote without seeing it) or
 * what was evicted, nor the tombstone of an expired value. A base below the
 * horizon has folded the shares that it replaces.
 */
static bool
is_conflict(const struct store *store, const struct store_key *key,
            const struct cells *here, const struct cells *over)
{
    struct stamp own = own_dot(store, here, over->stamp);

    if (LIKELY(own.bits == 0 || stamp_node(over->stamp) == store->node))
        return false;
    if (here->kind == CELLS_NOTHING && here->has_expiry) return false;
    return min_u64(own.bits, over->stamp.bits) >
               store_repaired(store, key->slot).bits &&
           own.bits > store_evicted(store, key->slot).bits &&
           !vector_covers(over->stamp, over->vector, own);
}

static void
count_conflict(struct store *store)
{
    atomic_fetch_add_explicit(&store->ring->conflicts, 1, memory_order_relaxed);
}

/* Begun elsewhere upon nothing, too: what was added here still counts. */
static bool
still_counts(const struct cells *ours, const struct cells *merged)
{
    return ours->kind == CELLS_NUMBER && merged->kind == CELLS_NUMBER &&
           counter_counts(merged->value, ours->value);
}

/* Which cell of the result, if any, beats one of the record's. */
static struct stamp
beaten_by(const struct cells *ours, const struct cells *merged)
{
    uint32_t minter = stamp_node(cells_newest(ours));
    bool is_apart =
        ours->has_expiry && ours->expire_stamp.bits > ours->stamp.bits;

    if (merged->stamp.bits > ours->stamp.bits && !still_counts(ours, merged)) {
        /* 1: an expired counter's, see cells_tombstone_stamp */
        if (stamp_node(merged->stamp) != minter && merged->stamp.bits > 1)
            return merged->stamp;
        return STAMP_NEVER;
    }
    if (cells_contradict(ours, merged)) return merged->stamp;
    if (is_apart && merged->expire_stamp.bits > ours->expire_stamp.bits &&
        stamp_node(merged->expire_stamp) != stamp_node(ours->expire_stamp)) {
        return merged->expire_stamp;
    }
    return STAMP_NEVER;
}

/* An expiry goes to exactly the version it was set on. */
static enum store_outcome
merge_expiry(struct store *store, struct found *found,
             const struct store_key *key, const struct record *record,
             struct stamp *by)
{
    struct object *object =
        found->place.bucket != NULL ? place_object(found->place) : NULL;
    struct stamp floor = slot_floor(store, key->slot, key->db);
    struct stamp above = STAMP_NEVER;

    if (object != NULL) {
        struct cells here = cells_of_object(object);

        if (here.stamp.bits > floor.bits) floor = here.stamp;
        above = here.expire_stamp;
    }
    if (floor.bits > above.bits) above = floor;
    if (above.bits > record->expire_stamp.bits) {
        if (stamp_node(above) == stamp_node(record->expire_stamp))
            return STORE_COVERED;
        *by = above;
        return STORE_BEATEN;
    }
    if (object == NULL) return STORE_LACKING;
    if (object->flags & OBJECT_TOMBSTONE) return STORE_LACKING;
    if (above.bits == record->expire_stamp.bits)
        return object->stamp.bits == record->stamp.bits ? STORE_COVERED
                                                        : STORE_LACKING;
    if (object_version(object) != record->before) return STORE_LACKING;
    if (entry_put_expiry(store, found, key, record->expire_ms,
                         record->expire_stamp) != ERR_OK) {
        return STORE_FULL;
    }
    return STORE_STORED;
}

static struct stamp
record_newest(const struct record *record)
{
    struct stamp newest = siblings_newest(record->siblings);

    if (record->stamp.bits > newest.bits) newest = record->stamp;
    if (record->has_expiry && record->expire_stamp.bits > newest.bits)
        newest = record->expire_stamp;
    return newest;
}

/* Puts what a join came to in the place of what is here. */
static int
settle(struct store *store, struct found *found, const struct store_key *key,
       const struct cells *merged, int64_t wall_ms)
{
    if (is_trace(merged, slot_floor(store, key->slot, key->db)))
        return put_cells(store, found, key, merged, bytes_of(NULL, 0));
    if (found->place.bucket != NULL) {
        observer_remove(store, key->slot, place_object(found->place), false);
        entry_drop(store, found, place_object(found->place), key->hash,
                   wall_ms);
    }
    return ERR_OK;
}

/* A tombstone of nothing here, so old that nobody needs it any more. */
static bool
is_needless(struct store *store, const struct store_key *key,
            const struct found *found, const struct cells *merged,
            int64_t wall_ms)
{
    return found->place.bucket == NULL && merged->kind == CELLS_NOTHING &&
           horizon_try_purge(store, key->slot, cells_newest(merged),
                             merged->has_expiry ? merged->expire_ms : 0,
                             wall_ms);
}

/* ---- writes side by side ---- */

static struct sibling_set
siblings_of(const struct cells *main, struct bytes siblings)
{
    struct sibling_set set = {.count = 0};

    if (main->stamp.bits > 0) sibling_set_add(&set, main);
    sibling_set_add_encoded(&set, siblings);
    return set;
}

static struct sibling_set
siblings_of_object(const struct object *object)
{
    struct cells none = {.stamp = STAMP_NEVER}, main;

    if (object == NULL) return siblings_of(&none, bytes_of(NULL, 0));
    main = cells_of_object(object);
    return siblings_of(&main, object_siblings(object));
}

static void
end_expired_siblings(const struct store *store, struct sibling_set *set,
                     int64_t wall_ms)
{
    uint32_t i;

    for (i = 0; i < set->count; i++) {
        struct cells *cells = &set->all[i];

        if (cells->expire_ms > 0 && cells->kind != CELLS_NOTHING &&
            expiry_clock(store, wall_ms) - store->ring->skew_ms >
                cells->expire_ms) {
            cells_end_expired(cells);
        }
    }
}

static int
put_siblings(struct store *store, struct found *found,
             const struct store_key *key, const struct sibling_set *set)
{
    struct buf siblings = {0};
    int err;

    sibling_set_encode(set, &siblings);
    err = put_cells(store, found, key, &set->all[0], buf_bytes(&siblings));
    buf_deinit(&siblings);
    return err;
}

/* What the record's main write lost to, as beaten_by(). */
static struct stamp
beaten_by_siblings(const struct sibling_set *set, const struct cells *ours,
                   struct stamp floor)
{
    struct cells none = {.stamp = floor};
    uint32_t i;

    for (i = 0; i < set->count; i++) {
        if (set->all[i].stamp.bits == ours->stamp.bits)
            return beaten_by(ours, &set->all[i]);
    }
    for (i = 0; i < set->count; i++) {
        if (vector_covers(set->all[i].stamp, set->all[i].vector, ours->stamp))
            return beaten_by(ours, &set->all[i]);
    }
    if (ours->stamp.bits <= floor.bits) return beaten_by(ours, &none);
    return set->all[0].stamp; /* there was no room */
}

static bool
are_siblings_needless(struct store *store, const struct store_key *key,
                      const struct found *found, const struct sibling_set *set,
                      int64_t wall_ms)
{
    uint32_t i;

    for (i = 0; i < set->count; i++) {
        if (!is_needless(store, key, found, &set->all[i], wall_ms))
            return false;
    }
    return true;
}

static NOINLINE enum store_outcome
merge_siblings(struct store *store, struct found *found,
               const struct store_key *key, const struct record *record,
               int64_t wall_ms, struct stamp *by)
{
    struct object *object =
        found->place.bucket != NULL ? place_object(found->place) : NULL;
    struct stamp floor = slot_floor(store, key->slot, key->db);
    struct sibling_set had = siblings_of_object(object), set = had;
    struct cells ours = cells_of_record(record, NULL);
    uint32_t lost;

    sibling_set_add(&set, &ours);
    sibling_set_add_encoded(&set, record->siblings);
    end_expired_siblings(store, &set, wall_ms);
    lost = sibling_set_normalize(&set, floor);
    atomic_fetch_add_explicit(&store->ring->siblings_lost, lost,
                              memory_order_relaxed);
    *by = beaten_by_siblings(&set, &ours, floor);
    if (!sibling_set_equal(&had, &set) &&
        !are_siblings_needless(store, key, found, &set, wall_ms)) {
        bool is_over = had.count > 0 &&
                       had.all[0].stamp.bits < ours.stamp.bits &&
                       is_conflict(store, key, &had.all[0], &ours);

        if (set.count == 0) {
            observer_remove(store, key->slot, object, false);
            entry_drop(store, found, object, key->hash, wall_ms);
        } else if (put_siblings(store, found, key, &set) != ERR_OK) {
            return STORE_FULL;
        }
        if (is_over) count_conflict(store);
        if (by->bits == 0) return STORE_STORED;
    }
    return by->bits > 0 ? STORE_BEATEN : STORE_COVERED;
}

/* The one that wins, where siblings are not kept. */
static void
fold(struct cells *cells, struct bytes siblings, struct stamp floor,
     struct join_buffer *room)
{
    struct sibling_set set = {.count = 0};
    struct cells out;
    uint32_t i;

    sibling_set_add_encoded(&set, siblings);
    for (i = 0; i < set.count; i++) {
        cells_join(cells, &set.all[i], floor, room, &out);
        *cells = out;
    }
}

static bool
is_number(const struct record *record, const struct object *object)
{
    if (record->kind == RECORD_VALUE && !record_is_plain_string(record))
        return true;
    return object != NULL && !object_is_plain_string(object);
}

bool
merge_prune_siblings(struct store *store, struct found *found, uint64_t hash,
                     bool is_expired)
{
    struct object *object = place_object(found->place);
    struct bytes name = object_key(object);
    uint32_t db = object_db(object), slot = slot_index(store, found->slot);
    struct store_key key = {.hash = hash, .slot = slot, .db = db};
    struct sibling_set had = siblings_of_object(object), set = had;
    struct buf copy = {0};
    bool is_kept = true;

    if (is_expired) cells_end_expired(&set.all[0]);
    (void)sibling_set_normalize(&set, slot_floor(store, slot, db));
    if (set.count == 0) return false;
    /* alone, as from the log of a ring's node: removals need no trace */
    if (store->ring == NULL && set.all[0].kind == CELLS_NOTHING) return false;
    if (sibling_set_equal(&had, &set)) return true;
    is_kept = buf_add(&copy, name.data, name.size) == ERR_OK;
    key.name = buf_bytes(&copy); /* the object is about to go */
    found->tag = hash_tag(hash, found->table->depth);
    found->is_dead = false; /* what expires is counted by who finds it */
    if (is_kept) is_kept = put_siblings(store, found, &key, &set) == ERR_OK;
    buf_deinit(&copy);
    return is_kept;
}

/* ---- a record without its value ---- */

static enum store_outcome merge_cells(struct store *store,
                                      const struct store_key *key,
                                      const struct record *record,
                                      struct found found, int64_t wall_ms,
                                      struct stamp *by);

/* It makes nothing worse: whoever has the value keeps it. */
static int
put_stub(struct store *store, struct found *found, const struct store_key *key,
         const struct record *record, const struct cells *cells)
{
    const struct tail tail = {.vector = record->vector};
    const struct draft draft = {
        .form = FORM_EXTERNAL,
        .is_raw = record->is_raw,
        .is_text = record->is_text,
        .parts = &record->value,
        .part_count = 1,
        .value_bytes = record->value.size,
        .expire_ms = cells->expire_ms,
        .expire_stamp = cells->expire_stamp,
        .has_expiry = cells->has_expiry,
        .stamp = record->stamp,
        .tail = record->vector.size > 0 ? &tail : NULL,
    };
    struct object *object = entry_put(store, found, key, &draft);

    if (object == NULL) return ERR_MEMORY;
    object->check = stub_check(record);
    entry_seal(store, found, key, object);
    return ERR_OK;
}

static NOINLINE enum store_outcome
merge_stub(struct store *store, const struct store_key *key,
           const struct record *record, int64_t wall_ms, struct stamp *by)
{
    struct found found = lookup_key(store, key);
    struct stamp floor = slot_floor(store, key->slot, key->db);
    struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;
    struct cells here = cells_of_object(object);
    struct cells ours = cells_of_record(record, NULL), merged = ours;
    struct record grave = *record;

    grave.kind = RECORD_TOMBSTONE;
    if (here.stamp.bits < floor.bits) here = (struct cells){.stamp = floor};
    /* not its value, so nobody has to know it */
    if (here.stamp.bits > record->stamp.bits ||
        (here.stamp.bits == record->stamp.bits &&
         (here.kind != CELLS_NOTHING || object == NULL))) {
        return merge_cells(store, key, &grave, found, wall_ms, by);
    }
    store_learn(store, key->slot, record_newest(record));
    if (object != NULL && object->flags & OBJECT_SIBLINGS) return STORE_FULL;
    /* to shares that are newer a text that is no number is as good as none */
    if (here.kind == CELLS_NUMBER &&
        object_newest(object).bits > record->stamp.bits) {
        return merge_cells(store, key, &grave, found, wall_ms, by);
    }
    cells_join_expiry(&merged, &here, &ours);
    if (merged.expire_ms > 0 &&
        expiry_clock(store, wall_ms) - store->ring->skew_ms >
            merged.expire_ms) {
        return merge_cells(store, key, &grave, found, wall_ms, by);
    }
    if (is_conflict(store, key, &here, &ours)) count_conflict(store);
    return put_stub(store, &found, key, record, &merged) == ERR_OK
               ? STORE_STORED
               : STORE_FULL;
}

/* ---- one record ---- */

/* From when on nothing older counts. */
static struct stamp
base_stamp(const struct record *record)
{
    struct stamp base = record->stamp;

    if (!is_number(record, NULL)) return base;
    base = counter_base_stamp(record->value);
    return record->floor.bits > base.bits ? record->floor : base;
}

/* A text, a number or a removal that stands alone. */
static bool
is_of_one_write(const struct store *store, const struct store_key *key,
                const struct record *record)
{
    return (record->kind == RECORD_VALUE || record->kind == RECORD_TOMBSTONE) &&
           record->siblings.size == 0 && !store_keeps_siblings(store, key);
}

/* A value that is away, or packed, need not be looked at: the record takes its
 * place, or changes the expiry alone. */
static bool
can_skip_value(const struct store *store, const struct store_key *key,
               const struct object *object, const struct record *record)
{
    return record->kind == RECORD_EXPIRY ||
           (is_of_one_write(store, key, record) &&
            base_stamp(record).bits > object_newest(object).bits);
}

/* Under a value that can't be read. What is not newer says nothing of it, but
 * perhaps of its expiry. STORE_FULL: that can't be told without it. */
static enum store_outcome
merge_under_lost(struct store *store, struct found *found,
                 const struct store_key *key, const struct record *record,
                 struct stamp *by)
{
    const struct object *object = place_object(found->place);
    struct stamp stamp = object->stamp, expiry = object_expiry_stamp(object);
    enum store_outcome outcome = STORE_COVERED;

    if (!is_of_one_write(store, key, record) ||
        record->stamp.bits > stamp.bits ||
        (record->stamp.bits == stamp.bits && record->kind == RECORD_VALUE)) {
        return STORE_FULL;
    }
    if (record->has_expiry && record->expire_stamp.bits >= stamp.bits &&
        record->expire_stamp.bits > expiry.bits) {
        store_learn(store, key->slot, record->expire_stamp);
        if (entry_put_expiry(store, found, key, record->expire_ms,
                             record->expire_stamp) != ERR_OK) {
            return STORE_FULL;
        }
        outcome = STORE_STORED;
    }
    if (stamp_node(stamp) == stamp_node(record->stamp)) return outcome;
    if (by != NULL) *by = stamp;
    return STORE_BEATEN;
}

/* Others know of this life's share what is not known here. */
static bool
brings_own_share(const struct store *store, const struct store_key *key,
                 const struct cells *here, const struct cells *merged)
{
    return merged->kind == CELLS_NUMBER &&
           counter_brings(merged->value,
                          here->kind == CELLS_NUMBER ? here->value
                                                     : bytes_of(NULL, 0),
                          store->node, clock_run_start(store, key->slot));
}

/* A later text over a text, with nothing around either, and what is here was
 * written by others: the rule where a slot has one primary. What a join would
 * come to is known, and there can be no conflict to be counted here. */
static inline bool
is_plain_successor(const struct store *store, const struct store_key *key,
                   const struct object *object, const struct record *record)
{
    return object_is_bare_string(object) && record->kind == RECORD_VALUE &&
           record_is_plain_string(record) && !record->has_expiry &&
           record->vector.size == 0 && record->siblings.size == 0 &&
           record->stamp.bits > object->stamp.bits &&
           record->stamp.bits > slot_floor(store, key->slot, key->db).bits &&
           stamp_node(object->stamp) != store->node &&
           !store_keeps_siblings(store, key);
}

static enum store_outcome
put_successor(struct store *store, struct found *found,
              const struct store_key *key, const struct record *record)
{
    struct draft draft = {
        .form = FORM_PLAIN,
        .is_raw = record->is_raw,
        .is_text = record->is_text,
        .parts = &record->value,
        .part_count = 1,
        .value_bytes = record->value.size,
        .stamp = record->stamp,
    };
    struct object *object = entry_put(store, found, key, &draft);

    if (object == NULL) return STORE_FULL;
    entry_seal(store, found, key, object);
    return STORE_STORED;
}

/* Of a text that is kept elsewhere: all but the text. */
static struct cells
cells_without_text(struct place place)
{
    struct cells cells = cells_of_object(place_object(place));

    cells.kind = CELLS_NOTHING;
    cells.value = bytes_of(NULL, 0);
    cells.is_raw = cells.is_text = false;
    return cells;
}

static enum store_outcome
put_merged(struct store *store, struct found *found,
           const struct store_key *key, const struct cells *here,
           const struct cells *ours, const struct cells *merged,
           int64_t wall_ms)
{
    bool ends_life = brings_own_share(store, key, here, merged);
    bool is_over = here->stamp.bits < ours->stamp.bits &&
                   is_conflict(store, key, here, ours);

    if (settle(store, found, key, merged, wall_ms) != ERR_OK) return STORE_FULL;
    if (is_over) count_conflict(store);
    if (ends_life) clock_restart_run(store, key->slot);
    return STORE_STORED;
}

/* A base above all that were joined has folded shares, which may be open. */
static void
note_fold(struct store *store, const struct store_key *key,
          const struct cells *here, const struct cells *ours, struct stamp base)
{
    if (LIKELY(base.bits <= max_u64(here->stamp.bits, ours->stamp.bits)) ||
        base.bits <= slot_floor(store, key->slot, key->db).bits)
        return;
    store_learn(store, key->slot, base);
    count_conflict(store);
}

static NOINLINE enum store_outcome
merge_cells(struct store *store, const struct store_key *key,
            const struct record *record, struct found found, int64_t wall_ms,
            struct stamp *by)
{
    struct stamp floor = slot_floor(store, key->slot, key->db);
    struct stamp beaten = STAMP_NEVER;
    struct cells here, ours, merged;
    uint8_t rebased[COUNTER_BYTES_MAX];
    enum store_outcome outcome = STORE_COVERED;
    struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;
    bool has_siblings = object != NULL && object->flags & OBJECT_SIBLINGS;
    bool lacks_text = false;
    struct join_buffer room;

    if (UNLIKELY(record_is_stub(record)))
        return merge_stub(store, key, record, wall_ms, by);
    if (object != NULL && !object_is_readable(object) &&
        !can_skip_value(store, key, object, record)) {
        object = fetch_object(store, &found);
        if (object == NULL) object = fetch_from_record(store, &found, record);
        /* Neither shares nor a later write need the value of a stub. */
        lacks_text =
            object == NULL &&
            (is_number(record, NULL) ||
             record->stamp.bits > place_object(found.place)->stamp.bits) &&
            object_is_stub(place_object(found.place)) &&
            is_of_one_write(store, key, record);
        if (object == NULL && !lacks_text)
            return merge_under_lost(store, &found, key, record, by);
    }
    store_learn(store, key->slot, record_newest(record));
    if (record->kind == RECORD_EXPIRY) {
        outcome = merge_expiry(store, &found, key, record, &beaten);
        if (by != NULL) *by = beaten;
        return outcome;
    }
    if (store_keeps_siblings(store, key) && !is_number(record, object)) {
        outcome = merge_siblings(store, &found, key, record, wall_ms, &beaten);
        if (by != NULL) *by = beaten;
        return outcome;
    }
    here = UNLIKELY(lacks_text) ? cells_without_text(found.place)
                                : cells_of_object(object);
    ours = cells_of_record(record, rebased);
    if (UNLIKELY(has_siblings))
        fold(&here, object_siblings(object), floor, &room);
    if (UNLIKELY(record->siblings.size > 0))
        fold(&ours, record->siblings, floor, &room);
    if (cells_contradict(&here, &ours))
        atomic_fetch_add_explicit(&store->ring->equal_stamps, 1,
                                  memory_order_relaxed);
    cells_join(&here, &ours, floor, &room, &merged);
    note_fold(store, key, &here, &ours, merged.stamp);
    if (UNLIKELY(lacks_text && merged.kind != CELLS_NUMBER &&
                 merged.stamp.bits <= here.stamp.bits))
        return merge_under_lost(store, &found, key, record, by);
    if (merged.expire_ms > 0 && merged.kind != CELLS_NOTHING &&
        expiry_clock(store, wall_ms) - store->ring->skew_ms >
            merged.expire_ms) {
        cells_end_expired(&merged);
    }
    beaten = beaten_by(&ours, &merged);
    if ((has_siblings || !cells_equal(&here, &merged)) &&
        !is_needless(store, key, &found, &merged, wall_ms)) {
        outcome =
            put_merged(store, &found, key, &here, &ours, &merged, wall_ms);
        if (outcome == STORE_FULL) return STORE_FULL;
    }
    if (by != NULL) *by = beaten;
    return beaten.bits > 0 ? STORE_BEATEN : outcome;
}

enum store_outcome
merge_string(struct store *store, struct found *found,
             const struct store_key *key, const struct record *record,
             int64_t wall_ms, struct stamp *by)
{
    if (LIKELY(found->place.bucket != NULL) &&
        is_plain_successor(store, key, place_object(found->place), record)) {
        store_learn(store, key->slot, record->stamp);
        if (by != NULL) *by = STAMP_NEVER;
        return put_successor(store, found, key, record);
    }
    return merge_cells(store, key, record, *found, wall_ms, by);
}

enum store_outcome
merge_replace(struct store *store, struct found *found,
              const struct store_key *key, const struct record *record,
              int64_t wall_ms)
{
    struct stamp floor = slot_floor(store, key->slot, key->db);
    struct cells none = {0}, cells, merged;
    uint8_t rebased[COUNTER_BYTES_MAX];
    struct join_buffer room;
    int err;

    store_learn(store, key->slot, record_newest(record));
    cells = cells_of_record(record, rebased);
    if (record_is_stub(record)) {
        err = put_stub(store, found, key, record, &cells);
    } else if (record->siblings.size > 0) {
        err = put_cells(store, found, key, &cells, record->siblings);
    } else {
        cells_join(&cells, &none, floor, &room, &merged);
        err = settle(store, found, key, &merged, wall_ms);
    }
    return err == ERR_OK ? STORE_STORED : STORE_FULL;
}

/* Two ordered writes never conflict. */
void
merge_count_replaced(struct store *store, const struct store_key *key,
                     const struct object *object, const struct record *record)
{
    uint8_t rebased[COUNTER_BYTES_MAX];
    struct cells here, over;

    if (LIKELY(!stamp_is_provisional(object->stamp) &&
               !stamp_is_provisional(record->stamp)) ||
        object_is_external(object) || object_is_collection(object) ||
        record_is_collection(record))
        return;
    here = cells_of_object(object);
    over = cells_of_record(record, rebased);
    if (here.stamp.bits < over.stamp.bits &&
        is_conflict(store, key, &here, &over))
        count_conflict(store);
}

bool
merge_apply_floor(struct store *store, struct found *found, uint64_t hash,
                  int64_t wall_ms)
{
    struct object *object = place_object(found->place);
    uint32_t db = object_db(object), slot = slot_index(store, found->slot);
    struct stamp floor = slot_floor(store, slot, db);
    struct cells here = cells_of_object(object), none = {0}, merged;
    struct bytes name = object_key(object);
    struct store_key key = {.hash = hash, .slot = slot, .db = db};
    struct buf copy = {0};
    struct join_buffer room;
    bool is_kept;

    if (object->flags & OBJECT_SIBLINGS) {
        if (merge_prune_siblings(store, found, hash, false)) return false;
        entry_unlink(store, found, place_object(found->place), hash, wall_ms);
        return true;
    }
    if (here.stamp.bits > floor.bits) return false;
    is_kept = cells_newest(&here).bits > floor.bits;
    if (is_kept) cells_join(&here, &none, floor, &room, &merged);
    is_kept = is_kept && is_trace(&merged, floor) &&
              buf_add(&copy, name.data, name.size) == ERR_OK;
    if (is_kept) {
        key.name = buf_bytes(&copy); /* the object is about to change */
        is_kept =
            put_cells(store, found, &key, &merged, bytes_of(NULL, 0)) == ERR_OK;
    }
    buf_deinit(&copy);
    if (is_kept) return false;
    entry_unlink(store, found, object, hash, wall_ms);
    return true;
}
