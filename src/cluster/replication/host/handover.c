#include "cluster/replication/host/handover.h"

#include "base/memory.h"
#include "base/timing.h"
#include "bus/wire.h"
#include "cluster/replication/host/check.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/host/recovered.h"
#include "cluster/replication/host/transactions.h"
#include "cluster/replication/log/pin.h"

/* ---- Generations ---- */

static struct generation
new_generation(const struct sets *sets, struct ring_sets *table,
               bool may_have_run, bool follows_restore)
{
    struct generation generation = {
        .table = table,
        .views = mem_must_zero(table->count * sizeof(struct set_view)),
        .own = mem_must_array(NULL, table->count, sizeof(uint16_t)),
        .may_have_run =
            may_have_run && recovered_may_have_run(sets, table->epoch),
        .follows_restore = follows_restore,
    };

    for (uint32_t i = 0; i < table->count; i++) {
        if (ring_set_member_index(&table->sets[i], sets->self) >= 0)
            generation.own[generation.own_count++] = (uint16_t)i;
    }
    return generation;
}

static void
end_generation(struct generation *generation)
{
    for (uint32_t i = 0; i < generation->own_count; i++)
        local_set_free(generation->views[generation->own[i]].local);
    ring_sets_free(generation->table);
    mem_free(generation->views);
    mem_free(generation->own);
    *generation = (struct generation){0};
}

static void
relate_generations(struct sets *sets)
{
    const struct ring_sets *table = sets->present.table;

    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        uint16_t from = sets->before.table->of_slot[slot];
        uint16_t to = table->of_slot[slot];

        sets->before.views[from].kin = to;
        sets->present.views[to].kin = from;
        /* Clients do not wait a second time for the same outage. */
        if (sets->before.views[from].outage.lacks_quorum)
            sets->present.views[to].outage = sets->before.views[from].outage;
    }
}

/* Iterate from *at = 0 over the predecessors of set `index` with this node. */
static struct set_view *
next_predecessor(const struct sets *sets, uint32_t index, uint32_t *at)
{
    const struct generation *before = &sets->before;

    while (*at < before->own_count) {
        uint32_t from = before->own[(*at)++];

        if (before->views[from].kin == index ||
            sets->present.views[index].kin == from)
            return &before->views[from];
    }
    return NULL;
}

/* ---- Starting without the keys ---- */

static bool
find_checkpoint(const struct sets *sets, uint64_t id, struct bytes *checkpoint)
{
    struct wire_reader reader = wire_reader(buf_bytes(&sets->stopped));

    while (!reader.is_bad && !wire_is_done(&reader)) {
        bool is_wanted = wire_u64(&reader) == id;

        *checkpoint = wire_bytes(&reader);
        if (is_wanted) return !reader.is_bad;
    }
    return false;
}

/* If no whole copy remains, a member with a predecessor's keys outranks an
 * empty one. Neither starts at zero, which a restart would take for a whole
 * copy. */
static void
start_unfilled(struct sets *sets, struct generation *generation, uint32_t index,
               bool is_heir)
{
    struct local_start start = {.how = RSET_UNFILLED,
                                .base.index = 1 + is_heir,
                                .is_heir = is_heir,
                                .is_restored = generation->follows_restore};

    if (recovered_find(sets, generation->table->sets[index].id, &start)) {
        start.is_heir = is_heir;
    } else if (generation->may_have_run) {
        start.base.index = 0;
        start.how = RSET_DAMAGED;
        if (find_checkpoint(sets, generation->table->sets[index].id,
                            &start.checkpoint)) {
            start.how = RSET_STOPPED;
            start.is_heir = false;
        }
    }
    generation->views[index].local =
        local_set_new(sets, generation->table, index, start);
}

static void
start_remaining(struct sets *sets, struct generation *generation)
{
    for (uint32_t i = 0; i < generation->own_count; i++) {
        if (generation->views[generation->own[i]].local == NULL)
            start_unfilled(sets, generation, generation->own[i], false);
    }
}

/* Stop waiting for the predecessors' keys. */
static void
give_up(struct sets *sets, uint32_t index)
{
    struct set_view *from;
    bool is_heir = false;

    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        local_set_free(from->local);
        from->local = NULL;
        is_heir = true;
    }
    start_unfilled(sets, &sets->present, index, is_heir);
}

/* A predecessor that the log has forgotten was given up. The others go on
 * voting, for the members that still wait for their seals. */
