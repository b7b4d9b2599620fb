/*
 * The struct library: pack, unpack and size, with the formats of Redis scripts.
 *
 *     > <       big or little endian      ![n]     align to at most n bytes
 *     b B h H   integers of 1, 2 bytes    l L T    of 8 bytes
 *     i[n] I[n] of n bytes, 4 by default  f d      float, double
 *     c[n]      n bytes; c0: all, or as many as the previous value says
 *     s         zero-terminated string    x        a zero byte
 *
 * Lower-case integers are signed.
 */
#include "redis/script/libraries.h"

#include <limits.h>

enum { INTEGER_BYTES_MAX = 32, ALIGNMENT_DEFAULT = 8 };

struct format {
    lua_State *lua;
    const char *next;
    bool is_big_endian;
    size_t alignment;
    /* The current field. */
    char letter;
    size_t size, padding;
};

static struct format
format_of(lua_State *lua)
{
    return (struct format){
        .lua = lua,
        .next = luaL_checkstring(lua, 1),
        .is_big_endian = __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__,
        .alignment = 1,
    };
}

static size_t
take_count(struct format *format, size_t otherwise)
{
    size_t count = 0;

    if (*format->next < '0' || *format->next > '9') return otherwise;
    for (; *format->next >= '0' && *format->next <= '9'; format->next++) {
        count = count * 10 + (size_t)(*format->next - '0');
        if (count > INT_MAX) vm_error(format->lua, "integral size overflow");
    }
    return count;
}

/* Return false if the letter is no field, but changes the format's state. */
static bool
take_letter(struct format *format)
{
    lua_State *lua = format->lua;

    switch (format->letter = *format->next++) {
    case 'b':
    case 'B':
    case 'x': format->size = 1; return true;
    case 'h':
    case 'H': format->size = 2; return true;
    case 'f': format->size = 4; return true;
    case 'l':
    case 'L':
    case 'T':
    case 'd': format->size = 8; return true;
    case 's': format->size = 0; return true;
    case 'c': format->size = take_count(format, 1); return true;
    case 'i':
    case 'I':
        format->size = take_count(format, 4);
        if (format->size <= INTEGER_BYTES_MAX) return true;
        vm_error(lua, "integral size %zu is larger than limit of %d",
                 format->size, INTEGER_BYTES_MAX);
    case '>':
    case '<': format->is_big_endian = format->letter == '>'; return false;
    case '!':
        format->alignment = take_count(format, ALIGNMENT_DEFAULT);
        if (__builtin_popcountll(format->alignment) == 1) return false;
        vm_error(lua, "alignment %zu is not a power of 2", format->alignment);
    case ' ': return false;
    default:
        return luaL_argerror(
            lua, 1,
            lua_pushfstring(lua, "invalid format option '%c'", format->letter));
    }
}

/* Move to the next field, which follows `offset` bytes of data. */
static bool
next_field(struct format *format, size_t offset)
{
    size_t unit;

    do {
        if (*format->next == '\0') return false;
        vm_work(vm_of(format->lua), 4);
    } while (!take_letter(format));
    unit = min_u64(format->size, format->alignment);
    format->padding = unit == 0 || format->letter == 'c'
                          ? 0
                          : (unit - (offset & (unit - 1))) & (unit - 1);
    return true;
}

/* Where the field's byte of significance `rank` is. */
static size_t
place_of(const struct format *format, size_t rank)
{
    return format->is_big_endian ? format->size - 1 - rank : rank;
}

/* ---- pack ---- */

static uint64_t
bits_of(char letter, double number)
{
    float narrow = (float)number;
    uint32_t narrow_bits;
    uint64_t bits;

    memcpy(&narrow_bits, &narrow, sizeof(narrow));
    memcpy(&bits, &number, sizeof(number));
    if (letter == 'f') return narrow_bits;
    if (letter == 'd') return bits;
    if (number >= 0x1p64) return 0;
    return number >= 0 ? (uint64_t)number : (uint64_t)vm_truncate(number);
}

static void
pack_field(const struct format *format, int argument)
{
    lua_State *lua = format->lua;
    struct vm *vm = vm_of(lua);
    struct bytes text;
    uint64_t bits;
    char *out;
    size_t i;

    if (format->letter == 'c' || format->letter == 's') {
        text = vm_check_bytes(lua, argument);
        luaL_argcheck(lua, text.size >= format->size, argument + 1,
                      "string too short");
        if (format->size > 0) text.size = format->size;
        vm_append(vm, text.data, text.size + (format->letter == 's'));
        return;
    }
    bits = bits_of(format->letter, luaL_checknumber(lua, argument));
    out = vm_extend(vm, format->size);
    for (i = 0; i < format->size; i++, bits >>= 8)
        out[place_of(format, i)] = (char)bits;
}

