/*
 * What the commands of one worker share: room for keys and slots, and limits
 * that are read from the directives once in each tick.
 */
#include "base/fiber.h"
#include "base/memory.h"
#include "base/ticks.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/clock.h"
#include "redis/command/key_locks.h"
#include "redis/command/reply_size.h"
#include "redis/command/txn/nest.h"
#include "storage/store/eviction/overhead.h"
#include "storage/store/eviction/policy.h"
#include "storage/txn/saved_keys.h"

enum {
    KEYS_ROOM_KEPT = 4096,  /* more is given back with the next tick */
    AHEAD_LEAST = 16 << 20, /* for unread pipelines; see ahead_limit() */
    AHEAD_CONFIGURED = 128 << 20,
    BUFFER_LEAST = 64 << 20, /* of the limits, however little memory is free */
    REPLY_LEAST = 8 << 20,   /* likewise, beside the data of a full node */
    REPLY_SLACK = 16 << 20,  /* the freed blocks behind a growing reply */
    CLIENTS_LEAST = 128 << 10, /* of maxmemory-clients, as in Redis */
    CLIENTS_LEAST_SHARE = 32,  /* of the limit, if maxmemory leaves nothing */
    SESSION_BYTES = 1536,      /* of an idle connection without TLS */
    CLOCK_US = 500,            /* cmd_limits.clock_ticks */
};

void
cmd_env_init(struct cmd_env *env, struct cmd_shared *shared, uint32_t worker)
{
    env->shared = shared;
    env->worker = worker;
    env->hot_sampler.rng.state = worker;
    env->stats = mem_must_zero(cmd_count() * sizeof(*env->stats));
    env->slots = mem_must_array(NULL, SLOT_COUNT, sizeof(*env->slots));
    env->limits.turn_bytes = CMD_TURN_BYTES;
    env->limits.keeps_buffers = true;
    cmd_env_refresh(env);
}

void
cmd_env_deinit(struct cmd_env *env)
{
    mem_free(env->unordered_users);
    uint32_t i;

    for (i = 0; env->stats != NULL && i < cmd_count(); i++)
        mem_free(env->stats[i].latency);
    mem_free(env->stats);
    env->stats = NULL;
    mem_free(env->slots);
    mem_free(env->batch);
    key_locks_list_deinit(&env->keys);
    key_locks_list_deinit(&env->outer_keys);
    local_nest_free(env->local_nest);
    if (env->branch_undo != NULL) saved_keys_deinit(env->branch_undo);
    mem_free(env->branch_undo);
    mem_free(env->known_counts);
    for (i = 0; i < ARRAY_LEN(env->keyspace_lines); i++)
        buf_deinit(&env->keyspace_lines[i].text);
    buf_deinit(&env->scratch);
    buf_deinit(&env->outbox);
    buf_deinit(&env->handler_events);
    mem_free(env->topics);
    txn_deinit(&env->txn);
}

static struct cmd_out_limit
out_limit(const struct settings *settings, enum output_class which)
{
    struct output_limit limit = settings_output_limit(settings, which);

    return (struct cmd_out_limit){.hard_bytes = (uint64_t)limit.hard_bytes,
                                  .soft_bytes = (uint64_t)limit.soft_bytes,
                                  .soft_ms = limit.soft_s * 1000};
}

/* What one command over very many keys has made large. */
static void
keys_trim(struct cmd_env *env)
{
    if (env->keys.room > KEYS_ROOM_KEPT) key_locks_list_deinit(&env->keys);
    if (env->outer_keys.room > KEYS_ROOM_KEPT)
        key_locks_list_deinit(&env->outer_keys);
}

/* Publishes the maxima, and makes room for those of a new second. */
static void
refresh_recent(struct cmd_env *env)
{
    struct cmd_recent *recent = &env->recent;
    int64_t second = env->now_ms / 1000;
    uint64_t input = 0, output = 0;
    uint32_t i;

    for (i = 0; i < CMD_RECENT_SECONDS; i++) {
        input = max_u64(input, recent->input[i]);
        output = max_u64(output, recent->output[i]);
    }
    atomic_store_explicit(&env->metrics.recent_input_bytes, input,
                          memory_order_relaxed);
    atomic_store_explicit(&env->metrics.recent_output_bytes, output,
                          memory_order_relaxed);
    if (recent->second == second) return;
    recent->second = second;
    recent->at = (recent->at + 1) % CMD_RECENT_SECONDS;
    recent->input[recent->at] = recent->output[recent->at] = 0;
}

