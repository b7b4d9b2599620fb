#include "storage/store/freeze.h"

#include "storage/store/counts.h"

#include <string.h>

static void
visit_slots(struct store *store, const struct slot_bitmap *slots,
            void (*visit)(struct store *store, uint32_t slot))
{
    for (uint32_t i = 0; i < ARRAY_LEN(slots->words); i++) {
        for (uint64_t left = slots->words[i]; left != 0; left &= left - 1)
            visit(store, 64 * i + (uint32_t)__builtin_ctzll(left));
    }
}

/* Waiting with other slots locked would make them wait for a slow command. */
static void
await_slot(struct store *store, uint32_t slot)
{
    if (!store_is_locked(store, slot)) return;
    store_lock_lazily(store, slot);
    store_unlock(store, slot);
}

static uint64_t
lock_and_count(struct store *store, uint32_t db,
               const struct slot_bitmap *slots)
{
    uint64_t keys = 0;

    visit_slots(store, slots, await_slot);
    visit_slots(store, slots, store_lock_lazily);
    for (uint32_t i = 0; i < ARRAY_LEN(slots->words); i++) {
        for (uint64_t left = slots->words[i]; left != 0; left &= left - 1) {
            uint32_t slot = 64 * i + (uint32_t)__builtin_ctzll(left);

            if (!store_is_flushed(store, slot, db))
                keys += store_slot_keys(store, slot, db);
        }
    }
    return keys;
}

/* The total has only finished commands (counts.h). If the locked slots account
 * for it, no other slot has a key at this moment. */
uint64_t
freeze_begin(struct store *store, uint32_t db, struct slot_bitmap *locked)
{
    const _Atomic uint32_t *in_slot = store->db_keys[db];
    uint64_t keys;

    memset(locked, 0, sizeof(*locked));
    for (uint32_t at = 0; in_slot != NULL && at < store->slot_count; at++) {
        if (atomic_load_explicit(&in_slot[at], memory_order_relaxed) > 0)
            locked->words[at / 64] |= UINT64_C(1) << at % 64;
    }
    keys = lock_and_count(store, db, locked);
    if (keys == store_count(store, db)) return keys;
    freeze_end(store, locked);
    for (uint32_t at = 0; at < store->slot_count; at++)
        locked->words[at / 64] |= UINT64_C(1) << at % 64;
    return lock_and_count(store, db, locked);
}

void
freeze_end(struct store *store, const struct slot_bitmap *locked)
{
    visit_slots(store, locked, store_unlock);
}
