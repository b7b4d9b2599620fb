/*
 * The node and its log.
 *
 * Cleaning (worker 0): while the log is larger than what lives in it allows,
 * its oldest segment is gone through in slices between other work; what is
 * alive is appended again, the rest goes with it. Rescuing: it was damaged, so
 * all entries are looked at for those that have their place there. Rewriting:
 * all entries are appended again, for a log that has just been opened, or has
 * lost something. Walking replaces cleaning where the disk has space: it is a
 * rewrite of only the entries in the oldest segments, which then go unread.
 */
#include "node/storage/log.h"

#include "base/err.h"
#include "base/memory.h"
#include "cluster/replication/host/storage.h"
#include "coord/coord.h"
#include "node/evict.h"
#include "node/inside.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/settings/pinned.h"
#include "node/storage/disk_limit.h"
#include "redis/command/server/info/info.h"
#include "redis/command/server/save.h"
#include "storage/log/room.h"
#include "storage/log/walk.h"
#include "storage/persist/journal.h"
#include "storage/persist/nominees.h"
#include "storage/persist/thinning.h"
#include "storage/store/moving.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SLICE_BYTES = 256 * 1024, /* of a rewrite, between two turns */
    SLICES_LATE = 4,          /* at once, if writers wait */
    SLICE_STEPS = 8,          /* parts of a slice, if none waits */
    SLICE_EVERY_MS = 1,
    ROOM_EVERY_MS = 100, /* cleaning waits for room for a large value */
    UNREAD_MS = 1000, /* until values that could not be read are tried again */
    UNSYNCED_MOST = 64 * 1024 * 1024, /* a rewrite waits for the disk */
    MISSED_A_TICK = 64,               /* slices */
    MISSED_SLOT_BYTES = 16 * 1024,
    NOMINEES_MS = 100,     /* for evictions to arrive after the last answer */
    NOMINEES_LATE_MS = 20, /* if writers wait */
    SEARCH_EVERY_MS = 10 * 60 * 1000,
};

static struct log *
log_of(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->shared.log,
                                memory_order_acquire);
}

/* ---- replica sets ---- */

/* Return NULL without a bus. */
static struct sets *
sets_of(const struct node *node)
{
    return node->ring != NULL ? node->ring->sets : NULL;
}

static struct sets_time
time_of(const struct worker *worker)
{
    return (struct sets_time){worker->env->now_ms, worker->env->wall_ms};
}

static bool
hold_sets(const struct worker *worker, uint64_t below_id)
{
    struct sets *sets = sets_of(worker->node);

    return sets == NULL || sets_hold_log(sets, below_id, time_of(worker));
}

static void
release_sets(const struct worker *worker)
{
    if (sets_of(worker->node) != NULL) sets_release_log(sets_of(worker->node));
}

/* Give up the segments that compaction or a rewrite has replaced. Return false
 * if a replica set still needs one; the caller then tries again later. */
