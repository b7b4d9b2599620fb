/*
 * set.c - take the host's events, let each rule react, and check the
 * invariants.
 */
#include "cluster/replication/log/state.h"

#include "base/err.h"
#include "base/memory.h"
#include "cluster/replication/log/pin.h"

static_assert(RING_OWNERS_MAX <= 8, "a scope's groups are 8-bit masks");

static void
check_invariants(const struct rset *set)
{
    const struct set_status *own = set->own;

    ASSERT(own->position.tenure <= own->promise);
    ASSERT(own->floor.tenure <= own->promise);
    ASSERT(!position_less(own->position, own->synced));
    ASSERT(own->commit <= own->position.index);
    ASSERT(set->base.index + set->backlog.count == own->position.index);
    ASSERT(!own->is_repairing || (set->backlog.count == 0 && own->commit == 0));
    ASSERT(!own->is_forked || (own->is_repairing && !own->is_damaged));
    ASSERT(set->executing == 0 ||
           (own->role == SET_PRIMARY && set->sessions.seal.index == 0));
    if (set->is_receiving) {
        ASSERT(!own->is_forked && !own->is_withholding);
        ASSERT(own->is_repairing && own->role == SET_FOLLOWER);
        ASSERT(set->cursor.tenure == own->promise);
    }
    if (own->role == SET_PRIMARY) {
        ASSERT(set_status_is_whole(own));
        ASSERT(own->position.tenure == own->promise);
    }
}

static void
report_change(struct rset *set)
{
    check_invariants(set);
    CHECK_RULES(set_check_event(set));
    set_peers_changed(set);
    if (set->leases.is_active)
        set->options.host->lease_changed(set->options.context);
}

/* The clock is read here, after the arrival of any request that is granted. */
static void
commit_with_leases(struct rset *set)
{
    int64_t now_ms = set_lease_now_ms(set);

    set_lease_advance(set, now_ms);
    CHECK_RULES(set_check_leases(set, now_ms));
    set_commit_advance(set);
    set_lease_time_holders(set, now_ms);
}

bool
rset_is_steady(const struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->status.promise > set->own->promise ||
            (owner->is_reachable &&
             owner->status.wants_to_lead > set->priority))
            return false;
    }
    return set->own->role == SET_PRIMARY && !set->own->is_stopping;
}

/* An executing write cannot be undone, so it must get its entry. To the other
 * owners, the delay looks like that of a message. */
static void
elect(struct rset *set)
{
    set->has_delayed_election = set->executing > 0 && !rset_is_steady(set);
    if (!set->has_delayed_election) set_election_advance(set);
    if (UNLIKELY(set->feeding.distant != 0)) set_feeder_choose(set);
}

static void
apply_rules(struct rset *set)
{
    set_follow_recover(set);
    elect(set);
    if (set->own->role == SET_PRIMARY) set->pace = PACE_IN_STEP;
    set->own->has_declined &=
        set->declined_tenure == set->own->promise && !set->own->is_repairing;
    set->is_stalled = false;
    set->spared = 0;
    set->needed_disk = RSET_DISK_FREE;
    if (set->own->role == SET_PRIMARY) {
        uint32_t able = set_fork_able_owners(set);

        set->is_stalled = set_mask_count(able) < set->options.quorum;
        set_stream_spare(set, able);
    }
    (set->leases.is_active ? commit_with_leases : set_commit_advance)(set);
    if (UNLIKELY(set->feeding.distant != 0)) set_feeder_allow(set);
    report_change(set);
}

/* The rules depend only on the state, not on the event that changed it. A
 * handover may have been waiting for the commit that they have just made. */
static void
advance(struct rset *set)
{
    uint64_t commit = set->own->commit;

    apply_rules(set);
    if (set->own->role == SET_PRIMARY && set->own->commit > commit &&
        set->own->commit == set->own->position.index && !rset_is_steady(set))
        apply_rules(set);
}

