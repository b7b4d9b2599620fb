#include "store/eviction/overhead.h"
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
