#include "cluster/replication/repair/protocol.h"

#include "base/hash.h"
#include "storage/store/overwrite.h"

bool
scope_has(const struct repair_scope *scope, uint32_t slot)
{
    uint32_t low = 0, high = scope->slot_count;

    if (high == store_slot_count(scope->store)) return slot < high;
    /* With few sets, the slots are mostly one range. */
    if (high > 0 && scope->slots[high - 1] - scope->slots[0] == high - 1)
        return slot - scope->slots[0] < high;
    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (scope->slots[middle] == slot) return true;
        if (scope->slots[middle] < slot) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return false;
}

/* The hash of a fixed key shows whether both stores hash alike. */
uint64_t
scope_list_digest(const struct repair_scope *scope)
{
    uint64_t digest = store_key(scope->store, 0, bytes_str("k")).hash;

    for (uint32_t i = 0; i < scope->slot_count; i++)
        digest = hash_mix(digest, scope->slots[i]);
    return digest;
}

/* The store's digest covers entries and floors, but not horizons. */
static uint64_t
slot_digest(struct store *store, uint32_t slot)
{
    struct slot_stamps stamps;
    uint64_t digest;

    store_lock(store, slot);
    digest = hash_mix(store_digest(store, slot), slot);
    digest = hash_mix(digest, store_tombstone_digest(store, slot));
    stamps = store_slot_stamps(store, slot);
    store_unlock(store, slot);
    for (uint32_t i = SLOT_STAMP_REPAIRED; i < SLOT_STAMPS; i++) {
        if (i != SLOT_STAMP_SHED || stamps.all[i].bits != 0)
            digest = hash_mix(digest, stamps.all[i].bits);
    }
    return digest;
}

uint32_t
scope_digests(const struct repair_scope *scope, enum piece_kind ask,
              uint32_t index, uint64_t out[FANOUT])
{
    uint32_t width = ask == ASK_GROUPS ? FANOUT : 1, count = 0;

    for (; count < FANOUT && index < scope->slot_count; count++) {
        out[count] = 0;
        for (uint32_t i = 0; i < width && index < scope->slot_count; i++)
            out[count] ^= slot_digest(scope->store, scope->slots[index++]);
    }
    return count;
}

uint32_t
scope_entries(const struct repair_scope *scope, struct hash_range *range,
              uint32_t room, struct store_entry *out)
{
    struct store_entry batch[FANOUT];
    uint64_t next = range->first;
    uint32_t count = 0;

    do {
        uint32_t found = store_entries(scope->store, scope->slots[range->index],
                                       next, FANOUT, batch, &next);

        for (uint32_t i = 0; i < found && batch[i].hash <= range->last; i++) {
            if (count == room) {
                range->last = out[count - 1].hash;
                return count;
            }
            batch[i].version += batch[i].is_tombstone;
            out[count++] = batch[i];
        }
    } while (next != 0 && next <= range->last);
    return count;
}

uint64_t
scope_entries_digest(const struct store_entry *entries, uint32_t count)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < count; i++)
        digest ^= hash_mix(entries[i].hash, entries[i].version);
    return digest;
}
