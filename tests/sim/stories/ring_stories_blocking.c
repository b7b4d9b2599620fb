/*
 * Blocking commands through any node of a five-node ring with two workers each.
 */
#include "sim/stories/story.h"

#include "redis/pubsub/waiters.h"
#include "storage/store/replicate.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NODES = 5,
    /* Ample for a few round trips, and far less than the time between probes:
     * what happens within it was caused by a wake-up. */
    PROMPT_MS = 150,
    /* For a pass over many keys. A lost wake-up would still take longer. */
    DRAIN_MS = WAITERS_TURN_MS - 100,
    RECOVERY_MS = 12000,
    CLIENTS = 10,
};

struct waiting {
    struct sim *sim;
    struct sim_conn *conn;
    struct buf got;
};

static struct sim *
five_nodes(uint64_t seed)
{
    struct sim *sim = sim_new(&(struct sim_config){
        .seed = seed, .nodes = NODES, .workers = 2, .ring = &SLOPPY});

    becomes_quiet(sim, NODES, UP_MS);
    return sim;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct waiting *waiting = context;

    (void)conn;
    buf_must_add(&waiting->got, bytes.data, bytes.size);
}

static struct waiting *
send_inline(struct sim *sim, uint32_t node, uint32_t worker, const char *line)
{
    struct waiting *waiting = mem_must_zero(sizeof(*waiting));

    waiting->sim = sim;
    waiting->conn = sim_connect(sim, node, worker, waiting, NULL, on_bytes);
    sim_send(sim, waiting->conn, bytes_str(line));
    sim_send(sim, waiting->conn, BYTES_LIT("\r\n"));
    return waiting;
}

/* Send a command, and give it time to block. */
static struct waiting *
send_from(struct sim *sim, uint32_t node, uint32_t worker, const char *line)
{
    struct waiting *waiting = send_inline(sim, node, worker, line);

    (void)sim_run_for(sim, PROMPT_MS);
    return waiting;
}

static void
hang_up(struct waiting *waiting)
{
    sim_disconnect(waiting->sim, waiting->conn);
    buf_deinit(&waiting->got);
    mem_free(waiting);
}

/* Return what has arrived, with a space for each CR LF. */
static char *
got(const struct waiting *waiting)
{
    static char text[256];
    size_t used = 0, i;

    for (i = 0; i < waiting->got.used && used + 1 < sizeof(text); i++) {
        char c = waiting->got.data[i];

        if (c != '\n') text[used++] = c == '\r' ? ' ' : c;
    }
    text[used > 0 ? used - 1 : 0] = '\0';
    return text;
}

static bool
is_answered_within(const struct waiting *waiting, int64_t ms)
{
    for (; ms > 0 && waiting->got.used == 0; ms--)
        (void)sim_run_for(waiting->sim, 1);
    return waiting->got.used > 0;
}

#define GETS(waiting, ms, reply)                                               \
    do {                                                                       \
        (void)is_answered_within(waiting, ms);                                 \
        cr_assert(eq(str, got(waiting), reply));                               \
        hang_up(waiting);                                                      \
    } while (0)

#define STAYS_BLOCKED(waiting, ms)                                             \
    cr_assert(not(is_answered_within(waiting, ms)), "%s", got(waiting))

static uint32_t
owner_set(struct sim *sim, const char *key)
{
    uint32_t owners[3];

    owners_of(sim, NODES, key, owners);
    return 1u << owners[0] | 1u << owners[1] | 1u << owners[2];
}

static uint32_t
non_owner(struct sim *sim, const char *key)
{
    return (uint32_t)__builtin_ctz(~owner_set(sim, key));
}

static uint64_t
registered_keys(struct sim *sim)
{
    uint64_t count = 0;
    uint32_t node;

    for (node = 0; node < NODES; node++)
        count += waiters_key_count(node_shared(sim_node(sim, node))->waiters);
    return count;
}

/* ---- order ---- */

