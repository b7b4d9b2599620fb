/*
 * Tables of replica sets: generations, primaries and the encoding.
 */
#include "make.h"
#include "ring/set_table.h"
#include "support/case.h"
#include "support/scaled.h"

/* Criterion's assertions are too slow to run for every slot. */
#define CHECK(condition)                                                       \
    do {                                                                       \
        if (!(condition)) cr_fatal("%s", #condition);                          \
    } while (0)

enum { SMALL = 128, EPOCHS = 30 };

static const struct ring_set_rules usual = {.write_quorum = 2};

static struct ring_map *
agreed(const struct make *make, const struct ring_list *current, uint64_t epoch)
{
    return ring_map_agreed(make->members, make->count, &make->replicas,
                           make->slot_count, current, epoch);
}

/* Advance *table until every slot is at its target owners. */
static void
advance(struct ring_sets **table, const struct make *make,
        struct ring_set_rules rules)
{
    struct ring_map *map = agreed(make, NULL, 1);
    struct ring_sets *next;

    while ((next = ring_sets_next(*table, map, rules,
                                  *table != NULL ? (*table)->epoch + 1 : 1))) {
        ring_sets_free(*table);
        *table = next;
    }
    ring_map_free(map);
}

static struct make *
small_ring(uint32_t nodes, uint32_t copies, uint64_t seed)
{
    struct make *make = make_new(SMALL, copies, seed);

    while (make->count < nodes)
        make_random(make, make->count + 1, 0, 8);
    return make;
}

static uint32_t
primary_of(const struct ring_set *set)
{
    return set->members[set->preferred];
}

static uint32_t
slots_led(const struct ring_sets *table, uint32_t number)
{
    uint32_t slots = 0;

    for (uint32_t i = 0; i < table->count; i++) {
        if (primary_of(&table->sets[i]) == number)
            slots += table->sets[i].slot_count;
    }
    return slots;
}

/* The most slots that a node leads, in percent of its share by weight. */
static double
peak_percent(const struct ring_sets *table, const struct make *make)
{
    uint64_t home = table->rules.home_dc;
    double weight = 0, peak = 0;

    for (uint32_t i = 0; i < make->count; i++) {
        double led = slots_led(table, make->members[i].number);

        if (home != 0 && make->members[i].dc != home) continue;
        weight += make->weights[i];
        if (led / make->weights[i] > peak) peak = led / make->weights[i];
    }
    return 100 * peak * weight / table->slot_count;
}

static bool
has_same_members_and_quorum(const struct ring_set *a, const struct ring_set *b)
{
    return a->quorum == b->quorum &&
           memcmp(a->members, b->members, sizeof(a->members)) == 0;
}

static void
expect_equal(const struct ring_sets *a, const struct ring_sets *b)
{
    CHECK(a->epoch == b->epoch && a->count == b->count);
    CHECK(a->rules.write_quorum == b->rules.write_quorum);
    CHECK(a->rules.home_dc == b->rules.home_dc);
    CHECK(a->rules.only_home_votes == b->rules.only_home_votes);
    for (uint32_t slot = 0; slot < a->slot_count; slot++) {
        const struct ring_set *x = ring_sets_of_slot(a, slot);
        const struct ring_set *y = ring_sets_of_slot(b, slot);

        CHECK(x->id == y->id && x->away == y->away);
        CHECK(has_same_members_and_quorum(x, y));
        CHECK(x->preferred == y->preferred && x->slot_count == y->slot_count);
    }
}

static struct ring_sets *
round_trip(const struct ring_sets *table, size_t bytes_max)
{
    struct buf encoded = {0};
    struct ring_sets *copy;

    ring_sets_encode(table, &encoded);
    cr_assert(le(sz, encoded.used, bytes_max));
    copy = ring_sets_decode(buf_bytes(&encoded), table->slot_count);
    CHECK(copy != NULL);
    expect_equal(table, copy);
    buf_deinit(&encoded);
    return copy;
}

/* ---- random histories ---- */

static bool
includes(const struct ring_set *set, const struct ring_set *other)
{
    for (uint32_t i = 0; i < other->member_count; i++) {
        if (ring_set_member_index(set, other->members[i]) < 0) return false;
    }
    return true;
}

/* The handover relies on this: no set has both several predecessors and a new
 * member, and no set both splits and loses a member. */
static void
expect_split_or_merge(const struct ring_sets *before,
                      const struct ring_sets *after)
{
    const struct ring_set *origin[SMALL] = {0}, *heir[SMALL] = {0};
    bool is_split = true, is_merge = true;

    for (uint32_t slot = 0; slot < SMALL; slot++) {
        const struct ring_set *from = ring_sets_of_slot(before, slot);
        const struct ring_set *to = ring_sets_of_slot(after, slot);
        const struct ring_set **first = &origin[after->of_slot[slot]];
        const struct ring_set **next = &heir[before->of_slot[slot]];

        is_split &= (*first == NULL || *first == from) && includes(to, from);
        is_merge &= (*next == NULL || *next == to) && includes(from, to);
        *first = from;
        *next = to;
        /* The members that have the keys can commit by themselves. */
        CHECK(to->quorum <= from->member_count);
        CHECK(ring_sets_find(before, to->id) == NULL);
    }
    CHECK(is_split || is_merge);
}

static void
expect_at_rest(const struct ring_sets *table, const struct ring_map *map)
{
    CHECK(ring_sets_match(table, map));
    for (uint32_t slot = 0; slot < SMALL; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        const struct ring_set *set = ring_sets_of_slot(table, slot);

        CHECK(set->quorum ==
              min_u64(table->rules.write_quorum, set->member_count / 2U + 1));
        CHECK(list->pending == RING_NOBODY ||
              ring_set_member_index(set, list->pending) >= 0);
        for (uint32_t i = 0; i < list->count && list->count < RING_OWNERS_MAX;
             i++) {
            CHECK(!ring_map_has_member(map, list->owners[i]) ||
                  ring_set_member_index(set, list->owners[i]) >= 0);
        }
        for (uint32_t i = 0; i < table->count; i++)
            CHECK(&table->sets[i] == set ||
                  !has_same_members_and_quorum(&table->sets[i], set));
    }
}

static void
change_at_random(struct make *make, struct ring_set_rules *rules,
                 uint32_t new_number)
{
    struct rng *rng = &make->rng;

    switch (rng_below(rng, 8)) {
    case 0:
    case 1: make_random(make, new_number, 0, 8)->dc += rng_below(rng, 2); break;
    case 2:
        if (make->count > 1)
            make_remove(make, (uint32_t)rng_below(rng, make->count));
        break;
    case 3: make->replicas.count = 1 + (uint32_t)rng_below(rng, 4); break;
    case 4: rules->write_quorum = 1 + (uint32_t)rng_below(rng, 5); break;
    case 5: rules->home_dc = rng_below(rng, 4); break;
    default: break;
    }
}

/* Each slot reaches its target owners in some later epoch. */
static void
move_some_slots(struct make *make, struct ring_list *current, bool moves_all)
{
    struct ring_map *target = make_map(make);

    for (uint32_t slot = 0; slot < SMALL; slot++) {
        if (moves_all || rng_below(&make->rng, 2) == 0)
            current[slot] = *ring_map_list(target, slot);
    }
    ring_map_free(target);
}

static void
run_history(uint64_t seed)
{
    struct make *make = small_ring(1 + (uint32_t)(seed % 5), 3, seed);
    struct ring_set_rules rules = usual;
    struct ring_list current[SMALL];
    struct ring_sets *table = NULL, *next;

    move_some_slots(make, current, true);
    advance(&table, make, rules);
    for (uint32_t i = 0; i < EPOCHS; i++) {
        struct ring_map *map;
        uint32_t steps = 0;

        change_at_random(make, &rules, 100 + i);
        move_some_slots(make, current, false);
        map = agreed(make, current, 1);
        while ((next = ring_sets_next(table, map, rules, table->epoch + 1))) {
            CHECK(++steps <= 8);
            expect_split_or_merge(table, next);
            ring_sets_free(table);
            table = round_trip(next, RING_SETS_BYTES_MAX);
            ring_sets_free(next);
        }
        expect_at_rest(table, map);
        ring_map_free(map);
    }
    ring_sets_free(table);
    make_free(make);
}

CASE(sets, random_histories_only_split_or_merge_and_reach_the_map)
{
    for (uint64_t seed = 1; seed <= SCALED(40, 8); seed++)
        run_history(seed);
}

CASE(sets, a_new_member_raises_the_quorum_only_after_it_was_filled)
{
    struct make *make = small_ring(1, 3, 1);
    struct ring_sets *table = NULL, *next;
    struct ring_map *map;

    advance(&table, make, usual);
    make_random(make, 2, 0, 8);
    map = agreed(make, NULL, 2);
    next = ring_sets_next(table, map, usual, 2);
    CHECK(next->count == 1 && next->sets[0].member_count == 2);
    CHECK(next->sets[0].quorum == 1);
    advance(&next, make, usual);
    CHECK(next->epoch == 3 && next->sets[0].quorum == 2);
    ring_map_free(map);
    ring_sets_free(next);
    ring_sets_free(table);
    make_free(make);
}

CASE(sets, there_is_no_table_while_a_slot_has_no_owner)
{
    struct make *make = make_new(SMALL, 3, 1);
    struct ring_sets *table = NULL;

    make_random(make, 1, 0, 0);
    advance(&table, make, usual);
    CHECK(table == NULL);
    make_free(make);
}

/* ---- rings of real size ---- */

CASE(sets, a_growing_ring_has_the_expected_sets_and_even_primaries)
{
    static const struct {
        uint32_t nodes, low, high;
    } sizes[] = {{3, 1, 1},
                 {5, 10, 10},
                 {12, 200, 220},
                 {30, 1400, 1650},
                 {100, 6000, 6400}};
    struct make *make = make_new(SLOT_COUNT, 3, 1);
    struct ring_sets *table = NULL;

    for (size_t i = 0; i < SCALED(ARRAY_LEN(sizes), 3); i++) {
        while (make->count < sizes[i].nodes)
            make_picked(make, make->count + 1, 0, 1, 64);
        advance(&table, make, usual);
        cr_assert(ge(u32, table->count, sizes[i].low));
        cr_assert(le(u32, table->count, sizes[i].high));
        if (make->count >= 12)
            cr_assert(le(dbl, peak_percent(table, make), 105));
        ring_sets_free(round_trip(table, 80 * 1000));
    }
    ring_sets_free(table);
    make_free(make);
}

/* Ten sets of unequal size leave little choice: the optimum is up to 110 %. */
FULL_CASE(sets, five_nodes_have_nearly_even_primaries)
{
    for (uint64_t seed = 1; seed <= SCALED(8, 3); seed++) {
        struct make *make = make_new(SLOT_COUNT, 3, seed);
        struct ring_sets *table = NULL;

        while (make->count < 5) {
            make_picked(make, make->count + 1, 0, 1, 64);
            advance(&table, make, usual);
        }
        cr_assert(le(dbl, peak_percent(table, make), 112));
        ring_sets_free(table);
        make_free(make);
    }
}

CASE(sets, primaries_follow_weights)
{
    struct make *make = make_new(2048, 3, 2);
    struct ring_sets *table = NULL;

    while (make->count < 12)
        make_picked(make, make->count + 1, 0, 1 + make->count % 2, 16);
    advance(&table, make, usual);
    cr_assert(le(dbl, peak_percent(table, make), 110));
    ring_sets_free(table);
    make_free(make);
}

CASE(sets, primaries_follow_the_home_and_spread_again_without_one)
{
    static const uint64_t homes[] = {1, 2, 0};
    struct make *make = make_new(2048, 0, 3);
    struct ring_sets *table = NULL;

    make->replicas =
        (struct ring_replicas){.dc_count = 2, .dcs = {{1, 3}, {2, 3}}};
    while (make->count < 10) {
        struct ring_member *member = make_random(make, make->count + 1, 0, 128);

        member->dc += member->number % 2;
    }
    for (size_t i = 0; i < ARRAY_LEN(homes); i++) {
        advance(&table, make, (struct ring_set_rules){2, homes[i], false});
        for (uint32_t j = 0; j < make->count; j++) {
            CHECK((slots_led(table, make->members[j].number) > 0) ==
                  (homes[i] == 0 || make->members[j].dc == homes[i]));
        }
        cr_assert(le(dbl, peak_percent(table, make), 120));
    }
    ring_sets_free(table);
    make_free(make);
}

CASE(sets, only_a_home_of_three_with_its_own_majority_votes_alone)
{
    static const struct {
        struct ring_set_rules rules;
        uint32_t electors;
    } steps[] = {{{2, 1, false}, 5}, {{2, 1, true}, 3}, {{3, 1, true}, 5},
                 {{1, 1, true}, 3},  {{2, 2, true}, 5}, {{2, 1, true}, 3},
                 {{2, 1, false}, 5}};
    struct make *make = make_new(SMALL, 0, 3);
    struct ring_sets *table = NULL;
    struct ring_map *map;

    make->replicas =
        (struct ring_replicas){.dc_count = 2, .dcs = {{1, 3}, {2, 2}}};
    while (make->count < 8) {
        struct ring_member *member = make_random(make, make->count + 1, 0, 8);

        member->dc += member->number % 2;
    }
    map = agreed(make, NULL, 1);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct ring_set_rules rules = steps[i].rules;

        advance(&table, make, rules);
        ring_sets_free(round_trip(table, RING_SETS_BYTES_MAX));
        for (uint32_t slot = 0; slot < SMALL; slot++) {
            const struct ring_set *set = ring_sets_of_slot(table, slot);
            uint32_t predicted = ring_list_electors(
                map, ring_map_list(map, slot),
                rules.only_home_votes ? rules.home_dc : 0, rules.write_quorum);

            CHECK(ring_set_electors(set) == steps[i].electors);
            CHECK((uint32_t)__builtin_popcount(predicted) == steps[i].electors);
            for (uint32_t k = 0; k < set->member_count; k++)
                CHECK(ring_set_is_elector(set, k) ||
                      ring_map_dc(map, set->members[k]) != rules.home_dc);
        }
    }
    ring_map_free(map);
    ring_sets_free(table);
    make_free(make);
}

