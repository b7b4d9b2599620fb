/*
 * copies_swarm.c - `replicas auto` under membership changes and faults.
 *
 *     copies_swarm [--seed N] [--count N] [--noisy 1]
 *
 * Each event changes the data's size or the members, and then disturbs a node
 * or a rack during the ring's change. "Automatic copies" in the README has the
 * oracles.
 */
#include "cluster/member/layout.h"
#include "cluster/topology/topology.h"
#include "node/inside.h"
#include "sim/past.h"
#include "sim/swarms/lease_clients.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <math.h>
#include <signal.h>

enum {
    DEFAULT_SEEDS = 2,
    EVENTS = 3,
    STEP_MS = 50,
    HANG_MS = 400 * 1000,
    DIVISION_MS = 15 * 1000,
    VALUE_BYTES = 4000,
    CALM_VALUES = 150, /* of maxmemory 1mb, under 70 % */
    ALL_VALUES = 215,  /* over 80 % */
    LOADER = 1,        /* a connection to node 0 */
};

enum fault {
    NONE,
    KILL,
    LONG_KILL,
    FREEZE,
    ISOLATE,
    CUT_ONE_WAY,
    RACK,
    FAULTS
};

struct run {
    struct ordered_world world;
    struct lease_clients clients;
    uint32_t members; /* a bit for each node */
    bool has_formed, is_loaded, is_noisy;
    bool is_large;   /* all nodes have room for all values */
    bool is_hurried; /* an operator asks for more copies before they are due */
    uint32_t unanswered; /* writes of the loader */
    uint32_t owners;     /* of slot 0, at the last look */
    uint32_t divisions, spreads, refills, resizes, outlasted;
};

static uint64_t running;

static void
on_abort(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)printf("replay: tests/sim/copies_swarm --seed %llu --count 1\n",
                 (unsigned long long)running);
    (void)number;
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

/* Node 0 is never chosen. */
static uint32_t
pick(struct run *run, uint32_t among)
{
    for (;;) {
        uint32_t node = 1 + roll(run, run->world.nodes - 1);

        if (among >> node & 1) return node;
    }
}

static const struct layout *
layout_of(const struct run *run)
{
    return members_layout(sim_members(run->world.sim, 0));
}

/* ---- Oracles ---- */

static uint32_t
expected_copies(const struct run *run)
{
    uint32_t count = (uint32_t)__builtin_popcount(run->members);
    uint32_t in_rack[ORDERED_NODES_MAX] = {0}, racks = 0, most = 0;

    for (uint32_t i = 0; i < run->world.nodes; i++) {
        uint32_t *own = &in_rack[i % run->world.ring.racks];

        if (!(run->members >> i & 1)) continue;
        racks += (*own)++ == 0;
        if (*own > most) most = *own;
    }
    if ((run->is_loaded && !run->is_large) || count > 8) return 3;
    return 2 * most < count || (racks < 3 && 3 * most >= 2 * count) ? count : 3;
}

static void
watch_owners(void *context)
{
    struct run *run = context;
    struct sim *sim = run->world.sim;
    const struct ring_view *view = sim_ring_view(sim, 0);
    const struct ring_map *map = ring_view_map(view);
    uint32_t owners = ring_map_list(map, 0)->count;

    sim_at(sim, sim_now_ms(sim) + STEP_MS, watch_owners, run);
    if (owners < run->owners && owners > ring_map_target(map, 0)->count)
        ordered_fail(&run->world, "a division passes through %u copies",
                     owners);
    if (run->owners >= 3 && owners > run->owners &&
        owners < ring_map_target(map, 0)->count && run->has_formed)
        ordered_fail(&run->world, "a spread passes through %u copies", owners);
    if (view->read_quorum + view->write_quorum <= owners)
        ordered_fail(&run->world, "quorums do not overlap among %u", owners);
    run->divisions += run->owners > 3 && owners == 3;
    run->spreads += run->owners == 3 && owners > 3;
    run->owners = owners;
}

/* Return true if a node still keeps every slot, but is not meant to. */
static bool
has_surplus_copies(const struct run *run)
{
    const struct ring_map *map =
        ring_view_map(sim_ring_view(run->world.sim, 0));
    const struct layout *layout = layout_of(run);

    for (uint32_t i = 0; i < layout->count; i++) {
        uint32_t number = layout->members[i].number, kept = 0, meant = 0;

        for (uint32_t slot = 0; slot < layout->slot_count; slot++) {
            kept += ring_set_member_index(ring_sets_of_slot(layout->sets, slot),
                                          number) >= 0;
            meant += ring_map_will_own(map, slot, number);
        }
        if (kept == layout->slot_count && meant < kept) return true;
    }
    return run->owners > 3 || layout->sets_before != NULL;
}

