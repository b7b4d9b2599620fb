/*
 * What waits for the WAN, and what a node away from home shows of its own
 * writes. The even nodes are in dc1, which is the home, and the odd ones in
 * dc2. With eight nodes, each data centre has one that does not own a key.
 */
#include "cluster/replication/host/sets.h"
#include "cluster/replication/host/state.h"
#include "cluster/replication/host/summary.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"
#include "storage/store/lookup.h"

#include <stdio.h>

enum {
    DC1 = 0x55,
    DC2 = 0xaa,
    WAN_MS = 80, /* a round trip; jitter adds up to half */
    DETECTED_MS = 8000,
    HOLD_MS = 1000,
};

#define OK "+OK\r\n"

static struct ordered_world world;

static struct sim *
start_with_copies(uint32_t nodes, uint32_t copies, uint32_t workers)
{
    world = (struct ordered_world){.nodes = nodes,
                                   .ring = {.replicas = copies,
                                            .datacenters = 2,
                                            .wan_delay_ms = WAN_MS / 2,
                                            .scope = "local",
                                            .home = "dc1"}};
    ordered_start(&world, 1, workers, nodes, getenv("SIM_NOISY") != NULL);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    (void)sim_run_for(world.sim, 3000);
    return world.sim;
}

static struct sim *
start_sites(uint32_t nodes)
{
    return start_with_copies(nodes, 3, 1);
}

/* Return how long the command takes on the node's lasting connection. */
static int64_t
timed(uint32_t node, const char *line, const char *expected)
{
    int64_t from_ms = sim_now_ms(world.sim);
    const char *reply = sim_call_on(world.sim, node, node, line);

    cr_assert(strncmp(reply, expected, strlen(expected)) == 0,
              "node %u: %s: %s", node, line, reply);
    return sim_now_ms(world.sim) - from_ms;
}

#define STAYS(...) cr_assert(lt(i64, timed(__VA_ARGS__), WAN_MS / 2))

/* Return the node of dc2 that does not own the key. */
static uint32_t
remote_outsider(const char *key)
{
    uint32_t slot = store_key(sim_store(world.sim, 0), 0, bytes_str(key)).slot;
    const struct ring_list *list =
        ring_map_list(ring_view_map(sim_ring_view(world.sim, 0)), slot);
    uint32_t node = 1;

    while (ring_list_owns(list, ordered_number(&world, node)))
        node += 2;
    return node;
}

/* Set the delay from the home to each node of dc2, except `near`. */
static void
delay_all_but(uint32_t near, int64_t ms)
{
    for (uint32_t from = 0; from < world.nodes; from += 2) {
        for (uint32_t to = 1; to < world.nodes; to += 2)
            sim_slow(world.sim, from, to, to == near ? WAN_MS / 2 : ms);
    }
}

/* ---- Round trips ---- */

