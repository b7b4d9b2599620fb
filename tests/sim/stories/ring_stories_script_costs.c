/*
 * What spares a script round trips and log entries: dry runs, SCAN's
 * read-ahead, overlap, batches, and running as a read.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/access.h"

#include <stdio.h>

enum { DELAY_MS = 20 };

static struct sim *sim;
static uint32_t nodes;

static void
begin(uint32_t count)
{
    nodes = count;
    sim = ring_with_spares(count, count, 1);
    SAYS(sim, 0, "CONFIG SET colocation-learning no", "+OK\r\n");
}

static void
end(void)
{
    sim_heal(sim);
    is_equal(sim, nodes);
    sim_free(sim);
}

/* Send inline commands at once, and check all their replies. */
static void
pipeline(uint32_t node, const char *lines, const char *expected)
{
    uint32_t count = 0;
    const char *replies;

    for (const char *at = lines; *at != '\0'; at++)
        count += *at == '\n';
    sim_say(sim, node, 0, lines);
    replies = sim_hear(sim, node, 0, count);
    cr_assert(strcmp(replies, expected) == 0, "%s%s", lines, replies);
}

/* The same through node 0, on slow links. */
static int64_t
round_trips(const char *lines, const char *expected)
{
    int64_t began_ms = sim_now_ms(sim);

    for (uint32_t i = 1; i < nodes; i++)
        sim_slow(sim, 0, i, DELAY_MS);
    pipeline(0, lines, expected);
    return (sim_now_ms(sim) - began_ms) / DELAY_MS / 2;
}

/* On three nodes. */
static uint64_t
entries(void)
{
    struct sets *sets = sim_sets(sim, primary_of(sim, 0, nodes, "a"));

    return rset_info(sets_find(sets, sets_id(sets, 0))->log).position.index;
}

static bool
reports(uint32_t node, const char *text)
{
    return strstr(sim_call(sim, node, "INFO everything"), text) != NULL;
}

#define EVAL(source, rest) "EVAL \"" source "\" " rest "\r\n"
#define FOUR(text) text text text text
/* What follows this runs dry at first. */
#define MISS "redis.call('exists','m1') redis.call('exists','m2') "

