#include "play.h"

#include "base/rng.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define ENTRY(id) "*2 $3 " id " *2 $1 f $1 v"
#define TOO_SMALL                                                              \
    "-ERR The ID specified in XADD is equal or smaller than the target "       \
    "stream top item"

/* Return the integer of the reply, or the length of its array. */
static int64_t run_int(const char *format, ...) PRINTF_LIKE(1, 2);

static int64_t
run_int(const char *format, ...)
{
    char line[96];
    const char *reply;
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    reply = play_run(line, NULL);
    cr_assert(reply[0] != '-', "%s: %s", line, reply);
    return strtoll(reply + 1, NULL, 10);
}

/* Add the entries 1-1 to 1-count. */
static void
fill(int count)
{
    int i;

    for (i = 1; i <= count; i++)
        (void)run_int("XADD s 1-%d f v", i);
}

static void
group_has(const char *part)
{
    const char *reply = play_run("XINFO GROUPS s", NULL);

    cr_expect(strstr(reply, part) != NULL, "%s", reply);
}

CASE(stream, ids_rise_even_if_the_clock_does_not)
{
    play_begin();
    play("XADD s * f v", "$15 1700000000000-0");
    play("XADD s * f v", "$15 1700000000000-1");
    play_wait_ms(-5);
    play("XADD s * f v", "$15 1700000000000-2");
    play("XADD s 1700000000000-2 f v", TOO_SMALL);
    play("XADD s 1700000000001-18446744073709551615 f v",
         "$34 1700000000001-18446744073709551615");
    play("XADD s 1700000000001-* f v", TOO_SMALL);
    play("XADD s * f v", "$15 1700000000002-0");
    play("XADD other NOMKSTREAM * f v", "$-1");
    play_end();
}

CASE(stream, values_come_back_as_they_were_written)
{
    play_begin();
    play("XADD s 1 a 0 a -1 b 007 c 999999999999999999 d -0", "$3 1-0");
    play("XADD s 2 \"\" -9223372036854775808", "$3 2-0");
    play("XRANGE s - +",
         "*2 *2 $3 1-0 *10 $1 a $1 0 $1 a $2 -1 $1 b $3 007 $1 c $18 "
         "999999999999999999 $1 d $2 -0 *2 $3 2-0 *2 $0  $20 "
         "-9223372036854775808");
    play_end();
}

CASE(stream, an_emptied_stream_keeps_its_last_id)
{
    play_begin();
    fill(2);
    play("XDEL s 1-2 1-1 1-1", ":2");
    play("XLEN s", ":0");
    play("TYPE s", "+stream");
    play("XADD s 1-2 f v", TOO_SMALL);
    play("XADD s 1-* f v", "$3 1-3");
    play("XREVRANGE s + -", "*1 " ENTRY("1-3"));
    play_end();
}

CASE(stream, approximate_trimming_removes_whole_blocks)
{
    play_begin();
    fill(450);
    play("XTRIM s MAXLEN ~ 351", ":0");
    play("XTRIM s MAXLEN ~ 0 LIMIT 150", ":100");
    play("XTRIM s MINID ~ 1-300", ":100");
    play("XTRIM s MAXLEN 149", ":101");
    play("XTRIM s MAXLEN ~ 50", ":99");
    play("XTRIM s MINID ~ 2", ":50");
    play_end();
}

/* Random appends, deletions and trims across many blocks, against an array. */
CASE(stream, ranges_agree_with_a_model)
{
    enum { IDS = 1500 };
    bool is_live[IDS + 1] = {0};
    struct rng rng = {5};
    int last, i;

    play_begin();
    for (last = 1; last <= IDS; last++) {
        int id = 1 + (int)rng_below(&rng, (uint64_t)last), from = 0, all = 0;
        uint64_t dice = rng_below(&rng, 100);

        (void)run_int(dice % 2 ? "XADD s %d f v" : "XADD s %d name 1 f text",
                      last);
        is_live[last] = true;
        if (dice < 60) {
            cr_assert(run_int("XDEL s %d", id) == is_live[id]);
            is_live[id] = false;
        } else if (dice < 63) {
            (void)run_int("XTRIM s MINID %d", id / 2);
            memset(is_live, 0, (size_t)id / 2);
        }
        for (i = last; i > 0; i--) {
            if (dice == 99 && all == 150) is_live[i] = false;
            all += is_live[i];
            from += is_live[i] && i >= id;
        }
        if (dice == 99) (void)run_int("XTRIM s MAXLEN %d", 150);
        cr_assert(run_int("XLEN s") == all);
        cr_assert(run_int("XRANGE s %d +", id) == from);
        cr_assert(run_int("XREVRANGE s (%d-0 -", id) == all - from);
    }
    play_end();
}

CASE(stream, a_group_delivers_each_entry_once)
{
    play_begin();
    fill(3);
    play("XGROUP CREATE s g 0", "+OK");
    play("XREADGROUP GROUP g a COUNT 2 STREAMS s >",
         "*1 *2 $1 s *2 " ENTRY("1-1") " " ENTRY("1-2"));
    play("XREADGROUP GROUP g b STREAMS s >", "*1 *2 $1 s *1 " ENTRY("1-3"));
    play("XREADGROUP GROUP g c STREAMS s >", "*-1");
    group_has("consumers\r\n:3");
    play("XACK s g 1-1 1-1 9-9", ":1");
    play("XPENDING s g", "*4 :2 $3 1-2 $3 1-3 *2 *2 $1 a $1 1 *2 $1 b $1 1");
    play("XDEL s 1-2", ":1");
    play("XREADGROUP GROUP g a STREAMS s 0", "*1 *2 $1 s *1 *2 $3 1-2 *-1");
    play_end();
}

