/*
 * Scripts and functions reach every node of a five-node ring.
 */
#include "sim/stories/story.h"

#include "cluster/member/catalog.h"
#include "node/services/service/api.h"

#include <stdio.h>

enum { NODES = 5, SYNC_MS = 8000 };

#define INCR "\"return redis.call('INCR', KEYS[1])\""
#define INCR_SHA "61636018f4e6b5817b89791bbed242f93fa089e3"
#define LOADED "$40\r\n" INCR_SHA "\r\n"
#define LOAD(name, function, result)                                           \
    "FUNCTION LOAD REPLACE \"#!lua name=" name                                 \
    "\\nredis.register_function('" function "', function() return " result     \
    " end)\""

static void
runs_everywhere(struct sim *sim, const char *round)
{
    char line[128];

    for (uint32_t i = 0; i < 4 * NODES; i++) {
        snprintf(line, sizeof(line), "EVALSHA " INCR_SHA " 1 %s%u", round, i);
        SAYS(sim, i % NODES, line, ":1\r\n");
    }
}

static void
all_say(struct sim *sim, const char *line, const char *reply)
{
    for (uint32_t node = 0; node < NODES; node++)
        SAYS(sim, node, line, reply);
}

static bool
info_has(struct sim *sim, uint32_t node, const char *line)
{
    return strstr(sim_call(sim, node, "INFO"), line) != NULL;
}

static void
isolate(struct sim *sim, uint32_t side)
{
    sim_partition(sim, side, ~side & ((1u << NODES) - 1));
    (void)sim_run_for(sim, SYNC_MS);
}

static void
reunite(struct sim *sim)
{
    sim_heal(sim);
    becomes_quiet(sim, NODES, QUIET_MS);
    (void)sim_run_for(sim, SYNC_MS);
}

CASE(scripts, a_loaded_or_evaled_script_runs_at_every_node_at_once)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = ring_with_spares(NODES, NODES, seed);

        REFUSES(sim, 0, "EVALSHA " INCR_SHA " 1 k", "-NOSCRIPT");
        SAYS(sim, 1, "SCRIPT LOAD " INCR, LOADED);
        for (uint32_t node = 0; node < NODES; node++)
            cr_expect(info_has(sim, node, "number_of_cached_scripts:1\r"));
        runs_everywhere(sim, "a");
        SAYS(sim, 2, "SCRIPT FLUSH", "+OK\r\n");
        all_say(sim, "SCRIPT EXISTS " INCR_SHA, "*1\r\n:0\r\n");
        SAYS(sim, 3, "EVAL " INCR " 1 k", ":1\r\n");
        runs_everywhere(sim, "b");
        sim_free(sim);
    }
}

/* ioredis sends a script's text once on a connection, and then its digest. */
CASE(scripts, an_evalsha_does_not_overtake_the_eval_before_it)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);
    uint32_t first = primary_of(sim, 0, NODES, "k"), i = 0;
    uint32_t entry = (first + 1) % NODES, second = (first + 2) % NODES;
    char other[16], lines[200];

    do {
        snprintf(other, sizeof(other), "o%u", i++);
    } while (primary_of(sim, 0, NODES, other) != second);
    snprintf(lines, sizeof(lines),
             "EVAL " INCR " 1 k\r\nEVALSHA " INCR_SHA " 1 %s\r\n", other);
    sim_slow(sim, entry, first, 100);
    sim_say(sim, entry, 0, lines);
    cr_assert_str_eq(sim_hear(sim, entry, 0, 2), ":1\r\n:1\r\n");
    sim_free(sim);
}

CASE(scripts, nodes_that_join_or_restart_fetch_a_script)
{
    struct sim *sim = ring_with_spares(NODES, 3, 1);

    SAYS(sim, 0, "SCRIPT LOAD " INCR, LOADED);
    sim_start(sim, 3);
    sim_start(sim, 4);
    becomes_quiet(sim, NODES, QUIET_MS);
    for (uint32_t node = 0; node < 2; node++) {
        sim_crash(sim, node, false);
        sim_start(sim, node);
        becomes_quiet(sim, NODES, QUIET_MS);
    }
    cr_expect(info_has(sim, 0, "number_of_cached_scripts:0\r"));
    SAYS(sim, 0, "SCRIPT EXISTS " INCR_SHA " x", "*2\r\n:1\r\n:0\r\n");
    runs_everywhere(sim, "a");
    sim_free(sim);
}

