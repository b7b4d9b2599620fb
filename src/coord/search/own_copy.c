#include "coord/search/own_copy.h"

#include "cluster/replication/host/read_leases.h"
#include "coord/coord_link.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "coord/search/check.h"
#include "storage/index/indexes.h"

enum {
    OVERDUE_MS = 25, /* then every owner is asked */
    PROOF_MS = 50,
};

/* ---- with the sets' lock ---- */

/* Return the ring's only set, if its followers may search. Across data centres,
 * their proofs and the wait for commits would take longer than a scan. */
static struct local_set *
searched_set(const struct coord *coord)
{
    const struct sets *sets = coord->ordered.sets;
    struct local_set *local = sets_find(sets, sets_id(sets, 0));

    if (local == NULL || local->set->slot_count != coord->view->slot_count ||
        !cmd_has_level(coord->env->shared, FEATURE_LEVEL_13))
        return NULL;
    return set_scope_spans_wan(coord, 0) ? NULL : local;
}

static struct copy_history
history_of(const struct local_set *local)
{
    return (struct copy_history){local->set->id, local->run,
                                 rset_info(local->log).repairs};
}

/* After a seal, the next generation may have taken writes. */
static struct local_set *
find_intact(const struct coord *coord, struct copy_history history)
{
    struct local_set *local = sets_find(coord->ordered.sets, history.set);
    struct rset_info info;

    if (local == NULL || local->run != history.run || local->is_damaged)
        return NULL;
    info = rset_info(local->log);
    return info.repairs == history.repairs && info.is_whole &&
                   info.seal.index == 0
               ? local
               : NULL;
}

static bool
gets_entries(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.primary != RSET_NO_OWNER && !info.may_lag;
}

static bool
reaches_overlap(const struct coord *coord, const struct ring_set *set)
{
    uint32_t usable = 0;

    for (uint32_t i = 0; i < set->member_count; i++)
        usable += ring_set_is_voter(set, i) &&
                  coord_link_is_usable(coord, set->members[i]);
    return usable >= ring_set_overlap(set);
}

static enum copy_verdict
sleep_until(struct coord *coord, struct op *op, int64_t due_ms)
{
    if (coord_now(coord) >= due_ms) return COPY_REFUSED;
    buf_must_add(&coord->ordered.waiting, &op->id, sizeof(op->id));
    sets_await(coord->ordered.sets, coord->env->worker);
    op_set_timer(coord, op, (uint32_t)(due_ms - coord_now(coord)));
    return COPY_PENDING;
}

static void
begin_proof(struct coord *coord, struct local_set *local, bool may_lease,
            struct copy_proof *proof)
{
    uint32_t copies = ring_set_overlap(local->set);

    if (rset_own_tenure(local->log) != 0 ||
        find_intact(coord, history_of(local)) == NULL || !gets_entries(local) ||
        !reaches_overlap(coord, local->set))
        return;
    if (may_lease && copies > 1 && read_leases_use(local, copies, 1))
        copies = 1;
    *proof = (struct copy_proof){
        .history = history_of(local),
        .read = rset_begin_read(local->log, copies),
        .primary = local->set->members[rset_info(local->log).primary]};
    CHECK_RULES(search_check_round(local, &proof->read));
}

/* Only a primary asks about a prepare that is stuck. They are rare in one set,
 * so a follower does not wait for them. */
static enum copy_verdict
poll_proof(struct coord *coord, struct op *op, struct copy_proof *proof)
{
    struct local_set *local = find_intact(coord, proof->history);
    struct rset_ticket ticket;

    if (local == NULL || !gets_entries(local)) return COPY_REFUSED;
    if (proof->asked_ms == 0) proof->asked_ms = coord_now(coord);
    proof->read.is_overdue = coord_now(coord) >= proof->asked_ms + OVERDUE_MS;
    if (!rset_poll_read(local->log, &proof->read, &ticket)) {
        int64_t wait_ms = proof->read.is_overdue ? PROOF_MS : OVERDUE_MS;

        sets_note_read(local->sets);
        return sleep_until(coord, op, proof->asked_ms + wait_ms);
    }
    if (local->ledger.prepares + local->ledger.holds > 0) return COPY_REFUSED;
    CHECK_RULES(search_check_proven(local, &proof->read));
    proof->is_complete = true;
    return COPY_READY;
}