/* The push lands while other owners confirm that the list was empty. */
CASE(blocking, a_pop_that_races_with_a_push_leaves_no_waiter)
{
    struct sim *sim = five_nodes(4003);
    uint32_t primary = primary_of(sim, 0, NODES, "q");
    uint32_t node = non_owner(sim, "q"), i;

    for (i = 0; i < 100; i++) {
        struct waiting *pop = send_inline(sim, node, 0, "BLPOP q 0"), *push;

        (void)sim_run_for(sim, i % 10);
        push = send_inline(sim, primary, 1, "RPUSH q x");
        GETS(pop, PROMPT_MS, "*2 $1 q $1 x");
        (void)sim_run_for(sim, PROMPT_MS);
        hang_up(push);
        cr_assert(eq(u64, registered_keys(sim), 0), "round %u", i);
    }
    sim_free(sim);
}

CASE(blocking, waiters_on_every_worker_are_served_in_order)
{
    struct sim *sim = five_nodes(401);
    struct waiting *clients[CLIENTS];
    char expected[32];
    uint32_t i;

    for (i = 0; i < CLIENTS; i++)
        clients[i] = send_from(sim, i * 3 % NODES, i % 2, "BLPOP q 0");
    (void)sim_run_for(sim, 2 * WAITERS_LEASE_MS); /* probes keep the order */
    SAYS(sim, 0, "RPUSH q 0 1 2 3 4 5 6 7 8", ":9\r\n");
    for (i = 0; i + 1 < CLIENTS; i++) {
        (void)snprintf(expected, sizeof(expected), "*2 $1 q $1 %u", i);
        GETS(clients[i], PROMPT_MS, expected);
    }
    STAYS_BLOCKED(clients[i], 2000);
    hang_up(clients[i]);
    (void)sim_run_for(sim, PROMPT_MS);
    cr_assert(eq(u64, registered_keys(sim), 0));
    sim_free(sim);
}

#define QUEUES "a b c d e f g h"

CASE(blocking, keys_without_a_common_owner_keep_their_priority)
{
    struct sim *sim = five_nodes(402);
    struct waiting *client;

    SAYS(sim, 0, "LMPOP 8 " QUEUES " LEFT", "*-1\r\n");
    SAYS(sim, 0, "BLMPOP 0 8 " QUEUES, "-ERR syntax error\r\n");
    client = send_from(sim, 0, 1, "BRPOP " QUEUES " 0");
    SAYS(sim, 1, "RPUSH h 1", ":1\r\n");
    GETS(client, PROMPT_MS, "*2 $1 h $1 1");
    SAYS(sim, 1, "RPUSH g 2", ":1\r\n");
    SAYS(sim, 1, "RPUSH c 3 4", ":2\r\n");
    client = send_from(sim, 2, 0, "BLMPOP 0 8 " QUEUES " RIGHT COUNT 5");
    GETS(client, PROMPT_MS, "*2 $1 c *2 $1 4 $1 3");
    client = send_from(sim, 3, 0, "BLPOP " QUEUES " 0\r\nEXISTS g");
    GETS(client, PROMPT_MS, "*2 $1 g $1 2 :0");
    cr_assert(eq(u64, registered_keys(sim), 0));
    sim_free(sim);
}

CASE(blocking, a_waiter_that_takes_elsewhere_passes_its_turn_on)
{
    struct sim *sim = five_nodes(403);
    struct waiting *first = send_from(sim, 0, 0, "BLPOP a b 0");
    struct waiting *second = send_from(sim, 1, 1, "BLPOP b 0");

    sim_pause(sim, 0, sim_now_ms(sim) + 50);
    sim_say(sim, 2, 0, "RPUSH a 1\r\nRPUSH b 2\r\n");
    GETS(first, 2 * PROMPT_MS, "*2 $1 a $1 1");
    GETS(second, PROMPT_MS, "*2 $1 b $1 2");
    sim_free(sim);
}

/* ---- writes that run away from the key's primary ---- */

/* Find a key in the replica set of "q". */
static void
neighbour_of_q(struct sim *sim, char key[16])
{
    uint32_t i;

    for (i = 0; i < 1000; i++) {
        (void)snprintf(key, 16, "n%u", i);
        if (owner_set(sim, key) == owner_set(sim, "q")) return;
    }
    cr_fatal("no such key");
}