CASE(scripts, a_node_that_missed_a_flush_brings_nothing_back)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, "SCRIPT LOAD " INCR, LOADED);
    isolate(sim, 1 << 4);
    SAYS(sim, 0, "SCRIPT FLUSH", "+OK\r\n");
    reunite(sim);
    all_say(sim, "SCRIPT EXISTS " INCR_SHA, "*1\r\n:0\r\n");
    sim_free(sim);
}

CASE(scripts, a_silent_node_delays_a_reply_but_does_not_fail_it)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    sim_crash(sim, 4, true);
    SAYS(sim, 0, "SCRIPT LOAD " INCR, LOADED);
    SAYS(sim, 1, LOAD("a", "f", "1"), "$1\r\na\r\n");
    REFUSES(sim, 2, "SCRIPT KILL", "-NOTBUSY");
    sim_free(sim);
}

CASE(functions, they_survive_restarts_and_reach_new_members)
{
    struct sim *sim = ring_with_spares(NODES, 3, 1);

    SAYS(sim, 1, LOAD("a", "f", "1"), "$1\r\na\r\n");
    for (uint32_t node = 0; node < 3; node++)
        sim_crash(sim, node, true);
    sim_start(sim, 0);
    cr_expect(info_has(sim, 0, "number_of_functions:1\r"));
    for (uint32_t node = 1; node < NODES; node++)
        sim_start(sim, node);
    becomes_quiet(sim, NODES, QUIET_MS);
    (void)sim_run_for(sim, SYNC_MS);
    cr_expect(info_has(sim, 4, "number_of_functions:1\r"));
    all_say(sim, "FCALL f 0", ":1\r\n");
    SAYS(sim, 4, LOAD("a", "f", "2"), "$1\r\na\r\n");
    all_say(sim, "FCALL f 0", ":2\r\n");
    sim_free(sim);
}

CASE(functions, both_sides_of_a_partition_converge)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, LOAD("a", "replaced", "1"), "$1\r\na\r\n");
    SAYS(sim, 0, LOAD("b", "deleted", "1"), "$1\r\nb\r\n");
    isolate(sim, 1 << 3 | 1 << 4);
    SAYS(sim, 0, LOAD("a", "replaced", "2"), "$1\r\na\r\n");
    SAYS(sim, 0, LOAD("c", "clash", "3"), "$1\r\nc\r\n");
    SAYS(sim, 1, LOAD("e", "added", "6"), "$1\r\ne\r\n");
    (void)sim_run_for(sim, 1000);
    SAYS(sim, 3, LOAD("a", "replaced", "4"), "$1\r\na\r\n");
    SAYS(sim, 4, LOAD("d", "clash", "5"), "$1\r\nd\r\n");
    SAYS(sim, 4, "FUNCTION DELETE b", "+OK\r\n");
    reunite(sim);
    all_say(sim, "FCALL replaced 0", ":4\r\n");
    all_say(sim, "FCALL clash 0", ":5\r\n");
    all_say(sim, "FCALL added 0", ":6\r\n");
    all_say(sim, "FCALL deleted 0", "-ERR Function not found\r\n");
    sim_crash(sim, 2, false);
    SAYS(sim, 0, "FUNCTION FLUSH", "+OK\r\n");
    sim_start(sim, 2);
    reunite(sim);
    all_say(sim, "FUNCTION LIST", "*0\r\n");
    sim_free(sim);
}

/* ---- loading an unchanged library ---- */

#define LOAD_A(result) LOAD("a", "f", result)
#define A_IS_LOADED "$1\r\na\r\n"

/* It rises with every change that a node has to save. */
static uint64_t
count_changes(struct sim *sim, uint32_t nodes)
{
    uint64_t changes = 0;

    for (uint32_t node = 0; node < nodes; node++)
        changes += catalog_generation(node_catalog(sim_node(sim, node)));
    return changes;
}

CASE(functions, loading_an_unchanged_one_writes_nothing)
{
    for (uint32_t nodes = 1; nodes <= NODES; nodes += NODES - 1) {
        struct sim *sim = ring_with_spares(nodes, nodes, 1);
        uint64_t changes;

        SAYS(sim, 0, LOAD_A("1"), A_IS_LOADED);
        changes = count_changes(sim, nodes);
        for (uint32_t i = 0; i < 2 * nodes; i++)
            SAYS(sim, i % nodes, LOAD_A("1"), A_IS_LOADED);
        cr_expect(eq(u64, count_changes(sim, nodes), changes));
        SAYS(sim, 0, LOAD_A("2"), A_IS_LOADED);
        cr_expect(eq(u64, count_changes(sim, nodes), changes + nodes));
        sim_free(sim);
    }
}

