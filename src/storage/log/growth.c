/*
 * Choose the size of new segments. The log keeps three segments allocated, so
 * full-sized ones would cost an empty node 192 MiB of disk. They start small,
 * and double as the write rate, the log or its frames require.
 *
 * They never shrink within a process run. On a full disk, the spare segments
 * must hold the live data of any older one.
 */
#include "storage/log/inside.h"

enum {
    SEGMENTS_MOST = 16,  /* in a log whose segments can still grow */
    FREE_SEGMENTS = 8,   /* of the new size must fit on the disk */
    LASTS_MS = 10 * 1000 /* a segment should take this long to fill */
};

static uint32_t
size_for(const struct log *log, uint64_t needed)
{
    uint64_t bytes = log->segment_bytes;

    while (bytes < needed && bytes < log->growth.full_bytes)
        bytes *= 2;
    return (uint32_t)min_u64(bytes, log->growth.full_bytes);
}

void
log_growth_init(struct log *log, const struct log_config *config)
{
    log->segment_bytes = log->growth.full_bytes = config->segment_bytes;
    log->growth.position = config->position;
    /* A disk tier plans its space, and thins, in segments of one size. */
    if (config->wait_bytes == 0 && log->segment_bytes > FIRST_BYTES)
        log->segment_bytes = FIRST_BYTES;
}

void
log_growth_adopt(struct log *log, uint64_t bytes)
{
    log->segment_bytes = size_for(log, bytes);
}

/* Return what the writers append in LASTS_MS, or 0 if it is too soon to say. */
static uint64_t
take_rate(struct log *log, int64_t now_ms)
{
    struct growth *growth = &log->growth;
    uint64_t written = log->position - growth->position;
    uint64_t elapsed_ms = (uint64_t)(now_ms - growth->measured_ms) + 1;

    if (log->current != NULL && written < log->segment_bytes / 2) return 0;
    growth->position = log->position;
    growth->measured_ms = now_ms;
    return written * LASTS_MS / elapsed_ms;
}

uint64_t
log_growth_plan(struct log *log, uint64_t bytes, int64_t now_ms)
{
    struct growth *growth = &log->growth;
    uint64_t needed = log->closed.used / SEGMENTS_MOST, grown;

    growth->planned_bytes = 0;
    if (log_is_full_sized(log) || log->has_failed_make || log->is_tight ||
        now_ms < growth->retry_ms)
        return bytes;
    needed = max_u64(needed, take_rate(log, now_ms));
    if (bytes > log->segment_bytes) needed = max_u64(needed, 2 * bytes);
    grown = size_for(log, needed);
    while (grown > log->segment_bytes &&
           grown > log_free_bytes(log) / FREE_SEGMENTS)
        grown /= 2;
    if (grown <= log->segment_bytes || grown < bytes) return bytes;
    growth->planned_bytes = (uint32_t)grown;
    return grown;
}

bool
log_growth_end(struct log *log, int error, int64_t now_ms)
{
    struct growth *growth = &log->growth;

    if (growth->planned_bytes == 0) return false;
    if (error == 0) {
        log->segment_bytes = growth->planned_bytes;
        log->ahead = AHEAD_LEAST; /* it counted smaller ones */
    } else {
        growth->retry_ms = now_ms + SLOWLY_MS;
    }
    growth->planned_bytes = 0;
    return true;
}
