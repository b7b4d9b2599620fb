/*
 * The permit to stop, on nodes 1 to 5 with a network that the test controls.
 */
#include "cluster/topology/stop_permit.h"

#include "base/rng.h"
#include "support/case.h"

enum { NODES = 5, MESSAGE_BYTES = 9, QUEUE_MAX = 64, HOLD_MS = 5000 };

struct message {
    uint32_t from, to;
    char bytes[MESSAGE_BYTES];
};

static struct stop_permit nodes[NODES + 1];
static struct message queue[QUEUE_MAX];
static uint32_t queued;
static uint64_t runs;

static void
enqueue(void *self, uint32_t to, struct bytes bytes)
{
    cr_assert(bytes.size == MESSAGE_BYTES);
    if (queued == QUEUE_MAX) return;
    queue[queued].from = (uint32_t)((struct stop_permit *)self - nodes);
    queue[queued].to = to;
    memcpy(queue[queued++].bytes, bytes.data, bytes.size);
}

static void
restart(uint32_t node)
{
    nodes[node] = (struct stop_permit){
        .send = enqueue, .self = &nodes[node], .round = ++runs << 32};
}

static void
tick_all(int64_t now_ms)
{
    uint32_t node;

    for (node = 1; node <= NODES; node++)
        stop_permit_tick(&nodes[node], now_ms, true);
}

static void
start(void)
{
    uint32_t node;

    queued = 0;
    for (node = 1; node <= NODES; node++)
        restart(node);
    tick_all(0);
}

static void
ask(uint32_t node, int64_t now_ms)
{
    uint8_t peers[RING_NUMBERS] = {0};

    memset(peers + 1, PERMIT_PEER_ASKED, NODES);
    peers[node] = PERMIT_PEER_ABSENT;
    stop_permit_ask(&nodes[node], node, peers, now_ms);
}

static void
deliver(struct message message)
{
    cr_assert(stop_permit_receive(&nodes[message.to], message.from,
                                  bytes_of(message.bytes, MESSAGE_BYTES)));
}

/* Deliver everything in order, except to the node `deaf`. */
static void
deliver_all(uint32_t deaf)
{
    uint32_t i;

    for (i = 0; i < queued; i++) {
        if (queue[i].to != deaf) deliver(queue[i]);
    }
    queued = 0;
}

static bool
decide(uint32_t node, bool is_safe, int64_t until_ms)
{
    return stop_permit_decide(&nodes[node], nodes[node].round, is_safe,
                              until_ms);
}

static bool
acquire(uint32_t node, int64_t now_ms)
{
    ask(node, now_ms);
    deliver_all(0);
    return decide(node, true, now_ms + HOLD_MS);
}

static uint32_t
count_agreed(uint32_t node)
{
    uint32_t count = 0, peer;

    for (peer = 1; peer <= NODES; peer++)
        count += nodes[node].peers[peer] == PERMIT_PEER_AGREED;
    return count;
}

CASE(permit, excludes_others_until_it_expires_or_is_released)
{
    start();
    cr_assert(acquire(3, 0));
    cr_assert(count_agreed(3) == NODES - 1);
    tick_all(HOLD_MS - 1);
    cr_assert(not(acquire(1, HOLD_MS - 1)));
    cr_assert(nodes[1].rival == 3);
    tick_all(HOLD_MS);
    cr_assert(acquire(1, HOLD_MS));
    cr_assert(not(acquire(3, HOLD_MS)));
    stop_permit_release(&nodes[1]);
    cr_assert(acquire(3, HOLD_MS));
}

CASE(permit, the_lowest_of_simultaneous_requests_wins)
{
    uint32_t node;

    start();
    for (node = NODES; node >= 2; node--)
        ask(node, 0);
    deliver_all(0);
    for (node = 2; node <= NODES; node++)
        cr_assert(decide(node, true, HOLD_MS) == (node == 2));
}

