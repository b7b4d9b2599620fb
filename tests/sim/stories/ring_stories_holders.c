/*
 * Leased reads that go to another node (coord/reads).
 */
#include "sim/stories/story.h"

#include "node/inside.h"
#include "sim/stories/coord_probe.h"

#include <stdio.h>
#include <stdlib.h>

#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"
#define NIL "$-1\r\n"

enum { NODES = 6, KEYS = 60 };

static struct sim *sim;
static uint32_t owners[3], holder, asker;
static bool has_ranks;

static struct coord *
coord_of(uint32_t node)
{
    return sim_node(sim, node)->workers->coord;
}

static uint64_t
ops_used(uint32_t node)
{
    return coord_probe_ops_used(coord_of(node));
}

static void
earn_leases(const char *line)
{
    for (uint32_t i = 0; i < 20; i++) {
        (void)sim_call_on(sim, asker, 0, line);
        (void)sim_run_for(sim, 10);
    }
}

/* The holder is a follower of "key", in the asker's rack. */
static void
begin(uint64_t seed)
{
    static const struct sim_ring zones = {
        .replicas = 3, .racks = 3, .net_delay_ms = 1};

    sim = (has_ranks ? ring_at_level_12 : ring_of)(&zones, NODES, seed);
    owners_of(sim, NODES, "key", owners);
    holder = owners[1];
    asker = (holder + 3) % NODES;
    SAYS(sim, 0, "SET key old", "+OK\r\n");
    earn_leases("GET key");
}

/* Otherwise a pipeline's reads go in a series, and not in runs. */
static void
drop_order(void)
{
    SAYS(sim, asker, "CONFIG SET pipeline-order none", "+OK\r\n");
    earn_leases("GET key");
}

static void
hears(uint32_t count, const char *replies)
{
    const char *heard = sim_hear(sim, asker, 0, count);

    cr_assert(strcmp(heard, replies) == 0, "%.200s", heard);
}

CASE(holders, reads_need_no_op_and_equal_ones_run_once)
{
    uint64_t ops, reads, hits;

    begin(8201);
    ops = ops_used(asker) + ops_used(holder);
    reads = coord_stats(coord_of(holder))->reads;
    hits = sim_node(sim, holder)->workers->env->metrics.keyspace_hits;
    sim_say(sim, asker, 0,
            "GET key\r\nGET key\r\nSTRLEN key\r\nGET {key}2\r\n");
    hears(4, OLD OLD ":3\r\n" NIL);
    cr_expect(ops_used(asker) + ops_used(holder) == ops);
    cr_expect(coord_stats(coord_of(holder))->reads == reads + 3);
    cr_expect(sim_node(sim, holder)->workers->env->metrics.keyspace_hits ==
              hits + 3);
    sim_free(sim);
}

CASE(holders, a_read_keeps_its_database_and_protocol)
{
    begin(8202);
    (void)sim_call_on(sim, asker, 0, "HELLO 3");
    sim_say(sim, asker, 0, "GET key\r\nSELECT 1\r\nGET key\r\n");
    hears(3, OLD "+OK\r\n_\r\n");
    sim_free(sim);
}

/* The other follower has a lease too, so the write waits for it. */
CASE(holders, a_read_of_a_busy_slot_is_sent_once)
{
    uint64_t ops, holder_ops, hits;

    begin(8203);
    drop_order();
    for (uint32_t i = 0; i < 8; i++)
        SAYS(sim, owners[2], "GET key", OLD);
    earn_leases("GET key");
    sim_pause(sim, owners[2], sim_now_ms(sim) + 30);
    sim_say(sim, owners[0], 0, "SET key new\r\n");
    (void)sim_run_for(sim, 8);
    ops = ops_used(asker);
    holder_ops = ops_used(holder);
    hits = sim_node(sim, holder)->workers->env->metrics.keyspace_hits;
    sim_say(sim, asker, 0, "GET key\r\nGET key\r\n");
    hears(2, NEW NEW);
    cr_expect(ops_used(asker) == ops);
    cr_expect(ops_used(holder) == holder_ops + 1);
    cr_expect(sim_node(sim, holder)->workers->env->metrics.keyspace_hits ==
              hits + 2);
    sim_free(sim);
}

