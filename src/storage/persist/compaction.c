/*
 * An object is live if its entry's place is this frame. A floor or horizon
 * is live if it is still current. A deletion is never live, because no
 * older segment remains whose keys it would have to hide.
 */
#include "storage/persist/compaction.h"

#include "base/err.h"
#include "storage/object/codec.h"
#include "storage/persist/cold_reads.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/frame_prefetch.h"
#include "storage/persist/journal.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/nominees.h"
#include "storage/persist/relog.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/preload.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/candidates.h"
#include "storage/store/eviction/evict.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"

/* An object may not know its place: one that is older than the log, or was read
 * back at the start and has only got another expiry or form since. */
static bool
is_at(const struct object *object, uint64_t place,
      const struct journal_image *image)
{
    uint64_t known = object_place(object);

    if (object_is_indirect(object)) return false;
    if (LIKELY(known != 0)) return known == place;
    return object->stamp.bits == image->stamp.bits;
}

/* Return false if the entry must be copied. */
static bool
evict_entry(struct store *store, struct compaction *compaction,
            struct found *found, uint32_t slot)
{
    if (!candidates_may_evict(store, slot, found->place)) return false;
    if (compaction->is_surveying) {
        struct store_key key =
            lookup_key_of(store, slot, place_object(found->place));

        nominees_put(compaction->nominees, &key);
        if (compaction->is_out_of_sync)
            nominees_put(compaction->nominees, &key);
        return true;
    }
    /* After a survey, nominees_evict() has decided. */
    if (compaction->nominated_ms == 0 &&
        evict_external(store, found, compaction->wall_ms))
        return true;
    compaction->is_blocked = compaction->awaits_nominees;
    return compaction->is_blocked;
}

/* A collection's change sets are in other segments, and may need the disk. */
static bool
awaits_load(struct store *store, struct compaction *compaction, uint32_t slot,
            const struct object *object)
{
    enum { STEPS_MAX = 100 };

    if (!cold_has_changes(object)) return false;
    if (compaction->loading_place != object_place(object)) {
        struct cold_read *read =
            cold_reads_begin(store, slot, lookup_object_hash(store, object), 0);

        compaction->loading_place = object_place(object);
        compaction->loading_steps = read != NULL ? 0 : STEPS_MAX;
        cold_reads_end(store, read);
    }
    compaction->is_blocked = compaction->loading_steps++ < STEPS_MAX;
    return compaction->is_blocked;
}

uint64_t
compaction_keep_entry(struct store *store, struct compaction *compaction,
                      struct found *found, const struct log_frame *frame)
{
    struct object *object = place_object(found->place);
    bool is_external = object_location(object) == LOCATION_DISK;
    uint64_t bytes;

    if (is_external && compaction->evicts_disk_values &&
        evict_entry(store, compaction, found, frame->slot))
        return 0;
    if (compaction->is_surveying ||
        awaits_load(store, compaction, frame->slot, object))
        return 0;
    if (!journal_has_room(store, object)) {
        compaction->lacks_room = true;
        return 0;
    }
    if (relog_defer(store, frame->slot, object)) {
        compaction->is_relogging = true;
        return 0;
    }
    if (!is_external) {
        observer_write(store, frame->slot, object);
        return LOG_FRAME_BYTES + codec_logged_bytes(object);
    }
    bytes = disk_tier_relog(store, frame->slot, object, frame->payload);
    if (bytes == 0) compaction->is_damaged = true;
    return bytes;
}

static uint64_t
keep_object(struct store *store, struct compaction *compaction,
            const struct log_frame *frame, uint64_t place)
{
    struct journal_image image;
    struct store_key key;
    struct found found;
    uint64_t bytes = 0;

    if (!journal_image(frame->payload, &image)) return 0;
    key = store_key_in(store, frame->slot, image.db, image.key);
    if (key.slot >= store->slot_count) return 0;
    store_lock(store, key.slot);
    found = lookup_key(store, &key);
    /* the log may have been closed since the step began */
    if (found.place.bucket != NULL && journal_log(store) != NULL &&
        is_at(place_object(found.place), place, &image)) {
        bytes = compaction_keep_entry(store, compaction, &found, frame);
    }
    store_unlock(store, key.slot);
    return bytes;
}

/* A collection's place is that of its first piece. Writing it again makes the
 * other pieces and its change sets obsolete. */
static uint64_t
keep_collection(struct store *store, struct compaction *compaction,
                const struct log_frame *frame, uint64_t place)
{
    struct journal_collection piece;
    struct store_key key;
    struct found found;
    uint64_t bytes = 0;

    if (!journal_collection_read(frame, &piece) || piece.number > 0) return 0;
    key = store_key_in(store, frame->slot, piece.db, piece.key);
    if (key.slot >= store->slot_count) return 0;
    store_lock(store, key.slot);
    preload_lose_logged(store, key.slot, place);
    found = lookup_key(store, &key);
    if (found.place.bucket != NULL && journal_log(store) != NULL &&
        (object_is_indirect(place_object(found.place)) ||
         object_is_cold_collection(place_object(found.place)))) {
        struct object *object = place_object(found.place);

        if (!(object->flags & OBJECT_PLACED))
            (void)entry_add_place(store, key.slot, object);
        found = lookup_key(store, &key);
        if (object_place(place_object(found.place)) <= place)
            bytes = compaction_keep_entry(store, compaction, &found, frame);
    }
    store_unlock(store, key.slot);
    return bytes;
}

