#include "storage/rdb/builder.h"

#include "storage/object/limits.h"
#include "storage/rdb/module.h"

void
rdb_builder_init(struct rdb_builder *builder, struct collection *collection,
                 int64_t wall_ms)
{
    *builder =
        (struct rdb_builder){.collection = collection,
                             .wall_ms = wall_ms,
                             .is_new = collection_count(collection) == 0};
    if (collection_type(collection) == TYPE_STREAM)
        stream_open_writable(&builder->stream, collection);
}

void
rdb_builder_deinit(struct rdb_builder *builder)
{
    buf_deinit(&builder->scratch);
}

static bool
require(struct rdb_builder *builder, bool condition, const char *error)
{
    if (!condition) builder->error = error;
    return condition;
}

static bool
add_element(struct rdb_builder *builder, struct element element)
{
    struct collection *collection = builder->collection;

    builder->element_count++;
    if (collection_type(collection) == TYPE_LIST) {
        collection_insert(collection, collection_count(collection),
                          element.value);
        return true;
    }
    if (element.expire_ms != 0 && element.expire_ms <= builder->wall_ms)
        return true;
    if (element.expire_ms > FIELD_EXPIRY_MAX_MS)
        element.expire_ms = FIELD_EXPIRY_MAX_MS;
    if (element.score == 0) element.score = 0; /* not -0 */
    return require(builder,
                   collection_put(collection, &element) == PUT_ADDED ||
                       !builder->is_new || collection_has_failed(collection),
                   "an element is repeated");
}

static bool
add_entry(struct rdb_builder *builder, const struct rdb_item *item)
{
    if (!stream_id_less(builder->stream.last_id, item->entry.id)) return true;
    return require(builder, rdb_item_bytes(item) <= STORE_VALUE_MAX / 2,
                   "a stream entry exceeds 256 MiB") &&
           stream_append(&builder->stream, item->entry.id, item->entry.fields,
                         &builder->scratch);
}

static void
raise_metadata(struct stream *stream, const struct rdb_stream *metadata)
{
    if (stream_id_less(stream->last_id, metadata->last_id))
        stream->last_id = metadata->last_id;
    if (stream_id_less(stream->max_deleted_id, metadata->max_deleted_id))
        stream->max_deleted_id = metadata->max_deleted_id;
    stream->entries_added =
        max_u64(stream->entries_added, metadata->entries_added);
    stream_save(stream);
}

static bool
check_name(struct rdb_builder *builder, struct bytes name)
{
    return require(builder, name.size <= STREAM_NAME_MAX,
                   "a group or consumer name exceeds 4096 bytes");
}

static bool
add_group(struct rdb_builder *builder, struct stream_group group)
{
    struct stream_group old;

    if (!check_name(builder, group.name)) return false;
    if (stream_group_find(&builder->stream, group.name, &old)) {
        group.handle = old.handle;
    } else {
        stream_group_create(&builder->stream, &group);
    }
    builder->group = group.handle;
    return true;
}

static bool
add_consumer(struct rdb_builder *builder, const struct stream_consumer *given)
{
    struct stream_consumer consumer;

    if (given->is_nobody) {
        builder->consumer = builder->group;
        stream_idle_create(&builder->stream, builder->group);
        return true;
    }
    if (!check_name(builder, given->name)) return false;
    if (stream_consumer_open(&builder->stream, builder->group, given->name,
                             given->seen_ms, &consumer)) {
        consumer.active_ms = given->active_ms;
        stream_consumer_save(&builder->stream, &consumer);
    }
    builder->consumer = consumer.handle;
    return true;
}

static void
add_pending(struct rdb_builder *builder, struct stream_pending pending)
{
    struct stream_pending old;

    pending.group = builder->group;
    pending.consumer = builder->consumer;
    if (!stream_pending_find(&builder->stream, pending.group, pending.id, &old))
        stream_pending_save(&builder->stream, &pending, 0);
}

/* A message with a longer name cannot be sent again, so it is left out. */
static void
add_message(struct stream *stream, const struct stream_message *message)
{
    struct stream_producers producers = STREAM_PRODUCERS_DEFAULT;

    if (max_u64(message->producer.size, message->name.size) > STREAM_NAME_MAX)
        return;
    if (!stream_producers_find(stream, &producers))
        stream_producers_save(stream, &producers);
    stream_message_add(stream, message);
}

/* Redis 8 writes the defaults for every stream, and so does each piece. */
static void
set_producers(struct stream *stream, const struct stream_producers *producers)
{
    if (producers->duration_s != STREAM_DURATION_DEFAULT_S ||
        producers->max_messages != STREAM_MESSAGES_DEFAULT ||
        producers->added != 0)
        stream_producers_save(stream, producers);
}

bool
rdb_builder_add(void *context, const struct rdb_item *item)
{
    struct rdb_builder *builder = context;
    bool is_ok = true;

    if (item->kind == RDB_ELEMENT) {
        is_ok = add_element(builder, item->element);
    } else if (item->kind == RDB_MODULE) {
        builder->element_count++;
        is_ok = module_import(builder->collection, item->text, &builder->error);
    } else if (item->kind == RDB_ENTRY) {
        is_ok = add_entry(builder, item);
    } else if (item->kind == RDB_STREAM) {
        raise_metadata(&builder->stream, &item->stream);
    } else if (item->kind == RDB_GROUP) {
        is_ok = add_group(builder, item->group);
    } else if (item->kind == RDB_CONSUMER) {
        is_ok = add_consumer(builder, &item->consumer);
    } else if (item->kind == RDB_PENDING) {
        add_pending(builder, item->pending);
    } else if (item->kind == RDB_MESSAGE) {
        add_message(&builder->stream, &item->message);
    } else if (item->kind == RDB_PRODUCERS) {
        set_producers(&builder->stream, &item->producers);
    }
    return is_ok && !collection_has_failed(builder->collection);
}