CASE(holders, a_local_read_passes_a_remote_one)
{
    uint32_t others[3], number = 0;
    char name[16], line[64];
    uint64_t local;

    begin(8204);
    drop_order();
    do {
        (void)snprintf(name, sizeof(name), "k%u", number++);
        owners_of(sim, NODES, name, others);
    } while (others[0] != asker && others[1] != asker && others[2] != asker);
    (void)snprintf(line, sizeof(line), "GET %s", name);
    earn_leases(line);
    local = coord_stats(coord_of(asker))->ops_local;
    (void)snprintf(line, sizeof(line), "GET key\r\nGET %s\r\nGET key\r\n",
                   name);
    sim_say(sim, asker, 0, line);
    hears(3, OLD NIL OLD);
    cr_expect(coord_stats(coord_of(asker))->ops_local == local + 1);
    sim_free(sim);
}

CASE(holders, an_mget_has_one_part_for_each_node_and_survives_its_loss)
{
    struct buf line = {0}, reply = {0};
    uint64_t reads = 0;

    begin(8205);
    set_keys(sim, 0, KEYS, "v");
    buf_must_printf(&line, "MGET");
    buf_must_printf(&reply, "*%u\r\n", KEYS);
    for (uint32_t i = 0; i < KEYS; i++) {
        buf_must_printf(&line, " key:%u", i);
        buf_must_printf(&reply, "$%u\r\nv%u\r\n", i < 10 ? 2U : 3U, i);
    }
    buf_must_add(&line, "", 1);
    buf_must_add(&reply, "", 1);
    earn_leases(line.data);
    for (uint32_t i = 0; i < NODES; i++)
        reads -= coord_stats(coord_of(i))->reads;
    cr_expect(strcmp(sim_call_on(sim, asker, 0, line.data), reply.data) == 0);
    for (uint32_t i = 0; i < NODES; i++)
        reads += coord_stats(coord_of(i))->reads;
    cr_expect(eq(u64, reads, 2));
    sim_pause(sim, holder, sim_now_ms(sim) + 5000);
    cr_expect(strcmp(sim_call_on(sim, asker, 0, line.data), reply.data) == 0);
    buf_deinit(&line);
    buf_deinit(&reply);
    sim_free(sim);
}

CASE(holders, large_values_arrive_whole)
{
    for (uint32_t round = 0; round < 4; round++) {
        uint32_t size = round % 2 == 0 ? 100000 : 2000000;
        char line[64];

        begin(8206);
        if (round >= 2) drop_order(); /* both GETs are then under way at once */
        (void)snprintf(line, sizeof(line), "SETRANGE key %u x", size - 1);
        (void)sim_call(sim, owners[0], line);
        earn_leases("STRLEN key");
        sim_say(sim, asker, 0, "STRLEN key\r\nGET key\r\nGET key\r\n");
        (void)snprintf(line, sizeof(line), ":%u\r\n$%u\r\nold", size, size);
        hears(3, line); /* the padding ends the string */
        sim_free(sim);
    }
}

/* The holder answers the first frame after the second was sent. */
static void
a_late_answer_is_given_to_no_other_read(void)
{
    begin(8207);
    sim_slow(sim, holder, asker, 60);
    sim_say(sim, asker, 0, "GET key\r\n");
    hears(1, OLD);
    coord_probe_end_avoidance(coord_of(asker));
    coord_changed(coord_of(asker));
    sim_say(sim, asker, 0, "GET {key}2\r\n");
    hears(1, NIL);
    sim_free(sim);
}

CASE(holders, a_late_answer_is_given_to_no_other_read)
{
    a_late_answer_is_given_to_no_other_read();
    has_ranks = true;
    a_late_answer_is_given_to_no_other_read();
}

