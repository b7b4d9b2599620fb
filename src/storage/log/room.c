/*
 * How much room is left, and for whom.
 *
 * Cleaning a segment may append as much as is in it before that one goes. So on
 * a full disk some of what is left is for that alone:
 *
 *     |<-- cleaning -->|<- reserve ->|<- reserve ->|  all may write
 *                      |             +-- below it nothing grows (log_may_grow)
 *                      +-- below it nothing is written (log_may_write)
 *
 * Whether the disk is full is known when the next segment can't be made: until
 * that has been tried, writers wait where there may be no room for it.
 */
#include "storage/log/room.h"

#include "storage/log/inside.h"

enum { NEAR_SEGMENTS = 4 }; /* with room for fewer the disk is nearly full */

/* The last segment may have been made long ago. */
uint64_t
log_free_bytes(const struct log *log)
{
    uint64_t disk = atomic_load(&log->disk_bytes);

    if (disk == 0) return log->disk_free;
    return min_u64(log->disk_free, disk - min_u64(disk, log->file_bytes));
}

static bool
is_nearly_full(const struct log *log)
{
    return log->disk_free < (uint64_t)NEAR_SEGMENTS * log->segment_bytes;
}

/* While one is made, or a sync takes its time, writers go on: the quicker they
 * are, the more there have to be. */
bool
log_has_enough_ahead(const struct log *log)
{
    uint32_t count = 0;

    while (count < log->count &&
           log->segments[log->count - 1 - count]->state == SPARE)
        count++;
    /* more than one only where there is room for them */
    if (log->wait_bytes > 0 &&
        log->file_bytes + log->segment_bytes > log->wait_bytes) {
        return count >= 1;
    }
    return count >= (is_nearly_full(log) ? AHEAD_LEAST : log->ahead);
}

enum log_room
log_room_to_clean(struct log *log)
{
    enum log_room room = LOG_ROOM_SOON;

    lock_take(&log->lock);
    /* Writers that outrun a large disk never leave enough ahead. */
    if (log_has_enough_ahead(log) ||
        (log_error(log) == 0 && log->wait_bytes == 0 && !is_nearly_full(log))) {
        room = LOG_ROOM_NOW;
    } else if (log->has_failed_make) {
        room = LOG_ROOM_NONE;
    }
    lock_drop(&log->lock);
    if (room == LOG_ROOM_SOON) atomic_store(&log->wants_thread, true);
    return room;
}

/* In the present segment, those made ahead, and the next if others have made
 * room for it: by going, or behind their last frame when they are closed. */
static uint64_t
room_left(const struct log *log)
{
    uint64_t left = 0, freed = log->freed;
    uint32_t i;

    for (i = log->count; i > 0; i--) {
        const struct segment *segment = log->segments[i - 1];

        if (segment->state == OLD) break;
        if (segment->state == SPARE || segment->state == CURRENT) {
            left += segment->size - segment->used;
        } else {
            freed += segment->size - segment->used;
        }
    }
    return left + (freed >= log_least_bytes(log) ? log->segment_bytes : 0);
}

/* What cleaning may append before it has gained a segment: for that more than
 * one may have to go, if they are short. */
static uint64_t
cleaning_needs(const struct log *log)
{
    uint64_t needs = 0, gains = log->freed, done;
    uint32_t i;

    for (i = 0; i < log->count; i++) {
        const struct segment *segment = log->segments[i];

        if (gains >= log_least_bytes(log) || segment->state == SPARE) break;
        gains += segment->used;
        if (segment->id < log->remove_below) continue; /* it is about to go */
        done = log->clean.id == segment->id ? log->clean.done : 0;
        needs += segment->used - min_u64(done, segment->used);
    }
    return needs;
}

