/*
 * source.h - an ordinary connection to the Redis server that is being migrated.
 */
#ifndef CTL_SOURCE_H
#define CTL_SOURCE_H

#include "ctl/key_list.h"
#include "ctl/pipeline.h"

enum { SOURCE_KEYS_MAX = 256 }; /* in one source_dump() */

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
};

/* The values of some keys at one instant. */
struct source_values {
    struct source_value values[SOURCE_KEYS_MAX];
    int64_t offset;    /* in the replication stream */
    redisReply *reply; /* holds the payloads; the caller frees it */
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
bool source_dump(struct source *source, const struct key_name *keys,
                 uint32_t count, struct source_values *out);
/* Add the keys that a command names. */
bool source_find_keys(struct source *source, uint64_t db,
                      const struct bytes *args, uint32_t count,
                      struct key_list *keys);

#endif