CASE(blocking, a_transaction_on_another_owner_wakes)
{
    struct sim *sim = five_nodes(404);
    struct waiting *client =
        send_from(sim, non_owner(sim, "q"), 0, "BLPOP q 0");
    char other[16], lines[160];

    neighbour_of_q(sim, other);
    (void)snprintf(
        lines, sizeof(lines),
        "MULTI\r\nSET {%s}1 x\r\nSET {%s}2 x\r\nRPUSH q job\r\nEXEC\r\n", other,
        other);
    sim_say(sim, 0, 0, lines);
    GETS(client, PROMPT_MS, "*2 $1 q $3 job");
    sim_free(sim);
}

CASE(blocking, a_move_between_slots_queues_at_its_source)
{
    struct sim *sim = five_nodes(405);
    struct waiting *mover, *popper, *next;
    char other[16], line[64];

    neighbour_of_q(sim, other);
    (void)snprintf(line, sizeof(line), "BLMOVE %s q LEFT LEFT 0", other);
    mover = send_from(sim, 0, 0, line);
    (void)snprintf(line, sizeof(line), "BLPOP %s 0", other);
    popper = send_from(sim, 1, 1, line);
    next = send_from(sim, 2, 0, "BLPOP q 0");
    (void)snprintf(line, sizeof(line), "RPUSH %s job", other);
    SAYS(sim, 3, line, ":1\r\n");
    GETS(mover, PROMPT_MS, "$3 job");
    GETS(next, PROMPT_MS, "*2 $1 q $3 job");
    STAYS_BLOCKED(popper, 2000);
    hang_up(popper);
    sim_free(sim);
}

/* ---- streams ---- */

#define ENTRY(key, id) "*2 $1 " key " *1 *2 $3 " id " *2 $1 f $1 v"

CASE(blocking, streams_on_different_owners_are_read_together)
{
    struct sim *sim = five_nodes(406);
    struct waiting *one, *two;

    SAYS(sim, 0, "XADD b 1-1 f v", "$3\r\n1-1\r\n");
    one = send_from(sim, 0, 0,
                    "XREAD BLOCK 0 STREAMS " QUEUES " $ $ $ $ $ $ $ $");
    two = send_from(sim, 1, 1, "XREAD BLOCK 0 STREAMS g $");
    STAYS_BLOCKED(one, 1500);
    SAYS(sim, 2, "XADD g 2-2 f v", "$3\r\n2-2\r\n");
    GETS(one, PROMPT_MS, "*1 " ENTRY("g", "2-2"));
    GETS(two, PROMPT_MS, "*1 " ENTRY("g", "2-2"));
    one = send_from(sim, 3, 0, "XREAD STREAMS " QUEUES " 0 0 0 0 0 0 0 0");
    GETS(one, PROMPT_MS, "*2 " ENTRY("b", "1-1") " " ENTRY("g", "2-2"));
    sim_free(sim);
}

/* A repeated key has an attempt of its own, so the pass takes all at once. */
CASE(blocking, a_reader_of_all_its_streams_at_once_waits_its_turn)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 402);
    struct waiting *first, *second;
    uint32_t owners[3];

    owners_of(sim, 3, "a", owners);
    SAYS(sim, 0, "XGROUP CREATE a g $ MKSTREAM", "+OK\r\n");
    SAYS(sim, 0, "XGROUP CREATE b g $ MKSTREAM", "+OK\r\n");
    first = send_from(sim, owners[1], 0,
                      "XREADGROUP GROUP g 1 BLOCK 0 STREAMS a >");
    second = send_from(sim, owners[0], 0,
                       "XREADGROUP GROUP g 2 BLOCK 0 STREAMS b a b > > >");
    sim_pause(sim, owners[1], sim_now_ms(sim) + 300);
    sim_say(sim, owners[0], 0,
            "MULTI\r\nXADD a 1 f v\r\nXADD b 1 f v\r\nEXEC\r\n");
    GETS(second, 1000, "*1 *2 $1 b *1 *2 $3 1-0 *2 $1 f $1 v");
    GETS(first, 1000, "*1 *2 $1 a *1 *2 $3 1-0 *2 $1 f $1 v");
    sim_free(sim);
}