#define LOAD_COUNTER                                                           \
    "FUNCTION LOAD REPLACE \"#!lua name=a\\nlocal n = 0\\n"                    \
    "redis.register_function('f', function() n = n + 1 return n end)\""

CASE(functions, loading_an_unchanged_one_resets_its_variables)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 1);

    for (uint32_t round = 0; round < 2; round++) {
        SAYS(sim, 0, LOAD_COUNTER, A_IS_LOADED);
        for (uint32_t node = 0; node < NODES; node++) {
            cr_expect(
                !strcmp(sim_call_on(sim, node, 0, "FCALL f 0"), ":1\r\n"));
            cr_expect(
                !strcmp(sim_call_on(sim, node, 0, "FCALL f 0"), ":2\r\n"));
        }
    }
    sim_free(sim);
}

enum absence { UNREACHABLE, SILENT, BACK, ABSENCES };

/* Only node 4 has the change. Node 0 then loads what it and the others still
 * have, and that later load must win. */
static void
outlasts(const char *change, enum absence absence, bool is_in_exec)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, LOAD_A("1"), A_IS_LOADED);
    if (absence == UNREACHABLE) {
        isolate(sim, 1 << 4);
    } else {
        sim_partition(sim, 1 << 4, 15);
    }
    sim_say(sim, 4, 0, change);
    (void)sim_run_for(sim, 300);
    if (absence == BACK) {
        for (uint32_t node = 0; node < 4; node++)
            sim_reset_between(sim, node, 4); /* the letters are lost */
        sim_heal(sim);
    }
    cr_assert(info_has(sim, 0, "number_of_functions:1\r"));
    sim_say(sim, 0, 0,
            is_in_exec ? "MULTI\r\n" LOAD_A("1") "\r\nEXEC\r\n"
                       : LOAD_A("1") "\r\n");
    cr_expect(strstr(sim_hear(sim, 0, 0, is_in_exec ? 3 : 1), A_IS_LOADED) !=
              NULL);
    reunite(sim);
    all_say(sim, "FCALL f 0", ":1\r\n");
    sim_free(sim);
}

CASE(functions, an_unchanged_one_outlasts_a_change_that_its_node_missed)
{
    static const char *const changes[] = {
        LOAD_A("2") "\r\n", "FUNCTION DELETE a\r\n", "FUNCTION FLUSH\r\n"};

    for (enum absence absence = 0; absence < ABSENCES; absence++) {
        for (size_t i = 0; i < ARRAY_LEN(changes); i++)
            outlasts(changes[i], absence, false);
    }
    outlasts(changes[0], BACK, true);
}

#define SPIN "redis.call('SET', 'k', 'lost') while true do end"

static void
wait_until_busy(struct sim *sim)
{
    for (uint32_t i = 0; !info_has(sim, i % NODES, "busy_scripts:1\r"); i++) {
        cr_assert(i < 1000);
        (void)sim_run_for(sim, 10);
    }
}

CASE(scripts, an_endless_one_in_exec_is_killed_from_another_node)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, "SET k kept", "+OK\r\n");
    sim_say(sim, 1, 0, "MULTI\r\nINCR n\r\nEVAL \"" SPIN "\" 0\r\nEXEC\r\n");
    wait_until_busy(sim);
    SAYS(sim, 3, "SCRIPT KILL", "+OK\r\n");
    cr_expect(strstr(sim_hear(sim, 1, 0, 4),
                     "*2\r\n:1\r\n-ERR Script killed") != NULL);
    all_say(sim, "MGET k n", "*2\r\n$4\r\nkept\r\n$1\r\n1\r\n");
    sim_free(sim);
}

/* CVE-2026-23631. The ring is also freed while a script is suspended. */
FULL_CASE(functions, a_running_one_outlives_its_library)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, LOAD("a", "f", "(function() " SPIN " end)()"), "$1\r\na\r\n");
    sim_say(sim, 1, 0, "FCALL f 0\r\n");
    wait_until_busy(sim);
    SAYS(sim, 2, "FUNCTION FLUSH", "+OK\r\n");
    SAYS(sim, 2, "SCRIPT FLUSH", "+OK\r\n");
    (void)sim_run_for(sim, 200);
    SAYS(sim, 3, "FUNCTION KILL", "+OK\r\n");
    cr_expect(strstr(sim_hear(sim, 1, 0, 1), "FUNCTION KILL") != NULL);
    sim_say(sim, 1, 0, "EVAL \"" SPIN "\" 0\r\n");
    wait_until_busy(sim);
    sim_free(sim);
}
