/*
 * The table is Space-Saving (Metwally et al., "Efficient Computation of
 * Frequent and Top-k Elements in Data Streams", 2005), divided into sets of
 * WAYS keys so that a sample looks at only one set. A new key replaces its
 * set's lowest rank and inherits it. Only the uses that were seen since then
 * are reported.
 *
 * The gaps between samples are random, so a periodic workload cannot hide a
 * key.
 */
#include "redis/command/server/stats/hot_keys.h"

#include "base/hash.h"
#include "base/memory.h"
#include "redis/command/server/admin.h"

#include <stdlib.h>

enum {
    WAYS = 8,
    WINDOW_S = 8,
    PERIOD_MS = 100,
    TAKEN_LEAST = 5, /* per period; outside these, the sampling rate changes */
    TAKEN_MOST = 20,
    SHIFT_MOST = 24,
    KEYS_PER_SAMPLE = 16,
    SAMPLES_LEAST = 3, /* fewer are likely to be chance */
    DEFAULT_COUNT = 20,
};

/* ---- the table; its lock is held ---- */

static void
decay(struct hot_keys *hot, int64_t now_ms)
{
    int64_t seconds = now_ms / 1000 - hot->second;
    double kept = seconds < 20 * (int64_t)WINDOW_S ? 1 : 0;
    uint32_t i;

    if (seconds <= 0) return;
    hot->second += seconds;
    for (; seconds > 0 && kept > 0; seconds--)
        kept *= 1 - 1.0 / WINDOW_S;
    for (i = 0; i < HOT_KEYS; i++) {
        struct hot_key *key = &hot->keys[i];

        key->rank *= kept;
        key->reads *= kept;
        key->writes *= kept;
        key->samples *= kept;
    }
}

static struct hot_key *
find_or_replace(struct hot_keys *hot, uint32_t db, struct bytes name)
{
    uint64_t hash = hash_mix(hash_plain(name), db);
    struct hot_key *set = &hot->keys[hash % (HOT_KEYS / WAYS) * WAYS];
    struct hot_key *least = set;
    uint32_t i;

    for (i = 0; i < WAYS; i++) {
        if (set[i].hash == hash) return &set[i];
        if (set[i].rank < least->rank) least = &set[i];
    }
    least->hash = hash;
    least->reads = least->writes = least->samples = 0;
    least->db = db;
    least->name_bytes = (uint32_t)name.size;
    if (name.size > 0)
        memcpy(least->name, name.data, min_u64(name.size, sizeof(least->name)));
    return least;
}

void
hot_keys_add(struct hot_keys *hot, const struct cmd_call *call, uint32_t at,
             double weight)
{
    struct hot_key *key =
        find_or_replace(hot, call->client->db, call->args[at]);

    key->rank += weight;
    key->samples++;
    if (call->spec->flags & CMD_WRITE) {
        key->writes += weight;
    } else {
        key->reads += weight;
    }
}

/* ---- sampling ---- */

uint32_t
hot_keys_find(const struct cmd_call *call, struct key_places *places)
{
    int32_t count = 0;

    places->at = call->arg_count > ARRAY_LEN(places->few)
                     ? mem_try(call->arg_count * sizeof(*places->at))
                     : places->few;
    if (places->at != NULL && call->spec->key_shape != CMD_KEYS_NONE)
        count = cmd_keys(call->spec, call->args, call->arg_count, places->at);
    return count > 0 ? (uint32_t)count : 0;
}

void
key_places_deinit(struct key_places *places)
{
    if (places->at != places->few) mem_free(places->at);
}

/* Of many keys, some neighbours stand for all. */
static void
count_keys(const struct cmd_call *call, const uint32_t *at, uint32_t count)
{
    struct hot_sampler *sampler = &call->env->hot_sampler;
    struct hot_keys *hot = &call->env->shared->hot_keys;
    uint32_t taken = (uint32_t)min_u64(count, KEYS_PER_SAMPLE), i;
    uint32_t first = (uint32_t)rng_below(&sampler->rng, count);
    double weight =
        (double)(1U << sampler->shift) * (double)count / (double)taken;

    lock_take(&hot->lock);
    decay(hot, call->env->now_ms);
    for (i = 0; i < taken; i++)
        hot_keys_add(hot, call, at[(first + i) % count], weight);
    lock_drop(&hot->lock);
}

