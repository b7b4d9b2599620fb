#include "persist/nominees.h"

#include "store/evict.h"
#include "store/heat.h"
#include "store/lookup.h"
#include "store/order.h"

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

bool
nominees_evict(struct store *store, struct bytes list, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(list);
    const struct store_order *order;
    struct store_key key;

    if (list.size % NOMINEE_BYTES != 0) return false;
    order = order_begin(store);
    while (nominees_next(&reader, &key) && key.slot < store->slot_count) {
        struct found found;

        if (!store_visit_slot(store, key.slot)) continue;
        found = lookup_by_hash(store, key.slot, key.hash);
        if (found.place.bucket != NULL && is_cold(found.place))
            (void)evict_external(store, &found, wall_ms);
        order_unlock(store, key.slot);
    }
    order_end(order);
    return key.slot < store->slot_count;
}
