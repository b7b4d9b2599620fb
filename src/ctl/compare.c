/*
 * The verb compare. It compares a digest of each of the ring's keys with the
 * source's, then looks for keys that only the source has. A key that differs is
 * checked again a few times, because a write may have been on its way.
 */
#include "base/hash.h"
#include "ctl/fetch.h"
#include "ctl/meter.h"
#include "ctl/source.h"
#include "ctl/wait.h"
#include "rdb/reader.h"
#include "types/hll.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SUSPECTS_MAX = 100 * 1000, /* more are reported at once */
    RECHECKS = 5,
    PRINTED_KEYS_MAX = 20,
    RELATIVE_EXPIRY_TOLERANCE_MS = 2000,
};

struct digest {
    bool exists;
    enum value_type type;
    int64_t expire_ms;
    uint64_t sum, rank, group, consumer;
    const char *problem; /* why it cannot be compared */
};

struct compare {
    struct failure failure;
    struct meter meter;
    struct pipeline ring;
    struct source source;
    struct fetch fetch;
    struct digest digests[FETCH_KEYS_MAX]; /* of the ring's keys */
    struct key_list suspects;
    bool is_final;
    uint64_t key_count, listed_count; /* of the ring; of the source */
    struct key_report different;
};

/* ---- digests ---- */

/* A HyperLogLog's encoding and cached count can differ for equal registers. */
static uint64_t
hash_string(struct bytes text)
{
    uint8_t registers[HLL_REGISTERS];

    if (!hll_is_sketch(text)) return hash_plain(text);
    memset(registers, 0, sizeof(registers));
    return hash_plain(hll_merge(registers, text)
                          ? bytes_of(registers, sizeof(registers))
                          : text);
}

static uint64_t
hash_element(struct digest *digest, const struct element *element)
{
    double score = element->score == 0 ? 0 : element->score;
    uint64_t hash =
        hash_mix(hash_plain(element->name), hash_plain(element->value));

    if (element->expire_ms != 0 && element->expire_ms < wait_wall_ms())
        return 0;
    hash = hash_mix(hash, hash_plain(bytes_of(&score, sizeof(score))));
    return hash_mix(hash, digest->type == TYPE_LIST
                              ? digest->rank++
                              : (uint64_t)element->expire_ms);
}

static uint64_t
hash_id(uint64_t hash, struct stream_id id)
{
    return hash_mix(hash_mix(hash, id.ms), id.seq);
}

static uint64_t
hash_entry(const struct rdb_entry *entry)
{
    uint64_t hash = hash_id(RDB_ENTRY, entry->id);
    uint32_t i;

    for (i = 0; i < entry->fields.count; i++)
        hash = hash_mix(hash, hash_plain(entry->fields.words[i]));
    return hash;
}

/* Redis does not replicate a stream's statistics exactly, so they are left out.
 */
static bool
digest_item(void *context, const struct rdb_item *item)
{
    struct digest *digest = context;

    switch (item->kind) {
    case RDB_KEY:
        *digest = (struct digest){.exists = true,
                                  .type = item->key.type,
                                  .expire_ms = item->key.expire_ms};
        break;
    case RDB_STRING: digest->sum = hash_string(item->text); break;
    case RDB_ELEMENT:
        digest->sum += hash_element(digest, &item->element);
        break;
    case RDB_ENTRY: digest->sum += hash_entry(&item->entry); break;
    case RDB_STREAM:
        digest->sum += hash_id(RDB_STREAM, item->stream.last_id);
        break;
    case RDB_GROUP:
        digest->group = hash_plain(item->group.name);
        digest->sum += hash_id(digest->group, item->group.last_id);
        break;
    case RDB_CONSUMER:
        digest->consumer =
            hash_mix(digest->group, hash_plain(item->consumer.name));
        break;
    case RDB_PENDING:
        digest->sum += hash_id(digest->consumer, item->pending.id);
        break;
    case RDB_SKIPPED: digest->problem = "Kula does not have its type"; break;
    case RDB_KEY_END:
    case RDB_LIBRARY:
    case RDB_AUX: break;
    }
    return true;
}

