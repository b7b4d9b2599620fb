/*
 * Appending. Under the lock, some ten nanoseconds: room is taken, small frames
 * are copied. Large ones are copied outside; `copying` has where they begin,
 * and no sync goes past the first.
 */
#include "storage/log/inside.h"

#include "base/memory.h"

#include <errno.h>
#include <string.h>

static int
copy_to_memory(void *self, uint64_t id, char *memory, uint64_t at,
               const struct bytes *head, const struct bytes *body)
{
    (void)self;
    (void)id;
    if (body->size > 0)
        memcpy(memory + at + head->size, body->data, body->size);
    memcpy(memory + at, head->data, head->size);
    return 0;
}

struct log *
log_new(const struct log_config *config)
{
    struct log *log = mem_try_aligned(sizeof(*log), 64);

    ASSERT(log != NULL && config->next_id > 0);
    ASSERT(config->segment_bytes > 2 * PAGE);
    memset(log, 0, sizeof(*log));
    log->next_id = config->next_id;
    log_growth_init(log, config);
    log->writer = copy_to_memory;
    atomic_init(&log->failed_at, LOG_NO_FAILURE);
    log->stats.damage = config->damage;
    log->ahead = AHEAD_LEAST;
    log->disk_free = UINT64_MAX;
    log->wait_above = log->wait_bytes = config->wait_bytes;
    log->write_max = config->wait_bytes > 0 ? config->wait_bytes : UINT64_MAX;
    log->rng.state = config->seed;
    log->position = log->began_at = log->tried = config->position;
    atomic_init(&log->published, config->position);
    atomic_init(&log->synced, config->position);
    log->missed_cap.from = log->lost_cap.from = UINT64_MAX;
    atomic_init(&log->policy, (uint32_t)config->policy);
    return log;
}

void
log_free(struct log *log)
{
    uint32_t i;

    if (log == NULL) return;
    for (i = 0; i < log->count; i++)
        mem_free(log->segments[i]);
    buf_deinit(&log->clean.remnant);
    mem_free(log->segments);
    mem_free(log);
}

struct segment *
log_add_segment(struct log *log, uint64_t id)
{
    struct segment *segment = mem_must_zero(sizeof(*segment));

    if (log->count == log->room) {
        log->room = log->room > 0 ? 2 * log->room : 16;
        log->segments =
            mem_must_array(log->segments, log->room, sizeof(struct segment *));
    }
    ASSERT(log->count == 0 || log->segments[log->count - 1]->id < id);
    log->segments[log->count++] = segment;
    segment->id = id;
    return segment;
}

void
log_count_closed(struct log *log)
{
    struct closed *closed = &log->closed;

    while (closed->count < log->count &&
           log->segments[closed->count]->state == OLD) {
        closed->used += log->segments[closed->count]->used;
        closed->size += log->segments[closed->count++]->size;
    }
}

