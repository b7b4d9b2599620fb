/*
 * Stories of versions: who has written without knowing of whom.
 */
#include "sim/stories/story.h"

#include <stdio.h>

/* One copy is enough on either side. */
static const struct sim_ring ONE = {
    .replicas = 3, .read_quorum = 1, .write_quorum = 1, .net_delay_ms = 3};

static uint64_t
conflicts_of(struct sim *sim, uint32_t nodes)
{
    uint64_t sum = 0;
    uint32_t i;

    for (i = 0; i < nodes; i++) {
        struct store_ring_stats stats;

        store_ring_stats(sim_store(sim, i), &stats);
        sum += stats.conflicts;
    }
    return sum;
}

/* One of three alone, and the two others. */
static void
cut_off(struct sim *sim, uint32_t alone)
{
    sim_partition(sim, 1u << alone, 7u & ~(1u << alone));
}

static void
all_say(struct sim *sim, uint32_t nodes, const char *line, const char *reply)
{
    uint32_t i;

    for (i = 0; i < nodes; i++)
        SAYS(sim, i, line, reply);
}

CASE(ring_versions, of_two_sets_on_two_sides_one_is_lost_and_counted_once)
{
    uint32_t turn;

    /* the loser is the one alone; one of the two */
    for (turn = 0; turn < 2; turn++) {
        struct sim *sim = ring_of(&ONE, 3, 301 + turn);
        uint32_t alone = primary_of(sim, 0, 3, "k"), other = (alone + 1) % 3;

        SAYS(sim, alone, "SET k before", "+OK\r\n");
        cut_off(sim, alone);
        (void)sim_run_for(sim, 5000);
        SAYS_SOON(sim, turn == 0 ? alone : other, "SET k lost", "+OK\r\n");
        (void)sim_run_for(sim, 100);
        SAYS_SOON(sim, turn == 0 ? other : alone, "SET k kept", "+OK\r\n");
        cr_expect(eq(u64, conflicts_of(sim, 3), 0));
        sim_heal(sim);
        is_equal(sim, 3);
        all_say(sim, 3, "GET k", "$4\r\nkept\r\n");
        cr_expect(eq(u64, conflicts_of(sim, 3), 1), "turn %u", turn);
        SAYS(sim, other, "SET k after", "+OK\r\n");
        is_equal(sim, 3);
        cr_expect(eq(u64, conflicts_of(sim, 3), 1));
        sim_free(sim);
    }
}

/* The same values and stamps on all nodes; their number. */
static uint32_t
siblings_everywhere(struct sim *sim, uint32_t nodes, const char *key)
{
    char line[64], first[400];
    uint32_t i;

    (void)snprintf(line, sizeof(line), "KULA.SIBLINGS %s", key);
    (void)snprintf(first, sizeof(first), "%s", sim_call(sim, 0, line));
    cr_assert(first[0] == '*');
    for (i = 1; i < nodes; i++)
        SAYS(sim, i, line, first);
    return (uint32_t)(first[1] - '0');
}

/* A ring that keeps siblings; the key's primary, cut off, has run the line. *b:
 * one of the two on the other side. */
static struct sim *
written_apart(uint64_t seed, const char *line, uint32_t *b)
{
    struct sim_ring ring = ONE;
    struct sim *sim;
    uint32_t a;

    ring.keeps_siblings = true;
    sim = ring_of(&ring, 3, seed);
    a = primary_of(sim, 0, 3, "k");
    *b = (a + 1) % 3;
    SAYS(sim, a, "SET k before", "+OK\r\n");
    is_equal(sim, 3);
    cut_off(sim, a);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, a, line, "+OK\r\n");
    (void)sim_run_for(sim, 100);
    return sim;
}

CASE(ring_versions, siblings_are_kept_on_all_owners_until_they_are_resolved)
{
    uint32_t b;
    struct sim *sim = written_apart(304, "SET k one", &b);

    SAYS_SOON(sim, b, "SET k two", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "k"), 2));
    all_say(sim, 3, "GET k", "$3\r\ntwo\r\n");
    cr_expect(eq(u64, conflicts_of(sim, 3), 1));
    SAYS(sim, b, "KULA.RESOLVE k three", "+OK\r\n");
    is_equal(sim, 3);
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "k"), 1));
    all_say(sim, 3, "GET k", "$5\r\nthree\r\n");
    sim_free(sim);
}

static char
first_byte(struct sim *sim, uint32_t node, const char *line)
{
    return sim_call_on(sim, node, 0, line)[0];
}

