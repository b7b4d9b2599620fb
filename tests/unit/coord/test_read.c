/* Reads: quorums, repair, hedging, and their order behind writes. */
#include "cluster.h"
#include "coord/hedge.h"
#include "replica/contested.h"

enum { ALL = 1 << 1 | 1 << 2 | 1 << 3 };

CASE(read, it_is_confirmed_by_one_other_owner)
{
    struct op *op;

    cluster_begin(3);
    world_put(cluster_world(), 1, ALL, cluster_key(1), "v");
    op = cluster_send(3, "GET %s", cluster_key(1));
    cr_assert(op->step == STEP_VERSIONS && op->asked_count == 1);
    cluster_deliver(3, 1);
    cluster_deliver(1, 3);
    EXPECT_TEXT(cluster_replies(3), "$1 v");
    cluster_end();
}

CASE(read, with_r_of_one_it_needs_no_op)
{
    cluster_begin(3);
    cluster_client(3)->quorum.r = 1;
    cr_expect(cluster_send(3, "GET %s", cluster_key(1)) == NULL);
    EXPECT_TEXT(cluster_replies(3), "$-1");
    cluster_end();
}

CASE(read, a_newer_version_makes_it_run_again)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, ALL, cluster_key(1), "old");
    world_put(cluster_world(), 1, 1 << 2, cluster_key(1), "new");
    cluster_send(3, "GET %s", cluster_key(1));
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(3), "$3 new");
    cr_expect(cluster_coord(3)->stats.retries == 1);
    cluster_end();
}

CASE(read, an_owner_that_is_behind_counts_after_its_repair)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, 0, cluster_key(1), "v");
    cluster_send(1, "GET %s", cluster_key(1));
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(1), "");
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(1), "$1 v");
    EXPECT_TEXT(world_get(cluster_world(), 2, cluster_key(1)), "v");
    cluster_end();
}

CASE(read, a_write_that_changes_nothing_is_confirmed_like_a_read)
{
    cluster_begin(3);
    world_put(cluster_world(), 1, ALL, cluster_key(1), "v");
    cr_expect(cluster_send(1, "SETNX %s w", cluster_key(1))->step ==
              STEP_VERSIONS);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":0");
    cluster_end();
}

CASE(read, a_strict_one_needs_all_owners_for_a_contested_version)
{
    struct replica *replica;
    struct op *op;

    cluster_begin(3);
    replica = cluster_coord(1)->replica;
    cluster_client(1)->quorum.mode = MODE_STRICT;
    world_put(cluster_world(), 1, 1 << 2, cluster_key(1), "v");
    op = cluster_send(1, "GET %s", cluster_key(1));
    contested_note(replica, op->touched->slot, stamp_next(STAMP_NEVER, 1, 3),
                   op->touched->newest, coord_wall(cluster_coord(1)));
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(1), "");
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), "$1 v");
    EXPECT_TEXT(world_get(cluster_world(), 3, cluster_key(1)), "v");
    cluster_end();
}

CASE(read, another_owner_is_asked_when_a_link_breaks)
{
    cluster_begin(3);
    cluster_send(1, "GET %s", cluster_key(1));
    cluster_break(1, 2);
    cluster_run(1);
    EXPECT_TEXT(cluster_replies(1), "$-1");
    cr_expect(cluster_coord(1)->stats.retries == 0);
    cluster_end();
}

CASE(read, a_late_answer_is_hedged_within_the_budget)
{
    struct op *op;

    cluster_begin(3);
    op = cluster_send(1, "GET %s", cluster_key(1));
    cluster_wait(50);
    cr_assert(op->asked_count == 2 && op_read(op)->hedge.extra == 3);
    cluster_deliver(1, 3);
    cluster_deliver(3, 1);
    EXPECT_TEXT(cluster_replies(1), "$-1");
    cluster_coord(1)->hedges = 0;
    op = cluster_send(1, "GET %s", cluster_key(1));
    cluster_wait(249);
    cr_expect(eq(u32, op->asked_count, 1));
    cluster_wait(1);
    cr_expect(eq(u32, op->asked_count, 2));
    cluster_end();
}

CASE(read, the_hedging_delay_follows_the_peers_latency)
{
    struct op_hedge hedge = hedge_none();
    struct coord *coord;
    struct link *link;
    struct pace *pace;
    uint32_t i;

    cluster_begin(3);
    coord = cluster_coord(1);
    link = cluster_link(1, 2);
    pace = &coord_link_of(link)->versions;
    hedge_asked(coord, &hedge, pace);
    hedge.asked_ms -= 10;
    for (i = 0; i < 100; i++)
        hedge_answered(coord, &hedge, link, pace);
    cr_expect(hedge_late_ms(coord, pace) >= 10 &&
              hedge_late_ms(coord, pace) <= 12);
    hedge.asked_ms += 10;
    for (i = 0; i < 3000; i++)
        hedge_answered(coord, &hedge, link, pace);
    cr_expect(eq(u32, hedge_late_ms(coord, pace), HEDGE_LEAST_MS));
    cluster_end();
}

CASE(order, a_read_follows_a_forwarded_write_of_its_slot)
{
    cluster_begin(3);
    cluster_send(2, "SET %s v", cluster_key(1));
    cr_expect(cluster_send(2, "GET %s", cluster_key(1))->step ==
              STEP_FORWARDED);
    cr_expect(cluster_send(2, "GET %s", cluster_key(3))->step == STEP_VERSIONS);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(2), "+OK $1 v $-1");
    cluster_end();
}

CASE(order, a_write_waits_for_an_unconfirmed_read_of_its_slot)
{
    cluster_begin(3);
    cluster_send(1, "GET %s", cluster_key(1));
    cr_expect(cluster_send(1, "SET %s v", cluster_key(1))->step == STEP_RETRY);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), "$-1 +OK");
    cluster_end();
}

CASE(order, replies_keep_the_order_of_their_commands)
{
    struct op *second;

    cluster_begin(3);
    cluster_send(1, "INCR %s", cluster_key(2));
    cluster_send(1, "PING");
    second = cluster_send(1, "INCRBY %s 5", cluster_key(3));
    cluster_deliver(1, 3);
    cluster_deliver(3, 1);
    cr_expect(second->step == STEP_DONE);
    EXPECT_TEXT(cluster_replies(1), "");
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":1 +PONG :5");
    cluster_end();
}
