/*
 * precedence.h - which earlier commands of its connection a command follows,
 * when their slots differ (see "Precedence" in coord/README).
 */
#ifndef REDIS_COMMAND_PRECEDENCE_H
#define REDIS_COMMAND_PRECEDENCE_H

#include "redis/command/command.h"

enum precedence {
    PRECEDENCE_OTHER, /* reads, EXPIRE, trims: after a lock, and before an
                         unlock */
    PRECEDENCE_LOCK,
    PRECEDENCE_DATA,
    PRECEDENCE_EXEC,
    PRECEDENCE_INDEX,
    PRECEDENCE_PUSH,
    PRECEDENCE_UNLOCK,  /* a deletion or script, which may release a lock */
    PRECEDENCE_RELEASE, /* the same on a known lock:
                           coord/queue/queue_precedence.c */
    PRECEDENCE_COUNT,
};

enum { PRECEDENCE_ALL = (1 << PRECEDENCE_COUNT) - 1 };

/* For the column of struct cmd_spec. */
enum precedence precedence_of_row(const struct cmd_spec *row);
enum precedence precedence_of_set(const struct bytes *args, uint32_t count);

static inline enum precedence
precedence_of(const struct cmd_spec *spec, const struct bytes *args,
              uint32_t count)
{
    return count > 3 && spec->classify == write_class_set
               ? precedence_of_set(args, count)
               : (enum precedence)spec->precedence;
}

/* Return a bit for each precedence that this one follows. */
static inline uint8_t
precedence_follows(enum precedence precedence)
{
    static const uint8_t masks[PRECEDENCE_COUNT] = {
        [PRECEDENCE_OTHER] = 1 << PRECEDENCE_LOCK,
        [PRECEDENCE_DATA] = 1 << PRECEDENCE_LOCK,
        [PRECEDENCE_EXEC] = (1 << PRECEDENCE_EXEC) - (1 << PRECEDENCE_LOCK),
        [PRECEDENCE_INDEX] = (1 << PRECEDENCE_INDEX) - (1 << PRECEDENCE_LOCK),
        [PRECEDENCE_PUSH] = (1 << PRECEDENCE_PUSH) - (1 << PRECEDENCE_LOCK),
        [PRECEDENCE_UNLOCK] = (1 << PRECEDENCE_UNLOCK) - 1,
        [PRECEDENCE_RELEASE] = (1 << PRECEDENCE_RELEASE) - 1,
    };

    return masks[precedence];
}

#endif
