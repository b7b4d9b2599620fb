#include "repair/slot_locks.h"

#include "base/memory.h"

void
slot_locks_add(struct slot_locks *locks, uint32_t slot)
{
    uint64_t bit = UINT64_C(1) << slot % 64;

    locks->set_count += (locks->set[slot / 64] & bit) == 0;
    locks->set[slot / 64] |= bit;
}

void
slot_locks_take(struct slot_locks *locks, struct store *store)
{
    uint32_t word;

    locks->locked = mem_must_array(NULL, locks->set_count, sizeof(uint16_t));
    for (word = 0; word < ARRAY_LEN(locks->set); word++) {
        uint64_t bits;

        for (bits = locks->set[word]; bits != 0; bits &= bits - 1) {
            uint32_t slot = word * 64 + (uint32_t)__builtin_ctzll(bits);

            locks->locked[locks->locked_count++] = (uint16_t)slot;
            store_lock(store, slot);
        }
    }
}

void
slot_locks_drop(struct slot_locks *locks, struct store *store)
{
    while (locks->locked_count > 0)
        store_unlock(store, locks->locked[--locks->locked_count]);
    mem_free(locks->locked);
    locks->locked = NULL;
}
