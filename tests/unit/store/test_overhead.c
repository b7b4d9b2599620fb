#include "storage/store/eviction/overhead.h"
#include "support/case.h"

#define MB(count) ((uint64_t)(count) << 20)

/* Hold the overhead of a node with 48 MB of data, and return the last charge.
 */
static uint64_t
hold(struct overhead *overhead, uint64_t bytes, uint32_t seconds)
{
    uint64_t charge = 0;

    for (uint32_t i = 0; i < seconds * OVERHEAD_SAMPLES_PER_SECOND; i++) {
        overhead->buffer_bytes = bytes;
        charge = overhead_charge(overhead, bytes, MB(48), MB(100));
    }
    return charge;
}

CASE(overhead, counts_in_full_only_once_it_lasts)
{
    struct overhead overhead = {.host_bytes = MB(1000)};

    cr_expect(hold(&overhead, MB(20), 1) == MB(20));
    for (uint32_t burst = 0; burst < 3; burst++) {
        cr_expect(hold(&overhead, MB(70), OVERHEAD_SECONDS - 1) == MB(21));
        cr_expect(hold(&overhead, MB(20), 1) == MB(20));
    }
    cr_expect(hold(&overhead, MB(70), OVERHEAD_SECONDS + 1) == MB(70));
    cr_expect(hold(&overhead, MB(10), 1) == MB(10));
}

CASE(overhead, a_burst_stays_within_the_memory_of_the_host)
{
    struct overhead overhead = {.host_bytes = MB(120)};

    (void)hold(&overhead, MB(20), 1);
    cr_expect(hold(&overhead, MB(70), 1) == MB(60));
    overhead.host_bytes = MB(90);
    cr_expect(hold(&overhead, MB(70), 1) == MB(70));
}

CASE(overhead, growth_before_the_first_keys_is_lasting)
{
    struct overhead overhead = {.host_bytes = MB(1000)};

    (void)overhead_charge(&overhead, MB(5), 0, MB(100));
    (void)overhead_charge(&overhead, MB(20), 0, MB(100));
    cr_expect(hold(&overhead, MB(20), 1) == MB(20));
}

CASE(overhead, growth_without_buffers_counts_at_once)
{
    struct overhead overhead = {.host_bytes = MB(1000)};

    (void)overhead_charge(&overhead, MB(20), 0, MB(100));
    cr_expect(overhead_charge(&overhead, MB(40), MB(48), MB(100)) == MB(40));
    overhead.buffer_bytes = MB(3);
    cr_expect(overhead_charge(&overhead, MB(40), MB(48), MB(100)) == MB(35));
}

/* Return the charge after 100 s in which clients hold `held` for transfers. */
static uint64_t
transfer(struct overhead *overhead, uint64_t bytes, uint64_t held)
{
    uint64_t charge = 0;

    for (uint32_t i = 0; i < 100 * OVERHEAD_SAMPLES_PER_SECOND; i++) {
        overhead->transfer_bytes += held;
        charge = overhead_charge(overhead, bytes, MB(48), MB(100));
    }
    return charge;
}

CASE(overhead, only_growth_beyond_a_long_transfer_is_lasting)
{
    struct overhead overhead = {.host_bytes = MB(1000)};

    (void)hold(&overhead, MB(20), 1);
    cr_expect(transfer(&overhead, MB(35), 1) == MB(21));
    cr_expect(transfer(&overhead, MB(150), MB(100)) == MB(21));
    cr_expect(transfer(&overhead, MB(150), MB(4)) == MB(111));
    cr_expect(transfer(&overhead, MB(150), 0) == MB(150));
}

/* One tick of a node with 48 MB of data. Return the charge. */
static uint64_t
tick(struct overhead *overhead, uint64_t bytes, uint64_t held, uint64_t fall)
{
    overhead_note_heap(overhead, MB(48) + held, MB(48), fall);
    return overhead_charge(overhead, overhead_exempt(overhead, bytes, MB(96)),
                           MB(48), MB(96));
}

CASE(overhead, temporary_memory_never_becomes_lasting)
{
    struct overhead overhead = {.host_bytes = MB(4000)};

    cr_expect(tick(&overhead, MB(20), MB(5), 0) == MB(20));
    for (uint32_t i = 0; i < 100 * OVERHEAD_SAMPLES_PER_SECOND; i++) {
        overhead.script_bytes = MB(500);
        cr_assert(tick(&overhead, MB(520), MB(505), 0) == MB(20));
        overhead.script_bytes = 0;
        cr_assert(tick(&overhead, MB(520), MB(5), MB(500)) == MB(20));
        overhead.client_bytes = MB(506);
        cr_assert(tick(&overhead, MB(520), MB(505), 0) == MB(20));
        overhead.client_bytes = 0;
    }
}