CASE(blocking, a_group_is_checked_on_every_stream_first)
{
    struct sim *sim = five_nodes(407);
    struct waiting *client;

    SAYS(sim, 0, "XADD a 1-1 f v", "$3\r\n1-1\r\n");
    SAYS(sim, 0, "XGROUP CREATE a g 0", "+OK\r\n");
    REFUSES(sim, 1, "XREADGROUP GROUP g c STREAMS a b > >", "-NOGROUP");
    SAYS(sim, 0, "XGROUP CREATE b g 0 MKSTREAM", "+OK\r\n");
    client =
        send_from(sim, 1, 0, "XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >");
    GETS(client, PROMPT_MS, "*1 " ENTRY("a", "1-1"));
    client =
        send_from(sim, 1, 0, "XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >");
    SAYS(sim, 2, "DEL b", ":1\r\n");
    GETS(client, PROMPT_MS,
         "-NOGROUP No such key 'b' or consumer group 'g' in XREADGROUP with "
         "GROUP option");
    sim_free(sim);
}

/* ---- faults ---- */

static void
survives_failover(bool is_silent, uint64_t seed)
{
    struct sim *sim = five_nodes(seed);
    uint32_t primary = primary_of(sim, 0, NODES, "q"), i;
    struct waiting *clients[4];
    char expected[32];

    for (i = 0; i < 4; i++)
        clients[i] =
            send_from(sim, (primary + 4 - i) % NODES, i % 2, "BLPOP q 0");
    sim_crash(sim, primary, is_silent);
    STAYS_BLOCKED(clients[0], RECOVERY_MS);
    SAYS(sim, (primary + 1) % NODES, "RPUSH q 0 1 2 3", ":4\r\n");
    for (i = 0; i < 4; i++) {
        (void)snprintf(expected, sizeof(expected), "*2 $1 q $1 %u", i);
        GETS(clients[i], PROMPT_MS, expected);
    }
    sim_free(sim);
}

CASE(blocking, waiters_keep_their_order_and_see_no_error_in_a_failover)
{
    survives_failover(false, 408);
    survives_failover(true, 409);
}

/* The push commits, but its primary dies before it knows, and wakes nobody. */
CASE(blocking, a_push_that_is_answered_from_the_log_wakes_its_waiter)
{
    struct sim *sim = five_nodes(410);
    uint32_t owners[3], other = non_owner(sim, "q");
    struct waiting *waiter = send_from(sim, other, 0, "BLPOP q 0"), *pusher;
    const struct store *store;

    owners_of(sim, NODES, "q", owners);
    sim_cut(sim, owners[1], owners[0], true);
    sim_cut(sim, owners[2], owners[0], true);
    pusher = send_from(sim, other, 1, "RPUSH q job");
    store = sim_store(sim, owners[1]);
    cr_assert(store_slot_entries(
                  store, store_key(store, 0, BYTES_LIT("q")).slot) == 1);
    STAYS_BLOCKED(pusher, 1);
    sim_crash(sim, owners[0], false);
    GETS(pusher, RECOVERY_MS, ":1");
    GETS(waiter, PROMPT_MS, "*2 $1 q $3 job");
    sim_free(sim);
}

CASE(blocking, a_cut_off_waiter_takes_nothing_and_holds_nobody_up)
{
    struct sim *sim = five_nodes(410);
    uint32_t lone = non_owner(sim, "q"), other = (lone + 1) % NODES;
    struct waiting *cut_off = send_from(sim, lone, 0, "BLPOP q 0");
    struct waiting *timed = send_from(sim, lone, 1, "BLPOP q 2");
    struct waiting *reachable = send_from(sim, other, 0, "BLPOP q 0");

    sim_partition(sim, 1u << lone, 0x1f & ~(1u << lone));
    SAYS(sim, other, "RPUSH q 1", ":1\r\n");
    GETS(reachable, 2 * WAITERS_TURN_MS + 2 * PROMPT_MS, "*2 $1 q $1 1");
    GETS(timed, 2000, "*-1");
    STAYS_BLOCKED(cut_off, RECOVERY_MS);
    SAYS(sim, other, "RPUSH q 2", ":1\r\n");
    sim_heal(sim);
    GETS(cut_off, RECOVERY_MS, "*2 $1 q $1 2");
    sim_free(sim);
}

