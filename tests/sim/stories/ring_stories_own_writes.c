/* A client sees its own provisional writes when a lost quorum returns. */
#include "sim/stories/outage_scene.h"

#include "cluster/replication/host/state.h"
#include "sim/slow_handoff.h"

#include <stdio.h>

enum { LARGE_VALUES = 100 };

/* Write large values to k's set, and name a key in a later slot than theirs. */
static void
delay_delivery(const struct scene *scene, uint32_t values, char last[16])
{
    enum { BYTES = 100 * 1000 };
    struct store *store = sim_store(scene->sim, scene->lone);
    struct sets *sets = sim_sets(scene->sim, scene->lone);
    uint64_t set = sets_id(sets, store_key(store, 0, BYTES_LIT("k")).slot);
    uint32_t last_slot = store_slot_count(store) - 1;
    struct buf line = {0};

    while (sets_id(sets, last_slot) != set)
        last_slot--;
    last[0] = '\0';
    for (uint32_t i = 0, count = 0; count < values || last[0] == '\0'; i++) {
        char key[16];
        uint32_t slot;

        (void)snprintf(key, sizeof(key), "large%u", i);
        slot = store_key(store, 0, bytes_str(key)).slot;
        if (slot == last_slot) memcpy(last, key, sizeof(key));
        if (slot == last_slot || sets_id(sets, slot) != set) continue;
        line.used = 0;
        buf_must_printf(&line, "SET %s %0*d", key, BYTES, 0);
        buf_must_add(&line, "", 1);
        SAYS(scene->sim, scene->others[1], line.data, "+OK\r\n");
        count++;
    }
    buf_deinit(&line);
}

static void
await_quorum(const struct scene *scene, uint32_t node)
{
    uint32_t slot =
        store_key(sim_store(scene->sim, node), 0, BYTES_LIT("k")).slot;

    for (uint32_t ms = 0; !sets_is_ordered(sim_sets(scene->sim, node), slot);
         ms++) {
        cr_assert(lt(u32, ms, UP_MS));
        (void)sim_run_for(scene->sim, 1);
    }
}

/* The write is provisional, and the read follows the quorum's return at once.
 */
static void
reads_own_write(bool is_at_owner, const char *write, const char *read,
                const char *reply)
{
    struct scene scene = scene_of(&SLOPPY, 806);
    uint32_t node = is_at_owner ? scene.lone : scene.others[0];

    cut_for(&scene, LONG_MS);
    if (strcmp(write, "FLUSHALL") == 0) /* it takes no stand-ins */
        (void)sim_call_on(scene.sim, node, 0, "KULA.QUORUM W 1");
    cr_assert(sim_call_on(scene.sim, node, 0, write)[0] != '-', "%s", write);
    for (uint32_t from = 0; from < NODES; from++) {
        if (from != node || is_at_owner) {
            sim_slow(scene.sim, from, scene.primary, 30);
            sim_slow(scene.sim, from, scene.follower, 30);
        }
    }
    sim_heal(scene.sim);
    await_quorum(&scene, node);
    SAYS(scene.sim, node, read, reply);
    is_equal(scene.sim, NODES);
    sim_free(scene.sim);
}

CASE(ring_outages, a_node_reads_its_own_writes_when_the_quorum_returns)
{
    for (uint32_t is_at_owner = 0; is_at_owner < 2; is_at_owner++) {
        reads_own_write(is_at_owner, "SET k new", "GET k", "$3\r\nnew\r\n");
        reads_own_write(is_at_owner, "DEL k", "SET k 1 NX", "+OK\r\n");
        reads_own_write(is_at_owner, "MSET a 1 b 2 k 3", "MGET a b k",
                        "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n");
        reads_own_write(is_at_owner, "HSET {k}h f v", "HLEN {k}h", ":1\r\n");
        reads_own_write(is_at_owner, "SET k new",
                        "EVAL \"return redis.call('GET',KEYS[3])\" 3 a b k",
                        "$3\r\nnew\r\n");
        reads_own_write(is_at_owner, "FLUSHALL", "EXISTS k", ":0\r\n");
    }
}

