/*
 * Slots are always locked in ascending order. A few are sorted by insertion;
 * many go through a bit set.
 */
#include "command/key_locks.h"

#include "base/memory.h"
#include "persist/journal.h"

enum {
    KEYS_ROOM_FIRST = 16,
    SLOTS_SORTED_MAX = 16, /* up to here, sorting beats the bit set */
    KEYS_WARM_MAX = 256,   /* prefetched together; more would push others out */
};

/* ---- keys ---- */

int32_t
cmd_keys(const struct cmd_spec *spec, const struct bytes *args,
         uint32_t arg_count, uint32_t *at)
{
    int64_t last, i;
    int32_t count = 0;

    if (spec->find_keys != NULL) return spec->find_keys(args, arg_count, at);
    if (spec->key_first <= 0) return 0;
    last = spec->key_last >= 0 ? spec->key_last
                               : (int64_t)arg_count + spec->key_last;
    if (last >= (int64_t)arg_count) last = (int64_t)arg_count - 1;
    for (i = spec->key_first; i <= last; i += spec->key_step)
        at[count++] = (uint32_t)i;
    return count;
}

static bool
keys_reserve(struct cmd_env *env, uint32_t room)
{
    struct store_key *keys;
    uint32_t *key_args;

    if (room <= env->key_room) return true;
    if (room < KEYS_ROOM_FIRST) room = KEYS_ROOM_FIRST;
    keys = mem_try_resize(env->keys, room * sizeof(*keys));
    if (keys == NULL) return false;
    env->keys = keys;
    key_args = mem_try_resize(env->key_args, room * sizeof(*key_args));
    if (key_args == NULL) return false;
    env->key_args = key_args;
    env->key_room = room;
    return true;
}

/* The same three passes as for a session's batch. */
void
key_locks_prefetch(struct cmd_call *call)
{
    uint32_t count = (uint32_t)min_u64(call->key_count, KEYS_WARM_MAX), i;

    for (i = 0; i < count; i++)
        store_prefetch_slot(call->store, &call->keys[i]);
    for (i = 0; i < count; i++)
        store_prefetch_bucket(call->store, &call->keys[i]);
    for (i = 0; i < count; i++)
        store_prefetch_object(call->store, &call->keys[i]);
}

bool
key_locks_locate(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    int32_t count;
    uint32_t i;

    if (!keys_reserve(env, call->arg_count)) return false;
    count = cmd_keys(call->spec, call->args, call->arg_count, env->key_args);
    call->key_count = count > 0 ? (uint32_t)count : 0;
    call->keys = env->keys;
    call->key_args = env->key_args;
    for (i = 0; i < call->key_count; i++) {
        env->keys[i] = store_key(call->store, call->client->db,
                                 call->args[env->key_args[i]]);
    }
    if (call->key_count > 0) call->key = env->keys[0];
    return true;
}

bool
cmd_locate(struct cmd_call *call, bool has_key)
{
    const struct cmd_spec *spec = call->spec;

    switch ((enum cmd_key_shape)spec->key_shape) {
    case CMD_KEYS_NONE: return true;
    case CMD_KEYS_ONE:
        if (!has_key) {
            call->key = store_key(call->store, call->client->db,
                                  call->args[spec->key_first]);
        }
        return true;
    case CMD_KEYS_MANY: return key_locks_locate(call);
    }
    return false;
}

struct store_key
cmd_key(const struct cmd_call *call, uint32_t at)
{
    uint32_t place = 0;

    if (call->spec->key_shape == CMD_KEYS_ONE &&
        at == (uint32_t)call->spec->key_first) {
        return call->key;
    }
    if (call->key_count > 0 && call->spec->find_keys == NULL &&
        at >= call->key_args[0]) {
        place = (at - call->key_args[0]) / (uint32_t)call->spec->key_step;
    }
    if (place >= call->key_count || call->key_args[place] != at)
        return store_key(call->store, call->client->db, call->args[at]);
    return call->keys[place];
}

/* ---- locks ---- */

void
cmd_slots_add(struct cmd_env *env, uint32_t slot)
{
    env->slot_set[slot / 64] |= (uint64_t)1 << slot % 64;
}

void
cmd_slots_lock(struct cmd_env *env)
{
    uint32_t word, i;

    env->slot_count = 0;
    for (word = 0; word < ARRAY_LEN(env->slot_set); word++) {
        uint64_t bits = env->slot_set[word];

        for (; bits != 0; bits &= bits - 1) {
            env->slots[env->slot_count++] =
                (uint16_t)(word * 64 + (uint32_t)__builtin_ctzll(bits));
        }
        env->slot_set[word] = 0;
    }
    for (i = 0; i < env->slot_count; i++)
        store_lock(env->shared->store, env->slots[i]);
}

void
cmd_slots_name_all(struct cmd_env *env)
{
    uint32_t i;

    env->slot_count = store_slot_count(env->shared->store);
    for (i = 0; i < env->slot_count; i++)
        env->slots[i] = (uint16_t)i;
}

void
cmd_slots_unlock(struct cmd_env *env)
{
    uint32_t i;

    journal_group_end(env->shared->store, env->slots, env->slot_count);

    for (i = 0; i < env->slot_count; i++)
        store_unlock(env->shared->store, env->slots[i]);
    env->slot_count = 0;
}

/* Few keys: into env->slots, ascending, each once. */
static void
lock_sorted(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t count = 0, i, at;

    for (i = 0; i < call->key_count; i++) {
        uint16_t slot = (uint16_t)call->keys[i].slot;

        for (at = count; at > 0 && env->slots[at - 1] > slot; at--)
            ;
        if (at > 0 && env->slots[at - 1] == slot) continue;
        memmove(&env->slots[at + 1], &env->slots[at],
                (count - at) * sizeof(*env->slots));
        env->slots[at] = slot;
        count++;
    }
    env->slot_count = count;
    for (i = 0; i < count; i++)
        store_lock(env->shared->store, env->slots[i]);
}

void
key_locks_take(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t i;

    if (call->key_count <= SLOTS_SORTED_MAX) {
        lock_sorted(call);
    } else {
        for (i = 0; i < call->key_count; i++)
            cmd_slots_add(env, call->keys[i].slot);
        cmd_slots_lock(env);
    }
}

void
key_locks_widen(struct cmd_env *env)
{
    uint32_t i;

    for (i = 0; i < env->slot_count; i++)
        cmd_slots_add(env, env->slots[i]);
    cmd_slots_unlock(env);
    cmd_slots_lock(env);
}