/* ---- the encoding ---- */

/* clang-format off */
static const uint8_t sample[] = {
    7, 0, 0, 0, 0, 0, 0, 0, 0, 2, 2, /* epoch 7, no home, W = 2, two sets */
    3, 2, 1, 1, 2, 3,                /* nodes 1 to 3, Q = 2, node 2 preferred */
    1, 1, 0, 4,                      /* node 4 */
    3, 0, 4, 1, 1, 0,                /* runs of 3, 4 and 1 slots */
};
/* clang-format on */

CASE(sets, the_encoding_and_the_ids_are_a_fixed_format)
{
    struct ring_sets *table =
        ring_sets_decode(bytes_of(sample, sizeof(sample)), 8);
    struct buf encoded = {0};

    CHECK(table != NULL && table->count == 2);
    CHECK(ring_sets_of_slot(table, 3) == ring_sets_find(table, 7 * 16384 + 1));
    CHECK(primary_of(ring_sets_of_slot(table, 7)) == 2);
    CHECK(ring_sets_find(table, 7 * 16384 + 2) == NULL);
    ring_sets_encode(table, &encoded);
    CHECK(bytes_equal(buf_bytes(&encoded), bytes_of(sample, sizeof(sample))));
    buf_deinit(&encoded);
    ring_sets_free(table);
}

