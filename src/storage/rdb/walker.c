/*
 * A cursor is an entry ID in a stream, a rank in a list, and a scan cursor in
 * maps. A module's value is always one piece.
 */
#include "storage/rdb/walker.h"

#include "base/err.h"
#include "base/hash.h"
#include "storage/rdb/module.h"
#include "storage/types/layout.h"

enum { ELEMENT_OVERHEAD = 8 };

struct walk {
    rdb_visitor *visit;
    void *context;
    bool is_ok;
    struct buf words, texts; /* of a stream entry */
};

static bool
emit(struct walk *walk, const struct rdb_item *item)
{
    walk->is_ok = walk->is_ok && walk->visit(walk->context, item);
    return walk->is_ok;
}

static bool
emit_element(void *context, const struct element *element)
{
    return emit(context,
                &(struct rdb_item){.kind = RDB_ELEMENT, .element = *element});
}

static uint64_t
walk_elements(struct walk *walk, const struct collection *collection,
              uint64_t cursor, uint64_t budget)
{
    uint64_t total = collection_count(collection), count;

    if (total == 0) return 0;
    count = 1 + budget / (collection_payload_bytes(collection) / total +
                          ELEMENT_OVERHEAD);
    if (collection_type(collection) != TYPE_LIST &&
        (cursor != 0 || count < total))
        return collection_scan(collection, cursor, count, emit_element, walk);
    if (cursor >= total) return 0;
    collection_walk(collection, cursor, count, false, emit_element, walk);
    return count < total - cursor ? cursor + count : 0;
}

/* A decoded number lasts only until the next field, so the texts are copied. */
static void
add_word(struct walk *walk, struct bytes word)
{
    if (buf_add(&walk->words, &word, sizeof(word)) != ERR_OK ||
        buf_add(&walk->texts, word.data, word.size) != ERR_OK)
        walk->is_ok = false;
}

/* Return the entry's size. */
static size_t
emit_entry(struct walk *walk, const struct stream_entry *entry)
{
    struct rdb_item item = {.kind = RDB_ENTRY, .entry.id = entry->id};
    struct bytes name, value, *words;
    struct stream_fields fields;
    size_t at = 0;
    uint32_t i;

    walk->words.used = walk->texts.used = 0;
    stream_fields_open(&fields, entry);
    while (stream_fields_next(&fields, &name, &value)) {
        add_word(walk, name);
        add_word(walk, value);
    }
    if (!walk->is_ok) return 0;
    words = (void *)walk->words.data;
    item.entry.fields = (struct stream_words){
        words, (uint32_t)(walk->words.used / sizeof(*words))};
    for (i = 0; i < item.entry.fields.count; at += words[i++].size)
        words[i].data = buf_rest(&walk->texts, at).data;
    (void)emit(walk, &item);
    return rdb_item_bytes(&item);
}

static void
walk_consumer(struct walk *walk, const struct stream *stream,
              const struct stream_consumer *consumer)
{
    struct stream_span owned =
        stream_pending_of_consumer(stream, consumer->handle, STREAM_ID_MIN);
    struct rdb_item pending = {.kind = RDB_PENDING};

    if (consumer->is_nobody && owned.count == 0) return;
    (void)emit(walk,
               &(struct rdb_item){.kind = RDB_CONSUMER, .consumer = *consumer});
    while (walk->is_ok && stream_pending_next(stream, consumer->group, &owned,
                                              &pending.pending))
        (void)emit(walk, &pending);
}

static void
walk_group(struct walk *walk, const struct stream *stream, uint32_t group)
{
    struct stream_span consumers = stream_consumers(stream, group);
    struct stream_consumer consumer;

    while (walk->is_ok && stream_consumer_next(stream, &consumers, &consumer))
        walk_consumer(walk, stream, &consumer);
    walk_consumer(walk, stream,
                  &(struct stream_consumer){.name = BYTES_LIT(""),
                                            .handle = group,
                                            .group = group,
                                            .active_ms = -1,
                                            .is_nobody = true});
}

