/*
 * Decode a stream; the README has its layout. A group lists its pending entries
 * before the consumers that own them, so one group's list is kept in memory.
 */
#include "base/err.h"
#include "base/memory.h"
#include "storage/rdb/compact.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/format.h"

#include <stdlib.h>

struct word_list {
    struct compact_word *words;
    struct bytes *texts;
    uint32_t count, room;
};

struct stream_reader {
    struct decoder *decoder;
    struct rdb_input *input;
    uint32_t type;
    struct word_list names, fields;     /* of the node; of the entry */
    struct stream_id first_id, last_id; /* of the entries so far */
    uint64_t length;
    struct stream_id top_id; /* the last that the stream has issued */
    struct buf pending; /* struct stream_pending; `consumer` is 1 once owned */
};

/* ---- entries ---- */

static bool
resize(struct stream_reader *reader, struct word_list *list, uint32_t count)
{
    list->count = count;
    if (count <= list->room) return true;
    mem_free(list->words);
    mem_free(list->texts);
    list->words = mem_try(count * sizeof(*list->words));
    list->texts = mem_try(count * sizeof(*list->texts));
    list->room = list->words != NULL && list->texts != NULL ? count : 0;
    return list->room > 0 ||
           rdb_input_fail(reader->input, RDB_NO_MEMORY, "out of memory");
}

/* Read a number of fields, each of which takes at least two bytes. */
static uint32_t
read_field_count(struct compact *node)
{
    int64_t count = compact_next_int(node);

    if (count > 0 && count <= (node->reader.end - node->reader.at) / 2)
        return (uint32_t)count;
    node->reader.is_bad = true;
    return 0;
}

static bool
read_fields(struct stream_reader *reader, struct compact *node,
            bool has_same_names)
{
    struct word_list *fields = &reader->fields;
    uint32_t count =
        has_same_names ? reader->names.count : read_field_count(node);
    uint32_t i;

    if (!resize(reader, fields, 2 * count)) return false;
    for (i = 0; i < fields->count && !node->reader.is_bad; i++) {
        fields->texts[i] = has_same_names && i % 2 == 0
                               ? reader->names.words[i / 2].text
                               : compact_next(node, &fields->words[i]);
    }
    (void)compact_next_int(node); /* for reading backwards */
    return !node->reader.is_bad;
}

static void
read_entry(struct stream_reader *reader, struct compact *node,
           struct stream_id base)
{
    uint64_t flags = (uint64_t)compact_next_int(node);
    struct rdb_item item = {.kind = RDB_ENTRY};

    item.entry.id.ms = base.ms + (uint64_t)compact_next_int(node);
    item.entry.id.seq = base.seq + (uint64_t)compact_next_int(node);
    if (!read_fields(reader, node, flags & RDB_ENTRY_SAME_FIELDS) ||
        (flags & RDB_ENTRY_DELETED) ||
        !rdb_input_require(reader->input,
                           stream_id_less(reader->last_id, item.entry.id),
                           "order of stream entries"))
        return;
    reader->last_id = item.entry.id;
    if (reader->length++ == 0) reader->first_id = item.entry.id;
    item.entry.fields =
        (struct stream_words){reader->fields.texts, reader->fields.count};
    (void)decoder_emit(reader->decoder, &item);
}

static void
read_node(struct stream_reader *reader)
{
    struct rdb_input *input = reader->input;
    struct bytes base = rdb_input_string(input, &reader->decoder->name_room);
    uint64_t expected;
    struct compact node;
    uint32_t i;

    if (!rdb_input_require(input, base.size == STREAM_ID_BYTES,
                           "stream node ID"))
        return;
    compact_open(&node, COMPACT_LISTPACK,
                 rdb_input_string(input, &reader->decoder->value_room));
    expected = reader->length + (uint64_t)compact_next_int(&node);
    (void)compact_next_int(&node); /* deleted entries */
    if (!resize(reader, &reader->names, read_field_count(&node))) return;
    for (i = 0; i < reader->names.count; i++)
        (void)compact_next(&node, &reader->names.words[i]);
    (void)compact_next_int(&node);
    while (compact_has_more(&node) && rdb_input_is_ok(input))
        read_entry(reader, &node, stream_id_decode(base.data));
    (void)rdb_input_require(
        input, compact_is_done(&node) && reader->length == expected,
        "stream node");
}

