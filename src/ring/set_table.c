#include "ring/set_table.h"

#include "base/memory.h"

static_assert(SLOT_COUNT <= 1 << RING_SET_INDEX_BITS, "a set for each slot");

struct ring_sets *
set_table_new(uint32_t slot_count, uint32_t count)
{
    struct ring_sets *table = mem_must_zero(sizeof(*table));

    ASSERT(count > 0 && count <= slot_count && slot_count <= SLOT_COUNT);
    table->slot_count = slot_count;
    table->count = count;
    table->sets = mem_must_zero(count * sizeof(*table->sets));
    table->of_slot = mem_must_zero(slot_count * sizeof(*table->of_slot));
    return table;
}

struct ring_sets *
ring_sets_copy(const struct ring_sets *table)
{
    struct ring_sets *copy;

    if (table == NULL) return NULL;
    copy = set_table_new(table->slot_count, table->count);
    copy->epoch = table->epoch;
    copy->rules = table->rules;
    memcpy(copy->sets, table->sets, table->count * sizeof(*table->sets));
    memcpy(copy->of_slot, table->of_slot,
           table->slot_count * sizeof(*table->of_slot));
    return copy;
}

void
ring_sets_free(struct ring_sets *table)
{
    if (table == NULL) return;
    mem_free(table->sets);
    mem_free(table->of_slot);
    mem_free(table);
}

void
set_table_index(struct ring_sets *table)
{
    for (uint32_t slot = 0; slot < table->slot_count; slot++)
        table->sets[table->of_slot[slot]].slot_count++;
    for (uint32_t i = 0; i < table->count; i++)
        table->sets[i].id = table->epoch << RING_SET_INDEX_BITS | i;
}

const struct ring_set *
ring_sets_find(const struct ring_sets *table, uint64_t id)
{
    if (table == NULL || ring_set_epoch(id) != table->epoch ||
        ring_set_index(id) >= table->count)
        return NULL;
    return &table->sets[ring_set_index(id)];
}

int
ring_set_member_index(const struct ring_set *set, uint32_t number)
{
    for (int i = 0; i < set->member_count; i++) {
        if (set->members[i] == number) return i;
    }
    return -1;
}
