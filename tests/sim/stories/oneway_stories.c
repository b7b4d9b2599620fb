/*
 * Single repairs: their cost, their bounds, and the cases that need timing.
 */
#include "sim/oneway_world.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/write_context.h"
#include "unit/store/collections.h"

struct story {
    struct world world;
    struct node *primary, *follower;
    struct buf changes, ignored;
};

static void
begin(struct story *story, uint32_t slots)
{
    *story = (struct story){.world = {.owners = 3,
                                      .quorum = 2,
                                      .store_slots = slots,
                                      .slot_count = slots,
                                      .backlog_max = 1 << 30}};
    world_start(&story->world);
    story->primary = world_primary(&story->world);
    story->follower = &story->world.nodes[(story->primary->id + 1) % 3];
}

static void
commit(struct story *story)
{
    write_append(story->primary, &story->changes);
    world_settle(&story->world);
}

static void
end(struct story *story, struct plain *tally)
{
    struct world *world = &story->world;

    world_settle(world);
    PLAIN_CHECK(tally, world->failure == NULL, "%s", world->failure);
    PLAIN_CHECK(tally, world->repairs > 0, "nothing was repaired");
    PLAIN_CHECK(tally, world->largest_piece <= 2 * CHUNK_BYTES + 1024,
                "a piece has %llu bytes",
                (unsigned long long)world->largest_piece);
    buf_deinit(&story->ignored);
    world_stop(world);
}

static void
write_keys(struct node *node, const char *prefix, uint32_t count,
           struct buf *out)
{
    for (uint32_t i = 0; i < count; i++) {
        char name[32];

        (void)snprintf(name, sizeof(name), "%s%u", prefix, i);
        write_string(node, name, 10, out);
    }
}

static uint64_t
elements_of(const struct node *node, const char *name)
{
    struct store_key key = make_key(node->store, 0, name);
    const struct object *object = store_get(node->store, &key, STORE_TOUCH, 0);
    struct collection_view view;
    uint64_t count;

    if (object == NULL) return 0;
    count = collection_count(collection_view_open(&view, node->store, object));
    collection_view_close(&view);
    return count;
}

static void
add_member(struct store *store, const struct store_key *key, const char *name,
           int64_t wall_ms)
{
    struct collection_edit edit;

    (void)collection_put(edit_begin(&edit, store, key, TYPE_SET, wall_ms),
                         &(struct element){.name = bytes_str(name)});
    edit_commit(&edit, store);
}

static void
run_until(struct story *story, enum piece_kind kind)
{
    while (story->world.pieces[kind] == 0 && world_turn(&story->world))
        ;
    world_expect(&story->world, story->world.pieces[kind] > 0, "no such piece");
}

static void
one_key_among_many_is_cheap(struct plain *tally, uint32_t slots, uint32_t keys)
{
    struct story story;
    uint64_t equal, differing;

    begin(&story, slots);
    write_keys(story.primary, "key:", keys, &story.changes);
    commit(&story);
    world_restart(story.follower);
    world_settle(&story.world);
    equal = story.world.piece_bytes;
    write_string(story.follower, "key:7", 10, &story.ignored);
    world_restart(story.follower);
    world_settle(&story.world);
    differing = story.world.piece_bytes - equal;
    printf("%u keys in %u slots: %llu bytes if equal, %llu if one differs\n",
           keys, slots, (unsigned long long)equal,
           (unsigned long long)differing);
    PLAIN_CHECK(tally, equal < 100 + slots / 7, "equal copies are costly");
    PLAIN_CHECK(tally, differing < 2 * equal + 2500 + keys / slots / 100,
                "one key is costly");
    end(&story, tally);
}

/* Each end has more entries in a range than it reads for one piece. */
static void
a_large_slot_is_replaced_in_steps(struct plain *tally)
{
    struct story story;
    uint32_t before;

    begin(&story, 1);
    write_string(story.primary, "both", 10, &story.changes);
    commit(&story);
    write_keys(story.follower, "extra:", 3 * LISTING_ENTRIES, &story.ignored);
    world_restart(story.follower);
    for (bool is_busy = true; is_busy;) {
        struct store_key key = make_key(story.follower->store, 0, "both");

        before = store_slot_entries(story.follower->store, 0);
        is_busy = world_turn(&story.world);
        world_expect(&story.world,
                     before - store_slot_entries(story.follower->store, 0) <=
                             LISTING_ENTRIES &&
                         store_version(story.follower->store, &key) != 0,
                     "too much was removed");
    }
    write_keys(story.primary, "key:", 3 * SPAN, &story.changes);
    commit(&story);
    store_forget_slot(story.follower->store, 0);
    world_restart(story.follower);
    end(&story, tally);
}

