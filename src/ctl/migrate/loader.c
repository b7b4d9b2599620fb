#include "ctl/migrate/loader.h"

#include "ctl/migrate/index_copy.h"
#include "ctl/migrate/meter.h"
#include "ctl/wait.h"
#include "storage/object/limits.h"
#include "storage/rdb/reader.h"
#include "storage/types/bloom.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define REQUEST_LIMITS "client-query-buffer-limit or proto-max-bulk-len"

enum {
    PIECE_BYTES = 64 * 1024,
    STRING_PIECE_BYTES = 4 * 1024 * 1024,
    /* Tags of commands. The others are tagged with their key's type. */
    TAG_LIBRARY = 100,
    TAG_DELETE,
};

struct decimal {
    char digits[NUMBER_INT_ROOM];
};

static struct bytes
decimal(struct decimal *room, int64_t value)
{
    return bytes_of(room->digits, number_format_int(room->digits, value));
}

void
loader_deinit(struct loader *loader)
{
    rdb_writer_deinit(&loader->writer);
    buf_deinit(&loader->group_name);
    buf_deinit(&loader->consumer_name);
}

static bool
is_for_kula(const struct loader *loader)
{
    return loader->target == NULL || loader->target->is_kula;
}

/* ---- replies ---- */

static void
skip(struct loader *loader, const struct rdb_key *key, const char *reason)
{
    (void)key_report_add(loader->skipped, "skipped",
                         (struct key_name){key->db, key->name}, reason);
}

static bool
concerns_one_key(const redisReply *reply)
{
    return value_is_error(reply, "ERR the filter ") ||
           value_is_error(reply, "ERR not found") ||
           value_is_error(reply, "ERR Bad data") ||
           value_is_error(reply, "ERR DUMP payload version") ||
           value_is_error(reply, "ERR the key ") ||
           value_is_error(reply, "ERR string exceeds") ||
           value_is_error(reply, "WRONGTYPE ");
}

static const char *
explain(const struct loader *loader, enum value_type type,
        const redisReply *reply)
{
    if (is_for_kula(loader)) return reply->str;
    if (rdb_is_module_type(type))
        return "the target has no module that reads it";
    if (type == TYPE_HASH && value_is_error(reply, "ERR DUMP"))
        return "hash field expiry needs Redis 7.4 or Valkey 9";
    return reply->str;
}

static bool
check_reply(void *context, const struct pipeline_step *step, redisReply **reply)
{
    struct loader *loader = context;
    struct key_name key = {step->db, pipeline_key(loader->ring, step)};

    if ((*reply)->type != REDIS_REPLY_ERROR) return true;
    if (step->tag == TAG_LIBRARY) {
        meter_note("skipped a function library: %s", (*reply)->str);
        loader->tally.libraries--;
        loader->other_problems++;
        return true;
    }
    if (step->tag == TAG_DELETE || !concerns_one_key(*reply))
        return pipeline_expect(loader->ring, *reply, REDIS_REPLY_STATUS);
    if (key_report_add(loader->skipped, "skipped", key,
                       explain(loader, step->tag, *reply)) &&
        loader->tally.keys[step->tag] > 0)
        loader->tally.keys[step->tag]--;
    return true;
}

bool
loader_flush(struct loader *loader)
{
    return loader->ring == NULL ||
           pipeline_run(loader->ring, RETRY_REST, check_reply, loader);
}

/* ---- commands ---- */

/* Skip the current key, and remove the pieces that have been sent. */
static void
give_up(struct loader *loader, const char *reason)
{
    skip(loader, &loader->key, reason);
    loader->tally.keys[loader->key.type]--;
    loader->is_ignored = loader->is_refused = true;
    if (loader->piece_count > 0)
        loader_delete(loader,
                      (struct key_name){loader->key.db, loader->key.name});
}

