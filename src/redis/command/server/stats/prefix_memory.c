/*
 * A key counts for its first prefix and for its second: "app:" and "app:cart:".
 * Each level has its own table, so that a second part that is an id cannot push
 * out first prefixes. The tables are Space-Saving, as in hot_keys.c, ranked by
 * bytes. A row reports only what it has seen since it entered the table.
 *
 * The sweep goes in slot order, which is random with respect to names. Until
 * the first one ends, its figures are scaled up to the number of keys.
 */
#include "redis/command/server/stats/prefix_memory.h"

#include "base/hash.h"
#include "base/memory.h"
#include "redis/command/server/admin.h"
#include "storage/store/sweep.h"

#include <stdlib.h>

enum {
    LEVELS = 2,
    ROWS = 256, /* of each level */
    WAYS = 8,
    ROWS_REPORTED = 64,
    NAME_BYTES = 64,
    STEP_KEYS = 2048,
    REST_MS = 5000, /* between sweeps */
    IDLE_MS = 60000,
};

struct row {
    uint64_t hash, rank, bytes, keys;
    uint8_t size, parent_size;
    char name[NAME_BYTES];
};

struct totals {
    uint64_t bytes, keys;
    struct row rows[LEVELS][ROWS];
};

struct census {
    struct store *store;
    struct sweep at;
    int64_t asked_ms, ended_ms;
    bool has_ended;
    struct totals running, last;
};

/* ---- counting ---- */

/* Return the size of the prefix that ends at the first delimiter behind `from`,
 * or 0. A part has at least one byte, so ":1:a" begins with ":1:". */
static size_t
prefix_size(struct bytes key, size_t from, const char *delimiters)
{
    size_t i;

    for (i = from + 1; i < key.size; i++) {
        if (key.data[i] == delimiters[0] ||
            (delimiters[1] != '\0' && key.data[i] != '\0' &&
             strchr(delimiters, key.data[i]) != NULL))
            return i + 1;
    }
    return 0;
}

static void
add_key(struct row *rows, struct bytes name, size_t parent_size, uint64_t bytes)
{
    uint64_t hash = hash_plain(name);
    struct row *set = &rows[hash % (ROWS / WAYS) * WAYS], *row = set;
    uint32_t i;

    for (i = 0; i < WAYS && row->hash != hash; i++)
        if (set[i].hash == hash || set[i].rank < row->rank) row = &set[i];
    if (row->hash != hash) {
        row->hash = hash;
        row->bytes = row->keys = 0;
        row->size = (uint8_t)name.size;
        row->parent_size = (uint8_t)parent_size;
        memcpy(row->name, name.data, name.size);
    }
    row->rank += bytes;
    row->bytes += bytes;
    row->keys++;
}

static void
count_key(void *self, const struct object *object)
{
    struct census *census = self;
    struct totals *totals = &census->running;
    uint64_t bytes = store_usage(census->store, object);
    struct bytes key = object_key(object);
    const char *delimiters = ":";
    size_t first, second;

    key.size = min_u64(key.size, NAME_BYTES);
    first = prefix_size(key, 0, delimiters);
    if (first == 0) {
        delimiters = "/|.-_#";
        first = prefix_size(key, 0, delimiters);
    }
    second = first > 0 ? prefix_size(key, first, delimiters) : 0;
    totals->bytes += bytes;
    totals->keys++;
    add_key(totals->rows[0], bytes_of(key.data, first), 0, bytes);
    if (second > 0)
        add_key(totals->rows[1], bytes_of(key.data, second), first, bytes);
}

static void
advance(struct census *census, const struct cmd_env *env)
{
    if (census->has_ended && env->now_ms - census->ended_ms < REST_MS) return;
    if (!sweep_step(census->store, &census->at, STEP_KEYS, env->wall_ms,
                    count_key, census))
        return;
    census->last = census->running;
    census->has_ended = true;
    census->ended_ms = env->now_ms;
    census->at = (struct sweep){0};
    memset(&census->running, 0, sizeof(census->running));
}

void
prefix_memory_deinit(struct prefix_memory *memory)
{
    mem_free(memory->census);
    memory->census = NULL;
}

void
prefix_memory_tick(struct cmd_env *env)
{
    struct prefix_memory *memory = &env->shared->prefix_memory;

    lock_take(&memory->lock);
    if (memory->census != NULL &&
        env->now_ms - memory->census->asked_ms > IDLE_MS)
        prefix_memory_deinit(memory);
    if (memory->census != NULL) advance(memory->census, env);
    lock_drop(&memory->lock);
}

/* ---- the command ---- */

static int
by_bytes(const void *one, const void *other)
{
    const struct row *a = one, *b = other;

    return (a->bytes < b->bytes) - (a->bytes > b->bytes);
}

static void
put_scaled(struct reply *reply, uint64_t bytes, uint64_t keys, double scale)
{
    admin_pair_int(reply, "bytes", (int64_t)((double)bytes * scale + 0.5));
    admin_pair_int(reply, "keys", (int64_t)((double)keys * scale + 0.5));
}

/* Sorts the rows. Returns how many it wrote. */
static uint32_t
put_rows(struct reply *reply, struct row *rows, double scale)
{
    uint32_t i;

    qsort(rows, ROWS, sizeof(*rows), by_bytes);
    for (i = 0; i < ROWS_REPORTED && rows[i].keys > 0; i++) {
        reply_map(reply, 4);
        reply_bulk_str(reply, "prefix");
        reply_bulk(reply, bytes_of(rows[i].name, rows[i].size));
        reply_bulk_str(reply, "parent");
        reply_bulk(reply, bytes_of(rows[i].name, rows[i].parent_size));
        put_scaled(reply, rows[i].bytes, rows[i].keys, scale);
    }
    return i;
}

/* Note the request, and copy the figures. Return true if a sweep has ended. */
static bool
ask(const struct cmd_call *call, struct totals *totals)
{
    struct prefix_memory *memory = &call->env->shared->prefix_memory;
    bool has_ended;

    lock_take(&memory->lock);
    if (memory->census == NULL)
        memory->census = mem_must_zero(sizeof(*memory->census));
    memory->census->store = call->store;
    memory->census->asked_ms = call->env->now_ms;
    has_ended = memory->census->has_ended;
    *totals = has_ended ? memory->census->last : memory->census->running;
    lock_drop(&memory->lock);
    return has_ended;
}

void
prefix_memory_command(struct cmd_call *call)
{
    struct totals *totals = mem_must(sizeof(*totals));
    bool is_complete = ask(call, totals);
    struct reply *reply = call->reply;
    uint32_t count = 0, i;
    uint64_t keys = store_count_all(call->store);
    double scale = 1;
    size_t place;

    if (!is_complete && totals->keys > 0)
        scale = (double)keys / (double)totals->keys;
    reply_map(reply, 5);
    reply_bulk_str(reply, "complete");
    reply_bool(reply, is_complete);
    admin_pair_int(reply, "sampled_keys", (int64_t)totals->keys);
    put_scaled(reply, totals->bytes, totals->keys, scale);
    reply_bulk_str(reply, "prefixes");
    place = reply_defer(reply);
    for (i = 0; i < LEVELS; i++)
        count += put_rows(reply, totals->rows[i], scale);
    reply_set_array(reply, place, count);
    mem_free(totals);
}