void
log_judge(struct log *log)
{
    uint64_t left = log->has_failed_make ? room_left(log) : UINT64_MAX;
    uint64_t reserve = log->segment_bytes / RESERVE_SHARE;
    uint64_t least = (log->has_failed_make ? cleaning_needs(log) : 0) + reserve;
    /* Deleting the large value ends that failure. */
    bool may_delete = log->lacks_large && log->write_error == 0;

    log->stats.lacks_room = left < least;
    atomic_store_explicit(&log->is_missing, log_is_missing(log),
                          memory_order_relaxed);
    atomic_store_explicit(
        &log->is_refusing,
        left < least || log->has_failed_sync ||
            (log_failed_at(log) != LOG_NO_FAILURE && !may_delete),
        memory_order_relaxed);
    atomic_store_explicit(&log->refuses_growth,
                          left < least + reserve || log->lacks_large ||
                              (log->large_error != 0 &&
                               (log_is_missing(log) || log->clean.lacks_room)),
                          memory_order_relaxed);
}

/* The next segment is being made, and may be one too many. */
static bool
may_be_the_last(const struct log *log)
{
    return is_nearly_full(log) && !log_has_enough_ahead(log) &&
           room_left(log) <
               cleaning_needs(log) + 2 * (log->segment_bytes / RESERVE_SHARE);
}

void
log_look_behind(struct log *log)
{
    const struct segment *current = log->current;
    uint64_t left = current != NULL ? current->size - current->used : 0;
    bool is_late =
        log_spare(log) == NULL && left < log->segment_bytes / LATE_SHARE;
    /* Compaction may itself lack the space to copy a large value. */
    bool is_long = log->wait_above > 0 && log->file_bytes > log->wait_above &&
                   log_may_grow(log);
    bool is_congested =
        log->unsynced_max > 0 && log->position - log->tried > log->unsynced_max;

    atomic_store_explicit(&log->is_congested, is_congested,
                          memory_order_relaxed);
    atomic_store_explicit(&log->awaits_compaction, is_long,
                          memory_order_relaxed);
    /* a disk that refuses is another matter: log_judge */
    atomic_store_explicit(&log->is_behind,
                          (is_late || is_long || may_be_the_last(log)) &&
                              !log->has_failed_make && log->write_error == 0,
                          memory_order_relaxed);
}

void
log_wait_for_peer(struct log *log, bool is_waiting)
{
    atomic_store(&log->waits_for_peer, is_waiting);
}

bool
log_is_pressed(struct log *log)
{
    bool awaits_spare;

    lock_take(&log->lock);
    awaits_spare = log_spare(log) == NULL && !log->has_failed_make &&
                   log->write_error == 0;
    lock_drop(&log->lock);
    return awaits_spare || log_is_congested(log);
}

bool
log_delays_writes(const struct log *log)
{
    return log_is_behind(log) ||
           atomic_load_explicit(&log->waits_for_peer, memory_order_relaxed) ||
           log_awaits_rewrite(log);
}

void
log_pace_writers(struct log *log, bool is_rewriting, uint64_t rewritten)
{
    enum { LEAD = 2, SLACK_BYTES = 8 * 1024 * 1024 };
    uint64_t allowed = rewritten + rewritten / LEAD + SLACK_BYTES;

    atomic_store_explicit(&log->waits_for_rewrite,
                          is_rewriting &&
                              log_position(log) - log->began_at > allowed,
                          memory_order_relaxed);
}

bool
log_awaits_rewrite(const struct log *log)
{
    return atomic_load_explicit(&log->waits_for_rewrite, memory_order_relaxed);
}

void
log_wait_above(struct log *log, uint64_t bytes)
{
    if (atomic_exchange(&log->wait_above, bytes) == bytes) return;
    lock_take(&log->lock);
    log_look_behind(log);
    lock_drop(&log->lock);
}

bool
log_awaits_compaction(const struct log *log)
{
    return atomic_load(&log->awaits_compaction);
}