static struct stream_id
read_id(struct rdb_input *input)
{
    uint64_t ms = rdb_input_length(input);

    return (struct stream_id){ms, rdb_input_length(input)};
}

static void
read_metadata(struct stream_reader *reader)
{
    struct rdb_input *input = reader->input;
    struct rdb_item item = {.kind = RDB_STREAM};
    struct rdb_stream *stream = &item.stream;

    (void)rdb_input_require(input, rdb_input_length(input) == reader->length,
                            "stream length");
    reader->top_id = stream->last_id = read_id(input);
    if (reader->type >= RDB_TYPE_STREAM_2) {
        (void)read_id(input); /* of the first entry */
        stream->max_deleted_id = read_id(input);
        stream->entries_added = min_u64(rdb_input_length(input), INT64_MAX);
    }
    stream->entries_added = max_u64(stream->entries_added, reader->length);
    if (rdb_input_require(input,
                          !stream_id_less(stream->last_id, reader->last_id),
                          "last stream ID"))
        (void)decoder_emit(reader->decoder, &item);
}

/* ---- consumer groups ---- */

static struct stream_id
read_raw_id(struct rdb_input *input)
{
    char bytes[STREAM_ID_BYTES];

    rdb_input_copy(input, bytes, sizeof(bytes));
    return stream_id_decode(bytes);
}

/* Negative times become `otherwise`, so that differences cannot overflow. */
static int64_t
read_time(struct rdb_input *input, int64_t otherwise)
{
    int64_t ms = (int64_t)rdb_input_little(input, 8);

    return ms >= 0 ? ms : otherwise;
}

/* Return the number of entries. */
static uint64_t
read_pending_list(struct stream_reader *reader)
{
    struct rdb_input *input = reader->input;
    uint64_t count = rdb_input_length(input), left = count;
    struct stream_pending pending = {0};

    reader->pending.used = 0;
    while (decoder_has_next(reader->decoder, &left)) {
        struct stream_id id = read_raw_id(input);

        (void)rdb_input_require(
            input, reader->pending.used == 0 || stream_id_less(pending.id, id),
            "order of pending entries");
        pending.id = id;
        pending.delivery_ms = read_time(input, 0);
        pending.delivery_count =
            (int64_t)min_u64(rdb_input_length(input), INT64_MAX);
        if (buf_add(&reader->pending, &pending, sizeof(pending)) != ERR_OK)
            (void)rdb_input_fail(input, RDB_NO_MEMORY, "out of memory");
    }
    return count;
}

static int
compare_pending(const void *id, const void *element)
{
    struct stream_id a = *(const struct stream_id *)id;
    struct stream_id b = ((const struct stream_pending *)element)->id;

    return stream_id_less(b, a) - stream_id_less(a, b);
}

/* Visit the consumer's `count` pending entries. */
static void
read_owned(struct stream_reader *reader, uint64_t count)
{
    size_t total = reader->pending.used / sizeof(struct stream_pending);

    while (decoder_has_next(reader->decoder, &count)) {
        struct stream_id id = read_raw_id(reader->input);
        struct stream_pending *pending =
            total > 0 ? bsearch(&id, reader->pending.data, total,
                                sizeof(*pending), compare_pending)
                      : NULL;

        if (pending == NULL || pending->consumer != 0) {
            (void)rdb_input_require(reader->input, false, "pending entry");
            return;
        }
        pending->consumer = 1;
        (void)decoder_emit(
            reader->decoder,
            &(struct rdb_item){.kind = RDB_PENDING, .pending = *pending});
    }
}

/* Return the number of its pending entries. */
static uint64_t
read_consumer(struct stream_reader *reader)
{
    struct rdb_input *input = reader->input;
    struct rdb_item item = {.kind = RDB_CONSUMER};
    uint64_t count;

    item.consumer.name = rdb_input_string(input, &reader->decoder->name_room);
    item.consumer.seen_ms = read_time(input, 0);
    item.consumer.active_ms = reader->type >= RDB_TYPE_STREAM_3
                                  ? read_time(input, -1)
                                  : item.consumer.seen_ms;
    (void)decoder_emit(reader->decoder, &item);
    count = rdb_input_length(input);
    read_owned(reader, count);
    return count;
}

