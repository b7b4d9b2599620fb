#include "coord/one_set/early_reply.h"

#include "coord/coord_link.h"
#include "coord/one_set/verdict.h"
#include "coord/one_set/waiting.h"
#include "coord/replies.h"

/* Return true if the reply depends on nothing but the commit. A resent request
 * is answered in the usual way, so that it cannot go round for ever. */
static bool
needs_only_commit(const struct op *op, const struct local_set *local)
{
    const struct op_set *set = &op->set;

    return set->is_foreign && op->asker.link != NULL && op->asker.hops == 1 &&
           set->request.since == 0 && set->verdict == SET_DONE &&
           local->set->quorum == 2 && set->copies <= 2 &&
           set->scope.group_count == 0 && set->shipment == NULL &&
           op->outbox.used == 0 && !op_is_branch(op);
}

void
early_reply_send(struct coord *coord, struct op *op,
                 const struct local_set *local)
{
    struct link *link = op->asker.link;
    struct rset_follower follower;
    struct rset_info info;
    size_t size = op->reply.used;
    int member;

    if (!needs_only_commit(op, local)) return;
    member = ring_set_member_index(local->set, coord_link_of(link)->number);
    if (member < 0 || !ring_set_is_voter(local->set, (uint32_t)member)) return;
    follower = rset_follower(local->log, (uint32_t)member);
    info = rset_info(local->log);
    /* The other follower may commit it long before a lagging one has it. */
    if (!follower.keeps_up || follower.acknowledged < info.commit) return;
    replies_add_position(&op->reply,
                         (struct position){info.tenure, op->set.ticket.index});
    coord_link_of(link)->owed -= op->weight;
    op->weight = 0;
    replies_send(coord, link, op->asker.request_id,
                 (enum reply_status)SET_ONCE_COMMITTED, buf_bytes(&op->reply),
                 op->spent);
    op->reply.used = size;
    op->asker.link = NULL;
}

struct outcome
early_reply_take(struct coord *coord, struct op *op, struct position position)
{
    struct op_set *set = &op->set;
    const struct local_set *local;
    struct outcome outcome;

    if (!op->is_write || set->is_foreign)
        return verdict_apply(coord, op, SET_IN_DOUBT);
    op_mark(op, OP_HAS_RUN);
    waiting_lock(coord);
    local = sets_find(coord->ordered.sets, set->id);
    op_set_advance(set, STAGE_FOLLOWING);
    set->verdict = SET_DONE;
    set->copies = 0;
    set->tenure = position.tenure;
    set->ticket.index = position.index;
    if (local != NULL) {
        set->run = local->run;
        set->ticket.repairs = rset_info(local->log).repairs;
    }
    outcome = waiting_poll(coord, op);
    sets_leave(coord->ordered.sets);
    return outcome;
}
