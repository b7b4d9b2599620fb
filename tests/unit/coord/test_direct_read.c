/* Reads at the one node of four that does not own the key. */
#include "cluster.h"
#include "coord/replies.h"

static const char *key;
static uint32_t asker, reader, witness, third;

static void
begin(void)
{
    const struct ring_list *list;

    cluster_begin(4);
    key = cluster_key(1);
    list = world_list(cluster_world(), key);
    reader = list->owners[0];
    witness = list->owners[1];
    third = list->owners[2];
    asker = 1 + 2 + 3 + 4 - reader - witness - third;
    world_put(cluster_world(), reader, 1u << witness | 1u << third, key, "old");
}

static void
ask(uint32_t owner)
{
    cluster_deliver(asker, owner);
    cluster_deliver(owner, asker);
}

static void
expect_answer(const char *text, uint64_t retries)
{
    EXPECT_TEXT(cluster_replies(asker), text);
    cr_expect(cluster_coord(asker)->stats.retries == retries);
    cluster_end();
}

CASE(direct_read, it_takes_one_round_trip_to_two_owners)
{
    begin();
    cluster_send(asker, "GET %s", key);
    ask(reader);
    EXPECT_TEXT(cluster_replies(asker), "");
    ask(witness);
    expect_answer("$3 old", 0);
}

CASE(direct_read, the_witness_may_answer_first)
{
    begin();
    cluster_send(asker, "GET %s", key);
    ask(witness);
    EXPECT_TEXT(cluster_replies(asker), "");
    ask(reader);
    expect_answer("$3 old", 0);
}

CASE(direct_read, a_newer_version_at_the_witness_wins)
{
    begin();
    world_put(cluster_world(), reader, 0, key, "older");
    world_put(cluster_world(), witness, 1u << third, key, "new");
    cluster_send(asker, "GET %s", key);
    cluster_deliver_all();
    expect_answer("$3 new", 1);
}

CASE(direct_read, a_witness_that_is_behind_is_repaired_before_the_reply)
{
    begin();
    world_put(cluster_world(), reader, 0, key, "new");
    cluster_send(asker, "GET %s", key);
    cluster_deliver_all();
    EXPECT_TEXT(world_get(cluster_world(), witness, key), "new");
    expect_answer("$3 new", 1);
}

CASE(direct_read, an_unsettled_witness_does_not_count)
{
    begin();
    world_state(cluster_world(), witness, key)->is_settled = false;
    cluster_send(asker, "GET %s", key);
    ask(reader);
    ask(witness);
    EXPECT_TEXT(cluster_replies(asker), "");
    cluster_deliver_all();
    expect_answer("$3 old", 1);
}

CASE(direct_read, it_starts_again_when_the_link_to_the_witness_breaks)
{
    begin();
    cluster_send(asker, "GET %s", key);
    ask(reader);
    cluster_break(asker, witness);
    cluster_run(1);
    expect_answer("$3 old", 1);
}

CASE(direct_read, a_silent_witness_is_hedged)
{
    begin();
    cluster_send(asker, "GET %s", key);
    ask(reader);
    cluster_break(reader, witness);
    cluster_wait(50);
    cluster_deliver(asker, reader);
    cluster_deliver(reader, third);
    cluster_deliver(third, reader);
    cluster_deliver(reader, asker);
    expect_answer("$3 old", 0);
}

CASE(direct_read, a_refused_hedge_does_not_end_it)
{
    struct op *op;

    begin();
    op = cluster_send(asker, "GET %s", key);
    cluster_wait(50);
    replies_send(cluster_coord(third), cluster_link(third, asker), op->id,
                 REPLY_LATE, BYTES_LIT(""), 0);
    cluster_deliver(third, asker);
    ask(reader);
    ask(witness);
    expect_answer("$3 old", 0);
}

CASE(direct_read, older_nodes_get_an_ordinary_request)
{
    begin();
    cluster_coord(asker)->env->shared->lacks_collections = true;
    cr_expect(cluster_send(asker, "GET %s", key)->asked_count == 1);
    cluster_deliver_all();
    expect_answer("$3 old", 0);
}

CASE(direct_read, a_peek_at_an_unknown_slot_breaks_the_link)
{
    struct frame peek = {.type = FRAME_PEEK,
                         .payload = BYTES_LIT("\177keyhash!")};

    begin();
    coord_frame(cluster_coord(witness), cluster_link(witness, asker), &peek);
    EXPECT_TEXT(cluster_link(witness, asker)->reason, "malformed PEEK frame");
    cluster_end();
}
