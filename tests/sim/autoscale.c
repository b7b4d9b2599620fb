/*
 * The autoscaler in virtual time. Every node runs the real state machine. The
 * ring around it is a model: load spreads evenly with noise, a change takes two
 * minutes and costs CPU, and a launched machine takes a minute to boot.
 */
#include "cluster/topology/scale_policy/autoscale.h"

#include "base/rng.h"
#include "cluster/topology/gauges.h"
#include "support/case.h"

#include <math.h>
#include <stdio.h>

enum {
    NODES_MAX = 32,
    CHANGE_S = 120,
    BOOT_S = 60,
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S
};

static struct world {
    struct scale_node nodes[NODES_MAX];
    struct autoscale scalers[NODES_MAX];
    struct scale_view view;
    struct rng rng;
    char task[512], events[16384];
    double demand; /* percent of one node's CPU, for the whole ring */
    void (*shape)(struct scale_load *load, uint32_t i); /* makes it uneven */
    bool has_hooks, never_boots, hook_hangs;
    const char *hook_error;
    uint32_t refusals; /* of the next proposals */
    uint32_t changing; /* a bit for each node */
    uint32_t change_left_s, boot_left_s;
    enum scale_role final_role;
    uint32_t launches, releases, changes, reversals;
    bool was_shrinking;
} world;

static uint32_t
owners(void)
{
    uint32_t count = 0, i;

    for (i = 0; i < world.view.node_count; i++)
        count += world.nodes[i].role == SCALE_OWNER;
    return count;
}

static void
begin_change(uint32_t number, enum scale_role role)
{
    cr_assert(world.change_left_s == 0, "two changes at once");
    world.changing = 1U << (number - 1);
    world.final_role = role;
    world.change_left_s = CHANGE_S;
    world.changes++;
    world.reversals += world.was_shrinking != (role != SCALE_OWNER);
    world.was_shrinking = role != SCALE_OWNER;
}

static const char *
on_propose(void *self, enum autoscale_change change, const uint32_t *numbers,
           uint32_t count, const char *reason)
{
    static const enum scale_role roles[] = {SCALE_OWNER, SCALE_SPARE,
                                            SCALE_REMOVED};

    (void)self;
    cr_assert(reason[0] != '\0');
    if (change == AUTOSCALE_CANCEL) {
        world.change_left_s = 0;
    } else if (world.refusals > 0) {
        world.refusals--;
        return "refused";
    } else {
        begin_change(numbers[0], roles[change]);
        for (uint32_t i = 1; i < count; i++)
            world.changing |= 1U << (numbers[i] - 1);
    }
    return NULL;
}

static void
on_hook(void *self, enum scale_direction direction, struct bytes input)
{
    const struct autoscale *scaler = self;

    (void)input;
    if (direction == SCALE_IN) {
        cr_assert(world.nodes[scaler->task.node.number - 1].role ==
                      SCALE_REMOVED,
                  "released a node that owns data");
        world.releases++;
        return;
    }
    cr_assert(world.boot_left_s == 0, "two launches at once");
    world.launches++;
    if (!world.never_boots) world.boot_left_s = BOOT_S;
}

static void
on_save(void *self, struct bytes task)
{
    (void)self;
    snprintf(world.task, sizeof(world.task), "%.*s", (int)task.size, task.data);
}

static void
on_event(void *self, const char *action, const char *text)
{
    size_t used = strlen(world.events);

    (void)self;
    snprintf(world.events + used, sizeof(world.events) - used, "%s: %s\n",
             action, text);
}

static uint32_t
events_with(const char *text)
{
    const char *at = world.events;
    uint32_t count = 0;

    for (; (at = strstr(at, text)) != NULL; at++)
        count++;
    return count;
}

static uint32_t
add_node(enum scale_role role)
{
    uint32_t i = world.view.node_count++;

    cr_assert(i < NODES_MAX);
    world.nodes[i] =
        (struct scale_node){.identity.number = i + 1,
                            .role = role,
                            .is_up = true,
                            .is_synced = true,
                            .load = {.data_bytes = 100,
                                     .free_bytes = 800,
                                     .has_out_hook = world.has_hooks,
                                     .has_in_hook = world.has_hooks,
                                     .started_as_spare = role == SCALE_SPARE}};
    world.scalers[i].effects = (struct autoscale_effects){
        on_propose, on_hook, on_save, on_event, &world.scalers[i]};
    return i + 1;
}

