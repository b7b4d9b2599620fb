/*
 * placement.c - checks and reports the placement in few replica sets.
 *
 *     placement [--seed S] [--nodes N] [--churn C] [--shape I] [--noisy 1]
 *
 * A ring of each shape grows to N nodes one at a time, has C random joins,
 * leaves and new weights, and shrinks to four. A row has the worst figures of
 * all steps from four nodes on, and the mean of the copies moved. With
 * --from F, the first F nodes start together, and the ring shrinks only to F.
 */
#include "base/memory.h"
#include "cluster/topology/ranges.h"
#include "cluster/topology/steps.h"
#include "support/plain.h"
#include "support/scaled.h"

#include <math.h>

enum { NODES_MAX = 1024, COPIES = 3, OWN_RACKS = RING_NUMBERS };

static const struct shape {
    const char *name;
    uint32_t racks, weight_max, dcs;
    bool has_random_racks;
    uint64_t home;
} shapes[] = {
    {"one rack", 1, 1, 1, false, 0},
    {"a rack each", OWN_RACKS, 1, 1, false, 0},
    {"2 racks", 2, 1, 1, false, 0},
    {"3 racks", 3, 1, 1, false, 0},
    {"5 uneven racks", 5, 1, 1, true, 0},
    {"weights 1-4", OWN_RACKS, 4, 1, false, 0},
    {"weights 1-16", 1, 16, 1, false, 0},
    {"3 racks, weights 1-4", 3, 4, 1, false, 0},
    {"2 data centres", OWN_RACKS, 1, 2, false, 0},
    {"2 data centres, home", OWN_RACKS, 1, 2, false, 1},
};

struct figures {
    double sets;              /* per node */
    double fullest, emptiest; /* of the feasible share */
    double busiest;           /* slots led, likewise */
};

struct mean {
    double sum, count;
};

struct ring {
    const struct shape *shape;
    struct layout *layout;
    struct ring_map *map;
    struct rng rng;
    uint32_t last_number;
    double shares[RING_NUMBERS]; /* copies, by number */
    bool is_down[RING_NUMBERS];
    struct figures worst;
    struct mean joins, leaves;
};

static struct plain tally;
static bool is_noisy;

#define FOR_NODES(member, ring)                                                \
    for (struct layout_member *member = (ring)->layout->members;               \
         member < (ring)->layout->members + (ring)->layout->count; member++)

/* ---- feasible shares, by another method than the server's ---- */

/* Return the copies that no node has or needs: a rack without a whole copy
 * still needs one if racks are scarce. `in_rack` receives each rack's. */
static double
free_copies(const struct ring *ring, uint64_t dc, double *in_rack,
            bool *are_scarce)
{
    double used = 0, reserved = 0;
    uint32_t racks = 0;

    FOR_NODES(member, ring) {
        in_rack[member->rack] = 0;
    }
    FOR_NODES(member, ring) {
        double *rack = &in_rack[member->rack];

        if (member->dc != dc) continue;
        racks += *rack <= 0;
        reserved -= *rack > 0 ? fmax(1, *rack) : 0;
        *rack += ring->shares[member->number];
        reserved += fmax(1, *rack);
        used += ring->shares[member->number];
    }
    *are_scarce = racks < COPIES;
    return COPIES - (*are_scarce ? reserved : used);
}

/* All shares start tiny and grow at one rate, each until it meets a bound. */
static void
find_shares(struct ring *ring, uint64_t dc)
{
    static double in_rack[RING_NUMBERS];
    bool has_grown = true, are_scarce;
    double weights = 0;

    FOR_NODES(member, ring) {
        weights += member->target.weight;
    }
    FOR_NODES(member, ring) {
        if (member->dc == dc)
            ring->shares[member->number] = member->target.weight / weights;
    }
    while (has_grown) {
        bool has_free = free_copies(ring, dc, in_rack, &are_scarce) > 0;

        has_grown = false;
        FOR_NODES(member, ring) {
            bool lacks = in_rack[member->rack] < 1;

            if (member->dc != dc || ring->shares[member->number] >= 1 ||
                !(are_scarce ? has_free || lacks : has_free && lacks))
                continue;
            ring->shares[member->number] *= 1.002;
            has_grown = true;
        }
    }
}

