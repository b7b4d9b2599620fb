/*
 * hot_keys.h - estimate which keys this node's clients use most.
 *
 * Each worker samples about 100 commands a second, whatever its load. A sample
 * stands for all commands since the previous one. The node counts samples in a
 * table of fixed size, and the counts decay by an eighth each second.
 *
 * Zeroed memory is a valid sampler and an empty table.
 */
#ifndef COMMAND_HOT_KEYS_H
#define COMMAND_HOT_KEYS_H

#include "base/lock.h"
#include "base/rng.h"

enum { HOT_KEYS = 256, HOT_KEY_NAME_BYTES = 128 };

struct hot_key {
    uint64_t hash; /* of the whole name and the database */
    float rank;    /* reads and writes, plus the rank of the key it replaced */
    float reads, writes, samples;
    uint32_t db, name_bytes;
    char name[HOT_KEY_NAME_BYTES]; /* a longer one is truncated */
};

/* One per node. */
struct hot_keys {
    struct lock lock;
    int64_t second; /* monotonic; of the last decay */
    struct hot_key keys[HOT_KEYS];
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

/* Count a command that has passed its gates, and choose the next `skip`. */
void hot_keys_sample(const struct cmd_call *call);
/* Sample more often if traffic has fallen. */
void hot_keys_tick(struct hot_sampler *sampler, int64_t now_ms);
/* KULA.HOTKEYS [count] */
void hot_keys_command(struct cmd_call *call);

#endif