/* A ring with the default settings. It has hooks if it has no spares. */
static void
start(uint32_t members, uint32_t spares, double demand)
{
    uint32_t i;

    world = (struct world){.demand = demand,
                           .has_hooks = spares == 0,
                           .hook_error = "",
                           .view = {.nodes = world.nodes, .ring_name = "kula"}};
    world.view.config = (struct scale_config){.is_enabled = true,

                                              .min_nodes = 3,
                                              .max_nodes = 16,
                                              .copies = 3,
                                              .high = {70, 0, 80},
                                              .low = {30, 0, 50},
                                              .window_ms = 60000,
                                              .cooldown_ms = 300000,
                                              .hook_timeout_ms = 300000,
                                              .node_timeout_ms = 3000};
    for (i = 0; i < members + spares; i++)
        add_node(i < members ? SCALE_OWNER : SCALE_SPARE);
}

static void
run_second(void)
{
    double cpu;
    uint32_t i;

    world.view.now_ms += 1000;
    if (world.change_left_s > 0 && --world.change_left_s == 0) {
        for (i = 0; i < NODES_MAX; i++) {
            if (world.changing >> i & 1) world.nodes[i].role = world.final_role;
        }
    }
    if (world.boot_left_s > 0 && --world.boot_left_s == 0)
        begin_change(add_node(SCALE_OWNER), SCALE_OWNER);
    world.view.is_changing = world.change_left_s > 0;
    cpu = world.demand / owners() * (double)(80 + rng_below(&world.rng, 41)) /
          100;
    if (world.view.is_changing) cpu += 25;
    for (i = 0; i < world.view.node_count; i++)
        world.nodes[i].load.signals[SCALE_CPU] = min_u64((uint64_t)cpu, 100);
    for (i = 0; world.shape != NULL && i < world.view.node_count; i++)
        world.shape(&world.nodes[i].load, i);
    for (i = 0; i < world.view.node_count; i++) {
        struct autoscale *scaler = &world.scalers[i];

        if (!world.nodes[i].is_up || world.nodes[i].role == SCALE_REMOVED)
            continue;
        if (scaler->running_hook != SCALE_STAY && !world.hook_hangs)
            autoscale_hook_ended(scaler, world.hook_error);
        world.view.self = i + 1;
        autoscale_step(scaler, &world.view, bytes_str(world.task));
    }
}

static void
run(uint32_t seconds)
{
    while (seconds-- > 0)
        run_second();
}

/* The ring must grow to `peak_nodes`, turn once, and shrink back to three. */
static void
run_day(double peak_demand, uint32_t peak_nodes)
{
    uint32_t second;
    double worst = 0;

    for (second = 0; second < DAY_S; second++) {
        world.demand =
            30 + (peak_demand - 30) * (1 - cos(2 * M_PI * second / DAY_S)) / 2;
        run_second();
        worst = fmax(worst, world.demand / owners());
        if (second == DAY_S / 2)
            cr_expect(owners() == peak_nodes, "%s", world.events);
    }
    cr_expect(world.reversals == 1, "%s", world.events);
    cr_expect(world.changes == 2 * (peak_nodes - 3));
    cr_expect(owners() == 3);
    cr_expect(worst < 80, "nodes reached %.0f%% CPU", worst);
}

CASE(autoscale, sinusoidal_day_with_spares)
{
    start(3, 2, 0);
    run_day(320, 5);
    cr_expect(world.nodes[3].role == SCALE_SPARE &&
              world.nodes[4].role == SCALE_SPARE);
}

CASE(autoscale, sinusoidal_day_with_hooks)
{
    start(3, 0, 0);
    run_day(650, 10);
    cr_expect(world.launches == 7 && world.releases == 7);
}

CASE(autoscale, sinusoidal_day_with_adjacent_marks)
{
    start(3, 2, 0);
    world.view.config.low[SCALE_CPU] = 69;
    run_day(320, 5);
}

CASE(autoscale, short_spikes_change_nothing)
{
    uint32_t i;

    start(3, 2, 0);
    for (i = 0; i < 60; i++) {
        world.demand = i % 2 ? 900 : 60;
        run(30);
    }
    cr_expect(world.changes == 0);
}