/* The write is last in a long delivery. Another node than the writer's uses it
 * as soon as it finds the primary. */
static void
uses_write_of_outage(bool is_freeze, bool is_at_returner)
{
    struct scene scene = scene_of(&SLOPPY, 830);
    struct sim *sim = scene.sim;
    uint32_t node = is_at_returner ? scene.follower : scene.others[0];
    int64_t end_ms = sim_now_ms(sim) + 2 * LONG_MS;
    char key[16], line[32];

    if (is_freeze) {
        sim_pause(sim, scene.primary, end_ms);
        sim_pause(sim, scene.follower, end_ms);
        (void)sim_run_for(sim, LONG_MS);
    } else {
        cut_for(&scene, LONG_MS);
    }
    delay_delivery(&scene, LARGE_VALUES, key);
    (void)snprintf(line, sizeof(line), "SET %s new", key);
    SAYS(sim, scene.others[1], line, "+OK\r\n");
    for (uint32_t from = 0; from < NODES; from++) {
        if (scene.away >> from & 1) continue;
        sim_slow(sim, from, scene.primary, 40);
        sim_slow(sim, from, scene.follower, 40);
    }
    (void)sim_run_for(sim, end_ms + 5 - sim_now_ms(sim));
    if (!is_freeze) sim_heal(sim);
    await_quorum(&scene, node);
    (void)snprintf(line, sizeof(line), "APPEND %s +", key);
    SAYS(sim, node, line, ":4\r\n");
    is_equal(sim, NODES);
    (void)snprintf(line, sizeof(line), "GET %s", key);
    SAYS(sim, node, line, "$4\r\nnew+\r\n");
    (void)sim_run_for(sim, 1000);
    cr_expect(sim_sets(sim, node)->peer_writes.holders == NULL);
    sim_free(sim);
}

CASE(ring_outages, every_node_sees_the_writes_of_an_outage_when_it_ends)
{
    uses_write_of_outage(true, false);
    uses_write_of_outage(false, false);
}

CASE(ring_outages, a_node_that_wakes_waits_for_the_writes_that_it_has_missed)
{
    uses_write_of_outage(true, true);
}

/* End an outage that has replaced k by two keys. Only the slots that
 * somebody asks for are delivered, so nothing is seen by luck. */
static void
end_outage_without_handoff(const struct scene *scene, uint32_t writer,
                           uint32_t reader)
{
    struct sim *sim = scene->sim;

    sim_set_setting(sim, SETTING_SEARCH, "yes");
    SAYS_SOON(sim, 0, "FT.CREATE i SCHEMA n NUMERIC", "+OK\r\n");
    cut_for(scene, LONG_MS);
    SAYS(sim, writer, "DEL k", ":1\r\n");
    SAYS(sim, writer, "HSET {k}a n 1", ":1\r\n");
    SAYS(sim, writer, "SET {k}c x", "+OK\r\n");
    (void)sim_run_for(sim, 500);
    for (uint32_t node = 0; node < NODES; node++) {
        if (scene->left >> node & 1) postpone_handoff(sim, node, UP_MS);
    }
    sim_heal(sim);
    await_quorum(scene, reader);
}

static const struct {
    const char *line, *reply; /* a part of it */
} UNNAMED_KEYS[] = {
    {"DBSIZE", ":2\r\n"},
    {"KEYS k", "*0\r\n"},
    {"SCAN 0 MATCH *a COUNT 100", "*1\r\n$4\r\n{k}a\r\n"},
    {"RANDOMKEY", "$4\r\n{k}"},
    {"FT.SEARCH i * LIMIT 0 0", "*1\r\n:1\r\n"},
    {"EVAL \"return redis.call('DBSIZE')\" 0", ":2\r\n"},
    {"EVAL \"return redis.call('APPEND','{k}c','+')\" 0", ":2\r\n"},
    {"EVAL_RO \"return redis.call('EXISTS','k')\" 0", ":0\r\n"},
};

