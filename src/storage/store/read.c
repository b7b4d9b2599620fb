/*
 * Read one key for a command.
 */
#include "storage/store/state.h"

#include "storage/object/codec.h"
#include "storage/store/compression/plain.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/expire.h"
#include "storage/store/fetch.h"
#include "storage/store/key_use.h"
#include "storage/store/lookup.h"
#include "storage/store/order.h"
#include "storage/store/replicate.h"
#include "storage/store/rules.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"

/* A value is stored plain again only where that costs no other key. */
static NOINLINE struct object *
fetch_for_client(struct store *store, struct found *found,
                 enum store_touch touch)
{
    const struct object *object = place_object(found->place);
    size_t size = codec_value_bytes(object);
    bool expands = codec_is_used(object) && !(touch & STORE_NO_TOUCH) &&
                   (!plain_is_tight(store, size) ||
                    (plain_is_compressing(store) &&
                     plain_may_stay(store, found->place, (int64_t)size) &&
                     store_ask_spare_room(store, size)));

    return expands ? fetch_object(store, found) : fetch_to_read(store, found);
}

static bool
has_ranks(const struct store *store)
{
    return atomic_load(&store->evictor.policy) != POLICY_NOEVICTION ||
           store->tier != NULL;
}

static bool
is_lfu(uint32_t policy)
{
    return policy == POLICY_ALLKEYS_LFU || policy == POLICY_VOLATILE_LFU;
}

/* All owners age their copies, so a read that changes no rank here would change
 * none there. But LFU and the disk tier cool only the copy that they evict
 * from. */
static inline bool
is_news_for_eviction(const struct store *store, struct place place)
{
    return store->evictor.max_bytes != 0 && has_ranks(store) &&
           (place_heat(place) != HEAT_TOP || place_age(place) > 0 ||
            store->tier != NULL || is_lfu(store->evictor.policy) ||
            is_lfu(store->policies.fallback));
}

static inline void
note_read(struct store *store, const struct store_key *key,
          const struct found *found)
{
    bool is_for_key_use = key_use_note_read(found) && !store->use.is_private;

    if (is_for_key_use || is_news_for_eviction(store, found->place))
        order_note_read(store, key, is_for_key_use);
}

struct object *
store_get(struct store *store, const struct store_key *key,
          enum store_touch touch, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);
    struct object *object;

    if (found.place.bucket == NULL) return NULL;
    object = place_object(found.place);
    if (UNLIKELY(store_hides(store, object, wall_ms))) {
        bool has_siblings = object->flags & OBJECT_SIBLINGS;

        expire_on_access(store, &found, object, key->hash, wall_ms);
        if (!has_siblings) return NULL;
        found = lookup_key(store, key); /* one of them may be seen now */
        if (found.place.bucket == NULL) return NULL;
        object = place_object(found.place);
        if (store_hides(store, object, wall_ms)) return NULL;
    }
    if (!(touch & STORE_NO_TOUCH)) note_read(store, key, &found);
    if (!object_is_readable(object)) {
        if (!(touch & STORE_NO_TOUCH) && !object_is_external(object))
            heat_touch(store, &found);
        if (touch & STORE_HEAD) return object;
        object = fetch_for_client(store, &found, touch);
        if (object != NULL) /* see cold_apply_floor() */
            return object->flags & OBJECT_TOMBSTONE ? NULL : object;
        object = place_object(found.place);
        return object_is_stub(object) ? NULL : object; /* it is lost */
    }
    if (!(touch & STORE_NO_TOUCH)) heat_touch(store, &found);
    return object;
}

/* In a ring, the tombstone or the floor is the version of an absent key. */
static uint64_t
watch_absent(struct store *store, const struct store_key *key)
{
    const uint64_t absent = UINT64_C(0x61627365);
    struct found found = lookup_key(store, key);

    if (found.place.bucket != NULL)
        return hash_mix(object_version(place_object(found.place)), absent);
    return hash_mix(slot_floor(store, key->slot, key->db).bits, absent);
}

uint64_t
store_live_version(struct store *store, const struct store_key *key,
                   int64_t wall_ms)
{
    const struct object *object = store_get(
        store, key, (enum store_touch)(STORE_NO_TOUCH | STORE_HEAD), wall_ms);

    return object != NULL ? object_version(object) : 0;
}

uint64_t
store_watch(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    uint64_t version = store_live_version(store, key, wall_ms);

    if (version != 0) return version;
    if (store->ring != NULL) return watch_absent(store, key);
    return ~store->slots[key->slot].removed.bits;
}

uint32_t
store_heat(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    if (found.place.bucket == NULL) return 0;
    if (heat_of(found.place) > HEAT_TOP) return 0; /* none, or away */
    if (heat_is_unread(found.place)) return 0;
    return heat_of(found.place) * 255 / HEAT_TOP;
}

size_t
store_usage(struct store *store, const struct object *object)
{
    (void)store;
    return heap_cell_bytes(object_bytes(object)) + 12 +
           (object_total_bytes(object) - object_bytes(object));
}

void
store_note_read(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket == NULL) return;
    (void)key_use_note_read(&found);
    if (heat_of(found.place) <= HEAT_TOP) {
        heat_touch(store, &found);
    } else if (store->tier == NULL && heat_of(found.place) == HEAT_EXTERNAL) {
        heat_add_ghost(store, hash); /* see spares_stub() */
        place_set_age(found.place, 0);
    }
}

void
store_miss(struct store *store, const struct store_key *key)
{
    const struct store_order *order;

    if (store->evictor.max_bytes == 0 || !heat_ranks_by_age(store)) return;
    if (heat_is_decided_here(store, key->slot)) {
        heat_note_miss(store, (struct place){NULL, 0}, key->hash);
    } else if ((order = order_of_store(store)) != NULL) {
        order->read(order->self, key->slot | STORE_READ_MISSED, key->hash);
    }
}

void
store_note_miss(struct store *store, uint32_t slot, uint64_t hash)
{
    if (heat_ranks_by_age(store))
        heat_note_miss(store, lookup_by_hash(store, slot, hash).place, hash);
}

static void
warm(struct store *store, struct found found)
{
    uint32_t heat = heat_of(found.place);

    place_set_age(found.place, 0);
    if (heat == HEAT_TOP) heat_note_hot(store, &found);
    if (heat >= HEAT_TOP) return;
    heat_touch(store, &found);
    /* Under a rule for fewer copies, more heat would keep the value here. */
    if (rules_for_key(store, object_key(place_object(found.place))) >>
            STORE_RULE_COPIES_SHIFT !=
        0)
        place_set_heat(found.place, (uint32_t)max_u64(heat, HEAT_MAIN));
}

void
store_warm_copy(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found;

    /* Heat also spares a key from being compressed after each write. */
    if (!has_ranks(store) &&
        !(plain_is_compressing(store) && plain_is_tight(store, 0)))
        return;
    found = lookup_by_hash(store, slot, hash);
    if (found.place.bucket != NULL) warm(store, found);
}

void
store_note_copy_read(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    if (found.place.bucket == NULL) return;
    (void)key_use_note_read(&found);
    if (has_ranks(store)) warm(store, found);
}
