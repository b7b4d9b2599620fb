/* Writes: execution, forwarding, copies, refusals and hints. */
#include "cluster.h"
#include "coord/frames.h"
#include "replica/dirty.h"
#include "replica/tenure_history.h"

static bool
is_dirty(uint32_t at, uint32_t target, const char *key)
{
    return replica_is_dirty(cluster_coord(at)->replica, target,
                            world_slot(cluster_world(), key));
}

CASE(write, it_is_answered_at_w_copies_and_freed_at_n)
{
    struct op *op;

    cluster_begin(3);
    op = cluster_send(1, "SET %s v", cluster_key(1));
    cr_assert(op->step == STEP_COPIES && op->out == 2);
    cluster_deliver(1, 2);
    EXPECT_TEXT(cluster_replies(1), "");
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(1), "+OK");
    cr_expect(op->step == STEP_DONE && !coord_is_idle(cluster_coord(1)));
    cluster_deliver_all();
    cr_expect(op->step == STEP_FREE && coord_is_idle(cluster_coord(1)));
    EXPECT_TEXT(world_get(cluster_world(), 3, cluster_key(1)), "v");
    cluster_end();
}

CASE(write, an_owner_that_forwards_it_needs_one_round_trip)
{
    cluster_begin(3);
    cr_assert(cluster_send(2, "INCR %s", cluster_key(1))->step ==
              STEP_FORWARDED);
    cluster_deliver(2, 1);
    cr_expect(cluster_coord(1)->oldest->told == cluster_link(1, 2));
    cluster_deliver(1, 2);
    EXPECT_TEXT(cluster_replies(2), ":1");
    EXPECT_TEXT(world_get(cluster_world(), 2, cluster_key(1)), "1");
    cluster_end();
}

CASE(write, an_asker_that_refuses_its_copy_waits_for_another_owner)
{
    cluster_begin(3);
    replica_note_disk(cluster_coord(2)->replica, true);
    cluster_send(2, "SET %s v", cluster_key(1));
    cluster_deliver(2, 1);
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(2), "");
    cr_expect(is_dirty(1, 2, cluster_key(1)));
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(2), "+OK");
    cluster_end();
}

CASE(write, a_copy_lost_after_the_reply_leaves_a_dirty_mark)
{
    struct op *op;

    cluster_begin(3);
    op = cluster_send(1, "SET %s v", cluster_key(1));
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    EXPECT_TEXT(cluster_replies(1), "+OK");
    cluster_break(1, 3);
    cr_expect(op->step == STEP_FREE);
    cr_expect(is_dirty(1, 3, cluster_key(1)));
    cr_expect(not(is_dirty(1, 2, cluster_key(1))));
    cluster_end();
}

CASE(write, without_acknowledgements_it_is_uncertain)
{
    cluster_begin(3);
    cluster_send(1, "APPEND %s v", cluster_key(1));
    cluster_wait(999);
    EXPECT_TEXT(cluster_replies(1), "");
    cluster_wait(1);
    EXPECT_PREFIX(1, "-UNCERTAIN");
    cluster_end();
}

CASE(write, without_owners_it_never_runs)
{
    cluster_begin(3);
    cluster_break(1, 2);
    cluster_break(1, 3);
    cr_expect(cluster_send(1, "SET %s v", cluster_key(1))->step == STEP_RETRY);
    cluster_wait(1000);
    EXPECT_PREFIX(1, "-NOQUORUM");
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "");
    cluster_end();
}

CASE(write, a_forwarded_one_is_not_repeated_when_its_link_breaks)
{
    cluster_begin(3);
    cluster_send(2, "INCR %s", cluster_key(1));
    cluster_break(1, 2);
    EXPECT_PREFIX(2, "-UNCERTAIN");
    cluster_end();
}

CASE(write, one_that_every_owner_refuses_is_undone)
{
    struct op *op;

    cluster_begin(3);
    world_put(cluster_world(), 1, 1 << 2 | 1 << 3, cluster_key(1), "old");
    replica_note_disk(cluster_coord(2)->replica, true);
    replica_note_disk(cluster_coord(3)->replica, true);
    op = cluster_send(1, "APPEND %s er", cluster_key(1));
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "older");
    cluster_deliver_all();
    cr_expect(op->step == STEP_RETRY);
    EXPECT_TEXT(world_get(cluster_world(), 1, cluster_key(1)), "old");
    replica_note_disk(cluster_coord(2)->replica, false);
    replica_note_disk(cluster_coord(3)->replica, false);
    cluster_run(900);
    EXPECT_TEXT(cluster_replies(1), ":5");
    cluster_end();
}

