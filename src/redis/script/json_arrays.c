/*
 * The recursion is bounded, because cjson has just limited the value's depth.
 */
#include "redis/script/json_arrays.h"

#define MARK "__is_cjson_array"

/* Return the position of the next of `wanted` outside strings, or the size. */
static size_t
find_outside_strings(struct bytes text, size_t at, const char wanted[2])
{
    bool is_in_string = false;

    for (; at < text.size; at++) {
        char c = text.data[at];

        if (c == '"') {
            is_in_string = !is_in_string;
        } else if (is_in_string) {
            at += c == '\\';
        } else if (c == wanted[0] || c == wanted[1]) {
            return at;
        }
    }
    return text.size;
}

static void
reserve_stack(lua_State *lua)
{
    if (!lua_checkstack(lua, 4)) vm_error(lua, "excessive nesting");
}

/* ---- decoding ---- */

void
json_arrays_push_padded(lua_State *lua, struct bytes text)
{
    struct vm *vm = vm_of(lua);
    size_t start = vm->scratch.used, copied = 0, at = 0;

    while ((at = find_outside_strings(text, at, "]]")) < text.size) {
        size_t last = at;
        bool is_empty;

        while (last > 0 && (unsigned char)text.data[last - 1] <= ' ')
            last--;
        is_empty = last > 0 && text.data[last - 1] == '[';
        vm_work(vm, 4 + (at - copied) / 8);
        vm_append(vm, text.data + copied, at - copied);
        vm_append(vm, is_empty ? " 0" : ",0", 2);
        copied = at++;
    }
    vm_append(vm, text.data + copied, text.size - copied);
    vm_push_scratch(lua, start);
}

/* An object's keys are strings, so only an array has a length. */
static void
mark_value(lua_State *lua, int metatable)
{
    int table = lua_gettop(lua), length;

    vm_work(vm_of(lua), 4);
    if (!lua_istable(lua, table)) return;
    reserve_stack(lua);
    length = (int)lua_objlen(lua, table);
    if (length > 0) {
        lua_pushnil(lua);
        lua_rawseti(lua, table, length);
        lua_pushvalue(lua, metatable);
        (void)lua_setmetatable(lua, table);
    }
    for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1))
        mark_value(lua, metatable);
}

/* Each result has its own metatable, so scripts share nothing through it. */
void
json_arrays_mark(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushboolean(lua, 1);
    lua_setfield(lua, -2, MARK);
    lua_pushvalue(lua, -2);
    mark_value(lua, lua_gettop(lua) - 1);
    lua_pop(lua, 2);
}

/* ---- encoding ---- */

bool
json_arrays_is_marked(lua_State *lua, int table)
{
    bool is_marked;

    if (!lua_getmetatable(lua, table)) return false;
    lua_pushliteral(lua, MARK);
    lua_rawget(lua, -2);
    is_marked = lua_toboolean(lua, -1);
    lua_pop(lua, 2);
    return is_marked;
}

struct encoding {
    char *text;
    size_t size, at;
};

/* Visit the tables in the order in which cjson wrote them: each opening bracket
 * of the text belongs to the next one. */
static void
restore_value(lua_State *lua, struct encoding *encoding)
{
    int table = lua_gettop(lua), left = 0, i;
    size_t at;

    vm_work(vm_of(lua), 4);
    if (!lua_istable(lua, table)) return;
    reserve_stack(lua);
    at = find_outside_strings(bytes_of(encoding->text, encoding->size),
                              encoding->at, "[{");
    if (at + 1 >= encoding->size) return;
    encoding->at = at + 1;
    if (encoding->text[at + 1] == '}') {
        if (json_arrays_is_marked(lua, table))
            memcpy(encoding->text + at, "[]", 2);
        return;
    }
    for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1)) {
        if (encoding->text[at] == '{') {
            restore_value(lua, encoding);
        } else {
            left++;
        }
    }
    /* Each element takes a byte of the text at least, holes too. */
    for (i = 1; left > 0 && (size_t)i < encoding->size; i++) {
        lua_rawgeti(lua, table, i);
        left -= !lua_isnil(lua, -1);
        restore_value(lua, encoding);
        lua_pop(lua, 1);
    }
}

void
json_arrays_restore(lua_State *lua, int value)
{
    struct vm *vm = vm_of(lua);
    struct bytes text = vm_to_bytes(lua, -1);
    size_t start = vm->scratch.used;
    struct encoding encoding = {vm_extend(vm, text.size), text.size, 0};

    memcpy(encoding.text, text.data, text.size);
    lua_pushvalue(lua, value);
    restore_value(lua, &encoding);
    lua_pop(lua, 2);
    vm_push_scratch(lua, start);
}
