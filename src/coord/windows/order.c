/*
 * A window's record lists the sets of its pieces. Its other fields are:
 *
 *     head       u8 BRANCH_SHORT | i64 Unix ms
 *     commands   each piece: u64 previous | bytes chosen
 *
 * That flag gives the coordinator time to settle it (../txn/recovery.c).
 */
#include "coord/windows/order.h"

#include "cluster/replication/host/transactions.h"
#include "coord/frames.h"
#include "coord/one_set/entry.h"
#include "coord/windows/check.h"
#include "storage/txn/branch_format.h"

enum { RECORDS_MAX = 1 << 16 };

static int64_t
time_of(const struct ledger_note *order)
{
    struct wire_reader head = wire_reader(order->head);

    (void)wire_u8(&head);
    return (int64_t)wire_u64(&head);
}

/* ---- Denials ---- */

/* Return the worker's highest denied window, or NULL. An ORDER names a tenure,
 * so those of earlier tenures need not be remembered. */
static struct window_origin *
denial_of(struct local_set *local, uint32_t session)
{
    struct buf *list = &local->windows.denials;
    struct window_origin *all = (void *)list->data;

    if (local->windows.tenure != rset_own_tenure(local->log)) list->used = 0;
    local->windows.tenure = rset_own_tenure(local->log);
    for (size_t i = 0; i < list->used / sizeof(*all); i++) {
        if (all[i].session == session) return &all[i];
    }
    return NULL;
}

static bool
is_denied(struct local_set *local, const struct window_origin *window)
{
    const struct window_origin *denied = denial_of(local, window->session);

    return denied != NULL &&
           (window->run != denied->run ? window->run < denied->run
                                       : window->serial <= denied->serial);
}

static void
deny(struct local_set *local, const struct window_origin *window)
{
    struct window_origin *denied = denial_of(local, window->session);

    if (denied == NULL) {
        buf_must_add(&local->windows.denials, window, sizeof(*window));
    } else if (!is_denied(local, window)) {
        *denied = *window;
    }
}

/* ---- ORDER ---- */

/* Return the youngest order with a piece for the set, or NULL. */
static const struct ledger_record *
find_previous(const struct ledger *ledger, uint64_t set)
{
    for (const struct ledger_record *record = NULL;
         (record = ledger_previous(ledger, record)) && !record->is_settled;) {
        if (record->note.kind != LEDGER_ORDER) continue;
        for (uint32_t i = 0; i < ledger_set_count(&record->note); i++) {
            if (ledger_set_at(&record->note, i) == set) return record;
        }
    }
    return NULL;
}

static bool
takes_order(struct local_set *local, const struct window_head *head)
{
    return head->tenure == rset_own_tenure(local->log) &&
           !is_denied(local, &head->origin) &&
           !transactions_are_draining(local) &&
           local->ledger.by_id.count < RECORDS_MAX &&
           ledger_find(&local->ledger, window_order_id(head->window)) == NULL;
}

void
order_execute(struct execution *exec, const struct cmd_call *request,
              const struct window_head *head)
{
    struct windows *windows = &exec->coord->windows;
    struct buf *sets = &windows->fields, *pieces = &windows->early;
    struct buf *reply = &request->reply->out;
    struct wire_reader in = wire_reader(request->args[3]);
    const struct ledger *ledger = &exec->local->ledger;
    uint64_t wall_ms =
        max_u64((uint64_t)head->wall_ms, (uint64_t)request->wall_ms);
    char own_head[9] = {BRANCH_SHORT};

    if (!takes_order(exec->local, head)) {
        entry_append_text(exec, request, WINDOW_REFUSED);
        return;
    }
    sets->used = pieces->used = windows->notes.used = 0;
    wire_put_u8(reply, WINDOW_TAG);
    wire_put_u64(reply, 0);
    while (!in.is_bad && !wire_is_done(&in)) {
        uint64_t set = wire_u64(&in), id = 0;
        const struct ledger_record *previous = find_previous(ledger, set);

        if (previous != NULL) {
            id = window_order_id(previous->note.transaction);
            wall_ms = max_u64(wall_ms, (uint64_t)time_of(&previous->note));
        }
        wire_put_u64(sets, set);
        wire_put_u64(pieces, id);
        wire_put_bytes(pieces, wire_bytes(&in));
        wire_put_u64(reply, id);
    }
    if (in.is_bad || sets->used == 0) {
        entry_append_text(exec, request, BYTES_LIT(REQUEST_UNKNOWN_ERROR));
        return;
    }
    bytes_put_little(reply->data + exec->reply_start + 1, wall_ms, 8);
    bytes_put_little(own_head + 1, wall_ms, 8);
    ledger_write_removals(ledger, &windows->notes);
    ledger_note_write(
        &windows->notes,
        &(struct ledger_note){.kind = LEDGER_ORDER,
                              .transaction = window_order_id(head->window),
                              .sets = buf_bytes(sets),
                              .head = bytes_of(own_head, sizeof(own_head)),
                              .commands = buf_bytes(pieces)});
    entry_append(exec, buf_rest(reply, exec->reply_start), bytes_of(NULL, 0),
                 buf_bytes(&windows->notes));
}

/* ---- ASK ---- */

static void
list_piece(struct buf *out, const struct ledger_note *order, uint64_t set)
{
    struct wire_reader pieces = wire_reader(order->commands);

    for (uint32_t i = 0; i < ledger_set_count(order); i++) {
        uint64_t previous = wire_u64(&pieces);
        struct bytes chosen = wire_bytes(&pieces);

        if (ledger_set_at(order, i) != set) continue;
        wire_put_u64(out, window_order_id(order->transaction));
        wire_put_u64(out, (uint64_t)time_of(order));
        wire_put_u64(out, previous);
        wire_put_bytes(out, chosen);
    }
}

void
order_answer(struct execution *exec, const struct cmd_call *request,
             const struct window_head *head)
{
    struct local_set *local = exec->local;
    struct wire_reader in = wire_reader(request->args[3]);
    struct buf *reply = &request->reply->out;

    while (!wire_is_done(&in)) {
        struct window_head piece;

        if (!window_head_read(wire_bytes(&in), &piece)) {
            entry_append_text(exec, request, BYTES_LIT(REQUEST_UNKNOWN_ERROR));
            return;
        }
        if (ledger_find(&local->ledger, window_order_id(piece.window)) == NULL)
            deny(local, &piece.origin);
        piece.tenure = rset_own_tenure(local->log);
        CHECK_RULES(window_check_denial(takes_order(local, &piece)));
    }
    wire_put_u8(reply, WINDOW_TAG);
    for (const struct ledger_record *record = NULL;
         (record = ledger_next(&local->ledger, record));) {
        if (record->note.kind == LEDGER_ORDER)
            list_piece(reply, &record->note, head->orderer);
    }
    entry_append(exec, buf_rest(reply, exec->reply_start), bytes_of(NULL, 0),
                 bytes_of(NULL, 0));
}
