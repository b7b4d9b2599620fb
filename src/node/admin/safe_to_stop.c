/*
 * KULA.SAFETOSTOP [RESERVE seconds | RELEASE | FILES]
 *
 * Would every key keep its quorums, and every acknowledged write its copies, if
 * this node stopped now? The answer uses the ring's R, W and scope. RESERVE
 * also needs the permit of topology/stop_permit.h. It does not block: the
 * client repeats it while the reply says `pending`. FILES asks instead whether
 * the node could return with its configuration files.
 */
#include "base/number.h"
#include "bus/secrets.h"
#include "cluster/diagnosis/impact.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "cluster/replication/host/unusable.h"
#include "cluster/topology/recovery.h"
#include "cluster/topology/stop_permit.h"
#include "cluster/topology/topology.h"
#include "config/choices.h"
#include "node/links/bus.h"
#include "node/minority.h"
#include "node/reports/mistakes.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "ring/sets.h"
#include "storage/index/indexes.h"

#include <inttypes.h>
#include <stdio.h>

enum { REASONS_MAX = 8, REASON_BYTES = 400, PERMIT_SECONDS_MAX = 3600 };

struct reasons {
    char texts[REASONS_MAX][REASON_BYTES];
    uint32_t count;
};

static void
add(struct reasons *reasons, uint64_t amount, const char *text)
{
    if (amount == 0 || reasons->count == REASONS_MAX) return;
    (void)snprintf(reasons->texts[reasons->count++], REASON_BYTES,
                   "%" PRIu64 " %s", amount, text);
}

static bool
is_serving(const struct ring *ring, const uint8_t *peers, uint32_t number)
{
    if (peers != NULL && peers[number] != PERMIT_PEER_AGREED) return false;
    return (ring_view_health(ring_view(ring), number) &
            (PEER_REACHABLE | PEER_RETURNING)) == PEER_REACHABLE &&
           health_is_linked(ring, number);
}

/* Return true if conditional writes wait for a majority of all owners. */
static bool
needs_majority(const struct ring *ring)
{
    return atomic_load(&ring_view(ring)->scope) == SCOPE_LOCAL &&
           ring_setting(ring, SETTING_CONDITIONAL_WRITES) == CONDITIONAL_SAFE;
}

static uint32_t
electors_of(const struct ring_view *view, const struct ring_list *list)
{
    return ring_list_electors(ring_view_map(view), list, view->voting_dc,
                              view->write_quorum);
}

/* Return true if the other nodes would serve without a quorum. */
static bool
stays_sloppy(const struct ring_view *view)
{
    uint32_t needed = view->sloppy_majority, others = 0;

    for (uint32_t i = 1; i < RING_NUMBERS && others < needed; i++)
        others += i != view->self &&
                  (ring_view_health(view, i) & PEER_REACHABLE) &&
                  ring_view_is_local_owner(view, i);
    return !view->is_strict && others >= needed;
}

/* Return true if these other owners can read, write and elect a primary. */
static bool
is_quorum(const struct ring *ring, const struct ring_list *list,
          uint32_t serving)
{
    const struct ring_view *view = ring_view(ring);
    uint32_t electors = electors_of(view, list);
    uint32_t count = (uint32_t)__builtin_popcount(electors);
    uint32_t votes = (uint32_t)__builtin_popcount(serving & electors);
    uint32_t w = ring_view_w(view, list), r = ring_view_r(view, list);
    uint32_t others = (uint32_t)__builtin_popcount(serving);

    if (votes < w || others < r) return false;
    if (count < list->count && 2 * others <= list->count &&
        needs_majority(ring))
        return false;
    if (atomic_load(&view->scope) == SCOPE_EACH &&
        !impact_has_quorum(ring_view_map(view), list, serving, r > w ? r : w,
                           true))
        return false;
    /* With W = 1 an election needs all electors, and only a sloppy ring can do
     * without one. */
    return votes >= ring_view_overlap(count, w) ||
           (votes + 1 == count && stays_sloppy(view));
}

/* An owner that does not count, and why. */
struct absence {
    uint32_t number;
    const char *why;
};

