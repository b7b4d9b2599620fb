/* The expected replies follow the command references; see tests/README. */
#include "play.h"

#define NESTED "'{\"a\":[1],\"b\":{\"a\":[2,3]},\"c\":{\"a\":\"s\"}}'"
#define NO_KEY                                                                 \
    "-ERR could not perform this operation on a key that doesn't exist"

CASE(json, set_and_get)
{
    play_begin();
    play("JSON.SET k $.a 1", "-ERR new objects must be created at the root");
    play("JSON.SET k $ {} XX", "$-1");
    play("JSON.SET k . {} NX", "+OK");
    play("JSON.SET k $.z 1 XX", "$-1");
    play("JSON.SET k $.z 1 NX", "+OK");
    play("JSON.SET k $.z 2 NX", "$-1");
    play("JSON.SET k a [2]", "+OK");
    play("JSON.SET k $.x.y 1", "$-1");
    play("JSON.SET k $.a[1] 1", "-ERR array index out of range");
    play("JSON.SET k $..x 1", "-ERR wrong static path");
    play("JSON.GET k", "$15 {\"z\":1,\"a\":[2]}");
    play("JSON.GET k z a", "$15 {\"z\":1,\"a\":[2]}");
    play("JSON.GET k z $.x", "$18 {\"z\":[1],\"$.x\":[]}");
    play("JSON.GET k z a z a z", "$15 {\"z\":1,\"a\":[2]}");
    play("JSON.GET k FORMAT STRING $.z", "$3 [1]");
    play("JSON.GET k FORMAT EXPAND $.z",
         "-ERR only FORMAT STRING is supported");
    play("JSON.GET k format", "-ERR Path '$.format' does not exist");
    play("JSON.GET k '$ .a [?(@ > $ .z)]'", "$3 [2]");
    play("JSON.GET k .x", "-ERR Path '$.x' does not exist");
    play("JSON.GET k INDENT - NEWLINE / $.a", "$13 [/-[/--2/-]/]");
    play("SET s v", "+OK");
    play("JSON.SET s $ 1", WRONG_TYPE);
    play("JSON.MGET k s none $.z", "*3 $3 [1] $-1 $-1");
    play("TYPE k", "+ReJSON-RL");
    play("EXPIRE k 100", ":1");
    play("JSON.SET k $ 7", "+OK");
    play("TTL k", ":100");
    play("JSON.DEL k", ":1");
    play("EXISTS k", ":0");
    play_end();
}

CASE(json, each_match_has_a_result)
{
    play_begin();
    play("JSON.ARRAPPEND k $ 1", NO_KEY);
    play("JSON.ARRLEN k", "$-1");
    play("JSON.SET k $ " NESTED, "+OK");
    play("JSON.TYPE k $..a", "*3 $5 array $5 array $6 string");
    play("JSON.ARRAPPEND k $..a 4 4.0", "*3 :3 :4 $-1");
    play("JSON.ARRINDEX k $..a 4.0", "*3 :2 :3 $-1");
    play("JSON.ARRINSERT k ..a -1 true", ":5");
    play("JSON.TOGGLE k $.a[2,2,0]", "*3 :0 :0 $-1");
    play("JSON.ARRPOP k $..a 0", "*3 $1 1 $1 2 $-1");
    play("JSON.NUMINCRBY k $.a[*] 1", "$12 [5,null,5.0]");
    play("JSON.NUMPOWBY k .a[0] 3", "$3 125");
    play("JSON.RESP k .a", "*4 +[ :125 +false $1 5");
    play("JSON.ARRTRIM k $..a 1 1", "*3 :1 :1 $-1");
    play("JSON.STRAPPEND k $..a '\"t\"'", "*3 $-1 $-1 :2");
    play("JSON.STRLEN k .a", "-ERR Path '$.a' does not exist or not a string");
    play("JSON.OBJKEYS k", "*3 $1 a $1 b $1 c");
    play("JSON.MERGE k $ '{\"a\":null,\"c\":{\"n\":{\"x\":null}}}'", "+OK");
    play("JSON.CLEAR k $..a", ":1");
    play("JSON.GET k", "$36 {\"b\":{\"a\":[]},\"c\":{\"a\":\"st\",\"n\":{}}}");
    play("JSON.DEL k $..*", ":2");
    play("EXISTS k", ":0");
    play_end();
}

CASE(json, a_failed_command_changes_nothing)
{
    play_begin();
    play("JSON.SET k $ [[],[18446744073709551615],[1]]", "+OK");
    play("JSON.NUMINCRBY k $[*][0] 1", "-ERR numeric overflow");
    play("JSON.ARRINSERT k $[*] 1 0", "-ERR index out of bounds");
    play("SET s v", "+OK");
    play("JSON.MSET k $[0] 1 new $ 1 s $ 1", WRONG_TYPE);
    play("JSON.MSET k $ 1 new $.a 1",
         "-ERR new objects must be created at the root");
    play("JSON.GET k", "$31 [[],[18446744073709551615],[1]]");
    play("EXISTS new", ":0");
    play("JSON.MSET new $ {} new $.a 1", "+OK");
    play("JSON.GET new", "$7 {\"a\":1}");
    play_end();
}

CASE(json, an_old_prepare_keeps_its_effects)
{
    play_begin();
    play_with_old_rules(true);
    play("JSON.SET k $ [1]", "+OK");
    play("JSON.DEL k '$ [0]'", "-ERR invalid path: unexpected blank");
    play("JSON.DEL k $[0]", ":1");
    play_with_old_rules(false);
    play("JSON.DEL k $[0]", ":0");
    play("JSON.ARRAPPEND k . 1", ":1");
    play("JSON.DEL k '$ [0]'", ":1");
    play("EXISTS k", ":0");
    play_end();
}