CASE(autoscale, cooldown_and_bounds_hold)
{
    start(2, 4, 0);
    world.view.config.max_nodes = 5;
    run(HOUR_S);
    cr_expect(owners() == 3);
    world.demand = 9000;
    run(60 + CHANGE_S + 300);
    cr_expect(world.changes == 2);
    run(HOUR_S);
    cr_expect(owners() == 5 && events_with("scale-max-nodes") == 1);
}

CASE(autoscale, dry_run_only_reports)
{
    start(4, 0, 900);
    world.view.config.is_dry_run = true;
    run(HOUR_S);
    world.demand = 0;
    run(HOUR_S);
    cr_expect(world.changes + world.launches + world.releases == 0);
    cr_expect(events_with("would run scale-out-command") == 1);
    cr_expect(events_with("would drain and release node 4") == 1);
}

CASE(autoscale, a_down_node_is_not_the_busiest)
{
    const struct scale_policy *policy = &world.scalers[1].policy;

    start(3, 0, 150);
    run(60);
    cr_assert(policy->readings[SCALE_CPU].busiest == 1);
    world.nodes[0].is_up = false;
    world.demand = 0;
    run(1);
    cr_expect(policy->readings[SCALE_CPU].busiest == 2);
}

CASE(autoscale, minority_does_nothing)
{
    start(4, 0, 900);
    world.nodes[2].is_up = world.nodes[3].is_up = false;
    run(HOUR_S);
    cr_expect(world.launches == 0);
}

CASE(autoscale, scale_in_waits_for_health_and_space)
{
    start(4, 0, 0);
    world.nodes[1].is_up = false;
    run(HOUR_S);
    world.nodes[1].is_up = true;
    world.nodes[1].is_synced = false;
    run(HOUR_S);
    world.nodes[1].is_synced = true;
    world.nodes[1].load.free_bytes = 99;
    run(HOUR_S);
    cr_expect(world.changes == 0 && events_with("blocked") == 2);
    world.nodes[1].load.free_bytes = 100;
    run(HOUR_S);
    cr_expect(owners() == 3);
}

CASE(autoscale, drain_is_cancelled_when_nodes_fill_up)
{
    start(4, 0, 0);
    run(310);
    cr_assert(world.view.is_changing);
    world.nodes[1].load.free_bytes = 0;
    run(HOUR_S);
    cr_expect(owners() == 4 && world.releases == 0);
}

CASE(autoscale, members_stay_without_a_scale_in_hook)
{
    start(5, 1, 0);
    run(HOUR_S);
    cr_expect(owners() == 5);
}

CASE(autoscale, new_leader_finishes_the_task)
{
    start(3, 0, 240);
    run(310);
    cr_assert(world.launches == 1);
    world.boot_left_s = 500;
    world.nodes[0].is_up = false;
    run(HOUR_S);
    cr_expect(world.launches == 1 && events_with("launched") == 1);

    start(4, 0, 0);
    run(310);
    world.nodes[0].is_up = false;
    run(HOUR_S);
    cr_expect(world.releases == 1);
}

static void
run_until_a_release_hangs(void)
{
    start(6, 0, 0);
    world.view.config.min_nodes = 5;
    world.hook_hangs = true;
    while (world.releases == 0 && world.view.now_ms < HOUR_S * 1000)
        run_second();
}

CASE(autoscale, a_new_leader_does_not_repeat_the_scale_in_hook)
{
    run_until_a_release_hangs();
    world.nodes[0].is_up = false;
    run(60);
    world.nodes[0].is_up = true;
    world.hook_hangs = false;
    run(HOUR_S);
    cr_expect(world.releases == 1 && events_with("released") == 2);

    run_until_a_release_hangs();
    world.nodes[0].is_up = false;
    run(HOUR_S);
    cr_expect(world.releases == 1 && events_with("leftover machine") == 1);
}

CASE(autoscale, a_restarted_leader_does_not_repeat_the_scale_in_hook)
{
    run_until_a_release_hangs();
    world.scalers[0] = (struct autoscale){.effects = world.scalers[0].effects};
    run(HOUR_S);
    cr_expect(world.releases == 1 && events_with("leftover machine") == 1);
}

/* Let the next node that is drained die meanwhile, and return it. */
static struct scale_node *
lose_next_leaver(void)
{
    struct scale_node *node;

    while (world.change_left_s == 0 && world.view.now_ms < DAY_S * 1000)
        run_second();
    cr_assert(world.final_role == SCALE_REMOVED, "%s", world.events);
    node = &world.nodes[__builtin_ctz(world.changing)];
    node->is_up = false;
    world.final_role = SCALE_DRAINED;
    run(CHANGE_S + 1);
    return node;
}

