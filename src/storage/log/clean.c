/*
 * Cleaning: the oldest segment is read from its beginning to its end, what is
 * still wanted of it is appended again, and then it goes. Since it is always
 * the oldest, nothing older can come back when a removal in it is forgotten.
 *
 * With a log of at most twice what lives in it, a turn through all of it finds
 * at most half of it alive: so no more than one byte is written again for each
 * new one.
 */
#include "storage/log/inside.h"

#include "base/err.h"

#include <errno.h>

enum { READ_BYTES = 1024 * 1024 /* at once: a sync may be due */ };

int
log_clean_begin(struct log *log)
{
    struct segment *oldest;
    int err = ERR_STATE;

    lock_take(&log->lock);
    oldest = log->count > 0 ? log->segments[0] : NULL;
    if (log->clean.id == 0 && oldest != NULL && oldest->state == OLD &&
        log->remove_below <= oldest->id && log->link_below == 0) {
        log->clean = (struct cleaning){.id = oldest->id,
                                       .size = oldest->size,
                                       .must_end = oldest->has_end};
        err = ERR_OK;
    }
    lock_drop(&log->lock);
    /* While the log is one segment, every tick asks in vain. */
    if (err == ERR_OK) atomic_store(&log->wants_thread, true);
    return err;
}

bool
log_clean_bytes(struct log *log, struct bytes *segment, bool *must_end)
{
    struct cleaning *clean = &log->clean;
    bool is_there;

    lock_take(&log->lock);
    is_there = clean->id != 0 && !clean->is_over && clean->ready == clean->size;
    *segment = bytes_of(clean->memory, clean->size);
    *must_end = clean->must_end;
    clean->is_in_use = is_there;
    lock_drop(&log->lock);
    return is_there;
}

void
log_clean_pause(struct log *log, uint64_t done, bool lacks_room)
{
    lock_take(&log->lock);
    if (log->releaser != NULL && log->clean.is_in_use &&
        log_is_release_due(log->clean.done, done))
        log->releaser(bytes_of(log->clean.memory, done));
    log->clean.done = done;
    log->clean.is_in_use = false;
    log->clean.lacks_room = lacks_room;
    log_judge(log);
    lock_drop(&log->lock);
}

void
log_clean_end(struct log *log, bool is_whole)
{
    struct cleaning *clean = &log->clean;

    lock_take(&log->lock);
    clean->is_in_use = clean->lacks_room = false;
    clean->is_over = true;
    if (is_whole) {
        log->remove_below = clean->id + 1;
        log_order_mark(log, 0);
        log->remove_when = log_position(log); /* what was missed included */
        log->must_sync = log->position;
        log->stats.cleaned++;
    }
    lock_drop(&log->lock);
    atomic_store(&log->wants_thread, true);
}

static void
forget(struct cleaning *clean)
{
    buf_deinit(&clean->remnant);
    *clean = (struct cleaning){0};
}

/* A snapshot that is being linked may lack the frames that replace the file's.
 */
static bool
next_replace(struct log *log, struct log_task *task)
{
    struct cleaning *clean = &log->clean;

    if (!clean->is_thinned || log->is_closing) forget(clean);
    if (clean->id == 0 || log->link_below != 0 ||
        log_synced(log) < clean->replace_when)
        return false;
    task->kind = LOG_TASK_REPLACE;
    task->id = clean->id;
    task->memory = clean->remnant.data;
    task->bytes = clean->remnant.used;
    task->to = clean->size;
    return true;
}

bool
log_next_clean(struct log *log, struct log_task *task)
{
    struct cleaning *clean = &log->clean;

    if (clean->id == 0) return false;
    if (log->is_closing && !clean->is_in_use) clean->is_over = true;
    if (clean->is_over && clean->memory == NULL) return next_replace(log, task);
    task->id = clean->id;
    task->memory = clean->memory;
    task->bytes = clean->size;
    if (clean->is_over) {
        task->kind = LOG_TASK_FORGET;
        return true;
    }
    if (clean->ready == clean->size) return false;
    if (clean->memory == NULL) {
        task->kind = LOG_TASK_OPEN;
        return true;
    }
    task->kind = LOG_TASK_READ;
    task->from = clean->ready;
    task->to = min_u64(clean->ready + READ_BYTES, clean->size);
    return true;
}

/* Without a descriptor or memory it is for later. */
static void
opened(struct cleaning *clean, char *memory, int error)
{
    if (error == ENOENT || error == EIO) {
        clean->size = 0;
    } else if (error != 0) {
        clean->is_over = true;
    } else {
        clean->memory = memory;
    }
}

void
log_done_clean(struct log *log, const struct log_task *task, int error)
{
    struct cleaning *clean = &log->clean;

    if (task->kind == LOG_TASK_FORGET && clean->is_thinned) {
        clean->memory = NULL;
    } else if (task->kind == LOG_TASK_FORGET ||
               task->kind == LOG_TASK_REPLACE) {
        forget(clean);
    } else if (task->kind == LOG_TASK_OPEN) {
        opened(clean, task->memory, error);
    } else {
        clean->ready = task->to;
        if (error != 0) clean->must_end = true; /* zeros are there instead */
    }
}