/* The holder returns the large GET, which then sees a later write. */
static void
a_read_does_not_go_back_behind_a_returned_one(void)
{
    begin(8208);
    SAYS(sim, owners[0], "SETRANGE key 1999999 x", ":2000000\r\n");
    earn_leases("STRLEN key");
    sim_slow(sim, asker, holder, 15);
    sim_say(sim, asker, 0, "GET key\r\nSTRLEN key\r\n");
    (void)sim_run_for(sim, 22);
    SAYS(sim, owners[0], "SET key new", "+OK\r\n");
    hears(2, NEW ":3\r\n");
    sim_free(sim);
}

CASE(holders, a_read_does_not_go_back_behind_a_returned_one)
{
    a_read_does_not_go_back_behind_a_returned_one();
    has_ranks = true;
    a_read_does_not_go_back_behind_a_returned_one();
}

static void
make_overdue(void *heard, struct sim_conn *conn, struct bytes fresh,
             int64_t wall_ms)
{
    (void)heard, (void)conn, (void)wall_ms;
    if (bytes_equal(fresh, BYTES_LIT("+PONG\r\n")))
        coord_probe_make_overdue(coord_of(asker));
}

static void
collect(void *heard, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    buf_must_add(heard, bytes.data, bytes.size);
}

/* The read leaves and is returned while the write before it has yet to be sent.
 * Both are then answered in one turn. */
CASE(holders, a_read_is_returned_in_the_turn_that_sent_it)
{
    struct buf heard = {0};
    struct sim_conn *conn;

    begin(8230);
    drop_order();
    conn = sim_connect(sim, asker, 0, &heard, make_overdue, collect);
    sim_send_together(sim, true);
    sim_send(sim, conn, BYTES_LIT("PING\r\nSET other x\r\nGET key\r\n"));
    (void)sim_run_for(sim, 0);
    sim_pause(sim, asker, sim_now_ms(sim) + 30);
    (void)sim_run_for(sim, 200);
    cr_expect(coord_stats(coord_of(asker))->hedged_reads > 0);
    cr_expect(
        bytes_equal(buf_bytes(&heard), BYTES_LIT("+PONG\r\n+OK\r\n" OLD)));
    sim_disconnect(sim, conn);
    buf_deinit(&heard);
    sim_free(sim);
}

CASE(holders, a_stalled_asker_does_not_blame_the_holder)
{
    begin(8209);
    sim_slow(sim, asker, holder, 4);
    sim_pause(sim, holder, sim_now_ms(sim) + 70);
    sim_say(sim, asker, 0, "GET key\r\n");
    (void)sim_run_for(sim, 5);
    sim_pause(sim, asker, sim_now_ms(sim) + 60);
    hears(1, OLD);
    cr_expect(coord_stats(coord_of(asker))->hedged_reads == 0);
    sim_free(sim);
}

/* ---- Runs ---- */

/* A client of the asker, whose commands arrive in one turn. */
struct pipeline {
    struct sim_conn *conn;
    struct buf heard;
};

/* These keys hold their own names. The holder has "key" and "{key}2" too. */
static char local_key[16], far_key[16];

static uint32_t
owner_in_rack(const char *key)
{
    uint32_t list[3], at = 0;

    owners_of(sim, NODES, key, list);
    while (list[at] % 3 != asker % 3)
        at++;
    return list[at];
}

static void
find_key(char name[16], uint32_t owner)
{
    uint32_t number = 10;
    char line[64];

    do {
        (void)snprintf(name, 16, "k%u", number++);
    } while (owner_in_rack(name) != owner);
    (void)snprintf(line, sizeof(line), "SET %s %s", name, name);
    SAYS(sim, 0, line, "+OK\r\n");
    (void)snprintf(line, sizeof(line), "GET %s", name);
    earn_leases(line);
}

static void
begin_pipeline(struct pipeline *client, uint64_t seed)
{
    begin(seed);
    find_key(local_key, asker);
    find_key(far_key, holder);
    earn_leases("GET key");
    *client = (struct pipeline){0};
    client->conn = sim_connect(sim, asker, 0, &client->heard, NULL, collect);
    sim_send_together(sim, true);
}

