/*
 * Older segments stay, so a frame that hides their keys cannot simply be
 * dropped. What becomes of a key's frame depends on the key's present entry:
 *
 *     no entry                   a deletion takes its place in the remnant
 *     its place is later         dropped; that frame replaces all earlier ones
 *     its place is here/earlier  the entry is appended again, or a small change
 *                                to a large value stays in the remnant
 *
 * Flushes, key lists and the ends of replica sets stay too, in their order. So
 * every prefix that includes the appended frames recovers as it did before.
 */
#include "storage/persist/thinning.h"

#include "base/err.h"
#include "storage/log/mark.h"
#include "storage/object/codec.h"
#include "storage/persist/frame_prefetch.h"
#include "storage/persist/journal.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/relog.h"
#include "storage/persist/set_format.h"
#include "storage/store/lookup.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"

#include <string.h>

enum {
    REMNANT_MAX = 8 * 1024 * 1024,
    LARGE_SHARE =
        8, /* of the segment: such a collection keeps its change sets */
};

struct pass {
    struct store *store;
    struct compaction *compaction;
    struct buf *remnant;
};

static uint64_t
estimate(const void *self, uint64_t id)
{
    const struct store_tier *tier = self;

    return tier->segment_bytes[id % TIER_SEGMENTS];
}

uint64_t
thinning_choose(const struct store *store, struct log *log)
{
    return store->tier != NULL ? log_thin_choose(log, estimate, store->tier)
                               : 0;
}

/* ---- the remnant ---- */

static void
retain(const struct pass *pass, const struct log_frame *frame)
{
    const struct log_reader *reader = &pass->compaction->reader;
    char head[LOG_FRAME_BYTES];

    if (pass->remnant->used + sizeof(head) + frame->payload.size >
        min_u64(reader->bytes.size / LOG_REMNANT_SHARE, REMNANT_MAX)) {
        pass->compaction->is_declined = true;
        return;
    }
    frame_put(head, reader->salt, pass->remnant->used, frame,
              frame_check(frame->payload));
    wire_put_raw(pass->remnant, bytes_of(head, sizeof(head)));
    wire_put_raw(pass->remnant, frame->payload);
}

/* May return false for a key that it has been called with. */
static bool
is_repeated(const struct pass *pass, const struct store_key *key)
{
    uint64_t mark = hash_mix(key->hash, key->slot + 1);
    uint64_t *seen = &pass->compaction->seen[mark % COMPACTION_SEEN];
    bool was_seen = mark != 0 && *seen == mark;

    *seen = mark;
    return was_seen;
}

/* One is enough, because no frame of a remnant creates a key. */
static void
retain_deletion(const struct pass *pass, const struct store_key *key)
{
    struct buf payload = {0};

    if (is_repeated(pass, key)) return;
    wire_put_u64(&payload, 0);
    wire_put_u8(&payload, (uint8_t)key->db);
    wire_put_raw(&payload, key->name);
    retain(pass, &(struct log_frame){.slot = (uint16_t)key->slot,
                                     .kind = JOURNAL_GONE,
                                     .payload = buf_bytes(&payload)});
    buf_deinit(&payload);
}

/* ---- frames of keys ---- */

static bool
read_key(const struct pass *pass, const struct log_frame *frame,
         struct store_key *key)
{
    struct wire_reader reader = wire_reader(frame->payload);
    struct journal_collection piece;
    struct journal_image image;

    if (frame->kind == JOURNAL_OBJECT) {
        if (!journal_image(frame->payload, &image)) return false;
    } else if (frame->kind == JOURNAL_PIECE || frame->kind == JOURNAL_CHANGE) {
        /* A preload's pieces take effect long after their place. */
        if (!journal_collection_read(frame, &piece) ||
            (frame->flags & JOURNAL_IS_PRELOADED))
            return false;
        image.db = piece.db;
        image.key = piece.key;
    } else {
        (void)wire_take(&reader,
                        frame->kind == JOURNAL_GONE ? 8 : JOURNAL_EXPIRY_LEAD);
        image.db = wire_u8(&reader);
        image.key = wire_rest(&reader);
    }
    if (reader.is_bad || frame->slot >= pass->store->slot_count) return false;
    *key = store_key_in(pass->store, frame->slot, image.db, image.key);
    return true;
}

