#include "storage/store/merge/resets.h"

#include "storage/store/state.h"
#include "storage/version/counter.h"

/* Return STORE_COVERED if the key needs no change. */
static enum store_outcome
spare(struct store *store, const struct store_key *key, struct stamp reset,
      int64_t wall_ms)
{
    uint8_t value[COUNTER_BYTES_MAX];
    struct record own;
    struct stamp base;
    size_t size;

    if (!store_head_of(store, key->slot, key->hash, wall_ms, &own) ||
        !record_is_counter(&own) || own.stamp.bits <= reset.bits)
        return STORE_COVERED;
    if (!store_record(store, key, wall_ms, &own) || own.kind != RECORD_VALUE ||
        !record_is_counter(&own) ||
        (size = counter_outlive(own.value, reset, value)) == 0)
        return STORE_COVERED;
    own.key = key->name;
    own.value = bytes_of(value, size);
    own.stamp = counter_newest(own.value);
    own.vector = bytes_of(NULL, 0);
    base = counter_base_stamp(own.value);
    /* A merge drops an expiry that is below the base. */
    if (own.has_expiry && own.expire_stamp.bits < base.bits)
        own.expire_stamp = base;
    store->ring->conflicts++;
    return store_merge(store, key, &own, wall_ms, NULL);
}

bool
resets_spare_key(struct store *store, const struct cell *cell, int64_t wall_ms)
{
    const struct record *record = &cell->record;
    struct stamp reset = record_is_counter(record)
                             ? counter_base_stamp(record->value)
                             : record->stamp;

    /* A base that no node wrote stands for an absent or expired key. */
    return !stamp_is_provisional(reset) || stamp_node(reset) == 0 ||
           spare(store, &cell->key, reset, wall_ms) != STORE_FULL;
}

bool
resets_spare_slot(struct store *store, const struct record *floor,
                  int64_t wall_ms, struct buf *changed)
{
    enum { LISTED = 128 };
    struct store_entry entries[LISTED];
    struct buf name = {0};
    bool is_ok = true;
    uint64_t next = 0;

    do {
        uint32_t count =
            store_entries(store, floor->slot, next, LISTED, entries, &next);

        for (uint32_t i = 0; i < count; i++) {
            enum store_outcome outcome;
            struct store_key key = {
                .slot = floor->slot, .hash = entries[i].hash, .db = floor->db};
            struct record head;

            if (entries[i].newest.bits <= floor->stamp.bits ||
                !store_head_of(store, key.slot, key.hash, wall_ms, &head) ||
                head.db != floor->db || !record_is_counter(&head))
                continue;
            name.used = 0; /* the merge frees the object that has the name */
            buf_must_add(&name, head.key.data, head.key.size);
            key.name = buf_bytes(&name);
            outcome = spare(store, &key, floor->stamp, wall_ms);
            is_ok &= outcome != STORE_FULL;
            if (outcome != STORE_COVERED)
                buf_must_add(changed, &key.hash, sizeof(key.hash));
        }
    } while (next != 0);
    buf_deinit(&name);
    return is_ok;
}
