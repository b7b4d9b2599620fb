/*
 * move_swarm.c - slots move between replica sets, under clients and faults.
 *
 *     move_swarm [--seed N] [--count N] [--failures N]
 */
#include "move_world.h"

#include "base/memory.h"
#include "support/plain.h"
#include "support/scaled.h"

enum {
    DEFAULT_SEEDS = 50,
    FULL_SEEDS = 1000,
    STEPS = 60000,
    ROUNDS_MAX = 9000
};

struct move_world world;

/* The node that has lost its data, until the ring has replaced it. */
static struct move_node *emptied;

uint32_t
move_random(uint32_t bound)
{
    return (uint32_t)rng_below(&world.rng, bound);
}

void
move_fail(const char *failure)
{
    if (world.failure == NULL) world.failure = failure;
}

static bool
includes(uint32_t later, uint32_t earlier)
{
    while (later > earlier)
        later = world.replaced[later];
    return later == earlier;
}

void
move_check_committed(uint32_t slot, const struct slot_keys *keys,
                     const struct slot_keys *at_least)
{
    world.replies++;
    for (uint32_t key = 0; key < KEYS; key++) {
        uint32_t *committed = &world.committed[slot].value[key];

        if (!includes(keys->value[key], at_least->value[key]))
            move_fail("a read missed a committed write");
        if (includes(keys->value[key], *committed)) {
            *committed = keys->value[key];
        } else if (!includes(*committed, keys->value[key])) {
            move_fail("a committed write was lost");
        }
    }
}

static bool
have_moves_finished(void)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        if (world.adopted[slot] < world.layouts[world.epoch][slot].move)
            return false;
    }
    return true;
}

/* Return a set of the last layout, or a new one. A new one may have the members
 * of an earlier set. */
static uint32_t
choose_set(uint32_t epoch)
{
    uint16_t *members = world.sets[world.set_count];
    uint32_t first = move_random(NODES), stride = 1 + move_random(2);

    if (epoch > 0 && move_random(3) > 0)
        return world.layouts[epoch - 1][move_random(SLOTS)].set;
    for (uint32_t i = 0; i < OWNERS; i++)
        members[i] = (uint16_t)((first + i * stride) % NODES);
    return world.set_count++;
}

static void
agree_layout(uint32_t epoch)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        struct placement *next = &world.layouts[epoch][slot];

        *next = (struct placement){choose_set(epoch), 1};
        if (epoch == 0) continue;
        next->move = world.layouts[epoch - 1][slot].move +
                     (next->set != world.layouts[epoch - 1][slot].set);
    }
    world.epoch = epoch;
}

static bool
are_connected(const struct move_node *a, const struct move_node *b)
{
    return a != b && a->table != NULL && b->table != NULL && !a->is_isolated &&
           !b->is_isolated;
}

static bool
step_link(struct move_node *from, struct move_node *to)
{
    struct byte_queue *link = &from->links[to->id];
    bool is_connected = are_connected(from, to);

    if (from->table == NULL || from == to) return false;
    if (from->hears[to->id] != is_connected) {
        from->hears[to->id] = is_connected;
        rset_table_reachable(from->table, to->id, is_connected);
        return true;
    }
    if (!is_connected) return false;
    if (link->count == 0) return rset_table_flush(from->table, to->id);
    if (rset_table_receive(to->table, from->id, byte_queue_get(link, 0)) != 0)
        move_fail("a frame was refused");
    byte_queue_pop(link);
    return true;
}

static void
reset_link(struct move_node *from, const struct move_node *to)
{
    byte_queue_clear(&from->links[to->id]);
    if (from->table != NULL && from != to)
        rset_table_link_reset(from->table, to->id);
}

static void
stop_node(struct move_node *node, bool loses_data)
{
    move_node_stop(node, loses_data);
    for (uint32_t i = 0; i < NODES; i++) {
        reset_link(node, &world.nodes[i]);
        reset_link(&world.nodes[i], node);
    }
}

/* A loss is made good when the node's sets are whole and no slot is moving. */
static bool
may_lose_data(void)
{
    if (emptied == NULL) return true;
    if (emptied->table == NULL || emptied->epoch < world.epoch ||
        !have_moves_finished())
        return false;
    for (uint32_t id = 0; id < world.set_count; id++) {
        const struct rset *set = emptied->members[id].set;

        if (set != NULL && !rset_info(set).is_whole) return false;
    }
    return true;
}

static void
inject(struct move_node *node, struct move_node *other)
{
    bool loses_data = move_random(3) == 0 && may_lose_data();

    if (node->table == NULL) {
        move_node_start(node);
    } else if (node->is_isolated) {
        node->is_isolated = false;
    } else if (move_random(2)) {
        reset_link(node, other);
    } else if (move_random(2)) {
        node->is_isolated = true;
    } else {
        stop_node(node, loses_data);
        if (loses_data) emptied = node;
        if (move_random(2)) move_node_start(node);
    }
}

