#include "play.h"
#include "talk.h"

#include <stdio.h>
#include <stdlib.h>

CASE(hash, fields_are_set_read_and_deleted)
{
    play_begin();
    play("HSET h a 1 b 2 a 3", ":2");
    play("HMSET h c 4", "+OK");
    play("HSETNX h c 5", ":0");
    play("HSETNX h d text", ":1");
    play("HGET h a", "$1 3");
    play("HMGET h c x", "*2 $1 4 $-1");
    play("HSTRLEN h d", ":4");
    play("HEXISTS h x", ":0");
    play("HDEL h c d d x", ":2");
    play("HLEN h", ":2");
    play("HKEYS h", "*2 $1 a $1 b");
    play("HVALS h", "*2 $1 3 $1 2");
    play("HGETALL h", "*4 $1 a $1 3 $1 b $1 2");
    play_use_resp3();
    play("HGETALL h", "%2 $1 a $1 3 $1 b $1 2");
    play("HDEL h a b", ":2");
    play("EXISTS h", ":0");
    play_end();
}

CASE(hash, a_failed_command_creates_no_key)
{
    play_begin();
    play("HSET h a 1 b", "-ERR wrong number of arguments for 'hset' command");
    play("HINCRBYFLOAT h a inf", "-ERR value is NaN or Infinity");
    play("HSETEX h FXX FIELDS 1 a 1", ":0");
    play("HSETEX h PXAT 1 FIELDS 1 a 1", ":1");
    play("HDEL h a", ":0");
    play("DBSIZE", ":0");
    play("SET s text", "+OK");
    play("HINCRBY s a x", NO_INT);
    play("HINCRBY s a 1", WRONG_TYPE);
    play_end();
}

CASE(hash, increments_check_their_range)
{
    play_begin();
    play("HINCRBY h n 9223372036854775807", ":9223372036854775807");
    play("HINCRBY h n 1", "-ERR increment or decrement would overflow");
    play("HINCRBYFLOAT h f 10.5", "$4 10.5");
    play("HINCRBY h f 1", "-ERR hash value is not an integer");
    play("HSET h f inf t text", ":1");
    play("HINCRBYFLOAT h f 1", "-ERR increment would produce NaN or Infinity");
    play("HINCRBYFLOAT h t 1", "-ERR hash value is not a float");
    play_end();
}

CASE(hash, fields_expire_one_by_one)
{
    play_begin();
    play("HSET h a 1 b 2", ":2");
    play("HPEXPIRE h 1500 FIELDS 2 a x", "*2 :1 :-2");
    play("HTTL h FIELDS 2 a b", "*2 :2 :-1");
    play("HEXPIRE h 5 NX FIELDS 2 a b", "*2 :0 :1");
    play("HINCRBY h a 1", ":2");
    play_wait_ms(1499);
    play("HPTTL h FIELDS 1 a", "*1 :1");
    play_wait_ms(2);
    play("HGETALL h", "*2 $1 b $1 2");
    play("HLEN h", ":1");
    play("HRANDFIELD h -2", "*2 $1 b $1 b");
    play("HDEL h a", ":0");
    play("HSETNX h a 7", ":1");
    play("HGETDEL h FIELDS 2 a a", "*2 $1 7 $-1");
    play_wait_ms(5000);
    play("HLEN h", ":0");
    play("EXISTS h", ":0");
    play_end();
}

enum { FIELDS = 300 };

/* Count a sample's names, which are numbers. Return how many there are. */
static int
tally(const char *line, int seen[FIELDS])
{
    const char *at = play_run(line, NULL);
    int count = 0;

    for (; (at = strchr(at, '$')) != NULL; count++) {
        at = strchr(at, '\n');
        seen[strtol(at, NULL, 10)]++;
    }
    return count;
}