CASE(script_costs, undeclared_keys_are_leased_together)
{
    begin(5);
    set_keys(sim, 0, 100, "next");
    cr_expect(
        le(i64,
           round_trips(EVAL("local n = 0 for i = 0, 99 do "
                            "local k = redis.call('get','key:'..i) "
                            "if k then n = n + redis.call('incr',k) end "
                            "redis.call('del','x'..i,'y'..i) end return n",
                            "0"),
                       ":100\r\n"),
           15));
    cr_expect(reports(0, "cmdstat_incr:calls=100,"));
    SAYS(sim, 1, "MGET next0 next99", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
    end();
}

#define IF_DRY(action)                                                         \
    EVAL(MISS "while not redis.call('get','real') do " action " end return 1", \
         "0")

CASE(script_costs, a_dry_run_has_no_effects)
{
    begin(5);
    SAYS(sim, 0, "SET real 1", "+OK\r\n");
    pipeline(1, "SUBSCRIBE c\r\n",
             "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    pipeline(0, IF_DRY("error('x')"), ":1\r\n");
    pipeline(0, IF_DRY("while true do end"), ":1\r\n");
    pipeline(0, IF_DRY("redis.call('flushall')"), ":1\r\n");
    pipeline(0, IF_DRY("redis.call('set','x',1) redis.call('scan',0)"),
             ":1\r\n");
    pipeline(0, IF_DRY("redis.call('set',math.random(),1)"), ":1\r\n");
    pipeline(0, IF_DRY("redis.call('publish','c','x') break"), ":1\r\n");
    pipeline(
        0, "MULTI\r\nINCR real\r\n" IF_DRY("break") "INCR real\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:2\r\n:1\r\n:3\r\n");
    SAYS(sim, 0, "KEYS *", "*1\r\n$4\r\nreal\r\n");
    pipeline(1, "PING\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    cr_expect(reports(0, "total_error_replies:0\r"));
    cr_expect(reports(0, "cmdstat_set:calls=1,"));
    end();
}

CASE(script_costs, a_dry_run_leaves_no_variables_or_denials)
{
    begin(5);
    SAYS(sim, 0, "SET real 1", "+OK\r\n");
    pipeline(0,
             "FUNCTION LOAD \"#!lua name=l\\nlocal n "
             "redis.register_function('f', function() " MISS
             "n = n or redis.call('exists','real') return n end)\"\r\n",
             "$1\r\nl\r\n");
    pipeline(0, "FCALL f 0\r\n", ":1\r\n");
    pipeline(0, "ACL SETUSER u on nopass +@all ~m* ~real\r\nAUTH u x\r\n",
             "+OK\r\n+OK\r\n");
    pipeline(0, IF_DRY("redis.call('get','secret')") "ACL LOG\r\n",
             ":1\r\n*0\r\n");
    end();
}

CASE(script_costs, values_without_a_copy_cost_at_most_two_dry_runs)
{
    begin(5);
    pipeline(
        1,
        EVAL("for i = 1, 20 do redis.call('sadd','tag'..i,('x'):rep(5000)) end",
             "0"),
        "$-1\r\n");
    pipeline(0,
             EVAL("local i = 1 while redis.call('scard','tag'..i) == 1 do "
                  "i = i + redis.call('sadd','tag'..i,'y') end return i",
                  "0"),
             ":21\r\n");
    cr_expect(reports(0, "transaction_restarts:2\r"));
    SAYS(sim, 0, "SCARD tag20", ":2\r\n");
    end();
}

/* Make sorted sets z1 to z4, too large for copies, with members 1 to 400. */
static void
begin_with_large_keys(void)
{
    begin(5);
    pipeline(1,
             EVAL("for k = 1, 4 do for i = 1, 400 do "
                  "redis.call('zadd','z'..k,i,i) end end",
                  "4 z1 z2 z3 z4"),
             "$-1\r\n");
}

#define FOR_EACH(count, action)                                                \
    EVAL("local n = 0 for i = 1, " #count                                      \
         " do for _, z in ipairs(KEYS) do " action " end end return n",        \
         "4 z1 z2 z3 z4")

CASE(script_costs, a_loop_over_large_keys_takes_few_round_trips)
{
    begin_with_large_keys();
    cr_expect(le(i64,
                 round_trips(FOR_EACH(100, "n = n + redis.call('zscore',z,i)"),
                             ":20200\r\n"),
                 15));
    cr_expect(
        le(i64,
           round_trips(FOR_EACH(100,
                                "if redis.call('zrem',z,i) == 1 then "
                                "n = redis.call('rpush','q'..z,('x'):rep(200)) "
                                "redis.call('publish','c',n) end"),
                       ":100\r\n"),
           20));
    cr_expect(reports(0, "cmdstat_zrem:calls=400,"));
    SAYS(sim, 2, "ZCARD z3", ":300\r\n");
    SAYS(sim, 2, "LLEN qz1", ":100\r\n");
    end();
}

#define AT_GAP(first, action)                                                  \
    FOR_EACH(30, "if redis.call('zrem',z,i + " #first ") == 0 then " action    \
                 " end")

CASE(script_costs, a_wrong_prediction_has_no_effects)
{
    begin_with_large_keys();
    SAYS(sim, 0, "ZREM z1 20 120 220 320", ":4\r\n");
    pipeline(0, AT_GAP(0, "return i"), ":20\r\n");
    SAYS(sim, 2, "ZCARD z2", ":381\r\n");
    pipeline(0, AT_GAP(100, "n = redis.call('zcard','z2')"), ":362\r\n");
    pipeline(0, AT_GAP(200, "n = #redis.call('zinter',2,'z2','z3')"),
             ":332\r\n");
    /* This would count what has been staged. */
    pipeline(0, AT_GAP(300, "return redis.call('dbsize')"), ":4\r\n");
    SAYS(sim, 2, "ZCARD z2", ":302\r\n");
    cr_expect(reports(0, "transaction_restarts:9\r"));
    end();
}

CASE(script_costs, a_loop_that_only_a_reply_ends_is_not_predicted)
{
    begin_with_large_keys();
    pipeline(0,
             FOR_EACH(1, "while redis.call('zcard',z) > 380 do "
                         "n = n + redis.call('zremrangebyrank',z,0,0) end"),
             ":80\r\n");
    cr_expect(reports(0, "transaction_restarts:1\r"));
    end();
}

CASE(script_costs, a_dry_run_gets_past_large_strings_and_unions)
{
    begin(3);
    pipeline(0, EVAL("redis.call('set','big',('x'):rep(99999))", "1 big"),
             "$-1\r\n");
    pipeline(0,
             EVAL(MISS "local n = #(redis.call('get','big') or '') "
                       "for i = 1, 20 do n = n + "
                       "#redis.call('sunion','s'..i,'t'..i) end return n",
                  "0"),
             ":99999\r\n");
    cr_expect(reports(0, "transaction_restarts:1\r"));
    end();
}

CASE(script_costs, an_invented_key_need_not_be_available)
{
    uint32_t owners[3];

    begin(5);
    owners_of(sim, nodes, "t", owners);
    SAYS(sim, 0, "SET {t}real 1", "+OK\r\n");
    for (uint32_t node = 0; node < nodes; node++) {
        if (node != owners[0] && node != owners[1]) sim_crash(sim, node, false);
    }
    pipeline(owners[0],
             EVAL("redis.call('get','{t}miss') if not "
                  "redis.call('get','{t}real') then "
                  "for i = 1, 99 do redis.call('get',i) end end return "
                  "redis.call('incr','{t}real')",
                  "0"),
             ":2\r\n");
    sim_free(sim);
}

/* Counts the keys, and runs `action` for each key k. */
#define SCAN(options, action)                                                  \
    EVAL("local at, n = '0', 0 repeat "                                        \
         "local page = redis.call('scan',at" options                           \
         ") assert(#page[2] <= 10) "                                           \
         "for _, k in ipairs(page[2]) do n = n + 1 " action " end "            \
         "at = page[1] until at == '0' return n",                              \
         "0")
#define FILL(prefix)                                                           \
    EVAL("for i = 1, 1500 do redis.call('set','" prefix "'..i,1) end", "0")

CASE(script_costs, scan_reads_ahead)
{
    begin(5);
    pipeline(0, FILL("a") FILL("{b}"), "$-1\r\n$-1\r\n");
    cr_expect(le(i64, round_trips(SCAN("", ""), ":3000\r\n"), 5));
    cr_expect(le(
        i64,
        round_trips(SCAN(",'match','a1*'", "redis.call('del',k)"), ":612\r\n"),
        40));
    pipeline(0, SCAN(",'type','string'", ""), ":2388\r\n");
    end();
}

CASE(script_costs, scan_sees_the_writes_of_its_script)
{
    begin(5);
    set_keys(sim, 0, 50, "v");
    pipeline(0, SCAN("", "for i = 0, 49 do redis.call('del','key:'..i) end"),
             ":10\r\n");
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    end();
}

CASE(script_costs, a_scan_can_rewrite_more_than_one_transaction_holds)
{
    begin(5);
    set_keys(sim, 0, 300, "v");
    SAYS(sim, 0, "CONFIG SET script-max-memory 2mb", "+OK\r\n");
    pipeline(0, SCAN("", "redis.call('set',k,('x'):rep(10000))"), ":300\r\n");
    end();
}

CASE(script_costs, a_cursor_outlives_its_script)
{
    begin(5);
    set_keys(sim, 0, 25, "v");
    for (uint32_t node = 0; node < 3; node++)
        pipeline(node,
                 EVAL("local page = redis.call('scan',redis.call('get','at') "
                      "or 0,'match','key:*') "
                      "redis.call('set','at',page[1]) "
                      "return redis.call('sadd','seen',unpack(page[2]))",
                      "0"),
                 node < 2 ? ":10\r\n" : ":5\r\n");
    SAYS(sim, 0, "GET at", "$1\r\n0\r\n");
    end();
}

CASE(script_costs, scripts_overlap_unless_they_share_a_declared_key)
{
    struct buf lines = {0}, replies = {0};

    begin(5);
    SAYS(sim, 0, "CONFIG SET pipeline-order none", "+OK\r\n");
    for (uint32_t i = 0; i < 40; i++) {
        buf_must_printf(
            &lines,
            EVAL("redis.call('incr',KEYS[2]) return redis.call('incr',KEYS[1])",
                 "3 user%u b%u c%u"),
            i / 2, i, i);
        buf_must_printf(&replies, ":%u\r\n", 1 + i % 2);
    }
    buf_must_add(&lines, "", 1);
    buf_must_add(&replies, "", 1);
    cr_expect(le(i64, round_trips(lines.data, replies.data), 60));
    buf_deinit(&lines);
    buf_deinit(&replies);
    end();
}

#define PUSH(more)                                                             \
    EVAL("local n = redis.call('rpush',KEYS[1],'x') " more " return n", "1 a")

CASE(script_costs, scripts_share_an_entry_even_with_undeclared_keys)
{
    uint64_t before;

    begin(3);
    before = entries();
    pipeline(0,
             FOUR(PUSH("for i = 1, 40 do redis.call('rpush','{a}'..i,n) end")),
             ":1\r\n:2\r\n:3\r\n:4\r\n");
    cr_expect(le(u64, entries(), before + 2));
    SAYS(sim, 1, "LLEN {a}40", ":4\r\n");
    end();
}

CASE(script_costs, a_script_that_strays_from_its_batch_runs_once_and_in_order)
{
    begin(5);
    pipeline(0,
             PUSH("") PUSH("for i = 1, 20 do redis.call('incr','k'..i) end")
                 PUSH(""),
             ":1\r\n:2\r\n:3\r\n");
    pipeline(0, PUSH("") PUSH("redis.call('publish','c','x')") PUSH(""),
             ":4\r\n:5\r\n:6\r\n");
    pipeline(0, PUSH("") PUSH("for i = 1, 1e6 do end") PUSH(""),
             ":7\r\n:8\r\n:9\r\n");
    for (uint32_t node = 0; node < nodes; node++)
        SAYS(sim, node, "LLEN a", ":9\r\n");
    SAYS(sim, 0, "MGET k1 k20", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
    end();
}

CASE(script_costs, what_only_reads_is_not_logged)
{
    uint64_t before;

    begin(3);
    SAYS(sim, 0, "MSET a 1 b 22", "+OK\r\n");
    before = entries();
    for (uint32_t node = 0; node < nodes; node++) {
        pipeline(node,
                 FOUR(EVAL("return redis.call('STRLEN', KEYS[1])", "1 a")),
                 FOUR(":1\r\n"));
        pipeline(node,
                 EVAL("#!lua flags=no-writes\\nreturn redis.call(ARGV[1],'b')",
                      "1 a strlen"),
                 ":2\r\n");
        pipeline(node, "MULTI\r\nSTRLEN a\r\nSTRLEN b\r\nEXEC\r\n",
                 "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n");
        cr_expect(reports(node, "cmdstat_eval:calls=5,"));
    }
    cr_expect(eq(u64, entries(), before));
    end();
}

CASE(script_costs, a_sort_is_logged_only_if_it_stores)
{
    uint64_t before;

    begin(3);
    SAYS(sim, 0, "RPUSH l a b", ":2\r\n");
    SAYS(sim, 0, "MSET w:a 2 w:b 1", "+OK\r\n");
    before = entries();
    for (uint32_t node = 0; node < nodes; node++) {
        SAYS(sim, node, "SORT l BY w:*", "*2\r\n$1\r\nb\r\n$1\r\na\r\n");
        cr_expect(reports(node, "cmdstat_sort:calls=1,"));
    }
    cr_expect(eq(u64, entries(), before));
    for (uint32_t node = 0; node < nodes; node++) {
        pipeline(node,
                 "SET w:a 0\r\nSORT l BY w:* LIMIT 0 1\r\nSET w:a 2\r\n"
                 "SORT l BY w:* LIMIT 0 1 STORE out\r\nLPOP out\r\n",
                 "+OK\r\n*1\r\n$1\r\na\r\n+OK\r\n:1\r\n$1\r\nb\r\n");
    }
    end();
}

CASE(script_costs, a_large_reply_behind_a_write_is_complete)
{
    begin(3);
    sim_say(sim, 0, 0,
            PUSH("") EVAL("return ('y'):rep(2000)..redis.call('llen',KEYS[1])",
                          "1 a") PUSH(""));
    cr_expect(strstr(sim_hear(sim, 0, 0, 3), "yy1\r\n:2\r\n") != NULL);
    end();
}

CASE(script_costs, an_indirect_write_is_not_taken_for_a_read)
{
    static const char *const calls[] = {
        "redis.call('get'..'del',",      "redis.call('get' and 'del',",
        "redis['call']('del',",          "server.pcall('del',",
        "local r = redis r.call('del',", "_G['red'..'is'].call('del',",
    };
    char line[128];

    begin(3);
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        snprintf(line, sizeof(line),
                 "SET a 1\r\n" EVAL("%s'a')", "1 a") "EXISTS a\r\n", calls[i]);
        pipeline(0, line, "+OK\r\n$-1\r\n:0\r\n");
    }
    end();
}
