/* Node 2 pulls groups of keys and large collections from node 1. */
#include "unit/replica/world.h"

#include "groups.h"
#include "repair/pull_serve.h"
#include "replica/wants.h"

#include <stdio.h>

enum { STEPS_MAX = 20000, LARGE = 200 }; /* fields, for four pieces */

struct scene {
    struct world *world;
    struct replica *source, *puller;
    /* What has been sent since the last want. */
    uint32_t snapshots, key_requests, chunks, last_end;
    size_t largest_answer;
};

/* Comparisons are lost, so only pulls move data. */
static struct scene
begin(uint32_t nodes)
{
    struct world *world = world_new(nodes, 2, 1, 1);

    world_map(world, true);
    world->lose_type = FRAME_DIGESTS;
    world_run(world, 100);
    return (struct scene){.world = world,
                          .source = world->nodes[1].replica,
                          .puller = world->nodes[2].replica};
}

static void
count_frame(struct scene *scene, const struct frame *frame)
{
    enum { SNAPSHOT_AT = 11, END_AT = 25 }; /* see pull_serve.h */
    const char *data = frame->payload.data;

    if (frame->type == FRAME_PULL) {
        scene->key_requests += data[0] == PULL_KEYS;
        scene->snapshots +=
            data[0] == PULL_PIECE && bytes_little(data + SNAPSHOT_AT, 8) == 0;
    } else if (frame->type == FRAME_PULL_ANSWER) {
        scene->chunks += data[0] == PULL_KEYS && data[1] == 1;
        if (data[0] == PULL_PIECE) scene->last_end = (uint8_t)data[END_AT];
        scene->largest_answer =
            max_u64(scene->largest_answer, frame->payload.size);
    }
}

static void
step(struct scene *scene)
{
    struct world *world = scene->world;

    cr_assert(world->now_ms < STEPS_MAX, "the repair does not end");
    world_run(world, 1);
    for (uint32_t i = 0; i < world->queued; i++)
        count_frame(scene, &world->queue[i].frame);
}

static void
want(struct scene *scene, const char *name)
{
    *scene = (struct scene){.world = scene->world,
                            .source = scene->source,
                            .puller = scene->puller};
    cr_assert(offer_key(scene->source, scene->puller, name,
                        scene->world->wall_ms) == STORE_PENDING);
}

static bool
is_pulling(struct scene *scene)
{
    for (uint32_t slot = 0; slot < WORLD_SLOTS; slot++)
        if (wants_are_pending(scene->puller, 1, slot)) return true;
    return false;
}

static void
finish_pulls(struct scene *scene)
{
    while (is_pulling(scene))
        step(scene);
    for (uint32_t slot = 0; slot < WORLD_SLOTS; slot++)
        cr_assert(
            not(wants_have_failed(scene->puller, slot, scene->world->wall_ms)));
}

static bool
has_arrived(struct scene *scene, const char *name)
{
    int64_t wall_ms = scene->world->wall_ms;

    return version_of(scene->puller, name, wall_ms).newest.bits ==
           version_of(scene->source, name, wall_ms).newest.bits;
}

static void
expect_together(struct scene *scene, const char *one, const char *other)
{
    while (!has_arrived(scene, one) && !has_arrived(scene, other))
        step(scene);
    cr_expect(has_arrived(scene, one), "%s came without %s", other, one);
    cr_expect(has_arrived(scene, other), "%s came without %s", one, other);
}

static void
expect_same_hash(struct scene *scene)
{
    uint64_t digests[2];

    for (uint32_t i = 0; i < 2; i++) {
        struct store *store = scene->world->nodes[1 + i].store;
        struct store_key key = make_key(store, 0, "hash");

        store_lock(store, key.slot);
        digests[i] = contents_digest(store, &key, scene->world->wall_ms);
        store_unlock(store, key.slot);
    }
    cr_expect(digests[0] != 0 && digests[0] == digests[1]);
}

static void
write_hash(struct scene *scene, uint32_t first, uint32_t count)
{
    put_fields(scene->source->store, "hash", first, count,
               scene->world->wall_ms);
}

/* Write a string in one group with the key `other`. */
static void
write_with(struct scene *scene, const char *name, const char *other)
{
    world_put(scene->world, 1, 0, name, "v");
    group_keys(scene->source, name, other, scene->world->wall_ms);
}

CASE(pull, a_group_over_several_slots_arrives_in_one_step)
{
    struct scene scene = begin(2);
    struct world *world = scene.world;

    cr_assert(world_slot(world, "a") != world_slot(world, "b"));
    world_put(world, 1, 1u << 2, "deleted", "v");
    world_put(world, 1, 0, "unrelated", "v");
    world_del(world, 1, 0, "deleted");
    write_with(&scene, "a", "deleted");
    write_with(&scene, "b", "a");
    want(&scene, "b");
    expect_together(&scene, "a", "b");
    cr_expect(eq(str, (char *)world_get(world, 2, "a"), "v"));
    cr_expect(eq(str, (char *)world_get(world, 2, "deleted"), ""));
    finish_pulls(&scene);
    cr_expect(scene.key_requests == 1);
    cr_expect(not(has_arrived(&scene, "unrelated")));
    world_free(world);
}

