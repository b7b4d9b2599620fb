#include "storage/log/walk.h"

#include "storage/log/inside.h"

enum {
    /* A walk visits every slot, and in a ring logs the floors of each. */
    FIXED_COST_BYTES = SLOT_COUNT * 128,
    FREE_SEGMENTS = 8, /* beside the copies, for writers and for cleaning */
};

static bool
has_space(const struct log *log, uint64_t bytes)
{
    return log_error(log) == 0 && log->wait_bytes == 0 &&
           log_free_bytes(log) >=
               bytes + (uint64_t)FREE_SEGMENTS * log->segment_bytes;
}

static bool
is_idle(const struct log *log)
{
    return log->count > 0 && log->remove_below <= log->segments[0]->id &&
           log->clean.id == 0 && log->link_below == 0 &&
           log->rewrite_next == 0 && log->lost_cap.from == UINT64_MAX;
}

uint64_t
log_walk_begin(struct log *log, uint64_t live_bytes, uint64_t kept_bytes)
{
    uint64_t bytes = 0, all, from = 0;
    uint32_t count = 0;

    lock_take(&log->lock);
    all = log_all_bytes(log);
    if (is_idle(log) && has_space(log, 2 * live_bytes)) {
        while (count < log->closed.count && all - bytes > kept_bytes)
            bytes += log->segments[count++]->used;
    }
    /* Looking at a key costs less than looking one up for a frame. */
    if (bytes >= live_bytes / 2 + FIXED_COST_BYTES) {
        from = log->rewrite_from = log->segments[count - 1]->id + 1;
        log->stats.is_rewriting = true;
    }
    lock_drop(&log->lock);
    return from;
}

bool
log_may_walk(struct log *log)
{
    bool may;

    lock_take(&log->lock);
    may = has_space(log, 0);
    lock_drop(&log->lock);
    return may;
}

void
log_walk_cancel(struct log *log)
{
    lock_take(&log->lock);
    log->rewrite_from = 0;
    log->stats.is_rewriting = false;
    lock_drop(&log->lock);
}