uint64_t
log_hidden_bytes(struct log *log, uint64_t live_bytes, uint64_t goal_bytes,
                 bool is_compacting)
{
    struct lap *lap = &log->lap;
    uint64_t hidden = live_bytes < lap->live_bytes ? 0 : lap->hidden_bytes;
    uint64_t copied;
    struct log_stats stats;

    log_stats(log, &stats);
    if (is_compacting && stats.first_id <= lap->last_id) return hidden;
    copied = min_u64(stats.rewritten - lap->rewritten, stats.bytes);
    if (is_compacting && copied > max_u64(goal_bytes, lap->live_bytes) &&
        live_bytes > lap->live_bytes / 2 /* not flushed meanwhile */)
        hidden = copied - lap->live_bytes;
    *lap =
        (struct lap){log_here(log) >> 32, stats.rewritten, live_bytes, hidden};
    return hidden;
}

bool
log_refuses_large(const struct log *log)
{
    return atomic_load(&log->large_error) != 0;
}

void
log_set_write_max(struct log *log, uint64_t bytes)
{
    atomic_store(&log->write_max, bytes);
}

uint64_t
log_write_max(const struct log *log)
{
    return atomic_load(&log->write_max);
}

void
log_note_free(struct log *log, uint64_t free_bytes, uint64_t file_system_bytes)
{
    uint64_t bytes;

    lock_take(&log->lock);
    bytes = log->closed.size;
    for (uint32_t i = log->closed.count; i < log->count; i++)
        bytes += log->segments[i]->size;
    lock_drop(&log->lock);
    log->file_system_bytes = file_system_bytes;
    log->disk_bytes = free_bytes != UINT64_MAX ? bytes + free_bytes : 0;
}

uint64_t
log_disk_bytes(const struct log *log)
{
    return atomic_load(&log->disk_bytes);
}

uint64_t
log_file_system_bytes(const struct log *log)
{
    return atomic_load(&log->file_system_bytes);
}

uint64_t
log_segment_size(const struct log *log)
{
    return log->growth.full_bytes;
}

void
log_note_snapshot(struct log *log, struct snapshot_space space)
{
    log->snapshot_shared = space.shared;
    log->snapshot_own = space.own;
}

struct snapshot_space
log_snapshot_space(const struct log *log)
{
    return (struct snapshot_space){log->snapshot_shared, log->snapshot_own};
}

void
log_set_refuses_save(struct log *log, bool refuses)
{
    atomic_store(&log->refuses_save, refuses);
}

bool
log_refuses_save(const struct log *log)
{
    return atomic_load(&log->refuses_save);
}

bool
log_is_catching_up(const struct log *log)
{
    return atomic_load_explicit(&log->is_missing, memory_order_relaxed) &&
           log_error(log) == 0 && !log_refuses_large(log);
}

void
log_discard(struct log *log)
{
    lock_take(&log->lock);
    log->is_discarded = true;
    lock_drop(&log->lock);
}

void
log_note_backup(struct log *log, bool has_links)
{
    atomic_store(&log->backup_end, has_links ? log_here(log) >> 32 : 0);
}

bool
log_backup_pins_oldest(struct log *log)
{
    return log_first(log) >> 32 < atomic_load(&log->backup_end);
}

void
log_limit_unsynced(struct log *log, uint64_t bytes)
{
    lock_take(&log->lock);
    if (log->unsynced_max != bytes) {
        log->unsynced_max = bytes;
        log_look_behind(log);
        atomic_store(&log->wants_thread, true);
    }
    lock_drop(&log->lock);
}

bool
log_fits(struct log *log, uint64_t bytes)
{
    const struct segment *current;
    bool fits;

    lock_take(&log->lock);
    current = log->current;
    fits = log->write_error == 0 &&
           ((current != NULL && (current->size - current->used) / 2 > bytes) ||
            (log_spare(log) != NULL && log->segment_bytes / 2 > bytes));
    lock_drop(&log->lock);
    return fits;
}
