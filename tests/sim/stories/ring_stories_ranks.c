/*
 * The order of a connection's commands on different slots, and its cost.
 */
#include "sim/stories/story.h"

#include "base/memory.h"

#define CALL(command) "EVAL redis.call([[" command "]],KEYS[1]) 1 "

enum { DELAY_MS = 8, ROUND_TRIP_MS = DELAY_MS * 5 / 2, OTHER = 2 };

static struct sim *sim;
static uint32_t owners[3]; /* of the key L, the primary first */
static uint32_t sender;
static struct sim_ring ring;

static void
begin(uint32_t nodes, uint32_t slots, uint64_t seed, bool has_ranks)
{
    ring = SLOPPY;
    ring.has_level_12 = has_ranks;
    sim = sim_new(&(struct sim_config){.seed = 2000000000 + seed,
                                       .nodes = nodes,
                                       .slots = slots,
                                       .ring = &ring});
    becomes_quiet(sim, nodes, UP_MS);
    owners_of(sim, nodes, "L", owners);
    sender = owners[1];
    sim_send_together(sim, true);
}

/* Send `count` copies of a group, and return the number of commands. A ';' ends
 * a command, and '#' is the number of the copy. */
static uint32_t
say_groups(uint32_t which, const char *group, uint32_t count)
{
    struct buf lines = {0};
    uint32_t commands = 0;

    for (uint32_t i = 0; i < count; i++) {
        for (const char *at = group; *at != '\0'; at++) {
            if (*at == '#') {
                buf_must_printf(&lines, "%u", i);
            } else if (*at == ';') {
                buf_must_printf(&lines, "\r\n");
                commands++;
            } else {
                buf_must_add(&lines, at, 1);
            }
        }
    }
    sim_to_arrays(&lines);
    buf_must_add(&lines, "", 1);
    sim_say(sim, sender, which, lines.data);
    buf_deinit(&lines);
    return commands;
}

/* Return true if the pipeline changes whether the key `k` exists, while L is
 * leased. Another client's pipeline shares its batches, and must not wait. */
static bool
overtakes(const char *pipeline, bool has_key)
{
    struct leases *leases = &node_shared(sim_node(sim, owners[0]))->leases;
    uint16_t slot =
        (uint16_t)store_key(sim_store(sim, owners[0]), 0, BYTES_LIT("L")).slot;
    const char *after = has_key ? ":0\r\n" : ":1\r\n";
    struct lease *lease;
    uint32_t count;
    bool has_changed;

    (void)sim_call(sim, 0, "DEL L k");
    if (has_key) SAYS(sim, 0, "SET k 1", "+OK\r\n");
    lease =
        leases_enter(leases,
                     &(struct lease_request){.kind = LEASE_TRANSACTION,
                                             .owner = 1,
                                             .ticket = leases_ticket(leases)},
                     &slot, 1);
    cr_assert(leases_try(leases, lease, sim_now_ms(sim)));
    count = say_groups(0, pipeline, 1);
    (void)say_groups(OTHER, "SET a 1;SADD b 1;DEL b;", 1);
    cr_expect_str_eq(sim_hear(sim, sender, OTHER, 3), "+OK\r\n:1\r\n:1\r\n");
    (void)sim_run_for(sim, 100);
    has_changed = strcmp(sim_call(sim, owners[2], "EXISTS k"), after) == 0;
    cr_expect(leases_leave(leases, lease) != 0, "%s", pipeline);
    cr_expect(strstr(sim_hear(sim, sender, 0, count), "\n-") == NULL, "%s",
              pipeline);
    return has_changed;
}

