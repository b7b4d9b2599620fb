/*
 * Lua's base, table and math libraries and LuaBitOp, with guards for functions
 * that could write to a sealed table, run unmetered or leave state behind.
 */
#include "redis/script/libraries.h"
#include "redis/script/seal.h"

#include <lua-bitop.h>
#include <lualib.h>
#include <math.h>

/* ---- sealed tables ---- */

static int
guard_write(lua_State *lua)
{
    seal_check_writable(lua, 1);
    return libraries_unguarded(lua);
}

/* For functions that do not return their first argument. */
static void
look_behind_seal(lua_State *lua)
{
    if (seal_push_contents(lua, 1)) lua_replace(lua, 1);
}

static int
guard_read(lua_State *lua)
{
    if (lua_gettop(lua) > 0) look_behind_seal(lua);
    return libraries_unguarded(lua);
}

/* Upvalue 3 is the guarded `next`; other tables keep the faster iterator. */
static int
guard_pairs(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    if (!seal_push_contents(lua, 1)) return libraries_unguarded(lua);
    lua_pushvalue(lua, lua_upvalueindex(3));
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    return 3;
}

/* ---- protected calls ---- */

static void
after_protected_call(lua_State *lua, size_t scratch_used)
{
    struct vm *vm = vm_of(lua);

    if (UNLIKELY(vm->stop != VM_RUNNING)) (void)lua_error(lua);
    vm->scratch.used = scratch_used;
}

static int
guard_xpcall(lua_State *lua)
{
    size_t scratch_used = vm_of(lua)->scratch.used;
    int results = libraries_unguarded(lua);

    after_protected_call(lua, scratch_used);
    return results;
}

/* As in Redis, pcall returns the message of an error table. */
static int
guard_pcall(lua_State *lua)
{
    int results = guard_xpcall(lua);

    if (!lua_toboolean(lua, 1) && lua_istable(lua, 2)) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, 2);
        if (lua_isstring(lua, -1)) lua_replace(lua, 2);
        lua_settop(lua, 2);
    }
    return results;
}

/* ---- the base library ---- */

/* Lua's own computes the count in an int, which can overflow. */
static int
base_unpack(lua_State *lua)
{
    int64_t first, last, i;

    luaL_checktype(lua, 1, LUA_TTABLE);
    first = luaL_optint(lua, 2, 1);
    last = luaL_optint(lua, 3, (int)lua_objlen(lua, 1));
    if (first > last) return 0;
    if (last - first >= LUAI_MAXCSTACK ||
        !lua_checkstack(lua, (int)(last - first + 1)))
        vm_error(lua, "too many results to unpack");
    for (i = first; i <= last; i++) {
        if (i > 0) {
            lua_rawgeti(lua, 1, (int)i);
        } else {
            lua_pushnumber(lua, (lua_Number)i);
            lua_rawget(lua, 1);
        }
    }
    return (int)(last - first + 1);
}

/* The collector's settings would outlast the script, so they do not change. */
static int
base_collectgarbage(lua_State *lua)
{
    enum { COUNT, COLLECT, STEP, SET_PAUSE, SET_STEP };
    static const char *const options[] = {
        "count",      "collect", "step",    "setpause",
        "setstepmul", "stop",    "restart", NULL,
    };
    int option = luaL_checkoption(lua, 1, "collect", options);

    if (option == COLLECT || option == STEP) vm_collect(lua);
    switch (option) {
    case COUNT:
        lua_pushnumber(lua, lua_gc(lua, LUA_GCCOUNT, 0) +
                                lua_gc(lua, LUA_GCCOUNTB, 0) / 1024.0);
        break;
    case STEP: lua_pushboolean(lua, 1); break;
    case SET_PAUSE: lua_pushinteger(lua, LUAI_GCPAUSE); break;
    case SET_STEP: lua_pushinteger(lua, LUAI_GCMUL); break;
    default: lua_pushinteger(lua, 0); break;
    }
    return 1;
}

void
base_lib_open(lua_State *lua)
{
    static const char *const allowed[] = {
        "_VERSION", "assert", "coroutine", "error",        "gcinfo",
        "ipairs",   "next",   "pcall",     "getmetatable", "rawequal",
        "rawget",   "rawset", "select",    "setmetatable", "tonumber",
        "tostring", "type",   "xpcall",
    };
    size_t i;

    libraries_load(lua, luaopen_base, "");
    lua_pop(lua, 1);
    lua_createtable(lua, 0, 64);
    for (i = 0; i < ARRAY_LEN(allowed); i++) {
        lua_getglobal(lua, allowed[i]);
        lua_setfield(lua, -2, allowed[i]);
    }
    libraries_guard(lua, "next", guard_read);
    libraries_guard(lua, "rawget", guard_read);
    libraries_guard(lua, "rawset", guard_write);
    libraries_guard(lua, "setmetatable", guard_write);
    libraries_guard(lua, "pcall", guard_pcall);
    libraries_guard(lua, "xpcall", guard_xpcall);
    lua_getglobal(lua, "next");
    lua_getglobal(lua, "pairs");
    lua_getfield(lua, -3, "next");
    lua_pushcclosure(lua, guard_pairs, 3);
    lua_setfield(lua, -2, "pairs");
    luaL_register(lua, NULL,
                  (const luaL_Reg[]){{"unpack", base_unpack},
                                     {"collectgarbage", base_collectgarbage},
                                     {NULL, NULL}});
}

/* ---- table ---- */