/* ---- changes ---- */

static struct figures
measure(struct ring *ring)
{
    const struct shape *shape = ring->shape;
    struct ring_sets *table = ring_sets_next(
        NULL, ring->map, (struct ring_set_rules){2, shape->home, false}, 1);
    struct figures now = {(double)table->count / ring->layout->count, 0, 1, 0};
    uint32_t led[RING_NUMBERS] = {0};
    double leading = 0;

    for (uint32_t dc = 1; dc <= shape->dcs; dc++)
        find_shares(ring, dc);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct ring_set *set = &table->sets[i];

        led[set->members[set->preferred]] += set->slot_count;
    }
    FOR_NODES(member, ring) {
        if (shape->home == 0 || member->dc == shape->home)
            leading += ring->shares[member->number];
    }
    FOR_NODES(member, ring) {
        double share = ring->shares[member->number] * SLOT_COUNT;
        double load = ring_map_owned(ring->map, member->number) / share;

        now.fullest = fmax(now.fullest, load);
        now.emptiest = fmin(now.emptiest, load);
        now.busiest = fmax(now.busiest, led[member->number] * leading / share);
    }
    ring_sets_free(table);
    return now;
}

/* Racks and weights can leave a small ring fewer sets than nodes, so primaries
 * count from eight nodes in each data centre. */
static void
record(struct ring *ring, uint32_t moves)
{
    struct figures now = measure(ring), *worst = &ring->worst;

    if (is_noisy)
        printf(
            "%u nodes: %.2f sets each, own %.2f to %.2f, lead %.2f; %u moved\n",
            ring->layout->count, now.sets, now.emptiest, now.fullest,
            now.busiest, moves);
    worst->sets = fmax(worst->sets, now.sets);
    worst->fullest = fmax(worst->fullest, now.fullest);
    worst->emptiest = fmin(worst->emptiest, now.emptiest);
    if (ring->layout->count >= 8 * ring->shape->dcs)
        worst->busiest = fmax(worst->busiest, now.busiest);
}

struct spread {
    uint32_t racks, in_dc[2]; /* of the owners that are not removed */
};

static struct spread
spread_of(const struct ring *ring, const struct ring_list *list)
{
    struct spread spread = {0};

    for (uint32_t i = 0; i < list->count; i++) {
        const struct layout_member *owner =
            layout_find(ring->layout, list->owners[i]);
        bool is_first = owner != NULL;

        for (uint32_t k = 0; k < i && is_first; k++) {
            const struct layout_member *other =
                layout_find(ring->layout, list->owners[k]);

            is_first = other == NULL || other->dc != owner->dc ||
                       other->rack != owner->rack;
        }
        spread.racks += is_first;
        if (owner != NULL) spread.in_dc[owner->dc - 1]++;
    }
    return spread;
}

/* No step may spread a slot's copies less than both its start and its end. */
static bool
stays_spread(const struct ring *ring, struct ring_list list,
             const struct ring_list *target)
{
    struct spread start = spread_of(ring, &list), end = spread_of(ring, target);

    while (!ring_list_same_owners(&list, target)) {
        struct ring_list moving;
        struct spread now;

        ring_list_toward(&list, target, &moving);
        list = steps_next(ring->layout, &moving, target);
        now = spread_of(ring, &list);
        if (now.racks < min_u64(start.racks, end.racks) ||
            now.in_dc[0] < min_u64(start.in_dc[0], end.in_dc[0]) ||
            now.in_dc[1] < min_u64(start.in_dc[1], end.in_dc[1]))
            return false;
    }
    return true;
}

