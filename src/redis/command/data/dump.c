/*
 * DUMP and RESTORE, and their variants that move a large collection in pieces.
 *
 * A payload is first decoded into a collection that belongs to no key, so a bad
 * one changes nothing.
 */
#include "redis/command/collections.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/txn/nest.h"
#include "storage/rdb/builder.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/walker.h"
#include "storage/rdb/writer.h"
#include "storage/store/collections/collection_view.h"
#include "storage/types/bloom.h"
#include "storage/types/json/parse.h"

#include <stdckdint.h>

enum { PIECE_BYTES = 64 * 1024, FREQUENCY_MAX = 255 };

/* ---- DUMP, KULA.DUMP ---- */

struct dump {
    const struct cmd_call *call;
    struct rdb_writer writer;
    struct stream_id cursor;
    uint64_t epoch;
    int64_t expire_ms;
};

static bool
write_item(void *context, const struct rdb_item *item)
{
    struct dump *dump = context;

    return effects_borrow(dump->call, rdb_item_bytes(item)) &&
           rdb_writer_add(&dump->writer, item);
}

static bool
write_string(struct dump *dump, const struct object *object)
{
    char scratch[OBJECT_TEXT_ROOM];

    return write_item(dump, &(struct rdb_item){.kind = RDB_KEY,
                                               .key.type = TYPE_STRING}) &&
           write_item(dump,
                      &(struct rdb_item){.kind = RDB_STRING,
                                         .text = object_text(object, scratch)});
}

/* Return the payload, or no bytes after replying with an error or null. */
static struct bytes
encode(struct cmd_call *call, struct dump *dump, uint64_t budget)
{
    const struct object *object = data_read_quietly(call, &call->key);
    struct bytes payload = {0};
    bool is_written;

    if (object == NULL) reply_null(call->reply);
    if (object == NULL || !data_is_whole(call, object)) return payload;
    dump->expire_ms = store_key_expiry_ms(object);
    if (object_type(object) == TYPE_STRING) {
        dump->cursor = STREAM_ID_MIN;
        is_written = write_string(dump, object);
    } else {
        const struct collection *collection =
            txn_read(&call->env->txn, call->store, &call->key, object,
                     object_type(object), call->wall_ms);

        dump->epoch = rdb_walk_epoch(collection);
        is_written =
            rdb_walk(collection, &dump->cursor, budget, write_item, dump);
    }
    if (is_written) payload = rdb_writer_payload(&dump->writer);
    if (payload.size == 0) data_no_memory(call);
    return payload;
}

static void
run_dump(struct cmd_call *call)
{
    struct dump dump = {.call = call, .writer.dialect = RDB_FOR_REDIS};
    struct bytes payload = encode(call, &dump, UINT64_MAX);

    if (payload.size > 0) reply_bulk(call->reply, payload);
    rdb_writer_deinit(&dump.writer);
    effects_repay(call);
}

/* The payload comes last, where the reply limit does not apply to it. */
static void
run_dump_piece(struct cmd_call *call)
{
    struct dump dump = {.call = call, .writer.dialect = RDB_FOR_KULA};
    bool wants_all = cmd_arg_is(call, 2, "all");
    char cursor[STREAM_ID_TEXT_MAX];
    struct bytes payload;

    if (!wants_all &&
        stream_id_parse(call->args[2], &dump.cursor) != STREAM_ID_FULL) {
        reply_error(call->reply, "ERR invalid cursor");
        return;
    }
    payload = encode(call, &dump, wants_all ? UINT64_MAX : PIECE_BYTES);
    if (payload.size > 0) {
        reply_array(call->reply, 4);
        reply_bulk(call->reply,
                   bytes_of(cursor, stream_id_format(cursor, dump.cursor)));
        reply_int(call->reply, (int64_t)(dump.epoch >> 1));
        reply_int(call->reply, dump.expire_ms);
        reply_bulk(call->reply, payload);
    }
    rdb_writer_deinit(&dump.writer);
    effects_repay(call);
}

/* ---- decoding ---- */

struct decoded {
    struct cmd_call *call;
    enum value_type type;
    struct collection_view view;
    struct rdb_builder builder;
    struct buf string;
    uint64_t bytes_left; /* a payload can expand to many times its size */
};

static bool
borrow(void *call, uint64_t bytes)
{
    return effects_borrow(call, bytes);
}

static bool
decode_document(struct decoded *value, struct bytes text)
{
    struct doc_parser parser = {.memory_max = value->bytes_left + text.size,
                                .reserve = borrow,
                                .context = value->call};
    enum doc_parse_result result =
        doc_parse(&parser, text, value->view.collection);

    value->builder.element_count++;
    if (result == DOC_INVALID) value->builder.error = "invalid document";
    return result == DOC_PARSED &&
           !collection_has_failed(value->view.collection);
}

