/*
 * Slots are always locked in ascending order. A few are sorted by insertion;
 * many go through a bit set.
 */
#include "redis/command/key_locks.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"
#include "ring/slot.h"
#include "storage/persist/journal.h"

enum {
    KEYS_ROOM_FIRST = 16,
    SLOTS_SORTED_MAX = 16, /* up to here, sorting beats the bit set */
    /* Prefetched together, and in all. More would push others out of the CPU's
       first and second cache. */
    KEYS_WARM_GROUP = 256,
    KEYS_WARM_MAX = 4096,
};

/* ---- keys ---- */

int32_t
cmd_keys(const struct cmd_spec *spec, const struct bytes *args,
         uint32_t arg_count, uint32_t *at)
{
    int64_t last, i;
    int32_t count = 0;

    if (spec->find_keys != NULL) return spec->find_keys(args, arg_count, at);
    if (spec->key_first <= 0 || (spec->flags & CMD_PUBSUB)) return 0;
    last = spec->key_last >= 0 ? spec->key_last
                               : (int64_t)arg_count + spec->key_last;
    if (last >= (int64_t)arg_count) last = (int64_t)arg_count - 1;
    for (i = spec->key_first; i <= last; i += spec->key_step)
        at[count++] = (uint32_t)i;
    return count;
}

void
key_locks_list_deinit(struct key_list *list)
{
    mem_free(list->keys);
    mem_free(list->args);
    *list = (struct key_list){0};
}

/* Make space for `more` keys of the call. */
static bool
reserve(struct cmd_call *call, struct key_list *list, uint32_t more)
{
    uint64_t room = (uint64_t)call->key_count + more;
    struct store_key *keys;
    uint32_t *args;

    if (UNLIKELY(room > list->room)) {
        room = max_u64(room, max_u64(KEYS_ROOM_FIRST, 2 * call->key_count));
        keys = mem_try_resize(list->keys, room * sizeof(*keys));
        if (keys == NULL) return false;
        call->keys = list->keys = keys;
        args = mem_try_resize(list->args, room * sizeof(*args));
        if (args == NULL) return false;
        list->args = args;
        list->room = (uint32_t)room;
    }
    call->keys = list->keys;
    call->key_args = list->args;
    return true;
}

bool
key_locks_append(struct cmd_call *call, struct key_list *list,
                 const struct store_key *key)
{
    if (!reserve(call, list, 1)) return false;
    list->args[call->key_count] = 0;
    list->keys[call->key_count++] = *key;
    return true;
}

uint32_t
key_locks_db_arg(const struct cmd_call *call, struct bytes arg)
{
    uint32_t count = call->db_count != 0
                         ? call->db_count
                         : (uint32_t)settings_int(call->env->shared->settings,
                                                  SETTING_DATABASES);
    int64_t db;

    return number_parse_int(arg, &db) && db >= 0 && db < count ? (uint32_t)db
                                                               : STORE_DBS;
}

uint32_t
key_locks_target_db(const struct cmd_call *call,
                    const struct named_command *command)
{
    const struct bytes *args = command->args;
    uint32_t db = STORE_DBS, i;

    if (command->spec->key_last == 1) db = key_locks_db_arg(call, args[2]);
    for (i = 3; i + 1 < command->arg_count; i++) {
        if (bytes_is_nocase(args[i], "db"))
            db = key_locks_db_arg(call, args[++i]);
    }
    return db < STORE_DBS ? db : command->db;
}

bool
key_locks_append_command(struct cmd_call *call,
                         const struct named_command *command)
{
    struct key_list *list = &call->env->keys;
    uint32_t first = call->key_count, i;
    int32_t count;

    if (!reserve(call, list, command->arg_count)) return false;
    count = cmd_keys(command->spec, command->args, command->arg_count,
                     list->args + first);
    if (count > 0) call->key_count += (uint32_t)count;
    for (i = first; i < call->key_count; i++) {
        list->keys[i] =
            store_key(call->store, command->db, command->args[list->args[i]]);
    }
    if (UNLIKELY(command->spec->flags & CMD_OTHER_DB)) {
        list->keys[first + 1] =
            store_key(call->store, key_locks_target_db(call, command),
                      command->args[command->spec->key_last]);
        list->args[first + 1] = 0;
        call->key_count = first + 2;
    }
    return true;
}

void
key_locks_swap(struct cmd_env *env)
{
    struct key_list keys = env->keys;

    env->keys = env->outer_keys;
    env->outer_keys = keys;
}

