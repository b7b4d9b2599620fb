#include "storage/store/collections/collection_view.h"

#include "storage/store/state.h"
#include "storage/types/image.h"
#include "storage/types/overlay.h"

struct collection *
collection_view_empty(struct collection_view *view, struct store *store,
                      enum value_type type)
{
    layout_init(&view->local, &store->pool, type);
    return view->collection = &view->local;
}

struct collection *
collection_view_open(struct collection_view *view, struct store *store,
                     const struct object *object)
{
    if (object_is_indirect(object))
        return view->collection = object_indirect(object).collection;
    ASSERT(object_form(object) == FORM_INLINE);
    (void)collection_view_empty(view, store, object_inline_type(object->flags));
    image_borrow(&view->local, &view->leaf, object_value(object));
    view->local.stamp = object->stamp;
    view->local.expire_ms = object_expiry_ms(object);
    return view->collection;
}

void
collection_view_close(struct collection_view *view)
{
    if (view->collection == &view->local) layout_deinit(&view->local);
    view->collection = NULL;
}

struct object_indirect
collection_view_indirect(struct collection *collection)
{
    struct bytes text = collection_bytes(collection);

    return (struct object_indirect){
        .collection = collection,
        .overlay_version = overlay_version(collection),
        .memory_bytes = layout_memory(collection),
        .text = text.data,
        .text_size = (uint32_t)text.size,
        .type = collection->type,
    };
}

void
collection_view_refresh(struct object *object, struct collection *collection)
{
    struct object_indirect indirect = collection_view_indirect(collection);
    size_t offset = (size_t)(object_value(object).data - (char *)object);

    memcpy((char *)object + offset, &indirect, sizeof(indirect));
}

int64_t
store_key_expiry_ms(const struct object *object)
{
    if (LIKELY(!object_is_indirect(object))) return object_expiry_ms(object);
    return object_indirect(object).collection->expire_ms;
}
