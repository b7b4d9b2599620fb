#include "command/txn/effects.h"

#include "command/command.h"
#include "command/txn/nest.h"
#include "persist/journal.h"
#include "store/write_context.h"

enum { HEADROOM_SHARE = 5, HEADROOM_MIN = 16 * 1024 * 1024 };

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
                         .limit = effects_limit(call->env, is_script)};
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

bool
effects_may_grow(const struct cmd_call *call)
{
    const struct effects *effects = &call->env->effects;
    int64_t growth;

    if (!(call->spec->flags & CMD_DENYOOM)) return true;
    growth = store_data_bytes(call->store) - effects->data_bytes;
    return growth <= 0 || (size_t)growth <= effects->limit ||
           !store_is_over_maxmemory(call->store);
}

/* ---- the budget ---- */

static uint64_t
budget(const struct cmd_call *call, bool adds_data)
{
    uint64_t most = nest_limits_here(call->env).maxmemory, used, end;

    if (most == 0 || (call->nest != NULL && call->nest->is_decided))
        return UINT64_MAX;
    used = (uint64_t)store_used_bytes(call->env->shared->store);
    end = most + min_u64(max_u64(most / HEADROOM_SHARE, HEADROOM_MIN),
                         effects_limit(call->env, true));
    return end - min_u64(used, adds_data ? end : most);
}

uint64_t
effects_available(const struct cmd_call *call)
{
    uint64_t all = budget(call, false);

    return all - min_u64(all, atomic_load(&call->env->shared->reserved_bytes));
}

bool
effects_reserve(const struct cmd_call *call, uint64_t bytes, bool adds_data)
{
    uint64_t others =
        atomic_fetch_add(&call->env->shared->reserved_bytes, bytes);

    if (others + bytes < budget(call, adds_data)) return true;
    effects_release(call, bytes);
    return false;
}

void
effects_release(const struct cmd_call *call, uint64_t bytes)
{
    if (bytes > 0) atomic_fetch_sub(&call->env->shared->reserved_bytes, bytes);
}