CASE(blocking, a_client_stays_blocked_while_a_single_node_becomes_a_ring)
{
    struct sim_ring ring = SLOPPY;
    struct waiting *client;
    struct sim *sim;
    uint32_t node;

    ring.seeds = ring.started = 1;
    sim = sim_new(&(struct sim_config){
        .seed = 412, .nodes = NODES, .workers = 2, .ring = &ring});
    SAYS_SOON(sim, 0, "LLEN h", ":0\r\n");
    client = send_from(sim, 0, 1, "BLPOP " QUEUES " 0");
    for (node = 1; node < NODES; node++)
        sim_start(sim, node);
    becomes_quiet(sim, NODES, QUIET_MS);
    STAYS_BLOCKED(client, WAITERS_LEASE_MS);
    SAYS(sim, 4, "RPUSH h job", ":1\r\n");
    GETS(client, DRAIN_MS, "*2 $1 h $3 job");
    sim_free(sim);
}

static uint64_t
commands_routed(struct sim *sim, uint32_t node)
{
    static const char name[] = "coordinator_remote:";

    return strtoull(strstr(sim_call(sim, node, "INFO ring"), name) +
                        strlen(name),
                    NULL, 10);
}

CASE(blocking, idle_clients_do_not_probe_and_miss_nothing)
{
    struct sim *sim = five_nodes(430);
    struct waiting *pop, *read, *group;
    uint64_t before;

    /* A set's first entry, which raises its horizon, counts as a change. */
    (void)sim_run_for(sim, RECOVERY_MS);
    SAYS(sim, 0, "XGROUP CREATE jobs g $ MKSTREAM", "+OK\r\n");
    pop = send_from(sim, 0, 0, "BLPOP " QUEUES " 0");
    read = send_from(sim, 0, 1, "XREAD BLOCK 0 STREAMS s t u v $ $ $ $");
    group = send_from(sim, 0, 1, "XREADGROUP GROUP g c BLOCK 0 STREAMS jobs >");
    STAYS_BLOCKED(pop, WAITERS_LEASE_MS);
    before = commands_routed(sim, 0);
    STAYS_BLOCKED(pop, RECOVERY_MS);
    cr_expect(eq(u64, commands_routed(sim, 0), before));
    SAYS(sim, 1, "XADD u 1 f v", "$3\r\n1-0\r\n");
    GETS(read, DRAIN_MS, "*1 *2 $1 u *1 *2 $3 1-0 *2 $1 f $1 v");
    SAYS(sim, 1, "FLUSHALL", "+OK\r\n");
    cr_expect(is_answered_within(group, WAITERS_LEASE_MS));
    hang_up(group);
    for (uint32_t node = 0; node < NODES; node++)
        waiters_expire(node_shared(sim_node(sim, node))->waiters, INT64_MAX);
    SAYS(sim, 1, "RPUSH h job", ":1\r\n");
    GETS(pop, WAITERS_LEASE_MS, "*2 $1 h $3 job");
    sim_free(sim);
}

CASE(blocking, xread_sees_an_entry_that_follows_it_through_the_same_node)
{
    enum { STREAMS = 300 }; /* more than one wave, if read one by one */
    struct sim *sim = five_nodes(431);
    struct buf line = {0};

    buf_must_printf(&line, "XREAD BLOCK 0 STREAMS twice twice");
    for (uint32_t i = 0; i < STREAMS; i++)
        buf_must_printf(&line, " s%u", i);
    buf_must_printf(&line, " h $ $ $");
    for (uint32_t i = 0; i < STREAMS; i++)
        buf_must_printf(&line, " $");
    buf_must_add(&line, "", 1);
    for (uint32_t from = 0; from < NODES; from++) {
        for (uint32_t to = 0; to < NODES; to++)
            sim_slow(sim, from, to, 30);
    }
    for (uint32_t node = 0; node < NODES; node++) {
        struct waiting *reader = send_inline(sim, node, 0, line.data);

        (void)sim_run_for(sim, 15);
        SAYS(sim, node, "XADD h 1 f v", "$3\r\n1-0\r\n");
        GETS(reader, RECOVERY_MS, "*1 *2 $1 h *1 *2 $3 1-0 *2 $1 f $1 v");
        SAYS(sim, node, "DEL h", ":1\r\n");
    }
    buf_deinit(&line);
    sim_free(sim);
}