CASE(autoscale, dead_leavers_stall_nothing_and_are_released_once)
{
    struct scale_node *first, *second;

    start(6, 0, 0);
    world.view.config.min_nodes = 4;
    first = lose_next_leaver();
    second = lose_next_leaver();
    world.view.config.min_nodes = 5;
    run(HOUR_S);
    cr_expect(owners() == 5 && world.launches == 1 && world.releases == 0, "%s",
              world.events);
    world.scalers[0] = (struct autoscale){.effects = world.scalers[0].effects};
    second->role = SCALE_REMOVED;
    run(HOUR_S);
    cr_expect(world.releases == 1 && events_with("released node 5") == 1);
    world.nodes[0].is_up = false;
    first->role = SCALE_REMOVED;
    run(HOUR_S);
    cr_expect(world.releases == 2 && events_with("released node 6") == 1);
    cr_expect(events_with("postponed") == 2 && !strchr(world.task, ';'));
}

CASE(autoscale, a_dead_leaver_that_stays_is_not_released)
{
    start(4, 0, 0);
    lose_next_leaver()->role = SCALE_SPARE;
    run(HOUR_S);
    cr_expect(world.releases == 0 && !strchr(world.task, ';'));
}

CASE(autoscale, the_successor_of_a_dead_leaver_is_not_released)
{
    const struct scale_identity places[] = {{.name = "cache-4"},
                                            {.host = "10.0.0.4", .port = 6379}};

    for (uint32_t i = 0; i < ARRAY_LEN(places); i++) {
        start(4, 0, 0);
        world.nodes[3].identity = places[i];
        world.nodes[3].identity.number = 4;
        lose_next_leaver()->role = SCALE_REMOVED;
        world.view.config.min_nodes = 4;
        (void)add_node(SCALE_OWNER);
        world.nodes[4].identity = places[i];
        world.nodes[4].identity.number = 5;
        run(HOUR_S);
        cr_expect(world.releases == 0 && events_with("leftover machine") == 1,
                  "%s", world.events);
    }
}

CASE(autoscale, failing_hooks_back_off)
{
    start(3, 0, 900);
    world.never_boots = true;
    run(6 * HOUR_S);
    cr_expect(world.launches == 6, "%u", world.launches);
    cr_expect(events_with("no node joined") == 6);

    start(4, 0, 0);
    world.hook_error = "timed out";
    run(HOUR_S);
    cr_expect(world.releases == 3 && events_with("timed out") == 3);
}

/* ---- uneven load ---- */

/* The ring must reach this size, never shrink, and record `event` once. */
static void
settles(void (*shape)(struct scale_load *, uint32_t), uint32_t nodes,
        const char *event)
{
    start(3, 5, 0);
    world.shape = shape;
    run(HOUR_S);
    cr_expect(owners() == nodes && world.reversals == 0 &&
                  events_with(event) == 1,
              "%s", world.events);
}

static void
scripts_through_the_primary(struct scale_load *load, uint32_t i)
{
    load->signals[SCALE_CPU] = owners() > 3 ? 92 / owners() : i == 1 ? 90 : 1;
    load->signals[SCALE_OPS] = i == 1 ? 500 : 0;
    load->traffic.execution = i == 1 ? 88 : 0;
}

CASE(autoscale, a_busy_primary_gets_help_and_keeps_it)
{
    settles(scripts_through_the_primary, 4, "cpu 90% on node 2");
}

static void
hot_key(struct scale_load *load, uint32_t i)
{
    load->signals[SCALE_CPU] = 99;
    load->signals[SCALE_OPS] = i < owners() ? 50000 : 0;
    load->traffic = (struct scale_traffic){.hot_percent = 90, .hot_slot = 7};
}

static void
a_key_for_each_node(struct scale_load *load, uint32_t i)
{
    hot_key(load, i);
    load->traffic.hot_slot = (uint16_t)i;
}

CASE(autoscale, one_hot_key_is_reported_instead)
{
    settles(hot_key, 3, "one hot key");
    settles(a_key_for_each_node, 8, "no spare is up");
}

