/*
 * What the log's thread is to do next, by what is most urgent; and what follows
 * from what it has done. One task at a time, so a sync finds everything that
 * came during the one before: that is the group commit.
 */
#include "storage/log/inside.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/log/room.h"

#include <errno.h>

static const char zeros[PAGE];

/* Before a segment changes its size or goes. */
static void
uncount(struct log *log, uint32_t at)
{
    if (at >= log->closed.count) return;
    log->closed.used -= log->segments[at]->used;
    log->closed.size -= log->segments[at]->size;
}

static void
take_out(struct log *log, uint32_t at)
{
    uncount(log, at);
    if (at < log->closed.count) log->closed.count--;
    mem_free(log->segments[at]);
    log->count--;
    for (; at < log->count; at++)
        log->segments[at] = log->segments[at + 1];
}

/* A remnant of `bytes` has replaced the segment's file. */
static void
shrink(struct log *log, uint32_t at, uint64_t bytes)
{
    struct segment *segment = log->segments[at];

    uncount(log, at);
    segment->size = segment->used = segment->synced = bytes;
    if (at >= log->closed.count) return;
    log->closed.used += bytes;
    log->closed.size += bytes;
}

static struct segment *
find_segment(const struct log *log, uint64_t id, uint32_t *at)
{
    *at = log_find(log, id);
    return *at < log->count && log->segments[*at]->id == id ? log->segments[*at]
                                                            : NULL;
}

static uint64_t
bytes_from(const struct log *log, uint32_t at)
{
    uint64_t bytes = 0;

    for (; at < log->count; at++)
        bytes += log->segments[at]->used;
    return bytes;
}

uint64_t
log_all_bytes(const struct log *log)
{
    return log->closed.used + bytes_from(log, log->closed.count);
}

/* ---- positions ---- */

static uint64_t
position_of(const struct segment *segment, uint64_t at)
{
    return segment->base + (at > LOG_HEAD_BYTES ? at - LOG_HEAD_BYTES : 0);
}

/* Below it a sync has been tried. */
static uint64_t
reached(const struct log *log)
{
    uint32_t i;

    for (i = log->closed.count; i < log->count; i++) {
        const struct segment *segment = log->segments[i];

        if (segment->state != FULL && segment->state != CURRENT) continue;
        if (log_is_unsynced(segment))
            return position_of(segment, segment->synced);
    }
    return log->position;
}

/* No segment below that one has anything left to sync. */
static bool
is_tried_below(const struct log *log, uint64_t id)
{
    uint32_t i;

    for (i = log->closed.count; i < log->count && log->segments[i]->id < id;
         i++) {
        if (log_is_unsynced(log->segments[i])) return false;
    }
    return true;
}

/* What the cap leaves of a position up to which all is there. */
static uint64_t
cut_by(struct cap *cap, uint64_t position)
{
    if (position >= cap->until) *cap = (struct cap){UINT64_MAX, UINT64_MAX};
    return min_u64(cap->from, position);
}

/* What was missed and has been written since may have been lost since. */
static void
publish(struct log *log)
{
    uint64_t to;

    log->tried = reached(log);
    to = cut_by(&log->lost_cap, log->tried);
    to = cut_by(&log->missed_cap, to);
    if (to > log_synced(log))
        atomic_store_explicit(&log->synced, to, memory_order_release);
}

/* ---- what is due ---- */

/* How far a segment may be synced: not past a frame that is being copied. */
static uint64_t
whole_until(const struct log *log, const struct segment *segment)
{
    uint64_t until = segment->used;
    uint32_t i;

    for (i = 0; i < log->copy_count; i++) {
        uint64_t at = log->copying[i] - segment->base + LOG_HEAD_BYTES;

        if (log->copying[i] >= segment->base && at < until) until = at;
    }
    return until;
}

/* What follows a sync begins on a page of its own: the kernel would make who
 * writes to one that it is just saving wait. */
static void
turn_page(struct log *log, struct segment *segment)
{
    uint64_t into = segment->used % PAGE;
    struct log_frame pad = {.kind = LOG_KIND_PAD};
    uint64_t size;

    if (into == 0 || log->write_error != 0) return;
    size = PAGE - into;
    if (size < LOG_FRAME_BYTES) size += PAGE;
    if (segment->size - segment->used < size + LOG_FRAME_BYTES) return;
    pad.payload = bytes_of(zeros, size - LOG_FRAME_BYTES);
    (void)log_put_in(log, segment, &pad);
}

