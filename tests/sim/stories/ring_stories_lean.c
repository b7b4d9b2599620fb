/*
 * Stories of keys whose values fewer owners keep than there are copies: who has
 * what, who serves it, and what is lost when.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/lean/lean_state.h"
#include "storage/store/tier.h"

#include <stdio.h>

enum { THINNED_MS = 5000 };

/* The key's owners in a ring of three, in the order in which they keep it. */
static void
ranked_owners(struct sim *sim, const char *key, uint32_t out[3])
{
    const struct ring_map *map = ring_view_map(sim_ring_view(sim, 0));
    uint32_t slot = store_key(sim_store(sim, 0), 0, bytes_str(key)).slot;
    struct ring_list list =
        ring_map_holders(map, ring_map_list(map, slot), slot);

    for (uint32_t rank = 0; rank < 3; rank++) {
        out[rank] = 0;
        while (members_self_number(sim_members(sim, out[rank])) !=
               list.owners[rank])
            out[rank]++;
    }
}

/* Of all owners of p:1 the first `copies` have the value. */
static void
are_thin(struct sim *sim, uint32_t copies)
{
    uint32_t owners[3], i;

    (void)sim_run_for(sim, THINNED_MS);
    ranked_owners(sim, "p:1", owners);
    for (i = 0; i < 3; i++) {
        const char *held = sim_call(sim, owners[i], "KULA.LOCAL p:1");
        bool is_stub = strstr(held, "$4\r\nstub\r\n") != NULL;

        cr_assert(is_stub == (i >= copies), "owner %u: %s", i, held);
    }
}

static void
all_get(struct sim *sim, const char *reply)
{
    uint32_t i;

    for (i = 0; i < 3; i++)
        if (sim_is_up(sim, i)) SAYS_SOON(sim, i, "GET p:1", reply);
}

static struct sim *
ring_with(const struct sim_ring *like, uint64_t seed, const char *copies)
{
    static struct sim_ring
        ring; /* as long as the test: it is looked at again */
    struct sim *sim;

    ring = *like;
    ring.lean_least = 1;
    sim = ring_of(&ring, 3, seed);
    SAYS(sim, 0, copies, "+OK\r\n");
    SAYS(sim, 1, "SET p:1 value", "+OK\r\n");
    return sim;
}

/* Loses its memory, and is back when the ring is whole again. */
static void
forget_and_return(struct sim *sim, uint32_t node)
{
    sim_crash(sim, node, true);
    (void)sim_run_for(sim, 6000);
    sim_start(sim, node);
    becomes_quiet(sim, 3, QUIET_MS);
}

