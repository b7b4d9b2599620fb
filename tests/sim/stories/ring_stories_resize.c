/*
 * Rings whose nodes change their size, and nodes that fail while they leave.
 */
#include "sim/stories/story.h"

#include "cluster/member/layout.h"
#include "cluster/topology/plan.h"
#include "node/inside.h"
#include "node/services/autoscale/scaler.h"
#include "node/services/settings/agreed.h"
#include "sim/inside.h"

#include <stdio.h>

enum { NODES = 7, KEYS = 100, STEP_MS = 100, DETECTED_MS = 8000 };

#define AWAIT(sim, condition)                                                  \
    for (int64_t waited_ms = 0; !(condition); waited_ms += STEP_MS) {          \
        cr_assert(waited_ms < QUIET_MS, "never: " #condition);                 \
        (void)sim_run_for(sim, STEP_MS);                                       \
    }

static void
expect(struct sim *sim, uint32_t node, const char *line, const char *part)
{
    const char *reply = sim_call(sim, node, line);

    cr_assert(strstr(reply, part) != NULL, "%s: %s", line, reply);
}

static void
apply(struct sim *sim, const char *change)
{
    char line[128];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s", change);
    expect(sim, 0, line, "slots_after");
    AWAIT(sim, strstr(sim_call(sim, 0, "KULA.TOPOLOGY STATUS"), "agreed"));
}

static void
configure(struct sim *sim, uint32_t node, enum setting id, const char *value)
{
    struct bytes word = bytes_str(value);
    char why[SETTING_WHY_BYTES];

    cr_assert(settings_set(sim->nodes[node].settings, id, &word, 1, why) == 0);
}

static const struct layout *
layout_of(struct sim *sim)
{
    return members_layout(sim_members(sim, 0));
}

static bool
is_idle(struct sim *sim)
{
    return !topology_is_busy(sim_node(sim, 0)->ring->topology);
}

static uint32_t
number_of(struct sim *sim, uint32_t node)
{
    return members_self_number(sim_members(sim, node));
}

/* Only one such ring may exist at a time. */
static struct sim *
filled_ring(uint32_t started)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = (struct sim_ring){.replicas = 3,
                             .seeds = 3,
                             .started = started,
                             .net_delay_ms = 3,
                             .derives_weights = true};
    sim = sim_new(&(struct sim_config){
        .seed = 1, .nodes = NODES, .workers = 2, .ring = &ring});
    becomes_quiet(sim, started, UP_MS);
    set_keys(sim, 0, KEYS, "v");
    return sim;
}

/* ---- weights ---- */

static double
weight_of(struct sim *sim, uint32_t node)
{
    return layout_find(layout_of(sim), number_of(sim, node))->target.weight;
}

/* Start the next node, and return its weight in the ring. */
static double
join(struct sim *sim, uint32_t node)
{
    sim_start(sim, node);
    becomes_quiet(sim, node + 1, QUIET_MS);
    return weight_of(sim, node);
}

CASE(resize, a_new_node_takes_the_weight_of_its_equals)
{
    struct sim *sim = filled_ring(3);

    sim_set_setting(sim, SETTING_MAXMEMORY, "3gb");
    cr_expect(join(sim, 3) == 0.25);
    configure(sim, 4, SETTING_RING_ROLE, "spare");
    cr_expect(join(sim, 4) == 0.25);
    configure(sim, 5, SETTING_RING_WEIGHT, "0.75");
    cr_expect(join(sim, 5) == 0.75);
    configure(sim, 6, SETTING_MAXMEMORY, "2gb");
    cr_expect(join(sim, 6) == 0.17); /* two thirds of the others' size */
    cr_expect(weight_of(sim, 0) == 0.25);
    sim_free(sim);
}

CASE(resize, a_new_node_of_the_old_size_gets_a_smaller_weight)
{
    struct sim *sim = filled_ring(3);

    for (uint32_t node = 0; node < 3; node++)
        configure(sim, node, SETTING_MAXMEMORY, "4gb");
    (void)sim_run_for(sim, DETECTED_MS);
    cr_expect(join(sim, 3) == 0.06);
    sim_free(sim);
}

