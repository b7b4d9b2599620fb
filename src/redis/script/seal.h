/*
 * seal.h - read-only tables, which Lua 5.1 lacks.
 *
 * A sealed table is an empty proxy with a protected metatable. Its contents are
 * in a second table that no script can reach. Functions that bypass metatables
 * must call seal_check_writable() or seal_push_contents().
 */
#ifndef REDIS_SCRIPT_SEAL_H
#define REDIS_SCRIPT_SEAL_H

#include "redis/script/vm.h"

/* Replace the table on top of the stack by a sealed view of it. */
void seal_table(lua_State *lua);
/* If the value is a sealed table, push its contents and return true. */
bool seal_push_contents(lua_State *lua, int index);
/* Raise an error if the value is a sealed table. */
void seal_check_writable(lua_State *lua, int index);

#endif
