/*
 * A batch is
 *
 *     INFO replication | (TIME | expiry time | DUMP)... | INFO replication
 *
 * with TIME only for relative expiry times, and INFO only for spans. Each value
 * is visited when it arrives. The source buffers a whole batch, so the number
 * of keys adapts to the size of the values.
 */
#include "ctl/migrate/source_read.h"

#include "base/number.h"
#include "storage/object/limits.h"
#include "storage/rdb/reader.h"

#include <stdlib.h>

enum { BATCH_BYTES = 1024 * 1024, NO_SUCH_KEY = -2 };

/* A command's tag is STEP_COUNT * the index of its key + its step. */
enum step {
    STEP_FIRST,
    STEP_TIME,
    STEP_EXPIRY,
    STEP_DUMP,
    STEP_LAST,
    STEP_COUNT
};

struct batch {
    struct source *source;
    struct fetch *fetch;
    const struct key_name *keys;
    struct source_span span;
    int64_t base_ms, expiry; /* of the current key */
    uint64_t bytes;
};

/* ---- names ---- */

/* db_count covers only the databases that Kula has too. */
static bool
can_select(const struct source *source, uint64_t db)
{
    return db < source->pipeline.db_count ||
           (db >= STORE_DBS && db < PIPELINE_ANY_DB);
}

/* INFO keyspace has a line "dbN:keys=..." for each database with keys. */
bool
source_scan(struct source *source, fetch_key_visitor *visit, void *context)
{
    struct pipeline *pipeline = &source->pipeline;
    redisReply *info =
        pipeline_call(pipeline, PIPELINE_ANY_DB,
                      PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("keyspace")));
    bool is_ok = info != NULL && fetch_scan(pipeline, visit, context);
    const char *line = value_bytes(info).data;

    while (is_ok && (line = strstr(line, "\ndb")) != NULL) {
        uint64_t db = strtoull(line += 3, NULL, 10);

        if (db < pipeline->db_count) continue;
        is_ok =
            can_select(source, db)
                ? fetch_scan_database(pipeline, (uint32_t)db, visit, context)
                : failure_set(pipeline->failure, CTL_NEGATIVE,
                              "the source has keys in database %llu, but "
                              "refuses SELECT",
                              (unsigned long long)db);
    }
    freeReplyObject(info);
    return is_ok;
}

struct search {
    struct pipeline *pipeline;
    enum source_place *places;
};

static bool
note_place(void *context, const struct pipeline_step *step, redisReply **reply)
{
    const struct search *search = context;

    if (value_is_error(*reply, "MOVED ")) {
        search->places[step->tag] = SOURCE_ELSEWHERE;
        return true;
    }
    if (value_number(*reply) != NO_SUCH_KEY)
        search->places[step->tag] = SOURCE_PRESENT;
    return pipeline_expect(search->pipeline, *reply, REDIS_REPLY_INTEGER);
}

bool
source_locate(struct source *source, const struct key_name *keys,
              uint32_t count, enum source_place *places)
{
    struct search search = {&source->pipeline, places};
    uint32_t i;

    for (i = 0; i < count; i++) {
        places[i] = SOURCE_ABSENT;
        if (can_select(source, keys[i].db))
            pipeline_add(&source->pipeline, (uint32_t)keys[i].db, i,
                         PIPELINE_WORDS(BYTES_LIT("PTTL"), keys[i].name));
    }
    return pipeline_run(&source->pipeline, RETRY_REST, note_place, &search);
}

/* ---- values ---- */

static int64_t
time_part(const redisReply *time, size_t index)
{
    int64_t value;

    return number_parse_int(value_bytes(value_at(time, index)), &value) ? value
                                                                        : 0;
}

static bool
visit_payload(struct batch *batch, struct bytes payload)
{
    struct fetch *fetch = batch->fetch;
    struct rdb_key key = {
        .name = batch->keys[fetch->index].name,
        .db = batch->keys[fetch->index].db,
        .expire_ms = batch->expiry >= 0 ? batch->base_ms + batch->expiry : 0};
    struct rdb_input input;

    batch->bytes += payload.size;
    if (rdb_open_payload(&input, payload) &&
        rdb_read_payload(&input, key, fetch->visit, fetch->context))
        return true;
    if (input.status == RDB_STOPPED) return false;
    fetch->discard(fetch->context);
    return fetch->visit(fetch->context,
                        &(struct rdb_item){.kind = RDB_SKIPPED,
                                           .skipped = {&key, input.error}});
}

