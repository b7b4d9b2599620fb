/*
 * source.h - an ordinary connection to the Redis server that is being migrated.
 */
#ifndef CTL_SOURCE_H
#define CTL_SOURCE_H

#include "ctl/key_list.h"
#include "ctl/pipeline.h"

/* Must not be moved. */
struct source {
    struct ctl ctl;
    struct pipeline pipeline;
    bool has_exact_expiry; /* Redis 7 or later; else times are relative */
    bool is_cluster;
    struct buf commands; /* the cache of source_find_keys() */
};

struct source_value {
    struct bytes payload; /* of DUMP; empty if the key is absent */
    int64_t expire_ms;
    int64_t offset;    /* in the replication stream, when it was read */
    bool is_moved;     /* the key belongs to another node of a cluster */
    redisReply *reply; /* owned or NULL; holds this payload and later ones */
};

static inline bool
source_is_url(const char *word)
{
    return strstr(word, "://") != NULL;
}

/* The functions return false after setting the failure. source_close() must
 * follow in any case. */
bool source_open(struct source *source, const struct ctl *ctl, const char *url,
                 struct failure *failure);
void source_close(struct source *source);

/* Get the offset of the end of the replication stream. */
bool source_offset(struct source *source, int64_t *offset);
/* Find out whether the source is writing a snapshot or an append-only file. */
bool source_is_saving(struct source *source, bool *is_saving);
/* Read the keys at one instant; in a cluster, each run of keys with one slot.
 * source_release() must follow in any case. */
bool source_dump(struct source *source, const struct key_name *keys,
                 uint32_t count, struct source_value *values);
void source_release(struct source_value *values, uint32_t count);
/* Add the keys that a command names. */
bool source_find_keys(struct source *source, uint64_t db,
                      const struct bytes *args, uint32_t count,
                      struct key_list *keys);

#endif
