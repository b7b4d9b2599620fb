/*
 * rank.h - which earlier commands of its connection a command follows, when
 * their slots differ (utils/docs/internals/ranks.md).
 */
#ifndef REDIS_COMMAND_RANK_H
#define REDIS_COMMAND_RANK_H

#include "redis/command/command.h"

enum rank {
    RANK_OTHER, /* reads, EXPIRE, trims: after a lock, and before an unlock */
    RANK_LOCK,
    RANK_DATA,
    RANK_EXEC,
    RANK_INDEX,
    RANK_PUSH,
    RANK_UNLOCK,  /* a deletion or script, which may release a lock */
    RANK_RELEASE, /* the same on a known lock: coord/queue/ranking.c */
    RANK_COUNT,
};

enum { RANK_ALL = (1 << RANK_COUNT) - 1 };

/* For the column of struct cmd_spec. */
enum rank rank_of_row(const struct cmd_spec *row);
enum rank rank_of_set(const struct bytes *args, uint32_t count);

static inline enum rank
rank_of(const struct cmd_spec *spec, const struct bytes *args, uint32_t count)
{
    return count > 3 && spec->classify == write_class_set
               ? rank_of_set(args, count)
               : (enum rank)spec->rank;
}

/* Return a bit for each rank that this one follows. */
static inline uint8_t
rank_follows(enum rank rank)
{
    static const uint8_t masks[RANK_COUNT] = {
        [RANK_OTHER] = 1 << RANK_LOCK,
        [RANK_DATA] = 1 << RANK_LOCK,
        [RANK_EXEC] = (1 << RANK_EXEC) - (1 << RANK_LOCK),
        [RANK_INDEX] = (1 << RANK_INDEX) - (1 << RANK_LOCK),
        [RANK_PUSH] = (1 << RANK_PUSH) - (1 << RANK_LOCK),
        [RANK_UNLOCK] = (1 << RANK_UNLOCK) - 1,
        [RANK_RELEASE] = (1 << RANK_RELEASE) - 1,
    };

    return masks[rank];
}

#endif
