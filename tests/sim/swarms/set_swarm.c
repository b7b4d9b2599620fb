/*
 * set_swarm.c - one replica set under random clients and faults.
 *
 *     set_swarm [--seed N] [--count N] [--noisy 1] [--failures N] [--threads 1]
 *               [--sites 1] [--home 1]
 *
 * With --sites 1, and in some seeds of the default run, the owners are in two
 * or three data centres. --home 1 has two data centres, and only-home-votes.
 */
#include "sim/set_world.h"

#include "base/memory.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <signal.h>
#include <unistd.h>

enum { DEFAULT_SEEDS = 200, FULL_SEEDS = 5000, FAULTS_PER_SEED = 40 };
enum { DELAY_TICKS = 5, FAULTS_PER_REPAIR = 6, FROZEN_TICKS = 8 };

enum fault {
    FAULT_RESTART,
    FAULT_STOP,
    FAULT_START,
    FAULT_HOLD_LINK,
    FAULT_ISOLATE,
    FAULT_HEAL,
    FAULT_RESET,
    FAULT_SUSPECT,
    FAULT_RETIRE,
    FAULT_DELAY,
    FAULTS
};

/* Each seed has its own mixture, and omits some faults altogether. */
struct plan {
    uint32_t weights[FAULTS];
    uint32_t restarts;   /* a bit for each enum restart */
    uint32_t calm_steps; /* the most between two faults, for each link */
    uint32_t idle_steps; /* the mean between two requests */
    bool may_lose_too_much;
};

static struct rset_options
choose_options(uint64_t seed)
{
    static const uint32_t sizes[][2] = {
        {3, 2}, {3, 2}, {3, 2}, {3, 2}, {3, 2}, {3, 2}, {5, 3}, {5, 3},
        {1, 1}, {2, 1}, {2, 2}, {3, 1}, {4, 2}, {4, 3}, {5, 2}, {6, 2}};
    static const size_t budgets[] = {1, 300, 2000, 1 << 20};
    struct rng rng = {~seed};
    const uint32_t *size = sizes[seed % ARRAY_LEN(sizes)];
    struct rset_options options = {.owners = size[0], .quorum = size[1]};

    if (size[0] > 3 && size[1] == 2 && seed / ARRAY_LEN(sizes) % 2 == 1)
        options.learners = (1U << (size[0] - 3)) - 1;
    options.backlog_max = budgets[rng_below(&rng, ARRAY_LEN(budgets))];
    options.replies_max = budgets[rng_below(&rng, ARRAY_LEN(budgets))];
    options.waits_for_sync = rng_below(&rng, 3) == 0;
    return options;
}

/* Return the number of data centres. Learners are in the second. */
static uint32_t
spread_over_sites(uint64_t seed, struct rset_options *options)
{
    static const struct {
        uint32_t sites, owners, quorum, learners;
    } shapes[] = {{2, 6, 2, 0}, {2, 6, 2, 0}, {2, 6, 2, 0},    {2, 6, 3, 0},
                  {2, 6, 4, 0}, {2, 6, 1, 0}, {2, 6, 2, 0x2a}, {2, 4, 2, 0},
                  {2, 5, 3, 0}, {3, 6, 2, 0}, {3, 6, 4, 0}};
    size_t at = seed % ARRAY_LEN(shapes);

    options->owners = shapes[at].owners;
    options->quorum = shapes[at].quorum;
    options->learners = shapes[at].learners;
    return shapes[at].sites;
}

/* Return the number of data centres. The home may have a fourth owner. */
static uint32_t
let_only_home_vote(uint64_t seed, struct rset_options *options)
{
    static const struct {
        uint32_t owners, quorum, away;
    } shapes[] = {{6, 2, 0x2a}, {6, 2, 0x2a}, {6, 2, 0x2a}, {6, 1, 0x2a},
                  {5, 2, 0x0a}, {6, 2, 0x0a}, {6, 3, 0x0a}};
    size_t at = seed / 7 % ARRAY_LEN(shapes);

    options->owners = shapes[at].owners;
    options->quorum = shapes[at].quorum;
    options->away = shapes[at].away;
    options->learners = 0;
    return 2;
}