CASE(ring_versions, resolve_refuses_to_drop_a_sibling_that_came_after_the_read)
{
    uint32_t b;
    struct sim *sim = written_apart(304, "SET k one", &b);

    /* The sibling that arrives is older than the value that was read. */
    SAYS_SOON(sim, b, "SET k two", "+OK\r\n");
    cr_assert(first_byte(sim, b, "KULA.SIBLINGS k") == '*');
    sim_heal(sim);
    is_equal(sim, 3);
    cr_expect(strstr(sim_call_on(sim, b, 0, "KULA.RESOLVE k x"), "-CONFLICT"));
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "k"), 2));
    cr_assert(first_byte(sim, b, "KULA.SIBLINGS k") == '*');
    cr_expect(first_byte(sim, b, "KULA.RESOLVE k both") == '+');
    all_say(sim, 3, "GET k", "$4\r\nboth\r\n");
    sim_free(sim);
}

CASE(ring_versions, resolve_knows_each_key_of_a_pipeline_at_any_node)
{
    enum { NODES = 5, KEYS = 12 };
    struct sim *sim = ring_of(&ONE, NODES, 306);
    char line[64];

    for (uint32_t node = 0; node < NODES; node++) {
        for (uint32_t k = 0; k < KEYS; k++) {
            (void)snprintf(line, sizeof(line),
                           "SET k%u a\r\nKULA.SIBLINGS k%u\r\n", k, k);
            sim_say(sim, node, 0, line);
        }
        (void)sim_hear(sim, node, 0, 2 * KEYS);
        for (uint32_t k = 0; k < KEYS; k++) {
            (void)snprintf(line, sizeof(line), "SET k%u later", k);
            if (k % 3 == 0) SAYS(sim, (node + 1) % NODES, line, "+OK\r\n");
            (void)snprintf(line, sizeof(line), "KULA.RESOLVE k%u merged", k);
            /* A retry is refused too, and a success uses up the read. */
            cr_expect(first_byte(sim, node, line) == (k % 3 == 0 ? '-' : '+'));
            cr_expect(first_byte(sim, node, line) == (k % 3 == 0 ? '-' : '+'),
                      "node %u, k%u", node, k);
        }
    }
    sim_free(sim);
}

CASE(ring_versions, a_removal_on_one_side_leaves_what_the_other_has_written)
{
    uint32_t b;
    struct sim *sim = written_apart(305, "SET k after", &b);

    SAYS_SOON(sim, b, "DEL k", ":1\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    all_say(sim, 3, "GET k", "$5\r\nafter\r\n");
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "k"), 1));
    SAYS(sim, b, "DEL k", ":1\r\n");
    is_equal(sim, 3);
    all_say(sim, 3, "GET k", "$-1\r\n");
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "k"), 0));
    sim_free(sim);
}

CASE(ring_versions, a_primary_that_comes_back_finds_no_conflict)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 303);
    uint32_t a = primary_of(sim, 0, 3, "k"), b = (a + 1) % 3;

    SAYS(sim, a, "SET k one", "+OK\r\n");
    cut_off(sim, a);
    SAYS_SOON(sim, b, "SET k two", "+OK\r\n");
    SAYS_SOON(sim, b, "SET k three", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    SAYS_SOON(sim, a, "SET k four", "+OK\r\n");
    is_equal(sim, 3);
    all_say(sim, 3, "GET k", "$4\r\nfour\r\n");
    cr_expect(eq(u64, conflicts_of(sim, 3), 0));
    sim_free(sim);
}

/* What the prefix says is not what the ring does. */
static void
write_both_apart(bool ring_keeps, uint32_t of_rule, uint32_t of_ring)
{
    struct sim_ring ring = ONE;
    struct sim *sim;
    uint32_t a, b;

    ring.keeps_siblings = ring_keeps;
    sim = ring_of(&ring, 3, 306);
    a = primary_of(sim, 0, 3, "{k}");
    b = (a + 1) % 3;
    SAYS(sim, a,
         ring_keeps ? "KULA.PREFIX SET own: conflict lww"
                    : "KULA.PREFIX SET own: conflict siblings",
         "+OK\r\n");
    (void)sim_run_for(sim, 2000);
    cut_off(sim, a);
    (void)sim_run_for(sim, 5000);
    SAYS_SOON(sim, a, "SET own:{k} one", "+OK\r\n");
    SAYS_SOON(sim, a, "SET other:{k} one", "+OK\r\n");
    (void)sim_run_for(sim, 100);
    SAYS_SOON(sim, b, "SET own:{k} two", "+OK\r\n");
    SAYS_SOON(sim, b, "SET other:{k} two", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "own:{k}"), of_rule));
    cr_expect(eq(u32, siblings_everywhere(sim, 3, "other:{k}"), of_ring));
    all_say(sim, 3, "GET own:{k}", "$3\r\ntwo\r\n");
    all_say(sim, 3, "GET other:{k}", "$3\r\ntwo\r\n");
    sim_free(sim);
}

CASE(ring_versions, keys_of_a_prefix_may_have_a_conflict_policy_of_their_own)
{
    write_both_apart(false, 2, 1);
    write_both_apart(true, 1, 2);
}