static void
wait_a_step(struct run *run)
{
    struct sim *sim = run->world.sim;
    const struct ring *ring = sim_node(sim, 0)->ring;

    (void)sim_run_for(sim, STEP_MS);
    if (run->is_hurried && !run->is_loaded &&
        !topology_is_busy(ring->topology) &&
        copies_choose(ring->members, layout_of(run),
                      topology_load(ring->topology))
                .count > layout_of(run)->replicas.count)
        (void)sim_call(sim, 0, "KULA.TOPOLOGY APPLY REPLICAS auto");
}

static void
await_choice(struct run *run)
{
    struct ordered_world *world = &run->world;
    int64_t until_ms = sim_now_ms(world->sim) + HANG_MS;

    while (layout_of(run)->replicas.count != expected_copies(run) &&
           sim_now_ms(world->sim) < until_ms)
        wait_a_step(run);
    if (ordered_settle(world) && run->owners != expected_copies(run))
        ordered_fail(world, "the ring keeps %u copies, not %u", run->owners,
                     expected_copies(run));
}

static void
check_weights(struct run *run)
{
    const struct layout *layout = layout_of(run);

    for (uint32_t i = 0; i < layout->count; i++) {
        if (islessgreater(layout->members[i].target.weight, 0.25))
            ordered_fail(&run->world, "member %u has another weight",
                         layout->members[i].number);
    }
}

static void
expect(struct run *run, const char *line, const char *expected)
{
    const char *reply = sim_call_on(run->world.sim, 0, LOADER, line);

    if (strcmp(reply, expected) != 0)
        ordered_fail(&run->world, "%s got '%.60s'", line, reply);
}

/* ---- Causes of a change ---- */

static void
hear_loader(struct run *run)
{
    const char *replies;

    if (run->unanswered == 0) return;
    replies = sim_hear(run->world.sim, 0, LOADER, run->unanswered);
    if (strlen(replies) != run->unanswered * strlen("+OK\r\n"))
        ordered_fail(&run->world, "the load got '%.60s'",
                     replies + strspn(replies, "+OK\r\n"));
    run->unanswered = 0;
}

static void
load_values(struct run *run, uint32_t from, uint32_t to)
{
    struct buf line = {0};

    for (uint32_t i = from; i < to; i++) {
        if (i % 15 == 0 && i <= CALM_VALUES) hear_loader(run);
        line.used = 0;
        buf_must_printf(&line, "*3\r\n$3\r\nSET\r\n$3\r\n%03u\r\n$%d\r\n", i,
                        VALUE_BYTES);
        for (uint32_t k = 0; k < VALUE_BYTES; k++) /* incompressible */
            buf_must_add(&line, &(uint8_t){(uint8_t)(1 + roll(run, 255))}, 1);
        buf_must_add(&line, "\r\n", sizeof("\r\n"));
        sim_say(run->world.sim, 0, LOADER, line.data);
        run->unanswered++;
    }
    buf_deinit(&line);
}

static void
change_data(struct run *run)
{
    run->is_loaded = !run->is_loaded;
    if (run->is_loaded)
        load_values(run, 0, ALL_VALUES);
    else
        expect(run, "FLUSHDB", "+OK\r\n");
}

/* A new node then derives another weight than the members did. They have a
 * second or two to gossip their size. */
static void
resize(struct run *run)
{
    run->is_large = !run->is_large;
    sim_set_setting(run->world.sim, SETTING_MAXMEMORY,
                    run->is_large ? "2gb" : "1mb");
    (void)sim_run_for(run->world.sim, 2000);
    run->resizes++;
}

static void
add_member(struct run *run)
{
    uint32_t node = pick(run, ~run->members);

    if (!run->is_loaded && roll(run, 3) > 0) resize(run);
    run->world.disturbed |= 1U << node;
    run->members |= 1U << node;
    sim_wipe(run->world.sim, node);
    sim_start(run->world.sim, node);
}

/* Return the node. */
static uint32_t
remove_member(struct run *run, bool is_dead)
{
    struct ordered_world *world = &run->world;
    uint32_t node = pick(run, run->members),
             number = ordered_number(world, node);
    const char *reply = "";
    char line[64];

    world->disturbed |= 1U << node;
    run->members &= ~(1U << node);
    if (is_dead) sim_crash(world->sim, node, roll(run, 2));
    /* The planner rightly refuses to leave one node with all of the load. */
    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s%s %u",
                   run->is_loaded ? "FORCE " : "", is_dead ? "REMOVE" : "LEAVE",
                   number);
    for (uint32_t i = 0; i < 200; i++) {
        reply = sim_call(world->sim, 0, line);
        for (uint32_t ms = 0; ms < 200; ms += 5) {
            if (ordered_is_dismissed(world, 0, number)) return node;
            (void)sim_run_for(world->sim, 5);
        }
    }
    ordered_fail(world, "%s got '%.100s'", line, reply);
    return node;
}

