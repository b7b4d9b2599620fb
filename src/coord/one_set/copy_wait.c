#include "coord/one_set/copy_wait.h"

#include "bus/wire.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/coord_link.h"
#include "coord/one_set/check.h"
#include "coord/one_set/scope.h"
#include "coord/one_set/verdict.h"
#include "coord/one_set/waiting.h"
#include "coord/replies.h"

enum {
    DELAY_MS = 1000,
    ANSWER_MS = 200, /* for an owner to say that its delay has timed out */
    QUESTIONS_MAX = 65536, /* further ones are answered at once */
};

struct delay {
    uint64_t set;
    struct position position;
    int64_t until_ms;
};

struct copy_question {
    struct link *link;
    uint64_t request_id;
    struct delay delay;
};

/* Under steady writes, a copy never has the latest. It has also caught up if it
 * gets `probe` in the time that a delay would have had. */
struct late_copy {
    struct delay probe;
    uint64_t last_index; /* of the replies that were not delayed */
};

/* ---- Late copies ---- */

/* This also forgets the sets of past generations. */
static struct late_copy *
find_late(struct coord *coord, uint64_t set)
{
    struct buf *list = &coord->ordered.late_copies;
    struct late_copy *all = (void *)list->data, *found = NULL;
    uint64_t epoch = sets_status(coord->ordered.sets)->epoch;
    size_t kept = 0;

    for (size_t i = 0; i < list->used / sizeof(*all); i++) {
        if (ring_set_epoch(all[i].probe.set) != epoch) continue;
        if (all[i].probe.set == set) found = &all[kept];
        all[kept++] = all[i];
    }
    list->used = kept * sizeof(*all);
    return found;
}

static void
note_late(struct coord *coord, const struct delay *delay)
{
    struct late_copy late = {*delay, delay->position.index};

    if (find_late(coord, delay->set) == NULL)
        buf_must_add(&coord->ordered.late_copies, &late, sizeof(late));
}

/* Return true if the copy has not caught up, so this reply is not delayed. */
static bool
is_still_late(struct coord *coord, const struct delay *delay,
              const struct local_set *local)
{
    struct late_copy *late = find_late(coord, delay->set);
    uint64_t commit = local != NULL ? rset_info(local->log).commit : 0;
    bool has_probe;

    if (late == NULL) return false;
    has_probe = commit >= late->probe.position.index;
    if (commit >= late->last_index ||
        (has_probe && coord_now(coord) < late->probe.until_ms)) {
        late->probe.set = 0; /* find_late() drops it */
        return false;
    }
    if (has_probe) late->probe = *delay;
    late->last_index = max_u64(late->last_index, delay->position.index);
    return true;
}

/* ---- This node's copy; the sets are locked ---- */

/* The copy starts once that of the previous generation has reached its seal. */
static bool
is_about_to_start(const struct coord *coord, uint64_t set)
{
    const struct sets *sets = coord->ordered.sets;
    struct set_route route;

    return ring_set_epoch(set) == sets_status(sets)->epoch &&
           sets_route(sets, set, &route) &&
           ring_set_member_index(&route.set, coord_self(coord)) >= 0;
}

/* At a change of primary, the news of the commit can be long in coming. Reads
 * wait for it themselves, so the entry is enough. */
static bool
has_entry(const struct rset_info *info, struct position position)
{
    return info->is_whole && info->position.index >= position.index &&
           (info->commit >= position.index ||
            (info->position.tenure >= position.tenure &&
             (info->primary == RSET_NO_OWNER ||
              info->tenure != position.tenure)));
}

/* Return true if later reads will see the write. A copy that passes its reads
 * on anyway need only go on doing so until it has the entry. One that loses its
 * primary during the delay may be about to serve them alone (scope.h). */
static bool
covers_reads(struct local_set *local, struct position position, bool is_new)
{
    struct rset_info info = rset_info(local->log);

    if (has_entry(&info, position)) return true;
    if (info.is_whole && !info.may_lag &&
        !(is_new && info.primary == RSET_NO_OWNER))
        return false;
    local->shown_index = max_u64(local->shown_index, position.index);
    read_leases_publish(local);
    return true;
}

static bool
is_over(struct coord *coord, const struct delay *delay, bool is_new)
{
    struct local_set *local = sets_find(coord->ordered.sets, delay->set);

    if (is_new && is_still_late(coord, delay, local)) return true;
    if (local == NULL && !is_about_to_start(coord, delay->set)) return true;
    if (local != NULL && covers_reads(local, delay->position, is_new)) {
        CHECK_RULES(op_check_delay_ends(local, delay->position.index));
        return true;
    }
    if (coord_now(coord) < delay->until_ms) return false;
    note_late(coord, delay);
    return true;
}

/* ---- The primary, or a relay ---- */

/* The op does not show its rule: a safe write has been given scope all. */
static bool
has_local_rule(const struct coord *coord)
{
    const struct prefixes *prefixes = coord->env->shared->prefixes;

    for (uint32_t i = 0; prefixes != NULL && i < prefixes->count; i++) {
        if (prefixes->rules[i].quorum.scope == SCOPE_LOCAL) return true;
    }
    return false;
}

/* Only a numbered request can take this status. After a relay, the asker is not
 * the client's node. Once remote owners have replaced late ones, even a read in
 * this data centre can miss the write. */