static void
resume_recovered(struct sets *sets, uint32_t index)
{
    struct local_start start;
    struct set_view *from;
    bool is_heir = false;

    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        is_heir = true;
        if (from->local == NULL) continue;
        from->local->is_handed_over = true;
        if (recovered_find(sets, from->local->set->id, &start)) continue;
        local_set_free(from->local);
        from->local = NULL;
    }
    start_unfilled(sets, &sets->present, index, is_heir);
}

/* A set's earlier run outranks its predecessors. */
static void
resume_stopped(struct sets *sets)
{
    struct generation *present = &sets->present;
    struct local_start start;

    for (uint32_t i = 0; i < present->own_count; i++) {
        uint32_t index = present->own[i];
        uint64_t id = present->table->sets[index].id;

        if (recovered_find(sets, id, &start)) {
            resume_recovered(sets, index);
        } else if (find_checkpoint(sets, id, &start.checkpoint)) {
            give_up(sets, index);
        }
    }
}

/* Until a restored node has caught up, a generation that is news to it may be
 * one that it has run. */
static bool
may_have_forgotten(const struct generation *generation)
{
    for (uint32_t i = 0; i < generation->own_count; i++) {
        const struct local_set *local =
            generation->views[generation->own[i]].local;

        if (local != NULL ? local->follows_restore
                          : generation->follows_restore)
            return true;
    }
    return false;
}

/* Their checkpoints speak for the successors that have none yet. */
static void
save_predecessors(const struct generation *before)
{
    for (uint32_t i = 0; i < before->own_count; i++) {
        struct local_set *local = before->views[before->own[i]].local;

        if (local != NULL) durable_save(local);
    }
}

/* A layout drops or replaces a generation only once its successors run. */
bool
handover_follow(struct sets *sets, struct ring_sets *table,
                struct ring_sets *before)
{
    const struct ring_sets *known = sets->present.table;
    bool is_new = known == NULL || known->epoch != table->epoch;
    /* A forced recovery can return to an earlier generation. */
    bool may_have_run = known == NULL || known->epoch > table->epoch;
    bool follows_restore = known == NULL ? recovered_follows_restore(sets)
                                         : may_have_forgotten(&sets->present);

    if (known == NULL) recovered_judge(sets, table, before);
    if (is_new || before == NULL) end_generation(&sets->before);
    if (!is_new) {
        ring_sets_free(table);
        ring_sets_free(before);
    } else {
        if (before != NULL && known != NULL && known->epoch == before->epoch) {
            sets->before = sets->present;
            ring_sets_free(before);
        } else {
            end_generation(&sets->present);
            if (before != NULL)
                sets->before =
                    new_generation(sets, before, may_have_run, follows_restore);
        }
        sets->present =
            new_generation(sets, table, may_have_run, follows_restore);
    }
    for (uint32_t i = 0; i < sets->before.own_count; i++)
        sets->before.views[sets->before.own[i]].interim.term = 0;
    if (sets->before.table == NULL) {
        start_remaining(sets, &sets->present);
    } else if (is_new) {
        relate_generations(sets);
        start_remaining(sets, &sets->before);
        resume_stopped(sets);
        if (follows_restore) save_predecessors(&sets->before);
    }
    buf_deinit(&sets->stopped);
    return is_new;
}

void
handover_end(struct sets *sets)
{
    end_generation(&sets->before);
    end_generation(&sets->present);
}

/* ---- The handover ---- */

enum inheritance {
    INHERIT_NOTHING, /* this node has no copy of a predecessor */
    INHERIT_BROKEN,  /* one of its copies is not whole */
    INHERIT_WAITING, /* a seal has not committed here */
    INHERIT_ALL,
};

/* Any other seal is in a later tenure, and so gives another base. */
static enum inheritance
find_base(const struct sets *sets, uint32_t index, struct position *base)
{
    enum inheritance worst = INHERIT_ALL;
    const struct set_view *from;

    *base = (struct position){0};
    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        struct rset_info info;

        if (from->local == NULL) return INHERIT_NOTHING;
        info = rset_info(from->local->log);
        if (!info.is_whole) worst = INHERIT_BROKEN;
        if (worst == INHERIT_ALL &&
            (info.seal.index == 0 || info.commit < info.seal.index))
            worst = INHERIT_WAITING;
        base->tenure = max_u64(base->tenure, info.seal.tenure);
        base->index += info.seal.tenure % UINT32_MAX + 1;
    }
    return base->index > 0 ? worst : INHERIT_NOTHING;
}

