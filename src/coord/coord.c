/*
 * The coordinator's entry points. Each event goes to the module of its step,
 * and that module's outcome goes to the dispatcher.
 */
#include "coord/coord.h"

#include "command/packed.h"
#include "coord/acks.h"
#include "coord/borrow.h"
#include "coord/client_queue.h"
#include "coord/coord_link.h"
#include "coord/copy_receive.h"
#include "coord/cross.h"
#include "coord/direct_read.h"
#include "coord/dispatch.h"
#include "coord/execute.h"
#include "coord/fetch.h"
#include "coord/forward.h"
#include "coord/handoff.h"
#include "coord/hedge.h"
#include "coord/held_frames.h"
#include "coord/lease_queue.h"
#include "coord/lend.h"
#include "coord/loans.h"
#include "coord/op.h"
#include "coord/op_outbox.h"
#include "coord/ordered/turn.h"
#include "coord/outcome.h"
#include "coord/participant.h"
#include "coord/prefetch.h"
#include "coord/proxy.h"
#include "coord/quorum_read.h"
#include "coord/replies.h"
#include "coord/script_monitor.h"
#include "coord/slot_waits.h"
#include "coord/standin.h"
#include "coord/start.h"
#include "coord/state.h"
#include "coord/timers.h"
#include "coord/wait_replicas.h"
#include "sets/sets.h"

enum {
    TIMEOUT_MS = 1000,
    OPS_MAX = 65536,        /* per worker */
    BUFFERS_KEPT = 1 << 20, /* bytes of each buffer, between turns */
};

/* ---- commands of clients ---- */

/* MONITOR shows the commands of a transaction before its EXEC. */
static void
feed_monitors(struct cmd_call *call)
{
    struct cmd_call inner = *call;
    uint32_t i;

    if (call->spec->route == CMD_ROUTE_EXEC &&
        (call->client->flags & CLIENT_MULTI) &&
        !(call->client->flags & CLIENT_DIRTY_EXEC)) {
        for (i = 0; i < packed_count(call->client); i++) {
            inner.args =
                packed_at(call->client, i, &inner.spec, &inner.arg_count);
            cmd_feed_monitors(&inner);
        }
    }
    cmd_feed_monitors(call);
}

static void
router_run(void *self, struct cmd_call *call, bool has_key)
{
    struct coord *coord = self;
    int64_t more_ms = op_extra_ms(call);

    coord->asker = (struct asker){
        .client = call->client,
        .deadline_ms = coord_now(coord) + coord->timeout_ms + more_ms,
    };
    coord->op = NULL;
    call->is_counted = false;
    if (UNLIKELY(atomic_load_explicit(&coord->env->shared->monitor_count,
                                      memory_order_relaxed) > 0) &&
        !coord_is_alone(coord)) {
        feed_monitors(call);
    }
    if (!cmd_locate(call, has_key)) {
        reply_error(call->reply, "ERR out of memory");
        return;
    }
    dispatch(coord, start_command(coord, call));
    call->is_taken = call->is_taken && call->client->ops != NULL;
}

/* A peer can take a whole window in one turn, and must not seem silent
 * meanwhile. So a longer timeout counts only as far as links allow for it. */
static int64_t
admission_timeout_ms(const struct coord *coord)
{
    int64_t grace_ms = coord->links != NULL ? coord->links->link->grace_ms : 0;
    int64_t most_ms = (LINK_SILENT_MS + grace_ms) * 5 / 2;

    return coord->timeout_ms < most_ms ? coord->timeout_ms : most_ms;
}

static void
advance_admission(struct coord *coord)
{
    if (LIKELY(coord_now(coord) < coord->admission.period_end_ms)) return;
    admission_next_period(&coord->admission, coord_now(coord),
                          admission_timeout_ms(coord),
                          coord_link_farthest_ms(coord));
}

static bool
router_is_full(void *self)
{
    struct coord *coord = self;

    advance_admission(coord);
    if (LIKELY(coord->live_count < OPS_MAX &&
               !admission_is_full(&coord->admission)))
        return false;
    stat_add(&coord->stats.throttled);
    return true;
}

static bool
router_reaches_any(void *self)
{
    return coord_link_pick(self, 0) != RING_NOBODY;
}

static void
router_expect(void *self, uint32_t slot)
{
    prefetch_slot(self, slot);
}

void
coord_show_script_line(struct coord *coord, const struct cmd_call *call,
                       struct bytes line)
{
    const struct op *op = cross_op_of(call->nest);

