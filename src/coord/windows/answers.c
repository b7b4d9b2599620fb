#include "coord/windows/answers.h"

#include "coord/op_stats.h"
#include "coord/queue/abandoned.h"
#include "coord/queue/client_queue.h"
#include "coord/scatter/divide.h"
#include "coord/scatter/wait_track.h"
#include "coord/waits.h"
#include "redis/command/attempt.h"
#include "redis/command/notify.h"
#include "redis/resp/quorum_error.h"

enum {
    REST_MS = 2, /* before a refused command tries again */
    /* A command of several sets then becomes a transaction. */
    CONFLICTS_MAX = 3,
    /* A bundle outwaits a claim first. Its transaction would renew that, and so
     * keep every other bundle out. */
    BUNDLE_CONFLICTS_MAX = 100,
    TIMEOUTS_MAX = 5,
};

static struct bytes *
replies_of(const struct window *window)
{
    return (void *)window->replies.data;
}

/* ---- Members ---- */

/* The item's place in its connection's order no longer depends on the window.
 */
static inline void
note_settled(struct coord *coord, const struct queue_item *item)
{
    struct client_queue *queue = item->queue;

    if (queue->is_chain && --queue->unordered == 0 && queue->waiting != NULL)
        queue_item_wake(coord, queue->waiting);
}

static inline void
answer(struct op_tally *tally, struct window_member *member, struct bytes reply)
{
    struct queue_item *item = member->item;

    member->item = NULL;
    item->is_windowed = false;
    if (item->is_write) wait_track_note_item(item);
    op_stats_count_item(tally, item, reply, member->spent);
    client_queue_answer(tally->coord, item, reply);
}

static struct bytes
error_in_doubt(struct coord *coord, const struct window_member *member)
{
    return op_quorum_error(coord, member->item->is_write, true, 1,
                           WAIT_NO_TIMEOUT);
}

/* All its parts have their replies. */
static inline void
finish(struct op_tally *tally, const struct window *window,
       struct window_member *member)
{
    struct bytes *replies = &replies_of(window)[member->first_part];
    struct buf *joined = &tally->coord->scratch;

    if (UNLIKELY(member->has_failed)) {
        answer(tally, member, error_in_doubt(tally->coord, member));
    } else if (LIKELY(member->plan_size == 0)) {
        answer(tally, member, *replies);
    } else {
        joined->used = 0;
        divide_join(
            bytes_of(window->plans.data + member->plan_at, member->plan_size),
            replies, joined);
        answer(tally, member, buf_bytes(joined));
    }
}

static void
take_buffer(struct buf *to, struct op *op)
{
    *to = op->reply;
    op->reply = (struct buf){0};
}

/* ---- HOLD ---- */

void
window_answers_refuse(const struct window *window,
                      const struct window_piece *piece, enum hold_fate fate)
{
    uint32_t count;
    const uint32_t *parts = window_parts_of(piece, &count);

    for (uint32_t i = 0; i < count; i++) {
        struct window_member *member = window_member_of(window, parts[i]);

        member->fate = (uint8_t)max_u64(member->fate, fate);
    }
}

/* The piece was full after the `previous` part. If that belongs to the same
 * command or bundle, it may fill every window, so the retries must end. */
static enum hold_fate
judge_full(const struct window *window, const struct window_member *member,
           uint32_t previous)
{
    const struct queue_item *other = window_member_of(window, previous)->item;

    if (previous >= member->first_part) return HOLD_LOCKED;
    return other->is_bundled && other->queue == member->item->queue ? HOLD_ALONE
                                                                    : HOLD_FULL;
}

/* Return false if they are malformed. */
static bool
take_verdicts(struct window *window, const struct window_piece *piece,
              struct wire_reader *in)
{
    uint32_t count;
    const uint32_t *parts = window_parts_of(piece, &count);
    bool is_full = false;

