/*
 * Stories of sick nodes, and of slow ones that are not sick. They stand in for
 * the server's pause meter.
 */
#include "sim/stories/story.h"

#include "cluster/member/condition.h"
#include "node/sickness_host.h"

#include <stdio.h>

enum { PERIOD_MS = 100, RECOVERY_MS = 10 * 1000 };

static const struct sim_ring NEAR = {
    .replicas = 3, .read_quorum = 2, .write_quorum = 2, .net_delay_ms = 1};

struct ward {
    struct sim *sim;
    uint32_t nodes, primary, client, count;
    uint32_t starved, busy, lossy; /* a bit for each node */
};

static void
apply_faults(void *context)
{
    struct ward *ward = context;
    struct sim *sim = ward->sim;
    int64_t now_ms = sim_now_ms(sim);

    for (uint32_t i = 0; i < ward->nodes; i++) {
        int64_t ms = 50 + (int64_t)rng_below(sim_rng(sim), 45);
        bool is_starved = ward->starved >> i & 1;

        sickness_host_note_cpu(sim_node(sim, i), is_starved ? (uint64_t)ms : 0,
                               0);
        if (is_starved) sim_pause(sim, i, now_ms + ms);
        if (ward->busy >> i & 1) sim_busy(sim, i, now_ms + PERIOD_MS - 1);
        if ((ward->lossy >> i & 1) && (now_ms / PERIOD_MS + i) % 7 == 0)
            sim_stall_worker(sim, i, 0, now_ms + 230);
    }
    sim_at(sim, now_ms + PERIOD_MS, apply_faults, ward);
}

/* Every write must succeed, and take effect once. */
static void
write_for(struct ward *ward, int64_t span_ms)
{
    int64_t end_ms = sim_now_ms(ward->sim) + span_ms;

    while (sim_now_ms(ward->sim) < end_ms) {
        char reply[32];

        (void)snprintf(reply, sizeof(reply), ":%u\r\n", ++ward->count);
        SAYS(ward->sim, ward->client, "INCR k", reply);
        (void)sim_run_for(ward->sim, PERIOD_MS);
    }
}

static void
begin(struct ward *ward, const struct sim_ring *ring, uint32_t nodes)
{
    *ward = (struct ward){.sim = ring_of(ring, nodes, 6001), .nodes = nodes};
    apply_faults(ward);
    write_for(ward, 4000);
    ward->primary = primary_of(ward->sim, 0, nodes, "k");
    ward->client = (ward->primary + 1) % nodes;
}

static void
delay(const struct ward *ward, uint32_t node, int64_t ms)
{
    for (uint32_t i = 0; i < ward->nodes; i++) {
        sim_slow(ward->sim, node, i, ms);
        sim_slow(ward->sim, i, node, ms);
    }
}

static void
expect_cause(const struct ward *ward, enum sickness_cause cause)
{
    struct sim *sim = ward->sim;

    for (uint32_t i = 0; i < ward->nodes; i++) {
        struct member_condition seen = members_condition(
            sim_members(sim, ward->client), sim_ring_view(sim, i)->self);

        cr_assert(eq(int, seen.cause, i == ward->primary ? cause : SICK_NONE));
    }
    cr_assert((primary_of(sim, ward->client, ward->nodes, "k") ==
               ward->primary) == (cause == SICK_NONE));
}

static void
hands_over(struct ward *ward, enum sickness_cause cause)
{
    write_for(ward, RECOVERY_MS);
    expect_cause(ward, cause);
}

/* A probation lasts longer than a step. */
static void
stays(struct ward *ward, int64_t span_ms)
{
    for (int64_t ms = 0; ms < span_ms; ms += RECOVERY_MS) {
        write_for(ward, RECOVERY_MS);
        expect_cause(ward, SICK_NONE);
    }
}

CASE(ring_sick, a_starved_primary_hands_over_until_it_has_recovered)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    ward.starved = 1U << ward.primary;
    for (uint32_t i = 0; i < 5; i++)
        hands_over(&ward, SICK_CPU);
    ward.starved = 0;
    write_for(&ward, 30 * 1000);
    stays(&ward, RECOVERY_MS);
    sim_free(ward.sim);
}

