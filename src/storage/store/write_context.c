#include "storage/store/write_context.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/preload.h"
#include "storage/store/lookup.h"
#include "storage/types/image.h"

enum { KEPT_BYTES = 1024 * 1024, KEPT_CHANGES = 4096 };

void
store_set_write_context(struct store *store, uint32_t slot,
                        struct write_context *context)
{
    store->ring->slots[slot].context = context;
}

/* Without memory for the change set, the whole value is sent. */
void
write_context_capture(struct write_context *context, uint64_t hash,
                      struct bytes change_set)
{
    size_t offset = context->bytes.used;

    if (context->count == context->room) {
        context->room = 2 * context->room + 16;
        context->changes = mem_must_array(context->changes, context->room,
                                          sizeof(*context->changes));
    }
    if (buf_add(&context->bytes, change_set.data, change_set.size) != ERR_OK)
        change_set.size = 0;
    context->changes[context->count++] = (struct captured_change){
        .hash = hash, .offset = offset, .size = change_set.size};
}

static const struct object *
find_large(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);
    const struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;

    return object != NULL && object_is_indirect(object) &&
                   collection_entry_is_large(object_indirect(object).collection)
               ? object
               : NULL;
}

/* The struct is followed by both names and the header. */
void
write_context_note_copy(struct store *store, const struct store_key *source,
                        const struct store_key *target)
{
    enum { HEADER_BYTES_MAX = 128 };
    struct write_context *context =
        write_context_mark(store, target->slot).context;
    const struct object *from, *to;
    struct captured_change *last;
    struct captured_copy copy;
    size_t header_at;

    if (context == NULL || context->count == 0) return;
    last = &context->changes[context->count - 1];
    from = find_large(store, source);
    to = find_large(store, target);
    if (from == NULL || to == NULL || last->hash != target->hash ||
        last->size > 0 ||
        buf_reserve(&context->bytes, sizeof(copy) + source->name.size +
                                         target->name.size +
                                         HEADER_BYTES_MAX) != ERR_OK)
        return;
    last->is_copy = true;
    last->offset = context->bytes.used;
    context->bytes.used += sizeof(copy);
    wire_put_raw(&context->bytes, source->name);
    wire_put_raw(&context->bytes, target->name);
    header_at = context->bytes.used;
    image_write_header(object_indirect(to).collection, &context->bytes);
    copy = (struct captured_copy){
        .source = *source,
        .target = *target,
        .source_stamp = from->stamp,
        .target_stamp = to->stamp,
        .source_version = object_version(from),
        .target_version = object_version(to),
        .preload = preload_id_of(store, target, object_indirect(to).collection),
        .header.size = context->bytes.used - header_at};
    memcpy(context->bytes.data + last->offset, &copy, sizeof(copy));
}

void
write_context_note_piece(struct store *store, uint32_t slot, struct bytes piece)
{
    struct write_context *context = write_context_mark(store, slot).context;

    if (context == NULL) return;
    write_context_capture(context, slot, piece);
    context->changes[context->count - 1].is_piece = true;
}

struct captured_copy
write_context_copy(const struct write_context *context,
                   const struct captured_change *change)
{
    const char *at = context->bytes.data + change->offset;
    struct captured_copy copy;

    memcpy(&copy, at, sizeof(copy));
    copy.source.name.data = at + sizeof(copy);
    copy.target.name.data = copy.source.name.data + copy.source.name.size;
    copy.header.data = copy.target.name.data + copy.target.name.size;
    return copy;
}

struct context_mark
write_context_mark(const struct store *store, uint32_t slot)
{
    struct write_context *context =
        store->ring != NULL ? store->ring->slots[slot].context : NULL;

    return (struct context_mark){context, context != NULL ? context->count : 0};
}

void
write_context_discard(struct context_mark mark)
{
    if (mark.context != NULL) mark.context->count = mark.count;
}

size_t
write_context_bytes(const struct store *store, uint32_t slot)
{
    struct context_mark mark = write_context_mark(store, slot);

    return mark.count > 0 ? mark.context->bytes.used +
                                mark.count * sizeof(struct captured_change)
                          : 0;
}

void
write_context_reset(struct write_context *context)
{
    if (UNLIKELY(context->bytes.room > KEPT_BYTES ||
                 context->room > KEPT_CHANGES)) {
        write_context_deinit(context);
    }
    context->count = 0;
    context->bytes.used = 0;
}

void
write_context_deinit(struct write_context *context)
{
    mem_free(context->changes);
    buf_deinit(&context->bytes);
    context->changes = NULL;
    context->count = context->room = 0;
}