/* Return the host's memory that the process does not use. */
static uint64_t
spare_bytes(const struct cmd_env *env)
{
    const struct process_facts *facts = &env->shared->facts;
    uint64_t limit = facts->memory_limit_bytes;

    if (limit == 0) return INT64_MAX;
    return limit - min_u64(limit, metric_get(&facts->rss_bytes));
}

/* A buffer is copied when it grows, and again on its way to another node. */
static uint64_t
affordable_bytes(const struct cmd_env *env)
{
    if (env->shared->facts.memory_limit_bytes == 0) return INT64_MAX;
    return max_u64(BUFFER_LEAST,
                   spare_bytes(env) / (env->router != NULL ? 4 : 2));
}

/* Return the host's memory beyond the data. Unlike spare_bytes(), it does not
 * shrink while buffers take a full node above maxmemory. */
static uint64_t
beyond_data_bytes(const struct cmd_shared *shared)
{
    uint64_t limit = shared->facts.memory_limit_bytes;
    uint64_t most = (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY);
    uint64_t used;

    if (limit == 0) return INT64_MAX;
    used = (uint64_t)store_used_bytes(shared->store);
    if (most > 0) used = min_u64(used, most);
    return limit - min_u64(limit, used);
}

/* The other half is for copies, for links and for what cannot wait. */
static uint64_t
clients_limit(const struct cmd_shared *shared)
{
    int64_t bytes = settings_int(shared->settings, SETTING_MAXMEMORY_CLIENTS);

    if (bytes < 0) /* a percentage */
        bytes =
            settings_int(shared->settings, SETTING_MAXMEMORY) / 100 * -bytes;
    if (bytes == 0)
        bytes = (int64_t)max_u64(beyond_data_bytes(shared) / 2,
                                 shared->facts.memory_limit_bytes /
                                     CLIENTS_LEAST_SHARE);
    return max_u64((uint64_t)bytes, CLIENTS_LEAST);
}

/* Return the size of a reply whose copies fit beside the data. */
static uint64_t
reply_limit(const struct cmd_env *env)
{
    uint64_t bytes = beyond_data_bytes(env->shared);

    if (env->shared->facts.memory_limit_bytes == 0) return INT64_MAX;
    return max_u64(REPLY_LEAST,
                   env->router != NULL
                       ? bytes / 4
                       : (bytes - min_u64(bytes, REPLY_SLACK)) / 2);
}

/* Unread pipelines are read ahead only so far. In each tick a worker may take
 * its part of what is left, so one pipeline can get nearly all. */
static uint64_t
ahead_limit(const struct cmd_env *env)
{
    const struct settings *settings = env->shared->settings;
    uint64_t budget = max_u64(AHEAD_LEAST, spare_bytes(env) / 2);
    uint64_t held = 0;

    /* A pipeline's commands under way must not shorten it. */
    for (uint32_t i = 0; i < env->shared->worker_count; i++)
        held += metric_get(&env->shared->envs[i].metrics.client_buffers_bytes);
    if (settings_is_set(settings, SETTING_CLIENT_QUERY_BUFFER_LIMIT))
        budget = min_u64(
            budget, max_u64(AHEAD_CONFIGURED, 2 * env->limits.query_bytes));
    if (held >= budget) return 0;
    return metric_get(&env->metrics.client_buffers_bytes) +
           (budget - held) / max_u64(env->shared->worker_count, 1);
}

/* Estimate what connections take even when idle. OpenSSL's small blocks lie
 * between the freed ones of the handshakes. */
static uint64_t
connection_bytes(const struct cmd_shared *shared)
{
    uint64_t bytes = metric_get(&shared->facts.tls_bytes) / 2 * 3;

    for (uint32_t i = 0; i < shared->worker_count; i++)
        bytes += SESSION_BYTES *
                 metric_get(&shared->envs[i].metrics.clients_connected);
    return bytes;
}

