/*
 * oneway_swarm [--seed N] [--count N] [--keys N]
 *
 * Repair real stores while primaries write and change, messages are lost, and
 * copies restart with random damage. --seed runs only the swarm. --keys sets
 * the size of the stories that print the cost of a repair.
 */
#include "sim/oneway_world.h"

#include "support/scaled.h"

enum { STEPS = 2500 };

static void
write_entry(struct node *node, uint32_t keys)
{
    struct buf changes = {0};

    if (!rset_may_append(node->set)) return;
    for (uint32_t i = 1 + world_random(node->world, 3); i > 0; i--)
        write_randomly(node, keys, &changes);
    write_append(node, &changes);
}

static void
add_plain_keys(struct node *node, uint32_t count, struct buf *changes)
{
    for (; count > 0; count--) {
        char name[24];

        (void)snprintf(name, sizeof(name), "{%u}%u", count % 2,
                       world_random(node->world, 1000));
        write_string(node, name, 8, changes);
    }
}

/* Its writes have later stamps than the primary's, like a tail that lost. */
static void
damage(struct node *node, uint32_t keys)
{
    struct world *world = node->world;
    struct buf ignored = {0};

    FOR_NODES(world, other) {
        if (other->is_isolated || !rset_info(other->set).is_whole) return;
    }
    world->wall_ms += 1000;
    if (world_random(world, 3) == 0)
        store_forget_slot(node->store, world_random(world, world->slot_count));
    for (uint32_t i = world_random(world, 2 * keys); i > 0; i--)
        write_randomly(node, keys, &ignored);
    add_plain_keys(node, world_random(world, 2) * 100, &ignored);
    world->wall_ms -= 1000;
    buf_deinit(&ignored);
    world_restart(node);
}

static void
inject_fault(struct node *node, struct node *peer, uint32_t keys)
{
    struct world *world = node->world;
    struct byte_queue *link = &node->links[peer->id];
    uint32_t choice = world_random(world, 8);
    bool has_healed = false;

    FOR_NODES(world, other) {
        if (!other->is_isolated) continue;
        world_isolate(other, false);
        has_healed = true;
    }
    if (has_healed) return;
    if (choice == 0) {
        world_reset_link(node, peer);
    } else if (choice == 1 && link->count > 1) {
        byte_queue_pop(link); /* the next message shows the gap */
        rset_link_reset(node->set, peer->id);
    } else if (choice < 4) {
        world_isolate(node, true);
    } else {
        damage(node, keys);
    }
}

static void
run_seed(struct world *world)
{
    uint32_t keys = 4 << world_random(world, 4);
    uint32_t writes = 2 + world_random(world, 25);
    struct buf changes = {0};

    world->owners = 2 + (world_random(world, 3) > 0);
    world->quorum = 2;
    world->store_slots = 1U << 2 * world_random(world, 5);
    world->slot_count = world->store_slots - world->store_slots / 4;
    world->backlog_max = (size_t)64 * 1024 << world_random(world, 6);
    world_start(world);
    add_plain_keys(world_primary(world), world_random(world, 2) * 500,
                   &changes);
    write_append(world_primary(world), &changes);
    for (uint32_t i = 0; i < STEPS && world->failure == NULL; i++) {
        uint32_t from = world_random(world, world->owners);
        uint32_t to = from + 1 + world_random(world, world->owners - 1);
        struct node *node = &world->nodes[from];
        struct node *peer = &world->nodes[to % world->owners];

        world->wall_ms += world_random(world, 10);
        if (world_random(world, 200) == 0) inject_fault(node, peer, keys);
        if (world_random(world, 50) < writes) write_entry(node, keys);
        rset_flush(node->set, peer->id, 1 + world_random(world, 100000));
        for (uint32_t k = world_random(world, 6); k > 0; k--)
            (void)world_step(node, peer);
        for (uint32_t k = world_random(world, 16); k > 0; k--)
            (void)world_deliver(node, peer);
    }
    FOR_NODES(world, node)
        world_isolate(node, false);
    world_settle(world);
}

static void
run_swarm(struct plain *tally, uint64_t first, uint64_t count)
{
    static const uint8_t expected[] = {ASK_ENTRIES, PIECE_KEYS, PIECE_IMAGE_END,
                                       PIECE_STRING_END};
    uint64_t repairs = 0, seen[ARRAY_LEN(expected)] = {0};

    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world world = {.rng = {seed}};

        run_seed(&world);
        PLAIN_CHECK(tally, world.failure == NULL, "seed %llu: %s",
                    (unsigned long long)seed, world.failure);
        repairs += world.repairs;
        for (size_t i = 0; i < ARRAY_LEN(expected); i++)
            seen[i] += world.pieces[expected[i]];
        world_stop(&world);
    }
    printf("%llu repairs ended\n", (unsigned long long)repairs);
    for (size_t i = 0; count >= 20 && i < ARRAY_LEN(expected); i++)
        PLAIN_CHECK(tally, seen[i] > 0, "no piece of kind %u", expected[i]);
}

int
main(int argc, char **argv)
{
    uint64_t seed = plain_option(argc, argv, "--seed", 0);
    uint64_t count =
        plain_option(argc, argv, "--count", is_full_run() ? 200 : 20);
    struct plain tally = {0};

    if (seed == 0)
        run_stories(&tally,
                    (uint32_t)plain_option(argc, argv, "--keys", 20000));
    PLAIN_CASE(&tally, run_swarm(&tally, max_u64(seed, 1), count));
    return plain_end(&tally);
}
