/*
 * The events of a ring's past, and the history that swarms draw from them.
 */
#include "sim/past.h"

#include "base/hash.h"
#include "cluster/replication/host/sets.h"
#include "node/inside.h"
#include "sim/bounds.h"
#include "sim/inside.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    STEP_MS = 100,
    WAIT_MS = 180 * 1000,
    QUIET_LOOKS = 3,
    FORK_MS = BOUND_SLOPPY_MS, /* until both sides of a partition take sloppy
                                  writes */
    COUNTERS_MAX = 16,
    LINE_BYTES = 160,
    CALLER = CALL_CONNS - 1,
};

static bool
has_failed(const struct past *past)
{
    return past->verdict->count > 0;
}

/* Take a step. Return false after a failure, or as one when the time is up. */
static bool
may_wait(struct past *past, int64_t since_ms, const char *what, const char *why)
{
    if (has_failed(past)) return false;
    if (sim_now_ms(past->sim) - since_ms >= WAIT_MS) {
        verdict_add(past->verdict, "%s does not end: %s", what, why);
        return false;
    }
    (void)sim_run_for(past->sim, STEP_MS);
    return true;
}

void
past_settle(struct past *past, const char *what)
{
    int64_t since_ms = sim_now_ms(past->sim);
    uint32_t looks = 0;
    char why[120] = "";

    while (looks < QUIET_LOOKS && may_wait(past, since_ms, what, why))
        looks = check_is_quiet(past->sim, past->nodes, why) ? looks + 1 : 0;
}

static bool
expects_forks(const struct past *past)
{
    for (uint32_t i = 0; i < past->nodes; i++) {
        if (sets_status(sim_sets(past->sim, i))->may_have_forks) return true;
    }
    return false;
}

void
past_rest(struct past *past)
{
    int64_t since_ms = sim_now_ms(past->sim);

    while (!has_failed(past) && expects_forks(past))
        (void)may_wait(past, since_ms, "the partition mode", "forks expected");
}

void
past_await_exit(struct past *past, uint32_t node)
{
    struct sim *sim = past->sim;
    int64_t since_ms = sim_now_ms(sim);

    while (sim_is_up(sim, node) && !sim->nodes[node].is_down &&
           may_wait(past, since_ms, "a node's run", "it has not exited"))
        continue;
    if (sim_is_up(sim, node)) sim_exit(sim, node);
    sim->nodes[node].is_down = false;
}

void
past_join(struct past *past, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        sim_start(past->sim, past->nodes++);
    past_settle(past, "a join");
}

void
past_leave(struct past *past, uint32_t count)
{
    struct buf line = {0};
    const char *reply;

    past->nodes -= count;
    buf_must_printf(&line, "KULA.TOPOLOGY APPLY FORCE LEAVE");
    for (uint32_t i = past->nodes; i < past->nodes + count; i++)
        buf_must_printf(&line, " %u",
                        members_self_number(sim_members(past->sim, i)));
    buf_must_add(&line, "", 1);
    reply = sim_call(past->sim, 0, line.data);
    if (reply[0] == '-' || reply[0] == '\0')
        verdict_add(past->verdict, "%s: %s", line.data, reply);
    buf_deinit(&line);
    for (uint32_t i = past->nodes; i < past->nodes + count; i++) {
        past_await_exit(past, i);
        sim_wipe(past->sim, i);
    }
    past_settle(past, "a leave");
}

void
past_restart(struct past *past, uint32_t node)
{
    sim_say(past->sim, node, CALLER, "SHUTDOWN\r\n");
    past_await_exit(past, node);
    sim_start(past->sim, node);
    past_settle(past, "a restart");
}

/* ---- A swarm's history ---- */

struct history_run {
    struct past past;
    struct rng
        dice; /* the same events for a seed, whatever the protocol does */
    const char *prefix;
    uint32_t counters;
    struct sum {
        int64_t acknowledged, unknown;
    } sums[COUNTERS_MAX];
};

static uint32_t
roll(struct history_run *run, uint32_t below)
{
    return (uint32_t)rng_below(&run->dice, below);
}

