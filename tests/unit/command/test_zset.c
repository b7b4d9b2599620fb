#include "play.h"

#include <stdio.h>

static enum write_class
class_of(const char *command, const char *word)
{
    struct bytes args[] = {bytes_str(command), BYTES_LIT("key"),
                           bytes_str(word), BYTES_LIT("1"), BYTES_LIT("a")};

    return write_class_of(cmd_find(args, 5), args, 5);
}

CASE(zset, only_plain_writes_are_mergeable)
{
    static const char *const mergeable[] = {"hset", "hmset", "hdel", "sadd",
                                            "srem", "zrem",  "zadd"};
    static const char *const conditions[] = {"NX", "xx", "GT", "LT", "INCR"};

    cmd_table_init();
    for (size_t i = 0; i < ARRAY_LEN(mergeable); i++)
        cr_expect(eq(int, class_of(mergeable[i], "inf"), WRITE_UPDATE));
    for (size_t i = 0; i < ARRAY_LEN(conditions); i++)
        cr_expect(eq(int, class_of("zadd", conditions[i]), WRITE_CONDITIONAL));
    cr_expect(eq(int, class_of("zadd", "CH"), WRITE_UPDATE));
    cr_expect(eq(int, class_of("zincrby", "1"), WRITE_CONDITIONAL));
}

CASE(zset, conditions_decide_what_zadd_changes)
{
    play_begin();
    play("ZADD z 1 a nan b", NO_FLOAT);
    play("ZADD z XX 1 a", ":0");
    play("EXISTS z", ":0");
    play("ZADD z 1 a 2 b", ":2");
    play("ZADD z GT CH 0 a 3 b 0.1 c", ":2");
    play("ZADD z NX INCR 1 a", "$-1");
    play("ZADD z LT INCR -1 a", "$1 0");
    play("ZINCRBY z inf b", "$3 inf");
    play("ZINCRBY z -inf b", "-ERR resulting score is not a number (NaN)");
    play("ZMSCORE z b c x", "*3 $3 inf $3 0.1 $-1");
    play("ZRANK z c WITHSCORE", "*2 :1 $3 0.1");
    play("ZREVRANK z a", ":2");
    play("ZRANK z x WITHSCORE", "*-1");
    play_end();
}

CASE(zset, ranges_select_by_rank_score_or_name)
{
    play_begin();
    play("ZADD z 1 a 2 b 2 c 3 d", ":4");
    play("ZRANGE z -9223372036854775808 0", "*1 $1 a");
    play("ZRANGE z 0 1 REV", "*2 $1 d $1 c");
    play("ZRANGE z (1 (3 BYSCORE", "*2 $1 b $1 c");
    play("ZREVRANGEBYSCORE z 2 -inf LIMIT 1 5", "*2 $1 b $1 a");
    play("ZRANGEBYSCORE z -inf inf LIMIT -1 5", "*0");
    play("ZCOUNT z 3 1", ":0");
    play("ZRANGESTORE z z 2 2 BYSCORE", ":2");
    play("ZRANGEBYLEX z (b +", "*1 $1 c");
    play("ZLEXCOUNT z + -", ":0");
    play_use_resp3();
    play("ZRANGE z 0 0 WITHSCORES", "*1 *2 $1 b ,2");
    play("ZREMRANGEBYLEX z - [c", ":2");
    play("EXISTS z", ":0");
    play_end();
}

CASE(zset, pops_nest_their_replies_as_redis_does)
{
    play_begin();
    play("ZADD z 1 a 2 b 3 c 4 d 5 e", ":5");
    play_use_resp3();
    play("ZPOPMIN z", "*2 $1 a ,1");
    play("ZPOPMAX z 1", "*1 *2 $1 e ,5");
    play("BZPOPMIN none z 0", "*3 $1 z $1 b ,2");
    play("ZMPOP 2 none z MAX COUNT 9", "*2 $1 z *2 *2 $1 d ,4 *2 $1 c ,3");
    play("ZMPOP 1 z MIN", "_");
    play("MULTI", "+OK");
    play("BZMPOP 0 1 z MIN", "+QUEUED");
    play("EXEC", "*1 _");
    play_end();
}

CASE(zset, combined_scores_are_never_nan)
{
    play_begin();
    play("ZADD a inf x 1 y", ":2");
    play("ZADD b -inf x 5 z", ":2");
    play("SADD s y", ":1");
    play("ZINTER 2 a b WITHSCORES", "*2 $1 x $1 0");
    play("ZUNION 2 a s WEIGHTS 0 3 WITHSCORES", "*4 $1 x $1 0 $1 y $1 3");
    play("ZUNIONSTORE a 2 a b AGGREGATE MIN", ":3");
    play("ZDIFF 2 a s WITHSCORES", "*4 $1 x $4 -inf $1 z $1 5");
    play("ZINTERCARD 2 a s", ":1");
    play("ZUNION 9223372036854775807 a", SYNTAX);
    play_end();
}

CASE(zset, ranges_of_names_work_when_scores_rise_with_the_names)
{
    char line[64];

    play_begin();
    for (int i = 100; i < 1000; i++) {
        (void)snprintf(line, sizeof(line), "ZADD z %d n%d", i / 3, i);
        play(line, ":1");
        if (i == 109) play("ZLEXCOUNT z [n102 (n108", ":6");
    }
    play("ZRANGEBYLEX z (n500 [n502", "*2 $4 n501 $4 n502");
    play("ZREVRANGEBYLEX z (n502 [n5", "*2 $4 n501 $4 n500");
    play("ZLEXCOUNT z [a [z", ":900");
    play("ZREMRANGEBYLEX z [n2 (n9", ":700");
    play("ZRANGE z [n199 [n900 BYLEX", "*2 $4 n199 $4 n900");
    play_end();
}
