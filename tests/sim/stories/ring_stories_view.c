/*
 * Server commands in the ring's view, while nodes and links fail.
 */
#include "sim/stories/story.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define OK "+OK\r\n"
#define HAS(node, line, text)                                                  \
    do {                                                                       \
        const char *reply = sim_call(sim, node, line);                         \
        cr_assert(strstr(reply, text) != NULL, "%s: %s", line, reply);         \
    } while (0)

enum { NODES = 3, OTHER = 1, SETTLE_MS = 10 * 1000 };

static struct sim *sim;

static void
begin(uint32_t workers)
{
    sim = sim_new(&(struct sim_config){.seed = 2000000000 + workers,
                                       .nodes = NODES,
                                       .workers = workers,
                                       .ring = &SLOPPY});
    sim_connect_applications(sim);
    becomes_quiet(sim, NODES, UP_MS);
}

static const struct cmd_shared *
shared_of(uint32_t node)
{
    return node_shared(sim_node(sim, node));
}

static uint32_t
nodes_with(enum setting id, int64_t value)
{
    uint32_t count = 0;

    for (uint32_t node = 0; node < NODES; node++)
        count += sim_is_up(sim, node) &&
                 settings_int(shared_of(node)->settings, id) == value;
    return count;
}

CASE(view, a_change_is_everywhere_before_its_reply)
{
    begin(2);
    sim_slow(sim, 0, 2, 50);
    SAYS(sim, 0, "CONFIG SET timeout 900 replace-after 7200", OK);
    cr_assert(nodes_with(SETTING_TIMEOUT, 900) == NODES);
    cr_assert(nodes_with(SETTING_REPLACE_AFTER, 7200) == NODES);
    REFUSES(sim, 0, "CONFIG SET timeout 800 replace-after x",
            "-ERR CONFIG SET");
    cr_assert(nodes_with(SETTING_TIMEOUT, 900) == NODES);
    sim_free(sim);
}

CASE(view, a_change_names_a_live_node_that_it_cannot_reach)
{
    char name[32];

    begin(2);
    (void)snprintf(name, sizeof(name), "-ERR node %u (",
                   sim_ring_view(sim, 2)->self);
    sim_partition(sim, 1U << 0, 1U << 2);
    HAS(0, "CONFIG SET timeout 900", name);
    cr_assert(nodes_with(SETTING_TIMEOUT, 900) == 2);
    HAS(0, "CONFIG SET maxmemory 1gb", "nothing has changed");
    cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == 0);
    HAS(0, "CLIENT KILL NAME nobody", name);
    HAS(0, "ACL LOG RESET", name);
    SAYS(sim, 0, "CONFIG SET replace-after 7200", OK);
    (void)sim_run_for(sim, SETTLE_MS);
    cr_assert(nodes_with(SETTING_REPLACE_AFTER, 7200) == NODES);
    sim_free(sim);
}

CASE(view, a_change_does_without_a_node_that_has_just_crashed)
{
    begin(1);
    sim_crash(sim, 2, true);
    SAYS(sim, 0, "CONFIG SET timeout 900", OK);
    cr_assert(nodes_with(SETTING_TIMEOUT, 900) == 2);
    sim_free(sim);
}

/* The last node gives no verdicts, so the others stay SUSPECT. */
CASE(view, a_change_does_without_nodes_that_nobody_declares_down)
{
    begin(1);
    for (uint32_t node = 1; node < NODES; node++)
        sim_crash(sim, node, false);
    SAYS(sim, 0, "CONFIG SET timeout 900", OK);
    SAYS(sim, 0, "CONFIG SET maxmemory 1gb", OK);
    for (uint32_t node = 1; node < NODES; node++)
        sim_start(sim, node);
    becomes_quiet(sim, NODES, QUIET_MS);
    (void)sim_run_for(sim, SETTLE_MS);
    cr_assert(nodes_with(SETTING_TIMEOUT, 900) == NODES);
    cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == NODES);
    sim_free(sim);
}