/* Now, or when; INT64_MAX: not by itself. */
static int64_t
sync_time(const struct log *log, const struct segment *segment, int64_t now_ms)
{
    enum log_policy policy = (enum log_policy)atomic_load_explicit(
        &log->policy, memory_order_relaxed);

    if (!log_is_unsynced(segment)) return INT64_MAX;
    /* Each failure abandons the current segment for a new one. */
    if (segment->state == CURRENT && now_ms < log->sync_ms && !log->is_closing)
        return log->sync_ms;
    if (segment->state == FULL || policy == LOG_SYNC_ALWAYS ||
        log_is_sync_urgent(log) ||
        log->must_sync > position_of(segment, segment->synced)) {
        return now_ms;
    }
    return policy == LOG_SYNC_EVERYSEC ? log->sync_began_ms + SYNC_EVERY_MS
                                       : INT64_MAX;
}

static void
wake_at(struct log_task *task, int64_t at_ms)
{
    if (at_ms < task->until_ms) task->until_ms = at_ms;
}

static bool
next_sync(struct log *log, int64_t now_ms, struct log_task *task)
{
    uint32_t i;

    for (i = log->closed.count; i < log->count; i++) {
        struct segment *segment = log->segments[i];
        int64_t at;

        if (segment->state != FULL && segment->state != CURRENT) continue;
        at = sync_time(log, segment, now_ms);
        if (at == INT64_MAX) continue;
        if (at > now_ms) {
            wake_at(task, at);
            return false;
        }
        log_order_before_sync(log);
        if (segment->state == CURRENT &&
            atomic_load(&log->policy) != LOG_SYNC_ALWAYS)
            turn_page(log, segment);
        task->to = whole_until(log, segment);
        if (task->to == segment->synced) { /* one large frame is being copied */
            wake_at(task, now_ms + 1);
            return false;
        }
        task->kind = LOG_TASK_SYNC;
        task->id = segment->id;
        task->memory = segment->memory;
        task->from = segment->synced;
        log->sync_began_ms = now_ms;
        return true;
    }
    return false;
}

static bool
next_touch(struct log *log, struct log_task *task)
{
    uint32_t i;

    for (i = log->count; i > 0; i--) {
        struct segment *segment = log->segments[i - 1];

        if (segment->state != CURRENT && segment->state != SPARE) break;
        if (segment->state == SPARE && log->releaser != NULL) continue;
        if (segment->touched >= segment->size ||
            segment->used + TOUCH_BYTES / 2 <= segment->touched) {
            continue;
        }
        if (segment->touched < segment->used) /* too late for these */
            segment->touched = segment->used / PAGE * PAGE;
        task->kind = LOG_TASK_TOUCH;
        task->id = segment->id;
        task->memory = segment->memory;
        task->bytes = segment->size;
        task->from = segment->touched;
        task->to = segment->touched + TOUCH_BYTES;
        if (task->to > segment->size) task->to = segment->size;
        segment->touched = task->to;
        return true;
    }
    return false;
}

static void
remove_task(const struct segment *segment, struct log_task *task)
{
    task->kind = LOG_TASK_REMOVE;
    task->id = segment->id;
    task->memory = segment->memory;
    task->bytes = segment->size;
}

static void
note_pace(struct log *log, int64_t now_ms)
{
    if (now_ms - log->made_ms < QUICKLY_MS) {
        log->ahead = (uint32_t)min_u64(2 * (uint64_t)log->ahead, AHEAD_MOST);
    } else if (now_ms - log->made_ms > SLOWLY_MS) {
        log->ahead = AHEAD_LEAST;
    }
    log->made_ms = now_ms;
}

/* For the frame that waits, if no segment has room for it; else 0. */
static uint64_t
large_bytes(const struct log *log)
{
    uint64_t bytes = LOG_HEAD_BYTES + log->wanted + LOG_FRAME_BYTES;

    if (!log_is_large(log, log->wanted)) return 0;
    return max_u64((bytes + PAGE - 1) / PAGE, log->segment_bytes / PAGE + 1) *
           PAGE;
}

static bool
next_unwanted(const struct log *log, struct log_task *task)
{
    uint32_t i;

    for (i = log->closed.count; i < log->count; i++) {
        if (log->segments[i]->state != UNWANTED) continue;
        remove_task(log->segments[i], task);
        return true;
    }
    return false;
}