CASE(sets, malformed_tables_are_refused)
{
    static const struct {
        uint8_t at, value;
    } damage[] = {
        {0, 0},      /* epoch 0 */
        {9, 0},      /* W = 0 */
        {9, 10},     /* only-home-votes without a home */
        {10, 9},     /* more sets than slots */
        {12, 3},     /* Q above a majority */
        {13, 3},     /* the preferred primary is no member */
        {13, 3 * 8}, /* Q above a majority of the voters */
        {13, 7 * 8}, /* only learners */
        {13, 8 * 8}, /* a learner that is no member */
        {15, 1},     /* a member twice */
        {21, 4},     /* too many slots */
        {24, 0},     /* a run that continues the one before */
        {24, 2},     /* no such set */
    };
    uint8_t bytes[sizeof(sample) + 1] = {0};

    for (size_t i = 0; i < ARRAY_LEN(damage); i++) {
        memcpy(bytes, sample, sizeof(sample));
        bytes[damage[i].at] = damage[i].value;
        cr_assert(ring_sets_decode(bytes_of(bytes, sizeof(sample)), 8) == NULL,
                  "damage %zu", i);
    }
    memcpy(bytes, sample, sizeof(sample));
    for (size_t size = 0; size <= sizeof(bytes); size++)
        CHECK(size == sizeof(sample) ||
              ring_sets_decode(bytes_of(bytes, size), 8) == NULL);
}

