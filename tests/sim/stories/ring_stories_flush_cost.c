/*
 * A flush leaves empty slots and other databases alone, and still outdates the
 * provisional writes before it.
 */
#include "cluster/replication/host/state.h"
#include "sim/stories/story.h"

enum { NODES = 5, KEYS = 32, SEED = 2000000001, DETECTION_MS = 9000 };

static uint32_t
count_floors(struct sim *sim, uint32_t node)
{
    const struct store *store = sim_store(sim, node);
    uint32_t count = 0;

    for (uint32_t slot = 0; slot < store_slot_count(store); slot++)
        count += store_floor(store, slot, 0).bits != 0;
    return count;
}

CASE(ring_flush, visits_only_the_slots_of_its_database)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, SEED);

    SAYS(sim, 1, "SELECT 1", "+OK\r\n");
    set_keys(sim, 1, 200, "other");
    SAYS(sim, 0, "SET page 1", "+OK\r\n");
    SAYS(sim, 0, "FLUSHDB", "+OK\r\n");
    SAYS(sim, 2, "EXISTS page", ":0\r\n");
    is_equal(sim, NODES);
    for (uint32_t i = 0; i < NODES; i++)
        cr_assert(count_floors(sim, i) <=
                  sets_status(sim_sets(sim, i))->count + 1);
    has_keys(sim, 1, 200, "other");
    sim_free(sim);
}

/* The coordinator stops while the set of slot 0 is held. "{06S}" is in it. */
CASE(ring_flush, holds_only_its_own_database)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, SEED);
    uint32_t owners[3], outsider = 0;

    owners_of(sim, NODES, "{06S}", owners);
    while (outsider == owners[0] || outsider == owners[1] ||
           outsider == owners[2])
        outsider++;
    SAYS(sim, owners[0], "SET {06S} old", "+OK\r\n");
    sim_say(sim, outsider, 0, "FLUSHDB\r\n");
    for (uint32_t ms = 0; sim_sets(sim, owners[0])->ledgers.prepares == 0; ms++)
        cr_assert(ms < 1000 && sim_run_for(sim, 1));
    sim_pause(sim, outsider, sim_now_ms(sim) + 300);
    sim_say(sim, owners[0], 1,
            "SELECT 1\r\nEVAL \"redis.call('SELECT', 0) return "
            "redis.call('EXISTS', KEYS[1])\" 1 {06S}\r\n");
    sim_say(sim, owners[1], 1, "SELECT 3\r\nSET {06S}a 1\r\nMOVE {06S}a 0\r\n");
    sim_say(sim, owners[2], 1,
            "SELECT 3\r\nMULTI\r\nSELECT 0\r\nSET {06S}b 1\r\nEXEC\r\n");
    sim_say(sim, owners[0], 2, "EXISTS {06S}\r\n");
    for (uint32_t i = 0; i < 3; i++) {
        SAYS(sim, owners[i], "SELECT 2", "+OK\r\n");
        SAYS(sim, owners[i], "SET {06S} new", "+OK\r\n");
        SAYS(sim, owners[i], "GET {06S}", "$3\r\nnew\r\n");
    }
    cr_assert(sim_is_paused(sim, outsider));
    cr_assert(store_count(sim_store(sim, owners[0]), 0) == 1);
    cr_assert(strcmp(sim_hear(sim, outsider, 0, 1), "+OK\r\n") == 0);
    cr_assert(strcmp(sim_hear(sim, owners[0], 1, 2), "+OK\r\n:0\r\n") == 0);
    cr_assert(strcmp(sim_hear(sim, owners[0], 2, 1), ":0\r\n") == 0);
    SAYS(sim, owners[0], "GET {06S}", "$3\r\nnew\r\n");
    is_equal(sim, NODES);
    sim_free(sim);
}

/* The others expect no writes from one node, because their W is 2. */
static void
isolate_with_w_1(struct sim *sim, uint32_t node)
{
    SAYS(sim, node, "KULA.QUORUM R 1 W 1", "+OK\r\n");
    sim_partition(sim, 1U << node, 7 ^ 1U << node);
    (void)sim_run_for(sim, DETECTION_MS);
}

