#include "cluster/replication/repair/apply.h"

#include "base/err.h"
#include "ring/slot.h"
#include "storage/store/collections/preload.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"

enum { ITEMS_KEPT = 128 }; /* as many as a batch of writes has */

/* A bitmap of slots, with a bit in `used` for each word that is initialized. */
struct slot_set {
    uint64_t used[SLOT_COUNT / 64 / 64];
    uint64_t words[SLOT_COUNT / 64];
};

static void
add_slot(struct slot_set *set, uint32_t slot)
{
    uint32_t word = slot / 64;

    if (!(set->used[word / 64] >> word % 64 & 1)) set->words[word] = 0;
    set->used[word / 64] |= UINT64_C(1) << word % 64;
    set->words[word] |= UINT64_C(1) << slot % 64;
}

/* Visit the slots below `end` in ascending order, until `visit` returns false.
 * Return that slot, or `end`. */
static inline uint32_t
visit_slots(const struct slot_set *set, struct store *store, uint32_t end,
            bool (*visit)(struct store *store, uint32_t slot))
{
    for (uint32_t i = 0; i < ARRAY_LEN(set->used); i++) {
        for (uint64_t used = set->used[i]; used != 0; used &= used - 1) {
            uint32_t word = 64 * i + (uint32_t)__builtin_ctzll(used);

            for (uint64_t bits = set->words[word]; bits != 0;
                 bits &= bits - 1) {
                uint32_t slot = 64 * word + (uint32_t)__builtin_ctzll(bits);

                if (slot == end || !visit(store, slot)) return slot;
            }
        }
    }
    return end;
}

static bool
lock_one(struct store *store, uint32_t slot)
{
    store_lock_lazily(store, slot);
    return true;
}

static bool
unlock_one(struct store *store, uint32_t slot)
{
    store_unlock(store, slot);
    return true;
}

/* Return false if a slow command has one of them. */
static bool
lock_slots(const struct slot_set *set, struct store *store)
{
    for (bool has_waited = false;; has_waited = true) {
        uint32_t busy =
            visit_slots(set, store, SLOT_COUNT, store_try_lock_lazily);

        if (LIKELY(busy == SLOT_COUNT)) return true;
        (void)visit_slots(set, store, busy, unlock_one);
        if (has_waited) return false;
        if (order_try_exclude(store)) break;
    }
    (void)visit_slots(set, store, SLOT_COUNT, lock_one);
    return true;
}

static bool
apply_item(struct store *store, const struct change_item *item,
           struct staging *staging, int64_t wall_ms)
{
    if (staging == NULL && item->kind == ITEM_RECORD &&
        item->record.kind == RECORD_FLOOR) {
        store_raise_floor_lazily(store, item->key.slot, item->record.db,
                                 item->record.stamp, wall_ms);
        return true;
    }
    store_reclaim_slot(store, item->key.slot);
    if (item->kind == ITEM_COPY) store_reclaim_slot(store, item->source.slot);
    if (staging != NULL) staging_note(staging, item);
    return changes_apply(store, item, wall_ms);
}

static void
prefetch_keys(const struct store *store, const struct store_key *keys,
              uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        store_prefetch_write(store, keys[i].slot);
    if (count > 1) store_prefetch(store, keys, count);
}

void
repair_prefetch(const struct store *store, const struct bytes *changes,
                uint32_t count)
{
    struct store_key keys[ITEMS_KEPT];
    uint32_t found = 0;

    for (uint32_t i = 0; i < count && found < ITEMS_KEPT; i++)
        found += changes_first_key(changes[i], store, &keys[found]);
    prefetch_keys(store, keys, found);
}

/* The slots must be locked, so that no preload expires before its use. */
static bool
lacks_preload(struct store *store, struct bytes changes)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_item item;

    while (!wire_is_done(&reader) && changes_read(&reader, store, &item)) {
        if (item.kind == ITEM_COPY && item.source.version == 0 &&
            !preload_is_complete(store, item.source.hash))
            return true;
    }
    return false;
}

/* All slots are locked first, so the items after ITEMS_KEPT are decoded twice.
 * The first pass prefetches for all, since a prefetch skips a locked slot. */
int
repair_apply(const struct repair_scope *scope, struct bytes changes,
             struct staging *staging, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(changes), rest = reader;
    struct change_item items[ITEMS_KEPT + 1];
    struct store_key keys[ITEMS_KEPT];
    struct store *store = scope->store;
    struct slot_set slots;
    uint32_t count = 0, cold = 0;
    bool is_applied = true, has_copy = false;

    memset(slots.used, 0, sizeof(slots.used));
    while (!wire_is_done(&reader)) {
        struct change_item *item = &items[count];

        if (!changes_read(&reader, store, item) ||
            !scope_has(scope, item->key.slot))
            return ERR_SYNTAX;
        add_slot(&slots, item->key.slot);
        if (scope->last_entries != NULL)
            atomic_store_explicit(&scope->last_entries[item->key.slot],
                                  scope->entry, memory_order_release);
        if (UNLIKELY(item->kind == ITEM_COPY || item->kind == ITEM_PIECE)) {
            if (!scope_has(scope, item->source.slot)) return ERR_SYNTAX;
            add_slot(&slots, item->source.slot);
            has_copy |= item->kind == ITEM_COPY;
        }
        store_prefetch_slot(store, &item->key);
        keys[cold++] = item->key;
        if (cold == ITEMS_KEPT || wire_is_done(&reader)) {
            prefetch_keys(store, keys, cold);
            cold = 0;
        }
        if (count == ITEMS_KEPT) continue;
        count++;
        rest = reader;
    }
    if (!lock_slots(&slots, store)) return ERR_LIMIT;
    if (UNLIKELY(has_copy) && staging == NULL &&
        lacks_preload(store, changes)) {
        (void)visit_slots(&slots, store, SLOT_COUNT, unlock_one);
        return ERR_UNKNOWN;
    }
    for (uint32_t i = 0; i < count; i++)
        is_applied &= apply_item(store, &items[i], staging, wall_ms);
    while (!wire_is_done(&rest) && changes_read(&rest, store, items))
        is_applied &= apply_item(store, items, staging, wall_ms);
    (void)visit_slots(&slots, store, SLOT_COUNT, unlock_one);
    return is_applied ? ERR_OK : ERR_STATE;
}
