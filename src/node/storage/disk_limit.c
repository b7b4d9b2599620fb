/*
 * disk-max-bytes: the log's files stay below it.
 *
 *     0 --------- lives ------- cleaned ------------ waits ---- disk-max-bytes
 *                 (4/5 of that) |                    |
 *     segments: the log --------+-- in use, ahead, --+-- for what cleaning
 *                                   about to go          appends
 *
 * From `cleaned` on the oldest segment is cleaned all the time; at `waits`
 * writers wait for that. If more than `lives` of the log lives, cleaning gains
 * too little: then what is on disk alone in that segment goes for good, for
 * nobody has read it since it was written: a second chance, by segments. If
 * there is nothing that may go there (all fits into memory, others decide), the
 * coldest go wherever they lie. If nothing may go at all, writes are refused as
 * if memory were full.
 *
 * In a ring, compaction names such keys to their primaries
 * (persist/nominees.h), and writers on other nodes wait too (backpressure.h).
 */
#include "node/storage/disk_limit.h"

#include "node/evict.h"
#include "node/inside.h"
#include "replication/host/sets.h"
#include "store/reclaim.h"
#include "store/tier.h"

enum {
    SEGMENTS_LEAST = 32, /* that the log should have */
    SEGMENT_LEAST = 1024 * 1024,
    SEGMENTS_SPARE = 5,            /* above `cleaned` */
    SEGMENTS_MORE = 2,             /* above `waits` */
    EVICT_STEP = 16 * 1024 * 1024, /* each tick */
    PATIENCE_SEGMENTS = 10,
    ASKERS = 4, /* owners that may ask at once for the same excess */
    RING_PATIENCE_TICKS = 50, /* for other primaries to evict */
    HEADER_BYTES = 48,        /* the least memory that evicting a key frees */
    UNSYNCED_SHARE = 8,       /* of maxmemory */
    UNSYNCED_MIN = 8 * 1024 * 1024,
};

static uint64_t
most_bytes(const struct settings *settings)
{
    return (uint64_t)settings_int(settings, SETTING_DISK_MAX_BYTES);
}

static uint32_t
segment_bytes(const struct settings *settings)
{
    uint64_t most = most_bytes(settings), bytes = most / SEGMENTS_LEAST;

    if (most == 0 || bytes > LOG_SEGMENT_BYTES) return LOG_SEGMENT_BYTES;
    if (bytes < SEGMENT_LEAST) bytes = SEGMENT_LEAST;
    return (uint32_t)(bytes / SEGMENT_LEAST * SEGMENT_LEAST);
}

/* The limit less so many segments, but half of it at least. */
static uint64_t
below_most(const struct settings *settings, uint32_t segments)
{
    uint64_t most = most_bytes(settings);

    return most -
           min_u64(most / 2, (uint64_t)segments * segment_bytes(settings));
}

uint64_t
disk_limit_capacity(const struct settings *settings)
{
    return below_most(settings, SEGMENTS_SPARE) / 5 * 4;
}

uint64_t
disk_limit_unsynced(const struct settings *settings)
{
    uint64_t memory = (uint64_t)settings_int(settings, SETTING_MAXMEMORY);

    if (most_bytes(settings) == 0 || memory == 0) return 0;
    return max_u64(memory / UNSYNCED_SHARE, UNSYNCED_MIN);
}

bool
disk_limit_is_near(const struct settings *settings,
                   const struct log_stats *stats)
{
    return most_bytes(settings) > 0 &&
           stats->file_bytes > below_most(settings, SEGMENTS_MORE);
}

void
node_size_log(const struct settings *settings, struct log_config *config)
{
    config->segment_bytes = segment_bytes(settings);
    config->wait_bytes = below_most(settings, SEGMENTS_MORE);
}

/* Other primaries count memory, and a cold key frees very little. So the
 * request assumes that all victims are cold, and doubles while it has no
 * effect. */
static bool
ask_primaries(struct worker *worker, uint64_t bytes)
{
    const struct upkeep_log *upkeep = &worker->node->log_upkeep;
    const struct store *store = worker->env->shared->store;
    uint64_t keys = bytes * store_external_count(store) / upkeep->was_live + 1;
    uint64_t doublings = min_u64(upkeep->in_vain / 2, 24);

    if (store_external_count(store) == 0) keys = bytes;
    return worker->bus != NULL &&
           evict_ask_for_bytes(
               worker, min_u64(bytes, keys * HEADER_BYTES << doublings));
}

