#include "coord/windows/steps.h"

#include "base/hash.h"
#include "coord/dispatch.h"
#include "coord/one_set/sequences.h"
#include "coord/one_set/waiting.h"
#include "coord/proxy.h"
#include "coord/quorum.h"
#include "coord/txn/participant.h"
#include "coord/windows/answers.h"
#include "coord/windows/request.h"
#include "redis/command/buffer_budget.h"

enum {
    /* A new window grows while this many are not yet ordered. That bounds the
     * load on the ordering set, and saves packets. */
    PACING_MAX = 2,
    SENT_BYTES_MAX = 8 << 20,
    PATIENCE_MS = 20, /* with a slow set, beyond the usual time */
};

void
window_steps_init(struct coord *coord)
{
    dlist_init(&coord->windows.all);
    dlist_init(&coord->windows.unsent);
    coord->windows.due_ms = INT64_MAX;
}

static void
free_window(struct coord *coord, struct window *window)
{
    uint32_t count;
    struct window_piece *pieces = window_pieces(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        buf_deinit(&pieces[i].commands);
        buf_deinit(&pieces[i].parts);
        coord->windows.held_bytes -= pieces[i].held.used;
        buf_deinit(&pieces[i].held);
        buf_deinit(&pieces[i].ran);
    }
    if (window->state != WINDOW_UNSENT)
        coord->windows.sent_bytes -= window->bytes;
    dlist_remove(&window->in_all);
    buf_deinit(&window->members);
    buf_deinit(&window->parts);
    buf_deinit(&window->pieces);
    buf_deinit(&window->replies);
    buf_deinit(&window->plans);
    mem_free(window);
}

void
window_steps_deinit(struct coord *coord)
{
    struct windows *windows = &coord->windows;

    while (windows->all.next != &windows->all)
        free_window(coord,
                    CONTAINER_OF(windows->all.next, struct window, in_all));
    buf_deinit(&windows->answers);
    buf_deinit(&windows->commands);
    buf_deinit(&windows->args);
    buf_deinit(&windows->notes);
    buf_deinit(&windows->fields);
    buf_deinit(&windows->early);
}

static void
start(struct coord *coord, struct window *window, uint32_t part, struct op *op)
{
    op->window = window;
    op->writer = window->owner;
    op->asker.part = part;
    window->requests++;
    dispatch(coord, proxy_run_op(coord, op));
}

static void
send_to_piece(struct coord *coord, struct window *window,
              const struct window_piece *piece, enum window_step step,
              struct bytes body)
{
    struct window_head head = window->head;
    struct quorum own = window->quorum;

    head.step = step;
    head.set = piece->set;
    head.tenure = piece->tenure;
    head.previous = piece->previous;
    head.reply_run = piece->reserved.run;
    head.reply_sequence = piece->reserved.sequence;
    if (piece->grows) head.flags |= WINDOW_GROWS;
    own.w = ring_view_as_set(coord->view, own.w);
    if (step == WINDOW_RUN && body.size <= 1) own = WINDOW_COMMIT_QUORUM;
    start(coord, window,
          (uint32_t)(piece - WINDOW_ARRAY(window_piece, window->pieces)),
          window_request(coord, &head, piece->slot, own, body));
}

/* ---- HOLD ---- */

/* Slot 0's set comes first, which an operator can look up. Workers need not
 * agree: holds of different ordering sets only exclude each other. Return false
 * if no set can order now. */
static bool
choose_orderer(const struct coord *coord, struct window *window)
{
    const struct sets *sets = coord->ordered.sets;
    const struct sets_status *status = sets_status(sets);
    uint32_t first = ring_set_index(sets_id(sets, 0));
    struct set_route route;

    for (uint32_t i = 0; i < status->total; i++) {
        uint64_t id =
            status->epoch << RING_SET_INDEX_BITS | (first + i) % status->total;
        bool is_at_home;

        if (!sets_route(sets, id, &route) || route.primary == RING_NOBODY ||
            route.acting != RING_NOBODY)
            continue;
        is_at_home =
            !(ring_view_health(coord->view, route.primary) & PEER_AWAY);
        if (window->head.orderer != 0 && !is_at_home) continue;
        window->head.orderer = id;
        window->head.tenure = route.tenure;
        if (is_at_home) break;
    }
    return window->head.orderer != 0;
}

static bool
is_wide(const struct coord *coord, const struct window *window)
{
    struct set_route route;
    uint32_t count;
    const struct window_piece *pieces = window_pieces(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        if (sets_route(coord->ordered.sets, pieces[i].set, &route) &&
            quorum_in_set(coord->view, window->quorum, &route.set,
                          pieces[i].slot, true)
                    .write > route.set.quorum)
            return true;
    }
    return false;
}

