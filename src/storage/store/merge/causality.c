#include "storage/store/merge/causality.h"

#include "storage/object/siblings.h"
#include "storage/store/entry.h"
#include "storage/store/horizon.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/version/counter.h"

/* No conflict is counted below the horizon, so only siblings need such entries.
 * A key that is written often would inherit them for ever. A provisional write
 * keeps them, since the key may keep siblings by the time that it is merged. */
static void
drop_old_entries(const struct store *store, uint32_t slot,
                 const struct object *object, int64_t wall_ms,
                 struct vector *room)
{
    const struct store_key key = {.name = object_key(object)};
    const struct write_context *context = store->ring->slots[slot].context;

    if (room->count == 0 || store_keeps_siblings(store, &key)) return;
    if (context != NULL && context->is_provisional) return;
    for (uint32_t i = room->count; i-- > 0;) {
        struct stamp entry = vector_at(vector_bytes(room), i);

        if (horizon_may_purge(store, slot, entry, wall_ms))
            vector_drop(room, stamp_node(entry));
    }
}

static void
see_object(const struct store *store, uint32_t slot,
           const struct object *object, int64_t wall_ms, struct vector *room)
{
    if (object_is_counter(object)) {
        counter_see(object_value(object), room);
    } else {
        vector_see(room, object->stamp);
    }
    siblings_see(object_siblings(object), room);
    /* what all have, and everywhere, nobody has anything older than */
    if (!horizon_may_purge(store, slot, object_newest(object), wall_ms))
        vector_see_all(room, object_vector(object));
    vector_drop(room, store->node);
    drop_old_entries(store, slot, object, wall_ms, room);
}

const struct tail *
causality_compute(const struct store *store, const struct found *found,
                  int64_t wall_ms, struct tail *tail)
{
    struct vector *room = &tail->room;

    room->count = 0;
    if (found->place.bucket != NULL) {
        see_object(store, slot_index(store, found->slot),
                   place_object(found->place), wall_ms, room);
    }
    if (vector_is_revocable(vector_bytes(room))) vector_drop(room, 0);
    tail->vector = vector_bytes(room);
    tail->siblings = bytes_of(NULL, 0);
    return room->count > 0 ? tail : NULL;
}