/* Sets *absence if an owner does not count. */
static bool
keeps_quorum(const struct ring *ring, const uint8_t *peers, uint32_t slot,
             const struct ring_list *list, struct absence *absence)
{
    const struct ring_view *view = ring_view(ring);
    struct rset_unusable unusable = sets_unusable(ring_sets(ring), slot, list);
    uint32_t serving = 0, self = 0, excluded;

    for (uint32_t i = 0; i < list->count; i++) {
        if (list->owners[i] == view->self)
            self = 1U << i;
        else if (is_serving(ring, peers, list->owners[i]))
            serving |= 1U << i;
    }
    excluded = unusable.refusing | unusable.repairing;
    /* Where full disks stop the writes already, a restart may be the cure. */
    if ((uint32_t)__builtin_popcount((serving | self) & ~unusable.refusing &
                                     electors_of(view, list)) <
        ring_view_w(view, list))
        excluded &= ~unusable.refusing;
    if (is_quorum(ring, list, serving & ~excluded)) return true;
    for (uint32_t i = 0; i < list->count; i++) {
        if (!(((serving & ~excluded) | self) >> i & 1))
            *absence = (struct absence){
                list->owners[i],
                !(serving >> i & 1)
                    ? "is unreachable, stopping or still catching up"
                : unusable.refusing >> i & 1 ? "cannot write to its disk"
                                             : "is under repair"};
    }
    return false;
}

static void
check_slots(const struct ring *ring, const uint8_t *peers,
            const struct ring_map *map, struct reasons *reasons)
{
    const struct sets *sets = ring_sets(ring);
    uint32_t self = ring_view(ring)->self, lost = 0, moving = 0;
    struct absence absence = {0};
    bool is_lost = false;
    char text[128] =
        "slots would lose their quorum: they have too few other owners";

    for (uint32_t slot = 0; slot < ring_map_slot_count(map); slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        bool is_owner = ring_list_owns(list, self);

        if (slot == 0 || ring_map_run(map, slot - 1) == 1 ||
            sets_id(sets, slot - 1) != sets_id(sets, slot))
            is_lost =
                is_owner && !keeps_quorum(ring, peers, slot, list, &absence);
        lost += is_lost;
        moving += is_owner ? list->pending != RING_NOBODY
                           : ring_map_is_pending(map, slot, self);
    }
    if (absence.why != NULL)
        (void)snprintf(text, sizeof(text),
                       "slots would lose their quorum: node %u %s",
                       absence.number, absence.why);
    add(reasons, lost, text);
    add(reasons, moving, "slots of this node are moving to a new owner");
}

static bool
has_learners(struct worker *worker)
{
    const struct layout *layout;
    bool has_any;

    ring_enter(worker);
    layout = members_layout(ring_members(worker_ring(worker)));
    has_any = layout != NULL && layout_learning_set(layout) != NULL;
    ring_leave(worker);
    return has_any;
}

static void
check_recovery(struct worker *worker, struct reasons *reasons)
{
    uint32_t leaver;

    ring_enter(worker);
    leaver = recovery_find_blocker(ring_members(worker_ring(worker)));
    ring_leave(worker);
    if (leaver == RING_NOBODY || reasons->count == REASONS_MAX) return;
    (void)snprintf(reasons->texts[reasons->count++], REASON_BYTES,
                   "node %u is down and has not finished leaving, so this node "
                   "could not rejoin without its files; first run 'kula-ctl "
                   "remove %u'",
                   leaver, leaver);
}

/* After a restart, this node has only its newest secret. */
static void
check_secret(const struct worker *worker, struct reasons *reasons)
{
    if (secrets_changes(ring_link(worker_ring(worker))) == 0) return;
    for (uint32_t i = 0;
         i < worker_peer_count(worker) && reasons->count < REASONS_MAX; i++) {
        const struct bus_peer *peer = worker_bus(worker)->peers[i];
        const struct bus_link *link =
            bus_is_open(peer->dial.link) ? peer->dial.link : peer->answered;

        if (peer->is_gone || !bus_is_open(link) ||
            link->link.peer_secret == secrets_fingerprint(&link->link))
            continue;
        (void)snprintf(reasons->texts[reasons->count++], REASON_BYTES,
                       "node %u (bus %s) has not loaded the new ring secret",
                       peer->number, link->address);
    }
}

/* With `peers` of a permit, members that have not agreed count as stopped. */
static void
check_node(struct worker *worker, const uint8_t *peers, struct reasons *reasons)
{
    const struct ring *ring = worker_ring(worker);
    const struct ring_map *map = ring_view_map(ring_view(ring));

    if (map == NULL) {
        *reasons = (struct reasons){{"this node is still starting"}, 1};
        return;
    }
    check_slots(ring, peers, map, reasons);
    if (reasons->count == 0 && minority_follows_stop(worker))
        add(reasons, ring_map_slot_count(map),
            "slots would not be served: fewer than half of the owners would "
            "remain");
    if (reasons->count == 0 && has_learners(worker))
        add(reasons, ring_map_owned(map, ring_view(ring)->self),
            "slots have new copies that do not count in quorums yet");
    add(reasons, sets_status(ring_sets(ring))->hint_count,
        "hints on this node are not delivered yet");
    add(reasons, sets_status(ring_sets(ring))->has_undelivered,
        "node has writes that were made without a quorum and have not "
        "committed");
    add(reasons,
        indexes_stats(worker_shared(worker)->store, BYTES_LIT(""))
            .pending_slots,
        "slots are still being indexed for search");
    check_recovery(worker, reasons);
    check_secret(worker, reasons);
}

