/*
 * Tables of replica sets: identities, moves, primaries and the encoding.
 */
#include "make.h"
#include "ring/sets.h"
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

/* The next table, with every slot at its target owners. */
static struct ring_sets *
derive(const struct ring_sets *previous, const struct make *make,
       struct ring_set_rules rules)
{
    struct ring_map *map =
        agreed(make, NULL, previous != NULL ? previous->epoch + 1 : 1);
    struct ring_sets *table = ring_sets_next(previous, map, rules);

    ring_map_free(map);
    return table;
}

static void
advance(struct ring_sets **table, const struct make *make,
        struct ring_set_rules rules)
{
    struct ring_sets *next = derive(*table, make, rules);

    ring_sets_free(*table);
    *table = next;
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
    for (uint32_t slot = 0; slot < a->slot_count; slot++) {
        const struct ring_set *x = ring_sets_of_slot(a, slot);
        const struct ring_set *y = ring_sets_of_slot(b, slot);

        CHECK(x->id == y->id && x->epoch == y->epoch);
        CHECK(has_same_members_and_quorum(x, y));
        CHECK(x->preferred == y->preferred && x->slot_count == y->slot_count);
        CHECK(a->move_numbers[slot] == b->move_numbers[slot]);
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

/* 2: present and at home; 1: present; 0: removed. */
static uint32_t
rank_of(const struct make *make, uint32_t number, uint64_t home)
{
    for (uint32_t i = 0; i < make->count; i++) {
        if (make->members[i].number == number)
            return make->members[i].dc == home ? 2 : 1;
    }
    return 0;
}

static void
expect_matches_map(const struct ring_sets *table, const struct ring_map *map,
                   const struct make *make)
{
    uint32_t slots[SMALL] = {0}, w = table->rules.write_quorum;
    uint64_t home = table->rules.home_dc;

    for (uint32_t slot = 0; slot < SMALL; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        const struct ring_set *set = ring_sets_of_slot(table, slot);

        slots[table->of_slot[slot]]++;
        CHECK(set->member_count == list->count);
        CHECK(set->quorum == min_u64(w, list->count / 2u + 1));
        CHECK(set->preferred < set->member_count);
        CHECK(ring_set_member_index(set, list->pending) == -1);
        for (uint32_t i = 0; i < list->count; i++) {
            CHECK(ring_list_owns(list, set->members[i]));
            CHECK(ring_set_member_index(set, set->members[i]) == (int)i);
            CHECK(i == 0 || set->members[i - 1] < set->members[i]);
            CHECK(rank_of(make, set->members[i], home) <=
                  rank_of(make, primary_of(set), home));
        }
    }
    for (uint32_t i = 0; i < table->count; i++) {
        const struct ring_set *set = &table->sets[i];

        CHECK(set->slot_count == slots[i] && slots[i] > 0);
        CHECK(ring_sets_find(table, set->id) == set);
        for (uint32_t j = 0; j < i; j++)
            CHECK(!has_same_members_and_quorum(set, &table->sets[j]));
    }
}

/* A set is either in the table before, or has an id that was never used. */
static void
expect_identities(struct ring_sets *const *tables, uint32_t last)
{
    for (uint32_t i = 0; i < tables[last]->count; i++) {
        const struct ring_set *set = &tables[last]->sets[i], *old = NULL;

        for (uint32_t j = 0; last > 0 && j < tables[last - 1]->count; j++) {
            if (has_same_members_and_quorum(set, &tables[last - 1]->sets[j]))
                old = &tables[last - 1]->sets[j];
        }
        if (old != NULL) {
            CHECK(set->id == old->id && set->epoch == old->epoch);
            continue;
        }
        CHECK(set->epoch == tables[last]->epoch);
        for (uint32_t j = 0; j < last; j++)
            CHECK(ring_sets_find(tables[j], set->id) == NULL);
    }
}

static void
expect_moves(struct ring_sets *const *tables, uint32_t first, uint32_t last)
{
    struct ring_moves moves = ring_moves_between(tables[first], tables[last]);
    const struct ring_move *move_of[SMALL] = {NULL};

    for (uint32_t i = 0; i < moves.count; i++) {
        const struct ring_move *move = &moves.moves[i];

        CHECK(move->slot_count > 0);
        for (const struct ring_move *other = moves.moves; other < move; other++)
            CHECK(other->from != move->from || other->to != move->to ||
                  other->is_direct != move->is_direct);
        for (uint32_t j = 0; j < move->slot_count; j++) {
            CHECK(j == 0 || move->slots[j - 1] < move->slots[j]);
            CHECK(move_of[move->slots[j]] == NULL);
            move_of[move->slots[j]] = move;
        }
    }
    for (uint32_t slot = 0; slot < SMALL; slot++) {
        const struct ring_move *move = move_of[slot];
        uint32_t steps = 0;

        for (uint32_t i = first; i < last; i++) {
            steps += !has_same_members_and_quorum(
                ring_sets_of_slot(tables[i], slot),
                ring_sets_of_slot(tables[i + 1], slot));
        }
        CHECK(tables[last]->move_numbers[slot] ==
              tables[first]->move_numbers[slot] + steps);
        CHECK((move != NULL) == (steps > 0));
        if (move == NULL) continue;
        CHECK(move->from == ring_sets_of_slot(tables[first], slot));
        CHECK(move->to == ring_sets_of_slot(tables[last], slot));
        CHECK(move->is_direct == (steps == 1));
    }
    ring_moves_deinit(&moves);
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
    case 3: make->replicas.count = 1 + (uint32_t)rng_below(rng, 8); break;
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
    struct make *make = small_ring(1 + (uint32_t)(seed % 6), 3, seed);
    struct ring_sets *tables[EPOCHS], *decoded = NULL;
    struct ring_set_rules rules = usual;
    struct ring_list current[SMALL];
    uint64_t epoch = 0;

    for (uint32_t i = 0; i < EPOCHS; i++) {
        struct ring_sets *elsewhere;
        struct ring_map *map;

        move_some_slots(make, current, i == 0);
        change_at_random(make, &rules, RING_NUMBERS - 1 - i);
        epoch += rng_below(&make->rng, 10) == 0 ? UINT64_C(1) << 40 : 1;
        map = agreed(make, current, epoch);
        tables[i] = ring_sets_next(i > 0 ? tables[i - 1] : NULL, map, rules);
        CHECK(tables[i]->epoch == epoch);
        expect_matches_map(tables[i], map, make);
        expect_identities(tables, i);
        expect_moves(tables, i > 0 ? i - 1 : 0, i);
        expect_moves(tables, (uint32_t)rng_below(&make->rng, i + 1), i);

        /* A node that has only decoded the last table derives the same one. */
        elsewhere = ring_sets_next(decoded, map, rules);
        expect_equal(tables[i], elsewhere);
        ring_sets_free(elsewhere);
        ring_sets_free(decoded);
        decoded = round_trip(tables[i], RING_SETS_BYTES_MAX);
        ring_map_free(map);
    }
    for (uint32_t i = 0; i < EPOCHS; i++)
        ring_sets_free(tables[i]);
    ring_sets_free(decoded);
    make_free(make);
}

CASE(sets, random_histories_keep_identities_and_list_every_move)
{
    for (uint64_t seed = 0; seed < (is_full_run() ? 200 : 24); seed++)
        run_history(seed);
}

/* ---- single rules ---- */

CASE(sets, a_set_that_was_empty_returns_with_another_identity)
{
    struct make *make = small_ring(3, 3, 1);
    struct ring_sets *first = derive(NULL, make, usual);
    struct ring_sets *table;
    struct ring_moves moves;

    make->members[2].number = 4;
    table = derive(first, make, usual);
    make->members[2].number = 3;
    advance(&table, make, usual);
    cr_assert(has_same_members_and_quorum(first->sets, table->sets));
    cr_assert(eq(u64, table->sets[0].epoch, 3));
    cr_assert(ring_sets_find(table, first->sets[0].id) == NULL);
    cr_assert(eq(u64, table->move_numbers[0], 2));
    moves = ring_moves_between(first, table);
    cr_assert(moves.count == 1 && !moves.moves[0].is_direct);
    cr_assert(eq(u32, moves.moves[0].slot_count, SMALL));
    ring_moves_deinit(&moves);
    ring_sets_free(table);
    ring_sets_free(first);
    make_free(make);
}

CASE(sets, a_new_write_quorum_moves_slots_only_if_the_commit_quorum_changes)
{
    static const struct {
        uint32_t w, quorum;
        uint64_t moves;
    } steps[] = {{2, 2, 0}, {3, 2, 0}, {1, 1, 1}, {8, 2, 2}};
    struct make *make = small_ring(3, 3, 1);
    struct ring_sets *table = NULL;

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        advance(&table, make, (struct ring_set_rules){steps[i].w, 0});
        cr_assert(eq(u32, table->sets[0].quorum, steps[i].quorum));
        cr_assert(eq(u64, table->move_numbers[SMALL - 1], steps[i].moves));
    }
    ring_sets_free(table);
    make_free(make);
}

/* After a forced recovery, a node may hold a table that the ring abandoned. */
CASE(sets, slots_in_another_set_have_moved_even_with_equal_move_numbers)
{
    struct make *make = small_ring(3, 3, 1);
    struct ring_sets *abandoned = derive(NULL, make, usual), *forced;
    struct ring_moves moves;

    make_remove(make, 0);
    forced = derive(NULL, make, usual);
    moves = ring_moves_between(abandoned, forced);
    cr_assert(moves.count == 1 && !moves.moves[0].is_direct);
    ring_moves_deinit(&moves);
    ring_sets_free(forced);
    ring_sets_free(abandoned);
    make_free(make);
}

CASE(sets, there_is_no_table_while_a_slot_has_no_owner)
{
    struct make *make = small_ring(1, 3, 1);

    make_joining(make, 0);
    make_serve(make, 0, 5);
    cr_assert(derive(NULL, make, usual) == NULL);
    make_free(make);
}

/* ---- rings of real size ---- */

/* Slots that have kept their set but not their primary. */
static uint32_t
slots_handed_over(const struct ring_sets *before, const struct ring_sets *after)
{
    uint32_t slots = 0;

    for (uint32_t i = 0; i < after->count; i++) {
        const struct ring_set *set = &after->sets[i];
        const struct ring_set *old = ring_sets_find(before, set->id);

        if (old != NULL && old->preferred != set->preferred)
            slots += set->slot_count;
    }
    return slots;
}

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
        struct ring_sets *before;

