/*
 * The cmsgpack library: MessagePack (msgpack.org) as Redis scripts know it.
 *
 * A table is an array if its keys are 1 to n, and a map otherwise. Tables below
 * the 16th level, functions and userdata are packed as nil. The bin family
 * unpacks as strings; extension types are an error.
 */
#include "redis/script/libraries.h"

#include <float.h>
#include <math.h>

enum { PACK_DEPTH_MAX = 16 };

enum tag {
    TAG_FIXMAP = 0x80,
    TAG_FIXARRAY = 0x90,
    TAG_FIXSTR = 0xa0,
    TAG_NIL = 0xc0,
    TAG_FALSE = 0xc2,
    TAG_TRUE = 0xc3,
    TAG_BIN8 = 0xc4, /* the wider forms follow each of these */
    TAG_FLOAT32 = 0xca,
    TAG_FLOAT64 = 0xcb,
    TAG_UINT8 = 0xcc,
    TAG_INT8 = 0xd0,
    TAG_STR8 = 0xd9,
    TAG_ARRAY16 = 0xdc,
    TAG_MAP16 = 0xde,
    TAG_NEGATIVE = 0xe0,
};

/* ---- packing ---- */

/* A tag and the lowest `size` bytes of `value`, big endian. */
static void
put(struct vm *vm, uint64_t tag, uint64_t value, size_t size)
{
    char *out = vm_extend(vm, 1 + size);

    out[0] = (char)tag;
    for (; size > 0; size--, value >>= 8)
        out[size] = (char)value;
}

/* Return 0 to 3 for 1, 2, 4 or 8 bytes. */
static unsigned
width_of(uint64_t value)
{
    return (unsigned)(value > UINT8_MAX) + (value > UINT16_MAX) +
           (value > UINT32_MAX);
}

static void
put_integer(struct vm *vm, int64_t value)
{
    uint64_t bits = (uint64_t)value;
    unsigned width = width_of(value >= 0 ? bits : ~bits << 1);

    if (value >= -32 && value <= INT8_MAX) {
        put(vm, bits, 0, 0);
    } else {
        put(vm, (value >= 0 ? TAG_UINT8 : TAG_INT8) + width, bits, 1u << width);
    }
}

static void
put_number(struct vm *vm, double number)
{
    int64_t integer = vm_truncate(number);
    bool fits = isinf(number) || fabs(number) <= (double)FLT_MAX;
    float narrow = fits ? (float)number : 0;
    uint32_t narrow_bits;
    uint64_t bits;

    if ((double)integer == number) {
        put_integer(vm, integer);
    } else if ((double)narrow == number) {
        memcpy(&narrow_bits, &narrow, sizeof(narrow));
        put(vm, TAG_FLOAT32, narrow_bits, sizeof(narrow));
    } else {
        memcpy(&bits, &number, sizeof(number));
        put(vm, TAG_FLOAT64, bits, sizeof(number));
    }
}

static void
put_string(struct vm *vm, struct bytes text)
{
    unsigned width = width_of(text.size);

    if (text.size > UINT32_MAX) vm_escape(vm, VM_OUT_OF_MEMORY);
    if (text.size < 32) {
        put(vm, TAG_FIXSTR + text.size, 0, 0);
    } else {
        put(vm, TAG_STR8 + width, text.size, 1u << width);
    }
    vm_append(vm, text.data, text.size);
}

static void
put_count(struct vm *vm, bool is_array, uint64_t count)
{
    unsigned is_wide = count > UINT16_MAX;

    if (count < 16) {
        put(vm, (is_array ? TAG_FIXARRAY : TAG_FIXMAP) + count, 0, 0);
    } else {
        put(vm, (is_array ? TAG_ARRAY16 : TAG_MAP16) + is_wide, count,
            2u << is_wide);
    }
}

/* Count the entries, and return true if their keys are 1 to that count. */
static bool
is_sequence(lua_State *lua, int table, int *count)
{
    double largest = 0;

    *count = 0;
    lua_pushnil(lua);
    while (lua_next(lua, table) != 0) {
        double key =
            lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        if (key < 1 || floor(key) != key) key = HUGE_VAL;
        if (key > largest) largest = key;
        ++*count;
        lua_pop(lua, 1);
    }
    return largest == *count;
}

