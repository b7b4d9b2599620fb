/*
 * The coordinator keeps the earliest time of each kind. When it has come, it
 * walks all live ops for deadlines, and those with a timer for retries.
 */
#include "coord/timers.h"

#include "coord/coord_link.h"
#include "coord/dispatch.h"
#include "coord/one_set/direct_read.h"
#include "coord/one_set/turn.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/scatter/leadership.h"
#include "coord/scatter/wait_replicas.h"
#include "coord/scatter/wait_synced.h"
#include "coord/search/search.h"
#include "coord/search/serve.h"
#include "coord/slot_waits.h"
#include "coord/state.h"
#include "coord/txn/cross.h"
#include "coord/waits.h"

#include <stdlib.h>

/* A busy peer keeps its slots and will answer, so wait for it. */
static bool
awaits_busy_peer(const struct coord *coord, const struct op *op)
{
    return op->asked != NULL && op->asked->busy_ms != 0 &&
           coord_now(coord) - op->asked->busy_ms < LINK_SILENT_MS;
}

/* Deadlines are not in the order of age: a peer's request has less time left
 * than an older one of a client. */
static void
time_out(struct coord *coord, int64_t now_ms)
{
    struct op *op = coord->oldest, *next;

    coord->deadline_ms = INT64_MAX;
    for (; op != NULL; op = next) {
        int64_t due_ms;

        if (op->asker.deadline_ms <= now_ms && awaits_busy_peer(coord, op))
            op_extend_now(coord, op, 0);
        due_ms = op->asker.deadline_ms;
        next = op->newer;
        if (op->step == STEP_DONE) continue;
        if (op->step == STEP_PARTS && due_ms <= now_ms) {
            due_ms = now_ms + RETRY_MS; /* its parts time out themselves */
        } else if (op->step == STEP_SEARCH && due_ms <= now_ms) {
            op_extend_now(coord, op, 0); /* it makes progress */
            due_ms = op->asker.deadline_ms;
        } else if (due_ms <= now_ms && coord_has_bus(coord) &&
                   set_turn_extends(coord, op)) {
            due_ms = op->asker.deadline_ms;
        } else if (due_ms <= now_ms && op->step == STEP_IN_SET &&
                   op->proof != NULL) {
            due_ms = now_ms + RETRY_MS; /* in case it must wait again */
            dispatch(coord, leadership_time_out(coord, op));
        } else if (due_ms <= now_ms) {
            dispatch(coord, outcome_of(op, OUTCOME_FAILED));
            continue;
        }
        if (due_ms < coord->deadline_ms) coord->deadline_ms = due_ms;
    }
}

/* Return true if a blocked client left while another node had its attempt, and
 * that node did not run it. It must not take an element now. */
static bool
is_abandoned_attempt(const struct op *op)
{
    return (op->spec->flags & CMD_ATTEMPT) && !op_has(op, OP_HAS_RUN) &&
           op->asker.client == NULL && op->asker.link == NULL &&
           op->asker.parent == NULL;
}

/* What a step does when its timer fires. */
static struct outcome
fire(struct coord *coord, struct op *op)
{
    op->retry_ms = INT64_MAX;
    switch (op->step) {
    case STEP_RETRY:
        if (is_abandoned_attempt(op)) return outcome_of(op, OUTCOME_FAILED);
        if (coord_link_is_backlogged(op->asker.link)) {
            waits_stop_timeout(op, WAIT_LINK_FULL, coord_now(coord));
            return outcome_wait(op, WAIT_LINK_FULL);
        }
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    case STEP_PARTS:
        if (op->cross != NULL) return cross_timer(coord, op);
        if (op->search != NULL) return search_timer(coord, op);
        if (op_has(op, OP_FINISHES)) return outcome_of(op, OUTCOME_SCATTER);
        break;
    case STEP_FORWARDED: return direct_read_timer(coord, op);
    case STEP_SEARCH: search_serve_wake(coord); break;
    case STEP_FREE:
    case STEP_DONE:
    case STEP_IN_SET:
    case STEP_AWAIT: break;
    }
    return outcome_none();
}

/* A parked op runs before its timer only when its turn has come. */
static bool
is_woken(struct coord *coord, const struct op *op, bool is_all)
{
    if (UNLIKELY(op->waiter != NULL)) return leases_is_ready(op->waiter);
    return (is_all && op->cross == NULL && op->step != STEP_FORWARDED) ||
           slot_waits_is_woken(&coord->waits, op);
}

static int
compare_age(const void *left, const void *right)
{
    const struct op *a = *(struct op *const *)left;
    const struct op *b = *(struct op *const *)right;

    return (a->serial > b->serial) - (a->serial < b->serial);
}

/* The oldest come first. Ops that are listed during the pass wait for the next.
 */
static void
retry(struct coord *coord, int64_t now_ms)
{
    struct buf timed = coord->timed;
    struct op **ops = (void *)timed.data;
    size_t count = timed.used / sizeof(struct op *);
    bool is_all = coord->is_changed;

    slot_waits_begin(&coord->waits);
    coord->is_changed = false;
    coord->retry_ms = INT64_MAX;
    coord->timed = (struct buf){0};
    if (count > 1) qsort(ops, count, sizeof(struct op *), compare_age);
    for (size_t i = 0; i < count; i++) {
        struct op *op = ops[i];

        op->is_timed = false;
        if (!op_has_timer(op)) continue;
        if (op->retry_ms <= now_ms || is_woken(coord, op, is_all)) {
            dispatch(coord, fire(coord, op));
        } else {
            op_list_timer(coord, op);
        }
    }
    buf_deinit(&timed);
}

void
timers_turn(struct coord *coord)
{
    int64_t now_ms = coord_now(coord);

    if (coord->deadline_ms <= now_ms) time_out(coord, now_ms);
    if (coord->is_changed || coord->retry_ms <= now_ms) retry(coord, now_ms);
}

void
timers_poll_awaits(struct coord *coord)
{
    uint32_t i, kept = 0;

    for (i = 0; i < coord->await_count; i++) {
        struct op *op = op_find(coord, coord->awaits[i]);
        struct outcome outcome;

        if (op == NULL || op->step != STEP_AWAIT) continue;
        outcome = wait_synced_is_for(op->spec) ? wait_synced_poll(coord, op)
                                               : wait_replicas_poll(coord, op);
        if (outcome.kind == OUTCOME_NONE) coord->awaits[kept++] = op->id;
        dispatch(coord, outcome);
    }
    coord->await_count = kept;
}
