/*
 * check.c - the rules of the README. They count owners for themselves, so that
 * a mistake in the protocol's own arithmetic does not hide in its check.
 */
#include "cluster/replication/log/check.h"

#include "cluster/replication/log/state.h"

static const struct set_status *
status_of(const struct rset *set, uint32_t owner)
{
    return &set->owners[owner].status;
}

static struct position
claim_of(const struct set_status *status)
{
    return position_max(status->position, status->floor);
}

static bool
is_whole(const struct set_status *status)
{
    return !status->may_have_lost && !status->is_repairing &&
           position_equal(status->position, claim_of(status));
}

static bool
is_elector(const struct rset *set, uint32_t owner)
{
    return set_is_voter(set, owner) && !(set->options.away >> owner & 1);
}

/* Return true if so many electors include one of every commit quorum. */
static bool
meets_every_commit(const struct rset *set, uint32_t electors)
{
    return electors + set->options.quorum >
           set->options.owners -
               set_mask_count(set->options.learners | set->options.away);
}

/* ---- Promises and positions ---- */

void
set_check_start(struct rset *set, enum rset_start how)
{
    struct set_history *past = &set->history;

    past->is_started = true;
    past->promise = set->own->promise;
    past->claim = claim_of(set->own);
    past->is_doubted =
        set->own->may_have_lost || how == RSET_TRUNCATED || how == RSET_DAMAGED;
}

void
set_check_saved(struct rset *set)
{
    set->history.saved_promise = set->own->promise;
    set->history.saved_is_repairing = set->own->is_repairing;
    set->history.durable = set->own->position;
}

void
set_check_synced(struct rset *set, struct position position)
{
    set->history.durable = position_max(set->history.durable, position);
}

static void
check_is_saved(const struct rset *set)
{
    ASSERT_RULE(1, set->own->promise == set->history.saved_promise);
    ASSERT_RULE(9, set->own->is_repairing == set->history.saved_is_repairing);
}

void
set_check_send(struct rset *set, uint32_t to, enum set_body kind)
{
    const struct set_owner *owner = &set->owners[to];

    set->history.sent_round = max_u64(set->history.sent_round, owner->round);
    if (set->history.is_started) check_is_saved(set);
    if ((set->own->role == SET_PRIMARY || set_feeds(set, to)) &&
        kind != SET_BODY_ENTRIES)
        ASSERT_RULE(10, owner->stream.sent == set->own->position.index);
}

void
set_check_heard(struct rset *set, uint32_t from,
                const struct set_message *message, bool is_delta)
{
    uint64_t *granted = &set->history.owners[from].granted_to_us;

    *granted = max_u64(*granted, message->status.lease.grant);
    if (is_delta) return;
    set->history.owners[from].run = message->runs[from];
    ASSERT_RULE(3, message->runs[set->options.self] == set->options.run);
    ASSERT_RULE(3, message->runs[from] == set->owners[from].run);
    for (uint32_t i = 0; i < set->options.owners; i++)
        ASSERT_RULE(3, message->runs[i] <= set->owners[i].run ||
                           set_is_removed(set, i));
}

static void
check_runs(const struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (i != set->options.self &&
            (owner->is_heard || owner->status.promise != 0))
            ASSERT_RULE(3, set->history.owners[i].run == owner->run);
    }
}

/* ---- Elections ---- */

static void
check_last_resort(const struct rset *set)
{
    const struct set_status *own = set->own;
    uint32_t losses = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *other = status_of(set, i);

        losses +=
            is_elector(set, i) &&
            ((other->may_have_lost && !other->is_restored) ||
             other->is_damaged || position_less(other->position, other->floor));
    }
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *other = status_of(set, i);

        if (set_is_removed(set, i)) continue;
        ASSERT_RULE(4, other->promise == own->promise);
        if (other->is_damaged != own->is_damaged &&
            losses < set->options.quorum) {
            ASSERT_RULE(4, !own->is_damaged);
        } else {
            ASSERT_RULE(4, !position_less(own->position, other->position));
        }
    }
}

void
set_check_election(struct rset *set)
{
    const struct set_status *own = set->own;
    uint32_t promises = 0, away = 0, votes = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *voter = status_of(set, i);

        if (!set_is_voter(set, i) || voter->promise != own->promise) continue;
        promises++;
        away += !is_elector(set, i);
        votes += is_elector(set, i) && !voter->may_have_lost &&
                 !position_less(own->position, claim_of(voter));
    }
    ASSERT_RULE(4, promises >= set->options.quorum);
    ASSERT_RULE(21, promises - away >= set->options.quorum);
    if (!meets_every_commit(set, votes) ||
        !(is_whole(own) || (own->is_forked && !own->may_have_lost)))
        check_last_resort(set);
    set->history.is_doubted = false;
}

