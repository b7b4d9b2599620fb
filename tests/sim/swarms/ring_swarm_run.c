/*
 * One seed of ring_swarm.
 *
 * A run: the ring comes up; clients talk to it while faults come and go; all
 * is healed; the ring must become quiet; then everything is compared.
 *
 * Seeds from 100000 on have RENAME, COPY, MSETNX and MULTI over several slots
 * as well. Seeds from 100000000 on also run probes.h, have five nodes more
 * often, have partitions that one node bridges, and let their last faults
 * persist.
 */
#include "sim/swarms/ring_swarm.h"

#include "base/memory.h"
#include "cluster/replication/host/state.h"
#include "sim/past.h"
#include "sim/threads.h"

#include <stdio.h>

enum {
    KEYS = 6,
    STEP_MS = 100,
    UP_MOST_MS = 60 * 1000,
    QUIET_MOST_MS = 180 * 1000,
    EQUAL_MOST_MS = 60 * 1000,
    SKEW_MS = 500, /* clock-skew-max-ms */
    OFFSET_MS = 200,
    NEVER_MS = 24 * 3600 * 1000, /* anti-entropy: not in this run */
};

/* A transaction goes on after its client has given up. All nodes must be up. */
static bool
have_transactions_ended(const struct world *world, char why[120])
{
    for (uint32_t i = 0; i < world->present; i++) {
        const struct sets *sets = sim_sets(world->sim, i);

        if (leases_any(&node_shared(sim_node(world->sim, i))->leases) ||
            (sets != NULL && sets->ledgers.records > 0)) {
            (void)snprintf(why, 120, "node %u has an open transaction", i);
            return false;
        }
    }
    return true;
}

static bool
wait_quiet(struct world *world, int64_t most_ms, const char *what)
{
    int64_t until_ms = sim_now_ms(world->sim) + most_ms;
    char why[120] = "";

    while (sim_now_ms(world->sim) < until_ms) {
        if (check_is_quiet(world->sim, world->present, why) &&
            have_transactions_ended(world, why) &&
            types_clients_are_idle(world->types) &&
            (world->clients == NULL || ring_clients_are_idle(world->clients))) {
            return true;
        }
        (void)sim_run_for(world->sim, STEP_MS);
        if (world->with.churn) faults_recycle_removed(world, true);
        if (world->versions != NULL)
            check_versions_look(world->versions, &world->verdict);
    }
    verdict_add(&world->verdict, "%s: not quiet after %lld s: %s", what,
                (long long)most_ms / 1000, why);
    return false;
}

static struct check_rules
rules_of(const struct plan *plan)
{
    bool is_safe =
        plan->is_strict || (!plan->has_faults && !plan->writes_alone);

    return (struct check_rules){
        .keys = KEYS,
        .is_sloppy = !plan->is_strict,
        .reads_are_fresh = is_safe && !plan->has_stale_reads,
        .reads_are_linear = is_safe && !plan->has_stale_reads,
        .locks_are_exclusive = is_safe || !plan->keeps_siblings,
        .counts_are_exact =
            is_safe || !(plan->writes_alone || plan->serves_in_pairs),
        .keeps_final_words = is_safe || !plan->keeps_siblings,
        .keeps_last_write =
            is_safe || (plan->nodes <= 3 && !plan->keeps_siblings),
        .keeps_siblings = plan->keeps_siblings,
        .keeps_words = is_safe,
        .slack_ms = is_safe ? 0 : SKEW_MS + 2 * OFFSET_MS,
        .expiry_slack_ms =
            plan->keeps_jumps ? INT64_MAX / 4 : SKEW_MS + 2 * OFFSET_MS,
    };
}

/* Wait for anti-entropy to make the copies equal. Without it, the repairs in
 * progress must do so. */
static void
check_equal(struct world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + EQUAL_MOST_MS;

    for (;;) {
        struct verdict verdict = {0};
        uint32_t count;

        check_contents(world->sim, world->plan.nodes, &verdict);
        count = verdict.count;
        verdict_deinit(&verdict);
        if (count == 0 || sim_now_ms(world->sim) >= until_ms) break;
        (void)sim_run_for(world->sim, STEP_MS);
        check_versions_look(world->versions, &world->verdict);
    }
    check_contents(world->sim, world->plan.nodes, &world->verdict);
}

