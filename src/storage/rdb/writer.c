/*
 * Only the plain encodings are written. Every Redis loads them, and converts
 * small values to its compact ones.
 */
#include "storage/rdb/writer.h"

#include "storage/rdb/format.h"
#include "storage/rdb/module.h"

enum { EXPIRY_BASE_MS = 1 }; /* so that a field's distance is its time */

void
rdb_writer_set_target(struct rdb_writer *writer, bool is_valkey,
                      int64_t version)
{
    enum { REDIS_UNPADDED = 808, VALKEY_UNPADDED = 901 };

    writer->dialect = is_valkey ? RDB_FOR_VALKEY : RDB_FOR_REDIS;
    writer->is_padded = version != 0 && version < (is_valkey ? VALKEY_UNPADDED
                                                             : REDIS_UNPADDED);
    writer->omits_stream_extras = writer->is_padded;
    writer->body.compresses = true;
}

void
rdb_writer_deinit(struct rdb_writer *writer)
{
    buf_deinit(&writer->body.buf);
    stream_writer_deinit(&writer->stream);
}

static void
begin(struct rdb_writer *writer, const struct rdb_key *key)
{
    static const uint8_t types[] = {
        [TYPE_STRING] = RDB_TYPE_STRING, [TYPE_HASH] = RDB_TYPE_HASH,
        [TYPE_SET] = RDB_TYPE_SET,       [TYPE_ZSET] = RDB_TYPE_ZSET,
        [TYPE_LIST] = RDB_TYPE_LIST,     [TYPE_STREAM] = RDB_TYPE_STREAM_2,
        [TYPE_BYTES] = RDB_TYPE_STRING,  [TYPE_JSON] = RDB_TYPE_MODULE,
        [TYPE_BLOOM] = RDB_TYPE_MODULE,
    };

    writer->type = types[key->type];
    writer->value_type = key->type;
    writer->version = RDB_VERSION_REDIS_7_0;
    writer->count = writer->body.buf.used = 0;
    writer->body.has_failed = false;
    writer->has_boundary_word = false;
    if (key->type == TYPE_STREAM) {
        stream_writer_deinit(&writer->stream);
        writer->stream.head.is_padded = writer->is_padded;
        writer->stream.entries.is_padded = writer->is_padded;
    }
    if (key->has_stream_extras && !writer->omits_stream_extras &&
        writer->dialect != RDB_FOR_VALKEY) {
        writer->type = RDB_TYPE_STREAM_5;
        writer->version = RDB_VERSION_REDIS_8_8;
        writer->stream.has_active_times = writer->stream.has_extras = true;
    } else if (key->type == TYPE_STREAM && writer->dialect == RDB_FOR_KULA) {
        writer->type = RDB_TYPE_STREAM_3;
        writer->version = RDB_VERSION_REDIS_7_4;
        writer->stream.has_active_times = true;
    } else if (key->has_field_expiry && writer->dialect == RDB_FOR_VALKEY) {
        writer->type = RDB_TYPE_VALKEY_HASH_EXPIRY;
        writer->version = RDB_VERSION_VALKEY_9;
    } else if (key->has_field_expiry) {
        writer->type = RDB_TYPE_HASH_EXPIRY;
        writer->version = RDB_VERSION_REDIS_7_4;
    }
}

static void
add_element(struct rdb_writer *writer, const struct element *element)
{
    struct rdb_output *out = &writer->body;
    uint64_t expire_ms = (uint64_t)element->expire_ms, score;

    writer->count++;
    if (writer->type == RDB_TYPE_HASH_EXPIRY) rdb_output_length(out, expire_ms);
    if (writer->type != RDB_TYPE_LIST) rdb_output_string(out, element->name);
    if (writer->type == RDB_TYPE_ZSET) {
        memcpy(&score, &element->score, sizeof(score));
        rdb_output_little(out, score, 8);
    } else if (writer->type != RDB_TYPE_SET) {
        rdb_output_string(out, element->value);
    }
    if (writer->type == RDB_TYPE_VALKEY_HASH_EXPIRY)
        rdb_output_little(out, expire_ms != 0 ? expire_ms : UINT64_MAX, 8);
}

/* The version makes older servers refuse a word that would crash them. */
static void
end_stream(struct rdb_writer *writer)
{
    struct stream_writer *stream = &writer->stream;

    stream_writer_finish(stream, &writer->body);
    writer->count = stream->node_count;
    writer->has_boundary_word =
        stream->head.has_boundary_word || stream->entries.has_boundary_word;
    if (writer->has_boundary_word && !writer->is_padded)
        writer->version = writer->dialect == RDB_FOR_VALKEY
                              ? RDB_VERSION_VALKEY_9
                              : RDB_VERSION_REDIS_8_8;
}

bool
rdb_writer_add(void *context, const struct rdb_item *item)
{
    struct rdb_writer *writer = context;

    if (item->kind == RDB_KEY) {
        begin(writer, &item->key);
    } else if (item->kind == RDB_STRING) {
        rdb_output_string(&writer->body, item->text);
    } else if (item->kind == RDB_MODULE) {
        module_write(&writer->body, writer->value_type, item->text);
    } else if (item->kind == RDB_ELEMENT) {
        add_element(writer, &item->element);
    } else if (item->kind != RDB_KEY_END) {
        stream_writer_add(&writer->stream, item, &writer->body);
    } else if (writer->type == RDB_TYPE_STREAM_2 ||
               writer->type == RDB_TYPE_STREAM_3 ||
               writer->type == RDB_TYPE_STREAM_5) {
        end_stream(writer);
    }
    return !writer->body.has_failed;
}

void
rdb_writer_head(const struct rdb_writer *writer, bool is_wide,
                struct rdb_output *out)
{
    if (writer->type == RDB_TYPE_STRING || writer->type == RDB_TYPE_MODULE)
        return;
    if (writer->type == RDB_TYPE_HASH_EXPIRY)
        rdb_output_little(out, EXPIRY_BASE_MS, 8);
    if (is_wide) {
        rdb_output_wide_length(out, writer->count);
    } else {
        rdb_output_length(out, writer->count);
    }
}

struct bytes
rdb_writer_payload(struct rdb_writer *writer)
{
    char bytes[1 + 8 + RDB_WIDE_LENGTH_BYTES] = {(char)writer->type};
    /* Large enough never to grow. */
    struct rdb_output head = {.buf = {bytes, 1, sizeof(bytes)}};
    struct rdb_output *body = &writer->body;
    size_t size = body->buf.used;

    rdb_writer_head(writer, false, &head);
    rdb_output_raw(body, buf_bytes(&head.buf));
    if (body->has_failed) return BYTES_LIT("");
    memmove(body->buf.data + head.buf.used, body->buf.data, size);
    memcpy(body->buf.data, bytes, head.buf.used);
    rdb_output_footer(body, writer->version);
    return body->has_failed ? BYTES_LIT("") : buf_bytes(&body->buf);
}
