/*
 * read_marks.h - copy the marks of key_use.h from one owner to another.
 *
 *     marks   u64 the sender's clock | table ...
 *     table   u32 cursor | u8 depth | mark ... | u8 MARK_UNREAD
 *     mark    u8 code | u16 tag,   or   u8 code + 128 | u64 key hash
 *
 * A cursor is a slot times 65,536, plus the first 16 bits of a hash. Owners
 * have the same keys, so a tag that is unique at the sender identifies a key.
 * As a rule, neither side then reads an object. Call these unlocked.
 */
#ifndef STORAGE_STORE_READ_MARKS_H
#define STORAGE_STORE_READ_MARKS_H

#include "base/buf.h"
#include "ring/map.h"
#include "storage/store/store.h"

#define READ_MARKS_END UINT32_MAX

/* Say whether other owners want reports of first reads, and up to which
 * monotonic time their own reads may be unknown here. */
void read_marks_set_sharing(struct store *store, bool is_reporting,
                            int64_t unseen_ms);
/* Append about a millisecond's worth of marks, of the slots that `owner` has in
 * the map, or of all without a map. Return the next cursor. It does not advance
 * while a slow command has the slot. */
uint32_t read_marks_write(struct store *store, uint32_t cursor,
                          const struct ring_map *map, uint32_t owner,
                          struct buf *out);
/* Keep the later read of each key. Return false if the marks are malformed, or
 * if a slow command has one of their slots. A repetition is harmless. */
WARN_UNUSED bool read_marks_merge(struct store *store, struct bytes marks);
/* Return false if the sender's clock differs. Merging then rounds times up, so
 * marks that kept going back and forth would never grow old. */
bool read_marks_are_in_step(const struct store *store, struct bytes marks);

#endif
