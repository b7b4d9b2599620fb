#include "storage/types/stream_group.h"

enum {
    HANDLE_BYTES = 4,
    PREFIX_BYTES = 1 + HANDLE_BYTES,
    ID_NAME_BYTES = PREFIX_BYTES + STREAM_ID_BYTES,
    LONG_NAME_BYTES = PREFIX_BYTES + STREAM_NAME_MAX,
    GROUP_BYTES = HANDLE_BYTES + STREAM_ID_BYTES + 8,
    CONSUMER_BYTES = HANDLE_BYTES + 8 + 8,
    PENDING_BYTES_MAX = HANDLE_BYTES + 3 * 10,
    IDLE_PREFIX_BYTES = STREAM_EXTRA_BYTES + HANDLE_BYTES,
    IDLE_NAME_BYTES = IDLE_PREFIX_BYTES + STREAM_ID_BYTES,
};

/* ---- names ---- */

static void
put_handle(char *out, uint32_t handle)
{
    bytes_put_little(out, __builtin_bswap32(handle), HANDLE_BYTES);
}

static uint32_t
read_handle(struct wire_reader *reader)
{
    return __builtin_bswap32(wire_u32(reader));
}

static struct stream_id
read_id(struct wire_reader *reader)
{
    struct bytes bytes = wire_take(reader, STREAM_ID_BYTES);

    return bytes.data != NULL ? stream_id_decode(bytes.data) : STREAM_ID_MIN;
}

static struct bytes
prefix(char out[PREFIX_BYTES], enum stream_kind kind, uint32_t handle)
{
    out[0] = (char)kind;
    put_handle(out + 1, handle);
    return bytes_of(out, PREFIX_BYTES);
}

static struct bytes
id_name(char out[ID_NAME_BYTES], enum stream_kind kind, uint32_t handle,
        struct stream_id id)
{
    (void)prefix(out, kind, handle);
    stream_id_encode(out + PREFIX_BYTES, id);
    return bytes_of(out, ID_NAME_BYTES);
}

static struct bytes
group_name(char out[LONG_NAME_BYTES], struct bytes name)
{
    ASSERT(name.size <= STREAM_NAME_MAX);
    out[0] = STREAM_GROUP;
    if (name.size > 0) memcpy(out + 1, name.data, name.size);
    return bytes_of(out, 1 + name.size);
}

static struct bytes
consumer_name(char out[LONG_NAME_BYTES], uint32_t group, struct bytes name)
{
    ASSERT(name.size <= STREAM_NAME_MAX);
    (void)prefix(out, STREAM_CONSUMER, group);
    if (name.size > 0) memcpy(out + PREFIX_BYTES, name.data, name.size);
    return bytes_of(out, PREFIX_BYTES + name.size);
}

static struct bytes
idle_prefix(char out[IDLE_PREFIX_BYTES], uint32_t group)
{
    (void)stream_extra_prefix(out, STREAM_EXTRA_IDLE);
    put_handle(out + STREAM_EXTRA_BYTES, group);
    return bytes_of(out, IDLE_PREFIX_BYTES);
}

/* A time and a turn are encoded like an ID. */
static struct bytes
idle_name(char out[IDLE_NAME_BYTES], uint32_t group, int64_t delivery_ms,
          uint64_t turn)
{
    (void)idle_prefix(out, group);
    stream_id_encode(out + IDLE_PREFIX_BYTES,
                     (struct stream_id){(uint64_t)delivery_ms, turn});
    return bytes_of(out, IDLE_NAME_BYTES);
}

/* ---- spans ---- */

/* Select the names from `first` on that have its kind and handle. */
static struct stream_span
span_from(const struct stream *stream, struct bytes first)
{
    uint64_t rank = stream_rank(stream, first);
    char end[PREFIX_BYTES];
    size_t size = min_u64(first.size, PREFIX_BYTES), at = size - 1;

    memcpy(end, first.data, size);
    for (; (uint8_t)end[at] == UINT8_MAX; at--) /* stops at the kind */
        end[at] = 0;
    end[at] = (char)((uint8_t)end[at] + 1);
    return (struct stream_span){rank, stream_rank(stream, bytes_of(end, size)) -
                                          rank};
}

static struct stream_span
span_of(const struct stream *stream, enum stream_kind kind, uint32_t handle)
{
    char name[PREFIX_BYTES];

    return span_from(stream, prefix(name, kind, handle));
}

