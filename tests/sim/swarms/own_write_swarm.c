/*
 * own_write_swarm.c - reads through a node see the writes that it has
 * acknowledged, in two or three data centres under scope local.
 *
 *     own_write_swarm [--seed N] [--count N] [--noisy 1]
 *
 * Clients increment and read counters. A read must show each increment that its
 * node had acknowledged, and each one with the same hash tag that any node had
 * acknowledged before that was sent. Every WAN link has a delay of its own, so
 * replies overtake entries. The seed also chooses commit logs and threads.
 */
#include "sim/ordered_world.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <stdlib.h>

enum {
    DEFAULT_SEEDS = 2,
    EVENTS = 4,
    TAGS = 2,
    KEYS_EACH = 2, /* of a tag */
    CLIENTS_EACH = 2,
    LATE_MS = 950, /* a hold ends after a second */
};

/* Clients get no error during those before KILL_AT_HOME. */
enum fault {
    SKEW,
    HAND_OVER,
    RESET,
    JOIN,
    KILL_AT_HOME,
    STALL_AT_HOME,
    FREEZE_AWAY,
    KILL_AWAY,
    CUT,
    FAULTS
};

enum kind { GET, MGET, MULTI_GET, INCR, MULTI_INCR, CROSS_INCR };

/* A and B are the counters of a tag, and C has another tag. */
static const struct request {
    const char *text;
    uint32_t weight, replies;
} REQUESTS[] = {
    [GET] = {"get A\n", 60, 1},
    [MGET] = {"mget A B\n", 10, 1},
    [MULTI_GET] = {"multi\nget A\nget B\nexec\n", 10, 4},
    [INCR] = {"incr A\n", 16, 1},
    [MULTI_INCR] = {"multi\nincr A\nincr B\nexec\n", 3, 4},
    [CROSS_INCR] = {"multi\nincr A\nincr C\nexec\n", 1, 4},
};

struct values {
    uint64_t of[TAGS][KEYS_EACH];
};

struct counting_client {
    struct run *run;
    struct sim_conn *conn;
    uint32_t node, tag, key;
    enum kind kind;
    uint64_t life;
    int64_t sent_ms; /* 0: it does not wait */
    struct values
        known; /* when it sent: `promised`, or for a write `written` */
    struct buf input;
};

struct run {
    struct ordered_world world;
    uint32_t members; /* the first nodes */
    bool is_resting, may_fail;
    uint32_t lapsed; /* a bit for each node whose promise has lapsed */
    struct values written, promised[ORDERED_NODES_MAX];
    struct counting_client clients[ORDERED_NODES_MAX * CLIENTS_EACH];
    uint64_t checked;
};

static uint32_t
roll(struct run *run, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(run->world.sim), below);
}

/* Return a bit for each node in the same data centre. */
static uint32_t
site_of(const struct run *run, uint32_t node)
{
    uint32_t sites = run->world.ring.datacenters, nodes = 0;

    for (uint32_t i = node % sites; i < run->world.nodes; i += sites)
        nodes |= 1U << i;
    return nodes;
}

/* ---- The oracle ---- */

static void
raise_to(uint64_t *value, uint64_t least)
{
    *value = max_u64(*value, least);
}

static void
take_value(struct counting_client *client, uint32_t at, uint64_t value)
{
    struct run *run = client->run;
    bool is_other_tag = client->kind == CROSS_INCR && at == 1;
    uint32_t tag = (client->tag + is_other_tag) % TAGS;
    uint32_t key = (client->key + at) % KEYS_EACH;
    uint64_t *promised = run->promised[client->node].of[tag];

    if (client->kind >= INCR) {
        raise_to(&run->written.of[tag][key], value);
        raise_to(&promised[key], value);
        for (uint32_t i = 0; i < KEYS_EACH; i++)
            raise_to(&promised[i], client->known.of[tag][i]);
    } else if (!(run->lapsed >> client->node & 1)) {
        run->checked++;
        if (value < client->known.of[tag][key])
            ordered_fail(&run->world,
                         "request %u at node %u shows %llu, not %llu",
                         client->kind, client->node, (unsigned long long)value,
                         (unsigned long long)client->known.of[tag][key]);
    }
}

/* A null counts as 0. */
static void
take_replies(struct counting_client *client, const char *text)
{
    struct run *run = client->run;
    const char *error = text[0] == '-' ? text : strstr(text, "\n-");
    uint32_t count = 0;

    if (client->node == run->members - 1 && strstr(text, "-LOADING ") != NULL)
        return; /* it joins */
    if (error != NULL && !run->may_fail)
        ordered_fail(&run->world, "request %u at node %u got %.60s",
                     client->kind, client->node, error + 1);
    for (const char *line = text; error == NULL && *line != '\0';
         line = strchr(line, '\n') + 1) {
        if (strchr("+*$", *line) == NULL || line[1] == '-')
            take_value(client, count++,
                       strtoull(line + (*line == ':'), NULL, 10));
    }
}