/* Write a map that has `more` further fields. */
static void
put_verdict(struct reply *reply, const struct reasons *reasons, uint32_t more)
{
    uint32_t i;

    reply_map(reply, 2 + more);
    control_put_int(reply, "safe", reasons->count == 0);
    reply_bulk_str(reply, "reasons");
    reply_array(reply, reasons->count);
    for (i = 0; i < reasons->count; i++)
        reply_bulk_str(reply, reasons->texts[i]);
}

/* Take the next step towards the permit. Adds a reason unless the permit is
 * then held until `until_ms`. Returns true if the members have yet to answer.
 */
static bool
reserve(struct worker *worker, int64_t until_ms, struct reasons *reasons)
{
    struct ring *ring = worker_ring(worker);
    struct stop_permit *permit = topology_permit(ring_topology(ring)), seen;
    bool is_held;

    ring_enter(worker);
    topology_seek_permit(ring_topology(ring), worker_env(worker)->now_ms);
    seen = *permit;
    ring_leave(worker);
    if (seen.state == PERMIT_ASKING) {
        *reasons = (struct reasons){{"other nodes have not answered yet"}, 1};
        return true;
    }
    if (seen.state == PERMIT_REFUSED)
        (void)snprintf(reasons->texts[reasons->count++], REASON_BYTES,
                       "node %u holds or is acquiring the permit to stop",
                       seen.rival);
    else
        check_node(worker, seen.peers, reasons);
    ring_enter(worker);
    is_held =
        stop_permit_decide(permit, seen.round, reasons->count == 0, until_ms);
    ring_leave(worker);
    if (!is_held && reasons->count == 0)
        *reasons = (struct reasons){{"the request has ended; repeat it"}, 1};
    return false;
}

static void
run_reserve(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct reasons reasons = {0};
    bool is_pending = false;
    int64_t seconds;

    if (!number_parse_int(call->args[2], &seconds) || seconds < 1 ||
        seconds > PERMIT_SECONDS_MAX) {
        reply_errorf(call->reply, "ERR a permit lasts from 1 to %d seconds",
                     PERMIT_SECONDS_MAX);
        return;
    }
    /* A node that cannot stop anyway must not keep the permit from others. */
    check_node(worker, NULL, &reasons);
    if (reasons.count == 0)
        is_pending = reserve(
            worker, worker_env(worker)->now_ms + seconds * 1000, &reasons);
    put_verdict(call->reply, &reasons, 1);
    control_put_int(call->reply, "pending", is_pending);
}

static void
run_files(struct cmd_call *call)
{
    struct reasons reasons = {0};
    struct buf lines = {0};

    mistakes_check_files(worker_node(worker_of_call(call)), &lines);
    for (size_t from = 0, to = 0;
         to < lines.used && reasons.count < REASONS_MAX; to++) {
        if (lines.data[to] != '\n') continue;
        (void)snprintf(reasons.texts[reasons.count++], REASON_BYTES,
                       "it could not return with its configuration: %.*s",
                       (int)(to - from), lines.data + from);
        from = to + 1;
    }
    put_verdict(call->reply, &reasons, 0);
    buf_deinit(&lines);
}

bool
control_check_safe(struct cmd_call *call)
{
    struct reasons reasons = {0};

    check_node(worker_of_call(call), NULL, &reasons);
    if (reasons.count == 0) return true;
    reply_errorf(call->reply, "ERR Errors trying to SHUTDOWN. Not safe: %s",
                 reasons.texts[0]);
    return false;
}

void
control_safetostop(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct reasons reasons = {0};

    if (call->arg_count == 1) {
        check_node(worker, NULL, &reasons);
        put_verdict(call->reply, &reasons, 0);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "reserve")) {
        run_reserve(call);
    } else if (call->arg_count == 2 && cmd_arg_is(call, 1, "files")) {
        run_files(call);
    } else if (call->arg_count == 2 && cmd_arg_is(call, 1, "release")) {
        ring_enter(worker);
        stop_permit_release(
            topology_permit(ring_topology(worker_ring(worker))));
        ring_leave(worker);
        reply_ok(call->reply);
    } else {
        reply_error(
            call->reply,
            "ERR syntax: KULA.SAFETOSTOP [RESERVE seconds | RELEASE | FILES]");
    }
}
