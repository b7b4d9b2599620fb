/*
 * The order and delivery of messages and events through delays, failures and a
 * division. message_clients.h and message_timers.h have the oracles.
 *
 *     message_swarm [--seed FIRST] [--count SEEDS] [--noisy 1]
 */
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "redis/pubsub/feed.h"
#include "sim/inside.h"
#include "sim/swarms/message_clients.h"
#include "sim/swarms/message_timers.h"
#include "support/plain.h"

enum {
    DEFAULT_SEEDS = 3,
    WORK_MS = 200,
    LONG_MS = 2600, /* feeds fall silent, and a cut-off node's chains end */
    OUTLASTED_MS = 20 * 1000,
    HANG_MS = 60 * 1000,
    FREE_BYTES = 250 * 1000,
    ALL_HOMES = (1 << HOMES) - 1,
};

/* DOOM: a link or a node is cut off, and the node dies before that ends. */
enum { PAUSE, PARTITION, RESET, CUT, SHUTDOWN, KILL, POWER_LOSS, DOOM, FAULTS };

struct failure {
    uint32_t fault, node, other; /* `other`: the far end of a link */
    uint32_t primary;            /* before the fault */
    int64_t ms;
};

static uint32_t
roll(const struct ordered_world *world, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(world->sim), below);
}

static void
limit_memory(struct sim *sim, bool is_limited)
{
    for (uint32_t i = 0; i < HOMES; i++) {
        struct store *store = sim_store(sim, i);

        sim_finish_turns(sim, i);
        store_limit(store,
                    is_limited ? (uint64_t)store_used_bytes(store) + FREE_BYTES
                               : 0,
                    POLICY_VOLATILE_LRU);
    }
}

/* Worker 0 sends the feeds, so the node's replies overtake its messages. */
static void
stall_feeds(const struct ordered_world *world, uint32_t node)
{
    sim_stall_worker(world->sim, node, 0,
                     sim_now_ms(world->sim) + roll(world, 160));
}

static void
run_calm(struct ordered_world *world, struct message_clients *clients)
{
    struct sim_conn *slow;

    message_clients_begin(clients, true);
    slow = clients->subscribers[roll(world, HOMES)].conn;
    limit_memory(world->sim, roll(world, 2) == 0);
    sim_hold_output(world->sim, slow, true);
    message_clients_work(clients, WORK_MS);
    stall_feeds(world, roll(world, HOMES));
    message_clients_work(clients, WORK_MS);
    sim_hold_output(world->sim, slow, false);
    message_clients_rest(clients);
    message_clients_check_closed(clients, (uint32_t[HOMES]){0});
    limit_memory(world->sim, false);
}

static void
recover(struct ordered_world *world, struct message_clients *clients)
{
    message_clients_work(clients, WORK_MS);
    message_clients_rest(clients);
    (void)ordered_settle(world);
    (void)sim_run_for(world->sim, LONG_MS);
}

static int64_t
roll_duration(const struct ordered_world *world)
{
    switch (roll(world, 8)) {
    case 0: return LONG_MS;
    case 1: return OUTLASTED_MS;
    case 2: return FEED_LEASE_MS + roll(world, 10 * 1000) - 2000;
    default: return 300 + roll(world, 600);
    }
}

/* A long fault has a few bursts of work. */
static void
work_for(struct message_clients *clients, int64_t ms)
{
    for (; ms > LONG_MS; ms -= 1000) {
        message_clients_work(clients, 20);
        message_clients_wait(clients, 980);
    }
    message_clients_work(clients, ms);
}

static void
note_troubled(struct message_clients *clients, uint32_t node, uint32_t others)
{
    clients->troubled[node] = others;
    for (uint32_t i = 0; i < HOMES; i++) {
        if (others >> i & 1) clients->troubled[i] = 1U << node;
    }
}

static bool
has_primary_failed(const struct message_clients *clients,
                   const struct failure *failure)
{
    return message_clients_have_failed_over(clients) &&
           (failure->node == failure->primary ||
            (failure->fault == CUT && failure->other == failure->primary));
}

/* Return the bystanders at `home` that the fault may have disconnected. These
 * are the rows of "When a subscriber is disconnected" in pubsub.md. */