static bool
give_up_segments(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    bool is_rewrite = upkeep->state == LOG_REWRITING, is_free;
    uint64_t id = max_u64(upkeep->clean.thinned_id, log_first(log) >> 32);

    if (upkeep->rewrite.lost > 0 && sets_of(worker->node) != NULL)
        sets_note_lost_values(sets_of(worker->node), time_of(worker));
    if (upkeep->rewrite.is_all && sets_of(worker->node) != NULL)
        sets_note_log_filled(sets_of(worker->node), log, time_of(worker));
    is_free =
        hold_sets(worker, is_rewrite ? upkeep->rewrite.since >> 32 : id + 1);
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

/* ---- waking workers ---- */

/* Make a worker take a turn. For any thread. */
static void
wake_worker(struct node *node, uint32_t index)
{
    struct worker *worker = &node->workers[index];
    struct message *message;

    if (atomic_exchange(&worker->is_told, true)) return;
    message = mem_must_zero(sizeof(*message));
    message->kind = MESSAGE_SYNCED;
    message->to = index;
    if (node->effects.post(node->effects.self, index, index, message)) return;
    atomic_store(&worker->is_told, false); /* its next tick looks */
    message_free(message);
}

void
node_log_moved(struct node *node)
{
    uint32_t i;

    for (i = 0; i < node->worker_count; i++) {
        if (atomic_load(&node->workers[i].held_count) > 0 ||
            atomic_load(&node->workers[i].sync_waits.has_any) ||
            atomic_load(&node->workers[i].waits_for_log))
            wake_worker(node, i);
    }
    if (sets_of(node) != NULL && sets_are_due(sets_of(node)))
        wake_worker(node, 0);
}

/* ---- turns ---- */

/* After a failed sync, the replies that wait cannot be vouched for, perhaps for
 * ever. Their clients are disconnected, which tells them so. Replies of later
 * turns acknowledge no write of this node, and need not wait. */
static NOINLINE void
drop_waiting_clients(struct worker *worker)
{
    struct session *session;

    hold_release(worker);
    for (session = worker->first; session != NULL; session = session->next) {
        if (session->hold != HOLD_WAITING && session->client.ops == NULL &&
            !(session->is_unsynced && session->out.used > session->out_at))
            continue;
        session->client.flags |= CLIENT_KILLED;
        hold_forget(worker, session);
        worker_wake(worker, session);
    }
}

void
log_turn(struct worker *worker)
{
    struct log *log = log_of(worker);
    bool had_lost = worker->has_lost_log;

    worker->strict_log = log != NULL && log_is_strict(log) ? log : NULL;
    if (log != NULL) wait_sync_note_missed(worker, log);
    worker->has_ended_turn = false;
    worker->has_lost_log =
        worker->strict_log != NULL && UNLIKELY(log_has_lost(log)) &&
        settings_int(worker->node->shared.settings,
                     SETTING_STOP_WRITES_ON_BGSAVE_ERROR) != 0;
    if (UNLIKELY(worker->has_lost_log) && !had_lost)
        drop_waiting_clients(worker);
    if (UNLIKELY(worker->held != NULL)) hold_release(worker);
    if (UNLIKELY(atomic_load(&worker->sync_waits.has_any)))
        wait_sync_turn(worker);
}

static void
note_rewrite_end(struct worker *worker)
{
    struct log_facts *facts = &worker->node->shared.log_facts;

    atomic_store(&facts->is_rewriting, false);
    atomic_store(&facts->rewrite_took_ms,
                 worker->env->now_ms - atomic_load(&facts->rewrite_began_ms));
}

static void
tell_lost(const struct worker *worker, uint64_t count)
{
    const struct node_effects *effects = &worker->node->effects;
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
    struct upkeep_log *upkeep = &worker->node->log_upkeep;

    if (!give_up_segments(worker, log)) return;
    if (upkeep->rewrite.lost > 0) tell_lost(worker, upkeep->rewrite.lost);
    log_count_rewritten(log, upkeep->rewrite.bytes);
    upkeep->state = LOG_IDLE;
    if (!upkeep->rewrite.is_all) return; /* a walk */
    atomic_store(&worker->node->shared.log_facts.is_partial, false);
    if (!atomic_load(&worker->node->shared.log_facts.is_on_demand))
        atomic_fetch_add(&worker->node->shared.log_facts.rewrites, 1);
    note_rewrite_end(worker);
    /* A tick later, the snapshot would have that many more writes. */
    if (save_state(worker->env->shared) == SAVE_WAITS)
        (void)save_begin(worker->env->shared, log);
}

static void
want_all(struct log_facts *facts)
{
    atomic_store(&facts->is_partial, true);
    atomic_store(&facts->wants_all, true);
}

/* What can't be read may have been wanted: all entries are gone through that
 * have their place there, in the oldest segment. */
static void
finish_cleaning(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    struct log_stats stats;

    if (upkeep->clean.is_declined) {
        log_clean_end(log, false);
        upkeep->state = LOG_IDLE;
    } else if (upkeep->clean.is_damaged) {
        log_stats(log, &stats);
        upkeep->rewrite =
            (struct log_rewrite){.since = log_place(stats.first_id + 1, 0)};
        upkeep->state = LOG_RESCUING;
        atomic_store(&worker->node->shared.log_facts.is_partial, true);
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
    struct log_facts *facts = &worker->node->shared.log_facts;

    if (!atomic_load(&facts->wants_all))
        atomic_store(&facts->is_partial, false);
}

static void
finish_rescue(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;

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
        min_u64(SLICES_LATE * SLICE_BYTES, log_segment_size(log) / 4);

    return log_is_behind(log) ? max_u64(late, SLICE_BYTES) : SLICE_BYTES;
}

/* Return true at the end of the segment. */
static bool
clean_slice(struct worker *worker, struct log *log, struct bytes segment,
            uint64_t bytes)
{
    struct compaction *clean = &worker->node->log_upkeep.clean;
    const struct sets *sets = sets_of(worker->node);
    int64_t now_ms = worker->env->now_ms;
    struct buf nominees = {0};
    bool is_over;

    if (clean->thinned_id != 0) {
        return thinning_step(worker->env->shared->store, clean, segment,
                             log_thin_remnant(log), bytes);
    }
    clean->evicts_disk_values = worker->node->log_upkeep.evicts_disk_values;
    clean->nominees = &nominees;
    clean->is_out_of_sync = sets != NULL && sets_status(sets)->unsettled > 0;
    /* Running ahead of a slow primary would nominate segment after segment. */
    if (clean->nominated_ms != 0 && evict_awaits_answer(worker))
        clean->nominated_ms = now_ms;
    clean->awaits_nominees =
        now_ms - clean->nominated_ms <
        (log_is_behind(log) ? NOMINEES_LATE_MS : NOMINEES_MS);
    is_over =
        compaction_step(worker->env->shared->store, clean, segment, bytes);
    clean->nominees = NULL;
    if (nominees.used > 0) {
        (void)nominees_evict(worker->env->shared->store, buf_bytes(&nominees),
                             worker->env->wall_ms);
        evict_ask_for_keys(worker, buf_bytes(&nominees));
        clean->nominated_ms = now_ms;
    }
    buf_deinit(&nominees);
    return is_over;
}

static void
clean_on(struct worker *worker, struct log *log, uint64_t bytes)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    struct bytes segment;
    bool is_over;

    upkeep->clean.wall_ms = worker->env->wall_ms;
    if (!log_clean_bytes(log, &segment, &upkeep->clean.must_end)) {
        upkeep->next_ms += SLICE_EVERY_MS; /* the disk reads it */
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
    struct upkeep_log *upkeep = &worker->node->log_upkeep;

    upkeep->state = state;
    upkeep->next_ms = worker->env->now_ms;
    upkeep->clean = (struct compaction){
        .is_surveying = upkeep->evicts_disk_values && worker->bus != NULL};
    upkeep->rewrite = (struct log_rewrite){0};
}

/* Eviction and BGREWRITEAOF take the oldest. */
static void
begin_segment(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    uint64_t id = 0;

    if (!upkeep->evicts_disk_values &&
        log_first(log) >> 32 >= upkeep->clean_below)
        id = thinning_choose(worker->env->shared->store, log);
    if ((id != 0 ? log_thin_begin(log, id) : log_clean_begin(log)) != ERR_OK)
        return;
    begin(worker, LOG_CLEANING);
    upkeep->clean.thinned_id = id;
    upkeep->clean.is_surveying |= id != 0;
}

static void
note_rewrite(struct worker *worker)
{
    struct log_facts *facts = &worker->node->shared.log_facts;

    if (atomic_exchange(&facts->is_rewriting, true)) return;
    atomic_store(&facts->rewrite_began_ms, worker->env->now_ms);
}

static void
begin_all(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    uint64_t id = log_rewrite_begin(log);

    if (id == 0) return; /* it is tried again */
    atomic_store(&worker->node->shared.log_facts.wants_all, false);
    note_rewrite(worker);
    begin(worker, LOG_REWRITING);
    upkeep->rewrite.since = log_place(id, 0);
    upkeep->rewrite.is_all = true;
}

/* Return true if the log was opened for a snapshot, and still lacks keys. */
static bool
is_filling_snapshot(const struct worker *worker)
{
    const struct log_facts *facts = &worker->node->shared.log_facts;

    return facts->is_on_demand && facts->is_partial &&
           (facts->wants_all ||
            worker->node->log_upkeep.state == LOG_REWRITING);
}

/* Something is being written again, or would have to be: writers wait. */
static bool
has_upkeep(const struct worker *worker, const struct log *log)
{
    const struct upkeep_log *upkeep = &worker->node->log_upkeep;

    return worker->index == 0 &&
           (upkeep->state != LOG_IDLE || is_filling_snapshot(worker) ||
            (UNLIKELY(log_is_behind(log)) && upkeep->is_short));
}

/* Return true if a slice fits, and reduce *bytes to its size. On a full disk,
 * cleaning must finish within the reserve, which small segments make small. */
static bool
find_room(struct log *log, enum log_state state, uint64_t *bytes)
{
    uint64_t slice = state == LOG_CLEANING ? slice_bytes(log) : SLICE_BYTES;

    *bytes = min_u64(*bytes, slice);
    if (log_has_room(log, 2 * slice)) return true;
    *bytes = SLICE_BYTES / SLICE_STEPS;
    return state == LOG_CLEANING && log_error(log) != 0 &&
           log_has_room(log, 2 * *bytes);
}

/* Go through about so many bytes, if the disk keeps up. */
static void
advance(struct worker *worker, struct log *log, uint64_t bytes)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    const struct cmd_env *env = worker->env;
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
        upkeep->next_ms += 10 * SLICE_EVERY_MS;
    } else if (!find_room(log, upkeep->state, &bytes)) {
        upkeep->next_ms += 10 * SLICE_EVERY_MS;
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

/* If it is time, leave the next slice to the steps, unless writers may wait. */
static void
go_on(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;

    if (worker->env->now_ms < upkeep->next_ms) return;
    upkeep->next_ms = worker->env->now_ms + SLICE_EVERY_MS;
    if (upkeep->state == LOG_IDLE && is_filling_snapshot(worker)) {
        begin_all(worker, log);
    } else if (upkeep->state == LOG_IDLE) {
        begin_segment(worker, log);
    } else if (log_awaits_rewrite(log)) {
        upkeep->next_ms = worker->env->now_ms;
        advance(worker, log, SLICE_BYTES);
    } else if (log_is_behind(log) || upkeep->is_short) {
        advance(worker, log, slice_bytes(log));
    } else {
        upkeep->steps = min_u64(upkeep->steps, SLICE_STEPS) + SLICE_STEPS;
        worker_request_steps(worker);
    }
}

static bool
log_step(struct worker *worker)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    struct log *log = log_of(worker);
    int64_t next_ms = upkeep->next_ms;

    if (upkeep->steps == 0 || log != upkeep->log || upkeep->state == LOG_IDLE)
        return false;
    upkeep->steps--;
    advance(worker, log, SLICE_BYTES / SLICE_STEPS);
    if (upkeep->next_ms != next_ms || upkeep->clean.is_blocked)
        upkeep->steps = 0; /* it waits for something */
    return upkeep->steps > 0;
}

/* The log may have been closed, and another one opened, at any time. */
static void
follow(struct worker *worker, const struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    bool had_one = upkeep->log != NULL;

    if (LIKELY(upkeep->log == log)) return;
    if (upkeep->state == LOG_RESCUING) be_whole(worker);
    *upkeep = (struct upkeep_log){.log = log};
    if (atomic_load(&worker->node->shared.log_facts.is_rewriting))
        note_rewrite_end(worker);
    /* of the one before: nobody knows whether it came to its end */
    if (had_one && save_state(worker->env->shared) == SAVE_RUNS)
        save_end(worker->env, false);
}

/* `full_log` is NULL unless this node's log refuses writes. */
static void
pass_on_disk(const struct worker *worker, const struct log *full_log)
{
    struct log_facts *facts = &worker->node->shared.log_facts;
    struct sets *sets = worker->node->ring->sets;
    enum rset_disk needed = sets_needed_disk(sets), own = RSET_DISK_FREE;

    if (full_log != NULL)
        own = log_may_write(full_log) ? RSET_DISK_NO_GROWTH : RSET_DISK_FULL;
    sets_note_disk(sets, own, time_of(worker));
    if (facts->follower_refuses != (needed == RSET_DISK_FULL))
        facts->follower_refuses = needed == RSET_DISK_FULL;
    if (facts->follower_refuses_growth != (needed != RSET_DISK_FREE))
        facts->follower_refuses_growth = needed != RSET_DISK_FREE;
}

/* In a ring others are to execute the writes of a node whose disk is full, and
 * its copies stay as they are. */
static void
note_disk(struct worker *worker, struct log *log)
{
    struct ring *ring = worker->node->ring;
    bool is_asked =
        log != NULL && settings_int(worker->node->shared.settings,
                                    SETTING_STOP_WRITES_ON_BGSAVE_ERROR) != 0;
    bool is_hindered = is_asked && (!log_may_write(log) || !log_may_grow(log));

    if (ring->sets != NULL) pass_on_disk(worker, is_hindered ? log : NULL);
    if (log != NULL && UNLIKELY(log_error(log) != 0) && !is_asked &&
        ring->sets != NULL)
        sets_waive_log(ring->sets, log, time_of(worker));
    if (LIKELY(ring->is_hindered == is_hindered)) return;
    ring->is_hindered = is_hindered;
    ring_enter(worker);
    members_hinder(ring->members, is_hindered);
    ring_leave(worker);
}

/* Worker 0 logs the collection that is to leave memory. */
static void
spill_on(struct worker *worker, const struct log *log)
{
    struct store *store = worker->env->shared->store;

    if (worker->index != 0) {
        wake_worker(worker->node, 0);
    } else if (!log_is_congested(log) || store_is_over_maxmemory(store)) {
        disk_tier_step(store, (store_tier_is_behind(store) ? SLICES_LATE : 1) *
                                  SLICE_BYTES);
    }
}

/* No segment can be removed until the missed slots are written again. Waiting
 * for a sync is no reason to delay other nodes: a quorum masks a slow disk, as
 * it does a crowded one. */
static bool
outruns_compaction(const struct worker *worker, struct log *log)
{
    if (LIKELY(!worker->node->log_upkeep.is_short && !log_is_behind(log)) ||
        log_error(log) != 0 || worker->node->log_upkeep.is_crowded)
        return false;
    return log_awaits_compaction(log) ||
           (worker->node->log_upkeep.is_short && log_has_missed(log));
}

void
log_turn_end(struct worker *worker)
{
    struct log *log = log_of(worker);

    if (worker->index == 0) {
        follow(worker, log);
        if (worker->node->ring != NULL) note_disk(worker, log);
    }
    if (log == NULL) return;
    if (UNLIKELY(store_tier_is_busy(worker->env->shared->store)))
        spill_on(worker, log);
    if (UNLIKELY(has_upkeep(worker, log))) go_on(worker, log);
    /* A rewrite appends nothing while it frees flushed keys. */
    if (worker->index == 0)
        log_pace_writers(log,
                         is_filling_snapshot(worker) && log_error(log) == 0 &&
                             !store_is_reclaiming(worker->env->shared->store),
                         worker->node->log_upkeep.rewrite.bytes);
    if (worker->index == 0 && worker->bus != NULL)
        evict_pace_writes(worker, log, outruns_compaction(worker, log));
    if (worker->bus != NULL) {
        atomic_store(&worker->waits_for_log,

                     coord_waits_for_log(worker->coord));
    }
    worker->has_ended_turn = true;
    wait_sync_kick(worker, log);
}

int64_t
log_deadline_ms(const struct worker *worker)
{
    const struct log *log = log_of(worker);

    /* it has risen before its thread could see that somebody waits */
    if (worker->strict_log != NULL && atomic_load(&worker->waits_for_log) &&
        log_synced(worker->strict_log) != worker->synced_seen) {
        return worker->env->now_ms;
    }
    if (log != NULL && worker->index == 0 &&
        store_tier_is_busy(worker->env->shared->store))
        return worker->env->now_ms + SLICE_EVERY_MS;
    return log != NULL && has_upkeep(worker, log)
               ? worker->node->log_upkeep.next_ms
               : INT64_MAX;
}

/* ---- now and then: rewriting and saving are worker 0's ---- */

static uint64_t
live_bytes(const struct worker *worker)
{
    const struct sets *sets = sets_of(worker->node);

    return info_live_bytes(worker->env->shared->store) +
           (sets != NULL ? sets_status(sets)->hint_bytes : 0);
}

/* More of the log is dead than auto-aof-rewrite-percentage allows, or than its
 * disk has room for. */
static bool
is_worth_cleaning(const struct worker *worker, const struct log_stats *stats)
{
    const struct upkeep_log *upkeep = &worker->node->log_upkeep;
    const struct settings *settings = worker->node->shared.settings;
    int64_t percent =
        settings_int(settings, SETTING_AUTO_AOF_REWRITE_PERCENTAGE);
    int64_t least = settings_int(settings, SETTING_AUTO_AOF_REWRITE_MIN_SIZE);
    uint64_t live;

    if (upkeep->is_short) return true;
    if (store_is_reclaiming(worker->env->shared->store) &&
        store_disk_bytes(worker->env->shared->store) > 0)
        return false; /* see is_mostly_dead() */
    live = live_bytes(worker);
    /* the disk is full, and some of it is ours for nothing */
    if (log_error(log_of(worker)) != 0 && stats->bytes > live + live / 8)
        return true;
    if (percent == 0 || stats->bytes < (uint64_t)least) return false;
    return stats->bytes >= live + live / 100 * (uint64_t)percent;
}

/* BGREWRITEAOF: the segments that are there now go, one after the other. */
static void
begin_asked(struct worker *worker, struct log *log)
{
    struct log_facts *facts = &worker->node->shared.log_facts;
    const struct node_effects *effects = &worker->node->effects;
    enum log_room room = log_room_to_clean(log);
    uint64_t id = room == LOG_ROOM_NOW ? log_switch_soon(log) : 0;

    if (id == 0 && room != LOG_ROOM_NONE) return; /* the next tick */
    atomic_store(&facts->wants_rewrite, false);
    atomic_store(&facts->rewrite_failed, id == 0);
    if (id == 0) {
        effects->log(effects->self,
                     "BGREWRITEAOF failed: not enough free disk space");
        return;
    }
    worker->node->log_upkeep.clean_below = id;
    note_rewrite(worker);
}

/*
 * Not even removals find room: so whatever is dead has to go, however little it
 * is and wherever it lies, or it would be so for good. The log is gone through
 * until there is room; if all of it lives, once, and again after a while.
 */
static bool
is_searched(struct worker *worker, struct log *log,
            const struct log_stats *stats)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;

    if (LIKELY(!stats->lacks_room)) return false;
    if (worker->env->now_ms >= upkeep->search_ms) {
        upkeep->search_ms = worker->env->now_ms + SEARCH_EVERY_MS;
        upkeep->search_until = log_here(log) >> 32;
    }
    return stats->first_id <= upkeep->search_until;
}

