/*
 * Counts precede what they count, so each level of a group is collected in its
 * own buffer and moved to the level above when it ends.
 */
#include "storage/rdb/stream_writer.h"

#include "storage/rdb/format.h"

#include <stdlib.h>

enum { NODE_ENTRIES = 100, NODE_BYTES = 4096 }; /* Redis's defaults */

static void
put_id(struct rdb_output *out, struct stream_id id)
{
    rdb_output_length(out, id.ms);
    rdb_output_length(out, id.seq);
}

static void
put_raw_id(struct rdb_output *out, struct stream_id id)
{
    char bytes[STREAM_ID_BYTES];

    stream_id_encode(bytes, id);
    rdb_output_raw(out, bytes_of(bytes, sizeof(bytes)));
}

/* ---- entries ---- */

static struct bytes
next_name(struct wire_reader *names)
{
    return wire_take(names, wire_u32(names));
}

static void
open_node(struct stream_writer *writer, const struct rdb_entry *entry)
{
    uint32_t i;

    writer->base = entry->id;
    writer->name_count = entry->fields.count / 2;
    writer->names.buf.used = 0;
    for (i = 0; i < entry->fields.count; i += 2) {
        rdb_output_little(&writer->names, entry->fields.words[i].size, 4);
        rdb_output_raw(&writer->names, entry->fields.words[i]);
    }
}

static void
close_node(struct stream_writer *writer, struct rdb_output *out)
{
    struct wire_reader names = wire_reader(buf_bytes(&writer->names.buf));
    uint32_t i;

    if (writer->entry_count == 0) return;
    listpack_add_int(&writer->head, writer->entry_count);
    listpack_add_int(&writer->head, 0); /* deleted entries */
    listpack_add_int(&writer->head, writer->name_count);
    for (i = 0; i < writer->name_count; i++)
        listpack_add(&writer->head, next_name(&names));
    listpack_add_int(&writer->head, 0);
    rdb_output_length(out, STREAM_ID_BYTES);
    put_raw_id(out, writer->base);
    listpack_write(out, &writer->head, &writer->entries);
    if (writer->names.has_failed) out->has_failed = true;
    writer->entry_count = 0;
    writer->node_count++;
}

static bool
has_same_names(const struct stream_writer *writer, struct stream_words fields)
{
    struct wire_reader names = wire_reader(buf_bytes(&writer->names.buf));
    uint32_t i;

    if (fields.count / 2 != writer->name_count) return false;
    for (i = 0; i < fields.count; i += 2) {
        if (!bytes_equal(fields.words[i], next_name(&names))) return false;
    }
    return true;
}

static void
add_entry(struct stream_writer *writer, const struct rdb_entry *entry,
          struct rdb_output *out)
{
    struct listpack *entries = &writer->entries;
    uint64_t start = entries->count;
    bool is_same;
    uint32_t i;

    if (writer->entry_count++ == 0) open_node(writer, entry);
    if (writer->length++ == 0) writer->first_id = entry->id;
    writer->metadata.last_id = entry->id;
    is_same = has_same_names(writer, entry->fields);
    listpack_add_int(entries, is_same ? RDB_ENTRY_SAME_FIELDS : 0);
    listpack_add_int(entries, (int64_t)(entry->id.ms - writer->base.ms));
    listpack_add_int(entries, (int64_t)(entry->id.seq - writer->base.seq));
    if (!is_same) listpack_add_int(entries, entry->fields.count / 2);
    for (i = 0; i < entry->fields.count; i++) {
        if (!is_same || i % 2 == 1)
            listpack_add(entries, entry->fields.words[i]);
    }
    listpack_add_int(entries, (int64_t)(entries->count - start));
    if (writer->entry_count == NODE_ENTRIES ||
        entries->words.buf.used >= NODE_BYTES)
        close_node(writer, out);
}

static void
set_metadata(struct stream_writer *writer, struct rdb_stream metadata)
{
    if (stream_id_less(metadata.last_id, writer->metadata.last_id))
        metadata.last_id = writer->metadata.last_id;
    writer->metadata = metadata;
}

/* ---- consumer groups ---- */

static void
close_consumer(struct stream_writer *writer)
{
    if (writer->consumer_count == 0 || writer->is_ownerless) return;
    rdb_output_length(&writer->consumers, writer->owned_count);
    rdb_output_move(&writer->consumers, &writer->owned);
    writer->owned_count = 0;
}

static void
open_consumer(struct stream_writer *writer,
              const struct stream_consumer *consumer)
{
    writer->consumer_count++;
    rdb_output_string(&writer->consumers, consumer->name);
    rdb_output_little(&writer->consumers, (uint64_t)consumer->seen_ms, 8);
    if (writer->has_active_times)
        rdb_output_little(&writer->consumers, (uint64_t)consumer->active_ms, 8);
}

static int
compare_pending(const void *left, const void *right)
{
    const struct stream_pending *a = left, *b = right;

    return stream_id_less(b->id, a->id) - stream_id_less(a->id, b->id);
}