    while (!wire_is_done(in)) {
        uint64_t position = wire_varint(in);
        uint8_t fate = wire_u8(in);
        struct window_member *member;
        uint32_t part;

        if (in->is_bad || position >= count || fate > HOLD_ALONE) return false;
        member = window_member_of(window, part = parts[position]);
        if (fate == HOLD_EARLY) {
            WINDOW_ARRAY(window_part, window->parts)
            [part].version = wire_u64(in);
            struct bytes early = wire_bytes(in);

            if (member->fate != HOLD_FAILED) replies_of(window)[part] = early;
            continue;
        }
        if (fate == HOLD_FAILED)
            replies_of(window)[member->first_part] = wire_bytes(in);
        member->item->is_bulky |= fate == HOLD_FULL;
        if (fate == HOLD_FULL && !is_full) {
            is_full = true;
            if (position > 0)
                fate = (uint8_t)judge_full(window, member, parts[position - 1]);
        }
        member->fate = (uint8_t)max_u64(member->fate, fate);
    }
    return !in->is_bad;
}

/* After an error, each command learns the cause from a request of its own. A
 * timeout may only be overload, which such requests would make worse. */
static void
take_hold(struct coord *coord, struct window *window,
          struct window_piece *piece, struct op *op)
{
    struct wire_reader in;
    struct bytes reply;
    int64_t wall_ms;

    take_buffer(&piece->held, op);
    reply = buf_bytes(&piece->held);
    coord->windows.held_bytes += reply.size;
    window->holds_asked--;
    piece->state = PIECE_HELD;
    if (!window_open_reply(reply, &in)) {
        if (!reply_is_error_of(reply, "UNCERTAIN ")) piece->state = PIECE_ENDED;
        window_answers_refuse(window, piece,
                              bytes_equal(reply, WINDOW_REFUSED) ||
                                      coord_now(coord) >= op->asker.deadline_ms
                                  ? HOLD_LATER
                                  : HOLD_ALONE);
        return;
    }
    wall_ms = (int64_t)wire_u64(&in);
    piece->tenure = wire_u64(&in);
    if (window->state != WINDOW_HOLDING) return;
    if (wall_ms > window->head.wall_ms) window->head.wall_ms = wall_ms;
    if (!take_verdicts(window, piece, &in))
        window_answers_refuse(window, piece, HOLD_ALONE);
}

static bool
awaits_hold(const struct window *window, const struct window_member *member)
{
    const struct window_part *parts =
        &WINDOW_ARRAY(window_part, window->parts)[member->first_part];

    for (uint32_t i = 0; window->holds_asked > 0 && i < member->part_count;
         i++) {
        if (WINDOW_ARRAY(window_piece, window->pieces)[parts[i].piece].state ==
            PIECE_ASKED)
            return true;
    }
    return false;
}

/* A bundle is of no use in part, and must not pop for a client that has left.
 */
static inline bool
must_leave(struct coord *coord, struct queue_item *item)
{
    const struct client_queue *queue = item->queue;

    return (abandoned_may_be_item(coord, item) &&
            abandoned_check_item(coord, item)) ||
           (UNLIKELY(item->is_bundled) &&
            (queue->unordered != queue->bundle_size || queue->client == NULL));
}

/* Each chain keeps the longest prefix whose commands are held or have failed.
 * Return true if any member is in one. */
static bool
mark_chosen(struct coord *coord, const struct window *window)
{
    uint64_t cut = ++coord->windows.serial;
    bool has_any = false;
    uint32_t count;
    struct window_member *members = window_members(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        struct window_member *member = &members[i];
        struct queue_item *item = member->item;

        if (must_leave(coord, item)) member->fate = HOLD_ALONE;
        member->is_chosen = member->fate < HOLD_LATER &&
                            item->queue->cut != cut &&
                            !awaits_hold(window, member);
        if (!member->is_chosen && item->queue->is_chain) item->queue->cut = cut;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct queue_item *item = members[i].item;

        members[i].is_chosen &= !item->is_bundled || item->queue->cut != cut;
        has_any |= members[i].is_chosen;
    }
    return has_any;
}

static NOINLINE void
answer_failed(struct op_tally *tally, const struct window *window,
              struct window_member *member)
{
    struct buf *reply = &tally->coord->scratch;
    struct bytes text = replies_of(window)[member->first_part];