/* The entry may depend on this frame. */
static void
keep_needed(const struct pass *pass, const struct store_key *key,
            struct found *found, struct log_frame frame, uint64_t place)
{
    struct compaction *compaction = pass->compaction;
    const struct object *object = place_object(found->place);
    uint64_t bytes = codec_logged_bytes(object) + object_external_bytes(object);

    if (!(object->flags & OBJECT_PLACED)) {
        compaction->is_declined = true;
    } else if (frame.kind == JOURNAL_EXPIRY) {
        retain(pass, &frame);
    } else if (frame.kind == JOURNAL_CHANGE && object_is_indirect(object) &&
               bytes > compaction->reader.bytes.size / LARGE_SHARE) {
        layout_drop_logged(
            object_indirect(object).collection); /* the frame moves */
        retain(pass, &frame);
    } else if (compaction->is_surveying) {
        if (!is_repeated(pass, key)) compaction->cost += bytes;
    } else {
        if (object_place(object) != place) frame.payload.size = 0;
        compaction->bytes +=
            compaction_keep_entry(pass->store, compaction, found, &frame);
    }
}

static void
thin_key(const struct pass *pass, const struct log_frame *frame, uint64_t place)
{
    struct store_key key;
    struct found found;

    if (!read_key(pass, frame, &key)) {
        pass->compaction->is_declined = true;
        return;
    }
    if (!store_visit_within(pass->store, key.slot,
                            &pass->compaction->reclaim_budget)) {
        pass->compaction->is_blocked = true;
        return;
    }
    found = lookup_key(pass->store, &key);
    if (journal_log(pass->store) == NULL) {
        pass->compaction->is_declined = true;
    } else if (found.place.bucket != NULL &&
               object_place(place_object(found.place)) <= place) {
        keep_needed(pass, &key, &found, *frame, place);
    } else if (found.place.bucket == NULL) {
        retain_deletion(pass, &key);
    } else if (frame->kind == JOURNAL_PIECE &&
               !pass->compaction->is_surveying) {
        /* Recovery may hold a changed collection in memory until this image. */
        retain_deletion(pass, &key);
    }
    store_unlock(pass->store, key.slot);
}

/* ---- other frames ---- */

/* A later checkpoint covers a set's other records. */
static void
retain_set_end(const struct pass *pass, const struct log_frame *row)
{
    struct set_record record;
    struct buf rows = {0};
    struct log_frame frame;

    if (!set_format_read_row(row, &record)) {
        pass->compaction->is_declined = true;
        return;
    }
    frame = set_format_write(&rows, &record);
    retain(pass, &frame);
    buf_deinit(&rows);
}

static void
thin_row(const struct pass *pass, const struct log_frame *frame)
{
    const struct log_reader *reader = &pass->compaction->reader;
    uint64_t place = log_place(
        reader->id, (uint64_t)(frame->payload.data - reader->bytes.data));

    switch (frame->kind) {
    case JOURNAL_GONE:
    case JOURNAL_EVICTED:
    case JOURNAL_FORGOTTEN:
        (void)compaction_keep(pass->store, pass->compaction, frame, place);
        if (frame->kind == JOURNAL_GONE && !pass->compaction->is_blocked)
            thin_key(pass, frame, place);
        break;
    case JOURNAL_OBJECT:
    case JOURNAL_EXPIRY:
    case JOURNAL_CHANGE:
    case JOURNAL_PIECE: thin_key(pass, frame, place); break;
    case JOURNAL_FLOOR:
    case JOURNAL_WIPE:
    case JOURNAL_NAMES: retain(pass, frame); break;
    case SET_RECORD_FORGET: retain_set_end(pass, frame); break;
    case SET_RECORD_ENTRY:
    case SET_RECORD_CHECKPOINT:
    case LOG_KIND_PAD: break;
    default: pass->compaction->is_declined = true;
    }
}

