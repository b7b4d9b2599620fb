#include "play.h"
#include "talk.h"

#define NOT_A_NUMBER "-ERR One or more scores can't be converted into double"

CASE(sort, elements_sort_as_numbers_or_text)
{
    play_begin();
    play("SADD s 10 9 1.5", ":3");
    play("SORT s", "*3 $3 1.5 $1 9 $2 10");
    play("SORT_RO s ALPHA DESC LIMIT 0 2", "*2 $1 9 $2 10");
    play("SORT s LIMIT 9223372036854775807 9223372036854775807", "*0");
    play("SORT_RO s STORE out", SYNTAX);
    play("SORT s DESC STORE s", ":3");
    play("SORT s BY nosort LIMIT 1 -1", "*2 $1 9 $3 1.5");
    play("ZADD z 1 x", ":1");
    play("SORT z STORE s", NOT_A_NUMBER);
    play("TYPE s", "+list");
    play("SORT none STORE s", ":0");
    play("EXISTS s", ":0");
    play_end();
}

CASE(sort, patterns_read_strings_and_hash_fields)
{
    play_begin();
    play("SADD s a b c", ":3");
    play("MSET w:a 3 w:b 2", "+OK");
    play("INCRBY w:c 5", ":5");
    play("HSET h:a name x", ":1");
    play("HSET h:c name ''", ":1");
    play("SORT s BY w:* GET # GET h:*->name LIMIT 0 2",
         "*4 $1 b $-1 $1 a $1 x");
    play("SORT s BY h:*->name ALPHA GET w:*", "*3 $1 2 $1 5 $1 3");
    play("SORT s BY h:*->name", NOT_A_NUMBER);
    play("SORT s BY h:* GET w:*->name GET fixed LIMIT 0 1", "*2 $-1 $-1");
    play("SORT s BY w:* GET w:* STORE w:a", ":3");
    play("SORT w:a BY nosort", "*3 $1 2 $1 3 $1 5");
    play_end();
}

/* Lua compares each window with the same part of the whole result. The names
 * have different lengths, so batches of keys end in different places. */
CASE(sort, a_limit_gives_a_part_of_the_whole_order)
{
    struct talk *talk = talk_new(NULL);

    ANSWERS(talk,
            "EVAL \"for n = 1, 150 do local e = n * 37 % 101 .. ('x'):rep(n * "
            "n % 500) "
            "redis.call('RPUSH', 'l', e) "
            "if n % 7 > 0 then redis.call('SET', 'w:' .. e, n % 13) end "
            "redis.call('HSET', 'h:' .. e, 'f', e) end "
            "local same = 0 "
            "for _, a in ipairs{'ASC', 'ALPHA'} do for _, d in ipairs{'ASC', "
            "'DESC'} do "
            "local all = redis.call('SORT', 'l', 'BY', 'w:*', a, d) "
            "for first = 0, 40, 5 do "
            "local part = redis.call('SORT', 'l', 'BY', 'w:*', a, d, 'LIMIT', "
            "first, "
            "20, 'GET', 'h:*->f', 'GET', '#') "
            "for i = 1, 20 do if part[2 * i] == all[first + i] and "
            "part[2 * i - 1] == all[first + i] then same = same + 1 end end "
            "end end end return same\" 0",
            ":720\r\n");
    talk_free(talk);
}

CASE(sort, patterns_work_in_a_transaction)
{
    play_begin();
    play("MULTI", "+OK");
    play("SADD s a b", "+QUEUED");
    play("MSET w:a 2 w:b 1", "+QUEUED");
    play("SORT s BY w:*", "+QUEUED");
    play("EXEC", "*3 :2 +OK *2 $1 b $1 a");
    play_end();
}

CASE(sort, a_script_gets_a_set_in_alphabetical_order)
{
    struct talk *talk = talk_new(NULL);

    ANSWERS(
        talk,
        "EVAL \"for n = 300, 1, -1 do redis.call('SADD', KEYS[1], 'm' .. n) "
        "end return redis.call('SORT_RO', KEYS[1], 'BY', 'nosort', "
        "'LIMIT', 0, 3)\" 1 s",
        "*3\r\n$2\r\nm1\r\n$3\r\nm10\r\n$4\r\nm100\r\n");
    talk_free(talk);
}
