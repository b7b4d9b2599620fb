#include "ctl/source.h"

#include "base/memory.h"
#include "base/number.h"
#include "ctl/meter.h"
#include "ring/slot.h"

#include <stdlib.h>

enum { COMMANDS_MAX = 1024, NAME_BYTES = 32 };

/* Where a command has its keys, as COMMAND INFO says. */
struct key_positions {
    char name[NAME_BYTES];
    int64_t first, last, step; /* first is 0 if the source has to be asked */
};

static redisReply *
ask_info(struct source *source, const char *section)
{
    return pipeline_call(&source->pipeline, PIPELINE_ANY_DB,
                         PIPELINE_WORDS(BYTES_LIT("INFO"), bytes_str(section)));
}

bool
source_open(struct source *source, const struct ctl *ctl, const char *url,
            struct failure *failure)
{
    redisReply *info;

    *source = (struct source){0};
    if (!options_of_source(&source->ctl, ctl, url))
        return failure_set(
            failure, CTL_USAGE,
            "the source must be redis[s]://[[USER:]PASSWORD@]HOST[:PORT], or "
            "the same with valkey[s]://");
    if (source->ctl.db != 0)
        meter_note("the database in the URL is ignored: this verb covers all "
                   "databases");
    source->ctl.db = 0;
    if (!pipeline_open(&source->pipeline, &source->ctl, "source", failure))
        return false;
    info = ask_info(source, "default");
    if (info == NULL) return false;
    source->has_exact_expiry =
        strtol(value_info(info, "redis_version").data, NULL, 10) >= 7;
    source->is_cluster = value_info_int(info, "cluster_enabled") != 0;
    freeReplyObject(info);
    return true;
}

void
source_close(struct source *source)
{
    pipeline_close(&source->pipeline);
    options_deinit(&source->ctl);
    buf_deinit(&source->commands);
}

bool
source_offset(struct source *source, int64_t *offset)
{
    redisReply *info = ask_info(source, "replication");

    if (info == NULL) return false;
    *offset = value_info_int(info, "master_repl_offset");
    freeReplyObject(info);
    return true;
}

bool
source_is_saving(struct source *source, bool *is_saving)
{
    redisReply *info = ask_info(source, "persistence");

    if (info == NULL) return false;
    *is_saving = value_info_int(info, "rdb_bgsave_in_progress") != 0 ||
                 value_info_int(info, "aof_rewrite_in_progress") != 0;
    freeReplyObject(info);
    return true;
}

/* ---- values ---- */

struct dump {
    struct source *source;
    const struct key_name *keys;
    uint32_t count;
    struct source_value *values;
};

/* Return the end of the transaction that starts with key `first`. */
static uint32_t
transaction_end(const struct dump *dump, uint32_t first)
{
    uint32_t end = first + 1;

    while (end < dump->count &&
           (!dump->source->is_cluster ||
            slot_of(dump->keys[end].name) == slot_of(dump->keys[first].name)))
        end++;
    return end;
}

static bool
changes_db(const struct dump *dump, uint32_t index)
{
    return index == 0 ? dump->source->pipeline.db_count > 1
                      : dump->keys[index].db != dump->keys[index - 1].db;
}

/* A command's tag is twice the index of the first key, plus one for EXEC. */
static void
queue_transaction(const struct dump *dump, uint32_t first, uint32_t end)
{
    struct bytes expiry =
        bytes_str(dump->source->has_exact_expiry ? "PEXPIRETIME" : "PTTL");
    struct pipeline *pipeline = &dump->source->pipeline;
    uint32_t tag = 2 * first, i;
    char db[NUMBER_INT_ROOM];

    pipeline_add(pipeline, PIPELINE_ANY_DB, tag,
                 PIPELINE_WORDS(BYTES_LIT("MULTI")));
    pipeline_add(pipeline, PIPELINE_ANY_DB, tag,
                 PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("replication")));
    pipeline_add(pipeline, PIPELINE_ANY_DB, tag,
                 PIPELINE_WORDS(BYTES_LIT("TIME")));
    for (i = first; i < end; i++) {
        const struct key_name *key = &dump->keys[i];

        if (changes_db(dump, i)) {
            pipeline_add(
                pipeline, PIPELINE_ANY_DB, tag,
                PIPELINE_WORDS(
                    BYTES_LIT("SELECT"),
                    bytes_of(db, number_format_int(db, (int64_t)key->db))));
        }
        pipeline_add(pipeline, PIPELINE_ANY_DB, tag,
                     PIPELINE_WORDS(BYTES_LIT("DUMP"), key->name));
        pipeline_add(pipeline, PIPELINE_ANY_DB, tag,
                     PIPELINE_WORDS(expiry, key->name));
    }
    pipeline_add(pipeline, PIPELINE_ANY_DB, tag + 1,
                 PIPELINE_WORDS(BYTES_LIT("EXEC")));
}

static int64_t
time_part(const redisReply *time, size_t index)
{
    int64_t value;

    return number_parse_int(value_bytes(value_at(time, index)), &value) ? value
                                                                        : 0;
}

