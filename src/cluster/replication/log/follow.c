/*
 * follow.c - the follower's side of replication, repair and recovery.
 */
#include "cluster/replication/log/state.h"

#include "base/err.h"

bool
set_follow_is_primary(const struct rset *set, uint32_t owner)
{
    const struct set_status *status = &set->owners[owner].status;

    return set->own->role == SET_FOLLOWER && status->role == SET_PRIMARY &&
           status->promise == set->own->promise;
}

/* The copy stays whole, like one that is behind the backlog. It can still be
 * elected, and the primary decides when it is safe to overwrite. */
void
rset_ask_for_repair(struct rset *set)
{
    set->own->has_declined = true;
    set->declined_tenure = set->own->promise;
    set_peers_restart_streams(set);
}

void
rset_share_tail(struct rset *set, struct slice tail)
{
    slice_release(set->tail.block);
    set->tail = tail;
}

static bool
takes_entries(const struct rset *set)
{
    return !set->own->has_declined && set->pace != PACE_DEFERRING;
}

/* An entry that does not follow is a duplicate, or comes after a lost message.
 * In that case the primary is told of the loss and starts again. */
static void
take_entry(struct rset *set, const struct set_entry *entry, struct bytes bytes)
{
    bool is_repairing = set->own->is_repairing;

    if (is_repairing ? !set->is_receiving : !takes_entries(set)) return;
    if (!set_entry_follows(entry,
                           is_repairing ? set->cursor : set->own->position))
        return;
    CHECK_RULES(set_check_apply(set, entry));
    if (entry->changes.size > 0)
        set->options.host->apply(set->options.context, entry->changes);
    if (is_repairing) {
        set_copy_record(set, entry);
        set->cursor = entry->position;
    } else if (takes_entries(set)) {
        bytes.size -= entry->changes.size;
        set_copy_add(set, entry, bytes);
    }
    if (UNLIKELY(set->tail.block != NULL))
        rset_share_tail(set, (struct slice){0});
}

static int
take_entries(struct rset *set, struct bytes body)
{
    struct wire_reader in = wire_reader(body);

    while (!wire_is_done(&in)) {
        struct bytes bytes[RSET_EXPECT_MAX], changes[RSET_EXPECT_MAX];
        struct set_entry entries[RSET_EXPECT_MAX];
        uint32_t count = 0;

        for (; count < RSET_EXPECT_MAX && !wire_is_done(&in); count++) {
            bytes[count] = wire_bytes(&in);
            if (!set_entry_read(bytes[count], &entries[count]) ||
                entries[count].position.tenure > set->own->promise)
                return ERR_SYNTAX;
            changes[count] = entries[count].changes;
        }
        if (count > 1 && set->options.host->expect != NULL)
            set->options.host->expect(set->options.context, changes, count);
        for (uint32_t i = 0; i < count; i++)
            take_entry(set, &entries[i], bytes[i]);
    }
    return ERR_OK;
}

/* The copy keeps its last whole position, and goes on voting with it. With
 * feeders, it can be ahead of the position at which the repair began. */
static int
begin_repair(struct rset *set, uint32_t from, const struct set_message *message)
{
    if (set->own->is_withholding ||
        position_less(message->status.position, set_status_claim(set->own))) {
        set->is_receiving = false;
        set_peers_restart_streams(set);
        return ERR_OK;
    }
    CHECK_RULES(set_check_repair(set, from));
    if (!set_copy_read_records(set, message->body)) return ERR_SYNTAX;
    set->was_repaired = true;
    set->own->is_forked = false;
    set->is_receiving = true;
    set->cursor = message->status.position;
    set->repairs++;
    set->own->is_repairing = true;
    set_copy_jump(set, set->own->position);
    set_copy_save(set);
    return ERR_OK;
}

static void
end_repair(struct rset *set)
{
    if (!set->options.host->has_all_keys(set->options.context)) return;
    set->is_receiving = false;
    set->own->is_repairing = set->own->is_damaged = false;
    set_copy_jump(set, set->cursor);
    set_copy_save(set);
}

/* A feeder passes the question on, and the answers go to the primary. */
static void
take_check(struct rset *set, uint32_t from, const struct set_message *message)
{
    const struct rset_host *host = set->options.host;

    if (message->status.role != SET_PRIMARY) from = set_peers_leader(set);
    if (host->receive_check == NULL || from == RSET_NO_OWNER ||
        !position_equal(set->own->position, message->status.position))
        return;
    if (set_status_is_whole(set->own))
        host->receive_check(set->options.context, from, message->body);
    for (uint32_t i = 0; set->own->can_feed && i < set->options.owners; i++)
        (void)set_stream_send_check(set, i, message->body);
}

/* A repair's entries must keep their places between its pieces. So only the
 * feeder repairs a copy that has one, and the primary learns of the loss. */
static bool
takes_while_fed(struct rset *set, uint32_t from,
                const struct set_message *message)
{
    bool has_body = message->kind != SET_BODY_ENTRIES || message->body.size > 0;

    if (message->status.role != SET_PRIMARY) {
        if (has_body) set->feeding.stall_ticks = 0;
        return true;
    }
    if (!set->own->is_repairing && message->kind != SET_BODY_BEGIN) return true;
    if (has_body) set_peers_restart_stream(set, from);
    return false;
}

int
set_follow_receive(struct rset *set, uint32_t from,
                   const struct set_message *message)
{
    if (set->recovery_end.tenure == 0 && message->status.role == SET_PRIMARY)
        set->recovery_end = message->status.position;
    if (UNLIKELY(set->own->feeder != 0) && !takes_while_fed(set, from, message))
        return ERR_OK;
    CHECK_RULES(set_check_follow(set, from, message->kind));
    switch (message->kind) {
    case SET_BODY_ENTRIES: return take_entries(set, message->body);
    case SET_BODY_BEGIN: return begin_repair(set, from, message);
    case SET_BODY_PIECE:
        if (set->is_receiving) {
            set->options.host->receive_piece(set->options.context, from,
                                             message->body);
        }
        break;
    case SET_BODY_END:
        if (set->is_receiving) end_repair(set);
        break;
    case SET_BODY_CHECK: take_check(set, from, message); break;
    }
    return ERR_OK;
}

/* Return true if no later tenure can have counted on our earlier run. A quorum
 * of other owners must say so. If too many of them have lost data as well, the
 * word of all of them is the best there is. */
static bool
is_tenure_confirmed(const struct rset *set)
{
    uint32_t answers = 0, reliable = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (i == set->options.self || !owner->is_heard ||
            owner->status.promise > set->own->promise)
            continue;
        answers++;
        reliable += set_is_elector(set, i) && !owner->status.may_have_lost;
    }
    return reliable >= set_election_quorum(set) ||
           answers == set_remaining(set) - 1;
}

void
set_follow_recover(struct rset *set)
{
    struct set_status *own = set->own;

    if (!own->may_have_lost || own->is_repairing ||
        set->recovery_end.tenure == 0 ||
        position_less(own->position, set->recovery_end) ||
        !is_tenure_confirmed(set))
        return;
    CHECK_RULES(set_check_recovery(set));
    own->may_have_lost = own->is_restored = false;
    set_copy_save(set);
}
