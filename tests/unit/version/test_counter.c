#include "base/rng.h"
#include "storage/version/counter.h"
#include "support/case.h"

struct counter {
    uint8_t data[2 * COUNTER_BYTES_MAX];
    size_t size;
};

/* Life `life` of node `node`; stamps are made by hand: time, then node. */
static struct stamp
stamp(uint64_t time, uint32_t node)
{
    return (struct stamp){time << STAMP_NODE_BITS | node};
}

static struct bytes
bytes(const struct counter *counter)
{
    return bytes_of(counter->data, counter->size);
}

static struct counter
begin(int64_t base, uint64_t time)
{
    struct counter counter = {.size = COUNTER_BASE_BYTES};

    counter_begin(counter.data, base, stamp(time, 0));
    return counter;
}

static void
add(struct counter *counter, int64_t delta, uint64_t time, uint32_t node,
    uint64_t life)
{
    size_t size = counter_add(bytes(counter), delta, stamp(time, node),
                              stamp(life, node), false, counter->data);

    cr_assert(ne(sz, size, 0));
    counter->size = size;
    cr_assert(counter_ok(bytes(counter)));
}

static struct counter
merge(const struct counter *a, const struct counter *b)
{
    struct counter out;

    out.size = counter_merge(bytes(a), bytes(b), out.data);
    cr_assert(ne(sz, out.size, 0));
    cr_assert(counter_ok(bytes(&out)));
    return out;
}

static bool
equal(const struct counter *a, const struct counter *b)
{
    return bytes_equal(bytes(a), bytes(b));
}

static size_t
share_count(const struct counter *counter)
{
    return (counter->size - COUNTER_BASE_BYTES) / COUNTER_SHARE_BYTES;
}

CASE(counter, a_new_one_is_its_base)
{
    struct counter counter = begin(-42, 1);

    cr_expect(counter_ok(bytes(&counter)));
    cr_expect(eq(i64, counter_sum(bytes(&counter)), -42));
}

CASE(counter, a_life_adds_to_one_share)
{
    struct counter counter = begin(10, 1);

    add(&counter, 5, 2, 1, 2);
    add(&counter, -7, 3, 1, 2);
    cr_expect(eq(i64, counter_sum(bytes(&counter)), 8));
    cr_expect(eq(sz, share_count(&counter), 1));
}

CASE(counter, another_node_and_another_life_have_shares_of_their_own)
{
    struct counter counter = begin(0, 1);

    add(&counter, 1, 2, 1, 2);
    add(&counter, 10, 3, 2, 2);
    add(&counter, 100, 9, 1, 8);
    add(&counter, 1000, 10, 1, 8);
    cr_expect(eq(i64, counter_sum(bytes(&counter)), 1111));
    cr_expect(eq(sz, share_count(&counter), 3));
}

CASE(counter, the_format_is_fixed)
{
    static const uint8_t golden[] = {
        0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, /* base -2 */
        0x00, 0x10, 0,    0,    0,    0,    0,    0,    /* its stamp */
        0x03, 0x20, 0,    0,    0,    0,    0,    0,    /* birth */
        0x03, 0x30, 0,    0,    0,    0,    0,    0,    /* stamp */
        0x04, 0x01, 0,    0,    0,    0,    0,    0,    /* amount 260 */
    };
    struct counter counter = begin(-2, 1);

    add(&counter, 4, 2, 3, 2);
    add(&counter, 256, 3, 3, 2);
    cr_expect(bytes_equal(bytes(&counter), bytes_of(golden, sizeof(golden))));
}

CASE(counter, sums_wrap)
{
    struct counter counter = begin(INT64_MAX, 1);

    add(&counter, 1, 2, 1, 2);
    cr_expect(eq(i64, counter_sum(bytes(&counter)), INT64_MIN));
}

CASE(counter, there_is_an_end_to_shares_but_old_ones_still_grow)
{
    struct counter counter = begin(0, 1);
    uint64_t i;

    for (i = 0; i < COUNTER_SHARES_MAX; i++)
        add(&counter, 1, 10 + i, 1, 10 + i);
    cr_expect(eq(sz,
                 counter_add(bytes(&counter), 1, stamp(500, 1), stamp(400, 1),
                             false, counter.data),
                 0));
    add(&counter, 1, 501, 1, 10 + COUNTER_SHARES_MAX - 1);
    cr_expect(eq(i64, counter_sum(bytes(&counter)), COUNTER_SHARES_MAX + 1));
}

CASE(counter, both_sides_of_a_partition_add_up)
{
    struct counter a = begin(5, 1), b, merged;

    add(&a, 10, 2, 1, 2);
    b = a;
    add(&a, 3, 3, 1, 2);
    add(&b, 4, 4, 2, 4);
    merged = merge(&a, &b);
    cr_expect(eq(i64, counter_sum(bytes(&merged)), 22));
}

CASE(counter, a_newer_base_ends_the_shares_born_before_it)
{
    struct counter old = begin(5, 1), fresh = begin(100, 7), merged;

    add(&old, 10, 2, 1, 2);
    add(&old, 10, 9, 1, 2); /* grew on, but counts from before the SET */
    add(&old, 1, 8, 2, 8);  /* born after it */
    merged = merge(&old, &fresh);
    cr_expect(eq(i64, counter_sum(bytes(&merged)), 101));
}

