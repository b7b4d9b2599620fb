/*
 * The compiler may inline luaH_getnum(), so each of its callers that can pass
 * this key is tried: lookups and stores by number and by int, and a rehash.
 * The key's place depends only on the size of the table's array.
 */
#include "redis/script/library_check.h"

#include "redis/script/vm.h"

#include <limits.h>

enum { ARRAY_MOST = 64 };

static bool
pops(lua_State *lua, lua_Number expected)
{
    bool is_right = lua_tonumber(lua, -1) == expected; /* nil gives 0 */

    lua_pop(lua, 1);
    return is_right;
}

static bool
holds(lua_State *lua, lua_Number expected)
{
    lua_rawgeti(lua, -1, INT_MIN);
    if (!pops(lua, expected)) return false;
    lua_pushnumber(lua, INT_MIN);
    lua_rawget(lua, -2);
    return pops(lua, expected);
}

static bool
is_sound(lua_State *lua, int array_size)
{
    lua_createtable(lua, array_size, 0);
    if (!holds(lua, 0)) return false;
    lua_pushnumber(lua, 1);
    lua_rawseti(lua, -2, INT_MIN);
    if (!holds(lua, 1)) return false;
    lua_pushnumber(lua, INT_MIN);
    lua_pushnumber(lua, 2);
    lua_rawset(lua, -3);
    for (int i = 1; i <= 2 * ARRAY_MOST; i++) {
        if (!holds(lua, 2)) return false;
        lua_pushnumber(lua, -1);
        lua_rawseti(lua, -2, i);
    }
    return true;
}

/* The state runs no job, so it is not metered. */
bool
library_check_tables(void)
{
    size_t bytes = 0;
    struct vm *vm = vm_new(&bytes);
    bool is_safe = vm != NULL && is_sound(vm->lua, 0) && is_sound(vm->lua, 1) &&
                   is_sound(vm->lua, ARRAY_MOST);

    vm_free(vm);
    return is_safe;
}