uint32_t
log_find(const struct log *log, uint64_t id)
{
    uint32_t low = 0, high = log->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (log->segments[middle]->id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t
log_next_id(const struct log *log)
{
    return log->next_id;
}

void
log_adopt(struct log *log, uint64_t id, uint64_t bytes, bool has_end)
{
    struct segment *segment = log_add_segment(log, id);

    ASSERT(id < log->next_id);
    segment->size = segment->used = segment->synced = bytes;
    segment->state = OLD;
    segment->has_end = has_end;
    log->stats.base_bytes += bytes;
    log_growth_adopt(log, bytes);
    log_count_closed(log);
}

void
log_set_policy(struct log *log, enum log_policy policy)
{
    atomic_store(&log->policy, (uint32_t)policy);
    atomic_store(&log->wants_thread, true);
}

void
log_set_writer(struct log *log, log_writer *writer, void *self)
{
    log->writer = writer;
    log->writer_self = self;
}

void
log_set_releaser(struct log *log, log_releaser *releaser)
{
    log->releaser = releaser;
}

/* ---- writing to a segment ---- */

static NOINLINE void
fail_write(struct log *log, int error)
{
    log->write_error = error;
    atomic_store(&log->error, error);
    if (log_failed_at(log) == LOG_NO_FAILURE)
        atomic_store(&log->failed_at, log_position(log));
    atomic_store(&log->wants_thread, true);
    log_judge(log);
}

static inline bool
write_bytes(struct log *log, const struct segment *segment, uint64_t at,
            struct bytes head, struct bytes body)
{
    int error = log->writer(log->writer_self, segment->id, segment->memory, at,
                            &head, &body);

    if (UNLIKELY(error != 0)) fail_write(log, error);
    return error == 0;
}

/* Append the frame's head and `body`, and reserve the rest of its payload. */
static inline bool
write_frame(struct log *log, struct segment *segment,
            const struct log_frame *frame, uint32_t check, struct bytes body)
{
    char head[LOG_FRAME_BYTES];

    frame_put(head, segment->salt, segment->used, frame, check);
    if (!write_bytes(log, segment, segment->used, bytes_of(head, sizeof(head)),
                     body))
        return false;
    segment->used += LOG_FRAME_BYTES + frame->payload.size;
    log->position += LOG_FRAME_BYTES + frame->payload.size;
    return true;
}

bool
log_put_in(struct log *log, struct segment *segment,
           const struct log_frame *frame)
{
    return write_frame(log, segment, frame, frame_check(frame->payload),
                       frame->payload);
}

/* ---- appending ---- */

struct segment *
log_spare(const struct log *log)
{
    struct segment *first = NULL;
    uint32_t i = log->count;

    while (i > 0 && log->segments[i - 1]->state == SPARE)
        first = log->segments[--i];
    return first;
}

bool
log_end_segment(struct log *log, struct segment *segment)
{
    const struct log_frame end = {.kind = LOG_KIND_END,
                                  .flags = log_order_flags(log)};

    segment->has_end = log_put_in(log, segment, &end);
    return segment->has_end;
}

bool
log_switch(struct log *log, uint64_t size)
{
    struct segment *next = log_spare(log);
    char head[LOG_HEAD_BYTES];

    if (next == NULL || log->is_closing || log->write_error != 0) return false;
    if (next->size - LOG_HEAD_BYTES - LOG_FRAME_BYTES < size) {
        if (size > log->wanted) log->wanted = size;
        return false;
    }
    next->salt = rng_next(&log->rng) | 1;
    frame_put_head(head, next->id, next->salt);
    frame_track_head(head);
    if (log->order.is_on) {
        uint64_t id = log->current != NULL ? log->current->id : 0;

        frame_order_head(head, id != log->order.unordered_id ? id : 0);
    }
    if (!write_bytes(log, next, 0, bytes_of(head, sizeof(head)),
                     bytes_of(NULL, 0)))
        return false;
    if (log->current != NULL) {
        if (!log_end_segment(log, log->current)) return false;
        log->current->state = FULL;
    }
    next->used = LOG_HEAD_BYTES;
    next->base = log->position;
    next->state = CURRENT;
    log->current = next;
    log_look_behind(log);
    atomic_store_explicit(&log->wants_thread, true, memory_order_relaxed);
    return true;
}

static bool
has_room(const struct segment *segment, uint64_t size)
{
    return segment != NULL &&
           segment->size - segment->used >= size + LOG_FRAME_BYTES;
}

NOINLINE void
log_miss(struct log *log, const uint16_t *slots, uint32_t count)
{
    bool was_missing = log_is_missing(log);
    uint32_t i;

    if (log->missed_cap.from == UINT64_MAX)
        log->missed_cap.from = log->position;
    log->missed_cap.until = UINT64_MAX;
    log->stats.missed++;
    for (i = 0; i < count; i++) {
        uint64_t *word = &log->missed_slots[slots[i] / 64];
        uint64_t bit = UINT64_C(1) << slots[i] % 64;

        if (!(*word & bit)) log->missed_count++;
        *word |= bit;
    }
    if (!was_missing) log_order_missed(log);
    /* whoever waits for it waits for more than there is */
    atomic_store_explicit(&log->published, log->position + 1,
                          memory_order_release);
    atomic_store(&log->wants_thread, true);
}

/*
 * Copies a large frame without the lock, which the
 * caller holds and gets back. Others append behind it meanwhile, so a process
 * that ends now leaves a hole: its head says so until the rest is there.
 */
static bool
copy_outside(struct log *log, struct segment *segment,
             const struct log_frame *frame, uint32_t check)
{
    const struct log_frame open = {.kind = LOG_KIND_OPEN,
                                   .payload = frame->payload};
    uint64_t at = segment->used, position = log->position;
    char encoded[LOG_FRAME_BYTES];
    const struct bytes head = {encoded, sizeof(encoded)};
    uint32_t i;
    int error;

    if (!write_frame(log, segment, &open, 0, bytes_of(NULL, 0))) return false;
    atomic_store_explicit(&log->published, log->position, memory_order_release);
    frame_put(encoded, segment->salt, at, frame, check);
    log->copying[log->copy_count++] = position;
    lock_drop(&log->lock);
    error = log->writer(log->writer_self, segment->id, segment->memory, at,
                        &head, &frame->payload);
    lock_take(&log->lock);
    for (i = 0; log->copying[i] != position; i++)
        ;
    log->copying[i] = log->copying[--log->copy_count];
    if (error != 0) fail_write(log, error);
    return error == 0 && log_order_copied(log, log_place(segment->id, at));
}

static inline bool
copy_frame(struct log *log, struct segment *segment,
           const struct log_frame *frame, uint32_t check)
{
    if (UNLIKELY(frame->payload.size > COPY_UNDER_LOCK &&
                 log->copy_count < COPIES_MAX))
        return copy_outside(log, segment, frame, check);
    if (!write_frame(log, segment, frame, check, frame->payload)) return false;
    atomic_store_explicit(&log->published, log->position, memory_order_release);
    return true;
}

/* The thread sleeps while all is synced, or while memory ahead is ready. */
static bool
is_to_wake(const struct log *log, const struct segment *segment)
{
    if (!log_is_unsynced(segment) &&
        atomic_load_explicit(&log->policy, memory_order_relaxed) !=
            LOG_SYNC_NO) {
        return true;
    }
    return segment->used + TOUCH_BYTES / 2 > segment->touched &&
           segment->touched < segment->size;
}

/* Room for a frame of `size` bytes; NULL: there is none. */
static struct segment *
find_room(struct log *log, uint64_t size)
{
    if (UNLIKELY(log->write_error != 0)) return NULL;
    if (UNLIKELY(log->order.is_due) && !log_order_catch_up(log)) return NULL;
    if (UNLIKELY(!has_room(log->current, size)) && !log_switch(log, size))
        return NULL;
    if (UNLIKELY(is_to_wake(log, log->current)))
        atomic_store_explicit(&log->wants_thread, true, memory_order_relaxed);
    return log->current;
}

/* Return false if the frame is missed. Pages are released first, because the
 * segment may be closed as soon as a large frame has been copied. */
static inline bool
put_frame(struct log *log, struct segment *segment,
          const struct log_frame *frame, uint32_t check)
{
    uint64_t end = segment->used + LOG_FRAME_BYTES + frame->payload.size;

    if (log->releaser != NULL && log_is_release_due(segment->used, end))
        log->releaser(bytes_of(segment->memory, segment->used));
    return copy_frame(log, segment, frame, check);
}

uint64_t
log_put(struct log *log, const struct log_frame *frame, uint32_t check,
        const uint16_t *slots, uint32_t slot_count)
{
    struct segment *segment = find_room(
        log, LOG_FRAME_BYTES + log_payload_room(log, frame->payload.size));
    uint64_t at = segment != NULL ? segment->used : 0;

    if (UNLIKELY(segment == NULL || !put_frame(log, segment, frame, check))) {
        log_miss(log, slots, slot_count);
        log_judge(log);
        return 0;
    }
    if (UNLIKELY(log->has_failed_make)) log_judge(log);
    if (UNLIKELY(segment->size - segment->used <
                 log->segment_bytes / LATE_SHARE)) {
        log_look_behind(log);
    }
    if (UNLIKELY(log_is_sync_urgent(log))) {
        log_look_behind(log);
        if (!log->was_sync) /* otherwise the thread is awake */
            atomic_store_explicit(&log->wants_thread, true,
                                  memory_order_relaxed);
    }
    return log_place(segment->id, at + LOG_FRAME_BYTES);
}

uint64_t
log_append(struct log *log, const struct log_frame *frame,
           const uint16_t *slots, uint32_t slot_count)
{
    uint32_t check = frame_check(frame->payload);
    uint64_t place;

    ASSERT(frame->payload.size <= UINT32_MAX - PAGE);
    lock_take(&log->lock);
    place = log_put(log, frame, check, slots, slot_count);
    lock_drop(&log->lock);
    return place;
}

/* ---- what others ask ---- */

uint64_t
log_position(const struct log *log)
{
    return atomic_load_explicit(&log->published, memory_order_acquire);
}

uint64_t
log_synced(const struct log *log)
{
    return atomic_load_explicit(&log->synced, memory_order_acquire);
}

bool
log_may_write(const struct log *log)
{
    return !atomic_load_explicit(&log->is_refusing, memory_order_relaxed);
}

bool
log_has_lost(const struct log *log)
{
    return atomic_load(&log->has_lost);
}

uint64_t
log_failed_at(const struct log *log)
{
    return atomic_load_explicit(&log->failed_at, memory_order_acquire);
}

bool
log_may_grow(const struct log *log)
{
    return !atomic_load_explicit(&log->refuses_growth, memory_order_relaxed);
}

bool
log_makes_room(const struct log *log)
{
    return atomic_load_explicit(&log->makes_room, memory_order_relaxed);
}

bool
log_is_congested(const struct log *log)
{
    return atomic_load_explicit(&log->is_congested, memory_order_relaxed);
}

bool
log_is_behind(const struct log *log)
{
    return atomic_load_explicit(&log->is_behind, memory_order_relaxed) ||
           log_is_congested(log);
}

int
log_error(const struct log *log)
{
    return atomic_load_explicit(&log->error, memory_order_relaxed);
}

const char *
log_error_text(const struct log *log)
{
    int error = log_error(log);

    switch (error != 0 ? error : atomic_load(&log->large_error)) {
    case 0: return "Success";
    case ENOSPC: return "No space left on device";
    case EIO: return "Input/output error";
    case EDQUOT: return "Disk quota exceeded";
    case EROFS: return "Read-only file system";
    case EACCES: return "Permission denied";
    case ENOENT: return "No such file or directory";
    case EFBIG: return "File too large";
    default: return "disk error, see the server log";
    }
}

bool
log_is_strict(const struct log *log)
{
    return atomic_load_explicit(&log->policy, memory_order_relaxed) ==
           LOG_SYNC_ALWAYS;
}

void
log_ask_sync(struct log *log)
{
    atomic_store(&log->wants_thread, true);
}

void
log_force_sync(struct log *log)
{
    lock_take(&log->lock);
    log->must_sync = log->position;
    lock_drop(&log->lock);
    log_ask_sync(log);
}

bool
log_wants_thread(struct log *log)
{
    return atomic_load_explicit(&log->wants_thread, memory_order_relaxed) &&
           atomic_exchange(&log->wants_thread, false);
}