static void
check_end(struct world *world)
{
    const struct check_rules *rules = &world->rules;
    uint32_t family, key, node;

    check_equal(world);
    types_clients_check(world->types, &world->verdict);
    if (world->with.large) large_check(world);
    check_limits(world->sim, &world->verdict);
    if (world->probes != NULL) probes_check(world->probes);
    check_history(&world->history, rules, &world->verdict);
    for (family = 0; family < FAMILIES; family++) {
        for (key = 0; key < KEYS; key++) {
            char name[16], line[32];

            history_key((enum family)family, key, name);
            (void)snprintf(line, sizeof(line), "GET %s", name);
            for (node = 0; node < world->plan.nodes; node++) {
                const char *reply = sim_call(world->sim, node, line);

                check_final(&world->history, rules, (enum family)family, key,
                            bytes_str(reply), &world->verdict);
            }
            if (family != REGISTER || !rules->keeps_siblings) continue;
            check_versions_siblings(world->versions, key, &world->verdict);
            (void)snprintf(line, sizeof(line), "KULA.SIBLINGS %s", name);
            for (node = 0; node < world->plan.nodes; node++) {
                check_siblings(&world->history, key,
                               bytes_str(sim_call(world->sim, node, line)),
                               &world->verdict);
            }
        }
    }
}

static void
step(struct world *world)
{
    (void)sim_run_for(world->sim, STEP_MS);
    check_versions_look(world->versions, &world->verdict);
    if (world->probes != NULL) probes_step(world->probes);
}

static void
start_probes(struct world *world, uint64_t seed, const struct sim_ring *ring)
{
    const struct plan *plan = &world->plan;

    world->probes = probes_new(&(struct probes_config){
        .sim = world->sim,
        .verdict = &world->verdict,
        .seed = seed,
        .nodes = plan->nodes,
        .gap_ms = SKEW_MS,
        .checks_order =
            !plan->has_flushes && !plan->has_evictions && !plan->keeps_siblings,
        .checks_availability = ring->slow_links == 0 && !world->with.churn &&
                               !plan->has_evictions && !plan->has_flushes,
    });
}

static bool
has_full_disk(const struct world *world)
{
    for (uint32_t i = 0; i < world->present; i++) {
        if (world->full_until_ms[i] != 0) return true;
    }
    return false;
}

static void
step_beside_full_disks(struct world *world, struct totals *totals)
{
    uint64_t epoch = world->churn.seen[0];

    faults_keep_disks_full(world, false);
    faults_recycle_removed(world, false);
    totals->faults[PAST_FULL_DISK] +=
        has_full_disk(world) && world->churn.seen[0] != epoch;
}

/* All other faults have ended. A change must end too, unless it cannot do
 * without a full member. */
static void
outlast_full_disks(struct world *world, struct totals *totals, int64_t most_ms)
{
    int64_t until_ms = sim_now_ms(world->sim) + most_ms;
    char why[120] = "";

    for (uint32_t i = 0; i < world->present; i++) {
        if (world->full_until_ms[i] != 0) world->full_until_ms[i] = INT64_MAX;
    }
    while (has_full_disk(world) &&
           !churn_is_over_or_blocked(&world->churn, why)) {
        if (sim_now_ms(world->sim) >= until_ms) {
            verdict_add(&world->verdict, "beside a full disk, %s", why);
            break;
        }
        step(world);
        step_beside_full_disks(world, totals);
        faults_end(world, true);
    }
    faults_keep_disks_full(world, true);
}

static bool
adopt_racks(struct world *world, struct totals *totals, int64_t most_ms)
{
    if (!world->has_edited_racks || world->churn.keeps_tokens ||
        world->with.datacenters)
        return true;
    totals->faults[RACKS_ADOPTED] += churn_rebalance(&world->churn);
    if (!wait_quiet(world, most_ms, "rebalance")) return false;
    churn_check_racks(&world->churn);
    return true;
}