CASE(ring_flush, outdates_earlier_sloppy_writes_to_empty_slots)
{
    struct sim *sim = ring_with_logs(&SLOPPY, 3, SEED, &QUICK);

    isolate_with_w_1(sim, 2);
    set_keys(sim, 2, KEYS, "old");
    SAYS(sim, 2, "HSET hash old 1", ":1\r\n");
    SAYS(sim, 2, "INCR counter", ":1\r\n");
    SAYS(sim, 0, "FLUSHDB", "+OK\r\n");
    SAYS(sim, 0, "HSET hash new 1", ":1\r\n");
    SAYS(sim, 0, "INCR counter", ":1\r\n");
    SAYS(sim, 2, "SET later 1", "+OK\r\n");
    for (uint32_t i = 0; i < 2; i++) {
        sim_crash(sim, i, false);
        sim_start(sim, i);
    }
    (void)sim_run_for(sim, DETECTION_MS);
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 1, "DBSIZE", ":3\r\n");
    SAYS(sim, 1, "HKEYS hash", "*1\r\n$3\r\nnew\r\n");
    SAYS(sim, 1, "MGET counter later", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
    sim_free(sim);
}

CASE(ring_flush, outdates_the_earlier_fields_of_a_sloppy_hash)
{
    struct sim *sim = ring_of(&SLOPPY, 3, SEED);

    isolate_with_w_1(sim, 2);
    SAYS(sim, 2, "HSET hash old 1", ":1\r\n");
    SAYS(sim, 0, "FLUSHDB", "+OK\r\n");
    SAYS(sim, 2, "HSET hash new 1", ":1\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "HKEYS hash", "*1\r\n$3\r\nnew\r\n");
    sim_free(sim);
}

/* All nodes answer, but the writer cannot reach the primary yet. */
CASE(ring_flush, outdates_sloppy_writes_on_their_way)
{
    struct sim *sim = ring_of(&SLOPPY, 3, SEED);
    uint32_t owners[3];

    owners_of(sim, 3, "any", owners);
    isolate_with_w_1(sim, owners[2]);
    set_keys(sim, owners[2], KEYS, "old");
    sim_heal(sim);
    sim_partition(sim, 1U << owners[2], 1U << owners[0]);
    (void)sim_run_for(sim, 2000);
    cr_assert(sets_status(sim_sets(sim, owners[2]))->has_undelivered);
    SAYS(sim, owners[1], "FLUSHDB", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

CASE(ring_flush, visits_all_slots_if_a_node_has_just_fallen_silent)
{
    struct sim *sim = ring_of(&SLOPPY, 3, SEED);
    uint32_t owners[3];

    owners_of(sim, 3, "any", owners);
    sim_partition(sim, 1U << owners[2], 7 ^ 1U << owners[2]);
    SAYS(sim, owners[0], "FLUSHDB", "+OK\r\n");
    cr_assert(eq(u32, count_floors(sim, owners[0]),
                 store_slot_count(sim_store(sim, 0))));
    sim_free(sim);
}

CASE(ring_flush, keeps_later_sloppy_writes_of_a_node_with_a_slow_clock)
{
    struct sim *sim = ring_of(&SLOPPY, 3, SEED);
    uint32_t owners[3];

    owners_of(sim, 3, "any", owners);
    SAYS(sim, owners[0], "FLUSHDB", "+OK\r\n");
    (void)sim_run_for(sim, 100);
    isolate_with_w_1(sim, owners[2]);
    sim_clock_jump(sim, owners[2], -DETECTION_MS - 1000);
    set_keys(sim, owners[2], KEYS, "new");
    sim_clock_jump(sim, owners[2], DETECTION_MS + 1000);
    sim_heal(sim);
    is_equal(sim, 3);
    has_keys(sim, owners[0], KEYS, "new");
    sim_free(sim);
}
