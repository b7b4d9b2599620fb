/*
 * The change sets lie one behind another. A full backlog drops its older half.
 * Unfenced changes do not name their exact predecessor, so they end a backlog.
 */
#include "types/backlog.h"

#include "types/change_set.h"

static struct wire_reader
reader_of(const struct backlog *backlog)
{
    return wire_reader(bytes_of(backlog->data, backlog->used));
}

static void
trim(struct backlog *backlog, size_t keep)
{
    struct wire_reader reader = reader_of(backlog);
    struct change_set set;

    if (backlog->used - backlog->middle >= keep / 2)
        (void)wire_take(&reader, backlog->middle);
    while ((size_t)(reader.end - reader.at) > keep &&
           change_set_read(&reader, &set))
        ;
    backlog->used = backlog->middle = (size_t)(reader.end - reader.at);
    if (backlog->used > 0) memmove(backlog->data, reader.at, backlog->used);
}

static bool
reserve(struct collection *collection, size_t size, size_t limit)
{
    struct backlog *backlog = collection->backlog;
    size_t room;
    char *data;

    if (backlog->used + size > limit) trim(backlog, limit / 2);
    if (backlog->used + size <= backlog->room && backlog->room / 2 <= limit)
        return true;
    room = pool_good_size(collection->pool,
                          min_u64(2 * (backlog->used + size), limit));
    data = pool_resize(collection->pool, backlog->data, backlog->room, room);
    if (data == NULL) return false;
    backlog->data = data;
    backlog->room = room;
    return true;
}

void
backlog_pin(struct collection *collection, int64_t until_ms)
{
    if (collection->backlog == NULL)
        collection->backlog =
            pool_take(collection->pool, sizeof(struct backlog));
    collection->backlog->pinned_until_ms = until_ms;
}

void
backlog_add(struct collection *collection, struct bytes change_set)
{
    size_t limit =
        min_u64(collection_payload_bytes(collection) / 4, BACKLOG_BYTES_MAX);
    struct wire_reader reader = wire_reader(change_set);
    struct backlog *backlog;
    struct change_set set;

    if (!change_set_read(&reader, &set) || set.mode == CHANGE_UNFENCED) {
        layout_drop_backlog(collection);
        return;
    }
    if (collection->backlog == NULL) backlog_pin(collection, 0);
    backlog = collection->backlog;
    if (stamp_wall_ms(set.stamp) < backlog->pinned_until_ms)
        limit = BACKLOG_PINNED_BYTES_MAX;
    if (change_set.size > limit / 2 ||
        !reserve(collection, change_set.size, limit)) {
        layout_drop_backlog(collection);
        return;
    }
    memcpy(backlog->data + backlog->used, change_set.data, change_set.size);
    backlog->used += change_set.size;
    if (backlog->used <= limit / 2) backlog->middle = backlog->used;
    /* the next change would otherwise wait for this cache line */
    if (backlog->used + 64 < backlog->room)
        __builtin_prefetch(backlog->data + backlog->used + 64, 1);
}

bool
backlog_since(const struct collection *collection, struct stamp stamp,
              uint64_t overlay_version, size_t bytes, struct bytes *out,
              bool *has_more)
{
    struct wire_reader reader;
    struct change_set set;

    if (collection->backlog == NULL) return false;
    reader = reader_of(collection->backlog);
    do {
        if (!change_set_read(&reader, &set)) return false;
    } while (set.base.bits != stamp.bits ||
             set.overlay_version != overlay_version);
    *out = set.whole;
    while (out->size < bytes && change_set_read(&reader, &set))
        out->size += set.whole.size;
    *has_more = reader.at < reader.end;
    return true;
}
