#include "repair/held.h"

#include "repair/hints.h"
#include "replica/merge.h"
#include "replica/tenure_history.h"

enum { ADOPT_ENTRIES = 64 };

void
held_init(struct replica *replica)
{
    if (atomic_load_explicit(&replica->hints, memory_order_acquire) != NULL)
        return;
    lock_take(&replica->standin_lock);
    if (atomic_load(&replica->hints) == NULL) {
        atomic_store(&replica->held, store_new_like(replica->store));
        atomic_store_explicit(
            &replica->hints,
            hints_new(atomic_load_explicit(&replica->hints_max_bytes,
                                           memory_order_relaxed)),
            memory_order_release);
    }
    lock_drop(&replica->standin_lock);
}

void
held_free(struct replica *replica)
{
    if (replica == NULL) return;
    store_free(atomic_exchange(&replica->held, NULL));
    hints_free(atomic_exchange(&replica->hints, NULL));
}

void
held_drop(struct replica *replica, uint32_t slot, uint64_t hash,
          int64_t wall_ms)
{
    struct store *held = atomic_load(&replica->held);
    struct hints *hints = atomic_load(&replica->hints);
    struct record record;

    if (held == NULL) return;
    store_lock(held, slot);
    if (!hints_has(hints, slot, hash) &&
        store_record_of(held, slot, hash, wall_ms, &record)) {
        struct store_key key = store_key(held, record.db, record.key);

        (void)store_drop_version(held, slot, hash, store_newest(held, &key),
                                 wall_ms);
    }
    store_unlock(held, slot);
}

/* An owner of the slot but this node and `from`, one that can be reached if
 * there is any. */
static uint32_t
heir(const struct replica *replica, uint32_t slot, uint32_t from)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t found = RING_NOBODY, i;

    for (i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];

        if (number == replica->self || number == from) continue;
        if (replica_health(replica, number) & PEER_REACHABLE) return number;
        if (found == RING_NOBODY) found = number;
    }
    return found;
}

void
held_pass_hint(struct replica *replica, uint32_t from, const struct hint *hint,
               int64_t wall_ms)
{
    struct hints *hints = atomic_load(&replica->hints);
    uint32_t to = heir(replica, hint->slot, from);

    hints_done(hints, from, hint); /* first: there is room for as many */
    if (to == RING_NOBODY || !hints_put(hints, to, hint))
        held_drop(replica, hint->slot, hint->hash, wall_ms);
}

void
held_pass_all(struct replica *replica, uint32_t number, int64_t wall_ms)
{
    struct hints *hints = atomic_load(&replica->hints);
    struct hint batch[64];
    uint32_t count, i;

    if (hints == NULL || replica_map(replica) == NULL ||
        hints_count_of(hints, number) == 0) {
        return;
    }
    hints_reset(hints, number);
    while ((count = hints_take(hints, number, batch, 64)) > 0) {
        for (i = 0; i < count; i++)
            held_pass_hint(replica, number, &batch[i], wall_ms);
    }
    hints_forget(hints, number);
}

bool
held_has_room(struct replica *replica, size_t bytes, uint32_t hints)
{
    struct store_stats stats = {0};
    uint64_t count = held_hint_count(replica) + hints;

    store_stats(atomic_load(&replica->held), &stats);
    return stats.object_bytes + bytes + count * HINT_BYTES <=
           atomic_load(&replica->hints_max_bytes);
}

void
held_adopt(struct replica *replica, const struct store_key *key,
           const struct record *record, int64_t wall_ms)
{
    replica->slots[key->slot].brought++;
    (void)replica_merge(replica, key, record,
                        replica_tenure_of(replica, key->slot, record->stamp),
                        wall_ms, NULL);
}

static void
adopt_held(struct replica *replica, struct store *held, uint32_t slot,
           uint64_t hash, int64_t wall_ms)
{
    struct record record;
    struct store_key key;

    if (!store_record_of(held, slot, hash, wall_ms, &record)) return;
    key = store_key(held, record.db, record.key);
    store_lock(replica->store, slot);
    held_adopt(replica, &key, &record, wall_ms);
    store_unlock(replica->store, slot);
}

void
held_adopt_slot(struct replica *replica, uint32_t slot, int64_t wall_ms)
{
    struct store *held = atomic_load(&replica->held);
    struct store_entry entries[ADOPT_ENTRIES];
    uint64_t from = 0;

    if (held == NULL) return;
    do {
        uint32_t count, i;

        store_lock(held, slot);
        count = store_entries(held, slot, from, ADOPT_ENTRIES, entries, &from);
        for (i = 0; i < count; i++)
            adopt_held(replica, held, slot, entries[i].hash, wall_ms);
        store_unlock(held, slot);
    } while (from != 0);
}

uint64_t
held_hint_count(const struct replica *replica)
{
    struct hints *hints =
        atomic_load_explicit(&replica->hints, memory_order_acquire);

    return hints != NULL ? hints_count(hints) : 0;
}
