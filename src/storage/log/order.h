/*
 * order.h - write a log of which recovery keeps an exact prefix (prefix.h).
 *
 * An ordered log links its segments and appends marks (mark.h). A log is not
 * ordered unless log_keep_order() is called.
 */
#ifndef STORAGE_LOG_ORDER_H
#define STORAGE_LOG_ORDER_H

#include "storage/log/log.h"
#include "storage/log/prefix.h"

/* Continue behind a finished prefix, and make its cut permanent. The adopted
 * segments must be durable. A log that is in use goes on in a new segment, and
 * needs an empty prefix. One that is ordered already stays as it is. */
void log_keep_order(struct log *log, const struct log_prefix *prefix);

/* The adopted segments, if any, have older data than the store, which is about
 * to be rewritten. Until then recovery keeps only those segments, since the new
 * frames could have a part of a transaction. Call it before the first frame. */
void log_begin_filling(struct log *log);
/* Return true until the adopted segments have begun to be replaced. */
bool log_is_filling(struct log *log);

/* Return true once this run's first mark is durable. Until then the next
 * recovery may not notice this run, nor that its frames are lost. */
bool log_has_started(struct log *log);

/* Return true if the next recovery keeps all frames so far, or reports a loss.
 * It is false before log_has_started(), and from a missed frame or a failed
 * sync until that is made up for. */
bool log_is_covered(struct log *log);

/*
 * Recovery keeps all or none of the frames between these calls, whichever
 * thread appends them. None of them is durable until the end of the step is.
 * Steps do not overlap, and none may be open during log_take_missed(),
 * log_clean_end() or log_rewrite_end().
 */
void log_begin_step(struct log *log);
void log_end_step(struct log *log);

struct log_receipt {
    uint64_t place; /* as from log_append(); 0: missed */
    uint64_t until; /* it is durable once log_synced() is not below */
};

/* Append a frame that rewriting its slots cannot replace. If it is missed, the
 * caller owes a replacement, and log_synced() stands still until log_repay(). A
 * frame above the size limit is missed too. */
struct log_receipt log_append_or_owe(struct log *log,
                                     const struct log_frame *frame);
/* So many missed frames have been replaced. */
void log_repay(struct log *log, uint64_t count);

#endif
