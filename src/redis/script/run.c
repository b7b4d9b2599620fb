/*
 * An interpreter keeps compiled scripts by their serial number, and libraries
 * by the hash of their record. A library is a table of its compiled top level
 * and, for each lane, a timeline's id and callbacks. Running the top level
 * again gives new callbacks with fresh variables.
 */
#include "redis/script/run.h"

#include "base/number.h"
#include "redis/command/container.h"
#include "redis/command/gates.h"
#include "redis/command/txn/nested.h"
#include "redis/resp/reply_limit.h"
#include "redis/script/busy.h"
#include "redis/script/convert.h"
#include "redis/script/interpreter.h"
#include "redis/script/libraries.h"

enum {
    FIRST_KEY = 3,           /* argument */
    STALE_SCRIPTS_MAX = 256, /* compiled, but no longer cached */
    IDLE_SHARE = 8,          /* of the free memory, for a state that is kept */
    HANDLER = 1,             /* place of the message handler on the stack */
};

enum { TOP_LEVEL = 1, FIRST_LANE }; /* places in a library's table */

/* What vm_run() passes to a step. */
struct step {
    struct run *run;
    const struct script *script;
    const struct catalog_record *library;
    struct bytes source;
};

bool
run_parse_key_count(struct cmd_call *call, const char *not_a_number,
                    uint32_t *key_count)
{
    int64_t count;

    if (!number_parse_int(call->args[2], &count)) {
        reply_error(call->reply, not_a_number);
    } else if (count > call->arg_count - FIRST_KEY) {
        reply_error(call->reply,
                    "ERR Number of keys can't be greater than number of args");
    } else if (count < 0) {
        reply_error(call->reply, "ERR Number of keys can't be negative");
    } else {
        *key_count = (uint32_t)count;
        return true;
    }
    return false;
}

/* ---- errors ---- */

static void
push_message(lua_State *lua)
{
    int type = lua_type(lua, -1);

    if (type == LUA_TTABLE) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, -2);
        if (!lua_isstring(lua, -1)) lua_pushliteral(lua, "ERR unknown error");
    } else if (type == LUA_TBOOLEAN) {
        lua_pushstring(lua, lua_toboolean(lua, -1) ? "ERR true" : "ERR false");
    } else {
        lua_pushfstring(lua, "ERR %s",
                        lua_isstring(lua, -1) ? lua_tostring(lua, -1)
                                              : lua_typename(lua, type));
    }
}

/* Reply with a prefix and the text on top of the stack. */
static bool
fail(lua_State *lua, const struct run *run, const char *prefix)
{
    const char *text =
        lua_pushfstring(lua, "%s%s", prefix, lua_tostring(lua, -1));

    convert_put_line(&run->interpreter->result, '-', bytes_str(text));
    return false;
}

static void
fail_with_place(lua_State *lua, const struct run *run)
{
    push_message(lua);
    if (run->error_source[0] != '\0') {
        vm_push_bytes(lua, run->name);
        lua_pushfstring(lua, "%s script: %s, on %s:%d.", lua_tostring(lua, -2),
                        lua_tostring(lua, -1), run->error_source,
                        run->error_line);
    }
    (void)fail(lua, run, "");
}

/* ---- calling ---- */

/* Drop compiled code that may be stale, and push the message handler. */
static void
prepare(lua_State *lua, const struct run *run)
{
    struct interpreter *interpreter = run->interpreter;
    const struct script_cache *cache = &run->call->env->shared->scripts->cache;
    uint64_t removals =
        atomic_load_explicit(&cache->removals, memory_order_relaxed);

    if (UNLIKELY(removals - interpreter->removals > STALE_SCRIPTS_MAX)) {
        interpreter->removals = removals;
        lua_newtable(lua);
        lua_rawseti(lua, LUA_REGISTRYINDEX, VM_SCRIPTS);
    }
    if (UNLIKELY(interpreter->generation != run->worker->generation)) {
        interpreter->generation = run->worker->generation;
        lua_newtable(lua);
        lua_rawseti(lua, LUA_REGISTRYINDEX, VM_LIBRARIES);
    }
    json_lib_reset(lua);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_ERROR_HANDLER);
}