static void
clients_on_one_node(struct scale_load *load, uint32_t i)
{
    load->signals[SCALE_CPU] = i == 0 ? 99 : 60;
    load->signals[SCALE_OPS] = i == 0 ? 50000 : 2;
}

static void
clients_on_three_nodes(struct scale_load *load, uint32_t i)
{
    clients_on_one_node(load, i / 3);
}

CASE(autoscale, clients_that_do_not_spread_are_reported)
{
    settles(clients_on_one_node, 3, "too few of the nodes");

    start(3, 5, 0);
    world.shape = clients_on_three_nodes;
    run(HOUR_S);
    cr_expect(owners() == 3 && world.changes == 2 &&
                  events_with("too few of the nodes") == 1,
              "%s", world.events);
}

static void
one_slow_machine(struct scale_load *load, uint32_t i)
{
    load->signals[SCALE_CPU] = i == 2 ? 99 : 10;
}

static void
one_large_key(struct scale_load *load, uint32_t i)
{
    load->data_bytes = load->signals[SCALE_MEMORY] = i < 3 ? 95 : 5;
}

CASE(autoscale, growth_ends_when_a_new_node_stays_idle)
{
    settles(one_slow_machine, 4, "almost idle");
    settles(one_large_key, 4, "almost empty");
}

static void
one_small_node(struct scale_load *load, uint32_t i)
{
    load->signals[SCALE_CPU] = 216 / owners();
    load->signals[SCALE_MEMORY] = (i == 2 ? 297 : 30) / owners();
}

static void
a_small_node_and_a_hot_key(struct scale_load *load, uint32_t i)
{
    one_small_node(load, i);
    hot_key(load, i);
}

CASE(autoscale, the_scarcest_resource_that_a_node_adds_decides)
{
    settles(one_small_node, 4, "memory 99% on node 3");
    settles(a_small_node_and_a_hot_key, 4, "memory 99% on node 3");
}

/* ---- forecasts and trials ---- */

static void
serve(struct scale_load *load, uint32_t i, uint64_t cpu, struct scale_mix mix)
{
    load->signals[SCALE_CPU] = cpu;
    load->signals[SCALE_OPS] =
        world.nodes[i].role == SCALE_OWNER ? 90000 / owners() : 0;
    load->traffic = gauges_unpack_traffic(
        gauges_pack_traffic((struct scale_traffic){.mix = mix}));
}

static void
transactions(struct scale_load *load, uint32_t i)
{
    serve(load, i, 80, (struct scale_mix){0, 0, SCALE_MIX_WHOLE, 1, 5});
    load->traffic.execution = 50; /* inflated by throttling */
}

static void
transactions_and_full_memory(struct scale_load *load, uint32_t i)
{
    transactions(load, i);
    load->signals[SCALE_MEMORY] = 270 / owners();
    if (owners() > 3) load->signals[SCALE_OPS] /= 2;
    world.view.config.max_nodes = 4;
}

CASE(autoscale, transactions_need_cores_unless_memory_is_full)
{
    settles(transactions, 3, "more cores");
    settles(transactions_and_full_memory, 4, "scale-out");
}

CASE(autoscale, an_operator_who_adds_a_node_is_warned)
{
    start(3, 0, 0);
    world.view.config.is_enabled = false;
    world.shape = transactions;
    run(60);
    begin_change(add_node(SCALE_OWNER), SCALE_OWNER);
    run(HOUR_S);
    cr_expect(owners() == 4 && events_with("warning: with this traffic") == 1);
}

/* Once the ring has grown, the CPU is world.demand. */
static void
some_transactions(struct scale_load *load, uint32_t i)
{
    serve(load, i, owners() > 3 ? (uint64_t)world.demand : 80,
          (struct scale_mix){42, 0, 21, 1, 5});
}

CASE(autoscale, several_nodes_come_and_go_as_one_step)
{
    for (uint32_t i = 0; i < 4; i++) {
        bool has_spares = i & 1, hurts = i & 2;

        start(3, has_spares ? 5 : 0, hurts ? 99 : 60);
        world.view.config.max_nodes = 8;
        world.shape = some_transactions;
        run(2 * HOUR_S);
        cr_expect(owners() == (hurts ? 3 : 7) && events_with("checked") == 1,
                  "%s", world.events);
        cr_expect(world.changes == (has_spares ? 1U : 4U) * (1 + hurts));
    }
}