static void
read_values(const struct dump *dump, uint32_t first, const redisReply *result)
{
    const redisReply *time = value_at(result, 1);
    int64_t base_ms =
        dump->source->has_exact_expiry
            ? 0
            : time_part(time, 0) * 1000 + time_part(time, 1) / 1000;
    int64_t offset = value_info_int(value_at(result, 0), "master_repl_offset");
    uint32_t end = transaction_end(dump, first), i;
    size_t at = 2;

    for (i = first; i < end; i++) {
        struct source_value *value = &dump->values[i];
        int64_t expiry;

        at += changes_db(dump, i);
        value->payload = value_bytes(value_at(result, at++));
        expiry = value_number(value_at(result, at++));
        if (expiry == -2) value->payload.size = 0; /* it has just expired */
        value->expire_ms = expiry >= 0 ? base_ms + expiry : 0;
        value->offset = offset;
    }
}

static bool
take_reply(void *context, const struct pipeline_step *step, redisReply **reply)
{
    const struct dump *dump = context;
    struct pipeline *pipeline = &dump->source->pipeline;
    uint32_t first = step->tag / 2, i;
    struct source_value *value = &dump->values[first];

    if (value_is_error(*reply, "MOVED ")) {
        for (i = transaction_end(dump, first); i > first; i--)
            dump->values[i - 1].is_moved = true;
    }
    if (value->is_moved) return true;
    if (step->tag % 2 == 0)
        return pipeline_expect(pipeline, *reply, REDIS_REPLY_STATUS);
    if (!pipeline_expect(pipeline, *reply, REDIS_REPLY_ARRAY)) return false;
    for (i = 0; i < value_count(*reply); i++) {
        if (!pipeline_expect(pipeline, (*reply)->element[i],
                             (*reply)->element[i]->type))
            return false;
    }
    freeReplyObject(value->reply); /* of an earlier attempt */
    value->reply = *reply;
    *reply = NULL;
    read_values(dump, first, value->reply);
    return true;
}

bool
source_dump(struct source *source, const struct key_name *keys, uint32_t count,
            struct source_value *values)
{
    struct dump dump = {source, keys, count, values};
    uint32_t first, end;

    memset(values, 0, count * sizeof(*values));
    for (first = 0; first < count; first = end) {
        end = transaction_end(&dump, first);
        queue_transaction(&dump, first, end);
    }
    if (!pipeline_run(&source->pipeline, RETRY_ALL, take_reply, &dump))
        return false;
    if (source->pipeline.db_count > 1)
        source->pipeline.selected = PIPELINE_ANY_DB;
    return true;
}

void
source_release(struct source_value *values, uint32_t count)
{
    while (count > 0)
        freeReplyObject(values[--count].reply);
}

/* ---- the keys of a command ---- */

static bool
ask_positions(struct source *source, struct bytes name,
              struct key_positions *out)
{
    redisReply *reply = pipeline_call(
        &source->pipeline, PIPELINE_ANY_DB,
        PIPELINE_WORDS(BYTES_LIT("COMMAND"), BYTES_LIT("INFO"), name));
    const redisReply *info = value_at(reply, 0), *flags = value_at(info, 2);
    size_t i;

    if (reply == NULL) return false;
    out->first = value_number(value_at(info, 3));
    out->last = value_number(value_at(info, 4));
    out->step = value_number(value_at(info, 5));
    for (i = 0; i < value_count(flags); i++) {
        if (bytes_is_nocase(value_bytes(value_at(flags, i)), "movablekeys"))
            out->first = 0;
    }
    if (out->first < 0 || out->step <= 0) out->first = 0;
    freeReplyObject(reply);
    return true;
}

static bool
find_positions(struct source *source, struct bytes name,
               struct key_positions *out)
{
    const struct key_positions *known = (void *)source->commands.data;
    size_t count = source->commands.used / sizeof(*known), i;

    /* It follows every XREADGROUP, and only its subcommands have positions. */
    *out = (struct key_positions){.first = 2, .last = 2, .step = 1};
    if (bytes_is_nocase(name, "xgroup")) return true;
    for (i = 0; i < count; i++) {
        if (!bytes_equal(name, bytes_str(known[i].name))) continue;
        *out = known[i];
        return true;
    }
    if (!ask_positions(source, name, out)) return false;
    if (count < COMMANDS_MAX && name.size > 0 && name.size < NAME_BYTES) {
        memcpy(out->name, name.data, name.size);
        buf_must_add(&source->commands, out, sizeof(*out));
    }
    return true;
}

/* An error reply means that the command has no keys. */
static bool
ask_keys(struct source *source, uint64_t db, const struct bytes *args,
         uint32_t count, struct key_list *keys)
{
    struct bytes *words = mem_must_array(NULL, count + 2, sizeof(*words));
    redisReply *reply;
    size_t i;

    words[0] = BYTES_LIT("COMMAND");
    words[1] = BYTES_LIT("GETKEYS");
    memcpy(words + 2, args, count * sizeof(*args));
    reply = pipeline_try(&source->pipeline, PIPELINE_ANY_DB, words, count + 2);
    mem_free(words);
    if (reply == NULL) return false;
    for (i = 0; i < value_count(reply); i++)
        key_list_add(keys,
                     (struct key_name){db, value_bytes(value_at(reply, i))});
    freeReplyObject(reply);
    return true;
}

bool
source_find_keys(struct source *source, uint64_t db, const struct bytes *args,
                 uint32_t count, struct key_list *keys)
{
    struct key_positions positions;
    int64_t at;

    if (!find_positions(source, args[0], &positions)) return false;
    if (positions.first == 0) return ask_keys(source, db, args, count, keys);
    if (positions.last < 0) positions.last += count;
    for (at = positions.first; at <= positions.last && at < count;
         at += positions.step)
        key_list_add(keys, (struct key_name){db, args[at]});
    return true;
}