/* The round trip is too short to make a read overdue. */
CASE(ring_sick, writes_and_reads_avoid_a_delayed_node)
{
    struct ward ward;

    begin(&ward, &NEAR, 5);
    delay(&ward, ward.primary, 18);
    hands_over(&ward, SICK_DELAY);
    for (uint32_t i = 0; i < ward.nodes; i++) {
        int64_t start_ms = sim_now_ms(ward.sim);

        if (i == ward.primary) continue;
        SAYS(ward.sim, i, "EXISTS k", ":1\r\n");
        cr_expect(lt(i64, sim_now_ms(ward.sim) - start_ms, 2 * 18));
    }
    sim_free(ward.sim);
}

CASE(ring_sick, a_primary_that_loses_packets_hands_over)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    ward.lossy = 1U << ward.primary;
    hands_over(&ward, SICK_LOSS);
    sim_free(ward.sim);
}

CASE(ring_sick, a_stalled_save_hands_over_before_the_ceiling_runs_out)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    sickness_host_note_save(sim_node(ward.sim, ward.primary), false);
    write_for(&ward, 1200);
    cr_expect(primary_of(ward.sim, ward.client, 3, "k") != ward.primary);
    hands_over(&ward, SICK_DISK);
    sim_free(ward.sim);
}

CASE(ring_sick, ten_minutes_of_even_overload_move_no_primary)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    ward.starved = 7;
    stays(&ward, 10 * 60 * 1000);
    ward.starved = 0;
    stays(&ward, RECOVERY_MS);
    sim_free(ward.sim);
}

CASE(ring_sick, one_bad_link_or_a_bad_network_is_no_sickness)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    sim_slow(ward.sim, ward.primary, ward.client, 80);
    stays(&ward, RECOVERY_MS);
    for (uint32_t i = 0; i < 3; i++)
        delay(&ward, i, 40);
    stays(&ward, RECOVERY_MS);
    for (uint32_t i = 0; i < 3; i++)
        delay(&ward, i, 1);
    stays(&ward, RECOVERY_MS);
    ward.lossy = 7;
    stays(&ward, RECOVERY_MS);
    sim_free(ward.sim);
}

CASE(ring_sick, a_slow_command_or_a_busy_primary_is_no_sickness)
{
    struct ward ward;

    begin(&ward, &NEAR, 3);
    sim_busy(ward.sim, ward.primary, sim_now_ms(ward.sim) + 8000);
    stays(&ward, RECOVERY_MS);
    ward.busy = 1U << ward.primary;
    stays(&ward, 2 * RECOVERY_MS);
    sim_free(ward.sim);
}

/* The second data centre has one node fewer, and so too few witnesses. */
CASE(ring_sick, a_far_data_centre_is_no_sickness)
{
    struct sim_ring ring = NEAR;
    struct ward ward;

    ring.replicas = ring.datacenters = 2;
    ring.write_quorum = 3;
    ring.wan_delay_ms = 40;
    ring.home = "dc1";
    begin(&ward, &ring, 5);
    stays(&ward, 2 * RECOVERY_MS);
    delay(&ward, ward.primary, 40);
    hands_over(&ward, SICK_DELAY);
    sim_free(ward.sim);
}

CASE(ring_sick, a_certain_refusal_is_immediate)
{
    struct sim *sim = ring_of(&NEAR, 4, 6002);
    uint32_t owners[3];

    owners_of(sim, 4, "k", owners);
    sim_crash(sim, owners[1], false);
    (void)sim_run_for(sim, 8000);
    SAYS(sim, owners[0], "RPUSH k a", ":1\r\n");
    sim_crash(sim, owners[2], false);
    sim_start(sim, owners[2]);
    (void)sim_run_for(sim, RECOVERY_MS);
    for (uint32_t i = 0; i < 4; i++) {
        int64_t start_ms = sim_now_ms(sim);

        if (i == owners[1]) continue;
        REFUSES(sim, i, "RPUSH k b", "-NOQUORUM");
        cr_expect(lt(i64, sim_now_ms(sim) - start_ms, 100), "node %u", i);
        SAYS(sim, i, "SET {k}s v", "+OK\r\n");
    }
    sim_start(sim, owners[1]);
    SAYS_SOON(sim, owners[0], "RPUSH k c", ":2\r\n");
    sim_free(sim);
}
