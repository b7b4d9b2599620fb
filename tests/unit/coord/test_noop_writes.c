/* Writes that change nothing, and the commands that are pipelined behind them.
 */
#include "cluster.h"

#include <stdio.h>

enum { ALL = 1 << 1 | 1 << 2 | 1 << 3 };

/* Node 1 is the primary. Its own client and a peer's are ordered differently.
 */
static const uint32_t askers[] = {1, 2};

static void
deliver_requests(uint32_t asker)
{
    if (asker != 1) cluster_deliver(asker, 1);
}

static uint32_t
count_in(enum op_step step)
{
    const struct op *op;
    uint32_t count = 0;

    for (op = cluster_coord(1)->oldest; op != NULL; op = op->newer)
        count += op->step == step;
    return count;
}

static bool
is_still(const char *key)
{
    return replica_is_still(cluster_coord(1)->replica,
                            world_slot(cluster_world(), key), false);
}

CASE(noop_writes, later_writes_run_before_they_are_confirmed)
{
    for (uint32_t i = 0; i < ARRAY_LEN(askers); i++) {
        const char *key;

        cluster_begin(3);
        key = cluster_key(1);
        cluster_send(askers[i], "LPOP %s", key);
        cluster_send(askers[i], "DEL %s", key);
        cluster_send(askers[i], "SADD %s a", key);
        cluster_send(askers[i], "SADD %s a", key);
        cluster_send(askers[i], "SREM %s b", key);
        cluster_send(askers[i], "SREM %s a", key);
        deliver_requests(askers[i]);
        cr_expect(count_in(STEP_VERSIONS) == 4 && count_in(STEP_COPIES) == 2);
        cluster_deliver_all();
        EXPECT_TEXT(cluster_replies(askers[i]), "$-1 :0 :1 :0 :0 :1");
        cr_expect(cluster_coord(1)->stats.retries == 0);
        cluster_end();
    }
}

CASE(noop_writes, those_behind_one_that_runs_again_do_so_too)
{
    for (uint32_t i = 0; i < ARRAY_LEN(askers); i++) {
        char other[64];

        cluster_begin(3);
        (void)snprintf(other, sizeof(other), "{%s}2", cluster_key(1));
        world_put(cluster_world(), 2, 1 << 3, cluster_key(1), "missed");
        cluster_send(askers[i], "DEL %s", cluster_key(1));
        cluster_send(askers[i], "DEL %s", other); /* would be confirmed */
        cluster_send(askers[i], "SET %s v XX", cluster_key(1));
        cluster_send(askers[i], "GET %s", cluster_key(1));
        cluster_run(50);
        EXPECT_TEXT(cluster_replies(askers[i]), ":1 :0 $-1 $-1");
        cr_expect(cluster_coord(1)->stats.retries >= 4);
        cluster_end();
    }
}

CASE(noop_writes, one_does_not_run_again_after_a_later_change)
{
    for (uint32_t i = 0; i < ARRAY_LEN(askers); i++) {
        cluster_begin(3);
        world_put(cluster_world(), 2, 1 << 3, cluster_key(1), "missed");
        cluster_wait(2);
        cluster_send(askers[i], "DEL %s", cluster_key(1));
        cluster_send(askers[i], "SET %s later", cluster_key(1));
        cluster_run(50);
        EXPECT_PREFIX(askers[i], "-NOQUORUM");
        EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "later");
        cr_expect(is_still(cluster_key(1)));
        cluster_end();
    }
}

CASE(noop_writes, one_does_not_run_again_after_a_later_answer)
{
    struct op *first, *second;

    cluster_begin(3);
    world_put(cluster_world(), 2, 0, cluster_key(1), "missed");
    first = cluster_send(1, "SET %s v XX", cluster_key(1));
    world_health(cluster_world(), 2, PEER_RETURNING, true); /* asked last */
    second = cluster_send(1, "DEL %s", cluster_key(1));
    cluster_deliver(1, 3);
    cluster_deliver(3, 1);
    cr_assert(first->step == STEP_VERSIONS && second->step == STEP_DONE);
    cluster_run(50);
    EXPECT_PREFIX(1, "-NOQUORUM");
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "missed");
    cluster_end();
}

CASE(noop_writes, an_overtaken_one_repairs_an_owner_that_is_behind)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, 0, cluster_key(1), "v");
    cluster_send(1, "SETNX %s w", cluster_key(1));
    cluster_send(1, "APPEND %s w", cluster_key(1));
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":0 :2");
    cr_expect(cluster_coord(1)->replica->read_repairs == 1);
    cluster_end();
}

CASE(noop_writes, an_overtaken_one_waits_for_an_owner_to_settle)
{
    cluster_begin(3);
    world_state(cluster_world(), 2, cluster_key(1))->is_settled = false;
    world_state(cluster_world(), 3, cluster_key(1))->is_settled = false;
    cluster_send(1, "DEL %s", cluster_key(1));
    cluster_send(1, "SET %s later", cluster_key(1));
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), "");
    world_state(cluster_world(), 3, cluster_key(1))->is_settled = true;
    cluster_run(50);
    EXPECT_TEXT(cluster_replies(1), ":0 +OK");
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "later");
    cluster_end();
}

CASE(noop_writes, a_later_write_that_was_evicted_does_not_return)
{
    struct store *store;
    struct store_key key;
    struct stamp newest;

    cluster_begin(3);
    store = cluster_coord(1)->store;
    key = store_key(store, 0, bytes_str(cluster_key(1)));
    cluster_send(1, "DEL %s", cluster_key(1));
    cluster_send(1, "SET %s later", cluster_key(1));
    cluster_deliver(1, 3);
    cluster_deliver(3, 1);
    cluster_break(1, 2); /* node 3 is asked after it has the write */
    cluster_wait(1);
    cluster_deliver(1, 3);
    store_lock(store, key.slot);
    newest = store_newest(store, &key);
    cr_assert(
        store_evict(store, key.slot, key.hash, newest, stamp_wall_ms(newest)));
    store_unlock(store, key.slot);
    cluster_deliver(3, 1);
    EXPECT_TEXT(cluster_replies(1), ":0 +OK");
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "");
    cluster_end();
}

CASE(noop_writes, the_tenure_stays_until_they_are_confirmed)
{
    cluster_begin(3);
    cluster_send(1, "DEL %s", cluster_key(1));
    cr_expect(not(is_still(cluster_key(1))));
    cluster_deliver_all();
    cr_expect(is_still(cluster_key(1)));
    cluster_end();
}

CASE(noop_writes, they_are_not_pipelined_in_a_partition)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, ALL, cluster_key(1), "v");
    cluster_coord(1)->replica->may_be_partitioned = true;
    cluster_send(1, "SETNX %s w", cluster_key(1));
    cr_expect(cluster_send(1, "DEL %s", cluster_key(1))->step == STEP_RETRY);
    cluster_run(50);
    EXPECT_TEXT(cluster_replies(1), ":0 :1");
    cluster_end();
}

/* Its floor could overtake the confirmation on another worker's link. */
CASE(noop_writes, a_flush_waits_for_them_and_no_new_one_begins)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, ALL & ~(1 << 1), cluster_key(1), "v");
    cluster_send(1, "SETNX %s w", cluster_key(1));
    cluster_send(2, "FLUSHALL");
    cluster_deliver(2, 1);
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "v");
    cluster_send(1, "SETNX %s w", cluster_key(1));
    cr_expect(cluster_coord(1)->noops.count == 1);
    cluster_run(50);
    EXPECT_TEXT(cluster_replies(2), "+OK");
    EXPECT_PREFIX(1, ":0 :");
    cluster_end();
}
