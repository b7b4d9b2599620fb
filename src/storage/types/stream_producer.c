#include "storage/types/stream_producer.h"

#include "base/hash.h"

enum {
    PRODUCERS_BYTES = 4 + 4 + 8 + 8,
    /* Each addition tests this many messages for expiry. On average, at most
     * one in so many is then an expired one. */
    SWEEP_PROBES = 3,
};

struct record_name {
    size_t size;
    char data[STREAM_EXTRA_BYTES + 2 + STREAM_ID_BYTES + 2 * STREAM_NAME_MAX];
};

/* ---- names ---- */

static struct bytes
name_add(struct record_name *name, struct bytes part)
{
    ASSERT(part.size <= sizeof(name->data) - name->size);
    if (part.size > 0) memcpy(name->data + name->size, part.data, part.size);
    name->size += part.size;
    return bytes_of(name->data, name->size);
}

static struct bytes
name_add_id(struct record_name *name, struct stream_id id)
{
    char bytes[STREAM_ID_BYTES];

    stream_id_encode(bytes, id);
    return name_add(name, bytes_of(bytes, sizeof(bytes)));
}

static struct bytes
producer_prefix(struct record_name *name, enum stream_extra kind,
                struct bytes producer)
{
    char size[2];

    name->size = stream_extra_prefix(name->data, kind).size;
    bytes_put_little(size, producer.size, sizeof(size));
    (void)name_add(name, bytes_of(size, sizeof(size)));
    return name_add(name, producer);
}

static struct bytes
lookup_name(struct record_name *name, const struct stream_message *message)
{
    (void)producer_prefix(name, STREAM_EXTRA_MESSAGE, message->producer);
    return name_add(name, message->name);
}

static struct bytes
history_name(struct record_name *name, const struct stream_message *message)
{
    (void)producer_prefix(name, STREAM_EXTRA_HISTORY, message->producer);
    (void)name_add_id(name, message->id);
    return name_add(name, message->name);
}

/* ---- limits and statistics ---- */

bool
stream_producers_find(const struct stream *stream,
                      struct stream_producers *producers)
{
    char name[STREAM_EXTRA_BYTES];
    struct wire_reader reader;
    struct element element;

    if (!collection_find(stream->elements,
                         stream_extra_prefix(name, STREAM_EXTRA_PRODUCERS),
                         &element))
        return false;
    reader = wire_reader(element.value);
    producers->duration_s = wire_u32(&reader);
    producers->max_messages = wire_u32(&reader);
    producers->added = wire_u64(&reader);
    producers->duplicates = wire_u64(&reader);
    return true;
}

void
stream_producers_save(struct stream *stream,
                      const struct stream_producers *producers)
{
    char name[STREAM_EXTRA_BYTES], value[PRODUCERS_BYTES];

    bytes_put_little(value, producers->duration_s, 4);
    bytes_put_little(value + 4, producers->max_messages, 4);
    bytes_put_little(value + 8, producers->added, 8);
    bytes_put_little(value + 16, producers->duplicates, 8);
    stream_put(stream, stream_extra_prefix(name, STREAM_EXTRA_PRODUCERS),
               bytes_of(value, sizeof(value)));
}

/* ---- messages ---- */

/* Return the least ID of a message that has not expired. */
static struct stream_id
oldest_kept(const struct stream_producers *producers, int64_t wall_ms)
{
    int64_t ms = wall_ms - (int64_t)producers->duration_s * 1000 + 1;

    return (struct stream_id){ms > 0 ? (uint64_t)ms : 0, 0};
}

static bool
find_any(const struct stream *stream, struct stream_message *message)
{
    struct record_name name;
    struct element element;

    if (!collection_find(stream->elements, lookup_name(&name, message),
                         &element) ||
        element.value.size != STREAM_ID_BYTES)
        return false;
    message->id = stream_id_decode(element.value.data);
    return true;
}

bool
stream_message_find(const struct stream *stream,
                    const struct stream_producers *producers, int64_t wall_ms,
                    struct stream_message *message)
{
    return find_any(stream, message) &&
           !stream_id_less(message->id, oldest_kept(producers, wall_ms));
}

