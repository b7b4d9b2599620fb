/*
 * zset.h - the update rule of ZADD, which GEOADD shares.
 */
#ifndef REDIS_COMMAND_DATA_ZSET_H
#define REDIS_COMMAND_DATA_ZSET_H

#include "storage/types/collection.h"

enum zadd_flag {
    ZADD_NX = 1 << 0,
    ZADD_XX = 1 << 1,
    ZADD_CH = 1 << 2,
    ZADD_GT = 1 << 3,
    ZADD_LT = 1 << 4,
    ZADD_INCR = 1 << 5,
};

/* Collect the options in `allowed` from argument 2 on. Return the index of the
 * first other argument. */
uint32_t zset_parse_flags(const struct bytes *args, uint32_t count,
                          uint32_t allowed, uint32_t *flags);
/* Set the score if the flags, without INCR, allow it. Return true if the reply
 * counts this member. */
bool zset_add(struct collection *zset, struct bytes name, double score,
              uint32_t flags);

#endif
