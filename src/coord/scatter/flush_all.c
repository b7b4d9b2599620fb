#include "coord/scatter/flush_all.h"

#include "coord/execute.h"
#include "coord/one_set/flush.h"
#include "coord/op.h"
#include "coord/op_outbox.h"
#include "coord/outcome.h"
#include "coord/scatter/atomic_flush.h"
#include "coord/scatter/split_writes.h"
#include "coord/state.h"

/* Estimate the work of a flush in keys. Keys of other databases cost less: they
 * are only skipped. */
static uint64_t
keys_to_flush(const struct coord *coord, int64_t db)
{
    enum { OTHERS_SHARE = 16 };
    uint64_t keys = 0, others = 0;
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        uint64_t count = store_count(coord->store, i);

        if (db < 0 || db == (int64_t)i) {
            keys += count;
        } else if (db == 0) {
            others += count;
        }
    }
    return keys + others / OTHERS_SHARE;
}

/* Return where the next round ends, so that it takes a few milliseconds. Other
 * nodes have as many keys per slot as this one. If this node has no complete
 * slots to judge by, the round is a fixed share. */
static uint32_t
flushed_until(const struct coord *coord, int64_t db, uint32_t from)
{
    enum { ROUND_KEYS = 20 * 1000, ROUNDS = 64 };
    const struct ring_view *view = coord->view;
    uint64_t slots = view->slot_count, keys = keys_to_flush(coord, db);
    uint64_t some = slots / ROUNDS;

    if (ring_map_owned(ring_view_map(view), view->self) > 0 &&
        atomic_load_explicit(&view->unsettled, memory_order_relaxed) == 0) {
        /* the slots below `from` are already empty */
        some = keys > ROUND_KEYS ? (slots - from) * ROUND_KEYS / keys : slots;
    }
    return (uint32_t)min_u64(from + max_u64(some, 1), slots);
}

struct outcome
flush_all_run(struct coord *coord, struct routing *routing,
              struct cmd_call *call, int64_t db)
{
    const struct op *op = routing->op;
    uint32_t from = op != NULL && op->parts != NULL ? op->parts->flushed : 0;
    uint32_t until = flushed_until(coord, db, from);
    struct outcome outcome;
    struct parts *parts;

    if (call->arg_count > 2 ||
        (call->arg_count == 2 && !cmd_arg_is(call, 1, "async") &&
         !cmd_arg_is(call, 1, "sync"))) {
        return execute_local(coord, routing, call); /* for its error */
    }
    (void)op_keep_call(coord, routing, call);
    if (!split_writes_admit(coord, routing->op))
        return outcome_wait(routing->op, WAIT_PAUSE);
    if (from == 0 && atomic_flush_start(coord, routing->op, call, db, &outcome))
        return outcome;
    parts = set_flush_parts(coord, call, db, from, until);
    op_outbox_flush(routing->op);
    return op_scatter(coord, routing->op, parts);
}
