/*
 * What the differential test cannot compare with Redis 7.0.
 */
#include "unit/script/eval.h"

#include "config/renames.h"
#include "redis/script/cache.h"

#define LIBRARY(name, function, result)                                        \
    "#!lua name=" name "\nredis.register_function('" function                  \
    "', function() return " result " end)"

/* The digest of "return NUMBER", valid until the next call. */
static const char *
digest_of(int number)
{
    static char digest[SHA1_DIGITS + 1];
    char script[32];

    snprintf(script, sizeof(script), "return %d", number);
    memcpy(digest, sha1_of(bytes_str(script)).digits, SHA1_DIGITS);
    return digest;
}

static bool
is_cached(struct talk *talk, int number)
{
    return strcmp(SEND(talk, "SCRIPT", "EXISTS", digest_of(number)),
                  "*1\r\n:1\r\n") == 0;
}

CASE(scripts, eval_evicts_its_least_recently_used_script)
{
    struct talk *talk = talk_new(NULL);
    char script[32];

    (void)SEND(talk, "SCRIPT", "LOAD", "return 0");
    for (int i = 1; i <= CACHE_EVALED_MAX + 10; i++) {
        snprintf(script, sizeof(script), "return %d", i);
        (void)EVAL(talk, script);
        cr_assert(eq(str, SEND(talk, "EVALSHA", digest_of(1), "0"), ":1\r\n"));
    }
    cr_expect(is_cached(talk, 0) && is_cached(talk, 1) && is_cached(talk, 12));
    IS_ERROR(SEND(talk, "EVALSHA", digest_of(11), "0"), "NOSCRIPT");
    ANSWER_HAS(talk, "INFO stats", "evicted_scripts:10\r\n");
    ANSWER_HAS(talk, "INFO memory", "number_of_cached_scripts:501\r\n");
    talk_free(talk);
}

CASE(scripts, loaded_scripts_go_last_at_the_size_limit)
{
    struct talk *talk = talk_new(NULL);
    char large[40000] = {0};

    ANSWERS(talk, "CONFIG SET script-cache-size 64kb", "+OK\r\n");
    (void)SEND(talk, "SCRIPT", "LOAD", "return 0");
    memset(large, ' ', sizeof(large) - 1);
    (void)EVAL(talk, large);
    memset(large, '\n', sizeof(large) - 1);
    (void)SEND(talk, "SCRIPT", "LOAD", large);
    cr_expect(is_cached(talk, 0));
    ANSWER_HAS(talk, "INFO memory", "number_of_cached_scripts:2\r\n");
    memset(large, '\t', sizeof(large) - 1);
    (void)SEND(talk, "SCRIPT", "LOAD", large);
    ANSWER_HAS(talk, "INFO stats", "evicted_scripts:2\r\n");
    talk_free(talk);
}

CASE(scripts, a_script_that_does_not_compile_is_not_cached)
{
    struct talk *talk = talk_new(NULL);

    FAILS(talk, "return +", "Error compiling script");
    IS_ERROR(SEND(talk, "SCRIPT", "LOAD", "return +"),
             "Error compiling script");
    ANSWER_HAS(talk, "INFO memory", "number_of_cached_scripts:0\r\n");
    talk_free(talk);
}

CASE(scripts, an_idle_interpreter_returns_its_garbage)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "return #('a'):rep(2^23)", ":8388608\r\n");
    ANSWER_HAS(talk, "INFO memory", "used_memory_lua_human:8.");
    talk_later(talk, 11000);
    ANSWER_HAS(talk, "INFO memory", "used_memory_lua:0\r\n");
    talk_free(talk);
}

static void
rename_commands(struct talk *talk)
{
    cr_assert_null(
        renames_add(talk->settings, BYTES_LIT("flushall"), BYTES_LIT("")));
    cr_assert_null(
        renames_add(talk->settings, BYTES_LIT("ping"), BYTES_LIT("hidden")));
}

CASE(scripts, rename_command_applies_to_their_calls)
{
    struct talk *talk = talk_new(rename_commands);

    FAILS(talk, "return redis.call('FLUSHALL')", "Unknown Redis command");
    FAILS(talk, "return redis.call('PING')", "Unknown Redis command");
    FAILS(talk, "return redis.acl_check_cmd('PING')", "Invalid command");
    RETURNS(talk, "return redis.call('hidden')", "+PONG\r\n");
    talk_free(talk);
}

