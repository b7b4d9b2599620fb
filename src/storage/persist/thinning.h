/*
 * thinning.h - append a segment's live contents to the log again, and build its
 * remnant (log/thin.h).
 */
#ifndef STORAGE_PERSIST_THINNING_H
#define STORAGE_PERSIST_THINNING_H

#include "storage/log/thin.h"
#include "storage/persist/compaction.h"

/* Like log_thin_choose(). Only a disk tier is thinned. */
uint64_t thinning_choose(const struct store *store, struct log *log);
/* Like compaction_step(). At the end, `remnant` is complete unless
 * `is_declined` is set. A survey declines a segment of which half would be
 * written again. */
bool thinning_step(struct store *store, struct compaction *compaction,
                   struct bytes segment, struct buf *remnant, uint64_t bytes);

#endif