static void
choose_skip(struct hot_sampler *sampler)
{
    sampler->skip =
        (uint32_t)rng_below(&sampler->rng, (UINT64_C(2) << sampler->shift) - 1);
}

void
hot_keys_sample(const struct cmd_call *call)
{
    struct hot_sampler *sampler = &call->env->hot_sampler;
    struct key_places places;
    uint32_t count = hot_keys_find(call, &places);

    if (count > 0) count_keys(call, places.at, count);
    key_places_deinit(&places);
    if (++sampler->taken == TAKEN_MOST) {
        sampler->shift += sampler->shift < SHIFT_MOST;
        sampler->taken = TAKEN_MOST / 2;
    }
    choose_skip(sampler);
}

void
hot_keys_tick(struct hot_sampler *sampler, int64_t now_ms)
{
    if (now_ms - sampler->since_ms < PERIOD_MS) return;
    if (sampler->taken < TAKEN_LEAST && sampler->shift > 0) {
        sampler->shift--;
        sampler->skip /= 2;
    }
    sampler->taken = 0;
    sampler->since_ms = now_ms;
}

/* ---- the command ---- */

static int
by_uses(const void *one, const void *other)
{
    const struct hot_key *a = one, *b = other;
    double uses_a = a->reads + a->writes, uses_b = b->reads + b->writes;

    return (uses_a < uses_b) - (uses_a > uses_b);
}

void
hot_keys_sort(struct hot_key *keys, uint32_t count)
{
    qsort(keys, count, sizeof(*keys), by_uses);
}

/* A steady rate adds up to this many seconds' worth of uses. */
static double
window_s(int64_t now_ms)
{
    return WINDOW_S - 1 + (double)(now_ms % 1000) / 1000;
}

/* Copy the keys that are worth reporting, and return their number. */
static uint32_t
copy_keys(struct hot_keys *hot, int64_t now_ms, struct hot_key *out)
{
    uint32_t count = 0, i;

    lock_take(&hot->lock);
    decay(hot, now_ms);
    for (i = 0; i < HOT_KEYS; i++) {
        const struct hot_key *key = &hot->keys[i];

        if (key->samples >= SAMPLES_LEAST &&
            key->reads + key->writes >= window_s(now_ms))
            out[count++] = *key;
    }
    lock_drop(&hot->lock);
    return count;
}

static void
put_key(struct reply *reply, const struct hot_key *key, double seconds)
{
    reply_map(reply, 5);
    reply_bulk_str(reply, "key");
    reply_bulk(reply, hot_key_name(key));
    admin_pair_int(reply, "key_bytes", key->name_bytes);
    admin_pair_int(reply, "db", key->db);
    admin_pair_int(reply, "reads_per_s",
                   (int64_t)(2 * key->reads / seconds + 1) / 2);
    admin_pair_int(reply, "writes_per_s",
                   (int64_t)(2 * key->writes / seconds + 1) / 2);
}

void
hot_keys_command(struct cmd_call *call)
{
    int64_t wanted = DEFAULT_COUNT, now_ms = call->env->now_ms;
    struct hot_key *keys;
    uint32_t count, i;

    if (call->arg_count > 2) {
        admin_syntax_error(call);
        return;
    }
    if (call->arg_count == 2 && !cmd_int_arg(call, 1, &wanted)) return;
    if (wanted < 1) {
        reply_error(call->reply, "ERR the count must be positive");
        return;
    }
    keys = mem_must_array(NULL, HOT_KEYS, sizeof(*keys));
    count = copy_keys(&call->env->shared->hot_keys, now_ms, keys);
    hot_keys_sort(keys, count);
    count = (uint32_t)min_u64(count, (uint64_t)wanted);
    reply_array(call->reply, count);
    for (i = 0; i < count; i++)
        put_key(call->reply, &keys[i], window_s(now_ms));
    mem_free(keys);
}
