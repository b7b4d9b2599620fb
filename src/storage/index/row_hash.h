/*
 * row_hash.h - find a key's row by linear hashing. For row_table.c.
 */
#ifndef STORAGE_INDEX_ROW_HASH_H
#define STORAGE_INDEX_ROW_HASH_H

#include "storage/index/row_table.h"

/* The table must have a bucket. */
void row_hash_link(struct row_table *table, struct row *row);
void row_hash_unlink(struct row_table *table, const struct row *row);
/* Add one bucket, if there is memory. */
void row_hash_grow(struct row_table *table);
/* Remove the buckets that too few rows are left for. */
void row_hash_shrink(struct row_table *table);

#endif
