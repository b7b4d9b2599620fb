/*
 * Lua's string library without dump, and with metered versions of rep and of
 * the functions that take a pattern.
 */
#include "redis/script/libraries.h"
#include "redis/script/pattern.h"

#include <lualib.h>

static void
push_slice(const struct pattern_match *match, size_t start, size_t end)
{
    lua_pushlstring(match->lua, match->subject.data + start, end - start);
}

/* A pattern without captures captures the whole match. */
static void
push_capture(const struct pattern_match *match, uint32_t index)
{
    if (index >= match->capture_count) {
        if (index > 0) vm_error(match->lua, "invalid capture index");
        push_slice(match, match->start, match->end);
    } else if (match->unfinished >> index & 1) {
        vm_error(match->lua, "unfinished capture");
    } else if (match->positions >> index & 1) {
        lua_pushnumber(match->lua,
                       (lua_Number)match->captures[index].start + 1);
    } else {
        push_slice(match, match->captures[index].start,
                   match->captures[index].end);
    }
}

static int
push_captures(const struct pattern_match *match, uint32_t least)
{
    uint32_t count = (uint32_t)max_u64(match->capture_count, least), i;

    luaL_checkstack(match->lua, (int)count, "too many captures");
    for (i = 0; i < count; i++)
        push_capture(match, i);
    return (int)count;
}

/* Take the subject and the pattern from the first two arguments. */
static void
begin_match(lua_State *lua, struct pattern_match *match)
{
    match->lua = lua;
    match->subject = vm_check_bytes(lua, 1);
    match->pattern = luaL_checkstring(lua, 2);
    match->capture_count = 0;
}

static bool
strip_anchor(struct pattern_match *match)
{
    bool is_anchored = match->pattern[0] == '^';

    match->pattern += is_anchored;
    return is_anchored;
}

static size_t
start_argument(const struct pattern_match *match)
{
    lua_Integer size = (lua_Integer)match->subject.size;
    lua_Integer start = luaL_optinteger(match->lua, 3, 1);

    if (start < 0) start += size + 1;
    if (start < 1) return 0;
    return (size_t)(start > size ? size : start - 1);
}

static bool
search_plain(struct pattern_match *match, size_t from)
{
    struct bytes needle = vm_to_bytes(match->lua, 2), text = match->subject;
    const char *found =
        memmem(text.data + from, text.size - from, needle.data, needle.size);

    if (found == NULL) return false;
    match->start = (size_t)(found - text.data);
    match->end = match->start + needle.size;
    return true;
}

static int
string_find(lua_State *lua)
{
    struct pattern_match match;
    size_t from;
    bool is_found;

    begin_match(lua, &match);
    from = start_argument(&match);
    if (lua_toboolean(lua, 4) || strpbrk(match.pattern, "^$*+?.([%-") == NULL) {
        is_found = search_plain(&match, from);
    } else {
        is_found = pattern_search(&match, from, strip_anchor(&match));
    }
    if (!is_found) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushnumber(lua, (lua_Number)match.start + 1);
    lua_pushnumber(lua, (lua_Number)match.end);
    return 2 + push_captures(&match, 0);
}

static int
string_match(lua_State *lua)
{
    struct pattern_match match;
    size_t from;

    begin_match(lua, &match);
    from = start_argument(&match);
    if (pattern_search(&match, from, strip_anchor(&match)))
        return push_captures(&match, 1);
    lua_pushnil(lua);
    return 1;
}

/* Upvalues: the subject, the pattern and the next offset. */
static int
next_match(lua_State *lua)
{
    size_t from = (size_t)lua_tointeger(lua, lua_upvalueindex(3));
    struct pattern_match match;

    match.lua = lua;
    match.subject = vm_to_bytes(lua, lua_upvalueindex(1));
    match.pattern = lua_tostring(lua, lua_upvalueindex(2));
    if (!pattern_search(&match, from, false)) return 0;
    lua_pushinteger(lua, (lua_Integer)max_u64(match.end, match.start + 1));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&match, 1);
}