/* The manual's list: WAN round trips at home, and elsewhere. */
CASE(wan, few_commands_of_a_new_connection_cross_it)
{
    static const struct {
        const char *line;
        int64_t trips[2];
    } commands[] = {
        {"PING", {0, 0}},
        {"HELLO 3", {0, 0}},
        {"AUTH default any", {0, 0}},
        {"SELECT 1", {0, 0}},
        {"ECHO a", {0, 0}},
        {"TIME", {0, 0}},
        {"ROLE", {0, 0}},
        {"READONLY", {0, 0}},
        {"INFO", {0, 0}},
        {"INFO server", {0, 0}},
        {"INFO replication", {0, 0}},
        {"INFO keyspace", {0, 0}},
        {"INFO all", {0, 0}},
        {"CLIENT ID", {0, 0}},
        {"CLIENT INFO", {0, 0}},
        {"CLIENT SETNAME a", {0, 0}},
        {"CLIENT SETINFO lib-name a", {0, 0}},
        {"CLIENT NO-EVICT on", {0, 0}},
        {"CLIENT TRACKING on", {2, 2}},
        {"COMMAND COUNT", {0, 0}},
        {"COMMAND INFO get", {0, 0}},
        {"CONFIG GET databases", {0, 0}},
        {"MODULE LIST", {0, 0}},
        {"ACL WHOAMI", {0, 0}},
        {"CLUSTER INFO", {0, 0}},
        {"CLUSTER SLOTS", {0, 0}},
        {"CLUSTER SHARDS", {0, 0}},
        {"CLUSTER NODES", {0, 0}},
        {"SENTINEL MASTERS", {0, 0}},
        {"EXISTS a", {0, 0}},
        {"DBSIZE", {0, 1}},
        {"SUBSCRIBE a", {1, 1}},
        {"PSUBSCRIBE a*", {1, 1}},
        {"SCRIPT LOAD \"return 1\"", {1, 1}},
        {"SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db", {0, 0}},
        {"SCRIPT EXISTS 0000000000000000000000000000000000000000", {1, 1}},
        {"FUNCTION LOAD REPLACE \"#!lua name=a\\nredis.register_function("
         "'f', function() return 1 end)\"",
         {1, 1}},
    };
    struct sim *sim = start_sites(6);

    SAYS(sim, 0, "SET a 1", OK);
    for (size_t i = 0; i < 2 * ARRAY_LEN(commands); i++) {
        const char *line = commands[i / 2].line;
        int64_t from_ms, trips;

        (void)sim_run_for(sim, 500);
        from_ms = sim_now_ms(sim);
        cr_assert(*sim_call(sim, 2 + i % 2, line) != '\0');
        trips = (sim_now_ms(sim) - from_ms) / WAN_MS;
        cr_expect(trips == commands[i / 2].trips[i % 2], "%s in dc%zu: %lld",
                  line, 1 + i % 2, (long long)trips);
    }
    sim_free(sim);
}

CASE(wan, info_counts_all_keys_in_either_data_centre)
{
    struct sim *sim = start_sites(8);

    set_keys(sim, 0, 50, "v");
    (void)sim_run_for(sim, WAN_MS);
    for (uint32_t node = 0; node < world.nodes; node++) {
        int64_t from_ms;
        const char *reply;

        STAYS(node, "INFO keyspace", "$");
        STAYS(node, "KULA.VIEW RING", OK);
        from_ms = sim_now_ms(sim);
        reply = sim_call_on(sim, node, node, "INFO keyspace");
        cr_assert(lt(i64, sim_now_ms(sim) - from_ms, WAN_MS / 2));
        cr_expect(strstr(reply, "db0:keys=50,") != NULL, "%u: %s", node, reply);
    }
    sim_free(sim);
}

CASE(wan, a_multi_of_reads_does_not_cross_it)
{
    struct sim *sim = start_sites(8);

    SAYS(sim, 0, "MSET {k}a 1 {k}b 2", OK);
    (void)sim_run_for(sim, 2 * WAN_MS);
    for (uint32_t node = 0; node < world.nodes; node++) {
        int64_t from_ms = sim_now_ms(sim);

        sim_say(sim, node, node, "MULTI\r\nGET {k}a\r\nGET {k}b\r\nEXEC\r\n");
        cr_assert(strstr(sim_hear(sim, node, node, 4),
                         "*2\r\n$1\r\n1\r\n$1\r\n2\r\n") != NULL);
        cr_assert(lt(i64, sim_now_ms(sim) - from_ms, WAN_MS / 2));
    }
    sim_free(sim);
}

/* ---- Without the home ---- */

CASE(wan, locks_fail_at_once_while_the_home_is_lost)
{
    struct sim *sim = start_sites(6);

    for (uint32_t node = 0; node < world.nodes; node += 2)
        sim_crash(sim, node, true);
    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t node = 1; node < world.nodes; node += 2) {
        STAYS(node, "SET page 1", OK);
        STAYS(node, "SET lock 1 NX", "-NOQUORUM");
        STAYS(node, "EVAL \"return redis.call('GET', KEYS[1])\" 1 a", "-NOQ");
        STAYS(node, "RPUSH jobs 1", "-NOQUORUM");
    }
    sim_free(sim);
}