/* Most keys in the newest segments will be overwritten before the next walk,
 * so those stay. BGREWRITEAOF takes all. A disk tier's values would have to be
 * read one by one. */
static bool
begin_walk(struct worker *worker, struct log *log,
           const struct log_stats *stats)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    const struct cmd_shared *shared = &worker->node->shared;
    uint64_t live, id;

    if (upkeep->is_short || shared->is_loading ||
        disk_limit_capacity(shared->settings) > 0)
        return false;
    live = live_bytes(worker);
    id = log_walk_begin(
        log, live, stats->first_id < upkeep->clean_below ? 0 : live + live / 4);
    if (id == 0) return false;
    begin(worker, LOG_REWRITING);
    upkeep->rewrite.since = log_place(id, 0);
    return true;
}

static void
begin_cleaning(struct worker *worker, struct log *log,
               const struct log_stats *stats)
{
    /* The copies would use up the space that is left, and free none. A disk
     * tier is short of its own limit, to which a backup does not count. */
    if ((worker->node->log_upkeep.is_short || log_error(log) != 0) &&
        disk_limit_capacity(worker->node->shared.settings) == 0 &&
        log_backup_pins_oldest(log))
        return;
    /* on a full disk the present segment may be all there is */
    if ((log_error(log) != 0 || log_awaits_compaction(log)) &&
        log_here(log) >> 32 == stats->first_id)
        (void)log_switch_segment(log);
    begin_segment(worker, log);
}