static const char *
call_on_counter(struct history_run *run, uint32_t node, const char *command,
                uint32_t counter, const char *rest)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof(line), "%s %s%u %s", command, run->prefix,
                   counter, rest);
    return sim_call(run->past.sim, node, line);
}

/* In one pipeline, since a side without a quorum may let it time out. */
static void
write_keys(struct history_run *run, uint32_t node)
{
    struct buf lines = {0};
    struct bytes replies;

    for (uint32_t i = 0; i < run->counters; i++)
        buf_must_printf(&lines, "INCR %s%u\r\n", run->prefix, i);
    buf_must_printf(&lines, "HSET past:hash node%u 1\r\n", node);
    buf_must_add(&lines, "", 1);
    sim_say(run->past.sim, node, CALLER, lines.data);
    buf_deinit(&lines);
    replies =
        bytes_str(sim_hear(run->past.sim, node, CALLER, run->counters + 1));
    for (uint32_t i = 0; i < run->counters; i++) {
        size_t size = sim_reply_size(replies);

        if (size > 0 && replies.data[0] == ':')
            run->sums[i].acknowledged++;
        else
            run->sums[i].unknown++;
        replies = bytes_of(replies.data + size, replies.size - size);
    }
}

/* Return true if the node finds a primary for the first counter. */
static bool
has_quorum(const struct history_run *run, uint32_t node)
{
    struct sim *sim = run->past.sim;
    char name[LINE_BYTES];

    (void)snprintf(name, sizeof(name), "%s0", run->prefix);
    return sets_is_ordered(
        sim_sets(sim, node),
        store_key(sim_store(sim, node), 0, bytes_str(name)).slot);
}

/* Reset the first counter on one side of a partition, and write on both. If
 * the other side's later increments have a quorum, they may beat the reset, and
 * none of them is lost. Without one, they may be (consistency.md). */
static void
reset_and_write(struct history_run *run, uint32_t one, uint32_t other)
{
    struct sum *sum = &run->sums[0];
    const char *reply = roll(run, 2) == 0
                            ? call_on_counter(run, one, "SET", 0, "0")
                            : call_on_counter(run, one, "DEL", 0, "");
    bool is_reset = reply[0] == '+' || strcmp(reply, ":1\r\n") == 0;
    struct sum before = *sum;
    int64_t kept;

    if (is_reset) *sum = (struct sum){0};
    write_keys(run, one);
    kept = is_reset ? sum->acknowledged : 0;
    if (is_reset) sum->unknown += before.acknowledged + before.unknown;
    (void)sim_run_for(run->past.sim, 1000); /* more than the clocks differ */
    before = *sum;
    write_keys(run, other);
    if (has_quorum(run, other) && !has_quorum(run, one))
        kept += sum->acknowledged - before.acknowledged;
    *sum = (struct sum){kept, sum->acknowledged + sum->unknown - kept};
}

static void
partition(struct history_run *run)
{
    struct past *past = &run->past;
    uint32_t one = roll(run, past->nodes), other = (one + 1) % past->nodes;
    uint32_t side = 1U << one;

    if (past->nodes > 3) side |= 1U << (one + 2) % past->nodes;
    sim_partition(past->sim, side, ~side);
    (void)sim_run_for(past->sim, FORK_MS);
    reset_and_write(run, one, other);
    sim_heal(past->sim);
    past_settle(past, "a partition");
}

/* The world gets a further node meanwhile, if it has none to spare. */
static void
join_and_leave(struct history_run *run)
{
    struct past *past = &run->past;
    struct sim *sim = past->sim;
    uint32_t node = past->nodes;
    bool is_extra = node == sim->config.nodes;
    uint64_t life;

    if (is_extra) inside_node_init(sim, sim->config.nodes++);
    past_join(past, 1);
    write_keys(run, node);
    past_leave(past, 1);
    if (!is_extra) return;
    inside_node_deinit(sim, --sim->config.nodes);
    if (sim->callers[node][CALLER].conn != NULL)
        sim_disconnect(sim, sim->callers[node][CALLER].conn);
    buf_deinit(&sim->callers[node][CALLER].got);
    sim->callers[node][CALLER] = (struct caller){0};
    life = sim->nodes[node].life; /* its events are still in the heap */
    sim->nodes[node] = (struct sim_node){.life = life};
}