/* Send a BLPOP whose attempt has to wait for the new primary's tenure. */
static void
pop_during_failover(bool hangs_up)
{
    struct sim *sim = five_nodes(411);
    uint32_t owners[3];
    struct waiting *client;

    owners_of(sim, NODES, "q", owners);
    SAYS(sim, 0, "RPUSH q job", ":1\r\n");
    becomes_quiet(sim, NODES, QUIET_MS);
    sim_slow(sim, owners[2], owners[1], 100);
    sim_crash(sim, owners[0], false);
    (void)sim_run_for(sim, 20);
    client = send_inline(sim, owners[1], 0, "BLPOP q 0");
    STAYS_BLOCKED(client, 10);
    if (hangs_up) {
        hang_up(client);
    } else {
        GETS(client, RECOVERY_MS, "*2 $1 q $3 job");
    }
    (void)sim_run_for(sim, RECOVERY_MS);
    SAYS(sim, owners[1], "LLEN q", hangs_up ? ":1\r\n" : ":0\r\n");
    sim_free(sim);
}

CASE(blocking, an_attempt_ends_with_its_client)
{
    pop_during_failover(false);
    pop_during_failover(true);
}

/* ---- many producers and consumers ---- */

enum { JOBS = 300 };

struct ledger {
    uint8_t taken[JOBS];
    uint32_t taken_count, uncertain_count;
};

struct consumer {
    struct waiting waiting;
    struct ledger *ledger;
    const char *command;
};

static void
ask_again(void *context)
{
    const struct consumer *consumer = context;

    sim_send(consumer->waiting.sim, consumer->waiting.conn,
             bytes_str(consumer->command));
}

static void
consume(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct consumer *consumer = context;
    struct ledger *ledger = consumer->ledger;
    struct sim *sim = consumer->waiting.sim;
    const char *text;

    on_bytes(&consumer->waiting, conn, bytes);
    if (sim_reply_size(buf_bytes(&consumer->waiting.got)) == 0) return;
    text = got(&consumer->waiting);
    if (strncmp(text, "*2", 2) == 0) {
        long job = strtol(strrchr(text, ' '), NULL, 10);

        cr_assert(ledger->taken[job]++ == 0, "job %ld was popped twice", job);
        ledger->taken_count++;
    }
    ledger->uncertain_count += strncmp(text, "-UNCERTAIN", 10) == 0;
    consumer->waiting.got.used = 0;
    sim_at(sim, sim_now_ms(sim) + (text[0] == '-' ? 50 : 0), ask_again,
           consumer);
}

static void
start_consumers(struct sim *sim, struct consumer *consumers,
                struct ledger *ledger)
{
    static const char *const commands[] = {"BLPOP a 0\r\n", "BRPOP a b c 0\r\n",
                                           "BLPOP c b 0.05\r\n"};
    uint32_t i;

    for (i = 0; i < CLIENTS; i++) {
        struct consumer *consumer = &consumers[i];

        *consumer = (struct consumer){{.sim = sim}, ledger, commands[i % 3]};
        consumer->waiting.conn =
            sim_connect(sim, i % NODES, i / NODES, consumer, NULL, consume);
        ask_again(consumer);
    }
}

static void
inject_fault(struct sim *sim)
{
    uint32_t node = (uint32_t)rng_below(sim_rng(sim), NODES);

    sim_heal(sim);
    switch (rng_below(sim_rng(sim), 3)) {
    case 0: sim_partition(sim, 1u << node, 0x1f & ~(1u << node)); break;
    case 1: sim_pause(sim, node, sim_now_ms(sim) + 1500); break;
    default: sim_reset_one(sim); break;
    }
}

/* A pop from a later list is a transaction, so jobs can pile up. A single job
 * in the time could be a probe's, and does not count as progress. */
static void
drain(struct sim *sim, const struct ledger *ledger, uint32_t jobs)
{
    uint32_t before;

    do {
        before = ledger->taken_count;
        (void)sim_run_for(sim, DRAIN_MS);
    } while (ledger->taken_count > before + 1 && ledger->taken_count < jobs);
}