CASE(permit, silent_and_stopping_members_do_not_agree)
{
    start();
    stop_permit_tick(&nodes[2], 0, false);
    ask(1, 0);
    deliver_all(3);
    cr_assert(not(decide(1, true, HOLD_MS)));
    cr_assert(nodes[1].state == PERMIT_ASKING);
    stop_permit_tick(&nodes[1], PERMIT_ASK_MS, true);
    cr_assert(nodes[1].state == PERMIT_ANSWERED && count_agreed(1) == 2);
}

CASE(permit, a_lost_request_is_repeated)
{
    start();
    ask(1, 0);
    deliver_all(3);
    tick_all(100);
    cr_assert(queued == 1);
    deliver_all(0);
    cr_assert(nodes[1].state == PERMIT_ANSWERED && count_agreed(1) == 4);
}

CASE(permit, an_abandoned_round_lapses)
{
    start();
    ask(1, 0);
    deliver_all(0);
    cr_assert(not(acquire(2, 0)));
    tick_all(PERMIT_ASK_MS + PERMIT_RESULT_MS);
    cr_assert(not(decide(1, true, HOLD_MS)));
    cr_assert(acquire(2, PERMIT_ASK_MS + PERMIT_RESULT_MS));
}

CASE(permit, a_later_verdict_can_extend_it_but_not_shorten_it)
{
    start();
    cr_assert(acquire(1, 0));
    cr_assert(not(decide(1, false, 2 * HOLD_MS)));
    cr_assert(decide(1, true, 1));
    cr_assert(not(
        stop_permit_decide(&nodes[1], nodes[1].round - 1, true, 2 * HOLD_MS)));
    cr_assert(nodes[1].state == PERMIT_HELD && nodes[1].until_ms == HOLD_MS);
    cr_assert(decide(1, true, 2 * HOLD_MS));
    cr_assert(nodes[1].until_ms == 2 * HOLD_MS);
}

CASE(permit, malformed_messages_are_refused)
{
    start();
    cr_assert(not(stop_permit_receive(&nodes[1], 2, BYTES_LIT("\007short"))));
    cr_assert(
        not(stop_permit_receive(&nodes[1], 2, BYTES_LIT("\013--------"))));
    cr_assert(queued == 0);
}

/* Deliver, duplicate or lose one message, in any order. */
static void
disturb_network(struct rng *rng)
{
    uint32_t at = (uint32_t)rng_below(rng, queued);
    uint64_t fate = rng_below(rng, 8);
    struct message message = queue[at];

    if (fate != 0) queue[at] = queue[--queued];
    if (fate > 2) deliver(message);
}

/* The ring of this test can do without `spare` nodes. Each node has its own
 * clock. Returns the most permits that were held at once. */
static uint32_t
run_randomly(uint64_t seed, uint32_t spare)
{
    struct rng rng = {seed};
    int64_t clocks[NODES + 1] = {0};
    uint32_t most = 0, step, i;

    start();
    for (step = 0; step < 3000; step++) {
        uint32_t node = 1 + (uint32_t)rng_below(&rng, NODES), held = 0;
        uint64_t action = rng_below(&rng, 100);

        if (action == 0) {
            restart(node);
        } else if (action < 10) {
            clocks[node] += (int64_t)rng_below(&rng, 700);
            stop_permit_tick(&nodes[node], clocks[node], true);
        } else if (action < 14 && nodes[node].state == PERMIT_NONE) {
            ask(node, clocks[node]);
        } else if (action < 25 && nodes[node].state != PERMIT_HELD) {
            (void)decide(node, count_agreed(node) >= NODES - spare,
                         clocks[node] + HOLD_MS);
        } else if (queued > 0) {
            disturb_network(&rng);
        }
        for (i = 1; i <= NODES; i++)
            held += nodes[i].state == PERMIT_HELD;
        if (held > most) most = held;
    }
    return most;
}

CASE(permit, no_more_nodes_hold_it_than_the_ring_can_spare)
{
    uint32_t spare, seed;

    for (spare = 1; spare <= 2; spare++) {
        uint64_t most = 0;

        for (seed = 1; seed <= 60; seed++)
            most = max_u64(most, run_randomly(seed, spare));
        cr_assert(most == spare, "%u held, %u to spare", (unsigned)most, spare);
    }
}