CASE(resize, the_most_common_weight_counts_and_an_heir_keeps_its_own)
{
    struct sim *sim = filled_ring(3);

    apply(sim, "WEIGHT node1:6379 2");
    apply(sim, "WEIGHT node2:6379 2");
    cr_expect(join(sim, 3) == 2);
    apply(sim, "WEIGHT node2:6379 1");
    becomes_quiet(sim, 4, QUIET_MS);
    sim_crash(sim, 2, false);
    sim_wipe(sim, 2);
    sim_start(sim, 2);
    becomes_quiet(sim, 4, QUIET_MS);
    cr_expect(weight_of(sim, 2) == 1);
    sim_free(sim);
}

/* ---- leavers ---- */

/* Cut the node off before it hears of the change. Return its number. */
static uint32_t
drain_unheard(struct sim *sim, uint32_t node, const char *verb)
{
    uint32_t number = number_of(sim, node);
    char change[64];

    sim_partition(sim, 1U << node, ((1U << NODES) - 1) & ~(1U << node));
    (void)snprintf(change, sizeof(change), "%s %u", verb, number);
    apply(sim, change);
    AWAIT(sim, is_idle(sim));
    cr_assert(ring_map_owned(ring_view_map(sim_ring_view(sim, 0)), number) ==
              0);
    return number;
}

/* Return the number of new keys that a node has taken while it is cut off. */
static uint32_t
write_alone(struct sim *sim, uint32_t node)
{
    uint32_t taken = 0;

    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t i = 0; i < KEYS; i++) {
        char line[32];

        (void)snprintf(line, sizeof(line), "SET cut:%u v", i);
        taken += sim_call(sim, node, line)[0] == '+';
    }
    cr_assert(taken > 0);
    return taken;
}

CASE(resize, a_leaver_that_is_cut_off_stalls_nothing_and_keeps_its_writes)
{
    struct sim *sim = filled_ring(6);
    uint32_t number, taken;
    char count[16];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "1");
    (void)sim_run_for(sim, 1000);
    number = drain_unheard(sim, 5, "LEAVE");
    taken = write_alone(sim, 5);
    apply(sim, "LEAVE node4:6379");
    AWAIT(sim, sim->nodes[4].is_down && is_idle(sim));
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "1");
    apply(sim, "RETIRE node3:6379");
    apply(sim, "CANCEL");
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "0");
    AWAIT(sim, is_idle(sim));
    cr_assert(plan_is_drained(sim_members(sim, 0), number));
    sim_heal(sim);
    AWAIT(sim, sim->nodes[5].is_down);
    is_equal(sim, 4);
    (void)snprintf(count, sizeof(count), ":%u\r\n", KEYS + taken);
    SAYS(sim, 0, "DBSIZE", count);
    sim_free(sim);
}

CASE(resize, cancelling_another_change_keeps_a_returned_leaver_leaving)
{
    struct sim *sim = filled_ring(5);
    uint32_t number = drain_unheard(sim, 4, "LEAVE");

    sim_set_setting(sim, SETTING_TRANSFER_RATE, "1");
    apply(sim, "WEIGHT node3:6379 0.05");
    sim_heal(sim);
    AWAIT(sim, plan_is_up(sim_members(sim, 0), number));
    apply(sim, "CANCEL");
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "0");
    AWAIT(sim, sim->nodes[4].is_down);
    is_equal(sim, 4);
    sim_free(sim);
}

CASE(resize, a_dead_leaver_that_would_block_recovery_refuses_the_permit)
{
    struct sim *sim = filled_ring(4);

    (void)drain_unheard(sim, 3, "LEAVE");
    (void)sim_run_for(sim, DETECTED_MS);
    expect(sim, 1, "KULA.SAFETOSTOP", "safe\r\n:1");
    sim_set_setting(sim, SETTING_REPLACE_LOST_MAJORITY, "yes");
    (void)sim_run_for(sim, 2000);
    expect(sim, 1, "KULA.SAFETOSTOP RESERVE 10", "kula-ctl remove");
    apply(sim, "REMOVE node3:6379");
    becomes_quiet(sim, 3, QUIET_MS);
    expect(sim, 1, "KULA.SAFETOSTOP", "safe\r\n:1");
    sim_free(sim);
}