    script_monitor_show(coord, op != NULL ? &op->asker : &coord->asker, line);
}

/* ---- creation ---- */

struct coord *
coord_new(const struct coord_config *config)
{
    struct coord *coord = mem_must_zero(sizeof(*coord));

    coord->replica = config->replica;
    coord->store = config->env->shared->store;
    coord->env = config->env;
    coord->effects = config->effects;
    coord->ordered.sets = config->sets;
    if (config->sets != NULL)
        coord->ordered.run = sets_status(config->sets)->run;
    coord->retry_ms = coord->deadline_ms = INT64_MAX;
    coord->timeout_ms = TIMEOUT_MS;
    coord->proxy.flags = CLIENT_AUTHENTICATED | CLIENT_PROXY;
    coord->proxy.proto = 2;
    reply_init(&coord->reply);
    slot_waits_init(&coord->waits, store_slot_count(coord->store));
    coord->noops.slots = mem_must_zero(store_slot_count(coord->store) *
                                       sizeof(*coord->noops.slots));
    coord->router = (struct cmd_router){
        .run = router_run,
        .expect = router_expect,
        .behind = client_queue_behind,
        .collect = client_queue_collect,
        .forget = client_queue_forget,
        .is_full = router_is_full,
        .reaches_any = router_reaches_any,
        .self = coord,
    };
    coord->env->coordinator = &coord->router;
    execute_init(coord);
    standin_init(coord);
    hedge_init(coord);
    return coord;
}

void
coord_set_timeout(struct coord *coord, int64_t timeout_ms)
{
    coord->timeout_ms = timeout_ms;
}

void
coord_free(struct coord *coord)
{
    if (coord == NULL) return;
    cross_free_all(coord);
    participant_link_lost(coord, NULL);
    lend_link_lost(coord, NULL);
    replies_free(coord);
    op_free_pool(coord);
    slot_waits_deinit(&coord->waits);
    mem_free(coord->noops.slots);
    execute_deinit(coord);
    set_turn_deinit(coord);
    mem_free(coord->versions);
    mem_free(coord->due);
    mem_free(coord->awaits);
    mem_free(coord->args);
    buf_deinit(&coord->scratch);
    reply_deinit(&coord->reply);
    client_deinit(&coord->proxy);
    mem_free(coord);
}

void
coord_set_active(struct coord *coord, bool is_active)
{
    if (is_active) {
        coord->env->router = &coord->router;
    } else if (coord->live_count == 0) {
        coord->env->router = NULL;
    }
}

const struct coord_stats *
coord_stats(const struct coord *coord)
{
    return &coord->stats;
}

/* ---- links ---- */

void
coord_link_open(struct coord *coord, struct link *link, uint32_t number)
{
    hedge_link_open(coord_link_attach(coord, link, number));
    coord->is_changed = true;
}

bool
coord_needs_link(const struct coord *coord, const struct link *link)
{
    const struct op *op;

    if (link->coord_data == NULL) return false;
    if (link->copies_acked < link->copies_sent ||
        participant_uses_link(coord, link))
        return true;
    for (op = coord->oldest; op != NULL; op = op->newer) {
        if (op->is_write && op->step == STEP_FORWARDED &&
            op_has_asked(op, link))
            return true;
    }
    return false;
}

bool
coord_is_idle(const struct coord *coord)
{
    const struct op *op;

    for (op = coord->oldest; op != NULL; op = op->newer) {
        bool has_data = op->is_write || op->touched_count > 0;

        if (op->out > 0 || op->loans != NULL ||
            (has_data && op->step != STEP_DONE && op->step != STEP_AWAIT))
            return false;
    }
    return coord->parked == NULL && coord->lendings == NULL &&
           coord->branches == NULL && coord->holding_links == 0;
}

/* What the op asked over the link will not be answered. */
static struct outcome
answer_lost(struct coord *coord, struct op *op, const struct link *link)
{
    switch (op->step) {
    case STEP_FORWARDED: return forward_link_lost(coord, op);
    case STEP_FETCHING:
    case STEP_COPIES: return fetch_link_lost(coord, op);
    case STEP_BORROWING: return outcome_wait(op, 0);
    case STEP_VERSIONS:
        /* Keep what was read: the client may have written since. Ask another
         * owner at the end of the turn, when the link is no longer listed. */
        (void)op_forget_asked(op, link);
        op_set_timer(coord, op, 0);
        break;
    case STEP_FREE:
    case STEP_RETRY:
    case STEP_PARTS:
    case STEP_AWAIT:
    case STEP_IN_SET:
    case STEP_DONE: break;
    }
    return outcome_none();
}

