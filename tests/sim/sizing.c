/*
 * sizing.c - what a node costs in a ring of a given size
 * (utils/docs/internals/placement.md).
 *
 *     tests/sim/sizing [NODES VNODES]
 *
 * Placement is the server's own, on all 16384 slots, with nodes that join one
 * after another, each in its own rack. Gossip runs in gossip_world.h. Without
 * arguments, it checks a small ring.
 */
#include "gossip_world.h"

#include "base/memory.h"
#include "base/number.h"
#include "unit/ring/make.h"

enum { COPIES = 3, TRAFFIC_S = 8, DEATH_LIMIT_MS = 30000 };

static void
print_balance(const char *what, const struct ring_map *map, uint32_t nodes,
              uint32_t (*slots_of)(const struct ring_map *, uint32_t))
{
    uint32_t least = UINT32_MAX, most = 0, sum = 0, number;

    for (number = 1; number <= nodes; number++) {
        uint32_t slots = slots_of(map, number);

        least = (uint32_t)min_u64(least, slots);
        most = (uint32_t)max_u64(most, slots);
        sum += slots;
    }
    printf("%s per node, over the mean: %.2f to %.2f\n", what,
           (double)least * nodes / sum, (double)most * nodes / sum);
    PLAIN_CHECK(&world_tally, sum > 0 && sum % SLOT_COUNT == 0, "%u slots",
                sum);
}

/* Return how many other nodes have a slot in common with this one. */
static uint32_t
count_partners(const struct ring_map *map, uint32_t number)
{
    bool is_partner[RING_NUMBERS] = {false};
    uint32_t count = 0, slot, i;

    for (slot = 0; slot < SLOT_COUNT; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (!ring_list_owns(list, number)) continue;
        for (i = 0; i < list->count; i++) {
            count += list->owners[i] != number && !is_partner[list->owners[i]];
            is_partner[list->owners[i]] = true;
        }
    }
    return count;
}

static void
measure_placement(uint32_t nodes, uint32_t vnodes)
{
    struct make *make = make_new(SLOT_COUNT, COPIES, world_seed);
    uint32_t partners = 0, tokens = 0, number;
    struct ring_map *map;
    uint64_t before;

    for (number = 1; number <= nodes; number++)
        tokens += make_picked(make, number, number, 1, vnodes)->token_count;
    before = mem_live_bytes();
    map = make_map(make);
    printf("placement map: %u tokens, %.0f KiB\n", tokens,
           (double)(mem_live_bytes() - before) / 1024);
    print_balance("copies", map, nodes, ring_map_owned);
    print_balance("primaries", map, nodes, ring_map_first);
    for (number = 1; number <= nodes; number++)
        partners += count_partners(map, number);
    printf("nodes that share slots with a node: %u\n", partners / nodes);
    ring_map_free(map);
    make_free(make);
}

static uint64_t
bytes_sent(const struct world *world)
{
    struct member_stats stats;
    uint64_t sum = 0;
    uint32_t i;

    for (i = 0; i < world->node_count; i++) {
        members_stats(world->nodes[i].members, &stats);
        sum += stats.bytes_sent;
    }
    return sum;
}

static bool
all_know_of_death(const struct world *world)
{
    return world_seen_as(world, 1, MEMBER_DOWN) == world->node_count - 1;
}

static void
measure_gossip(uint32_t nodes)
{
    struct world *world = world_large_ring(nodes);
    uint64_t before;
    int64_t ms;

    world_run_ms(world, 6000);
    before = bytes_sent(world);
    world_run_ms(world, (int64_t)TRAFFIC_S * 1000);
    printf("gossip sent per node: %.1f KiB/s\n",
           (double)(bytes_sent(world) - before) / 1024 / TRAFFIC_S / nodes);
    PLAIN_CHECK(&world_tally, world_all_up(world), "a false suspicion");
    before = mem_live_bytes();
    world_stop(world, 1);
    printf("member table: %.0f KiB\n",
           (double)(before - mem_live_bytes()) / 1024);
    ms = world_wait_for(world, all_know_of_death, DEATH_LIMIT_MS);
    printf("all nodes know of a crash after: %.1f s\n", (double)ms / 1000);
    PLAIN_CHECK(&world_tally, ms >= 0, "a crash went unnoticed");
    world_free(world);
}

static bool
read_number(const char *text, int64_t least, int64_t most, int64_t *number)
{
    return number_parse_int(bytes_str(text), number) && *number >= least &&
           *number <= most;
}

int
main(int count, char **arguments)
{
    int64_t nodes = 4, vnodes = 8;

    if (count != 1 &&
        (count != 3 || !read_number(arguments[1], COPIES, NODES_MAX, &nodes) ||
         !read_number(arguments[2], 1, RING_VNODES_MAX, &vnodes))) {
        fprintf(stderr, "usage: sizing [NODES (%d to %d) VNODES (1 to %d)]\n",
                COPIES, NODES_MAX, RING_VNODES_MAX);
        return 2;
    }
    measure_placement((uint32_t)nodes, (uint32_t)vnodes);
    measure_gossip((uint32_t)nodes);
    return plain_end(&world_tally);
}
