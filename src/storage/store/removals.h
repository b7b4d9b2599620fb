/*
 * removals.h - the entries that have recently left their slots, for WATCH.
 *
 * The table has a fixed size, and keeps the newest stamps by slot and key hash.
 * Older ones merge into bounds. So an answer may be too high, but never too
 * low. Any thread may call these functions, under any lock.
 */
#ifndef STORAGE_STORE_REMOVALS_H
#define STORAGE_STORE_REMOVALS_H

#include "bus/wire.h"

#define REMOVALS_ANY_SLOT UINT32_MAX

struct removals;

/* The caller frees it with mem_free(). */
struct removals *removals_new(uint32_t slot_count);

void removals_add(struct removals *table, uint32_t slot, uint64_t hash,
                  uint64_t stamp);
/* Any key may have left the slot with a stamp up to this one. */
void removals_add_unknown(struct removals *table, uint32_t slot,
                          uint64_t stamp);
/* Keep the key's answer from rising with the removals of other keys, until
 * later calls for other keys displace it. */
void removals_pin(struct removals *table, uint32_t slot, uint64_t hash);
/* Take back the key's removals since removals_last() returned `stamp`, and
 * discard its no-op. */
void removals_undo(struct removals *table, uint32_t slot, uint64_t hash,
                   uint64_t stamp);

/* Return the newest stamp with which the key may have left the slot. */
uint64_t removals_last(struct removals *table, uint32_t slot, uint64_t hash);
/* The same for a table that others were merged into. Accepts REMOVALS_ANY_SLOT.
 */
uint64_t removals_last_merged(struct removals *table, uint32_t slot,
                              uint64_t hash);

/* A no-op is the deletion of an absent key. It replaced the entry stamped
 * `before`, or none for 0, by a tombstone. No-ops are not encoded. */
void removals_add_noop(struct removals *table, uint32_t slot, uint64_t hash,
                       uint64_t before, uint64_t stamp);
/* If `stamp` is known as a no-op's, return the key's stamp before its no-ops.
 * Otherwise return `stamp`. */
uint64_t removals_skip_noop(struct removals *table, uint32_t slot,
                            uint64_t hash, uint64_t stamp);

void removals_encode(struct removals *table, struct buf *out);
/* Return false if it is malformed. A part may have been merged then. */
bool removals_merge(struct removals *table, struct bytes encoded);

#endif