CASE(view, a_node_gets_the_changes_that_it_has_missed)
{
    for (uint32_t is_crash = 0; is_crash < 2; is_crash++) {
        begin(2);
        if (is_crash)
            sim_crash(sim, 2, false);
        else
            sim_partition(sim, 3, 1U << 2);
        (void)sim_run_for(sim, SETTLE_MS);
        SAYS(sim, 0, "CONFIG SET timeout 700 maxmemory 1gb acllog-max-len 7",
             OK);
        SAYS(sim, 1, "CONFIG SET timeout 800", OK);
        SAYS(sim, 0, "KULA.VIEW NODE", OK);
        SAYS(sim, 0, "CONFIG SET acllog-max-len 8", OK);
        sim_heal(sim);
        if (is_crash) sim_start(sim, 2);
        (void)sim_run_for(sim, SETTLE_MS);
        cr_assert(nodes_with(SETTING_TIMEOUT, 800) == NODES);
        cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == NODES);
        cr_assert(nodes_with(SETTING_ACLLOG_MAX_LEN, 128) == 1);
        /* It gets them only once. */
        SAYS(sim, 2, "KULA.VIEW NODE", OK);
        SAYS(sim, 2, "CONFIG SET timeout 0", OK);
        (void)sim_run_for(sim, SETTLE_MS);
        cr_assert(nodes_with(SETTING_TIMEOUT, 800) == NODES - 1);
        sim_free(sim);
    }
}

static void
set_here(uint32_t node, const char *line)
{
    SAYS(sim, node, "KULA.VIEW NODE", OK);
    SAYS(sim, node, line, OK);
    SAYS(sim, node, "KULA.VIEW RING", OK);
}

static void
cut_off_last_node(void)
{
    sim_partition(sim, 3, 1U << 2);
    (void)sim_run_for(sim, SETTLE_MS);
}

static void
heal(void)
{
    sim_heal(sim);
    (void)sim_run_for(sim, SETTLE_MS);
}

CASE(view, an_edit_on_an_absent_node_outlasts_the_changes_that_it_missed)
{
    for (uint32_t restarts = 0; restarts < 2; restarts++) {
        begin(2);
        cut_off_last_node();
        SAYS(sim, 0, "CONFIG SET timeout 700 maxmemory 2gb acllog-max-len 7",
             OK);
        set_here(2, "CONFIG SET timeout 600 maxmemory 1gb");
        if (restarts) {
            sim_crash(sim, 2, false); /* its settings stay, as a file's do */
            sim_start(sim, 2);
        }
        heal();
        cr_assert(nodes_with(SETTING_ACLLOG_MAX_LEN, 7) == NODES);
        cr_assert(nodes_with(SETTING_TIMEOUT, 600) == 1);
        cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == 1);
        sim_free(sim);
    }
}

CASE(view, an_absent_node_does_not_get_the_maxmemory_of_larger_ones)
{
    for (uint32_t entry = 0; entry < 2; entry++) {
        begin(1);
        SAYS(sim, 0, "CONFIG SET maxmemory 256mb", OK);
        cut_off_last_node();
        SAYS(sim, 0, "CONFIG SET maxmemory 300mb", OK);
        set_here(0, "CONFIG SET maxmemory 900mb");
        set_here(1, "CONFIG SET maxmemory 900mb");
        SAYS(sim, entry, "CONFIG SET maxmemory 1gb", OK);
        heal();
        cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == 2);
        sim_free(sim);
    }
}

CASE(view, a_node_that_returns_during_the_check_keeps_its_maxmemory)
{
    begin(1);
    SAYS(sim, 0, "CONFIG SET maxmemory 900mb", OK);
    set_here(2, "CONFIG SET maxmemory 256mb");
    cut_off_last_node();
    sim_busy(sim, 1, sim_now_ms(sim) + 4000);
    sim_say(sim, 0, 0, "CONFIG SET maxmemory 1gb\r\n");
    (void)sim_run_for(sim, 100);
    heal();
    cr_assert(nodes_with(SETTING_MAXMEMORY, 1 << 30) == 2);
    sim_free(sim);
}

CASE(view, a_node_that_got_one_change_silently_gets_the_later_ones)
{
    char line[64];

    begin(1);
    sim_slow(sim, 0, 2, 50);
    sim_say(sim, 0, 0, "CONFIG SET timeout 700\r\n");
    while (nodes_with(SETTING_TIMEOUT, 700) < NODES)
        (void)sim_run_for(sim, 1);
    cut_off_last_node();
    (void)sim_hear(sim, 0, 0, 1);
    for (uint32_t value = 701; value <= 740; value++) {
        (void)snprintf(line, sizeof(line),
                       "CONFIG SET timeout %u acllog-max-len %u", value, value);
        SAYS(sim, 0, line, OK);
    }
    heal();
    cr_assert(nodes_with(SETTING_TIMEOUT, 740) == NODES);
    cr_assert(nodes_with(SETTING_ACLLOG_MAX_LEN, 740) == NODES);
    sim_free(sim);
}