CASE(overhead, a_heap_whose_size_is_reported_late_does_not_become_lasting)
{
    struct overhead overhead = {.host_bytes = MB(4000)};

    (void)tick(&overhead, MB(20), MB(5), 0);
    cr_expect(tick(&overhead, MB(30), MB(15), 0) == MB(21));
    overhead.script_bytes = MB(60);
    for (uint32_t i = 0; i < 100 * OVERHEAD_SAMPLES_PER_SECOND; i++)
        cr_assert(tick(&overhead, MB(80), MB(65), 0) <= MB(21), "tick %u", i);
}

CASE(overhead, connections_do_not_make_an_earlier_burst_lasting)
{
    for (uint64_t burst = 0; burst <= MB(20); burst += MB(10)) {
        struct overhead overhead = {.host_bytes = MB(4000)};

        (void)tick(&overhead, MB(20), MB(5), 0);
        (void)tick(&overhead, MB(20) + burst, MB(5) + burst, 0);
        /* They reuse its pages. Only a sixteenth of maxmemory counts. */
        overhead.client_bytes = MB(30);
        for (uint32_t i = 0; i < 100 * OVERHEAD_SAMPLES_PER_SECOND; i++)
            (void)tick(&overhead, MB(50), MB(35), 0);
        cr_expect(eq(u64, tick(&overhead, MB(50), MB(35), 0), MB(26)));
    }
}

CASE(overhead, a_buffer_is_exempt_until_it_has_had_time_to_leave)
{
    struct overhead overhead = {.host_bytes = MB(4000)};

    (void)tick(&overhead, MB(20), MB(5), 0);
    overhead.client_bytes = MB(506);
    cr_expect(tick(&overhead, MB(520), MB(505), 0) == MB(20));
    overhead.client_bytes = 0;
    for (uint32_t i = 0; i < 5; i++)
        cr_assert(tick(&overhead, MB(520), MB(505), 0) <= MB(21));
    for (uint32_t i = 0; i < 2 * OVERHEAD_SAMPLES_PER_SECOND; i++)
        (void)tick(&overhead, MB(520), MB(505), 0);
    cr_expect(tick(&overhead, MB(520), MB(505), 0) > MB(96));
}

CASE(overhead, temporary_memory_counts_while_it_endangers_the_host)
{
    struct overhead overhead = {.host_bytes = MB(136)};

    (void)tick(&overhead, MB(20), MB(5), 0);
    overhead.script_bytes = MB(30);
    cr_expect(tick(&overhead, MB(50), MB(35), 0) == MB(30));
    overhead.script_bytes = 0;
    cr_expect(tick(&overhead, MB(20), MB(5), MB(30)) == MB(20));
    cr_expect(tick(&overhead, MB(60), MB(5), MB(40)) == MB(20));
}

CASE(overhead, any_allocation_is_a_burst_but_evicted_values_are_not)
{
    struct overhead overhead = {.host_bytes = MB(1000)};

    (void)tick(&overhead, MB(20), MB(5), 0);
    overhead_note_heap(&overhead, MB(63), MB(58), 0);
    cr_expect(tick(&overhead, MB(30), MB(5), MB(10)) == MB(30));
    cr_expect(tick(&overhead, MB(60), MB(45), 0) == MB(21));
}

CASE(overhead, feeds_do_not_count_and_may_take_what_can_be_spared)
{
    struct overhead overhead = {.host_bytes = MB(140)};

    (void)tick(&overhead, MB(20), MB(5), 0);
    overhead.feed_bytes = MB(30);
    cr_expect(overhead_without_feeds(&overhead, MB(50), MB(100), MB(100)) ==
              MB(20));
    cr_expect(overhead.feed_budget == MB(50));
    /* The data has grown to maxmemory. */
    overhead.feed_bytes = MB(30);
    (void)overhead_without_feeds(&overhead, MB(50), MB(130), MB(100));
    cr_expect(overhead.feed_budget == MB(20));
    /* An estimate that is too high hides no other memory. */
    cr_expect(overhead_without_feeds(&overhead, MB(20), MB(100), MB(100)) ==
              MB(20));
}