static void pack_value(lua_State *lua, int index, uint32_t depth);

static void
pack_table(lua_State *lua, int table, uint32_t depth)
{
    int top = lua_gettop(lua), count, i;
    bool is_array;

    luaL_checkstack(lua, 3, "too many values to pack");
    is_array = is_sequence(lua, table, &count);
    put_count(vm_of(lua), is_array, (uint64_t)count);
    if (is_array) {
        for (i = 1; i <= count; i++) {
            lua_rawgeti(lua, table, i);
            pack_value(lua, top + 1, depth);
            lua_pop(lua, 1);
        }
        return;
    }
    for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1)) {
        pack_value(lua, top + 1, depth);
        pack_value(lua, top + 2, depth);
    }
}

static void
pack_value(lua_State *lua, int index, uint32_t depth)
{
    struct vm *vm = vm_of(lua);
    int type = lua_type(lua, index);

    vm_step(vm);
    if (type == LUA_TSTRING) {
        put_string(vm, vm_to_bytes(lua, index));
    } else if (type == LUA_TNUMBER) {
        put_number(vm, lua_tonumber(lua, index));
    } else if (type == LUA_TBOOLEAN) {
        put(vm, lua_toboolean(lua, index) ? TAG_TRUE : TAG_FALSE, 0, 0);
    } else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) {
        pack_table(lua, index, depth + 1);
    } else {
        put(vm, TAG_NIL, 0, 0);
    }
}

static int
msgpack_pack(lua_State *lua)
{
    size_t result = vm_of(lua)->scratch.used;
    int count = lua_gettop(lua), i;

    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    for (i = 1; i <= count; i++)
        pack_value(lua, i, 0);
    vm_push_scratch(lua, result);
    return 1;
}

/* ---- unpacking ---- */

struct reader {
    lua_State *lua;
    struct vm *vm;
    struct bytes rest;
};

static const char *
take(struct reader *reader, uint64_t size)
{
    const char *data = reader->rest.data;

    if (size > reader->rest.size)
        vm_error(reader->lua, "Missing bytes in input.");
    reader->rest = bytes_of(data + size, reader->rest.size - size);
    return data;
}

static uint64_t
take_unsigned(struct reader *reader, size_t size)
{
    const char *data = take(reader, size);
    uint64_t value = 0;
    size_t i;

    for (i = 0; i < size; i++)
        value = value << 8 | (unsigned char)data[i];
    return value;
}

static double
take_number(struct reader *reader, unsigned tag)
{
    unsigned size = tag < TAG_UINT8 ? 4u << (tag & 1) : 1u << (tag & 3);
    uint64_t bits = take_unsigned(reader, size);
    uint64_t sign = UINT64_C(1) << ((8 * size - 1) & 63);
    uint32_t narrow_bits = (uint32_t)bits;
    float narrow;
    double wide;

    if (tag >= TAG_INT8) return (double)(int64_t)((bits ^ sign) - sign);
    if (tag >= TAG_UINT8) return (double)bits;
    memcpy(&narrow, &narrow_bits, sizeof(narrow));
    memcpy(&wide, &bits, sizeof(wide));
    return tag == TAG_FLOAT32 ? (double)narrow : wide;
}

static void
unpack_string(struct reader *reader, uint64_t size)
{
    lua_pushlstring(reader->lua, take(reader, size), size);
}

static void unpack_value(struct reader *reader, uint32_t depth);

static void
unpack_table(struct reader *reader, bool is_array, uint64_t count,
             uint32_t depth)
{
    lua_State *lua = reader->lua;
    uint64_t i;

    if (depth >= reader->vm->job.depth_limit || !lua_checkstack(lua, 4))
        vm_error(lua, "Too many nested tables in input.");
    /* A map is not presized, which keeps the order of pairs() as in Redis. */
    lua_createtable(lua, is_array ? (int)min_u64(count, 64) : 0, 0);
    for (i = 1; i <= count; i++) {
        if (is_array) {
            lua_pushnumber(lua, (lua_Number)i);
        } else {
            unpack_value(reader, depth + 1);
        }
        unpack_value(reader, depth + 1);
        lua_rawset(lua, -3);
    }
}

