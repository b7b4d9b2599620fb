#include "play.h"

#include <stdio.h>

CASE(list, pushes_and_pops_at_both_ends)
{
    play_begin();
    play("LPUSHX k a", ":0");
    play("RPUSH k c d", ":2");
    play("LPUSH k b a", ":4");
    play("RPUSHX k e", ":5");
    play("LRANGE k 0 -1", "*5 $1 a $1 b $1 c $1 d $1 e");
    play("LPOP k", "$1 a");
    play("RPOP k 2", "*2 $1 e $1 d");
    play("LPOP k 0", "*0");
    play("LPOP k 9", "*2 $1 b $1 c");
    play("EXISTS k", ":0");
    play("LPOP k", "$-1");
    play("LPOP k 1", "*-1");
    play("LPOP k -1", "-ERR value is out of range, must be positive");
    play_end();
}

CASE(list, indexes_count_from_either_end)
{
    play_begin();
    play("LSET k 0 x", "-ERR no such key");
    play("RPUSH k a b c d", ":4");
    play("LINDEX k -4", "$1 a");
    play("LINDEX k -5", "$-1");
    play("LINDEX k -9223372036854775808", "$-1");
    play("LSET k -1 x", "+OK");
    play("LSET k 4 x", "-ERR index out of range");
    play("LTRIM k 1 -1", "+OK");
    play("LRANGE k -100 100", "*3 $1 b $1 c $1 x");
    play("LTRIM k 2 1", "+OK");
    play("EXISTS k", ":0");
    play_end();
}

CASE(list, searches_by_value)
{
    play_begin();
    play("RPUSH k a x x b x c x", ":7");
    play("LPOS k x RANK -2", ":4");
    play("LPOS k x COUNT 0 RANK 2", "*3 :2 :4 :6");
    play("LPOS k c MAXLEN 5", "$-1");
    play("LINSERT k AFTER b y", ":8");
    play("LINSERT k BEFORE nothing y", ":-1");
    play("LREM k -3 x", ":3");
    play("LRANGE k 0 -1", "*5 $1 a $1 x $1 b $1 y $1 c");
    play_end();
}

CASE(list, a_long_list_keeps_its_order)
{
    char line[64];
    int i;

    play_begin();
    for (i = 0; i < 3000; i++) {
        (void)snprintf(line, sizeof(line), "RPUSH k %d gap", i);
        (void)play_run(line, NULL);
    }
    play("LREM k 0 gap", ":3000");
    play("LPOS k 2500", ":2500");
    play("LTRIM k 1000 -1001", "+OK");
    play("RPOP k 2", "*2 $4 1999 $4 1998");
    play("LINDEX k 0", "$4 1000");
    play_end();
}

CASE(list, a_move_to_the_wrong_type_keeps_the_element)
{
    play_begin();
    play("RPUSH k a b", ":2");
    play("SET s x", "+OK");
    play("LMOVE k s LEFT LEFT", WRONG_TYPE);
    play("LMOVE nokey s LEFT LEFT", "$-1");
    play("RPOPLPUSH k other", "$1 b");
    play("LMPOP 3 nokey k other RIGHT COUNT 5", "*2 $1 k *1 $1 a");
    play_end();
}

CASE(list, rotating_one_element_keeps_the_expiry)
{
    play_begin();
    play("RPUSH k a", ":1");
    play("EXPIRE k 100", ":1");
    play("LMOVE k k LEFT RIGHT", "$1 a");
    play("TTL k", ":100");
    play_end();
}

CASE(list, timeouts_are_checked)
{
    play_begin();
    play("BLPOP k -0.001", "-ERR timeout is negative");
    play("BLPOP k x", "-ERR timeout is not a float or out of range");
    play("BLPOP k 9223372036854775", "-ERR timeout is out of range");
    play("BLPOP k inf", "-ERR timeout is out of range");
    play_end();
}
