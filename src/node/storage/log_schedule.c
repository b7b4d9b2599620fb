/*
 * Decide in each tick of worker 0 what the commit log needs next: compaction, a
 * rewrite, a walk or a snapshot. log_upkeep.c does the work.
 */
#include "node/storage/log_upkeep.h"

#include "cluster/replication/host/storage.h"
#include "node/node.h"
#include "node/storage/disk_limit.h"
#include "redis/command/server/info/info.h"
#include "redis/command/server/save.h"
#include "storage/log/room.h"
#include "storage/log/walk.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"

#include <inttypes.h>
#include <stdio.h>

enum { SEARCH_EVERY_MS = 10 * 60 * 1000 };

static uint64_t
live_bytes(const struct worker *worker)
{
    const struct sets *sets = log_sets_of(worker);

    return info_live_bytes(worker_shared(worker)->store) +
           (sets != NULL ? sets_status(sets)->hint_bytes : 0);
}

/* More of the log is dead than auto-aof-rewrite-percentage allows, or than its
 * disk has room for. */
static bool
is_worth_cleaning(const struct worker *worker, const struct log_stats *stats)
{
    const struct upkeep_log *upkeep = log_upkeep_of(worker);
    const struct settings *settings = worker_shared(worker)->settings;
    int64_t percent =
        settings_int(settings, SETTING_AUTO_AOF_REWRITE_PERCENTAGE);
    int64_t least = settings_int(settings, SETTING_AUTO_AOF_REWRITE_MIN_SIZE);
    uint64_t live;

    if (upkeep->is_short) return true;
    if (store_is_reclaiming(worker_shared(worker)->store) &&
        store_disk_bytes(worker_shared(worker)->store) > 0)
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
    struct log_facts *facts = log_facts_of(worker);
    const struct node_effects *effects = node_effects(worker_node(worker));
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
    log_upkeep_of(worker)->clean_below = id;
    log_upkeep_note_rewrite(worker);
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
    struct upkeep_log *upkeep = log_upkeep_of(worker);

    if (LIKELY(!stats->lacks_room)) return false;
    if (worker_env(worker)->now_ms >= upkeep->search_ms) {
        upkeep->search_ms = worker_env(worker)->now_ms + SEARCH_EVERY_MS;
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
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    const struct cmd_shared *shared = worker_shared(worker);
    uint64_t live, id;

    if (upkeep->is_short || shared->is_loading ||
        disk_limit_capacity(shared->settings) > 0)
        return false;
    live = live_bytes(worker);
    id = log_walk_begin(
        log, live, stats->first_id < upkeep->clean_below ? 0 : live + live / 4);
    if (id == 0) return false;
    log_upkeep_begin_walk(worker, id);
    return true;
}

static void
begin_cleaning(struct worker *worker, struct log *log,
               const struct log_stats *stats)
{
    /* The copies would use up the space that is left, and free none. A disk
     * tier is short of its own limit, to which a backup does not count. */
    if ((log_upkeep_of(worker)->is_short || log_error(log) != 0) &&
        disk_limit_capacity(worker_shared(worker)->settings) == 0 &&
        log_backup_pins_oldest(log))
        return;
    /* on a full disk the present segment may be all there is */
    if ((log_error(log) != 0 || log_awaits_compaction(log)) &&
        log_here(log) >> 32 == stats->first_id)
        (void)log_switch_segment(log);
    log_upkeep_begin_segment(worker, log);
}

/* After a flush, writing what is left costs less than reading the segments. */
static bool
is_mostly_dead(const struct worker *worker, const struct log_stats *stats)
{
    enum { SEGMENTS_MIN = 16, LIVE_SHARE = 16 };
    const struct store *store = worker_shared(worker)->store;

    return disk_limit_capacity(worker_shared(worker)->settings) > 0 &&
           stats->segments >= SEGMENTS_MIN && !stats->is_removing &&
           !stats->is_snapshotting && log_error(log_of(worker)) == 0 &&
           store_disk_bytes(store) < LOG_SLICE_BYTES &&
           live_bytes(worker) < stats->bytes / LIVE_SHARE &&
           is_worth_cleaning(worker, stats);
}

/* Unless that has been asked for all of it at once. */
static void
choose(struct worker *worker, struct log *log, const struct log_stats *stats)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    struct log_facts *facts = log_facts_of(worker);

    if (is_mostly_dead(worker, stats)) atomic_store(&facts->wants_all, true);
    if (atomic_load(&facts->wants_rewrite)) begin_asked(worker, log);
    if (atomic_load(&facts->wants_all) || log_needs_rewrite(log)) {
        log_upkeep_begin_all(worker, log);
    } else if (stats->first_id < upkeep->clean_below ||
               is_worth_cleaning(worker, stats) ||
               is_searched(worker, log, stats)) {
        if (!begin_walk(worker, log, stats)) begin_cleaning(worker, log, stats);
    } else if (atomic_load(&facts->is_rewriting)) {
        atomic_fetch_add(&facts->rewrites, 1);
        log_upkeep_note_rewrite_end(worker);
    }
}

/* `state` is older than `stats`. */
static void
look_at_save(struct worker *worker, struct log *log, enum save_state state,
             const struct log_stats *stats)
{
    const struct log_facts *facts = log_facts_of(worker);

    if (state == SAVE_WAITS && !save_begin(worker_shared(worker), log) &&
        log_error(log) != 0) {
        save_end(worker_env(worker), false);
    } else if (state == SAVE_RUNS && !stats->is_snapshotting) {
        save_end(worker_env(worker),
                 stats->snapshots != atomic_load(&facts->saves_before));
    }
}

static void
look_after_log(struct worker *worker, struct log *log)
{
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    enum save_state state = save_state(worker_shared(worker));
    struct log_stats stats;

    log_stats(log, &stats);
    look_at_save(worker, log, state, &stats);
    log_limit_unsynced(log,
                       disk_limit_unsynced(worker_shared(worker)->settings));
    disk_limit_tick(worker, &stats, live_bytes(worker));
    log_upkeep_write_missed(worker, log);
    log_upkeep_drop_lost(worker, &stats);
    if (upkeep->state == LOG_IDLE) choose(worker, log, &stats);
}

/* Which ones, kula-ctl log check can tell. */
static void
tell_unreadable(struct worker *worker)
{
    enum { EVERY_MS = 10 * 1000 };
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct upkeep_log *upkeep = log_upkeep_of(worker);
    uint64_t failed = store_unreadable(worker_shared(worker)->store);
    char line[128];

    if (LIKELY(failed == upkeep->told_unreadable)) return;
    if (worker_env(worker)->now_ms < upkeep->tell_unreadable_ms) return;
    upkeep->told_unreadable = failed;
    upkeep->tell_unreadable_ms = worker_env(worker)->now_ms + EVERY_MS;
    (void)snprintf(line, sizeof(line),
                   "%" PRIu64 " reads of values from the log have failed since "
                   "startup; run kula-ctl log check",
                   failed);
    effects->log(effects->self, line);
}

static void
log_tick(struct worker *worker)
{
    struct log *log = log_of(worker);

    log_upkeep_follow(worker, log);
    tell_unreadable(worker);
    if (log != NULL) {
        look_after_log(worker, log);
    } else if (save_state(worker_shared(worker)) == SAVE_RUNS) {
        save_end(worker_env(worker), false);
    }
}

const struct service log_service = {.tick = log_tick, .step = log_upkeep_step};