    reply->used = 0;
    if (member->fate == HOLD_FAILED) {
        buf_must_printf(reply, "-%.*s\r\n", (int)text.size, text.data);
    } else {
        wire_put_raw(reply, member->item->kind.proto == 3
                                ? BYTES_LIT("_\r\n")
                                : BYTES_LIT("*-1\r\n"));
    }
    member->is_chosen = false;
    note_settled(tally->coord, member->item);
    answer(tally, member, buf_bytes(reply));
}

bool
window_answers_choose(struct coord *coord, struct window *window)
{
    struct op_tally tally;
    uint32_t count;
    struct window_member *members = window_members(window, &count);

    if (!mark_chosen(coord, window) && window->holds_asked > 0) return false;
    op_stats_begin(coord, &tally);
    for (uint32_t i = 0; i < count; i++) {
        struct window_member *member = &members[i];

        if (LIKELY(member->fate == HOLD_HELD)) continue;
        if (member->is_chosen) {
            answer_failed(&tally, window, member);
        } else if (member->fate <= HOLD_FULL || member->item->kind.set == 0 ||
                   (member->fate == HOLD_LOCKED && member->item->is_bundled)) {
            window->release_ms = coord_now(coord) + REST_MS;
        }
    }
    op_stats_end(&tally);
    return true;
}

/* A command of one set can wait for a lock at its primary, in a fair queue. */
static uint32_t
conflicts_max(const struct queue_item *item)
{
    if (item->is_bundled) return BUNDLE_CONFLICTS_MAX;
    return item->kind.set != 0 ? 1 : CONFLICTS_MAX;
}

/* A pause, an election or a slow set is no reason to leave windows. */
static void
judge_return(struct coord *coord, const struct window_member *member)
{
    struct queue_item *item = member->item;
    int64_t age_ms = coord_wall(coord) - (int64_t)(item->began_us / 1000);

    item->was_returned = true;
    if (member->fate == HOLD_LOCKED) item->conflicts++;
    if (member->fate != HOLD_ALONE && item->conflicts < conflicts_max(item) &&
        age_ms < TIMEOUTS_MAX * coord->timeout_ms)
        return;
    if (item->is_bundled) {
        item->queue->bundle_size = 0;
        return;
    }
    item->avoids_window = true;
    item->is_alone |= item->kind.set != 0;
    stat_add(&coord->stats.window_fallbacks);
}

void
window_answers_release(struct coord *coord, struct window *window)
{
    uint32_t count, returned = 0;
    struct window_member *members = window_members(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        if (members[i].item == NULL || members[i].is_chosen) continue;
        judge_return(coord, &members[i]);
        returned++;
    }
    for (uint32_t i = 0; returned > 0 && i < count; i++) {
        struct queue_item *item = members[i].item;

        if (item == NULL || members[i].is_chosen) continue;
        members[i].item = NULL;
        item->is_windowed = false;
        if (item->is_bundled && item->queue->bundle_size == 0) {
            note_settled(coord, item);
            client_queue_answer(coord, item,
                                BYTES_LIT("-" ATTEMPT_UNBUNDLED "\r\n"));
            continue;
        }
        stat_add(&coord->stats.retries);
        client_queue_return(coord, item);
        note_settled(coord, item);
    }
}

/* ---- ORDER ---- */

/* Events, invalidations and further copies must precede the reply. */
static bool
may_answer_first(const struct coord *coord, const struct window *window)
{
    return !(window->head.flags & WINDOW_WIDE) &&
           window->quorum.scope <= SCOPE_ALL &&
           notify_listening(coord->env) == 0;
}

static void
note_ordered(struct coord *coord, const struct window *window)
{
    bool answers_first = may_answer_first(coord, window);
    struct op_tally tally;
    uint32_t count, ordered = 0;
    struct window_member *members = window_members(window, &count);

    op_stats_begin(coord, &tally);
    for (uint32_t i = 0; i < count; i++) {
        struct window_member *member = &members[i];

        if (!member->is_chosen) continue;
        if (i + 2 < count) queue_item_prefetch(members[i + 2].item);
        ordered++;
        note_settled(coord, member->item);
        member->has_failed = window->is_in_doubt;
        if (!member->has_failed && !(member->is_blind && answers_first))
            continue;
        for (uint32_t k = 0; k < member->part_count; k++)
            replies_of(window)[member->first_part + k] = BYTES_LIT("+OK\r\n");
        finish(&tally, window, member);
    }
    op_stats_end(&tally);
    metric_add(&coord->stats.window_commands, ordered);
}

