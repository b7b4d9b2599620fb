#include "play.h"

#include "storage/types/hll.h"

#include <stdio.h>

#define NO_SKETCH "-WRONGTYPE Key is not a valid HyperLogLog string value."
#define CORRUPT "-INVALIDOBJ Corrupted HLL object detected"
#define STALE_HEADER                                                           \
    "HYLL\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x80"

static void
add_numbers(const char *key, int from, int to)
{
    char line[64];

    for (; from < to; from++) {
        (void)snprintf(line, sizeof(line), "PFADD %s %d", key, from);
        cr_assert(play_run(line, NULL)[0] == ':');
    }
}

CASE(hyperloglog, adding_reports_a_change)
{
    play_begin();
    play("PFCOUNT k", ":0");
    play("PFADD k", ":1");
    play("PFADD k", ":0");
    play("PFADD k a b c", ":1");
    play("PFADD k c a", ":0");
    play("PFADD k \"\"", ":1");
    play("PFCOUNT k", ":4");
    play("TYPE k", "+string");
    play_end();
}

/* The bytes and the counts are those of redis-server. */
CASE(hyperloglog, a_sparse_sketch_has_redis_bytes)
{
    static const char expected[] =
        "$27\r\nHYLL\1\0\0\0\0\0\0\0\0\0\0\x80"
        "\x60\xf3\x80\x50\xb1\x84\x4b\xfb\x80\x42\x5a\r\n";
    const char *reply;
    size_t size;

    play_begin();
    play("PFADD k a b c", ":1");
    reply = play_run("GET k", &size);
    cr_assert(eq(sz, size, sizeof(expected) - 1));
    cr_expect(memcmp(reply, expected, size) == 0);
    play_end();
}

CASE(hyperloglog, estimates_match_redis_in_both_encodings)
{
    play_begin();
    add_numbers("small", 0, 1000);
    play("STRLEN small", ":1923");
    play("PFCOUNT small", ":1001");
    add_numbers("large", 500, 20000);
    play("STRLEN large", ":12304");
    play("PFCOUNT large", ":19371");
    play("PFCOUNT small large nokey", ":19891");
    play("PFMERGE small large", "+OK");
    play("PFCOUNT small", ":19891");
    play("STRLEN small", ":12304");
    play_end();
}

CASE(hyperloglog, a_remembered_count_follows_the_contents)
{
    play_begin();
    add_numbers("k", 500, 20000);
    add_numbers("small", 0, 1000);
    play("PFCOUNT k", ":19371");
    cr_assert(play_env()->known_counts != NULL);
    play("PFCOUNT k", ":19371");
    add_numbers("k", 0, 500);
    play("PFCOUNT k", ":19891");
    play("RENAME small k", "+OK");
    play("PFCOUNT k", ":1001");
    play_end();
}

CASE(hyperloglog, dense_sketches_merge_register_by_register)
{
    uint8_t merged[HLL_REGISTERS], expected[HLL_REGISTERS];
    struct buf raised = {0}, packed = {0};
    struct rng rng = {1};

    buf_must_add(&raised, hll_empty().data, hll_empty().size);
    buf_must_add(&packed, hll_empty().data, hll_empty().size);
    for (uint32_t i = 0; i < HLL_REGISTERS; i++)
        expected[i] = (uint8_t)rng_below(&rng, 64);
    cr_assert(hll_make_dense(&raised) == HLL_CHANGED);
    cr_assert(hll_set_dense(&packed, expected) == HLL_CHANGED);
    for (uint32_t i = 0; i < HLL_REGISTERS; i++) {
        (void)hll_raise(&raised, (struct hll_register){i, expected[i]}, 0);
        merged[i] = (uint8_t)rng_below(&rng, 64);
        expected[i] = (uint8_t)max_u64(expected[i], merged[i]);
    }
    cr_assert(bytes_equal(buf_bytes(&raised), buf_bytes(&packed)));
    cr_assert(hll_merge(merged, buf_bytes(&raised)));
    cr_assert(memcmp(merged, expected, HLL_REGISTERS) == 0);
    buf_deinit(&raised);
    buf_deinit(&packed);
}

CASE(hyperloglog, counting_does_not_write)
{
    play_begin();
    play("PFADD k a b c", ":1");
    play("WATCH k", "+OK");
    play("PFCOUNT k", ":3");
    play("MULTI", "+OK");
    play("EXEC", "*0");
    play_end();
}

CASE(hyperloglog, a_count_cached_by_redis_is_used_until_a_change)
{
    play_begin();
    add_numbers("k", 500, 20000);
    play("SETRANGE k 8 \"\\x07\\x00\\x00\\x00\\x00\\x00\\x00\\x00\"", ":12304");
    play("PFADD k 500", ":0");
    play("PFCOUNT k", ":7");
    add_numbers("k", 0, 500);
    play("PFCOUNT k", ":19891");
    play_end();
}

CASE(hyperloglog, writes_keep_the_expiry)
{
    play_begin();
    play("PFADD k a", ":1");
    play("EXPIRE k 100", ":1");
    add_numbers("k", 0, 3000);
    play("PFMERGE k other", "+OK");
    play("TTL k", ":100");
    play_end();
}

CASE(hyperloglog, other_strings_are_refused_and_kept)
{
    play_begin();
    play("INCR n", ":1");
    play("PFADD n a", NO_SKETCH);
    play("SET e \"\"", "+OK");
    play("PFCOUNT e", NO_SKETCH);
    play("PFMERGE k e", NO_SKETCH);
    play("SET short \"" STALE_HEADER "\\x00\"", "+OK");
    play("PFADD short a", CORRUPT);
    play("PFCOUNT short", CORRUPT);
    play("SET long \"" STALE_HEADER "\\x7f\\xff\\x83\"", "+OK");
    play("PFMERGE k long", CORRUPT);
    play("STRLEN short", ":17");
    play("EXISTS k", ":0");
    play_end();
}

CASE(hyperloglog, a_value_beyond_the_sparse_range_makes_it_dense)
{
    uint8_t registers[HLL_REGISTERS] = {0};
    struct buf sketch = {0};

    buf_must_add(&sketch, hll_empty().data, hll_empty().size);
    cr_expect(hll_raise(&sketch, (struct hll_register){0, 32}, 3000) ==
              HLL_CHANGED);
    cr_expect(not(hll_is_dense(buf_bytes(&sketch))));
    cr_expect(hll_raise(&sketch, (struct hll_register){16383, 33}, 3000) ==
              HLL_CHANGED);
    cr_expect(hll_is_dense(buf_bytes(&sketch)));
    cr_assert(hll_merge(registers, buf_bytes(&sketch)));
    cr_expect(registers[0] == 32 && registers[16383] == 33);
    buf_deinit(&sketch);
}