/* ---- Events ---- */

static void
disturb(struct run *run, enum fault fault)
{
    struct sim *sim = run->world.sim;
    uint32_t node = pick(run, run->members);
    int64_t until_ms = sim_now_ms(sim) + 1 + roll(run, 900);

    if (run->is_noisy)
        printf("%lld: fault %u until %lld at node %u\n",
               (long long)sim_now_ms(sim), fault, (long long)until_ms, node);
    if (fault != NONE) run->world.disturbed |= 1U << node;
    if (fault == KILL || fault == LONG_KILL) sim_crash(sim, node, roll(run, 2));
    if (fault == FREEZE) sim_pause(sim, node, until_ms);
    if (fault == ISOLATE)
        sim_partition(sim, 1U << node,
                      ((1U << run->world.nodes) - 1) & ~(1U << node));
    if (fault == CUT_ONE_WAY)
        sim_cut(sim, pick(run, run->members & ~(1U << node)), node, true);
    (void)sim_run(sim, until_ms);
    if (fault == LONG_KILL) {
        run->clients.is_resting = true;
        (void)sim_run_for(sim, 2000 + roll(run, 14000));
        run->clients.is_resting = false;
        (void)sim_run_for(sim, 200);
    }
    sim_heal(sim);
    if (!sim_is_up(sim, node)) sim_start(sim, node);
}

/* A node dies or is cut off while it leaves. The change must end without it,
 * and it must leave when it returns. That is the event's one failure. */
static void
lose_leaver(struct run *run)
{
    struct ordered_world *world = &run->world;
    struct sim *sim = world->sim;
    uint32_t node = remove_member(run, false);
    int64_t until_ms = sim_now_ms(sim) + HANG_MS;
    uint32_t number;

    run->clients.is_resting = false;
    (void)sim_run_for(sim, roll(run, 300));
    if (!sim_is_up(sim, node)) return;
    number = ordered_number(world, node);
    if (roll(run, 2))
        sim_crash(sim, node, roll(run, 2));
    else
        sim_partition(sim, 1U << node,
                      ((1U << world->nodes) - 1) & ~(1U << node));
    (void)sim_run_for(sim, 1000);
    run->clients.is_resting = true;
    while (layout_of(run)->current != NULL && sim_now_ms(sim) < until_ms)
        (void)sim_run_for(sim, STEP_MS);
    if (layout_of(run)->current != NULL)
        ordered_fail(world, "the change waits for node %u", node);
    run->outlasted += !layout_is_removed(layout_of(run), number);
    sim_heal(sim);
    if (!sim_is_up(sim, node)) sim_start(sim, node);
    while (sim_is_up(sim, node) && sim_now_ms(sim) < until_ms)
        (void)sim_run_for(sim, STEP_MS);
    if (sim_is_up(sim, node)) ordered_fail(world, "node %u stays", node);
}

/* For longer than a command waits for a quorum. It needs all three racks. */
static void
lose_rack(struct run *run)
{
    const uint32_t first_rack = 0111; /* nodes 0, 3 and 6 */
    struct ordered_world *world = &run->world;

    if (world->ring.racks != 3 || !(run->members & first_rack << 1) ||
        !(run->members & first_rack << 2))
        return;
    world->disturbed = run->members & first_rack << (1 + roll(run, 2));
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (world->disturbed >> i & 1) sim_crash(world->sim, i, false);
    }
    run->clients.is_resting = false;
    (void)sim_run_for(world->sim, 300);
    run->clients.is_resting = true;
    (void)sim_run_for(world->sim, 5000);
    for (uint32_t i = 0; i < world->nodes; i++) {
        if (world->disturbed >> i & 1) sim_start(world->sim, i);
    }
}

/* A node restarts empty, or with a new disk, and would take hours to fill. The
 * data outgrows a node meanwhile. That is the event's one failure. */
static void
divide_during_refill(struct run *run)
{
    struct ordered_world *world = &run->world;
    struct sim *sim = world->sim;
    uint32_t node = pick(run, run->members);
    int64_t until_ms;

    load_values(run, 0, CALM_VALUES / 2);
    hear_loader(run);
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "100");
    world->disturbed |= 1U << node;
    sim_crash(sim, node, roll(run, 2));
    if (roll(run, 2)) sim_wipe(sim, node);
    sim_start(sim, node);
    (void)sim_run_for(sim, roll(run, 9000));
    run->is_loaded = true;
    load_values(run, CALM_VALUES / 2, ALL_VALUES);
    run->clients.is_resting = false;
    (void)sim_run_for(sim, 1500);
    run->clients.is_resting = true;
    until_ms = sim_now_ms(sim) + DIVISION_MS;
    while (has_surplus_copies(run) && sim_now_ms(sim) < until_ms)
        wait_a_step(run);
    if (has_surplus_copies(run))
        ordered_fail(world, "the refill of node %u blocks a division", node);
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "0");
    run->refills++;
}