static bool
decode_item(void *context, const struct rdb_item *item)
{
    struct decoded *value = context;
    struct cmd_call *call = value->call;
    size_t size = rdb_item_bytes(item);

    if (item->kind == RDB_SKIPPED) value->builder.error = "unsupported type";
    if (item->kind == RDB_SKIPPED || size > value->bytes_left) return false;
    value->bytes_left -= size;
    if (!effects_borrow_value(call, size)) return false;
    if (item->kind == RDB_MODULE && value->type == TYPE_JSON)
        return decode_document(value, item->text);
    if (item->kind == RDB_STRING)
        return effects_borrow(call, size) &&
               buf_add(&value->string, item->text.data, size) == ERR_OK;
    if (item->kind == RDB_KEY) value->type = item->key.type;
    if (value->type == TYPE_STRING) return true;
    if (item->kind == RDB_KEY) {
        rdb_builder_init(
            &value->builder,
            collection_view_empty(&value->view, call->store, value->type),
            store_expiry_clock(call->store, call->wall_ms));
    }
    if (!rdb_builder_add(&value->builder, item)) return false;
    if (value->type != TYPE_BLOOM || !nest_limits_of(call).has_old_rules ||
        bloom_totals(value->view.collection).bytes <= BLOOM_OLD_BYTES_MAX)
        return true;
    value->builder.error = "the Bloom filter is too large";
    return false;
}

/* Return false after replying with an error. release() must follow. */
static bool
decode(struct cmd_call *call, struct bytes payload, struct decoded *value)
{
    uint64_t limit = nest_limits_of(call).maxmemory;
    struct rdb_input input;

    *value = (struct decoded){.call = call,
                              .bytes_left = limit > 0 ? limit : UINT64_MAX};
    if (!rdb_open_payload(&input, payload))
        return arguments_fail(call,
                              "ERR DUMP payload version or checksum are wrong");
    input.skips_cbor = nest_limits_of(call).has_old_rules;
    input.may_allocate = borrow;
    input.self = call;
    if (rdb_read_payload(&input, (struct rdb_key){0}, decode_item, value) &&
        (value->type == TYPE_STRING || value->type == TYPE_STREAM ||
         value->builder.element_count > 0))
        return true;
    if (input.status == RDB_TOO_NEW) {
        reply_errorf(call->reply, "ERR Bad data format %s", input.error);
        return false;
    }
    if (input.status != RDB_NO_MEMORY &&
        (input.status != RDB_STOPPED || value->builder.error != NULL))
        return arguments_fail(call, "ERR Bad data format");
    data_no_memory(call);
    return false;
}

static void
release(struct decoded *value)
{
    collection_view_close(&value->view);
    rdb_builder_deinit(&value->builder);
    buf_deinit(&value->string);
    effects_repay(value->call);
}

/* ---- RESTORE ---- */

struct restore_options {
    bool replaces, is_absolute, has_idle_time, has_frequency;
};

/* IDLETIME and FREQ are checked and not used: a restored key starts as new. */
static bool
parse_options(struct cmd_call *call, struct restore_options *options)
{
    uint32_t at;
    int64_t value;

    for (at = 4; at < call->arg_count; at++) {
        bool has_value = at + 1 < call->arg_count;

        if (cmd_arg_is(call, at, "replace")) {
            options->replaces = true;
        } else if (cmd_arg_is(call, at, "absttl")) {
            options->is_absolute = true;
        } else if (has_value && !options->has_frequency &&
                   cmd_arg_is(call, at, "idletime")) {
            options->has_idle_time = true;
            if (!cmd_int_arg(call, ++at, &value)) return false;
            if (value < 0)
                return arguments_fail(
                    call, "ERR Invalid IDLETIME value, must be >= 0");
        } else if (has_value && !options->has_idle_time &&
                   cmd_arg_is(call, at, "freq")) {
            options->has_frequency = true;
            if (!cmd_int_arg(call, ++at, &value)) return false;
            if (value < 0 || value > FREQUENCY_MAX)
                return arguments_fail(
                    call, "ERR Invalid FREQ value, must be >= 0 and <= 255");
        } else {
            data_syntax_error(call);
            return false;
        }
    }
    return true;
}

static bool
parse_expiry(struct cmd_call *call, bool is_absolute, int64_t *expire_ms)
{
    if (!cmd_int_arg(call, 2, expire_ms)) return false;
    if (*expire_ms < 0)
        return arguments_fail(call, "ERR Invalid TTL value, must be >= 0");
    if (*expire_ms != 0 && !is_absolute &&
        ckd_add(expire_ms, *expire_ms, call->wall_ms))
        *expire_ms = INT64_MAX;
    return true;
}

