/*
 * The globals are built from an allow list. Lua's original globals, which hold
 * load and the like, are left with no path to them.
 */
#include "redis/script/sandbox.h"

#include "redis/script/libraries.h"
#include "redis/script/redis_lib.h"
#include "redis/script/seal.h"

static int
refuse_unknown_global(lua_State *lua)
{
    vm_error(lua, "Script attempted to access nonexistent global variable '%s'",
             lua_isstring(lua, 2) ? lua_tostring(lua, 2)
                                  : luaL_typename(lua, 2));
}

/* Methods use the string table itself; getmetatable("") shows a sealed view. */
static void
protect_string_metatable(lua_State *lua, int globals)
{
    lua_pushliteral(lua, "");
    (void)lua_getmetatable(lua, -1);
    lua_newtable(lua);
    lua_getfield(lua, globals, "string");
    lua_setfield(lua, -2, "__index");
    seal_table(lua);
    lua_setfield(lua, -2, "__metatable");
    lua_pop(lua, 2);
}

void
sandbox_install(lua_State *lua)
{
    static const struct {
        const char *name;
        void (*open)(lua_State *lua);
    } libraries[] = {
        {"bit", base_lib_open_bit},     {"cjson", json_lib_open},
        {"cmsgpack", msgpack_lib_open}, {"math", base_lib_open_math},
        {"redis", redis_lib_open},      {"string", string_lib_open},
        {"struct", struct_lib_open},    {"table", base_lib_open_table},
        {"os", redis_lib_open_os},
    };
    int globals = lua_gettop(lua) + 1;
    size_t i;

    base_lib_open(lua);
    lua_getfield(lua, globals, "coroutine");
    seal_table(lua);
    lua_setfield(lua, globals, "coroutine");
    for (i = 0; i < ARRAY_LEN(libraries); i++) {
        libraries[i].open(lua);
        seal_table(lua);
        lua_setfield(lua, globals, libraries[i].name);
    }
    lua_getfield(lua, globals, "redis");
    lua_setfield(lua, globals, "server"); /* Valkey's name */
    protect_string_metatable(lua, globals);

    lua_pushvalue(lua, globals);
    seal_table(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, globals, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
    lua_newtable(lua);
    lua_pushcfunction(lua, refuse_unknown_global);
    lua_setfield(lua, -2, "__index");
    (void)lua_setmetatable(lua, globals);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_GLOBALS);

    lua_pushcfunction(lua, redis_lib_locate_error);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_ERROR_HANDLER);
    lua_pushliteral(lua, "KEYS");
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_KEYS_NAME);
    lua_pushliteral(lua, "ARGV");
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_ARGV_NAME);
    lua_newtable(lua);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_SCRIPTS);
    lua_newtable(lua);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_LIBRARIES);
}
