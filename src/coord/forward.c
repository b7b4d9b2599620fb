/*
 * The asking side of REQUEST. proxy.c is the other side.
 */
#include "coord/forward.h"

#include "command/acl/user.h"
#include "coord/coord_link.h"
#include "coord/direct_read.h"
#include "coord/frames.h"
#include "coord/hedge.h"
#include "coord/loans.h"
#include "coord/op.h"
#include "coord/ordered/request.h"
#include "coord/ordered/verdict.h"
#include "coord/outcome.h"
#include "coord/parts.h"
#include "coord/replies.h"
#include "coord/script_monitor.h"
#include "coord/state.h"
#include "coord/wait_track.h"

/* ---- asking ---- */

/* Give the peer an eighth less time than is left. It then times out first, and
 * can still report that nothing was written. */
static uint32_t
time_left(const struct coord *coord, const struct op *op)
{
    int64_t left = op->asker.deadline_ms - coord_now(coord);

    left -= left / 8;
    if (left < 1) return 1;
    return left > INT32_MAX ? INT32_MAX : (uint32_t)left;
}

static uint8_t
flags_of(const struct coord *coord, const struct op *op)
{
    uint8_t flags = op->flags & CLIENT_NO_TOUCH ? REQUEST_NO_TOUCH : 0;

    if (replica_map(coord->replica) == NULL) flags |= REQUEST_LOADING;
    if ((op->flags & CLIENT_LFU) &&
        !atomic_load(&coord->env->shared->lacks_collections))
        flags |= REQUEST_LFU;
    if (op->own.mode == MODE_SLOPPY) flags |= REQUEST_SLOPPY;
    if (op->own.mode == MODE_STRICT) flags |= REQUEST_STRICT;
    /* Below level 3 users cannot change, so a queued command stays allowed. */
    if (UNLIKELY(op->user != NULL) &&
        ((op->spec->flags & CMD_NESTS) ||
         !atomic_load(&coord->env->shared->lacks_collections)))
        flags |= REQUEST_USER;
    return (uint8_t)(flags | op->own.scope << REQUEST_SCOPE_SHIFT);
}

static void
send_request(struct coord *coord, const struct op *op, struct link *link,
             enum frame_type type)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct frame frame = {
        .type = (uint8_t)type,
        .request_id = op->id,
        .timeout_ms = time_left(coord, op),
        .list_hash = op->touched_count > 0 && map != NULL
                         ? ring_map_list(map, op->touched[0].slot)->hash
                         : 0,
    };
    uint8_t flags = flags_of(coord, op);
    size_t place;

    if (UNLIKELY(op->flags & CLIENT_MONITORED))
        script_monitor_ask(coord, op, link);
    place = link_begin(link, &frame, coord_wall(coord));
    if (coord_is_ordered(coord)) request_put_set(&link->out, &op->set);
    wire_put_u8(&link->out, op->asker.hops);
    wire_put_u8(&link->out, op->proto);
    wire_put_u8(&link->out, op->db);
    wire_put_u8(&link->out, flags);
    wire_put_u8(&link->out, op->own.r);
    wire_put_u8(&link->out, op->own.w);
    wire_put_varint(&link->out, op->arg_count);
    if (UNLIKELY(flags & REQUEST_USER)) {
        wire_put_bytes(&link->out, op->user->name);
        wire_put_bytes(&link->out, user_rights(op->user));
    }
    wire_put_raw(&link->out, buf_bytes(&op->args));
    link_end(link, place, true, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

struct outcome
forward_call(struct coord *coord, struct cmd_call *call, uint32_t number,
             bool may_hedge)
{
    struct link *link = coord_link_to(coord, number);
    struct op *op = op_for_call(coord, call);
    struct link *witness;

    ASSERT(link != NULL);
    if (op->arg_count == 0 && !op_keep_args(op, call))
        return op_error(coord, op, "ERR out of memory");
    if (op->loans != NULL) loans_end(coord, op);
    op_note_slots(op, call);
    op_set_step(coord, op, STEP_FORWARDED);
    *op_forward(op) =
        (struct op_forward){.hedge = hedge_none(), .may_hedge = may_hedge};
    op->asked[0] = link;
    op->asked_count = 1;
    witness = may_hedge ? direct_read_witness(coord, call, op, number) : NULL;
    send_request(coord, op, link, witness != NULL ? FRAME_READ : FRAME_REQUEST);
    if (may_hedge)
        hedge_asked(coord, &op_forward(op)->hedge,
                    &coord_link_of(link)->requests);
    if (witness != NULL) direct_read_ask(coord, op, witness);
    return outcome_none();
}

bool
forward_hedge(struct coord *coord, struct op *op)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), op->touched[0].slot);
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];
        struct link *link;

        if (number == coord->replica->self ||
            !coord_link_is_usable(coord, number) ||
            !op_is_owned_by(coord, op, number)) {
            continue;
        }
        link = coord_link_to(coord, number);
        if (op_has_asked(op, link)) continue;
        op->asked[op->asked_count++] = link;
        op_forward(op)->hedge.extra = (uint16_t)number;
        send_request(coord, op, link, FRAME_REQUEST);
        hedge_asked(coord, &op_forward(op)->hedge,
                    &coord_link_of(link)->requests);
        return true;
    }
    return false;
}