static void
refresh_buffer_limits(struct cmd_env *env)
{
    const struct settings *settings = env->shared->settings;
    struct cmd_limits *limits = &env->limits;
    uint64_t affordable = affordable_bytes(env);
    uint64_t held = buffer_budget_held(env->shared);

    limits->query_bytes =
        (uint64_t)settings_int(settings, SETTING_CLIENT_QUERY_BUFFER_LIMIT);
    if (!settings_is_set(settings, SETTING_CLIENT_QUERY_BUFFER_LIMIT))
        limits->query_bytes = min_u64(limits->query_bytes, affordable);
    limits->ahead_bytes = ahead_limit(env);
    limits->clients_bytes = clients_limit(env->shared);
    if (env->worker == 0)
        store_note_clients(env->shared->store,
                           held + connection_bytes(env->shared));
    limits->out_pubsub = out_limit(settings, OUTPUT_PUBSUB);
    limits->out_normal = out_limit(settings, OUTPUT_NORMAL);
    limits->is_out_implied = limits->out_normal.hard_bytes == 0;
    if (limits->is_out_implied)
        limits->out_normal.hard_bytes = min_u64(
            min_u64(affordable, reply_limit(env)), reply_size_limit(env, true));
}

/* A threshold of -1 turns its log off, and is the greatest when unsigned. */
static uint64_t
large_limit(const struct settings *settings)
{
    return min_u64(
        (uint64_t)settings_int(settings,
                               SETTING_COMMANDLOG_REQUEST_LARGER_THAN),
        (uint64_t)settings_int(settings, SETTING_COMMANDLOG_REPLY_LARGER_THAN));
}

void
cmd_env_refresh(struct cmd_env *env)
{
    const struct settings *settings = env->shared->settings;
    int64_t slow = settings_int(settings, SETTING_SLOWLOG_LOG_SLOWER_THAN);
    int64_t spike = settings_int(settings, SETTING_LATENCY_MONITOR_THRESHOLD);
    uint64_t slow_us = slow < 0 ? UINT64_MAX : (uint64_t)slow;

    if (spike > 0) slow_us = min_u64(slow_us, (uint64_t)spike * 1000);
    env->limits.measures_usage = usage_is_wanted(env);
    env->limits.slow_us = env->limits.measures_usage ? 0 : slow_us;
    env->limits.large_bytes =
        env->limits.measures_usage ? 0 : large_limit(settings);
    env->limits.ranks_by_writes =
        settings_int(settings, SETTING_MAXMEMORY_POLICY) >=
            POLICY_ALLKEYS_LRM ||
        policy_has_lrm_rule(env->shared->store);
    if (env->limits.ranks_by_writes) env->limits.has_read_rules = true;
    env->limits.us_per_tick = ticks_per_us > 0 ? 1 / ticks_per_us : 0;
    env->limits.clock_ticks = (uint64_t)(ticks_per_us * CLOCK_US);
    env->limits.tracks_latency =
        settings_int(settings, SETTING_LATENCY_TRACKING) != 0;
    env->limits.pipeline_order =
        (uint8_t)settings_int(settings, SETTING_PIPELINE_ORDER);
    env->limits.has_set_isolation =
        settings_is_set(settings, SETTING_MULTI_KEY_ISOLATION);
    mem_free(env->unordered_users);
    env->unordered_users =
        settings_is_default(settings, SETTING_UNORDERED_USERS)
            ? NULL
            : settings_text(settings, SETTING_UNORDERED_USERS);
    refresh_buffer_limits(env);
    keys_trim(env);
    refresh_recent(env);
    hot_keys_tick(&env->hot_sampler, env->now_ms);
}

void
cmd_expect_kept_keys(struct cmd_shared *shared)
{
    uint32_t i;

    for (i = 0; i < shared->worker_count; i++)
        shared->envs[i].limits.has_read_rules = true;
}

USES_THREAD_LOCAL int64_t
cmd_clock_read(struct cmd_env *env)
{
    lock_has_slept = false;
    env->clock_ticks = env->ticks;
    if (env->shared->read_wall_us == NULL) return env->wall_ms;
    env->clock_us = max_u64(env->shared->read_wall_us(env->shared->host_self),
                            env->wall_us);
    return (int64_t)(env->clock_us / 1000);
}
