/*
 * Guards for lua-cjson. It allocates outside of Lua's allocator, keeps sizes in
 * an int and exits when it has no memory. So a value is measured before it is
 * encoded, and the library is never jumped out of while it owns a buffer.
 */
#include "redis/script/libraries.h"

#include "redis/script/json_arrays.h"

#include <limits.h>
#include <lua-cjson.h>
#include <math.h>

enum {
    /* It reserves six bytes for each byte of a string. */
    TEXT_BYTES_MAX = 128 << 20,
    VALUE_BYTES = 24, /* enough for a number, or for punctuation */
    NULL_BYTES = 5,
    GETTER = 3, /* upvalue of guard_encode and guard_decode: their setting */
};

struct measure {
    lua_State *lua;
    struct vm *vm;
    size_t bytes; /* an upper bound for the JSON text */
    bool has_empty_array;
};

static void
add_bytes(struct measure *measure, size_t bytes)
{
    measure->bytes += bytes;
    if (measure->bytes > TEXT_BYTES_MAX)
        vm_error(measure->lua, "Cannot serialise, the result is too large");
    vm_step(measure->vm);
}

static size_t
escaped_size(struct bytes text)
{
    size_t size = text.size, i;

    for (i = 0; i < text.size; i++) {
        unsigned char c = (unsigned char)text.data[i];

        size += c < ' ' || c == 127 ? 5 : c == '"' || c == '\\' || c == '/';
    }
    return size;
}

/* Return the most holes that cjson writes as nulls in such an array. It
 * converts keys to an int. On x86-64, one above INT_MAX resets the length, so
 * that any other key can count as the last. */
static double
filled_holes(lua_State *lua, double last_key, double count)
{
    double ratio, safe, most;

    lua_pushvalue(lua, lua_upvalueindex(GETTER));
    lua_call(lua, 0, 3);
    ratio = lua_tonumber(lua, -2);
    safe = lua_tonumber(lua, -1);
    lua_pop(lua, 3);
    most = ratio == 0 ? INT_MAX : fmin(fmax(count * ratio, safe), INT_MAX);
    if (last_key > INT_MAX) return most;
    return last_key <= most ? last_key - count : 0;
}

static void measure_value(struct measure *measure, int index, uint32_t depth);

static void
measure_table(struct measure *measure, int table, uint32_t depth)
{
    lua_State *lua = measure->lua;
    double length = 0, count = 0;
    bool is_array = true;

    if (depth > measure->vm->job.depth_limit || !lua_checkstack(lua, 6))
        vm_error(lua, "Cannot serialise, excessive nesting (%u)", depth);
    lua_pushnil(lua);
    while (lua_next(lua, table) != 0) {
        int top = lua_gettop(lua), key_type = lua_type(lua, -2);
        double key = key_type == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        is_array &= key >= 1 && floor(key) == key;
        if (key > length) length = key;
        count++;
        if (key_type == LUA_TSTRING) measure_value(measure, top - 1, depth);
        measure_value(measure, top, depth);
        lua_pop(lua, 1);
    }
    measure->has_empty_array |= count == 0 && json_arrays_is_marked(lua, table);
    if (is_array && length == count) return;
    add_bytes(measure, (size_t)count * VALUE_BYTES); /* numeric keys */
    if (is_array)
        add_bytes(measure,
                  (size_t)filled_holes(lua, length, count) * NULL_BYTES);
}

static void
measure_value(struct measure *measure, int index, uint32_t depth)
{
    int type = lua_type(measure->lua, index);
    size_t bytes = VALUE_BYTES;

    if (type == LUA_TTABLE) measure_table(measure, index, depth + 1);
    if (type == LUA_TSTRING)
        bytes += escaped_size(vm_to_bytes(measure->lua, index));
    add_bytes(measure, bytes);
}

/* Call the original with the top of the stack, and stop the job only
 * afterwards. Push its result and return true, or push its error. */
static bool
try_deferred(lua_State *lua, struct bytes input)
{
    struct vm *vm = vm_of(lua);
    int status;

    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_pushvalue(lua, -2);
    vm->defers_stop = true;
    vm->input = input;
    status = lua_pcall(lua, 1, 1, 0);
    vm_end_deferral(vm);
    return status == 0;
}

static int
call_deferred(lua_State *lua, struct bytes input)
{
    if (try_deferred(lua, input)) return 1;
    if (lua_isstring(lua, -1)) {
        luaL_where(lua, 1);
        lua_insert(lua, -2);
        lua_concat(lua, 2);
    }
    return lua_error(lua);
}

static int
guard_encode(lua_State *lua)
{
    struct measure measure = {.lua = lua, .vm = vm_of(lua)};

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    measure_value(&measure, 1, 0);
    vm_require(measure.vm, measure.bytes);
    (void)call_deferred(lua, bytes_of(NULL, 0));
    if (measure.has_empty_array) json_arrays_restore(lua, 1);
    return 1;
}

static bool
marks_arrays(lua_State *lua)
{
    bool is_on;

    lua_pushvalue(lua, lua_upvalueindex(GETTER));
    lua_call(lua, 0, 1);
    is_on = lua_toboolean(lua, -1);
    lua_pop(lua, 1);
    return is_on;
}