CASE(view, a_node_gets_each_class_of_output_limit_that_it_has_missed)
{
    begin(1);
    cut_off_last_node();
    SAYS(sim, 0, "CONFIG SET client-output-buffer-limit 'normal 70000000 0 0'",
         OK);
    SAYS(sim, 0, "CONFIG SET client-output-buffer-limit 'pubsub 9000000 0 0'",
         OK);
    heal();
    HAS(2, "CONFIG GET client-output-buffer-limit", "normal 70000000 0 0");
    HAS(2, "CONFIG GET client-output-buffer-limit", "pubsub 9000000 0 0");
    sim_free(sim);
}

CASE(view, a_read_is_answered_after_its_node_was_frozen)
{
    begin(2);
    for (int64_t frozen_ms = 400; frozen_ms <= 2000; frozen_ms += 200) {
        const char *reply;

        sim_pause(sim, 0, sim_now_ms(sim) + frozen_ms);
        sim_say(sim, 0, 0, "CLIENT LIST\r\n");
        (void)sim_run_for(sim, frozen_ms);
        reply = sim_hear(sim, 0, 0, 1);
        cr_assert(reply[0] == '$', "%" PRId64 " ms: %s", frozen_ms, reply);
        (void)sim_run_for(sim, SETTLE_MS);
    }
    sim_free(sim);
}

CASE(view, a_read_waits_for_a_busy_node)
{
    begin(1);
    (void)sim_call(sim, 2, "CLIENT SETNAME busy");
    sim_busy(sim, 2, sim_now_ms(sim) + 2500);
    HAS(0, "CLIENT LIST", " name=busy ");
    sim_busy(sim, 2, sim_now_ms(sim) + 8000);
    HAS(0, "SLOWLOG GET", "did not answer");
    sim_free(sim);
}

CASE(view, reads_need_no_quorum_and_do_not_wait_long)
{
    begin(1);
    set_keys(sim, 0, 100, "value");
    becomes_quiet(sim, NODES, QUIET_MS);
    SAYS(sim, 0, "CLIENT SETNAME last", OK);
    for (uint32_t node = 1; node < NODES; node++) {
        int64_t began_ms = sim_now_ms(sim);

        sim_crash(sim, node, true);
        HAS(0, "INFO keyspace", "db0:keys=100,");
        HAS(0, "CLIENT LIST", " name=last ");
        SAYS(sim, 0, "SLOWLOG LEN", ":0\r\n");
        cr_assert(sim_now_ms(sim) - began_ms < 1500);
        (void)sim_run_for(sim, SETTLE_MS);
        HAS(0, "INFO keyspace", "db0:keys=100,");
    }
    sim_free(sim);
}

CASE(view, a_pause_waits_for_the_writes_under_way)
{
    uint32_t owners[NODES];

    begin(2);
    owners_of(sim, NODES, "k", owners);
    sim_slow(sim, owners[1], owners[0], 150);
    sim_say(sim, owners[1], OTHER, "INCR k\r\n");
    (void)sim_run_for(sim, 10);
    SAYS(sim, owners[2], "CLIENT PAUSE 60000 WRITE", OK);
    SAYS(sim, owners[0], "GET k", "$1\r\n1\r\n");
    sim_say(sim, owners[1], OTHER, "INCR k\r\n");
    (void)sim_run_for(sim, SETTLE_MS);
    SAYS(sim, owners[0], "GET k", "$1\r\n1\r\n");
    SAYS(sim, owners[0], "CLIENT UNPAUSE", OK);
    SAYS_SOON(sim, owners[0], "GET k", "$1\r\n2\r\n");
    sim_free(sim);
}

CASE(view, a_pause_outlasts_the_wait_for_a_crashed_node)
{
    begin(1);
    sim_crash(sim, 2, true);
    HAS(0, "CLIENT PAUSE 3000 WRITE", "is down, but the other nodes are");
    sim_say(sim, 1, OTHER, "INCR k\r\n");
    (void)sim_run_for(sim, 2500);
    SAYS(sim, 0, "EXISTS k", ":0\r\n");
    SAYS_SOON(sim, 0, "EXISTS k", ":1\r\n");
    sim_free(sim);
}