void
coord_link_lost(struct coord *coord, struct link *link)
{
    struct op *op = coord->oldest, *next;

    if (link->coord_data == NULL) return;
    for (; op != NULL; op = next) {
        next = op->newer;
        if (op->asker.link == link) op->asker.link = NULL;
        if (op->told == link) op->told = NULL;
        loans_link_lost(op, link);
        if (op_has_asked(op, link))
            dispatch(coord, answer_lost(coord, op, link));
    }
    while (coord_link_of(link)->first < link->copies_sent)
        dispatch(coord, acks_lost(coord, link));
    participant_link_lost(coord, link);
    lend_link_lost(coord, link);
    op_outbox_link_lost(coord, coord_link_of(link)->number);
    replies_link_lost(coord, link);
    /* the link would otherwise acknowledge the copies that are dropped */
    link->copies_taken = coord_copies_handled(link);
    if (held_frames_any(link) && link->state == LINK_OPEN)
        link_break(link, "copies were dropped");
    held_frames_drop(coord, link);
    coord_link_detach(coord, link);
    coord->is_changed = true;
}

static struct outcome
handle_frame(struct coord *coord, struct link *link, const struct frame *frame)
{
    switch (frame->type) {
    case FRAME_REQUEST:
    case FRAME_READ: return proxy_request(coord, link, frame);
    case FRAME_REPLY: return forward_answer(coord, link, frame);
    case FRAME_NACK: return acks_refused(coord, link, frame);
    case FRAME_VERSIONS_ANSWER: return quorum_read_answer(coord, link, frame);
    case FRAME_PEEK_ANSWER: return direct_read_answer(coord, link, frame);
    case FRAME_RECORDS: return fetch_answer(coord, link, frame);
    case FRAME_LENT: return borrow_answer(coord, link, frame);
    case FRAME_COPY:
        if (!copy_receive(coord, link, frame, true))
            held_frames_push(coord, link, frame);
        break;
    case FRAME_VERSIONS: quorum_read_serve(coord, link, frame); break;
    case FRAME_PEEK: direct_read_serve(coord, link, frame); break;
    case FRAME_FETCH: fetch_serve(coord, link, frame); break;
    case FRAME_LEND: lend_request(coord, link, frame); break;
    case FRAME_BACK: lend_returned(coord, link, frame); break;
    case FRAME_LEASE: participant_frame(coord, link, frame); break;
    case FRAME_MONITOR: script_monitor_frame(coord, link, frame); break;
    case FRAME_OUTBOX:
        op_outbox_frame(coord, op_find(coord, frame->request_id),
                        frame->payload);
        break;
    default: break; /* from a newer version */
    }
    return outcome_none();
}

/* REPLY_EXECUTED refers to the copy just before it. */
static bool
follows_copies(const struct frame *frame)
{
    return frame->type == FRAME_COPY ||
           (frame->type == FRAME_REPLY && frame->payload.size > 0 &&
            frame->payload.data[0] == REPLY_EXECUTED);
}

void
coord_frame(struct coord *coord, struct link *link, const struct frame *frame)
{
    if (link->coord_data == NULL) return;
    if (held_frames_any(link) && follows_copies(frame)) {
        held_frames_push(coord, link, frame);
    } else {
        dispatch(coord, handle_frame(coord, link, frame));
    }
}

/* Return true if any of the link's held frames was handled. */
static bool
retry_link(struct coord *coord, struct link *link)
{
    bool has_handled = false, is_kept = false;

    while (!is_kept && held_frames_any(link) && link->state == LINK_OPEN) {
        struct frame frame;
        bool may_wait = held_frames_take(coord, link, &frame);

        if (frame.type == FRAME_COPY) {
            is_kept = !copy_receive(coord, link, &frame, may_wait);
        } else {
            dispatch(coord, forward_answer(coord, link, &frame));
        }
        held_frames_done(coord, link, is_kept);
        has_handled |= !is_kept;
    }
    return has_handled;
}

static void
retry_held(struct coord *coord)
{
    bool has_handled = true;

    while (has_handled && coord->holding_links > 0) {
        const struct coord_link *from;

        has_handled = false;
        for (from = coord->links; from != NULL; from = from->next)
            has_handled |= retry_link(coord, from->link);
    }
}

