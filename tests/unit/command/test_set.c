#include "play.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS = 1000 };

/* Add m0, m1 and so on. */
static void
fill(const char *key, int count)
{
    char line[64];

    for (int i = 0; i < count; i++) {
        snprintf(line, sizeof(line), "SADD %s m%d", key, i);
        (void)play_run(line, NULL);
    }
}

/* Count how often each member is in the reply. Return the total. */
static int
tally(const char *reply, int seen[MEMBERS])
{
    int total = 0;

    for (; (reply = strchr(reply, 'm')) != NULL; total++)
        seen[atoi(++reply)]++;
    return total;
}

static int
count_equal(const int seen[MEMBERS], int times)
{
    int count = 0;

    for (int i = 0; i < MEMBERS; i++)
        count += seen[i] == times;
    return count;
}

CASE(set, members_are_added_moved_and_removed)
{
    play_begin();
    play("SADD s a b a", ":2");
    play("SMISMEMBER s a x", "*2 :1 :0");
    play("SMOVE s s a", ":1");
    play("SMOVE s t a", ":1");
    play("SMOVE s t a", ":0");
    play("SET text x", "+OK");
    play("SMOVE s text b", WRONG_TYPE);
    play("SMOVE none text b", ":0");
    play("SISMEMBER s b", ":1");
    play("SREM s b c", ":1");
    play("EXISTS s", ":0");
    play_use_resp3();
    play("SMEMBERS t", "~1 $1 a");
    play_end();
}

CASE(set, integers_are_listed_in_ascending_order)
{
    play_begin();
    play("SADD s 10 -1 9", ":3");
    play("SADD t x 2 10", ":3");
    play("SADD u x", ":1");
    play("SMEMBERS s", "*3 $2 -1 $1 9 $2 10");
    play("SSCAN s 0", "*2 $1 0 *3 $2 -1 $1 9 $2 10");
    play("SDIFF t u", "*2 $1 2 $2 10");
    play("SREM t x", ":1");
    play("SUNION s t", "*4 $2 -1 $1 2 $1 9 $2 10");
    play("SPOP s 3", "*3 $2 -1 $1 9 $2 10");
    play_end();
}

CASE(set, a_stored_result_replaces_its_destination)
{
    play_begin();
    fill("a", MEMBERS);
    fill("b", 300);
    play("SET out text EX 100", "+OK");
    play("SUNIONSTORE out a b a", ":1000");
    play("TTL out", ":-1");
    play("SADD c m999 x", ":2");
    play("SDIFFSTORE d a b c none c c", ":699");
    play("SDIFFSTORE a a b", ":700");
    play("SINTERCARD 2 out b LIMIT 7", ":7");
    play("SINTERCARD 2 out b", ":300");
    play("SINTERSTORE out a b", ":0");
    play("EXISTS out", ":0");
    play("SET text x", "+OK");
    play("SINTERSTORE a none text", WRONG_TYPE);
    play("SCARD a", ":700");
    play_end();
}

CASE(set, a_positive_count_picks_distinct_members)
{
    static const int counts[] = {1, 100, 125, 126, 999};
    char line[64];

    play_begin();
    fill("s", MEMBERS);
    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        int seen[MEMBERS] = {0};

        snprintf(line, sizeof(line), "SRANDMEMBER s %d", counts[i]);
        cr_expect(eq(int, tally(play_run(line, NULL), seen), counts[i]));
        cr_expect(eq(int, count_equal(seen, 1), counts[i]));
    }
    play_end();
}

CASE(set, random_members_are_equally_likely)
{
    static const char *const lines[] = {"SRANDMEMBER s -10", "SRANDMEMBER s 2",
                                        "SRANDMEMBER s 10", "SRANDMEMBER s"};

    play_begin();
    fill("s", 20);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        int seen[MEMBERS] = {0};

        for (int total = 0; total < 8000;)
            total += tally(play_run(lines[i], NULL), seen);
        for (int member = 0; member < 20; member++)
            cr_expect(lt(int, abs(seen[member] - 400), 100), "%s", lines[i]);
    }
    play_end();
}

CASE(set, every_member_is_popped_once)
{
    int seen[MEMBERS] = {0};

    play_begin();
    fill("s", MEMBERS);
    for (int i = 0; i < 10; i++) {
        (void)tally(play_run("SPOP s", NULL), seen);
        (void)tally(play_run("SPOP s 100", NULL), seen);
    }
    cr_expect(eq(int, count_equal(seen, 1), MEMBERS));
    play("EXISTS s", ":0");
    play_end();
}

CASE(set, a_scan_returns_every_member)
{
    char line[64] = "SSCAN s 0";
    int seen[MEMBERS] = {0}, calls = 0;

    play_begin();
    fill("s", MEMBERS);
    do {
        const char *reply = play_run(line, NULL);

        (void)tally(reply, seen);
        snprintf(line, sizeof(line), "SSCAN s %llu",
                 strtoull(strchr(reply + 4, '\n') + 1, NULL, 10));
    } while (++calls < 10 * MEMBERS && strcmp(line, "SSCAN s 0") != 0);
    cr_expect(gt(int, calls, 1));
    cr_expect(eq(int, count_equal(seen, 0), 0));
    play_end();
}

CASE(set, a_huge_count_is_refused_at_once)
{
    static const char refused[] =
        "-ERR the reply is larger than client-output-buffer-limit";

    play_begin();
    play("SADD s a", ":1");
    play("SRANDMEMBER s -2000000000", refused);
    play("SRANDMEMBER s 9223372036854775807", "*1 $1 a");
    play("SSCAN s 0 COUNT 9223372036854775807", "*2 $1 0 *1 $1 a");
    play("SRANDMEMBER s -9223372036854775807", refused);
    play_env()->limits.out_normal.hard_bytes = 650;
    play("SRANDMEMBER s -100", refused);
    play_end();
}
