#include "redis/command/txn/expansion.h"

#include "redis/command/gates.h"
#include "redis/command/txn/nest.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/pressure.h"

enum { EXPANDED_SHARE = 8 }; /* of maxmemory, as the store may overshoot */

/* The form alone decides, because another owner may hold compressed what this
 * node holds plain. EXEC needed free memory to queue its commands. */
static bool
fits_like_denyoom(const struct cmd_call *call, uint64_t bytes)
{
    return !gates_names_overfull(call) &&
           ((call->is_in_exec && !call->is_in_script) ||
            store_has_room(call->store, bytes));
}

static bool
fits_transaction(const struct cmd_call *call, uint64_t bytes)
{
    struct effects *effects = &call->env->effects;

    effects->expanded_bytes += bytes;
    return !store_is_over_maxmemory(call->store) ||
           (!effects->was_overfull &&
            effects->expanded_bytes <=
                nest_limits_here(call->env).maxmemory / EXPANDED_SHARE);
}

/* Only a nest that runs the script itself knows of its flag allow-oom. */
static bool
is_exempt(const struct cmd_call *call)
{
    const struct nest *nest = call->nest;

    return nest != NULL &&
           (nest->is_decided ||
            (call->is_in_script && nest->ops != NULL &&
             nest->ops->run != NULL && nest->refused_when_full == 0));
}

bool
expansion_admit(const struct cmd_call *call, const struct store_key *key,
                uint64_t bytes)
{
    uint32_t flags = call->spec->flags;
    bool is_compressed = compression_is_used(call->store, key);

    if (!(flags & CMD_WRITE) || is_exempt(call)) return true;
    /* The gates have admitted its ordinary growth. */
    if ((flags & CMD_DENYOOM) && !is_compressed) return true;
    if (((flags & CMD_DENYOOM) || fits_like_denyoom(call, bytes)) &&
        (!call->is_in_exec ||
         fits_transaction(call, is_compressed ? bytes : 0)))
        return true;
    call->env->effects.has_refused |= call->is_in_exec;
    return false;
}
