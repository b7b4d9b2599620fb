/*
 * collection_recovery.h - replay the PIECE and CHANGE frames of the log.
 *
 * The frame's slot is locked. The functions return ERR_OK, ERR_SYNTAX or
 * ERR_MEMORY. A change set whose base is missing is skipped: either the whole
 * collection follows later, or the key stays at the version before the gap.
 */
#ifndef STORAGE_PERSIST_COLLECTION_RECOVERY_H
#define STORAGE_PERSIST_COLLECTION_RECOVERY_H

#include "storage/log/frame.h"
#include "storage/store/store.h"

/* The collections whose last piece has not been read yet. Starts as NULL. */
struct assembly;

/* `payload_place` is where the payload can be read, or 0. `place` is that of
 * the frame, or an earlier one of its segment, or 0. */
int collection_recovery_piece(struct store *store, struct assembly **list,
                              const struct log_frame *frame, uint64_t place,
                              uint64_t payload_place, int64_t wall_ms);
int collection_recovery_change(struct store *store, struct assembly **list,
                               const struct log_frame *frame,
                               uint64_t payload_place, int64_t wall_ms);
void collection_recovery_end(struct assembly **list);

#endif
