/*
 * coalesce.h - shrink the frames of a transaction that rewrites its keys.
 */
#ifndef STORAGE_PERSIST_COALESCE_H
#define STORAGE_PERSIST_COALESCE_H

#include "base/buf.h"
#include "storage/log/frame.h"
#include "storage/store/store.h"

/* `frames` is the payload of a GROUP. From offset `from` on, drop each OBJECT
 * frame that a later one of its key replaces, unless a frame of another kind in
 * that slot lies between them. Does nothing without memory. */
void coalesce_frames(const struct store *store, struct buf *frames,
                     size_t from);
/* Return true if `frame` and the first in `frames` are OBJECTs of one key. */
bool coalesce_replaces(const struct log_frame *frame, struct bytes frames);

#endif