static void
note_unordered(struct coord *coord, struct window *window, enum hold_fate fate)
{
    uint32_t count;
    struct window_member *members = window_members(window, &count);

    for (uint32_t i = 0; i < count; i++) {
        if (members[i].is_chosen) members[i].fate = (uint8_t)fate;
        members[i].is_chosen = false;
    }
    window->release_ms = coord_now(coord) + REST_MS;
}

/* Any error but UNCERTAIN says that ORDER has not run, and never will. */
static void
take_order(struct coord *coord, struct window *window, struct bytes reply)
{
    struct wire_reader in;
    uint32_t count;
    struct window_piece *pieces = window_pieces(window, &count);
    bool is_accepted = window_open_reply(reply, &in);

    window->state = WINDOW_RUNNING;
    if (is_accepted) window->head.wall_ms = (int64_t)wire_u64(&in);
    for (uint32_t i = 0; is_accepted && i < count; i++) {
        if (pieces[i].is_chosen) pieces[i].previous = wire_u64(&in);
    }
    window->is_ordered = is_accepted && wire_is_done(&in);
    window->is_in_doubt = is_accepted ? !window->is_ordered
                                      : reply_is_error_of(reply, "UNCERTAIN ");
    if (window->is_ordered || window->is_in_doubt) {
        note_ordered(coord, window);
    } else {
        note_unordered(coord, window,
                       bytes_equal(reply, WINDOW_REFUSED) ||
                               reply_is_quorum_error(reply)
                           ? HOLD_LATER
                           : HOLD_LOCKED);
    }
}

/* ---- RUN ---- */

static void
take_run(struct coord *coord, struct window *window, struct window_piece *piece,
         struct op *op)
{
    struct wire_reader in;
    struct op_tally tally;
    uint32_t count;
    const uint32_t *parts = window_parts_of(piece, &count);

    take_buffer(&piece->ran, op);
    in.is_bad = !window_open_reply(buf_bytes(&piece->ran), &in) || in.is_bad;
    op_stats_begin(coord, &tally);
    for (uint32_t i = 0; i < count; i++) {
        struct window_member *member = window_member_of(window, parts[i]);
        struct bytes reply;

        if (!member->is_chosen) continue;
        reply = wire_take(&in, wire_u32(&in));
        member->spent += (uint32_t)wire_varint(&in);
        if (member->item == NULL) continue;
        member->has_failed |= in.is_bad || reply.size == 0;
        if (!bytes_equal(reply, CMD_BATCH_UNCHANGED) ||
            replies_of(window)[parts[i]].size == 0)
            replies_of(window)[parts[i]] = reply;
        if (--member->unanswered == 0) finish(&tally, window, member);
    }
    op_stats_end(&tally);
    window->has_lost_piece |= in.is_bad;
}

void
window_answers_take(struct coord *coord, struct op *op)
{
    struct window *window = op->window;
    struct window_piece *piece;

    if (window == NULL) { /* recovery.c reads it in its turn */
        wire_put_bytes(&coord->windows.answers, buf_bytes(&op->args));
        wire_put_bytes(&coord->windows.answers, buf_bytes(&op->reply));
        return;
    }
    window->requests--;
    window_wake(coord, window);
    if (op->asker.part == WINDOW_OF_ORDER) {
        take_order(coord, window, buf_bytes(&op->reply));
        return;
    }
    piece = &WINDOW_ARRAY(window_piece, window->pieces)[op->asker.part];
    if (piece->state == PIECE_ASKED) {
        take_hold(coord, window, piece, op);
        return;
    }
    piece->state = PIECE_ENDED;
    if (piece->is_chosen && window->is_ordered)
        take_run(coord, window, piece, op);
}