/* ---- Clients ---- */

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct counting_client *client = context;
    size_t at = 0;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->input, bytes.data, bytes.size);
    for (uint32_t i = 0; i < REQUESTS[client->kind].replies; i++) {
        size_t size = sim_reply_size(buf_rest(&client->input, at));

        if (size == 0) return;
        at += size;
    }
    buf_must_add(&client->input, "", 1);
    take_replies(client, client->input.data);
    client->sent_ms = 0;
}

static void
send_request(struct counting_client *client)
{
    struct run *run = client->run;
    struct buf out = {0};

    /* A read of the same key follows most writes. */
    if (client->kind < INCR || roll(run, 4) == 0) {
        client->tag = roll(run, TAGS);
        client->key = roll(run, KEYS_EACH);
    }
    client->kind = GET;
    for (uint32_t left = roll(run, 100); left >= REQUESTS[client->kind].weight;
         client->kind++)
        left -= REQUESTS[client->kind].weight;
    for (const char *at = REQUESTS[client->kind].text; *at != '\0'; at++) {
        if (*at >= 'A' && *at <= 'C') {
            buf_must_printf(&out, "{%u}%u", (client->tag + (*at == 'C')) % TAGS,
                            (client->key + (*at != 'A')) % KEYS_EACH);
        } else {
            buf_must_add(&out, at, 1);
        }
    }
    client->known =
        client->kind >= INCR ? run->written : run->promised[client->node];
    client->input.used = 0;
    client->sent_ms = sim_now_ms(run->world.sim);
    sim_send(run->world.sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void
step(void *context)
{
    struct counting_client *client = context;
    struct run *run = client->run;
    struct sim *sim = run->world.sim;
    uint32_t node = client->node;

    sim_at(sim, sim_now_ms(sim) + 1 + roll(run, 20), step, client);
    if (client->sent_ms != 0 && client->kind >= INCR &&
        sim_now_ms(sim) - client->sent_ms >= LATE_MS)
        run->lapsed |= site_of(run, node); /* its copy may serve others too */
    if (client->conn != NULL &&
        (sim_is_closed(client->conn) || client->life != sim_life(sim, node))) {
        sim_disconnect(sim, client->conn);
        client->conn = NULL;
        client->sent_ms = 0;
    }
    if (client->conn == NULL) {
        client->life = sim_life(sim, node);
        if (sim_is_up(sim, node) && !sim_ring_view(sim, node)->is_alone)
            client->conn = sim_connect(sim, node, roll(run, sim_workers(sim)),
                                       client, NULL, on_bytes);
    } else if (client->sent_ms == 0 && !run->is_resting) {
        send_request(client);
    }
}

/* ---- Faults ---- */

static void
skew(struct run *run)
{
    for (uint32_t from = 0; from < run->world.nodes; from++) {
        for (uint32_t to = 0; to < run->world.nodes; to++) {
            if (!(site_of(run, from) >> to & 1))
                sim_slow(run->world.sim, from, to, 15 + roll(run, 40));
        }
    }
}

static void
turn_primaries(struct run *run, const char *how, uint32_t node)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY PRIMARIES %s %u", how,
                   ordered_number(&run->world, node));
    if (*sim_call(run->world.sim, node, line) == '-')
        ordered_fail(&run->world, "%s has failed", line);
    (void)sim_run_for(run->world.sim, 600);
}