CASE(wan, local_reads_go_on_when_it_is_cut)
{
    struct sim *sim = start_sites(8);
    int64_t until_ms;

    SAYS(sim, 0, "SET page 1", OK);
    (void)sim_run_for(sim, 2 * WAN_MS);
    sim_partition(sim, DC1, DC2);
    until_ms = sim_now_ms(sim) + 5000;
    for (uint32_t node = 1; sim_now_ms(sim) < until_ms; node = (node + 2) % 8)
        cr_assert(lt(i64, timed(node, "GET page", "$1\r\n1"), 500));
    sim_free(sim);
}

CASE(wan, strict_reads_do_not)
{
    struct sim *sim = start_sites(6);

    STAYS(1, "KULA.QUORUM MODE strict", OK);
    sim_partition(sim, DC1, DC2);
    (void)sim_run_for(sim, 1500);
    SAYS(sim, 0, "SET page 1", OK);
    (void)timed(1, "GET page", "-NOQUORUM");
    sim_free(sim);
}

/* ---- Own writes ---- */

/* The replies to `node` overtake the entries. Count its stale reads. */
static uint32_t
count_stale_reads(uint32_t node)
{
    uint32_t stale = 0;
    char expected[32];

    delay_all_but(node, WAN_MS);
    for (uint32_t i = 100; i < 120; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SET {k}a %u", i);
        (void)snprintf(expected, sizeof(expected), "$3\r\n%u\r\n", i);
        cr_assert(lt(i64, timed(node, line, OK), 3 * WAN_MS));
        /* Frequent reads take leases. */
        for (uint32_t k = 0; k < i % 7 + 1; k++) {
            int64_t from_ms = sim_now_ms(world.sim);

            stale +=
                strcmp(sim_call(world.sim, node, "GET {k}a"), expected) != 0;
            cr_assert(lt(i64, sim_now_ms(world.sim) - from_ms, 2 * WAN_MS));
        }
    }
    return stale;
}

CASE(wan, reads_through_a_node_see_its_writes)
{
    struct sim *sim = start_sites(8);

    for (uint32_t node = 1; node < world.nodes; node += 2)
        cr_assert(eq(u32, count_stale_reads(node), 0));
    sim_free(sim);
}

CASE(wan, a_lock_covers_the_keys_with_its_tag)
{
    struct sim *sim = start_sites(8);
    uint32_t node = remote_outsider("{k}");

    delay_all_but(node, 2 * WAN_MS);
    STAYS(0, "SET {k}data 1", OK);
    (void)timed(node, "SET {k}lock 1 NX", OK);
    STAYS(node, "GET {k}data", "$1\r\n1");
    sim_free(sim);
}

/* A safe write waits for a majority, whatever the scope of its key. The feeder
 * completes that, long before its neighbours have the entry. */
CASE(wan, a_safe_write_is_seen_under_the_scope_of_a_prefix)
{
    struct sim *sim = start_sites(6);

    SAYS(sim, 0, "KULA.PREFIX SET k R 1 SCOPE local CONDITIONAL-WRITES safe",
         OK);
    SAYS(sim, 0, "CONFIG SET scope all", OK);
    for (uint32_t from = 1; from < world.nodes; from += 2) {
        for (uint32_t to = 1; to < world.nodes; to += 2)
            sim_slow(sim, from, to, 2 * (int64_t)WAN_MS);
    }
    (void)sim_run_for(sim, 3000);
    for (uint32_t node = 1; node < world.nodes; node += 2) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SET k%u 1 NX", node);
        (void)timed(node, line, OK);
        (void)snprintf(line, sizeof(line), "GET k%u", node);
        STAYS(node, line, "$1\r\n1");
    }
    sim_free(sim);
}