CASE(ring_lean, all_owners_serve_what_one_of_them_keeps)
{
    struct sim *sim = ring_with(&STRICT, 1201, "KULA.PREFIX SET p: n 1");
    uint32_t i;

    are_thin(sim, 1);
    for (i = 0; i < 3; i++) {
        SAYS(sim, i, "GET p:1", "$5\r\nvalue\r\n");
        cr_expect(strstr(sim_call(sim, i, "INFO persistence"),
                         "disk_only_keys:0\r\n") != NULL,
                  "there is no disk");
    }
    SAYS(sim, 2, "APPEND p:1 s", ":6\r\n");
    SAYS(sim, 0, "GETRANGE p:1 1 -1", "$5\r\nalues\r\n");
    SAYS(sim, 1, "EXISTS p:1", ":1\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_lean, an_idle_ring_does_not_rank_owners_again)
{
    struct sim *sim = ring_with(&STRICT, 1230, "KULA.PREFIX SET p: n 1");

    are_thin(sim, 1);
    for (uint32_t node = 0; node < 3; node++) {
        const struct lean *lean = sim_sets(sim, node)->lean;
        uint64_t before = lean->rankings;

        cr_assert(gt(u64, before, 0));
        (void)sim_run_for(sim, THINNED_MS);
        cr_assert(eq(u64, lean->rankings, before), "node %u", node);
    }
    sim_free(sim);
}

CASE(ring_lean, two_copies_bear_the_loss_of_each_in_turn)
{
    struct sim *sim = ring_with(&STRICT, 1202, "KULA.PREFIX SET p: n 2");
    uint32_t owners[3], i;

    ranked_owners(sim, "p:1", owners);
    for (i = 0; i < 3; i++) {
        are_thin(sim, 2);
        forget_and_return(sim, owners[i]);
        all_get(sim, "$5\r\nvalue\r\n");
    }
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_lean, a_value_that_had_one_copy_is_gone_with_it)
{
    struct sim *sim = ring_with(&SLOPPY, 1203, "KULA.PREFIX SET p: n 1");
    uint32_t owners[3];

    ranked_owners(sim, "p:1", owners);
    are_thin(sim, 1);
    sim_crash(sim, owners[0], true);
    REFUSES(sim, owners[1], "GET p:1", "-NOQUORUM"); /* it may be back soon */
    (void)sim_run_for(sim, 6000);
    all_get(sim, "$-1\r\n");
    REFUSES(sim, owners[1], "APPEND p:1 anew",
            "-NOQUORUM"); /* it may be back */
    SAYS(sim, owners[1], "SET p:1 anew", "+OK\r\n");
    sim_start(sim, owners[0]);
    becomes_quiet(sim, 3, QUIET_MS);
    all_get(sim, "$4\r\nanew\r\n");
    are_thin(sim, 1);
    forget_and_return(sim, owners[0]);
    all_get(sim, "$-1\r\n");
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_lean, more_copies_are_made_when_more_are_wanted)
{
    struct sim *sim = ring_with(&STRICT, 1204, "KULA.PREFIX SET p: n 1");

    are_thin(sim, 1);
    SAYS(sim, 2, "KULA.PREFIX SET p: n 2", "+OK\r\n");
    are_thin(sim, 2);
    SAYS(sim, 1, "KULA.PREFIX DEL p:", "+OK\r\n");
    are_thin(sim, 3);
    sim_free(sim);
}

CASE(ring_lean, an_expiry_holds_with_and_without_the_value)
{
    struct sim *sim = ring_with(&STRICT, 1205, "KULA.PREFIX SET p: n 1");
    uint32_t i;

    are_thin(sim, 1);
    SAYS(sim, 2, "PEXPIRE p:1 20000", ":1\r\n");
    (void)sim_run_for(sim, 5000);
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "TTL p:1", ":15\r\n");
    (void)sim_run_for(sim, 16000);
    all_get(sim, "$-1\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* ---- Many keys: key:0, key:1 ... ---- */

enum { KEYS = 60 };

/* `started` of five nodes, with one copy of each value. */
static struct sim *
thin_ring(const struct sim_ring *like, uint32_t started, uint64_t seed)
{
    static struct sim_ring ring;
    struct sim *sim;

    ring = *like;
    ring.lean_least = 1;
    ring.started = started;
    ring.seeds = 3;
    sim = ring_of(&ring, 5, seed);
    SAYS(sim, 0, "KULA.PREFIX SET key n 1", "+OK\r\n");
    set_keys(sim, 0, KEYS, "v");
    (void)sim_run_for(sim, THINNED_MS);
    return sim;
}

static uint64_t
stubs_on(struct sim *sim, uint32_t nodes)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < nodes; i++)
        count += store_stub_count(sim_store(sim, i));
    return count;
}

/* Return the number of a key whose holder is, or is not, this node. */
static uint32_t
key_held(struct sim *sim, uint32_t node, bool is_held)
{
    for (uint32_t i = 0; i < KEYS; i++) {
        uint32_t owners[3];
        char key[16];

        (void)snprintf(key, sizeof(key), "key:%u", i);
        ranked_owners(sim, key, owners);
        if ((owners[0] == node) == is_held) return i;
    }
    cr_fatal("no such key");
    return 0;
}

/* The result lasts for one more call. */
static const char *
with_number(const char *format, uint32_t number)
{
    static char lines[2][200];
    static uint32_t turn;
    char *line = lines[turn++ % 2];
    int before = (int)strcspn(format, "#");

    (void)snprintf(line, sizeof(lines[0]), "%.*s%u%s", before, format, number,
                   format + before + 1);
    return line;
}

static void
cut_off(struct sim *sim, uint32_t node)
{
    sim_partition(sim, 1U << node, 7 & ~(1U << node));
}

CASE(ring_lean, scripts_and_transactions_fetch_what_they_read)
{
    static const char *const lines[] = {
        "EVAL \"return redis.call('GET', KEYS[1])\" 1 key:#\r\n",
        "EVAL \"return redis.call('GET', 'key:#')\" 0\r\n",
        "EVAL_RO \"return redis.call('GET', 'key:#')\" 1 other\r\n",
        "GETEX key:# PERSIST\r\n",
        "SET key:# x NX GET\r\n",
        "MGET key:10 key:11 key:# key:12\r\n",
        "MULTI\r\nSET a b\r\nGET key:#\r\nEXEC\r\n",
        "MULTI\r\nSELECT 1\r\nSET a b\r\nSELECT 0\r\nGET key:#\r\nEXEC\r\n",
        "COPY key:# copy REPLACE\r\nGET copy\r\n",
    };

    for (uint32_t nodes = 3; nodes <= 5; nodes += 2) {
        struct sim *sim = thin_ring(&STRICT, nodes, 1206);

        for (uint32_t i = 0; i < 3 * ARRAY_LEN(lines); i++) {
            const char *line = with_number(lines[i / 3], 20 + i), *reply;
            uint32_t count = 0;

            for (const char *at = line; *at != '\0'; at++)
                count += *at == '\n';
            sim_say(sim, i % nodes, 0, line);
            reply = sim_hear(sim, i % nodes, 0, count);
            cr_assert(strstr(reply, with_number("\nv#\r", 20 + i)) != NULL &&
                          strchr(reply, '-') == NULL,
                      "%s: %s", line, reply);
        }
        is_equal(sim, nodes);
        sim_free(sim);
    }
}

CASE(ring_lean, a_value_stays_where_it_is_read_often)
{
    struct sim *sim = thin_ring(&STRICT, 3, 1207);
    uint32_t key = key_held(sim, 0, false);

    cr_assert(eq(u64, stubs_on(sim, 3), 2 * KEYS));
    for (uint32_t i = 0; i < 25; i++) {
        cr_assert(sim_call(sim, 0, with_number("GET key:#", key))[1] != '-');
        (void)sim_run_for(sim, 200);
        cr_assert(i < 5 || stubs_on(sim, 3) == 2 * KEYS - 1);
    }
    (void)sim_run_for(sim, 2 * THINNED_MS);
    cr_assert(eq(u64, stubs_on(sim, 3), 2 * KEYS));
    sim_free(sim);
}

CASE(ring_lean, a_deposed_primary_keeps_the_value_that_it_replaced)
{
    struct sim *sim = thin_ring(&STRICT, 3, 1208);
    uint32_t primary = primary_of(sim, 0, 3, "key:0");

    cut_off(sim, primary);
    REFUSES(sim, primary,
            with_number("APPEND key:# x", key_held(sim, primary, true)),
            "-UNCERTAIN");
    SAYS_SOON(sim, (primary + 1) % 3, "SET other value", "+OK\r\n");
    sim_heal(sim);
    is_equal(sim, 3);
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

CASE(ring_lean, an_expiry_without_a_quorum_reaches_the_holder)
{
    struct sim *sim = thin_ring(&SLOPPY, 3, 1209);
    uint32_t key = key_held(sim, 0, false);

    (void)sim_call_on(sim, 0, 0, "KULA.QUORUM W 1");
    cut_off(sim, 0);
    (void)sim_run_for(sim, 8000);
    cr_assert(sim_call_on(sim, 0, 0, with_number("EXPIRE key:# 900", key))[1] ==
              '1');
    sim_heal(sim);
    is_equal(sim, 3);
    cr_assert(sim_call(sim, 1, with_number("TTL key:#", key))[1] == '8');
    has_keys(sim, 1, KEYS, "v");
    sim_free(sim);
}

CASE(ring_lean, strict_reads_wait_for_a_holder_that_is_down)
{
    struct sim *sim = thin_ring(&STRICT, 3, 1210);

    cut_off(sim, 2);
    (void)sim_run_for(sim, 8000);
    REFUSES(sim, 0, with_number("GET key:#", key_held(sim, 2, true)),
            "-NOQUORUM");
    for (uint32_t node = 0; node < 2; node++) {
        const char *reply = sim_call(
            sim, node, with_number("GET key:#", key_held(sim, 2, true)));

        cr_assert(strstr(reply, "a value from another owner") != NULL, "%s",
                  reply);
    }
    REFUSES(sim, 0, with_number("GET key:#", key_held(sim, 1, true)), "$");
    sim_heal(sim);
    is_equal(sim, 3);
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

CASE(ring_lean, values_follow_their_first_owners)
{
    struct sim *sim = thin_ring(&STRICT, 3, 1211);

    sim_start(sim, 3);
    sim_start(sim, 4);
    becomes_quiet(sim, 5, QUIET_MS);
    (void)sim_run_for(sim, THINNED_MS);
    cr_assert(eq(u64, stubs_on(sim, 5), 2 * KEYS));
    cr_assert(
        strstr(
            sim_call(sim, 0, "KULA.TOPOLOGY APPLY LEAVE node3:6379 node4:6379"),
            "slots_after") != NULL);
    becomes_quiet(sim, 3, QUIET_MS);
    (void)sim_run_for(sim, THINNED_MS);
    cr_assert(eq(u64, stubs_on(sim, 3), 2 * KEYS));
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}

/* A change of owners waits for such slots, so no old holder leaves early. */
CASE(ring_lean, a_slot_is_unsettled_while_its_holder_lacks_a_value)
{
    struct sim *sim = thin_ring(&STRICT, 3, 1212);

    cut_off(sim, 2);
    (void)sim_run_for(sim, 8000);
    cr_assert(eq(u32, sim_ring_view(sim, 0)->unsettled, 0));
    SAYS(sim, 0, "KULA.PREFIX DEL key", "+OK\r\n");
    (void)sim_run_for(sim, THINNED_MS);
    cr_assert(sim_ring_view(sim, 0)->unsettled > 0);
    sim_heal(sim);
    (void)sim_run_for(sim, THINNED_MS);
    is_equal(sim, 3);
    cr_assert(eq(u64, stubs_on(sim, 3), 0));
    has_keys(sim, 0, KEYS, "v");
    sim_free(sim);
}
