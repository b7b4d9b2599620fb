/*
 * Large co-location rules that end, and keys that expire during a move.
 */
#include "sim/stories/pubsub_client.h"

#include "cluster/replication/host/access.h"
#include "sim/rule_fault.h"
#include "storage/store/moving.h"
#include "storage/store/removals.h"
#include "storage/store/state.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 64, END_MS = 60 * 1000 };

#define OK "+OK\r\n"

static const struct sim_ring NEAR = {
    .replicas = 3, .read_quorum = 2, .write_quorum = 2, .net_delay_ms = 1};

static struct sim *sim;

static const struct placement *
placement(void)
{
    return store_placement(sim_store(sim, 1));
}

static uint32_t
slot_of_key(const char *key)
{
    return store_key(sim_store(sim, 1), 0, bytes_str(key)).slot;
}

static bool
has_ended(void)
{
    return placement()->phase == PLACEMENT_STABLE &&
           key_rules_match(&placement()->rules, BYTES_LIT("key:")) == 0;
}

/* Run until that many slices have moved, or the rule has ended. */
static void
await_slices(uint32_t slices)
{
    int64_t until_ms = sim_now_ms(sim) + END_MS;

    while (placement()->slices < slices && !has_ended()) {
        cr_assert(sim_now_ms(sim) < until_ms);
        (void)sim_run_for(sim, 2);
    }
}

/* A slice has about six keys. */
static void
begin(uint64_t seed, const struct sim_log *log)
{
    sim = ring_with_logs(&NEAR, NODES, seed, log);
    sim_set_setting(sim, SETTING_COLOCATION_MAX_KEYS, "100");
    SAYS(sim, 0, "KULA.COLOCATE ADD key:", OK);
    set_keys(sim, 0, KEYS, "v");
}

static void
limit_memory(void)
{
    for (uint32_t node = 0; node < NODES; node++)
        SAYS(sim, node, "CONFIG SET maxmemory 64mb", OK);
}

static void
end(uint64_t keys)
{
    uint64_t copies = 0;

    is_equal(sim, NODES);
    has_keys(sim, 2, KEYS, "v");
    for (uint32_t node = 0; node < NODES; node++)
        copies += store_count(sim_store(sim, node), 0);
    cr_assert(eq(u64, copies, 3 * keys));
    sim_free(sim);
}

static uint32_t
count_in(const char *text, const char *part)
{
    uint32_t count = 0;

    while ((text = strstr(text + 1, part)) != NULL)
        count++;
    return count;
}

static uint32_t
count_held(void)
{
    uint32_t held = 0;
    char name[32];

    for (uint32_t i = 0; i < KEYS; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "key:%u", i);
        key = store_key(sim_store(sim, 1), 0, bytes_str(name));
        held += store_key_is_leaving(sim_store(sim, 1), &key);
    }
    return held;
}

CASE(slices, few_keys_are_held_at_a_time)
{
    begin(1, NULL);
    cr_assert_str_eq(sim_call_on(sim, 2, 0, "WATCH key:1 key:absent"), OK);
    sim_say(sim, 3, 0, "KULA.COLOCATE DEL key:\r\n");
    for (uint32_t ms = 0; !has_ended(); ms++) {
        cr_assert(ms < END_MS && count_held() <= 12);
        (void)sim_run_for(sim, 1);
    }
    cr_assert_str_eq(sim_hear(sim, 3, 0, 1), OK);
    sim_say(sim, 2, 0, "MULTI\r\nPING\r\nEXEC\r\n");
    cr_assert(count_in(sim_hear(sim, 2, 0, 3), "PONG") == 1);
    cr_assert(count_in(sim_call(sim, 0, "KULA.COLOCATE"), "excluded") == 1);
    for (uint32_t ms = 0;
         count_in(sim_call(sim, 0, "KULA.EVENTS"), "the rule") != 3; ms += 10) {
        cr_assert(ms < END_MS);
        (void)sim_run_for(sim, 10);
    }
    end(KEYS);
}

