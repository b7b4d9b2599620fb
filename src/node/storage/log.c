/*
 * The commit log's part in a worker's turn, and in the node's start: it wakes
 * those who wait for a sync, reports a full disk to the ring, and paces
 * writers.
 */
#include "node/storage/log.h"

#include "base/memory.h"
#include "cluster/replication/host/storage.h"
#include "coord/coord.h"
#include "node/evict.h"
#include "node/inside.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/settings/pinned.h"
#include "storage/log/room.h"
#include "storage/log/walk.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal.h"
#include "storage/store/moving.h"
#include "storage/store/reclaim.h"
#include "storage/store/tier.h"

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
        if (atomic_load(&node->workers[i].delayed_count) > 0 ||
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

    delay_release(worker);
    for (session = worker->first; session != NULL; session = session->next) {
        if (session->delay != DELAY_WAITING && session->client.ops == NULL &&
            !(session->is_unsynced && session->out.used > session->out_at))
            continue;
        session->client.flags |= CLIENT_KILLED;
        delay_forget(worker, session);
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
    if (UNLIKELY(worker->delayed != NULL)) delay_release(worker);
    if (UNLIKELY(atomic_load(&worker->sync_waits.has_any)))
        wait_sync_turn(worker);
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
        disk_tier_step(store,
                       (store_tier_is_behind(store) ? LOG_SLICES_LATE : 1) *
                           LOG_SLICE_BYTES);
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
        log_upkeep_follow(worker, log);
        if (worker->node->ring != NULL) note_disk(worker, log);
    }
    if (log == NULL) return;
    if (UNLIKELY(store_tier_is_busy(worker->env->shared->store)))
        spill_on(worker, log);
    if (UNLIKELY(log_upkeep_is_due(worker, log)))
        log_upkeep_continue(worker, log);
    /* A rewrite appends nothing while it frees flushed keys. */
    if (worker->index == 0)
        log_pace_writers(log,
                         log_upkeep_is_filling(worker) && log_error(log) == 0 &&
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
        return worker->env->now_ms + LOG_SLICE_EVERY_MS;
    return log != NULL && log_upkeep_is_due(worker, log)
               ? worker->node->log_upkeep.next_ms
               : INT64_MAX;
}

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
    if (is_new) {
        atomic_store(&node->shared.log_facts.is_partial, true);
        atomic_store(&node->shared.log_facts.wants_all, true);
    }
    atomic_store_explicit(&node->shared.log, log, memory_order_release);
}