/* The links of dc2's owners get slower in steps, and so stay alive. */
CASE(wan, a_late_copy_delays_one_reply_and_fails_none)
{
    struct sim *sim = start_sites(8);
    uint32_t node = remote_outsider("{k}"), held = 0;
    int64_t from_ms;

    SAYS(sim, 0, "CONFIG SET quorum-timeout-ms 300", OK);
    for (int64_t ms = 50; ms <= 1500; ms += 25) {
        delay_all_but(node, ms);
        (void)sim_run_for(sim, 200);
    }
    for (uint32_t i = 0; i < 40; i++)
        held += timed(node, "INCR {k}n", ":") > 3 * WAN_MS;
    cr_assert(le(u32, held, 1));
    delay_all_but(node, WAN_MS);
    cr_assert(ordered_settle(&world), "%s", world.failure);
    from_ms = sim_now_ms(sim);
    (void)sim_run(sim, from_ms + DETECTED_MS);
    cr_assert(eq(u32, count_stale_reads(node), 0));
    sim_free(sim);
}

/* The reply has crossed, but its entry never does. */
CASE(wan, a_held_reply_survives_a_cut)
{
    struct sim *sim = start_sites(8);
    uint32_t node = remote_outsider("{k}");
    int64_t from_ms;

    SAYS(sim, 0, "CONFIG SET quorum-timeout-ms 300", OK);
    (void)sim_run_for(sim, 3000);
    STAYS(node, "PING", "+PONG");
    sim_partition(sim, DC1, DC2 & ~(1U << node));
    from_ms = sim_now_ms(sim);
    sim_say(sim, node, node, "INCR {k}n\r\n");
    cr_assert(strcmp(sim_hear(sim, node, node, 1), ":1\r\n") == 0);
    cr_assert(ge(i64, sim_now_ms(sim) - from_ms, HOLD_MS));
    cr_assert(lt(i64, timed(node, "INCR {k}n", ":2"), 2 * WAN_MS));
    sim_free(sim);
}

CASE(wan, a_handover_does_not_hold_a_reply_for_long)
{
    struct sim *sim = start_sites(6);

    for (uint32_t i = 0; i < 120; i++) {
        char line[64];

        if (i % 20 == 0) {
            (void)snprintf(
                line, sizeof(line), "KULA.TOPOLOGY PRIMARIES %s %u\r\n",
                i % 40 == 0 ? "off" : "on", ordered_number(&world, i / 40 * 2));
            sim_say(sim, 0, 0, line);
        }
        (void)snprintf(line, sizeof(line), "SET a %u", 100 + i);
        cr_assert(lt(i64, timed(1, line, OK), 6 * WAN_MS));
        (void)snprintf(line, sizeof(line), "$3\r\n%u", 100 + i);
        (void)timed(1, "GET a", line);
    }
    cr_assert(strchr(sim_hear(sim, 0, 0, 6), '-') == NULL);
    sim_free(sim);
}

/* The home notices the loss of its primary first, and dc2 goes on reading. */
CASE(wan, a_read_at_home_is_not_relayed_to_a_stale_copy)
{
    struct sim *sim = start_sites(6);
    uint32_t primary = 0;

    while (ordered_number(&world, primary) != sets_primary(sim_sets(sim, 0), 0))
        primary += 2;
    STAYS(primary, "SET k a", OK);
    (void)sim_run_for(sim, 2 * (int64_t)WAN_MS);
    sim_partition(sim, 1U << primary, DC2 & 0x3f);
    STAYS(primary, "SET k b", OK);
    sim_crash(sim, primary, false);
    (void)sim_run_for(sim, 10);
    (void)timed((primary + 2) % 6, "GET k", "$1\r\nb");
    sim_free(sim);
}

/* With two copies at home, all of the follower's relays are remote. */
CASE(wan, a_remote_relay_does_not_answer_from_its_own_copy)
{
    for (uint32_t is_crash = 0; is_crash < 2; is_crash++) {
        struct sim *sim = start_with_copies(4, 2, 1);
        uint32_t primary =
            ordered_number(&world, 0) == sets_primary(sim_sets(sim, 0), 0) ? 0
                                                                           : 2;
        uint32_t follower = 2 - primary;

        STAYS(follower, "SET k a", OK);
        (void)sim_run_for(sim, 2 * (int64_t)WAN_MS);
        if (is_crash) {
            sim_partition(sim, 1U << primary, DC2 & 0xf);
        } else {
            /* The relays must still reach the primary for the follower. */
            sim_partition(sim, 1U << primary, 1U << follower);
            (void)sim_run_for(sim, DETECTED_MS);
        }
        (void)timed(follower, "SET k b", OK);
        if (is_crash) sim_crash(sim, primary, false);
        (void)sim_run_for(sim, 10);
        (void)timed(follower, "GET k", "$1\r\nb");
        sim_free(sim);
    }
}