static bool
next_make(struct log *log, int64_t now_ms, struct log_task *task)
{
    uint64_t bytes = large_bytes(log);

    if (next_unwanted(log, task)) return true;
    if (bytes > 0 && now_ms < log->make_large_ms) {
        wake_at(task, log->make_large_ms);
        bytes = 0;
    }
    if (bytes == 0 && log_has_enough_ahead(log)) return false;
    if (bytes == 0) {
        bytes = log->is_tight
                    ? min_u64(log->freed / PAGE * PAGE, log->segment_bytes)
                    : log->segment_bytes;
    }
    if (now_ms < log->make_ms) {
        wake_at(task, log->make_ms);
        return false;
    }
    if (log_spare(log) == NULL && log->current != NULL) note_pace(log, now_ms);
    task->kind = LOG_TASK_MAKE;
    task->id = log->next_id;
    task->bytes = log_growth_plan(log, bytes, now_ms);
    return true;
}

static bool
next_close(const struct log *log, struct log_task *task)
{
    uint32_t i;

    for (i = log->closed.count; i < log->count; i++) {
        const struct segment *segment = log->segments[i];

        if (segment->state != FULL || log_is_unsynced(segment)) continue;
        task->kind = LOG_TASK_CLOSE;
        task->id = segment->id;
        task->memory = segment->memory;
        task->bytes = segment->size;
        task->to = segment->used;
        task->has_end = segment->has_end;
        return true;
    }
    return false;
}

/* What is in the newer ones instead has to be there for good. */
static bool
next_remove(const struct log *log, int64_t now_ms, struct log_task *task)
{
    const struct segment *oldest = log->count > 0 ? log->segments[0] : NULL;

    if (oldest == NULL || oldest->state != OLD || log->link_below != 0 ||
        oldest->id == log->clean.id) {
        return false;
    }
    if (oldest->id >= log->remove_below || log_synced(log) < log->remove_when)
        return false;
    if (now_ms < log->remove_ms) {
        wake_at(task, log->remove_ms);
        return false;
    }
    remove_task(oldest, task);
    return true;
}

/* The spare segment goes. */
static bool
next_of_end(const struct log *log, struct log_task *task)
{
    struct segment *ahead = log_spare(log);

    if (ahead == NULL) return false;
    ahead->state = UNWANTED;
    remove_task(ahead, task);
    return true;
}

static bool
next_to_tidy(struct log *log, int64_t now_ms, struct log_task *task)
{
    return next_close(log, task) || log_next_clean(log, task) ||
           log_next_link(log, task) || next_remove(log, now_ms, task);
}

/* New segments first, but not all the time, however fast they are filled. */
static bool
next_but_sync(struct log *log, int64_t now_ms, struct log_task *task)
{
    if (log->is_closing) {
        return next_unwanted(log, task) || next_of_end(log, task) ||
               next_to_tidy(log, now_ms, task);
    }
    if (next_touch(log, task)) return true;
    if (log->linked < LINKS_MOST && log_next_link(log, task)) {
        log->linked++;
        return true;
    }
    if (log->tidied < (log_spare(log) != NULL ? TIDY_MOST : TIDY_LATE) &&
        next_to_tidy(log, now_ms, task)) {
        log->tidied++;
        return true;
    }
    log->tidied = log->linked = 0;
    return next_make(log, now_ms, task) || next_to_tidy(log, now_ms, task);
}

/* Clear the reported error unless one of its causes remains. */
static void
clear_error(struct log *log)
{
    if (!log->has_failed_make && !log->has_failed_sync &&
        log_failed_at(log) == LOG_NO_FAILURE)
        atomic_store(&log->error, 0);
}

/* Accept writes again once every change since a failed write is in the log. */
static void
end_write_failure(struct log *log)
{
    if (log_failed_at(log) == LOG_NO_FAILURE || log->write_error != 0 ||
        log_is_missing(log) || log_has_lost(log))
        return;
    atomic_store(&log->failed_at, LOG_NO_FAILURE);
    clear_error(log);
    log_judge(log);
}

/* Test the disk with a page of padding, which also overwrites what a failed
 * write left behind. Another failure sets write_error again. */