        while (make->count < sizes[i].nodes - 1)
            make_picked(make, make->count + 1, 0, 1, 64);
        advance(&table, make, usual);
        before = table;
        make_picked(make, make->count + 1, 0, 1, 64);
        table = derive(before, make, usual);
        cr_assert(ge(u32, table->count, sizes[i].low));
        cr_assert(le(u32, table->count, sizes[i].high));
        if (make->count >= 12) {
            cr_assert(le(dbl, peak_percent(table, make), 105));
            cr_assert(
                le(u32, slots_handed_over(before, table), SLOT_COUNT / 20));
        }
        ring_sets_free(before);

        before = round_trip(table, 80 * 1000);
        advance(&table, make, usual);
        cr_assert(eq(u32, slots_handed_over(before, table), 0));
        ring_sets_free(before);
    }
    ring_sets_free(table);
    make_free(make);
}

/* Ten sets of unequal size leave little choice: the optimum is up to 110 %. */
CASE(sets, five_nodes_have_nearly_even_primaries)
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
    struct ring_sets *table;

    while (make->count < 12)
        make_picked(make, make->count + 1, 0, 1 + make->count % 2, 16);
    table = derive(NULL, make, usual);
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
        advance(&table, make, (struct ring_set_rules){2, homes[i]});
        for (uint32_t j = 0; j < make->count; j++) {
            CHECK((slots_led(table, make->members[j].number) > 0) ==
                  (homes[i] == 0 || make->members[j].dc == homes[i]));
        }
        cr_assert(le(dbl, peak_percent(table, make), 120));
        for (uint32_t slot = 0; slot < table->slot_count; slot++)
            CHECK(table->move_numbers[slot] == 0);
    }
    ring_sets_free(table);
    make_free(make);
}

