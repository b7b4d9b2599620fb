/*
 * Values are read in the background before the command takes its locks, so a
 * worker rarely waits for the disk.
 */
#include "redis/command/disk_values.h"

#include "base/err.h"
#include "storage/persist/disk_tier.h"
#include "storage/store/replicate.h"

bool
disk_values_is_asked_for(const struct cmd_call *call)
{
    uint32_t i;

    for (i = 3; i < call->arg_count; i++)
        if (cmd_arg_is(call, i, "get") || cmd_arg_is(call, i, "ifeq"))
            return strcmp(call->spec->name, "set") == 0;
    return false;
}

/* False: the command is not run, as it would take the key for absent. For a
 * read that it is, if nobody is left who might have the value of a stub. */
static bool
can_do_without(struct cmd_call *call, const struct store_key *key)
{
    const struct cmd_guard *guard = call->guard;
    bool is_stub = store_is_stub(call->store, key);
    enum cmd_lost how = guard != NULL && guard->lost != NULL
                            ? guard->lost(guard->self, is_stub)
                            : CMD_LOST;

    call->result = how == CMD_LOST_ELSEWHERE ? CMD_REFUSED : CMD_DONE;
    if (call->result == CMD_REFUSED) return false;
    if (is_stub && how == CMD_LOST_FOR_GOOD) return true;
    reply_error(call->reply, DISK_VALUES_UNREADABLE);
    return false;
}

bool
disk_values_load(struct cmd_call *call)
{
    const struct store_key *keys = call->keys;
    uint32_t count = call->key_count, i;
    bool is_refused = false;

    if (call->env->passing != NULL) return true;
    if (call->spec->key_shape == CMD_KEYS_ONE) {
        keys = &call->key;
        count = 1;
    }
    for (i = 0; i < count; i++) {
        if (disk_tier_fetch(call->store, &keys[i], call->wall_ms) ||
            can_do_without(call, &keys[i]))
            continue;
        if (call->result != CMD_REFUSED) return false;
        is_refused = true; /* find the others too, so one repair covers all */
    }
    if (is_refused) cmd_defer(call, CMD_REFUSED);
    return !is_refused;
}

/* Whoever looked at what is not even a head in memory would wait for the disk,
 * and all others with him: it is read first, as a value is. */
static bool
fetch_some(struct cmd_call *call, const struct store_key *keys, uint32_t count,
           bool wants_values)
{
    const struct cmd_host *host = call->env->shared->host;
    struct disk_extent away;
    bool is_fetching = false;
    uint32_t i;

    for (i = 0; i < count; i++) {
        bool is_away;

        store_lock(call->store, keys[i].slot);
        is_away =
            disk_tier_locate_header(call->store, &keys[i], &away) ||
            (wants_values && disk_tier_locate(call->store, &keys[i], &away));
        store_unlock(call->store, keys[i].slot);
        if (is_away && host->fetch(call, &keys[i], &away)) is_fetching = true;
    }
    return is_fetching;
}

bool
cmd_fetch(struct cmd_call *call, const struct store_key *keys, uint32_t count)
{
    return fetch_some(call, keys, count, true);
}

bool
disk_values_fetch_heads(struct cmd_call *call, const struct store_key *keys,
                        uint32_t count)
{
    if (store_paged_count(call->store) == 0 ||
        !fetch_some(call, keys, count, false))
        return false;
    cmd_defer(call, CMD_FETCHING);
    return true;
}

bool
disk_values_prepare(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    struct disk_extent away;

    if (!disk_tier_locate(call->store, &call->key, &away)) return true;
    if (!(call->spec->flags & CMD_WRITE)) {
        env->passing = disk_tier_read_through(
            call->store, &call->key, &env->passing_room, call->wall_ms);
        if (env->passing != NULL) return true;
    }
    store_unlock(call->store, call->key.slot);
    if (!away.is_collection &&
        store_make_room(call->store, away.bytes, call->wall_ms) == ERR_OK) {
        store_lock(call->store, call->key.slot);
        if (disk_tier_fetch_cached(call->store, &call->key, &away)) return true;
        store_unlock(call->store, call->key.slot);
    }
    if (env->shared->host->fetch(call, &call->key, &away)) {
        cmd_defer(call, CMD_FETCHING);
        return false;
    }
    store_lock(call->store, call->key.slot);
    return true;
}