static void
run_faults(struct world *world, struct totals *totals)
{
    int64_t until_ms = sim_now_ms(world->sim) + world->plan.fault_ms;

    while (sim_now_ms(world->sim) < until_ms) {
        step(world);
        faults_end(world, false);
        if (world->with.churn) {
            step_beside_full_disks(world, totals);
            faults_change_members(world, totals);
        }
        if (world->with.large) large_step(world, totals);
        if (world->ring->only_home_votes) faults_change_votes(world);
        if (world->with.hints) faults_wipe_hints(world, totals);
        if (world->plan.has_faults &&
            rng_below(&world->dice, world->plan.fault_one_in) == 0) {
            faults_inject(world, totals);
        }
        if (world->present < world->plan.nodes &&
            rng_below(&world->dice, 30) == 0) {
            faults_join(world, totals);
        }
    }
    while (world->present < world->plan.nodes)
        faults_join(world, totals);
    until_ms += PROBES_RECOVERY_MS + 4000;
    while (world->probes != NULL && world->plan.has_faults &&
           sim_now_ms(world->sim) < until_ms)
        step(world);
    /* what is side by side when they are apart is to be found in the end */
    if (world->plan.keeps_siblings) ring_clients_stop(world->clients);
    faults_end(world, true);
    if (world->with.large) sim_unthrottle(world->sim);
    /* after a cancelled replacement, only replace-after removes a dead member
     */
    if (world->churn.has_cancelled && !world->plan.heals_itself)
        sim_set_setting(world->sim, SETTING_REPLACE_AFTER, "120");
}

static void
start_clients(struct world *world, uint32_t workers)
{
    struct rng *dice = &world->dice;
    struct ring_clients_config config = {
        .sim = world->sim,
        .history = &world->history,
        .availability = world->availability,
        .clients = world->with.types ? 1 : world->plan.clients,
        .nodes = world->plan.nodes,
        .workers = workers,
        .keys = KEYS,
        .families = rng_below(dice, 4) == 0 ? 1u << rng_below(dice, FAMILIES)
                                            : (1u << FAMILIES) - 1,
        .pipelines = rng_below(dice, 2) == 0 ? 3 : 0,
        .several = world->several,
        .large_one_in = rng_below(dice, 3) == 0 ? 20 : 0,
        .think_ms = 20 + (int64_t)rng_below(dice, 200),
        /* A command that is relayed can wait behind a refill's queue. */
        .patience_ms = world->with.large ? 30000 : 3000,
        .has_quorums = world->with.quorums,
    };

    if (config.families == 1u << LOCK) config.pipelines = 0;
    world->clients = ring_clients_new(&config);
    if (world->with.types) ring_clients_stop(world->clients);
    world->rules = rules_of(&world->plan);
    world->versions = check_versions_new(world->sim, &world->history,
                                         &world->rules, world->plan.nodes);
    if (world->with.watched != NULL)
        check_versions_watch(world->versions, world->with.watched);
    check_versions_look(world->versions, &world->verdict);
}

static void
start_types(struct world *world, uint64_t seed, const struct sim_ring *ring)
{
    const struct plan *plan = &world->plan;
    const struct check_rules *rules = &world->rules;

    world->types = types_clients_new(&(struct types_config){
        .sim = world->sim,
        .seed = seed,
        .nodes = plan->nodes,
        .clients = plan->clients,
        .rules = {.is_safe = rules->reads_are_fresh,
                  .may_evict = plan->has_evictions,
                  .slack_ms = rules->slack_ms,
                  .expiry_slack_ms = rules->expiry_slack_ms},
        .availability = world->availability,
        .has_conditionals = !plan->writes_alone,
        .has_quorums = world->with.quorums,
        .has_flushes = plan->has_flushes,
        .has_full_disks = world->history.has_full_disks,
        .allows_errors =
            plan->has_faults || plan->has_evictions || ring->slow_links > 0,
    });
}

static struct plan
plan_of(struct rng *dice)
{
    static const uint32_t sizes[] = {3, 3, 3, 3, 3, 3, 4, 5, 2, 1};
    struct plan plan = {
        .nodes = sizes[rng_below(dice, ARRAY_LEN(sizes))],
        .clients = 1 + (uint32_t)rng_below(dice, 8),
        .has_faults = rng_below(dice, 4) != 0,
        .is_strict = rng_below(dice, 2) == 0,
        .has_jumps = rng_below(dice, 6) == 0,
        .fault_ms = 5000 + (int64_t)rng_below(dice, 40000),
        .fault_one_in = 10 + (uint32_t)rng_below(dice, 60),
        .has_rounds = rng_below(dice, 4) != 0,
    };

    if (plan.nodes < 3) plan.has_faults = false; /* they bear no loss */
    if (plan.nodes > 1 && rng_below(dice, 4) == 0)
        plan.joiners = 1 + (uint32_t)rng_below(dice, plan.nodes > 3 ? 2 : 1);
    if (!plan.has_faults) {
        plan.has_jumps = false;
        plan.fault_ms = 5000;
    }
    return plan;
}