struct rset *
rset_new(const struct rset_options *options)
{
    uint32_t everyone = (1U << options->owners) - 1;
    uint32_t electors = everyone & ~(options->learners | options->away);
    struct rset *set;
    struct set_owner *self;

    ASSERT(options->owners <= RING_OWNERS_MAX);
    ASSERT(options->self < options->owners && options->run > 0);
    ASSERT((options->learners | options->away) < everyone);
    ASSERT(options->quorum >= 1 &&
           options->quorum <= set_mask_count(electors) / 2 + 1);
    set = mem_must_zero(sizeof(*set) + options->owners * sizeof(*self));
    set->options = *options;
    set->electors = electors;
    self = &set->owners[options->self];
    self->run = options->run;
    self->is_heard = self->is_reachable = true;
    set->own = &self->status;
    return set;
}

void
rset_free(struct rset *set)
{
    if (set == NULL) return;
    ASSERT(set->executing == 0);
    set_sessions_clear(&set->sessions);
    byte_queue_clear(&set->backlog);
    buf_deinit(&set->header);
    buf_deinit(&set->head);
    mem_free(set);
}

void
rset_inherit(struct rset *set, struct position base)
{
    ASSERT(base.index > 0 && set->own->promise == 0);
    set->own->promise = base.tenure;
    set_copy_jump(set, base);
}

void
rset_start(struct rset *set, enum rset_start how)
{
    struct set_status *own = set->own;

    CHECK_RULES(set_check_start(set, how));
    if (how == RSET_STOPPED) {
        own->floor = set_status_claim(own);
        own->is_repairing = own->is_damaged = own->is_forked = false;
        set_sessions_clear(&set->sessions);
        set_copy_jump(set, (struct position){0});
    }
    if (how == RSET_DAMAGED) own->is_repairing = own->is_damaged = true;
    own->is_repairing |= how == RSET_UNFILLED;
    own->is_forked &= own->is_repairing && !own->is_damaged;
    own->may_have_lost |= how == RSET_TRUNCATED || how == RSET_DAMAGED;
    own->is_restored &= how != RSET_TRUNCATED && how != RSET_DAMAGED;
    if (own->may_have_lost) set->remembered_run = set->options.run;
    set_copy_save(set);
    for (uint32_t i = 0; i < set->options.owners; i++)
        set->owners[i].must_tell = true;
    advance(set);
}

void
rset_stop(struct rset *set)
{
    if (set->own->is_stopping) return;
    set->own->is_stopping = true;
    set->stop_round = ++set->round;
    for (uint32_t i = 0; i < set->options.owners; i++)
        set->owners[i].round = set->round;
    advance(set);
}

void
rset_resume(struct rset *set)
{
    set->own->is_stopping = false;
    advance(set);
}

void
rset_prefer(struct rset *set, enum rset_priority priority)
{
    set->priority = priority;
    advance(set);
}

void
rset_pin(struct rset *set)
{
    set->is_pinned = true;
}

void
rset_unpin(struct rset *set)
{
    set->is_pinned = false;
    if (!rset_is_steady(set)) advance(set);
}

bool
rset_request_seal(struct rset *set)
{
    set->wants_seal = true;
    return !set->is_pinned;
}

bool
rset_is_draining(const struct rset *set)
{
    return set->is_pinned && (set->wants_seal || !rset_is_steady(set));
}

void
rset_note_disk(struct rset *set, enum rset_disk disk)
{
    if (set->own->disk == disk) return;
    set->own->disk = (uint8_t)disk;
    advance(set);
}

enum rset_disk
rset_needed_disk(const struct rset *set)
{
    return set->needed_disk;
}

void
rset_trim(struct rset *set, size_t backlog_bytes)
{
    set_commit_trim(set, backlog_bytes);
    report_change(set);
}

void
rset_withhold(struct rset *set, bool has_provisional, uint64_t delivered_to)
{
    bool is_withholding =
        has_provisional && !set->is_receiving &&
        (delivered_to == 0 || delivered_to != set->own->promise);

    set->has_provisional = has_provisional;
    if (set->own->is_withholding == is_withholding) return;
    set->own->is_withholding = is_withholding;
    report_change(set);
}