static void
sees_new_keys(struct sim *sim, uint32_t node, uint32_t row)
{
    const char *reply = sim_call(sim, node, UNNAMED_KEYS[row].line);

    cr_assert(strstr(reply, UNNAMED_KEYS[row].reply) != NULL, "%s: %s",
              UNNAMED_KEYS[row].line, reply);
}

CASE(ring_outages, commands_that_name_no_key_see_the_writes_of_an_outage)
{
    for (uint32_t i = 0; i < ARRAY_LEN(UNNAMED_KEYS); i++) {
        struct scene scene = scene_of(&SLOPPY, 834);

        end_outage_without_handoff(&scene, scene.others[1], scene.others[0]);
        sees_new_keys(scene.sim, scene.others[0], i);
        sim_free(scene.sim);
    }
}

/* In a ring of one set, scripts run at the primary, and leases serve listings.
 */
CASE(ring_outages, so_do_those_in_a_ring_of_one_set)
{
    const struct sim_ring ring = {.replicas = 3, .net_delay_ms = 1};

    for (uint32_t i = 0; i < ARRAY_LEN(UNNAMED_KEYS); i++) {
        struct sim *sim = ring_of(&ring, 3, 835);
        uint32_t primary = primary_of(sim, 0, 3, "k"), lone = (primary + 1) % 3;
        struct scene scene = {
            .sim = sim, .away = 7 & ~(1U << lone), .left = 1U << lone};

        SAYS(sim, lone, "CONFIG SET sloppy-quorum 1", "+OK\r\n");
        SAYS(sim, lone, "SET k old", "+OK\r\n");
        end_outage_without_handoff(&scene, lone, lone);
        (void)sim_run_for(sim, 2000);
        sees_new_keys(sim, (primary + 2) % 3, i);
        sim_free(sim);
    }
}

/* Each key names the next, so no dry run can find them. */
CASE(ring_outages, a_script_does_not_restart_for_each_write_of_an_outage)
{
    struct scene scene = scene_of(&SLOPPY, 836);
    uint32_t node = scene.others[0];
    long before;

    cut_for(&scene, LONG_MS);
    for (uint32_t i = 0; i < 60; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SET %u %u", i, i + 1);
        SAYS(scene.sim, node, line, "+OK\r\n");
    }
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, LONG_MS);
    before = ring_info(scene.sim, node, "transaction_restarts");
    SAYS(scene.sim, node,
         "EVAL \"local key = 0 for i = 1, 60 do key = redis.call('GET', key) "
         "end return key\" 0",
         "$2\r\n60\r\n");
    cr_expect(lt(
        long, ring_info(scene.sim, node, "transaction_restarts") - before, 6));
    sim_free(scene.sim);
}

/* The old primary has taken the write. It reaches its followers again, and so
 * resumes, before it hears that they have elected another. */
CASE(ring_outages, a_replaced_primary_that_resumes_still_announces_its_writes)
{
    for (int64_t ms = 70; ms < 120; ms += 30) {
        struct scene scene = scene_of(&SLOPPY, 832);
        struct sim *sim = scene.sim;
        uint32_t node = scene.others[0];
        int64_t end_ms = sim_now_ms(sim) + LONG_MS;

        sim_pause(sim, scene.lone, end_ms);
        sim_pause(sim, scene.follower, end_ms);
        (void)sim_run_for(sim, LONG_MS - 1000);
        SAYS(sim, scene.primary, "SET k new", "+OK\r\n");
        sim_slow(sim, scene.primary, scene.lone, 20);
        sim_slow(sim, scene.primary, scene.follower, 20);
        (void)sim_run(sim, end_ms + ms);
        SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
        sim_free(sim);
    }
}

static void
cut_pair(struct sim *sim, uint32_t one, uint32_t other, bool is_cut)
{
    sim_cut(sim, one, other, is_cut);
    sim_cut(sim, other, one, is_cut);
}

/* The old primary and a stand-in take a write, while the other owners elect a
 * new one. The fifth node then changes to their side. Return that node. */