/* Return the slot copies that move. */
static uint32_t
place(struct ring *ring, enum copyset_aim aim)
{
    struct ring_map *before = ring->map;
    uint32_t moves = 0, blocked = 0, exposed = 0;

    ranges_place(ring->layout, &(struct ranges_input){before, ring->is_down,
                                                      ring->shape->home, aim});
    ring->map = layout_map(ring->layout);
    for (uint32_t slot = 0, run; slot < SLOT_COUNT; slot += run) {
        const struct ring_list *list = ring_map_target(ring->map, slot);

        run = (uint32_t)min_u64(ring_map_run(before, slot),
                                ring_map_run(ring->map, slot));
        if (!stays_spread(ring, *ring_map_target(before, slot), list))
            exposed += run;
        for (uint32_t i = 0; i < list->count; i++) {
            if (ring_map_will_own(before, slot, list->owners[i])) continue;
            moves += run;
            blocked += ring->is_down[list->owners[i]];
        }
    }
    PLAIN_CHECK(&tally,
                blocked == 0 && ranges_are_intact(ring->layout, ring->map),
                "%s, %u nodes", ring->shape->name, ring->layout->count);
    PLAIN_CHECK(&tally, exposed == 0, "%s, %u nodes: %u slots",
                ring->shape->name, ring->layout->count, exposed);
    ring_map_free(before);
    record(ring, moves);
    return moves;
}

static double
random_weight(struct ring *ring)
{
    return 1 + (double)rng_below(&ring->rng, ring->shape->weight_max);
}

static void
add_node(struct ring *ring)
{
    const struct shape *shape = ring->shape;
    uint32_t number = ++ring->last_number;
    struct member_facts facts = {.weight = random_weight(ring)};
    struct layout_member *member = layout_add(
        ring->layout, &(struct member_view){.number = number, .facts = &facts});

    member->dc = 1 + number % shape->dcs;
    member->rack = shape->has_random_racks ? rng_below(&ring->rng, shape->racks)
                                           : number % shape->racks;
    ranges_admit(member);
}

static void
join(struct ring *ring)
{
    double moves;

    add_node(ring);
    moves = place(ring, COPYSETS_BALANCED);
    ring->joins.sum += moves / ring_map_owned(ring->map, ring->last_number);
    ring->joins.count++;
}

static struct layout_member *
random_member(struct ring *ring)
{
    return &ring->layout->members[rng_below(&ring->rng, ring->layout->count)];
}

static void
leave(struct ring *ring)
{
    uint32_t number = random_member(ring)->number;
    double least = ring_map_owned(ring->map, number);

    layout_remove(ring->layout, number);
    ring->leaves.sum += place(ring, COPYSETS_BALANCED) / least;
    ring->leaves.count++;
}

static struct ring *
start_ring(const struct shape *shape, uint32_t nodes, uint64_t seed)
{
    struct ring *ring = mem_must_zero(sizeof(*ring));

    ring->shape = shape;
    ring->rng.state = seed;
    ring->worst.emptiest = ring->worst.busiest = 1;
    ring->layout = mem_must_zero(sizeof(*ring->layout));
    ring->layout->slot_count = SLOT_COUNT;
    ring->layout->replicas =
        (struct ring_replicas){COPIES,
                               shape->dcs > 1 ? shape->dcs : 0,
                               {{1, COPIES}, {2, COPIES}},
                               false};
    add_node(ring);
    ring->map = layout_map(ring->layout);
    while (ring->layout->count < nodes)
        add_node(ring);
    (void)place(ring, COPYSETS_BALANCED);
    return ring;
}

static void
end_ring(struct ring *ring)
{
    ring_map_free(ring->map);
    layout_free(ring->layout);
    mem_free(ring);
}

/* ---- cases ---- */

struct history {
    uint64_t seed;
    uint32_t from, nodes, churn;
};

static void
keeps_its_limits(const struct shape *shape, struct history history)
{
    struct ring *ring = start_ring(shape, history.from, history.seed);
    const struct figures *worst = &ring->worst;
    double joins;

    while (ring->layout->count < history.nodes)
        join(ring);
    for (uint32_t i = 0; i < history.churn; i++) {
        leave(ring);
        join(ring);
        random_member(ring)->target.weight = random_weight(ring);
        if (shape->weight_max > 1) (void)place(ring, COPYSETS_BALANCED);
    }
    while (ring->layout->count > history.from)
        leave(ring);
    joins = ring->joins.sum / ring->joins.count;
    printf("%-21s %9.2f %8.2f %8.2f %8.2f %6.2f %6.2f\n", shape->name,
           worst->sets, worst->fullest, worst->emptiest, worst->busiest, joins,
           ring->leaves.sum / ring->leaves.count);
    PLAIN_CHECK(&tally,
                history.nodes > 100 ||
                    (worst->sets <= 4 && worst->fullest <= 1.15 && joins <= 2),
                "%s, seed %llu", shape->name, (unsigned long long)history.seed);
    end_ring(ring);
}