/* Return false after replying with an error. */
static bool
store_value(struct cmd_call *call, const struct decoded *value,
            int64_t expire_ms)
{
    struct store_write write = {
        .parts = {buf_bytes(&value->string)},
        .part_count = 1,
        .expire = expire_ms != 0 ? EXPIRE_AT : EXPIRE_NONE,
        .expire_ms = expire_ms,
    };
    struct collection *collection;

    if (value->type == TYPE_STRING) {
        if (store_put(call->store, &call->key, &write, call->wall_ms, NULL) ==
            ERR_OK)
            return true;
        data_no_memory(call);
        return false;
    }
    collection = cmd_open_new(call, &call->key, value->type, false);
    if (collection == NULL) return false;
    collection_copy(collection, value->view.collection);
    collection_set_expiry(collection, expire_ms);
    return true;
}

static bool
has_expired(const struct decoded *value, int64_t expire_ms)
{
    return (expire_ms != 0 && expire_ms < value->call->wall_ms &&
            data_has_passed(value->call, expire_ms)) ||
           (value->type != TYPE_STRING &&
            collection_count(value->view.collection) == 0);
}

static void
run_restore(struct cmd_call *call)
{
    struct restore_options options = {0};
    struct decoded value;
    enum value_type old;
    int64_t expire_ms;

    if (!parse_options(call, &options)) return;
    if (!options.replaces && cmd_key_type(call, &call->key, &old)) {
        reply_error(call->reply, "BUSYKEY Target key name already exists.");
        return;
    }
    if (!parse_expiry(call, options.is_absolute, &expire_ms)) return;
    if (decode(call, call->args[3], &value)) {
        if (has_expired(&value, expire_ms)) {
            (void)data_delete(call, &call->key);
            reply_ok(call->reply);
        } else if (store_value(call, &value, expire_ms)) {
            reply_ok(call->reply);
        }
    }
    release(&value);
}

/* ---- KULA.RESTORE ---- */

static uint64_t
length_of(const struct collection *collection)
{
    struct stream stream;

    if (collection_type(collection) != TYPE_STREAM)
        return collection_count(collection);
    stream_open(&stream, collection);
    return stream.length;
}

/* The payload has been checked, so only memory can run out. */
static void
merge(struct cmd_call *call, struct collection *collection)
{
    struct rdb_builder builder;
    struct rdb_input input;

    rdb_builder_init(&builder, collection,
                     store_expiry_clock(call->store, call->wall_ms));
    if (rdb_open_payload(&input, call->args[3]) &&
        rdb_read_payload(&input, (struct rdb_key){0}, rdb_builder_add,
                         &builder)) {
        reply_ok(call->reply);
    } else {
        data_no_memory(call);
    }
    rdb_builder_deinit(&builder);
}

static void
add_piece(struct cmd_call *call, const struct decoded *piece, uint64_t position)
{
    struct collection *collection =
        cmd_open_write(call, &call->key, piece->type);
    uint64_t length = collection != NULL ? length_of(collection) : 0;
    bool is_list = piece->type == TYPE_LIST;

    if (collection == NULL) return;
    if (is_list && length >= position + length_of(piece->view.collection)) {
        reply_ok(call->reply); /* a retry */
    } else if (is_list ? length != position : length < position) {
        reply_error(call->reply,
                    "ERR the key was changed or evicted between pieces");
    } else {
        merge(call, collection);
    }
}

static void
run_restore_piece(struct cmd_call *call)
{
    struct decoded piece;
    int64_t position;

    if (!arguments_int_between(call, 2, 0, INT64_MAX, "ERR invalid position",
                               &position))
        return;
    if (decode(call, call->args[3], &piece)) {
        if (piece.type == TYPE_STRING || rdb_is_module_type(piece.type)) {
            data_wrong_type(call);
        } else {
            add_piece(call, &piece, (uint64_t)position);
        }
    }
    release(&piece);
}

/* clang-format off */
const struct cmd_spec cmd_dump_table[] = {
    {.name = "dump", .group = "generic",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_dump, .acl = "keyspace read slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "2.6.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Returns a key's value in RDB format, for RESTORE.",
     .syntax = "key"},
    {.name = "restore", .group = "generic",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_HEAD | CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_restore, .acl = "keyspace write slow dangerous",
     .key_spec = "OW update", .since = "2.6.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Creates a key from the output of DUMP.",
     .syntax = "key ttl serialized-value [REPLACE] [ABSTTL] "
               "[IDLETIME seconds] [FREQ frequency]"},
    {.name = "kula.dump", .group = "generic",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_dump_piece, .acl = "keyspace read slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(N) for a piece of N bytes",
     .summary = "Returns the next cursor, an epoch, the expiry time and a "
                "piece of a value.",
     .syntax = "key cursor"},
    {.name = "kula.restore", .group = "generic",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_restore_piece, .acl = "keyspace write slow dangerous",
     .key_spec = "RW update", .since = "1.0.0",
     .complexity = "O(N) for a piece of N bytes",
     .summary = "Adds a piece to a collection; safe to repeat.",
     .syntax = "key position serialized-value"},
    {.name = NULL},
};
/* clang-format on */