/* After a flush, writing what is left costs less than reading the segments. */
static bool
is_mostly_dead(const struct worker *worker, const struct log_stats *stats)
{
    enum { SEGMENTS_MIN = 16, LIVE_SHARE = 16 };
    const struct store *store = worker->env->shared->store;

    return disk_limit_capacity(worker->node->shared.settings) > 0 &&
           stats->segments >= SEGMENTS_MIN && !stats->is_removing &&
           !stats->is_snapshotting && log_error(log_of(worker)) == 0 &&
           store_disk_bytes(store) < SLICE_BYTES &&
           live_bytes(worker) < stats->bytes / LIVE_SHARE &&
           is_worth_cleaning(worker, stats);
}

/* Unless that has been asked for all of it at once. */
static void
choose(struct worker *worker, struct log *log, const struct log_stats *stats)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    struct log_facts *facts = &worker->node->shared.log_facts;

    if (is_mostly_dead(worker, stats)) atomic_store(&facts->wants_all, true);
    if (atomic_load(&facts->wants_rewrite)) begin_asked(worker, log);
    if (atomic_load(&facts->wants_all) || log_needs_rewrite(log)) {
        begin_all(worker, log);
    } else if (stats->first_id < upkeep->clean_below ||
               is_worth_cleaning(worker, stats) ||
               is_searched(worker, log, stats)) {
        if (!begin_walk(worker, log, stats)) begin_cleaning(worker, log, stats);
    } else if (atomic_load(&facts->is_rewriting)) {
        atomic_fetch_add(&facts->rewrites, 1);
        note_rewrite_end(worker);
    }
}