static void
push_list(lua_State *lua, const struct bytes *args, uint32_t count)
{
    uint32_t i;

    lua_createtable(lua, (int)count, 0);
    for (i = 0; i < count; i++) {
        vm_push_bytes(lua, args[i]);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

static void
push_keys_and_arguments(lua_State *lua, const struct run *run)
{
    const struct bytes *keys = run->call->args + FIRST_KEY;

    push_list(lua, keys, run->key_count);
    push_list(lua, keys + run->key_count,
              run->call->arg_count - FIRST_KEY - run->key_count);
}

/* Pop two values into KEYS and ARGV. */
static void
set_globals(lua_State *lua)
{
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_GLOBALS);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_KEYS_NAME);
    lua_pushvalue(lua, -4);
    lua_rawset(lua, -3);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_ARGV_NAME);
    lua_pushvalue(lua, -3);
    lua_rawset(lua, -3);
    lua_pop(lua, 3);
}

/* Functions and libraries must not see the arguments of an earlier script. */
static void
clear_globals(lua_State *lua)
{
    lua_pushnil(lua);
    lua_pushnil(lua);
    set_globals(lua);
}

static void
call_and_convert(lua_State *lua, const struct run *run, int arg_count)
{
    int status = lua_pcall(lua, arg_count, 1, HANDLER);

    if (run->interpreter->vm->stop != VM_RUNNING) return;
    if (status != 0) {
        fail_with_place(lua, run);
    } else {
        convert_to_resp(lua, &run->interpreter->result, run->protocol);
    }
}

/* ---- scripts ---- */

static bool
push_script(lua_State *lua, const struct run *run, const struct script *script)
{
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_SCRIPTS);
    lua_pushnumber(lua, (lua_Number)script->serial);
    lua_rawget(lua, -2);
    if (LIKELY(!lua_isnil(lua, -1))) return true;
    lua_pop(lua, 1);
    if (!vm_compile(lua, shebang_skip(script->source), "@user_script"))
        return fail(lua, run, "ERR Error compiling script (new function): ");
    lua_pushnumber(lua, (lua_Number)script->serial);
    lua_pushvalue(lua, -2);
    lua_rawset(lua, -4);
    return true;
}

static void
compile_script(lua_State *lua, void *self)
{
    const struct step *step = self;

    prepare(lua, step->run);
    (void)push_script(lua, step->run, step->script);
}

static void
execute_script(lua_State *lua, void *self)
{
    const struct step *step = self;

    prepare(lua, step->run);
    if (!push_script(lua, step->run, step->script)) return;
    push_keys_and_arguments(lua, step->run);
    set_globals(lua);
    call_and_convert(lua, step->run, 0);
}

/* ---- libraries ---- */

static bool
compile_library(lua_State *lua, const struct run *run, struct bytes source)
{
    return vm_compile(lua, shebang_skip(source), "@user_function") ||
           fail(lua, run, "ERR Error compiling function: ");
}

/* Pop and run the top level, and push the table of callbacks by name. */
static bool
load_library(lua_State *lua, struct run *run)
{
    struct vm *vm = run->interpreter->vm;
    int status;

    lua_newtable(lua);
    lua_pushvalue(lua, -1);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_REGISTERED);
    lua_insert(lua, -2);
    /* Every interpreter must load it to the same effect. */
    vm->random_state = 0;
    run->is_loading = true;
    status = lua_pcall(lua, 0, 0, 0);
    run->is_loading = false;
    run->protocol = 2;
    vm->random_state = vm->job.seed;
    lua_pushnil(lua);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_REGISTERED);
    json_lib_reset(lua);
    if (status == 0) return true;
    push_message(lua);
    return fail(lua, run, "ERR Error registering functions: ");
}

