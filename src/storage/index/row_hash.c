#include "storage/index/row_hash.h"

#include "base/memory.h"

enum { BUCKETS_LEAST = 16 };

/* The power of two that is at most the number of buckets. */
static size_t
low_buckets(const struct row_table *table)
{
    return (size_t)1 << (63 - __builtin_clzll(table->bucket_count));
}

static struct row **
bucket_of(const struct row_table *table, uint64_t hash)
{
    size_t low = low_buckets(table), at = hash & (2 * low - 1);

    return &table->buckets[at < table->bucket_count ? at : at - low];
}

void
row_hash_link(struct row_table *table, struct row *row)
{
    struct row **bucket = bucket_of(table, row->hash);

    row->next = *bucket;
    *bucket = row;
}

void
row_hash_unlink(struct row_table *table, const struct row *row)
{
    struct row **link = bucket_of(table, row->hash);

    while (*link != row)
        link = &(*link)->next;
    *link = row->next;
}

static void
link_all(struct row_table *table, struct row *row)
{
    for (struct row *next; row != NULL; row = next) {
        next = row->next;
        row_hash_link(table, row);
    }
}

static bool
resize_buckets(struct row_table *table, size_t room)
{
    struct row **buckets =
        mem_try_resize(table->buckets, room * sizeof(struct row *));

    if (buckets == NULL) return false;
    table->buckets = buckets;
    table->bucket_room = room;
    return true;
}

/* One bucket splits at a time, so no write waits for a whole table. Without
 * memory, the buckets get fuller. */
void
row_hash_grow(struct row_table *table)
{
    struct row *rows = NULL;

    if (table->bucket_count == table->bucket_room &&
        !resize_buckets(table, max_u64(2 * table->bucket_room, BUCKETS_LEAST)))
        return;
    if (table->bucket_count > 0) {
        size_t from = table->bucket_count - low_buckets(table);

        rows = table->buckets[from];
        table->buckets[from] = NULL;
    }
    table->buckets[table->bucket_count++] = NULL;
    link_all(table, rows);
}

void
row_hash_shrink(struct row_table *table)
{
    while (table->bucket_count > 2 * row_table_count(table) + 1)
        link_all(table, table->buckets[--table->bucket_count]);
    if (table->bucket_room > 4 * table->bucket_count + BUCKETS_LEAST)
        (void)resize_buckets(table, table->bucket_room / 2);
}

struct row *
row_table_find(const struct row_table *table, uint32_t slot, uint64_t hash)
{
    struct row *row = table->bucket_count > 0 ? *bucket_of(table, hash) : NULL;

    /* While a key moves, it is in two slots. */
    while (row != NULL &&
           (row->hash != hash || row_block_of(row)->slots[row->at] != slot))
        row = row->next;
    return row;
}