static void
remove_span(struct stream *stream, enum stream_kind kind, uint32_t handle)
{
    char name[PREFIX_BYTES];

    stream_remove_prefix(stream, prefix(name, kind, handle));
}

/* ---- handles ---- */

static uint32_t
handle_new(struct stream *stream, struct bytes name)
{
    char key[PREFIX_BYTES];
    struct element used;

    do { /* the counter may have wrapped */
        stream->last_handle++;
    } while (stream->last_handle == 0 ||
             stream->last_handle == STREAM_EXTRA_HANDLE ||
             collection_find(stream->elements,
                             prefix(key, STREAM_HANDLE, stream->last_handle),
                             &used));
    stream_save(stream);
    stream_put(stream, prefix(key, STREAM_HANDLE, stream->last_handle), name);
    return stream->last_handle;
}

static void
handle_free(struct stream *stream, uint32_t handle)
{
    char key[PREFIX_BYTES];

    (void)collection_remove(stream->writable,
                            prefix(key, STREAM_HANDLE, handle));
}

/* ---- groups ---- */

static void
decode_group(struct bytes name, struct bytes value, struct stream_group *group)
{
    struct wire_reader reader = wire_reader(value);

    group->name = name;
    group->handle = read_handle(&reader);
    group->last_id = read_id(&reader);
    group->entries_read = (int64_t)wire_u64(&reader);
}

bool
stream_group_find(const struct stream *stream, struct bytes name,
                  struct stream_group *group)
{
    char key[LONG_NAME_BYTES];
    struct element element;

    if (!stream->exists || name.size > STREAM_NAME_MAX ||
        !collection_find(stream->elements, group_name(key, name), &element))
        return false;
    decode_group(name, element.value, group);
    return true;
}

void
stream_group_save(struct stream *stream, const struct stream_group *group)
{
    char key[LONG_NAME_BYTES], value[GROUP_BYTES];

    put_handle(value, group->handle);
    stream_id_encode(value + HANDLE_BYTES, group->last_id);
    bytes_put_little(value + HANDLE_BYTES + STREAM_ID_BYTES,
                     (uint64_t)group->entries_read, 8);
    stream_put(stream, group_name(key, group->name),
               bytes_of(value, sizeof(value)));
}

void
stream_group_create(struct stream *stream, struct stream_group *group)
{
    group->handle = handle_new(stream, group->name);
    stream_group_save(stream, group);
}

void
stream_group_destroy(struct stream *stream, const struct stream_group *group)
{
    /* These removals all come after the span, so they do not move it. */
    struct stream_span consumers = stream_consumers(stream, group->handle);
    struct stream_consumer consumer;
    char key[LONG_NAME_BYTES];

    while (stream_consumer_next(stream, &consumers, &consumer)) {
        remove_span(stream, STREAM_OWNED, consumer.handle);
        handle_free(stream, consumer.handle);
    }
    stream_remove_prefix(stream, idle_prefix(key, group->handle));
    remove_span(stream, STREAM_OWNED, group->handle);
    remove_span(stream, STREAM_PENDING, group->handle);
    remove_span(stream, STREAM_CONSUMER, group->handle);
    handle_free(stream, group->handle);
    (void)collection_remove(stream->writable, group_name(key, group->name));
}

struct stream_span
stream_groups(const struct stream *stream)
{
    const char kind = STREAM_GROUP;

    return span_from(stream, bytes_of(&kind, 1));
}

bool
stream_group_next(const struct stream *stream, struct stream_span *span,
                  struct stream_group *group)
{
    struct element element;
    struct wire_reader name;

    if (!stream_span_next(stream, span, &element)) return false;
    name = wire_reader(element.name);
    (void)wire_u8(&name);
    decode_group(wire_rest(&name), element.value, group);
    return true;
}

/* ---- a group's position; `first` is the ID of the first entry ---- */

/* Return true if XDEL may have left a gap at or after the group's position. */
static bool
has_gap_ahead(const struct stream *stream, struct stream_id first,
              const struct stream_group *group)
{
    return !stream_id_less(stream->max_deleted_id, first) &&
           !stream_id_less(stream->max_deleted_id, group->last_id);
}

