#include "coord/txn/participant.h"

#include "base/dlist.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/forks/sloppy.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/transactions.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/stubs.h"
#include "coord/one_set/waiting.h"
#include "coord/route.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/lease_queue.h"
#include "redis/command/gates.h"
#include "redis/pubsub/lanes.h"
#include "storage/txn/branch_format.h"
#include "storage/txn/saved_keys.h"

enum { BRANCHES_MAX = 65536, SWEEP_MS = 100 };

struct branch {
    struct hash_link by_id;
    struct branch *next, **back; /* all of this worker */
    uint64_t transaction;
    uint64_t set;    /* if it is relayed; otherwise 0 */
    uint32_t onward; /* the primary, at a relay; otherwise RING_NOBODY */
    const struct link *link; /* NULL: the coordinator is this worker */
    int64_t until_ms;
    struct lease **leases; /* owned */
    uint32_t lease_count;
    struct saved_keys staged;
};

static struct branch *
find(const struct coord *coord, uint64_t transaction, uint64_t set)
{
    struct hash_link *link =
        hash_index_first(&coord->branch_index, transaction);

    for (; link != NULL; link = hash_index_next(link)) {
        struct branch *branch = CONTAINER_OF(link, struct branch, by_id);

        if (branch->set == set) return branch;
    }
    return NULL;
}

static int64_t
lifetime_ms(const struct coord *coord)
{
    return 2 * (int64_t)coord->timeout_ms;
}

static void
renew(const struct coord *coord, struct branch *branch)
{
    branch->until_ms = coord_now(coord) + lifetime_ms(coord);
}

static struct branch *
begin(struct coord *coord, struct routing *routing, uint64_t transaction,
      uint64_t set)
{
    struct branch *branch = mem_must_zero(sizeof(*branch));

    branch->transaction = transaction;
    branch->set = set;
    branch->link = routing->asker.link;
    branch->next = coord->branches;
    branch->back = &coord->branches;
    if (branch->next != NULL) branch->next->back = &branch->next;
    coord->branches = branch;
    hash_index_add(&coord->branch_index, &branch->by_id, transaction);
    return branch;
}

