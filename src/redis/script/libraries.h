/*
 * libraries.h - the Lua libraries that scripts see, before sandbox.c seals
 * them.
 */
#ifndef REDIS_SCRIPT_LIBRARIES_H
#define REDIS_SCRIPT_LIBRARIES_H

#include "redis/script/vm.h"

/* Each pushes a new table of functions. */
void base_lib_open(lua_State *lua);
void base_lib_open_table(lua_State *lua);
void base_lib_open_math(lua_State *lua);
void base_lib_open_bit(lua_State *lua);
void string_lib_open(lua_State *lua);
void json_lib_open(lua_State *lua);
void msgpack_lib_open(lua_State *lua);
void struct_lib_open(lua_State *lua);

/* Restore the settings of cjson if a script has changed them. */
void json_lib_reset(lua_State *lua);

/* Push the table of one of Lua's own libraries. */
static inline void
libraries_load(lua_State *lua, lua_CFunction open, const char *name)
{
    lua_pushcfunction(lua, open);
    lua_pushstring(lua, name);
    lua_call(lua, 1, 1);
}

/*
 * Replace a C function of the table on top of the stack by `guard`, which can
 * end in libraries_unguarded(). Both run in one call frame, so error messages
 * keep their function names and the original finds its first upvalue.
 */
static inline void
libraries_guard(lua_State *lua, const char *name, lua_CFunction guard)
{
    lua_getfield(lua, -1, name);
    if (lua_getupvalue(lua, -1, 1) == NULL) lua_pushnil(lua);
    lua_insert(lua, -2);
    lua_pushcclosure(lua, guard, 2);
    lua_setfield(lua, -2, name);
}

static inline int
libraries_unguarded(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

#endif
