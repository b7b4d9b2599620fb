/*
 * Leased reads that go to another node (coord/reads).
 */
#include "sim/stories/story.h"

#include "node/inside.h"
#include "sim/stories/coord_probe.h"

#include <stdio.h>

#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"
#define NIL "$-1\r\n"

enum { NODES = 6, KEYS = 60 };

static struct sim *sim;
static uint32_t owners[3], holder, asker;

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

    sim = ring_of(&zones, NODES, seed);
    owners_of(sim, NODES, "key", owners);
    holder = owners[1];
    asker = (holder + 3) % NODES;
    SAYS(sim, 0, "SET key old", "+OK\r\n");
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
    for (uint32_t size = 100000; size < 3000000; size *= 20) {
        char line[64];

        begin(8206);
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
CASE(holders, a_late_answer_is_given_to_no_other_read)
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

/* The holder returns the large GET, which then sees a later write. */
CASE(holders, a_read_does_not_go_back_behind_a_returned_one)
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
