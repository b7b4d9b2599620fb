/*
 * Rows of the scripting commands. Their handlers are in script/.
 */
#include "redis/command/scripting.h"
#include "redis/command/server/admin.h"

#include "base/number.h"

#define RUNS_LUA                                                               \
    (CMD_NESTS | CMD_NOSCRIPT | CMD_STALE | CMD_SKIP_MONITOR |                 \
     CMD_MOVABLEKEYS | CMD_NO_MANDATORY_KEYS)
#define ALL_NODES "request_policy:all_nodes,response_policy:all_succeeded"
#define ALL_SHARDS "request_policy:all_shards,response_policy:all_succeeded"
#define ONE_SHARD "request_policy:all_shards,response_policy:one_succeeded"

#define HANDLER(name)                                                          \
    static void run_##name(struct cmd_call *call)                              \
    {                                                                          \
        call->env->shared->scripting->name(call);                              \
    }

HANDLER(eval)
HANDLER(evalsha)
HANDLER(script_exists)
HANDLER(script_kill)
HANDLER(script_load)
HANDLER(script_show)
HANDLER(fcall)
HANDLER(function_delete)
HANDLER(function_dump)
HANDLER(function_kill)
HANDLER(function_list)
HANDLER(function_load)
HANDLER(function_restore)
HANDLER(function_stats)

bool
scripting_is_eval(const struct cmd_spec *spec)
{
    return spec != NULL && spec->run == run_eval;
}

bool
scripting_is_evalsha(const struct cmd_spec *spec)
{
    return spec != NULL && spec->run == run_evalsha;
}

/* Return true if a FLUSH has valid options. Otherwise reply. */
static bool
check_flush(struct cmd_call *call, const char *bad_option)
{
    if (call->arg_count > 3 ||
        (call->arg_count == 3 && !cmd_arg_is(call, 2, "async") &&
         !cmd_arg_is(call, 2, "sync"))) {
        reply_error(call->reply, bad_option);
        return false;
    }
    return true;
}

static void
run_script_flush(struct cmd_call *call)
{
    if (check_flush(call, "ERR SCRIPT FLUSH only support SYNC|ASYNC option"))
        call->env->shared->scripting->script_flush(call);
}

static void
run_function_flush(struct cmd_call *call)
{
    if (call->arg_count > 3) {
        admin_usage_error(call);
    } else if (check_flush(
                   call,
                   "ERR FUNCTION FLUSH only supports SYNC|ASYNC option")) {
        call->env->shared->scripting->function_flush(call);
    }
}

