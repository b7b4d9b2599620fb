/*
 * Derive the next generation of replica sets. Each slot gets a description of
 * its next set, and slots with equal descriptions are grouped.
 */
#include "ring/sets.h"

#include "base/memory.h"
#include "ring/primaries.h"
#include "ring/set_table.h"

#include <stdlib.h>

enum { FOUNDER = 1 }; /* its node number */

/* Node numbers, ascending, then 0. */
struct group {
    uint16_t members[RING_OWNERS_MAX];
    uint16_t count;
};

/* Compared as bytes, so it has no padding. */
struct description {
    struct group group;
    uint16_t quorum, learners, away;
    /* In a split: the previous set, and the members that the slot will keep. */
    uint16_t origin;
    struct group kept;
    uint16_t kept_learners;
};

enum step {
    STEP_SORT,  /* split sets whose slots will keep different members */
    STEP_ADD,   /* split sets, and add members */
    STEP_MERGE, /* drop members, and merge sets */
};

static bool
has_member(const struct group *group, uint32_t number)
{
    for (uint32_t i = 0; i < group->count; i++) {
        if (group->members[i] == number) return true;
    }
    return false;
}

static void
add_member(struct group *group, uint16_t number)
{
    uint32_t at = group->count;

    if (at >= RING_OWNERS_MAX || has_member(group, number)) return;
    for (group->count++; at > 0 && group->members[at - 1] > number; at--)
        group->members[at] = group->members[at - 1];
    group->members[at] = number;
}

static bool
is_same_group(const struct group *a, const struct group *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

static struct group
present_members(const struct ring_sets *table, uint32_t slot)
{
    struct group group = {.count = 0};

    if (table != NULL) {
        const struct ring_set *set = ring_sets_of_slot(table, slot);

        memcpy(group.members, set->members, sizeof(group.members));
        group.count = set->member_count;
    }
    return group;
}

/* `replicas` may not name the founder's data centre. The founder then keeps the
 * slots until they have owners. */
static struct group
founder_without_copies(const struct ring_map *map)
{
    struct group group = {.count = 0};

    if (ring_map_has_member(map, FOUNDER) && ring_map_holds_none(map, FOUNDER))
        add_member(&group, FOUNDER);
    return group;
}

/* Removed nodes are not wanted, unless the slot has no other. If the group is
 * full, an owner that is about to leave gives way to the pending one. That one
 * has no keys, so it is in a first table only if the slot has no owner. */
static struct group
wanted_members(const struct ring_sets *table, const struct ring_map *map,
               uint32_t slot)
{
    const struct ring_list *list = ring_map_list(map, slot);
    struct group group = {.count = 0};

    if (list->pending != RING_NOBODY && table != NULL) {
        add_member(&group, list->pending);
        if (list->is_spreading) list = ring_map_target(map, slot);
    }
    for (uint32_t leaving = 0; leaving < 2; leaving++) {
        for (uint32_t i = 0; i < list->count; i++) {
            if (ring_map_has_member(map, list->owners[i]) &&
                (leaving || ring_map_will_own(map, slot, list->owners[i])))
                add_member(&group, list->owners[i]);
        }
    }
    if (group.count == 0 && list->pending != RING_NOBODY)
        add_member(&group, list->pending);
    if (group.count > 0) return group;
    return table != NULL ? present_members(table, slot)
                         : founder_without_copies(map);
}

/* The present members that are wanted, or all if none is. */
static struct group
kept_members(const struct group *present, const struct group *wanted)
{
    struct group kept = {.count = 0};

    for (uint32_t i = 0; i < present->count; i++) {
        if (has_member(wanted, present->members[i]))
            add_member(&kept, present->members[i]);
    }
    return kept.count > 0 ? kept : *present;
}

/* Return a bit for each member that a spreading slot is to gain. As voters,
 * they would raise the quorums before they can help to meet them. */
static uint16_t
find_learners(const struct group *group, const struct ring_list *list)
{
    uint32_t learners = 0;

    for (uint32_t i = 0; list->is_spreading && i < group->count; i++)
        learners |= (uint32_t)!ring_list_owns(list, group->members[i]) << i;
    return learners == (1U << group->count) - 1 ? 0 : (uint16_t)learners;
}

/* The first later slot that may differ in its owners or its set. */
static uint32_t
run_end(const struct ring_sets *table, const struct ring_map *map,
        uint32_t slot)
{
    uint32_t end = slot + ring_map_run(map, slot);

    for (uint32_t next = slot + 1; table != NULL && next < end; next++) {
        if (table->of_slot[next] != table->of_slot[slot]) return next;
    }
    return end;
}

/* Members are dropped before any is added. */
static enum step
choose_step(const struct ring_sets *previous, const struct ring_map *map)
{
    struct description *kept_by_set =
        mem_must_zero(previous->count * sizeof(*kept_by_set));
    bool is_mixed = false, drops = false, adds = false;

    for (uint32_t slot = 0; slot < previous->slot_count;
         slot = run_end(previous, map, slot)) {
        struct group present = present_members(previous, slot);
        struct group wanted = wanted_members(previous, map, slot);
        struct group kept = kept_members(&present, &wanted);
        struct description *of_set = &kept_by_set[previous->of_slot[slot]];
        uint16_t learners = find_learners(&kept, ring_map_list(map, slot));

        is_mixed |=
            of_set->kept.count > 0 && (!is_same_group(&of_set->kept, &kept) ||
                                       of_set->kept_learners != learners);
        drops |= !is_same_group(&kept, &present);
        adds |= !is_same_group(&kept, &wanted);
        of_set->kept = kept;
        of_set->kept_learners = learners;
    }
    mem_free(kept_by_set);
    if (is_mixed) return STEP_SORT;
    return adds && !drops ? STEP_ADD : STEP_MERGE;
}

/* Return a bit for each of these nodes that is in the data centre. */
static uint32_t
find_in_dc(const struct ring_map *map, const uint16_t *numbers, uint32_t count,
           uint64_t dc)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (ring_map_has_member(map, numbers[i]) &&
            ring_map_dc(map, numbers[i]) == dc)
            found |= 1U << i;
    }
    return found;
}

