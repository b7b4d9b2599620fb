#include "node/storage/log_upkeep.h"

#include "base/err.h"
#include "cluster/replication/host/storage.h"
#include "node/evict.h"
#include "node/node.h"
#include "node/storage/disk_limit.h"
#include "redis/command/server/save.h"
#include "storage/log/room.h"
#include "storage/log/walk.h"
#include "storage/persist/nominees.h"
#include "storage/persist/thinning.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SLICE_STEPS = 8,     /* parts of a slice, if none waits */
    ROOM_EVERY_MS = 100, /* cleaning waits for room for a large value */
    UNREAD_MS = 1000, /* until values that could not be read are tried again */
    UNSYNCED_MOST = 64 * 1024 * 1024, /* a rewrite waits for the disk */
    MISSED_A_TICK = 64,               /* slices */
    MISSED_SLOT_BYTES = 16 * 1024,
    NOMINEES_MS = 100,     /* for evictions to arrive after the last answer */
    NOMINEES_LATE_MS = 20, /* if writers wait */
};

static struct sets_time
time_of(const struct worker *worker)
{
    return (struct sets_time){worker_env(worker)->now_ms,
                              worker_env(worker)->wall_ms};
}

static bool
lock_sets(const struct worker *worker, uint64_t below_id)
{
    struct sets *sets = log_sets_of(worker);

    return sets == NULL || sets_lock_log(sets, below_id, time_of(worker));
}

static void
release_sets(const struct worker *worker)
{
    if (log_sets_of(worker) != NULL) sets_release_log(log_sets_of(worker));
}

/* Give up the segments that compaction or a rewrite has replaced. Return false
 * if a replica set still needs one; the caller then tries again later. */
static bool
give_up_segments(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    bool is_rewrite = upkeep->state == LOG_REWRITING, is_free;
    uint64_t id = max_u64(upkeep->clean.thinned_id, log_first(log) >> 32);

    if (upkeep->rewrite.lost > 0 && log_sets_of(worker) != NULL)
        sets_note_lost_values(log_sets_of(worker), time_of(worker));
    if (upkeep->rewrite.is_all && log_sets_of(worker) != NULL)
        sets_note_log_filled(log_sets_of(worker), log, time_of(worker));
    is_free =
        lock_sets(worker, is_rewrite ? upkeep->rewrite.since >> 32 : id + 1);
    if (!is_free) {
        upkeep->next_ms += ROOM_EVERY_MS;
    } else if (is_rewrite) {
        log_rewrite_end(log);
    } else if (upkeep->clean.thinned_id != 0) {
        log_thin_end(log);
    } else {
        log_clean_end(log, true);
    }
    release_sets(worker);
    return is_free;
}

void
log_upkeep_note_rewrite_end(struct worker *worker)
{
    struct log_facts *facts = log_facts_of(worker);

    atomic_store(&facts->is_rewriting, false);
    atomic_store(&facts->rewrite_took_ms,
                 worker_env(worker)->now_ms -
                     atomic_load(&facts->rewrite_began_ms));
}

static void
tell_lost(const struct worker *worker, uint64_t count)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    char line[128];

    (void)snprintf(line, sizeof(line),
                   "Log compaction dropped %" PRIu64
                   " unreadable values; check the disk",
                   count);
    effects->log(effects->self, line);
}

static void
finish_rewrite(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    if (!give_up_segments(worker, log)) return;
    if (upkeep->rewrite.lost > 0) tell_lost(worker, upkeep->rewrite.lost);
    log_count_rewritten(log, upkeep->rewrite.bytes);
    upkeep->state = LOG_IDLE;
    if (!upkeep->rewrite.is_all) return; /* a walk */
    atomic_store(&log_facts_of(worker)->is_partial, false);
    if (!atomic_load(&log_facts_of(worker)->is_on_demand))
        atomic_fetch_add(&log_facts_of(worker)->rewrites, 1);
    log_upkeep_note_rewrite_end(worker);
    /* A tick later, the snapshot would have that many more writes. */
    if (save_state(worker_shared(worker)) == SAVE_WAITS)
        (void)save_begin(worker_shared(worker), log);
}

/* What can't be read may have been wanted: all entries are gone through that
 * have their place there, in the oldest segment. */