static uint32_t
may_close(const struct message_clients *clients, const struct failure *failure,
          uint32_t home)
{
    uint32_t fault = failure->fault, allowed = 0;

    if (fault >= SHUTDOWN && home == failure->node) return EVERYBODY;
    if (fault == RESET || fault == SHUTDOWN) return 0;
    if (fault >= POWER_LOSS || (fault == KILL && clients->has_stalled))
        return NOT_QUIET;
    if (failure->ms > OUTLASTED_MS && clients->troubled[home] != 0)
        allowed |= NOT_QUIET;
    if (has_primary_failed(clients, failure))
        allowed |= 1U << OF_EVENTS | message_clients_concerned(
                                         clients, 1U << failure->primary, true);
    /* Without a chain, a script's messages are lost with its first reply. */
    if (fault == PARTITION || fault == CUT)
        allowed |=
            message_clients_concerned(clients, clients->unchained, false);
    return allowed;
}

/* sim_call() would let the time pass unwatched, and the oracles would not know
 * of a node that lags meanwhile. */
static void
shut_down(struct message_clients *clients, uint32_t node)
{
    struct sim *sim = clients->world->sim;

    sim_say(sim, node, CALL_CONNS - 1, "SHUTDOWN\r\n");
    for (int ms = 0; sim_is_up(sim, node) && ms < HANG_MS; ms++)
        message_clients_wait(clients, 1);
}

/* The resets hide how long the fault has lasted. */
static void
doom(struct message_clients *clients, const struct failure *failure)
{
    struct sim *sim = clients->world->sim;
    uint32_t node = failure->node, others = clients->troubled[node];
    bool resets_first = roll(clients->world, 2) == 0;

    sim_partition(sim, 1U << node, others);
    for (uint32_t i = 0; i < HOMES && resets_first; i++) {
        if (others >> i & 1) sim_reset_between(sim, node, i);
    }
    message_clients_work(clients, 100 + roll(clients->world, 500));
    for (uint32_t i = 0; i < HOMES; i++) {
        if (others >> i & 1) sim_reset_between(sim, node, i);
    }
    sim_crash(sim, node, false);
    sim_heal(sim);
}

static void
inject(struct message_clients *clients, const struct failure *failure)
{
    struct sim *sim = clients->world->sim;
    uint32_t fault = failure->fault, node = failure->node;
    uint32_t other = failure->other;
    bool is_of_link = fault == RESET || fault == CUT ||
                      (fault == DOOM && roll(clients->world, 2) == 0);

    if (fault < SHUTDOWN || fault == DOOM)
        note_troubled(clients, node,
                      is_of_link ? 1U << other : ALL_HOMES ^ 1U << node);
    /* Either end of a cut link can be the one that loses its primary. */
    if (fault == CUT && failure->ms >= LONG_MS)
        clients->unchained |= 1U << other;
    switch (fault) {
    case PAUSE: sim_pause(sim, node, sim_now_ms(sim) + failure->ms); break;
    case PARTITION:
        sim_partition(sim, 1U << node, ALL_HOMES ^ 1U << node);
        break;
    case RESET: sim_reset_between(sim, node, other); break;
    case CUT: sim_cut(sim, node, other, true); break;
    case SHUTDOWN: shut_down(clients, node); break;
    case DOOM: doom(clients, failure); break;
    default: sim_crash(sim, node, fault == POWER_LOSS); break;
    }
}

static struct failure
roll_failure(const struct ordered_world *world)
{
    struct failure failure = {.fault = roll(world, FAULTS),
                              .primary = HOMES - 1};

    while (failure.primary > 0 && ordered_number(world, failure.primary) !=
                                      sets_primary(sim_sets(world->sim, 0), 0))
        failure.primary--;
    failure.node = roll(world, 2) == 0 ? roll(world, HOMES) : failure.primary;
    failure.other = (failure.node + 1 + roll(world, 2)) % HOMES;
    failure.ms = roll_duration(world);
    return failure;
}

static void
run_failure(struct ordered_world *world, struct message_clients *clients)
{
    struct sim *sim = world->sim;
    const struct failure failure = roll_failure(world);
    uint32_t node = failure.node, fault = failure.fault, allowed[HOMES];

    clients->mix = (enum message_mix)roll(world, MIX_PLAIN + 1);
    message_clients_begin(clients, fault == RESET || fault == SHUTDOWN);
    if (fault == SHUTDOWN) clients->hearers ^= 1U << node;
    message_clients_work(clients, WORK_MS / 2);
    stall_feeds(world, node);
    message_clients_work(clients, 30);
    if (failure.ms >= LONG_MS) clients->unchained = 1U << node;
    inject(clients, &failure);
    work_for(clients, failure.ms);
    sim_heal(sim);
    if (!sim_is_up(sim, node)) sim_start(sim, node);
    if (fault == SHUTDOWN)
        message_clients_work(clients, 3 * WORK_MS); /* it leads again */
    recover(world, clients);
    for (uint32_t i = 0; i < HOMES; i++)
        allowed[i] = may_close(clients, &failure, i);
    message_clients_check_closed(clients, allowed);
    clients->mix = MIX_ALL;
    clients->unchained = 0;
    memset(clients->troubled, 0, sizeof(clients->troubled));
}