uint32_t
ring_list_electors(const struct ring_map *map, const struct ring_list *list,
                   uint64_t voting_dc, uint32_t write_quorum)
{
    uint32_t home = voting_dc != 0
                        ? find_in_dc(map, list->owners, list->count, voting_dc)
                        : 0;

    return home != 0 && ring_home_can_vote_alone(
                            (uint32_t)__builtin_popcount(home), write_quorum)
               ? home
               : (1U << list->count) - 1;
}

/* Return a bit for each member that only-home-votes leaves out. The home must
 * suffice without its new members, which have no copy yet. */
static uint16_t
find_away(const struct description *next, const struct group *kept,
          const struct ring_map *map, struct ring_set_rules rules)
{
    const struct group *group = &next->group;
    uint32_t home, filled = 0;

    if (!rules.only_home_votes) return 0;
    home = find_in_dc(map, group->members, group->count, rules.home_dc);
    for (uint32_t i = 0; i < group->count; i++)
        filled += ((home & ~(uint32_t)next->learners) >> i & 1) &&
                  has_member(kept, group->members[i]);
    if (!ring_home_can_vote_alone(filled, rules.write_quorum)) return 0;
    return (uint16_t)(((1U << group->count) - 1) & ~home);
}

/* A new member has no copy yet, so it does not raise the quorum. */
static struct description
describe(const struct ring_sets *previous, const struct ring_map *map,
         uint32_t slot, enum step step, struct ring_set_rules rules)
{
    struct group present = present_members(previous, slot);
    struct group wanted = wanted_members(previous, map, slot);
    struct group kept =
        previous != NULL ? kept_members(&present, &wanted) : wanted;
    const struct ring_list *list = ring_map_list(map, slot);
    struct description next = {.group = step == STEP_MERGE ? kept : present};
    uint32_t voters;

    next.learners = find_learners(&next.group, list);
    voters = next.group.count - (uint32_t)__builtin_popcount(next.learners);
    next.quorum = (uint16_t)min_u64(rules.write_quorum, voters / 2 + 1);
    next.away = find_away(&next, &kept, map, rules);
    if (step == STEP_MERGE) return next;
    next.origin = previous->of_slot[slot];
    next.kept = kept;
    next.kept_learners = find_learners(&kept, list);
    if (step == STEP_SORT) {
        /* A member that is about to be dropped may have no copy either. */
        next.quorum = ring_sets_of_slot(previous, slot)->quorum;
        next.learners = ring_sets_of_slot(previous, slot)->learners;
        next.away = ring_sets_of_slot(previous, slot)->away;
        return next;
    }
    for (uint32_t i = 0; i < wanted.count; i++)
        add_member(&next.group, wanted.members[i]);
    next.learners = find_learners(&next.group, list);
    next.away = find_away(&next, &kept, map, rules);
    return next;
}

static int
compare_descriptions(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct description));
}

/* Return the distinct descriptions, sorted. */
static struct description *
distinct(const struct description *of_slot, uint32_t slot_count,
         uint32_t *count)
{
    struct description *all = mem_must_array(NULL, slot_count, sizeof(*all));
    uint32_t runs = 0;

    for (uint32_t slot = 0; slot < slot_count; slot++) {
        if (runs == 0 ||
            compare_descriptions(&all[runs - 1], &of_slot[slot]) != 0)
            all[runs++] = of_slot[slot];
    }
    qsort(all, runs, sizeof(*all), compare_descriptions);
    *count = 1;
    for (uint32_t i = 1; i < runs; i++) {
        if (compare_descriptions(&all[*count - 1], &all[i]) != 0)
            all[(*count)++] = all[i];
    }
    return all;
}

