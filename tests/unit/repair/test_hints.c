/* Hints: what is still to be handed over, and to whom. */
#include "repair/hints.h"

#include "support/case.h"

static struct hint
hint_of(uint64_t hash, uint64_t tick)
{
    return (struct hint){
        .hash = hash, .slot = 7, .stamp = {tick << STAMP_NODE_BITS | 1}};
}

static void
put(struct hints *hints, uint64_t hash, uint64_t tick)
{
    struct hint hint = hint_of(hash, tick);

    cr_expect(hints_put(hints, 3, &hint));
}

CASE(hints, the_newest_are_taken_first_and_each_once)
{
    struct hints *hints = hints_new(100 * HINT_BYTES);
    struct hint taken[4];

    put(hints, 10, 1);
    put(hints, 20, 2);
    put(hints, 30, 3);
    put(hints, 10, 4);
    cr_expect(eq(u64, hints_count(hints), 3), "one for each key");
    cr_assert(hints_take(hints, 3, taken, 2) == 2);
    cr_expect(taken[0].hash == 10 && taken[1].hash == 30);
    cr_assert(hints_take(hints, 3, taken, 4) == 1);
    cr_expect(taken[0].hash == 20);
    cr_expect(hints_take(hints, 3, taken, 4) == 0);
    hints_reset(hints, 3);
    cr_expect(hints_take(hints, 3, taken, 4) == 3);
    hints_failed(hints, 3, &taken[1]);
    cr_expect(hints_take(hints, 3, taken, 4) == 1);
    hints_free(hints);
}

/* It may have been put with an older stamp: what another stand-in gave up. */
CASE(hints, what_is_put_again_while_under_way_stays)
{
    struct hints *hints = hints_new(100 * HINT_BYTES);
    struct hint first, again;

    put(hints, 10, 5);
    cr_assert(hints_take(hints, 3, &first, 1) == 1);
    put(hints, 10, 4);
    cr_assert(hints_take(hints, 3, &again, 1) == 1);
    hints_done(hints, 3, &first);
    cr_expect(eq(u64, hints_count(hints), 1));
    hints_done(hints, 3, &again);
    cr_expect(eq(u64, hints_count(hints), 0));
    cr_expect(hints_has(hints, 7, 10) == false);
    hints_free(hints);
}

CASE(hints, there_is_room_for_so_many_of_all_targets)
{
    struct hints *hints = hints_new(2 * HINT_BYTES);
    struct hint hint = hint_of(1, 1);

    cr_expect(hints_put(hints, 3, &hint) && hints_put(hints, 4, &hint));
    hint.hash = 2;
    cr_expect(hints_put(hints, 5, &hint) == false);
    hints_forget(hints, 4);
    cr_expect(hints_put(hints, 5, &hint));
    cr_expect(eq(u32, hints_target(hints, 0), 3));
    cr_expect(eq(u32, hints_target(hints, 4), 5));
    cr_expect(eq(u32, hints_target(hints, 6), RING_NOBODY));
    hints_free(hints);
}