CASE(sets, the_largest_table_fits_the_limit)
{
    struct ring_sets *table = set_table_new(SLOT_COUNT, SLOT_COUNT);

    table->epoch = SET_TABLE_EPOCH_MAX;
    table->rules = (struct ring_set_rules){RING_OWNERS_MAX, UINT64_MAX, true};
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        struct ring_set *set = &table->sets[slot];

        table->of_slot[slot] = (uint16_t)slot;
        set->quorum = 1;
        set->away = 0xfe;
        while (set->member_count < RING_OWNERS_MAX) {
            set->members[set->member_count] =
                (uint16_t)(1000 + set->member_count);
            set->member_count++;
        }
    }
    set_table_index(table);
    ring_sets_free(round_trip(table, RING_SETS_BYTES_MAX));
    ring_sets_free(table);
}

CASE(sets, a_first_table_has_no_pending_owners)
{
    struct make *make = small_ring(4, 3, 1);
    struct ring_list current[SMALL];
    struct ring_sets *table;
    struct ring_map *map;

    for (uint32_t slot = 0; slot < SMALL; slot++)
        current[slot] = (struct ring_list){.owners = {1, 2, 3}, .count = 3};
    map = agreed(make, current, 1);
    cr_assert(gt(u32, ring_map_pending(map, 4), 0));
    table = ring_sets_next(NULL, map, usual, 1);
    cr_assert(eq(u32, table->count, 1));
    cr_expect(eq(u32, table->sets[0].member_count, 3));
    cr_expect(lt(int, ring_set_member_index(&table->sets[0], 4), 0));
    ring_sets_free(table);
    ring_map_free(map);
    make_free(make);
}
