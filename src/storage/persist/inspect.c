#include "storage/persist/inspect.h"

#include "bus/wire.h"
#include "ring/slot.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/set_format.h"
#include "storage/types/change_set.h"

/* Only a key that belongs in the frame's slot: that much a damaged one has
 * left, or it is not a key at all. */
static bool
take_key(const struct log_frame *frame, uint32_t db, struct bytes key,
         struct frame_summary *summary)
{
    if (!slot_may_hold(frame->slot, SLOT_COUNT, db, key)) return false;
    summary->db = db;
    summary->key = key;
    summary->has_key = true;
    return true;
}

static bool
read_object(const struct log_frame *frame, struct frame_summary *summary)
{
    struct journal_image image = {.key = bytes_of(NULL, 0)};
    bool is_whole = journal_image(frame->payload, &image);

    summary->stamp = image.stamp;
    summary->has_value = is_whole && !image.is_tombstone;
    /* the key comes first: it may be there without its value */
    if (image.key.data == NULL) return false;
    return take_key(frame, image.db, image.key, summary) && is_whole;
}

/* Behind `lead` bytes. */
static bool
read_key(const struct log_frame *frame, size_t lead,
         struct frame_summary *summary)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint32_t db;

    (void)wire_take(&reader, lead);
    db = wire_u8(&reader);
    return !reader.is_bad && take_key(frame, db, wire_rest(&reader), summary);
}

static struct stamp
stamp_at(const struct log_frame *frame, size_t at)
{
    struct wire_reader reader = wire_reader(frame->payload);

    (void)wire_take(&reader, at);
    return (struct stamp){wire_u64(&reader)};
}

static bool
read_collection(const struct log_frame *frame, struct frame_summary *summary)
{
    struct journal_collection payload;
    struct wire_reader reader;
    struct change_set set;

    if (!journal_collection_read(frame, &payload)) return false;
    summary->has_value = true;
    reader = wire_reader(payload.data);
    if (frame->kind == JOURNAL_CHANGE && change_set_read(&reader, &set))
        summary->stamp = set.stamp;
    return take_key(frame, payload.db, payload.key, summary);
}

static bool
read_one(const struct log_frame *frame, struct frame_summary *summary)
{
    size_t size = frame->payload.size;

    *summary = (struct frame_summary){.kind = frame->kind, .slot = frame->slot};
    if (frame->slot >= SLOT_COUNT) return false;
    switch (frame->kind) {
    case JOURNAL_OBJECT: return read_object(frame, summary);
    case JOURNAL_EXPIRY:
        summary->stamp = stamp_at(frame, 8);
        return read_key(frame, JOURNAL_EXPIRY_LEAD, summary);
    case JOURNAL_GONE:
        summary->stamp = stamp_at(frame, 0);
        return read_key(frame, 8, summary);
    case JOURNAL_FLOOR:
        summary->stamp = stamp_at(frame, 0);
        return size == 9 || size == 10;
    case JOURNAL_TENURE: summary->stamp = stamp_at(frame, 0); return size == 9;
    case JOURNAL_FORGOTTEN:
        summary->stamp = stamp_at(frame, 0);
        return size == 8 || size == 16;
    case JOURNAL_EVICTED: summary->stamp = stamp_at(frame, 0); return size == 8;
    case JOURNAL_CHANGE:
    case JOURNAL_PIECE: return read_collection(frame, summary);
    case JOURNAL_WIPE: return size == 1 || size == 2;
    case JOURNAL_ONLY:
    case JOURNAL_NAMES: return size >= 8 && size % 8 == 0;
    default: return false;
    }
}

bool
inspect_frame(const struct log_frame *frame,
              void (*fn)(void *self, const struct frame_summary *summary),
              void *self)
{
    struct journal_reader group = {frame->payload};
    struct frame_summary summary;
    struct set_record record;
    struct log_frame inner;
    bool makes_sense = true;

    if (frame->kind != JOURNAL_GROUP && frame->kind != JOURNAL_SHORT) {
        makes_sense = read_one(frame, &summary);
        fn(self, &summary);
        return makes_sense;
    }
    summary = (struct frame_summary){.kind = frame->kind, .slot = frame->slot};
    fn(self, &summary);
    while (journal_next(&group, &inner)) {
        if (set_format_read_row(&inner, &record)) continue;
        if (!read_one(&inner, &summary)) makes_sense = false;
        fn(self, &summary);
    }
    return makes_sense && group.rest.size == 0;
}
