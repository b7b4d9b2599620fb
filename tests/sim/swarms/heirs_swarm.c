/*
 * heirs_swarm.c - a ring without volumes loses any of its nodes, at any time.
 *
 *     heirs_swarm [--seed N] [--count N] [--noisy 1]
 *
 * Nodes have replace-lost-majority, and act as the chart's pods: a lost one
 * returns empty at its address, and so does one that exits as removed. Half of
 * the seeds have partitions, and a third free numbers after every removal.
 *
 *   - No node is removed while it has its identity and a vote.
 *   - Two groups of survivors never both force a recovery.
 *   - No node forgets a ring of which a voter is left.
 *   - After the faults, all nodes are in one ring and take writes.
 *   - A protected key stays if one of its owners has kept its memory.
 *   - A cache, as in a third of the seeds, is written during the faults. It may
 *     forget a key, but never returns to a value that was replaced.
 */
#include "cluster/member/inside.h"
#include "node/inside.h"
#include "sim/check.h"
#include "sim/ordered_world.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>
#include <stdlib.h>

enum {
    DEFAULT_SEEDS = 12,
    ROUNDS = 2,
    KEYS = 16,
    STEP_MS = 100,
    WAIT_MS = 30000, /* before a recovery */
    FAULTS_MS = 2 * WAIT_MS,
    RECOVERY_MS = 120000,
};

struct pod {
    int64_t lost_ms, back_ms; /* planned; 0: never */
    bool keeps_files;         /* in that loss: only its container restarts */
    struct node_id ring;      /* at the last look; zero: none */
};

struct run {
    struct ordered_world world;
    struct pod pods[ORDERED_NODES_MAX];
    bool is_noisy, has_partitions, is_cache;
    uint32_t written, acknowledged[KEYS]; /* the values of a cache ascend */
    uint32_t intact;       /* a bit for each node that has kept its memory */
    uint32_t owners[KEYS]; /* likewise, before the faults */
    uint32_t recoveries;   /* in the history of the present ring */
    uint32_t forgotten;    /* times that a node has left its ring */
};

static char replay[96];

static void
on_signal(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler): the process is ending anyway */
    (void)puts(replay);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

static void
tell(const struct run *run, const char *what, uint32_t value)
{
    if (run->is_noisy)
        printf("%8lld ms  %s %u\n", (long long)sim_now_ms(run->world.sim), what,
               value);
}

/* ---- Oracles ---- */

/* Return NULL unless the node is up, and has a vote in its own layout. */
static const struct members *
voter_at(const struct run *run, uint32_t node)
{
    const struct members *members;

    if (!sim_is_up(run->world.sim, node)) return NULL;
    members = sim_members(run->world.sim, node);
    return members->layout != NULL &&
                   layout_find(members->layout, members->self->number) != NULL
               ? members
               : NULL;
}

/* A forced epoch has the count of recoveries, and the number that forced it. */
static bool
are_rival_recoveries(const struct members *a, const struct members *b)
{
    uint64_t one = members_epoch(a), other = members_epoch(b);

    return one >> 32 == other >> 32 && one >> 20 != other >> 20;
}

static void
check_node(struct run *run, uint32_t node)
{
    const struct members *own = sim_members(run->world.sim, node);
    struct node_id before = run->pods[node].ring;
    bool has_left =
        !node_id_is_zero(&before) && !node_id_equal(&before, &own->ring);

    run->pods[node].ring = own->ring;
    run->forgotten += has_left;
    run->recoveries = (uint32_t)(members_epoch(own) >> 32);
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        const struct members *voter = voter_at(run, i);
        const struct member *row;

        if (voter == NULL) continue;
        if (has_left && node_id_equal(&before, &voter->ring))
            ordered_fail(&run->world, "node %u forgets the ring of node %u",
                         node, i);
        if (!node_id_equal(&own->ring, &voter->ring)) continue;
        row = rows_find(own, &voter->self->id);
        if (are_rival_recoveries(own, voter))
            ordered_fail(&run->world, "nodes %u and %u follow two recoveries",
                         node, i);
        else if (row != NULL && row->is_removed)
            ordered_fail(&run->world, "node %u removes node %u, which lives",
                         node, i);
    }
}

/* ---- Pods ---- */

static void
set_policy(struct run *run, uint32_t node)
{
    if (run->is_cache)
        store_limit(sim_store(run->world.sim, node), 0, POLICY_ALLKEYS_LRU);
}

/* With partitions, a majority of empty pods could found a second ring whatever
 * the directive is. So those seeds expect all, as the chart does of three. */
