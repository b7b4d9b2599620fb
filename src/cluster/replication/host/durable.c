/*
 * Every set waits for rset_synced(). With appendfsync always, that follows the
 * sync. Otherwise it follows the step, unless the log is missing a frame or has
 * failed to sync. A log that is waived holds up nothing.
 */
#include "cluster/replication/host/durable.h"

#include "base/memory.h"
#include "cluster/replication/host/check.h"
#include "storage/log/order.h"
#include "storage/persist/set_format.h"

enum {
    /* Recovery keeps the entries since a checkpoint in memory. */
    CHECKPOINT_BYTES = 4 << 20,
    ENTRY_BYTES = 16, /* besides its header */
    BATCH = 64,
    BUFFER_KEPT = 1 << 20,
    WAIVE_RETRY_MS = 1000,
};

/* ---- The sets ---- */

static struct stored_set *
add_stored(struct durable *durable, uint64_t id, struct logged_set *logged)
{
    struct stored_set *stored = mem_must_zero(sizeof(*stored));

    stored->id = id;
    stored->logged = logged;
    stored->next = durable->all;
    durable->all = stored;
    return stored;
}

static struct stored_set **
find_stored(struct durable *durable, uint64_t id)
{
    struct stored_set **link = &durable->all;

    while (*link != NULL && (*link)->id != id)
        link = &(*link)->next;
    return link;
}

void
durable_open(struct sets *sets, struct log *log, struct set_recovery *recovery)
{
    struct durable *durable = sets->durable_memory;

    if (durable == NULL)
        durable = sets->durable_memory = mem_must_zero(sizeof(*durable));
    durable->log = log;
    durable->awaited = durable->synced = 0;
    durable->has_direct_writes = sets->is_alone;
    durable->is_strict = log_is_strict(log);
    durable->set_log = set_log_new(log, recovery);
    durable->recovery = recovery;
    for (size_t i = 0; i < recovery->count; i++)
        (void)add_stored(durable, recovery->sets[i].id,
                         recovery->sets[i].logged);
    sets->durable = durable;
}

static void
free_recovery(struct durable *durable)
{
    if (durable->recovery != NULL) set_recovery_deinit(durable->recovery);
    mem_free(durable->recovery);
    durable->recovery = NULL;
}

void
durable_close(struct sets *sets)
{
    struct durable *durable = sets->durable;

    if (durable == NULL) return;
    sets->durable = NULL;
    while (durable->all != NULL) {
        struct stored_set *stored = durable->all;

        durable->all = stored->next;
        if (stored->local != NULL) stored->local->stored = NULL;
        mem_free(stored);
    }
    set_log_free(durable->set_log);
    free_recovery(durable);
    buf_deinit(&durable->scratch);
    durable->touched = NULL;
    durable->barrier = 0;
    durable->is_in_step = durable->wants_barrier = false;
    durable->has_lost_values = durable->is_filling = false;
    durable->is_waived = false;
}

/* A step must not hold a lone node's own writes, which it could take back. */
static void
begin_step(struct durable *durable)
{
    if (durable->is_in_step || durable->has_direct_writes) return;
    durable->is_in_step = true;
    set_log_begin_step(durable->set_log);
}

void
durable_begin(struct sets *sets)
{
    if (sets->durable != NULL) begin_step(sets->durable);
}

static void
touch(struct durable *durable, struct stored_set *stored)
{
    begin_step(durable);
    if (stored->is_touched) return;
    stored->is_touched = true;
    stored->next_touched = durable->touched;
    durable->touched = stored;
}

void
durable_end_recovery(struct sets *sets)
{
    struct durable *durable = sets->durable;

    if (durable == NULL || durable->recovery == NULL) return;
    free_recovery(durable);
    for (struct stored_set *at = durable->all; at != NULL; at = at->next)
        touch(durable, at);
}

void
durable_attach(struct local_set *local)
{
    struct durable *durable = local->sets->durable;
    uint64_t id = local->set->id;

    if (durable == NULL) return;
    local->stored = *find_stored(durable, id);
    if (local->stored == NULL) {
        local->stored =
            add_stored(durable, id, set_log_open(durable->set_log, id));
    }
    local->stored->local = local;
    /* The log forgets sets only once a later generation has begun. */
    durable->ran_through =
        max_u64(durable->ran_through + 1, ring_set_epoch(id)) - 1;
}