CASE(write, one_that_loses_to_a_newer_version_runs_again)
{
    cluster_begin(3);
    cluster_send(1, "SET %s mine", cluster_key(1));
    cluster_wait(2);
    world_put(cluster_world(), 2, 1 << 3, cluster_key(1), "newer");
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    cr_expect(cluster_client(1)->ops->as.write.conflict == CONFLICT_BEATEN);
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), "+OK");
    EXPECT_TEXT(world_get(cluster_world(), 3, cluster_key(1)), "mine");
    cluster_end();
}

CASE(write, keys_of_an_open_tenure_are_fetched_first)
{
    struct slot_state *state;

    cluster_begin(3);
    world_put(cluster_world(), 2, 0, cluster_key(1), "old");
    state = world_state(cluster_world(), 1, cluster_key(1));
    state->tenure = TENURE_OPEN;
    state->promisers[0] = 2;
    state->promiser_count = 1;
    cr_expect(cluster_send(1, "APPEND %s er", cluster_key(1))->step ==
              STEP_FETCHING);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":5");
    cluster_end();
}

CASE(write, a_nack_of_a_copy_that_was_not_sent_breaks_the_link)
{
    struct buf payload = {0};
    struct frame frame = {.type = FRAME_NACK};

    cluster_begin(3);
    cluster_send(1, "SET %s v", cluster_key(1));
    wire_put_u64(&payload, 2);
    wire_put_u8(&payload, NACK_STALE);
    wire_put_u64(&payload, 0);
    frame.payload = buf_bytes(&payload);
    coord_frame(cluster_coord(1), cluster_link(1, 2), &frame);
    cr_expect(cluster_link(1, 2)->state == LINK_BROKEN);
    buf_deinit(&payload);
    cluster_end();
}

CASE(write, a_stand_in_keeps_the_copy_of_an_unreachable_owner)
{
    const char *key;
    uint32_t owner;

    cluster_begin(5);
    key = cluster_key(1);
    owner = world_list(cluster_world(), key)->owners[2];
    world_cut(cluster_world(), owner, true);
    cr_expect(cluster_send(1, "SET %s v", key)->as.write.standin_count == 1);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), "+OK");
    EXPECT_TEXT(world_get(cluster_world(), owner, key), "");
    cr_expect(not(is_dirty(1, owner, key)));
    world_cut(cluster_world(), owner, false);
    cluster_run(50);
    cr_expect(cluster_coord(4)->stats.hints_delivered == 1);
    EXPECT_TEXT(world_get(cluster_world(), owner, key), "v");
    cluster_end();
}

CASE(write, stand_ins_run_only_writes_that_need_no_copy)
{
    uint32_t owner;

    cluster_begin(5);
    for (owner = 1; owner <= 3; owner++) {
        world_cut(cluster_world(), owner, true);
        world_health(cluster_world(), owner, PEER_SILENT, true);
    }
    cr_expect(cluster_send(4, "SET %s v", cluster_key(1))->basis ==
              BASIS_STAND_IN);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(4), "+OK");
    cluster_send(4, "APPEND %s v", cluster_key(1));
    EXPECT_PREFIX(4, "-NOQUORUM");
    cluster_end();
}

CASE(write, wait_counts_owners_once_they_have_acknowledged)
{
    cluster_begin(3);
    cluster_send(1, "SET %s v", cluster_key(1));
    cluster_deliver(1, 2);
    cluster_deliver(2, 1);
    cluster_send(1, "WAIT 2 0");
    cr_expect(cluster_coord(1)->newest->step == STEP_AWAIT);
    EXPECT_TEXT(cluster_replies(1), "+OK");
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":2");
    cluster_end();
}

CASE(write, a_change_set_that_its_eviction_overtakes_is_acknowledged)
{
    const char *name;
    struct store_key key;
    struct stamp newest;
    uint32_t at;

    cluster_begin(3);
    name = cluster_key(1);
    cluster_send(1, "RPUSH %s a", name);
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":1");
    cluster_send(1, "RPUSH %s b", name);
    key = store_key(cluster_coord(1)->store, 0, bytes_str(name));
    newest = store_newest(cluster_coord(1)->store, &key);
    for (at = 1; at <= 3; at++) {
        struct store *store = cluster_coord(at)->store;

        store_lock(store, key.slot);
        cr_assert(store_evict(store, key.slot, key.hash, newest,
                              stamp_wall_ms(newest)));
        store_unlock(store, key.slot);
    }
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), ":2");
    cluster_end();
}
