/*
 * Nested commands run under the slot locks of the outer command's keys.
 */
#include "command/nested.h"

#include "base/memory.h"

static const char *
refusal(const struct cmd_call *outer, const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    int64_t count = call->arg_count;

    if (spec == NULL || (spec->flags & (CMD_INTERNAL | CMD_SUBCOMMANDS)))
        return "ERR Unknown Redis command called from script";
    if (count < spec->args_min ||
        (spec->args_max != CMD_ARGS_ANY && count > spec->args_max))
        return "ERR Wrong number of args calling Redis command from script";
    if (spec->flags & (CMD_NOSCRIPT | CMD_WHOLE | CMD_NESTS))
        return "ERR This Redis command is not allowed from script";
    if ((outer->spec->flags & CMD_READONLY) &&
        (spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
        return "ERR Write commands are not allowed from read-only scripts.";
    return NULL;
}

enum nested_result
nested_call(struct cmd_call *outer, const struct bytes *args, uint32_t count,
            int protocol, struct buf *reply)
{
    struct reply writer = {
        .out = *reply, .most = SIZE_MAX, .proto = (uint8_t)protocol};
    struct cmd_call call = {
        .env = outer->env,
        .client = outer->client,
        .spec = cmd_find(args, count),
        .args = args,
        .arg_count = count,
        .reply = &writer,
        .store = outer->store,
        .wall_ms = outer->wall_ms,
        .all_held = true,
        .is_in_exec = true,
    };
    const char *error = refusal(outer, &call);

    if (error != NULL) {
        reply_error(&writer, error);
    } else {
        cmd_run_held(&call);
    }
    *reply = writer.out;
    return NESTED_DONE;
}

enum nested_result
nested_pause(struct cmd_call *outer)
{
    (void)outer;
    return NESTED_DONE;
}

void
nested_roll_back(struct cmd_call *outer)
{
    (void)outer;
}

void
nested_run(struct cmd_call *call)
{
    struct cmd_env *env = call->env;
    struct store_key *keys = env->keys;
    uint32_t *key_args = env->key_args, key_room = env->key_room;
    uint32_t db = call->client->db;

    env->keys = NULL;
    env->key_args = NULL;
    env->key_room = 0;
    call->spec->run(call);
    mem_free(env->keys);
    mem_free(env->key_args);
    env->keys = keys;
    env->key_args = key_args;
    env->key_room = key_room;
    call->client->db = db;
}
