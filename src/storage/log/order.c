#include "storage/log/order.h"

#include "storage/log/inside.h"

void
log_keep_order(struct log *log, const struct log_prefix *prefix)
{
    lock_take(&log->lock);
    if (!log->order.is_on) {
        log->order = (struct order){
            .is_on = true,
            .is_due = true,
            .start = {.boot = prefix->boot,
                      .synced = prefix->cut,
                      .base = prefix->base,
                      .loss = prefix->loss},
            .unordered_id = log->current != NULL ? log->current->id : 0};
        /* A cut is an offset, and thinning moves frames. */
        for (uint32_t i = 0; i < log->count; i++) {
            if (log->segments[i]->state == OLD &&
                !log_prefix_keeps_segment(prefix, log->segments[i]->id))
                log->segments[i]->thin_from = UINT64_MAX;
        }
        if (log->current == NULL) {
            log->remove_below = prefix->base;
            log->remove_when = UINT64_MAX; /* set with the first mark */
        }
        atomic_store(&log->wants_thread, true);
    }
    lock_drop(&log->lock);
}

void
log_begin_filling(struct log *log)
{
    lock_take(&log->lock);
    ASSERT(log->order.started_at == 0);
    log->order.began_filling = log->order.is_on;
    lock_drop(&log->lock);
}

/* Once an adopted segment may go, recovery needs the later frames. */
static bool
is_filling(const struct log *log)
{
    return log->order.began_filling && log->remove_below == 0;
}

bool
log_is_filling(struct log *log)
{
    bool is;

    lock_take(&log->lock);
    is = is_filling(log);
    lock_drop(&log->lock);
    return is;
}

/* ---- marks ---- */

uint8_t
log_order_flags(const struct log *log)
{
    return log->order.is_on && (log_is_missing(log) || is_filling(log))
               ? LOG_MARK_MISSING
               : 0;
}

static struct log_frame
frame_of(const struct log *log, uint8_t flags, struct bytes payload)
{
    return (struct log_frame){.slot = LOG_ANY_SLOT,
                              .kind = LOG_KIND_MARK,
                              .flags = flags | log_order_flags(log),
                              .payload = payload};
}

/* A segment always keeps space for its END. */
static bool
fits(const struct log *log, const struct log_frame *frame)
{
    const struct segment *current = log->current;

    return current != NULL && current->id != log->order.unordered_id &&
           current->size - current->used >=
               2 * LOG_FRAME_BYTES + frame->payload.size;
}

/* Borrow the space of END, so that a process that is killed on a full disk
 * still leaves the mark. END replaces it and has the same flag. */
static void
put_in_reserve(struct log *log, const struct log_frame *frame)
{
    const struct segment *current = log->current;
    char encoded[LOG_FRAME_BYTES];
    const struct bytes head = {encoded, sizeof(encoded)};

    frame_put(encoded, current->salt, current->used, frame,
              frame_check(frame->payload));
    (void)log->writer(log->writer_self, current->id, current->memory,
                      current->used, &head, &frame->payload);
}

bool
log_order_catch_up(struct log *log)
{
    struct order *order = &log->order;
    struct log_frame frame = frame_of(log, 0, bytes_of(NULL, 0));
    bool is_start = order->started_at == 0;
    char payload[LOG_MARK_BYTES];

    if (log->write_error != 0 || log->current == NULL) return false;
    if (is_start) {
        log_mark_write(&order->start, payload);
        frame =
            frame_of(log, LOG_MARK_START, bytes_of(payload, LOG_MARK_BYTES));
    }
    if (!fits(log, &frame) && !log_switch(log, 0)) {
        if (!is_start) put_in_reserve(log, &frame);
        return false;
    }
    if (!log_put_in(log, log->current, &frame)) return false;
    order->is_due = false;
    if (is_start) {
        order->started_at = log->must_sync = log->position;
        if (log->remove_when == UINT64_MAX) log->remove_when = log->position;
        atomic_store(&log->wants_thread, true);
    }
    return true;
}

void
log_order_missed(struct log *log)
{
    if (!log->order.is_on) return;
    log->order.is_due = true;
    (void)log_order_catch_up(log);
}