/* A floor that still stands. */
static void
keep_floor(struct store *store, const struct log_frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t stamp = wire_u64(&reader);
    int32_t of, last;

    if (store->ring == NULL || frame->slot >= store->slot_count ||
        !journal_read_dbs(wire_rest(&reader), &of) ||
        of == OBSERVER_WIPE_FLOORS)
        return;
    last = of < 0 ? STORE_LOW_DBS - 1 : of;
    store_lock(store, frame->slot);
    for (int32_t db = of < 0 ? 0 : of; db <= last; db++) {
        struct stamp floor = slot_floor(store, frame->slot, (uint32_t)db);

        if (floor.bits == stamp) observer_floor(store, frame->slot, db, floor);
    }
    store_unlock(store, frame->slot);
}

static void
keep_evicted(struct store *store, const struct log_frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t stamp = wire_u64(&reader);

    if (store->ring == NULL || frame->slot >= store->slot_count) return;
    store_lock(store, frame->slot);
    if (store_evicted(store, frame->slot).bits == stamp)
        observer_evicted_through(store, frame->slot, (struct stamp){stamp});
    store_unlock(store, frame->slot);
}

static void
keep_forgotten(struct store *store, const struct log_frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    struct stamp stamp = {wire_u64(&reader)};
    uint64_t shed = wire_is_done(&reader) ? 0 : wire_u64(&reader), now;

    if (store->ring == NULL || frame->slot >= store->slot_count) return;
    store_lock(store, frame->slot);
    now = shed_through(store, frame->slot).bits;
    if (store->ring->slots[frame->slot].logged == stamp.bits &&
        (shed != 0 && now != 0 ? shed == now : stamp.bits != 0))
        observer_forgotten_through(store, frame->slot, stamp);
    store_unlock(store, frame->slot);
}

uint64_t
compaction_keep(struct store *store, struct compaction *compaction,
                const struct log_frame *frame, uint64_t place)
{
    if (frame->slot < store->slot_count) {
        compaction->is_blocked = !store_visit_within(
            store, frame->slot, &compaction->reclaim_budget);
        if (compaction->is_blocked) return 0;
        store_unlock(store, frame->slot);
    }
    if (compaction->is_surveying && frame->kind != JOURNAL_OBJECT &&
        frame->kind != JOURNAL_PIECE)
        return 0;
    switch (frame->kind) {
    case JOURNAL_OBJECT: return keep_object(store, compaction, frame, place);
    case JOURNAL_PIECE: return keep_collection(store, compaction, frame, place);
    case JOURNAL_FLOOR: keep_floor(store, frame); break;
    case JOURNAL_GONE:
        if (frame->flags & JOURNAL_IS_EVICTED) keep_evicted(store, frame);
        break;
    case JOURNAL_EVICTED: keep_evicted(store, frame); break;
    case JOURNAL_FORGOTTEN: keep_forgotten(store, frame); break;
    default: break;
    }
    return 0;
}

static uint64_t
keep_all(struct store *store, struct compaction *compaction,
         const struct log_frame *frame)
{
    const struct log_reader *reader = &compaction->reader;
    struct journal_reader group = {frame->payload};
    struct log_frame inner;
    uint64_t bytes = 0;

    if (frame->kind != JOURNAL_GROUP) {
        return compaction_keep(
            store, compaction, frame,
            log_place(reader->id, reader->frame_at + LOG_FRAME_BYTES));
    }
    while (!compaction_must_pause(compaction) && journal_next(&group, &inner)) {
        uint64_t at = (uint64_t)(inner.payload.data - reader->bytes.data);

        bytes += compaction_keep(store, compaction, &inner,
                                 log_place(reader->id, at));
    }
    return bytes;
}

static bool
step(struct store *store, struct compaction *compaction, struct bytes segment,
     uint64_t bytes)
{
    struct log_reader *reader = &compaction->reader, before;
    uint64_t until = reader->at + bytes, prefetched = 0;
    struct log_frame frame;
    struct log_range range;
    bool is_hurt;

    if (!compaction->has_begun) {
        compaction->has_begun = true;
        if (log_reader_init(reader, segment, &is_hurt) != ERR_OK) {
            compaction->is_damaged = true;
            return true;
        }
        if (is_hurt)
            compaction->is_damaged = true; /* its number may be another */
    }
    compaction->lacks_room = compaction->is_relogging = false;
    compaction->is_blocked = false;
    compaction->reclaim_budget = RECLAIM_STEP_ENTRIES;
    if (!relog_step(store, bytes, &compaction->bytes)) return false;
    while (reader->at < until) {
        if (reader->at >= prefetched)
            prefetched = frame_prefetch(store, *reader);
        before = *reader;
        switch (log_reader_next(reader, &frame, &range)) {
        case LOG_READ_FRAME:
            if (log_reader_is_ok(reader, &frame)) {
                compaction->bytes += keep_all(store, compaction, &frame);
            } else {
                log_reader_damaged(reader);
            }
            if (compaction_must_pause(compaction)) {
                /* this frame is read again later */
                *reader = before;
                return false;
            }
            break;
        case LOG_READ_DAMAGE: compaction->is_damaged = true; break;
        case LOG_READ_TORN:
        case LOG_READ_DONE:
            if (compaction->must_end && !reader->is_ended)
                compaction->is_damaged = true;
            return true;
        }
    }
    return false;
}

bool
compaction_step(struct store *store, struct compaction *compaction,
                struct bytes segment, uint64_t bytes)
{
    const struct store_order *order =
        compaction->evicts_disk_values ? order_begin(store) : NULL;
    bool is_over;

    order_exclude(store);
    is_over = step(store, compaction, segment, bytes);
    order_end(order);
    if (!is_over || !compaction->is_surveying) return is_over;
    compaction->is_surveying = compaction->has_begun = false;
    compaction->reader.at = 0;
    return false;
}