static void
run_script_debug(struct cmd_call *call)
{
    if (cmd_arg_is(call, 2, "no")) {
        reply_ok(call->reply);
    } else if (cmd_arg_is(call, 2, "yes") || cmd_arg_is(call, 2, "sync")) {
        reply_error(call->reply,
                    "ERR Kula has no Lua debugger; use redis.log() or MONITOR");
    } else {
        reply_error(call->reply, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
    }
}

/* A bad count names no keys. The handler reports it. */
static int32_t
find_keys(const struct bytes *args, uint32_t arg_count, uint32_t *at)
{
    int64_t count;
    uint32_t i;

    if (!number_parse_int(args[2], &count) || count < 0 ||
        count > arg_count - 3)
        return 0;
    for (i = 0; i < count; i++)
        at[i] = 3 + i;
    return (int32_t)count;
}

struct scripting_stats
scripting_stats(const struct cmd_call *call)
{
    const struct scripting *scripting = call->env->shared->scripting;
    struct scripting_stats stats = {0};

    if (scripting != NULL) scripting->stats(call, &stats);
    return stats;
}

const struct cmd_spec cmd_script_table[] = {
    {.name = "eval",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA,
     .run = run_eval,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "2.6.0",
     .complexity = "Depends on the script.",
     .summary = "Runs a Lua script.",
     .syntax = "script numkeys [key ...] [arg ...]"},
    {.name = "eval_ro",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA | CMD_READONLY,
     .run = run_eval,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script.",
     .summary = "Runs a Lua script that may not write.",
     .syntax = "script numkeys [key ...] [arg ...]"},
    {.name = "evalsha",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA,
     .run = run_evalsha,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "2.6.0",
     .complexity = "Depends on the script.",
     .summary = "Runs a cached Lua script.",
     .syntax = "sha1 numkeys [key ...] [arg ...]"},
    {.name = "evalsha_ro",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA | CMD_READONLY,
     .run = run_evalsha,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script.",
     .summary = "Runs a cached Lua script that may not write.",
     .syntax = "sha1 numkeys [key ...] [arg ...]"},
    {.name = "fcall",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA,
     .run = run_fcall,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script.",
     .summary = "Calls a function.",
     .syntax = "function numkeys [key ...] [arg ...]"},
    {.name = "fcall_ro",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = RUNS_LUA | CMD_READONLY,
     .run = run_fcall,
     .find_keys = find_keys,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "Depends on the script.",
     .summary = "Calls a function that may not write.",
     .syntax = "function numkeys [key ...] [arg ...]"},
    {.name = "script",
     .group = "scripting",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container,
     .acl = "slow",
     .since = "2.6.0",
     .complexity = "Depends on subcommand.",
     .summary = "Manages Lua scripts."},
    {.name = "script|debug",
     .group = "scripting",
     .args_min = 3,
     .args_max = 3,
     .flags = CMD_NOSCRIPT,
     .run = run_script_debug,
     .acl = "slow scripting",
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Accepts only NO: there is no Lua debugger.",
     .syntax = "<YES | SYNC | NO>"},
    {.name = "script|exists",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_NOSCRIPT,
     .run = run_script_exists,
     .acl = "slow scripting",
     .tips = "request_policy:all_shards,response_policy:agg_logical_and",
     .since = "2.6.0",
     .complexity = "O(N) in the number of digests.",
     .summary = "Checks whether scripts are cached in the ring.",
     .syntax = "sha1 [sha1 ...]"},
    {.name = "script|flush",
     .group = "scripting",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_NOSCRIPT,
     .run = run_script_flush,
     .acl = "slow scripting",
     .tips = ALL_NODES,
     .since = "2.6.0",
     .complexity = "O(N) in the number of cached scripts.",
     .summary = "Empties the script cache of every node.",
     .syntax = "[ASYNC | SYNC]"},
    {.name = "script|help",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help,
     .acl = "slow scripting",
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = "script|kill",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_NOSCRIPT | CMD_ALLOW_BUSY,
     .run = run_script_kill,
     .acl = "slow scripting",
     .tips = ONE_SHARD,
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Stops busy scripts on every node and undoes their writes."},
    {.name = "script|load",
     .group = "scripting",
     .args_min = 3,
     .args_max = 3,
     .flags = CMD_NOSCRIPT | CMD_STALE,
     .run = run_script_load,
     .acl = "slow scripting",
     .tips = ALL_NODES,
     .since = "2.6.0",
     .complexity = "O(N) in the size of the script.",
     .summary = "Caches a script on every node.",
     .syntax = "script"},
    {.name = "script|show",
     .group = "scripting",
     .args_min = 3,
     .args_max = 3,
     .flags = CMD_NOSCRIPT | CMD_STALE,
     .run = run_script_show,
     .acl = "slow scripting",
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns a cached script's source.",
     .syntax = "sha1"},
    {.name = "function",
     .group = "scripting",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container,
     .acl = "slow",
     .since = "7.0.0",
     .complexity = "Depends on subcommand.",
     .summary = "Libraries of functions."},
    {.name = "function|delete",
     .group = "scripting",
     .args_min = 3,
     .args_max = 3,
     .flags = CMD_WRITE | CMD_NOSCRIPT,
     .run = run_function_delete,
     .acl = "write slow scripting",
     .tips = ALL_SHARDS,
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Removes a library.",
     .syntax = "library-name"},
    {.name = "function|dump",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_NOSCRIPT,
     .run = run_function_dump,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Serializes all libraries."},
    {.name = "function|flush",
     .group = "scripting",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT,
     .run = run_function_flush,
     .acl = "write slow scripting",
     .tips = ALL_SHARDS,
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Removes all libraries.",
     .syntax = "[ASYNC | SYNC]"},
    {.name = "function|help",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help,
     .acl = "slow scripting",
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = "function|kill",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_NOSCRIPT | CMD_ALLOW_BUSY,
     .run = run_function_kill,
     .acl = "slow scripting",
     .tips = ONE_SHARD,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Stops busy functions on every node and undoes their writes."},
    {.name = "function|list",
     .group = "scripting",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_NOSCRIPT,
     .run = run_function_list,
     .acl = "slow scripting",
     .tips = "nondeterministic_output_order",
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Lists libraries and their functions.",
     .syntax = "[LIBRARYNAME library-name-pattern] [WITHCODE]"},
    {.name = "function|load",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_NOSCRIPT,
     .run = run_function_load,
     .acl = "write slow scripting",
     .tips = ALL_SHARDS,
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Adds a library to every node.",
     .syntax = "[REPLACE] function-code"},
    {.name = "function|restore",
     .group = "scripting",
     .args_min = 3,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_NOSCRIPT,
     .run = run_function_restore,
     .acl = "write slow scripting",
     .tips = ALL_SHARDS,
     .since = "7.0.0",
     .complexity = "O(N) in the size of all libraries.",
     .summary = "Adds the libraries of a FUNCTION DUMP.",
     .syntax = "serialized-value [FLUSH | APPEND | REPLACE]"},
    {.name = "function|stats",
     .group = "scripting",
     .args_min = 2,
     .args_max = 2,
     .flags = CMD_NOSCRIPT | CMD_ALLOW_BUSY,
     .run = run_function_stats,
     .acl = "slow scripting",
     .tips = "nondeterministic_output,request_policy:all_shards,response_"
             "policy:special",
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Counts libraries and shows a busy function of this node."},
    {.name = NULL},
};