/* Only one owner is cut off from the home. A neighbour relays its commands, and
 * gets the replies before its feeder has the entries. */
CASE(wan, a_nearby_relay_does_not_answer_from_its_own_copy)
{
    for (uint32_t pair = 0; pair < 6; pair++) {
        struct sim *sim = start_sites(6);
        uint32_t node = 1 + pair / 2 * 2;

        delay_all_but((node + 2 + pair % 2 * 2) % 6, 2 * (int64_t)WAN_MS);
        sim_partition(sim, DC1 & 0x3f, 1U << node);
        (void)sim_run_for(sim, DETECTED_MS);
        for (uint32_t i = 1; i <= 5; i++) {
            char expected[16];

            (void)timed(node, "INCR n", ":");
            (void)snprintf(expected, sizeof(expected), "$1\r\n%u", i);
            (void)timed(node, "GET n", expected);
        }
        sim_free(sim);
    }
}

/* A large entry is slow to reach both followers at home, so remote owners
 * confirm it. The reply overtakes it on another worker's link. */
CASE(wan, a_follower_at_home_sees_a_write_that_remote_owners_confirmed)
{
    enum { BYTES = 100 * 1000, BYTES_PER_MS = 150, WORKERS = 2 };
    struct sim *sim = start_with_copies(6, 3, WORKERS);
    uint32_t primary = 0, follower;
    struct buf line = {0};

    while (ordered_number(&world, primary) != sets_primary(sim_sets(sim, 0), 0))
        primary += 2;
    follower = (primary + 2) % 6;
    sim_limit(sim, primary, follower, BYTES_PER_MS);
    sim_limit(sim, primary, (primary + 4) % 6, BYTES_PER_MS);
    for (uint32_t i = 0; i < WORKERS; i++) {
        line.used = 0;
        buf_must_printf(&line, "SET k%u %0*d", i, BYTES, 0);
        buf_must_add(&line, "", 1);
        cr_assert(strcmp(sim_call_on(sim, follower, i, line.data), OK) == 0);
        (void)snprintf(line.data, line.used, "EXISTS k%u", i);
        cr_expect(strcmp(sim_call_on(sim, follower, i, line.data), ":1\r\n") ==
                  0);
        (void)sim_run_for(sim, HOLD_MS);
    }
    buf_deinit(&line);
    sim_free(sim);
}

/* ---- Feeders and traffic ---- */

static uint64_t
sent_to_dc2(void)
{
    static const char field[] = "sent_bytes=";
    const char *line =
        strstr(sim_call(world.sim, 0, "INFO ring"), "datacenter_dc2:");

    cr_assert(line != NULL);
    return strtoull(strstr(line, field) + strlen(field), NULL, 10);
}

CASE(wan, sent_bytes_do_not_fall_when_a_member_is_removed)
{
    struct sim *sim = start_sites(8);
    uint64_t sent;
    char line[64];

    set_keys(sim, 0, 200, "v");
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY REMOVE %u",
                   ordered_number(&world, 7));
    sim_crash(sim, 7, false);
    (void)sim_run_for(sim, DETECTED_MS);
    sent = sent_to_dc2();
    cr_assert(gt(u64, sent, 0));
    cr_assert(strstr(sim_call(sim, 0, line), "description") != NULL);
    for (uint32_t i = 0; i < 100; i++) {
        uint64_t before = sent;

        sent = sent_to_dc2();
        cr_assert(ge(u64, sent, before));
        (void)sim_run_for(sim, 100);
    }
    cr_assert(strstr(sim_call(sim, 0, "INFO ring"), "dc2:nodes=3,") != NULL);
    sim_free(sim);
}

