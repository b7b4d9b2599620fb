/*
 * savepoint.h - a state of a call's locked slots that can be restored.
 */
#ifndef REDIS_COMMAND_TXN_SAVEPOINT_H
#define REDIS_COMMAND_TXN_SAVEPOINT_H

#include "redis/command/outbox.h"
#include "storage/persist/journal.h"
#include "storage/store/write_context.h"
#include "storage/txn/saved_keys.h"

struct savepoint {
    struct saved_keys keys; /* add each before its first write */
    struct context_mark context;
    size_t journal, outbox;
};

/* With `covers_context`, the changes for the followers are restored too. */
static inline void
savepoint_begin(struct savepoint *point, const struct cmd_call *call,
                bool covers_context)
{
    const struct cmd_env *env = call->env;

    point->outbox = outbox_mark(env);
    point->journal = 0;
    point->context = (struct context_mark){0};
    if (env->slot_count == 0) return;
    point->journal = journal_group_mark(call->store, env->slots[0]);
    if (covers_context && call->key_count > 0)
        point->context = write_context_mark(call->store, call->keys[0].slot);
}

static inline void
savepoint_restore(struct savepoint *point, const struct cmd_call *call)
{
    saved_keys_restore(&point->keys, call->store);
    outbox_discard(call->env, point->outbox);
    if (call->env->slot_count == 0) return;
    journal_group_discard(call->store, call->env->slots[0], point->journal);
    write_context_discard(point->context);
}

#endif
