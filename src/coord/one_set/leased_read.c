#include "coord/one_set/leased_read.h"

#include "command/buffer_budget.h"
#include "command/outbox.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "replication/host/execution.h"
#include "replication/host/forks/own_writes.h"
#include "replication/host/read_leases.h"
#include "store/reclaim.h"

enum { KEYS_MAX = 256 };

/* The turn's time will not do: the process may have stood still since then. */
static bool
enter(void *self, struct cmd_call *call)
{
    const struct sets *sets = self;
    int64_t now_ms = read_leases_now_ms(sets);
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (uint32_t i = 0; i < count; i++) {
        if (!read_leases_cover(sets, keys[i].slot, now_ms)) return false;
    }
    lock_yield();
    return true;
}

/* A large reply must wait for its share of memory (large_reads.h). */
static void
leave(void *self, struct cmd_call *call)
{
    (void)self;
    if (call->reply->is_broken || call->reply->out.used > call->reply->most)
        cmd_defer(call, CMD_REFUSED);
}

static enum cmd_lost
lost(void *self, bool is_stub)
{
    (void)self, (void)is_stub;
    return CMD_LOST_ELSEWHERE;
}

static NOINLINE bool
needs_no_transaction(const struct coord *coord, const struct cmd_call *call)
{
    return call->key_count > 0 && call->key_count <= KEYS_MAX &&
           ((call->spec->route == CMD_ROUTE_SPLIT &&
             !settings_int(coord->env->shared->settings,
                           SETTING_MULTI_KEY_ISOLATION)) ||
            route_has_one_set(coord, call->keys, call->key_count));
}

/* Other workers make way only for a slow command that has been admitted. */
static bool
is_worth_trying(const struct coord *coord, const struct cmd_call *call)
{
    const struct sets *sets = coord->ordered.sets;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (coord_is_alone(coord)) return false;
    for (uint32_t i = 0; i < count; i++) {
        if (!read_leases_may_cover(sets, keys[i].slot) ||
            own_writes_are_in(sets, keys[i].slot) ||
            (sets->config.workers > 1 &&
             (!(call->spec->flags & CMD_FAST) ||
              store_is_locked(call->store, keys[i].slot))))
            return false;
    }
    return (count == 1 || needs_no_transaction(coord, call)) &&
           call->client->op_largest < BUFFER_BUDGET_FROM / 2 &&
           !cmd_keys_are_moving(coord->env->shared) &&
           store_external_count(call->store) == 0 &&
           quorum_allows_lease(coord, call);
}

bool
leased_read_run(struct coord *coord, struct cmd_call *call)
{
    const struct cmd_guard guard = {.enter = enter,
                                    .leave = leave,
                                    .self = coord->ordered.sets,
                                    .lost = lost};
    struct cmd_env *env = call->env;
    struct reply *reply = call->reply;
    size_t start = reply->out.used, most = reply->most,
           events = outbox_mark(env);
    uint64_t hits = metric_get(&env->metrics.keyspace_hits);
    uint64_t misses = metric_get(&env->metrics.keyspace_misses);
    bool has_run;

    if (!is_worth_trying(coord, call)) return false;
    reply->most = min_u64(most, start + BUFFER_BUDGET_FROM);
    call->guard = &guard;
    execution_begin_leased(env->worker);
    has_run = cmd_execute(call, true) == CMD_DONE;
    execution_end_leased();
    call->guard = NULL;
    reply->most = most;
    if (UNLIKELY(!has_run)) {
        env->metrics.keyspace_hits = hits;
        env->metrics.keyspace_misses = misses;
        outbox_discard(env, events);
        reply->out.used = start;
        reply->is_broken = false;
        call->result = CMD_DONE;
        return false;
    }
    stat_add(&coord->stats.ops_local);
    stat_add(&coord->stats.reads);
    stat_add(&coord->stats.local_reads);
    stat_add(&coord->stats.latency[0].counts[0]);
    return true;
}