/* As if too many keys to remember kept leaving the rule's slot. */
static void
overflow_removals(void)
{
    removals_add_unknown(
        sim_store(sim, 0)->watches.own, slot_of_key("{key:}"),
        stamp_next((struct stamp){0}, sim_wall_ms(sim, 0) + END_MS, 0).bits);
}

static bool
commits(uint32_t node)
{
    sim_say(sim, node, 0, "MULTI\r\nPING\r\nEXEC\r\n");
    return count_in(sim_hear(sim, node, 0, 3), "PONG") == 1;
}

CASE(slices, removals_fail_a_watch_only_where_its_key_may_have_been)
{
    uint32_t i = KEYS;
    char line[32];

    begin(9, NULL);
    overflow_removals();
    cr_assert_str_eq(sim_call_on(sim, 3, 0, "WATCH x"), OK);
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(1);
    do {
        (void)snprintf(line, sizeof(line), "WATCH key:%u", i++);
    } while (slot_of_key(line + strlen("WATCH ")) == slot_of_key("{key:}"));
    cr_assert_str_eq(sim_call_on(sim, 1, 0, line), OK);
    await_slices(5);
    cr_assert(commits(1));
    await_slices(UINT32_MAX);
    cr_assert(commits(3));

    cr_assert_str_eq(sim_call_on(sim, 1, 0, line), OK);
    SAYS(sim, 0, "KULA.COLOCATE ADD key:", OK);
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(placement()->slices + 4);
    cr_assert(not(commits(1)));
    sim_free(sim);
}

/* A node can miss the layouts between two attempts at one request. */
CASE(slices, a_second_attempt_forgets_the_first_survey)
{
    static const struct placement pending = {.phase = PLACEMENT_PENDING};
    struct store *store = store_new(
        &(struct store_config){.slot_count = 4, .node = 1, .wall_ms = 1});

    store_set_placement(store, &pending);
    cr_assert(store_survey(store, &(struct survey){0}, 100));
    cr_assert(not(store_may_have_movers(store, 0)));
    store_set_placement(store, &pending);
    cr_assert(store_may_have_movers(store, 0));
    store_free(store);
}

CASE(slices, they_go_on_after_all_nodes_have_restarted)
{
    begin(2, &QUICK);
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(3);
    for (uint32_t node = 0; node < NODES; node++)
        sim_crash(sim, node, true);
    for (uint32_t node = 0; node < NODES; node++)
        sim_start(sim, node);
    becomes_quiet(sim, NODES, QUIET_MS);
    await_slices(UINT32_MAX);
    end(KEYS);
}

CASE(slices, an_operator_can_add_the_rule_again_meanwhile)
{
    begin(3, NULL);
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(2);
    SAYS(sim, 3, "KULA.COLOCATE ADD key:", OK);
    cr_assert(placement()->slices < 5 && !has_ended() &&
              !key_rules_are_spreading(&placement()->rules));
    end(KEYS);
}

/* Many scans overlap, and a slice moves after every few of their steps. */
CASE(slices, a_scan_misses_no_key_and_is_not_starved)
{
    enum { SCANS = 12 };
    unsigned long long cursors[SCANS] = {0};
    uint64_t seen[SCANS] = {0};
    uint32_t ended = 0;
    char line[64];

    begin(4, NULL);
    for (uint32_t i = 0; i < 3 * KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SET %s%u v",
                       i % 3 ? "key:+" : "other", i + KEYS);
        SAYS(sim, 0, line, OK);
    }
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(1);
    for (uint32_t step = 0; !has_ended(); step++) {
        uint32_t i = step % SCANS;
        const char *at;

        cr_assert(step < 100000);
        (void)snprintf(line, sizeof(line),
                       "SCAN %llu COUNT %u MATCH key:[0-9]*", cursors[i],
                       10 + 3 * i);
        at = sim_call(sim, i % NODES, line);
        cursors[i] = strtoull(strchr(at + 4, '\n') + 1, NULL, 10);
        while ((at = strstr(at + 1, "key:")) != NULL)
            seen[i] |= UINT64_C(1) << strtoul(at + 4, NULL, 10);
        if (cursors[i] != 0) continue;
        cr_assert(eq(u64, seen[i], UINT64_MAX));
        seen[i] = 0;
        ended++;
    }
    cr_assert(ended > 0);
    sim_free(sim);
}