static uint32_t
leave_holders(const struct scene *scene)
{
    struct sim *sim = scene->sim;
    uint32_t owners = 1U << scene->follower | 1U << scene->lone, reader;
    const struct sets *first = sim_sets(sim, scene->others[0]);

    sim_partition(sim, owners, ((1U << NODES) - 1) & ~owners);
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, scene->primary, "SET k new", "+OK\r\n");
    reader = scene->others[first->sloppy.hints.unclean_count > 0];
    cut_pair(sim, reader, scene->follower, false);
    cut_pair(sim, reader, scene->lone, false);
    await_quorum(scene, reader);
    cut_pair(sim, reader, scene->primary, true);
    return reader;
}

static void
reads_new_value_as_links_heal(struct sim *sim, uint32_t reader)
{
    sim_say(sim, reader, 0, "GET k\r\n");
    (void)sim_run_for(sim, AT_ONCE_MS);
    sim_heal(sim);
    hears(sim, reader, 1, "$3\r\nnew\r\n");
    is_equal(sim, NODES);
    sim_free(sim);
}

/* The old primary reaches an owner again, and resumes before it hears of its
 * successor. The stand-in delivers to it. */
CASE(ring_outages, a_hint_is_awaited_although_a_deposed_primary_has_it)
{
    struct scene scene = scene_of(&SLOPPY, 834);
    struct sim *sim = scene.sim;
    uint32_t reader = leave_holders(&scene);
    const struct sets *old = sim_sets(sim, scene.primary);
    uint32_t slot = store_key(old->config.store, 0, BYTES_LIT("k")).slot;

    sim_slow(sim, scene.primary, scene.lone, 50);
    cut_pair(sim, scene.primary, scene.lone, false);
    await_quorum(&scene, scene.primary);
    cr_assert(sets_slot_view(old, slot)->primary == old->self,
              "it has heard of its successor too soon");
    cut_pair(sim, scene.primary, scene.lone, true);
    (void)sim_run_for(sim, AT_ONCE_MS);
    reads_new_value_as_links_heal(sim, reader);
}

/* The link that returns makes the primary change, 2 s after the reader has
 * found one. The old primary has yet to deliver. */
CASE(ring_outages, a_late_handover_does_not_end_the_wait_for_a_holder)
{
    struct scene scene = scene_of(&SLOPPY, 832);
    struct sim *sim = scene.sim;
    uint32_t reader = leave_holders(&scene);

    sim_slow(sim, scene.primary, scene.lone, 50);
    sim_slow(sim, scene.lone, scene.primary, 50);
    cut_pair(sim, scene.primary, scene.lone, false);
    await_quorum(&scene, scene.primary);
    await_quorum(&scene, reader);
    reads_new_value_as_links_heal(sim, reader);
}

CASE(ring_outages, marks_end_although_a_member_stays_down)
{
    struct scene scene = scene_of(&SLOPPY, 831);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];

    cut_for(&scene, LONG_MS);
    SAYS(sim, node, "SET k new", "+OK\r\n");
    sim_crash(sim, scene.follower, false);
    sim_heal(sim);
    cr_assert(sim_sets(sim, node)->own_writes.count > 0);
    (void)sim_run_for(sim, 70 * 1000);
    cr_assert(sim_sets(sim, node)->own_writes.count == 0);
    SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
    sim_free(sim);
}

CASE(ring_outages, an_own_write_passes_a_long_delivery)
{
    struct scene scene = scene_of(&SLOPPY, 807);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];
    char key[16], line[32];

    cut_for(&scene, LONG_MS);
    delay_delivery(&scene, 3 * LARGE_VALUES, key);
    (void)snprintf(line, sizeof(line), "SET %s new", key);
    SAYS(sim, node, line, "+OK\r\n");
    for (uint32_t from = 0; from < NODES; from++) {
        if (scene.away >> from & 1) continue;
        sim_slow(sim, from, scene.primary, 100);
        sim_slow(sim, from, scene.follower, 100);
    }
    sim_heal(sim);
    await_quorum(&scene, node);
    (void)snprintf(line, sizeof(line), "GET %s", key);
    SAYS(sim, node, line, "$3\r\nnew\r\n");
    cr_assert(store_count(sim_store(sim, scene.primary), 0) < 3 * LARGE_VALUES);
    is_equal(sim, NODES);
    sim_free(sim);
}