static void
retry_write(struct log *log, int64_t now_ms, struct log_task *task)
{
    const struct log_frame pad = {.kind = LOG_KIND_PAD,
                                  .payload = bytes_of(zeros, PAGE)};
    struct segment *current = log->current;

    if (now_ms >= log->write_ms) {
        log->write_ms = now_ms + LOG_RETRY_MS;
        log->write_error = 0;
        if (current != NULL &&
            current->size - current->used >= PAGE + 2 * LOG_FRAME_BYTES) {
            (void)log_put_in(log, current, &pad);
        } else {
            (void)log_switch(log, 0);
        }
        end_write_failure(log);
    }
    wake_at(task, log->write_ms);
}

static void
drop_unsynced(struct log *log)
{
    if (log->link_below != 0) return; /* the snapshot may need them */
    for (uint32_t i = log->closed.count; i < log->count; i++) {
        if (log->segments[i]->state == FULL) log->segments[i]->state = UNWANTED;
    }
}

void
log_next(struct log *log, int64_t now_ms, struct log_task *task)
{
    bool is_found;

    *task = (struct log_task){.kind = LOG_TASK_WAIT,
                              .until_ms = now_ms + WAIT_MOST_MS};
    lock_take(&log->lock);
    atomic_store(&log->wants_thread, false);
    if (log->rest_ms > now_ms) {
        wake_at(task, log->rest_ms);
    } else {
        log->rest_ms = 0;
    }
    if (now_ms >= log->large_ms)
        log->large_error = 0; /* it may be tried again */
    if (log->write_error != 0) retry_write(log, now_ms, task);
    if (log->order.is_due) (void)log_order_catch_up(log);
    log_snapshot_serve(log);
    if (log->is_discarded && log->is_closing) drop_unsynced(log);
    is_found =
        log->was_sync
            ? next_but_sync(log, now_ms, task) || next_sync(log, now_ms, task)
            : next_sync(log, now_ms, task) || next_but_sync(log, now_ms, task);
    log->was_sync = task->kind == LOG_TASK_SYNC;
    if (!is_found && log->is_closing) {
        if (log->clean.is_in_use) { /* for a moment, and is then unmapped */
            wake_at(task, now_ms + 1);
        } else {
            task->kind = LOG_TASK_DONE;
        }
    }
    lock_drop(&log->lock);
}

/* ---- what was done ---- */

/* A large one takes the place of those made ahead, which come before it. */
static void
let_go_of_spares(struct log *log)
{
    uint32_t i;

    for (i = log->count; i > 0 && log->segments[i - 1]->state == SPARE; i--)
        log->segments[i - 1]->state = UNWANTED;
}

/* For a large one there may be no room where there is some for others. */
static void
could_not_make(struct log *log, const struct log_task *task, int error,
               int64_t now_ms)
{
    if (task->bytes > log->segment_bytes) {
        log->make_large_ms = now_ms + LOG_RETRY_MS;
        log->large_error = error;
        log->large_ms = now_ms + LOG_REST_MS;
        log->wanted = 0;
        if (!log_is_missing(log)) return;
        atomic_store(&log->error, error);
        /* As after a failed sync, replies might wait for ever. */
        if (log_is_strict(log) && log_failed_at(log) == LOG_NO_FAILURE) {
            log->lacks_large = true;
            atomic_store(&log->failed_at, log->position + 1);
            atomic_store(&log->has_lost, true);
        }
        return;
    }
    /* one that was cut behind its last frame leaves room for one like it; if
     * that is not there, somebody else has taken it */
    log->is_tight = !log->is_tight && log_is_replaceable(log);
    if (log->is_tight) return;
    if (log_is_replaceable(log)) log->freed = 0;
    log->make_ms = now_ms + LOG_RETRY_MS;
    log->has_failed_make = true;
    atomic_store(&log->error, error);
}

static void
made(struct log *log, const struct log_task *task, int error, int64_t now_ms)
{
    struct segment *segment;

    if (error != 0) {
        if (!log_growth_end(log, error, now_ms))
            could_not_make(log, task, error, now_ms);
        return;
    }
    log->has_failed_make = log->is_tight = false;
    log->freed -= min_u64(log->freed, task->bytes);
    log->disk_free = task->to;
    if (task->bytes > log->segment_bytes) let_go_of_spares(log);
    (void)log_growth_end(log, 0, now_ms);
    clear_error(log);
    log->next_id++;
    segment = log_add_segment(log, task->id);
    segment->memory = task->memory;
    segment->size = task->bytes;
    segment->state = SPARE;
    /* Touched pages are dirty, and a quiet log would write them for nothing. */
    if (log->segment_bytes == FIRST_BYTES && !log_is_full_sized(log))
        segment->touched = TOUCH_BYTES;
    if (log->wanted + LOG_HEAD_BYTES + LOG_FRAME_BYTES <= segment->size)
        log->wanted = 0;
    if (log->current == NULL || log->current->id < log->switch_below)
        (void)log_switch(log, 0);
    log_snapshot_serve(log);
}