void
durable_detach(struct local_set *local)
{
    struct durable *durable = local->sets->durable;

    if (local->stored == NULL) return;
    local->stored->local = NULL;
    touch(durable, local->stored);
    /* The log will forget the set, and a forced recovery can return to it. */
    durable->ran_through =
        max_u64(durable->ran_through, ring_set_epoch(local->stored->id));
}

/* ---- Records ---- */

void
durable_append(struct local_set *local, struct position position,
               struct bytes header)
{
    struct stored_set *stored = local->stored;

    if (stored == NULL) return;
    touch(local->sets->durable, stored);
    stored->entry_bytes += ENTRY_BYTES + header.size;
    set_log_append(stored->logged, position, header);
}

/* A predecessor also speaks for the successors that have no checkpoint yet. */
static bool
follows_restore(const struct local_set *local)
{
    const struct generation *present = &local->sets->present;

    return local->follows_restore ||
           (present->follows_restore &&
            ring_set_epoch(local->set->id) != present->table->epoch);
}

static uint64_t
checkpoint(struct durable *durable, struct stored_set *stored)
{
    const struct local_set *local = stored->local;
    struct buf *out = &durable->scratch;
    bool is_damaged =
        local->is_damaged || durable->has_lost_values || durable->is_filling;
    uint64_t number;

    touch(durable, stored);
    out->used = 0;
    wire_put_u8(out, (durable->is_strict ? DURABLE_STRICT : 0) |
                         (local->has_voted ? DURABLE_VOTED : 0) |
                         (local->has_changed ? DURABLE_CHANGED : 0) |
                         (is_damaged ? DURABLE_DAMAGED : 0) |
                         (follows_restore(local) ? DURABLE_RESTORED : 0));
    wire_put_u64(out, durable->is_waived ? 0 : local->sets->logged_run);
    wire_put_u64(out, durable->ran_through);
    rset_checkpoint(local->log, out);
    stored->entry_bytes = 0;
    stored->checkpoint_bytes = out->used;
    number = set_log_checkpoint(stored->logged, rset_info(local->log).position,
                                buf_bytes(out));
    if (out->room > BUFFER_KEPT) buf_deinit(out);
    return number;
}

void
durable_save(struct local_set *local)
{
    struct durable *durable = local->sets->durable;

    if (local->stored == NULL) return;
    local->stored->saved = checkpoint(durable, local->stored);
    durable->wants_barrier = true;
}

void
durable_serve(struct sets *sets, uint64_t below_id)
{
    struct durable *durable = sets->durable;

    if (durable == NULL || durable->recovery != NULL) return;
    for (struct stored_set *at = durable->all; at != NULL; at = at->next) {
        if (!set_log_is_wanted(at->logged, below_id)) continue;
        touch(durable, at);
        if (at->local != NULL) (void)checkpoint(durable, at);
    }
}

/* ---- Steps ---- */

static void
save_all(struct durable *durable)
{
    for (struct stored_set *at = durable->all; at != NULL; at = at->next) {
        if (at->local != NULL) durable_save(at->local);
    }
}

/* No entry may count early while the log still says that none does. */
static void
follow_policy(struct durable *durable)
{
    if (durable->is_strict == log_is_strict(durable->log)) return;
    durable->is_strict = !durable->is_strict;
    save_all(durable);
}

bool
durable_may_waive(const struct sets *sets)
{
    const struct durable *durable = sets->durable;

    return durable != NULL && !durable->is_waived && !sets->is_alone &&
           sets->self != RING_NOBODY &&
           sets->time.now_ms >= durable->waive_ms &&
           !log_is_covered(durable->log);
}

/* The stamp makes every checkpoint so far out of date, and those of a waived
 * log name no run. So a restart trusts neither this copy's keys nor its votes.
 */
bool
durable_waive(struct sets *sets, uint64_t run)
{
    struct durable *durable = sets->durable;

    if (!sets->config.save_run(sets->config.log_context, run)) {
        durable->waive_ms = sets->time.now_ms + WAIVE_RETRY_MS;
        return false;
    }
    sets->logged_run = run;
    sets->has_saved_run = true;
    durable->is_waived = true;
    durable->synced = max_u64(durable->synced, durable->awaited);
    durable->barrier = 0;
    for (struct stored_set *at = durable->all; at != NULL; at = at->next) {
        if (at->local != NULL) touch(durable, at);
    }
    sets->config.log(sets->config.log_context,
                     "replica sets: going on without the commit log, because "
                     "stop-writes-on-bgsave-error is no; after a restart, this "
                     "node's copies will be repaired");
    return true;
}