/* The slot itself takes twice as long as a stuck holder is awaited. */
CASE(ring_outages, a_slow_delivery_is_not_given_up)
{
    enum { VALUES = 12, BYTES = 100 * 1000, BYTES_PER_MS = 200 };

    for (uint32_t reader = 0; reader < 2; reader++) {
        struct scene scene = scene_of(&SLOPPY, 837);
        struct sim *sim = scene.sim;
        struct buf line = {0}, exists = {0};

        cut_for(&scene, LONG_MS);
        buf_must_printf(&exists, "EXISTS");
        for (uint32_t i = 0; i < VALUES; i++) {
            line.used = 0;
            buf_must_printf(&line, "SET {k}%u %0*d%c", i, BYTES, 0, '\0');
            SAYS(sim, scene.others[0], line.data, "+OK\r\n");
            buf_must_printf(&exists, " {k}%u", i);
        }
        buf_must_add(&exists, "", 1);
        for (uint32_t from = 0; from < NODES; from++) {
            if (scene.away >> from & 1) continue;
            sim_limit(sim, from, scene.primary, BYTES_PER_MS);
            sim_limit(sim, from, scene.follower, BYTES_PER_MS);
        }
        sim_heal(sim);
        await_quorum(&scene, scene.others[reader]);
        cr_expect(gt(i64,
                     timed(sim, scene.others[reader], exists.data, ":12\r\n"),
                     4000));
        buf_deinit(&line);
        buf_deinit(&exists);
        sim_free(sim);
    }
}

/* The holder finds the primary before the client's node hears of that. */
CASE(ring_outages, a_relayed_write_does_not_pass_an_own_write)
{
    struct scene scene = scene_of(&SLOPPY, 816);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];
    char key[16], line[32];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    cut_for(&scene, LONG_MS);
    delay_delivery(&scene, LARGE_VALUES, key);
    (void)snprintf(line, sizeof(line), "HSET %s f v", key);
    SAYS(sim, node, line, ":1\r\n");
    for (uint32_t from = 0; from < NODES; from++) {
        if (from == node) continue;
        sim_slow(sim, from, node, 100);
        if (!(scene.away >> from & 1)) sim_slow(sim, from, scene.primary, 100);
    }
    sim_heal(sim);
    sim_partition(sim, scene.away, 1U << node);
    await_quorum(&scene, scene.lone);
    (void)snprintf(line, sizeof(line), "HDEL %s f", key);
    SAYS(sim, node, line, ":1\r\n");
    sim_free(sim);
}

/* The client's node reaches a fork, and the primary only through a follower. */
static struct scene
scene_with_relay(void)
{
    struct scene scene = scene_of(&SLOPPY, 840);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    /* No side has a majority, so none declares the primary DOWN. */
    sim_partition(sim, 1U << scene.others[1], 1U << node | 1U << scene.lone);
    cut_for(&scene, LONG_MS);
    SAYS(sim, node, "GET k", "$3\r\nold\r\n");
    sim_cut(sim, node, scene.follower, false);
    sim_cut(sim, scene.follower, node, false);
    for (uint32_t ms = 0; sim_call(sim, node, "SET k 5 XX")[0] == '-'; ms++) {
        cr_assert(lt(u32, ms, UP_MS));
        (void)sim_run_for(sim, 1);
    }
    SAYS(sim, node, "GET k", "$1\r\n5\r\n");
    return scene;
}