static void
run_queue(uint64_t seed, bool has_faults)
{
    struct sim *sim = five_nodes(seed);
    struct rng *rng = sim_rng(sim);
    struct consumer consumers[CLIENTS];
    struct ledger ledger = {0};
    bool is_pushed[JOBS];
    uint32_t missing = 0, i;

    sim_set_setting(sim, SETTING_QUORUM_ERROR_DISCONNECT, "none");
    start_consumers(sim, consumers, &ledger);
    for (i = 0; i < JOBS; i++) {
        char line[32];

        if (has_faults && i % 40 == 20) inject_fault(sim);
        (void)snprintf(line, sizeof(line), "RPUSH %c %u",
                       (char)('a' + rng_below(rng, 3)), i);
        is_pushed[i] =
            sim_call(sim, (uint32_t)rng_below(rng, NODES), line)[0] == ':';
        if (rng_below(rng, 10) > 0) continue;
        drain(sim, &ledger, i + 1);
        cr_assert(has_faults || ledger.taken_count == i + 1,
                  "seed %llu: a wake-up was lost", (unsigned long long)seed);
    }
    sim_heal(sim);
    if (has_faults) (void)sim_run_for(sim, RECOVERY_MS);
    drain(sim, &ledger, JOBS);
    SAYS(sim, 0, "EXISTS a b c", ":0\r\n");
    for (i = 0; i < JOBS; i++)
        missing += is_pushed[i] && ledger.taken[i] == 0;
    cr_assert(le(u32, missing, ledger.uncertain_count), "seed %llu",
              (unsigned long long)seed);
    for (i = 0; i < CLIENTS; i++) {
        sim_disconnect(sim, consumers[i].waiting.conn);
        buf_deinit(&consumers[i].waiting.got);
    }
    sim_free(sim);
}

static void
run_queues(uint64_t first, bool has_faults)
{
    const char *seeds = getenv("SIM_SEEDS");
    uint64_t count = seeds != NULL ? strtoull(seeds, NULL, 10) : 2, i;

    for (i = 0; i < count; i++)
        run_queue(first + i, has_faults);
}

CASE(blocking, no_wake_up_is_lost)
{
    run_queues(4200, false);
}

CASE(blocking, faults_neither_repeat_nor_strand_a_job)
{
    run_queues(4300, true);
}

/* Send the lines just after the primary of `q` has stalled. Expect `reply`,
 * and then the end of the connection or not. */
static void
expect_during_stall(const char *setting, const char *lines, const char *reply,
                    bool is_closed)
{
    struct sim *sim = five_nodes(4400);
    uint32_t primary = primary_of(sim, 0, NODES, "q");
    struct waiting *client;

    sim_connect_applications(sim);
    sim_set_setting(sim, SETTING_QUORUM_ERROR_DISCONNECT, setting);
    sim_pause(sim, primary, sim_now_ms(sim) + RECOVERY_MS);
    client = send_inline(sim, (primary + 1) % NODES, 0, lines);
    for (uint32_t i = 2; i < NODES; i++) /* or the next primary would answer */
        sim_pause(sim, (primary + i) % NODES, sim_now_ms(sim) + RECOVERY_MS);
    (void)sim_run_for(sim, RECOVERY_MS / 2);
    cr_assert(strncmp(got(client), reply, strlen(reply)) == 0, "%s",
              got(client));
    cr_assert(sim_is_closed(client->conn) == is_closed);
    if (is_closed) cr_assert(eq(str, got(client), (char *)(uintptr_t)reply));
    hang_up(client);
    sim_free(sim);
}

CASE(blocking, an_uncertain_pop_closes_the_connection)
{
    expect_during_stall("blocking", "PING\r\nBRPOP q 1\r\nPING", "+PONG", true);
    expect_during_stall("all", "BRPOP q 1", "", true);
    expect_during_stall("none", "BRPOP q 1", "-UNCERTAIN", false);
}

CASE(blocking, other_commands_close_it_only_with_all)
{
    expect_during_stall("blocking", "RPOP q", "-UNCERTAIN", false);
    expect_during_stall("all", "PING\r\nRPOP q\r\nPING\r\nGET x", "+PONG",
                        true);
}
