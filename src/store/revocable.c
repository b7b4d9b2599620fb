#include "store/revocable.h"

#include "store/cold_collection.h"
#include "store/collection_view.h"
#include "store/lookup.h"
#include "store/replicate.h"
#include "store/state.h"
#include "types/overlay.h"
#include "version/vector.h"

enum { RECENT_MS = 30 * 1000, BATCH_ENTRIES = 256 };

bool
revocable_is_recent(const struct store *store, uint32_t slot, int64_t wall_ms)
{
    return wall_ms <
           stamp_wall_ms(store->ring->slots[slot].revocable) + RECENT_MS;
}

static bool
is_revocable(struct store *store, const struct object *object)
{
    struct collection_view view;
    const struct collection *collection;
    bool is;

    if (!object_is_collection(object)) {
        return !object_is_counter(object) &&
               !(object->flags & OBJECT_SIBLINGS) &&
               object_newest(object).bits == object->stamp.bits &&
               vector_is_revocable(object_vector(object));
    }
    if (object_is_cold_collection(object))
        return cold_summary(store, object).is_revocable;
    if (!object_is_readable(object)) return false;
    collection = collection_view_open(&view, store, object);
    is = collection->is_revocable && overlay_version(collection) == 0;
    collection_view_close(&view);
    return is;
}

bool
revocable_is(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL &&
           is_revocable(store, place_object(found.place));
}

uint32_t
revocable_drop_own(struct store *store, uint32_t slot,
                   const struct revocable_filter *filter, int64_t wall_ms)
{
    struct stamp repaired = store_repaired(store, slot);
    struct store_entry entries[BATCH_ENTRIES];
    uint32_t dropped = 0;
    uint64_t from = 0;

    do {
        uint32_t count =
            store_entries(store, slot, from, BATCH_ENTRIES, entries, &from);
        const struct store_entry *entry;

        for (entry = entries; entry < entries + count; entry++) {
            struct found found;

            if (entry->newest.bits <= repaired.bits ||
                stamp_node(entry->newest) != store->node ||
                (filter != NULL &&
                 !filter->accepts(filter->self, slot, entry))) {
                continue;
            }
            found = lookup_by_hash(store, slot, entry->hash);
            if (found.place.bucket != NULL &&
                is_revocable(store, place_object(found.place))) {
                dropped += store_drop_version(store, slot, entry->hash,
                                              entry->newest, wall_ms);
            }
        }
    } while (from != 0);
    return dropped;
}