static struct plan
choose_plan(struct world *world)
{
    struct plan plan = {0};

    plan.restarts = world_random(world, 1U << RESTART_ORDERLY);
    plan.calm_steps = 10U << world_random(world, 5);
    plan.idle_steps = 10U << world_random(world, 5);
    plan.may_lose_too_much = world_random(world, 8) == 0;
    for (uint32_t i = 0; i < FAULTS; i++)
        plan.weights[i] = world_random(world, 4);
    plan.weights[FAULT_START] += plan.weights[FAULT_RESTART] + 1;
    plan.weights[FAULT_HEAL]++;
    if (world_random(world, 4) > 0) plan.weights[FAULT_RETIRE] = 0;
    return plan;
}

static struct owner *
any_node(struct world *world)
{
    return &world->nodes[world_random(world, world->options.owners)];
}

static void
start_all(struct world *world)
{
    FOR_NODES(world, node) {
        if (node->set == NULL) owner_start(node);
    }
}

static void
work(struct world *world, const struct plan *plan)
{
    uint32_t links = world->options.owners * world->options.owners;

    for (uint32_t left = world_random(world, plan->calm_steps * links);
         left > 0; left--) {
        struct owner *node;

        world_step(world);
        if (world_random(world, plan->idle_steps) > 0) continue;
        node = any_node(world);
        if (node->set == NULL) continue;
        if (node->is_stopping && rset_may_stop(node->set) &&
            owner_may_lose(node, RESTART_ORDERLY)) {
            owner_stop(node, RESTART_ORDERLY);
        } else if (world_random(world, 2)) {
            client_write(node);
        } else {
            client_read(node);
        }
    }
}

static void
restart(struct owner *node, const struct plan *plan)
{
    struct world *world = node->world;
    enum restart how = (enum restart)world_random(world, RESTART_ORDERLY);

    if (!(plan->restarts & 1U << how) ||
        !(plan->may_lose_too_much || owner_may_lose(node, how)))
        how = RESTART_CRASH;
    if (how == RESTART_DAMAGED && world_random(world, 2)) {
        owner_damage(node);
        return;
    }
    owner_stop(node, how);
    if (world_random(world, 2)) owner_start(node);
}

static enum fault
choose_fault(struct world *world, const struct plan *plan)
{
    for (;;) {
        uint32_t fault = world_random(world, FAULTS);

        if (world_random(world, 8) < plan->weights[fault])
            return (enum fault)fault;
    }
}

/* Half of the faults strike the primary. */
static void
inject(struct world *world, const struct plan *plan)
{
    enum fault fault = choose_fault(world, plan);
    struct owner *node = world_primary(world), *other = any_node(world);

    if (node == NULL || world_random(world, 2)) node = any_node(world);
    if (fault == FAULT_START) start_all(world);
    if (node->set == NULL) return;
    switch (fault) {
    case FAULT_RESTART: restart(node, plan); break;
    case FAULT_STOP:
        node->is_stopping = true;
        rset_stop(node->set);
        break;
    case FAULT_HOLD_LINK:
        world->links[node->id][other->id].is_held = node != other;
        break;
    case FAULT_ISOLATE:
        world_isolate(world, other->id, false);
        world_isolate(world, node->id, true);
        break;
    case FAULT_HEAL:
        world_isolate(world, node->id, false);
        world_isolate(world, other->id, false);
        break;
    case FAULT_RESET: world_reset_link(world, other->id, node->id); break;
    case FAULT_SUSPECT:
        if (node == other) break;
        node->hears[other->id] = false;
        rset_reachable(node->set, other->id, false);
        break;
    case FAULT_RETIRE: client_retire(node, other); break;
    case FAULT_DELAY:
        for (uint32_t i = 0; i < DELAY_TICKS; i++)
            rset_tick(node->set);
        break;
    default: break;
    }
}

static void
converge(struct world *world)
{
    world_settle(world);
    check_converged(world);
}

