/*
 * walk.h - compact by walking the keys, so that dead frames are never read.
 *
 * A walk is a rewrite of the objects whose place is below some segment. It ends
 * with log_rewrite_end(), and the older segments then go unread. It frees
 * nothing until then, so it is only for a disk with much free space.
 */
#ifndef STORAGE_LOG_WALK_H
#define STORAGE_LOG_WALK_H

#include "storage/log/log.h"

/* Begin to replace the oldest segments, until the rest is about `kept_bytes`.
 * Return the first segment that stays. Return 0 if a walk cannot begin now, or
 * would cost more than reading those segments. */
uint64_t log_walk_begin(struct log *log, uint64_t live_bytes,
                        uint64_t kept_bytes);
/* Return true if the disk still has the space for a walk. */
bool log_may_walk(struct log *log);
/* All segments stay. */
void log_walk_cancel(struct log *log);

#endif
