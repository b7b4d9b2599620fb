/*
 * The decoders of scripts. The first byte selects one, and the rest is two
 * strings, separated by the first byte 255.
 *
 * Patterns are compared with Lua's own matcher. MessagePack and JSON must
 * survive a round trip. The state is kept between inputs, as a worker keeps it.
 */
#include "base/memory.h"
#include "base/ticks.h"
#include "node/services/settings/eviction_rules.h"
#include "redis/script/functions.h"
#include "redis/script/sandbox.h"
#include "redis/script/shebang.h"

#include <lualib.h>
#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char checks[] =
    "local own = ...\n"
    "local function all(iterate, a, b)\n"
    "  local found = {}\n"
    "  for x, y in iterate(a, b) do found[#found + 1] = x .. (y or '') end\n"
    "  return table.concat(found, ',')\n"
    "end\n"
    "local function same(ours, theirs)\n"
    "  for i = 1, math.max(#ours, #theirs) do\n"
    "    assert(ours[i] == theirs[i], tostring(ours[i]))\n"
    "  end\n"
    "end\n"
    "return {\n"
    "  function(pattern, text)\n"
    "    if #pattern > 200 then return end\n"
    "    for _, name in ipairs{'find', 'match'} do\n"
    "      same({pcall(string[name], text, pattern, #pattern % 5 - 1)},\n"
    "           {pcall(own[name], text, pattern, #pattern % 5 - 1)})\n"
    "    end\n"
    "    for _, with in ipairs{text:sub(1, 4), {a = 1}, string.len} do\n"
    "      same({pcall(string.gsub, text, pattern, with)},\n"
    "           {pcall(own.gsub, text, pattern, with)})\n"
    "    end\n"
    "    same({pcall(all, string.gmatch, text, pattern)},\n"
    "         {pcall(all, own.gmatch, text, pattern)})\n"
    "  end,\n"
    "  function(_, _, data)\n"
    "    pcall(cmsgpack.unpack_limit, data, 3, 1)\n"
    "    local ok, _, value = pcall(cmsgpack.unpack_one, data)\n"
    "    if not ok then return end\n"
    "    local copy = cmsgpack.unpack(cmsgpack.pack(value))\n"
    "    assert(copy == value or value ~= value or type(copy) == 'table')\n"
    "  end,\n"
    "  function(format, data)\n"
    "    local values = {pcall(struct.unpack, format, data)}\n"
    "    local ok, packed = pcall(struct.pack, format, unpack(values, 2))\n"
    "    local fixed, size = pcall(struct.size, format)\n"
    "    assert(not (ok and fixed) or #packed == size)\n"
    "  end,\n"
    "  function(_, _, text)\n"
    "    local marking = cjson.new()\n"
    "    marking.decode_array_with_array_mt(true)\n"
    "    local ok, value = pcall(cjson.decode, text)\n"
    "    local also, marked = pcall(marking.decode, text)\n"
    "    assert(ok == also)\n"
    "    if ok then ok, text = pcall(cjson.encode, value) end\n"
    "    if not ok then return end\n"
    "    cjson.decode(text)\n"
    "    assert(#cjson.encode(cjson.decode(cjson.encode(marked))) == #text)\n"
    "  end,\n"
    "}\n";

enum { LUA_CHECKS = 4, PAUSES_MAX = 2 };

static struct vm *vm;
static size_t group_bytes;
static int pauses;

static enum vm_stop
limit_time(void *self)
{
    (void)self;
    return ++pauses > PAUSES_MAX ? VM_TIMED_OUT : VM_RUNNING;
}

static void
install(lua_State *lua, void *self)
{
    (void)self;
    lua_pushcfunction(lua, luaopen_string);
    lua_call(lua, 0, 1);
    /* A copy, because the sandbox opens the same table again. */
    lua_newtable(lua);
    for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_rawset(lua, 2)) {
        lua_pushvalue(lua, -2);
        lua_insert(lua, -2);
    }
    sandbox_install(lua);
    if (!vm_compile(lua, BYTES_LIT(checks), "@checks")) abort();
    lua_pushvalue(lua, 2);
    lua_call(lua, 1, 1);
    lua_setfield(lua, LUA_REGISTRYINDEX, "checks");
}

static void
check(lua_State *lua, void *self)
{
    const struct bytes *input = self;
    struct bytes rest = bytes_of(input->data + 1, input->size - 1);
    const char *cut = memchr(rest.data, 255, rest.size);
    size_t first = cut != NULL ? (size_t)(cut - rest.data) : rest.size;
    size_t second = min_u64(first + 1, rest.size);

    lua_getfield(lua, LUA_REGISTRYINDEX, "checks");
    lua_rawgeti(lua, -1, (uint8_t)input->data[0] % 8 + 1);
    lua_pushlstring(lua, rest.data, first);
    lua_pushlstring(lua, rest.data + second, rest.size - second);
    vm_push_bytes(lua, rest);
    if (lua_pcall(lua, 3, 0, 0) == 0) return;
    fprintf(stderr, "%s\n", lua_tostring(lua, -1));
    abort();
}

static void
free_vm(void)
{
    vm_free(vm);
    vm = NULL;
}

static void
check_in_lua(struct bytes input)
{
    const struct vm_job job = {
        .memory_limit = 64 << 20, .depth_limit = 1000, .pause = limit_time};
    bool is_new = vm == NULL;

    if (!ticks_off) atexit(free_vm);
    ticks_off = true;
    pauses = 0;
    if (is_new) vm = vm_new(&group_bytes);
    vm_begin(vm, &job);
    if (is_new && !vm_run(vm, install, NULL)) abort();
    if (!vm_run(vm, check, &input)) free_vm();
}

static void
check_shebang(struct bytes source)
{
    struct buf name = {0};
    struct reply error;
    uint32_t flags, valid;

    reply_init(&error);
    valid = shebang_of_script(source, &flags, &error);
    valid += shebang_of_library(source, &name, &error);
    if (valid + error.errors != 2) abort();
    reply_deinit(&error);
    buf_deinit(&name);
}

static void
check_catalog(struct bytes records)
{
    struct catalog *catalog = catalog_new(), *copy = catalog_new();
    struct function_index index = {0};
    struct buf encoded = {0};
    struct policy_rules *rules = NULL;

    eviction_rules_merge(&rules, records);
    mem_free(rules);
    (void)catalog_merge(catalog, records);
    functions_build(&index, catalog);
    catalog_encode(catalog, &encoded);
    if (!catalog_merge(copy, buf_bytes(&encoded)) ||
        catalog_digest(copy) != catalog_digest(catalog))
        abort();
    functions_deinit(&index);
    buf_deinit(&encoded);
    catalog_free(catalog);
    catalog_free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest;

    if (size == 0) return 0;
    rest = bytes_of(data + 1, size - 1);
    switch (data[0] % 8) {
    case LUA_CHECKS:
    case LUA_CHECKS + 1: check_shebang(rest); break;
    case LUA_CHECKS + 2:
    case LUA_CHECKS + 3: check_catalog(rest); break;
    default: check_in_lua(bytes_of(data, size)); break;
    }
    return 0;
}