/* Live data exceeds the capacity by `over`. Return true if none can be evicted.
 */
static bool
is_full(struct worker *worker, uint64_t over)
{
    const struct upkeep_log *upkeep = &worker->node->log_upkeep;
    uint64_t step = min_u64(over, EVICT_STEP);
    bool has_help;

    if (!cmd_may_evict(&worker->node->shared)) return true;
    if (!upkeep->is_stuck) {
        /* Compaction evicts no value that is in memory. */
        if (store_external_count(worker->env->shared->store) > 0) return false;
        if (worker->bus != NULL) step = min_u64(over / ASKERS + 1, EVICT_STEP);
    }
    has_help =
        ask_primaries(worker, step) && upkeep->in_vain < RING_PATIENCE_TICKS;
    return store_evict_from_disk(worker->env->shared->store, step,
                                 worker->env->wall_ms) == 0 &&
           !has_help;
}

/* Being stuck costs up to a fifth of the keys, so slow compaction is no reason
 * for it. Until then, `in_vain` counts segments that were mostly copied. */
void
disk_limit_note_compacted(struct upkeep_log *upkeep)
{
    if (upkeep->clean.bytes < upkeep->clean.reader.at / 2) {
        upkeep->is_stuck = false;
        upkeep->in_vain = 0;
    } else if (!upkeep->is_stuck) {
        upkeep->in_vain++;
    }
}

/* A node that has just started, or is cut off, may have no primary to evict for
 * it. Compaction would copy keys that the others are dropping, and gain
 * nothing. That can wait while no data arrives. Values count for less once they
 * move to disk, so a decrease does not end the wait. */
static bool
awaits_sync(const struct node *node, uint64_t live_bytes)
{
    const struct ring *ring = node->ring;
    uint64_t was_live = node->log_upkeep.was_live;
    bool is_idle = was_live == 0 || was_live == live_bytes ||
                   (live_bytes < was_live && !node->log_upkeep.is_short);

    return ring != NULL && ring->sets != NULL && is_idle &&
           (node->shared.is_loading || sets_status(ring->sets)->unsettled > 0);
}

void
disk_limit_tick(struct worker *worker, const struct log_stats *stats,
                uint64_t live_bytes)
{
    const struct settings *settings = worker->node->shared.settings;
    struct upkeep_log *upkeep = &worker->node->log_upkeep;
    uint64_t cleaned = below_most(settings, SEGMENTS_SPARE);
    uint64_t lives = disk_limit_capacity(settings);
    /* while writers wait for cleaning there has to be some, even if what takes
     * the room are segments made ahead */
    bool is_long =
        (stats->bytes > cleaned && !awaits_sync(worker->node, live_bytes)) ||
        disk_limit_is_near(settings, stats);
    bool may_drop;

    if (most_bytes(settings) == 0) return;
    /* Flushed values count as live until they are freed. */
    if (store_is_reclaiming(worker->env->shared->store))
        live_bytes = min_u64(live_bytes, lives);
    may_drop = cmd_may_evict(&worker->node->shared);
    upkeep->evicts_disk_values = is_long && live_bytes > lives && may_drop;
    /* what is full of what lives gains nothing by being written again */
    upkeep->is_short =
        is_long &&
        (live_bytes <= lives ||
         (may_drop && !store_is_disk_full(worker->env->shared->store)));
    if (!upkeep->evicts_disk_values || live_bytes < upkeep->was_live)
        upkeep->in_vain = 0;
    if (upkeep->is_stuck || upkeep->clean.lacks_room || stats->lacks_room)
        upkeep->in_vain++;
    if (upkeep->in_vain >= PATIENCE_SEGMENTS && !upkeep->is_stuck) {
        upkeep->is_stuck = true;
        upkeep->in_vain = 0;
    }
    if (live_bytes <= lives) upkeep->is_stuck = false;
    upkeep->was_live = live_bytes;
    store_set_disk_full(worker->env->shared->store,
                        live_bytes > lives &&
                            is_full(worker, live_bytes - lives));
}
