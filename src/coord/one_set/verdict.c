#include "coord/one_set/verdict.h"

#include "coord/one_set/sequences.h"
#include "coord/op_outbox.h"
#include "coord/scatter/wait_track.h"
#include "coord/state.h"
#include "replication/host/access.h"
#include "replication/host/forks/sloppy.h"

enum { AGAIN_MS = 2 };

static struct outcome
pass_back(struct op *op, enum verdict_of_set verdict)
{
    op->set.verdict = (uint8_t)verdict;
    op->set.request.sequence = 0;
    if (verdict != SET_DONE && verdict != SET_NOT_RUN) {
        op_set_reply(op, BYTES_LIT(""));
        op_outbox_void(op);
    }
    return outcome_of(op, OUTCOME_DONE);
}

/* A read has no effect, so any doubt is resolved by running it again. */
static struct outcome
apply_to_read(struct op *op, enum verdict_of_set verdict)
{
    if (verdict == SET_DONE || verdict == SET_NOT_RUN)
        return outcome_of(op, OUTCOME_DONE);
    if (op->asker.link != NULL) return pass_back(op, SET_AGAIN);
    return outcome_wait(op, verdict == SET_AGAIN ? AGAIN_MS : 0);
}

_Static_assert((int)CMD_BATCH_PARTIAL == (int)RSET_REPLY_PARTIAL,
               "the log must recognize a batch that has skipped commands");

static bool
is_partial(const struct op *op)
{
    return op->reply.used > 0 &&
           op->reply.data[op->reply.used - 1] == RSET_REPLY_PARTIAL;
}

struct outcome
verdict_apply(struct coord *coord, struct op *op, enum verdict_of_set verdict)
{
    bool may_have_run = op_has(op, OP_HAS_RUN);

    op_set_restart(&op->set);
    if (verdict == SET_IN_DOUBT) op->set.delayed_ms = coord_now(coord);
    if (!op->is_write) return apply_to_read(op, verdict);
    op->set.has_committed = verdict == SET_DONE;
    if (op->set.is_foreign) return pass_back(op, verdict);
    switch (verdict) {
    case SET_READ:
    case SET_READ_DIRECT:
    case SET_DONE:
        sequences_close(coord, op, is_partial(op));
        wait_track_note(op);
        return outcome_of(op, OUTCOME_DONE);
    case SET_NOT_RUN:
        if (may_have_run) return outcome_of(op, OUTCOME_FAILED);
        sequences_close(coord, op, true);
        return outcome_of(op, OUTCOME_DONE);
    case SET_AGAIN:
        if (!may_have_run) sequences_close(coord, op, true);
        return outcome_wait(op, AGAIN_MS);
    case SET_ONCE_COMMITTED:
    case SET_IN_DOUBT: op_mark(op, OP_HAS_RUN); return outcome_wait(op, 0);
    case SET_CANCELLED:
    case SET_SPANNING: break;
    }
    op->history &= (uint16_t)~OP_HAS_RUN;
    sequences_close(coord, op, true);
    if (verdict == SET_CANCELLED) return outcome_wait(op, 1);
    op_mark(op, OP_CROSS);
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

enum verdict_of_set
verdict_finish(struct coord *coord, struct op *op)
{
    bool may_have_run = op_has(op, OP_HAS_RUN) || op->step == STEP_FORWARDED;

    if (UNLIKELY(op->set.shipment != NULL)) {
        sets_enter(coord->ordered.sets,
                   (struct sets_time){coord_now(coord), coord_wall(coord)});
        sloppy_end(coord->ordered.sets, op->set.shipment);
        sets_leave(coord->ordered.sets);
        op->set.shipment = NULL;
    }
    if (op->set.request.sequence == 0) /* it had a verdict, or needs none */
        return op->set.is_foreign || op->set.verdict == SET_AGAIN
                   ? op->set.verdict
                   : SET_DONE;
    if (op->set.is_foreign) return may_have_run ? SET_DONE : SET_NOT_RUN;
    /* If it has not run, the requests that follow it would wait for ever. */
    sequences_close(coord, op, true);
    return SET_DONE;
}