/* Count the entries ever added up to `id`. That is known only at the ends. */
static int64_t
added_through(const struct stream *stream, struct stream_id first,
              struct stream_id id)
{
    if (stream_id_equal(id, stream->last_id))
        return (int64_t)stream->entries_added;
    if (!stream_id_equal(id, first) ||
        !stream_id_less(stream->max_deleted_id, first))
        return STREAM_COUNT_UNKNOWN;
    return (int64_t)(stream->entries_added - stream->length + 1);
}

void
stream_group_advance(const struct stream *stream, struct stream_group *group,
                     const struct stream_id *ids, uint32_t count)
{
    struct stream_id first = stream_edge_id(stream, false);
    uint32_t i;

    for (i = 0; i < count; i++) {
        bool is_next = group->entries_read != STREAM_COUNT_UNKNOWN &&
                       !stream_id_less(group->last_id, first) &&
                       !has_gap_ahead(stream, first, group);

        group->entries_read = is_next
                                  ? (int64_t)((uint64_t)group->entries_read + 1)
                                  : added_through(stream, first, ids[i]);
        group->last_id = ids[i];
    }
}

bool
stream_group_lag(const struct stream *stream, const struct stream_group *group,
                 int64_t *lag)
{
    struct stream_id first = stream_edge_id(stream, false);
    int64_t read = group->entries_read;

    /* The count of entries read says nothing about those that were trimmed. */
    if (stream->length == 0 ||
        (stream_id_less(group->last_id, first) &&
         stream_id_less(stream->max_deleted_id, first))) {
        *lag = (int64_t)stream->length;
        return true;
    }
    if (read == STREAM_COUNT_UNKNOWN || has_gap_ahead(stream, first, group))
        read = added_through(stream, first, group->last_id);
    *lag = (int64_t)(stream->entries_added -
                     min_u64((uint64_t)read, stream->entries_added));
    return read != STREAM_COUNT_UNKNOWN;
}

/* ---- consumers ---- */

static void
decode_consumer(struct bytes value, struct stream_consumer *consumer)
{
    struct wire_reader reader = wire_reader(value);

    consumer->handle = read_handle(&reader);
    consumer->seen_ms = (int64_t)wire_u64(&reader);
    consumer->active_ms = (int64_t)wire_u64(&reader);
}

bool
stream_consumer_find(const struct stream *stream, uint32_t group,
                     struct bytes name, struct stream_consumer *consumer)
{
    char key[LONG_NAME_BYTES];
    struct element element;

    *consumer = (struct stream_consumer){.name = name, .group = group};
    if (name.size > STREAM_NAME_MAX ||
        !collection_find(stream->elements, consumer_name(key, group, name),
                         &element))
        return false;
    decode_consumer(element.value, consumer);
    return true;
}

void
stream_consumer_save(struct stream *stream,
                     const struct stream_consumer *consumer)
{
    char key[LONG_NAME_BYTES], value[CONSUMER_BYTES];

    put_handle(value, consumer->handle);
    bytes_put_little(value + HANDLE_BYTES, (uint64_t)consumer->seen_ms, 8);
    bytes_put_little(value + HANDLE_BYTES + 8, (uint64_t)consumer->active_ms,
                     8);
    stream_put(stream, consumer_name(key, consumer->group, consumer->name),
               bytes_of(value, sizeof(value)));
}

bool
stream_consumer_open(struct stream *stream, uint32_t group, struct bytes name,
                     int64_t wall_ms, struct stream_consumer *consumer)
{
    if (stream_consumer_find(stream, group, name, consumer)) return false;
    consumer->handle = handle_new(stream, name);
    consumer->seen_ms = wall_ms;
    consumer->active_ms = -1;
    stream_consumer_save(stream, consumer);
    return true;
}

uint64_t
stream_consumer_delete(struct stream *stream,
                       const struct stream_consumer *consumer)
{
    char key[LONG_NAME_BYTES];
    struct stream_span owned = span_of(stream, STREAM_OWNED, consumer->handle);
    uint64_t count = owned.count;
    struct stream_pending pending;

    while (stream_pending_next(stream, consumer->group, &owned, &pending)) {
        stream_idle_remove(stream, &pending);
        if (collection_remove(
                stream->writable,
                id_name(key, STREAM_PENDING, consumer->group, pending.id)))
            owned.rank--; /* that element came before the span */
    }
    remove_span(stream, STREAM_OWNED, consumer->handle);
    handle_free(stream, consumer->handle);
    (void)collection_remove(
        stream->writable, consumer_name(key, consumer->group, consumer->name));
    return count;
}