/* Return false after giving up the key. */
static bool
check_request(struct loader *loader, uint64_t size)
{
    if (size > loader->ring->request_bytes_max)
        give_up(loader, is_for_kula(loader)
                            ? "its name or an element exceeds " REQUEST_LIMITS
                            : "it exceeds the target's " REQUEST_LIMITS);
    return !loader->is_ignored;
}

/* Queue a command for the current key, unless that has been given up. */
static bool
send_command(struct loader *loader, const struct bytes *words, uint32_t count)
{
    uint64_t size = 0;
    uint32_t i;

    if (loader->ring == NULL || loader->is_ignored) return true;
    for (i = 0; i < count; i++)
        size += words[i].size;
    if (!check_request(loader, size)) return true;
    pipeline_add(loader->ring, (uint32_t)loader->key.db, loader->key.type,
                 words, count);
    loader->piece_count++;
    return !pipeline_is_full(loader->ring) || loader_flush(loader);
}

void
loader_delete(struct loader *loader, struct key_name key)
{
    if (key.db < loader->ring->db_count)
        pipeline_add(loader->ring, (uint32_t)key.db, TAG_DELETE,
                     PIPELINE_WORDS(BYTES_LIT("DEL"), key.name));
}

static size_t
chunk_bytes(const struct loader *loader)
{
    return loader->ring != NULL ? min_u64(STRING_PIECE_BYTES,
                                          loader->ring->request_bytes_max / 2)
                                : SIZE_MAX;
}

static bool
send_string(struct loader *loader, struct bytes text)
{
    size_t most = chunk_bytes(loader);
    struct bytes name = loader->key.name;
    struct decimal number;
    bool is_ok;
    size_t at;

    if (!is_for_kula(loader) && loader->ring != NULL &&
        text.size > loader->ring->string_bytes_max) {
        give_up(loader, "it exceeds the target's proto-max-bulk-len");
        return true;
    }
    if (text.size <= most && loader->key.expire_ms != 0) {
        return send_command(
            loader,
            PIPELINE_WORDS(BYTES_LIT("SET"), name, text, BYTES_LIT("PXAT"),
                           decimal(&number, loader->key.expire_ms)));
    }
    is_ok = send_command(
        loader, PIPELINE_WORDS(BYTES_LIT("SET"), name,
                               bytes_of(text.data, min_u64(text.size, most))));
    for (at = most; at < text.size && is_ok; at += most) {
        is_ok = send_command(
            loader,
            PIPELINE_WORDS(
                BYTES_LIT("SETRANGE"), name, decimal(&number, (int64_t)at),
                bytes_of(text.data + at, min_u64(text.size - at, most))));
    }
    return is_ok;
}

static redisReply *
try_header(struct loader *loader, struct bytes name, struct bytes header)
{
    return pipeline_try(loader->ring, (uint32_t)loader->key.db,
                        PIPELINE_WORDS(BYTES_LIT("BF.LOADCHUNK"), name,
                                       BYTES_LIT("1"), header));
}

/* Give up the key, which stays as it is, unless the ring accepts a filter with
 * this header. A key of another type hides the answer, so a temporary key
 * stands in for it. */
static bool
check_header(struct loader *loader, struct bytes header)
{
    redisReply *reply = loader_flush(loader)
                            ? try_header(loader, loader->key.name, header)
                            : NULL;
    char probe[64];

    if (value_is_error(reply, "WRONGTYPE ")) {
        freeReplyObject(reply);
        (void)snprintf(probe, sizeof(probe), "kula-ctl:probe:%d:%" PRId64,
                       (int)getpid(), wait_wall_ms());
        reply = try_header(loader, bytes_str(probe), header);
        loader_delete(loader,
                      (struct key_name){loader->key.db, bytes_str(probe)});
    }
    if (reply == NULL) return false;
    if (concerns_one_key(reply)) {
        give_up(loader, reply->str);
    } else {
        (void)pipeline_expect(loader->ring, reply, REDIS_REPLY_STATUS);
    }
    freeReplyObject(reply);
    return loader->ring->failure->code == CTL_OK;
}