static int
guard_decode(lua_State *lua)
{
    struct bytes text;

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    text = vm_check_bytes(lua, 1);
    luaL_argcheck(lua, text.size <= TEXT_BYTES_MAX, 1, "string too long");
    if (marks_arrays(lua)) {
        json_arrays_push_padded(lua, text);
        if (try_deferred(lua, vm_to_bytes(lua, -1))) {
            json_arrays_mark(lua);
            return 1;
        }
        lua_settop(lua, 1); /* fail again, with the original's positions */
    }
    return call_deferred(lua, text);
}

/* ---- settings ---- */

static int
guard_setting(lua_State *lua)
{
    vm_of(lua)->json_depth = 0;
    return libraries_unguarded(lua);
}

static int
guard_decode_depth(lua_State *lua)
{
    uint32_t limit = vm_of(lua)->job.depth_limit;

    /* The library truncates the argument to an int. */
    if (lua_isnumber(lua, 1) && (int)lua_tointeger(lua, 1) > (int)limit) {
        lua_pushinteger(lua, limit);
        lua_replace(lua, 1);
    }
    return guard_setting(lua);
}

/* cjson.decode_array_with_array_mt. Its upvalue is the setting. */
static int
set_array_marks(lua_State *lua)
{
    static const char *const states[] = {"off", "on", NULL};

    if (!lua_isnoneornil(lua, 1)) {
        lua_pushboolean(lua, lua_isboolean(lua, 1)
                                 ? lua_toboolean(lua, 1)
                                 : luaL_checkoption(lua, 1, NULL, states));
        lua_replace(lua, lua_upvalueindex(1));
        vm_of(lua)->json_depth = 0;
    }
    lua_pushvalue(lua, lua_upvalueindex(1));
    return 1;
}

/* A kept buffer would not count towards the memory limit. */
static int
keep_no_buffer(lua_State *lua)
{
    lua_pushboolean(lua, 0);
    return 1;
}

/* Call a function of the table on top of the stack with constant arguments. */
static void
set_option(lua_State *lua, const char *name, bool is_flag, lua_Integer value)
{
    lua_getfield(lua, -1, name);
    if (is_flag) {
        lua_pushboolean(lua, (int)value);
    } else {
        lua_pushinteger(lua, value);
    }
    lua_call(lua, 1, 0);
}

static void
set_defaults(lua_State *lua)
{
    uint32_t depth = vm_of(lua)->job.depth_limit;

    set_option(lua, "encode_max_depth", false, depth);
    set_option(lua, "decode_max_depth", false, depth);
    set_option(lua, "encode_number_precision", false, 14);
    set_option(lua, "encode_invalid_numbers", true, 0);
    set_option(lua, "decode_invalid_numbers", true, 1);
    set_option(lua, "decode_array_with_array_mt", true, 0);
    lua_getfield(lua, -1, "encode_sparse_array");
    lua_pushboolean(lua, 0);
    lua_pushinteger(lua, 2);
    lua_pushinteger(lua, 10);
    lua_call(lua, 3, 0);
}

static void
guard_with_getter(lua_State *lua, const char *name, lua_CFunction guard,
                  const char *getter)
{
    lua_pushnil(lua);
    lua_getfield(lua, -2, name);
    lua_getfield(lua, -3, getter);
    lua_pushcclosure(lua, guard, GETTER);
    lua_setfield(lua, -2, name);
}

static int
new_instance(lua_State *lua)
{
    static const char *const settings[] = {
        "encode_max_depth",       "encode_number_precision",
        "encode_invalid_numbers", "decode_invalid_numbers",
        "encode_sparse_array",
    };
    size_t i;

    libraries_load(lua, luaopen_cjson, "cjson");
    set_option(lua, "encode_keep_buffer", true, 0);
    lua_pushboolean(lua, 0);
    lua_pushcclosure(lua, set_array_marks, 1);
    lua_setfield(lua, -2, "decode_array_with_array_mt");
    set_defaults(lua);
    guard_with_getter(lua, "encode", guard_encode, "encode_sparse_array");
    guard_with_getter(lua, "decode", guard_decode,
                      "decode_array_with_array_mt");
    libraries_guard(lua, "decode_max_depth", guard_decode_depth);
    for (i = 0; i < ARRAY_LEN(settings); i++)
        libraries_guard(lua, settings[i], guard_setting);
    luaL_register(lua, NULL,
                  (const luaL_Reg[]){{"encode_keep_buffer", keep_no_buffer},
                                     {"new", new_instance},
                                     {NULL, NULL}});
    return 1;
}

void
json_lib_open(lua_State *lua)
{
    (void)new_instance(lua);
    lua_pushvalue(lua, -1);
    lua_rawseti(lua, LUA_REGISTRYINDEX, VM_JSON);
}

void
json_lib_reset(lua_State *lua)
{
    struct vm *vm = vm_of(lua);

    if (LIKELY(vm->json_depth == vm->job.depth_limit)) return;
    lua_rawgeti(lua, LUA_REGISTRYINDEX, VM_JSON);
    set_defaults(lua);
    lua_pop(lua, 1);
    vm->json_depth = vm->job.depth_limit;
}
