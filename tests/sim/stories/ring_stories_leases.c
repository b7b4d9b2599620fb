/*
 * Read leases: which reads use them, and what they cost writes.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/read_leases.h"
#include "cluster/replication/host/summary.h"
#include "coord/coord.h"
#include "node/inside.h"

#include <stdio.h>

#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"

enum { HOP_MS = 12, QUICK_MS = 20, ONE_LEASE_MS = 140 };

static const struct sim_ring ZONES = {
    .replicas = 3, .racks = 3, .net_delay_ms = 1};
static struct sim *sim;
static uint32_t nodes, owners[3];
static struct sim_conn *readers[6];

static void
discard(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context, (void)conn, (void)bytes;
}

static void
keep_reading(void *context)
{
    for (uint32_t i = 0; i < nodes; i++) {
        if (readers[i] != NULL && !sim_is_closed(readers[i]))
            sim_send(sim, readers[i], BYTES_LIT("GET key\r\n"));
    }
    sim_at(sim, sim_now_ms(sim) + 2, keep_reading, context);
}

static uint32_t
slot_of_key(uint32_t node, const char *key)
{
    return store_key(sim_store(sim, node), 0, bytes_str(key)).slot;
}

static bool
holds_lease(uint32_t node)
{
    const struct sets *sets = sim_sets(sim, node);

    return read_leases_cover(
        sets, &(struct store_key){.slot = slot_of_key(node, "key")},
        read_leases_now_ms(sets));
}

static void
start_readers(void)
{
    SAYS(sim, 0, "SET key old", "+OK\r\n");
    for (uint32_t i = 0; i < nodes; i++)
        readers[i] = sim_connect(sim, i, 0, NULL, NULL, discard);
    keep_reading(NULL);
    (void)sim_run_for(sim, 300);
}

static void
begin_with(uint32_t count, uint64_t seed, const struct sim_log *log)
{
    nodes = count;
    sim = ring_with_logs(&ZONES, nodes, seed, log);
    owners_of(sim, nodes, "key", owners);
    start_readers();
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(holds_lease(owners[i]));
}

static void
begin(uint64_t seed)
{
    begin_with(3, seed, NULL);
}

static int64_t
took_ms(uint32_t node, const char *line, const char *reply)
{
    int64_t from_ms = sim_now_ms(sim);

    cr_assert(strcmp(sim_call_on(sim, node, 0, line), reply) == 0, "%s", line);
    return sim_now_ms(sim) - from_ms;
}

static int64_t
write_ms(uint32_t node)
{
    return took_ms(node, "SET key new", "+OK\r\n");
}

static void
spread_racks(void)
{
    for (uint32_t i = 0; i < nodes * nodes; i++) {
        if (i / nodes % 3 != i % nodes % 3)
            sim_slow(sim, i / nodes, i % nodes, HOP_MS);
    }
}

static void
isolate(uint32_t node)
{
    sim_partition(sim, 1U << node, ~(1U << node) & 63);
}

CASE(read_leases, reads_of_all_kinds_stay_in_their_rack)
{
    begin_with(6, 7001, NULL);
    spread_racks();
    for (uint32_t i = 0; i < nodes; i++) {
        cr_expect(lt(i64, took_ms(i, "GET key", OLD), QUICK_MS));
        cr_expect(
            lt(i64, took_ms(i, "MGET key key", "*2\r\n" OLD OLD), QUICK_MS));
        cr_expect(lt(i64, took_ms(i, "HGETALL {key}h", "*0\r\n"), QUICK_MS));
        (void)took_ms(i, "EVAL_RO \"return redis.call('get', 'key')\" 1 key",
                      OLD);
        cr_expect(
            lt(i64,
               took_ms(i, "EVAL_RO \"return redis.call('get', 'key')\" 1 key",
                       OLD),
               QUICK_MS));
    }
    sim_free(sim);
}

static void
send_mixed_load(void *context)
{
    for (uint32_t i = 0; i < nodes; i++) {
        bool is_write = rng_below(sim_rng(sim), 10) == 0;
        char line[32];

        if (sim_session(readers[i])->client.ops != NULL) continue;
        (void)snprintf(line, sizeof(line), "%s k%u\r\n",
                       is_write ? "INCR" : "GET",
                       (unsigned)rng_below(sim_rng(sim), 100000));
        sim_send(sim, readers[i], bytes_str(line));
    }
    sim_at(sim, sim_now_ms(sim) + 2, send_mixed_load, context);
}

CASE(read_leases, nearly_all_reads_are_local_beside_writes)
{
    for (nodes = 3; nodes <= 6; nodes += 3) {
        uint64_t reads = 0, local = 0;

        sim = sim_new(&(struct sim_config){.seed = 7000,
                                           .nodes = nodes,
                                           .workers = 1,
                                           .slots = 1024,
                                           .ring = &ZONES});
        becomes_quiet(sim, nodes, UP_MS);
        for (uint32_t i = 0; i < nodes; i++)
            readers[i] = sim_connect(sim, i, 0, NULL, NULL, discard);
        send_mixed_load(NULL);
        (void)sim_run_for(sim, 4000);
        for (uint32_t i = 0; i < nodes; i++) {
            reads += coord_stats(sim_node(sim, i)->workers->coord)->reads;
            local += coord_stats(sim_node(sim, i)->workers->coord)->local_reads;
        }
        cr_expect(gt(u64, local * 100, reads * 95));
        sim_free(sim);
    }
}

CASE(read_leases, strict_reads_and_transactions_keep_their_round)
{
    static const char *const choices[] = {"KULA.QUORUM MODE strict",
                                          "KULA.QUORUM R 2", "WATCH other",
                                          "CLIENT TRACKING on"};

    begin_with(6, 7002, NULL);
    spread_racks();
    for (uint32_t i = 0; i < nodes * ARRAY_LEN(choices); i++) {
        (void)took_ms(i % nodes, choices[i / nodes], "+OK\r\n");
        cr_expect(ge(i64, took_ms(i % nodes, "GET key", OLD), 2 * HOP_MS));
        (void)took_ms(i % nodes, "RESET", "+RESET\r\n");
    }
    SAYS(sim, 0, "KULA.PREFIX SET {key}s R 2", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    for (uint32_t i = 0; i < nodes; i++)
        cr_expect(ge(i64, took_ms(i, "GET {key}s", "$-1\r\n"), 2 * HOP_MS));
    sim_free(sim);
}

CASE(read_leases, a_read_waits_only_for_its_own_slot)
{
    char name[16], line[32];
    uint32_t number = 0;

    begin(7003);
    do {
        (void)snprintf(name, sizeof(name), "k%u", number++);
    } while (slot_of_key(0, name) == slot_of_key(0, "key") ||
             sets_id(sim_sets(sim, 0), slot_of_key(0, name)) !=
                 sets_id(sim_sets(sim, 0), slot_of_key(0, "key")));
    (void)snprintf(line, sizeof(line), "GET %s", name);
    isolate(owners[2]);
    sim_say(sim, owners[0], 1, "SET key new\r\n");
    (void)sim_run_for(sim, 8);
    cr_expect(lt(i64, took_ms(owners[0], line, "$-1\r\n"), QUICK_MS));
    cr_expect(lt(i64, took_ms(owners[1], line, "$-1\r\n"), QUICK_MS));
    cr_expect(gt(i64, took_ms(owners[1], "GET key", NEW), QUICK_MS));
    sim_free(sim);
}

CASE(read_leases, a_killed_frozen_or_slow_holder_delays_writes_once)
{
    for (uint32_t fault = 0; fault < 4; fault++) {
        int64_t delay_ms = 0;

        begin(7004 + fault);
        if (fault == 0) sim_crash(sim, owners[2], false);
        if (fault == 1) sim_pause(sim, owners[2], sim_now_ms(sim) + 9000);
        if (fault == 2) sim_slow(sim, owners[0], owners[2], 40);
        if (fault == 3) sim_cut(sim, owners[2], owners[0], true);
        for (uint32_t i = 0; i < 200; i++) {
            int64_t ms = write_ms(owners[i % 2]);

            if (ms > QUICK_MS) delay_ms += ms;
            (void)sim_run_for(sim, 10);
        }
        cr_expect(gt(i64, delay_ms, 0), "fault %u", fault);
        cr_expect(lt(i64, delay_ms, ONE_LEASE_MS), "fault %u", fault);
        cr_expect(sets_status(sim_sets(sim, owners[0]))->refused_leases > 0);
        cr_expect(sets_status(sim_sets(sim, owners[0]))->held_commits > 0);
        sim_free(sim);
    }
}

CASE(read_leases, a_slow_holder_gets_its_lease_back)
{
    begin(7008);
    sim_slow(sim, owners[0], owners[2], 40);
    (void)write_ms(owners[0]);
    (void)sim_run_for(sim, 300);
    cr_expect(not(holds_lease(owners[2])));
    sim_slow(sim, owners[0], owners[2], 1);
    (void)sim_run_for(sim, 100);
    (void)write_ms(owners[0]);
    (void)sim_run_for(sim, 400);
    cr_expect(holds_lease(owners[2]));
    sim_free(sim);
}

CASE(read_leases, an_orderly_stop_delays_no_write)
{
    begin(7009);
    sim_exit_when_stopped(sim);
    sim_say(sim, owners[2], 1, "SHUTDOWN\r\n");
    for (uint32_t after = 0; after < 20; after += !sim_is_up(sim, owners[2])) {
        cr_assert(lt(i64, write_ms(owners[0]), QUICK_MS));
        (void)sim_run_for(sim, 10);
    }
    sim_free(sim);
}

CASE(read_leases, followers_need_no_link_to_each_other)
{
    begin(7010);
    sim_partition(sim, 1U << owners[1], 1U << owners[2]);
    cr_expect(lt(i64, write_ms(owners[1]), 2 * QUICK_MS));
    (void)sim_run_for(sim, 1500);
    for (uint32_t i = 0; i < 20; i++)
        cr_expect(lt(i64, write_ms(owners[1]), QUICK_MS));
    sim_free(sim);
}

CASE(read_leases, another_node_leaves_a_frozen_owner)
{
    uint32_t neighbour;

    begin_with(6, 7011, NULL);
    neighbour = (owners[1] + 3) % 6;
    sim_pause(sim, owners[1], sim_now_ms(sim) + 2000);
    cr_expect(lt(i64, took_ms(neighbour, "GET key", OLD), 50 + QUICK_MS));
    cr_expect(lt(i64, took_ms(neighbour, "GET key", OLD), QUICK_MS));
    sim_free(sim);
}

CASE(read_leases, leases_end_under_writes_or_by_the_setting)
{
    begin(7012);
    readers[owners[1]] = NULL;
    for (uint32_t i = 0; i < 150; i++)
        (void)write_ms(owners[0]);
    (void)sim_run_for(sim, 50);
    cr_expect(not(holds_lease(owners[1])));
    cr_expect(holds_lease(owners[2]));
    SAYS(sim, owners[2], "CONFIG SET read-lease-ms 0", "+OK\r\n");
    (void)sim_run_for(sim, 200);
    sim_crash(sim, owners[2], true);
    cr_expect(lt(i64, write_ms(owners[0]), QUICK_MS));
    sim_free(sim);
}

/* Even nodes are at home. Return the primary. */
static uint32_t
begin_in_two_datacenters(uint64_t seed)
{
    static const struct sim_ring ring = {.replicas = 3,
                                         .datacenters = 2,
                                         .net_delay_ms = 1,
                                         .wan_delay_ms = 10,
                                         .scope = "local",
                                         .home = "dc1"};

    nodes = 6;
    sim = ring_of(&ring, nodes, seed);
    start_readers();
    for (uint32_t i = 0; i < nodes; i++)
        cr_assert(holds_lease(i));
    return primary_of(sim, 0, nodes, "key");
}

