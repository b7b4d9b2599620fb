/*
 * causality.h - the version vector of a local write.
 */
#ifndef STORAGE_STORE_MERGE_CAUSALITY_H
#define STORAGE_STORE_MERGE_CAUSALITY_H

#include "storage/store/entry.h"
#include "storage/store/write_context.h"

/* The slow path of causality_of_write. */
const struct tail *causality_compute(const struct store *store,
                                     const struct found *found, int64_t wall_ms,
                                     struct tail *tail);

/* Build in `room` the tail of a write that replaces the found entry. Return
 * NULL if the write has seen nothing from other nodes. */
static inline const struct tail *
causality_of_write(const struct store *store, const struct found *found,
                   int64_t wall_ms, struct tail *room)
{
    const struct object *object;

    if (store->ring == NULL) return NULL;
    if (found->place.bucket == NULL) return NULL;
    object = place_object(found->place);
    if (LIKELY((object->flags &
                (OBJECT_VECTOR | OBJECT_SIBLINGS | OBJECT_FORM_MASK)) == 0 &&
               stamp_node(object->stamp) == store->node)) {
        return NULL;
    }
    return causality_compute(store, found, wall_ms, room);
}

#endif
