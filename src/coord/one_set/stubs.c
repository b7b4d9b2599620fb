#include "coord/one_set/stubs.h"

#include "cluster/replication/host/lean/lean_exchange.h"
#include "coord/one_set/waiting.h"
#include "coord/waits.h"
#include "redis/command/disk_values.h"

enum {
    SLOW_MS = 200,
    LARGE_BYTES = 1 << 20, /* its transfer does not count towards the timeout */
};

/* The values that it has must not be dropped again while the others arrive. */
static void
keep_warm(const struct cmd_call *call, const struct store_key *key)
{
    (void)store_get(call->store, key, STORE_HEAD, call->wall_ms);
}

/* Return true if the command need not wait for this key. */
static bool
fetch_key(struct coord *coord, struct op *op, const struct cmd_call *call,
          const struct store_key *key, bool may_be_absent)
{
    struct op_set *set = &op->set;
    struct lean_value value;
    enum lean_fetch fetch;
    bool was_taken;

    if (!stubs_describe(call->store, key, call->wall_ms, &value) ||
        !value.is_stub)
        return true;
    was_taken = execution_lock(coord->ordered.sets);
    fetch = lean_exchange_fetch(coord->ordered.sets->lean, &value);
    execution_unlock(coord->ordered.sets, was_taken);
    set->lacks_value |= fetch != LEAN_IS_DOWN || !may_be_absent;
    set->awaits_value |= fetch <= LEAN_IS_SOUGHT;
    if (fetch == LEAN_IS_COMING && value.bytes >= LARGE_BYTES)
        waits_stop_timeout(op, WAIT_VALUE, coord_now(coord));
    return fetch == LEAN_IS_DOWN && may_be_absent;
}

bool
set_stubs_fetch(struct execution *exec, struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    /* A nested command has no guard that could say so. */
    bool may_be_absent =
        !exec->op->is_write && exec->quorum.mode != MODE_STRICT &&
        !(call->spec->flags & (CMD_NESTS | CMD_ANY_KEYS | CMD_INTERNAL));
    bool is_ready = true;

    if (call->store != exec->coord->store || !store_has_stubs(call->store) ||
        !disk_values_may_be_needed(call))
        return true;
    for (uint32_t i = 0; i < count; i++)
        is_ready &=
            fetch_key(exec->coord, exec->op, call, &keys[i], may_be_absent);
    for (uint32_t i = 0;
         !is_ready && op_age_ms(exec->coord, exec->op) > SLOW_MS && i < count;
         i++)
        keep_warm(call, &keys[i]);
    return is_ready;
}

bool
set_stubs_stage(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    bool is_ready = true;

    if (LIKELY(!store_has_stubs(coord->store))) return true;
    waiting_lock(coord);
    guard_exclude(coord->ordered.sets);
    for (uint32_t i = 0; i < call->key_count; i++) {
        store_lock(coord->store, call->keys[i].slot);
        is_ready &= fetch_key(coord, op, call, &call->keys[i], false);
        if (op_age_ms(coord, op) > SLOW_MS) keep_warm(call, &call->keys[i]);
        store_unlock(coord->store, call->keys[i].slot);
    }
    sets_leave(coord->ordered.sets);
    op->set.awaits_value = false;
    return is_ready;
}

enum cmd_lost
set_stubs_lost(void *self, bool is_stub)
{
    (void)self;
    return is_stub ? CMD_LOST_FOR_GOOD : CMD_LOST;
}