/* A chunk's iterator is 1 plus the offset of its end, not counting the header.
 */
static bool
send_filter(struct loader *loader, struct bytes dump)
{
    size_t header =
        BLOOM_HEADER_BYTES +
        (size_t)bloom_header_of(dump).layer_count * BLOOM_LAYER_BYTES;
    size_t at = 0, end = header;
    struct decimal number;

    loader->has_elements = loader->is_sent = true;
    if (check_request(loader, sizeof("BF.LOADCHUNK") + loader->key.name.size +
                                  sizeof(number) + chunk_bytes(loader)) &&
        !check_header(loader, bytes_of(dump.data, header)))
        return false;
    if (loader->is_ignored) return true;
    loader_delete(loader, (struct key_name){loader->key.db, loader->key.name});
    while (at < dump.size) {
        if (!send_command(
                loader,
                PIPELINE_WORDS(BYTES_LIT("BF.LOADCHUNK"), loader->key.name,
                               decimal(&number, (int64_t)(end - header + 1)),
                               bytes_of(dump.data + at, end - at))))
            return false;
        at = end;
        end = min_u64(at + chunk_bytes(loader), dump.size);
    }
    return true;
}

static bool
send_piece(struct loader *loader, bool is_last)
{
    struct bytes payload;
    struct decimal number;

    (void)rdb_writer_add(&loader->writer,
                         &(struct rdb_item){.kind = RDB_KEY_END});
    payload = rdb_writer_payload(&loader->writer);
    if (payload.size == 0) return failure_no_memory(loader->ring->failure);
    if (loader->piece_count > 0) {
        return send_command(
            loader, PIPELINE_WORDS(BYTES_LIT("KULA.RESTORE"), loader->key.name,
                                   decimal(&number, (int64_t)loader->position),
                                   payload));
    }
    return send_command(
        loader,
        PIPELINE_WORDS(BYTES_LIT("RESTORE"), loader->key.name,
                       decimal(&number, is_last ? loader->key.expire_ms : 0),
                       payload, BYTES_LIT("REPLACE"), BYTES_LIT("ABSTTL")));
}

/* ---- items ---- */

static void
begin_piece(struct loader *loader)
{
    loader->writer.dialect = RDB_FOR_KULA;
    if (!is_for_kula(loader))
        rdb_writer_set_target(&loader->writer, loader->target->is_valkey,
                              loader->target->version);
    (void)rdb_writer_add(
        &loader->writer,
        &(struct rdb_item){.kind = RDB_KEY, .key = loader->key});
    loader->piece_bytes = 0;
    loader->position = loader->length;
}

static void
note_lost_extras(struct loader *loader)
{
    if (!loader->key.has_stream_extras || loader->writer.stream.has_extras ||
        loader->has_lost_extras)
        return;
    loader->has_lost_extras = true;
    loader->other_problems++;
    meter_note(LOADER_LOST_EXTRAS);
}

static void
begin_key(struct loader *loader, const struct rdb_key *key)
{
    loader->key = *key;
    loader->piece_count = loader->length = 0;
    loader->has_elements = key->type == TYPE_STRING || key->type == TYPE_STREAM;
    loader->is_sent = key->type == TYPE_STRING;
    loader->is_ignored = true;
    loader->is_refused = false;
    if (key->expire_ms != 0 && key->expire_ms < wait_wall_ms()) {
        loader->expired++;
    } else if (key->db >=
               (loader->ring != NULL ? loader->ring->db_count : STORE_DBS)) {
        skip(loader, key,
             loader->target != NULL ? "the target has no such database"
                                    : "the ring has no such database");
    } else {
        loader->is_ignored = false;
        loader->tally.keys[key->type]++;
        begin_piece(loader);
        note_lost_extras(loader);
    }
}

static struct bytes
keep_name(struct buf *room, struct bytes name)
{
    room->used = 0;
    buf_must_add(room, name.data, name.size);
    return buf_bytes(room);
}