void
rset_fork(struct rset *set)
{
    struct set_status *own = set->own;
    bool is_detached = own->is_repairing && !set->is_receiving;

    ASSERT(own->role != SET_PRIMARY);
    set->is_receiving = false;
    rset_withhold(set, true, 0);
    if (is_detached) return;
    own->is_forked =
        !own->is_repairing && !position_less(own->position, own->floor);
    own->is_repairing = true;
    set->repairs++;
    set_copy_jump(set, own->position);
    set_copy_save(set);
    set_peers_restart_streams(set);
    advance(set);
}

void
rset_damage(struct rset *set)
{
    struct set_status *own = set->own;

    /* It will vote with its position, so only a copy with all its entries can
     * win that vote. */
    for (uint32_t i = 0; i < set->options.owners; i++)
        set_stream_drain(set, i);
    if (own->role != SET_FOLLOWER)
        set_election_step_down(set, RSET_NO_OWNER, "it has lost a key");
    own->is_repairing = own->is_damaged = true;
    own->is_forked = set->is_receiving = false;
    own->is_withholding = set->has_provisional;
    set->repairs++;
    set_copy_jump(set, own->position);
    set_copy_save(set);
    set_peers_restart_streams(set);
    advance(set);
}

bool
rset_has_successor(const struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (set_stream_is_following(set, i)) return true;
    }
    return false;
}

static bool
is_peer(const struct rset *set, uint32_t owner)
{
    return owner < set->options.owners && owner != set->options.self;
}

void
rset_reachable(struct rset *set, uint32_t owner, bool is_reachable)
{
    ASSERT(is_peer(set, owner));
    set->owners[owner].is_reachable =
        is_reachable && !set_is_removed(set, owner);
    advance(set);
}

/* With fewer electors left than the commit quorum, all of them commit. With
 * none, the other owners take their place. */
void
rset_remove(struct rset *set, uint32_t owner)
{
    uint32_t electors;

    ASSERT(is_peer(set, owner));
    set->removed |= 1U << owner;
    set->owners[owner] = (struct set_owner){
        .run = set->owners[owner].run,
        .status = {.may_have_lost = true,
                   .is_repairing = true,
                   .is_damaged = true},
    };
    electors = set_mask_count(set->electors & ~set->removed);
    /* Removed owners may hold leases from each other. */
    if (electors < set->options.quorum && set->leases.allowed != 0)
        rset_lease_recall(set, set_lease_now_ms(set));
    set->options.quorum = (uint32_t)min_u64(set->options.quorum, electors);
    if (set->options.quorum == 0) {
        set->options.learners = set->options.away = 0;
        set->electors = (1U << set->options.owners) - 1;
        set->options.quorum = set_remaining(set);
    }
    advance(set);
}

void
rset_lease_ask(struct rset *set, uint32_t copies, uint32_t length_ms)
{
    set_lease_ask(set, copies, length_ms, set_lease_now_ms(set));
    advance(set);
}

int64_t
rset_lease_tick(struct rset *set)
{
    int64_t now_ms, delay_ms;

    if (!set->leases.is_active) return 0;
    now_ms = set_lease_now_ms(set);
    set_lease_judge(set, now_ms);
    advance(set);
    /* A link between followers can fail long before anybody notices. */
    if (set->own->lease.holders != 0) set_peers_tick(set);
    delay_ms = set_lease_next_ms(set, now_ms);
    set->leases.is_active = delay_ms != 0;
    return delay_ms;
}

void
rset_defer(struct rset *set)
{
    ASSERT(set->own->role == SET_FOLLOWER && !set->own->is_repairing);
    set->pace = PACE_DEFERRING;
}

bool
rset_is_deferring(const struct rset *set)
{
    return set->pace == PACE_DEFERRING;
}

void
rset_catch_up(struct rset *set)
{
    if (set->pace != PACE_DEFERRING) return;
    set->pace = PACE_CATCHING_UP;
    set_peers_restart_streams(set);
    report_change(set);
}

void
rset_link_reset(struct rset *set, uint32_t owner)
{
    ASSERT(is_peer(set, owner));
    set->owners[owner].must_tell = true;
    set->owners[owner].stream.state = STREAM_NONE;
    report_change(set);
}

