/*
 * memory_sweep_rows.h - a case for each write command. `@` stands for the key,
 * and `;` separates the commands that each key gets.
 */
#ifndef SIM_MEMORY_SWEEP_ROWS_H
#define SIM_MEMORY_SWEEP_ROWS_H

/* The command that creates a value, and then `count` elements of `width`
 * digits. With `has_names`, a number precedes each. */
struct shape {
    const char *create;
    int count, width;
    bool has_names;
};

/* clang-format off */
static const struct shape
    NOTHING = {"DEL @", 0, 0, false},
    SHORT_STRING = {"SET @", 1, 3500, false},
    STRING = {"SET @", 1, 8000, false},
    HASH = {"HSET @ n 1", 10, 340, true},
    SET = {"SADD @ a", 10, 340, false},
    ZSET = {"ZADD @ 0 a", 10, 340, true},
    QUEUE = {"RPUSH @ a", 10, 340, false},
    STREAM = {"XADD @ 1-1 f v;XGROUP CREATE @ g 0", 0, 0, false},
    JSON = {"JSON.SET @ $ '{\"n\":2,\"b\":true,\"s\":\"\",\"a\":[1]}'",
            0, 0, false};

/* An element that makes any of these collections too large to be inline. */
#define TENFOLD(text) text text text text text text text text text text
#define LONG TENFOLD(TENFOLD("xxxxxxxx"))

enum effect {
    KEEPS,   /* the value stays compressible, so nothing may be refused */
    EXPANDS, /* a full node may answer OOM */
    INVALID, /* it needs a binary payload or a peer, and replaces whole values */
};

