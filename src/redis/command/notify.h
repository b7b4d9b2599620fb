/*
 * notify.h - keyspace events and invalidations for what a command changed.
 *
 * While anybody in the ring listens, the dispatcher compares each key of a
 * command before and after its handler. A changed key is invalidated, and the
 * command's rule in notify_rules.c names its events. So most handlers do
 * nothing for this. Everything goes to the outbox.
 */
#ifndef REDIS_COMMAND_NOTIFY_H
#define REDIS_COMMAND_NOTIFY_H

#include "config/events.h"
#include "redis/command/command.h"

static inline uint32_t
notify_listening(const struct cmd_env *env)
{
    return atomic_load_explicit(&env->shared->hub_signals.listening,
                                memory_order_relaxed);
}

/* Run a handler through `run`, with its keys' slots locked. */
void notify_run(struct cmd_call *call, void (*run)(struct cmd_call *call));

/* For an event that only the handler can know of. It follows the events of the
 * command's rule, and precedes "del". An immediate repetition is dropped. */
void notify_event(struct cmd_call *call, enum events_class kind,
                  const char *event, const struct store_key *key);
/* A read has not found the key. */
void notify_miss(struct cmd_call *call, const struct store_key *key);
/* A database was flushed. */
void notify_flush(struct cmd_call *call);

struct item;

/* A write in a script or transaction may be undone, and then finds the same key
 * expired again. If one is running on the slot, put the event of the expiry
 * into its outbox and return true. The slot must be locked. */
bool notify_defer_expiry(const struct store *store, uint32_t slot,
                         const struct item *event);

struct key_set;

/* For a command of a cross-node transaction, which can run several times and at
 * several primaries. Of what it has added to the outbox since the mark, keep
 * the changes to the `committed` keys. If that is NULL, keep its misses
 * instead. */
void notify_sift(struct cmd_env *env, size_t mark,
                 const struct key_set *committed);

#endif
