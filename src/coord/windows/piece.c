#include "coord/windows/piece.h"

#include "coord/state.h"
#include "redis/command/acl/users.h"
#include "redis/command/key_locks.h"
#include "storage/store/large_values.h"
#include "storage/store/moving.h"

enum { ARGS_MAX = 1 << 24 };

void
piece_begin_command(struct buf *out, const struct batch_kind *kind,
                    uint8_t flags, const struct user *user, uint32_t arg_count)
{
    if (kind->proto == 3) flags |= PIECE_RESP3;
    if (kind->flags & CLIENT_NO_TOUCH) flags |= PIECE_NO_TOUCH;
    if (kind->flags & CLIENT_IMPORT_SOURCE) flags |= PIECE_IMPORT_SOURCE;
    if (kind->flags & CLIENT_LFU) flags |= PIECE_LFU;
    if (user != NULL) flags |= PIECE_USER;
    wire_put_u16(out, (uint16_t)(flags | kind->db << 8));
    if (user != NULL) {
        wire_put_bytes(out, user->name);
        wire_put_bytes(out, user_rights(user));
    }
    wire_put_varint(out, arg_count);
}

static struct bytes *
args_of(const struct coord *coord)
{
    return (void *)coord->windows.args.data;
}

/* Return the number of its arguments. */
static inline uint64_t
read_head(struct wire_reader *in, struct piece_command *command)
{
    command->flags = wire_u8(in);
    command->db = wire_u8(in);
    if (UNLIKELY(command->flags & PIECE_USER)) {
        command->user = wire_bytes(in);
        command->rights = wire_bytes(in);
    }
    return wire_varint(in);
}

/* Return false if it is malformed, or without memory. */
static inline bool
read_command(struct coord *coord, struct wire_reader *in,
             struct piece_command *command)
{
    struct buf *list = &coord->windows.args;
    uint64_t count = read_head(in, command);
    struct bytes *args;

    if (count < 2 || count > min_u64(ARGS_MAX, (uint64_t)(in->end - in->at)) ||
        buf_reserve(list, count * sizeof(*args)) != ERR_OK)
        return false;
    command->first_arg = (uint32_t)(list->used / sizeof(*args));
    command->arg_count = (uint32_t)count;
    args = args_of(coord) + command->first_arg;
    for (uint32_t i = 0; i < count; i++)
        args[i] = wire_bytes(in);
    return !in->is_bad;
}

/* `last` is the command before it, or NULL. Most have the same name. */
static inline bool
find_row(const struct coord *coord, struct piece_command *command,
         const struct piece_command *last)
{
    const struct bytes *args = args_of(coord) + command->first_arg;

    if (UNLIKELY(command->flags & PIECE_WATCH))
        return args[1].size == PIECE_TOKEN_BYTES;
    if (last != NULL && last->spec != NULL && last->spec->parent == NULL &&
        last->arg_count == command->arg_count &&
        bytes_equal(args_of(coord)[last->first_arg], args[0])) {
        command->spec = last->spec;
        return true;
    }
    command->spec = cmd_find(args, command->arg_count);
    return command->spec != NULL &&
           ((command->spec->flags & CMD_ATTEMPT) ||
            (command->spec->batching != CMD_BATCHING_NEVER &&
             !(command->spec->flags & CMD_INTERNAL))) &&
           cmd_has_arity(command->spec, command->arg_count);
}

static inline bool
append_keys(const struct coord *coord, struct cmd_call *call,
            struct piece_command *command)
{
    const struct bytes *args = args_of(coord) + command->first_arg;
    const struct cmd_spec *spec = command->spec;

    command->first_key = call->key_count;
    if (LIKELY(spec == NULL || spec->key_shape == CMD_KEYS_ONE)) {
        struct store_key key =
            store_key(call->store, command->db, args[spec != NULL]);

        store_prefetch_slot(call->store, &key);
        if (!key_locks_append(call, &call->env->keys, &key)) return false;
    } else if (!key_locks_append_command(
                   call, &(struct named_command){spec, args, command->arg_count,
                                                 command->db})) {
        return false;
    }
    command->key_count = call->key_count - command->first_key;
    return command->key_count > 0;
}