static void
add_churn(struct plan *plan, struct rng *dice)
{
    plan->nodes = 3 + (uint32_t)rng_below(dice, 4);
    plan->joiners = 0;
    plan->clients = 1 + plan->clients / 2;
    plan->fault_ms += 10000;
    plan->has_faults = plan->has_rounds = true;
    plan->heals_itself = rng_below(dice, 4) == 0;
}

/* Hints need a sloppy ring with more nodes than copies. */
static void
add_hints(struct plan *plan, struct rng *dice)
{
    plan->nodes = 4 + (uint32_t)rng_below(dice, 2);
    plan->joiners = 0;
    plan->fault_ms = 8000 + plan->fault_ms / 4;
    plan->has_faults = true;
    plan->is_strict = false;
}

/* Faults are rare, so that the ring must serve for long between them. */
static void
add_size(struct plan *plan)
{
    plan->nodes = (uint32_t)max_u64(plan->nodes, 3);
    plan->joiners = 0;
    plan->clients = 1 + plan->clients / 2;
    plan->fault_ms += 60000;
    plan->fault_one_in += 80;
    plan->has_faults = true;
}

/* Two data centres with two or three copies each, or three with two. */
static void
add_datacenters(struct world *world, struct sim_ring *ring)
{
    static const char *const scopes[] = {"local", "local", "each", "all"};
    struct plan *plan = &world->plan;
    struct rng *dice = &world->dice;

    ring->datacenters = plan->datacenters = rng_below(dice, 4) == 0 ? 3 : 2;
    ring->replicas = plan->datacenters == 3 || rng_below(dice, 3) == 0 ? 2 : 3;
    ring->wan_delay_ms = 25 + (int64_t)rng_below(dice, 25);
    ring->scope = scopes[rng_below(dice, ARRAY_LEN(scopes))];
    ring->home = rng_below(dice, 4) != 0 ? "dc1" : NULL;
    plan->has_stale_reads =
        strcmp(ring->scope, "local") == 0 || world->with.quorums;
    /* With the default scope, only unset quorums promise current reads. */
    if (strcmp(ring->scope, "all") == 0 && !plan->has_stale_reads)
        ring->read_quorum = ring->write_quorum = 0;
    plan->nodes =
        ring->datacenters * ring->replicas + (uint32_t)rng_below(dice, 2);
    if (plan->joiners > 1) plan->joiners = 1;
}

/* Stricter ones than the ring's: of locks, and of one key in ten. */
static void
set_prefixes(struct world *world)
{
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET l mode strict");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET r1 w 3");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET c1 r 3 w 3 mode strict");
    if (!world->with.datacenters) return;
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET r2 scope each");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET a2 scope local");
}

/* Two copies of all values, and three of their versions. */
static void
set_lean(struct world *world)
{
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET r n 2");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET e n 2");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET l n 2");
    (void)sim_call(world->sim, 0, "KULA.PREFIX SET a n 2");
    if (world->with.types)
        (void)sim_call(world->sim, 0, "KULA.PREFIX SET k n 2");
}