static void
send_on(struct coord *coord, struct link *link, struct branch_news news)
{
    struct frame frame = {.type = FRAME_LEASE};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_u64(&link->out, news.transaction);
    wire_put_u8(&link->out, news.keeps);
    if (news.settled_set != 0) wire_put_u64(&link->out, news.settled_set);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

/* A worker may change to a link that ends at another of the peer's workers, but
 * a branch stays with the worker that has begun it. */
static void
send_news(struct coord *coord, uint32_t number, struct branch_news news)
{
    const struct link *present = coord_link_to(coord, number);
    int64_t lately_ms = coord_now(coord) - lifetime_ms(coord);

    for (const struct coord_link *to = coord->links; to != NULL;
         to = to->next) {
        if (to->link == present || (to->number == number && to->asked_ms != 0 &&
                                    to->asked_ms >= lately_ms))
            send_on(coord, to->link, news);
    }
}

static void
end(struct coord *coord, struct branch *branch)
{
    uint32_t i;

    saved_keys_deinit(&branch->staged);
    for (i = 0; i < branch->lease_count; i++)
        lease_queue_leave(coord, &branch->leases[i]);
    hash_index_remove(&coord->branch_index, &branch->by_id);
    *branch->back = branch->next;
    if (branch->next != NULL) branch->next->back = branch->back;
    mem_free(branch->leases);
    mem_free(branch);
}

/* The coordinator is gone, so only a relay can tell its primary. */
static void
abandon(struct coord *coord, struct branch *branch)
{
    if (branch->onward != RING_NOBODY)
        send_news(coord, branch->onward,
                  (struct branch_news){.transaction = branch->transaction});
    end(coord, branch);
}

/* ---- KULA.STAGE ---- */

static bool
leads_all(const struct coord *coord, const struct cmd_call *call)
{
    const struct ring_view *view = coord->view;
    uint32_t i;

    for (i = 0; i < call->key_count && !coord_is_alone(coord); i++) {
        const struct ring_map *map = ring_view_map(view);

        if (map == NULL ||
            route_primary(coord, call->keys[i].slot) != view->self)
            return false;
    }
    return true;
}

/* Return true if the branch has the leases of the op's slots. */
static bool
take_leases(struct coord *coord, struct op *op, struct branch *branch,
            const struct branch_head *head)
{
    if (op->waiter == NULL) {
        op->waiter = lease_queue_enter(
            coord, op,
            (struct lease_request){.kind = LEASE_TRANSACTION,
                                   .owner = head->transaction,
                                   .is_script =
                                       (head->flags & BRANCH_SCRIPT) != 0});
    }
    if (op->waiter == NULL) return true;
    if (!leases_try(lease_table(coord), op->waiter, coord_now(coord)))
        return false;
    branch->leases = mem_must_array(branch->leases, branch->lease_count + 1,
                                    sizeof(struct lease *));
    branch->leases[branch->lease_count++] = op->waiter;
    op->waiter = NULL;
    return true;
}

/* The transaction's messages leave from its coordinator, and must not overtake
 * those of earlier writes to its slots. Its leases keep further ones out. */
static bool
follows_messages(const struct coord *coord, const struct cmd_call *call)
{
    struct hub *hub = coord->env->shared->hub;

    for (uint32_t i = 0; i < call->key_count && lanes_have_pins(hub); i++) {
        if (lanes_have_slot(hub, call->keys[i].slot)) return true;
    }
    return false;
}

/* An owner that acts for a set can evict from it only once it has forked.
 * Return true if it has just done so for this call. */
static bool
forks_to_evict(struct coord *coord, struct cmd_call *call)
{
    struct sets *sets = coord->ordered.sets;
    bool is_acting = false, has_forked;

    for (uint32_t i = 0; i < call->key_count && !coord_is_alone(coord); i++)
        is_acting |= !sets_is_ordered(sets, call->keys[i].slot);
    if (!is_acting || gates_has_room(call)) return false;
    waiting_lock(coord);
    guard_exclude(sets);
    has_forked = sloppy_allow_eviction(sets);
    sets_leave(sets);
    return has_forked;
}

/* A relay keeps to the primary that it has chosen, which has the staged keys.
 */
static struct branch *
find_or_begin(struct coord *coord, struct routing *routing,
              const struct cmd_call *call, const struct branch_head *head)
{
    uint32_t slot = call->keys[0].slot, onward = RING_NOBODY;
    bool is_relayed = (head->flags & BRANCH_RELAYED) && !coord_is_alone(coord);
    uint64_t set = is_relayed ? sets_id(coord->ordered.sets, slot) : 0;
    struct branch *branch = find(coord, head->transaction, set);

    if (branch != NULL)
        return branch->onward != RING_NOBODY || leads_all(coord, call) ? branch
                                                                       : NULL;
    if (!(head->flags & BRANCH_FIRST) || op_has(routing->op, OP_HAS_BRANCH) ||
        coord->branch_index.count == BRANCHES_MAX)
        return NULL;
    if (!leads_all(coord, call)) {
        if (is_relayed && routing->asker.hops == 1)
            onward = route_primary(coord, slot);
        if (onward == RING_NOBODY || onward == coord_self(coord)) return NULL;
    }
    branch = begin(coord, routing, head->transaction, set);
    branch->onward = onward;
    return branch;
}

struct outcome
participant_stage(struct coord *coord, struct routing *routing,
                  struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    struct branch_head head;
    struct outcome outcome;
    struct branch *branch;
    struct op *op;
    bool offers_copies, has_room;

    if (!branch_read_head(call->args[1], &head) || call->key_count == 0)
        return execute_refuse(coord, routing, call,
                              "ERR malformed request from another node");
    if (!op_keep_call(coord, routing, call))
        return op_error(coord, routing->op, "ERR out of memory");
    op = routing->op;
    if (cmd_keys_are_moving(coord->env->shared) && cmd_has_leaving_key(call))
        return execute_refuse_branch(coord, routing, call, BRANCH_LOST);
    branch = find_or_begin(coord, routing, call, &head);
    if (branch == NULL || (branch->onward != RING_NOBODY &&
                           !coord_link_is_usable(coord, branch->onward)))
        return execute_refuse_branch(coord, routing, call, BRANCH_LOST);
    if (!op_has(op, OP_HAS_BRANCH)) op_note_slots(op, call);
    op_mark(op, OP_HAS_BRANCH);
    renew(coord, branch);
    if (branch->onward != RING_NOBODY)
        return forward_call(coord, op, call, branch->onward);
    if ((head.flags & BRANCH_NEEDS_ROOM) && forks_to_evict(coord, call))
        return outcome_wait(op, WAIT_ADMISSION);
    /* Other keys of its slots must not wait for a holder that is down. */
    if (!set_stubs_stage(coord, op, call)) return outcome_wait(op, WAIT_KEY);
    if (!take_leases(coord, op, branch, &head)) {
        return head.flags & BRANCH_MAY_WAIT
                   ? outcome_wait(op, WAIT_KEY)
                   : execute_refuse_branch(coord, routing, call,
                                           BRANCH_CONFLICT);
    }
    if (set_locks_refuse_stage(coord, op, call) ||
        ((head.flags & BRANCH_NEEDS_ROOM) && !cmd_check_room(call)) ||
        ((head.flags & BRANCH_WRITES) &&
         !gates_check_branch_log(call, head.flags & BRANCH_NEEDS_ROOM)))
        return execute_finish(coord, routing, call, start);
    if (follows_messages(coord, call)) return outcome_wait(op, WAIT_TXN_FINISH);
    offers_copies = head.flags & BRANCH_SCRIPT;
    has_room =
        offers_copies && (head.flags & BRANCH_WRITES) && gates_has_room(call);
    /* From now on the leases keep the values here. */
    if (!set_stubs_stage(coord, op, call)) return outcome_wait(op, WAIT_KEY);
    call->stage = &branch->staged;
    execution_begin_branch(coord->env->worker);
    outcome = execute_local(coord, routing, call);
    execution_end_branch();
    if (outcome.kind != OUTCOME_DONE ||
        !branch_result_is(buf_bytes(&op->reply), BRANCH_OK))
        return outcome;
    wire_put_u64(&op->reply,
                 coord_has_bus(coord) ? coord->ordered.sets->fence : 0);
    if (offers_copies) wire_put_u8(&op->reply, has_room);
    return outcome;
}

/* ---- renewal and end ---- */

/* News cannot loop: a renewal is passed on only from the branch's own link, and
 * an end removes the branch. */
static void
hear(struct coord *coord, const struct link *from, struct branch_news news)
{
    struct hash_link *link =
        hash_index_first(&coord->branch_index, news.transaction);

    if (news.settled_set != 0 && coord_has_bus(coord)) {
        waiting_lock(coord);
        transactions_settle(coord->ordered.sets, news.settled_set,
                            news.transaction);
        sets_leave(coord->ordered.sets);
    }
    if (lock_id_is_outer(news.transaction) && coord_has_bus(coord)) {
        waiting_lock(coord);
        flush_lock_renew(coord->ordered.sets, news.transaction,
                         coord_now(coord) +
                             (news.keeps ? lifetime_ms(coord) : 1));
        sets_leave(coord->ordered.sets);
    }
    while (link != NULL) {
        struct branch *branch = CONTAINER_OF(link, struct branch, by_id);

        link = hash_index_next(link);
        if (branch->onward != RING_NOBODY &&
            (branch->link == from || !news.keeps))
            send_news(coord, branch->onward, news);
        if (news.keeps) {
            renew(coord, branch);
        } else {
            end(coord, branch);
        }
    }
}

void
participant_tell(struct coord *coord, uint32_t number, struct branch_news news)
{
    if (number == RING_NOBODY || number == coord_self(coord)) {
        hear(coord, NULL, news);
    } else {
        send_news(coord, number, news);
    }
}

void
participant_frame(struct coord *coord, struct link *link,
                  const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    struct branch_news news = {.transaction = wire_u64(&reader)};

    news.keeps = wire_u8(&reader) != 0;
    if (!wire_is_done(&reader)) news.settled_set = wire_u64(&reader);
    if (wire_is_done(&reader)) {
        hear(coord, link, news);
    } else {
        link_break(link, "malformed LEASE frame");
    }
}

bool
participant_uses_link(const struct coord *coord, const struct link *link)
{
    const struct branch *branch = coord->branches;

    while (branch != NULL && branch->link != link)
        branch = branch->next;
    return branch != NULL;
}

void
participant_link_lost(struct coord *coord, const struct link *link)
{
    struct branch *branch, *next;

    for (branch = coord->branches; branch != NULL; branch = next) {
        next = branch->next;
        if (link == NULL || branch->link == link) abandon(coord, branch);
    }
}

void
participant_turn(struct coord *coord)
{
    struct branch *branch, *next;

    if (coord_now(coord) < coord->branches_ms) return;
    coord->branches_ms = coord_now(coord) + SWEEP_MS;
    for (branch = coord->branches; branch != NULL; branch = next) {
        next = branch->next;
        if (branch->link == NULL) continue;
        if (coord_now(coord) >= branch->until_ms) {
            abandon(coord, branch);
        } else {
            (void)coord_link_probe(coord, coord_link_of(branch->link)->link,
                                   coord_now(coord) - LINK_PING_MS);
        }
    }
}
