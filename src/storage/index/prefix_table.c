/*
 * prefix_table.c - a sorted table of the indexes' prefixes.
 *
 * Every prefix of a key is also a prefix of the last entry that is not above
 * the key. So one binary search, and that entry's links, find them all.
 */
#include "storage/index/prefix_table.h"

#include "base/memory.h"
#include "storage/index/index_state.h"

#include <stdlib.h>

static const struct prefix_entry *
first_covering(const struct prefix_entry *entry, struct bytes key)
{
    while (
        entry != NULL &&
        (entry->prefix.size > key.size ||
         !bytes_equal(entry->prefix, bytes_of(key.data, entry->prefix.size))))
        entry = entry->shorter;
    return entry;
}

struct prefix_table *
prefix_table_new(struct index *const *indexes, size_t count)
{
    struct prefix_table *table;
    struct prefix_entry *entries;
    size_t total = 0;

    for (size_t i = 0; i < count; i++)
        total += indexes[i]->schema->prefix_count;
    table = mem_must_zero(sizeof(*table) + total * sizeof(*entries));
    entries = table->entries;
    for (size_t i = 0; i < count; i++)
        for (uint32_t at = 0; at < indexes[i]->schema->prefix_count; at++)
            entries[table->count++] = (struct prefix_entry){
                indexes[i]->schema->prefixes[at], indexes[i], NULL};
    qsort(entries, total, sizeof(*entries), words_compare);
    for (size_t i = 1; i < total; i++)
        entries[i].shorter = first_covering(&entries[i - 1], entries[i].prefix);
    return table;
}

const struct prefix_entry *
prefix_table_find(const struct prefix_table *table, struct bytes key)
{
    size_t low = 0, high = table != NULL ? table->count : 0;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (bytes_compare(table->entries[middle].prefix, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? first_covering(&table->entries[low - 1], key) : NULL;
}