static void
step_at_random(uint32_t calm)
{
    struct move_node *node = &world.nodes[move_random(NODES)];
    struct move_node *other = &world.nodes[move_random(NODES)];
    uint32_t slot = move_random(SLOTS), dice = move_random(100);
    uint32_t epoch = node->epoch - (node->epoch > 0 && move_random(2));
    struct member *member =
        &node->members[world.layouts[epoch][move_random(SLOTS)].set];

    if (move_random(calm) == 0) inject(node, other);
    if (node->table == NULL) return;
    if (dice < 50) {
        (void)step_link(node, other);
    } else if (dice < 52) {
        if (are_connected(node, other))
            (void)move_node_fetch(node, other, slot);
    } else if (dice < 53) {
        if (!node->is_isolated) (void)move_node_learn_layout(node);
        if (world.epoch + 1 < EPOCHS && have_moves_finished())
            agree_layout(world.epoch + 1);
    } else if (member->set == NULL) {
        return;
    } else if (dice < 80) {
        (void)move_member_step(member, slot);
    } else if (dice < 88) {
        (void)move_member_compare(member, move_random(OWNERS));
    } else if (dice < 98) {
        (void)move_member_write(member, slot);
    } else {
        move_member_read(member, slot);
    }
}

static bool
step_everything(struct move_node *node)
{
    bool has_acted = move_node_learn_layout(node);

    for (uint32_t i = 0; i < NODES; i++) {
        has_acted |= step_link(node, &world.nodes[i]);
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            has_acted |= move_node_fetch(node, &world.nodes[i], slot);
    }
    for (uint32_t id = 0; id < world.set_count; id++) {
        struct member *member = &node->members[id];

        for (uint32_t i = 0; i < SLOTS && member->set != NULL; i++)
            has_acted |= move_member_step(member, i);
        for (uint32_t i = 0; i < OWNERS && member->set != NULL; i++)
            has_acted |= move_member_compare(member, i);
    }
    return has_acted;
}

static void
settle(void)
{
    for (uint32_t round = 0, quiet = 0; quiet < 2; round++) {
        bool has_acted = false;

        for (uint32_t i = 0; i < NODES; i++)
            has_acted |= step_everything(&world.nodes[i]);
        quiet = has_acted ? 0 : quiet + 1;
        if (round == ROUNDS_MAX) move_fail("the ring never becomes idle");
        if (world.failure != NULL) return;
    }
}

/* Each slot takes a write, and all of its owners then have all committed ones.
 */
static void
check_end(void)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        uint32_t id = world.layouts[world.epoch][slot].set, writers = 0;

        for (uint32_t i = 0; i < OWNERS; i++) {
            writers += move_member_write(
                &world.nodes[world.sets[id][i]].members[id], slot);
        }
        if (writers != 1) move_fail("a slot does not take writes");
        settle();
        for (uint32_t i = 0; i < OWNERS; i++) {
            if (memcmp(&world.nodes[world.sets[id][i]].keys[slot],
                       &world.committed[slot], sizeof(struct slot_keys)) != 0)
                move_fail("an owner's keys are not the committed ones");
        }
    }
}

static void
run_seed(uint64_t seed)
{
    uint32_t calm;

    memset(&world, 0, sizeof(world));
    emptied = NULL;
    world.rng.state = seed;
    world.backlog_max = (size_t)200 << (3 * move_random(4));
    calm = 50U << move_random(6);
    agree_layout(0);
    for (uint32_t i = 0; i < NODES; i++) {
        world.nodes[i].id = (uint16_t)i;
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            world.nodes[i].copies[slot] = SLOT_COPY_EMPTY;
        move_node_start(&world.nodes[i]);
    }
    for (uint32_t i = 0; i < STEPS && world.failure == NULL; i++)
        step_at_random(calm);
    for (uint32_t i = 0; i < NODES; i++) {
        world.nodes[i].is_isolated = false;
        if (world.nodes[i].table == NULL) move_node_start(&world.nodes[i]);
    }
    settle();
    if (world.failure == NULL) check_end();
    for (uint32_t i = 0; i < NODES; i++)
        stop_node(&world.nodes[i], true);
    if (mem_live_count() != 0) move_fail("memory leaks");
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t count = plain_option(argc, argv, "--count",
                                  is_full_run() ? FULL_SEEDS : DEFAULT_SEEDS);
    uint64_t failures = plain_option(argc, argv, "--failures", 10);
    unsigned long long moves = 0, replies = 0, repairs = 0;
    struct plain tally = {0};

    for (uint64_t seed = first; seed < first + count && tally.failed < failures;
         seed++) {
        run_seed(seed);
        PLAIN_CHECK(
            &tally, world.failure == NULL,
            "\n  %s\nreplay: tests/sim/move_swarm --seed %llu --count 1",
            world.failure, (unsigned long long)seed);
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            moves += world.layouts[world.epoch][slot].move - 1;
        replies += world.replies;
        repairs += world.repairs;
    }
    printf("%llu moves, %llu replies, %llu repairs\n", moves, replies, repairs);
    return plain_end(&tally);
}