static int
string_gmatch(lua_State *lua)
{
    (void)luaL_checkstring(lua, 1);
    (void)luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

/* ---- gsub: the result grows in the scratch buffer ---- */

static void
append_slice(const struct pattern_match *match, size_t start, size_t end)
{
    vm_append(vm_of(match->lua), match->subject.data + start, end - start);
}

static void
append_top(lua_State *lua)
{
    struct bytes text = vm_to_bytes(lua, -1);

    vm_append(vm_of(lua), text.data, text.size);
    lua_pop(lua, 1);
}

static void
append_template(const struct pattern_match *match)
{
    struct vm *vm = vm_of(match->lua);
    struct bytes template = vm_to_bytes(match->lua, 3);
    size_t i;

    for (i = 0; i < template.size; i++) {
        bool is_escape = template.data[i] == '%';
        /* After a final '%' this is the terminator, as in Lua. */
        char c = template.data[i += is_escape];

        vm_work(vm, 1);
        if (!is_escape || c < '0' || c > '9') {
            *vm_extend(vm, 1) = c;
        } else if (c == '0') {
            append_slice(match, match->start, match->end);
        } else {
            push_capture(match, (uint32_t)(c - '1'));
            append_top(match->lua);
        }
    }
}

static void
append_replacement(const struct pattern_match *match)
{
    lua_State *lua = match->lua;
    struct vm *vm = vm_of(lua);
    size_t used = vm->scratch.used;

    if (lua_isstring(lua, 3)) {
        append_template(match);
        return;
    }
    vm_step(vm);
    if (lua_istable(lua, 3)) {
        push_capture(match, 0);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(match, 1), 1);
    }
    vm->scratch.used = used; /* a coroutine may have failed and left bytes */
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        append_slice(match, match->start, match->end);
    } else if (lua_isstring(lua, -1)) {
        append_top(lua);
    } else {
        vm_error(lua, "invalid replacement value (a %s)",
                 luaL_typename(lua, -1));
    }
}

static int
string_gsub(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    size_t result = vm->scratch.used, copied = 0, from = 0;
    struct pattern_match match;
    lua_Integer count = 0, most;
    bool is_anchored;

    begin_match(lua, &match);
    is_anchored = strip_anchor(&match);
    most = lua_isnoneornil(lua, 4) ? PTRDIFF_MAX : luaL_checkint(lua, 4);
    luaL_argcheck(lua,
                  lua_isstring(lua, 3) || lua_istable(lua, 3) ||
                      lua_isfunction(lua, 3),
                  3, "string/function/table expected");
    if (is_anchored && most > 1) most = 1;
    for (; count < most && pattern_search(&match, from, is_anchored); count++) {
        vm_work(vm, 4);
        append_slice(&match, copied, match.start);
        append_replacement(&match);
        copied = match.end;
        from = max_u64(match.end, match.start + 1);
    }
    append_slice(&match, copied, match.subject.size);
    vm_push_scratch(lua, result);
    lua_pushinteger(lua, count);
    return 2;
}

static int
string_rep(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    struct bytes text = vm_check_bytes(lua, 1);
    lua_Integer count = luaL_checkinteger(lua, 2);
    size_t result = vm->scratch.used, size, filled;
    char *out;

    if (count <= 0 || text.size == 0) {
        lua_pushliteral(lua, "");
        return 1;
    }
    if ((size_t)count > vm->job.memory_limit / text.size)
        vm_escape(vm, VM_OUT_OF_MEMORY);
    size = (size_t)count * text.size;
    out = vm_extend(vm, size);
    memcpy(out, text.data, text.size);
    for (filled = text.size; filled < size; filled *= 2)
        memcpy(out + filled, out, min_u64(filled, size - filled));
    vm_push_scratch(lua, result);
    return 1;
}

void
string_lib_open(lua_State *lua)
{
    static const luaL_Reg replaced[] = {
        {"find", string_find},
        {"match", string_match},
        {"gmatch", string_gmatch},
        {"gfind", string_gmatch},
        {"gsub", string_gsub},
        {"rep", string_rep},
        {NULL, NULL},
    };

    libraries_load(lua, luaopen_string, LUA_STRLIBNAME);
    luaL_register(lua, NULL, replaced);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "dump");
}
