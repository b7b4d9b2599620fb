/*
 * buffer_budget.h - how many bytes of large values a worker has in flight.
 */
#ifndef REDIS_COMMAND_BUFFER_BUDGET_H
#define REDIS_COMMAND_BUFFER_BUDGET_H

#include "redis/command/command.h"

enum { BUFFER_BUDGET_FROM = 64 * 1024 }; /* smaller ones never wait for it */

/* Requests and replies each have a budget of this size. */
static inline uint64_t
buffer_budget_bytes(const struct cmd_env *env)
{
    enum { SHARE = 64, LEAST = 1 << 20, MOST = 32 << 20 };
    uint64_t memory =
        (uint64_t)settings_int(env->shared->settings, SETTING_MAXMEMORY);
    uint64_t workers = max_u64(env->shared->worker_count, 1);

    if (memory == 0) return MOST;
    return min_u64(max_u64(memory / SHARE / workers, LEAST), MOST);
}

/* Return how many bytes of replies a worker's series, or its windows, may keep.
 * The clients' budget sees those only once they reach a queue. */
static inline uint64_t
buffer_budget_unseen(const struct cmd_env *env)
{
    enum { SHARE = 8, LEAST = 8 << 20 };

    if (env->limits.is_tight) return LEAST;
    return max_u64(env->limits.clients_bytes / SHARE /
                       max_u64(env->shared->worker_count, 1),
                   LEAST);
}

/* Return true if a further reply would only add to what the client has not
 * read. A few bytes do not count: the node delays +QUEUED until EXEC has its
 * reply, so that EXEC must not wait for them. */
static inline bool
buffer_budget_is_unread(const struct client *client)
{
    enum { FEW_BYTES = 8 * 1024 };

    return client->out_used > FEW_BYTES;
}

/* Return what a worker's clients hold: buffers, and queued commands. */
static inline uint64_t
buffer_budget_of_worker(const struct cmd_env *env)
{
    return metric_get(&env->metrics.client_buffers_bytes) +
           metric_get(&env->metrics.clients_queued_bytes);
}

/* The same for all workers. */
static inline uint64_t
buffer_budget_held(const struct cmd_shared *shared)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < shared->worker_count; i++)
        bytes += buffer_budget_of_worker(&shared->envs[i]);
    return bytes;
}

#endif
