/*
 * json_arrays.h - keep empty arrays apart from empty objects in cjson.
 *
 * lua-cjson decodes both [] and {} to an empty table, and encodes that as {}.
 * In Redis 8 a table whose metatable has a true __is_cjson_array is an array.
 * These functions add that around the library. Each works on the top of the
 * stack.
 */
#ifndef REDIS_SCRIPT_JSON_ARRAYS_H
#define REDIS_SCRIPT_JSON_ARRAYS_H

#include "redis/script/vm.h"

/* Push the JSON text with one more element at the end of every array. */
void json_arrays_push_padded(lua_State *lua, struct bytes text);
/* In the value that such a text decodes to, replace the extra elements by the
 * metatable. */
void json_arrays_mark(lua_State *lua);

bool json_arrays_is_marked(lua_State *lua, int table);
/* The top is the encoding of the value at index `value`. Replace it by a text
 * that has [] for the empty tables that are marked. */
void json_arrays_restore(lua_State *lua, int value);

#endif
