#include "bench.h"

static struct sickness_reading
reading_of(uint32_t least_wait_ms, uint32_t most_wait_ms)
{
    struct sickness_reading reading = {.threads = 1, .cpu_percent = 10};

    for (uint32_t i = 0; i < 2; i++) {
        struct sickness_witness *witness = &reading.witnesses[i];

        *witness = (struct sickness_witness){
            .number = i + 2, .is_recent = true, .report.trip_ms = 1};
        sickness_add_probe(&witness->probes, most_wait_ms, most_wait_ms);
        sickness_add_probe(&witness->probes, least_wait_ms, least_wait_ms);
    }
    return reading;
}

static enum sickness_cause
repeat(struct sickness *sickness, struct sickness_reading reading, int count)
{
    while (--count > 0)
        (void)sickness_step(sickness, &reading);
    return sickness_step(sickness, &reading).cause;
}

static enum sickness_cause
judge(struct sickness_reading reading)
{
    return repeat(&(struct sickness){0}, reading, SICKNESS_WINDOW);
}

CASE(sickness, takes_four_bad_seconds_and_ends_by_itself)
{
    struct sickness sickness = {0};

    cr_expect(repeat(&sickness, reading_of(100, 100), 3) == SICK_NONE);
    cr_expect(repeat(&sickness, reading_of(100, 100), 1) == SICK_DELAY);
    cr_expect(repeat(&sickness, reading_of(0, 1), 3) == SICK_NONE);
}

CASE(sickness, tells_loss_from_jitter)
{
    cr_expect(judge(reading_of(0, 200)) == SICK_LOSS);
    cr_expect(judge(reading_of(0, 90)) == SICK_NONE);
}

CASE(sickness, a_slow_link_with_another_explanation_is_none)
{
    struct sickness_reading cases[9];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cases[i] = reading_of(100, 100);
    cases[0].witnesses[1] = reading_of(0, 1).witnesses[1];
    cases[1].witnesses[1].number = 0;
    cases[2].witnesses[1].is_recent = false;
    cases[3].witnesses[1].report.trip_ms = 0;
    cases[4].witnesses[1].report.trip_ms = 50;
    cases[5].witnesses[1].report.paused_percent = 20;
    cases[6].paused_percent = 20;
    cases[7].cpu_percent = 90;
    cases[8].bus_bytes = 100 << 20;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        cr_expect(judge(cases[i]) == SICK_NONE, "case %zu", i);
}

CASE(sickness, pauses_count_only_if_the_peers_would_do_better)
{
    struct sickness_reading reading = reading_of(0, 1);
    struct sickness_report *peer = &reading.witnesses[0].report;
    struct sickness sickness = {0};

    reading.paused_percent = 60;
    cr_expect(judge(reading) == SICK_CPU);
    peer->paused_percent = 20;
    cr_expect(judge(reading) == SICK_NONE);
    *peer = (struct sickness_report){.quota_cores = 2};
    reading.quota_cores = 1;
    cr_expect(judge(reading) == SICK_CPU);
    reading.quota_cores = 2;
    reading.cpu_percent = 200;
    cr_expect(repeat(&sickness, reading, 600) == SICK_NONE);
    reading.cpu_percent = 20;
    cr_expect(repeat(&sickness, reading, 4) == SICK_CPU);
}

CASE(sickness, lag_counts_unless_the_work_of_the_node_explains_it)
{
    struct sickness_reading reading = reading_of(0, 1), busy;

    reading.is_laggard = true;
    reading.bus_bytes = 100 << 20;
    cr_expect(repeat(&(struct sickness){0}, reading, 3) == SICK_NONE);
    cr_expect(judge(reading) == SICK_LAG);
    busy = reading;
    busy.threads = 16;
    busy.cpu_percent = 100;
    cr_expect(judge(busy) == SICK_NONE);
    reading.client_bytes = 90 << 20;
    cr_expect(judge(reading) == SICK_NONE);
}

static void
start(struct bench *bench)
{
    bench_init(bench, 9);
    bench_start(bench);
    bench_run(bench, 2000);
}

CASE(sickness, a_relapse_doubles_the_term)
{
    struct bench bench;

    start(&bench);
    for (int64_t term_ms = 30000; term_ms <= 60000; term_ms *= 2) {
        members_set_sickness(bench.members, SICK_DISK);
        bench_run(&bench, term_ms - 1000);
        cr_expect(members_condition(bench.members, 1).cause == SICK_DISK);
        bench_run(&bench, 2000);
        cr_expect(not(bench.members->self->facts.is_on_probation));
    }
    bench_deinit(&bench);
}

CASE(sickness, ends_although_the_node_goes_on_yielding)
{
    struct bench bench;

    start(&bench);
    members_yield(bench.members, "it has grown");
    members_set_sickness(bench.members, SICK_DISK);
    bench_run(&bench, 29000);
    cr_expect(members_condition(bench.members, 1).cause == SICK_DISK);
    for (uint32_t ms = 0; ms < 2000; ms += MEMBER_TICK_MS) {
        bench_run(&bench, MEMBER_TICK_MS);
        cr_expect(bench.members->self->facts.is_on_probation);
    }
    cr_expect(members_condition(bench.members, 1).cause == SICK_NONE);
    members_yield(bench.members, NULL);
    bench_run(&bench, 1000);
    cr_expect(not(bench.members->self->facts.is_on_probation));
    bench_deinit(&bench);
}

static void
never_finish(void *self, struct bytes bytes)
{
    (void)self;
    cr_expect(members_saved_is_whole(bytes));
}

CASE(sickness, only_a_flush_waits_for_the_disk)
{
    struct bench bench;
    uint32_t saves;

    start(&bench);
    bench.members->effects.save_later = never_finish;
    saves = bench.saves;
    members_set_sickness(bench.members, SICK_DISK);
    bench_run(&bench, 2000);
    cr_expect(eq(u32, bench.saves, saves));
    members_flush(bench.members);
    cr_expect(eq(u32, bench.saves, saves + 1));
    bench_deinit(&bench);
}

CASE(sickness, gossip_may_have_unknown_causes_but_no_missing_fields)
{
    static const char body[] = "\xff\x05\x02\0\0\0\x07\0\0\0\0\0\0\0\0more";
    struct bench_peer peer = bench_peer(5, 2);
    struct bench bench;

    start(&bench);
    bench_meet(&bench, &peer);
    for (size_t size = 0; size < sizeof(body); size++)
        cr_expect(
            condition_take(bench.members, &peer.id, bytes_of(body, size)) ==
            (size >= 15 && size != 16));
    cr_expect(bench.members->by_number[2]->condition.cause == SICK_NONE);
    cr_expect(eq(u32, members_condition(bench.members, 2).report.trip_ms, 7));
    bench_deinit(&bench);
}