/* Six nodes have one set. */
static uint32_t
find_feeder(void)
{
    uint32_t node = 1;

    while (summary_totals(sim_sets(world.sim, node)).fed_slots != 0) {
        node += 2;
        cr_assert(lt(u32, node, world.nodes));
    }
    return node;
}

static char feeder_lines[512];

static void
keep_feeder_line(void *context, const char *line)
{
    size_t used = strlen(feeder_lines);

    (void)context;
    if (strstr(line, "feeder") != NULL)
        (void)snprintf(feeder_lines + used, sizeof(feeder_lines) - used, "%s",
                       line);
}

CASE(wan, a_failed_feeder_is_logged_once_with_the_reason)
{
    for (uint32_t is_slow = 0; is_slow < 2; is_slow++) {
        struct sim *sim = start_sites(6);
        uint32_t feeder = find_feeder(), fed = (feeder + 2) % 6;
        char expected[96];

        (void)snprintf(expected, sizeof(expected),
                       "replica sets: giving up node %u as a feeder: %s",
                       ordered_number(&world, feeder),
                       is_slow ? "it has stalled" : "it is unreachable");
        feeder_lines[0] = '\0';
        sim_sets(sim, fed)->config.log = keep_feeder_line;
        if (is_slow) {
            /* With these timeouts, a link that takes a second is not silent. */
            SAYS(sim, 0, "CONFIG SET node-timeout-ms 18000", OK);
            sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "6000");
            (void)sim_run_for(sim, 3000);
            delay_all_but(fed, 1000);
        } else {
            sim_crash(sim, feeder, false);
        }
        SAYS(sim, 0, "SET k 1", OK);
        (void)sim_run_for(sim, 3000);
        cr_assert(strcmp(feeder_lines, expected) == 0, "%s", feeder_lines);
        sim_free(sim);
    }
}

static bool
grow_heads(void *self)
{
    (void)self;
    return true;
}

/* Move a key where a disk tier keeps the headers that it pages out. The slot
 * must be locked. */
static void
page_out(struct store *store, const struct store_key *key)
{
    static alignas(4096) char memory[MAPPED_HEAP_GROWTH];
    struct place place = lookup_key(store, key).place;
    struct object *object = place_object(place);
    size_t bytes = object_bytes(object);
    void *cell;

    store->heads =
        mapped_heap_new(&(struct mapped_heap_memory){memory, grow_heads, NULL});
    cell = mapped_heap_take(store->heads, bytes);
    memcpy(cell, object, bytes);
    place_set_object(place, cell);
    heap_give(store->heap, object, bytes);
    store->paged_count++;
}

/* The routine scrub cannot check the digest of a slot with paged headers. */
CASE(wan, a_wrong_digest_at_the_feeder_does_not_stall_a_refill)
{
    struct sim *sim = start_sites(6);
    uint32_t feeder = find_feeder(), fed = (feeder + 2) % 6;
    struct store *store = sim_store(sim, feeder);
    const struct store_key paged = store_key(store, 0, BYTES_LIT("{k}a"));
    const struct store_key lost = store_key(store, 0, BYTES_LIT("{k}b"));

    SAYS(sim, 0, "MSET {k}a 1 {k}b 2", OK);
    (void)sim_run_for(sim, 1000);
    store_lock(store, paged.slot);
    page_out(store, &paged);
    cr_assert(store_damage_drop(store, &lost));
    store_unlock(store, paged.slot);
    (void)sim_run_for(sim, 8000);
    cr_assert(eq(u64, sets_status(sim_sets(sim, feeder))->damaged, 0));

    sim_crash(sim, fed, false);
    sim_start(sim, fed);
    (void)sim_run_for(sim, 15000);
    cr_assert(eq(u64, sets_status(sim_sets(sim, feeder))->damaged, 1));
    cr_assert(!summary_totals(sim_sets(sim, fed)).is_repairing);
    SAYS(sim, fed, "GET {k}b", "$1\r\n2\r\n");
    sim_free(sim);
}