CASE(ring_outages, a_write_through_a_relay_is_not_sought_in_a_fork)
{
    struct scene scene = scene_with_relay();
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];

    SAYS(sim, node, "INCR k", ":6\r\n");
    /* The relay returns without keys or a quorum, so the fork serves again. */
    sim_crash(sim, scene.follower, false);
    sim_partition(sim, 1U << scene.primary, 1U << scene.follower);
    (void)sim_run_for(sim, BLIP_MS);
    sim_start(sim, scene.follower);
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "GET k", "$3\r\nold\r\n");
    SAYS(sim, node, "SET k new", "+OK\r\n");
    sim_heal(sim);
    await_quorum(&scene, node);
    SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
    is_equal(sim, NODES);
    sim_free(sim);
}

/* The relay stays reachable, so only its answer shows that it cannot serve. */
CASE(ring_outages, a_relay_without_a_quorum_is_given_up)
{
    struct scene scene = scene_with_relay();
    struct sim *sim = scene.sim;

    sim_partition(sim, 1U << scene.primary, 1U << scene.follower);
    (void)timed(sim, scene.others[0], "GET k", "$3\r\nold\r\n");
    sim_free(sim);
}

/* A stand-in delivers the write, while the client's node finds only a fork. */
CASE(ring_outages, a_committed_own_write_is_not_sought_in_a_fork)
{
    uint32_t tried = 0;

    for (uint32_t i = 0; i < 2; i++) {
        struct scene scene = scene_of(&SLOPPY, 817);
        struct sim *sim = scene.sim;
        uint32_t node = scene.others[i], other = scene.others[1 - i];

        sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
        sim_partition(sim, 1U << scene.lone, scene.left & ~(1U << scene.lone));
        cut_for(&scene, LONG_MS);
        SAYS(sim, node, "SET k new", "+OK\r\n");
        if (ring_info(sim, other, "sloppy_writes") > 0) {
            sim_heal(sim);
            sim_partition(sim, scene.away, 1U << node | 1U << scene.lone);
            sim_partition(sim, 1U << other, 1U << scene.lone);
            await_quorum(&scene, other);
            (void)sim_run_for(sim, LONG_MS / 2);
            sim_say(sim, node, 0, "GET k\r\n");
            (void)sim_run_for(sim, 500);
            sim_heal(sim);
            hears(sim, node, 1, "$3\r\nnew\r\n");
            tried++;
        }
        sim_free(sim);
    }
    cr_assert(eq(u32, tried, 1));
}

/* The client's node reaches only a stand-in, which passes the write on to the
 * lone owner. Then it finds the primary, before that owner does. */
CASE(ring_outages, an_own_write_is_awaited_from_a_holder_out_of_reach)
{
    uint32_t tried = 0;

    for (uint32_t i = 0; i < 2; i++) {
        struct scene scene = scene_of(&SLOPPY, 817);
        struct sim *sim = scene.sim;
        uint32_t node = scene.others[i], other = scene.others[1 - i];

        sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
        sim_partition(sim, 1U << scene.lone, 1U << node);
        cut_for(&scene, LONG_MS);
        SAYS(sim, node, "SET k new", "+OK\r\n");
        if (ring_info(sim, scene.lone, "sloppy_writes") > 0) {
            cr_assert(
                lt(i64, timed(sim, node, "GET k", "$3\r\nnew"), AT_ONCE_MS));
            sim_heal(sim);
            sim_partition(sim, scene.away | 1U << node,
                          1U << scene.lone | 1U << other);
            await_quorum(&scene, node);
            sim_say(sim, node, 0, "GET k\r\n");
            (void)sim_run_for(sim, 500);
            sim_heal(sim);
            hears(sim, node, 1, "$3\r\nnew\r\n");
            tried++;
        }
        sim_free(sim);
    }
    cr_assert(eq(u32, tried, 1));
}

/* The client's node sends its reads to the owner in its rack. That owner comes
 * into its reach before it has found the primary. */