CASE(read_leases, remote_copies_do_not_commit_past_a_holder_at_home)
{
    uint32_t primary = begin_in_two_datacenters(7017),
             holder = (primary + 2) % 6;

    cr_expect(lt(i64, took_ms(primary, "SET key old", "+OK\r\n"), QUICK_MS));
    (void)sim_run_for(sim, 50);
    isolate(holder);
    cr_expect(lt(i64, write_ms(primary), ONE_LEASE_MS));
    cr_expect(not(holds_lease(holder)));
    sim_free(sim);
}

CASE(read_leases, only_scope_each_waits_for_a_remote_holder)
{
    uint32_t primary = begin_in_two_datacenters(7018);
    uint32_t holder = summary_totals(sim_sets(sim, 1)).fed_slots > 0 ? 1 : 3;

    /* It gets no entry from its feeder, and still has the other grantor. */
    for (uint32_t i = 1; i < 6; i += 2) {
        if (summary_totals(sim_sets(sim, i)).fed_slots == 0)
            sim_cut(sim, i, holder, true);
    }
    sim_cut(sim, primary, holder, true);
    cr_expect(lt(i64, write_ms(primary), QUICK_MS));
    (void)took_ms(primary, "KULA.QUORUM SCOPE each", "+OK\r\n");
    cr_expect(lt(i64, write_ms(primary), 2 * ONE_LEASE_MS));
    cr_expect(not(holds_lease(holder)));
    sim_free(sim);
}