static void
inspect_library(lua_State *lua, void *self)
{
    const struct step *step = self;

    prepare(lua, step->run);
    clear_globals(lua);
    if (compile_library(lua, step->run, step->source))
        (void)load_library(lua, step->run);
}

static bool
push_library(lua_State *lua, const struct run *run,
             const struct catalog_record *library)
{
    struct bytes key = bytes_of(&library->hash, sizeof(library->hash));
    struct wire_reader functions;

    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_LIBRARIES);
    vm_push_bytes(lua, key);
    lua_rawget(lua, -2);
    if (LIKELY(!lua_isnil(lua, -1))) return true;
    lua_pop(lua, 1);
    lua_newtable(lua);
    if (!compile_library(lua, run, functions_open(library->value, &functions)))
        return false;
    lua_rawseti(lua, -2, TOP_LEVEL);
    vm_push_bytes(lua, key);
    lua_pushvalue(lua, -2);
    lua_rawset(lua, -4);
    return true;
}

/* The library is on top of the stack. Loading it again resets its variables,
 * although that leaves its record as it is. */
static bool
push_callbacks(lua_State *lua, struct run *run, uint32_t repeats)
{
    struct timeline timeline = nested_timeline(run->call);
    int library = lua_gettop(lua), lane = FIRST_LANE + 2 * (int)timeline.lane;
    const uint64_t id[] = {timeline.id, repeats};

    vm_push_bytes(lua, bytes_of(id, sizeof(id)));
    lua_rawgeti(lua, library, lane);
    if (UNLIKELY(!lua_rawequal(lua, -1, -2))) {
        lua_pop(lua, 1);
        lua_rawgeti(lua, library, TOP_LEVEL);
        if (!load_library(lua, run)) return false;
        lua_rawseti(lua, library, lane + 1);
        lua_rawseti(lua, library, lane);
    }
    lua_rawgeti(lua, library, lane + 1);
    return true;
}

static void
execute_function(lua_State *lua, void *self)
{
    const struct step *step = self;

    prepare(lua, step->run);
    clear_globals(lua);
    if (!push_library(lua, step->run, step->library) ||
        !push_callbacks(lua, step->run, step->library->repeats))
        return;
    vm_push_bytes(lua, step->run->name);
    lua_rawget(lua, -2);
    push_keys_and_arguments(lua, step->run);
    call_and_convert(lua, step->run, 2);
}

/* ---- runs ---- */

static bool
take_step(void (*body)(lua_State *lua, void *self), struct step step)
{
    const struct interpreter *interpreter = step.run->interpreter;

    return vm_run(interpreter->vm, body, &step) &&
           interpreter->result.errors == 0;
}

static bool
can_pause(const struct run *run)
{
    return (run->call->spec->flags & CMD_NESTS) != 0;
}

static uint64_t
host_room(void *self, size_t bytes, size_t more)
{
    const struct run *run = self;

    return container_room(run->call->env, bytes, bytes + more);
}

bool
run_begin(struct run *run)
{
    struct cmd_env *env = run->call->env;
    const struct settings *settings = env->shared->settings;
    const struct vm_job job = {
        .memory_limit =
            (size_t)settings_int(settings, SETTING_SCRIPT_MAX_MEMORY),
        .depth_limit =
            (uint32_t)settings_int(settings, SETTING_SCRIPT_MAX_DEPTH),
        .seed = rng_next(&env->rng),
        .pause = can_pause(run) ? busy_pause : busy_check_load,
        .room = host_room,
        .self = run,
    };
    struct reply *result;

    run->protocol = 2;
    run->worker = state_of(env);
    run->interpreter = interpreter_take(run->worker, &job);
    if (run->interpreter == NULL) {
        reply_error(run->call->reply, GATES_OOM_TEXT);
        return false;
    }
    result = &run->interpreter->result;
    result->out.used = 0;
    result->errors = 0;
    result->proto = run->call->reply->proto;
    result->most = job.memory_limit;
    return true;
}