static bool
digest_ring_item(void *context, const struct rdb_item *item)
{
    struct compare *compare = context;

    return digest_item(&compare->digests[compare->fetch.index], item);
}

static void
discard_ring_key(void *context)
{
    struct compare *compare = context;

    compare->digests[compare->fetch.index].exists = false;
}

/* ---- comparing ---- */

/* Return NULL if the key is the same on both sides. */
static const char *
find_difference(const struct compare *compare, const struct digest *ours,
                const struct source_value *value)
{
    int64_t tolerance_ms =
        compare->source.has_exact_expiry ? 0 : RELATIVE_EXPIRY_TOLERANCE_MS;
    struct digest theirs = {0};
    struct rdb_input input;

    if (value->is_moved) return NULL;
    if (value->payload.size == 0)
        return ours->exists ? "only the ring has it" : NULL;
    if (!rdb_open_payload(&input, value->payload) ||
        !rdb_read_payload(&input,
                          (struct rdb_key){.expire_ms = value->expire_ms},
                          digest_item, &theirs))
        return "the source's value cannot be decoded";
    if (theirs.problem != NULL) return theirs.problem;
    if (!ours->exists) return "only the source has it";
    if (ours->type != theirs.type) return "the types differ";
    if (ours->sum != theirs.sum) return "the values differ";
    return llabs(ours->expire_ms - theirs.expire_ms) > tolerance_ms
               ? "the expiry times differ"
               : NULL;
}

static void
note_difference(struct compare *compare, struct key_name key,
                const char *reason)
{
    if (compare->is_final || compare->suspects.count == SUSPECTS_MAX) {
        (void)key_report_add(&compare->different, "different", key, reason);
    } else {
        key_list_add(&compare->suspects, key);
    }
}

static bool
compare_keys(struct compare *compare, const struct key_name *keys,
             uint32_t count)
{
    struct source_value values[FETCH_KEYS_MAX] = {0};
    bool is_ok;
    uint32_t i;

    memset(compare->digests, 0, sizeof(compare->digests));
    is_ok = fetch_values(&compare->fetch, keys, count) &&
            source_dump(&compare->source, keys, count, values);
    for (i = 0; i < count && is_ok; i++) {
        const char *reason =
            find_difference(compare, &compare->digests[i], &values[i]);

        if (values[i].is_moved && compare->key_count > 0) compare->key_count--;
        if (reason != NULL) note_difference(compare, keys[i], reason);
    }
    source_release(values, count);
    return is_ok;
}

static bool
check_ring_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct compare *compare = context;
    uint32_t i;

    meter_show(&compare->meter, "comparing: %" PRIu64 " keys",
               compare->key_count);
    compare->key_count += count;
    if (keys[0].db < compare->source.pipeline.db_count)
        return compare_keys(compare, keys, count);
    for (i = 0; i < count; i++)
        (void)key_report_add(&compare->different, "different", keys[i],
                             "the source has no such database");
    return true;
}

static bool
check_existence(void *context, const struct pipeline_step *step,
                redisReply **reply)
{
    struct compare *compare = context;

    if (!pipeline_expect(&compare->ring, *reply, REDIS_REPLY_INTEGER))
        return false;
    if (value_number(*reply) == 0)
        note_difference(
            compare,
            (struct key_name){step->db, pipeline_key(&compare->ring, step)},
            "only the source has it");
    return true;
}

static bool
check_source_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct compare *compare = context;
    uint32_t i;

    meter_show(&compare->meter, "looking for missing keys: %" PRIu64,
               compare->listed_count);
    compare->listed_count += count;
    for (i = 0; i < count; i++)
        pipeline_add(&compare->ring, (uint32_t)keys[i].db, 0,
                     PIPELINE_WORDS(BYTES_LIT("EXISTS"), keys[i].name));
    return pipeline_run(&compare->ring, RETRY_REST, check_existence, compare);
}

