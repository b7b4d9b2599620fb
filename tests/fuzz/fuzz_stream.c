/*
 * The input is a stream's elements, each a name and a value with their lengths.
 * Whatever they hold, reading and changing the stream ends without a crash.
 */
#include "storage/types/layout.h"
#include "storage/types/stream_producer.h"
#include "storage/types/stream_removal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
read_entries(const struct stream *stream, bool is_reverse)
{
    struct stream_cursor cursor;
    struct stream_entry entry;

    stream_seek(&cursor, stream, STREAM_ID_MIN, STREAM_ID_MAX, is_reverse);
    while (stream_next(&cursor, &entry)) {
        char text[STREAM_ID_TEXT_MAX];
        struct stream_fields fields;
        struct bytes name, value;
        struct stream_id id;
        uint64_t count;

        ASSERT(stream_id_parse(bytes_of(text, stream_id_format(text, entry.id)),
                               &id) == STREAM_ID_FULL);
        ASSERT(stream_id_equal(id, entry.id));
        stream_fields_open(&fields, &entry);
        /* A reply announces this count before the fields. */
        for (count = fields.count; count > 0; count--) {
            ASSERT(stream_fields_next(&fields, &name, &value));
            (void)hash_plain(name);
            (void)hash_plain(value);
        }
    }
}

static void
read_groups(const struct stream *stream)
{
    struct stream_span groups = stream_groups(stream), consumers, owned;
    struct stream_consumer consumer;
    struct stream_pending pending;
    struct stream_group group;
    int64_t lag;

    while (stream_group_next(stream, &groups, &group)) {
        (void)stream_group_lag(stream, &group, &lag);
        consumers = stream_consumers(stream, group.handle);
        while (stream_consumer_next(stream, &consumers, &consumer)) {
            owned = stream_pending_of_consumer(stream, consumer.handle,
                                               STREAM_ID_MIN);
            while (stream_pending_next(stream, group.handle, &owned, &pending))
                (void)stream_consumer_name(stream, pending.consumer);
        }
    }
}

static void
change_group(struct stream *stream)
{
    struct stream_group group = {.name = BYTES_LIT("g")};
    struct stream_consumer consumer;
    struct stream_pending pending;

    if (!stream_group_find(stream, group.name, &group))
        stream_group_create(stream, &group);
    (void)stream_consumer_open(stream, group.handle, BYTES_LIT("c"), 1,
                               &consumer);
    stream_group_advance(stream, &group, &stream->last_id, 1);
    (void)stream_pending_find(stream, group.handle, stream->last_id, &pending);
    stream_pending_release(stream, &pending);
    if (stream_pending_find(stream, group.handle, group.last_id, &pending))
        stream_pending_remove(stream, &pending);
    (void)stream_consumer_delete(stream, &consumer);
    stream_group_destroy(stream, &group);
}

static void
change_producers(struct stream *stream)
{
    struct stream_producers producers = STREAM_PRODUCERS_DEFAULT;
    struct stream_message message = {BYTES_LIT("p"), BYTES_LIT("m"),
                                     stream->last_id};
    uint64_t count;

    (void)stream_producers_find(stream, &producers);
    stream_message_add(stream, &message);
    (void)stream_messages_count(stream, &producers, 200000, &count);
    stream_messages_prune(stream, &producers, message.producer, 200000);
}

static void
change_entries(struct stream *stream)
{
    const struct bytes words[] = {BYTES_LIT("f"), BYTES_LIT("v")};
    struct stream_trim trim = {.max_length = stream->length / 2};
    struct stream_id id = stream->last_id;
    struct buf scratch = {0};

    if (stream_id_increment(&id))
        ASSERT(stream_append(stream, id, (struct stream_words){words, 2},
                             &scratch));
    (void)stream_delete(stream, stream_edge_id(stream, false));
    (void)stream_trim_by_policy(stream, &trim, STREAM_ONLY_ACKNOWLEDGED);
    (void)stream_trim(stream, &trim);
    trim.min_id = stream->last_id;
    (void)stream_trim(stream, &trim);
    buf_deinit(&scratch);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader input = wire_reader(bytes_of(data, size));
    static const struct hash_key hash_key;
    struct collection elements;
    struct stream stream;
    struct stream_id id;
    struct pool pool;

    (void)stream_id_parse(bytes_of(data, size), &id);
    pool_init(&pool, &hash_key);
    layout_init(&elements, &pool, TYPE_STREAM);
    for (;;) {
        struct element element = {.name = wire_bytes(&input)};

        element.value = wire_bytes(&input);
        if (input.is_bad) break;
        (void)collection_put(&elements, &element);
    }
    stream_open_writable(&stream, &elements);
    read_entries(&stream, false);
    read_entries(&stream, true);
    read_groups(&stream);
    change_group(&stream);
    change_producers(&stream);
    change_entries(&stream);
    read_entries(&stream, true);
    layout_deinit(&elements);
    pool_deinit(&pool);
    return 0;
}