static void
run_event(struct run *run)
{
    struct ordered_world *world = &run->world;
    uint32_t count = (uint32_t)__builtin_popcount(run->members);
    uint32_t cause = roll(run, 9);
    enum fault fault = roll(run, FAULTS);
    int64_t until_ms = sim_now_ms(world->sim) + HANG_MS;
    char keys[16];

    if (cause < 2 && count < world->nodes) {
        add_member(run);
    } else if (cause < 4 && count > 4) {
        (void)remove_member(run, cause == 3);
        if (cause == 3) fault = NONE; /* that is the one failure */
    } else if (cause == 8 && count > 4) {
        lose_leaver(run);
        fault = NONE;
        until_ms = 0;
    } else if (cause >= 6 && run->owners > 3 && !run->is_large) {
        divide_during_refill(run);
        fault = NONE;
        until_ms = 0;
    } else {
        change_data(run);
        if (expected_copies(run) == run->owners) until_ms = 0;
    }
    while (layout_of(run)->current == NULL && sim_now_ms(world->sim) < until_ms)
        wait_a_step(run);
    run->clients.is_resting = false;
    (void)sim_run_for(world->sim, 100 + roll(run, 900));
    if (fault != RACK) {
        disturb(run, fault);
    } else if (world->disturbed == 0) { /* else owners may be replaced */
        lose_rack(run);
    }
    (void)sim_run_for(world->sim, 400);
    run->clients.is_resting = true;
    hear_loader(run);
    await_choice(run);
    check_weights(run);
    world->disturbed = 0;
    (void)snprintf(keys, sizeof(keys), ":%d\r\n",
                   run->is_loaded ? ALL_VALUES : 0);
    expect(run, "DBSIZE", keys);
}

static void
run_seed(struct run *run, uint64_t seed)
{
    struct ordered_world *world = &run->world;
    uint32_t started = 4 + (uint32_t)(seed % 5), quorum = seed % 7 == 0 ? 2 : 0;

    running = seed;
    run->is_hurried = seed % 8 != 1; /* idle time is most of a run's cost */
    run->members = (1U << started) - 1;
    world->nodes = started + 1;
    world->ring = (struct sim_ring){.replicas = 3,
                                    .is_auto = true,
                                    .derives_weights = true,
                                    .read_quorum = quorum,
                                    .write_quorum = quorum,
                                    .is_strict = quorum != 0,
                                    .racks = seed % 3 == 0 ? world->nodes : 3,
                                    .net_delay_ms = 1 + (int64_t)(seed % 4),
                                    .clock_offset_ms = 100};
    world->ring.frees_numbers = past_frees_numbers(seed);
    ordered_start(world, seed, 1, started, run->is_noisy);
    ordered_live(world, 0);
    sim_set_setting(world->sim, SETTING_MAXMEMORY, "1mb");
    expect(run, "SELECT 2", "+OK\r\n");
    watch_owners(run);
    await_choice(run);
    run->has_formed = run->clients.is_resting = true;
    lease_clients_start(&run->clients, world);
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(run);
    lose_rack(run);
    await_choice(run);
    lease_clients_end(&run->clients);
    ordered_check_copies(world);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 1));
    unsigned long long replies = 0, divisions = 0, spreads = 0, refills = 0;
    unsigned long long resizes = 0, outlasted = 0;
    struct plain tally = {0};

    (void)signal(SIGABRT, on_abort);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++) {
        struct run run = {.is_noisy = plain_option(argc, argv, "--noisy", 0)};

        run_seed(&run, seed);
        PLAIN_CHECK(&tally, run.world.failure[0] == '\0',
                    "%s\nreplay: tests/sim/copies_swarm --seed %llu --count 1",
                    run.world.failure, (unsigned long long)seed);
        replies += run.world.replies;
        divisions += run.divisions;
        spreads += run.spreads;
        refills += run.refills;
        resizes += run.resizes;
        outlasted += run.outlasted;
    }
    printf("%llu requests; %llu changes to all copies, and %llu to three, %llu "
           "of them during a refill; %llu resizes; %llu leavers were down at "
           "the end of a change\n",
           replies, spreads, divisions, refills, resizes, outlasted);
    return plain_end(&tally);
}
