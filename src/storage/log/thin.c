/*
 * Remnants go only as the oldest segment. When they take too much space or too
 * many files, the cold segments before them are copied after all. Thinning goes
 * on between those copies, so that writers get space meanwhile.
 */
#include "storage/log/thin.h"

#include "base/err.h"
#include "storage/log/inside.h"

enum {
    GRADES = 16,       /* of a segment's live share */
    COLD_GRADE = 4,    /* below it, the oldest segment is cheap to clean */
    REMNANTS_EACH = 8, /* for each other segment */
    REMNANTS_MAX = 16 * 1024,
    COPY_TURNS = 3,   /* one turn in so many thins while cold data is copied */
    REMOVE_TURNS = 8, /* likewise while remnants are removed */
};

struct census {
    uint64_t best_id, best_grade;
    uint64_t free_bytes; /* that thinning could gain */
    uint64_t remnants, remnant_bytes;
};

static bool
is_remnant(const struct log *log, const struct segment *segment)
{
    return segment->size <= log->segment_bytes / LOG_REMNANT_SHARE;
}

static bool
may_thin(const struct log *log, const struct segment *segment)
{
    return segment->state == OLD && segment->has_end &&
           segment->id >= log->remove_below &&
           segment->thin_from <= log->next_id;
}

static uint64_t
grade_of(const struct segment *segment, log_estimator *estimate,
         const void *self)
{
    return min_u64(estimate(self, segment->id) * GRADES / (segment->size + 1),
                   GRADES);
}

static struct census
take_census(const struct log *log, log_estimator *estimate, const void *self)
{
    struct census census = {.best_grade = GRADES};

    for (uint32_t i = 1; i < log->count; i++) {
        const struct segment *segment = log->segments[i];
        uint64_t grade = grade_of(segment, estimate, self);

        if (is_remnant(log, segment)) {
            census.remnants++;
            census.remnant_bytes += segment->size;
        } else if (may_thin(log, segment) && grade < GRADES / 2) {
            census.free_bytes += segment->size;
            if (grade >= census.best_grade) continue;
            census.best_id = segment->id;
            census.best_grade = grade;
        }
    }
    return census;
}

static bool
prefers_thinning(const struct log *log, const struct census *census,
                 uint64_t oldest_grade)
{
    uint64_t many = min_u64(REMNANTS_EACH * (log->count - census->remnants),
                            REMNANTS_MAX / 2);

    if (census->remnants >= REMNANTS_MAX) return false;
    if (is_remnant(log, log->segments[0]))
        return log_is_behind(log) && log->stats.cleaned % REMOVE_TURNS == 0;
    if (oldest_grade < COLD_GRADE || 2 * census->best_grade >= oldest_grade)
        return false;
    return (census->remnants < many &&
            census->remnant_bytes < 2 * census->free_bytes) ||
           log->stats.cleaned % COPY_TURNS == 0;
}

uint64_t
log_thin_choose(struct log *log, log_estimator *estimate, const void *self)
{
    uint64_t id = 0;

    lock_take(&log->lock);
    /* A full disk keeps space only for cleaning the oldest. */
    if (log->count > 0 && log->clean.id == 0 && log_error(log) == 0 &&
        log->remove_below <= log->segments[0]->id) {
        struct census census = take_census(log, estimate, self);

        if (prefers_thinning(log, &census,
                             grade_of(log->segments[0], estimate, self)))
            id = census.best_id;
    }
    lock_drop(&log->lock);
    return id;
}

int
log_thin_begin(struct log *log, uint64_t id)
{
    int err = ERR_STATE;
    struct segment *segment;
    uint32_t at;

    lock_take(&log->lock);
    at = log_find(log, id);
    segment = at > 0 && at < log->count ? log->segments[at] : NULL;
    if (segment != NULL && segment->id == id && may_thin(log, segment) &&
        log->clean.id == 0 && log->link_below == 0) {
        segment->thin_from = 2 * log->next_id - id; /* at twice its age */
        log->clean = (struct cleaning){
            .id = id, .size = segment->size, .must_end = true};
        err = ERR_OK;
    }
    lock_drop(&log->lock);
    atomic_store(&log->wants_thread, true);
    return err;
}

struct buf *
log_thin_remnant(struct log *log)
{
    return &log->clean.remnant;
}

void
log_thin_end(struct log *log)
{
    struct cleaning *clean = &log->clean;

    lock_take(&log->lock);
    ASSERT(clean->remnant.used >= LOG_HEAD_BYTES + LOG_FRAME_BYTES);
    clean->is_in_use = clean->lacks_room = false;
    clean->is_over = clean->is_thinned = true;
    log_order_mark(log, 0);
    clean->replace_when = log_position(log); /* what was missed included */
    log->must_sync = log->position;
    log->stats.cleaned++;
    lock_drop(&log->lock);
    atomic_store(&log->wants_thread, true);
}
