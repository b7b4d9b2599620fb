/*
 * prefix.h - find the frames of an ordered log (order.h) that recovery keeps.
 *
 * Scan all segments once, then replay only the frames that log_prefix_keeps()
 * accepts. Unless there is damage, these are the log as it was at one moment,
 * at or after log_synced(). Segments from before the log was ordered are kept.
 */
#ifndef STORAGE_LOG_PREFIX_H
#define STORAGE_LOG_PREFIX_H

#include "base/buf.h"
#include "storage/log/mark.h"

/* Start with zeros in all but the first field. */
struct log_prefix {
    uint64_t boot; /* of the machine now; 0: unknown, so it has rebooted */

    /* The results of log_prefix_finish(). */
    uint64_t base; /* segments below this one are obsolete */
    uint64_t cut;  /* frames from this place on are void */
    enum log_loss loss;

    /* Private. The arrays take less memory than the frames behind them. */
    struct buf starts, events;
    uint64_t end;       /* the place behind the last frame */
    uint64_t ended_id;  /* the last segment, if its END was read */
    uint64_t synced;    /* the highest place that is known to be durable */
    uint64_t last_boot; /* of the last mark */
    uint64_t last_base; /* the highest in `events` */
    uint64_t stop;      /* the place of the last run's STOP, or 0 */
    uint64_t step;      /* the place of the open step's BEGIN, or 0 */
    uint64_t last_id;   /* of the last segment, even if it is unused */
    bool is_ordered, is_missing;
    bool is_unfilled; /* that STOP has LOG_MARK_UNFILLED */
};

void log_prefix_deinit(struct log_prefix *prefix);

/* Call for each segment, in ascending order of `id`, and then finish. */
void log_prefix_scan(struct log_prefix *prefix, uint64_t id,
                     struct bytes segment);
/* Instead of that, for a closed segment: scan its header and its summary.h. */
void log_prefix_scan_summary(struct log_prefix *prefix, uint64_t id,
                             struct bytes segment, struct bytes summary);
/* The last segment that was scanned is known to have been synced up to `bytes`.
 * If its run stopped before that, a gap is damage, and cuts nothing off. A run
 * that stopped while it filled the log is still cut off whole. */
void log_prefix_note_synced(struct log_prefix *prefix, uint64_t bytes);
void log_prefix_finish(struct log_prefix *prefix);

/* Return true if the log ends with a full segment although its run went on. A
 * crash leaves the next segment's file, so this is a snapshot. */
bool log_prefix_is_snapshot(const struct log_prefix *prefix);
/* Return the segment that the last run was writing or was about to write, or 0
 * if it stopped in order. */
uint64_t log_prefix_open_segment(const struct log_prefix *prefix);
/* Return the offset behind the last frame or mark of the segment that has just
 * been scanned; 0 if it has none, or is not ordered. */
uint64_t log_prefix_scanned(const struct log_prefix *prefix);

/* `place` is where the frame begins. Thread-safe. */
bool log_prefix_keeps(const struct log_prefix *prefix, uint64_t place);
/* Return true if it keeps every frame of the segment. Thread-safe. */
bool log_prefix_keeps_segment(const struct log_prefix *prefix, uint64_t id);
/* Return the worst loss that any recovery after `place` has found, including
 * this one. A crash right after a recovery therefore hides nothing. */
enum log_loss log_prefix_loss_since(const struct log_prefix *prefix,
                                    uint64_t place);

#endif