/* In commands and replies, @ stands for the local key and # for the far one. */
static void
expand(struct buf *out, const char *text, uint32_t times)
{
    for (uint32_t i = 0; i < times; i++) {
        for (const char *at = text; *at != '\0'; at++) {
            if (*at == '@' || *at == '#') {
                buf_must_printf(out, "%s", *at == '@' ? local_key : far_key);
            } else {
                buf_must_add(out, at, 1);
            }
        }
    }
}

static void
sends(struct pipeline *client, const char *lines, uint32_t times)
{
    struct buf commands = {0};

    expand(&commands, lines, times);
    sim_to_arrays(&commands);
    sim_send(sim, client->conn, buf_bytes(&commands));
    (void)sim_run_for(sim, 1);
    buf_deinit(&commands);
}

static void
receives_bytes(struct pipeline *client, struct buf *expected)
{
    for (uint32_t i = 0; i < 5000 && client->heard.used < expected->used; i++)
        (void)sim_run_for(sim, 1);
    cr_assert(bytes_equal(buf_bytes(&client->heard), buf_bytes(expected)),
              "%.*s", (int)min_u64(client->heard.used, 200),
              client->heard.data);
    client->heard.used = 0;
    buf_deinit(expected);
}

static void
receives(struct pipeline *client, const char *replies, uint32_t times)
{
    struct buf expected = {0};

    expand(&expected, replies, times);
    receives_bytes(client, &expected);
}

static void
end_pipeline(struct pipeline *client)
{
    if (client->conn != NULL) sim_disconnect(sim, client->conn);
    buf_deinit(&client->heard);
    sim_free(sim);
}

static uint32_t
items_of(const struct pipeline *client)
{
    return coord_probe_items(&sim_session(client->conn)->client);
}

#define LOCAL "$3\r\n@\r\n"
#define FAR "$3\r\n#\r\n"

CASE(holders, reads_and_local_replies_share_one_item)
{
    struct pipeline client;

    begin_pipeline(&client, 8240);
    drop_order();
    sim_slow(sim, asker, holder, 10);
    sends(&client, "GET key\r\nGET @\r\nPING\r\nSTRLEN #\r\nGET #\r\n", 10);
    cr_expect(eq(u32, items_of(&client), 1));
    receives(&client, OLD LOCAL "+PONG\r\n:3\r\n" FAR, 10);
    end_pipeline(&client);
}

/* Many threads share the connection, so it never waits for its replies. */
CASE(holders, reads_leave_behind_unanswered_runs)
{
    struct pipeline client;

    begin_pipeline(&client, 8241);
    sim_slow(sim, holder, asker, 20);
    sends(&client, "GET key\r\nGET #\r\n", 40);
    for (uint32_t i = 0; i < 10; i++)
        sends(&client, "GET key\r\nGET #\r\n", 1);
    cr_expect(client.heard.used == 0);
    cr_expect(eq(u32, coord_probe_reads_at_holders(coord_of(asker)), 100));
    receives(&client, OLD FAR, 50);
    end_pipeline(&client);
}

static void
a_run_keeps_its_order_with_writes_and_locks(void)
{
    struct pipeline client;

    begin_pipeline(&client, 8242);
    sim_slow(sim, asker, holder, 20);
    sends(&client, "GET #\r\nGET key\r\nSET key new\r\nGET key\r\n", 1);
    receives(&client, FAR OLD "+OK\r\n" NEW, 1);
    /* The DEL may release a lock, so the read must not see a later write. */
    earn_leases("GET key");
    sends(&client, "GET key\r\nDEL @\r\n", 1);
    (void)sim_run_for(sim, 12);
    cr_expect(coord_is_writing(&sim_session(client.conn)->client));
    receives(&client, NEW ":1\r\n", 1);
    /* The read must see a write that comes before the lock. */
    sends(&client, "SET @ me NX\r\nGET key\r\n", 1);
    cr_expect(eq(u32, coord_probe_reads_at_holders(coord_of(asker)), 0));
    receives(&client, "+OK\r\n" NEW, 1);
    end_pipeline(&client);
}