CASE(ring_outages, a_returning_owner_does_not_answer_from_its_fork)
{
    static const struct sim_ring RACKS = {.replicas = 3, .racks = 3};

    for (uint32_t i = 0; i < 2; i++) {
        struct scene scene = scene_of(&RACKS, 812);
        struct sim *sim = scene.sim;
        uint32_t node = scene.others[i], owner = (node + 3) % 6;

        if (owner == scene.lone || owner == scene.follower) {
            uint32_t side = 1U << owner | 1U << scene.others[1 - i];

            /* If it were declared DOWN, it would get no reads. */
            sim_set_setting(sim, SETTING_NODE_TIMEOUT_MS, "60000");
            sim_partition(sim, side, ((1U << NODES) - 1) & ~side);
            (void)sim_run_for(sim, LONG_MS);
            SAYS(sim, node, "SET k new", "+OK\r\n");
            sim_cut(sim, node, owner, false);
            sim_cut(sim, owner, node, false);
            (void)sim_run_for(sim, LONG_MS);
            cr_assert(ring_view_health(sim_ring_view(sim, node),
                                       sim_ring_view(sim, owner)->self) &
                      PEER_REACHABLE);
            SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
            cr_assert(gt(long, ring_info(sim, owner, "sloppy_reads"), 0));
        }
        sim_free(sim);
    }
}

/* Return true if the keys have one set, but different first stand-ins. */
static bool
standins_differ(struct sim *sim, char keys[2][16])
{
    uint64_t sets[2];
    uint16_t standins[2];

    for (uint32_t i = 0; i < 2; i++) {
        uint32_t slot =
            store_key(sim_store(sim, 0), 0, bytes_str(keys[i])).slot;

        sets[i] = sets_id(sim_sets(sim, 0), slot);
        (void)ring_map_standins(ring_view_map(sim_ring_view(sim, 0)), slot,
                                &standins[i], 1);
    }
    return sets[0] == sets[1] && standins[0] != standins[1];
}

CASE(ring_outages, an_mget_finds_own_writes_at_several_standins)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;
    uint32_t owners[3], away, at = 0;
    char keys[2][16], line[64];

    ring.vnodes = SIM_VNODES;
    ring.racks = 3;
    sim = ring_of(&ring, NODES, 819);
    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    do {
        cr_assert(lt(u32, ++at, 10000));
        (void)snprintf(keys[0], sizeof(*keys), "a%u", at);
        (void)snprintf(keys[1], sizeof(*keys), "b%u", at);
    } while (!standins_differ(sim, keys));
    owners_of(sim, NODES, keys[0], owners);
    away = 1U << owners[0] | 1U << owners[1] | 1U << owners[2];
    (void)sim_run_for(sim, LONG_MS);
    sim_partition(sim, away, ((1U << NODES) - 1) & ~away);
    (void)sim_run_for(sim, LONG_MS);
    for (uint32_t node = 0; node < NODES; node++) {
        if (away >> node & 1) continue;
        (void)snprintf(line, sizeof(line), "MSET %s a %s b", keys[0], keys[1]);
        SAYS(sim, node, line, "+OK\r\n");
        (void)snprintf(line, sizeof(line), "MGET %s %s", keys[0], keys[1]);
        SAYS(sim, node, line, "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    }
    sim_free(sim);
}

/* Six nodes, of which the three stand-ins of `k` are cut off from its owners.
 * List them in their order. */
static struct sim *
ring_of_standins(uint32_t standins[3])
{
    struct sim *sim = ring_of(&SLOPPY, 6, 841);
    uint32_t slot = store_key(sim_store(sim, 0), 0, BYTES_LIT("k")).slot;
    uint32_t side = 0;
    uint16_t numbers[3];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    cr_assert(ring_map_standins(ring_view_map(sim_ring_view(sim, 0)), slot,
                                numbers, 3) == 3);
    for (uint32_t node = 0; node < 6; node++) {
        for (uint32_t i = 0; i < 3; i++) {
            if (sim_ring_view(sim, node)->self != numbers[i]) continue;
            standins[i] = node;
            side |= 1U << node;
        }
    }
    (void)sim_run_for(sim, LONG_MS);
    sim_partition(sim, side, 077 & ~side);
    return sim;
}

static void
link_again(struct sim *sim, uint32_t one, uint32_t other)
{
    sim_cut(sim, one, other, false);
    sim_cut(sim, other, one, false);
}

CASE(ring_outages, a_returning_standin_does_not_hide_an_own_write)
{
    uint32_t standins[3];
    struct sim *sim = ring_of_standins(standins);
    uint32_t first = standins[0], holder = standins[1], node = standins[2];

    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "SET k old", "+OK\r\n");
    sim_partition(sim, 1U << first, 1U << holder | 1U << node);
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "SET k new", "+OK\r\n");
    link_again(sim, first, holder);
    link_again(sim, first, node);
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
    SAYS(sim, node, "SET k last", "+OK\r\n");
    SAYS(sim, node, "GET k", "$4\r\nlast\r\n");
    sim_heal(sim);
    is_equal(sim, 6);
    SAYS(sim, first, "GET k", "$4\r\nlast\r\n");
    sim_free(sim);
}

