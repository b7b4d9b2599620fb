/*
 * A question that is too early only costs its window another attempt. So the
 * times here decide nothing but how long a dead coordinator's keys wait.
 */
#include "coord/windows/recovery.h"

#include "cluster/replication/host/transactions.h"
#include "coord/coord_link.h"
#include "coord/dispatch.h"
#include "coord/one_set/waiting.h"
#include "coord/proxy.h"
#include "coord/txn/key_locks.h"
#include "coord/windows/passage.h"
#include "coord/windows/request.h"

enum { SWEEP_MS = 20, PATIENCE_MS = 50, AGAIN_MS = 100 };

static int64_t
patience_ms(struct coord *coord, const struct local_set *local,
            const struct window_head *piece)
{
    int64_t more_ms = 4 * local->windows.held_us / 1000;

    if (more_ms > coord->timeout_ms) more_ms = coord->timeout_ms;
    if (passage_is_distant(coord, piece))
        more_ms += 3 * coord_link_farthest_ms(coord);
    return PATIENCE_MS + more_ms;
}

static bool
is_overdue(struct coord *coord, const struct local_set *local,
           const struct ledger_record *record)
{
    struct window_head head;

    return record->note.kind == LEDGER_PIECE &&
           coord_now(coord) >= record->resolve_ms &&
           coord_now(coord) >= record->since_ms + PATIENCE_MS &&
           window_head_read(record->note.head, &head) &&
           coord_now(coord) >=
               record->since_ms + patience_ms(coord, local, &head);
}

static void
add_op(struct buf *ops, const struct op *op)
{
    buf_must_add(ops, &op->id, sizeof(op->id));
}

/* Ask about all overdue pieces that have the same ordering set as `first`. */
static void
ask(struct coord *coord, const struct local_set *local,
    struct ledger_record *first, struct buf *ops)
{
    const struct window_head head = {.step = WINDOW_ASK,
                                     .stamp = ++local->sets->ledgers.serial,
                                     .set = ledger_set_at(&first->note, 0),
                                     .orderer = local->set->id};
    struct buf body = {0};

    for (struct ledger_record *record = first; record != NULL;
         record = ledger_next(&local->ledger, record)) {
        if (ledger_set_at(&record->note, 0) != head.set) continue;
        record->is_awaited = false;
        record->asked = max_u64(record->asked, head.stamp);
        if (!is_overdue(coord, local, record)) continue;
        record->resolve_ms = INT64_MAX;
        wire_put_bytes(&body, record->note.head);
    }
    add_op(ops, window_request(coord, &head, WINDOW_NO_SLOT,
                               WINDOW_COMMIT_QUORUM, buf_bytes(&body)));
    buf_deinit(&body);
}

static void
sweep(struct coord *coord, struct local_set *local, struct buf *ops)
{
    struct ledger_record *record = ledger_next(&local->ledger, NULL), *next;

    for (; record != NULL && local_set_may_write(local); record = next) {
        next = ledger_next(&local->ledger, record);
        if (record->note.kind == LEDGER_PLACE &&
            coord_now(coord) >= record->resolve_ms) {
            passage_remove_place(local, record->note.transaction);
            set_locks_wake(coord);
        } else if (record->is_awaited || is_overdue(coord, local, record)) {
            ask(coord, local, record, ops);
        }
    }
}

/* ---- The answer ---- */

/* Without commands to run, the piece is dropped. */
static void
finish(struct coord *coord, const struct ledger_record *piece,
       struct window_head order, struct bytes chosen, struct buf *ops)
{
    struct buf *body = &coord->windows.fields;
    struct window_head head;

    if (!window_head_read(piece->note.head, &head)) return;
    head.step = WINDOW_RUN;
    head.wall_ms = order.wall_ms;
    head.previous = order.previous;
    body->used = 0;
    wire_put_bytes(body, chosen);
    add_op(ops, window_request(coord, &head, WINDOW_NO_SLOT,
                               WINDOW_COMMIT_QUORUM, buf_bytes(body)));
}