CASE(holders, a_run_keeps_its_order_with_writes_and_locks)
{
    a_run_keeps_its_order_with_writes_and_locks();
    has_ranks = true;
    a_run_keeps_its_order_with_writes_and_locks();
}

static void
add_large(struct buf *replies, uint32_t size)
{
    buf_must_printf(replies, "$%u\r\nold", size);
    buf_must_reserve(replies, size);
    memset(replies->data + replies->used, 0, size - 4);
    replies->used += size - 4;
    buf_must_printf(replies, "x\r\n");
}

/* By size, the replies overflow the run, are postponed, or are returned. */
CASE(holders, large_replies_leave_their_run)
{
    static const uint32_t sizes[] = {30000, 100000, 2000000};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct buf expected = {0};
        struct pipeline client;
        char line[64];

        begin_pipeline(&client, 8243);
        (void)snprintf(line, sizeof(line), "SETRANGE key %u x", sizes[i] - 1);
        (void)sim_call(sim, owners[0], line);
        earn_leases("STRLEN key");
        sends(&client, "GET #\r\nGET @\r\nGET key\r\nPING\r\nGET #\r\n", 4);
        for (uint32_t k = 0; k < 4; k++) {
            expand(&expected, FAR LOCAL, 1);
            add_large(&expected, sizes[i]);
            expand(&expected, "+PONG\r\n" FAR, 1);
        }
        receives_bytes(&client, &expected);
        end_pipeline(&client);
    }
}

CASE(holders, a_run_survives_a_silent_or_lost_holder)
{
    for (uint32_t fault = 0; fault < 8; fault++) {
        struct pipeline client;
        uint64_t retries;

        begin_pipeline(&client, 8244);
        if (fault < 4) drop_order();
        retries = coord_stats(coord_of(asker))->retries;
        sim_pause(sim, holder, sim_now_ms(sim) + 300);
        sends(&client, "GET key\r\nGET @\r\nGET #\r\nSTRLEN key\r\n", 3);
        if (fault % 2 == 1) sim_reset_between(sim, asker, holder);
        if (fault % 4 < 2) {
            receives(&client, OLD LOCAL FAR ":3\r\n", 3);
        } else {
            sim_disconnect(sim, client.conn);
            client.conn = NULL;
        }
        (void)sim_run_for(sim, 1000);
        cr_expect(fault < 4
                      ? coord_stats(coord_of(asker))->retries >= retries + 9
                      : coord_stats(coord_of(asker))->series_repeats > 0);
        cr_expect(coord_is_idle(coord_of(asker)));
        end_pipeline(&client);
    }
}

CASE(holders, each_read_of_a_run_is_counted_and_can_be_silent)
{
    struct pipeline client;

    begin_pipeline(&client, 8245);
    SAYS(sim, asker, "CONFIG RESETSTAT", "+OK\r\n");
    sends(&client,
          "CLIENT REPLY SKIP\r\nGET #\r\nGET key\r\nLLEN key\r\nSTRLEN #\r\n",
          1);
    receives(&client,
             OLD "-WRONGTYPE Operation against a key holding the wrong kind of "
                 "value\r\n:3\r\n",
             1);
    cr_expect(strstr(sim_call(sim, asker, "INFO commandstats"),
                     "cmdstat_get:calls=2,") != NULL);
    cr_expect(strstr(sim_call(sim, asker, "INFO commandstats"),
                     "cmdstat_strlen:calls=1,") != NULL);
    cr_expect(strstr(sim_call(sim, asker, "INFO errorstats"),
                     "errorstat_WRONGTYPE:count=1\r") != NULL);
    end_pipeline(&client);
}

enum { COUNTERS = 12, COUNTER_SPAN = 1000000, COMMANDS = 80 };

