#include "redis/command/container.h"

#include "base/memory.h"
#include "storage/store/eviction/overhead.h"

enum {
    MARGIN_SHARE = 64,   /* of the limit: no request may take it */
    NEAR_SHARE = 32,     /* with less of it left, freed pages matter */
    STALE_SHARE = 2,     /* of the reported data: less is left after a flush */
    FOLLOWER_COPIES = 2, /* the entry and the object */
};

static bool
is_checked(const struct cmd_shared *shared)
{
    return shared->facts.memory_limit_bytes > 0 &&
           !settings_is_set(shared->settings,
                            SETTING_CLIENT_QUERY_BUFFER_LIMIT);
}

static uint64_t
left_after(const struct cmd_shared *shared, uint64_t needed)
{
    uint64_t limit = shared->facts.memory_limit_bytes;

    limit -= limit / MARGIN_SHARE;
    return limit - min_u64(limit, needed);
}

/* This worker's earlier writes have made their copies by now. */
static uint64_t
promised_to_others(const struct cmd_env *env)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < env->shared->worker_count; i++) {
        if (i != env->worker) bytes += env->shared->envs[i].promised_bytes;
    }
    return bytes;
}

static uint64_t
estimated_room(const struct cmd_env *env, uint64_t held)
{
    return left_after(env->shared,
                      promised_to_others(env) +
                          store_needed_bytes(env->shared->store, held));
}

static uint64_t
measured_room(const struct cmd_env *env, uint64_t held)
{
    const struct process_facts *facts = &env->shared->facts;
    uint64_t resident =
        facts->measure_bytes != NULL ? facts->measure_bytes() : 0;

    if (resident == 0) return estimated_room(env, held);
    return left_after(env->shared, promised_to_others(env) + resident -
                                       min_u64(resident, held));
}

/* The allocator keeps freed pages for a second. Near the limit they must go,
 * because a larger block cannot reuse them. */
uint64_t
container_room(const struct cmd_env *env, uint64_t held, uint64_t wanted)
{
    uint64_t limit = env->shared->facts.memory_limit_bytes, room;

    if (!is_checked(env->shared)) return INT64_MAX;
    room = measured_room(env, held);
    if (room >= wanted + limit / NEAR_SHARE) return room;
    mem_purge();
    return measured_room(env, held);
}

static uint64_t
data_bytes(const struct cmd_shared *shared)
{
    return store_needed_bytes(shared->store, INT64_MAX);
}

struct container_figures
container_own_figures(const struct cmd_env *env)
{
    const struct cmd_shared *shared = env->shared;

    if (!is_checked(shared)) return (struct container_figures){0};
    return (struct container_figures){left_after(shared, 0),
                                      left_after(shared, data_bytes(shared))};
}

/* A report can be many seconds old. If this node has less data than that says,
 * as after a flush, the others probably have too. */
static bool
fits_followers(const struct cmd_shared *shared, uint64_t bytes)
{
    uint64_t limit = shared->peer_limit_bytes, wanted = FOLLOWER_COPIES * bytes;

    return limit == 0 || wanted <= shared->peer_room_bytes ||
           wanted + data_bytes(shared) <= limit;
}

/* The request, the object and, in a ring, the entry. */
static uint64_t
copies_of_set(const struct cmd_env *env)
{
    return env->router != NULL ? 3 : 2;
}

bool
container_may_receive(const struct cmd_env *env, uint64_t bytes, uint64_t held)
{
    return bytes <= CONTAINER_LARGE || !is_checked(env->shared) ||
           copies_of_set(env) * bytes <= estimated_room(env, held);
}

/* Either figure can be too low. The estimate counts large blocks as they are
 * rounded up, and the measurement counts a buffer that is about to be freed. */
static bool
fits(const struct cmd_env *env, uint64_t wanted, uint64_t held,
     uint64_t entry_bytes)
{
    return !is_checked(env->shared) ||
           (fits_followers(env->shared, entry_bytes) &&
            (wanted <= container_room(env, held, wanted) ||
             wanted <= estimated_room(env, held)));
}

bool
container_fits_write(const struct cmd_env *env, uint64_t bytes, uint64_t held)
{
    return bytes <= CONTAINER_LARGE ||
           fits(env, copies_of_set(env) * bytes, held, bytes);
}

/* A full node must be able to shrink, so this may take the margin. */
bool
container_fits_request(const struct cmd_env *env, uint64_t bytes)
{
    uint64_t margin = env->shared->facts.memory_limit_bytes / MARGIN_SHARE;

    return bytes <= margin + container_room(env, 0, bytes);
}

/* As in container_admit(), the promise comes first. */
bool
container_admit_move(struct cmd_env *env, uint64_t bytes)
{
    uint64_t before = env->promised_bytes;

    if (bytes <= CONTAINER_LARGE) return true;
    env->promised_bytes = max_u64(before, bytes);
    if (bytes <= container_room(env, 0, bytes)) return true;
    env->promised_bytes = before;
    return false;
}

/* A collection also records its change set. */
uint64_t
container_copies_of(const struct cmd_spec *spec)
{
    return strcmp(spec->group, "string") == 0 ? 1 : 2;
}

/* The promise comes first, so that two workers cannot miss each other. */
bool
container_admit(struct cmd_env *env, uint64_t more, uint64_t entry_bytes)
{
    env->promised_bytes = more;
    env->has_refused_large = more > 0 && !fits(env, more, 0, entry_bytes);
    if (env->has_refused_large) env->promised_bytes = 0;
    return !env->has_refused_large;
}

/* The followers do not have the stored bytes yet. But a full node has evicted
 * as much for them, so they are discounted only if the reports are far off. */
bool
container_admit_stored(struct cmd_env *env, uint64_t more, uint64_t entry_bytes,
                       uint64_t stored)
{
    const struct cmd_shared *shared = env->shared;
    uint64_t limit = shared->peer_limit_bytes, data = data_bytes(shared);
    uint64_t reported = limit - min_u64(limit, shared->peer_room_bytes);
    uint64_t before = data - min_u64(data, stored);
    bool was_emptied = before < reported / STALE_SHARE &&
                       before + FOLLOWER_COPIES * entry_bytes <= limit;

    return container_admit(env, more, was_emptied ? 0 : entry_bytes);
}

/* With a commit log, each owner also builds a collection's change for that. A
 * key that moves is in the ring already, so it is treated like a repair. */
bool
container_admit_call(const struct cmd_call *call, uint64_t bytes)
{
    struct cmd_env *env = call->env;
    uint64_t copies, logged;

    if (bytes <= CONTAINER_LARGE || call->spec->route == CMD_ROUTE_PEER_MOVE)
        return true;
    copies = container_copies_of(call->spec);
    logged = copies > 1 && (call->spec->flags & CMD_DENYOOM) &&
                     env->shared->log != NULL
                 ? bytes
                 : 0;
    copies += env->router != NULL;
    return container_admit(env, copies * bytes + logged, bytes + logged);
}