/* All that the log missed has been appended again. */
static void
end_waiver(struct sets *sets)
{
    struct durable *durable = sets->durable;

    if (!log_is_covered(durable->log)) return;
    durable->is_waived = false;
    save_all(durable);
    sets->config.log(sets->config.log_context,
                     "replica sets: the commit log is complete again");
}

/* If the log misses the end of a set, it asks for it again. */
static void
add_last_records(struct durable *durable)
{
    struct stored_set **link = &durable->touched;

    while (*link != NULL) {
        struct stored_set *stored = *link;

        if (stored->local == NULL && set_log_forget(stored->logged)) {
            *link = stored->next_touched;
            *find_stored(durable, stored->id) = stored->next;
            mem_free(stored);
            continue;
        }
        if (stored->local != NULL &&
            stored->entry_bytes > CHECKPOINT_BYTES + stored->checkpoint_bytes)
            (void)checkpoint(durable, stored);
        link = &stored->next_touched;
    }
}

/* Return true if the commit index has risen. */
static bool
count_as_stored(const struct local_set *local, struct position position)
{
    uint64_t commit = rset_info(local->log).commit;

    rset_synced(local->log, position);
    return rset_info(local->log).commit != commit;
}

static void
raise_barrier(struct sets *sets)
{
    struct durable *durable = sets->durable;

    if (durable->barrier == 0) durable->barrier_ms = sets->time.now_ms;
    durable->awaited = durable->barrier = log_position(durable->log);
    durable->wants_barrier = false;
    log_force_sync(durable->log);
}

static bool
end_step(struct sets *sets)
{
    struct durable *durable = sets->durable;
    struct stored_set *stored, *next;
    bool has_progress = false, must_sync;

    add_last_records(durable);
    if (durable->is_in_step) set_log_end_step(durable->set_log);
    durable->is_in_step = false;
    durable->wants_barrier &= !durable->is_waived;
    if (durable->wants_barrier) raise_barrier(sets);
    must_sync = durable->is_strict || !log_is_covered(durable->log);
    must_sync &= !durable->is_waived;
    if (must_sync) durable->awaited = log_position(durable->log);
    stored = durable->touched;
    for (durable->touched = NULL; stored != NULL; stored = next) {
        const struct local_set *local = stored->local;

        next = stored->next_touched;
        stored->is_touched = false;
        if (local != NULL && !must_sync) {
            CHECK_RULES(host_check_counts_unsynced(sets));
            has_progress |=
                count_as_stored(local, rset_info(local->log).position);
        }
    }
    return has_progress;
}

/* A set that learns of its progress may log again, which is another step. */
bool
durable_commit(struct sets *sets)
{
    struct durable *durable = sets->durable;
    bool has_progress = false;

    if (durable == NULL) return false;
    follow_policy(durable);
    if (UNLIKELY(durable->is_waived)) end_waiver(sets);
    while (durable->is_in_step || durable->touched != NULL)
        has_progress |= end_step(sets);
    return has_progress;
}

/* ---- Syncs ---- */

bool
durable_is_due(const struct sets *sets)
{
    const struct durable *durable = sets->durable;

    return durable != NULL && durable->synced < durable->awaited &&
           log_synced(durable->log) != durable->synced;
}

/* A position from before the set's last save may be of another history. */
static bool
take_synced(struct durable *durable)
{
    struct set_synced synced[BATCH];
    bool has_progress = false;
    uint32_t count;

    while ((count = set_log_take_synced(durable->set_log, synced, BATCH)) > 0) {
        for (uint32_t i = 0; i < count; i++) {
            const struct stored_set *stored =
                *find_stored(durable, synced[i].id);

            if (synced[i].id >= SET_HINTS_FIRST) continue;
            ASSERT(stored != NULL);
            if (stored->local != NULL && synced[i].checkpoint >= stored->saved)
                has_progress |=
                    count_as_stored(stored->local, synced[i].position);
        }
    }
    return has_progress;
}

bool
durable_poll(struct sets *sets)
{
    struct durable *durable = sets->durable;
    bool has_progress;

    if (!durable_is_due(sets)) return false;
    durable->synced = log_synced(durable->log);
    has_progress = take_synced(durable);
    if (durable->barrier == 0 || durable->synced < durable->barrier)
        return has_progress;
    CHECK_RULES(host_check_barrier_ends(sets));
    durable->barrier = 0;
    return true;
}

void
durable_lift_barrier(struct sets *sets)
{
    uint32_t at = 0;

    ASSERT(sets_next_local(sets, &at) == NULL);
    sets->durable->barrier = 0;
}
