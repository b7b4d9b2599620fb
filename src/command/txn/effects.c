#include "command/txn/effects.h"

#include "command/command.h"
#include "persist/journal.h"
#include "store/write_context.h"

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