static void
walk_producers(struct walk *walk, const struct stream *stream)
{
    struct rdb_item item = {.kind = RDB_PRODUCERS}, one = {.kind = RDB_MESSAGE};
    struct stream_span messages = stream_messages(stream);

    if (!stream_producers_find(stream, &item.producers)) return;
    while (walk->is_ok && stream_message_next(stream, &messages, &one.message))
        (void)emit(walk, &one);
    (void)emit(walk, &item);
}

static struct stream_id
walk_stream(struct walk *walk, const struct collection *collection,
            struct stream_id from, uint64_t budget)
{
    struct rdb_item group = {.kind = RDB_GROUP};
    struct stream_cursor cursor;
    struct stream_entry entry;
    struct stream_span groups;
    struct stream stream;
    uint64_t bytes = 0;

    stream_open(&stream, collection);
    stream_seek(&cursor, &stream, from, STREAM_ID_MAX, false);
    while (walk->is_ok && stream_next(&cursor, &entry)) {
        if (bytes > budget) return entry.id;
        bytes += emit_entry(walk, &entry);
    }
    (void)emit(walk, &(struct rdb_item){.kind = RDB_STREAM,
                                        .stream = {stream.last_id,
                                                   stream.max_deleted_id,
                                                   stream.entries_added}});
    groups = stream_groups(&stream);
    while (stream_group_next(&stream, &groups, &group.group) &&
           emit(walk, &group))
        walk_group(walk, &stream, group.group.handle);
    walk_producers(walk, &stream);
    return STREAM_ID_MIN;
}

/* A hash's index lists the fields with an expiry time, past ones included. */
static bool
has_field_expiry(const struct collection *collection)
{
    return collection->type == TYPE_HASH &&
           collection->index.count >
               collection->elements.count - collection_count(collection);
}

static bool
has_stream_extras(const struct collection *collection)
{
    struct stream_producers producers;
    struct stream_group group;
    struct stream_span groups;
    struct stream stream;

    if (collection->type != TYPE_STREAM) return false;
    stream_open(&stream, collection);
    groups = stream_groups(&stream);
    while (stream.has_idle_index &&
           stream_group_next(&stream, &groups, &group)) {
        if (stream_pending_of_consumer(&stream, group.handle, STREAM_ID_MIN)
                .count > 0)
            return true;
    }
    return stream_producers_find(&stream, &producers);
}

bool
rdb_walk(const struct collection *collection, struct stream_id *cursor,
         uint64_t budget, rdb_visitor *visit, void *context)
{
    struct walk walk = {.visit = visit, .context = context, .is_ok = true};
    struct rdb_item key = {
        .kind = RDB_KEY,
        .key = {.type = collection_type(collection),
                .has_field_expiry = has_field_expiry(collection),
                .has_stream_extras = has_stream_extras(collection)}};

    (void)emit(&walk, &key);
    if (key.key.type == TYPE_STREAM) {
        *cursor = walk_stream(&walk, collection, *cursor, budget);
    } else if (rdb_is_module_type(key.key.type)) {
        walk.is_ok &= module_export(collection, &walk.texts);
        (void)emit(&walk, &(struct rdb_item){.kind = RDB_MODULE,
                                             .text = buf_bytes(&walk.texts)});
        *cursor = STREAM_ID_MIN;
    } else {
        *cursor = (struct stream_id){
            walk_elements(&walk, collection, cursor->ms, budget), 0};
    }
    buf_deinit(&walk.words);
    buf_deinit(&walk.texts);
    return emit(&walk, &(struct rdb_item){.kind = RDB_KEY_END});
}

/* Any write may shift a list's ranks. A small map ignores scan cursors. */
uint64_t
rdb_walk_epoch(const struct collection *collection)
{
    uint64_t version = collection->type == TYPE_LIST ? collection->stamp.bits
                                                     : collection->is_hashed;

    version += 2 * (uint64_t)has_stream_extras(collection);
    return hash_mix(version, (uint64_t)collection->type << 1 |
                                 has_field_expiry(collection));
}
