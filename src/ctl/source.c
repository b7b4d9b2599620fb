#include "ctl/source.h"

#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

enum { COMMANDS_MAX = 1024, NAME_BYTES = 32, TAG_EXEC = 1 };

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
            "the source must be redis[s]://[USER:PASSWORD@]HOST[:PORT]");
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

/* ---- values ---- */

struct transaction {
    struct pipeline *pipeline;
    redisReply *result;
};

static bool
keep_result(void *context, const struct pipeline_step *step, redisReply **reply)
{
    struct transaction *transaction = context;

    if (!pipeline_expect(transaction->pipeline, *reply,
                         step->tag == TAG_EXEC ? REDIS_REPLY_ARRAY
                                               : REDIS_REPLY_STATUS))
        return false;
    if (step->tag != TAG_EXEC) return true;
    transaction->result = *reply;
    *reply = NULL;
    return true;
}

static bool
changes_db(const struct source *source, const struct key_name *keys,
           uint32_t index)
{
    return index == 0 ? source->pipeline.db_count > 1
                      : keys[index].db != keys[index - 1].db;
}

static void
queue_dumps(struct source *source, const struct key_name *keys, uint32_t count)
{
    struct bytes expiry =
        bytes_str(source->has_exact_expiry ? "PEXPIRETIME" : "PTTL");
    struct pipeline *pipeline = &source->pipeline;
    char db[NUMBER_INT_ROOM];
    uint32_t i;

    pipeline_add(pipeline, PIPELINE_ANY_DB, 0,
                 PIPELINE_WORDS(BYTES_LIT("MULTI")));
    pipeline_add(pipeline, PIPELINE_ANY_DB, 0,
                 PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("replication")));
    pipeline_add(pipeline, PIPELINE_ANY_DB, 0,
                 PIPELINE_WORDS(BYTES_LIT("TIME")));
    for (i = 0; i < count; i++) {
        if (changes_db(source, keys, i)) {
            pipeline_add(
                pipeline, PIPELINE_ANY_DB, 0,
                PIPELINE_WORDS(
                    BYTES_LIT("SELECT"),
                    bytes_of(db, number_format_int(db, (int64_t)keys[i].db))));
        }
        pipeline_add(pipeline, PIPELINE_ANY_DB, 0,
                     PIPELINE_WORDS(BYTES_LIT("DUMP"), keys[i].name));
        pipeline_add(pipeline, PIPELINE_ANY_DB, 0,
                     PIPELINE_WORDS(expiry, keys[i].name));
    }
    pipeline_add(pipeline, PIPELINE_ANY_DB, TAG_EXEC,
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
read_values(const struct source *source, const struct key_name *keys,
            uint32_t count, struct source_values *out)
{
    const redisReply *time = value_at(out->reply, 1);
    int64_t base_ms = source->has_exact_expiry ? 0
                                               : time_part(time, 0) * 1000 +
                                                     time_part(time, 1) / 1000;
    size_t at = 2;
    uint32_t i;

    out->offset = value_info_int(value_at(out->reply, 0), "master_repl_offset");
    for (i = 0; i < count; i++) {
        int64_t expiry;

        at += changes_db(source, keys, i);
        out->values[i].payload = value_bytes(value_at(out->reply, at++));
        expiry = value_number(value_at(out->reply, at++));
        if (expiry == -2)
            out->values[i].payload.size = 0; /* expired between the two */
        out->values[i].expire_ms = expiry >= 0 ? base_ms + expiry : 0;
    }
}

bool
source_dump(struct source *source, const struct key_name *keys, uint32_t count,
            struct source_values *out)
{
    struct transaction transaction = {.pipeline = &source->pipeline};
    bool is_ok;
    size_t i;

    ASSERT(count <= SOURCE_KEYS_MAX);
    queue_dumps(source, keys, count);
    is_ok =
        pipeline_run(&source->pipeline, RETRY_ALL, keep_result, &transaction);
    if (source->pipeline.db_count > 1)
        source->pipeline.selected = PIPELINE_ANY_DB;
    out->reply = transaction.result;
    for (i = 0; is_ok && i < value_count(out->reply); i++)
        is_ok = pipeline_expect(&source->pipeline, out->reply->element[i],
                                out->reply->element[i]->type);
    if (is_ok) read_values(source, keys, count, out);
    return is_ok;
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