/* What the kernel could not save it may have dropped: nothing from there on
 * counts as kept before all has been written anew, to other segments. */
static void
lost(struct log *log, struct segment *segment, int error, int64_t now_ms)
{
    log->stats.sync_errors++;
    atomic_store(&log->error, error);
    if (log->lost_cap.from == UINT64_MAX)
        log->lost_cap.from = position_of(segment, segment->synced);
    log->lost_cap.until = UINT64_MAX;
    if (log_is_strict(log)) {
        if (log_failed_at(log) == LOG_NO_FAILURE)
            atomic_store(&log->failed_at, log->position);
        atomic_store(&log->has_lost, true);
    }
    /* what a rewrite has written, or left as it was, may be lost, too */
    log->rewrite_from = log->rewrite_next = 0;
    log->stats.is_rewriting = false;
    log->rest_ms = now_ms + LOG_REST_MS;
    log->sync_ms = now_ms + LOG_RETRY_MS;
    if (segment->id < log->link_below) log_snapshot_end(log, error);
    if (segment->state == CURRENT) (void)log_switch(log, 0);
}

static void
synced(struct log *log, struct segment *segment, const struct log_task *task,
       int error, int64_t now_ms)
{
    log->stats.syncs++;
    log->has_failed_sync = error != 0;
    if (error != 0) {
        lost(log, segment, error, now_ms);
    } else {
        log->stats.synced_ms = now_ms;
        clear_error(log);
    }
    segment->synced = task->to;
}

static void
free_some(struct log *log, uint64_t bytes)
{
    log->freed += bytes;
    log->is_tight = false;
    if (log_is_replaceable(log)) log->make_ms = 0;
}

/* An old one that stays while younger ones go would bring back what these have
 * changed: it is tried again. One that was never used may stay. */
static void
removed(struct log *log, uint32_t at, int error, int64_t now_ms)
{
    struct segment *segment = log->segments[at];

    if (segment->state == OLD && error != 0 && error != ENOENT) {
        log->remove_ms = now_ms + LOG_RETRY_MS;
        return;
    }
    free_some(log, segment->size);
    take_out(log, at);
    log->stats.base_bytes = log_all_bytes(log);
}

/* A large segment counts in full only once it is used. Otherwise its writer
 * would wait for compaction to free the space that was set aside for it. */
static uint64_t
file_bytes(const struct log *log)
{
    uint64_t bytes = log->closed.size;
    uint32_t i;

    for (i = log->closed.count; i < log->count; i++) {
        const struct segment *segment = log->segments[i];
        uint64_t most = max_u64(segment->used, log->segment_bytes);

        bytes += segment->state == OLD ? segment->size
                                       : min_u64(segment->size, most);
    }
    return bytes;
}

void
log_done(struct log *log, const struct log_task *task, int error,
         int64_t now_ms)
{
    struct segment *segment;
    uint32_t at;

    lock_take(&log->lock);
    segment = find_segment(log, task->id, &at);
    switch (task->kind) {
    case LOG_TASK_MAKE:
        made(log, task, error, now_ms);
        atomic_store(&log->makes_room, false);
        break;
    case LOG_TASK_SYNC: synced(log, segment, task, error, now_ms); break;
    case LOG_TASK_CLOSE:
        ASSERT(segment != NULL); /* it stays until it is closed */
        free_some(log, segment->size - min_u64(task->to, segment->size));
        segment->memory = NULL;
        segment->state = OLD;
        segment->size = task->to;
        break;
    case LOG_TASK_REMOVE: removed(log, at, error, now_ms); break;
    case LOG_TASK_REPLACE:
        ASSERT(segment != NULL);
        free_some(log, segment->size - min_u64(task->to, segment->size));
        shrink(log, at, task->to);
        log_done_clean(log, task, error);
        break;
    case LOG_TASK_OPEN:
    case LOG_TASK_READ:
    case LOG_TASK_FORGET: log_done_clean(log, task, error); break;
    case LOG_TASK_LINK:
        log->link_next = task->id + 1;
        if (error != 0) log_snapshot_end(log, error);
        break;
    case LOG_TASK_PUBLISH: log_snapshot_end(log, error); break;
    case LOG_TASK_WAIT:
    case LOG_TASK_TOUCH:
    case LOG_TASK_DONE: break;
    }
    log_count_closed(log);
    publish(log);
    if (log->missed_cap.from == UINT64_MAX) log->lacks_large = false;
    if (log->lost_cap.from == UINT64_MAX && !log->lacks_large &&
        atomic_exchange(&log->has_lost, false))
        end_write_failure(log);
    log_judge(log);
    log->file_bytes = file_bytes(log);
    log_look_behind(log);
    lock_drop(&log->lock);
}

