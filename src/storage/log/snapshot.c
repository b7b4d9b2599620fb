/*
 * Take a snapshot of the log: end the current segment, then link it and all
 * older ones. Ending a segment needs a spare one, and writers that outrun the
 * disk take each spare at once. So a request stays pending, and is served
 * under the same lock that adds the next spare.
 */
#include "storage/log/inside.h"

#include "base/err.h"

#include <errno.h>

static bool
is_whole(const struct log *log)
{
    return log->missed_cap.from == UINT64_MAX &&
           log->lost_cap.from == UINT64_MAX;
}

static bool
cut(struct log *log)
{
    if (!is_whole(log) || !log_switch(log, 0)) return false;
    log->wants_snapshot = false;
    log->link_next = log->segments[0]->id;
    log->link_below = log->current->id;
    return true;
}

int
log_snapshot(struct log *log)
{
    int err = ERR_STATE;

    lock_take(&log->lock);
    if (log->link_below == 0 && !log->wants_snapshot && is_whole(log)) {
        if (!cut(log)) log->wants_snapshot = log_expects_spare(log);
        if (log->wants_snapshot || log->link_below != 0) err = ERR_OK;
    }
    lock_drop(&log->lock);
    return err;
}

void
log_snapshot_end(struct log *log, int error)
{
    log->wants_snapshot = false;
    log->link_below = log->link_next = 0;
    log->stats.snapshots += error == 0;
    log->stats.snapshot_error = error;
}

void
log_snapshot_serve(struct log *log)
{
    if (!log->wants_snapshot || cut(log)) return;
    if (log_error(log) != 0 || log->is_closing)
        log_snapshot_end(log, log->is_closing ? ECANCELED : log_error(log));
}

bool
log_next_link(const struct log *log, struct log_task *task)
{
    uint32_t at;

    if (log->link_below == 0) return false;
    at = log_find(log, log->link_next);
    if (at == log->count || log->segments[at]->id >= log->link_below) {
        task->kind = LOG_TASK_PUBLISH;
        return true;
    }
    if (log->segments[at]->state != OLD) return false; /* not yet closed */
    task->kind = LOG_TASK_LINK;
    task->id = log->segments[at]->id;
    task->from = log->segments[0]->id; /* none goes meanwhile */
    return true;
}