static bool
add_part(struct loader *loader, const struct rdb_item *item)
{
    loader->has_elements = true;
    if (loader->ring == NULL) return true;
    if (!is_for_kula(loader)) {
        if (!check_request(loader, loader->writer.body.buf.used)) return true;
    } else if (loader->piece_bytes >= PIECE_BYTES) {
        if (!send_piece(loader, false)) return false;
        begin_piece(loader);
        if (item->kind == RDB_CONSUMER || item->kind == RDB_PENDING)
            (void)rdb_writer_add(&loader->writer, &loader->group);
        if (item->kind == RDB_PENDING)
            (void)rdb_writer_add(&loader->writer, &loader->consumer);
    }
    if (item->kind == RDB_GROUP) {
        loader->group = *item;
        loader->group.group.name =
            keep_name(&loader->group_name, item->group.name);
    } else if (item->kind == RDB_CONSUMER) {
        loader->consumer = *item;
        loader->consumer.consumer.name =
            keep_name(&loader->consumer_name, item->consumer.name);
    }
    loader->length += item->kind == RDB_ENTRY || (item->kind == RDB_ELEMENT &&
                                                  item->element.expire_ms == 0);
    loader->piece_bytes += rdb_item_bytes(item);
    return rdb_writer_add(&loader->writer, item) ||
           failure_no_memory(loader->ring->failure);
}

static bool
end_key(struct loader *loader)
{
    struct decimal number;

    if (!loader->has_elements) {
        loader->tally.keys[loader->key.type]--;
        loader->expired++;
        return true;
    }
    if (loader->ring == NULL) return true;
    if (!loader->is_sent && !send_piece(loader, true)) return false;
    return loader->piece_count <= 1 || loader->key.expire_ms == 0 ||
           send_command(
               loader, PIPELINE_WORDS(BYTES_LIT("PEXPIREAT"), loader->key.name,
                                      decimal(&number, loader->key.expire_ms)));
}

static bool
add_library(struct loader *loader, struct bytes source)
{
    loader->tally.libraries++;
    if (loader->ring == NULL) return true;
    pipeline_add(loader->ring, PIPELINE_ANY_DB, TAG_LIBRARY,
                 PIPELINE_WORDS(BYTES_LIT("FUNCTION"), BYTES_LIT("LOAD"),
                                BYTES_LIT("REPLACE"), source));
    return loader_flush(loader);
}

static void
note_lost_indexes(struct loader *loader, const struct rdb_item *item)
{
    if (loader->knows_indexes) return;
    loader->knows_indexes = true;
    loader->other_problems++;
    meter_note("left out the file's search indexes; %s, or create them "
               "again. " RDB_INDEX_MARKS ". " INDEX_COPY_SKIP,
               item->kind == RDB_AUX ? "use restore"
                                     : "import from the server");
}

bool
loader_add(void *context, const struct rdb_item *item)
{
    struct loader *loader = context;

    if (item->kind == RDB_KEY) {
        begin_key(loader, &item->key);
    } else if (item->kind == RDB_LIBRARY) {
        return add_library(loader, item->text);
    } else if (rdb_item_has_indexes(item)) {
        note_lost_indexes(loader, item);
    } else if (item->kind == RDB_SKIPPED && item->skipped.key != NULL) {
        skip(loader, item->skipped.key, item->skipped.what);
    } else if (item->kind == RDB_SKIPPED) {
        meter_note("skipped data that belongs to no key: %s",
                   item->skipped.what);
        loader->other_problems++;
    } else if (item->kind != RDB_AUX && !loader->is_ignored) {
        if (item->kind == RDB_STRING) return send_string(loader, item->text);
        if (item->kind == RDB_MODULE && loader->key.type == TYPE_BLOOM &&
            is_for_kula(loader) && item->text.size > chunk_bytes(loader))
            return send_filter(loader, item->text);
        return item->kind == RDB_KEY_END ? end_key(loader)
                                         : add_part(loader, item);
    }
    return true;
}