struct bytes
stream_consumer_name(const struct stream *stream, uint32_t handle)
{
    char key[PREFIX_BYTES];
    struct element element;

    return collection_find(stream->elements, prefix(key, STREAM_HANDLE, handle),
                           &element)
               ? element.value
               : BYTES_LIT("");
}

struct stream_span
stream_consumers(const struct stream *stream, uint32_t group)
{
    return span_of(stream, STREAM_CONSUMER, group);
}

bool
stream_consumer_next(const struct stream *stream, struct stream_span *span,
                     struct stream_consumer *consumer)
{
    struct element element;
    struct wire_reader name;

    if (!stream_span_next(stream, span, &element)) return false;
    name = wire_reader(element.name);
    (void)wire_u8(&name);
    consumer->group = read_handle(&name);
    consumer->name = wire_rest(&name);
    consumer->is_nobody = false;
    decode_consumer(element.value, consumer);
    return true;
}

/* ---- pending entries ---- */

/* Return its turn in the idle index, or 0. */
static uint64_t
decode_pending(struct bytes value, struct stream_pending *pending)
{
    struct wire_reader reader = wire_reader(value);

    pending->consumer = read_handle(&reader);
    pending->delivery_ms = (int64_t)min_u64(wire_varint(&reader), INT64_MAX);
    pending->delivery_count = (int64_t)min_u64(wire_varint(&reader), INT64_MAX);
    return wire_is_done(&reader) ? 0 : wire_varint(&reader);
}

bool
stream_pending_find(const struct stream *stream, uint32_t group,
                    struct stream_id id, struct stream_pending *pending)
{
    char key[ID_NAME_BYTES];
    struct element element;

    *pending = (struct stream_pending){.id = id, .group = group};
    if (!collection_find(stream->elements,
                         id_name(key, STREAM_PENDING, group, id), &element))
        return false;
    (void)decode_pending(element.value, pending);
    return true;
}

/* Add the entry after those with the same time, and return its turn. */
static uint64_t
add_to_idle_index(struct stream *stream, const struct stream_pending *pending)
{
    char key[IDLE_NAME_BYTES], id[STREAM_ID_BYTES];
    uint64_t rank =
        stream_rank(stream, idle_name(key, pending->group, pending->delivery_ms,
                                      UINT64_MAX));
    struct element last;
    uint64_t turn = 1;

    if (collection_at(stream->elements, rank - 1, &last) &&
        last.name.size == sizeof(key) &&
        memcmp(last.name.data, key, sizeof(key) - sizeof(turn)) == 0)
        turn += stream_id_decode(last.name.data + IDLE_PREFIX_BYTES).seq;
    stream_id_encode(id, pending->id);
    stream_put(stream,
               idle_name(key, pending->group, pending->delivery_ms, turn),
               bytes_of(id, sizeof(id)));
    return turn;
}

void
stream_pending_save(struct stream *stream, const struct stream_pending *pending,
                    uint32_t previous)
{
    char key[ID_NAME_BYTES], bytes[PENDING_BYTES_MAX + 10];
    /* Large enough never to grow. */
    struct buf value = {bytes, HANDLE_BYTES, sizeof(bytes)};

    put_handle(bytes, pending->consumer);
    wire_put_varint(&value, (uint64_t)pending->delivery_ms);
    wire_put_varint(&value, (uint64_t)pending->delivery_count);
    if (stream_idle_exists(stream, pending->group)) {
        if (previous != 0) stream_idle_remove(stream, pending);
        wire_put_varint(&value, add_to_idle_index(stream, pending));
    }
    stream_put(stream,
               id_name(key, STREAM_PENDING, pending->group, pending->id),
               buf_bytes(&value));
    if (previous == pending->consumer) return;
    if (previous != 0) {
        (void)collection_remove(
            stream->writable,
            id_name(key, STREAM_OWNED, previous, pending->id));
    }
    stream_put(stream,
               id_name(key, STREAM_OWNED, pending->consumer, pending->id),
               BYTES_LIT(""));
}