CASE(slices, a_key_that_is_too_large_stays_behind_until_it_has_shrunk)
{
    begin(5, NULL);
    limit_memory();
    SAYS(sim, 0, "KULA.COLOCATE ADD other:", OK);
    SAYS(sim, 0, "EVAL \"for i=1,20 do redis.call('set','other:'..i,1) end\" 0",
         "$-1\r\n");
    sim_toggle_rule(sim, 2, "key:", 0);
    await_slices(1);
    SAYS(sim, 0, "SETRANGE key:large0 2200000 x", ":2200001\r\n");
    await_slices(UINT32_MAX);
    cr_assert(slot_of_key("key:large0") == slot_of_key("{key:}"));
    SAYS(sim, 3, "STRLEN key:large0", ":2200001\r\n");
    SAYS(sim, 0, "KULA.COLOCATE DEL other:", OK);
    cr_assert(placement()->rules.anchor_count == 1);
    SAYS(sim, 3, "SET key:large0 small", OK);
    SAYS(sim, 0, "KULA.COLOCATE ADD other:", OK);
    SAYS(sim, 0, "KULA.COLOCATE DEL other:", OK);
    cr_assert(placement()->rules.anchor_count == 0);
    SAYS(sim, 4, "GET key:large0", "$5\r\nsmall\r\n");
    end(KEYS + 21);
}

/* Return the most bytes of replies that a log of the key's set keeps. */
static size_t
kept_replies(const char *key)
{
    size_t most = 0;

    for (uint32_t node = 0; node < NODES; node++) {
        struct sets *sets = sim_sets(sim, node);
        const struct local_set *local =
            sets_find(sets, sets_id(sets, slot_of_key(key)));

        if (local != NULL)
            most = max_u64(most, rset_info(local->log).reply_bytes);
    }
    return most;
}

/* A log refuses a worker's requests once it keeps too many of their replies.
 * One of the writers shares its worker with the move. */
CASE(slices, a_held_write_does_not_stop_the_move)
{
    static char line[150000];
    struct rng rng = {1};

    sim = sim_new(&(struct sim_config){
        .seed = 6, .nodes = NODES, .workers = 1, .ring = &NEAR});
    becomes_quiet(sim, NODES, UP_MS);
    SAYS(sim, 0, "KULA.COLOCATE ADD key:", OK);
    for (uint32_t i = 0; i < 20; i++) {
        size_t at = (size_t)snprintf(line, sizeof(line), "SET key:%u ", i);

        while (at < sizeof(line) - 1) /* it must not compress */
            line[at++] = (char)('a' + rng_below(&rng, 26));
        cr_assert_str_eq(sim_call(sim, 0, line), OK);
    }
    sim_toggle_rule(sim, 2, NULL, 0);
    for (uint32_t ms = 0; placement()->phase != PLACEMENT_HOLDING; ms++)
        cr_assert(ms < END_MS && sim_run_for(sim, 1));
    (void)sim_run_for(sim, 5);
    for (uint32_t node = 0; node < NODES; node++)
        sim_say(sim, node, 0, "INCR key:count\r\n");
    for (uint32_t ms = 0; placement()->rules.pinned == 0; ms++) {
        cr_assert(lt(sz, kept_replies("key:count"), 1000000));
        cr_assert(ms < END_MS && sim_run_for(sim, 1));
    }
    for (uint32_t node = 0; node < NODES; node++)
        cr_assert(sim_hear(sim, node, 0, 1)[0] == ':');
    SAYS(sim, 0, "INCR key:count", ":6\r\n");
    sim_free(sim);
}

