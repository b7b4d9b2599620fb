/*
 * collection_view.h - read the collection that an object holds.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_VIEW_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_VIEW_H

#include "storage/store/store.h"
#include "storage/types/layout.h"

/* An inline collection is read in place through `local`. Changing it makes a
 * private copy and leaves the object alone. A view must not be moved. */
struct collection_view {
    struct collection *collection; /* &local, or the indirect one */
    struct collection local;
    struct leaf leaf;
};

/* The object must be a readable collection. The view is valid until the object
 * changes or its slot is unlocked. */
struct collection *collection_view_open(struct collection_view *view,
                                        struct store *store,
                                        const struct object *object);
/* View an empty collection that belongs to no key. */
struct collection *collection_view_empty(struct collection_view *view,
                                         struct store *store,
                                         enum value_type type);
void collection_view_close(struct collection_view *view);

/* The value of the object that holds an indirect collection. */
struct object_indirect collection_view_indirect(struct collection *collection);
/* The object's indirect collection has moved in memory or changed in size, and
 * is the same to clients. Update what the object repeats about it. */
void collection_view_refresh(struct object *object,
                             struct collection *collection);

/* The expiry time that was set on a key of any type. A hash whose fields all
 * expire has an earlier object_expiry_ms(). */
int64_t store_key_expiry_ms(const struct object *object);

#endif
