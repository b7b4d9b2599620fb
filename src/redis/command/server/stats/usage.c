#include "redis/command/server/stats/usage.h"

#include "base/memory.h"
#include "redis/command/command.h"

void
usage_deinit(struct usage *usage)
{
    mem_free(usage->run);
    mem_free(usage->slots);
}

/* ---- slots ---- */

static bool
counts_slots(const struct cmd_env *env)
{
    return settings_int(env->shared->settings,
                        SETTING_CLUSTER_SLOT_STATS_ENABLED) != 0;
}

static void
add_to_slot(struct usage *usage, uint32_t slot, enum usage_metric metric,
            uint64_t amount)
{
    if (atomic_load(&usage->slots) == NULL) {
        lock_take(&usage->lock);
        if (atomic_load(&usage->slots) == NULL)
            usage->slots = mem_must_zero(sizeof(struct usage_slots));
        lock_drop(&usage->lock);
    }
    atomic_fetch_add_explicit(
        &usage->slots->amounts[slot * USAGE_METRICS + metric], amount,
        memory_order_relaxed);
}

uint64_t
usage_of_slot(const struct usage *usage, uint32_t slot,
              enum usage_metric metric)
{
    const struct usage_slots *slots = usage->slots;

    return slots != NULL ? slots->amounts[slot * USAGE_METRICS + metric] : 0;
}

void
usage_reset_slots(struct usage *usage)
{
    struct usage_slots *slots = usage->slots;
    uint32_t i;

    for (i = 0; slots != NULL && i < ARRAY_LEN(slots->amounts); i++)
        atomic_store_explicit(&slots->amounts[i], 0, memory_order_relaxed);
}

/* ---- runs ---- */

struct usage_times
usage_times(const struct cmd_env *env)
{
    const struct process_facts *facts = &env->shared->facts;

    return (struct usage_times){env->now_ms, atomic_load(&facts->cpu_user_us),
                                atomic_load(&facts->cpu_sys_us)};
}

bool
usage_stop(const struct cmd_env *env)
{
    struct usage *usage = &env->shared->usage;

    if (!atomic_exchange(&usage->is_running, false)) return false;
    usage->run->end = usage_times(env);
    return true;
}

bool
usage_is_wanted(const struct cmd_env *env)
{
    struct usage *usage = &env->shared->usage;

    if (atomic_load(&usage->is_running)) {
        lock_take(&usage->lock);
        if (usage->run != NULL && usage->run->duration_s > 0 &&
            env->now_ms - usage->run->start.now_ms >=
                usage->run->duration_s * 1000)
            (void)usage_stop(env);
        lock_drop(&usage->lock);
    }
    return atomic_load(&usage->is_running) || counts_slots(env);
}

/* ---- commands ---- */

/* A command's keys share its amount equally. */
struct use {
    const struct cmd_call *call;
    enum usage_metric metric;
    uint64_t amount;
    struct key_places places;
    uint32_t key_count;
};

static uint32_t
slot_at(const struct use *use, uint32_t index)
{
    const struct cmd_call *call = use->call;

    return store_key(call->env->shared->store, call->client->db,
                     call->args[use->places.at[index]])
        .slot;
}

static uint64_t
share_at(const struct use *use, uint32_t index)
{
    return use->amount / use->key_count +
           (index < use->amount % use->key_count);
}

static void
add_to_run(struct usage_run *run, const struct use *use)
{
    struct usage_tally *tally =
        use->metric == USAGE_CPU_NS ? &run->cpu : &run->net;
    bool is_sampled = rng_below(&use->call->env->hot_sampler.rng,
                                (uint64_t)run->sample_ratio) == 0;
    uint32_t i;

    tally->all += use->amount;
    for (i = 0; i < use->key_count; i++) {
        uint64_t share = share_at(use, i);

        if (run->has_slots && !usage_run_has_slot(run, slot_at(use, i)))
            continue;
        tally->selected += share;
        if (!is_sampled) continue;
        tally->sampled += share;
        if (tally->is_wanted)
            hot_keys_add(&tally->keys, use->call, use->places.at[i],
                         (double)share);
    }
}

/* A script's time includes that of its commands. While the node loads, the hash
 * of keys may change. */
static bool
is_counted(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    return spec != NULL && !(spec->flags & (CMD_INTERNAL | CMD_ADMIN)) &&
           !call->is_in_script && cmd_has_arity(spec, call->arg_count) &&
           !atomic_load(&call->env->shared->is_loading);
}

void
usage_note(const struct cmd_call *call, enum usage_metric metric,
           uint64_t amount)
{
    struct usage *usage = &call->env->shared->usage;
    struct use use;
    uint32_t i;

    if (amount == 0 || !is_counted(call)) return;
    use.call = call;
    use.metric = metric;
    use.amount = amount;
    use.key_count = hot_keys_find(call, &use.places);
    for (i = 0; i < use.key_count && counts_slots(call->env); i++)
        add_to_slot(usage, slot_at(&use, i), metric, share_at(&use, i));
    if (atomic_load(&usage->is_running)) {
        lock_take(&usage->lock);
        if (atomic_load(&usage->is_running)) add_to_run(usage->run, &use);
        lock_drop(&usage->lock);
    }
    key_places_deinit(&use.places);
}
