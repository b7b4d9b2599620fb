#include "cluster/replication/repair/changes.h"

#include "ring/slot.h"
#include "storage/store/collections/preload.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/floors.h"
#include "storage/store/large_values.h"

enum { RECORD_IN_SLOT = 0x42, HAS_HIGH_FLOORS = 1 << SLOT_STAMPS };

static uint32_t
plain_slot(const struct store *store, struct bytes name)
{
    return slot_of(name) & (store_slot_count(store) - 1);
}

void
changes_put_record(struct buf *out, const struct store *store, uint32_t slot,
                   const struct record *record)
{
    if (store_has_rules(store) && plain_slot(store, record->key) != slot) {
        wire_put_u8(out, RECORD_IN_SLOT);
        wire_put_varint(out, slot);
    }
    record_write(out, record);
}

bool
changes_put_key(struct buf *out, struct store *store, uint32_t slot,
                uint64_t hash)
{
    struct record record;

    if (overwrite_export(store, slot, hash, &record)) {
        changes_put_record(out, store, slot, &record);
        return true;
    }
    if (store_head_of(store, slot, hash, 0, &record)) return false;
    wire_put_u8(out, ITEM_REMOVAL);
    wire_put_varint(out, slot);
    wire_put_u64(out, hash);
    return true;
}

void
changes_put_copy(struct buf *out, const struct copy_source *source,
                 uint32_t slot, const struct record *header)
{
    wire_put_u8(out, ITEM_COPY);
    wire_put_varint(out, slot);
    wire_put_u16(out, (uint16_t)source->slot);
    wire_put_u64(out, source->hash);
    wire_put_u64(out, source->version);
    record_write(out, header);
}

void
changes_put_piece(struct buf *out, uint32_t slot, struct bytes piece)
{
    wire_put_u8(out, ITEM_PIECE);
    wire_put_varint(out, slot);
    wire_put_bytes(out, piece);
}

void
changes_put_stamps(struct buf *out, const struct store *store, uint32_t slot)
{
    struct slot_stamps stamps = store_slot_stamps(store, slot);
    uint32_t mask = stamps.high_floors.size > 0 ? HAS_HIGH_FLOORS : 0;

    for (uint32_t i = 0; i < SLOT_STAMPS; i++)
        mask |= (uint32_t)(stamps.all[i].bits != 0) << i;
    wire_put_u8(out, ITEM_STAMPS);
    wire_put_varint(out, slot);
    wire_put_u32(out, mask);
    for (uint32_t i = 0; i < SLOT_STAMPS; i++) {
        if (mask >> i & 1) wire_put_u64(out, stamps.all[i].bits);
    }
    if (mask & HAS_HIGH_FLOORS) wire_put_bytes(out, stamps.high_floors);
}

static bool
read_stamps(struct wire_reader *reader, struct slot_stamps *out)
{
    uint32_t mask = wire_u32(reader);

    for (uint32_t i = 0; i < SLOT_STAMPS; i++) {
        out->all[i].bits = mask >> i & 1 ? wire_u64(reader) : 0;
        if (out->all[i].bits >> 63 != 0) return false;
    }
    out->high_floors =
        mask & HAS_HIGH_FLOORS ? wire_bytes(reader) : bytes_of(NULL, 0);
    return mask < 2 * HAS_HIGH_FLOORS && floors_high_ok(out->high_floors);
}

static bool
read_record(struct wire_reader *reader, const struct store *store,
            struct change_item *out)
{
    struct record *record = &out->record;

    out->kind = ITEM_RECORD;
    if (!record_read(reader, record)) return false;
    out->is_of_key = record_is_of_key(record) || record->kind == RECORD_EVICTED;
    out->key =
        record_is_of_key(record)
            ? store_key_in(store, plain_slot(store, record->key), record->db,
                           record->key)
            : (struct store_key){.slot = record->slot, .hash = record->before};
    return true;
}

static bool
read_copy(struct wire_reader *reader, const struct store *store,
          struct change_item *out)
{
    out->source.slot = wire_u16(reader);
    out->source.hash = wire_u64(reader);
    out->source.version = wire_u64(reader);
    if (!read_record(reader, store, out)) return false;
    out->kind = ITEM_COPY;
    return out->record.is_header;
}

