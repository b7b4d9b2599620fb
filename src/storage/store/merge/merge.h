/*
 * merge.h - merge strings, counters and tombstones.
 */
#ifndef STORAGE_STORE_MERGE_MERGE_H
#define STORAGE_STORE_MERGE_MERGE_H

#include "storage/store/state.h"

/* store_merge where neither the record nor the found entry is a collection. */
enum store_outcome merge_string(struct store *store, struct found *found,
                                const struct store_key *key,
                                const struct record *record, int64_t wall_ms,
                                struct stamp *by);
/* Replace the found entry by such a record, whatever their stamps. */
enum store_outcome merge_replace(struct store *store, struct found *found,
                                 const struct store_key *key,
                                 const struct record *record, int64_t wall_ms);
/* Count a conflict if this node wrote `object`, and it has lost to `record` in
 * a join at the primary. */
void merge_count_replaced(struct store *store, const struct store_key *key,
                          const struct object *object,
                          const struct record *record);
/* Drop the entry's cells that are at or below the slot's floor. Return true if
 * that removed the entry. Does not shrink the table. */
bool merge_apply_floor(struct store *store, struct found *found, uint64_t hash,
                       int64_t wall_ms);
/* Drop the siblings at or below the floor. With `is_expired`, first turn the
 * main write into a deletion. Return false if the caller must remove the entry.
 */
bool merge_prune_siblings(struct store *store, struct found *found,
                          uint64_t hash, bool is_expired);

#endif