void
set_check_recovery(struct rset *set)
{
    const struct set_status *own = set->own;
    uint32_t answers = 0, reliable = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *other = status_of(set, i);

        if (i == set->options.self || !set->owners[i].is_heard ||
            other->promise > own->promise)
            continue;
        answers++;
        reliable += is_elector(set, i) && !other->may_have_lost;
    }
    ASSERT_RULE(11, !own->is_repairing && set->recovery_end.tenure != 0);
    ASSERT_RULE(11, !position_less(own->position, set->recovery_end));
    ASSERT_RULE(11, meets_every_commit(set, reliable) ||
                        answers + 1 == set_remaining(set));
    set->history.is_doubted = false;
}

void
set_check_stop(const struct rset *set)
{
    uint32_t successors = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *other = status_of(set, i);

        successors += is_whole(other) && !other->is_stopping &&
                      other->echo >= set->stop_round &&
                      !position_less(other->position, claim_of(set->own));
    }
    ASSERT_RULE(13, successors > 0 && set->own->role != SET_PRIMARY);
}

/* ---- Entries and commits ---- */

void
set_check_append(const struct rset *set, const struct set_entry *entry)
{
    enum rset_admission admission;
    struct bytes reply;
    uint64_t index;

    ASSERT_RULE(14, set->sessions.seal.index == 0 ||
                        entry->kind == SET_ENTRY_FIRST ||
                        entry->kind == SET_ENTRY_RELEASE);
    if (entry->kind != SET_ENTRY_REQUEST) return;
    admission = set_sessions_admit(&set->sessions, &entry->request, SIZE_MAX,
                                   &reply, &index);
    ASSERT_RULE(14, admission != RSET_DUPLICATE);
    ASSERT_RULE(14, admission != RSET_EARLY || entry->reply.size == 0);
}

void
set_check_follow(struct rset *set, uint32_t from, enum set_body kind)
{
    const struct set_owner *sender = &set->owners[from];
    const struct set_status *status = &sender->status;

    ASSERT_RULE(5, status->promise == set->own->promise);
    if (status->role != SET_PRIMARY) {
        ASSERT_RULE(5, set->own->feeder == from + 1);
        ASSERT_RULE(16, status->position.tenure == status->promise &&
                            !status->is_repairing && status->feeder == 0);
    }
    if (set->is_receiving && kind != SET_BODY_BEGIN) {
        ASSERT_RULE(17, from == set->history.repair_source);
        ASSERT_RULE(10, sender->received == set->history.repair_message + 1);
    }
    set->history.repair_message = sender->received;
}

void
set_check_repair(struct rset *set, uint32_t from)
{
    const struct set_status *source = status_of(set, from);

    set->history.repair_source = from;
    ASSERT_RULE(17, !position_less(source->position, claim_of(set->own)));
    if (source->role != SET_PRIMARY)
        ASSERT_RULE(19, !set->has_provisional && !set->own->is_forked);
}

void
set_check_apply(const struct rset *set, const struct set_entry *entry)
{
    struct position last = set->is_receiving ? set->cursor : set->own->position;

    ASSERT_RULE(5, set->is_receiving || !set->own->is_repairing);
    ASSERT_RULE(5, entry->position.index == last.index + 1 &&
                       entry->previous_tenure == last.tenure);
}

static bool
holders_have(const struct rset *set, uint32_t grantor, struct position entry)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct position has = status_of(set, i)->position;

        if ((status_of(set, grantor)->lease.holders >> i & 1) &&
            (has.tenure != entry.tenure || has.index < entry.index))
            return false;
    }
    return true;
}

static void
check_commit(const struct rset *set)
{
    const struct set_status *own = set->own;
    struct position entry = {own->promise, own->commit};
    uint32_t copies = 0, away = 0, copies_with_holders = 0;
    bool primary_has_holders = true, knows_holders = true;

    ASSERT_RULE(6, own->position.tenure == own->promise);
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *copy = status_of(set, i);

        if (copy->promise != entry.tenure) continue;
        if (copy->role == SET_PRIMARY) {
            if (copy != own && copy->commit >= entry.index) return;
            primary_has_holders = holders_have(set, i, entry);
            knows_holders = copy->position.index >= entry.index;
        }
        if (own->feeder == i + 1 && copy->position.tenure == entry.tenure &&
            copy->commit >= entry.index)
            return;
        if (!set_is_voter(set, i) || !is_whole(copy) ||
            copy->synced.tenure != entry.tenure ||
            copy->synced.index < entry.index)
            continue;
        copies++;
        away += !is_elector(set, i);
        copies_with_holders +=
            is_elector(set, i) && holders_have(set, i, entry);
    }
    ASSERT_RULE(6, copies >= set->options.quorum);
    ASSERT_RULE(21, copies - away >= set->options.quorum);
    ASSERT_RULE(8, copies_with_holders >= set->options.quorum);
    ASSERT_RULE(8, primary_has_holders);
    ASSERT_RULE(18, knows_holders);
}

void
set_check_trimmed(const struct rset *set)
{
    uint32_t leader = set_peers_leader(set);
    bool has_leader_trimmed =
        leader != RSET_NO_OWNER && leader != set->options.self &&
        set->base.index <= status_of(set, leader)->trimmed;

    ASSERT_RULE(15, set->base.index <= set->own->commit || set->is_stalled ||
                        has_leader_trimmed);
}