/* No recovery cuts the log in this segment any more. So of its marks, only a
 * run's start matters, and the state that the last ones leave. */
static void
thin_mark(const struct pass *pass, const struct log_frame *frame)
{
    struct compaction *compaction = pass->compaction;

    if (frame->flags & (LOG_MARK_MISSING | LOG_MARK_STOP)) {
        compaction->is_declined = true;
    } else if (frame->kind == LOG_KIND_END) {
        if (compaction->last_mark.kind != 0)
            retain(pass, &compaction->last_mark);
        if (compaction->last_step_mark.kind != 0)
            retain(pass, &compaction->last_step_mark);
        retain(pass, frame);
    } else if (frame->flags & LOG_MARK_START) {
        retain(pass, frame);
    } else if (frame->flags & (LOG_MARK_BEGIN | LOG_MARK_COMMIT)) {
        compaction->last_step_mark = *frame;
    } else if (frame->payload.size == LOG_MARK_BYTES) {
        compaction->last_mark = *frame;
    }
}

static void
thin_next(const struct pass *pass)
{
    struct compaction *compaction = pass->compaction;
    struct log_reader *reader = &compaction->reader;
    size_t expected = reader->at;
    struct log_frame frame, row;

    if (!log_reader_next_any(reader, &frame) || reader->frame_at != expected ||
        !log_reader_is_ok(reader, &frame)) {
        compaction->is_declined = true;
    } else if (frame.kind == LOG_KIND_MARK || frame.kind == LOG_KIND_END) {
        thin_mark(pass, &frame);
    } else if (frame.kind == JOURNAL_GROUP) {
        struct journal_reader group = {frame.payload};

        while (!compaction_must_pause(compaction) && journal_next(&group, &row))
            thin_row(pass, &row);
    } else {
        thin_row(pass, &frame);
    }
    compaction->is_declined |=
        compaction->is_damaged || compaction->cost > reader->bytes.size / 2;
}

/* ---- passes ---- */

static void
begin_pass(const struct pass *pass, struct bytes segment)
{
    struct compaction *compaction = pass->compaction;
    bool is_hurt;

    compaction->has_begun = true;
    compaction->is_declined =
        log_reader_init(&compaction->reader, segment, &is_hurt) != ERR_OK ||
        is_hurt || compaction->reader.id != compaction->thinned_id;
    if (compaction->is_declined) return;
    memset(compaction->seen, 0, sizeof(compaction->seen));
    pass->remnant->used = 0;
    wire_put_raw(pass->remnant, bytes_of(segment.data, LOG_HEAD_BYTES));
}

bool
thinning_step(struct store *store, struct compaction *compaction,
              struct bytes segment, struct buf *remnant, uint64_t bytes)
{
    const struct pass pass = {store, compaction, remnant};
    struct log_reader *reader = &compaction->reader;
    uint64_t until, prefetched = 0;

    ASSERT(!compaction->evicts_disk_values);
    order_exclude(store);
    if (!compaction->has_begun) begin_pass(&pass, segment);
    compaction->lacks_room = compaction->is_relogging = compaction->is_blocked =
        false;
    compaction->reclaim_budget = RECLAIM_STEP_ENTRIES;
    if (!relog_step(store, bytes, &compaction->bytes)) return false;
    for (until = reader->at + bytes;
         !compaction->is_declined && !reader->is_ended;) {
        const struct log_reader before = *reader;
        size_t used = remnant->used;

        if (reader->at >= until) return false;
        if (reader->at >= prefetched)
            prefetched = frame_prefetch(store, *reader);
        thin_next(&pass);
        if (!compaction_must_pause(compaction)) continue;
        *reader = before; /* this frame is read again later */
        if (remnant->used > used)
            memset(compaction->seen, 0, sizeof(compaction->seen));
        remnant->used = used;
        return false;
    }
    if (compaction->is_declined || !compaction->is_surveying) return true;
    compaction->is_surveying = compaction->has_begun = false;
    return false;
}
