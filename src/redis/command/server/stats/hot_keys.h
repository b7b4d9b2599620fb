/*
 * hot_keys.h - estimate which keys this node's clients use most.
 *
 * Each worker samples about 100 commands a second, whatever its load. A sample
 * stands for all commands since the previous one. The node counts samples in a
 * table of fixed size, and the counts decay by an eighth each second.
 *
 * Zeroed memory is a valid sampler and an empty table.
 */
#ifndef REDIS_COMMAND_SERVER_STATS_HOT_KEYS_H
#define REDIS_COMMAND_SERVER_STATS_HOT_KEYS_H

#include "base/bytes.h"
#include "base/lock.h"
#include "base/rng.h"
#include "redis/command/server/stats/request_mix.h"

enum { HOT_KEYS = 256, HOT_KEY_NAME_BYTES = 128 };

struct hot_key {
    uint64_t hash; /* of the whole name and the database */
    double rank;   /* reads and writes, plus the rank of the key it replaced */
    double reads, writes, samples;
    uint32_t db, name_bytes;
    char name[HOT_KEY_NAME_BYTES]; /* a longer one is truncated */
};

static inline struct bytes
hot_key_name(const struct hot_key *key)
{
    return bytes_of(key->name, min_u64(key->name_bytes, sizeof(key->name)));
}

/* One per node, and one for each metric of HOTKEYS (usage.h). */
struct hot_keys {
    struct lock lock;
    int64_t second; /* monotonic; of the last decay */
    struct hot_key keys[HOT_KEYS];
    struct request_mix mix; /* of the same samples */
};

/* One per worker. */
struct hot_sampler {
    uint32_t skip;  /* commands before the next sample */
    uint32_t shift; /* one command in 1 << shift is sampled */
    uint32_t taken; /* samples since since_ms */
    int64_t since_ms;
    struct rng rng;
};

struct cmd_call;

/* The indexes of a command's keys. */
struct key_places {
    uint32_t *at;
    uint32_t few[64];
};

/* Return the number of keys. The arity must be right. */
uint32_t hot_keys_find(const struct cmd_call *call, struct key_places *places);
void key_places_deinit(struct key_places *places);
/* Add to the count of the key in argument `at`. The caller locks the table. */
void hot_keys_add(struct hot_keys *hot, const struct cmd_call *call,
                  uint32_t at, double weight);
/* Put the keys with the most reads and writes first. */
void hot_keys_sort(struct hot_key *keys, uint32_t count);

/* Count a command that has passed its gates, and choose the next `skip`. */
void hot_keys_sample(const struct cmd_call *call);
/* Sample more often if traffic has fallen. */
void hot_keys_tick(struct hot_sampler *sampler, int64_t now_ms);
/* KULA.HOTKEYS [count] */
void hot_keys_command(struct cmd_call *call);

#endif