/* `state` is older than `stats`. */
static void
look_at_save(struct worker *worker, struct log *log, enum save_state state,
             const struct log_stats *stats)
{
    const struct log_facts *facts = &worker->node->shared.log_facts;

    if (state == SAVE_WAITS && !save_begin(&worker->node->shared, log) &&
        log_error(log) != 0) {
        save_end(worker->env, false);
    } else if (state == SAVE_RUNS && !stats->is_snapshotting) {
        save_end(worker->env,
                 stats->snapshots != atomic_load(&facts->saves_before));
    }
}

/* What found no room when it was changed; no more of it than there is room for
 * now, since it would be missed again. */
static void
rewrite_missed(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    /* Near the disk limit, writers wait for this. */
    uint64_t slot_cost = upkeep->is_short ? MISSED_SLOT_BYTES : SLICE_BYTES;

    for (uint64_t done = 0; done < (uint64_t)MISSED_A_TICK * SLICE_BYTES;) {
        uint64_t from, bytes;

        if (!upkeep->has_missed) {
            uint32_t slot = log_take_missed(log);

            if (slot == LOG_NO_SLOT) return;
            upkeep->has_missed = true;
            upkeep->missed =
                (struct log_rewrite){.slot = slot, .is_alone = true};
        }
        if (!log_has_room(log, 2 * SLICE_BYTES)) return;
        from = upkeep->missed.from;
        bytes = upkeep->missed.bytes;
        upkeep->has_missed = !rewrite_step(worker->env->shared->store,
                                           &upkeep->missed, SLICE_BYTES);
        done += max_u64(slot_cost,
                        min_u64(upkeep->missed.bytes - bytes, SLICE_BYTES));
        /* a large value, for which there is no room yet */
        if (upkeep->has_missed && upkeep->missed.from == from &&
            upkeep->missed.bytes - bytes < SLICE_BYTES)
            return;
    }
}