CASE(counter, broken_encodings_are_refused)
{
    struct counter counter = begin(0, 5), bad;

    add(&counter, 1, 6, 1, 6);
    add(&counter, 1, 7, 2, 7);
    cr_expect(not(counter_ok(bytes_of(counter.data, 15))));
    cr_expect(not(counter_ok(bytes_of(counter.data, counter.size - 1))));
    cr_expect(not(counter_ok(bytes_of(counter.data, 0))));

    bad = counter; /* twice the same birth */
    memcpy(bad.data + 40, bad.data + 16, 8);
    cr_expect(not(counter_ok(bytes(&bad))));
    bad = counter; /* a share from before the base */
    memset(bad.data + 16, 0, 8);
    cr_expect(not(counter_ok(bytes(&bad))));
    bad = counter; /* changed before it was born */
    memset(bad.data + 24, 0, 8);
    cr_expect(not(counter_ok(bytes(&bad))));
}

/* Any history of one key on three nodes that copy from each other. */
static void
scramble(struct rng *rng, struct counter copies[3])
{
    uint64_t time = 1;
    int i;

    copies[0] = begin(0, time);
    copies[1] = copies[2] = copies[0];
    for (i = 0; i < 40; i++) {
        uint32_t at = (uint32_t)rng_below(rng, 3);
        uint32_t from = (uint32_t)rng_below(rng, 3);

        time++;
        switch (rng_below(rng, 8)) {
        case 0: copies[at] = begin((int64_t)rng_below(rng, 100), time); break;
        case 1: copies[at] = merge(&copies[at], &copies[from]); break;
        default:
            add(&copies[at], (int64_t)rng_below(rng, 9) - 4, time, at,
                time / 10 * 10);
            break;
        }
    }
}

CASE(counter, merges_commute_associate_and_repeat)
{
    struct rng rng = {.state = 3};
    struct counter copy[3], ab, ba, bc, left, right;
    int i;

    for (i = 0; i < 500; i++) {
        scramble(&rng, copy);
        ab = merge(&copy[0], &copy[1]);
        ba = merge(&copy[1], &copy[0]);
        bc = merge(&copy[1], &copy[2]);
        left = merge(&ab, &copy[2]);
        right = merge(&copy[0], &bc);
        cr_assert(equal(&ab, &ba));
        cr_assert(equal(&left, &right));
        right = merge(&left, &copy[1]);
        cr_assert(equal(&left, &right));
        right = merge(&left, &left);
        cr_assert(equal(&left, &right));
    }
}

/* A primary ignores a cell whose oldest write is below its horizon. */
CASE(counter, a_base_that_no_node_wrote_is_not_the_oldest_provisional_write)
{
    struct counter counter = begin(0, 11), cell;
    struct stamp oldest;

    add(&counter, 5, 101, 2, 100);
    cell.size = counter_provisional(bytes(&counter), STAMP_NEVER, STAMP_NEVER,
                                    cell.data, &oldest);
    cr_assert(equal(&cell, &counter));
    cr_assert(eq(u64, oldest.bits, stamp(101, 2).bits));
}

static struct counter
fold(const struct counter *counter, struct stamp horizon)
{
    size_t closed = counter_closed(bytes(counter),
                                   (struct counter_horizon){horizon, horizon});
    struct counter out;

    out.size = counter_fold(bytes(counter), closed, out.data);
    cr_assert(counter_ok(bytes(&out)));
    cr_assert(eq(i64, counter_sum(bytes(&out)), counter_sum(bytes(counter))));
    return out;
}

CASE(counter, a_folded_share_adds_nothing_when_it_is_merged_again)
{
    struct rng rng = {.state = 4};
    struct counter copy[3], folded, merged;

    for (int i = 0; i < 500; i++) {
        scramble(&rng, copy);
        folded = fold(&copy[0], (struct stamp){UINT64_MAX});
        cr_assert(eq(sz, share_count(&folded), 0));
        folded = fold(&copy[0], stamp(rng_below(&rng, 45), 0));
        merged = merge(&copy[0], &folded);
        cr_assert(equal(&merged, &folded));
    }
}

CASE(counter, a_fold_does_not_pass_an_open_share)
{
    struct counter counter = begin(0, 1), folded;

    add(&counter, 1, 10, 1, 10);
    add(&counter, 1, 11, 2, 11); /* provisional, and below the next even tick */
    folded = fold(&counter, stamp(100, 0));
    cr_assert(equal(&folded, &counter));
}

CASE(counter, a_folded_base_is_never_exported)
{
    struct counter counter = begin(0, 1), cell;
    struct stamp oldest;

    add(&counter, 5, 10, 0, 10); /* of a standalone node */
    counter = fold(&counter, stamp(100, 0));
    cr_assert(eq(i64, counter_base(bytes(&counter)), 5));
    cell.size = counter_provisional(bytes(&counter), STAMP_NEVER, STAMP_NEVER,
                                    cell.data, &oldest);
    cr_assert(eq(i64, counter_sum(bytes(&cell)), 0));
}

CASE(counter, a_merge_folds_the_shares_beyond_the_limit)
{
    struct counter a = begin(0, 1), b = a, ab, ba;

    for (uint64_t i = 1; i <= COUNTER_SHARES_MAX; i++) {
        add(&a, 1, 8 * i, 1, 8 * i);
        add(&b, 100, 8 * i + 4, 2, 8 * i + 4);
    }
    ab = merge(&a, &b);
    ba = merge(&b, &a);
    cr_assert(equal(&ab, &ba));
    cr_assert(eq(sz, share_count(&ab), COUNTER_SHARES_MAX));
    cr_assert(eq(i64, counter_sum(bytes(&ab)), 101 * COUNTER_SHARES_MAX));
    ba = merge(&ab, &b);
    cr_assert(equal(&ab, &ba));
}