/* Entries that XNACK released have no owner. */
static uint64_t
read_released(struct stream_reader *reader)
{
    struct rdb_item item = {.kind = RDB_CONSUMER,
                            .consumer = {.name = BYTES_LIT(""),
                                         .active_ms = -1,
                                         .is_nobody = true}};
    uint64_t count = rdb_input_length(reader->input);

    if (count > 0 && decoder_emit(reader->decoder, &item))
        read_owned(reader, count);
    return count;
}

/* Before Redis 7.0, a stream had no counts. Redis then counts its present
 * entries, which tells a group's position only at the ends. */
static uint64_t
derive_entries_read(const struct stream_reader *reader, struct stream_id id)
{
    if (reader->length == 0 || stream_id_equal(id, reader->top_id))
        return reader->length;
    if (stream_id_less(id, reader->first_id)) return 0;
    return stream_id_equal(id, reader->first_id) ? 1 : UINT64_MAX;
}

static void
read_group(struct stream_reader *reader)
{
    struct rdb_input *input = reader->input;
    struct rdb_item item = {.kind = RDB_GROUP};
    uint64_t read, unowned, consumers;

    item.group.name = rdb_input_string(input, &reader->decoder->name_room);
    item.group.last_id = read_id(input);
    read = reader->type >= RDB_TYPE_STREAM_2
               ? rdb_input_length(input)
               : derive_entries_read(reader, item.group.last_id);
    item.group.entries_read =
        read <= INT64_MAX ? (int64_t)read : STREAM_COUNT_UNKNOWN;
    (void)decoder_emit(reader->decoder, &item);
    unowned = read_pending_list(reader);
    consumers = rdb_input_length(input);
    while (decoder_has_next(reader->decoder, &consumers))
        unowned -= read_consumer(reader);
    if (reader->type >= RDB_TYPE_STREAM_5) unowned -= read_released(reader);
    (void)rdb_input_require(input, unowned == 0, "consumer group");
}

static uint32_t
read_limit(struct rdb_input *input, uint32_t most)
{
    return (uint32_t)min_u64(max_u64(rdb_input_length(input), 1), most);
}

/* The state of XADD IDMP. */
static void
read_producers(struct decoder *decoder)
{
    struct rdb_item item = {.kind = RDB_PRODUCERS}, one = {.kind = RDB_MESSAGE};
    struct rdb_input *input = decoder->input;
    uint64_t producers;

    item.producers.duration_s = read_limit(input, STREAM_DURATION_MAX_S);
    item.producers.max_messages = read_limit(input, STREAM_MESSAGES_MAX);
    producers = rdb_input_length(input);
    while (decoder_has_next(decoder, &producers)) {
        uint64_t messages;

        one.message.producer = rdb_input_string(input, &decoder->name_room);
        messages = rdb_input_length(input);
        while (decoder_has_next(decoder, &messages)) {
            one.message.name = rdb_input_string(input, &decoder->value_room);
            one.message.id = read_id(input);
            (void)decoder_emit(decoder, &one);
        }
    }
    item.producers.added = min_u64(rdb_input_length(input), INT64_MAX);
    item.producers.duplicates = min_u64(rdb_input_length(input), INT64_MAX);
    (void)decoder_emit(decoder, &item);
}

void
stream_reader_read(struct decoder *decoder, uint32_t type)
{
    struct stream_reader reader = {
        .decoder = decoder, .input = decoder->input, .type = type};
    uint64_t left = rdb_input_length(decoder->input);

    while (decoder_has_next(decoder, &left))
        read_node(&reader);
    read_metadata(&reader);
    left = rdb_input_length(decoder->input);
    while (decoder_has_next(decoder, &left))
        read_group(&reader);
    if (type >= RDB_TYPE_STREAM_4) read_producers(decoder);
    mem_free(reader.names.words);
    mem_free(reader.names.texts);
    mem_free(reader.fields.words);
    mem_free(reader.fields.texts);
    buf_deinit(&reader.pending);
}
