#include "redis/script/redis_lib.h"

#include "base/log_line.h"
#include "base/number.h"
#include "base/ticks.h"
#include "config/renames.h"
#include "redis/command/acl/check.h"
#include "redis/command/container.h"
#include "redis/command/server/info/info.h"
#include "redis/command/txn/nested.h"
#include "redis/script/convert.h"
#include "redis/script/state.h"

#include <stdio.h>

enum {
    NUMBER_BYTES = 32,
    NUMBER_SLACK = 64, /* what number_format_double() asks for */
    CALL_WORK = 100,
    LOG_BYTES_MAX = 1000,
    REPL_ALL = 3,
};

static struct run *
run_of(lua_State *lua)
{
    return vm_of(lua)->job.self;
}

static int
return_error(lua_State *lua, const char *message)
{
    convert_push_tagged(lua, "err", bytes_str(message));
    return 1;
}

static int
raise_error(lua_State *lua, const char *message)
{
    (void)return_error(lua, message);
    return lua_error(lua);
}

int
redis_lib_locate_error(lua_State *lua)
{
    struct run *run = run_of(lua);
    lua_Debug frame;
    int level;

    if (vm_of(lua)->stop != VM_RUNNING) return 1;
    for (level = 1; lua_getstack(lua, level, &frame); level++) {
        if (!lua_getinfo(lua, "Sl", &frame) || frame.currentline < 0) continue;
        (void)snprintf(run->error_source, sizeof(run->error_source), "%s",
                       frame.source);
        run->error_line = frame.currentline;
        break;
    }
    return 1;
}

/* ---- commands ---- */

/* Put the arguments in the scratch buffer. Return NULL, or an error. */
static const char *
gather_arguments(lua_State *lua, struct bytes **gathered)
{
    struct vm *vm = vm_of(lua);
    struct run *run = vm->job.self;
    size_t count = (size_t)lua_gettop(lua), i;
    size_t padding = -vm->scratch.used % alignof(struct bytes);
    size_t list_bytes = count * sizeof(struct bytes);
    char *room, *digits;
    struct bytes *args;

    if (count == 0)
        return "ERR Please specify at least one argument for this redis lib "
               "call";
    room = vm_extend(vm, padding + list_bytes + count * NUMBER_BYTES +
                             NUMBER_SLACK);
    *gathered = args = (struct bytes *)(void *)(room + padding);
    digits = room + padding + list_bytes;
    for (i = 0; i < count; i++) {
        int index = (int)i + 1, type = lua_type(lua, index);

        if (type == LUA_TSTRING) {
            args[i] = vm_to_bytes(lua, index);
            run->unchecked_bytes += args[i].size;
        } else if (type == LUA_TNUMBER) {
            args[i] = bytes_of(
                digits, number_format_double(digits, lua_tonumber(lua, index)));
            digits += args[i].size;
        } else {
            return "ERR Lua redis lib command arguments must be strings or "
                   "integers";
        }
    }
    return NULL;
}

/* Apply rename-command. Return false if the command is disabled. */
static bool
resolve_name(const struct run *run, struct bytes *name)
{
    const struct renames *renames =
        renames_of(run->call->env->shared->settings);

    return LIKELY(renames == NULL) || renames_resolve(renames, name);
}