/* The CPU is saturated at any size, and four nodes serve the least. */
static void
worse_than_forecast(struct scale_load *load, uint32_t i)
{
    serve(load, i, 100, (struct scale_mix){0, 0, 0, 1, 1});
    if (owners() == 4) load->signals[SCALE_OPS] /= 2;
    if (owners() > 4) load->signals[SCALE_OPS] *= 2;
}

CASE(autoscale, a_step_that_hurt_is_undone_across_restarts_and_not_repeated)
{
    start(3, 1, 0);
    world.shape = worse_than_forecast;
    run(310 + CHANGE_S);
    cr_assert(owners() == 4);
    for (uint32_t i = 0; i < 4; i++)
        world.scalers[i] =
            (struct autoscale){.effects = world.scalers[i].effects};
    run(5 * HOUR_S);
    cr_expect(owners() == 3 && world.changes == 2 &&
                  events_with("did not help; give") == 1,
              "%s", world.events);
    add_node(SCALE_SPARE);
    run(HOUR_S);
    cr_expect(owners() == 5 && world.changes == 3, "%s", world.events);
}

static void
clients_that_wait_longer(struct scale_load *load, uint32_t i)
{
    worse_than_forecast(load, i);
    if (owners() == 4) load->signals[SCALE_CPU] = 65;
}

CASE(autoscale, a_step_that_lowers_only_the_throughput_is_undone)
{
    start(3, 1, 0);
    world.shape = clients_that_wait_longer;
    run(HOUR_S / 2);
    cr_expect(owners() == 3 && world.changes == 2, "%s", world.events);
}

static void
grow_to_four(void (*shape)(struct scale_load *, uint32_t))
{
    start(3, 1, 0);
    world.shape = shape;
    run(310 + CHANGE_S);
    cr_assert(owners() == 4);
}

static void
worse_and_two_thirds_full(struct scale_load *load, uint32_t i)
{
    worse_than_forecast(load, i);
    load->data_bytes = load->signals[SCALE_MEMORY] = 196 / owners();
    load->free_bytes = 90 - load->data_bytes;
}

CASE(autoscale, an_undo_needs_only_the_space_of_the_old_ring)
{
    grow_to_four(worse_and_two_thirds_full);
    run(HOUR_S);
    cr_expect(owners() == 3, "%s", world.events);
}

CASE(autoscale, a_refused_undo_is_retried_for_a_while)
{
    grow_to_four(worse_than_forecast);
    world.refusals = 3;
    run(HOUR_S);
    cr_expect(owners() == 3, "%s", world.events);

    grow_to_four(worse_than_forecast);
    world.refusals = 20;
    run(HOUR_S);
    cr_expect(owners() == 4 && events_with("could not be drained") == 1, "%s",
              world.events);
}

static void
busy_while_refilling(struct scale_load *load, uint32_t i)
{
    serve(load, i, world.nodes[1].is_synced ? 240 / owners() : 100,
          (struct scale_mix){0, 0, 0, 1, 1});
}

CASE(autoscale, an_outage_does_not_count_against_a_step)
{
    grow_to_four(busy_while_refilling);
    world.nodes[1].is_synced = false;
    run(200);
    world.nodes[1].is_synced = true;
    run(HOUR_S);
    cr_expect(world.changes == 1 && events_with("is kept") == 1, "%s",
              world.events);
}

static void
transactions_after_the_peak(struct scale_load *load, uint32_t i)
{
    serve(load, i, owners() == 3 ? 20 : 180 / owners(),
          (struct scale_mix){0, 0, SCALE_MIX_WHOLE, 1, 5});
}

CASE(autoscale, shrinking_passes_sizes_that_are_busier_than_the_smallest)
{
    start(7, 0, 0);
    world.shape = transactions_after_the_peak;
    run(HOUR_S);
    cr_expect(owners() == 3 && world.changes == 4, "%s", world.events);
}

static void
equally_busy_at_any_size(struct scale_load *load, uint32_t i)
{
    serve(load, i, 80, (struct scale_mix){0, 0, 0, 1, 1});
}

CASE(autoscale, a_step_that_changes_nothing_is_undone)
{
    start(3, 5, 0);
    world.shape = equally_busy_at_any_size;
    run(2 * HOUR_S);
    cr_expect(owners() == 3 && events_with("is kept") == 0 &&
                  events_with("more cores") == 1,
              "%s", world.events);
}