uint64_t
coord_copies_handled(const struct link *link)
{
    const struct coord_link *from = coord_link_of(link);

    return link->copies_taken - (from != NULL ? from->held_copies : 0);
}

uint64_t
coord_holders_to_wake(struct coord *coord)
{
    uint64_t workers = coord->workers_to_wake;

    if (coord->has_applied)
        workers |= atomic_load(&coord->replica->holding_workers);
    coord->has_applied = false;
    coord->workers_to_wake = 0;
    return workers;
}

void
coord_acked(struct coord *coord, struct link *link)
{
    const struct coord_link *to = coord_link_of(link);

    while (to != NULL && to->first < link->copies_acked)
        dispatch(coord, acks_accepted(coord, link));
}

/* ---- time ---- */

void
coord_changed(struct coord *coord)
{
    coord->is_changed = true;
}

/* These buffers grow to the size of the largest value. */
static void
trim_buffers(struct coord *coord)
{
    struct buf *all[] = {&coord->exec.records, &coord->exec.before,
                         &coord->scratch};
    uint32_t i;

    for (i = 0; i < ARRAY_LEN(all); i++)
        if (UNLIKELY(all[i]->room > BUFFERS_KEPT)) buf_deinit(all[i]);
}

void
coord_turn(struct coord *coord)
{
    advance_admission(coord);
    if (coord->waiting_count > 0 && coord->replica != NULL) {
        uint64_t taken = atomic_load_explicit(&coord->replica->tenures_taken,
                                              memory_order_relaxed);

        if (taken != coord->taken_seen) coord->is_changed = true;
        coord->taken_seen = taken;
    }
    if (UNLIKELY(coord->holding_links > 0)) retry_held(coord);
    if (coord->branches != NULL) participant_turn(coord);
    if (lease_queue_take_ready(coord)) coord->retry_ms = coord_now(coord);
    if (coord->lendings != NULL) lend_turn(coord);
    if (coord_is_ordered(coord)) set_turn_run(coord);
    if (coord->oldest != NULL) timers_turn(coord);
    if (coord->replica != NULL) handoff_turn(coord);
    op_outbox_turn(coord);
    if (UNLIKELY(coord->parked != NULL)) replies_turn(coord);
    if (coord->await_count > 0) timers_poll_awaits(coord);
    if (coord->due_count > 0) client_queue_turn(coord);
    trim_buffers(coord);
}

bool
coord_waits_for_log(const struct coord *coord)
{
    return coord->parked != NULL;
}

bool
coord_has_freed(struct coord *coord)
{
    bool has_freed = coord->has_freed;

    coord->has_freed = false;
    return has_freed;
}

int64_t
coord_deadline_ms(const struct coord *coord)
{
    int64_t at = coord->is_changed ? 0 : coord->retry_ms;
    int64_t hints_ms =
        coord->replica != NULL ? handoff_deadline_ms(coord) : INT64_MAX;
    int64_t await_ms = wait_replicas_deadline_ms(coord);
    int64_t loans_ms = lend_deadline_ms(coord);

    /* since the turn's end */
    if (coord->due_count > 0 || coord->workers_to_wake != 0 ||
        lease_queue_has_ready(coord) || set_turn_is_due(coord))
        return 0;
    if (coord->hedge_ms < at) at = coord->hedge_ms;
    if (coord->deadline_ms < at) at = coord->deadline_ms;
    if (coord->oldest == NULL) at = INT64_MAX;
    if (coord->holding_links > 0 && coord_now(coord) + 1 < at)
        at = coord_now(coord) + 1; /* a pull may fill the gap */
    if (coord->branches != NULL && coord->branches_ms < at)
        at = coord->branches_ms;
    if (await_ms < at) at = await_ms;
    if (loans_ms < at) at = loans_ms;
    if (coord->lendings != NULL && coord->is_changed) at = 0;
    return hints_ms < at ? hints_ms : at;
}

void
coord_sample_lag(const struct coord *coord, _Atomic int64_t *lag_ms)
{
    const struct coord_link *to;

    for (to = coord->links; to != NULL; to = to->next) {
        const struct op *op = to->first < to->link->copies_sent
                                  ? coord_link_sent_at(to, to->first)->op
                                  : NULL;

        /* a refused copy no longer keeps its op */
        if (op != NULL && !coord_link_sent_at(to, to->first)->is_refused)
            coord_raise(&lag_ms[to->number],
                        coord_wall(coord) - (int64_t)(op->began_us / 1000));
    }
}