static void
write_missed(struct worker *worker, struct log *log)
{
    if (!worker->node->log_upkeep.has_missed && !log_has_missed(log)) return;
    (void)hold_sets(worker, 0);
    rewrite_missed(worker, log);
    release_sets(worker);
}

bool
node_finish_log(struct node *node)
{
    struct worker *worker = &node->workers[0];
    struct log *log = log_of(worker);

    if (log == NULL) return true;
    follow(worker, log);
    write_missed(worker, log);
    return !log_has_missed(log);
}

static void
look_after_log(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    enum save_state state = save_state(&worker->node->shared);
    struct log_stats stats;

    log_stats(log, &stats);
    look_at_save(worker, log, state, &stats);
    log_limit_unsynced(log, disk_limit_unsynced(worker->node->shared.settings));
    disk_limit_tick(worker, &stats, live_bytes(worker));
    write_missed(worker, log);
    /* the disk lost a part of what a rewrite has written: begin again */
    if (upkeep->state == LOG_REWRITING && !stats.is_rewriting)
        upkeep->state = LOG_IDLE;
    /* the segment can't be opened now */
    if ((upkeep->state == LOG_CLEANING || upkeep->state == LOG_RESCUING) &&
        !stats.is_cleaning) {
        if (upkeep->state == LOG_RESCUING) be_whole(worker);
        upkeep->state = LOG_IDLE;
    }
    if (upkeep->state == LOG_IDLE) choose(worker, log, &stats);
}