static void
finish_cleaning(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    struct log_stats stats;

    if (upkeep->clean.is_declined) {
        log_clean_end(log, false);
        upkeep->state = LOG_IDLE;
    } else if (upkeep->clean.is_damaged) {
        log_stats(log, &stats);
        upkeep->rewrite =
            (struct log_rewrite){.since = log_place(stats.first_id + 1, 0)};
        upkeep->state = LOG_RESCUING;
        atomic_store(&log_facts_of(worker)->is_partial, true);
        log_clean_pause(log, 0, upkeep->clean.lacks_room);
    } else if (give_up_segments(worker, log)) {
        disk_limit_note_compacted(upkeep);
        upkeep->state = LOG_IDLE;
    } else {
        log_clean_pause(log, upkeep->clean.reader.at, false);
        return;
    }
    log_count_rewritten(log, upkeep->clean.bytes);
}

/* Unless all is still to be written. */
static void
be_whole(struct worker *worker)
{
    struct log_facts *facts = log_facts_of(worker);

    if (!atomic_load(&facts->wants_all))
        atomic_store(&facts->is_partial, false);
}

static void
finish_rescue(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    if (!give_up_segments(worker, log)) return;
    if (upkeep->rewrite.lost > 0) tell_lost(worker, upkeep->rewrite.lost);
    log_count_rewritten(log, upkeep->rewrite.bytes);
    upkeep->state = LOG_IDLE;
    be_whole(worker);
}

/* False: it has been closed in the middle of a step, which may have appended
 * nothing: what there was has to stay. */
static bool
is_open(const struct worker *worker, const struct log *log)
{
    return log_of(worker) == log;
}

/* A larger part of a segment would need one of a special size, for which a full
 * disk has no space. */
static uint64_t
slice_bytes(const struct log *log)
{
    uint64_t late =
        min_u64(LOG_SLICES_LATE * LOG_SLICE_BYTES, log_segment_size(log) / 4);

    return log_is_behind(log) ? max_u64(late, LOG_SLICE_BYTES)
                              : LOG_SLICE_BYTES;
}

/* Return true at the end of the segment. */
static bool
clean_slice(struct worker *worker, struct log *log, struct bytes segment,
            uint64_t bytes)
{
    struct compaction *clean = &log_upkeep_of(worker)->clean;
    const struct sets *sets = log_sets_of(worker);
    int64_t now_ms = worker_env(worker)->now_ms;
    struct buf nominees = {0};
    bool is_over;

    if (clean->thinned_id != 0) {
        return thinning_step(worker_shared(worker)->store, clean, segment,
                             log_thin_remnant(log), bytes);
    }
    clean->evicts_disk_values = log_upkeep_of(worker)->evicts_disk_values;
    clean->nominees = &nominees;
    clean->is_out_of_sync = sets != NULL && sets_status(sets)->unsettled > 0;
    /* Running ahead of a slow primary would nominate segment after segment. */
    if (clean->nominated_ms != 0 && evict_awaits_answer(worker))
        clean->nominated_ms = now_ms;
    clean->awaits_nominees =
        now_ms - clean->nominated_ms <
        (log_is_behind(log) ? NOMINEES_LATE_MS : NOMINEES_MS);
    is_over =
        compaction_step(worker_shared(worker)->store, clean, segment, bytes);
    clean->nominees = NULL;
    if (nominees.used > 0) {
        (void)nominees_evict(worker_shared(worker)->store, buf_bytes(&nominees),
                             worker_env(worker)->wall_ms);
        evict_ask_for_keys(worker, buf_bytes(&nominees));
        clean->nominated_ms = now_ms;
    }
    buf_deinit(&nominees);
    return is_over;
}

static void
clean_on(struct worker *worker, struct log *log, uint64_t bytes)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    struct bytes segment;
    bool is_over;

    upkeep->clean.wall_ms = worker_env(worker)->wall_ms;
    if (!log_clean_bytes(log, &segment, &upkeep->clean.must_end)) {
        upkeep->next_ms += LOG_SLICE_EVERY_MS; /* the disk reads it */
        return;
    }
    is_over = clean_slice(worker, log, segment, bytes);
    if (is_over && is_open(worker, log)) {
        finish_cleaning(worker, log);
    } else {
        log_clean_pause(log, upkeep->clean.reader.at, upkeep->clean.lacks_room);
    }
    if (upkeep->clean.lacks_room) upkeep->next_ms += ROOM_EVERY_MS;
}

static void
begin(struct worker *worker, enum log_state state)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    upkeep->state = state;
    upkeep->next_ms = worker_env(worker)->now_ms;
    upkeep->clean =
        (struct compaction){.is_surveying = upkeep->evicts_disk_values &&
                                            worker_ring(worker) != NULL};
    upkeep->rewrite = (struct log_rewrite){0};
}

