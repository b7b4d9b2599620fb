#include "storage/store/merge/provisional.h"

#include "storage/object/siblings.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/floors.h"
#include "storage/store/moving.h"
#include "storage/store/overwrite.h"
#include "storage/store/pinning.h"
#include "storage/store/state.h"
#include "storage/types/overlay.h"
#include "storage/version/counter.h"

/* Which writes an export takes. */
struct filter {
    struct stamp since;
    struct stamp withheld; /* for stamp_is_withheld() */
};

static bool
is_wanted(struct stamp stamp, struct filter filter)
{
    if (filter.since.bits == SINCE_EVER.bits) return stamp.bits != 0;
    return stamp_is_provisional(stamp) && stamp.bits > filter.since.bits &&
           !stamp_is_withheld(stamp, filter.withheld);
}

void
cell_write(struct buf *out, struct stamp oldest, const struct record *record)
{
    wire_put_u64(out, oldest.bits);
    record_write(out, record);
}

/* The expiry goes along, or increments could outlive their key. */
static void
export_counter(struct record record, struct filter filter, struct buf *out)
{
    uint8_t value[COUNTER_BYTES_MAX];
    struct stamp base = counter_base_stamp(record.value), oldest;

    record.value =
        bytes_of(value, counter_provisional(record.value, filter.since,
                                            filter.withheld, value, &oldest));
    if (oldest.bits == 0 && !is_wanted(record.expire_stamp, filter)) return;
    if (counter_base_stamp(record.value).bits != base.bits)
        record.vector = bytes_of(NULL, 0);
    record.stamp = counter_newest(record.value);
    if (oldest.bits == 0) { /* only its expiry, on a base below all others */
        record.kind = RECORD_TOMBSTONE;
        record.form = FORM_PLAIN;
        record.stamp.bits = 1;
        record.vector = bytes_of(NULL, 0);
        oldest = record.expire_stamp;
    }
    cell_write(out, oldest, &record);
}

/* What a map's unfenced marks say. */
struct mark_survey {
    struct stamp oldest; /* of the wanted ones; SINCE_EVER: there is none */
    bool has_expiry, has_withheld;
};

static struct mark_survey
survey_marks(const struct overlay *overlay, struct filter filter)
{
    struct mark_survey survey = {.oldest = SINCE_EVER};
    struct tree_cursor cursor;
    struct mark mark;

    for (uint32_t i = 0; overlay != NULL && i < overlay->marks.count; i++) {
        if (i == 0) {
            tree_seek(&overlay->marks, 0, &cursor);
        } else {
            tree_step(&cursor, false);
        }
        overlay_decode(tree_entry(&cursor), &mark);
        if (!mark.is_unfenced) continue;
        survey.has_withheld |= stamp_is_withheld(mark.stamp, filter.withheld);
        if (!is_wanted(mark.stamp, filter)) continue;
        survey.oldest.bits = min_u64(survey.oldest.bits, mark.stamp.bits);
        survey.has_expiry |= mark.of.is_expiry;
    }
    return survey;
}

/* A map with ordered or withheld elements travels as its marked elements alone.
 * A new expiry takes all along, because the key may have expired at the
 * primary. */
static void
export_collection(struct record record, struct filter filter, struct buf *out)
{
    struct collection *whole = record.source, marked;
    struct summary summary = overlay_summary(whole);
    struct mark_survey survey = survey_marks(whole->overlay, filter);
    bool is_new = is_wanted(summary.base, filter);
    bool has_only_marks = summary.base.bits == summary.floor.bits;
    struct stamp oldest = is_new ? summary.base : survey.oldest;

    if (oldest.bits == SINCE_EVER.bits) return;
    if (has_only_marks && (survey.has_expiry || !survey.has_withheld)) {
        cell_write(out, oldest, &record);
    } else if (!has_only_marks && (survey.has_expiry || is_new)) {
        cell_write(out, summary.base, &record);
    } else {
        layout_init(&marked, whole->pool, summary.type);
        (void)overlay_absorb_except(&marked, whole, filter.withheld);
        marked.expire_ms = whole->expire_ms;
        record.source = &marked;
        record.stamp = marked.stamp;
        cell_write(out, oldest, &record);
        layout_deinit(&marked);
    }
}

/* A string with a new expiry travels whole, for the same reason. */
static bool
export_key(struct store *store, uint32_t slot, uint64_t hash,
           struct filter filter, struct buf *out)
{
    struct record record;
    bool is_whole;

