/*
 * One case for each row of the table of advisories in src/redis/script/README.
 */
#include "redis/script/library_check.h"
#include "unit/script/eval.h"

CASE(advisory, cve_2014_5461_a_vararg_function_with_many_parameters)
{
    struct talk *talk = talk_new(NULL);
    struct buf script = {0};

    buf_must_printf(&script, "local function f(");
    for (int i = 0; i < 150; i++)
        buf_must_printf(&script, "p%d,", i);
    buf_must_printf(&script,
                    "...) local a,b,c,d,e return 1 end "
                    "return coroutine.wrap(function() return f() end)()");
    buf_must_add(&script, "", 1);
    RETURNS(talk, script.data, ":1\r\n");
    buf_deinit(&script);
    talk_free(talk);
}

CASE(advisory, cve_2015_4335_bytecode_is_neither_made_nor_loaded)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "\033LuaQ", "unexpected symbol near 'char(27)'");
    FAILS(talk, "#!lua\n\033LuaQ", "unexpected symbol near 'char(27)'");
    IS_ERROR(SEND(talk, "SCRIPT", "LOAD", "\033LuaQ"), "unexpected symbol");
    FAILS(talk, "return load", NO_GLOBAL);
    FAILS(talk, "return loadstring", NO_GLOBAL);
    PASSES(talk, "assert(string.dump == nil and ('').dump == nil)");
    talk_free(talk);
}

CASE(advisory, cve_2015_8080_2018_11219_2020_14147_struct_checks_sizes)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return struct.pack('>I2147483648', 1)", "size overflow");
    FAILS(talk, "return struct.pack('i33', 1)", "larger than limit");
    FAILS(talk, "return struct.unpack('c4294967297', 'a')", "size overflow");
    FAILS(talk, "return struct.unpack('f', 'abcd', -3)", "offset must be");
    FAILS(talk, "return struct.unpack('f', 'abcd', 2^62)", "too short");
    FAILS(talk, "return struct.unpack('bc0', '\\255abc')", "too short");
    FAILS(talk, "return struct.unpack('!8bd', 'abcdefghi')", "too short");
    FAILS(talk, "return struct.unpack(('b'):rep(9000), ('a'):rep(9000))",
          "too many results");
    talk_free(talk);
}

CASE(advisory, cve_2018_11218_cmsgpack_keeps_within_the_stack)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return cmsgpack.unpack(('\\1'):rep(20000))",
          "too many return");
    FAILS(talk, "return cmsgpack.unpack(('\\145'):rep(100000))", "nested");
    FAILS(talk, "return cmsgpack.unpack('\\221\\255\\255\\255\\255')",
          "Missing");
    FAILS(talk, "return cmsgpack.unpack('\\219\\255\\255\\255\\255')",
          "Missing");
    RETURNS(talk, "return #cmsgpack.pack(unpack({}, 1, 7000))", ":7000\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2021_32626_a_deep_reply_ends_in_an_error)
{
    struct talk *talk = talk_new(NULL);

    cr_expect(strstr(EVAL(talk, "local t = {} t[1] = t return t"),
                     "*1\r\n-ERR reached lua stack limit\r\n") != NULL);
    cr_expect(strstr(EVAL(talk, "local t = {map = {}} t.map.a = t return t"),
                     "-ERR reached lua stack limit\r\n") != NULL);
    talk_free(talk);
}

CASE(advisory, cve_2021_32672_there_is_no_debugger)
{
    struct talk *talk = talk_new(NULL);

    IS_ERROR(SEND(talk, "SCRIPT", "DEBUG", "YES"), "no Lua debugger");
    IS_ERROR(SEND(talk, "SCRIPT", "DEBUG", "SYNC"), "no Lua debugger");
    ANSWERS(talk, "SCRIPT DEBUG NO", "+OK\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2022_0543_there_are_no_modules)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return package", NO_GLOBAL);
    FAILS(talk, "return require", NO_GLOBAL);
    FAILS(talk, "return module", NO_GLOBAL);
    talk_free(talk);
}

CASE(advisory, cve_2022_24735_24736_the_environment_cannot_change)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "redis.call = print", NO_GLOBAL);
    FAILS(talk, "redis.call = type", READ_ONLY);
    FAILS(talk, "redis = nil", READ_ONLY);
    FAILS(talk, "setmetatable(_G, nil)", READ_ONLY);
    FAILS(talk, "__redis__err__handler = nil", READ_ONLY);
    FAILS(talk, "error({})", "ERR unknown error script:");
    FAILS(talk, "error(redis)", "ERR unknown error script:");
    RETURNS(talk, "return redis.call('PING')", "+PONG\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2022_24834_cjson_gets_no_large_value)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk,
          "local s, t = ('\\1'):rep(2^20), {} for i = 1, 400 do t[i] = s end "
          "return cjson.encode(t)",
          "the result is too large");
    FAILS(talk,
          "cjson.encode_sparse_array(false, 0) "
          "return cjson.encode({[2^31 - 1] = 1})",
          "the result is too large");
    talk_free(talk);
}

