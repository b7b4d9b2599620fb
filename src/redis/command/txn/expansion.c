#include "redis/command/txn/expansion.h"

#include "redis/command/gates.h"
#include "redis/command/txn/nest.h"
#include "storage/object/codec.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/lookup.h"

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

    if (nest == NULL) /* see whole_exec_begin() */
        return call->is_in_exec && call->env->effects.limit == SIZE_MAX;
    return nest->is_decided ||
           (call->is_in_script && nest->ops != NULL && nest->ops->run != NULL &&
            nest->refused_when_full == 0);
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

/* Most transactions, and most nodes, are ruled out without a look at a key. */
bool
expansion_may_refuse(const struct cmd_call *call)
{
    struct store *store = call->store;
    uint64_t most = nest_limits_here(call->env).maxmemory, bytes = 0;
    uint64_t allowed = most / EXPANDED_SHARE;
    uint64_t bound = min_u64(compression_saved_bytes(store),
                             (uint64_t)call->key_count * CODEC_VALUE_MAX);

    if (store_is_overfull(store)) return true;
    if (most == 0 || bound <= allowed ||
        (uint64_t)store_used_bytes(store) + bound <= most)
        return false;
    for (uint32_t i = 0; i < call->key_count && bytes <= allowed; i++) {
        struct place place = lookup_key(store, &call->keys[i]).place;

        if (place.bucket != NULL && codec_is_used(place_object(place)))
            bytes += codec_plain_bytes(place_object(place));
    }
    return bytes > allowed;
}