/* ---- the encoding ---- */

/* clang-format off */
static const uint8_t sample[] = {
    7, 0, 0, 0, 0, 0, 0, 0, 0, 2, 2, /* epoch 7, no home, W = 2, two sets */
    6, 3, 0, 1, 2, 3,                /* at 11: {1, 2, 3} of epoch 1 */
    0, 3, 2, 1, 2, 4,                /* at 17: {1, 2, 4} of epoch 7 */
    5, 0, 0,                         /* at 23: five slots that never moved */
    3, 1, 1,                         /* at 26: three that moved once */
};
/* clang-format on */

CASE(sets, the_encoding_and_the_ids_are_a_fixed_format)
{
    struct ring_sets *table =
        ring_sets_decode(bytes_of(sample, sizeof(sample)), 8);

    CHECK(table != NULL);
    cr_assert(eq(u64, ring_sets_of_slot(table, 4)->epoch, 1));
    cr_assert(
        eq(u64, ring_sets_of_slot(table, 4)->id, UINT64_C(0x64add9c5929f2108)));
    cr_assert(eq(u32, primary_of(ring_sets_of_slot(table, 5)), 4));
    cr_assert(eq(u64, table->move_numbers[7], 1));
    ring_sets_free(table);
}

CASE(sets, malformed_tables_are_refused)
{
    static const struct {
        uint8_t at, value;
        const char *fault;
    } edits[] = {
        {9, 0, "W of 0"},
        {9, 9, "W above the limit"},
        {10, 0, "no sets"},
        {10, 9, "more sets than slots"},
        {11, 8, "created before epoch 0"},
        {12, 0, "no members"},
        {12, 9, "too many members"},
        {13, 3, "primary is no member"},
        {14, 0, "node number 0"},
        {15, 1, "repeated member"},
        {16, 4, "two sets with the same members"},
        {16, 5, "sets out of order"},
        {23, 0, "empty run"},
        {26, 2, "too few slots"},
        {26, 4, "too many slots"},
        {27, 0, "set without slots"},
        {27, 2, "unknown set"},
        {28, 8, "more moves than epochs"},
    };
    uint8_t bytes[sizeof(sample) + 1] = {0};

    for (size_t i = 0; i < ARRAY_LEN(edits); i++) {
        memcpy(bytes, sample, sizeof(sample));
        bytes[edits[i].at] = edits[i].value;
        cr_assert(ring_sets_decode(bytes_of(bytes, sizeof(sample)), 8) == NULL,
                  "%s", edits[i].fault);
    }
    memcpy(bytes, sample, sizeof(sample));
    for (size_t size = 0; size <= sizeof(bytes); size++) {
        if (size != sizeof(sample))
            cr_assert(ring_sets_decode(bytes_of(bytes, size), 8) == NULL);
    }
}

CASE(sets, the_largest_table_fits_the_limit)
{
    struct make *make = make_new(SLOT_COUNT, RING_OWNERS_MAX, 4);
    struct ring_list *current = mem_must_zero(SLOT_COUNT * sizeof(*current));
    struct ring_sets *first, *table;
    struct ring_map *map;

    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        current[slot].count = RING_OWNERS_MAX;
        for (uint32_t i = 0; i < RING_OWNERS_MAX; i++) {
            current[slot].owners[i] =
                (uint16_t)(256 * (i + 1) + (slot >> 2 * i & 3));
        }
    }
    map = agreed(make, current, 1);
    first = ring_sets_next(NULL, map, usual);
    ring_map_free(map);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
        first->move_numbers[slot] = INT64_MAX;
    map = agreed(make, current, INT64_MAX);
    table = ring_sets_next(first, map, usual);
    cr_assert(eq(u32, table->count, SLOT_COUNT));
    ring_sets_free(round_trip(table, RING_SETS_BYTES_MAX));
    ring_sets_free(table);
    ring_sets_free(first);
    ring_map_free(map);
    mem_free(current);
    make_free(make);
}
