#include "store/write_context.h"

#include "base/err.h"
#include "base/memory.h"
#include "store/state.h"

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
    context->changes[context->count++] =
        (struct captured_change){hash, offset, change_set.size};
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
