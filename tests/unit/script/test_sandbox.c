#include "unit/script/eval.h"

#define TOO_LONG "exceeded script-time-limit"
#define TOO_LARGE "exceeded script-max-memory"
#define FOREVER "while true do end"

static void
set_tight_limits(struct talk *talk)
{
    talk_set(talk, "script-time-limit", "10");
    talk_set(talk, "script-max-memory", "4mb");
}

static void
set_small_memory(struct talk *talk)
{
    talk_set(talk, "script-max-memory", "2mb");
}

CASE(sandbox, the_globals_are_exactly_these)
{
    struct talk *talk = talk_new(NULL);

    PASSES(
        talk,
        "local names = {} for name in pairs(_G) do names[#names + 1] = name "
        "end "
        "table.sort(names) names = table.concat(names, ' ') "
        "assert(names == 'ARGV KEYS _G _VERSION assert bit cjson cmsgpack "
        "collectgarbage coroutine error gcinfo getmetatable ipairs math next "
        "os pairs pcall rawequal rawget rawset redis select server "
        "setmetatable "
        "string struct table tonumber tostring type unpack xpcall', names)");
    talk_free(talk);
}

CASE(sandbox, no_reachable_table_can_be_written)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk,
            "local seen, count = {[KEYS] = true, [ARGV] = true}, 0 "
            "local function visit(t) "
            "  if type(t) ~= 'table' or seen[t] then return end "
            "  seen[t], count = true, count + 1 "
            "  assert(not pcall(function() t.x = 1 end)) "
            "  assert(not pcall(function() t[next(t)] = nil end)) "
            "  assert(not pcall(rawset, t, 'x', 1)) "
            "  assert(not pcall(table.insert, t, 1)) "
            "  assert(not pcall(setmetatable, t, {})) "
            "  visit(getmetatable(t)) visit((select(2, pairs(t)))) "
            "  for key, value in pairs(t) do visit(key) visit(value) end "
            "end "
            "visit(_G) visit(getmetatable('')) return count",
            ":12\r\n");
    talk_free(talk);
}

CASE(sandbox, settings_last_for_one_script)
{
    struct talk *talk = talk_new(NULL);
    char first[64];

    RETURNS(talk,
            "cjson.encode_number_precision(2) cjson.encode_sparse_array(true) "
            "cjson.decode_max_depth(1) redis.setresp(3) KEYS[1] = 'left' "
            "return cjson.encode({[50] = 1.234})",
            "$10\r\n{\"50\":1.2}\r\n");
    PASSES(talk, "assert(cjson.encode(1.234) == '1.234' and #KEYS == 0) "
                 "assert(not pcall(cjson.encode, {[50] = 1})) "
                 "assert(cjson.decode('[[1]]')[1][1] == 1) "
                 "assert(redis.call('GET', 'absent') == false)");
    PASSES(talk, "math.randomseed(1)");
    snprintf(first, sizeof(first), "%s", EVAL(talk, "return math.random(1e9)"));
    PASSES(talk, "math.randomseed(1)");
    cr_expect(ne(str, EVAL(talk, "return math.random(1e9)"), first));
    PASSES(talk, "collectgarbage('stop') collectgarbage('setpause', 1e6)");
    PASSES(talk, "for i = 1, 1e5 do local t = {i} end "
                 "assert(collectgarbage('count') < 1000)");
    talk_free(talk);
}

CASE(sandbox, a_function_sees_no_arguments_of_a_script)
{
    struct talk *talk = talk_new(NULL);

    (void)SEND(talk, "FUNCTION", "LOAD",
               "#!lua name=l\n"
               "redis.register_function('f', function() return ARGV end)");
    (void)SEND(talk, "EVAL", "return 1", "0", "secret");
    IS_ERROR(SEND(talk, "FCALL", "f", "0"), NO_GLOBAL);
    talk_free(talk);
}

CASE(sandbox, nothing_outlasts_the_time_limit)
{
    static const char *const endless[] = {
        FOREVER,
        "while true do pcall(function() " FOREVER " end) end",
        "local function f() " FOREVER " end while true do xpcall(f, f) end",
        "while true do coroutine.resume(coroutine.create(function() " FOREVER
        " end)) end",
        "xpcall(error, function() " FOREVER " end)",
        "return ('a'):rep(60):find(('a*'):rep(20) .. 'b')",
        "return ('a'):rep(1e5):gsub('.-b', '')",
        "for _ in ('('):rep(1e5):gmatch('%b()') do end",
        "return ('a'):rep(1e5):match('[' .. ('b'):rep(1e5) .. 'a]*c')",
        "table.insert({}, -2^31, 1)",
        ("local t = {1, 2, 3, 4, [5] = 1, x = 1} local n = 5 "
         "for i = 1, 27 do n = n * 2 t[n] = 1 end while true do "
         "table.foreachi(t, math.randomseed) table.remove(t, 1) end"),
        ("local s, t = ('a'):rep(1e5), {} for i = 1, 5e4 do t[i] = s end "
         "table.sort(t)"),
        "while true do collectgarbage() end",
        "while true do redis.call('PING') end",
    };
    struct talk *talk = talk_new(set_tight_limits);

    cr_expect(strstr(EVAL(talk, FOREVER), TOO_LONG) != NULL);
    ticks_off = false; /* counting work instead takes seconds for some */
    for (size_t i = 0; i < ARRAY_LEN(endless); i++) {
        cr_expect(strstr(EVAL(talk, endless[i]), TOO_LONG) != NULL, "%s: %s",
                  endless[i], talk->answer);
        RETURNS(talk, "return 1", ":1\r\n");
    }
    RETURNS(talk, "return (''):rep(2^40)", "$0\r\n\r\n");
    talk_free(talk);
}