bool
log_order_copied(struct log *log, uint64_t place)
{
    char payload[8];
    struct log_frame frame;

    if (!log->order.is_on) return true;
    bytes_put_little(payload, place, sizeof(payload));
    frame = frame_of(log, LOG_MARK_COPIED, bytes_of(payload, sizeof(payload)));
    return log_put(log, &frame, frame_check(frame.payload), NULL, 0) != 0;
}

/* Return log_synced() as a place, or 0 if its segment has been removed. */
static uint64_t
synced_place(const struct log *log)
{
    uint64_t synced = log_synced(log);
    uint32_t i;

    for (i = log->count; i > 0; i--) {
        const struct segment *segment = log->segments[i - 1];

        /* adopted and spare segments have no salt */
        if (segment->salt == 0 && segment->state == OLD) break;
        if (segment->salt != 0 && segment->used > 0 && segment->base < synced)
            return log_place(segment->id,
                             LOG_HEAD_BYTES + synced - segment->base);
    }
    return 0;
}

static struct log_frame
present_mark(const struct log *log, uint8_t flags, char out[LOG_MARK_BYTES])
{
    /* Recovery never cuts below a place that is called synced. */
    const struct log_mark mark = {.boot = log->order.start.boot,
                                  .synced =
                                      is_filling(log) ? 0 : synced_place(log),
                                  .base = log->remove_below};

    log_mark_write(&mark, out);
    return frame_of(log, flags, bytes_of(out, LOG_MARK_BYTES));
}

void
log_order_mark(struct log *log, uint8_t flags)
{
    char payload[LOG_MARK_BYTES];
    struct log_frame frame;

    if (!log->order.is_on) return;
    if ((flags & LOG_MARK_STOP) && is_filling(log)) flags |= LOG_MARK_UNFILLED;
    frame = present_mark(log, flags, payload);
    (void)log_put(log, &frame, frame_check(frame.payload), NULL, 0);
}

void
log_order_before_sync(struct log *log)
{
    struct order *order = &log->order;
    char payload[LOG_MARK_BYTES];
    struct log_frame frame;

    if (!order->is_on || order->is_due || log->write_error != 0) return;
    frame = present_mark(log, 0, payload);
    if (!fits(log, &frame) || (order->marked_id == log->current->id &&
                               order->marked_synced == log_synced(log)))
        return;
    order->marked_id = log->current->id;
    order->marked_synced = log_synced(log);
    (void)log_put_in(log, log->current, &frame);
}

/* ---- appending ---- */

static bool
has_started(const struct log *log)
{
    return log->order.started_at != 0 &&
           log_synced(log) >= log->order.started_at;
}

bool
log_has_started(struct log *log)
{
    bool has;

    lock_take(&log->lock);
    has = has_started(log);
    lock_drop(&log->lock);
    return has;
}

bool
log_is_covered(struct log *log)
{
    bool is;

    lock_take(&log->lock);
    is = has_started(log) && !log_is_missing(log) &&
         log->lost_cap.from == UINT64_MAX;
    lock_drop(&log->lock);
    return is;
}

static void
mark_step(struct log *log, uint8_t flag)
{
    struct log_frame frame;

    lock_take(&log->lock);
    frame = frame_of(log, flag, bytes_of(NULL, 0));
    (void)log_put(log, &frame, frame_check(frame.payload), NULL, 0);
    lock_drop(&log->lock);
}

void
log_begin_step(struct log *log)
{
    mark_step(log, LOG_MARK_BEGIN);
}

void
log_end_step(struct log *log)
{
    mark_step(log, LOG_MARK_COMMIT);
}

struct log_receipt
log_append_or_owe(struct log *log, const struct log_frame *frame)
{
    bool is_too_large = frame->payload.size > UINT32_MAX - 2 * PAGE;
    uint32_t check = is_too_large ? 0 : frame_check(frame->payload);
    struct log_receipt receipt = {0};

    ASSERT(log->order.is_on);
    lock_take(&log->lock);
    if (is_too_large) {
        log_miss(log, NULL, 0);
    } else {
        receipt.place = log_put(log, frame, check, NULL, 0);
    }
    log->order.debts += receipt.place == 0;
    receipt.until = log_position(log);
    lock_drop(&log->lock);
    return receipt;
}

void
log_repay(struct log *log, uint64_t count)
{
    lock_take(&log->lock);
    ASSERT(log->order.debts >= count);
    log->order.debts -= count;
    lock_drop(&log->lock);
}
