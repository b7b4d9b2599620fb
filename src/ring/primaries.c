/*
 * An optimal spread is a scheduling problem that is NP-hard, so this is a
 * heuristic. Sets without a primary go to their least loaded candidate, largest
 * set first. Overloaded nodes then give sets away. Every change of primary
 * pauses a set, so the other sets keep theirs.
 *
 * A node's load is the number of slots that it leads, divided by the number
 * that it could lead. The divisor makes shares follow the nodes' weights.
 */
#include "ring/primaries.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
    TOLERANCE_PERCENT = 2,
    PASSES_MAX = 64,
};

struct load {
    uint64_t led, eligible; /* slots */
};

struct choice {
    struct ring_set *set;
    uint32_t candidates; /* a bit for each index into set->members */
};

struct balance {
    struct choice *choices; /* largest set first */
    uint32_t count;
    struct load total;
    struct load nodes[RING_NUMBERS];
};

static bool
is_less(struct load a, struct load b)
{
    return a.led * b.eligible < b.led * a.eligible;
}

static bool
is_overloaded(const struct balance *balance, struct load load)
{
    return load.led * balance->total.eligible * 100 >
           balance->total.led * load.eligible * (100 + TOLERANCE_PERCENT);
}

static bool
is_candidate(const struct choice *choice, uint32_t index)
{
    return choice->candidates >> index & 1;
}

/* A removed node stays in its sets until it is replaced, but is not in the map.
 */
static uint32_t
find_candidates(const struct ring_set *set, const struct ring_map *map,
                uint64_t home_dc)
{
    uint32_t present = 0, at_home = 0;

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (!ring_map_has_member(map, set->members[i]) ||
            !ring_set_is_voter(set, i))
            continue;
        present |= 1u << i;
        if (home_dc != 0 && ring_map_dc(map, set->members[i]) == home_dc)
            at_home |= 1u << i;
    }
    if (at_home != 0) return at_home;
    return present != 0 ? present : (1u << set->member_count) - 1;
}

static struct load *
primary_load(struct balance *balance, const struct ring_set *set)
{
    /* The preferred owner is one of the members. */
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
    return &balance->nodes[set->members[set->preferred]];
}

static void
assign(struct balance *balance, struct ring_set *set, uint32_t index)
{
    if (set->preferred != PRIMARY_UNCHOSEN)
        primary_load(balance, set)->led -= set->slot_count;
    set->preferred = (uint8_t)index;
    primary_load(balance, set)->led += set->slot_count;
}

/* Find the candidate, other than the primary, that has the lowest load once it
 * takes the set. *lowest receives that load. May return PRIMARY_UNCHOSEN. */
static uint32_t
best_taker(const struct balance *balance, const struct choice *choice,
           struct load *lowest)
{
    const struct ring_set *set = choice->set;
    uint32_t best = PRIMARY_UNCHOSEN;

    for (uint32_t i = 0; i < set->member_count; i++) {
        struct load load = balance->nodes[set->members[i]];

        if (!is_candidate(choice, i) || i == set->preferred) continue;
        load.led += set->slot_count;
        if (best == PRIMARY_UNCHOSEN || is_less(load, *lowest)) {
            best = i;
            *lowest = load;
        }
    }
    return best;
}

/* Give the set to another candidate, if its load then stays below `limit`. */
static bool
move_one(struct balance *balance, const struct choice *choice,
         struct load limit)
{
    struct load load = {0};
    uint32_t taker = best_taker(balance, choice, &load);

    if (taker == PRIMARY_UNCHOSEN || !is_less(load, limit)) return false;
    assign(balance, choice->set, taker);
    return true;
}

/* Give the set away in a chain of at most `length` moves, in which each taker
 * passes one of its own sets on. Every node in the chain, which may return to
 * the first, must end below `limit`. On failure nothing changes. */
static bool
move_chain(struct balance *balance, const struct choice *choice,
           struct load limit, uint32_t length)
{
    struct ring_set *set = choice->set;
    uint32_t original = set->preferred;

    if (length == 1) return move_one(balance, choice, limit);
    for (uint32_t i = 0; i < set->member_count; i++) {
        const struct load *taker = &balance->nodes[set->members[i]];

        if (!is_candidate(choice, i) || i == original) continue;
        assign(balance, set, i);
        for (uint32_t j = 0; j < balance->count; j++) {
            const struct choice *next = &balance->choices[j];
            struct load after = *taker;

            if (next == choice || primary_load(balance, next->set) != taker)
                continue;
            after.led -= next->set->slot_count;
            if (is_less(after, limit) &&
                move_chain(balance, next, limit, length - 1))
                return true;
        }
    }
    assign(balance, set, original);
    return false;
}

/* Every node in a chain ends below the load that the overloaded node had, so
 * passes cannot cycle. Return true if any set moved. */
static bool
relieve(struct balance *balance, uint32_t length)
{
    bool has_moved = false;

    for (uint32_t i = 0; i < balance->count; i++) {
        const struct choice *choice = &balance->choices[i];
        struct load load = *primary_load(balance, choice->set);

        if (is_overloaded(balance, load) &&
            move_chain(balance, choice, load, length))
            has_moved = true;
    }
    return has_moved;
}

/* The search takes time exponential in the length. Only few, large sets need
 * long chains. */
static uint32_t
longest_chain(uint32_t set_count)
{
    if (set_count <= 12) return 4;
    return set_count <= 256 ? 2 : 1;
}

/* A total order, so that the result does not depend on qsort(). */
static int
largest_first(const void *left, const void *right)
{
    const struct ring_set *a = ((const struct choice *)left)->set;
    const struct ring_set *b = ((const struct choice *)right)->set;

    if (a->slot_count != b->slot_count)
        return a->slot_count > b->slot_count ? -1 : 1;
    return (a > b) - (a < b);
}

static void
add_choice(struct balance *balance, struct choice choice)
{
    struct ring_set *set = choice.set;

    balance->choices[balance->count++] = choice;
    balance->total.led += set->slot_count;
    for (uint32_t i = 0; i < set->member_count; i++) {
        if (!is_candidate(&choice, i)) continue;
        balance->nodes[set->members[i]].eligible += set->slot_count;
        balance->total.eligible += set->slot_count;
    }
    if (is_candidate(&choice, set->preferred)) {
        primary_load(balance, set)->led += set->slot_count;
    } else {
        set->preferred = PRIMARY_UNCHOSEN;
    }
}

void
primaries_choose(struct ring_sets *table, const struct ring_map *map)
{
    struct balance *balance = mem_must_zero(sizeof(*balance));
    struct choice *choices =
        mem_must_array(NULL, table->count, sizeof(*choices));

    balance->choices = choices;
    for (uint32_t i = 0; i < table->count; i++) {
        struct ring_set *set = &table->sets[i];
        uint32_t candidates = find_candidates(set, map, table->rules.home_dc);

        add_choice(balance, (struct choice){set, candidates});
    }
    qsort(choices, table->count, sizeof(*choices), largest_first);
    for (uint32_t i = 0; i < table->count; i++) {
        struct load load = {0};

        if (choices[i].set->preferred != PRIMARY_UNCHOSEN) continue;
        assign(balance, choices[i].set,
               best_taker(balance, &choices[i], &load));
    }
    for (uint32_t pass = 0, length = 1;
         pass < PASSES_MAX && length <= longest_chain(table->count); pass++)
        length = relieve(balance, length) ? 1 : length + 1;
    mem_free(choices);
    mem_free(balance);
}