/* Node 2 has the hash, and has missed about 250 KB of changes to it. */
static struct scene
begin_far_behind(bool is_grouped)
{
    struct scene scene = begin(2);

    write_hash(&scene, 0, LARGE);
    want(&scene, "hash");
    finish_pulls(&scene);
    for (uint32_t i = 0; i < 250; i++) {
        write_hash(&scene, LARGE + i, 1);
        if (is_grouped) write_with(&scene, "a", "hash");
    }
    want(&scene, "hash");
    return scene;
}

CASE(pull, a_collection_far_behind_gets_its_changes_in_chunks)
{
    struct scene scene = begin_far_behind(false);

    finish_pulls(&scene);
    expect_same_hash(&scene);
    cr_expect(scene.snapshots == 0);
    cr_expect(eq(u32, scene.chunks, 3));
    cr_expect(lt(sz, scene.largest_answer, 70 * 1024));
    world_free(scene.world);
}

CASE(pull, withheld_changes_are_not_sent_in_chunks)
{
    struct scene scene = begin_far_behind(true);

    expect_together(&scene, "a", "hash");
    expect_same_hash(&scene);
    cr_expect(scene.snapshots == 0 && scene.chunks == 0);
    world_free(scene.world);
}

CASE(pull, a_withheld_snapshot_is_staged_until_its_group_arrives)
{
    static const char *const wanted[] = {"hash", "a"};

    for (uint32_t i = 0; i < ARRAY_LEN(wanted); i++) {
        struct scene scene = begin(2);

        write_hash(&scene, 0, LARGE);
        write_with(&scene, "a", "hash");
        want(&scene, wanted[i]);
        expect_together(&scene, "a", "hash");
        expect_same_hash(&scene);
        cr_expect(scene.last_end == PIECE_LAST_WITHHELD);
        finish_pulls(&scene);
        world_free(scene.world);
    }
}

CASE(pull, a_free_snapshot_is_merged_with_its_last_piece)
{
    struct scene scene = begin(2);

    write_hash(&scene, 0, LARGE);
    want(&scene, "hash");
    while (scene.last_end == PIECE_MORE)
        step(&scene);
    cr_expect(not(has_arrived(&scene, "hash")));
    step(&scene);
    expect_same_hash(&scene);
    finish_pulls(&scene);
    world_free(scene.world);
}

CASE(pull, two_wants_of_one_group_fetch_its_snapshot_once)
{
    struct scene scene = begin(2);

    write_hash(&scene, 0, LARGE);
    write_with(&scene, "a", "hash");
    write_with(&scene, "b", "hash");
    want(&scene, "a");
    want(&scene, "b");
    expect_together(&scene, "b", "hash");
    finish_pulls(&scene);
    expect_same_hash(&scene);
    cr_expect(eq(u32, scene.snapshots, 1));
    world_free(scene.world);
}

static void
check_oversized_group(uint32_t count, size_t value_bytes)
{
    struct scene scene = begin(2);
    struct world *world = scene.world;
    char name[16], *value = mem_must_zero(value_bytes + 1);

    memset(value, 'v', value_bytes);
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof(name), "k%u", i);
        world_put(world, 1, 0, name, value);
        group_keys(scene.source, name, "k0", world->wall_ms);
    }
    want(&scene, "k0");
    finish_pulls(&scene);
    cr_expect(has_arrived(&scene, "k0") && !has_arrived(&scene, "k1"));
    for (uint32_t slot = 0; slot < WORLD_SLOTS; slot++)
        cr_assert(not(uncommitted_any(scene.source, slot)));
    world->lose_type = 0;
    while (!world_agrees(world))
        step(&scene);
    cr_expect(has_arrived(&scene, name));
    mem_free(value);
    world_free(world);
}

CASE(pull, a_group_of_too_many_keys_is_dissolved_and_repaired)
{
    check_oversized_group(PULL_GROUP_KEYS_MAX + 1, 1);
}

CASE(pull, a_group_of_too_many_bytes_is_dissolved_and_repaired)
{
    enum { VALUE_BYTES = 16 * 1024 };

    check_oversized_group(PULL_GROUP_BYTES_MAX / VALUE_BYTES, VALUE_BYTES);
}

/* Find a key of node 1 that node 2 owns, or does not own. */
static void
find_key(struct world *world, bool is_shared, char name[static 16])
{
    const struct ring_list *list;
    uint32_t i = 0;

    do {
        (void)snprintf(name, 16, "k%u", i++);
        list = world_list(world, name);
    } while (!ring_list_owns(list, 1) || ring_list_owns(list, 2) != is_shared);
}

CASE(pull, a_key_of_a_slot_that_is_not_owned_is_not_stored)
{
    struct scene scene = begin(3);
    char shared[16], foreign[16];

    find_key(scene.world, true, shared);
    find_key(scene.world, false, foreign);
    world_put(scene.world, 1, 0, foreign, "v");
    write_with(&scene, shared, foreign);
    want(&scene, shared);
    while (!has_arrived(&scene, shared))
        step(&scene);
    cr_expect(not(has_arrived(&scene, foreign)));
    finish_pulls(&scene);
    world_free(scene.world);
}