void
stream_message_add(struct stream *stream, const struct stream_message *message)
{
    struct stream_message old = *message;
    char id[STREAM_ID_BYTES];
    struct record_name name;

    if (find_any(stream, &old))
        (void)collection_remove(stream->writable, history_name(&name, &old));
    stream_id_encode(id, message->id);
    stream_put(stream, lookup_name(&name, message), bytes_of(id, sizeof(id)));
    stream_put(stream, history_name(&name, message), BYTES_LIT(""));
}

struct stream_span
stream_messages(const struct stream *stream)
{
    char name[STREAM_EXTRA_BYTES];

    return stream_prefix_span(stream,
                              stream_extra_prefix(name, STREAM_EXTRA_HISTORY));
}

bool
stream_message_next(const struct stream *stream, struct stream_span *span,
                    struct stream_message *message)
{
    struct wire_reader reader;
    struct element element;
    struct bytes id;

    if (!stream_span_next(stream, span, &element)) return false;
    reader = wire_reader(element.name);
    (void)wire_take(&reader, STREAM_EXTRA_BYTES);
    message->producer = wire_take(&reader, wire_u16(&reader));
    id = wire_take(&reader, STREAM_ID_BYTES);
    message->name = wire_rest(&reader);
    if (id.data == NULL || reader.is_bad ||
        max_u64(message->producer.size, message->name.size) > STREAM_NAME_MAX)
        return false;
    message->id = stream_id_decode(id.data);
    return true;
}

/* Remove the message at that rank if its ID is less than `below`. */
static bool
remove_older(struct stream *stream, uint64_t rank, struct stream_id below)
{
    struct stream_span span = {rank, 1};
    struct stream_message message;
    struct record_name name;
    struct bytes lookup;

    if (!stream_message_next(stream, &span, &message) ||
        !stream_id_less(message.id, below))
        return false;
    lookup = lookup_name(&name, &message);
    collection_remove_range(stream->writable, rank, 1);
    (void)collection_remove(stream->writable, lookup);
    return !collection_has_failed(stream->elements);
}

void
stream_messages_prune(struct stream *stream,
                      const struct stream_producers *producers,
                      struct bytes producer, int64_t wall_ms)
{
    struct stream_id oldest = oldest_kept(producers, wall_ms);
    struct record_name name;
    struct bytes prefix =
        producer_prefix(&name, STREAM_EXTRA_HISTORY, producer);
    struct stream_span span;
    uint32_t i;

    do {
        span = stream_prefix_span(stream, prefix);
    } while (span.count > 0 &&
             remove_older(stream, span.rank,
                          span.count > producers->max_messages ? STREAM_ID_MAX
                                                               : oldest));
    span = stream_messages(stream);
    for (i = 0; i < SWEEP_PROBES && span.count > 0; i++) {
        if (remove_older(stream,
                         span.rank + hash_mix(producers->added, i) % span.count,
                         oldest))
            span = stream_messages(stream);
    }
}

void
stream_messages_clear(struct stream *stream)
{
    char name[STREAM_EXTRA_BYTES];

    stream_remove_prefix(stream,
                         stream_extra_prefix(name, STREAM_EXTRA_HISTORY));
    stream_remove_prefix(stream,
                         stream_extra_prefix(name, STREAM_EXTRA_MESSAGE));
}

uint64_t
stream_messages_count(const struct stream *stream,
                      const struct stream_producers *producers, int64_t wall_ms,
                      uint64_t *producer_count)
{
    struct stream_span all = stream_messages(stream);
    struct stream_message first;
    struct record_name name;
    uint64_t total = 0;

    *producer_count = 0;
    while (stream_message_next(stream, &all, &first)) {
        struct stream_span own = stream_prefix_span(
            stream,
            producer_prefix(&name, STREAM_EXTRA_HISTORY, first.producer));
        uint64_t end = own.rank + own.count;
        uint64_t kept =
            end - stream_rank(stream, name_add_id(&name, oldest_kept(producers,
                                                                     wall_ms)));

        total += kept;
        *producer_count += kept > 0;
        all.count -= end - all.rank;
        all.rank = end;
    }
    return total;
}