/* The ordering set's tenure must be from before the first HOLD leaves. */
static bool
name_window(struct coord *coord, struct window *window)
{
    struct window_head *head = &window->head;
    bool has_orderer;

    head->origin = (struct window_origin){
        .run = sets_status(coord->ordered.sets)->run,
        .serial = ++coord->windows.serial,
        .session = coord_self(coord) << 8 | coord->env->worker};
    head->window = hash_mix(hash_mix(head->origin.run, head->origin.session),
                            head->origin.serial) |
                   UINT64_C(1) << 63;
    waiting_lock(coord);
    has_orderer = choose_orderer(coord, window);
    head->flags = is_wide(coord, window) ? WINDOW_WIDE : 0;
    sets_leave(coord->ordered.sets);
    return has_orderer;
}

static void
send_holds(struct coord *coord, struct window *window)
{
    size_t bytes =
        WINDOW_COUNT(window_part, window->parts) * sizeof(struct bytes);
    /* If the budget has run out since its commands joined, they must wait. */
    bool may_hold = name_window(coord, window) &&
                    !(window->expects_much && coord->env->limits.is_tight);
    uint32_t count;
    struct window_piece *pieces = window_pieces(window, &count);

    dlist_remove(&window->in_unsent);
    window->state = WINDOW_HOLDING;
    window->sent_us = coord->env->wall_us;
    window->slow_ms = coord_now(coord) + PATIENCE_MS +
                      (int64_t)min_u64((uint64_t)coord->windows.hold_us / 500,
                                       (uint64_t)coord->timeout_ms);
    window->is_paced = window->owner == 0;
    coord->windows.pacing += window->is_paced;
    coord->windows.sent_bytes += window->bytes;
    buf_must_reserve(&window->replies, bytes);
    memset(window->replies.data, 0, bytes);
    stat_add(&coord->stats.windows);
    for (uint32_t i = 0; i < count; i++) {
        struct window_piece *piece = &pieces[i];

        if (!may_hold || piece->set == 0 ||
            !sequences_open(coord, piece->set, &piece->reserved, 0)) {
            piece->state = PIECE_ENDED;
            window_answers_refuse(window, piece, HOLD_LATER);
            continue;
        }
        piece->state = PIECE_ASKED;
        window->holds_asked++;
        send_to_piece(coord, window, piece, WINDOW_HOLD,
                      buf_bytes(&piece->commands));
    }
}

/* ---- ORDER ---- */

/* Replace the piece's commands by the body of its RUN. */
static void
write_chosen(const struct window *window, struct window_piece *piece)
{
    const struct window_part *all = WINDOW_ARRAY(window_part, window->parts);
    const struct bytes *replies = (const void *)window->replies.data;
    struct buf *out = &piece->commands;
    uint32_t count;
    const uint32_t *parts = window_parts_of(piece, &count);
    size_t bytes = (count + 7) / 8, start;

    out->used = 0;
    wire_put_varint(out, bytes);
    start = out->used;
    buf_must_reserve(out, bytes);
    memset(out->data + start, 0, bytes);
    piece->chosen_size = (uint32_t)(out->used += bytes);
    for (uint32_t i = 0; i < count; i++) {
        if (!window_member_of(window, parts[i])->is_chosen) continue;
        ((uint8_t *)out->data)[start + i / 8] |= (uint8_t)(1 << i % 8);
        piece->is_chosen = true;
        if (replies[parts[i]].size == 0) continue;
        wire_put_varint(out, i);
        wire_put_u64(out, all[parts[i]].version);
    }
}

static void
send_order(struct coord *coord, struct window *window)
{
    struct window_head head = window->head;
    struct buf *body = &coord->windows.fields;
    uint32_t count;
    struct window_piece *pieces = window_pieces(window, &count);

    body->used = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (pieces[i].state != PIECE_HELD) continue;
        write_chosen(window, &pieces[i]);
        if (!pieces[i].is_chosen) continue;
        wire_put_u64(body, pieces[i].set);
        buf_must_add(body, pieces[i].commands.data, pieces[i].chosen_size);
    }
    window->state = body->used > 0 ? WINDOW_ORDERING : WINDOW_RUNNING;
    if (body->used == 0) return;
    head.step = WINDOW_ORDER;
    head.set = head.orderer;
    start(coord, window, WINDOW_OF_ORDER,
          window_request(coord, &head, WINDOW_NO_SLOT, WINDOW_COMMIT_QUORUM,
                         buf_bytes(body)));
}