static void
start(struct run *run, uint32_t node)
{
    uint32_t nodes = run->world.nodes;

    tell(run, "start node", node);
    sim_start(run->world.sim, node);
    set_policy(run, node);
    sim_members(run->world.sim, node)->bootstrap_expect =
        run->has_partitions || nodes <= 3 ? nodes : nodes / 2 + 1;
    run->pods[node].back_ms = 0;
}

static void
lose(struct run *run, uint32_t node, bool keeps_files)
{
    struct sim *sim = run->world.sim;
    uint32_t most_ms = roll(run, 3) == 0 ? WAIT_MS + WAIT_MS / 2 : 3000;

    tell(run, keeps_files ? "restart node" : "lose node", node);
    sim_crash(sim, node, roll(run, 2) == 0);
    run->intact &= ~(1U << node);
    if (keeps_files) {
        start(run, node);
        return;
    }
    sim_wipe(sim, node);
    run->pods[node].ring = (struct node_id){0};
    run->pods[node].back_ms = sim_now_ms(sim) + 1 + roll(run, most_ms);
}

static void
step(struct run *run)
{
    struct sim *sim = run->world.sim;

    (void)sim_run_for(sim, STEP_MS);
    for (uint32_t i = 0; i < run->world.nodes; i++) {
        struct pod *pod = &run->pods[i];

        if (!sim_is_up(sim, i)) {
            if (sim_now_ms(sim) >= pod->back_ms) start(run, i);
            continue;
        }
        check_node(run, i);
        if (members_self_is_removed(sim_members(sim, i))) {
            lose(run, i, false);
        } else if (pod->lost_ms != 0 && sim_now_ms(sim) >= pod->lost_ms) {
            pod->lost_ms = 0;
            lose(run, i, pod->keeps_files);
        }
    }
}

/* Most losses come together. Others meet the recovery and the joins after it.
 * Return true if all come together. */
static bool
plan_losses(struct run *run)
{
    int64_t now_ms = sim_now_ms(run->world.sim);
    bool is_one_wave = true;

    for (uint32_t i = 0; i < run->world.nodes; i++) {
        uint32_t kind = roll(run, 10), after_ms = 1;

        if (kind == 5) after_ms += roll(run, 8000);
        if (kind == 6) after_ms += WAIT_MS + roll(run, 4000);
        if (kind == 7 && roll(run, 2) == 0) after_ms += roll(run, FAULTS_MS);
        if (kind > 7) continue;
        run->pods[i].lost_ms = now_ms + after_ms;
        run->pods[i].keeps_files = roll(run, 12) == 0;
        is_one_wave &= after_ms == 1;
    }
    return is_one_wave;
}

/* A conditional write is acknowledged only by a quorum. */
static void
write_cache(struct run *run)
{
    uint32_t node = roll(run, run->world.nodes), key = roll(run, KEYS);
    char line[64];

    if (voter_at(run, node) == NULL) return;
    (void)snprintf(line, sizeof(line), "SET key%u %u XX", key, ++run->written);
    if (sim_call(run->world.sim, node, line)[0] == '+')
        run->acknowledged[key] = run->written;
}

static void
run_faults(struct run *run)
{
    struct sim *sim = run->world.sim;
    uint32_t all = (1U << run->world.nodes) - 1;
    int64_t until_ms = sim_now_ms(sim) + FAULTS_MS, next_ms = 0;

    while (sim_now_ms(sim) < until_ms) {
        if (run->has_partitions && sim_now_ms(sim) >= next_ms) {
            uint32_t side = 1 + roll(run, all - 1);

            tell(run, "cut off the nodes of mask", side);
            sim_heal(sim);
            sim_partition(sim, side, all & ~side);
            next_ms = sim_now_ms(sim) + 1 + roll(run, 2 * FAULTS_MS);
        }
        if (run->is_cache && roll(run, 10) == 0) write_cache(run);
        step(run);
    }
    tell(run, "heal; intact mask", run->intact);
    sim_heal(sim);
}

static void
await_recovery(struct run *run)
{
    struct sim *sim = run->world.sim;
    int64_t until_ms = sim_now_ms(sim) + RECOVERY_MS;
    char why[120] = "";

    for (uint32_t i = 0; i < run->world.nodes; i++)
        run->pods[i].lost_ms = 0;
    for (uint32_t quiet = 0; quiet < 3 && run->world.failure[0] == '\0';) {
        uint32_t voters = 0;

        step(run);
        for (uint32_t i = 0; i < run->world.nodes; i++) {
            const struct members *voter = voter_at(run, i);

            voters += voter != NULL && voter->numbered == run->world.nodes;
        }
        quiet = voters == run->world.nodes && check_is_quiet(sim, voters, why)
                    ? quiet + 1
                    : 0;
        if (sim_now_ms(sim) > until_ms)
            ordered_fail(&run->world, "no recovery: %u voters; %s", voters,
                         why);
    }
}

