#include "redis/script/seal.h"

#define READ_ONLY "Attempt to modify a readonly table"

static int
refuse_write(lua_State *lua)
{
    vm_error(lua, READ_ONLY);
}

/* The key of the contents in the metatable. Scripts cannot make this value. */
static void
push_marker(lua_State *lua)
{
    lua_pushlightuserdata(lua, vm_of(lua));
}

void
seal_table(lua_State *lua)
{
    int contents = lua_gettop(lua);

    lua_newtable(lua);
    lua_createtable(lua, 0, 4);
    lua_pushvalue(lua, contents);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_write);
    lua_setfield(lua, -2, "__newindex");
    lua_pushboolean(lua, 0);
    lua_setfield(lua, -2, "__metatable");
    push_marker(lua);
    lua_pushvalue(lua, contents);
    lua_rawset(lua, -3);
    (void)lua_setmetatable(lua, -2);
    lua_replace(lua, contents);
}

bool
seal_push_contents(lua_State *lua, int index)
{
    if (LIKELY(!lua_getmetatable(lua, index))) return false;
    push_marker(lua);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    if (lua_istable(lua, -1)) return true;
    lua_pop(lua, 1);
    return false;
}

void
seal_check_writable(lua_State *lua, int index)
{
    if (LIKELY(!seal_push_contents(lua, index))) return;
    lua_pushliteral(lua, READ_ONLY);
    (void)lua_error(lua);
}