int
rset_receive(struct rset *set, uint32_t from, struct bytes bytes)
{
    const struct set_owner *owner = &set->owners[from];
    struct set_message message;
    int error = ERR_OK, heard;

    ASSERT(is_peer(set, from));
    if (set_is_removed(set, from)) return ERR_OK;
    heard = set_peers_receive(set, from, bytes, &message);
    if (heard < 0) return heard;
    if (heard > 0) {
        /* Only a whole status can bring a new primary for its entries. */
        if (!set_message_is_delta(bytes)) elect(set);
        if (set_follow_is_primary(set, from) || set_is_fed_by(set, from)) {
            error = set_follow_receive(set, from, &message);
            if (set->pace == PACE_CATCHING_UP &&
                set->own->position.index >= message.status.commit)
                set->pace = PACE_IN_STEP;
        } else if (message.kind == SET_BODY_PIECE &&
                   set_stream_is_repairing(set, from) &&
                   owner->status.echo >= owner->stream.round) {
            set->options.host->receive_piece(set->options.context, from,
                                             message.body);
        } else if (message.kind == SET_BODY_CHECK &&
                   set->own->role == SET_PRIMARY &&
                   owner->status.promise == set->own->promise &&
                   set->options.host->receive_check != NULL) {
            set->options.host->receive_check(set->options.context, from,
                                             message.body);
        }
    }
    advance(set);
    return error;
}

void
rset_synced(struct rset *set, struct position position)
{
    ASSERT(!position_less(set->own->position, position));
    set->own->synced = position_max(set->own->synced, position);
    CHECK_RULES(set_check_synced(set, position));
    advance(set);
}

void
rset_wait_for_sync(struct rset *set, bool waits)
{
    set->options.waits_for_sync = waits;
    if (!waits) rset_synced(set, set->own->position);
}

void
rset_flush(struct rset *set, uint32_t to, size_t budget)
{
    ASSERT(is_peer(set, to));
    if (budget == 0 || set_is_removed(set, to)) return;
    if (set->own->role == SET_PRIMARY || set_feeds(set, to))
        set_stream_flush(set, to, budget);
    if (set_peers_has_news(set, to))
        set_peers_send(set, to, SET_BODY_ENTRIES, bytes_of(NULL, 0));
}

void
rset_tick(struct rset *set)
{
    set_election_tick(set);
    set_stream_tick(set);
    if (set->feeding.distant != 0) set_feeder_tick(set);
    set_peers_tick(set);
}

bool
rset_send_piece(struct rset *set, uint32_t to, struct bytes piece)
{
    ASSERT(is_peer(set, to));
    if (!set->own->is_repairing)
        return set_stream_send(set, to, SET_BODY_PIECE, piece);
    if (!set->is_receiving ||
        !(set->own->feeder != 0 ? set_is_fed_by(set, to)
                                : set_follow_is_primary(set, to)))
        return false;
    set_peers_send(set, to, SET_BODY_PIECE, piece);
    return true;
}

void
rset_end_repair(struct rset *set, uint32_t follower)
{
    ASSERT(is_peer(set, follower));
    (void)set_stream_send(set, follower, SET_BODY_END, bytes_of(NULL, 0));
}

bool
rset_send_check(struct rset *set, uint32_t to, struct bytes check)
{
    ASSERT(is_peer(set, to));
    if (set->own->role == SET_PRIMARY)
        return set_stream_send_check(set, to, check);
    if (!set_follow_is_primary(set, to)) return false;
    set_peers_send(set, to, SET_BODY_CHECK, check);
    return true;
}

bool
rset_repair(struct rset *set, uint32_t follower)
{
    ASSERT(is_peer(set, follower));
    return set_stream_repair(set, follower);
}

static bool
takes_requests(const struct rset *set)
{
    return set->own->role == SET_PRIMARY && set->own->leader == SET_PRIMARY &&
           !set->is_stalled && !set_is_deposed(set) &&
           !set_election_is_yielding(set) &&
           set->backlog.bytes <= set->options.backlog_max;
}

bool
rset_may_append(const struct rset *set)
{
    return takes_requests(set) && set->sessions.seal.index == 0;
}

enum rset_admission
rset_admit(const struct rset *set, const struct rset_request *request,
           struct bytes *reply, struct rset_ticket *ticket)
{
    if (!takes_requests(set)) return RSET_REFUSED;
    ticket->repairs = set->repairs;
    return set_sessions_admit(&set->sessions, request, set->options.replies_max,
                              reply, &ticket->index);
}

