/*
 * manifest.h - the list of segments that a log directory must contain.
 *
 * Segment numbers have gaps in normal operation, and compaction removes the
 * oldest files, so the file names alone cannot show that a segment was lost.
 *
 *   "KULALST1" | entries, ascending | u64 XXH3 of the bytes before
 *   entry   u64 number | u64 salt | u64 bytes | u8 1 if they end with END
 */
#ifndef STORAGE_LOG_MANIFEST_H
#define STORAGE_LOG_MANIFEST_H

#include "base/buf.h"
#include "base/bytes.h"

enum manifest_state {
    MANIFEST_PRESENT,
    MANIFEST_MISSING,
    MANIFEST_EMPTY, /* no header, so no frame can be found */
    MANIFEST_TRUNCATED,
};

struct manifest_entry {
    uint64_t id, salt;
    uint64_t bytes; /* known to be synced, without a footer */
    bool has_end;
    enum manifest_state state; /* result of the last check; not stored */
};

/* Zeroed memory is an empty manifest. */
struct manifest {
    struct manifest_entry *entries; /* owned; ascending by id */
    uint32_t count;
};

void manifest_deinit(struct manifest *manifest);
/* Return the entry, valid until the next change, or NULL. */
struct manifest_entry *manifest_find(const struct manifest *manifest,
                                     uint64_t id);
/* Add an entry, or replace the one with its id. */
void manifest_put(struct manifest *manifest,
                  const struct manifest_entry *entry);
/* Remove the ids from `first` through `last`. */
void manifest_remove(struct manifest *manifest, uint64_t first, uint64_t last);
const char *manifest_state_name(enum manifest_state state);

/* `out` must be empty. */
void manifest_encode(const struct manifest *manifest, struct buf *out);
/* Initialise `manifest`. Invalid input returns false and leaves it empty. */
bool manifest_decode(struct manifest *manifest, struct bytes bytes);

#endif