static void
check_order(uint32_t nodes, bool has_ranks)
{
    begin(nodes, 256, 6900 + nodes, has_ranks);
    cr_expect(!overtakes("SET L 1;LPUSH k 1;", false));
    cr_expect(!overtakes("SADD s 1;HSET L f 1;ZADD k 1 m;", false));
    cr_expect(!overtakes("MSET c 1 L 1 d 1;XADD k * f 1;", false));
    cr_expect(
        !overtakes("SADD s 1;MULTI;SET L 1;SET c 1;EXEC;SADD k 1;", false));
    cr_expect(!overtakes("RPUSH L 1;SADD k 1;", false));
    cr_expect(!overtakes("SET L 1 PX 9000 nx;SET k 1;", false));
    sender = owners[0]; /* where reads meet the lease too */
    cr_expect(!overtakes("GET L;DEL k;", true));
    cr_expect(!overtakes("SORT L;" CALL("del") "k;", true));
    cr_expect(!overtakes("DEL c;DEL L;DEL k;", true));
    cr_expect(!overtakes(CALL("incr") "L;" CALL("del") "k;", true));
    cr_expect(!overtakes("DEL L;DEL k;DEL c;", true));
    cr_expect(!overtakes("SET L 1;DEL k;SET k 2 XX;", true));
    cr_expect(overtakes("SET L 1;DEL k;HSET k f 1;", false) == has_ranks);
    cr_expect(!overtakes("DEL L;SETNX L 1;INCR k;", false));
    (void)sim_call_on(sim, sender, 0, "SETNX k 1"); /* now a known lock */
    cr_expect(!overtakes("MULTI;SET L 1;EXEC;MULTI;DEL k;EXEC;", true));
    cr_expect(!overtakes("DEL {L}1;DEL k;DEL c;DEL d;", true));
    cr_expect(!overtakes("SET L 1;DEL k;SET k 1;", false));
    cr_expect(!overtakes(
        CALL("incr") "{L}1;" CALL("del") "k;" CALL("incr") "c;", true));
    cr_expect(!overtakes("INCR L;DEL k c;SET c 1;", true));
    cr_expect(!overtakes("INCR L;DEL k;SET k 1 NX;INCR k;", false));
    cr_expect(!overtakes("INCR L;DEL k;MULTI;SETNX k 1;EXEC;", false));

    cr_expect(overtakes("SET L 1;SET k 1;", false) == has_ranks);
    cr_expect(overtakes("SET L 1 IFEQ nx;SET k 1;", false) == has_ranks);
    SAYS(sim, sender, "CONFIG SET pipeline-order none", "+OK\r\n");
    cr_expect(overtakes("SET L 1;LPUSH k 1;", false));
    sim_free(sim);
}

CASE(ranks, a_batch_that_skips_a_command_skips_its_dependants)
{
    check_order(3, false);
}

CASE(ranks, a_command_waits_for_lower_ranks_in_other_sets)
{
    check_order(5, true);
}

CASE(ranks, from_level_13_no_command_overtakes_in_other_sets)
{
    check_order(5, false);
}

static void
begin_slow(uint32_t nodes, bool has_ranks)
{
    begin(nodes, SLOT_COUNT, 6910 + nodes, has_ranks);
    for (uint32_t i = 0; i < nodes * nodes; i++)
        sim_slow(sim, i / nodes, i % nodes, DELAY_MS);
}

/* The ring is idle before, so its admission window is the smallest. */
static void
takes_at_most(int64_t round_trips, const char *group, uint32_t count)
{
    int64_t from_ms;

    (void)sim_run_for(sim, 1000);
    from_ms = sim_now_ms(sim);
    count = say_groups(0, group, count);
    cr_expect(strstr(sim_hear(sim, sender, 0, count), "\n-") == NULL);
    cr_expect(le(i64, (sim_now_ms(sim) - from_ms) / ROUND_TRIP_MS, round_trips),
              "%s", group);
}

CASE(ranks, groups_ride_together_in_one_set)
{
    begin_slow(3, false);
    takes_at_most(2, "HSET h# f 1;SADD s# 1;LPUSH q# 1;", 250);
    takes_at_most(2, "HSET h# f 1;SADD s #;LPUSH q #;", 250);
    takes_at_most(1, "SET l# 1 NX;GET a#;SET a# 1;DEL l#;", 100);
    takes_at_most(1, "SET a# 1;GET b#;", 50);
    sim_free(sim);
}

CASE(ranks, groups_take_a_few_waves_over_several_sets)
{
    begin_slow(5, true);
    takes_at_most(11, "HSET h# f 1;SADD s# 1;LPUSH q# 1;", 250);
    takes_at_most(11, "HSET h# f 1;SADD s #;LPUSH q #;", 250);
    takes_at_most(8, "SET l# 1 NX;GET a#;SET a# 1;DEL l#;", 100);
    takes_at_most(8, "DEL h#;HSET h# f 1;EXPIRE h# 100;SADD s #;", 50);
    takes_at_most(8, "DEL h# s#;HSET h# f 1;SADD s# 1;", 50);
    takes_at_most(8, "DEL h#;MULTI;HSET h# f 1;EXEC;LPUSH q #;", 50);
    takes_at_most(32, "DEL a#;", 1000); /* in eight admission windows */
    takes_at_most(8, "SET l# 1 NX;DEL a#;DEL l#;", 100);
    takes_at_most(2, CALL("incr") "a#;", 100);
    takes_at_most(6, CALL("incr") "a#;" CALL("del") "l#;", 50);
    takes_at_most(2, "SET a# 1;GET b#;", 50);
    sim_free(sim);
}