/* The same three passes as for a session's batch. */
void
key_locks_prefetch(struct cmd_call *call)
{
    uint32_t end = (uint32_t)min_u64(call->key_count, KEYS_WARM_MAX);

    for (uint32_t at = 0; at < end; at += KEYS_WARM_GROUP) {
        const struct store_key *keys = &call->keys[at];
        uint32_t count = (uint32_t)min_u64(end - at, KEYS_WARM_GROUP);

        for (uint32_t i = 0; i < count && (call->spec->flags & CMD_WRITE); i++)
            store_prefetch_write(call->store, keys[i].slot);
        store_prefetch(call->store, keys, count);
    }
}

static bool
add_name(struct cmd_call *call, struct bytes name)
{
    call->key = store_key(call->store, call->client->db, name);
    return key_locks_append(call, &call->env->keys, &call->key);
}

/* With one name for all, a slow script would hold up the others. All nodes must
 * choose alike, and no usual prefix may match. */
bool
key_locks_add_placeholder(struct cmd_call *call)
{
    static const char names[] = "\1\2\3\4\5\6\7\10\11\12\13\14\15\16\17\20"
                                "\21\22\23\24\25\26\27\30\31\32\33\34\35\36\37";
    uint64_t hash = 0;

    for (uint32_t i = 1; i < call->arg_count; i++)
        hash += hash_plain(call->args[i]);
    return add_name(call, bytes_of(&names[hash % (sizeof(names) - 1)], 1));
}

bool
key_locks_locate(struct cmd_call *call)
{
    const struct named_command command = {call->spec, call->args,
                                          call->arg_count, call->client->db};

    call->key_count = 0;
    if (!(call->spec->locate != NULL
              ? call->spec->locate(call)
              : key_locks_append_command(call, &command)))
        return false;
    if (UNLIKELY(call->key_count == 0) && (call->spec->flags & CMD_NESTS)) {
        /* Such a script is routed to its pinned database's slot. */
        if (slot_db_is_pinned(store_pinned_dbs(call->store), command.db))
            return add_name(call, BYTES_LIT(""));
        /* One that has a guard has been routed by its placeholder. */
        if (call->guard != NULL && call->nest == NULL)
            return key_locks_add_placeholder(call);
    }
    if (call->key_count > 0) call->key = call->keys[0];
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
cmd_slots_lock(const struct cmd_call *call)
{
    struct cmd_env *env = call->env;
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
        store_lock(call->store, env->slots[i]);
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
cmd_slots_unlock(const struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t i;

    journal_group_end(call->store, env->slots, env->slot_count);

    for (i = 0; i < env->slot_count; i++)
        store_unlock(call->store, env->slots[i]);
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
        store_lock(call->store, env->slots[i]);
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
        cmd_slots_lock(call);
    }
}

void
key_locks_widen(const struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    uint32_t i;

    for (i = 0; i < env->slot_count; i++)
        cmd_slots_add(env, env->slots[i]);
    cmd_slots_unlock(call);
    cmd_slots_lock(call);
}

/* Return the position of the first locked slot that is not below `slot`. The
 * search has no branch to mispredict, since SORT asks for thousands. */
static uint32_t
position_of(const struct cmd_env *env, uint32_t slot)
{
    uint32_t low = 0, count = env->slot_count;

    for (; count > 1; count -= count / 2)
        low += count / 2 * (env->slots[low + count / 2 - 1] < slot);
    return low + (count == 1 && env->slots[low] < slot);
}

bool
key_locks_has(const struct cmd_env *env, uint32_t slot)
{
    uint32_t at = position_of(env, slot);

    return at < env->slot_count && env->slots[at] == slot;
}

bool
key_locks_try_add(struct cmd_call *call, uint32_t slot)
{
    struct cmd_env *env = call->env;
    uint32_t at = position_of(env, slot);

    if (at == env->slot_count) {
        store_lock(call->store, slot);
    } else if (!store_try_lock(call->store, slot)) {
        return false;
    }
    if (env->slot_count > 0)
        journal_group_extend(call->store, env->slots[0], slot);
    memmove(&env->slots[at + 1], &env->slots[at],
            (env->slot_count - at) * sizeof(*env->slots));
    env->slots[at] = (uint16_t)slot;
    if (++env->slot_count == 1 && (call->spec->flags & CMD_WRITE))
        journal_group_begin(call->store, env->slots, 1);
    return true;
}
