#include "cluster/replication/host/storage.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/forks/hint_log.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/upkeep.h"
#include "storage/log/order.h"

/* A recovered copy must drop no key by itself while it waits for the layout. */
void
sets_open_log(struct sets *sets, struct log *log, struct set_recovery *recovery,
              struct sets_time time)
{
    guard_enter(sets, time);
    if (recovery->count > 0) sets_upkeep_attach(sets);
    durable_open(sets, log, recovery);
    hint_log_open(sets);
    guard_leave(sets);
}

void
sets_begin_log(struct sets *sets, struct log *log,
               struct set_recovery *recovery, struct sets_time time)
{
    struct local_set *local;

    guard_enter(sets, time);
    durable_open(sets, log, recovery);
    hint_log_open(sets);
    durable_end_recovery(sets);
    sets->durable->is_filling = true;
    if (sets->present.table != NULL)
        sets->durable->ran_through = sets->present.table->epoch;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        durable_attach(local);
        rset_wait_for_sync(local->log, true);
        durable_save(local);
    }
    guard_leave(sets);
}

void
sets_note_log_filled(struct sets *sets, const struct log *log,
                     struct sets_time time)
{
    struct durable *durable;

    guard_enter(sets, time);
    durable = sets->durable;
    if (durable != NULL && durable->log == log && durable->is_filling) {
        durable->is_filling = false;
        durable_serve(sets, UINT64_MAX);
    }
    guard_leave(sets);
}

/* The new stamp shows a later run that the log's checkpoints are out of date.
 */
void
sets_close_log(struct sets *sets, struct sets_time time)
{
    struct local_set *local;

    guard_enter(sets, time);
    sets->logged_run = guard_mint(sets, 0);
    (void)sets->config.save_run(sets->config.log_context, sets->logged_run);
    if (sets->durable != NULL) set_log_abandon(sets->durable->set_log);
    durable_close(sets);
    hint_log_close(sets);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        rset_wait_for_sync(local->log, false);
    guard_note_progress(sets);
    guard_leave(sets);
}

void
sets_waive_log(struct sets *sets, struct log *log, struct sets_time time)
{
    const struct durable *durable = sets->durable;

    if (durable == NULL || durable->is_waived || log_is_covered(log)) return;
    guard_enter(sets, time);
    if (durable_may_waive(sets) && durable_waive(sets, guard_mint(sets, 0)))
        guard_note_progress(sets);
    guard_leave(sets);
}

void
sets_note_disk(struct sets *sets, enum rset_disk disk, struct sets_time time)
{
    struct local_set *local;

    if (sets->disk == disk) return;
    guard_enter(sets, time);
    sets->disk = disk;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        rset_note_disk(local->log, disk);
    guard_note_progress(sets);
    guard_leave(sets);
}

enum rset_disk
sets_needed_disk(const struct sets *sets)
{
    return atomic_load_explicit(&sets->needed_disk, memory_order_relaxed);
}

bool
sets_have_log(const struct sets *sets)
{
    return sets->durable != NULL;
}

/* Without any set, it has been started on another node's log. */
void
sets_note_alone(struct sets *sets, bool is_alone, struct sets_time time)
{
    guard_share(sets, time);
    if (is_alone || sets->is_alone) guard_exclude(sets);
    sets->is_alone = is_alone;
    if (sets->durable != NULL) sets->durable->has_direct_writes = is_alone;
    if (sets->durable != NULL && is_alone && sets->self == RING_NOBODY) {
        store_set_order(sets->config.store, NULL);
        durable_end_recovery(sets);
    }
    guard_leave(sets);
}

void
sets_note_lost_values(struct sets *sets, struct sets_time time)
{
    guard_enter(sets, time);
    if (sets->durable != NULL) sets->durable->has_lost_values = true;
    durable_serve(sets, UINT64_MAX);
    guard_leave(sets);
}

bool
sets_lock_log(struct sets *sets, uint64_t below_id, struct sets_time time)
{
    uint64_t id;

    guard_share(sets, time);
    if (below_id == 0) guard_exclude(sets);
    if (sets->durable == NULL) return true;
    durable_serve(sets, below_id);
    hint_log_serve(sets, below_id);
    guard_commit(sets);
    return set_log_wanted(sets->durable->set_log, below_id, &id, 1) == 0;
}

void
sets_release_log(struct sets *sets)
{
    guard_leave(sets);
}

void
sets_note_value_read(struct sets *sets)
{
    atomic_store_explicit(&sets->is_due, true, memory_order_relaxed);
}