/* Other sets may have flushed already. */
CASE(read_leases, the_hold_of_a_flush_stops_leased_reads)
{
    uint32_t held = 0;

    begin_with(6, 7015, NULL);
    spread_racks();
    sim_say(sim, 0, 1, "FLUSHALL\r\n");
    for (uint32_t i = 0; i < 600; i++) {
        const struct sets *sets = sim_sets(sim, owners[i % 3]);

        (void)sim_run_for(sim, 1);
        if (sets_view(sets, sets_id(sets, slot_of_key(0, "key")))
                ->local->ledger.prepares == 0)
            continue;
        held++;
        cr_assert(not(holds_lease(owners[i % 3])));
    }
    cr_expect(held > 0);
    sim_free(sim);
}

CASE(read_leases, a_grant_allows_for_clock_rates)
{
    begin(7016);
    sim_set_setting(sim, SETTING_READ_LEASE_MS, "250");
    sim_lease_clock(sim, owners[0], sim_now_ms(sim), 47000);
    sim_lease_clock(sim, owners[2], sim_now_ms(sim), -47000);
    (void)sim_run_for(sim, 500);
    isolate(owners[2]);
    (void)write_ms(owners[0]);
    cr_expect(not(holds_lease(owners[2])));
    sim_free(sim);
}

