#include "storage/persist/journal_format.h"

#include "bus/wire.h"
#include "storage/store/observer.h"

static const char *const names[] = {
    [JOURNAL_OBJECT] = "object",   [JOURNAL_EXPIRY] = "expiry",
    [JOURNAL_GONE] = "gone",       [JOURNAL_FLOOR] = "floor",
    [JOURNAL_WIPE] = "wipe",       [JOURNAL_GROUP] = "group",
    [JOURNAL_EVICTED] = "evicted", [JOURNAL_ONLY] = "only",
    [JOURNAL_SHORT] = "short",     [JOURNAL_NAMES] = "names",
    [JOURNAL_TENURE] = "tenure",   [JOURNAL_FORGOTTEN] = "forgotten",
    [JOURNAL_CHANGE] = "change",   [JOURNAL_PIECE] = "piece",
};

static_assert(ARRAY_LEN(names) == JOURNAL_KINDS, "a name for each kind");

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
    image->db = object_db_of(flags, key_bytes);
    if (reader.is_bad || image->db >= STORE_DBS) return false;
    lead = wire_take(&reader, object_lead(flags));
    if ((flags & OBJECT_WIDE) && lead.size > 0) {
        key_bytes = (uint32_t)bytes_little(lead.data, 4);
        value_bytes = (uint32_t)bytes_little(lead.data + 4, 4);
    }
    image->key = wire_take(&reader, key_bytes);
    image->value = wire_take(&reader, value_bytes);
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
    return !reader.is_bad && out->key.size <= STORE_KEY_MAX;
}

size_t
journal_write_dbs(char out[2], int32_t db)
{
    bool is_high = db >= STORE_LOW_DBS && db != OBSERVER_WIPE_FLOORS;

    if (db == OBSERVER_WIPE_FLOORS) db = JOURNAL_FLOORS;
    bytes_put_little(out, db < 0 ? JOURNAL_ALL_DBS : (uint64_t)db, 2);
    return is_high ? 2 : 1;
}

bool
journal_read_dbs(struct bytes encoded, int32_t *db)
{
    if (encoded.size == 2) {
        *db = (int32_t)bytes_little(encoded.data, 2);
        return *db >= STORE_LOW_DBS && *db <= STORE_ALL_HIGH_DBS;
    }
    if (encoded.size != 1) return false;
    *db = (uint8_t)encoded.data[0];
    if (*db == JOURNAL_ALL_DBS) *db = -1;
    if (*db == JOURNAL_FLOORS) *db = OBSERVER_WIPE_FLOORS;
    return *db < STORE_LOW_DBS || *db == OBSERVER_WIPE_FLOORS;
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
