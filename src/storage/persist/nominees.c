#include "storage/persist/nominees.h"

#include "storage/store/eviction/evict.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/lookup.h"
#include "storage/store/order.h"
#include "storage/store/stamp_time.h"

enum { SAMPLES_MAX = 63 };

void
nominees_put(struct buf *out, const struct store_key *key)
{
    wire_put_u16(out, (uint16_t)key->slot);
    wire_put_u64(out, key->hash);
}

bool
nominees_next(struct wire_reader *reader, struct store_key *key)
{
    *key = (struct store_key){.slot = wire_u16(reader)};
    key->hash = wire_u64(reader);
    return !reader->is_bad;
}

static bool
is_cold(struct place place)
{
    return heat_of(place) < HEAT_MAIN || heat_of(place) == HEAT_EXTERNAL;
}

static int64_t
age_ms(struct place place, int64_t stamp_ms)
{
    int64_t age = stamp_ms - stamp_wall_ms(place_object(place)->stamp);

    return age > 0 ? age : 0;
}

static int64_t
median_age_ms(struct store *store, struct bytes list, int64_t wall_ms)
{
    size_t stride =
        (list.size / NOMINEE_BYTES / SAMPLES_MAX + 1) * NOMINEE_BYTES;
    int64_t ages[SAMPLES_MAX]; /* ascending */
    uint32_t count = 0;

    for (size_t at = 0; at < list.size && count < SAMPLES_MAX; at += stride) {
        struct wire_reader reader =
            wire_reader(bytes_of(list.data + at, NOMINEE_BYTES));
        struct store_key key;
        struct found found;

        if (!nominees_next(&reader, &key) || key.slot >= store->slot_count ||
            !store_visit_slot(store, key.slot))
            continue;
        found = lookup_by_hash(store, key.slot, key.hash);
        if (found.place.bucket != NULL) {
            int64_t age = age_ms(found.place, stamp_time_ms(store, wall_ms));
            uint32_t i = count++;

            for (; i > 0 && ages[i - 1] > age; i--)
                ages[i] = ages[i - 1];
            ages[i] = age;
        }
        store_unlock(store, key.slot);
    }
    return count > 0 ? ages[(count - 1) / 2] : 0;
}

/* Otherwise compaction at the follower would copy the key just before its
 * repair removes it. That space is then lost until the log has turned over. */
static void
repeat_removal(struct store *store, const struct store_key *key,
               const struct found *found)
{
    if ((found->place.bucket == NULL ||
         (place_object(found->place)->flags & OBJECT_TOMBSTONE)) &&
        !store_is_leased(store, key->slot) && order_may_drop(store, key->slot))
        order_note_dropped(store, key->slot, key->hash, DROP_PURGED);
}

/* Skip the next nominee if it is `key` again. */
static bool
skip_repetition(struct wire_reader *reader, const struct store_key *key)
{
    struct wire_reader ahead = *reader;
    struct store_key next;

    if (!nominees_next(&ahead, &next) || next.slot != key->slot ||
        next.hash != key->hash)
        return false;
    *reader = ahead;
    return true;
}

/* A repair fills segments with keys of all ages. Their newest quarter or so is
 * spared. Sparing more would make compaction gain too little. */
bool
nominees_evict(struct store *store, struct bytes list, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(list);
    const struct store_order *order;
    struct store_key key;
    int64_t least_ms;

    if (list.size % NOMINEE_BYTES != 0) return false;
    order = order_begin(store);
    least_ms = median_age_ms(store, list, wall_ms) / 2;
    while (nominees_next(&reader, &key) && key.slot < store->slot_count) {
        bool is_repeated = skip_repetition(&reader, &key);
        struct found found;

        if (!store_visit_slot(store, key.slot)) continue;
        found = lookup_by_hash(store, key.slot, key.hash);
        if (is_repeated) repeat_removal(store, &key, &found);
        if (found.place.bucket != NULL && is_cold(found.place) &&
            age_ms(found.place, stamp_time_ms(store, wall_ms)) >= least_ms)
            (void)evict_external(store, &found, wall_ms);
        order_unlock(store, key.slot);
    }
    order_end(order);
    return key.slot < store->slot_count;
}