static void
heal(struct world *world)
{
    FOR_NODES(world, node) {
        world_isolate(world, node->id, false);
        if (node->is_stopping) owner_stop(node, RESTART_CRASH);
    }
    start_all(world);
    converge(world);
}

/* Lose as many owners as the set tolerates, the primary first, and then restart
 * one more. The clients of the others must get every reply. */
static void
fail_over(struct world *world, const struct plan *plan)
{
    uint32_t quorum = world->options.quorum, owners = world_voters(world);
    uint32_t spare = owners - (uint32_t)max_u64(quorum, owners - quorum + 1);
    struct owner *node;

    for (; spare > 0; spare--) {
        work(world, plan);
        node = world_primary(world);
        if (node == NULL) return;
        owner_stop(node, RESTART_CRASH);
        work(world, plan);
        converge(world);
    }
    work(world, plan);
    do
        node = any_node(world);
    while (node->set == NULL);
    if (owners > 1 && world_random(world, 2)) {
        rset_stop(node->set);
        for (uint32_t i = 0; i < 100000 && !rset_may_stop(node->set); i++)
            world_step(world);
        if (!rset_may_stop(node->set))
            world_fail(world, "an orderly stop never ends");
        owner_stop(node, RESTART_ORDERLY);
    } else {
        owner_stop(node, RESTART_CRASH);
    }
    work(world, plan);
    owner_start(node);
    converge(world);
}

/* One owner's repair does not end, while the others fail without losing data.
 * Their clients must then get every reply. */
static void
outlast_repair(struct world *world, const struct plan *plan)
{
    struct owner *slow = any_node(world);
    struct plan harmless = *plan;

    if (world->options.quorum < 2 ||
        world_voters(world) == world->options.quorum)
        return;
    harmless.restarts = harmless.weights[FAULT_STOP] = 0;
    world->slow = 1U << slow->id;
    if (world_random(world, 2)) {
        owner_damage(slow);
    } else {
        owner_stop(slow,
                   world_random(world, 2) ? RESTART_EMPTY : RESTART_ORDERLY);
        owner_start(slow);
    }
    for (uint32_t i = 0; i < FAULTS_PER_REPAIR; i++) {
        work(world, plan);
        inject(world, &harmless);
    }
    FOR_NODES(world, node)
        world_isolate(world, node->id, false);
    start_all(world);
    world_tick(world, DELAY_TICKS);
    world_settle(world);
    FOR_NODES(world, node) {
        if (node != slow && client_is_waiting(node))
            world_fail(world, "a client of owner %u waits for the repair of %u",
                       node->id, slow->id);
    }
    world->slow = 0;
    converge(world);
}

static struct owner *
any_feeder(struct world *world)
{
    FOR_NODES(world, node) {
        uint32_t feeder = rset_feeder(node->set).owner;

        if (feeder != RSET_NO_OWNER) return &world->nodes[feeder];
    }
    return NULL;
}

/* No failure detector notices. Its neighbours must get new entries even so. */
static void
outlast_frozen_feeder(struct world *world)
{
    struct owner *frozen = any_feeder(world), *primary = world_primary(world);

    if (frozen == NULL) return;
    FOR_NODES(world, node)
        node->is_detector_slow = true;
    world_isolate(world, frozen->id, true);
    client_write(primary);
    world_settle(world);
    world_tick(world, FROZEN_TICKS);
    FOR_NODES(world, node) {
        if (node != frozen &&
            rset_info(node->set).commit != rset_last_index(primary->set))
            world_fail(world, "owner %u waits for the frozen feeder %u",
                       node->id, frozen->id);
        node->is_detector_slow = false;
    }
    heal(world);
}

static void
add_totals(struct world_totals *sum, const struct world_totals *totals)
{
    sum->writes += totals->writes;
    sum->reads += totals->reads;
    sum->duplicates += totals->duplicates;
    sum->uncertain += totals->uncertain;
    sum->tenures += totals->tenures;
    sum->repairs += totals->repairs;
    sum->mixed += totals->mixed;
    sum->fed_messages += totals->fed_messages;
    sum->fed_repairs += totals->fed_repairs;
}