/* The list grows in every turn, so no snapshot is ever current. */
static void
a_busy_collection_is_sent_once(struct plain *tally)
{
    struct story story;
    struct world *world = &story.world;

    begin(&story, 1);
    write_elements(story.primary, "list", TYPE_LIST, 1000, &story.changes);
    commit(&story);
    write_elements(story.follower, "list", TYPE_LIST, 1, &story.ignored);
    world_restart(story.follower);
    for (uint32_t i = 0; i < 200 && world->repairs == 0; i++) {
        uint64_t count = elements_of(story.follower, "list");

        world_expect(
            world, count == 1001 || count == elements_of(story.primary, "list"),
            "the list is neither the old one nor the new one");
        write_elements(story.primary, "list", TYPE_LIST, 10, &story.changes);
        write_append(story.primary, &story.changes);
        (void)world_turn(world);
    }
    PLAIN_CHECK(tally, world->repairs == 1, "the repair did not end");
    PLAIN_CHECK(tally, world->pieces[PIECE_IMAGE_BEGIN] == 1, "sent again");
    PLAIN_CHECK(tally, world->pieces[TELL_BEHIND] > 0, "caught up in one step");
    end(&story, tally);
}

/* The key changes while its old value is in transit. The next pass would hide
 * a mistake, so the key is checked before it. */
static void
chunks_do_not_replace_a_later_state(struct plain *tally, enum piece_kind chunk,
                                    bool is_flushed)
{
    struct story story;
    struct store *primary, *follower;
    struct store_key key;

    begin(&story, 1);
    primary = story.primary->store;
    follower = story.follower->store;
    key = make_key(primary, 0, "k");
    if (chunk == PIECE_IMAGE) {
        write_elements(story.primary, "k", TYPE_HASH, 200, &story.changes);
    } else {
        write_string(story.primary, "k", 4 * CHUNK_BYTES, &story.changes);
    }
    commit(&story);
    store_forget_slot(follower, 0);
    world_restart(story.follower);
    run_until(&story, chunk);
    if (is_flushed) {
        store_flush(primary, 0, false, WALL);
        changes_put_stamps(&story.changes, primary, 0);
    } else {
        write_string(story.primary, "k", 4 * CHUNK_BYTES, &story.changes);
    }
    write_append(story.primary, &story.changes);
    run_until(&story, PIECE_KEYS_END);
    PLAIN_CHECK(tally, store_digest(follower, 0) == store_digest(primary, 0),
                "the chunks were stored");
    PLAIN_CHECK(tally,
                store_version(follower, &key) == store_version(primary, &key),
                "the versions differ");
    end(&story, tally);
}

/* The follower has a later flush, and then later values. */
static void
only_whole_values_apply_to_another_version(struct plain *tally)
{
    struct store *primary = ring_store(1, 1), *follower = ring_store(1, 2);
    struct store_key key = make_key(primary, 0, "k");
    struct write_context context = {.mode = CHANGE_UNFENCED};
    struct record record;

    store_flush(follower, 0, false, WALL + 10);
    if (store_put_plain(primary, &key, bytes_str("v"), WALL) != ERR_OK ||
        !store_record(primary, &key, 0, &record))
        abort();
    PLAIN_CHECK(tally,
                overwrite_key(follower, &key, &record, WALL) &&
                    store_version(follower, &key) == record.stamp.bits &&
                    store_ok(follower),
                "the floor hides the value");

    record.kind = RECORD_EXPIRY;
    record.before = record.stamp.bits - 1;
    record.expire_stamp = store_mint(primary, 0, WALL + 20);
    PLAIN_CHECK(tally, !overwrite_key(follower, &key, &record, WALL),
                "an expiry was applied to another version");

    key = make_key(primary, 0, "set");
    add_member(primary, &key, "a", WALL + 30);
    add_member(follower, &key, "b", WALL + 40);
    store_set_write_context(primary, 0, &context);
    add_member(primary, &key, "c", WALL + 50);
    record_begin(&record, RECORD_CHANGES, 0, key.name, store_clock(primary, 0));
    record.value = buf_bytes(&context.bytes);
    PLAIN_CHECK(tally,
                record.value.size > 0 &&
                    !overwrite_key(follower, &key, &record, WALL),
                "an unfenced change was applied to a later base");
    store_free(primary);
    store_free(follower);
    write_context_deinit(&context);
}