/* As a partition heals, the client's node hears that the majority has declared
 * the holder DOWN. That is no longer a stand-in, but still has the write. */
CASE(ring_outages, an_own_write_is_read_at_a_standin_that_was_declared_down)
{
    uint32_t standins[3], owners[3];
    struct sim *sim = ring_of_standins(standins);
    uint32_t holder = standins[0], other = standins[1], node = standins[2];
    uint32_t number = sim_ring_view(sim, holder)->self;

    owners_of(sim, 6, "k", owners);
    for (uint32_t i = 0; i < 3; i++)
        link_again(sim, other, owners[i]);
    sim_partition(sim, 1U << other, 1U << holder | 1U << node);
    (void)sim_run_for(sim, LONG_MS);
    SAYS(sim, node, "SET k new", "+OK\r\n");
    link_again(sim, node, other);
    for (uint32_t ms = 0;
         !(ring_view_health(sim_ring_view(sim, node), number) & PEER_RETURNING);
         ms++) {
        cr_assert(lt(u32, ms, UP_MS));
        (void)sim_run_for(sim, 1);
    }
    SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
    sim_free(sim);
}

/* Only the client's node is cut off from the owners. */
CASE(ring_outages, a_standin_relays_an_isolated_mset)
{
    struct scene scene = scene_of(&SLOPPY, 820);
    struct sim *sim = scene.sim;
    uint32_t owners[3], all = scene.away | 1U << scene.lone, at = 0, served = 0;
    char key[16], line[64];

    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    do {
        (void)snprintf(key, sizeof(key), "k%u", at++);
        owners_of(sim, NODES, key, owners);
    } while ((1U << owners[0] | 1U << owners[1] | 1U << owners[2]) != all);
    (void)snprintf(line, sizeof(line), "MSET k a %s b", key);
    sim_set_setting(sim, SETTING_MULTI_KEY_ISOLATION, "yes");
    for (uint32_t i = 0; i < 2; i++) {
        sim_heal(sim);
        is_equal(sim, NODES);
        sim_partition(sim, all, 1U << scene.others[i]);
        (void)sim_run_for(sim, LONG_MS);
        served += strcmp(sim_call(sim, scene.others[i], line), "+OK\r\n") == 0;
    }
    /* The first stand-in would execute it itself, and cannot isolate it. */
    cr_assert(ge(u32, served, 1));
    sim_free(sim);
}

/* Only the client's node is back in touch with the primary. */
CASE(ring_outages, reads_go_on_if_the_holder_stays_cut_off)
{
    struct scene scene = scene_of(&SLOPPY, 808);
    struct sim *sim = scene.sim;
    uint32_t node = scene.others[0];

    cut_for(&scene, LONG_MS);
    SAYS(sim, node, "SET k new", "+OK\r\n");
    sim_heal(sim);
    sim_partition(sim, scene.away, scene.left & ~(1U << node));
    await_quorum(&scene, node);
    cr_assert(lt(i64, timed(sim, node, "GET k", "$3\r\n"), 4000));
    cr_assert(lt(i64, timed(sim, node, "GET k", "$3\r\n"), AT_ONCE_MS));
    sim_heal(sim);
    is_equal(sim, NODES);
    SAYS(sim, node, "GET k", "$3\r\nnew\r\n");
    sim_free(sim);
}
