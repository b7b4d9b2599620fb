#include "ring/set_table.h"

#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

struct id_entry {
    uint64_t id;
    uint16_t index;
};

struct ring_sets *
set_table_new(uint32_t slot_count, uint32_t count)
{
    struct ring_sets *table = mem_must_zero(sizeof(*table));

    ASSERT(count > 0 && count <= slot_count && slot_count <= SLOT_COUNT);
    table->slot_count = slot_count;
    table->count = count;
    table->sets = mem_must_zero(count * sizeof(*table->sets));
    table->by_id = mem_must_zero(count * sizeof(*table->by_id));
    table->of_slot = mem_must_zero(slot_count * sizeof(*table->of_slot));
    table->move_numbers =
        mem_must_zero(slot_count * sizeof(*table->move_numbers));
    return table;
}

void
ring_sets_free(struct ring_sets *table)
{
    if (table == NULL) return;
    mem_free(table->sets);
    mem_free(table->by_id);
    mem_free(table->of_slot);
    mem_free(table->move_numbers);
    mem_free(table);
}

uint8_t
set_table_quorum(const struct ring_sets *table, const struct ring_set *set)
{
    return (uint8_t)min_u64(table->rules.write_quorum,
                            set->member_count / 2u + 1);
}

int
set_table_compare(const void *left, const void *right)
{
    const struct ring_set *a = left, *b = right;

    for (uint32_t i = 0; i < RING_OWNERS_MAX; i++) {
        if (a->members[i] != b->members[i])
            return a->members[i] - b->members[i];
    }
    return 0;
}

/* Every node must compute the same id, so this function is a format. */
static uint64_t
compute_id(const struct ring_set *set)
{
    uint64_t id = hash_mix(set->epoch, set->quorum);

    for (uint32_t i = 0; i < set->member_count; i++)
        id = hash_mix(id, set->members[i]);
    return id != 0 ? id : 1;
}

static int
compare_ids(const void *left, const void *right)
{
    const struct id_entry *a = left, *b = right;

    return (a->id > b->id) - (a->id < b->id);
}

void
set_table_index(struct ring_sets *table)
{
    struct id_entry *ids = mem_must_array(NULL, table->count, sizeof(*ids));

    for (uint32_t slot = 0; slot < table->slot_count; slot++)
        table->sets[table->of_slot[slot]].slot_count++;
    for (uint32_t i = 0; i < table->count; i++) {
        table->sets[i].id = compute_id(&table->sets[i]);
        ids[i] = (struct id_entry){table->sets[i].id, (uint16_t)i};
    }
    qsort(ids, table->count, sizeof(*ids), compare_ids);
    for (uint32_t i = 0; i < table->count; i++)
        table->by_id[i] = ids[i].index;
    mem_free(ids);
}

const struct ring_set *
ring_sets_find(const struct ring_sets *table, uint64_t id)
{
    uint32_t low = 0, high = table->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;
        const struct ring_set *set = &table->sets[table->by_id[middle]];

        if (set->id == id) return set;
        if (set->id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

int
ring_set_member_index(const struct ring_set *set, uint32_t number)
{
    for (int i = 0; i < set->member_count; i++) {
        if (set->members[i] == number) return i;
    }
    return -1;
}
