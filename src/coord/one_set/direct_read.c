#include "coord/one_set/direct_read.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/one_set/verdict.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"

enum {
    OVERDUE_MS = 50,   /* after the primary's reply */
    AVOIDED_MS = 2000, /* a follower that was of no use */
    LEASED_MS = 200,   /* a primary that had a lease is asked alone */
};

/* Return the link to a follower that is no farther away than the primary.
 * Prefer one that gets a packet in this turn anyway. */
static struct link *
pick_follower(const struct coord *coord, const struct set_route *route)
{
    const struct ring_view *view = coord->view;
    struct link *first = NULL, *on_probation = NULL;

    for (uint32_t i = 0; i < route->set.member_count; i++) {
        uint32_t number =
            route->set.members[(view->self + i) % route->set.member_count];
        uint64_t dc = ring_view_dc(view, number);
        struct link *link;

        if (number == route->primary || number == view->self ||
            (dc != ring_view_dc(view, route->primary) &&
             dc != ring_view_dc(view, view->self)) ||
            !coord_link_is_usable(coord, number))
            continue;
        link = coord_link_to(coord, number);
        if (coord_link_of(link)->avoided_until_ms > coord_now(coord) ||
            coord_link_is_backlogged(link))
            continue;
        if (ring_view_health(view, number) & PEER_PROBATION) {
            on_probation = link;
            continue;
        }
        if (link->batch_parts > 0) return link;
        if (first == NULL) first = link;
    }
    return first != NULL ? first : on_probation;
}

static bool
is_plain_read(const struct coord *coord, const struct op *op,
              const struct cmd_call *call, const struct ring_set *set)
{
    struct quorum quorum;

    if (op->is_write || op->asker.hops > 0 ||
        (!op_is_batch(op) && (op->spec->flags & (CMD_ANY_KEYS | CMD_INTERNAL))))
        return false;
    quorum = quorum_of_call(coord, call);
    if (quorum.scope > SCOPE_ALL) return false;
    /* If the ring writes to all owners, R = 1 consults two of three. */
    return quorum.r == 2 ||
           (quorum.r == 1 && op->touched_count > 0 &&
            quorum_in_set(coord->view, quorum, set, op->touched->slot, true)
                    .read == 2);
}

static bool
expects_lease(const struct coord *coord, const struct cmd_call *call,
              uint32_t primary)
{
    const struct coord_link *link =
        coord_link_of(coord_link_to(coord, primary));

    return coord_now(coord) < link->leased_until_ms &&
           quorum_allows_lease(coord, call);
}

void
direct_read_note_final(const struct coord *coord, const struct op *op,
                       struct link *link)
{
    if (op->set.direct.follower != RING_NOBODY)
        coord_link_of(link)->leased_until_ms = coord_now(coord) + LEASED_MS;
}

/* An op tries once, so an answer cannot belong to an earlier attempt. */
void
direct_read_begin(struct coord *coord, struct op *op,
                  const struct cmd_call *call, const struct set_route *route,
                  uint32_t target)
{
    struct frame frame = {.type = FRAME_ASK_TENURE, .request_id = op->id};
    struct link *link;
    size_t place;

    if (op->set.direct.is_nearby) {
        /* A slow command would only occupy a second owner. */
        if (op_is_batch(op) || (op->spec->flags & CMD_FAST))
            op_set_timer(coord, op, OVERDUE_MS);
        return;
    }
    if (op_has(op, OP_WAS_DIRECT) ||
        !is_plain_read(coord, op, call, &route->set) ||
        target != route->primary ||
        route->set.member_count > route->set.quorum + 1 ||
        expects_lease(coord, call, target) ||
        (link = pick_follower(coord, route)) == NULL)
        return;
    op_mark(op, OP_WAS_DIRECT);
    op->set.direct =
        (struct direct_read){.follower = (uint16_t)coord_link_of(link)->number};
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_varint(&link->out, route->set.id);
    link_end(link, place, true, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

static struct outcome
give_up(struct coord *coord, struct op *op)
{
    struct link *link = op->set.direct.is_nearby
                            ? op->asked
                            : coord_link_to(coord, op->set.direct.follower);

    if (link != NULL)
        coord_link_of(link)->avoided_until_ms =
            coord_now(coord) +
            (op->set.direct.is_nearby ? NEARBY_AVOIDED_MS : AVOIDED_MS);
    return verdict_apply(coord, op, SET_IN_DOUBT);
}

static struct outcome
decide(struct coord *coord, struct op *op)
{
    const struct direct_read *direct = &op->set.direct;

    if (direct->tenure == 0 || !direct->has_promise) return outcome_none();
    return direct->promise <= direct->tenure
               ? verdict_apply(coord, op, SET_DONE)
               : give_up(coord, op);
}

struct outcome
direct_read_take_reply(struct coord *coord, struct op *op, uint64_t tenure)
{
    struct direct_read *direct = &op->set.direct;

    if (direct->follower == RING_NOBODY || tenure == 0)
        return verdict_apply(coord, op, SET_IN_DOUBT);
    direct->tenure = tenure;
    if (direct->has_promise) return decide(coord, op);
    op->asked = coord_link_to(coord, direct->follower);
    op_set_timer(coord, op, OVERDUE_MS);
    return op->asked != NULL ? outcome_none() : give_up(coord, op);
}

struct outcome
direct_read_take_tenure(struct coord *coord, struct link *link,
                        const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t promise = wire_u64(&reader);

    if (!wire_is_done(&reader)) {
        link_break(link, "malformed TENURE frame");
        return outcome_none();
    }
    if (op == NULL || op->step != STEP_FORWARDED ||
        op->set.direct.follower != coord_link_of(link)->number)
        return outcome_none();
    op->set.direct.promise = promise;
    op->set.direct.has_promise = true;
    return decide(coord, op);
}

struct outcome
direct_read_timer(struct coord *coord, struct op *op)
{
    if (op->set.direct.follower == RING_NOBODY && !op->set.direct.is_nearby)
        return outcome_none();
    stat_add(&coord->stats.hedged_reads);
    return give_up(coord, op);
}

static uint64_t
promise_in(const struct sets *sets, uint64_t id)
{
    const struct local_set *local = sets_find(sets, id);

    return local != NULL && rset_info(local->log).is_whole &&
                   !sets_are_saving(sets)
               ? rset_info(local->log).tenure
               : UINT64_MAX;
}

void
direct_read_answer(struct coord *coord, struct link *link,
                   const struct frame *frame)
{
    struct frame answer = {.type = FRAME_TENURE,
                           .request_id = frame->request_id};
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t id = wire_varint(&reader), promise;
    size_t place;

    if (!wire_is_done(&reader)) {
        link_break(link, "malformed ASK_TENURE frame");
        return;
    }
    waiting_lock(coord);
    promise = promise_in(coord->ordered.sets, id);
    sets_leave(coord->ordered.sets);
    place = link_begin(link, &answer, coord_wall(coord));
    wire_put_u64(&link->out, promise);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}
