/*
 * Commands without keys at a follower: DBSIZE, SCAN and RANDOMKEY under a read
 * lease, and scripts that declare no key.
 */
#include "node/inside.h"
#include "sim/stories/coord_probe.h"
#include "sim/stories/pubsub_client.h"

#include <stdio.h>
#include <stdlib.h>

#define INCR "EVAL \"return redis.call('incr', 'n')\" 0"

static struct sim *sim;
static uint32_t primary, follower, other;

static void
begin(void)
{
    static const struct sim_ring ring = {.replicas = 3, .net_delay_ms = 1};

    sim = ring_of(&ring, 3, 1);
    primary = primary_of(sim, 0, 3, "n");
    follower = (primary + 1) % 3;
    other = (primary + 2) % 3;
}

static void
end(void)
{
    sim_heal(sim);
    is_equal(sim, 3);
    sim_free(sim);
}

static const struct coord *
coord_of(uint32_t node, uint32_t worker)
{
    return node_worker(sim_node(sim, node), worker)->env->coordinator->self;
}

static uint64_t
ops_used(void)
{
    return coord_probe_ops_used(coord_of(follower, 0));
}

static uint64_t
cross_transactions(uint32_t node)
{
    return coord_stats(coord_of(node, 0))->cross_transactions;
}

static const char *
ask(const char *line)
{
    return sim_call_on(sim, follower, 0, line);
}

/* Repeat the command until the follower answers it without asking. */
static void
earn_lease(const char *line)
{
    for (uint32_t i = 0; i < 100; i++) {
        uint64_t before = ops_used();

        cr_assert(ask(line)[0] != '-');
        if (ops_used() == before) return;
    }
    cr_assert(false, "%s gets no lease", line);
}

CASE(keyless, a_follower_shows_each_acknowledged_write_without_asking)
{
    static const char *const lines[] = {"DBSIZE", "RANDOMKEY", "SCAN 0"};
    static const char *const empty[] = {":0\r\n", "$-1\r\n",
                                        "*2\r\n$1\r\n0\r\n*0\r\n"};
    static const char *const one[] = {":1\r\n", "$1\r\nn\r\n",
                                      "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nn\r\n"};

    for (uint32_t i = 0; i < ARRAY_LEN(lines); i++) {
        begin();
        sim_slow(sim, primary, follower, 8); /* the others commit without it */
        for (uint32_t round = 0; round < 6; round++) {
            earn_lease(lines[i]);
            SAYS(sim, round % 2 ? primary : other, "SET n 1", "+OK\r\n");
            cr_assert(strcmp(ask(lines[i]), one[i]) == 0, "%s", lines[i]);
            earn_lease(lines[i]);
            cr_assert(sim_call(sim, other,
                               round % 3 ? "DEL n" : "FLUSHALL")[0] != '-');
            cr_assert(strcmp(ask(lines[i]), empty[i]) == 0, "%s", lines[i]);
        }
        end();
    }
}

CASE(keyless, a_long_page_of_scan_does_not_use_the_lease)
{
    uint64_t before;

    begin();
    earn_lease("SCAN 0 COUNT 10000");
    before = ops_used();
    cr_assert(ask("SCAN 0 COUNT 10001")[0] == '*');
    cr_assert(ops_used() > before);
    end();
}

CASE(keyless, info_under_a_lease_counts_each_acknowledged_write)
{
    begin();
    sim_slow(sim, primary, follower, 8);
    cr_assert(ask("KULA.VIEW RING")[0] == '+');
    earn_lease("DBSIZE");
    SAYS(sim, other, "SET n 1 EX 100", "+OK\r\n");
    cr_assert(strstr(ask("INFO keyspace"), "db0:keys=1,expires=1,avg_ttl=99"));
    earn_lease("DBSIZE");
    SAYS(sim, other, "FLUSHALL", "+OK\r\n");
    cr_assert(strstr(ask("INFO keyspace"), "db0") == NULL);
    end();
}

static bool
lists(uint32_t connection, const char *line, const char *text)
{
    return strstr(sim_call_on(sim, follower, connection, line), text) != NULL;
}

/* Run it, and let the follower's copy get it. */
static void
change(const char *line)
{
    SAYS(sim, other, line, "+OK\r\n");
    (void)sim_run_for(sim, 3);
}

CASE(keyless, only_a_burst_of_greetings_shares_the_keyspace_lines)
{
    static const char *const views[] = {"node", "ring"};

    for (uint32_t i = 0; i < ARRAY_LEN(views); i++) {
        begin();
        sim_connect_applications(sim);
        sim_set_setting(sim, SETTING_SERVER_VIEW, views[i]);
        cr_assert(!lists(2, "INFO", "db0:"));
        (void)sim_run_for(sim, 1000);
        change("SET a 1");
        for (uint32_t n = 0; n < 4; n++)
            cr_assert(lists(0, "INFO", "db0:keys=1,"));
        change("SET b 1");
        cr_assert(lists(1, "INFO", "db0:keys=1,"), "the fifth asks nobody");
        cr_assert(lists(1, "INFO keyspace", "db0:keys=2,"));
        change("SET c 1");
        cr_assert(lists(2, "INFO", "db0:keys=3,"), "it is old");
        change("SET d 1");
        for (uint32_t n = 0; n < 4; n++)
            cr_assert(ask("PING")[0] == '+');
        cr_assert(lists(0, "INFO", "db0:keys=4,"), "it has done more");
        change("FLUSHALL");
        cr_assert(!lists(1, "INFO", "db0:"));
        end();
    }
}