/* Which ones, kula-ctl log check can tell. */
static void
tell_unreadable(struct worker *worker)
{
    enum { EVERY_MS = 10 * 1000 };
    struct node *node = worker->node;
    uint64_t failed = store_unreadable(node->shared.store);
    char line[128];

    if (LIKELY(failed == node->told_unreadable)) return;
    if (worker->env->now_ms < node->tell_unreadable_ms) return;
    node->told_unreadable = failed;
    node->tell_unreadable_ms = worker->env->now_ms + EVERY_MS;
    (void)snprintf(line, sizeof(line),
                   "%" PRIu64 " reads of values from the log have failed since "
                   "startup; run kula-ctl log check",
                   failed);
    node->effects.log(node->effects.self, line);
}

static void
log_tick(struct worker *worker)
{
    struct log *log = log_of(worker);

    follow(worker, log);
    tell_unreadable(worker);
    if (log != NULL) {
        look_after_log(worker, log);
    } else if (save_state(&worker->node->shared) == SAVE_RUNS) {
        save_end(worker->env, false);
    }
}

const struct service log_service = {.tick = log_tick, .step = log_step};

/* ---- the start ---- */

bool
node_has_ring(const struct node *node)
{
    return node->ring != NULL;
}

bool
node_has_replicas(const struct node *node)
{
    const struct ring *ring = node->ring;
    struct ring_map *map =
        ring != NULL ? members_map(ring->members, &ring->replicas) : NULL;
    bool has_replicas = map != NULL && ring_map_copies(map) > 1;

    ring_map_free(map);
    return has_replicas;
}

void
node_begin_load(struct node *node)
{
    if (atomic_fetch_add(&node->loads, 1) > 0) return;
    atomic_store(&node->shared.loading.is_on, true);
    atomic_store(&node->shared.is_loading, true);
    if (node->ring != NULL) ring_recall(node->ring);
}

void
node_end_load(struct node *node)
{
    if (atomic_fetch_sub(&node->loads, 1) > 1) return;
    if (store_placement(node->shared.store) != NULL) {
        placement_host_after_load(node);
    } else {
        pinned_after_load(node);
    }
    atomic_store(&node->shared.log_facts.saved_changes,
                 store_changes(node->shared.store));
    /* one of a ring goes on LOADING until it has found the others */
    if (node->ring == NULL) atomic_store(&node->shared.is_loading, false);
    atomic_store(&node->shared.loading.is_on, false);
}

void
node_set_log(struct node *node, struct log *log, bool is_new)
{
    /* a store without a log is never seen beside the one that was closed */
    atomic_store(&node->shared.log, NULL);
    journal_attach(node->shared.store, log);
    if (is_new) want_all(&node->shared.log_facts);
    atomic_store_explicit(&node->shared.log, log, memory_order_release);
}
