/*
 * summary.h - the marks of a closed segment that recovery needs (prefix.h).
 *
 * A footer carries a summary, so that recovery need not read the segment. It
 * ends with the END frame. Each frame in it is
 *
 *   u32 offset in the segment | u8 flags | u8 payload bytes | payload
 *
 * Of a run of steps only the last mark is kept, and likewise of syncs.
 */
#ifndef STORAGE_LOG_SUMMARY_H
#define STORAGE_LOG_SUMMARY_H

#include "bus/wire.h"
#include "storage/log/mark.h"

/* Start with zeros. */
struct log_summary {
    struct buf marks;      /* the result */
    struct buf step, sync; /* the last of each kind, if it was left out */
    size_t end;            /* of the last frame; 0: none yet */
    struct log_mark last;  /* the last base and the highest sync, if known */
    bool has_last, is_missing;
};

void log_summary_deinit(struct log_summary *summary);
/* Add what log_reader_next_any() has returned. Return false if the segment has
 * a gap or an unfinished frame there; it then gets no summary. */
WARN_UNUSED bool log_summary_add(struct log_summary *summary,
                                 const struct log_reader *reader,
                                 const struct log_frame *frame);
/* Read the next mark, and return its offset. The payload is borrowed. */
uint32_t log_summary_read(struct wire_reader *marks, struct log_frame *frame);

#endif