static enum copy_verdict
poll_commit(struct coord *coord, struct op *op, struct copy_history history,
            struct copy_commit *commit)
{
    const struct local_set *local = find_intact(coord, history);
    struct rset_ticket ticket;

    if (local == NULL) return COPY_REFUSED;
    if (!commit->has_begun)
        *commit = (struct copy_commit){.has_begun = true,
                                       .index = rset_last_index(local->log),
                                       .due_ms = coord_now(coord) +
                                                 coord->timeout_ms};
    ticket = (struct rset_ticket){history.repairs, commit->index};
    if (rset_outcome(local->log, ticket, 0) != RSET_COMMITTED ||
        sets_are_saving(local->sets))
        return gets_entries(local) ? sleep_until(coord, op, commit->due_ms)
                                   : COPY_REFUSED;
    CHECK_RULES(search_check_committed(local, history.run, ticket));
    return COPY_READY;
}

/* ---- without it ---- */

static bool
is_in_ring(const struct coord *coord)
{
    return !coord_is_alone(coord) && ring_view_map(coord->view) != NULL;
}

/* Without rows, as after a restart, a scan reads every document. */
static bool
has_rows(const struct coord *coord, struct bytes encoding)
{
    struct index_stats stats = indexes_stats(coord->store, encoding);

    return stats.indexes > 0 && stats.pending_slots == 0 &&
           stats.unindexed_slots == 0;
}

void
own_copy_begin(struct coord *coord, const struct cmd_call *call,
               struct bytes index_encoding, struct copy_proof *proof)
{
    struct local_set *local;
    struct quorum quorum;
    bool may_lease;

    if (!is_in_ring(coord) || sets_status(coord->ordered.sets)->total != 1 ||
        !has_rows(coord, index_encoding))
        return;
    quorum = quorum_of_listing(coord, call, BYTES_LIT("*"));
    if (quorum.scope == SCOPE_LOCAL) return;
    may_lease = quorum.mode != MODE_STRICT && quorum_allows_lease(coord, call);
    waiting_lock(coord);
    local = searched_set(coord);
    if (local != NULL) begin_proof(coord, local, may_lease, proof);
    sets_leave(coord->ordered.sets);
}

struct copy_history
own_copy_history(struct coord *coord)
{
    struct copy_history history = {0};
    const struct local_set *local;

    if (!is_in_ring(coord)) return history;
    waiting_lock(coord);
    if ((local = searched_set(coord)) != NULL) history = history_of(local);
    sets_leave(coord->ordered.sets);
    return history;
}

bool
own_copy_is_intact(struct coord *coord, struct copy_history history)
{
    bool is_intact;

    if (!is_in_ring(coord)) return false;
    waiting_lock(coord);
    is_intact = find_intact(coord, history) != NULL;
    sets_leave(coord->ordered.sets);
    return is_intact;
}

enum copy_verdict
own_copy_prove(struct coord *coord, struct op *op, struct copy_proof *proof)
{
    enum copy_verdict verdict;

    if (proof->is_complete) return COPY_READY;
    if (!is_in_ring(coord)) return COPY_REFUSED;
    waiting_lock(coord);
    verdict = poll_proof(coord, op, proof);
    sets_leave(coord->ordered.sets);
    return verdict;
}

enum copy_verdict
own_copy_await_commit(struct coord *coord, struct op *op,
                      struct copy_history history, struct copy_commit *commit)
{
    enum copy_verdict verdict;

    if (history.set == 0) return COPY_READY;
    waiting_lock(coord);
    verdict = poll_commit(coord, op, history, commit);
    sets_leave(coord->ordered.sets);
    return verdict;
}