/* ---- the answer ---- */

/* Return true if the peer says that nothing was written, although the write has
 * already run here. */
static bool
is_half_true(const struct op *op, struct bytes text)
{
    static const char *const refusals[] = {"-NOQUORUM ", "-MISCONF ", "-OOM "};
    uint32_t i;

    for (i = 0;
         i < ARRAY_LEN(refusals) && op->is_write && op_has(op, OP_HAS_RUN);
         i++) {
        size_t size = strlen(refusals[i]);

        if (text.size > size && memcmp(text.data, refusals[i], size) == 0)
            return true;
    }
    return false;
}

/* Return true if the client has sent nothing after this command. */
static bool
is_clients_last(const struct op *op)
{
    if (op_is_branch(op)) return true; /* nothing can overtake it */
    if (op->asker.parent != NULL) op = op->asker.parent;
    return op->asker.client != NULL && op->next == NULL;
}

/* The peer has not run the command. Route it again, unless it is a part that
 * only this peer could answer: then its parent decides. */
static struct outcome
not_run(struct op *op, uint32_t self, uint32_t delay_ms)
{
    const struct op *parent = op->asker.parent;

    if (parent == NULL || !parts_is_remote(parent->parts, op->asker.part, self))
        return outcome_wait(op, delay_ms);
    op_set_reply(op, PARTS_UNANSWERED);
    return outcome_of(op, OUTCOME_DONE);
}

static struct outcome
take_verdict(struct coord *coord, struct op *op, const struct frame *frame,
             uint8_t status, struct bytes text)
{
    op->spent = frame->list_hash;
    op_set_reply(op, text);
    op_set_step(coord, op, STEP_RETRY); /* no attempt is under way */
    if (status < SET_NOT_RUN)
        status = status == REPLY_AGAIN || status == REPLY_LATE ? SET_AGAIN
                                                               : SET_DONE;
    return verdict_apply(coord, op, (enum verdict_of_set)status);
}

struct outcome
forward_answer(struct coord *coord, struct link *link,
               const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);
    struct wire_reader reader = wire_reader(frame->payload);
    uint8_t status = wire_u8(&reader);
    struct bytes text = wire_rest(&reader);

    if (reader.is_bad ||
        status > (coord_is_ordered(coord) ? SET_IN_DOUBT : REPLY_UNCONFIRMED)) {
        link_break(link, "malformed REPLY frame");
        return outcome_none();
    }
    if (op == NULL || op->step != STEP_FORWARDED) return outcome_none();
    if (status == REPLY_WAITING)
        op_extend_now(coord, op,
                      (uint32_t)min_u64(frame->list_hash, REPLY_MORE_MAX_MS));
    if (status == REPLY_WAITING || !op_forget_asked(op, link))
        return outcome_none();
    if (op->set.id != 0) return take_verdict(coord, op, frame, status, text);
    if (op->is_write && status != REPLY_AGAIN && status != REPLY_LATE)
        wait_track_note(op, link, status == REPLY_ELSEWHERE, coord_wall(coord));
    if (op_forward(op)->may_hedge)
        hedge_answered(coord, &op_forward(op)->hedge, link,
                       &coord_link_of(link)->requests);
    op->spent = frame->list_hash;
    if (op_forward(op)->is_direct &&
        coord_link_of(link)->number != op_forward(op)->hedge.extra &&
        (status == REPLY_AGAIN || status == REPLY_LATE))
        op->asked_count = 0; /* the witness alone is of no use */
    switch ((enum reply_status)status) {
    case REPLY_UNCONFIRMED: return direct_read_reply(op, link, text);
    case REPLY_DONE:
    case REPLY_ELSEWHERE:
        if (UNLIKELY(is_half_true(op, text)))
            return outcome_of(op, OUTCOME_FAILED);
        op_set_reply(op, text);
        return outcome_of(op, OUTCOME_DONE);
    case REPLY_EXECUTED:
        if (!coord_link_of(link)->last_copy_taken) { /* DONE will follow */
            op->asked[op->asked_count++] = link;
            return outcome_none();
        }
        op_set_reply(op, text);
        return outcome_of(op, OUTCOME_DONE);
    case REPLY_LATE:
        if (op->asked_count > 0) break;     /* a hedged read */
        op_set_step(coord, op, STEP_RETRY); /* so it is not UNCERTAIN */
        /* A clock may have jumped. Retry if no later command can have run. */
        if (!is_clients_last(op)) return outcome_of(op, OUTCOME_FAILED);
        break;
    case REPLY_WAITING: break;
    case REPLY_AGAIN:
        /* this node is loading, and that one has no map either */
        if (replica_map(coord->replica) == NULL)
            coord_link_of(link)->full_until_ms = coord_now(coord) + FULL_MS;
        break;
    }
    if (op->asked_count > 0) return outcome_none();
    return not_run(op, coord->replica->self, RETRY_MS);
}

struct outcome
forward_link_lost(struct coord *coord, struct op *op)
{
    if (op->set.id != 0) return verdict_apply(coord, op, SET_IN_DOUBT);
    if (op->is_write) return outcome_of(op, OUTCOME_FAILED);
    return not_run(op, coord->replica->self, 0);
}