CASE(hash, samples_have_all_visible_fields_and_no_expired_one)
{
    static const struct {
        const char *line;
        int count;
    } samples[] = {{"HRANDFIELD h", 1},
                   {"HRANDFIELD h 4", 4},
                   {"HRANDFIELD h -4", 4},
                   {"HRANDFIELD h 5", 5},
                   {"HRANDFIELD h -100", 100}};
    char line[64];

    /* 150 or 6 fields stay, so a sample is drawn again, or listed. */
    for (int step = 2; step <= 50; step += 48) {
        play_begin();
        for (int i = 0; i < FIELDS; i++) {
            (void)snprintf(line, sizeof(line), "HSETEX h PX %d FIELDS 1 %d v",
                           i % step == 0 ? 1000 : 1, i);
            play(line, ":1");
        }
        play_wait_ms(2);
        for (size_t s = 0; s < ARRAY_LEN(samples); s++) {
            int seen[FIELDS] = {0};

            for (int drawn = 0; drawn < 20 * FIELDS / step;
                 drawn += samples[s].count)
                cr_assert(tally(samples[s].line, seen) == samples[s].count);
            for (int i = 0; i < FIELDS; i++)
                cr_assert((seen[i] > 0) == (i % step == 0) && seen[i] < 60);
        }
        for (int run = 0; run < 100; run++) {
            int seen[FIELDS] = {0};

            (void)tally("HRANDFIELD h 5", seen);
            for (int i = 0; i < FIELDS; i++)
                cr_assert(seen[i] <= 1);
        }
        play_end();
    }
}

CASE(hash, expiry_follows_its_conditions)
{
    play_begin();
    play("HSETEX h EX 100 FIELDS 2 a 1 b 2", ":1");
    play("HSET h b 3", ":0");
    play("HEXPIRE h 200 GT FIELDS 2 a b", "*2 :1 :0");
    play("HEXPIRE h 200 LT FIELDS 2 a b", "*2 :0 :1");
    play("HSETEX h KEEPTTL FIELDS 1 a 4", ":1");
    play("HGETEX h PERSIST FIELDS 1 b", "*1 $1 3");
    play("HEXPIRETIME h FIELDS 2 a b", "*2 :1700000200 :-1");
    play("HPERSIST h FIELDS 2 a b", "*2 :1 :-1");
    play("HEXPIRE h 1 NX XX FIELDS 1 a",
         "-ERR Multiple condition flags specified");
    play("HEXPIRE h 1 FIELDS 2147483647 a", "-ERR wrong number of arguments");
    play("HPEXPIREAT h 0 FIELDS 2 a b", "*2 :2 :2");
    play("EXISTS h", ":0");
    play_end();
}

CASE(hash, a_small_hash_is_scanned_in_one_call)
{
    play_begin();
    play("HSCAN h 0 BAD", "*2 $1 0 *0");
    play("HSET h a 1 b 2 ab 3", ":3");
    play("HSCAN h 0 COUNT 1 MATCH a*", "*2 $1 0 *4 $1 a $1 1 $2 ab $1 3");
    play("HSCAN h 0 MATCH b NOVALUES", "*2 $1 0 *1 $1 b");
    play("HSCAN h 0 COUNT 0", SYNTAX);
    play("HSCAN h x", "-ERR invalid cursor");
    play_end();
}

static const char *
ask_about(struct talk *talk, const char *before, uint32_t number,
          const char *after)
{
    char line[128];

    (void)snprintf(line, sizeof(line), "%s%u %s", before, number, after);
    return talk_ask(talk, line);
}

CASE(hash, volatile_policies_spare_one_whose_only_ttls_are_on_fields)
{
    static const enum store_policy policies[] = {
        POLICY_VOLATILE_LRU, POLICY_VOLATILE_LFU, POLICY_VOLATILE_TTL,
        POLICY_VOLATILE_RANDOM};
    enum { HASHES = 100, WRITES = 3000 };

    for (size_t p = 0; p < ARRAY_LEN(policies); p++) {
        struct talk *talk = talk_new(NULL);
        uint32_t n;

        store_limit(node_shared(talk->node)->store, 8 << 20, policies[p]);
        for (n = 0; n <= HASHES; n++) {
            (void)ask_about(talk, "HSET h", n, "f v");
            (void)ask_about(talk, "HEXPIRE h", n, "1000 FIELDS 1 f");
        }
        (void)ask_about(talk, "EXPIRE h", HASHES, "2000");
        for (n = 0; n < WRITES; n++) {
            cr_assert(*ask_about(talk, "SETRANGE page", n, "8000 x") == ':');
            (void)ask_about(talk, "EXPIRE page", n, "5000");
        }
        /* Keys without a TTL then take the place of all that have one. */
        for (n = 0; *ask_about(talk, "SETRANGE kept", n, "8000 x") == ':'; n++)
            cr_assert(n < WRITES);
        for (n = 0; n <= HASHES; n++)
            cr_assert(ask_about(talk, "EXISTS h", n, "")[1] ==
                          (n < HASHES ? '1' : '0'),
                      "policy %d: h%u", policies[p], n);
        talk_free(talk);
    }
}