CASE(view, a_pause_outlasts_the_restart_of_each_node)
{
    begin(2);
    SAYS(sim, 0, "CLIENT PAUSE 600000 WRITE", OK);
    for (uint32_t node = 0; node < NODES; node++) {
        sim_crash(sim, node, false);
        sim_start(sim, node);
        sim_say(sim, node, OTHER, "INCR k\r\n");
        becomes_quiet(sim, NODES, UP_MS);
        sim_say(sim, node, OTHER, "INCR k\r\n");
        (void)sim_run_for(sim, 500);
        SAYS(sim, node, "EXISTS k", ":0\r\n");
    }
    SAYS(sim, 0, "CLIENT UNPAUSE", OK);
    SAYS_SOON(sim, 0, "EXISTS k", ":1\r\n");
    sim_crash(sim, 1, false);
    sim_start(sim, 1);
    SAYS_SOON(sim, 1, "SET after v", OK);
    sim_free(sim);
}

CASE(view, a_node_that_starts_inherits_no_pause_that_has_ended)
{
    begin(1);
    SAYS(sim, 0, "CLIENT PAUSE 600000 WRITE", OK);
    for (uint32_t node = 0; node < NODES; node++) {
        SAYS(sim, node, "KULA.VIEW NODE", OK);
        SAYS(sim, node, "CLIENT UNPAUSE", OK);
    }
    sim_crash(sim, 1, false);
    sim_start(sim, 1);
    becomes_quiet(sim, NODES, UP_MS);
    SAYS(sim, 1, "SET after v", OK);
    sim_free(sim);
}

CASE(view, a_monitor_follows_a_restart_and_leaves_no_cost_behind)
{
    begin(2);
    cr_assert(strcmp(sim_call_on(sim, 0, OTHER, "MONITOR"), OK) == 0);
    sim_crash(sim, 2, false);
    sim_start(sim, 2);
    (void)sim_run_for(sim, SETTLE_MS);
    sim_say(sim, 0, OTHER, "\r\n"); /* discards the OK */
    (void)sim_call(sim, 2, "ECHO back");
    cr_assert(strstr(sim_hear(sim, 0, OTHER, 1), "\"back\"") != NULL);
    (void)sim_call_on(sim, 0, OTHER, "RESET");
    (void)sim_run_for(sim, SETTLE_MS);
    for (uint32_t node = 0; node < NODES; node++)
        cr_assert(shared_of(node)->monitor_count == 0);
    sim_free(sim);
}

static void
send_large_commands(uint32_t node, uint32_t count)
{
    struct buf lines = {0};

    for (uint32_t i = 0; i < count; i++)
        buf_must_printf(&lines, "SELECT %060000d\r\n", 0);
    buf_must_add(&lines, "", 1);
    sim_say(sim, node, 0, lines.data);
    (void)sim_hear(sim, node, 0, count);
    buf_deinit(&lines);
}

static void
start_monitor(void)
{
    cr_assert(strcmp(sim_call_on(sim, 0, OTHER, "MONITOR"), OK) == 0);
    sim_say(sim, 0, OTHER, "\r\n"); /* discards the OK */
}

static bool
has_monitor(void)
{
    return strstr(sim_call(sim, 0, "CLIENT LIST"), "flags=O") != NULL;
}

CASE(view, lines_for_a_monitor_wait_and_do_not_fill_a_link)
{
    uint32_t count = 0;

    begin(1);
    start_monitor();
    sim_throttle(sim, 1, 0);
    send_large_commands(1, 100);
    cr_assert(sim_unsent_most(sim) > LINK_OUT_SOFT / 8);
    cr_assert(sim_unsent_most(sim) < LINK_OUT_SOFT / 2);
    sim_unthrottle(sim);
    for (const char *at = sim_hear(sim, 0, OTHER, 100);
         (at = strchr(at, '\n')) != NULL; at++)
        count++;
    cr_assert(eq(u32, count, 100));
    cr_assert(has_monitor());
    sim_free(sim);
}