/* ---- who writes everything anew ---- */

/* All that a cap waits for has been appended. A frame goes behind it, so that
 * there is something to be synced and those who wait hear of it. */
static void
end_cap(struct log *log, struct cap *cap)
{
    static const struct log_frame nothing = {.kind = LOG_KIND_PAD};

    cap->until = log->must_sync = log->position + 1;
    if (!log->order.is_on) {
        log_put(log, &nothing, frame_check(nothing.payload), NULL, 0);
        return;
    }
    log_order_mark(log, 0);
    /* recovery accepts a rewrite only once nothing is missing */
    if (cap == &log->lost_cap && log_is_missing(log))
        log->missed_cap.from = min_u64(log->missed_cap.from, cap->from);
}

/* One of the missed slots, which are not none. */
static uint32_t
take_slot(struct log *log)
{
    uint32_t i = 0, slot;

    while (log->missed_slots[i] == 0)
        i++;
    slot = i * 64 + (uint32_t)__builtin_ctzll(log->missed_slots[i]);
    log->missed_slots[i] &= log->missed_slots[i] - 1;
    log->missed_count--;
    return slot;
}

/* Waiting writers leave a part of the current segment. On a full disk that may
 * be all there is. */
static bool
has_room_for_missed(const struct log *log)
{
    const struct segment *current = log->current;

    return log_spare(log) != NULL || log->has_failed_make ||
           (current != NULL && current->size - current->used >
                                   log->segment_bytes / LATE_SHARE / 2);
}

uint32_t
log_take_missed(struct log *log)
{
    uint32_t slot = LOG_NO_SLOT;

    lock_take(&log->lock);
    if (log->missed_count > 0) {
        if (log->wanted == 0 && log->write_error == 0 &&
            has_room_for_missed(log))
            slot = take_slot(log);
    } else if (log_is_missing(log) && log->write_error == 0 &&
               log->order.debts == 0) {
        end_cap(log, &log->missed_cap);
        end_write_failure(log);
        log_judge(log);
    }
    lock_drop(&log->lock);
    return slot;
}

/* Return a number above the current segment's, which no later one is below; or
 * 0. Without a spare, the switch is left to made(), where no writer can take
 * the new segment first. */
static uint64_t
switch_soon(struct log *log)
{
    if (log_switch(log, 0)) return log->current->id;
    if (!log_expects_spare(log)) return 0;
    log->switch_below = log->current->id + 1;
    return log->switch_below;
}

uint64_t
log_rewrite_begin(struct log *log)
{
    uint64_t from = 0;

    lock_take(&log->lock);
    if (log->rewrite_next == 0 && log->missed_count == 0)
        log->rewrite_next = switch_soon(log);
    if (log->rewrite_next != 0 && log->missed_count == 0 &&
        log->current != NULL && log->current->id >= log->rewrite_next &&
        is_tried_below(log, log->rewrite_next)) {
        from = log->rewrite_from = log->rewrite_next;
        log->rewrite_next = 0;
        log->stats.is_rewriting = true;
    }
    lock_drop(&log->lock);
    return from;
}

void
log_rewrite_end(struct log *log)
{
    lock_take(&log->lock);
    log->stats.is_rewriting = false;
    if (log->rewrite_from != 0) {
        log->stats.rewrites++;
        log->stats.base_bytes =
            bytes_from(log, log_find(log, log->rewrite_from));
        log->remove_below = log->rewrite_from;
        if (log->lost_cap.from == UINT64_MAX) log_order_mark(log, 0);
        log->remove_when = log_position(log); /* what was missed included */
        log->must_sync = log->position;
        if (log->lost_cap.from != UINT64_MAX) end_cap(log, &log->lost_cap);
    }
    log->rewrite_from = 0;
    lock_drop(&log->lock);
    atomic_store(&log->wants_thread, true);
}