CASE(keyless, a_follower_that_is_cut_off_shows_no_old_count)
{
    begin();
    earn_lease("DBSIZE");
    sim_partition(sim, 1U << follower, 7 & ~(1U << follower));
    SAYS(sim, primary, "SET n 1", "+OK\r\n");
    cr_assert(strcmp(ask("DBSIZE"), ":0\r\n") != 0);
    end();
}

CASE(keyless, a_cursor_moves_between_a_leased_copy_and_other_nodes)
{
    enum { KEYS = 300 };
    bool is_seen[KEYS] = {false};
    unsigned long long cursor = 0;
    uint32_t step = 0;

    begin();
    set_keys(sim, primary, KEYS, "value");
    do {
        const char *reply;
        char line[64];

        (void)snprintf(line, sizeof(line), "SCAN %llu", cursor);
        earn_lease("SCAN 0");
        reply = sim_call_on(sim, step++ % 3, 0, line);
        cursor = strtoull(strchr(strchr(reply, '$'), '\n') + 1, NULL, 10);
        while ((reply = strstr(reply + 1, "key:")) != NULL)
            is_seen[strtoul(reply + 4, NULL, 10)] = true;
    } while (cursor != 0);
    cr_assert(step > 3);
    for (uint32_t i = 0; i < KEYS; i++)
        cr_assert(is_seen[i], "key:%u", i);
    end();
}

CASE(keyless, a_script_that_touches_a_key_runs_in_the_set)
{
    begin();
    SAYS(sim, follower, INCR, ":1\r\n");
    SAYS(sim, primary, INCR, ":2\r\n");
    SAYS(sim, other, "EVAL_RO \"return redis.call('get', 'n')\" 0",
         "$1\r\n2\r\n");
    sim_say(sim, follower, 0, "INCR n\r\n" INCR "\r\nGET n\r\n" INCR "\r\n");
    cr_assert(strcmp(sim_hear(sim, follower, 0, 4),
                     ":3\r\n:4\r\n$1\r\n4\r\n:5\r\n") == 0);
    for (uint32_t node = 0; node < 3; node++)
        cr_assert(eq(u64, cross_transactions(node), 0));
    /* The set hands it back, and has undone its write. */
    SAYS(sim, follower,
         "EVAL \"local n = redis.call('incr', 'n') return n + "
         "#redis.call('info', 'none')\" 0",
         ":6\r\n");
    cr_assert(eq(u64, cross_transactions(follower), 1));
    end();
}

/* A slow one would hold up all others in that slot. */
CASE(keyless, scripts_do_not_all_lock_one_slot)
{
    enum { SCRIPTS = 8 };

    begin();
    for (uint32_t i = 0; i < SCRIPTS; i++) {
        char line[96];

        (void)snprintf(line, sizeof(line), INCR " %u", i);
        cr_assert(ask(line)[0] == ':');
    }
    cr_assert(coord_probe_slots_written(coord_of(primary, 0)) > SCRIPTS / 2);
    end();
}

CASE(keyless, a_script_that_touches_no_key_needs_no_quorum)
{
    begin();
    sim_partition(sim, 1U << follower, 7 & ~(1U << follower));
    for (uint32_t i = 0; i < 2; i++) {
        SAYS(sim, follower,
             "EVAL \"if ARGV[1] then redis.call('del', 'n') end return 7\" 0",
             ":7\r\n");
        (void)sim_run_for(sim, 20 * 1000);
    }
    REFUSES(sim, follower, INCR, "-NOQUORUM");
    end();
}

CASE(keyless, a_script_runs_once_through_a_failover)
{
    for (int64_t ms = 0; ms < 8; ms++) {
        begin();
        sim_say(sim, follower, 0, INCR "\r\n" INCR "\r\n");
        (void)sim_run_for(sim, ms);
        sim_crash(sim, primary, false);
        cr_assert(strcmp(sim_hear(sim, follower, 0, 2), ":1\r\n:2\r\n") == 0);
        SAYS(sim, other, "GET n", "$1\r\n2\r\n");
        sim_free(sim);
    }
}

CASE(keyless, the_messages_of_a_script_arrive_once_and_in_their_order)
{
    begin();
    for (uint32_t i = 0; i < 9; i++) {
        struct peer *listener = peer_open(sim, i % 3, 0),
                    *sender = peer_open(sim, i / 3, 0);

        ASKS(listener, "SUBSCRIBE c", "subscribe c 1");
        peer_send(
            sender,
            "PUBLISH c 1\n"
            "EVAL \"redis.call('publish', 'c', 2) redis.call('incr', 'n') "
            "redis.call('publish', 'c', 3)\" 0\n"
            "EVAL \"redis.call('incr', 'n') redis.call('publish', 'c', 4)\" 1 "
            "n\n"
            "EVAL \"redis.call('incr', 'n') redis.call('publish', 'c', 5)\" 0\n"
            "PUBLISH c 6");
        for (uint32_t number = 1; number <= 6; number++) {
            char expected[32];

            (void)snprintf(expected, sizeof(expected), "message c %u", number);
            HEARS(listener, expected);
        }
        HEARS_NOTHING(listener);
        peer_close(listener);
        peer_close(sender);
    }
    end();
}