bool
piece_locate(struct coord *coord, struct cmd_call *call, struct bytes commands,
             const struct bytes *chosen)
{
    struct windows *windows = &coord->windows;
    struct wire_reader in = wire_reader(commands);

    windows->commands.used = windows->args.used = 0;
    call->key_count = 0;
    for (uint32_t position = 0; !wire_is_done(&in); position++) {
        struct piece_command *command;

        buf_must_reserve(&windows->commands, sizeof(*command));
        command = (void *)(windows->commands.data + windows->commands.used);
        *command = (struct piece_command){.position = position};
        if (!read_command(coord, &in, command)) return false;
        if (chosen != NULL && !window_has_chosen(*chosen, position)) continue;
        if (!find_row(coord, command,
                      windows->commands.used > 0 ? command - 1 : NULL) ||
            !append_keys(coord, call, command))
            return false;
        windows->args.used += command->arg_count * sizeof(struct bytes);
        windows->commands.used += sizeof(*command);
    }
    if (call->key_count > 0) call->key = call->keys[0];
    return call->key_count > 0;
}

/* The record also has the commands that were refused for that very reason. */
bool
piece_has_moving_key(const struct store *store, const struct ledger *ledger,
                     const struct ledger_record *piece)
{
    struct wire_reader in = wire_reader(piece->note.commands);

    while (!in.is_bad && !wire_is_done(&in)) {
        struct piece_command command;

        for (uint64_t left = read_head(&in, &command); left > 0 && !in.is_bad;
             left--) {
            struct store_key key =
                store_key(store, command.db, wire_bytes(&in));

            if (store_key_is_leaving(store, &key) &&
                ledger_next_hold(ledger, key.hash, NULL) != NULL)
                return true;
        }
    }
    return false;
}

struct piece_command *
piece_commands(const struct coord *coord, uint32_t *count)
{
    *count =
        (uint32_t)(coord->windows.commands.used / sizeof(struct piece_command));
    return (void *)coord->windows.commands.data;
}

static NOINLINE void
restrict_proxy(struct coord *coord, const struct piece_command *command)
{
    user_release(coord->proxy.user);
    coord->proxy.user = users_with_rights(&coord->env->shared->users,
                                          command->user, command->rights);
    coord->proxy.flags |= CLIENT_RESTRICTED;
}

void
piece_focus(struct coord *coord, struct cmd_call *one,
            const struct cmd_call *call, const struct piece_command *command)
{
    const struct cmd_spec *spec =
        command->spec != NULL ? command->spec : call->spec;
    bool has_list = spec->key_shape != CMD_KEYS_ONE;
    uint8_t flags = command->flags;

    coord_set_proxy(
        coord, flags & PIECE_RESP3 ? 3 : 2, command->db,
        (flags & PIECE_NO_TOUCH ? CLIENT_NO_TOUCH : 0) |
            (flags & PIECE_IMPORT_SOURCE ? CLIENT_IMPORT_SOURCE : 0) |
            (flags & PIECE_LFU ? CLIENT_LFU : 0),
        coord->proxy.quorum);
    if (UNLIKELY(flags & PIECE_USER)) restrict_proxy(coord, command);
    one->reply->proto = coord->proxy.proto;
    one->spec = spec;
    one->args = args_of(coord) + command->first_arg;
    one->arg_count = command->arg_count;
    one->key = call->keys[command->first_key];
    one->keys = has_list ? &call->keys[command->first_key] : NULL;
    one->key_args = &call->key_args[command->first_key];
    one->key_count = has_list ? command->key_count : 0;
    one->is_in_batch = true;
    one->result = CMD_DONE;
}

size_t
piece_value_bytes(const struct cmd_call *call,
                  const struct piece_command *command)
{
    size_t bytes = 0;

    for (uint32_t i = 0; i < command->key_count; i++)
        bytes += large_values_measure(
            call->store, &call->keys[command->first_key + i], true);
    return bytes;
}