uint64_t
log_switch_segment(struct log *log)
{
    uint64_t id = 0;

    lock_take(&log->lock);
    if (log_switch(log, 0)) id = log->current->id;
    lock_drop(&log->lock);
    return id;
}

uint64_t
log_switch_soon(struct log *log)
{
    uint64_t id;

    lock_take(&log->lock);
    id = switch_soon(log);
    lock_drop(&log->lock);
    return id;
}

enum log_room
log_room_for(struct log *log, uint64_t payload_bytes)
{
    const struct segment *current, *ahead;
    uint64_t bytes = log_payload_room(log, payload_bytes);
    uint64_t size = bytes + 2 * LOG_FRAME_BYTES; /* and the segment's END */
    bool is_large = log_is_large(log, bytes + LOG_FRAME_BYTES);
    enum log_room room = LOG_ROOM_SOON;

    lock_take(&log->lock);
    current = log->current;
    ahead = log_spare(log);
    if (log->write_error != 0) {
        room = LOG_ROOM_NONE;
    } else if ((current != NULL && current->size - current->used >= size) ||
               (ahead != NULL && ahead->size - LOG_HEAD_BYTES >= size)) {
        room = LOG_ROOM_NOW;
    } else if (is_large ? log->large_error != 0 : log->has_failed_make) {
        room = LOG_ROOM_NONE;
    } else if (is_large && bytes + LOG_FRAME_BYTES > log->wanted) {
        log->wanted = bytes + LOG_FRAME_BYTES;
    }
    if (room == LOG_ROOM_SOON) atomic_store(&log->makes_room, true);
    lock_drop(&log->lock);
    if (room != LOG_ROOM_NOW) atomic_store(&log->wants_thread, true);
    return room;
}

bool
log_has_room(struct log *log, uint64_t bytes)
{
    return log_room_for(log, bytes) == LOG_ROOM_NOW;
}

bool
log_has_missed(struct log *log)
{
    bool has;

    lock_take(&log->lock);
    has = log_is_missing(log);
    lock_drop(&log->lock);
    return has;
}

uint64_t
log_first(struct log *log)
{
    uint64_t id;

    lock_take(&log->lock);
    id = log->count > 0 ? log->segments[0]->id : log->next_id;
    lock_drop(&log->lock);
    return log_place(id, 0);
}

uint64_t
log_here(struct log *log)
{
    uint64_t place;

    lock_take(&log->lock);
    place = log->current != NULL
                ? log_place(log->current->id, log->current->used)
                : log_place(log->next_id, 0);
    lock_drop(&log->lock);
    return place;
}

void
log_count_rewritten(struct log *log, uint64_t bytes)
{
    lock_take(&log->lock);
    log->stats.rewritten += bytes;
    lock_drop(&log->lock);
}

bool
log_needs_rewrite(struct log *log)
{
    bool needs;

    lock_take(&log->lock);
    needs = log->lost_cap.from != UINT64_MAX &&
            log->lost_cap.until == UINT64_MAX && log->rest_ms == 0;
    lock_drop(&log->lock);
    return needs;
}

void
log_close(struct log *log)
{
    lock_take(&log->lock);
    log_order_mark(log, LOG_MARK_STOP);
    log->is_closing = true;
    if (log->current != NULL) { /* now, so that a sync of it is due */
        (void)log_end_segment(log, log->current);
        log->current->state = FULL;
        log->current = NULL;
    }
    lock_drop(&log->lock);
    atomic_store(&log->wants_thread, true);
}

void
log_stats(struct log *log, struct log_stats *stats)
{
    lock_take(&log->lock);
    *stats = log->stats;
    stats->segments = log->count;
    stats->first_id = log->count > 0 ? log->segments[0]->id : log->next_id;
    stats->bytes = log_all_bytes(log);
    stats->file_bytes = log->file_bytes;
    stats->appended = log->position - log->began_at;
    stats->unsynced = log->position - reached(log);
    stats->is_cleaning = log->clean.id != 0 && !log->clean.is_over;
    stats->is_removing = stats->first_id < log->remove_below;
    stats->is_snapshotting = log->link_below != 0 || log->wants_snapshot;
    lock_drop(&log->lock);
}
