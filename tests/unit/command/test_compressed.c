/*
 * Commands on values that are stored compressed.
 */
#include "base/memory.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/training.h"
#include "talk.h"

static const char *const LINES[] = {
    "SET {k}a 10",
    "SET {k}b some-text",
    "SETRANGE {k}a 300 x",
    "SETRANGE {k}b 5000 y",
    "APPEND {k}a more",
    "APPEND {k}b more",
    "SETBIT {k}b 0 0",
    "INCR {k}a",
    "BITFIELD {k}b INCRBY u8 0 0",
    "GET {k}a",
    "MGET {k}a {k}b {k}a",
    "GETDEL {k}b",
    "GETEX {k}a EX 100",
    "SET {k}a new GET KEEPTTL",
    "TTL {k}a",
    "STRLEN {k}b",
    "BITOP XOR {k}a {k}a {k}b",
    "BITCOUNT {k}a",
    "RENAME {k}a {k}b",
    "COPY {k}b {k}a REPLACE",
    "OBJECT ENCODING {k}b",
    "MEMORY USAGE {k}a",
    "HSET h f 1 g 2",
    "HINCRBY h f 1",
    "HGETALL h",
    "EXPIRE h 100",
    "MEMORY USAGE h",
    "SADD {k}s 1 2 3",
    "SMOVE {k}s {k}t 2",
    "SUNIONSTORE {k}s {k}s {k}t",
    "SINTER {k}s {k}t",
    "OBJECT ENCODING {k}s",
    "RPUSH l a b",
    "LMOVE l l LEFT RIGHT",
    "LPOP l 3",
    "SORT l ALPHA GET {k}*",
    "MULTI",
    "EXEC",
};

CASE(compressed, replies_do_not_depend_on_the_encoding)
{
    struct talk *plain = talk_new(NULL), *compressed = talk_new(NULL);
    struct store *store = node_shared(compressed->node)->store;
    struct rng rng = {1};

    compression_force(store);
    training_start(store, NULL, NULL);
    for (uint32_t i = 0; i < 4000; i++) {
        const char *line = LINES[rng_below(&rng, ARRAY_LEN(LINES))];

        if (i == 2000) training_force(store);
        training_tick(store);
        (void)talk_ask(plain, line);
        (void)talk_ask(compressed, line);
        cr_assert(memcmp(plain->answer, compressed->answer, 32768) == 0,
                  "%s: %s, not %s", line, compressed->answer, plain->answer);
    }
    cr_expect(training_counts(store).added > 10);
    talk_free(plain);
    talk_free(compressed);
}

/* A collection that keeps changing is not inline, and so not compressible. */
CASE(compressed, hashes_that_are_built_quickly_fit)
{
    struct talk *talk = talk_new(NULL);
    struct store *store = node_shared(talk->node)->store;
    char line[2000];

    store_compress_cold(store, true);
    store_limit(store, 8 * 1024 * 1024, POLICY_NOEVICTION);
    for (uint32_t i = 0; i < 18000; i++) {
        (void)snprintf(line, sizeof(line), "HSET h%u f%u %01000u", i / 3, i % 3,
                       i);
        if (strcmp(talk_ask(talk, line), ":1\r\n") != 0)
            cr_fatal("%u: %s", i, talk->answer);
    }
    cr_expect(!store_is_over_maxmemory(store) && store_ok(store));
    talk_free(talk);
}

static size_t most_live_bytes;

static bool
note_live_bytes(size_t size)
{
    most_live_bytes = max_u64(most_live_bytes, mem_live_bytes() + size);
    return false;
}

CASE(compressed, a_script_holds_one_decoded_value_at_a_time)
{
    struct talk *talk = talk_new(NULL);
    size_t before;

    compression_force(node_shared(talk->node)->store);
    ANSWERS(
        talk,
        "EVAL \"for i = 1, 100 do redis.call('SET', i, ('x'):rep(1e5)) end\" 0",
        "$-1\r\n");
    before = mem_live_bytes();
    mem_set_fault(note_live_bytes);
    ANSWERS(talk, "EVAL \"for i = 1, 100 do redis.call('GETBIT', i, 0) end\" 0",
            "$-1\r\n");
    mem_set_fault(NULL);
    cr_expect(most_live_bytes > 0 && most_live_bytes < before + 2000000);
    talk_free(talk);
}

/* Return the most memory that a command takes on 100 values of 100 KB. */
static size_t
peak_bytes(const char *line, const char *answer)
{
    struct talk *talk = talk_new(NULL);
    char fill[64];
    size_t before;

    compression_force(node_shared(talk->node)->store);
    for (uint32_t i = 0; i < 100; i++) {
        (void)snprintf(fill, sizeof(fill), "SETRANGE {k}%u 99999 x", i);
        (void)talk_ask(talk, fill);
        (void)snprintf(fill, sizeof(fill), "BITOP OR {k}%u {k}%u", i, i);
        (void)talk_ask(talk, fill);
    }
    most_live_bytes = before = mem_live_bytes();
    mem_set_fault(note_live_bytes);
    (void)talk_ask(talk, line);
    mem_set_fault(NULL);
    cr_expect(strncmp(talk->answer, answer, strlen(answer)) == 0, "%s",
              talk->answer);
    talk_free(talk);
    return most_live_bytes - before;
}

CASE(compressed, bitop_holds_one_decoded_value_at_a_time)
{
    char line[1000] = "BITOP OR {k}out";

    for (uint32_t i = 0; i < 30; i++)
        (void)snprintf(line + strlen(line), 16, " {k}%u", i);
    cr_expect(peak_bytes(line, ":100000\r\n") < 1000000);
}

CASE(compressed, measuring_decodes_nothing)
{
    cr_expect(peak_bytes("MEMORY USAGE {k}1", ":1") < 100000);
    cr_expect(peak_bytes("STRLEN {k}1", ":100000\r\n") < 100000);
}