static void
disturb(struct run *run, enum fault fault)
{
    struct sim *sim = run->world.sim;
    uint32_t sites = run->world.ring.datacenters;
    uint32_t home = roll(run, run->members / sites) * sites;
    uint32_t away = roll(run, run->members / sites) * sites + 1;
    int64_t until_ms = sim_now_ms(sim) + 1 + roll(run, 1500);

    /* Another owner takes over the reads of those that are outside its set. */
    if (fault == FREEZE_AWAY || fault == KILL_AWAY)
        run->lapsed |= site_of(run, away);
    /* So does any peer for a node that starts. */
    if (fault == KILL_AT_HOME) run->lapsed |= 1U << home;
    switch (fault) {
    case HAND_OVER:
        turn_primaries(run, "off", home);
        turn_primaries(run, "on", home);
        break;
    case RESET: sim_reset_between(sim, home, away); break;
    case JOIN:
        if (run->members == run->world.nodes) break;
        run->lapsed |= site_of(run, run->members);
        sim_start(sim, run->members++);
        (void)ordered_settle(&run->world);
        break;
    case KILL_AT_HOME: sim_crash(sim, home, roll(run, 2)); break;
    case STALL_AT_HOME:
        sim_stall_worker(sim, home, roll(run, sim_workers(sim)), until_ms);
        break;
    case FREEZE_AWAY: sim_pause(sim, away, until_ms); break;
    case KILL_AWAY: sim_crash(sim, away, roll(run, 2)); break;
    case CUT:
        sim_partition(sim, site_of(run, away), ~site_of(run, away));
        break;
    case SKEW:
    case FAULTS: skew(run);
    }
    (void)sim_run(sim, until_ms);
    sim_heal(sim);
    if (!sim_is_up(sim, home)) sim_start(sim, home);
    if (!sim_is_up(sim, away)) sim_start(sim, away);
}

/* ---- A run ---- */

static void
rest(struct run *run)
{
    run->is_resting = true;
    (void)ordered_settle(&run->world);
    for (size_t i = 0; i < ARRAY_LEN(run->clients); i++) {
        for (uint32_t k = 0; k < 200 && run->clients[i].sent_ms != 0; k++)
            (void)sim_run_for(run->world.sim, 100);
        if (run->clients[i].sent_ms != 0)
            ordered_fail(&run->world, "a request at node %u has no reply",
                         run->clients[i].node);
    }
    (void)sim_run_for(run->world.sim, 500);
}

static void
run_event(struct run *run, bool is_noisy)
{
    struct sim *sim = run->world.sim;
    enum fault fault = roll(run, FAULTS);

    run->lapsed = 0;
    run->is_resting = run->may_fail = false;
    (void)sim_run_for(sim, 500);
    if (is_noisy) printf("%lld: fault %u\n", (long long)sim_now_ms(sim), fault);
    run->may_fail = fault >= KILL_AT_HOME;
    disturb(run, fault);
    (void)sim_run_for(sim, 500);
    rest(run);
}

static uint64_t
run_seed(struct plain *tally, uint64_t seed, bool is_noisy)
{
    const struct sim_log log = {.policy = (enum log_policy)(seed / 3 % 3),
                                .segment_bytes = 128 * 1024,
                                .task_most_ms = 3};
    bool has_three = seed % 4 == 3;
    struct run run = {.members = has_three ? 8 : 6 + (uint32_t)(seed % 4)};
    struct ordered_world *world = &run.world;

    world->nodes = run.members + 1;
    world->has_threads = seed % 5 == 0;
    world->log = seed % 3 == 0 ? &log : NULL;
    world->ring = (struct sim_ring){.replicas = has_three ? 2 : 3,
                                    .datacenters = has_three ? 3 : 2,
                                    .racks = seed % 7 < 3 ? 4 : 0,
                                    .wan_delay_ms = 20,
                                    .scope = "local",
                                    .home = "dc1"};
    ordered_start(world, seed,
                  world->has_threads ? sim_threads_of_seed(seed / 5) : 1,
                  run.members, is_noisy);
    ordered_live(world, 0);
    skew(&run);
    if (*sim_call(world->sim, 0, "CONFIG SET quorum-timeout-ms 2000") != '+')
        ordered_fail(world, "the timeout cannot be set");
    (void)sim_run_for(world->sim, 3000);
    for (uint32_t i = 0; i < world->nodes * CLIENTS_EACH; i++) {
        run.clients[i] =
            (struct counting_client){.run = &run, .node = i % world->nodes};
        step(&run.clients[i]);
    }
    for (uint32_t i = 0; i < EVENTS && world->failure[0] == '\0'; i++)
        run_event(&run, is_noisy);
    PLAIN_CHECK(tally, world->failure[0] == '\0' && run.checked > 0,
                "%s\nreplay: tests/sim/own_write_swarm --seed %llu --count 1",
                world->failure, (unsigned long long)seed);
    sim_free(world->sim);
    for (size_t i = 0; i < ARRAY_LEN(run.clients); i++)
        buf_deinit(&run.clients[i].input);
    return run.checked;
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1), checked = 0;
    uint64_t end =
        first + plain_option(argc, argv, "--count", SCALED(DEFAULT_SEEDS, 1));
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < end; seed++)
        checked +=
            run_seed(&tally, seed, plain_option(argc, argv, "--noisy", 0));
    printf("%llu reads were checked\n", (unsigned long long)checked);
    return plain_end(&tally);
}
