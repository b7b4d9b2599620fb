#include "storage/store/census.h"

#include "storage/store/freeze.h"
#include "storage/store/moving.h"
#include "storage/store/slot.h"

#include <string.h>

/* Few samples per slot keep one hash tag from deciding. */
enum { SAMPLES_WANTED = 32, SAMPLES_PER_SLOT = 8, BUCKETS_MAX = 512 };

/* Return a bit for each of 64 slots that may have entries of the database. */
static uint64_t
occupied_word(const struct store *store, uint32_t db, uint32_t first)
{
    const _Atomic uint64_t *words = store->db_slots[db];

    return words != NULL ? words[first / 64] : 0;
}

static NOINLINE uint32_t
count_with_care(struct store *store, uint32_t slot, uint32_t db, bool may_wait)
{
    bool is_locked = store_may_have_movers(store, slot);
    uint32_t keys = 0;

    if (is_locked && may_wait) {
        store_lock_lazily(store, slot);
    } else if (is_locked) {
        is_locked = store_try_lock_lazily(store, slot);
    }
    if (!store_is_flushed(store, slot, db))
        keys = store_slot_keys(store, slot, db) -
               (is_locked ? store_count_strays(store, slot, db) : 0);
    if (is_locked) store_unlock(store, slot);
    return keys;
}

uint64_t
census_count(struct store *store, uint32_t db, const struct slot_bitmap *slots,
             bool may_wait)
{
    const _Atomic uint32_t *keys = store->db_keys[db];
    bool is_reclaiming = store_is_reclaiming(store);
    uint64_t sum = 0;

    for (uint32_t first = 0; keys != NULL && first < store->slot_count;
         first += 64) {
        uint64_t left =
            slots->words[first / 64] & occupied_word(store, db, first);

        for (; left != 0; left &= left - 1) {
            uint32_t slot = first + (uint32_t)__builtin_ctzll(left);

            sum += UNLIKELY(is_reclaiming || store->movers[slot] != MOVERS_NONE)
                       ? count_with_care(store, slot, db, may_wait)
                       : keys[slot];
        }
    }
    return sum;
}

static bool
has_marks(const struct store *store, uint32_t db)
{
    if (!store_has_marked_slots(store)) return false;
    for (uint32_t slot = 0; slot < store->slot_count; slot++) {
        if (store_is_flushed(store, slot, db)) return true;
    }
    return false;
}

uint64_t
census_count_all(struct store *store, uint32_t db, bool may_wait)
{
    struct slot_bitmap slots;
    uint64_t keys;

    if (store->ring == NULL || !has_marks(store, db))
        return store_count(store, db);
    if (!may_wait) {
        memset(&slots, 0xff, sizeof(slots));
        return census_count(store, db, &slots, false);
    }
    keys = freeze_begin(store, db, &slots);
    freeze_end(store, &slots);
    return keys;
}

struct sampling {
    uint32_t db, buckets_left;
    int64_t wall_ms;
    uint64_t samples;
    double ttl_ms; /* of all samples */
};

/* The buckets say which entries have an expiry, so no other object is read. */
static void
sample_slot(struct slot *slot, struct sampling *sampling)
{
    uint64_t enough = sampling->samples + SAMPLES_PER_SLOT;
    struct hand hand = {0};
    struct table *table;

    for (; sampling->buckets_left > 0 && sampling->samples < enough &&
           (table = slot_hand_table(slot, &hand)) != NULL;
         hand.bucket++) {
        if (table->expire_at == EXPIRE_NEVER) {
            hand.bucket = table->bucket_count;
            continue;
        }
        sampling->buckets_left--;
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[hand.bucket], i};
            const struct object *object = place_object(place);

            if (object == NULL || !place_has_expiry(place) ||
                object_db(object) != sampling->db ||
                object_expiry_ms(object) <= sampling->wall_ms)
                continue;
            sampling->ttl_ms +=
                (double)(object_expiry_ms(object) - sampling->wall_ms);
            sampling->samples++;
        }
    }
}

double
census_mean_ttl_ms(struct store *store, uint32_t db, int64_t wall_ms)
{
    uint64_t wanted = min_u64(SAMPLES_WANTED, store_count_expires(store, db));
    struct sampling sampling = {
        .db = db, .buckets_left = BUCKETS_MAX, .wall_ms = wall_ms};

    for (uint32_t first = 0; first < store->slot_count; first += 64) {
        for (uint64_t left = occupied_word(store, db, first);
             left != 0 && sampling.samples < wanted &&
             sampling.buckets_left > 0;
             left &= left - 1) {
            uint32_t slot = first + (uint32_t)__builtin_ctzll(left);

            if (store->expire_at[slot] == EXPIRE_NEVER ||
                store_is_flushed(store, slot, db) ||
                !store_try_lock_lazily(store, slot))
                continue;
            sampling.buckets_left--; /* the slot may be empty */
            sample_slot(&store->slots[slot], &sampling);
            store_unlock(store, slot);
        }
    }
    return sampling.samples > 0 ? sampling.ttl_ms / (double)sampling.samples
                                : 0;
}