CASE(resize, a_node_that_is_down_while_it_retires_becomes_a_spare)
{
    struct sim *sim = filled_ring(4);
    char count[16];

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "1");
    (void)sim_run_for(sim, 1000);
    (void)drain_unheard(sim, 3, "RETIRE");
    (void)snprintf(count, sizeof(count), ":%u\r\n", KEYS + write_alone(sim, 3));
    expect(sim, 0, "KULA.TOPOLOGY STATUS", "spare");
    set_keys(sim, 0, KEYS, "new");
    sim_heal(sim);
    AWAIT(sim, store_count(sim_store(sim, 3), 0) == 0);
    becomes_quiet(sim, 4, QUIET_MS);
    apply(sim, "PROMOTE node3:6379");
    is_equal(sim, 4);
    has_keys(sim, 3, KEYS, "new");
    SAYS(sim, 0, "DBSIZE", count);
    sim_free(sim);
}

CASE(resize, only_replace_after_removes_a_dead_leaver)
{
    struct sim *sim = filled_ring(4);
    uint32_t number;

    sim_set_setting(sim, SETTING_REPLACE_AFTER, "0");
    number = drain_unheard(sim, 3, "LEAVE");
    (void)sim_run_for(sim, 90000);
    cr_assert(!layout_is_removed(layout_of(sim), number));
    sim_set_setting(sim, SETTING_REPLACE_AFTER, "20");
    AWAIT(sim, layout_is_removed(layout_of(sim), number));
    is_equal(sim, 3);
    sim_free(sim);
}

/* Together they can acknowledge writes. */
CASE(resize, a_leaver_and_an_owner_that_are_down_count_as_two)
{
    struct sim *sim = filled_ring(6);

    (void)drain_unheard(sim, 5, "LEAVE");
    sim_partition(sim, 0x30, 0x0f);
    (void)sim_run_for(sim, 2 * DETECTED_MS);
    expect(sim, 0, "KULA.TOPOLOGY APPLY REMOVE node4:6379", "only copies");
    expect(sim, 0, "KULA.TOPOLOGY APPLY REMOVE node5:6379", "only copies");
    sim_free(sim);
}

CASE(resize, a_leave_beside_dead_leavers_keeps_the_majority)
{
    struct sim *sim = filled_ring(7);

    for (uint32_t node = 4; node < 7; node++)
        (void)drain_unheard(sim, node, "LEAVE");
    expect(sim, 0, "KULA.TOPOLOGY APPLY LEAVE node3:6379", "its majority");
    apply(sim, "FORCE REMOVE node6:6379");
    AWAIT(sim, is_idle(sim));
    apply(sim, "LEAVE node3:6379");
    AWAIT(sim, sim->nodes[3].is_down && is_idle(sim));
    sim_free(sim);
}

CASE(resize, numbers_are_kept_while_a_release_is_postponed)
{
    struct sim *sim = filled_ring(4);
    struct node *node = sim_node(sim, 0);
    uint32_t number = drain_unheard(sim, 3, "LEAVE");
    char task[64];

    cr_assert(!scaler_has_task(node->ring));
    (void)snprintf(task, sizeof(task), "2,0,0,%u,6379,16379,node3,", number);
    ring_enter(&node->workers[0]);
    cr_assert(agreed_put(&node->workers[0], BYTES_LIT("scale-task"),
                         bytes_str(task)));
    ring_leave(&node->workers[0]);
    AWAIT(sim, strstr(sim_call(sim, 0, "KULA.EVENTS"), "postponed"));
    (void)sim_run_for(sim, DETECTED_MS);
    expect(sim, 0, "KULA.SCALE", "disabled");
    cr_assert(scaler_has_task(node->ring));
    apply(sim, "REMOVE node3:6379");
    AWAIT(sim, !scaler_has_task(node->ring));
    expect(sim, 0, "KULA.EVENTS", "is not set on any live node");
    sim_free(sim);
}