static const char *
refusal(const struct run *run, struct bytes *args, uint32_t count)
{
    const struct cmd_spec *spec;

    if (run->is_loading)
        return "ERR commands cannot be called while a library is loading";
    if (!resolve_name(run, &args[0]))
        return "ERR Unknown Redis command called from script";
    if (LIKELY(!(run->flags & SCRIPT_NO_WRITES))) return NULL;
    spec = cmd_find(args, count);
    if (spec == NULL ||
        (spec->flags & (CMD_NOSCRIPT | CMD_BLOCKING)) == CMD_NOSCRIPT ||
        !(spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
        return NULL;
    return "ERR Write commands are not allowed from read-only scripts.";
}

static NOINLINE void
require_memory(struct vm *vm, const struct bytes *args, uint32_t count)
{
    struct run *run = vm->job.self;

    run->checked_bytes += run->unchecked_bytes;
    run->unchecked_bytes = 0;
    if (!nested_has_memory(run->call, args, count, &run->checked_bytes))
        vm_escape(vm, VM_HOST_IS_FULL);
}

/* Push the command's reply. Return true if it is an error. */
static bool
call_command(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    struct run *run = vm->job.self;
    struct buf *reply = &run->interpreter->nested_reply;
    uint32_t count = (uint32_t)lua_gettop(lua);
    size_t scratch_used = vm->scratch.used;
    struct bytes *args = NULL;
    const char *error;

    if (vm->stop != VM_RUNNING) vm_escape(vm, vm->stop);
    vm_work(vm, CALL_WORK);
    error = gather_arguments(lua, &args);
    if (error == NULL) error = refusal(run, args, count);
    vm->scratch.used = scratch_used; /* nothing writes to it before the call */
    if (error != NULL) return return_error(lua, error);
    if (UNLIKELY(run->unchecked_bytes > CONTAINER_LARGE))
        require_memory(vm, args, count);
    reply->used = 0;
    if (nested_call(run->call, args, count, run->protocol, reply) ==
        NESTED_ABANDON) {
        /* An error keeps the state usable, and pcall passes it on. */
        vm->stop = VM_ABANDONED;
        vm->fuel = INT32_MAX;
        (void)lua_error(lua);
    }
    lua_settop(lua, 0);
    convert_from_resp(lua, buf_bytes(reply));
    return reply->data[0] == '-';
}

static int
redis_call(lua_State *lua)
{
    return call_command(lua) ? lua_error(lua) : 1;
}

static int
redis_pcall(lua_State *lua)
{
    (void)call_command(lua);
    return 1;
}

static int
redis_acl_check_cmd(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    size_t scratch_used = vm->scratch.used;
    struct bytes *args = NULL;
    const char *error = gather_arguments(lua, &args);
    const struct client *client = run_of(lua)->call->client;
    uint32_t count = (uint32_t)lua_gettop(lua);
    const struct cmd_spec *spec;

    vm->scratch.used = scratch_used;
    if (error != NULL) return raise_error(lua, error);
    spec = resolve_name(run_of(lua), &args[0]) ? cmd_find(args, count) : NULL;
    if (spec == NULL || (spec->flags & CMD_INTERNAL))
        return raise_error(
            lua, "ERR Invalid command passed to redis.acl_check_cmd()");
    if (!cmd_has_arity(spec, count))
        return raise_error(
            lua, "ERR Wrong number of args for redis.acl_check_cmd()");
    lua_pushboolean(
        lua,
        !(client->flags & CLIENT_RESTRICTED) || client->user == NULL ||
            check_command(client->user, client->db, spec, args, count).result ==
                CHECK_ALLOWED);
    return 1;
}

/* ---- helpers ---- */

static int
make_reply(lua_State *lua, bool is_error)
{
    struct bytes text;

    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
        return return_error(lua, "ERR wrong number or type of arguments");
    text = vm_to_bytes(lua, 1);
    if (is_error) {
        convert_push_error(lua, bytes_str(text.data + (text.data[0] == '-')));
    } else {
        convert_push_tagged(lua, "ok", text);
    }
    return 1;
}

static int
redis_error_reply(lua_State *lua)
{
    return make_reply(lua, true);
}

static int
redis_status_reply(lua_State *lua)
{
    return make_reply(lua, false);
}

static int
redis_sha1hex(lua_State *lua)
{
    struct bytes text;
    struct sha1 sha1;

    if (lua_gettop(lua) != 1)
        return raise_error(lua, "ERR wrong number of arguments");
    text = vm_to_bytes(lua, 1);
    vm_work(vm_of(lua), text.size / 4);
    sha1 = sha1_of(text);
    lua_pushlstring(lua, sha1.digits, SHA1_DIGITS);
    return 1;
}

/* A script's text stays on one line, so it cannot forge other log lines. */
static int
redis_log(lua_State *lua)
{
    char line[LOG_BYTES_MAX];
    lua_Integer level = lua_tointeger(lua, 1);
    size_t used = 0, k;
    int count = lua_gettop(lua), i;

    if (count < 2)
        return raise_error(lua,
                           "ERR redis.log() requires two arguments or more.");
    if (!lua_isnumber(lua, 1))
        return raise_error(lua,
                           "ERR First argument must be a number (log level).");
    if (level < LOG_LEVEL_DEBUG || level > LOG_LEVEL_WARNING)
        return raise_error(lua, "ERR Invalid debug level.");
    for (i = 2; i <= count; i++) {
        struct bytes text = vm_to_bytes(lua, i);

        if (text.data == NULL) continue;
        if (i > 2 && used < sizeof(line)) line[used++] = ' ';
        for (k = 0; k < text.size && used < sizeof(line); k++)
            line[used++] =
                (char)((unsigned char)text.data[k] < ' ' ? ' ' : text.data[k]);
    }
    vm_work(vm_of(lua), CALL_WORK);
    if (nested_is_dry(run_of(lua)->call)) return 0;
    log_line((enum log_level)level, "%.*s", (int)used, used > 0 ? line : "");
    return 0;
}

static int
redis_setresp(lua_State *lua)
{
    lua_Integer protocol = lua_tointeger(lua, 1);

    if (lua_gettop(lua) != 1)
        return raise_error(lua, "ERR redis.setresp() requires one argument.");
    if (protocol != 2 && protocol != 3)
        return raise_error(lua, "ERR RESP version must be 2 or 3.");
    run_of(lua)->protocol = (int)protocol;
    return 0;
}

/* Every write is replicated and logged, whatever the flags say. */
static int
redis_set_repl(lua_State *lua)
{
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "ERR redis.set_repl() requires two arguments.");
    if ((lua_tointeger(lua, 1) & ~(lua_Integer)REPL_ALL) != 0)
        return raise_error(lua, "ERR Invalid replication flags. Use REPL_AOF, "
                                "REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0;
}

static int
return_true(lua_State *lua)
{
    lua_pushboolean(lua, 1);
    return 1;
}

static int
return_false(lua_State *lua)
{
    lua_pushboolean(lua, 0);
    return 1;
}

static int
do_nothing(lua_State *lua)
{
    (void)lua;
    return 0;
}

/* ---- redis.register_function ---- */

/* Where its arguments are on the stack once they are parsed. */
enum { AT_NAME = 1, AT_CALLBACK, AT_DESCRIPTION, AT_FLAGS, AT_TABLE };

#define GIVEN " argument given to redis.register_function must be a "

static void
spread_named_arguments(lua_State *lua)
{
    static const struct {
        const char *name;
        int type;
        const char *error;
    } fields[] = {
        {"function_name", LUA_TSTRING, "ERR function_name" GIVEN "string"},
        {"callback", LUA_TFUNCTION, "ERR callback" GIVEN "function"},
        {"description", LUA_TSTRING, "ERR description" GIVEN "string"},
        {"flags", LUA_TTABLE,
         "ERR flags argument to redis.register_function must be a table "
         "representing function flags"},
    };

    while (lua_gettop(lua) < AT_TABLE) {
        lua_pushnil(lua);
        lua_insert(lua, 1);
    }
    lua_pushnil(lua);
    while (lua_next(lua, AT_TABLE) != 0) {
        struct bytes key = lua_type(lua, -2) == LUA_TSTRING
                               ? vm_to_bytes(lua, -2)
                               : BYTES_LIT("");
        size_t i = 0;

        while (i < ARRAY_LEN(fields) && !bytes_is_nocase(key, fields[i].name))
            i++;
        if (i == ARRAY_LEN(fields)) {
            (void)raise_error(
                lua, "ERR unknown argument given to redis.register_function");
        } else if (lua_type(lua, -1) != fields[i].type) {
            (void)raise_error(lua, fields[i].error);
        }
        lua_replace(lua, AT_NAME + (int)i);
    }
}

/* Return NULL, or an error. */
static const char *
parse_registration(lua_State *lua)
{
    if (lua_gettop(lua) == 2) {
        lua_settop(lua, AT_FLAGS);
        if (!lua_isstring(lua, AT_NAME))
            return "ERR first argument to redis.register_function must be a "
                   "string";
        if (!lua_isfunction(lua, AT_CALLBACK))
            return "ERR second argument to redis.register_function must be a "
                   "function";
        return NULL;
    }
    if (lua_gettop(lua) != 1)
        return "ERR wrong number of arguments to redis.register_function";
    if (!lua_istable(lua, 1))
        return "ERR calling redis.register_function with a single argument is "
               "only applicable to Lua table (representing named arguments).";
    spread_named_arguments(lua);
    if (lua_isnil(lua, AT_NAME))
        return "ERR redis.register_function must get a function name argument";
    if (lua_isnil(lua, AT_CALLBACK))
        return "ERR redis.register_function must get a callback argument";
    return NULL;
}

static uint32_t
parse_flags(lua_State *lua)
{
    uint32_t flags = 0;
    int i;

    for (i = 1; lua_istable(lua, AT_FLAGS); i++) {
        uint32_t flag;

        lua_rawgeti(lua, AT_FLAGS, i);
        if (lua_isnil(lua, -1)) break;
        flag = shebang_flag(vm_to_bytes(lua, -1));
        if (flag == 0) (void)raise_error(lua, "ERR unknown flag given");
        flags |= flag;
        lua_pop(lua, 1);
    }
    return flags;
}

static int
redis_register_function(lua_State *lua)
{
    const struct run *run = run_of(lua);
    struct function function = {0};
    const char *error = "ERR redis.register_function can only be called on "
                        "FUNCTION LOAD command";

    if (run->is_loading) error = parse_registration(lua);
    if (error != NULL) return raise_error(lua, error);
    function.flags = parse_flags(lua);
    function.name = vm_to_bytes(lua, AT_NAME);
    function.has_description = !lua_isnil(lua, AT_DESCRIPTION);
    function.description = vm_to_bytes(lua, AT_DESCRIPTION);
    if (!shebang_name_is_valid(function.name))
        return raise_error(lua, SHEBANG_BAD_NAME);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_REGISTERED);
    lua_getfield(lua, -1, function.name.data);
    if (!lua_isnil(lua, -1))
        return raise_error(lua, "ERR Function already exists in the library");
    if (run->registered != NULL) {
        if (run->registered->used + function.description.size >
            CATALOG_BYTES_MAX)
            return raise_error(lua, "ERR the library is too large");
        functions_encode(run->registered, &function);
    }
    lua_pushvalue(lua, AT_CALLBACK);
    lua_setfield(lua, -3, function.name.data);
    return 0;
}

/* ---- the table ---- */

/* "7.4.0" is 0x070400. */
static int
version_number(const char *version)
{
    int number = 0, part = 0;

    for (; *version != '\0'; version++) {
        if (*version == '.') number = number << 8 | part;
        part = *version == '.' ? 0 : part * 10 + (*version - '0');
    }
    return number << 8 | part;
}

void
redis_lib_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"call", redis_call},
        {"pcall", redis_pcall},
        {"acl_check_cmd", redis_acl_check_cmd},
        {"error_reply", redis_error_reply},
        {"status_reply", redis_status_reply},
        {"sha1hex", redis_sha1hex},
        {"log", redis_log},
        {"setresp", redis_setresp},
        {"set_repl", redis_set_repl},
        {"replicate_commands", return_true},
        {"breakpoint", return_false},
        {"debug", do_nothing},
        {"register_function", redis_register_function},
        {NULL, NULL},
    };
    const struct {
        const char *name;
        int value;
    } constants[] = {
        {"LOG_DEBUG", LOG_LEVEL_DEBUG},
        {"LOG_VERBOSE", LOG_LEVEL_VERBOSE},
        {"LOG_NOTICE", LOG_LEVEL_NOTICE},
        {"LOG_WARNING", LOG_LEVEL_WARNING},
        {"REPL_NONE", 0},
        {"REPL_AOF", 1},
        {"REPL_SLAVE", 2},
        {"REPL_REPLICA", 2},
        {"REPL_ALL", REPL_ALL},
        {"REDIS_VERSION_NUM", version_number(KULA_REDIS_VERSION)},
    };
    size_t i;

    lua_createtable(lua, 0, 32);
    luaL_register(lua, NULL, functions);
    for (i = 0; i < ARRAY_LEN(constants); i++) {
        lua_pushinteger(lua, constants[i].value);
        lua_setfield(lua, -2, constants[i].name);
    }
    lua_pushliteral(lua, KULA_REDIS_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
}

/* ---- os ---- */

/* Every interpreter must load a library to the same effect. */
static int
os_clock(lua_State *lua)
{
    if (run_of(lua)->is_loading)
        vm_error(lua,
                 "Script attempted to access nonexistent global variable 'os'");
    lua_pushnumber(lua, (double)ticks_now() / ticks_per_us / 1e6);
    return 1;
}

void
redis_lib_open_os(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, os_clock);
    lua_setfield(lua, -2, "clock");
}