CASE(scripts, monitor_shows_a_script_and_then_its_commands)
{
    struct talk *talk = talk_new(NULL);
    struct session *monitor = talk_open(talk, "127.0.0.1:50001");

    (void)talk_as(talk, monitor, "MONITOR");
    (void)EVAL(talk, "redis.call('PING')");
    cr_expect(eq(str, (char *)talk_collect(talk, monitor),
                 "+1795269600.000000 [0 127.0.0.1:50000] \"EVAL\" "
                 "\"redis.call('PING')\" \"0\"\r\n"
                 "+1795269600.000000 [0 lua] \"PING\"\r\n"));
    talk_free(talk);
}

CASE(scripts, numbers_reach_commands_in_their_shortest_form)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "return redis.call('ECHO', 0.1)", "$3\r\n0.1\r\n");
    RETURNS(talk, "return redis.call('ECHO', 1e18)",
            "$19\r\n1000000000000000000\r\n");
    RETURNS(talk, "return redis.call('ECHO', -1/0)", "$4\r\n-inf\r\n");
    RETURNS(talk, "return redis.REDIS_VERSION_NUM", ":459776\r\n");
    talk_free(talk);
}

CASE(scripts, blocking_pops_run_and_do_not_block)
{
    struct talk *talk = talk_new(NULL);

    ANSWERS(talk, "RPUSH list a", ":1\r\n");
    IS_ERROR(EVAL(talk, "#!lua flags=no-writes\nredis.call('blpop','list',0)"),
             "ERR Write commands");
    cr_expect_str_eq(EVAL(talk,
                          "return {redis.call('brpoplpush','list','to',0),"
                          "redis.call('blpop','to',0)[2]}"),
                     "*2\r\n$1\r\na\r\n$1\r\na\r\n");
    cr_expect_str_eq(
        EVAL(talk,
             "return redis.call('blpop','to',0) or "
             "redis.call('brpop','to',0) or "
             "redis.call('blmove','to','list','left','left',0) or "
             "redis.call('bzpopmin','z',0) or redis.call('bzpopmax','z',0)"),
        "$-1\r\n");
    talk_free(talk);
}

CASE(scripts, waits_report_no_copy_and_do_not_block)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "redis.call('set','k',1) return redis.call('wait',1,0)",
            ":0\r\n");
    RETURNS(talk, "return redis.call('waitaof',0,1,0)", "*2\r\n:0\r\n:0\r\n");
    IS_ERROR(EVAL(talk, "return redis.call('wait',1,-1)"),
             "ERR timeout is negative");
    talk_free(talk);
}

CASE(scripts, os_has_only_a_clock)
{
    struct talk *talk = talk_new(NULL);

    RETURNS(talk, "return type(os.clock())", "$6\r\nnumber\r\n");
    RETURNS(talk,
            "local names = {} for name in pairs(os) do names[#names + 1] = "
            "name end return names",
            "*1\r\n$5\r\nclock\r\n");
    cr_expect(strstr(EVAL(talk, "os.clock = nil"), "readonly table") != NULL);
    talk_free(talk);
}

CASE(scripts, msgpack_round_trips_every_width)
{
    struct talk *talk = talk_new(NULL);

    PASSES(
        talk,
        "for bits = 0, 63 do for _, n in ipairs{2^bits, 2^bits - 1, -2^bits, "
        "-2^bits - 1, 2^bits + 0.1} do "
        "assert(cmsgpack.unpack(cmsgpack.pack(n)) == n, n) end end "
        "for _, size in ipairs{0, 15, 16, 31, 32, 255, 256, 65535, 65536} do "
        "local s, list, map = ('a'):rep(size), {}, {} "
        "for i = 1, size do list[i], map[-i] = i, i end "
        "local a, b, c = cmsgpack.unpack(cmsgpack.pack(s, list, map)) "
        "assert(a == s and #b == size and (c[-size] or 0) == size) end "
        "assert(cmsgpack.unpack('\\196\\2hi') == 'hi')");
    talk_free(talk);
}

static const char *
restore(struct talk *talk, struct bytes payload, const char *policy)
{
    const struct bytes words[] = {BYTES_LIT("FUNCTION"), BYTES_LIT("RESTORE"),
                                  payload, bytes_str(policy)};

    return send_words(talk, words, ARRAY_LEN(words));
}