/* The store's digests are equal here. */
static void
an_expiry_that_lost_is_undone(struct plain *tally)
{
    struct story story;
    struct store_key key;

    begin(&story, 1);
    key = make_key(story.primary->store, 0, "set");
    write_elements(story.primary, "set", TYPE_SET, 3, &story.ignored);
    if (store_set_expiry(story.primary->store, &key, WALL + 10, WALL) != 0 ||
        !changes_put_key(&story.changes, story.primary->store, 0, key.hash))
        abort();
    commit(&story);
    (void)store_expire(story.follower->store, 100, WALL + 10 * SKEW);
    PLAIN_CHECK(tally, store_slot_tombstones(story.follower->store, 0) == 1,
                "it has not expired");
    world_restart(story.follower);
    end(&story, tally);
}

static bool
always(size_t size)
{
    (void)size;
    return true;
}

/* The follower has told the primary that the copies are equal. */
static void
a_late_failure_prolongs_the_repair(struct plain *tally)
{
    struct story story;
    struct node *primary;

    begin(&story, 1);
    primary = story.primary;
    world_restart(story.follower);
    while (story.world.pieces[PIECE_DIGESTS] == 0) {
        FOR_NODES(&story.world, node) {
            if (node == primary) continue;
            rset_flush(node->set, primary->id, SIZE_MAX);
            while (world_deliver(node, primary))
                ;
            rset_flush(primary->set, node->id, SIZE_MAX);
            (void)world_step(primary, node);
            while (world_deliver(primary, node))
                ;
        }
    }
    write_string(primary, "large", 3 * CHUNK_BYTES, &story.changes);
    write_append(primary, &story.changes);
    rset_flush(primary->set, story.follower->id, SIZE_MAX);
    mem_set_fault(always);
    while (world_deliver(primary, story.follower))
        ;
    mem_set_fault(NULL);
    world_settle(&story.world);
    PLAIN_CHECK(tally, story.world.pieces[TELL_EQUAL] == 2, "it ended at once");
    end(&story, tally);
}

static void
a_whole_copy_reports_a_missing_base(struct plain *tally)
{
    struct story story;
    struct store *store;
    uint64_t digest;

    begin(&story, 1);
    store = story.follower->store;
    write_elements(story.primary, "set", TYPE_SET, 3, &story.changes);
    commit(&story);
    write_elements(story.follower, "set", TYPE_SET, 1, &story.ignored);
    digest = store_digest(store, 0);
    PLAIN_CHECK(tally,
                oneway_apply(story.follower->oneway, buf_bytes(&story.ignored),
                             0) == ERR_STATE,
                "a change set was applied twice");
    story.ignored.used = 0;
    write_string(story.primary, "a", 5, &story.changes);
    wire_put_raw(&story.ignored, buf_bytes(&story.changes));
    wire_put_u8(&story.ignored, ITEM_REMOVAL);
    PLAIN_CHECK(tally,
                oneway_apply(story.follower->oneway, buf_bytes(&story.ignored),
                             0) == ERR_SYNTAX &&
                    store_digest(store, 0) == digest,
                "part of a malformed entry was applied");
    world_restart(story.follower);
    commit(&story);
    end(&story, tally);
}

static void
a_repair_carries_a_stub(struct plain *tally)
{
    struct story story;
    struct store_key key;
    struct record stub;

    begin(&story, 1);
    key = make_key(story.primary->store, 0, "k");
    record_begin(&stub, RECORD_VALUE, 0, key.name,
                 stamp_next(STAMP_NEVER, WALL, 9));
    stub.form = FORM_EXTERNAL;
    stub.value = bytes_of("\5\0\0\0abcd", OBJECT_STUB_BYTES);
    (void)store_merge(story.primary->store, &key, &stub, WALL, NULL);
    record_write(&story.changes, &stub);
    commit(&story);
    write_string(story.follower, "k", 10, &story.ignored);
    world_restart(story.follower);
    world_settle(&story.world);
    PLAIN_CHECK(tally, store_is_stub(story.follower->store, &key),
                "the follower has no stub");
    end(&story, tally);
}