static bool
read_piece(struct wire_reader *reader, struct change_item *out)
{
    struct preload_piece piece;

    out->piece = wire_bytes(reader);
    if (reader->is_bad || !preload_read_piece(out->piece, &piece)) return false;
    out->source.slot = piece.source_slot;
    return true;
}

bool
changes_read(struct wire_reader *reader, const struct store *store,
             struct change_item *out)
{
    struct wire_reader ahead = *reader;
    uint8_t kind = wire_u8(&ahead);
    uint64_t slot;

    if (kind < ITEM_REMOVAL || kind > ITEM_PIECE)
        return read_record(reader, store, out);
    *reader = ahead;
    slot = wire_varint(reader);
    if (kind == RECORD_IN_SLOT || kind == ITEM_COPY) {
        if (!(kind == ITEM_COPY ? read_copy : read_record)(reader, store, out))
            return false;
        out->key.slot = (uint32_t)slot;
        return record_is_of_key(&out->record) && slot <= UINT32_MAX;
    }
    out->kind = kind;
    out->is_of_key = kind == ITEM_REMOVAL;
    out->key = (struct store_key){.slot = (uint32_t)slot};
    if (kind == ITEM_PIECE)
        return read_piece(reader, out) && slot <= UINT32_MAX;
    if (kind == ITEM_REMOVAL) out->key.hash = wire_u64(reader);
    return (kind == ITEM_REMOVAL || read_stamps(reader, &out->stamps)) &&
           !reader->is_bad && slot <= UINT32_MAX;
}

bool
changes_first_key(struct bytes changes, const struct store *store,
                  struct store_key *key)
{
    struct wire_reader reader = wire_reader(changes);
    uint8_t kind = wire_u8(&reader);
    uint64_t slot = UINT64_MAX, db;
    struct bytes name;

    if (kind == RECORD_IN_SLOT) {
        slot = wire_varint(&reader);
        kind = wire_u8(&reader);
    }
    (void)wire_u8(&reader); /* the record's flags */
    db = wire_varint(&reader);
    name = wire_bytes(&reader);
    if (reader.is_bad || kind > RECORD_EVICTED || db >= STORE_DBS) return false;
    if (slot >= store_slot_count(store)) slot = plain_slot(store, name);
    *key = store_key_in(store, (uint32_t)slot, (uint32_t)db, name);
    return true;
}

struct slice
changes_share_value(struct bytes changes, struct store *store)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_item item;
    const struct record *record = &item.record;

    if (!changes_read(&reader, store, &item) || !wire_is_done(&reader) ||
        item.kind != ITEM_RECORD || record->kind != RECORD_VALUE ||
        !record_is_plain_string(record) || record->siblings.size > 0)
        return (struct slice){0};
    return large_values_share(store, &item.key, record->stamp);
}

bool
changes_apply(struct store *store, const struct change_item *item,
              int64_t wall_ms)
{
    const struct record *record = &item->record;
    const struct store_key *key = &item->key;
    struct preload_piece piece;

    if (item->kind == ITEM_STAMPS) {
        overwrite_slot_stamps(store, key->slot, &item->stamps);
    } else if (item->kind == ITEM_REMOVAL) {
        overwrite_remove(store, key->slot, key->hash);
    } else if (item->kind == ITEM_PIECE) {
        /* A lost preload matters only to the entry that uses it. */
        if (preload_read_piece(item->piece, &piece))
            (void)preload_apply(store, key->slot, &piece);
    } else if (item->kind == ITEM_COPY) {
        return overwrite_copy(store, key, &item->source, record->value);
    } else if (record->kind == RECORD_FLOOR) {
        store_raise_floor(store, key->slot, record->db, record->stamp, wall_ms);
    } else if (record->kind == RECORD_EVICTED) {
        store_learn(store, key->slot, record->stamp);
        if (!store_evict(store, key->slot, key->hash, record->stamp, wall_ms))
            overwrite_remove(store, key->slot, key->hash);
    } else {
        store_warm_copy(store, key->slot, key->hash);
        return overwrite_key(store, key, record, wall_ms);
    }
    return true;
}