void
set_check_event(struct rset *set)
{
    const struct set_status *own = set->own;
    struct set_history *past = &set->history;

    if (!past->is_started) return;
    check_is_saved(set);
    check_runs(set);
    ASSERT_RULE(1, own->promise >= past->promise);
    /* At the end of a repair, the position is the primary's word. */
    if (!past->is_receiving || own->is_repairing)
        ASSERT_RULE(2, !position_less(claim_of(own), past->claim));
    if (!set->options.waits_for_sync) past->durable = own->position;
    ASSERT_RULE(6, !position_less(past->durable, own->synced));
    if (own->commit > past->commit) check_commit(set);
    ASSERT_RULE(11, own->may_have_lost || !past->is_doubted);
    if (own->promise > past->promise && set->has_provisional)
        ASSERT_RULE(12, own->is_withholding);
    if (own->may_be_fed != 0)
        ASSERT_RULE(20, own->role == SET_PRIMARY && !set->is_stalled &&
                            own->commit >= set->first_index);

    past->promise = own->promise;
    past->commit = own->commit;
    past->claim = claim_of(own);
    past->is_receiving = set->is_receiving;
}

/* ---- Reads ---- */

void
set_check_new_round(const struct rset *set)
{
    ASSERT_RULE(7, set->round > set->history.sent_round);
}

/* `answers` has a bit for each owner. */
static void
check_electors(const struct rset *set, uint32_t copies, uint32_t answers)
{
    uint32_t found = 0, absent = 0;
    bool is_primary = set->own->role == SET_PRIMARY;

    if (!is_primary && !is_elector(set, set->options.self)) return;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (is_elector(set, i) && !set_is_removed(set, i))
            *(answers >> i & 1 ? &found : &absent) += 1;
    }
    ASSERT_RULE(22, found >= copies || absent == 0 ||
                        meets_every_commit(set, found) ||
                        (is_primary && found >= set->options.quorum));
}

void
set_check_confirmed(const struct rset *set, const struct rset_read *read)
{
    uint32_t answers = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_status *other = status_of(set, i);

        if (set_is_voter(set, i) && !other->may_have_lost &&
            (i == set->options.self || other->echo >= read->round) &&
            !position_less(read->needs, claim_of(other)))
            answers |= 1U << i;
    }
    if (!read->is_confirmed) return;
    ASSERT_RULE(7, set_mask_count(answers) >= read->copies);
    check_electors(set, read->copies, answers);
}

void
set_check_read(const struct rset *set, const struct rset_read *read)
{
    ASSERT_RULE(7, read->is_confirmed && is_whole(set->own));
    ASSERT_RULE(7, !position_less(set->own->position, read->needs));
}

static void
check_holder(const struct rset *set)
{
    const struct set_status *own = set->own;
    uint64_t asked_ms = (uint64_t)set->leases.until_ms - own->lease.length_ms;
    uint32_t grantors = 0;

    ASSERT_RULE(8, is_whole(own) && own->leader == SET_PRIMARY);
    ASSERT_RULE(8, set->leases.tenure == own->promise);
    ASSERT_RULE(8, !own->is_stopping && set->sessions.seal.index == 0);
    ASSERT_RULE(8, set->pace == PACE_IN_STEP);
    ASSERT_RULE(22, is_elector(set, set->options.self)
                        ? (set->leases.allowed & set->options.away) == 0
                        : own->role != SET_PRIMARY);
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_holding *holding = &set->owners[i].holding;

        grantors += holding->ask >= asked_ms &&
                    set->history.owners[i].granted_to_us >= asked_ms &&
                    (holding->offered > asked_ms ||
                     !position_less(own->position, holding->needs));
    }
    ASSERT_RULE(8, grantors >= set->leases.grantors);
}

static void
check_grantor(struct rset *set, uint32_t holder, int64_t now_ms)
{
    const struct set_owner *owner = &set->owners[holder];
    int64_t *until_ms = &set->history.owners[holder].holds_until_ms;
    bool is_named = set->own->lease.holders >> holder & 1;
    int64_t length_ms = owner->status.lease.length_ms;

    if (owner->is_heard && owner->status.lease.ask == 0) *until_ms = 0;
    if (owner->grant > set->history.owners[holder].granted_by_us)
        *until_ms = now_ms + length_ms + length_ms / 10;
    set->history.owners[holder].granted_by_us = owner->grant;
    ASSERT_RULE(8, is_named || now_ms >= *until_ms);
    if (!owner->is_heard && (set->leases.allowed >> holder & 1))
        ASSERT_RULE(8, is_named || now_ms >= set->leases.recalled_until_ms);
}

void
set_check_leases(struct rset *set, int64_t now_ms)
{
    if (set->leases.until_ms != 0) check_holder(set);
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (i != set->options.self) check_grantor(set, i, now_ms);
    }
}