/* Run the line again and again while the rule ends. No slice may fail. */
static void
repeat_during_slices(const char *line, const char *reply)
{
    sim_toggle_rule(sim, 2, "key:", 0);
    for (uint32_t i = 0; !has_ended(); i++) {
        cr_assert(i < 10000);
        SAYS(sim, i % NODES, line, reply);
        cr_assert(placement()->failure[0] == '\0', "%s", placement()->failure);
    }
}

CASE(slices, a_walk_of_all_keys_does_not_hold_them_up_with_its_leases)
{
    begin(7, NULL);
    repeat_during_slices("EVAL \"for i=1,5 do redis.call('get', KEYS[1]) "
                         "redis.call('keys', 'none') end return 1\" 1 other",
                         ":1\r\n");
    end(KEYS);
}

CASE(slices, a_script_that_has_committed_waits_for_its_keys)
{
    begin(8, NULL);
    repeat_during_slices(
        "EVAL \"for i=0,63 do redis.call('set', 'key:'..i, 'v'..i) "
        "if i%8 == 0 then redis.call('keys', 'none') "
        "redis.call('keys', 'none') end end return 1\" 2 key:1 key:2",
        ":1\r\n");
    end(KEYS);
}

/* ---- Events ---- */

static struct peer *
listen_for_expiries(uint64_t seed)
{
    struct peer *peer;

    sim = five_nodes(&SLOPPY, seed);
    peer = peer_open(sim, 4, 1);
    SAYS(sim, 0, "CONFIG SET notify-keyspace-events Exh", OK);
    ASKS(peer, "PSUBSCRIBE *expired", "psubscribe *expired 1");
    return peer;
}

static void
hears_each_once(struct peer *peer, uint32_t count)
{
    uint64_t heard = 0;

    for (const char *text; *(text = peer_next(peer, 5000)) != '\0';) {
        uint64_t bit = UINT64_C(1) << strtoul(strrchr(text, ':') + 1, NULL, 10);

        cr_assert(!(heard & bit), "twice: %s", text);
        heard |= bit;
    }
    cr_assert(eq(u64, heard, UINT64_MAX >> (64 - count)));
    peer_close(peer);
    sim_free(sim);
}

CASE(expiry_events, a_moving_key_has_one)
{
    struct peer *peer = listen_for_expiries(7);
    int64_t until_ms = sim_now_ms(sim) + 10000;
    char line[64];

    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SET key:%u v PX %u", i,
                       1000 + 100 * i);
        SAYS(sim, 0, line, OK);
    }
    while (sim_now_ms(sim) < until_ms) {
        SAYS(sim, 1, "KULA.COLOCATE ADD key:", OK);
        SAYS(sim, 1, "KULA.COLOCATE DEL key:", OK);
    }
    hears_each_once(peer, KEYS);
}

/* Even keys have an expired field, and odd ones have expired themselves. */
CASE(expiry_events, a_script_that_restarts_causes_one)
{
    struct peer *peer = listen_for_expiries(8);
    char line[200];

    /* A write keeps expired fields while a young ring may have forks. */
    (void)sim_run_for(sim, 70 * 1000);
    for (uint32_t i = 0; i < 12; i++) {
        (void)snprintf(line, sizeof(line), "HSET key:%u a 1 b 2", i);
        SAYS(sim, 0, line, ":2\r\n");
        (void)snprintf(
            line, sizeof(line),
            i % 2 ? "PEXPIRE key:%u 50" : "HPEXPIRE key:%u 50 FIELDS 1 a", i);
        (void)sim_call(sim, 0, line);
        (void)sim_run_for(sim, 60);
        (void)snprintf(
            line, sizeof(line),
            "EVAL \"redis.call(%s) return redis.call('incr', 'n%u')\" 1 key:%u",
            i % 2 ? "'set', KEYS[1], 1" : "'hset', KEYS[1], 'c', 3", i, i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    hears_each_once(peer, 12);
}