static void
all_shapes_keep_the_limits(struct history history, uint64_t only)
{
    printf("%4u to %4u nodes    sets/node  fullest emptiest  busiest   join  "
           "leave\n",
           history.from, history.nodes);
    for (uint32_t i = 0; i < ARRAY_LEN(shapes); i++) {
        if (only == 0 || only == i + 1) keeps_its_limits(&shapes[i], history);
    }
}

/* The leader admits nodes that start together in batches of any size. */
static void
equal_nodes_lead_one_set_each(uint32_t nodes)
{
    for (uint32_t first = 1; first < nodes; first++) {
        struct ring *ring = start_ring(&shapes[first % 2], first, 1);
        struct figures now;

        while (ring->layout->count < nodes)
            add_node(ring);
        (void)place(ring, COPYSETS_BALANCED);
        now = measure(ring);
        PLAIN_CHECK(&tally,
                    now.sets <= 1 && now.fullest < 1.01 && now.busiest < 1.01,
                    "%u nodes after %u", nodes, first);
        PLAIN_CHECK(&tally, place(ring, COPYSETS_FEWEST) == 0,
                    "a needless rebalance");
        end_ring(ring);
    }
}

static void
scattered_tokens_become_one_set_each(uint64_t seed)
{
    struct ring *ring = start_ring(&shapes[1], 5, seed);
    struct figures now;

    FOR_NODES(member, ring) {
        struct layout_share *share = &member->target;

        share->led_count = share->token_count = 0;
        share->tokens =
            mem_must_array(share->tokens, SLOT_COUNT, sizeof(*share->tokens));
    }
    for (uint64_t slot = 0; slot < SLOT_COUNT;
         slot += 1 + rng_below(&ring->rng, 100)) {
        struct layout_share *share = &random_member(ring)->target;

        share->tokens[share->token_count++] = (uint16_t)slot;
    }
    ring_map_free(ring->map);
    ring->map = layout_map(ring->layout);
    (void)place(ring, COPYSETS_FEWEST);
    now = measure(ring);
    PLAIN_CHECK(&tally, now.sets <= 1 && now.busiest < 1.01, "seed %llu",
                (unsigned long long)seed);
    end_ring(ring);
}

static void
a_join_does_not_wait_for_a_node_that_is_down(void)
{
    for (uint32_t i = 0; i < ARRAY_LEN(shapes); i++) {
        struct ring *ring = start_ring(&shapes[i], 6, i);

        ring->is_down[random_member(ring)->number] = true;
        join(ring);
        PLAIN_CHECK(&tally, ring->worst.emptiest > 0.5, "%s", shapes[i].name);
        end_ring(ring);
    }
}

/* Otherwise a full cache would evict keys because it gets another node. */
static void
equal_nodes_need_no_memory_for_a_join(void)
{
    struct ring *ring = start_ring(&shapes[1], 4, 1);
    struct ring_list *current =
        mem_must_array(NULL, SLOT_COUNT, sizeof(*current));

    while (ring->layout->count < 16) {
        uint16_t peaks[RING_NUMBERS] = {0};
        struct layout draft;
        struct ring_map *map;

        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
            current[slot] = *ring_map_target(ring->map, slot);
        join(ring);
        draft = *ring->layout;
        draft.current = current;
        map = layout_map(&draft);
        steps_find_peaks(&draft, map, peaks);
        for (uint32_t node = 1; node < ring->last_number; node++) {
            PLAIN_CHECK(&tally, peaks[node] <= ring_map_owned(map, node),
                        "node %u of %u", node, draft.count);
        }
        ring_map_free(map);
    }
    mem_free(current);
    end_ring(ring);
}

