/*
 * A flush is a write whose records are floors instead of keys.
 */
#include "coord/flush_all.h"

#include "base/number.h"
#include "coord/borrow.h"
#include "coord/broadcast.h"
#include "coord/execute.h"
#include "coord/loans.h"
#include "coord/op.h"
#include "coord/op_outbox.h"
#include "coord/ordered/flush.h"
#include "coord/ordered/route.h"
#include "coord/quorum.h"
#include "coord/replicate.h"
#include "coord/state.h"
#include "coord/wait_track.h"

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
    const struct replica *replica = coord->replica;
    uint64_t slots = replica->slot_count, keys = keys_to_flush(coord, db);
    uint64_t some = slots / ROUNDS;

    if (ring_map_owned(replica_map(replica), replica->self) > 0 &&
        atomic_load_explicit(&replica->unsettled, memory_order_relaxed) == 0) {
        /* the slots below `from` are already empty */
        some = keys > ROUND_KEYS ? (slots - from) * ROUND_KEYS / keys : slots;
    }
    return (uint32_t)min_u64(from + max_u64(some, 1), slots);
}

struct outcome
flush_all_run(struct coord *coord, struct cmd_call *call, int64_t db)
{
    const struct op *op = coord->op;
    uint32_t from = op != NULL && op->parts != NULL ? op->parts->flushed : 0;
    uint32_t until = flushed_until(coord, db, from);
    bool is_whole = from == 0 && until == coord->replica->slot_count;
    struct bytes args[3];
    char text[3][24];
    struct parts *parts;

    if (call->arg_count > 2 ||
        (call->arg_count == 2 && !cmd_arg_is(call, 1, "async") &&
         !cmd_arg_is(call, 1, "sync"))) {
        return execute_local(coord, call); /* for its error */
    }
    args[0] = bytes_of(text[0], number_format_int(text[0], db));
    args[1] = bytes_of(text[1], number_format_int(text[1], from));
    args[2] = bytes_of(text[2], number_format_int(text[2], until));
    if (coord_is_ordered(coord)) {
        parts = set_flush_parts(coord, call, db, from, until);
    } else {
        parts = broadcast_parts(coord, call, JOIN_ALL, args, is_whole ? 1 : 3);
        parts->flushed = from;
        parts->until = until;
    }
    (void)op_keep_call(coord, call);
    op_outbox_flush(coord->op);
    return op_scatter(coord, coord->op, parts);
}

static void
note_floor(struct coord *coord, struct op *op, uint32_t slot, uint32_t db,
           struct stamp stamp)
{
    const struct slot_state *state = &coord->replica->slots[slot];
    struct record record = {
        .kind = RECORD_FLOOR, .db = db, .slot = slot, .stamp = stamp};

    coord->exec.is_short |= execute_note_tenure(coord, slot);
    store_raise_floor(coord->store, slot, db, stamp, coord_wall(coord));
    if (op->touched_count % 1024 == 0 || op->touched == &op->one) {
        struct touched *more =
            mem_must_array(op->touched == &op->one ? NULL : op->touched,
                           (size_t)op->touched_count + 1024, sizeof(*more));

        op->touched = more;
        coord->exec.record_ends = mem_must_array(
            coord->exec.record_ends, (size_t)op->touched_count + 1024,
            sizeof(*coord->exec.record_ends));
        coord->exec.record_room = op->touched_count + 1024;
    }
    replica_note_write(coord->replica, slot);
    op->touched[op->touched_count++] = (struct touched){
        .slot = slot,
        .db = db,
        .newest = stamp,
        .tenure = state->promised,
        .is_changed = true,
    };
    record_write(&coord->exec.records, &record);
    coord->exec.record_ends[coord->exec.record_count++] =
        (uint32_t)coord->exec.records.used;
}

/* Return true if other owners may have keys that this one has not seen. */
static bool
may_lack_keys(const struct coord *coord, uint32_t slot)
{
    return coord->replica->slots[slot].tenure == TENURE_OPEN ||
           !replica_is_settled(coord->replica, slot);
}

/* The slot must be locked and its tenure held. */
static void
flush_slot(struct coord *coord, struct op *op, uint32_t slot, int64_t db)
{
    struct stamp stamp = store_mint(coord->store, slot, coord_wall(coord));
    bool is_all = may_lack_keys(coord, slot);
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        bool has_keys = i == 0 || is_all || store_count(coord->store, i) > 0;

        if (db == (int64_t)i || (db < 0 && has_keys))
            note_floor(coord, op, slot, i, stamp);
    }
}

/* Flush the slots of the range that this node leads, and return their number.
 */
static uint32_t
flush_slots(struct coord *coord, struct op *op, int64_t db, uint32_t from,
            uint32_t until)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t slot, count = 0;

    for (slot = from; slot < until; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (replica_primary(coord->replica, list) != coord->replica->self)
            continue;
        store_lock(coord->store, slot);
        if (execute_has_tenure(coord, slot, list->hash)) {
            flush_slot(coord, op, slot, db);
            count++;
        }
        store_unlock(coord->store, slot);
    }
    return count;
}

/* A flush would fail the pipelined writes of noop_writes.h. No new ones begin
 * in a reserved slot. */
static bool
has_unconfirmed(const struct coord *coord, const struct loans *loans)
{
    uint32_t i;

    for (i = 0; i < loans->count; i++) {
        uint32_t slot = loans->loan[i].slot;

        if (atomic_load(&coord->replica->under_way[slot].unconfirmed) > 0)
            return true;
    }
    return false;
}

struct outcome
flush_all_serve(struct coord *coord, struct cmd_call *call)
{
    int64_t db = 0, from = 0, until = coord->replica->slot_count;
    bool has_range = call->arg_count == 4;
    struct op *op;
    uint32_t count;

    if (coord_is_ordered(coord)) return set_route_flush(coord, call);
    if (call->arg_count > 4 || !number_parse_int(call->args[1], &db) ||
        db < -1 || db >= STORE_DBS ||
        (has_range && (!number_parse_int(call->args[2], &from) ||
                       !number_parse_int(call->args[3], &until) || from < 0 ||
                       until > coord->replica->slot_count))) {
        return execute_refuse(coord, call,
                              "ERR malformed request from another node");
    }
    (void)op_keep_call(coord, call);
    op = coord->op;
    /* otherwise some slot might always be on loan */
    if (!borrow_own_slots(coord, op) || has_unconfirmed(coord, op->loans))
        return loans_wait(coord, op);
    execute_forget(coord);
    op->touched_count = 0;
    coord->exec.is_short =
        op->basis != BASIS_FULL_TENURE; /* of an earlier run */
    coord->exec.quorum = quorum_of_call(coord, call);
    count = flush_slots(coord, op, db, (uint32_t)from, (uint32_t)until);
    op->reply.used = 0;
    buf_must_printf(&op->reply, "*2\r\n:%u\r\n:0\r\n", count);
    wait_track_note(op, NULL, false, coord_wall(coord));
    return replicate_write(coord, op,
                           coord->exec.is_short ? BASIS_SHORT_TENURE
                                                : BASIS_FULL_TENURE);
}