static void
unpack_value(struct reader *reader, uint32_t depth)
{
    lua_State *lua = reader->lua;
    unsigned tag = (unsigned)take_unsigned(reader, 1);

    vm_work(reader->vm, 4);
    if (tag < TAG_FIXMAP || tag >= TAG_NEGATIVE) {
        lua_pushinteger(lua, (int8_t)tag);
    } else if (tag < TAG_FIXSTR) {
        unpack_table(reader, tag >= TAG_FIXARRAY, tag & 15, depth);
    } else if (tag < TAG_NIL) {
        unpack_string(reader, tag & 31);
    } else if (tag == TAG_NIL) {
        lua_pushnil(lua);
    } else if (tag == TAG_FALSE || tag == TAG_TRUE) {
        lua_pushboolean(lua, tag == TAG_TRUE);
    } else if (tag - TAG_BIN8 < 3) {
        unpack_string(reader, take_unsigned(reader, 1u << (tag - TAG_BIN8)));
    } else if (tag >= TAG_FLOAT32 && tag < TAG_INT8 + 4) {
        lua_pushnumber(lua, take_number(reader, tag));
    } else if (tag - TAG_STR8 < 3) {
        unpack_string(reader, take_unsigned(reader, 1u << (tag - TAG_STR8)));
    } else if (tag >= TAG_ARRAY16) {
        unpack_table(reader, tag < TAG_MAP16,
                     take_unsigned(reader, 2u << (tag & 1)), depth);
    } else {
        vm_error(lua, "Bad data format in input.");
    }
}

/* With a limit and an offset of 0, return all values. Otherwise return the next
 * offset, or -1 at the end, and then up to `limit` values. */
static int
unpack_values(lua_State *lua, lua_Integer limit, lua_Integer offset)
{
    struct bytes text = vm_check_bytes(lua, 1);
    struct reader reader = {lua, vm_of(lua), text};
    bool wants_all = limit == 0 && offset == 0;
    int count = 0;

    if (offset < 0 || limit < 0) {
        vm_error(lua,
                 "Invalid request to unpack with offset of %td and limit of "
                 "%zu.",
                 offset, text.size);
    }
    if ((size_t)offset > text.size) {
        vm_error(lua, "Start offset %td greater than input length %zu.", offset,
                 text.size);
    }
    (void)take(&reader, (uint64_t)offset);
    lua_settop(lua, 2); /* the second slot is for the next offset */
    for (; reader.rest.size > 0 && (wants_all || count < limit); count++) {
        luaL_checkstack(lua, 2,
                        "too many return values at once; use unpack_one or "
                        "unpack_limit instead.");
        unpack_value(&reader, 0);
    }
    if (wants_all) return count;
    lua_pushinteger(lua, reader.rest.size > 0
                             ? (lua_Integer)(text.size - reader.rest.size)
                             : -1);
    lua_replace(lua, 2);
    return count + 1;
}

static int
msgpack_unpack(lua_State *lua)
{
    return unpack_values(lua, 0, 0);
}

static int
msgpack_unpack_one(lua_State *lua)
{
    return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0));
}

static int
msgpack_unpack_limit(lua_State *lua)
{
    lua_Integer limit = luaL_checkinteger(lua, 2);

    return unpack_values(lua, limit, luaL_optinteger(lua, 3, 0));
}

void
msgpack_lib_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", msgpack_pack},
        {"unpack", msgpack_unpack},
        {"unpack_one", msgpack_unpack_one},
        {"unpack_limit", msgpack_unpack_limit},
        {NULL, NULL},
    };

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    lua_pushliteral(lua, "cmsgpack");
    lua_setfield(lua, -2, "_NAME");
}