static void
direct_moves_are_minimal(const struct shape *shape)
{
    struct ring *ring = start_ring(shape, 12, 1);
    uint32_t least = ring_map_owned(ring->map, 5), moves;

    layout_remove(ring->layout, 5);
    moves = place(ring, COPYSETS_DIRECT);
    add_node(ring);
    moves += place(ring, COPYSETS_DIRECT);
    least += ring_map_owned(ring->map, ring->last_number);
    PLAIN_CHECK(&tally,
                moves <= 1.05 * least && ring->worst.fullest < 1.15 &&
                    ring->worst.sets <= 4,
                "%u moves for %u, fullest %.2f", moves, least,
                ring->worst.fullest);
    (void)place(ring, COPYSETS_FEWEST);
    PLAIN_CHECK(&tally, measure(ring).sets <= 2, "%s", shape->name);
    end_ring(ring);
}

/* Extreme weights, few slots and any N must still give every slot its owners.
 */
static void
odd_rings_get_all_copies(uint64_t seed)
{
    static const double weights[] = {0.01, 1, 1, 7, 1000};
    struct ring *ring = start_ring(&shapes[seed % ARRAY_LEN(shapes)], 1, seed);
    struct layout *layout = ring->layout;

    layout->slot_count = 1U << rng_below(&ring->rng, 9);
    layout->members[0].target.token_count = 1;
    layout->members[0].target.led_count = 0;
    for (uint32_t step = 0; step < 12; step++) {
        struct ring_map *map = layout_map(layout);
        uint32_t copies = 1 + (uint32_t)rng_below(&ring->rng, RING_OWNERS_MAX);

        add_node(ring);
        if (step % 4 == 3) layout_remove(layout, random_member(ring)->number);
        random_member(ring)->target.weight =
            weights[rng_below(&ring->rng, ARRAY_LEN(weights))];
        layout->replicas.count = copies;
        layout->replicas.dc_count = (uint32_t)rng_below(&ring->rng, 3);
        ranges_place(layout, &(struct ranges_input){
                                 map, NULL, rng_below(&ring->rng, 3),
                                 (enum copyset_aim)rng_below(&ring->rng, 3)});
        ring_map_free(map);
        map = layout_map(layout);
        PLAIN_CHECK(&tally, ranges_are_intact(layout, map), "seed %llu",
                    (unsigned long long)seed);
        ring_map_free(map);
    }
    end_ring(ring);
}

static void
many_odd_rings_get_all_copies(void)
{
    for (uint64_t seed = 0; seed < (is_full_run() ? SCALED(100, 20) : 20);
         seed++)
        odd_rings_get_all_copies(seed);
}

int
main(int argc, char **argv)
{
    struct history history = {
        plain_option(argc, argv, "--seed", 1),
        (uint32_t)plain_option(argc, argv, "--from", 4),
        (uint32_t)plain_option(argc, argv, "--nodes",
                               is_full_run() ? SCALED(32, 10) : 10),
        (uint32_t)plain_option(argc, argv, "--churn", 2)};
    uint64_t shape = plain_option(argc, argv, "--shape", 0);

    if (history.from < 4 || history.from >= history.nodes ||
        history.nodes > NODES_MAX || history.churn > NODES_MAX) {
        fprintf(stderr,
                "placement: need 4 <= from < nodes <= %d, churn <= %d\n",
                NODES_MAX, NODES_MAX);
        return 2;
    }
    is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    PLAIN_CASE(&tally, all_shapes_keep_the_limits(history, shape));
    if (argc > 1) return plain_end(&tally);
    PLAIN_CASE(&tally, equal_nodes_lead_one_set_each(4));
    PLAIN_CASE(&tally, equal_nodes_lead_one_set_each(6));
    PLAIN_CASE(&tally, equal_nodes_lead_one_set_each(12));
    PLAIN_CASE(&tally, scattered_tokens_become_one_set_each(2));
    PLAIN_CASE(&tally, scattered_tokens_become_one_set_each(10));
    PLAIN_CASE(&tally, a_join_does_not_wait_for_a_node_that_is_down());
    PLAIN_CASE(&tally, equal_nodes_need_no_memory_for_a_join());
    PLAIN_CASE(&tally, direct_moves_are_minimal(&shapes[0]));
    PLAIN_CASE(&tally, direct_moves_are_minimal(&shapes[3]));
    PLAIN_CASE(&tally, many_odd_rings_get_all_copies());
    return plain_end(&tally);
}
