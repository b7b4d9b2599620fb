#include "redis/command/supply.h"

#include "storage/store/collections/collection_view.h"
#include "storage/types/stream_group.h"

enum value_type
supply_type(enum wait_kind kind)
{
    if (kind == WAIT_LIST) return TYPE_LIST;
    return kind == WAIT_SORTED_SET ? TYPE_ZSET : TYPE_STREAM;
}

static uint64_t
count_released(const struct stream *stream, uint32_t group, uint64_t limit)
{
    struct stream_span span = stream_idle_through(stream, group, 0);
    struct stream_pending pending;
    struct stream_entry entry;
    uint64_t count = 0;

    while (count < limit && stream_idle_next(stream, group, &span, &pending))
        count += stream_find(stream, pending.id, &entry);
    return count;
}

static uint64_t
count_entries(const struct collection *elements,
              const struct wait_condition *condition, uint64_t limit)
{
    struct stream_group group;
    struct stream stream;

    stream_open(&stream, elements);
    if (condition->kind == WAIT_ENTRY) {
        return stream_count_after(
            &stream, stream_id_decode(condition->detail.data), limit);
    }
    if (!stream_group_find(&stream, condition->detail, &group))
        return SUPPLY_UNKNOWN;
    return stream_count_after(&stream, group.last_id, limit) +
           (condition->kind == WAIT_CLAIM
                ? count_released(&stream, group.handle, limit)
                : 0);
}

const struct object *
supply_find(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH | STORE_HEAD, wall_ms);

    if (object != NULL && object_is_collection(object) &&
        !object_is_readable(object))
        return store_get(store, key, STORE_NO_TOUCH, wall_ms);
    return object;
}

uint64_t
supply_count(struct store *store, const struct object *object,
             const struct wait_condition *condition, uint64_t limit)
{
    enum value_type type = supply_type(condition->kind);
    const struct collection *collection;
    struct collection_view view;
    uint64_t count;

    if (object == NULL || object_type(object) != type)
        return condition->kind == WAIT_GROUP || condition->kind == WAIT_CLAIM
                   ? SUPPLY_UNKNOWN
                   : 0;
    if (!object_is_readable(object)) return SUPPLY_UNKNOWN;
    collection = collection_view_open(&view, store, object);
    count = type == TYPE_STREAM ? count_entries(collection, condition, limit)
                                : collection_count(collection);
    collection_view_close(&view);
    return count;
}

bool
supply_has_group(struct store *store, const struct store_key *key,
                 struct bytes group, int64_t wall_ms)
{
    return supply_count(store, supply_find(store, key, wall_ms),
                        &(struct wait_condition){WAIT_GROUP, group},
                        1) != SUPPLY_UNKNOWN;
}