static bool
take_reply(void *context, const struct pipeline_step *step, redisReply **answer)
{
    struct batch *batch = context;
    struct pipeline *pipeline = &batch->source->pipeline;
    const redisReply *reply = *answer;

    if (value_is_error(reply, "MOVED "))
        return failure_set(pipeline->failure, CTL_REFUSED,
                           "the source redirects one of its keys: a slot has "
                           "moved, or a replica refuses READONLY (%s)",
                           reply->str);
    batch->fetch->index = step->tag / STEP_COUNT;
    switch (step->tag % STEP_COUNT) {
    case STEP_TIME:
        batch->base_ms =
            time_part(reply, 0) * 1000 + time_part(reply, 1) / 1000;
        return pipeline_expect(pipeline, reply, REDIS_REPLY_ARRAY);
    case STEP_EXPIRY:
        batch->expiry = value_number(reply);
        return pipeline_expect(pipeline, reply, REDIS_REPLY_INTEGER);
    case STEP_DUMP:
        return reply->type == REDIS_REPLY_NIL ||
               (pipeline_expect(pipeline, reply, REDIS_REPLY_STRING) &&
                (batch->expiry == NO_SUCH_KEY ||
                 visit_payload(batch, value_bytes(reply))));
    default:
        batch->span.last = value_info_int(reply, "master_repl_offset");
        if (step->tag == STEP_FIRST) batch->span.first = batch->span.last;
        return pipeline_expect(pipeline, reply, REDIS_REPLY_STRING);
    }
}

static void
queue_offset(struct source *source, enum step step)
{
    pipeline_add(&source->pipeline, PIPELINE_ANY_DB, step,
                 PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("replication")));
}

static void
queue_key(struct source *source, struct key_name key, uint32_t index)
{
    struct pipeline *pipeline = &source->pipeline;
    uint32_t tag = STEP_COUNT * index, db = (uint32_t)key.db;

    if (!can_select(source, key.db)) return;
    if (!source->has_exact_expiry)
        pipeline_add(pipeline, PIPELINE_ANY_DB, tag + STEP_TIME,
                     PIPELINE_WORDS(BYTES_LIT("TIME")));
    pipeline_add(
        pipeline, db, tag + STEP_EXPIRY,
        PIPELINE_WORDS(
            bytes_str(source->has_exact_expiry ? "PEXPIRETIME" : "PTTL"),
            key.name));
    pipeline_add(pipeline, db, tag + STEP_DUMP,
                 PIPELINE_WORDS(BYTES_LIT("DUMP"), key.name));
}

/* Aim at BATCH_BYTES, but at most double the number of keys. */
static void
adapt_batch(struct source *source, uint64_t keys, uint64_t bytes)
{
    uint64_t most = min_u64(2 * (uint64_t)source->batch_keys, FETCH_KEYS_MAX);

    source->batch_keys =
        (uint32_t)min_u64(1 + keys * BATCH_BYTES / (bytes + 1), most);
}

bool
source_fetch(struct source *source, struct fetch *fetch,
             const struct key_name *keys, uint32_t count,
             struct source_span *spans)
{
    uint32_t first, end, i;

    fetch->server = &source->pipeline;
    if (source->is_kula && spans == NULL)
        return fetch_values(fetch, keys, count);
    if (source->batch_keys == 0) source->batch_keys = 1;
    for (first = 0; first < count; first = end) {
        struct batch batch = {.source = source, .fetch = fetch, .keys = keys};

        end = (uint32_t)min_u64(count, first + source->batch_keys);
        if (spans != NULL) queue_offset(source, STEP_FIRST);
        for (i = first; i < end; i++)
            queue_key(source, keys[i], i);
        if (spans != NULL) queue_offset(source, STEP_LAST);
        if (!pipeline_run(&source->pipeline, RETRY_REST, take_reply, &batch))
            return false;
        for (i = first; i < end && spans != NULL; i++)
            spans[i] = batch.span;
        adapt_batch(source, end - first, batch.bytes);
    }
    return true;
}