static int
struct_pack(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    struct format format = format_of(lua);
    size_t result = vm->scratch.used;
    int argument = 2;

    lua_pushnil(lua); /* ends the arguments */
    while (next_field(&format, vm->scratch.used - result)) {
        size_t zeros = format.padding + (format.letter == 'x');

        memset(vm_extend(vm, zeros), 0, zeros);
        if (format.letter != 'x') pack_field(&format, argument++);
    }
    vm_push_scratch(lua, result);
    return 1;
}

/* ---- unpack ---- */

static double
read_number(const struct format *format, const char *data)
{
    size_t size = min_u64(format->size, 8), i;
    uint64_t bits = 0, sign = size > 0 ? UINT64_C(1) << (8 * size - 1) : 0;
    uint32_t narrow_bits;
    float narrow;
    double wide;

    for (i = 0; i < size; i++)
        bits |= (uint64_t)(unsigned char)data[place_of(format, i)] << 8 * i;
    narrow_bits = (uint32_t)bits;
    memcpy(&narrow, &narrow_bits, sizeof(narrow));
    memcpy(&wide, &bits, sizeof(wide));
    if (format->letter == 'f') return (double)narrow;
    if (format->letter == 'd') return wide;
    return format->letter >= 'a' ? (double)(int64_t)((bits ^ sign) - sign)
                                 : (double)bits;
}

/* The size of a c0 field replaces the value before it. */
static size_t
take_previous_size(lua_State *lua, int count, size_t available)
{
    double size;

    if (count == 0 || !lua_isnumber(lua, -1))
        vm_error(lua, "format 'c0' needs a previous size");
    size = lua_tonumber(lua, -1);
    lua_pop(lua, 1);
    luaL_argcheck(lua, size > -1 && size < (double)available + 1, 2,
                  "data string too short");
    return (size_t)size;
}

/* Push the value at the start of `rest`, and return its size in the data. */
static size_t
unpack_field(const struct format *format, struct bytes rest, int count)
{
    lua_State *lua = format->lua;
    size_t size = format->size;

    if (format->letter == 's') {
        size = strnlen(rest.data, rest.size);
        if (size == rest.size) vm_error(lua, "unfinished string in data");
        lua_pushlstring(lua, rest.data, size++);
    } else if (format->letter == 'c') {
        if (size == 0) size = take_previous_size(lua, count, rest.size);
        lua_pushlstring(lua, rest.data, size);
    } else if (format->letter != 'x') {
        lua_pushnumber(lua, read_number(format, rest.data));
    }
    return size;
}

static int
struct_unpack(lua_State *lua)
{
    enum { ARGUMENTS = 2 };
    struct format format = format_of(lua);
    struct bytes data = vm_check_bytes(lua, 2);
    lua_Integer start = luaL_optinteger(lua, 3, 1);
    size_t at = (size_t)start - 1;

    luaL_argcheck(lua, start >= 1, 3, "offset must be 1 or greater");
    lua_settop(lua, ARGUMENTS);
    while (next_field(&format, at)) {
        at += format.padding;
        luaL_argcheck(lua, at <= data.size && format.size <= data.size - at, 2,
                      "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        at += unpack_field(&format, bytes_of(data.data + at, data.size - at),
                           lua_gettop(lua) - ARGUMENTS);
    }
    lua_pushnumber(lua, (lua_Number)at + 1);
    return lua_gettop(lua) - ARGUMENTS;
}

static int
struct_size(lua_State *lua)
{
    struct format format = format_of(lua);
    size_t size = 0;

    while (next_field(&format, size)) {
        luaL_argcheck(lua, format.letter != 's', 1,
                      "option 's' has no fixed size");
        luaL_argcheck(lua, format.letter != 'c' || format.size > 0, 1,
                      "option 'c0' has no fixed size");
        size += format.padding + format.size;
    }
    lua_pushnumber(lua, (lua_Number)size);
    return 1;
}

void
struct_lib_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", struct_pack},
        {"unpack", struct_unpack},
        {"size", struct_size},
        {NULL, NULL},
    };

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