bool
copy_wait_add_position(const struct coord *coord, struct op *op)
{
    const struct ring_view *view = coord->view;
    uint32_t asker = coord_link_of(op->asker.link)->number;

    if (!op->set.is_foreign || op->set.tenure == 0) return false;
    if (!op->set.is_written && op->set.scope_late_ms == 0 &&
        ring_view_dc(view, asker) == ring_view_dc(view, view->self) &&
        !(op->asker.hops > 1 && op->touched_count > 0 &&
          set_scope_spans_wan(coord, op->touched->slot)))
        return false;
    if (!copy_wait_has_scope(coord, op) && !has_local_rule(coord)) return false;
    replies_add_position(
        &op->reply, (struct position){op->set.tenure, op->set.ticket.index});
    return true;
}

/* ---- The client's node ---- */

static struct delay
delay_of(const struct op *op)
{
    return (struct delay){op->set.id,
                          {op->set.tenure, op->set.ticket.index},
                          op->set.delayed_until_ms};
}

static void
ask_owner(struct coord *coord, struct op *op, struct link *link)
{
    struct frame frame = {.type = FRAME_ASK_COPY, .request_id = op->id};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_varint(&link->out, op->set.id);
    wire_put_varint(&link->out, op->set.tenure);
    wire_put_varint(&link->out, op->set.ticket.index);
    link_end(link, place, true, coord_now(coord));
    coord_link_of(link)->asked_ms = coord_now(coord);
    coord->effects.wake(coord->effects.self, link);
}

/* If the owner that was asked is lost, another takes over the reads. */
static struct outcome
poll_delay(struct coord *coord, struct op *op, bool is_new)
{
    const struct delay delay = delay_of(op);
    uint32_t owner = op->set.asked_owner;
    bool may_leave = owner == RING_NOBODY
                         ? is_over(coord, &delay, is_new)
                         : !coord_link_is_usable(coord, owner) ||
                               coord_now(coord) >= delay.until_ms + ANSWER_MS;

    return may_leave ? verdict_apply(coord, op, SET_DONE)
                     : waiting_go_on(coord, op);
}

struct outcome
copy_wait_take(struct coord *coord, struct op *op, struct position position)
{
    struct op_set *set = &op->set;
    struct set_route route;
    struct outcome outcome;

    set->is_written = true;
    set->tenure = position.tenure;
    set->ticket.index = position.index;
    if (set->is_foreign) return verdict_apply(coord, op, SET_DONE);
    op_mark(op, OP_HAS_RUN);
    op_set_advance(set, STAGE_DELAYED);
    set->delayed_until_ms = coord_now(coord) + DELAY_MS;
    set->asked_owner = RING_NOBODY;
    waiting_lock(coord);
    if (sets_route(coord->ordered.sets, set->id, &route) &&
        ring_set_member_index(&route.set, coord_self(coord)) < 0)
        set->asked_owner = (uint16_t)set_scope_local_owner(coord, &route);
    outcome = poll_delay(coord, op, true);
    sets_leave(coord->ordered.sets);
    if (outcome.kind == OUTCOME_NONE && set->asked_owner != RING_NOBODY)
        ask_owner(coord, op, coord_link_to(coord, set->asked_owner));
    return outcome;
}

struct outcome
copy_wait_poll(struct coord *coord, struct op *op)
{
    return poll_delay(coord, op, false);
}

struct outcome
copy_wait_take_answer(struct coord *coord, const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);

    return op != NULL && op->step == STEP_IN_SET &&
                   op->set.stage == STAGE_DELAYED
               ? verdict_apply(coord, op, SET_DONE)
               : outcome_none();
}

/* ---- The owner that is asked ---- */

/* Return false if the question has to wait. */
static bool
try_to_answer(struct coord *coord, const struct copy_question *question,
              bool is_new)
{
    struct frame frame = {.type = FRAME_COPY_READY,
                          .request_id = question->request_id};
    struct link *link = question->link;
    bool is_ready;

    waiting_lock(coord);
    is_ready = is_over(coord, &question->delay, is_new) ||
               (is_new && coord->ordered.copy_questions.used >=
                              QUESTIONS_MAX * sizeof(*question));
    if (!is_ready) sets_await(coord->ordered.sets, coord->env->worker);
    sets_leave(coord->ordered.sets);
    if (is_ready && link->state == LINK_OPEN) {
        link_end(link, link_begin(link, &frame, coord_wall(coord)), false,
                 coord_now(coord));
        coord->effects.wake(coord->effects.self, link);
    }
    return is_ready;
}

void
copy_wait_take_question(struct coord *coord, struct link *link,
                        const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    struct copy_question question = {
        link, frame->request_id, {.until_ms = coord_now(coord) + DELAY_MS}};

    question.delay.set = wire_varint(&reader);
    question.delay.position.tenure = wire_varint(&reader);
    question.delay.position.index = wire_varint(&reader);
    if (!wire_is_done(&reader)) {
        link_break(link, "malformed ASK_COPY frame");
    } else if (!try_to_answer(coord, &question, true)) {
        buf_must_add(&coord->ordered.copy_questions, &question,
                     sizeof(question));
    }
}

void
copy_wait_turn(struct coord *coord)
{
    struct buf *list = &coord->ordered.copy_questions;
    struct copy_question *all = (void *)list->data;
    size_t kept = 0;

    for (size_t i = 0; i < list->used / sizeof(*all); i++) {
        if (all[i].link != NULL && !try_to_answer(coord, &all[i], false))
            all[kept++] = all[i];
    }
    list->used = kept * sizeof(*all);
}

void
copy_wait_link_lost(struct coord *coord, const struct link *link)
{
    const struct buf *list = &coord->ordered.copy_questions;
    struct copy_question *all = (void *)list->data;

    for (size_t i = 0; i < list->used / sizeof(*all); i++) {
        if (all[i].link == link) all[i].link = NULL;
    }
}