static void
run_division(struct ordered_world *world, struct message_clients *clients)
{
    const struct sets_status *status = sets_status(sim_sets(world->sim, 0));
    uint32_t slow = roll(world, HOMES), allowed[HOMES];

    clients->mix = (enum message_mix)roll(world, MIX_PLAIN + 1);
    message_clients_begin(clients, true);
    /* The next generation's messages can overtake those on this link. */
    sim_slow(world->sim, slow, (slow + 1) % HOMES, roll(world, 90));
    sim_start(world->sim, HOMES);
    for (int ms = 0; status->total == 1 && ms < HANG_MS; ms++)
        message_clients_work(clients, 1);
    clients->is_calm = false;
    if (status->total == 1) ordered_fail(world, "the ring has not divided");
    recover(world, clients);
    /* A new set's first primary can be deposed with writes in flight. */
    for (uint32_t i = 0; i < HOMES; i++)
        allowed[i] = message_clients_concerned(clients, 0, true);
    message_clients_check_closed(clients, allowed);
    clients->mix = MIX_ALL;
}

static void
run_seed(struct ordered_world *world, struct message_clients *clients,
         uint64_t seed, bool is_noisy)
{
    static const struct sim_log log = {.policy = LOG_SYNC_ALWAYS,
                                       .segment_bytes = 1024 * 1024,
                                       .task_most_ms = 2};
    bool divides = seed % 3 == 0;
    struct rng dice = {seed};

    world->nodes = HOMES + divides;
    world->ring.replicas = HOMES;
    world->ring.net_delay_ms = 1 + (int64_t)rng_below(&dice, 6);
    world->has_threads = rng_below(&dice, 2) == 0;
    world->log = rng_below(&dice, 4) == 0 ? &log : NULL;
    ordered_start(world, seed, 2 + seed % 2, HOMES, is_noisy);
    ordered_live(world, 0);
    if (rng_below(&dice, 3) == 0)
        sim_set_setting(world->sim, SETTING_PIPELINE_ORDER, "strict");
    (void)sim_call(world->sim, 0, "CONFIG SET notify-keyspace-events KAn");
    run_calm(world, clients);
    run_failure(world, clients);
    if (divides) run_division(world, clients);
    run_calm(world, clients);
    message_clients_end(clients);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t end = first + plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    unsigned long long numbers = 0, events = 0, expired = 0, evicted = 0;
    unsigned long long delayed = 0, closed = 0;
    struct timer_counts timers = {0};
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++) {
        struct ordered_world world = {0};
        struct message_clients clients = {.world = &world};
        uint64_t blocks = mem_live_count();

        run_seed(&world, &clients, seed,
                 plain_option(argc, argv, "--noisy", 0));
        if (world.failure[0] == '\0') message_timers_run(&world, &timers);
        sim_free(world.sim);
        PLAIN_CHECK(&tally,
                    world.failure[0] == '\0' && mem_live_count() == blocks,
                    "%s\nreplay: tests/sim/message_swarm --seed %llu --count 1",
                    world.failure[0] != '\0' ? world.failure : "memory leaks",
                    (unsigned long long)seed);
        numbers += clients.numbers;
        events += clients.events;
        expired += clients.expired;
        evicted += clients.evicted;
        delayed += clients.delayed;
        closed += clients.closed;
    }
    printf("%llu numbered messages; %llu events, of which %llu expired and "
           "%llu evicted\n",
           numbers, events, expired, evicted);
    printf("%llu messages crossed a troubled link; %llu subscribers were told "
           "of a loss\n",
           delayed, closed);
    printf("%llu renewed keys and fields outlasted a freeze; %llu expired\n",
           (unsigned long long)timers.renewed,
           (unsigned long long)timers.expired);
    return plain_end(&tally);
}
