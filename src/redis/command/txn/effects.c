#include "redis/command/txn/effects.h"

#include "redis/command/command.h"
#include "redis/command/txn/nest.h"
#include "storage/persist/journal.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/write_context.h"

enum {
    HEADROOM_SHARE = 5,
    HEADROOM_MIN = 16 * 1024 * 1024,
    SMALL_BYTES = 256 * 1024,
    SMALL_SHARE = 40, /* of maxmemory, for all workers' small values */
    RING_COPIES = 3,  /* of a new value: in the store, the entry and a link */
};

size_t
effects_limit(const struct cmd_env *env, bool is_script)
{
    return (size_t)settings_int(env->shared->settings,
                                SETTING_SCRIPT_MAX_MEMORY) +
           (is_script ? 0 : env->limits.query_bytes);
}

bool
effects_fit(struct effects_meter *meter, size_t bytes, size_t limit)
{
    if (bytes > meter->last + meter->largest_rise)
        meter->largest_rise = bytes - meter->last;
    meter->last = bytes;
    return bytes <= limit || bytes - limit <= meter->largest_rise;
}

void
effects_begin(const struct cmd_call *call, bool is_script)
{
    call->env->effects =
        (struct effects){.data_bytes = store_data_bytes(call->store),
                         .saved_bytes = compression_saved_bytes(call->store),
                         .limit = effects_limit(call->env, is_script),
                         .was_overfull = store_is_overfull(call->store)};
}

bool
effects_have_room(const struct cmd_call *call, size_t more)
{
    struct cmd_env *env = call->env;
    size_t bytes = env->outbox.used + more;

    if (env->slot_count > 0)
        bytes += journal_group_bytes(call->store, env->slots[0]) +
                 write_context_bytes(call->store, env->slots[0]);
    return effects_fit(&env->effects.buffers, bytes, env->effects.limit);
}

/* New values count in plain form, as the log and the followers get them. */
bool
effects_may_grow(const struct cmd_call *call)
{
    struct effects *effects = &call->env->effects;
    uint64_t saved, most;
    int64_t growth;

    if (effects->has_refused) return !(call->spec->flags & CMD_WRITE);
    if (!(call->spec->flags & CMD_DENYOOM)) return true;
    saved = compression_saved_bytes(call->store);
    saved -= min_u64(saved, effects->saved_bytes);
    growth =
        store_data_bytes(call->store) - effects->data_bytes + (int64_t)saved;
    if (growth <= 0 || (size_t)growth <= effects->limit) return true;
    most = nest_limits_here(call->env).maxmemory;
    effects->has_refused =
        most > 0 && (uint64_t)store_used_bytes(call->store) + saved > most;
    return !effects->has_refused;
}

/* ---- the budget ---- */

/* A value that needs no more than this does not draw on the budget. */
static uint64_t
small_bytes(const struct cmd_env *env)
{
    uint64_t most = nest_limits_here(env).maxmemory;

    if (most == 0) return UINT64_MAX;
    return max_u64(SMALL_BYTES,
                   most / SMALL_SHARE / max_u64(env->shared->worker_count, 1));
}

enum purpose { FOR_DATA, FOR_BUFFER, FOR_LOAN };

static uint64_t
headroom(const struct cmd_env *env, uint64_t most, enum purpose purpose)
{
    uint64_t bytes = max_u64(most / HEADROOM_SHARE, HEADROOM_MIN);
    uint64_t beyond =
        max_u64(env->shared->facts.memory_limit_bytes, most) - most;

    if (purpose == FOR_LOAN)
        return max_u64(bytes, beyond - beyond / HEADROOM_SHARE);
    if (purpose == FOR_BUFFER && cmd_may_evict(env->shared))
        bytes = max_u64(bytes, beyond / 2);
    return min_u64(bytes, effects_limit(env, true));
}

static uint64_t
budget(const struct cmd_call *call, enum purpose purpose)
{
    uint64_t most = nest_limits_here(call->env).maxmemory, used, end;

    if (most == 0 || (call->nest != NULL && call->nest->is_decided))
        return UINT64_MAX;
    /* A transaction goes on after an error, and may delete the sources. */
    if (purpose == FOR_LOAN && call->is_in_exec && !call->is_in_script)
        return UINT64_MAX;
    used = (uint64_t)store_used_bytes(call->env->shared->store);
    end = most + headroom(call->env, most, purpose);
    return end - min_u64(used, purpose == FOR_DATA ? end : most);
}

/* Loans have a larger budget, so they count only against that. */
static uint64_t
budget_with_loans(const struct cmd_call *call, enum purpose purpose)
{
    uint64_t own = budget(call, purpose);
    uint64_t beyond = max_u64(budget(call, FOR_LOAN), own) - own;

    return own + min_u64(call->env->shared->lent_bytes, beyond);
}

uint64_t
effects_available(const struct cmd_call *call)
{
    uint64_t all = budget_with_loans(call, FOR_BUFFER);

    all -= min_u64(all, atomic_load(&call->env->shared->reserved_bytes));
    return max_u64(all, small_bytes(call->env));
}

static bool
reserve_below(const struct cmd_call *call, uint64_t bytes, uint64_t limit)
{
    uint64_t others =
        atomic_fetch_add(&call->env->shared->reserved_bytes, bytes);

    if (others + bytes < limit) return true;
    effects_release(call, bytes);
    return false;
}

bool
effects_reserve(const struct cmd_call *call, uint64_t bytes, bool adds_data)
{
    return reserve_below(
        call, bytes,
        budget_with_loans(call, adds_data ? FOR_DATA : FOR_BUFFER));
}

void
effects_release(const struct cmd_call *call, uint64_t bytes)
{
    if (bytes > 0) atomic_fetch_sub(&call->env->shared->reserved_bytes, bytes);
}

bool
effects_begin_parse(const struct cmd_call *call, uint64_t bytes,
                    uint64_t *taken)
{
    *taken = 0;
    if (bytes <= small_bytes(call->env)) return true;
    lock_take(&call->env->shared->parser_lock);
    if (!effects_reserve(call, bytes, false)) {
        lock_drop(&call->env->shared->parser_lock);
        return false;
    }
    *taken = bytes;
    return true;
}

void
effects_end_parse(const struct cmd_call *call, uint64_t taken)
{
    if (taken == 0) return;
    effects_release(call, taken);
    lock_drop(&call->env->shared->parser_lock);
}

/* The budget is read once, because the store counts a growing result too. */
bool
effects_borrow(const struct cmd_call *call, uint64_t bytes)
{
    struct effects_loan *loan = &call->env->effects.loan;
    uint64_t needed = loan->needed + bytes;

    if (needed > loan->reserved + SMALL_BYTES) {
        uint64_t more = needed - loan->reserved;

        if (loan->reserved == 0) loan->budget = budget(call, FOR_LOAN);
        call->env->shared->lent_bytes += more;
        if (!reserve_below(call, more,
                           needed > small_bytes(call->env) ? loan->budget
                                                           : UINT64_MAX)) {
            call->env->shared->lent_bytes -= more;
            return false;
        }
        loan->reserved = needed;
    }
    loan->needed = needed;
    return true;
}

bool
effects_borrow_value(const struct cmd_call *call, uint64_t bytes)
{
    return effects_borrow(call, call->env->router != NULL ? RING_COPIES * bytes
                                                          : bytes);
}

void
effects_repay(const struct cmd_call *call)
{
    uint64_t bytes = call->env->effects.loan.reserved;

    effects_release(call, bytes);
    if (bytes > 0) call->env->shared->lent_bytes -= bytes;
    call->env->effects.loan = (struct effects_loan){0};
}
