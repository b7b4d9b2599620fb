#include "storage/store/backdate.h"

#include "storage/store/lookup.h"
#include "storage/store/overwrite.h"
#include "storage/store/replicate.h"
#include "storage/store/stamp_time.h"
#include "storage/store/state.h"

struct saved_clock {
    uint32_t slot;
    struct stamp clock;
};

struct stamp
backdate_moment(const struct store *store, const struct store_key *keys,
                uint32_t count, int64_t wall_ms)
{
    struct stamp newest = STAMP_NEVER;

    for (uint32_t i = 0; i < count; i++)
        newest.bits =
            max_u64(newest.bits, store_clock(store, keys[i].slot).bits);
    return stamp_next(newest, stamp_time_ms(store, wall_ms), store->node);
}

/* A key's new version must still be above its old one and its floor. */
static void
learn_key(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    store_learn(store, key->slot, store_floor(store, key->slot, key->db));
    if (found.place.bucket != NULL)
        store_learn(store, key->slot, object_newest(place_object(found.place)));
}

static void
mark_slots(const struct backdate *backdate, bool is_backdated)
{
    for (uint32_t i = 0; i < backdate->count && backdate->store->ring != NULL;
         i++)
        backdate->store->ring->slots[backdate->keys[i].slot].is_backdated =
            is_backdated;
}

void
backdate_begin(struct backdate *backdate)
{
    struct store *store = backdate->store;

    for (uint32_t i = 0; i < backdate->count; i++) {
        uint32_t slot = backdate->keys[i].slot;
        const struct saved_clock saved = {slot, store->slots[slot].clock};

        if (saved.clock.bits > backdate->moment.bits)
            buf_must_add(&backdate->clocks, &saved, sizeof(saved));
        store->slots[slot].clock = backdate->moment;
    }
    for (uint32_t i = 0; backdate->clocks.used > 0 && i < backdate->count; i++)
        learn_key(store, &backdate->keys[i]);
    mark_slots(backdate, true);
}

void
backdate_end(struct backdate *backdate)
{
    const struct saved_clock *saved = (const void *)backdate->clocks.data;
    struct store *store = backdate->store;

    mark_slots(backdate, false);
    if (saved == NULL) return;
    for (size_t i = 0; i < backdate->clocks.used / sizeof(*saved); i++)
        store_learn(store, saved[i].slot, saved[i].clock);
    for (uint32_t i = 0; i < backdate->count; i++) {
        const struct store_key *key = &backdate->keys[i];

        if (store_floor(store, key->slot, key->db).bits > backdate->moment.bits)
            overwrite_remove(store, key->slot, key->hash);
    }
    buf_deinit(&backdate->clocks);
}