static void
inherit(struct sets *sets, uint32_t index, struct position base)
{
    struct generation *present = &sets->present;
    const struct local_start start = {
        .how = present->may_have_run ? RSET_TRUNCATED : RSET_INTACT,
        .base = base,
        .is_heir = true,
        .is_restored = present->follows_restore};
    uint64_t reported_tick = UINT64_MAX;
    struct set_view *from;

    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        CHECK_RULES(host_check_inherit(from->local));
        reported_tick =
            min_u64(reported_tick, local_set_last_report(from->local));
        from->local->is_handed_over = true;
    }
    present->views[index].local =
        local_set_new(sets, present->table, index, start);
    if (reported_tick != UINT64_MAX)
        present->views[index].local->reported_tick = (uint32_t)reported_tick;
}

/* Return when to try again at the latest. */
static int64_t
try_to_start(struct sets *sets, uint32_t index)
{
    int64_t established_ms = sets->present.views[index].established_ms;
    struct position base;
    enum inheritance inheritance = find_base(sets, index, &base);

    if (inheritance == INHERIT_ALL) {
        inherit(sets, index, base);
    } else if (inheritance == INHERIT_NOTHING) {
        give_up(sets, index);
    } else if (established_ms != 0) {
        if (inheritance == INHERIT_WAITING &&
            sets->time.now_ms < established_ms + SEAL_WAIT_MS)
            return established_ms + SEAL_WAIT_MS;
        give_up(sets, index);
    }
    return INT64_MAX;
}

/* The owner that would act for the predecessor may be leaving. */
bool
handover_is_stuck(const struct sets *sets, uint32_t index, bool *has_old_keys)
{
    const struct ring_set *set = &sets->present.table->sets[index];
    const struct set_view *from;
    bool is_stuck = false;

    *has_old_keys = true;
    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        const struct local_set *local = from->local;
        struct rset_outage outage;

        if (local == NULL) return false;
        outage = rset_outage(local->log);
        *has_old_keys &= outage.has_keys;
        is_stuck |= outage.acting != RSET_NO_OWNER &&
                    (outage.acting == local->self ||
                     ring_set_member_index(
                         set, local->set->members[outage.acting]) < 0);
    }
    return is_stuck;
}

bool
handover_is_doubted(const struct sets *sets, uint32_t index)
{
    const struct set_view *from;

    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        struct rset_info info;

        if (from->local == NULL) continue;
        info = rset_info(from->local->log);
        if (info.may_have_lost && info.primary == RSET_NO_OWNER) return true;
    }
    return false;
}

/* Their keys have changed, so they can no longer be the source of a repair. */
static void
supersede_predecessors(struct sets *sets, uint32_t index)
{
    struct set_view *from;

    for (uint32_t at = 0; (from = next_predecessor(sets, index, &at));) {
        if (from->local == NULL) continue;
        oneway_free(from->local->oneway);
        from->local->oneway = NULL;
    }
}

/* A ledger does not pass to the next generation, so it must be empty. */
static void
seal(struct local_set *local)
{
    guard_exclude(local->sets);
    transactions_forget(local);
    if (ledger_next(&local->ledger, NULL) == NULL &&
        local_set_may_write(local) && rset_request_seal(local->log)) {
        CHECK_RULES(host_check_seal(local));
        rset_seal(local->log);
    }
}

int64_t
handover_advance(struct sets *sets)
{
    const struct generation *before = &sets->before, *present = &sets->present;
    int64_t next_ms = INT64_MAX;

    if (before->table == NULL) return next_ms;
    for (uint32_t i = 0; i < before->own_count; i++) {
        struct local_set *local = before->views[before->own[i]].local;

        if (local != NULL && local_set_may_write(local)) seal(local);
        if (local != NULL && rset_is_draining(local->log))
            next_ms = sets->time.now_ms + 1;
    }
    for (uint32_t i = 0; i < present->own_count; i++) {
        uint32_t index = present->own[i];
        const struct set_view *view = &present->views[index];

        if (view->local == NULL) {
            int64_t at_ms = try_to_start(sets, index);

            if (at_ms < next_ms) next_ms = at_ms;
        }
        if (view->local != NULL && view->local->has_changed)
            supersede_predecessors(sets, index);
    }
    return next_ms;
}