CASE(advisory, cve_2022_24834_keys_above_an_int_count_too)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk,
          "cjson.encode_sparse_array(false, 0) "
          "return cjson.encode({[2^31] = 1})",
          "the result is too large");
    FAILS(talk,
          "cjson.encode_sparse_array(true, 2, 2^30) "
          "return cjson.encode({[2^40] = 1, [2^30] = 1})",
          "the result is too large");
    PASSES(talk, "cjson.encode_sparse_array(true) cjson.encode({[2^40] = 1})");
    talk_free(talk);
}

CASE(advisory, cve_2024_31449_tohex_limits_its_width)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "return bit.tohex(255, -2147483648)", "$8\r\n000000FF\r\n");
    RETURNS(talk, "return bit.tohex(255, 2147483648)", "$8\r\n000000FF\r\n");
    RETURNS(talk, "return bit.tohex(255, '-2147483648')", "$8\r\n000000FF\r\n");
    RETURNS(talk, "return bit.tohex(255, 99)", "$8\r\n000000ff\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2024_46981_scripts_have_no_finalizers)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return newproxy", NO_GLOBAL);
    FAILS(talk, "setmetatable(cjson.null, {})", "table expected");
    PASSES(talk, "setmetatable({}, {__gc = function() "
                 "redis.call('SET', 'ran', 1) end}) collectgarbage()");
    ANSWERS(talk, "SCRIPT FLUSH", "+OK\r\n");
    ANSWERS(talk, "EXISTS ran", ":0\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2025_46817_unpack_counts_without_overflow)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return {unpack({}, 0, 2^31 - 1)}", "too many results");
    FAILS(talk, "return {unpack({}, -2^31, 2^31 - 1)}", "too many results");
    FAILS(talk, "return {unpack({}, -2^31, -1)}", "too many results");
    RETURNS(talk, "return unpack({[-2^31] = 7}, -2^31, -2^31)", ":7\r\n");
    RETURNS(talk, "return unpack({[2^31 - 1] = 8}, 2^31 - 1, 2^31 - 1)",
            ":8\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2025_46817_the_least_int_is_an_ordinary_key)
{
    struct talk *talk = talk_new(NULL);

    cr_expect(library_check_tables());
    RETURNS(talk,
            "local t = {1, 2, 3} assert(t[-2^31] == nil) t[-2^31] = 7 "
            "for i = 4, 99 do t[i] = i end "
            "return t[-2^31] + table.concat(t, '', -2^31, -2^31)",
            ":14\r\n");
    talk_free(talk);
}

CASE(advisory, cve_2025_46818_basic_types_have_no_open_metatable)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "getmetatable('').__index = {}", READ_ONLY);
    FAILS(talk, "getmetatable('').__index.rep = type", READ_ONLY);
    FAILS(talk, "rawset(getmetatable(''), '__index', {})", READ_ONLY);
    FAILS(talk, "setmetatable('', {})", "table expected");
    FAILS(talk, "setmetatable(1, {})", "table expected");
    FAILS(talk, "return getfenv", NO_GLOBAL);
    FAILS(talk, "return setfenv", NO_GLOBAL);
    PASSES(talk, "for _, value in ipairs{0, true, type, cjson.null, "
                 "coroutine.create(function() end)} do "
                 "assert(getmetatable(value) == nil) end");
    talk_free(talk);
}

CASE(advisory, cve_2025_46819_the_lexer_gets_no_large_source)
{
    enum { SIZE = (16 << 20) + 1 };
    struct talk *talk = talk_new(NULL);
    char *source = mem_must_zero(SIZE + 1);

    memset(source, '=', SIZE);
    memcpy(source, "return [", 8);
    FAILS(talk, source, "larger than 16 MiB");
    IS_ERROR(SEND(talk, "FUNCTION", "LOAD", source), "larger than 16 MiB");
    mem_free(source);
    talk_free(talk);
}

CASE(advisory, cve_2025_49844_the_chunk_name_outlives_a_collection)
{
    for (int length = 1000; length < 200000; length *= 2) {
        struct talk *talk = talk_new(NULL);
        struct buf script = {0};

        FAILS(talk, "return load(collectgarbage)", NO_GLOBAL);
        buf_must_printf(&script, "a%0*d = {", length, 0);
        for (int i = 0; i < 200; i++)
            buf_must_printf(&script, "'%012d',", i);
        buf_must_add(&script, "+", 2);
        FAILS(talk, script.data, "(new function): user_script:1: unexpected");
        buf_deinit(&script);
        talk_free(talk);
    }
}

CASE(advisory, cve_2025_67733_a_line_of_a_reply_has_no_line_end)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "return redis.error_reply('E a\\r\\n+OK')", "-E a  +OK\r\n");
    RETURNS(talk, "return {ok = 'a\\r\\n:1'}", "+a  :1\r\n");
    FAILS(talk, "error({err = 'E a\\r\\n+OK'})", "E a  +OK script:");
    FAILS(talk, "error('a\\r\\n+OK')", "a  +OK script:");
    (void)talk_ask(talk, "HELLO 3");
    RETURNS(talk, "return {big_number = '1\\r\\n:2'}", "(1  :2\r\n");
    talk_free(talk);
}
