/*
 * thin.h - compact a segment that is not the oldest.
 *
 * Its file is replaced by a remnant: a short segment with the same header, and
 * the frames that still matter to older segments. Between begin and end, the
 * segment is read as for cleaning (log.h).
 */
#ifndef STORAGE_LOG_THIN_H
#define STORAGE_LOG_THIN_H

#include "base/buf.h"
#include "storage/log/log.h"

enum {
    LOG_REMNANT_SHARE = 4
}; /* a remnant is at most this part of a segment */

/* Estimate the bytes that compaction would copy from a segment. The log's lock
 * is held. */
typedef uint64_t log_estimator(const void *self, uint64_t id);

/* Return the segment to thin next, or 0 to clean the oldest. */
uint64_t log_thin_choose(struct log *log, log_estimator *estimate,
                         const void *self);
/* ERR_STATE: not now, or not this segment. */
WARN_UNUSED int log_thin_begin(struct log *log, uint64_t id);
/* The buffer for the remnant. It is valid as long as log_clean_bytes()'s
 * result. */
struct buf *log_thin_remnant(struct log *log);
/* The remnant replaces the file once all frames so far are synced. To leave the
 * segment as it is, call log_clean_end(log, false) instead. */
void log_thin_end(struct log *log);

#endif
