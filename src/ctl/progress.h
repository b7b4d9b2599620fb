/*
 * progress.h - the ring's running change and its data transfers.
 */
#ifndef CTL_PROGRESS_H
#define CTL_PROGRESS_H

#include "ctl/gather.h"

struct progress {
    struct gather gather; /* KULA.JOBS of every node */
    redisReply *topology; /* KULA.TOPOLOGY STATUS; owned; NULL: no answer */
};

/* Query the ring once. On failure, reports it and returns the exit code. Call
 * progress_deinit in any case. */
int progress_read(struct progress *progress, const struct ctl *ctl);
/* The same, but show progress until the ring is idle or --wait expires. If the
 * contacted node goes away, `ctl` is pointed at another. */
int progress_follow(struct progress *progress, struct ctl *ctl);
void progress_deinit(struct progress *progress);
bool progress_is_busy(const struct progress *progress);
void progress_write(const struct progress *progress, bool has_bars,
                    struct buf *out);
/* Add the fields "busy", "waits_for" and "jobs". */
void progress_json(const struct progress *progress, struct json *json);

#endif