static void
close_group(struct stream_writer *writer)
{
    struct stream_pending *pending = (void *)writer->pending.buf.data;
    size_t count = writer->pending.buf.used / sizeof(*pending), i;
    struct rdb_output *out = &writer->groups;

    if (writer->group_count == 0) return;
    if (count > 0) qsort(pending, count, sizeof(*pending), compare_pending);
    rdb_output_length(out, count);
    for (i = 0; i < count; i++) {
        put_raw_id(out, pending[i].id);
        rdb_output_little(out, (uint64_t)pending[i].delivery_ms, 8);
        rdb_output_length(out, (uint64_t)pending[i].delivery_count);
    }
    if (writer->pending.has_failed) out->has_failed = true;
    writer->pending.buf.used = 0;
    close_consumer(writer);
    if (writer->has_nameless) open_consumer(writer, &writer->nameless);
    rdb_output_length(out, writer->consumer_count);
    rdb_output_move(out, &writer->consumers);
    if (writer->has_nameless || writer->has_extras) {
        rdb_output_length(out, writer->ownerless_count);
        rdb_output_move(out, &writer->ownerless);
    }
    writer->consumer_count = writer->ownerless_count = 0;
    writer->is_ownerless = writer->has_nameless = false;
}

static void
add_group(struct stream_writer *writer, const struct stream_group *group)
{
    close_group(writer);
    writer->group_count++;
    rdb_output_string(&writer->groups, group->name);
    put_id(&writer->groups, group->last_id);
    rdb_output_length(&writer->groups, (uint64_t)group->entries_read);
}

static void
add_consumer(struct stream_writer *writer,
             const struct stream_consumer *consumer)
{
    close_consumer(writer);
    writer->is_ownerless =
        writer->has_extras ? consumer->is_nobody : consumer->name.size == 0;
    if (!writer->is_ownerless) {
        open_consumer(writer, consumer);
    } else if (!writer->has_extras && !writer->has_nameless) {
        writer->has_nameless = true;
        writer->nameless = *consumer;
        writer->nameless.name = BYTES_LIT("");
    }
}

static void
add_pending(struct stream_writer *writer, const struct stream_pending *pending)
{
    if (writer->is_ownerless) {
        writer->ownerless_count++;
        put_raw_id(&writer->ownerless, pending->id);
    } else {
        writer->owned_count++;
        put_raw_id(&writer->owned, pending->id);
    }
    rdb_output_raw(&writer->pending, bytes_of(pending, sizeof(*pending)));
}

/* ---- producers ---- */

static void
close_producer(struct stream_writer *writer)
{
    if (writer->message_count == 0) return;
    writer->producer_count++;
    rdb_output_string(&writer->producers, buf_bytes(&writer->producer.buf));
    rdb_output_length(&writer->producers, writer->message_count);
    rdb_output_move(&writer->producers, &writer->messages);
    if (writer->producer.has_failed) writer->producers.has_failed = true;
    writer->message_count = writer->producer.buf.used = 0;
}

static void
add_message(struct stream_writer *writer, const struct stream_message *message)
{
    if (!bytes_equal(message->producer, buf_bytes(&writer->producer.buf)))
        close_producer(writer);
    if (writer->message_count++ == 0)
        rdb_output_raw(&writer->producer, message->producer);
    rdb_output_string(&writer->messages, message->name);
    put_id(&writer->messages, message->id);
}

static void
put_producers(struct stream_writer *writer, struct rdb_output *out)
{
    struct stream_producers limits = writer->limits.duration_s != 0
                                         ? writer->limits
                                         : STREAM_PRODUCERS_DEFAULT;

    close_producer(writer);
    rdb_output_length(out, limits.duration_s);
    rdb_output_length(out, limits.max_messages);
    rdb_output_length(out, writer->producer_count);
    rdb_output_move(out, &writer->producers);
    rdb_output_length(out, limits.added);
    rdb_output_length(out, limits.duplicates);
}

/* ---- the stream ---- */

void
stream_writer_add(struct stream_writer *writer, const struct rdb_item *item,
                  struct rdb_output *out)
{
    if (item->kind == RDB_ENTRY) {
        add_entry(writer, &item->entry, out);
    } else if (item->kind == RDB_STREAM) {
        set_metadata(writer, item->stream);
    } else if (item->kind == RDB_GROUP) {
        add_group(writer, &item->group);
    } else if (item->kind == RDB_CONSUMER) {
        add_consumer(writer, &item->consumer);
    } else if (item->kind == RDB_PENDING) {
        add_pending(writer, &item->pending);
    } else if (item->kind == RDB_MESSAGE && writer->has_extras) {
        add_message(writer, &item->message);
    } else if (item->kind == RDB_PRODUCERS) {
        writer->limits = item->producers;
    }
}

void
stream_writer_finish(struct stream_writer *writer, struct rdb_output *out)
{
    close_node(writer, out);
    close_group(writer);
    rdb_output_length(out, writer->length);
    put_id(out, writer->metadata.last_id);
    put_id(out, writer->first_id);
    put_id(out, writer->metadata.max_deleted_id);
    rdb_output_length(out,
                      max_u64(writer->metadata.entries_added, writer->length));
    rdb_output_length(out, writer->group_count);
    rdb_output_move(out, &writer->groups);
    if (writer->has_extras) put_producers(writer, out);
}

void
stream_writer_deinit(struct stream_writer *writer)
{
    buf_deinit(&writer->head.words.buf);
    buf_deinit(&writer->entries.words.buf);
    buf_deinit(&writer->names.buf);
    buf_deinit(&writer->groups.buf);
    buf_deinit(&writer->consumers.buf);
    buf_deinit(&writer->owned.buf);
    buf_deinit(&writer->pending.buf);
    buf_deinit(&writer->ownerless.buf);
    buf_deinit(&writer->producers.buf);
    buf_deinit(&writer->producer.buf);
    buf_deinit(&writer->messages.buf);
    *writer = (struct stream_writer){0};
}