    /* Keys move only after their provisional writes have committed. */
    if (!store_head_of(store, slot, hash, 0, &record) ||
        store_is_stray(store, slot, record.db, record.key))
        return true;
    is_whole = filter.since.bits == SINCE_EVER.bits || record.siblings.size > 0;
    if (!is_whole && !record_is_counter(&record) &&
        record.form != FORM_INDIRECT) {
        if (!is_wanted(record.stamp, filter) &&
            !is_wanted(record.expire_stamp, filter))
            return true;
        is_whole = true;
    }
    if (!overwrite_export(store, slot, hash, &record)) return false;
    if (!is_whole && record_is_counter(&record)) {
        export_counter(record, filter, out);
    } else if (!is_whole && record.source != NULL) {
        export_collection(record, filter, out);
    } else if (is_whole || is_wanted(record.stamp, filter)) {
        cell_write(out, record.stamp, &record);
    }
    return true;
}

bool
cell_export(struct store *store, uint32_t slot, uint64_t hash,
            struct stamp since, struct buf *out)
{
    const struct filter filter = {since, {atomic_load(&store->withheld)}};

    return export_key(store, slot, hash, filter, out);
}

bool
cell_export_numbered(struct store *store, uint32_t slot, uint64_t hash,
                     struct stamp since, struct buf *out)
{
    return export_key(store, slot, hash, (struct filter){.since = since}, out);
}

void
cell_withhold_numbered(struct store *store, struct stamp after)
{
    atomic_store(&store->withheld, after.bits);
}

bool
cell_is_withheld(struct store *store, uint32_t slot, uint64_t hash)
{
    struct buf some = {0}, all = {0};
    bool is_same = cell_export(store, slot, hash, STAMP_NEVER, &some) &&
                   cell_export_numbered(store, slot, hash, STAMP_NEVER, &all) &&
                   bytes_equal(buf_bytes(&some), buf_bytes(&all));

    buf_deinit(&some);
    buf_deinit(&all);
    return !is_same;
}

void
cell_export_floors(const struct store *store, uint32_t slot, struct stamp since,
                   struct buf *out)
{
    struct db_floor floors[FLOORS_MAX];
    uint32_t count = floors_list(store, slot, floors);

    for (uint32_t i = 0; i < count; i++) {
        const struct record record = {.kind = RECORD_FLOOR,
                                      .db = floors[i].db,
                                      .slot = slot,
                                      .stamp = floors[i].stamp};

        if (is_wanted(record.stamp, (struct filter){.since = since}))
            cell_write(out, record.stamp, &record);
    }
}

bool
cell_read(struct wire_reader *reader, const struct store *store,
          struct cell *out)
{
    const struct record *record = &out->record;

    out->oldest.bits = wire_u64(reader);
    if (!record_read(reader, &out->record)) return false;
    if (record->kind == RECORD_FLOOR) {
        out->key = (struct store_key){.slot = record->slot};
        return record->slot < store->slot_count;
    }
    out->key = store_key(store, record->db, record->key);
    return record->kind == RECORD_TOMBSTONE || record->kind == RECORD_CHANGES ||
           (record->kind == RECORD_VALUE && !record->is_header);
}

void
store_follow_settings(struct store *like, const struct store *store)
{
    enum { SWEEP_NODES = 4096 };

    if (store_pinned_dbs(like) != store_pinned_dbs(store))
        (void)store_pin(like, store_pinned_dbs(store), REHOME_DROP);
    store_keep_siblings(like, atomic_load(&store->keeps_siblings));
    (void)tree_sweep(&like->pool, SWEEP_NODES);
}

/* The horizon passes a sender that has restarted, or has been removed. */
static bool
may_be_outdated(const struct store *store, const struct cell *cell,
                struct stamp since)
{
    uint64_t horizon = store_forgotten(store, cell->key.slot).bits;

    return (horizon > since.bits && cell->oldest.bits <= horizon) ||
           (policy_may_evict(store, cell->key.db, cell->key.name,
                             cell->record.expire_ms != 0) &&
            cell->oldest.bits <= store_evicted(store, cell->key.slot).bits);
}

bool
cell_join(struct store *store, const struct cell *cell, struct stamp since,
          int64_t wall_ms)
{
    const struct record *record = &cell->record;
    enum store_outcome outcome;

    if (record->kind == RECORD_FLOOR) {
        store_raise_floor(store, record->slot, record->db, record->stamp,
                          wall_ms);
        return true;
    }
    if (store_version(store, &cell->key) == 0 &&
        may_be_outdated(store, cell, since))
        return true;
    outcome = store_merge(store, &cell->key, record, wall_ms, NULL);
    return outcome == STORE_STORED || outcome == STORE_COVERED ||
           outcome == STORE_BEATEN;
}

struct stamp
cell_newest(const struct cell *cell)
{
    const struct record *record = &cell->record;

    return (struct stamp){
        max_u64(max_u64(record->stamp.bits, record->expire_stamp.bits),
                siblings_newest(record->siblings).bits)};
}

/* The copies of an upgrade are committed writes of any age. */
bool
cell_give_up(struct store *store, const struct cell *cell, struct stamp since,
             struct stamp through)
{
    if (since.bits == SINCE_EVER.bits || cell_newest(cell).bits > through.bits)
        return false;
    store->ring->conflicts++;
    return true;
}