static const char *
stop_error(const struct run *run, enum vm_stop stop)
{
    if (busy_has_committed(run))
        return stop == VM_TIMED_OUT ? "ERR Script exceeded script-time-limit; "
                                      "some of its writes remain"
                                    : "ERR Script ran out of memory; some of "
                                      "its writes remain";
    if (stop == VM_OUT_OF_MEMORY)
        return "ERR Script exceeded script-max-memory; its writes were undone";
    if (stop == VM_HOST_IS_FULL) return CONTAINER_SCRIPT_TEXT;
    if (stop == VM_KILLED)
        return run->is_function
                   ? "ERR Script killed by user with FUNCTION KILL..."
                   : "ERR Script killed by user with SCRIPT KILL...";
    if (can_pause(run))
        return "ERR Script exceeded script-time-limit; its writes were undone";
    return run->is_function
               ? "ERR Error registering functions: ERR FUNCTION LOAD timeout"
               : "ERR Error compiling script (new function): timeout";
}

/* An idle state's garbage would take the space of the next large request. */
static NOINLINE void
drop_large_state(const struct run *run)
{
    struct vm *vm = run->interpreter->vm;

    if (container_room(run->call->env, 0, 0) < IDLE_SHARE * vm->bytes)
        vm->is_broken = true;
}

void
run_end(struct run *run)
{
    struct cmd_call *call = run->call;
    struct reply *reply = call->reply;
    const struct reply *result = &run->interpreter->result;
    enum vm_stop stop = run->interpreter->vm->stop;

    busy_end(run);
    if (stop == VM_RUNNING && result->is_broken) {
        stop = VM_OUT_OF_MEMORY;
        run->interpreter->vm->is_broken = true;
    }
    if (UNLIKELY(nested_is_dry(call)) && stop != VM_KILLED) stop = VM_ABANDONED;
    if (LIKELY(stop == VM_RUNNING && result->out.used <= reply->most)) {
        if (UNLIKELY(result->errors > 0)) {
            reply->last_error = reply->out.used + result->last_error;
            reply->errors += result->errors;
        }
        reply_raw(reply, buf_bytes(&result->out));
    } else if (stop == VM_RUNNING && call->is_in_batch &&
               (call->spec->flags & CMD_READONLY)) {
        nested_roll_back(call);
        reply->is_broken = true; /* it runs again alone, with a higher limit */
    } else if (stop != VM_ABANDONED) {
        if (can_pause(run)) nested_roll_back(call);
        reply_error(call->reply, stop == VM_RUNNING ? reply_limit_error(false)
                                                    : stop_error(run, stop));
    }
    if (UNLIKELY(run->interpreter->vm->has_asked_host)) drop_large_state(run);
    interpreter_give(run->worker, run->interpreter, call->env->now_ms);
}

bool
run_compile_script(struct run *run, const struct script *script)
{
    return take_step(compile_script,
                     (struct step){.run = run, .script = script});
}

/* Apply the flags. Return false if they rule out this call. */
static bool
admit(const struct run *run)
{
    if (LIKELY(run->flags & (SCRIPT_NO_SHEBANG | SCRIPT_NO_WRITES)))
        return true;
    nested_refuse_when_full(run->call,
                            run->flags & SCRIPT_ALLOW_OOM ? 0 : CMD_WRITE);
    if (!(run->call->spec->flags & CMD_READONLY)) return true;
    reply_error(&run->interpreter->result,
                "ERR Can not execute a script with write flag using *_ro "
                "command.");
    return false;
}

void
run_script(struct run *run, const struct script *script)
{
    if (!admit(run)) return;
    (void)take_step(execute_script,
                    (struct step){.run = run, .script = script});
}

bool
run_inspect_library(struct run *run, struct bytes source, struct buf *value)
{
    run->registered = value;
    return take_step(inspect_library,
                     (struct step){.run = run, .source = source});
}

void
run_function(struct run *run, const struct catalog_record *library)
{
    if (!admit(run)) return;
    (void)take_step(execute_function,
                    (struct step){.run = run, .library = library});
}