bool
swarm_run_seed(uint64_t number, const struct swarm_options *with, bool is_noisy,
               bool is_quiet, uint64_t *trace, struct totals *totals)
{
    const uint64_t seed = number % SIM_TOKENS;
    struct world *world = mem_must_zero(sizeof(*world));
    struct rng *dice = &world->dice;
    struct sim_ring ring = {.replicas = 3, .read_quorum = 2, .write_quorum = 2};
    struct sim_log log = {
        .segment_bytes = 256 * 1024, .task_most_ms = 10, .load_most_ms = 3000};
    struct sim_config config = {.seed = seed, .ring = &ring};
    bool is_ok;

    world->with = *with;
    world->with.logs |= with->churn && seed % 5 < 3; /* for full disks */
    world->history.has_full_disks = with->churn && world->with.logs;
    world->ring = &ring;
    dice->state = seed ^ 0x7069656365736f66;
    world->plan = plan_of(dice);
    if (seed >= PROBES_FROM && world->plan.nodes == 3 && seed % 3 != 0)
        world->plan.nodes = 5;
    if (with->types && world->plan.nodes == 3 && seed % 3 == 1)
        world->plan.nodes = 5;
    if (with->hints) add_hints(&world->plan, dice);
    if (with->churn) add_churn(&world->plan, dice);
    if (with->large) add_size(&world->plan);
    if (with->datacenters) add_datacenters(world, &ring);
    ring.only_home_votes = with->datacenters && ring.home != NULL &&
                           ring.replicas == 3 && seed % 3 != 0;
    /* by the number, so that the others' dice fall as they did without */
    world->plan.keeps_siblings = seed % 8 == 3 && !with->quorums &&
                                 !with->churn && !with->datacenters &&
                                 !with->hints && !with->large;
    world->plan.writes_alone =
        world->plan.keeps_siblings && !world->plan.is_strict;
    world->plan.policy = log.policy =
        seed % 4 == 1 ? LOG_SYNC_EVERYSEC : LOG_SYNC_ALWAYS;
    world->plan.has_flushes = with->types && seed % 7 == 2;
    world->plan.has_evictions =
        with->types && seed % 11 == 5 && world->plan.has_rounds;
    world->plan.keeps_jumps = world->plan.has_jumps && world->plan.is_strict &&
                              !world->plan.has_evictions &&
                              !world->plan.keeps_siblings && seed % 2 == 0;
    if (world->with.logs) config.log = &log;
    world->is_noisy = is_noisy;
    world->several = seed >= SEVERAL_FROM ? 4 : 0;
    world->may_lose = !world->plan.writes_alone && !world->plan.heals_itself;
    if (world->plan.writes_alone) ring.read_quorum = ring.write_quorum = 1;
    if (number >= SIM_TOKENS || (with->churn && seed % 3 == 0))
        ring.vnodes = SIM_VNODES; /* the latter until a rebalance */
    ring.frees_numbers = past_frees_numbers(seed);
    ring.lean_least = with->lean ? 1 : 0;
    ring.is_strict = world->plan.is_strict;
    ring.keeps_siblings = world->plan.keeps_siblings;
    ring.seeds = rng_below(dice, 2) == 0 || world->plan.joiners > 0 ? 1 : 0;
    if (with->churn || with->large)
        ring.seeds = 0; /* an empty sole seed would found a ring */
    ring.net_delay_ms = (int64_t)rng_below(dice, 20);
    ring.slow_links = rng_below(dice, 4) == 0 ? 4 : 0;
    /* who wants all three waits for what is queued on a slow one */
    if (with->quorums || with->datacenters || with->large) ring.slow_links = 0;
    ring.clock_offset_ms = rng_below(dice, 2) == 0 ? OFFSET_MS / 2 : 0;
    ring.drift_ppm = rng_below(dice, 2) == 0 ? 100 : 0;
    ring.started = world->present = world->plan.nodes - world->plan.joiners;
    ring.repair_ms = world->plan.has_rounds ? 0 : NEVER_MS;
    config.nodes = world->plan.nodes;
    config.workers = rng_below(dice, 5) == 0 ? 2 : 1;
    if (with->types) config.workers = 1 + (uint32_t)rng_below(dice, 3);
    if (with->threads) config.workers = sim_threads_of_seed(seed);
    config.delay_most_ms = (int64_t)rng_below(dice, 10);
    config.cut_one_in = (uint32_t)rng_below(dice, 4);
    totals->faults[SLOW_LINKS] += ring.slow_links > 0;
    totals->faults[OFFSETS] += ring.clock_offset_ms > 0;
    totals->faults[DRIFT] += ring.drift_ppm > 0;
    totals->faults[SEVERAL_WORKERS] += config.workers > 1;
    totals->faults[NO_ROUNDS] += !world->plan.has_rounds;
    totals->faults[SIBLINGS] += world->plan.keeps_siblings;
    config.compresses = sim_seed_compresses(config.seed);
    world->sim = sim_new(&config);
    if (with->threads) sim_interleave(world->sim, NULL, NULL);
    world->churn = (struct churn){.sim = world->sim,
                                  .keeps_tokens = number >= SIM_TOKENS,
                                  .dice = dice,
                                  .verdict = &world->verdict,
                                  .nodes = config.nodes,
                                  .is_noisy = is_noisy,
                                  .lowers_replicas = world->plan.heals_itself};
    if (with->datacenters && seed % 4 != 3) /* the others keep the default */
        sim_set_setting(world->sim, SETTING_CONDITIONAL_WRITES, "safe");
    if (with->types) /* compact the logs all the time */
        sim_set_setting(world->sim, SETTING_AUTO_AOF_REWRITE_MIN_SIZE, "1");
    if (seed % 13 < 3)
        sim_set_setting(world->sim, SETTING_SLOPPY_QUORUM, "majority");
    /* It would lower a W that is not 2. */
    world->plan.serves_in_pairs =
        seed % 13 >= (with->hints || with->types ? 7 : 10) && !with->quorums &&
        !with->churn && !with->datacenters && !world->plan.writes_alone;
    if (world->plan.serves_in_pairs)
        sim_set_setting(world->sim, SETTING_SLOPPY_QUORUM, "2");
    /* the oracles tell NOQUORUM from UNCERTAIN */
    sim_set_setting(world->sim, SETTING_QUORUM_ERROR_DISCONNECT, "none");
    if (is_noisy) sim_be_noisy(world->sim);
    past_live(world->sim, world->present, "c", KEYS, &world->verdict);
    if (world->plan.heals_itself)
        sim_set_setting(world->sim, SETTING_REPLACE_AFTER, "5");
    if (world->verdict.count == 0 && wait_quiet(world, UP_MOST_MS, "start")) {
        /* what was queued on a slow link takes its time: 50 KB/s */
        int64_t quiet_ms =
            (ring.slow_links > 0 ? 5 : 1) * (int64_t)QUIET_MOST_MS;

        if (with->quorums) set_prefixes(world);
        if (with->lean) set_lean(world);
        if (with->large) large_begin(world);
        if (!with->quorums && !with->datacenters && ring.slow_links == 0 &&
            config.nodes > 1)
            world->availability =
                availability_new(world->sim, config.nodes, &world->verdict);
        start_clients(world, config.workers);
        if (with->types) start_types(world, seed, &ring);
        if (seed >= PROBES_FROM || with->hints)
            start_probes(world, seed, &ring);
        run_faults(world, totals);
        outlast_full_disks(world, totals, quiet_ms);
        (void)sim_run_for(world->sim, 2000);
        ring_clients_stop(world->clients);
        types_clients_stop(world->types);
        if (wait_quiet(world, quiet_ms, "end") &&
            adopt_racks(world, totals, quiet_ms))
            check_end(world);
    }
    is_ok = world->verdict.count == 0;
    if (!is_ok && !is_quiet) {
        printf(
            "seed %llu (%u nodes, %u workers, %s%s%s%s): %u faults found\n%.*s",
            (unsigned long long)number, config.nodes, config.workers,
            ring.is_strict ? "strict" : "sloppy",
            world->plan.has_faults ? ", faults" : "",
            with->datacenters ? ", scope " : "",
            with->datacenters ? ring.scope : "", world->verdict.count,
            (int)world->verdict.text.used, world->verdict.text.data);
    }
    if (with->watched != NULL) history_print(&world->history, with->watched);
    if (with->watched != NULL) types_clients_print(world->types, with->watched);
    types_clients_count(world->types, &world->history);
    totals->faults[REMOVED] += world->recycled;
    totals->commands += world->history.done;
    totals->refused += world->history.refused;
    totals->unknown += world->history.unknown;
    totals->events += sim_event_count(world->sim);
    totals->simulated_ms += sim_now_ms(world->sim);
    *trace = sim_trace(world->sim);
    probes_free(world->probes);
    availability_free(world->availability);
    types_clients_free(world->types);
    ring_clients_free(world->clients);
    check_versions_free(world->versions);
    sim_free(world->sim);
    history_deinit(&world->history);
    verdict_deinit(&world->verdict);
    mem_free(world);
    return is_ok;
}
