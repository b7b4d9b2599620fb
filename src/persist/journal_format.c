#include "persist/journal_format.h"

#include "bus/wire.h"

static const char *const names[] = {
    [JOURNAL_OBJECT] = "object",   [JOURNAL_EXPIRY] = "expiry",
    [JOURNAL_GONE] = "gone",       [JOURNAL_FLOOR] = "floor",
    [JOURNAL_WIPE] = "wipe",       [JOURNAL_GROUP] = "group",
    [JOURNAL_EVICTED] = "evicted", [JOURNAL_ONLY] = "only",
    [JOURNAL_SHORT] = "short",     [JOURNAL_NAMES] = "names",
    [JOURNAL_TENURE] = "tenure",   [JOURNAL_FORGOTTEN] = "forgotten",
    [JOURNAL_CHANGE] = "change",   [JOURNAL_PIECE] = "piece",
};

_Static_assert(ARRAY_LEN(names) == JOURNAL_KINDS, "a name for each kind");

const char *
journal_kind_name(uint32_t kind)
{
    return kind < JOURNAL_KINDS ? names[kind] : NULL;
}

bool
journal_image(struct bytes payload, struct journal_image *image)
{
    struct wire_reader reader = wire_reader(payload);
    uint32_t flags, key_bytes, value_bytes;
    struct bytes lead;

    image->stamp.bits = wire_u64(&reader);
    (void)wire_u32(&reader);
    flags = wire_u16(&reader);
    key_bytes = wire_u8(&reader);
    value_bytes = wire_u8(&reader);
    if (reader.is_bad) return false;
    lead = wire_take(&reader, object_lead(flags));
    if ((flags & OBJECT_WIDE) && lead.size > 0) {
        key_bytes = (uint32_t)bytes_little(lead.data, 4);
        value_bytes = (uint32_t)bytes_little(lead.data + 4, 4);
    }
    image->key = wire_take(&reader, key_bytes);
    image->value = wire_take(&reader, value_bytes);
    image->db = (flags & OBJECT_DB_MASK) >> OBJECT_DB_SHIFT;
    image->is_tombstone = flags & OBJECT_TOMBSTONE;
    image->is_compressed = (flags & FORM_COMPRESSED) == FORM_COMPRESSED;
    return !reader.is_bad;
}

bool
journal_collection_read(const struct log_frame *frame,
                        struct journal_collection *out)
{
    struct wire_reader reader = wire_reader(frame->payload);

    *out = (struct journal_collection){.db = wire_u8(&reader)};
    out->key = wire_bytes(&reader);
    if (frame->kind == JOURNAL_PIECE) {
        out->id = wire_u64(&reader);
        out->number = wire_u32(&reader);
    }
    out->data = wire_rest(&reader);
    return !reader.is_bad && out->db < STORE_DBS &&
           out->key.size <= STORE_KEY_MAX;
}

bool
journal_next(struct journal_reader *reader, struct log_frame *frame)
{
    struct wire_reader wire = wire_reader(reader->rest);

    frame->slot = wire_u16(&wire);
    frame->kind = wire_u8(&wire);
    frame->flags = wire_u8(&wire);
    frame->payload = wire_take(&wire, wire_u32(&wire));
    if (wire.is_bad) return false;
    reader->rest = wire_rest(&wire);
    return true;
}