static void
end_holding(struct coord *coord, struct window *window)
{
    struct windows *windows = &coord->windows;
    int64_t hold_us = (int64_t)(coord->env->wall_us - window->sent_us);

    if (!window_answers_choose(coord, window)) return;
    if (hold_us > 0) windows->hold_us += (hold_us - windows->hold_us) / 16;
    send_order(coord, window);
}

/* ---- RUN ---- */

/* A hold is dropped only if its window can never be ordered with it. */
static void
end_pieces(struct coord *coord, struct window *window)
{
    uint32_t count;
    struct window_piece *pieces = window_pieces(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        struct window_piece *piece = &pieces[i];

        if (piece->state == PIECE_HELD && piece->is_chosen &&
            window->is_in_doubt)
            piece->state = PIECE_ENDED;
        if (piece->state == PIECE_HELD &&
            (!piece->is_chosen || window->state == WINDOW_RUNNING)) {
            piece->state = PIECE_ENDING;
            send_to_piece(coord, window, piece, WINDOW_RUN,
                          piece->is_chosen && window->is_ordered
                              ? buf_bytes(&piece->commands)
                              : BYTES_LIT("\0"));
        }
        if (piece->state == PIECE_ENDED && piece->reserved.sequence != 0)
            sequences_release(coord, piece->set, &piece->reserved,
                              piece->ran.used);
    }
}

/* Otherwise the ordering set asks the others, after a while. */
static void
settle(struct coord *coord, const struct window *window)
{
    struct set_route route;
    bool is_known;

    waiting_lock(coord);
    is_known = sets_route(coord->ordered.sets, window->head.orderer, &route);
    sets_leave(coord->ordered.sets);
    if (is_known && route.primary != RING_NOBODY)
        participant_tell(
            coord, route.primary,
            (struct branch_news){.transaction =
                                     window_order_id(window->head.window),
                                 .settled_set = window->head.orderer});
}

/* ---- The turn ---- */

static bool
may_send(const struct coord *coord, const struct window *window)
{
    const struct windows *windows = &coord->windows;
    bool is_full = window->in_unsent.next == &window->in_unsent;

    return windows->sent_bytes < SENT_BYTES_MAX &&
           windows->held_bytes < buffer_budget_unseen(coord->env) &&
           (windows->pacing < PACING_MAX || is_full || window->owner != 0);
}

/* A window that waits for a slow node must not hold up the next ones. */
static void
update_pacing(struct coord *coord, struct window *window)
{
    if (!window->is_paced ||
        (window->state != WINDOW_RUNNING && coord_now(coord) < window->slow_ms))
        return;
    window->is_paced = false;
    coord->windows.pacing--;
}

/* A chain's commands return together, so that none is sent ahead of another. */
static bool
may_release(const struct window *window)
{
    return !window->has_released && window->state == WINDOW_RUNNING &&
           window->holds_asked == 0;
}

/* Return false if the window has been freed. */
static bool
advance(struct coord *coord, struct window *window)
{
    int64_t now_ms = coord_now(coord);

    window->due_ms = INT64_MAX;
    if (window->state == WINDOW_HOLDING &&
        (window->holds_asked == 0 || now_ms >= window->slow_ms))
        end_holding(coord, window);
    if (window->state >= WINDOW_ORDERING) end_pieces(coord, window);
    update_pacing(coord, window);
    if (may_release(window) && now_ms >= window->release_ms) {
        window_answers_release(coord, window);
        window->has_released = true;
    }
    /* A request may have been answered at once. */
    if (window->due_ms == 0) return true;
    if (may_release(window)) window->due_ms = window->release_ms;
    if (window->state != WINDOW_RUNNING && now_ms < window->slow_ms)
        window->due_ms = window->slow_ms;
    if (!window->has_released || window->requests > 0) return true;
    if (window->is_ordered && !window->has_lost_piece) settle(coord, window);
    free_window(coord, window);
    return false;
}

static void
visit_all(struct coord *coord, bool may_begin)
{
    struct windows *windows = &coord->windows;

    for (struct dlist *link = windows->all.next, *next; link != &windows->all;
         link = next) {
        struct window *window = CONTAINER_OF(link, struct window, in_all);

        next = link->next;
        if (window->state == WINDOW_UNSENT) {
            if (!may_begin || !may_send(coord, window)) continue;
            send_holds(coord, window);
            window->due_ms = 0;
        }
        if ((window->due_ms > coord_now(coord) || advance(coord, window)) &&
            window->due_ms < windows->due_ms)
            windows->due_ms = window->due_ms;
    }
}

/* The windows that end make way for new ones. */
void
window_steps_turn(struct coord *coord)
{
    visit_all(coord, false);
    coord->windows.due_ms = INT64_MAX;
    visit_all(coord, true);
}