CASE(view, a_monitor_that_misses_a_line_is_closed)
{
    enum { BACKLOG, RESET, PARTITION, SCRIPT, CAUSES };

    for (uint32_t cause = 0; cause < CAUSES; cause++) {
        begin(cause == RESET ? 2 : 1);
        start_monitor();
        cr_assert(has_monitor());
        if (cause == BACKLOG) {
            sim_throttle(sim, 1, 0);
            send_large_commands(1, 320);
        } else if (cause == RESET) {
            sim_reset_between(sim, 0, 1);
        } else if (cause == PARTITION) {
            sim_partition(sim, 1, 6);
            (void)sim_run_for(sim, SETTLE_MS);
        } else {
            (void)sim_call(sim, (primary_of(sim, 0, NODES, "k") + 1) % NODES,
                           "EVAL \"for i = 1, 100 do redis.call('exists', "
                           "KEYS[1]) redis.call('echo', ('x'):rep(60000)) "
                           "end redis.call('incr', KEYS[1])\" 1 k");
        }
        sim_unthrottle(sim);
        sim_heal(sim);
        (void)sim_run_for(sim, SETTLE_MS);
        cr_assert(not(has_monitor()), "%u", cause);
        sim_say(sim, 0, 2, "MONITOR\r\n");
        (void)sim_run_for(sim, 1000);
        cr_assert(has_monitor(), "%u", cause);
        sim_free(sim);
    }
}

CASE(view, a_client_that_came_before_the_ring_has_an_id_of_its_own)
{
    uint64_t ids[NODES];
    char line[64];

    sim = sim_new(&(struct sim_config){
        .seed = 2000000000, .nodes = NODES, .ring = &SLOPPY});
    for (uint32_t node = 0; node < NODES; node++)
        sim_say(sim, node, OTHER, "CLIENT ID\r\n");
    for (uint32_t node = 0; node < NODES; node++)
        ids[node] = strtoull(sim_hear(sim, node, OTHER, 1) + 1, NULL, 10);
    becomes_quiet(sim, NODES, UP_MS);
    for (uint32_t node = 0; node < NODES; node++) {
        (void)snprintf(line, sizeof(line), "CLIENT KILL ID %" PRIu64,
                       ids[node]);
        SAYS(sim, 0, line, ":1\r\n");
    }
    sim_free(sim);
}

CASE(view, a_command_may_outlive_its_client_and_its_node)
{
    begin(2);
    (void)sim_call_on(sim, 0, OTHER, "CLIENT SETNAME asker");
    sim_slow(sim, 2, 0, 200);
    sim_say(sim, 0, OTHER, "CONFIG SET maxmemory 1gb\r\n");
    SAYS(sim, 1, "CLIENT KILL NAME asker", ":1\r\n");
    sim_say(sim, 0, 0, "CLIENT LIST\r\n");
    (void)sim_run_for(sim, 20);
    sim_free(sim); /* the case fails on a leak */
}

CASE(view, the_later_of_two_changes_wins_for_each_directive)
{
    static const char *const firsts[] = {
        "CONFIG SET timeout 700 slowlog-max-len 7\r\n",
        "MULTI\r\nCONFIG SET timeout 700 slowlog-max-len 7\r\nEXEC\r\n"};

    for (uint32_t i = 0; i < ARRAY_LEN(firsts); i++) {
        begin(2);
        sim_slow(sim, 0, 1, 100);
        sim_say(sim, 0, 0, firsts[i]);
        (void)sim_run_for(sim, 30);
        SAYS(sim, 1, "CONFIG SET timeout 800", OK);
        cr_assert(strstr(sim_hear(sim, 0, 0, 1 + 2 * i), "ERR") == NULL);
        (void)sim_run_for(sim, 500);
        cr_assert(nodes_with(SETTING_TIMEOUT, 800) == NODES);
        cr_assert(nodes_with(SETTING_SLOWLOG_MAX_LEN, 7) == NODES);
        sim_free(sim);
    }
}

CASE(view, a_node_that_has_forgotten_the_versions_can_make_a_change)
{
    begin(1);
    SAYS(sim, 0, "CONFIG SET timeout 700", OK);
    for (uint32_t node = 0; node < NODES; node++)
        sim_clock_jump(sim, node, -3600000);
    sim_exit(sim, 1);
    sim_start(sim, 1);
    becomes_quiet(sim, NODES, UP_MS);
    SAYS(sim, 1, "CONFIG SET timeout 800", OK);
    cr_assert(nodes_with(SETTING_TIMEOUT, 800) == NODES);
    sim_free(sim);
}
