/*
 * outbox.h - messages and keyspace events that wait for their command.
 *
 * A handler sends nothing. It appends to its worker's outbox, which is emptied
 * when the outermost command has taken effect. A transaction that is rolled
 * back or staged must first discard or take what it added, and must not leave
 * anything there while it is suspended.
 */
#ifndef REDIS_COMMAND_OUTBOX_H
#define REDIS_COMMAND_OUTBOX_H

#include "redis/command/command.h"

struct item;

static inline size_t
outbox_mark(const struct cmd_env *env)
{
    return env->outbox.used;
}

/* Return false without memory, or if the outbox is full. */
bool outbox_add(struct cmd_call *call, const struct item *item);

/* Drop what was added since the mark. */
static inline void
outbox_discard(struct cmd_env *env, size_t mark)
{
    if (mark < env->outbox.used) env->outbox.used = mark;
}

/* Move what was added since the mark to the end of `out`. The bytes are opaque
 * and can be concatenated. They are lost if there is no memory. */
void outbox_take(struct cmd_env *env, size_t mark, struct buf *out);
/* Append taken bytes, on any worker of any node. They need not be trusted. */
void outbox_restore(struct cmd_env *env, struct bytes taken);

/* The command has ended, and its slots are still locked. A node without a ring
 * sends its messages and events now, ahead of those of other threads. */
void outbox_send_locked(struct cmd_call *call);

#endif
