#include "redis/script/convert.h"

#include "base/number.h"

/* ---- RESP to Lua ---- */

void
convert_push_tagged(lua_State *lua, const char *field, struct bytes text)
{
    lua_createtable(lua, 0, 1);
    vm_push_bytes(lua, text);
    lua_setfield(lua, -2, field);
}

void
convert_push_error(lua_State *lua, struct bytes message)
{
    struct vm *vm = vm_of(lua);
    struct buf *scratch = &vm->scratch;
    size_t start = scratch->used;

    if (message.size == 0 || memchr(message.data, ' ', message.size) == NULL)
        vm_append(vm, "ERR ", 4);
    vm_append(vm, message.data, message.size);
    while (scratch->data[scratch->used - 1] == '\r' ||
           scratch->data[scratch->used - 1] == '\n')
        scratch->used--;
    lua_createtable(lua, 0, 1);
    vm_push_scratch(lua, start);
    lua_setfield(lua, -2, "err");
}

/* A reply is incomplete only if memory ran out while it was written. */
static struct bytes
take(lua_State *lua, struct bytes *rest, size_t size)
{
    struct bytes taken = bytes_of(rest->data, size);

    if (rest->size < 2 || size > rest->size - 2)
        vm_escape(vm_of(lua), VM_OUT_OF_MEMORY);
    *rest = bytes_of(rest->data + size + 2, rest->size - size - 2);
    return taken;
}

static int64_t
integer_of(struct bytes line)
{
    int64_t value;

    return number_parse_int(line, &value) ? value : -1;
}

static void push_reply(lua_State *lua, struct bytes *rest);

static void
push_array(lua_State *lua, struct bytes *rest, int64_t count)
{
    int size = (int)min_u64((uint64_t)count, INT32_MAX), i;

    lua_createtable(lua, size, 0);
    for (i = 0; i < size; i++) {
        push_reply(lua, rest);
        lua_rawseti(lua, -2, i + 1);
    }
}

static void
push_members(lua_State *lua, struct bytes *rest, int64_t count, bool is_map)
{
    lua_createtable(lua, 0, 1);
    lua_newtable(lua);
    for (; count > 0; count--) {
        push_reply(lua, rest);
        if (is_map) {
            push_reply(lua, rest);
        } else {
            lua_pushboolean(lua, 1);
        }
        lua_rawset(lua, -3);
    }
    lua_setfield(lua, -2, is_map ? "map" : "set");
}

static void
push_verbatim(lua_State *lua, struct bytes text)
{
    size_t head = min_u64(text.size, sizeof("txt:") - 1);

    lua_createtable(lua, 0, 1);
    convert_push_tagged(lua, "string",
                        bytes_of(text.data + head, text.size - head));
    lua_pushlstring(lua, text.data, min_u64(head, sizeof("txt") - 1));
    lua_setfield(lua, -2, "format");
    lua_setfield(lua, -2, "verbatim_string");
}

static void
push_double(lua_State *lua, struct bytes text)
{
    double value;

    if (!number_parse_double(text, &value)) value = __builtin_nan("");
    lua_createtable(lua, 0, 1);
    lua_pushnumber(lua, value);
    lua_setfield(lua, -2, "double");
}

/* Strings and aggregates, which begin with their size. */
static void
push_sized(lua_State *lua, struct bytes *rest, char type, int64_t size)
{
    if (size < 0) {
        lua_pushboolean(lua, 0);
    } else if (type == '$') {
        vm_push_bytes(lua, take(lua, rest, (size_t)size));
    } else if (type == '=') {
        push_verbatim(lua, take(lua, rest, (size_t)size));
    } else {
        luaL_checkstack(lua, 8, "the reply is nested too deeply");
        if (type == '%' || type == '~') {
            push_members(lua, rest, size, type == '%');
        } else {
            push_array(lua, rest, size);
        }
    }
}

static void
push_reply(lua_State *lua, struct bytes *rest)
{
    size_t size = 1;
    struct bytes line;
    char type;

    while (size < rest->size && rest->data[size] != '\r')
        size++;
    line = take(lua, rest, size);
    type = line.data[0];
    line = bytes_of(line.data + 1, line.size - 1);
    switch (type) {
    case ':': lua_pushnumber(lua, (lua_Number)integer_of(line)); break;
    case '+': convert_push_tagged(lua, "ok", line); break;
    case '-': convert_push_error(lua, line); break;
    case '_': lua_pushnil(lua); break;
    case '#': lua_pushboolean(lua, bytes_equal(line, BYTES_LIT("t"))); break;
    case ',': push_double(lua, line); break;
    case '(': convert_push_tagged(lua, "big_number", line); break;
    default: push_sized(lua, rest, type, integer_of(line)); break;
    }
}

void
convert_from_resp(lua_State *lua, struct bytes resp)
{
    push_reply(lua, &resp);
}

/* ---- Lua to RESP ---- */

struct writer {
    lua_State *lua;
    struct vm *vm;
    struct reply *reply;
    int script_protocol;
    uint32_t depth;
};