static bool has_threads, has_sites, has_home;

static void
run_seed(struct plain *tally, uint64_t seed, bool is_noisy,
         struct world_totals *sum)
{
    uint64_t blocks = mem_live_count();
    struct rset_options options = choose_options(seed);
    uint32_t sites = has_home    ? let_only_home_vote(seed, &options)
                     : has_sites ? spread_over_sites(seed, &options)
                                 : 0;
    struct world *world = world_new(seed, &options);
    struct plan plan = choose_plan(world);
    bool is_known_to_be_new = world_random(world, 4) > 0;

    world->has_threads = has_threads;
    world->sites = sites;
    world->turn = (uint32_t)(seed % 3);
    world->is_noisy = is_noisy;
    world->has_journal = world_random(world, 2);
    if (world_random(world, 2)) world->preferred = any_node(world)->id;
    if (world->preferred == RSET_NO_OWNER && seed % 3 == 0) world->avoided = 1;
    FOR_NODES(world, node) {
        node->next_start = is_known_to_be_new ? RSET_INTACT : RSET_TRUNCATED;
        node->has_lost = !is_known_to_be_new;
    }
    start_all(world);
    for (uint32_t i = 0; i < FAULTS_PER_SEED && !world->failure[0]; i++) {
        work(world, &plan);
        inject(world, &plan);
    }
    if (!world->failure[0]) heal(world);
    if (!world->failure[0]) outlast_frozen_feeder(world);
    if (!world->failure[0]) outlast_repair(world, &plan);
    if (!world->failure[0]) fail_over(world, &plan);
    if (!world->failure[0]) heal(world);
    PLAIN_CHECK(tally, !world->failure[0],
                "%u owners, quorum %u\n  %s\n"
                "replay: tests/sim/set_swarm --seed %llu --count 1 --threads "
                "%d --sites %d --home %d --noisy 1",
                options.owners, options.quorum, world->failure,
                (unsigned long long)seed, has_threads, has_sites, has_home);
    add_totals(sum, &world->totals);
    world_free(world);
    if (mem_live_count() != blocks)
        PLAIN_CHECK(tally, false, "seed %llu leaks", (unsigned long long)seed);
}

/* The line to print if an assertion ends the run. */
static char replay[128];
static size_t replay_size;

static void
on_abort(int number)
{
    if (write(STDOUT_FILENO, replay, replay_size) < 0) _exit(1);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t count = plain_option(argc, argv, "--count",
                                  is_full_run() ? FULL_SEEDS : DEFAULT_SEEDS);
    uint64_t failures = plain_option(argc, argv, "--failures", 10);
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct world_totals sum = {0};
    struct plain tally = {0};

    has_threads = plain_option(argc, argv, "--threads", 0) != 0;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_abort);
    for (uint64_t seed = first; seed < first + count && tally.failed < failures;
         seed++) {
        has_sites =
            plain_option(argc, argv, "--sites", argc == 1 && seed % 7 == 0);
        has_home =
            plain_option(argc, argv, "--home", argc == 1 && seed % 7 == 3);
        replay_size = (size_t)snprintf(
            replay, sizeof(replay),
            "replay: tests/sim/set_swarm --seed %llu --count 1 --threads %d "
            "--sites %d --home %d\n",
            (unsigned long long)seed, has_threads, has_sites, has_home);
        run_seed(&tally, seed, is_noisy, &sum);
    }
    printf("%llu writes, %llu reads, %llu duplicates, %llu uncertain, "
           "%llu tenures, %llu repairs, %llu seeds led from a mixed copy\n",
           (unsigned long long)sum.writes, (unsigned long long)sum.reads,
           (unsigned long long)sum.duplicates,
           (unsigned long long)sum.uncertain, (unsigned long long)sum.tenures,
           (unsigned long long)sum.repairs, (unsigned long long)sum.mixed);
    printf("feeders sent %llu messages, and began %llu repairs\n",
           (unsigned long long)sum.fed_messages,
           (unsigned long long)sum.fed_repairs);
    return plain_end(&tally);
}