/* A counter's value names its key, and grows with each write. */
static void
check_counters(struct bytes heard, const uint32_t *commands, uint64_t *least)
{
    for (uint32_t i = 0; i < COMMANDS; i++) {
        const char *reply = heard.data;
        uint32_t key = commands[i] % COUNTERS;
        size_t size = sim_reply_size(heard);
        uint64_t value;

        cr_assert(size > 0 && *reply != '-', "command %u: %.40s", i, reply);
        value = strtoull(reply + (*reply == ':' ? 1 : strcspn(reply, "\n")),
                         NULL, 10);
        cr_assert(value / COUNTER_SPAN == key &&
                      value >= least[key] + (commands[i] >= COUNTERS),
                  "command %u: %.40s", i, reply);
        least[key] = value;
        heard = bytes_of(reply + size, heard.size - size);
    }
}

static uint32_t
roll(uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(sim), below);
}

static void
disturb_reads(void)
{
    uint32_t other = (asker + 1 + roll(NODES - 1)) % NODES;

    switch (roll(24)) {
    case 0: coord_probe_make_overdue(coord_of(asker)); break;
    case 1: sim_reset_between(sim, asker, other); break;
    case 2: sim_pause(sim, other, sim_now_ms(sim) + roll(80)); break;
    case 3: sim_slow(sim, other, asker, 1 + roll(8)); break;
    default: coord_probe_end_avoidance(coord_of(asker));
    }
}

/* Without racks, a run's reads go to several holders. Another client's writes
 * make those postpone some. */
static void
run_random_pipeline(struct pipeline *client, uint64_t *least)
{
    uint32_t commands[COMMANDS];
    struct buf lines = {0};
    char line[32];

    for (uint32_t i = 0; i < COMMANDS; i++) {
        commands[i] = roll(COUNTERS) + (roll(40) == 0 ? COUNTERS : 0);
        buf_must_printf(&lines, "%s c%u\r\n",
                        commands[i] < COUNTERS ? "GET" : "INCR",
                        commands[i] % COUNTERS);
        if (roll(20) != 0 && i + 1 < COMMANDS) continue;
        (void)snprintf(line, sizeof(line), "INCR c%u\r\n", roll(COUNTERS));
        sim_say(sim, (asker + 1) % NODES, 0, line);
        buf_must_add(&lines, "", 1);
        sends(client, lines.data, 1);
        lines.used = 0;
        disturb_reads();
    }
    for (size_t at = 0, left = COMMANDS, waited = 0; left > 0;) {
        size_t size = sim_reply_size(buf_rest(&client->heard, at));

        at += size;
        left -= size > 0;
        if (size == 0) cr_assert(sim_run_for(sim, 1) && ++waited < 10000);
    }
    buf_must_add(&client->heard, "", 1);
    check_counters(buf_bytes(&client->heard), commands, least);
    client->heard.used = 0;
    buf_deinit(&lines);
}

CASE(holders, random_pipelines_keep_the_order_of_each_key)
{
    static const struct sim_ring ring = {.replicas = 3, .net_delay_ms = 1};
    const char *seeds = getenv("SIM_SEEDS");

    for (uint64_t seed = 0; seed < (seeds ? strtoull(seeds, NULL, 10) : 2);
         seed++) {
        uint64_t least[COUNTERS] = {0};
        struct pipeline client = {0};
        char line[48];

        sim = ring_of(&ring, NODES, 8250 + seed);
        asker = (uint32_t)(seed % NODES);
        for (uint32_t i = 0; i < COUNTERS; i++) {
            (void)snprintf(line, sizeof(line), "SET c%u %u", i,
                           i * COUNTER_SPAN);
            SAYS(sim, 0, line, "+OK\r\n");
        }
        client.conn = sim_connect(sim, asker, 0, &client.heard, NULL, collect);
        sim_send_together(sim, true);
        for (uint32_t i = 0; i < 60; i++)
            run_random_pipeline(&client, least);
        end_pipeline(&client);
    }
}