CASE(functions, a_dump_is_restored_by_each_policy)
{
    struct talk *talk = talk_new(NULL);
    struct buf dump = {0};
    const char *answer;
    size_t size;

    (void)SEND(talk, "FUNCTION", "LOAD", LIBRARY("a", "fa", "1"));
    (void)SEND(talk, "FUNCTION", "LOAD", LIBRARY("b", "fb", "2"));
    answer = SEND(talk, "FUNCTION", "DUMP");
    cr_assert(sscanf(answer, "$%zu", &size) == 1);
    buf_must_add(&dump, strchr(answer, '\n') + 1, size);
    ANSWERS(talk, "FUNCTION DELETE a", "+OK\r\n");
    IS_ERROR(restore(talk, buf_bytes(&dump), "APPEND"), "b already exists");
    (void)SEND(talk, "FUNCTION", "LOAD", LIBRARY("c", "FA", "3"));
    IS_ERROR(restore(talk, buf_bytes(&dump), "REPLACE"), "fa already exists");
    ANSWERS(talk, "FCALL fa 0", ":3\r\n");
    cr_expect(
        eq(str, (char *)restore(talk, buf_bytes(&dump), "FLUSH"), "+OK\r\n"));
    ANSWERS(talk, "FCALL fa 0", ":1\r\n");
    (void)SEND(talk, "FUNCTION", "LOAD", "REPLACE", LIBRARY("b", "fb", "4"));
    (void)SEND(talk, "FUNCTION", "LOAD", LIBRARY("d", "fd", "5"));
    cr_expect(
        eq(str, (char *)restore(talk, buf_bytes(&dump), "REPLACE"), "+OK\r\n"));
    ANSWERS(talk, "FCALL fb 0", ":2\r\n");
    ANSWER_HAS(talk, "INFO memory", "number_of_libraries:3\r\n");
    dump.data[9] ^= 1;
    IS_ERROR(restore(talk, buf_bytes(&dump), "FLUSH"), "checksum");
    buf_deinit(&dump);
    talk_free(talk);
}

CASE(functions, a_compressed_dump_of_redis_7_0_is_restored)
{
    static const char payload[] =
        "\xf5\xc3@\xb1@\xc8\x1f#!lua name=a\nlocal function f() \berror(\"z\" "
        "\n\x11nd redis.register_\xc0*\x00{\xc0\b\x00_`I\x04\"Ab\", "
        "J\x0elback=f,"
        "descrip@T\x18=\"d\",flags={\"no-writes\",\" "
        "-\x05ow-oom\xe0\x00\x0b\x04"
        "stale \r %\x02"
        "clu@o \x0c\x80&\x11"
        "cross-slot-keys\"}}\n\x00Z\x13OQ\xf2/X)";
    struct talk *talk = talk_new(NULL);

    cr_expect(eq(str, (char *)restore(talk, BYTES_LIT(payload), "APPEND"),
                 "+OK\r\n"));
    IS_ERROR(SEND(talk, "FCALL_RO", "Ab", "0"),
             "user_function:2: z script: Ab");
    talk_free(talk);
}

CASE(functions, a_library_calls_no_command_and_a_function_registers_none)
{
    struct talk *talk = talk_new(NULL);

    IS_ERROR(
        SEND(talk, "FUNCTION", "LOAD", "#!lua name=a\nredis.call('SET','k',1)"),
        "while a library is loading");
    ANSWERS(talk, "EXISTS k", ":0\r\n");
    (void)SEND(talk, "FUNCTION", "LOAD",
               LIBRARY("a", "f", "redis.register_function('g', type)"));
    IS_ERROR(SEND(talk, "FCALL", "f", "0"), "only be called on FUNCTION LOAD");
    talk_free(talk);
}

CASE(script, a_write_pause_lets_scripts_without_writes_run)
{
    const char *script = "#!lua flags=no-writes\nreturn 7";
    struct talk *talk = talk_new(NULL);
    char digest[41] = "";

    memcpy(digest, SEND(talk, "SCRIPT", "LOAD", script) + 5, 40);
    (void)SEND(talk, "FUNCTION", "LOAD",
               "#!lua name=l\n"
               "local function f() return 7 end "
               "redis.register_function('writer', f) "
               "redis.register_function{function_name='reader', callback=f, "
               "flags={'no-writes'}}");
    ANSWERS(talk, "CLIENT PAUSE 100000 WRITE", "+OK\r\n");
    RETURNS(talk, script, ":7\r\n");
    cr_expect(eq(str, SEND(talk, "EVALSHA", digest, "0"), ":7\r\n"));
    ANSWERS(talk, "FCALL reader 0", ":7\r\n");
    ANSWERS(talk, "MULTI\r\nFCALL reader 0", "+OK\r\n+QUEUED\r\n");
    cr_expect(eq(str, SEND(talk, "EXEC"), "*1\r\n:7\r\n"));
    ANSWERS(talk, "FCALL writer 0", "");
    talk->session = talk_open(talk, "127.0.0.1:50001");
    ANSWERS(talk, "EVAL 'return 7' 0", "");
    talk_free(talk);
}