/* ---- Keys ---- */

static void
write_keys(struct run *run, uint32_t round)
{
    struct ordered_world *world = &run->world;

    for (uint32_t i = 0; i < KEYS; i++) {
        const struct ring_map *map =
            ring_view_map(sim_ring_view(world->sim, 0));
        char line[32], name[16];
        struct store_key key;

        (void)snprintf(name, sizeof(name), "key%u", i);
        (void)snprintf(line, sizeof(line), "SET %s %u", name, round);
        key = store_key(sim_store(world->sim, 0), 0, bytes_str(name));
        run->owners[i] = 0;
        for (uint32_t k = 0; k < world->nodes; k++)
            run->owners[i] |=
                (uint32_t)ring_list_owns(ring_map_list(map, key.slot),
                                         ordered_number(world, k))
                << k;
        if (sim_call(world->sim, i % world->nodes, line)[0] != '+')
            ordered_fail(world, "%s fails", line);
    }
    (void)sim_run_for(world->sim, 1000);
    memset(run->acknowledged, 0, sizeof(run->acknowledged));
    run->written = ROUNDS;
    run->intact = (1U << world->nodes) - 1;
}

static void
check_keys(struct run *run, uint32_t round)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[32], value[32];

        (void)snprintf(line, sizeof(line), "GET key%u", i);
        (void)snprintf(value, sizeof(value), "$1\r\n%u\r\n", round);
        if ((run->owners[i] & run->intact) != 0 &&
            strcmp(sim_call(run->world.sim, i % run->world.nodes, line),
                   value) != 0)
            ordered_fail(&run->world, "key%u is lost", i);
    }
}

static void
check_cache(struct run *run)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        const char *reply;
        char line[32];

        (void)snprintf(line, sizeof(line), "GET key%u", i);
        reply = sim_call(run->world.sim, i % run->world.nodes, line);
        if (strcmp(reply, "$-1\r\n") != 0 &&
            (reply[0] != '$' ||
             strtoul(strchr(reply, '\n') + 1, NULL, 10) < run->acknowledged[i]))
            ordered_fail(&run->world, "key%u was set to %u, but is %s", i,
                         run->acknowledged[i], reply);
    }
}

/* ---- A seed ---- */

static void
run_seed(struct run *run, uint64_t seed)
{
    static const uint32_t sizes[] = {3, 5, 3, 2, 6, 3, 4};
    struct ordered_world *world = &run->world;

    world->nodes = sizes[seed % ARRAY_LEN(sizes)];
    world->ring =
        (struct sim_ring){.replicas = 3,
                          .is_auto = seed % 5 < 2,
                          .racks = 3,
                          .vnodes = seed >= SIM_TOKENS ? SIM_VNODES : 0,
                          .net_delay_ms = 1 + (int64_t)(seed % 11 / 4),
                          .frees_numbers = seed % 3 == 0};
    run->has_partitions = seed % 2 == 0;
    ordered_start(world, seed, 1, world->nodes, run->is_noisy);
    sim_set_setting(world->sim, SETTING_REPLACE_LOST_MAJORITY, "yes");
    run->is_cache = seed / 2 % 3 == 1;
    for (uint32_t node = 0; node < world->nodes; node++)
        set_policy(run, node);
    for (uint32_t round = 0; round <= ROUNDS; round++) {
        bool is_one_wave;

        if (world->failure[0] == '\0') write_keys(run, round);
        if (round == ROUNDS || world->failure[0] != '\0') break;
        is_one_wave = plan_losses(run);
        run_faults(run);
        await_recovery(run);
        /* Between two waves, a larger ring can move a key to other owners. */
        if (!run->is_cache && (is_one_wave || world->nodes <= 3))
            check_keys(run, round);
        if (run->is_cache) check_cache(run);
    }
    if (world->failure[0] == '\0') ordered_check_copies(world);
    sim_free(world->sim);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 4));
    uint32_t recovered = 0, forgotten = 0;
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    for (uint64_t seed = first; seed < end; seed++) {
        struct run run = {.is_noisy =
                              plain_option(argc, argv, "--noisy", 0) != 0};

        (void)snprintf(replay, sizeof(replay),
                       "replay: tests/sim/heirs_swarm --seed %llu --count 1",
                       (unsigned long long)seed);
        run_seed(&run, seed);
        PLAIN_CHECK(&tally, run.world.failure[0] == '\0', "%s\n%s",
                    run.world.failure, replay);
        recovered += run.recoveries > 0;
        forgotten += run.forgotten > 0;
    }
    printf("%u seeds end in a recovered ring, and %u have forgotten one\n",
           recovered, forgotten);
    return plain_end(&tally);
}