static void
put_clean(struct reply *reply, struct bytes text)
{
    size_t at = reply->out.used;

    reply_raw(reply, text);
    for (; at < reply->out.used; at++) {
        char *c = &reply->out.data[at];

        if (*c == '\r' || *c == '\n' || *c == '\0') *c = ' ';
    }
    reply_raw(reply, BYTES_LIT("\r\n"));
}

void
convert_put_line(struct reply *reply, char type, struct bytes text)
{
    if (type == '-') {
        reply->last_error = reply->out.used;
        reply->errors++;
    }
    reply_raw(reply, bytes_of(&type, 1));
    put_clean(reply, text);
}

/* As in Redis, a status or error ends at a zero byte. */
static struct bytes
top_as_text(lua_State *lua)
{
    return bytes_str(lua_tostring(lua, -1));
}

/* Push the field of the table at the top if it has that type. */
static bool
push_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type) return true;
    lua_pop(lua, 1);
    return false;
}

static void put_value(struct writer *writer);

static void
put_big_number(struct reply *reply, struct bytes digits)
{
    char head[1 + NUMBER_INT_ROOM] = "$";

    if (reply->proto > 2) {
        convert_put_line(reply, '(', digits);
        return;
    }
    put_clean(reply, bytes_of(head, 1 + number_format_int(
                                            head + 1, (int64_t)digits.size)));
    put_clean(reply, digits);
}

static bool
put_verbatim(lua_State *lua, struct reply *reply)
{
    char format[4] = "   ";
    struct bytes given;

    if (!push_field(lua, "format", LUA_TSTRING)) return false;
    given = top_as_text(lua);
    memcpy(format, given.data, min_u64(given.size, 3));
    lua_pop(lua, 1);
    if (!push_field(lua, "string", LUA_TSTRING)) return false;
    reply_verbatim(reply, format, vm_to_bytes(lua, -1));
    return true;
}

static void
put_members(struct writer *writer, bool is_map)
{
    lua_State *lua = writer->lua;
    int64_t count = 0;

    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1))
        count++;
    (is_map ? reply_map : reply_set)(writer->reply, count);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        lua_pushvalue(lua, -2);
        put_value(writer);
        lua_pop(lua, 1);
        if (is_map) put_value(writer);
    }
}

/* Write a table such as {ok = "OK"}. May leave values on the stack. */
static bool
put_tagged(struct writer *writer)
{
    lua_State *lua = writer->lua;
    struct reply *reply = writer->reply;
    int table = lua_gettop(lua);

    if (push_field(lua, "err", LUA_TSTRING)) {
        convert_put_line(reply, '-', top_as_text(lua));
    } else if (push_field(lua, "ok", LUA_TSTRING)) {
        convert_put_line(reply, '+', top_as_text(lua));
    } else if (push_field(lua, "double", LUA_TNUMBER)) {
        reply_double(reply, lua_tonumber(lua, -1));
    } else if (push_field(lua, "big_number", LUA_TSTRING)) {
        put_big_number(reply, vm_to_bytes(lua, -1));
    } else if (!push_field(lua, "verbatim_string", LUA_TTABLE) ||
               !put_verbatim(lua, reply)) {
        bool is_map;

        lua_settop(lua, table);
        is_map = push_field(lua, "map", LUA_TTABLE);
        if (!is_map && !push_field(lua, "set", LUA_TTABLE)) return false;
        put_members(writer, is_map);
    }
    return true;
}

static void
put_table(struct writer *writer)
{
    lua_State *lua = writer->lua;
    int table = lua_gettop(lua), count = 0, i;

    if (writer->depth >= writer->vm->job.depth_limit ||
        !lua_checkstack(lua, 8)) {
        reply_error(writer->reply, "ERR reached lua stack limit");
        return;
    }
    writer->depth++;
    if (!put_tagged(writer)) {
        for (;; count++) {
            lua_rawgeti(lua, table, count + 1);
            if (lua_isnil(lua, -1)) break;
            lua_pop(lua, 1);
        }
        reply_array(writer->reply, count);
        for (i = 1; i <= count; i++) {
            lua_rawgeti(lua, table, i);
            put_value(writer);
            lua_pop(lua, 1);
        }
    }
    lua_settop(lua, table);
    writer->depth--;
}

static void
put_value(struct writer *writer)
{
    lua_State *lua = writer->lua;
    struct reply *reply = writer->reply;

    vm_step(writer->vm);
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING: reply_bulk(reply, vm_to_bytes(lua, -1)); break;
    case LUA_TNUMBER:
        reply_int(reply, vm_truncate(lua_tonumber(lua, -1)));
        break;
    case LUA_TTABLE: put_table(writer); break;
    case LUA_TBOOLEAN:
        if (writer->script_protocol > 2) {
            reply_bool(reply, lua_toboolean(lua, -1));
        } else if (lua_toboolean(lua, -1)) {
            reply_int(reply, 1);
        } else {
            reply_null(reply);
        }
        break;
    default: reply_null(reply); break;
    }
    if (UNLIKELY(reply->is_broken)) vm_escape(writer->vm, VM_OUT_OF_MEMORY);
}

void
convert_to_resp(lua_State *lua, struct reply *reply, int script_protocol)
{
    struct writer writer = {lua, vm_of(lua), reply, script_protocol, 0};

    put_value(&writer);
}