CASE(read_leases, a_grant_outlives_its_grantors_restart)
{
    begin_with(3, 7013, &QUICK);
    sim_set_setting(sim, SETTING_READ_LEASE_MS, "250");
    (void)sim_run_for(sim, 500);
    isolate(owners[2]);
    sim_exit(sim, owners[0]);
    sim_start(sim, owners[0]);
    /* An earlier write could go to the isolated node, and outwait its lease. */
    (void)sim_run_for(sim, 100);
    cr_assert(holds_lease(owners[2]));
    (void)write_ms(owners[1]);
    cr_expect(not(holds_lease(owners[2])));
    sim_free(sim);
}

CASE(read_leases, a_stopped_clock_makes_only_leased_reads_stale)
{
    begin(7014);
    (void)took_ms(owners[2], "KULA.QUORUM MODE strict", "+OK\r\n");
    sim_lease_clock(sim, owners[2], sim_now_ms(sim) + 200, 0);
    isolate(owners[2]);
    (void)write_ms(owners[0]);
    SAYS(sim, owners[2], "GET key", OLD);
    sim_say(sim, owners[2], 0, "GET key\r\n");
    (void)sim_run_for(sim, 200);
    cr_expect(not(holds_lease(owners[2])));
    sim_heal(sim);
    cr_expect(strcmp(sim_hear(sim, owners[2], 0, 1), NEW) == 0);
    sim_free(sim);
}