CASE(sandbox, loading_has_a_time_limit)
{
    struct talk *talk = talk_new(NULL);

    ticks_off = false;
    IS_ERROR(
        SEND(talk, "FUNCTION", "LOAD",
             "#!lua name=l\nwhile true do pcall(string.rep, 'a', 9999) end"),
        "FUNCTION LOAD timeout");
    ANSWERS(talk, "FUNCTION LIST", "*0\r\n");
    talk_free(talk);
}

CASE(sandbox, nothing_outgrows_the_memory_limit)
{
#define DOUBLED "local t = {('a'):rep(999)} for i = 1, 15 do t = {t, t} end "
    static const char *const greedy[] = {
        "local t = {} while true do t[#t + 1] = {} end",
        "local s = 'a' while true do pcall(function() s = s .. s end) end",
        "return ('ab'):rep(2^62)",
        "return ('a'):rep(1e4):gsub('.', ('b'):rep(1e4))",
        "local t = {} for i = 1, 1e9 do "
        "t[i] = coroutine.wrap(function() end) end",
        "return cjson.decode('[' .. ('[],'):rep(1e5) .. '1]')",
        "return cmsgpack.unpack('\\220\\255\\255' .. ('\\144'):rep(65535))",
        DOUBLED "return cjson.encode(t)",
        DOUBLED "return cmsgpack.pack(t)",
        DOUBLED "return t",
    };
    struct talk *talk = talk_new(set_small_memory);
    struct buf source = {0};

    for (size_t i = 0; i < ARRAY_LEN(greedy); i++) {
        cr_expect(strstr(EVAL(talk, greedy[i]), TOO_LARGE) != NULL, "%s: %.99s",
                  greedy[i], talk->answer);
        RETURNS(talk, "return 1", ":1\r\n");
    }
    for (int i = 0; i < 50000; i++)
        buf_must_printf(&source, "type('%d')", i);
    buf_must_add(&source, "", 1);
    FAILS(talk, source.data, TOO_LARGE);
    buf_deinit(&source);
    talk_free(talk);
}

CASE(sandbox, garbage_is_collected_before_the_limit)
{
    struct talk *talk = talk_new(set_small_memory);

    RETURNS(
        talk,
        "local live = {} for i = 1, 140 do live[i] = ('a'):rep(1e4) .. i end "
        "for i = 1, 2000 do local s = live[1] .. i end return #live",
        ":140\r\n");
    talk_free(talk);
}

CASE(sandbox, recursion_ends_in_an_error)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "local function f() return 1 + f() end f()", "stack overflow");
    FAILS(talk, "local function f() ('a'):gsub('.', f) end f()",
          "stack overflow");
    FAILS(talk, "local function f() coroutine.wrap(f)() end f()",
          "stack overflow");
    FAILS(talk, "return ('a'):rep(3e5):find(('a?'):rep(3e5))", "too complex");
    FAILS(talk, "cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e6))",
          "too many nested data structures (1001)");
    FAILS(talk,
          "local json, t = cjson.new(), {} t[1] = t "
          "json.encode_max_depth(1e9) json.encode(t)",
          "excessive nesting (1001)");
    ANSWERS(talk, "CONFIG SET script-max-depth 20", "+OK\r\n");
    FAILS(talk, "cjson.decode(('['):rep(21))", "nested data structures (21)");
    talk_free(talk);
}

static uint32_t allocations_left;

static bool
fails_once(size_t size)
{
    (void)size;
    return --allocations_left == 0;
}

CASE(sandbox, a_failed_allocation_fails_only_its_script)
{
    /* The first allocation is the request. */
    for (uint32_t fail_at = 2; fail_at < 30; fail_at++) {
        struct talk *talk = talk_new(NULL);
        const char *script =
            "return coroutine.wrap(function() return "
            "#cmsgpack.pack(('a'):rep(999):gsub('a', 'bc')) end)()";
        const char *answer;

        RETURNS(talk, script, ":2004\r\n");
        ANSWERS(talk, "SCRIPT FLUSH", "+OK\r\n");
        (void)SEND(talk, "SCRIPT", "LOAD", script);
        allocations_left = fail_at;
        mem_set_fault(fails_once);
        answer = EVAL(talk, script);
        mem_set_fault(NULL);
        cr_expect(answer[0] == '-' || strcmp(answer, ":2004\r\n") == 0 ||
                      (talk->session->client.flags & CLIENT_KILLED),
                  "%u: %s", fail_at, answer);
        talk->session = talk_open(talk, "127.0.0.1:50001");
        RETURNS(talk, script, ":2004\r\n");
        talk_free(talk);
    }
}

CASE(sandbox, cjson_can_keep_empty_arrays)
{
    struct talk *talk = talk_new(NULL);

    PASSES(talk,
           "assert(cjson.decode_array_with_array_mt(true) == true) "
           "for _, text in ipairs{'[]', '{}', '[{},[],[[],{}],null,[1]]', "
           "    '{\"[\\\\\"{}\":[[\"]\",\"{\"],{\"a\":[]}]}', '7'} do "
           "  assert(cjson.encode(cjson.decode(text)) == text, text) "
           "end "
           "local list = cjson.decode(' [ [ ] , 2 ] ') "
           "assert(#list == 2 and getmetatable(list[1]).__is_cjson_array) "
           "assert(cjson.encode({[3] = list[1], [1] = {}}) == '[{},null,[]]') "
           "assert(cjson.encode(cjson.new().decode('[]')) == '{}')");
    FAILS(talk, "cjson.decode_array_with_array_mt('on') cjson.decode('[[],]')",
          "at character 5");
    PASSES(talk, "assert(cjson.decode_array_with_array_mt() == false) "
                 "assert(cjson.encode(cjson.decode('[]')) == '{}')");
    talk_free(talk);
}