static int
metered_less_than(lua_State *lua)
{
    vm_step(vm_of(lua));
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
}

static int
metered_call(lua_State *lua)
{
    vm_step(vm_of(lua));
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, 1);
    return 1;
}

/* The instruction hook does not fire while C calls C. */
static int
guard_callback(lua_State *lua)
{
    if (lua_iscfunction(lua, 2)) {
        lua_settop(lua, 2);
        lua_pushcclosure(lua, metered_call, 1);
    }
    return libraries_unguarded(lua);
}

static int
guard_scan(lua_State *lua)
{
    vm_step(vm_of(lua));
    return libraries_unguarded(lua);
}

static int
guard_sort(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    if (!lua_isnoneornil(lua, 2)) return guard_callback(lua);
    lua_settop(lua, 1);
    lua_pushcfunction(lua, metered_less_than);
    return libraries_unguarded(lua);
}

/* A table of a few entries can have a length of billions, so shifting is
 * metered. `step` is 1 to close the gap at `to`, and -1 to open one at `end`.
 */
static void
shift_elements(lua_State *lua, int64_t to, int64_t end, int step)
{
    struct vm *vm = vm_of(lua);

    for (; to != end; to += step) {
        lua_pushnumber(lua, (lua_Number)to);
        lua_pushnumber(lua, (lua_Number)(to + step));
        lua_rawget(lua, 1);
        lua_rawset(lua, 1);
        vm_work(vm, 4);
    }
}

static int
table_insert(lua_State *lua)
{
    int64_t end, position;

    luaL_checktype(lua, 1, LUA_TTABLE);
    seal_check_writable(lua, 1);
    position = end = (int64_t)lua_objlen(lua, 1) + 1;
    if (lua_gettop(lua) == 3) {
        position = luaL_checkint(lua, 2);
        if (position < end) shift_elements(lua, end, position, -1);
    } else if (lua_gettop(lua) != 2) {
        vm_error(lua, "wrong number of arguments to 'insert'");
    }
    lua_pushnumber(lua, (lua_Number)position);
    lua_insert(lua, -2);
    lua_rawset(lua, 1);
    return 0;
}

static int
table_remove(lua_State *lua)
{
    int last, position;

    luaL_checktype(lua, 1, LUA_TTABLE);
    last = (int)lua_objlen(lua, 1);
    position = luaL_optint(lua, 2, last);
    if (position < 1 || position > last) return 0;
    lua_rawgeti(lua, 1, position);
    shift_elements(lua, position, last, 1);
    lua_pushnil(lua);
    lua_rawseti(lua, 1, last);
    return 1;
}

void
base_lib_open_table(lua_State *lua)
{
    libraries_load(lua, luaopen_table, LUA_TABLIBNAME);
    libraries_guard(lua, "concat", guard_scan);
    libraries_guard(lua, "maxn", guard_scan);
    libraries_guard(lua, "sort", guard_sort);
    libraries_guard(lua, "foreach", guard_callback);
    libraries_guard(lua, "foreachi", guard_callback);
    luaL_register(lua, NULL,
                  (const luaL_Reg[]){{"insert", table_insert},
                                     {"remove", table_remove},
                                     {NULL, NULL}});
}

/* ---- math: the generator is POSIX lrand48, as in Redis ---- */

static double
next_fraction(struct vm *vm)
{
    vm->random_state = (vm->random_state * UINT64_C(0x5deece66d) + 11) &
                       ((UINT64_C(1) << 48) - 1);
    return (double)((vm->random_state >> 17) % INT32_MAX) / INT32_MAX;
}

static int
math_random(lua_State *lua)
{
    double fraction = next_fraction(vm_of(lua)), low = 1, high;
    int count = lua_gettop(lua);

    if (count > 2) vm_error(lua, "wrong number of arguments");
    if (count == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    if (count == 2) low = luaL_checkint(lua, 1);
    high = luaL_checkint(lua, count);
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushnumber(lua, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static int
math_randomseed(lua_State *lua)
{
    uint32_t seed = (uint32_t)luaL_checkint(lua, 1);

    vm_of(lua)->random_state = (uint64_t)seed << 16 | 0x330e;
    return 0;
}

void
base_lib_open_math(lua_State *lua)
{
    libraries_load(lua, luaopen_math, LUA_MATHLIBNAME);
    luaL_register(lua, NULL,
                  (const luaL_Reg[]){{"random", math_random},
                                     {"randomseed", math_randomseed},
                                     {NULL, NULL}});
}

/* ---- bit ---- */

/* LuaBitOp negates the width, and overruns its buffer if that overflows. The
 * width is reduced to 32 bits by the library's own rule first. */
static int
guard_tohex(lua_State *lua)
{
    if (lua_isnumber(lua, 2)) {
        lua_settop(lua, 2);
        lua_pushvalue(lua, lua_upvalueindex(3));
        lua_insert(lua, 2);
        lua_call(lua, 1, 1);
        if (lua_tonumber(lua, 2) < -8) {
            lua_pushinteger(lua, -8);
            lua_replace(lua, 2);
        }
    }
    return libraries_unguarded(lua);
}

void
base_lib_open_bit(lua_State *lua)
{
    libraries_load(lua, luaopen_bit, "bit");
    lua_pushnil(lua);
    lua_getfield(lua, -2, "tohex");
    lua_getfield(lua, -3, "tobit");
    lua_pushcclosure(lua, guard_tohex, 3);
    lua_setfield(lua, -2, "tohex");
}