void
stream_pending_remove(struct stream *stream,
                      const struct stream_pending *pending)
{
    char key[ID_NAME_BYTES];

    stream_idle_remove(stream, pending);
    (void)collection_remove(
        stream->writable,
        id_name(key, STREAM_PENDING, pending->group, pending->id));
    (void)collection_remove(
        stream->writable,
        id_name(key, STREAM_OWNED, pending->consumer, pending->id));
}

void
stream_pending_release(struct stream *stream, struct stream_pending *pending)
{
    uint32_t previous = pending->consumer;

    stream_idle_create(stream, pending->group);
    pending->consumer = pending->group;
    pending->delivery_ms = 0;
    stream_pending_save(stream, pending, previous);
}

struct stream_span
stream_pending_of_group(const struct stream *stream, uint32_t group,
                        struct stream_id from)
{
    char key[ID_NAME_BYTES];

    return span_from(stream, id_name(key, STREAM_PENDING, group, from));
}

struct stream_span
stream_pending_of_consumer(const struct stream *stream, uint32_t consumer,
                           struct stream_id from)
{
    char key[ID_NAME_BYTES];

    return span_from(stream, id_name(key, STREAM_OWNED, consumer, from));
}

bool
stream_pending_next(const struct stream *stream, uint32_t group,
                    struct stream_span *span, struct stream_pending *pending)
{
    struct element element;
    struct wire_reader name;
    uint8_t kind;

    if (!stream_span_next(stream, span, &element)) return false;
    name = wire_reader(element.name);
    kind = wire_u8(&name);
    (void)read_handle(&name);
    *pending = (struct stream_pending){.id = read_id(&name), .group = group};
    if (kind == STREAM_OWNED) {
        (void)stream_pending_find(stream, group, pending->id, pending);
    } else {
        (void)decode_pending(element.value, pending);
    }
    return true;
}

/* ---- the idle index ---- */

bool
stream_idle_exists(const struct stream *stream, uint32_t group)
{
    char key[IDLE_PREFIX_BYTES];
    struct element element;

    return stream->has_idle_index &&
           collection_find(stream->elements, idle_prefix(key, group), &element);
}

void
stream_idle_create(struct stream *stream, uint32_t group)
{
    struct stream_pending pending;
    char key[IDLE_PREFIX_BYTES];
    struct stream_span span;

    if (stream_idle_exists(stream, group)) return;
    stream->has_idle_index = true;
    stream_save(stream);
    stream_put(stream, idle_prefix(key, group), BYTES_LIT(""));
    span = stream_pending_of_group(stream, group, STREAM_ID_MIN);
    while (stream_pending_next(stream, group, &span, &pending))
        stream_pending_save(stream, &pending, pending.consumer);
}

struct stream_span
stream_idle_through(const struct stream *stream, uint32_t group,
                    int64_t delivery_ms)
{
    char key[IDLE_NAME_BYTES];
    uint64_t rank = stream_rank(stream, idle_name(key, group, 0, 0));

    ASSERT(delivery_ms >= 0);
    return (struct stream_span){
        rank,
        stream_rank(stream, idle_name(key, group, delivery_ms, UINT64_MAX)) -
            rank};
}

bool
stream_idle_next(const struct stream *stream, uint32_t group,
                 struct stream_span *span, struct stream_pending *pending)
{
    struct wire_reader value;
    struct element element;

    if (!stream_span_next(stream, span, &element)) return false;
    value = wire_reader(element.value);
    return stream_pending_find(stream, group, read_id(&value), pending);
}

void
stream_idle_remove(struct stream *stream, const struct stream_pending *pending)
{
    char key[IDLE_NAME_BYTES], id[STREAM_ID_BYTES];
    struct bytes name;
    struct stream_pending stored;
    struct element element;
    uint64_t turn;

    if (!stream->has_idle_index ||
        !collection_find(
            stream->elements,
            id_name(key, STREAM_PENDING, pending->group, pending->id),
            &element))
        return;
    turn = decode_pending(element.value, &stored);
    name = idle_name(key, pending->group, stored.delivery_ms, turn);
    /* If it is out of the index already, another may have got its turn. */
    stream_id_encode(id, pending->id);
    if (collection_find(stream->elements, name, &element) &&
        bytes_equal(element.value, bytes_of(id, sizeof(id))))
        (void)collection_remove(stream->writable, name);
}