void
rset_begin_write(struct rset *set)
{
    ASSERT(rset_is_steady(set));
    set->executing++;
}

bool
rset_end_write(struct rset *set)
{
    ASSERT(set->executing > 0);
    return --set->executing == 0 && set->has_delayed_election;
}

void
rset_elect(struct rset *set)
{
    if (set->has_delayed_election) advance(set);
}

static struct rset_ticket
append(struct rset *set, struct set_entry *entry)
{
    set_copy_append(set, entry);
    /* Otherwise no commit can follow until another owner has the entry. */
    if (set->options.quorum == 1) {
        set_commit_advance(set);
    } else if (set->backlog.bytes > set->options.backlog_max ||
               set->backlog.count == 0) {
        set_commit_trim(set, set->options.backlog_max);
    }
    report_change(set);
    return (struct rset_ticket){set->repairs, entry->position.index};
}

struct rset_ticket
rset_append(struct rset *set, const struct rset_request *request,
            struct bytes reply, struct bytes changes, struct bytes notes)
{
    struct set_entry entry = {
        .kind = SET_ENTRY_OWN, .changes = changes, .notes = notes};

    if (request != NULL) {
        entry.kind = SET_ENTRY_REQUEST;
        entry.request = *request;
        entry.reply = reply;
    }
    return append(set, &entry);
}

void
rset_drop_backlog(struct rset *set)
{
    set_stream_expect_long_repairs(set);
    set_copy_drop_backlog(set);
    advance(set);
}

void
rset_seal(struct rset *set)
{
    struct set_entry entry = {.kind = SET_ENTRY_SEAL};

    ASSERT(set->sessions.seal.index == 0);
    (void)append(set, &entry);
    /* To release its own lease, and send the seal to all owners itself. */
    if (set->leases.is_active || set->own->may_be_fed != 0) advance(set);
}

void
rset_release(struct rset *set, const struct rset_request *request)
{
    struct set_entry entry = {.kind = SET_ENTRY_RELEASE, .request = *request};

    (void)append(set, &entry);
}

bool
rset_session(const struct rset *set, size_t index, struct rset_request *last)
{
    const struct set_session *session;

    if (index >= set->sessions.count) return false;
    session = &set->sessions.all[index];
    *last = (struct rset_request){
        .session = session->id,
        .run = session->run,
        .sequence = session->highest,
        .answered =
            session->replies.count > 0 ? session->released : session->highest,
    };
    return true;
}

uint64_t
rset_own_tenure(const struct rset *set)
{
    return set->own->role == SET_PRIMARY ? set->own->promise : 0;
}

bool
rset_is_established(const struct rset *set)
{
    return set->own->role == SET_PRIMARY && set->own->leader == SET_PRIMARY &&
           set->own->commit >= set->first_index;
}

bool
rset_is_repairing(const struct rset *set)
{
    return set->own->is_repairing;
}

uint64_t
rset_last_index(const struct rset *set)
{
    return set->own->position.index;
}

uint64_t
rset_later_run(const struct rset *set)
{
    return set->later_run;
}

struct rset_info
rset_info(const struct rset *set)
{
    const struct set_status *own = set->own;

    return (struct rset_info){
        .primary =
            own->leader == SET_PRIMARY ? set_peers_leader(set) : RSET_NO_OWNER,
        .has_tenure = own->role == SET_PRIMARY,
        .is_established = rset_is_established(set),
        .tenure = own->promise,
        .position = own->position,
        .commit = own->commit,
        .seal = set->sessions.seal,
        .may_have_lost = own->may_have_lost,
        .is_restored = own->is_restored,
        .is_repairing = own->is_repairing,
        .may_lag = set_may_lag(set),
        .is_whole = set_status_is_whole(own),
        .repairs = set->repairs,
        .later_run = set->later_run,
        .mixed_tenure = set->sessions.mixed_tenure,
        .backlog_bytes = set->backlog.bytes,
        .reply_bytes = set->sessions.reply_bytes,
    };
}