void
log_upkeep_begin_segment(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    uint64_t id = 0;

    if (!upkeep->evicts_disk_values &&
        log_first(log) >> 32 >= upkeep->clean_below)
        id = thinning_choose(worker_shared(worker)->store, log);
    if ((id != 0 ? log_thin_begin(log, id) : log_clean_begin(log)) != ERR_OK)
        return;
    begin(worker, LOG_CLEANING);
    upkeep->clean.thinned_id = id;
    upkeep->clean.is_surveying |= id != 0;
}

void
log_upkeep_begin_walk(struct worker *worker, uint64_t below_id)
{
    begin(worker, LOG_REWRITING);
    log_upkeep_of(worker)->rewrite.since = log_place(below_id, 0);
}

void
log_upkeep_note_rewrite(struct worker *worker)
{
    struct log_facts *facts = log_facts_of(worker);

    if (atomic_exchange(&facts->is_rewriting, true)) return;
    atomic_store(&facts->rewrite_began_ms, worker_env(worker)->now_ms);
}

void
log_upkeep_begin_all(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    uint64_t id = log_rewrite_begin(log);

    if (id == 0) return; /* it is tried again */
    atomic_store(&log_facts_of(worker)->wants_all, false);
    log_upkeep_note_rewrite(worker);
    begin(worker, LOG_REWRITING);
    upkeep->rewrite.since = log_place(id, 0);
    upkeep->rewrite.is_all = true;
}

bool
log_upkeep_is_filling(const struct worker *worker)
{
    const struct log_facts *facts = log_facts_of(worker);

    return facts->is_on_demand && facts->is_partial &&
           (facts->wants_all || log_upkeep_of(worker)->state == LOG_REWRITING);
}

bool
log_upkeep_is_due(const struct worker *worker, const struct log *log)
{
    const struct upkeep_log *upkeep = log_upkeep_of(worker);

    return worker_index(worker) == 0 &&
           (upkeep->state != LOG_IDLE || log_upkeep_is_filling(worker) ||
            (UNLIKELY(log_is_behind(log)) && upkeep->is_short));
}

/* Return true if a slice fits, and reduce *bytes to its size. On a full disk,
 * cleaning must finish within the reserve, which small segments make small. */
static bool
find_room(struct log *log, enum log_state state, uint64_t *bytes)
{
    uint64_t slice = state == LOG_CLEANING ? slice_bytes(log) : LOG_SLICE_BYTES;

    *bytes = min_u64(*bytes, slice);
    if (log_has_room(log, 2 * slice)) return true;
    *bytes = LOG_SLICE_BYTES / SLICE_STEPS;
    return state == LOG_CLEANING && log_error(log) != 0 &&
           log_has_room(log, 2 * *bytes);
}

/* Go through about so many bytes, if the disk keeps up. */
static void
advance(struct worker *worker, struct log *log, uint64_t bytes)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    const struct cmd_env *env = worker_env(worker);
    struct log_stats stats;

    if (upkeep->state == LOG_REWRITING && !upkeep->rewrite.is_all &&
        (upkeep->is_short || !log_may_walk(log))) {
        log_walk_cancel(log); /* cleaning frees space sooner */
        upkeep->state = LOG_IDLE;
        return;
    }
    if (log_is_congested(log)) return;
    log_stats(log, &stats); /* log_synced() stands still after a failed sync */
    if (stats.unsynced > UNSYNCED_MOST && !log_is_behind(log)) {
        log_force_sync(log); /* with appendfsync no nobody else does */
        upkeep->next_ms += 10 * LOG_SLICE_EVERY_MS;
    } else if (!find_room(log, upkeep->state, &bytes)) {
        upkeep->next_ms += 10 * LOG_SLICE_EVERY_MS;
    } else if (upkeep->state == LOG_CLEANING) {
        clean_on(worker, log, bytes);
    } else if (rewrite_step(env->shared->store, &upkeep->rewrite, bytes)) {
        if (!is_open(worker, log)) return;
        if (upkeep->state == LOG_RESCUING) {
            finish_rescue(worker, log);
        } else {
            finish_rewrite(worker, log);
        }
    } else if (upkeep->rewrite.is_waiting) {
        upkeep->next_ms = env->now_ms + UNREAD_MS;
    }
}

