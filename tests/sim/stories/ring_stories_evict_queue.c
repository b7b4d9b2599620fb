/*
 * One queue is evicted at a bad moment. No write may fail needlessly, and no
 * job may be popped twice.
 */
#include "sim/stories/story.h"

#include "storage/store/replicate.h"

#include <stdio.h>

enum { DETECTED_MS = 5000, ALL_BYTES = 1 << 20 };

struct queue {
    struct sim *sim;
    uint32_t nodes;
    uint32_t first, second, third; /* the owners; the first is the primary */
};

static struct queue
queue_on(uint32_t nodes, const struct sim_log *log)
{
    struct queue queue = {.sim = ring_with_logs(&STRICT, nodes, 914, log),
                          .nodes = nodes};
    uint32_t owners[3];

    owners_of(queue.sim, nodes, "q", owners);
    queue.first = owners[0];
    queue.second = owners[1];
    queue.third = owners[2];
    SAYS(queue.sim, queue.first, "RPUSH q a b c", ":3\r\n");
    (void)sim_run_for(queue.sim, 100);
    return queue;
}

static void
evict_at_primary(const struct queue *queue)
{
    struct store *store = sim_store(queue->sim, queue->first);

    store_limit(store, 0, POLICY_ALLKEYS_RANDOM);
    cr_assert(store_evict_bytes(store, ALL_BYTES, NULL, NULL,
                                sim_wall_ms(queue->sim, queue->first)) > 0);
}

static void
isolate(const struct queue *queue, uint32_t node)
{
    sim_partition(queue->sim, 1U << node,
                  ((1U << queue->nodes) - 1) & ~(1U << node));
}

/* The third owner keeps the job "a", and knows of no eviction. */
static struct queue
missed_by_third(uint32_t nodes, const struct sim_log *log)
{
    struct queue queue = queue_on(nodes, log);

    isolate(&queue, queue.third);
    (void)sim_run_for(queue.sim, DETECTED_MS);
    SAYS(queue.sim, queue.first, "LPOP q", "$1\r\na\r\n");
    evict_at_primary(&queue);
    SAYS(queue.sim, queue.first, "SET {q}later value", "+OK\r\n");
    return queue;
}

static void
stays_evicted(const struct queue *queue)
{
    SAYS_SOON(queue->sim, queue->third, "GET {q}later", "$5\r\nvalue\r\n");
    SAYS(queue->sim, queue->third, "LPOP q", "$-1\r\n");
    SAYS(queue->sim, queue->second, "LPOP q", "$-1\r\n");
    sim_free(queue->sim);
}

CASE(ring_evict, an_evicted_queue_does_not_return_after_a_failover)
{
    struct queue queue = missed_by_third(3, NULL);

    sim_crash(queue.sim, queue.first, false);
    sim_heal(queue.sim);
    stays_evicted(&queue);
}

CASE(ring_evict, an_evicted_queue_does_not_return_from_a_commit_log)
{
    struct queue queue = missed_by_third(3, &QUICK);

    for (uint32_t node = 0; node < 3; node++)
        sim_crash(queue.sim, node, true);
    sim_heal(queue.sim);
    sim_start(queue.sim, queue.third);
    sim_start(queue.sim, queue.second);
    stays_evicted(&queue);
}

CASE(ring_evict, an_evicted_queue_does_not_return_when_its_primary_leaves)
{
    struct queue queue = missed_by_third(4, NULL);
    char line[64];

    (void)snprintf(line, sizeof(line),
                   "KULA.TOPOLOGY APPLY LEAVE node%u:6379\r\n", queue.first);
    sim_heal(queue.sim);
    sim_say(queue.sim, queue.second, 0, line);
    (void)sim_run_for(queue.sim, UP_MS);
    stays_evicted(&queue);
}

CASE(ring_evict, a_write_that_is_evicted_before_it_commits_gets_its_reply)
{
    struct queue queue = queue_on(3, NULL);

    isolate(&queue, queue.first);
    sim_say(queue.sim, queue.first, 1, "LPOP q\r\n");
    (void)sim_run_for(queue.sim, 20);
    evict_at_primary(&queue);
    sim_heal(queue.sim);
    cr_assert_str_eq(sim_hear(queue.sim, queue.first, 1, 1), "$1\r\na\r\n");
    SAYS(queue.sim, queue.third, "LPOP q", "$-1\r\n");
    is_equal(queue.sim, 3);
    sim_free(queue.sim);
}

CASE(ring_evict, a_deposed_primary_neither_pops_nor_evicts)
{
    struct queue queue = queue_on(3, NULL);

    isolate(&queue, queue.first);
    sim_say(queue.sim, queue.first, 1, "LPOP q\r\n");
    (void)sim_run_for(queue.sim, 20);
    evict_at_primary(&queue);
    (void)sim_run_for(queue.sim, DETECTED_MS);
    SAYS(queue.sim, queue.second, "LPOP q", "$1\r\na\r\n");
    cr_assert(sim_hear(queue.sim, queue.first, 1, 1)[0] == '-');
    sim_heal(queue.sim);
    is_equal(queue.sim, 3);
    SAYS(queue.sim, queue.first, "LPOP q", "$1\r\nb\r\n");
    sim_free(queue.sim);
}
