/*
 * What a node's log says about failures, returns, takeovers and a division.
 */
#include "sim/stories/story.h"

#include "cluster/member/member.h"
#include "cluster/replication/host/sets.h"
#include "node/services/service/api.h"

#include <stdio.h>

enum { LOG_BYTES = 4096, DETECTED_MS = 8000 };

static char lines[LOG_BYTES];

static void
keep_line(void *self, const char *line)
{
    size_t used = strlen(lines);

    (void)self;
    (void)snprintf(lines + used, sizeof(lines) - used, "%s\n", line);
}

/* From now on, `lines` is the log of this run of the node. */
static void
watch(struct sim *sim, uint32_t node)
{
    (void)sim_run_for(sim, 2000);
    ((struct node_effects *)(uintptr_t)node_effects(sim_node(sim, node)))->log =
        keep_line;
}

static uint32_t
count(const char *part)
{
    uint32_t found = 0;

    for (const char *at = lines; (at = strstr(at, part)) != NULL; at++)
        found++;
    return found;
}

#define LOGS(part, times) cr_assert(count(part) == (times), "%s", lines)

CASE(log_lines, a_survivor_follows_a_node_from_its_crash_to_its_return)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 1, &QUICK);
    uint32_t victim = (primary_of(sim, 0, 3, "key") + 1) % 3;
    uint32_t number = members_self_number(sim_members(sim, victim));
    char name[64], expected[512];

    watch(sim, (victim + 1) % 3);
    sim_crash(sim, victim, false);
    (void)sim_run_for(sim, DETECTED_MS);
    sim_start_slowly(sim, victim, 5000);
    (void)sim_run_for(sim, DETECTED_MS);
    (void)snprintf(name, sizeof(name), "members: node %u (node%u:6379)", number,
                   victim);
    (void)snprintf(expected, sizeof(expected),
                   "%s has stopped answering\n%s is DOWN\n"
                   "%s is loading its data\n%s is back after a restart\n",
                   name, name, name, name);
    cr_assert_str_eq(lines, expected);
    sim_free(sim);
}

CASE(log_lines, a_partition_is_not_called_a_restart_or_a_refusal)
{
    struct sim *sim = ring_of(&STRICT, 3, 2);

    watch(sim, 0);
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, DETECTED_MS);
    sim_heal(sim);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(count("back, without a restart") > 0, "%s", lines);
    LOGS("after a restart", 0);
    LOGS("refused", 0);
    sim_free(sim);
}

CASE(log_lines, a_shutdown_is_announced)
{
    struct sim *sim = ring_with_spares(3, 3, 3);

    watch(sim, 0);
    sim_exit_when_stopped(sim);
    (void)sim_call(sim, 1, "SHUTDOWN");
    (void)sim_run_for(sim, 2000);
    LOGS("(node1:6379) is shutting down", 1);
    sim_free(sim);
}

CASE(log_lines, a_restarted_node_says_when_it_has_caught_up)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 7, &QUICK);

    sim_exit(sim, 2);
    set_keys(sim, 0, 40, "v");
    sim_slow(sim, 0, 2, 50);
    sim_slow(sim, 1, 2, 50);
    sim_start_slowly(sim, 2, 5000);
    watch(sim, 2);
    (void)sim_run_for(sim, DETECTED_MS);
    LOGS("this node has caught up", 1);
    LOGS("stopped answering", 0);
    sim_free(sim);
}

static uint32_t
slots_led_by(struct sim *sim, uint32_t node)
{
    uint32_t self = members_self_number(sim_members(sim, node)), slots = 0;

    for (uint32_t i = 0; i < store_slot_count(sim_store(sim, node)); i++)
        slots += sets_primary(sim_sets(sim, node), i) == self;
    return slots;
}

CASE(log_lines, a_new_primary_has_one_line_for_all_its_sets)
{
    struct sim_ring ring = STRICT;
    uint32_t before[5], heirs = 0;
    struct sim *sim;
    char line[64];

    ring.vnodes = SIM_VNODES;
    sim = ring_of(&ring, 5, 4);
    for (uint32_t node = 0; node < 4; node++)
        watch(sim, node);
    for (uint32_t node = 0; node < 5; node++)
        before[node] = slots_led_by(sim, node);
    cr_assert(before[4] > 0);
    sim_crash(sim, 4, false);
    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t node = 0; node < 4; node++) {
        uint32_t gained = slots_led_by(sim, node) - before[node];

        (void)snprintf(line, sizeof(line), "become the primary of %u slot",
                       gained);
        cr_assert((count(line) > 0) == (gained > 0), "%s", lines);
        heirs += gained > 0;
    }
    LOGS("has become the primary", heirs);
    LOGS("(node4:6379)\n", heirs);
    sim_free(sim);
}

CASE(log_lines, nodes_that_fail_together_share_their_lines)
{
    struct sim *sim = ring_of(&STRICT, 13, 5);

    watch(sim, 0);
    for (uint32_t node = 7; node < 13; node++)
        sim_crash(sim, node, false);
    (void)sim_run_for(sim, DETECTED_MS);
    cr_assert(count(" DOWN\n") > 0 && count("members: ") <= 6, "%s", lines);
    sim_free(sim);
}

CASE(log_lines, a_division_needs_no_warning)
{
    struct sim *sim = ring_with_spares(4, 3, 6);

    watch(sim, 0);
    sim_start(sim, 3);
    becomes_quiet(sim, 4, UP_MS);
    LOGS("MSET", 0);
    cr_assert(not(strstr(sim_call(sim, 1, "KULA.STATUS"), "MSET")));
    sim_free(sim);
}

CASE(log_lines, at_level_12_a_division_is_explained_once)
{
    struct sim_ring ring = SLOPPY;
    struct sim *sim;

    ring.started = ring.seeds = 3;
    sim = ring_at_level_12(&ring, 5, 6);
    watch(sim, 0);
    cr_assert(not(strstr(sim_call(sim, 0, "KULA.STATUS"), "divided")));
    for (uint32_t nodes = 4; nodes <= 5; nodes++) {
        sim_start(sim, nodes - 1);
        becomes_quiet(sim, nodes, UP_MS);
        LOGS("the keys are divided among the nodes; MSET is not atomic", 1);
        LOGS("'kula-ctl replicas auto'", 1);
    }
    cr_assert(strstr(sim_call(sim, 1, "KULA.STATUS"), "MSET is not atomic"));
    sim_set_setting(sim, SETTING_MULTI_KEY_ISOLATION, "yes");
    (void)sim_run_for(sim, 1000);
    cr_assert(not(strstr(sim_call(sim, 1, "KULA.STATUS"), "MSET")));
    cr_assert(strstr(sim_call(sim, 1, "KULA.STATUS"), "replicas auto"));
    sim_free(sim);
}