static struct ring_sets *
group_slots(const struct description *of_slot, uint32_t slot_count)
{
    uint32_t count;
    struct description *all = distinct(of_slot, slot_count, &count);
    struct ring_sets *table = set_table_new(slot_count, count);

    for (uint32_t i = 0; i < count; i++) {
        struct ring_set *set = &table->sets[i];

        memcpy(set->members, all[i].group.members, sizeof(set->members));
        set->member_count = (uint8_t)all[i].group.count;
        set->quorum = (uint8_t)all[i].quorum;
        set->learners = (uint8_t)all[i].learners;
        set->away = (uint8_t)all[i].away;
        set->preferred = PRIMARY_UNCHOSEN;
    }
    for (uint32_t slot = 0; slot < slot_count; slot++) {
        const struct description *found = bsearch(
            &of_slot[slot], all, count, sizeof(*all), compare_descriptions);

        table->of_slot[slot] = (uint16_t)(found - all);
    }
    mem_free(all);
    return table;
}

/* Each set starts from the preferred primary of one of its slots. */
static void
inherit_primaries(struct ring_sets *table, const struct ring_sets *previous)
{
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        const struct ring_set *old = ring_sets_of_slot(previous, slot);
        struct ring_set *set = &table->sets[table->of_slot[slot]];
        int index = ring_set_member_index(set, old->members[old->preferred]);

        if (index >= 0) set->preferred = (uint8_t)index;
    }
}

/* A set that has exactly its target owners starts from the planned primary. */
static void
adopt_planned_primaries(struct ring_sets *table, const struct ring_map *map)
{
    for (uint32_t slot = 0; slot < table->slot_count;
         slot = run_end(table, map, slot)) {
        const struct ring_list *target = ring_map_target(map, slot);
        struct ring_set *set = &table->sets[table->of_slot[slot]];
        bool has_arrived = ring_set_voters(set) == target->count;

        for (uint32_t i = 0; i < set->member_count; i++)
            has_arrived &= ring_list_owns(target, set->members[i]);
        if (has_arrived)
            set->preferred =
                (uint8_t)ring_set_member_index(set, target->owners[0]);
    }
}

static bool
is_unchanged(const struct ring_sets *table, const struct ring_sets *previous)
{
    if (table->count != previous->count ||
        table->rules.home_dc != previous->rules.home_dc ||
        table->rules.only_home_votes != previous->rules.only_home_votes ||
        table->rules.write_quorum != previous->rules.write_quorum)
        return false;
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        const struct ring_set *set = ring_sets_of_slot(table, slot);
        const struct ring_set *old = ring_sets_of_slot(previous, slot);

        if (set->quorum != old->quorum || set->learners != old->learners ||
            set->away != old->away ||
            memcmp(set->members, old->members, sizeof(set->members)) != 0)
            return false;
    }
    return true;
}

struct ring_sets *
ring_sets_next(const struct ring_sets *previous, const struct ring_map *map,
               struct ring_set_rules rules, uint64_t epoch)
{
    uint32_t slot_count = ring_map_slot_count(map);
    enum step step = previous != NULL ? choose_step(previous, map) : STEP_MERGE;
    struct description *of_slot =
        mem_must_array(NULL, slot_count, sizeof(*of_slot));
    struct ring_sets *table = NULL;
    bool has_owners = true;

    ASSERT(rules.write_quorum > 0 && rules.write_quorum <= RING_OWNERS_MAX);
    ASSERT(epoch > (previous != NULL ? previous->epoch : 0));
    for (uint32_t slot = 0; slot < slot_count;) {
        struct description next = describe(previous, map, slot, step, rules);

        has_owners &= next.group.count > 0;
        for (uint32_t end = run_end(previous, map, slot); slot < end; slot++)
            of_slot[slot] = next;
    }
    if (has_owners && epoch <= SET_TABLE_EPOCH_MAX)
        table = group_slots(of_slot, slot_count);
    mem_free(of_slot);
    if (table == NULL) return NULL;
    table->epoch = epoch;
    table->rules = rules;
    if (previous != NULL && is_unchanged(table, previous)) {
        ring_sets_free(table);
        return NULL;
    }
    set_table_index(table);
    if (previous != NULL) inherit_primaries(table, previous);
    if (ring_map_plans_primaries(map)) adopt_planned_primaries(table, map);
    primaries_choose(table, map);
    return table;
}

bool
ring_sets_match(const struct ring_sets *table, const struct ring_map *map)
{
    for (uint32_t slot = 0; slot < table->slot_count;
         slot = run_end(table, map, slot)) {
        struct group present = present_members(table, slot);
        struct group wanted = wanted_members(table, map, slot);

        if (!is_same_group(&present, &wanted)) return false;
    }
    return true;
}
