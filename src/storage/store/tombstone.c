#include "storage/store/tombstone.h"

#include "storage/store/entry.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/horizon.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

void
tombstone_put(struct store *store, struct found *found,
              const struct store_key *key, struct stamp stamp,
              const struct tail *tail, bool keeps_expiry)
{
    struct object *object = place_object(found->place);
    struct draft draft = {.is_tombstone = true, .stamp = stamp, .tail = tail};

    if (keeps_expiry) {
        draft.has_expiry = true;
        draft.expire_ms = object_expiry_ms(object);
        draft.expire_stamp = object_expiry_stamp(object);
    }
    found->is_dead = false; /* what expires is counted by who finds it */
    object = entry_put(store, found, key, &draft);
    if (object == NULL) {
        object = place_object(found->place);
        observer_remove(store, key->slot, object, false);
        entry_unlink(store, found, object, key->hash, 0);
        return;
    }
    entry_seal(store, found, key, object);
}

enum {
    PURGE_COST = 80,   /* forgetting one takes as long as passing so many */
    SHED_TIMES = 8,    /* the budget, while tombstones take too much memory */
    LAP_ENTRIES = 64,  /* that a lap passes for each tombstone, on average */
    IDLE_LAPS = 256,   /* between visits of a slot with nothing new to shed */
    TICK_SLOTS = 2048, /* passed by one call, unless tombstones are shed */
};

/* Return true if the tombstone is shed. Otherwise record why it stays. */
static bool
try_shed(struct store *store, uint32_t slot, const struct object *object)
{
    struct kept_tombstones *kept = &store->ring->slots[slot].kept;
    enum shed_verdict verdict = shed_judge(store, slot, object);

    if (verdict == SHED_SPARED || verdict == SHED_RECEIPT) {
        kept->count++;
        if (verdict == SHED_SPARED)
            kept->spared_bytes += object_total_bytes(object);
    } else if (verdict == SHED_NOT_YET && object_expiry_ms(object) == 0) {
        kept->count++;
        kept->oldest_deletion =
            min_u64(kept->oldest_deletion, object_newest(object).bits);
    }
    return verdict == SHED_DROP;
}

/* Returns how many went. */
static uint32_t
purge_table(struct store *store, struct slot *slot, struct table *table,
            uint64_t limit, int64_t wall_ms)
{
    struct ring_slot *ring = &store->ring->slots[slot_index(store, slot)];
    uint32_t gone = 0, b, i;

    for (b = 0; b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[b], i}, 0, false};
            struct object *object;
            uint64_t newest, hash;
            bool is_needed;

            if (found.place.bucket->entry[i] == 0) continue;
            if (place_heat(found.place) != HEAT_TOMBSTONE) continue;
            object = place_object(found.place);
            newest = object_newest(object).bits;
            is_needed = order_needs_entry(store, object);
            if (newest <= limit && !is_needed) {
                horizon_note_purged(ring, newest, object_expiry_ms(object),
                                    wall_ms);
            } else if (is_needed ||
                       !try_shed(store, slot_index(store, slot), object)) {
                if (newest < ring->walk_least) ring->walk_least = newest;
                continue;
            }
            hash = lookup_object_hash(store, object);
            order_note_dropped(store, slot_index(store, slot), hash,
                               DROP_PURGED);
            /* The horizon replaces a receipt, so it must survive a restart. */
            if (receipts_is_one(object))
                store_log_forgotten(store, slot_index(store, slot));
            entry_unlink(store, &found, object, hash, wall_ms);
            gone++;
        }
    }
    if (gone > 0) slot_shrink_table(store, table);
    return gone;
}

/* A slot with few tombstones among many keys is visited in few laps, so that
 * the work for each tombstone does not grow with the keys. Those that would be
 * kept again count as keys. */
static bool
is_its_lap(const struct store *store, uint32_t at, uint64_t limit)
{
    const struct shedding *shedding = &store->ring->shedding;
    const struct ring_slot *own = &store->ring->slots[at];
    uint64_t due = own->tombstones, laps = IDLE_LAPS;

    if (own->least > limit && own->kept.oldest_deletion > shedding->deleted &&
        !shedding->is_urgent)
        due -= min_u64(due, own->kept.count);
    if (due > 0) laps = store->slots[at].used / (due * LAP_ENTRIES) + 1;
    return (store->ring->purge_lap + at) % laps == 0;
}

/* Goes on with the slot at the hand; false: the budget ended first. */
static bool
purge_slot(struct store *store, uint32_t at, uint32_t *budget, int64_t wall_ms)
{
    struct slot *slot = &store->slots[at];
    struct ring *ring = store->ring;
    struct ring_slot *own = &ring->slots[at];
    uint64_t limit = horizon_purge_limit(store, at, wall_ms);

    if (ring->purge_table == 0) {
        if (own->tombstones > 0 && !is_its_lap(store, at, limit)) return true;
        own->walk_least = LEAST_NONE;
        own->kept = (struct kept_tombstones){.oldest_deletion = LEAST_NONE};
    }
    while (own->tombstones > 0 && ring->purge_table < slot_table_count(slot)) {
        struct table *table = slot_table(slot, ring->purge_table);

        if (*budget == 0) return false;
        budget_spend(budget, 1 + table->used);
        budget_spend(budget, PURGE_COST * purge_table(store, slot, table, limit,
                                                      wall_ms));
        ring->purge_table = slot_next_table(slot, table, ring->purge_table);
    }
    ring->purge_table = 0;
    atomic_store_explicit(&own->least, own->walk_least, memory_order_relaxed);
    return true;
}

void
tombstone_purge(struct store *store, uint32_t budget, int64_t wall_ms)
{
    struct ring *ring = store->ring;
    uint64_t shed = ring->shedding.expired;
    uint64_t slots =
        min_u64(store->slot_count, shed != 0 ? UINT32_MAX : TICK_SLOTS);

    if (atomic_load_explicit(&ring->tombstones, memory_order_relaxed) == 0)
        return;
    if (shed != 0) budget *= SHED_TIMES;
    for (; slots > 0; slots--) {
        uint32_t at = ring->purge_slot;
        bool is_done = true;

        if (atomic_load_explicit(&ring->slots[at].least,
                                 memory_order_relaxed) <=
                max_u64(shed, horizon_purge_limit(store, at, wall_ms)) &&
            order_may_drop(store, at) && store_visit_slot(store, at)) {
            is_done = order_may_drop(store, at) &&
                      purge_slot(store, at, &budget, wall_ms);
            if (is_done)
                ring->shedding.lap_spared_bytes +=
                    ring->slots[at].kept.spared_bytes;
            order_unlock(store, at);
        } else {
            ring->purge_table = 0;
        }
        if (!is_done) return;
        ring->purge_slot = (at + 1) & (store->slot_count - 1);
        if (ring->purge_slot != 0) continue;
        ring->purge_lap++;
        ring->shedding.spared_bytes = ring->shedding.lap_spared_bytes;
        ring->shedding.lap_spared_bytes = 0;
    }
}