static const struct group {
    const struct shape *shape;
    enum effect effect;
    const char *lines[32];
} GROUPS[] = {
    {&STRING, EXPANDS, {
        "APPEND @ x", "SETRANGE @ 9 x", "SETBIT @ 0 1",
        "BITFIELD @ SET u8 0 7"}},
    {&HASH, EXPANDS, {
        "HEXPIRE @ 999 FIELDS 1 n", "HPEXPIRE @ 999000 FIELDS 1 n",
        "HEXPIREAT @ 9000000000 FIELDS 1 n",
        "HPEXPIREAT @ 9000000000000 FIELDS 1 n", "HGETEX @ EX 999 FIELDS 1 n",
        "HSETEX @ EX 999 FIELDS 1 n 2"}},
    {&HASH, EXPANDS, {"HSET @ new " LONG}},
    {&SET, EXPANDS, {"SADD @ " LONG, "SADD @t " LONG ";SMOVE @t @ " LONG}},
    {&ZSET, EXPANDS, {"ZADD @ 1 " LONG}},
    {&QUEUE, EXPANDS, {"RPUSH @ " LONG}},
    {&SHORT_STRING, KEEPS, {"APPEND @ x", "SETRANGE @ 9 x", "SETBIT @ 0 1"}},
    {&STRING, KEEPS, {
        "SET @ x", "SETNX @ x", "SETEX @ 999 x", "PSETEX @ 999000 x",
        "GETSET @ x", "GETDEL @", "GETEX @ EX 999", "MSET @ x", "MSETNX @ x",
        "MSETEX 1 @ x EX 999", "DELEX @ IFEQ x", "DELIFEQ @ x", "DEL @",
        "UNLINK @", "BITOP NOT @ @", "EXPIRE @ 999", "RENAME @ @t", "COPY @ @t",
        "MOVE @ 1"}},
    {&HASH, KEEPS, {
        "HSET @ n 2", "HMSET @ n 2", "HSETNX @ m 2", "HINCRBY @ n 1",
        "HINCRBYFLOAT @ n 1", "HDEL @ n", "HDEL @ n;HDEL @ 0",
        "HGETDEL @ FIELDS 1 n", "HPERSIST @ FIELDS 1 n", "EXPIRE @ 999",
        "PEXPIRE @ 999000;PERSIST @", "EXPIREAT @ 9000000000",
        "PEXPIREAT @ 9000000000000", "RENAMENX @ @t"}},
    {&SET, KEEPS, {
        "SADD @ b", "SREM @ a", "SPOP @", "SMOVE @ @t a", "SUNIONSTORE @ @",
        "SINTERSTORE @ @", "SDIFFSTORE @ @"}},
    {&ZSET, KEEPS, {
        "ZADD @ 1 b", "ZINCRBY @ 1 a", "ZREM @ a", "ZPOPMIN @", "ZPOPMAX @",
        "BZPOPMIN @ 1", "BZPOPMAX @ 1", "ZMPOP 1 @ MIN", "BZMPOP 1 1 @ MIN",
        "ZREMRANGEBYRANK @ 0 0", "ZREMRANGEBYSCORE @ 0 0",
        "ZREMRANGEBYLEX @ - (1", "ZUNIONSTORE @ 1 @", "ZINTERSTORE @ 1 @",
        "ZDIFFSTORE @ 1 @", "ZRANGESTORE @ @ 0 -1", "GEOADD @ 1 1 b",
        "GEORADIUS @ -180 -85 99 km STORE @t",
        "GEORADIUSBYMEMBER @ a 9 km STORE @t",
        "GEOSEARCHSTORE @t @ FROMMEMBER a BYRADIUS 9 km"}},
    {&QUEUE, KEEPS, {
        "LPUSH @ b", "RPUSH @ b", "LPUSHX @ b", "RPUSHX @ b", "LSET @ 0 b",
        "LINSERT @ AFTER a b", "LREM @ 0 a", "LTRIM @ 1 -1", "LPOP @", "RPOP @",
        "BLPOP @ 1", "BRPOP @ 1", "LMPOP 1 @ LEFT", "BLMPOP 1 1 @ LEFT",
        "LMOVE @ @t LEFT LEFT", "BLMOVE @ @t LEFT LEFT 1", "RPOPLPUSH @ @",
        "BRPOPLPUSH @ @ 1", "SORT @ ALPHA STORE @"}},
    {&STREAM, KEEPS, {
        "XADD @ 2-1 f v", "XDEL @ 1-1", "XDELEX @ IDS 1 1-1",
        "XTRIM @ MAXLEN 0", "XSETID @ 9-1", "XREADGROUP GROUP g c STREAMS @ >",
        "XACK @ g 1-1", "XACKDEL @ g IDS 1 1-1", "XCLAIM @ g c 0 1-1",
        "XAUTOCLAIM @ g c 0 0", "XNACK @ g FAIL IDS 1 1-1",
        "XCFGSET @ IDMP-MAXSIZE 9", "XIDMPRECORD @ p i 1-1",
        "XGROUP CREATE @ h 0", "XGROUP SETID @ g 1-1", "XGROUP DESTROY @ g",
        "XGROUP CREATECONSUMER @ g c;XGROUP DELCONSUMER @ g c"}},
    {&JSON, KEEPS, {
        "JSON.SET @ $.n 3", "JSON.MSET @ $.n 3", "JSON.MERGE @ $.n 3",
        "JSON.NUMINCRBY @ $.n 2", "JSON.NUMMULTBY @ $.n 2",
        "JSON.NUMPOWBY @ $.n 2", "JSON.TOGGLE @ $.b",
        "JSON.STRAPPEND @ $.s '\"x\"'", "JSON.ARRAPPEND @ $.a 2",
        "JSON.ARRINSERT @ $.a 0 2", "JSON.ARRPOP @ $.a",
        "JSON.ARRTRIM @ $.a 1 1", "JSON.CLEAR @", "JSON.DEL @ $.n",
        "JSON.FORGET @ $.n"}},
    {&NOTHING, KEEPS, {
        "INCR @", "DECR @", "INCRBY @ 2", "DECRBY @ 2", "INCRBYFLOAT @ 2",
        "INCREX @", "PFADD @ x", "PFMERGE @ @t", "BF.ADD @ x", "BF.MADD @ x",
        "BF.INSERT @ ITEMS x", "BF.RESERVE @ 0.1 9"}},
    {&STRING, INVALID, {
        "RESTORE @ 0 x REPLACE", "BF.LOADCHUNK @ 1 x", "KULA.RESTORE @ x",
        "KULA.RESOLVE @ x x", "MIGRATE"}},
};
/* clang-format on */

#endif