/* INFO keyspace has a line "dbN:keys=..." for each database with keys. */
static bool
check_databases(struct compare *compare)
{
    struct pipeline *source = &compare->source.pipeline;
    redisReply *info =
        pipeline_call(source, PIPELINE_ANY_DB,
                      PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("keyspace")));
    const char *line = value_bytes(info).data;

    source->db_count =
        (uint32_t)min_u64(source->db_count, compare->ring.db_count);
    while ((line = strstr(line, "\ndb")) != NULL) {
        uint64_t db = strtoull(line += 3, NULL, 10);

        if (db >= source->db_count)
            (void)failure_set(&compare->failure, CTL_NEGATIVE,
                              "the source has keys in database %" PRIu64
                              ", which cannot be compared",
                              db);
    }
    freeReplyObject(info);
    return compare->failure.code == CTL_OK;
}

static bool
recheck(struct compare *compare)
{
    uint32_t round, at;
    bool is_ok = true;

    for (round = 1; round <= RECHECKS && compare->suspects.count > 0 && is_ok;
         round++) {
        struct key_list keys = compare->suspects;

        compare->suspects = (struct key_list){0};
        compare->is_final = round == RECHECKS;
        (void)wait_pause(INT64_MAX);
        for (at = 0; at < keys.count && is_ok; at += FETCH_KEYS_MAX)
            is_ok = compare_keys(
                compare, keys.keys + at,
                (uint32_t)min_u64(keys.count - at, FETCH_KEYS_MAX));
        key_list_deinit(&keys);
    }
    return is_ok;
}

static int
report(const struct ctl *ctl, const struct compare *compare)
{
    uint64_t different = compare->different.total;
    struct buf out = {0};
    struct json json;

    if (ctl->is_json) {
        json_begin(&json, &out, "compare");
        json_bool(&json, "ok", different == 0);
        json_int(&json, "keys", (int64_t)compare->key_count);
        key_report_json(&compare->different, &json, "different");
        json_finish(&json);
    } else if (different == 0) {
        buf_must_printf(&out,
                        "EQUAL: %" PRIu64
                        " keys have the same values and expiry times.\n",
                        compare->key_count);
    } else {
        buf_must_printf(
            &out, "DIFFERENT: %" PRIu64 " keys; the ring has %" PRIu64 ".\n",
            different, compare->key_count);
    }
    ctl_print(&out);
    return different == 0 ? CTL_OK : CTL_NEGATIVE;
}

int
compare_run(struct ctl *ctl)
{
    struct compare compare = {
        .fetch = {.ring = &compare.ring,
                  .visit = digest_ring_item,
                  .discard = discard_ring_key,
                  .context = &compare},
        .different = {.printed_max = PRINTED_KEYS_MAX},
    };
    bool is_ok;
    int code;

    if (ctl->word_count != 1) return ctl_usage(ctl);
    meter_init(&compare.meter);
    is_ok =
        source_open(&compare.source, ctl, ctl->words[0], &compare.failure) &&
        pipeline_open_ring(&compare.ring, ctl, &compare.failure) &&
        check_databases(&compare) &&
        fetch_scan(&compare.ring, check_ring_keys, &compare) &&
        fetch_scan(&compare.source.pipeline, check_source_keys, &compare) &&
        recheck(&compare);
    meter_clear();
    if (compare.different.total > PRINTED_KEYS_MAX)
        meter_note("and %" PRIu64 " more; --json lists up to %d keys",
                   compare.different.total - PRINTED_KEYS_MAX, KEY_REPORT_MAX);
    code =
        is_ok ? report(ctl, &compare)
              : ctl_fail(ctl, compare.failure.code, "%s", compare.failure.text);
    source_close(&compare.source);
    pipeline_close(&compare.ring);
    key_list_deinit(&compare.suspects);
    key_report_deinit(&compare.different);
    return code;
}
