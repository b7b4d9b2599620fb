/*
 * Derive the next table of replica sets, and compare two tables.
 */
#include "ring/sets.h"

#include "base/memory.h"
#include "ring/primaries.h"
#include "ring/set_table.h"

#include <stdlib.h>

/* Return a set in which only the members are filled in. */
static struct ring_set
members_of(const struct ring_list *list)
{
    struct ring_set set = {.member_count = list->count};

    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t at = i;

        for (; at > 0 && set.members[at - 1] > list->owners[i]; at--)
            set.members[at] = set.members[at - 1];
        set.members[at] = list->owners[i];
    }
    return set;
}

static const struct ring_set *
find_members(const struct ring_sets *table, const struct ring_set *members)
{
    return bsearch(members, table->sets, table->count, sizeof(*table->sets),
                   set_table_compare);
}

/* Return a table with only members and of_slot, or NULL if a slot has no owner.
 */
static struct ring_sets *
group_slots(const struct ring_map *map)
{
    uint32_t slot_count = ring_map_slot_count(map), runs = 0, count = 0;
    struct ring_set *sets = mem_must_array(NULL, slot_count, sizeof(*sets));
    struct ring_sets *table = NULL;

    for (uint32_t slot = 0; slot < slot_count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (slot == 0 || list != ring_map_list(map, slot - 1))
            sets[runs++] = members_of(list);
    }
    qsort(sets, runs, sizeof(*sets), set_table_compare);
    for (uint32_t i = 0; i < runs; i++) {
        if (count == 0 || set_table_compare(&sets[count - 1], &sets[i]) != 0)
            sets[count++] = sets[i];
    }
    if (count > 0 && sets[0].member_count > 0) {
        table = set_table_new(slot_count, count);
        memcpy(table->sets, sets, count * sizeof(*sets));
        for (uint32_t slot = 0; slot < slot_count; slot++) {
            struct ring_set members = members_of(ring_map_list(map, slot));

            table->of_slot[slot] =
                (uint16_t)(find_members(table, &members) - table->sets);
        }
    }
    mem_free(sets);
    return table;
}

/* A set continues only if the previous table has its members and quorum. One
 * that was ever without slots therefore returns with another identity. */
static void
identify(struct ring_set *set, const struct ring_sets *table,
         const struct ring_sets *previous)
{
    const struct ring_set *old =
        previous != NULL ? find_members(previous, set) : NULL;

    set->quorum = set_table_quorum(table, set);
    set->epoch =
        old != NULL && old->quorum == set->quorum ? old->epoch : table->epoch;
    set->preferred = old != NULL ? old->preferred : PRIMARY_UNCHOSEN;
}

static bool
is_in_other_set(const struct ring_sets *a, const struct ring_sets *b,
                uint32_t slot)
{
    return ring_sets_of_slot(a, slot)->id != ring_sets_of_slot(b, slot)->id;
}

struct ring_sets *
ring_sets_next(const struct ring_sets *previous, const struct ring_map *map,
               struct ring_set_rules rules)
{
    struct ring_sets *table = group_slots(map);

    ASSERT(rules.write_quorum > 0 && rules.write_quorum <= RING_OWNERS_MAX);
    if (table == NULL) return NULL;
    table->epoch = ring_map_epoch(map);
    table->rules = rules;
    for (uint32_t i = 0; i < table->count; i++)
        identify(&table->sets[i], table, previous);
    set_table_index(table);
    primaries_choose(table, map);
    if (previous == NULL) return table;

    ASSERT(previous->epoch < table->epoch);
    ASSERT(previous->slot_count == table->slot_count);
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        table->move_numbers[slot] = previous->move_numbers[slot] +
                                    is_in_other_set(previous, table, slot);
    }
    return table;
}

/* The slots of one move differ only in the low 16 bits of this key. */
static uint64_t
move_key(uint64_t from, uint64_t to, bool is_direct, uint32_t slot)
{
    return from << 48 | to << 32 | (uint64_t)is_direct << 16 | slot;
}

static int
compare_keys(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

struct ring_moves
ring_moves_between(const struct ring_sets *before,
                   const struct ring_sets *after)
{
    uint64_t *keys = mem_must_array(NULL, after->slot_count, sizeof(*keys));
    struct ring_moves result = {0};
    uint32_t count = 0;

    ASSERT(before->slot_count == after->slot_count);
    for (uint32_t slot = 0; slot < after->slot_count; slot++) {
        uint64_t steps = after->move_numbers[slot] - before->move_numbers[slot];
        bool is_elsewhere = is_in_other_set(before, after, slot);

        if (steps == 0 && !is_elsewhere) continue;
        keys[count++] = move_key(before->of_slot[slot], after->of_slot[slot],
                                 steps == 1 && is_elsewhere, slot);
    }
    qsort(keys, count, sizeof(*keys), compare_keys);
    result.slots = mem_must_array(NULL, count + 1, sizeof(*result.slots));
    result.moves = mem_must_array(NULL, count + 1, sizeof(*result.moves));
    for (uint32_t i = 0; i < count; i++) {
        uint16_t slot = (uint16_t)keys[i];

        if (i == 0 || keys[i] >> 16 != keys[i - 1] >> 16) {
            result.moves[result.count++] =
                (struct ring_move){.from = ring_sets_of_slot(before, slot),
                                   .to = ring_sets_of_slot(after, slot),
                                   .is_direct = keys[i] >> 16 & 1,
                                   .slots = &result.slots[i]};
        }
        result.slots[i] = slot;
        result.moves[result.count - 1].slot_count++;
    }
    mem_free(keys);
    return result;
}

void
ring_moves_deinit(struct ring_moves *moves)
{
    mem_free(moves->moves);
    mem_free(moves->slots);
    *moves = (struct ring_moves){0};
}