/* Node 0 may be the only seed, and would then found another ring. */
static void
replace(struct history_run *run)
{
    struct past *past = &run->past;
    uint32_t node = 1 + roll(run, past->nodes - 1);

    sim_crash(past->sim, node, false);
    sim_wipe(past->sim, node);
    sim_start(past->sim, node);
    past_settle(past, "a replacement");
}

/* Check the sums, and bring them to 0 by a further increment. */
static void
clear_counters(struct history_run *run, bool keeps_keys)
{
    for (uint32_t i = 0; i < run->counters; i++) {
        const char *reply = call_on_counter(run, 0, "INCRBY", i, "0");
        long long sum = reply[0] == ':' ? strtoll(reply + 1, NULL, 10) : -1;
        long long least = run->sums[i].acknowledged;
        char amount[24];

        if (sum < least || sum > least + run->sums[i].unknown)
            verdict_add(run->past.verdict, "after %lld increments, %s%u is %s",
                        least, run->prefix, i, reply);
        (void)snprintf(amount, sizeof(amount), "%lld", sum);
        reply = keeps_keys ? call_on_counter(run, 0, "DECRBY", i, amount)
                           : call_on_counter(run, 0, "DEL", i, "");
        if (reply[0] != ':')
            verdict_add(run->past.verdict, "clearing a counter: %s", reply);
    }
}

/* A departure, or a restart that loses no key. */
static void
live_event(struct history_run *run, bool is_departure)
{
    struct past *past = &run->past;
    uint32_t nodes = past->nodes;

    if (is_departure && nodes >= 3 && roll(run, 2) == 0)
        replace(run);
    else if (is_departure)
        join_and_leave(run);
    else if (nodes > 1 || past->sim->config.log != NULL)
        past_restart(past, roll(run, nodes));
    write_keys(run, roll(run, nodes));
    past_settle(past, "a write");
}

/* Nodes expect provisional writes for 30 s after an outage, which would take
 * longer than the rest of the history. A quiet ring has none, so end that wait.
 * A node that has a reason begins it again in its next tick. */
static void
end_partition_mode(struct past *past)
{
    for (uint32_t i = 0; i < past->nodes; i++)
        sim_node(past->sim, i)->ring->sets_forks_ms = 0;
    past_settle(past, "the history");
    past_rest(past);
}

static bool
is_due(uint64_t seed)
{
    const char *choice = getenv("SIM_HISTORY");

    /* Swarms choose their features by the seed's remainders. */
    return choice != NULL ? choice[0] == '1'
                          : rng_next(&(struct rng){~seed}) >> 63;
}

bool
past_frees_numbers(uint64_t seed)
{
    return hash_mix(seed, 0) % 4 != 0;
}

void
past_live(struct sim *sim, uint32_t nodes, const char *prefix,
          uint32_t counters, struct verdict *verdict)
{
    struct history_run run = {.past = {sim, verdict, nodes},
                              .dice = {hash_mix(sim->config.seed, nodes)},
                              .prefix = counters > 0 ? prefix : "past:counter",
                              .counters = counters > 0 ? counters : 2};
    uint32_t departures = 2, restarts = 2;
    uint32_t partition_at = 1 + roll(&run, departures + restarts);

    ASSERT(counters <= COUNTERS_MAX);
    if (!is_due(sim->config.seed)) return;
    past_settle(&run.past, "the start");
    write_keys(&run, 0);
    while (departures + restarts > 0 && !has_failed(&run.past)) {
        bool is_departure = roll(&run, departures + restarts) < departures;

        if (nodes > 1 && departures + restarts == partition_at) partition(&run);
        *(is_departure ? &departures : &restarts) -= 1;
        live_event(&run, is_departure);
    }
    if (has_failed(&run.past)) return;
    clear_counters(&run, counters > 0);
    (void)sim_call(sim, 0, "DEL past:hash");
    end_partition_mode(&run.past);
    if (sim->is_noisy)
        printf("%8lld ms  ---- the history ends\n", (long long)sim->now_ms);
}