CASE(stream, an_error_leaves_every_group_unchanged)
{
    play_begin();
    fill(1);
    play("XGROUP CREATE s g 0", "+OK");
    play("XREADGROUP GROUP g a STREAMS s nokey > >",
         "-NOGROUP No such key 'nokey' or consumer group 'g' in XREADGROUP "
         "with GROUP option");
    group_has("consumers\r\n:0\r\n$7\r\npending\r\n:0");
    play_end();
}

CASE(stream, idle_entries_can_be_claimed)
{
    play_begin();
    fill(4);
    play("XGROUP CREATE s g 0", "+OK");
    (void)play_run("XREADGROUP GROUP g a STREAMS s >", NULL);
    play_wait_ms(500);
    play("XCLAIM s g b 501 1-1", "*0");
    play("XCLAIM s g b 500 1-1", "*1 " ENTRY("1-1"));
    play("XDEL s 1-2", ":1");
    play("XAUTOCLAIM s g b 1 0 COUNT 2 JUSTID",
         "*3 $3 1-4 *1 $3 1-3 *1 $3 1-2");
    play_wait_ms(20);
    play("XPENDING s g - + 9 b",
         "*2 *4 $3 1-1 $1 b :20 :2 *4 $3 1-3 $1 b :20 :1");
    play("XPENDING s g IDLE 100 - + 9", "*1 *4 $3 1-4 $1 a :520 :1");
    play("XREADGROUP GROUP g a STREAMS s >", "*-1");
    play_wait_ms(3);
    play("XINFO CONSUMERS s g",
         "*2 *8 $4 name $1 a $7 pending :1 $4 idle :3 $8 inactive :523 "
         "*8 $4 name $1 b $7 pending :2 $4 idle :23 $8 inactive :23");
    play_end();
}

CASE(stream, deleting_a_consumer_or_group_leaves_the_others)
{
    play_begin();
    fill(700);
    play("XGROUP CREATE s g 0", "+OK");
    play("XGROUP CREATE s h 0", "+OK");
    (void)play_run("XREADGROUP GROUP g a COUNT 300 STREAMS s >", NULL);
    (void)play_run("XREADGROUP GROUP h a COUNT 200 STREAMS s >", NULL);
    (void)play_run("XREADGROUP GROUP g b STREAMS s >", NULL);
    play("XGROUP DELCONSUMER s g a", ":300");
    play("XPENDING s g", "*4 :400 $5 1-301 $5 1-700 *1 *2 $1 b $3 400");
    play("XGROUP DESTROY s g", ":1");
    play("XGROUP CREATE s g $", "+OK");
    play("XPENDING s g", "*4 :0 $-1 $-1 *-1");
    play("XPENDING s h", "*4 :200 $3 1-1 $5 1-200 *1 *2 $1 a $3 200");
    play_end();
}

CASE(stream, lag_does_not_count_trimmed_entries)
{
    play_begin();
    fill(9);
    play("XGROUP CREATE s g 0", "+OK");
    (void)play_run("XREADGROUP GROUP g a COUNT 2 STREAMS s >", NULL);
    group_has("entries-read\r\n:2\r\n$3\r\nlag\r\n:7");
    play("XTRIM s MAXLEN 4", ":5");
    group_has("lag\r\n:4");
    (void)play_run("XREADGROUP GROUP g a COUNT 1 STREAMS s >", NULL);
    group_has("entries-read\r\n:6\r\n$3\r\nlag\r\n:3");
    play("XDEL s 1-8", ":1");
    group_has("lag\r\n$-1");
    play_end();
}

CASE(stream, idempotent_messages_expire_and_are_freed)
{
    int64_t full;
    int i;

    play_begin();
    play("XADD s IDMP p m * f v", "$15 1700000000000-0");
    play_wait_ms(99999);
    play("XADD s IDMP p m * f v", "$15 1700000000000-0");
    play_wait_ms(1);
    play("XADD s IDMP p m * f v", "$15 1700000100000-0");
    for (i = 0; i < 2000; i++)
        (void)run_int("XADD s MAXLEN 1 IDMP gone%d m * f v", i);
    full = run_int("MEMORY USAGE s");
    play_wait_ms(100000);
    for (i = 0; i < 2000; i++)
        (void)run_int("XADD s MAXLEN 1 IDMP p %d * f v", i);
    cr_expect(run_int("MEMORY USAGE s") < full / 2);
    play_end();
}

CASE(stream, claim_takes_the_longest_idle_first)
{
    play_begin();
    fill(3);
    play("XGROUP CREATE s g 0", "+OK");
    (void)run_int("XREADGROUP GROUP g a STREAMS s >");
    play_wait_ms(10);
    play("XCLAIM s g a 0 1-1 JUSTID", "*1 $3 1-1");
    play("XDEL s 1-2", ":1");
    play_wait_ms(10);
    play("XREADGROUP GROUP g b CLAIM 21 STREAMS s >", "*-1");
    play("XREADGROUP GROUP g b CLAIM 10 STREAMS s >",
         "*1 *2 $1 s *2 *4 $3 1-3 *2 $1 f $1 v :20 :1 "
         "*4 $3 1-1 *2 $1 f $1 v :10 :1");
    play("XGROUP DELCONSUMER s g b", ":2");
    play("XREADGROUP GROUP g a CLAIM 0 STREAMS s >", "*-1");
    play("XACK s g 1-2", ":1");
    play_end();
}