void
log_upkeep_continue(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    if (worker_env(worker)->now_ms < upkeep->next_ms) return;
    upkeep->next_ms = worker_env(worker)->now_ms + LOG_SLICE_EVERY_MS;
    if (upkeep->state == LOG_IDLE && log_upkeep_is_filling(worker)) {
        log_upkeep_begin_all(worker, log);
    } else if (upkeep->state == LOG_IDLE) {
        log_upkeep_begin_segment(worker, log);
    } else if (log_awaits_rewrite(log)) {
        upkeep->next_ms = worker_env(worker)->now_ms;
        advance(worker, log, LOG_SLICE_BYTES);
    } else if (log_is_behind(log) || upkeep->is_short) {
        advance(worker, log, slice_bytes(log));
    } else {
        upkeep->steps = min_u64(upkeep->steps, SLICE_STEPS) + SLICE_STEPS;
        worker_request_steps(worker);
    }
}

bool
log_upkeep_step(struct worker *worker)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    struct log *log = log_of(worker);
    int64_t next_ms = upkeep->next_ms;

    if (upkeep->steps == 0 || log != upkeep->log || upkeep->state == LOG_IDLE)
        return false;
    upkeep->steps--;
    advance(worker, log, LOG_SLICE_BYTES / SLICE_STEPS);
    if (upkeep->next_ms != next_ms || upkeep->clean.is_blocked)
        upkeep->steps = 0; /* it waits for something */
    return upkeep->steps > 0;
}

void
log_upkeep_follow(struct worker *worker, const struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    bool had_one = upkeep->log != NULL;

    if (LIKELY(upkeep->log == log)) return;
    if (upkeep->state == LOG_RESCUING) be_whole(worker);
    *upkeep =
        (struct upkeep_log){.log = log,
                            .told_unreadable = upkeep->told_unreadable,
                            .tell_unreadable_ms = upkeep->tell_unreadable_ms};
    if (atomic_load(&log_facts_of(worker)->is_rewriting))
        log_upkeep_note_rewrite_end(worker);
    /* of the one before: nobody knows whether it came to its end */
    if (had_one && save_state(worker_shared(worker)) == SAVE_RUNS)
        save_end(worker_env(worker), false);
}

void
log_upkeep_drop_lost(struct worker *worker, const struct log_stats *stats)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    /* the disk lost a part of what a rewrite has written: begin again */
    if (upkeep->state == LOG_REWRITING && !stats->is_rewriting)
        upkeep->state = LOG_IDLE;
    /* the segment can't be opened now */
    if ((upkeep->state == LOG_CLEANING || upkeep->state == LOG_RESCUING) &&
        !stats->is_cleaning) {
        if (upkeep->state == LOG_RESCUING) be_whole(worker);
        upkeep->state = LOG_IDLE;
    }
}

/* What found no room when it was changed; no more of it than there is room for
 * now, since it would be missed again. */
static void
rewrite_missed(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    /* Near the disk limit, writers wait for this. */
    uint64_t slot_cost = upkeep->is_short ? MISSED_SLOT_BYTES : LOG_SLICE_BYTES;

    for (uint64_t done = 0; done < (uint64_t)MISSED_A_TICK * LOG_SLICE_BYTES;) {
        uint64_t from, bytes;

        if (!upkeep->has_missed) {
            uint32_t slot = log_take_missed(log);

            if (slot == LOG_NO_SLOT) return;
            upkeep->has_missed = true;
            upkeep->missed =
                (struct log_rewrite){.slot = slot, .is_alone = true};
        }
        if (!log_has_room(log, 2 * LOG_SLICE_BYTES)) return;
        from = upkeep->missed.from;
        bytes = upkeep->missed.bytes;
        upkeep->has_missed = !rewrite_step(worker_shared(worker)->store,
                                           &upkeep->missed, LOG_SLICE_BYTES);
        done += max_u64(slot_cost,
                        min_u64(upkeep->missed.bytes - bytes, LOG_SLICE_BYTES));
        /* a large value, for which there is no room yet */
        if (upkeep->has_missed && upkeep->missed.from == from &&
            upkeep->missed.bytes - bytes < LOG_SLICE_BYTES)
            return;
    }
}

void
log_upkeep_write_missed(struct worker *worker, struct log *log)
{
    if (!log_upkeep_of(worker)->has_missed && !log_has_missed(log)) return;
    (void)lock_sets(worker, 0);
    rewrite_missed(worker, log);
    release_sets(worker);
}

bool
node_finish_log(struct node *node)
{
    struct worker *worker = node_worker(node, 0);
    struct log *log = log_of(worker);

    if (log == NULL) return true;
    log_upkeep_follow(worker, log);
    log_upkeep_write_missed(worker, log);
    return !log_has_missed(log);
}