/* Deliver all requests, and then their answers. Return the number of those. */
static uint32_t
round_trip(struct story *story, int64_t round_trip_ms)
{
    uint32_t answers = 0;

    while (world_deliver(story->follower, story->primary))
        ;
    while (world_step(story->primary, story->follower))
        answers++;
    story->world.wall_ms += round_trip_ms;
    while (world_deliver(story->primary, story->follower))
        ;
    return answers;
}

static bool
is_comparing(const struct story *story)
{
    return story->world.pieces[TELL_EQUAL] == 0 && story->world.failure == NULL;
}

/* Return the most requests that the primary answered in one round trip. */
static uint32_t
widest_window(struct plain *tally, int64_t round_trip_ms)
{
    struct story story;
    uint32_t widest = 0;

    begin(&story, 1024);
    write_keys(story.primary, "key:", 2000, &story.changes);
    commit(&story);
    write_keys(story.follower, "extra:", 2000, &story.ignored);
    world_restart(story.follower);
    run_until(&story, PIECE_START);
    while (is_comparing(&story))
        widest = (uint32_t)max_u64(widest, round_trip(&story, round_trip_ms));
    end(&story, tally);
    return widest;
}

static void
the_window_grows_with_the_round_trip(struct plain *tally)
{
    uint32_t near = widest_window(tally, 1), far = widest_window(tally, 25);
    uint32_t farthest = widest_window(tally, 200);

    PLAIN_CHECK(tally, near == WINDOW, "%u requests at 1 ms", near);
    PLAIN_CHECK(tally, far == 3 * WINDOW, "%u requests at 25 ms", far);
    PLAIN_CHECK(tally, farthest == WINDOW_MAX, "%u requests at 200 ms",
                farthest);
}

static void
idle_collections_share_round_trips(struct plain *tally)
{
    enum { COUNT = 100 };
    struct story story;
    uint32_t round_trips = 0;

    begin(&story, 64);
    for (uint32_t i = 0; i < COUNT; i++) {
        char name[16];

        (void)snprintf(name, sizeof(name), "list:%u", i);
        write_elements(story.primary, name, TYPE_LIST, 40, &story.changes);
        write_elements(story.follower, name, TYPE_LIST, 1, &story.ignored);
    }
    world_isolate(story.follower, true);
    write_append(story.primary, &story.changes);
    world_isolate(story.follower, false);
    world_restart(story.follower);
    run_until(&story, PIECE_START);
    for (; is_comparing(&story); round_trips++)
        (void)round_trip(&story, 1);
    PLAIN_CHECK(tally, story.world.pieces[PIECE_IMAGE_BEGIN] == COUNT,
                "they were not sent as snapshots");
    PLAIN_CHECK(tally, round_trips <= COUNT / 4, "%u round trips", round_trips);
    end(&story, tally);
}

void
run_stories(struct plain *tally, uint32_t keys)
{
    PLAIN_CASE(tally, one_key_among_many_is_cheap(tally, 16384, keys));
    PLAIN_CASE(tally, one_key_among_many_is_cheap(tally, 1, keys));
    PLAIN_CASE(tally, a_large_slot_is_replaced_in_steps(tally));
    PLAIN_CASE(tally, a_busy_collection_is_sent_once(tally));
    PLAIN_CASE(tally,
               chunks_do_not_replace_a_later_state(tally, PIECE_IMAGE, false));
    PLAIN_CASE(tally,
               chunks_do_not_replace_a_later_state(tally, PIECE_IMAGE, true));
    PLAIN_CASE(tally,
               chunks_do_not_replace_a_later_state(tally, PIECE_STRING, false));
    PLAIN_CASE(tally, only_whole_values_apply_to_another_version(tally));
    PLAIN_CASE(tally, an_expiry_that_lost_is_undone(tally));
    PLAIN_CASE(tally, a_late_failure_prolongs_the_repair(tally));
    PLAIN_CASE(tally, a_whole_copy_reports_a_missing_base(tally));
    PLAIN_CASE(tally, a_repair_carries_a_stub(tally));
    PLAIN_CASE(tally, idle_collections_share_round_trips(tally));
    PLAIN_CASE(tally, the_window_grows_with_the_round_trip(tally));
}