/* Return false at the end of the answer. */
static bool
read_order(struct wire_reader *answer, struct window_head *order,
           struct bytes *chosen)
{
    if (wire_is_done(answer)) return false;
    order->window = wire_u64(answer);
    order->wall_ms = (int64_t)wire_u64(answer);
    order->previous = wire_u64(answer);
    *chosen = wire_bytes(answer);
    return !answer->is_bad;
}

static bool
is_absent(struct wire_reader answer, uint64_t window)
{
    struct window_head order;
    struct bytes chosen;

    while (read_order(&answer, &order, &chosen)) {
        if (order.window == window) return false;
    }
    return !answer.is_bad;
}

/* A piece that was unordered after a command came is as good as a younger one
 * (README, rule 10). */
static void
note_unordered(struct coord *coord, struct local_set *local,
               const struct window_head *question, struct bytes reply)
{
    struct wire_reader answer;

    if (!window_open_reply(reply, &answer)) return;
    for (struct ledger_record *record = NULL;
         (record = ledger_next(&local->ledger, record));) {
        if (record->note.kind == LEDGER_PIECE &&
            record->serial < question->stamp &&
            ledger_set_at(&record->note, 0) == question->set &&
            is_absent(answer, record->note.transaction))
            record->unordered = max_u64(record->unordered, question->stamp);
    }
    set_locks_wake(coord);
}

/* Only the pieces that were named have been denied, if they are not listed. */
static void
conclude(struct coord *coord, struct local_set *local, struct bytes asked,
         struct bytes reply, struct buf *ops)
{
    struct wire_reader named = wire_reader(asked), answer;
    bool has_answer = window_open_reply(reply, &answer);
    struct window_head head;
    struct bytes chosen;

    while (!wire_is_done(&named) &&
           window_head_read(wire_bytes(&named), &head)) {
        struct ledger_record *piece = ledger_find(&local->ledger, head.window);

        if (piece == NULL) continue;
        piece->resolve_ms = coord_now(coord) + AGAIN_MS;
        if (!has_answer || !is_absent(answer, head.window)) continue;
        stat_add(&coord->stats.window_denials);
        finish(coord, piece, (struct window_head){0}, bytes_of(NULL, 0), ops);
    }
    while (has_answer && read_order(&answer, &head, &chosen)) {
        struct ledger_record *piece = ledger_find(&local->ledger, head.window);

        if (piece == NULL) continue;
        piece->asked = UINT64_MAX;
        finish(coord, piece, head, chosen, ops);
    }
}

static void
take_answers(struct coord *coord, struct buf *ops)
{
    struct wire_reader in = wire_reader(buf_bytes(&coord->windows.answers));

    while (!wire_is_done(&in)) {
        struct wire_reader args = wire_reader(wire_bytes(&in));
        struct bytes reply = wire_bytes(&in);
        struct local_set *local;
        struct window_head head;

        (void)wire_bytes(&args);
        (void)wire_bytes(&args);
        if (!window_head_read(wire_bytes(&args), &head) ||
            head.step != WINDOW_ASK ||
            (local = sets_find(coord->ordered.sets, head.orderer)) == NULL)
            continue;
        note_unordered(coord, local, &head, reply);
        conclude(coord, local, wire_bytes(&args), reply, ops);
    }
    buf_deinit(&coord->windows.answers);
}

void
window_recovery_turn(struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    struct local_set *local;
    struct buf ops = {0};

    waiting_lock(coord);
    take_answers(coord, &ops);
    if (coord_now(coord) >= coord->windows.sweep_ms) {
        coord->windows.sweep_ms = coord_now(coord) + SWEEP_MS;
        for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
            if (local->ledger.holds > 0) sweep(coord, local, &ops);
        }
    }
    sets_leave(sets);
    for (size_t at = 0; at < ops.used; at += sizeof(uint64_t)) {
        struct op *op = op_find(coord, *(uint64_t *)(void *)(ops.data + at));

        dispatch(coord, proxy_run_op(coord, op));
    }
    buf_deinit(&ops);
}
