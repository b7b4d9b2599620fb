#include "storage/store/eviction/candidates.h"

#include "storage/store/collections/collection_view.h"
#include "storage/store/counts.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/order.h"

void
candidates_mark(struct store *store, uint32_t slot, struct place place,
                bool is_candidate)
{
    if (place_is_candidate(place) == is_candidate) return;
    place_set_candidate(place, is_candidate);
    store->candidates.in_slot[slot] += is_candidate ? 1 : -1;
    counts_add(store, &store->candidates.count, is_candidate ? 1 : -1);
}

bool
candidates_update(struct store *store, uint32_t slot, struct place place)
{
    const struct object *object = place_object(place);
    bool is_candidate =
        !(object->flags & OBJECT_TOMBSTONE) &&
        policy_may_evict(store, object_db(object), object_key(object),
                         place_has_expiry(place) &&
                             store_key_expiry_ms(object) != 0);

    if (candidates_are_marked(store))
        candidates_mark(store, slot, place, is_candidate);
    return is_candidate;
}

bool
candidates_may_evict(struct store *store, uint32_t slot, struct place place)
{
    return candidates_update(store, slot, place) &&
           !order_needs_entry(store, place_object(place));
}
