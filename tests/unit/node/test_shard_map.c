/* The rules of shards/shard_map.h, over random histories of a ring. */
#include "../ring/make.h"
#include "cluster/member/ring_view.h"
#include "node/services/shards/shard_map.h"
#include "support/case.h"

enum { SLOTS = 256, NUMBERS = 24, SEEDS = 30, STEPS = 30 };

#define REQUIRE(history, condition)                                            \
    do {                                                                       \
        if (!(condition))                                                      \
            cr_fatal("seed %u: %s", (history)->seed, #condition);              \
    } while (0)

struct history {
    struct make *make;
    uint32_t seed, last_number, election;
    uint32_t health[NUMBERS];        /* 0: down, or not a member */
    bool has_lacked[NUMBERS][SLOTS]; /* while it was a master */
};

/* One node's map, with real numbers in place of SHARD_SELF. */
struct shown {
    uint16_t masters[SLOTS], follows[NUMBERS];
    bool lists[NUMBERS][NUMBERS]; /* by master and replica */
};

static void
join(struct history *history)
{
    uint32_t number = ++history->last_number;

    (void)make_random(history->make, number, number % 3, 1 + history->seed % 4);
    history->health[number] = PEER_REACHABLE;
}

static void
change(struct history *history)
{
    static const uint32_t states[] = {0, PEER_REACHABLE, PEER_REACHABLE,
                                      PEER_REACHABLE | PEER_RETURNING,
                                      PEER_REACHABLE | PEER_PROBATION};
    struct make *make = history->make;
    uint32_t index = (uint32_t)rng_below(&make->rng, make->count);
    uint32_t *health = &history->health[make->members[index].number];

    switch (rng_below(&make->rng, 7)) {
    case 0:
    case 1:
        if (history->last_number + 1 < NUMBERS) join(history);
        break;
    case 2:
        if (make->count == 1) break;
        *health = 0;
        make_remove(make, index);
        break;
    case 3: /* the ring divides, or becomes whole */
        make->replicas.count =
            1 + (uint32_t)rng_below(&make->rng, RING_OWNERS_MAX);
        break;
    case 4: history->election++; break;
    default: *health = states[rng_below(&make->rng, ARRAY_LEN(states))];
    }
}

/* Slots with the same owners have one primary, which may be down, or none. */
static uint16_t
primary_of(const struct history *history, const struct ring_list *list)
{
    for (uint32_t i = 0; history->election % 4 < 3 && i < NUMBERS; i++) {
        uint16_t number = (uint16_t)((history->election + i) % NUMBERS);

        if (ring_list_owns(list, number)) return number;
    }
    return RING_NOBODY;
}

static uint16_t
real_number(uint16_t number, uint16_t self)
{
    return number == SHARD_SELF ? self : number;
}

static struct shown
show(const struct history *history, const struct ring_map *map, uint16_t self)
{
    struct shard_node nodes[NUMBERS] = {{.replica_port = 1}};
    struct shard_roster roster = {.self = self, .nodes = nodes, .count = 1};
    struct shown shown = {0};

    for (uint16_t number = 1; number < (uint16_t)NUMBERS; number++) {
        if (history->health[number] != 0)
            shard_map_add_usable(&roster, number, history->health[number]);
        if (number == self) continue;
        roster.index_of[number] = (uint16_t)roster.count;
        nodes[roster.count++] = (struct shard_node){
            .number = number, .follows = number, .replica_port = 1};
    }
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        shown.masters[slot] = primary_of(history, ring_map_list(map, slot));
    shard_map_assign(&roster, map, shown.masters);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        shown.masters[slot] = real_number(shown.masters[slot], self);
    for (uint32_t i = 0; i < roster.count; i++) {
        uint16_t number = real_number(nodes[i].number, self);

        shown.follows[number] = real_number(nodes[i].follows, self);
        for (uint32_t k = 0; k < nodes[i].replica_count; k++)
            shown.lists[number][real_number(nodes[i].replicas[k], self)] = true;
    }
    return shown;
}

static void
check_master(struct history *history, const struct shown *shown,
             uint16_t number)
{
    uint32_t kept = 0, held = 0, followers = 0;

    REQUIRE(history, history->health[number] & PEER_REACHABLE);
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        history->has_lacked[number][slot] |= shown->masters[slot] != number;
        held += shown->masters[slot] == number;
        kept += !history->has_lacked[number][slot];
    }
    REQUIRE(history, kept > 0);
    for (uint32_t other = 1; other < NUMBERS; other++) {
        if (shown->follows[other] != number) continue;
        REQUIRE(history, history->health[other] & PEER_REACHABLE);
        REQUIRE(history, other == number || shown->lists[number][other]);
        followers++;
    }
    REQUIRE(history, followers > 0 || held == 1);
}

static void
check_map(struct history *history, const struct ring_map *map, uint16_t self)
{
    struct shown shown = show(history, map, self);
    uint32_t held[NUMBERS] = {0}, forwarded[NUMBERS] = {0};

    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        uint16_t primary = primary_of(history, ring_map_list(map, slot));

        held[shown.masters[slot]]++;
        forwarded[shown.masters[slot]] +=
            history->health[primary] == PEER_REACHABLE &&
            primary != shown.masters[slot];
    }
    for (uint16_t number = 1; number < (uint16_t)NUMBERS; number++) {
        struct shown other;

        if (held[number] > 0) check_master(history, &shown, number);
        if (history->health[number] == 0) continue;
        other = show(history, map, number);
        REQUIRE(history, memcmp(&shown, &other, sizeof(shown)) == 0);
        REQUIRE(history, forwarded[number] <= 1);
        REQUIRE(history, held[number] > 0 ||
                             (history->health[number] & PEER_PASSIVE) ||
                             ring_map_owned(map, number) == 0);
    }
}

CASE(shard_map, the_rules_hold_through_joins_leaves_failures_and_divisions)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct history history = {.make = make_new(SLOTS, 3, seed),
                                  .seed = seed};

        while (history.last_number < 3)
            join(&history);
        for (uint32_t step = 0; step < STEPS; step++) {
            struct ring_map *map = make_map(history.make);
            uint16_t self = 1;

            /* Without any active node, each one offers itself. */
            while (self < NUMBERS && history.health[self] != PEER_REACHABLE)
                self++;
            if (self < NUMBERS) check_map(&history, map, self);
            ring_map_free(map);
            change(&history);
        }
        make_free(history.make);
    }
}

/* Clients of CLUSTER NODES spread reads over a master's followers. They list
 * keys at one follower of each master, so each followed master repeats them. */
CASE(shard_map, the_other_nodes_of_an_undivided_ring_follow_its_primary)
{
    struct history history = {.make = make_new(SLOTS, RING_OWNERS_MAX, 1)};

    while (history.last_number < RING_OWNERS_MAX) {
        struct shown shown;
        struct ring_map *map;

        join(&history);
        map = make_map(history.make);
        shown = show(&history, map, 1);
        for (uint32_t number = 1; number <= history.last_number; number++)
            cr_expect(number == shown.masters[0] ||
                      shown.follows[number] == shown.masters[0]);
        ring_map_free(map);
    }
    make_free(history.make);
}
