/*
 * The scan lists what interrupts or restores the order of frames. Which of
 * these events matter is known only at the end, because a later mark may show
 * that they were synced, void, or in an obsolete segment.
 */
#include "storage/log/prefix.h"

#include "base/err.h"
#include "storage/log/log.h"
#include "storage/log/summary.h"

enum event_kind {
    EVENT_GAP,     /* from `place` up to `value` */
    EVENT_OPEN,    /* a frame whose copy was not seen to end */
    EVENT_MISSING, /* later frames may depend on one that was missed */
    EVENT_HEALED,  /* all missed frames have been made up for */
    EVENT_BASE,    /* the segments below `value` have been replaced */
};

struct event {
    enum event_kind kind;
    uint64_t place, value;
    uint64_t step; /* that was open then, or 0 */
};

/* A process run began at `place`, and declared the frames from `cut` on void.
 */
struct start {
    uint64_t cut, place;
    enum log_loss loss;
};

void
log_prefix_deinit(struct log_prefix *prefix)
{
    buf_deinit(&prefix->starts);
    buf_deinit(&prefix->events);
}

static struct event *
events_of(const struct log_prefix *prefix, size_t *count)
{
    *count = prefix->events.used / sizeof(struct event);
    return (void *)prefix->events.data;
}

static const struct start *
starts_of(const struct log_prefix *prefix, size_t *count)
{
    *count = prefix->starts.used / sizeof(struct start);
    return (const void *)prefix->starts.data;
}

/* ---- scanning ---- */

static void
add_event(struct log_prefix *prefix, enum event_kind kind, uint64_t place,
          uint64_t value)
{
    const struct event event = {kind, place, value, prefix->step};

    buf_must_add(&prefix->events, &event, sizeof(event));
    /* The end of the step may be among the frames that are absent. */
    if (kind == EVENT_GAP || kind == EVENT_HEALED) prefix->step = 0;
}

/* The new run has judged all that came before. Only gaps in the frames that it
 * kept still matter, because they are damage. */
static void
scan_start(struct log_prefix *prefix, const struct log_mark *mark,
           uint64_t place)
{
    const struct start start = {min_u64(mark->synced, place), place,
                                mark->loss};
    size_t count, kept = 0, i;
    struct event *events = events_of(prefix, &count);

    for (i = 0; i < count; i++) {
        if (events[i].kind != EVENT_GAP || events[i].place >= start.cut)
            continue;
        events[kept] = events[i];
        events[kept++].value = min_u64(events[i].value, start.cut);
    }
    prefix->events.used = kept * sizeof(*events);
    buf_must_add(&prefix->starts, &start, sizeof(start));
    prefix->synced = place;
    prefix->base = prefix->last_base = min_u64(mark->base, place >> 32);
    prefix->stop = prefix->step = 0;
    prefix->is_missing = false;
}

/*
 * An OPEN frame is harmless while its writer was still copying it, with its
 * locks held: no later frame depends on it. If the copy had ended, the disk has
 * lost the page with the final header.
 */
static void
scan_copied(struct log_prefix *prefix, uint64_t place)
{
    size_t count;
    struct event *events = events_of(prefix, &count);

    while (count-- > 0 && events[count].place >= place) {
        if (events[count].kind == EVENT_OPEN && events[count].place == place)
            events[count].kind = EVENT_GAP;
    }
}

static void
scan_mark(struct log_prefix *prefix, const struct log_frame *frame,
          uint64_t place)
{
    bool is_missing = frame->flags & LOG_MARK_MISSING;
    struct log_mark mark;

    if (log_mark_read(frame->payload, &mark)) {
        if (frame->flags & LOG_MARK_START) scan_start(prefix, &mark, place);
        if (frame->flags & LOG_MARK_STOP) {
            prefix->stop = place;
            prefix->is_unfilled = frame->flags & LOG_MARK_UNFILLED;
        }
        prefix->last_boot = mark.boot;
        prefix->synced = max_u64(prefix->synced, min_u64(mark.synced, place));
        if (!is_missing && mark.base > prefix->last_base &&
            mark.base <= place >> 32) {
            prefix->last_base = mark.base;
            add_event(prefix, EVENT_BASE, place, mark.base);
        }
    }
    if ((frame->flags & LOG_MARK_COPIED) && frame->payload.size == 8)
        scan_copied(prefix, bytes_little(frame->payload.data, 8));
    if (is_missing != prefix->is_missing)
        add_event(prefix, is_missing ? EVENT_MISSING : EVENT_HEALED, place, 0);
    prefix->is_missing = is_missing;
    if (frame->flags & LOG_MARK_BEGIN) prefix->step = place;
    if (frame->flags & LOG_MARK_COMMIT) prefix->step = 0;
}

/* `is_linked`: no frame can be absent between prefix->end and this segment.
 * Otherwise those frames lie below `link`. */
static void
scan_frames(struct log_prefix *prefix, struct log_reader *reader,
            bool is_linked, uint64_t link)
{
    size_t expected = LOG_HEAD_BYTES;
    struct log_frame frame;

    while (log_reader_next_any(reader, &frame)) {
        uint64_t place = log_place(reader->id, reader->frame_at);
        uint64_t end = log_place(reader->id, reader->at);

        if (reader->frame_at != expected) {
            add_event(prefix, EVENT_GAP, prefix->end, place);
        } else if (!is_linked) {
            add_event(prefix, EVENT_GAP, prefix->end, link);
        }
        if (frame.kind == LOG_KIND_OPEN) {
            add_event(prefix, EVENT_OPEN, place, end);
        } else if (!log_reader_is_ok(reader, &frame)) {
            add_event(prefix, EVENT_GAP, place, end);
        } else if (frame.kind == LOG_KIND_MARK || frame.kind == LOG_KIND_END) {
            scan_mark(prefix, &frame, place);
        }
        is_linked = true;
        expected = reader->at;
        prefix->end = end;
    }
    if (reader->is_ended) prefix->ended_id = reader->id;
}

static void
scan_summary(struct log_prefix *prefix, uint64_t id, struct bytes summary)
{
    struct wire_reader marks = wire_reader(summary);

    while (!wire_is_done(&marks)) {
        struct log_frame frame;
        uint32_t offset = log_summary_read(&marks, &frame);

        if (marks.is_bad) return; /* the next segment's link shows a gap */
        scan_mark(prefix, &frame, log_place(id, offset));
        prefix->end = log_place(id, offset) + LOG_FRAME_BYTES;
    }
    prefix->ended_id = id;
}

/* With `summary`, only the segment's header is read. */
static void
scan_segment(struct log_prefix *prefix, uint64_t id, struct bytes segment,
             const struct bytes *summary)
{
    struct log_reader reader;
    uint64_t previous, link, ended_id = prefix->ended_id;
    bool is_hurt, is_linked;

    prefix->last_id = id;
    /* the next segment's link shows whether this one had frames */
    if (log_reader_init(&reader, segment, &is_hurt) != ERR_OK ||
        reader.salt == 0)
        return;
    if (!frame_head_is_ordered(segment.data, &previous) && !prefix->is_ordered)
        return;
    if (previous >= id) previous = 0;
    reader.id = id;
    is_linked = previous != 0 && previous == ended_id;
    if (!prefix->is_ordered) {
        prefix->is_ordered = true;
        prefix->end = log_place(previous != 0 ? previous : id, 0);
        is_linked = previous == 0;
    }
    prefix->ended_id = 0;
    link = previous != 0 ? log_place(previous, UINT32_MAX) : log_place(id, 0);
    if (summary == NULL) {
        scan_frames(prefix, &reader, is_linked, link);
        return;
    }
    if (!is_linked) add_event(prefix, EVENT_GAP, prefix->end, link);
    scan_summary(prefix, id, *summary);
}

void
log_prefix_scan(struct log_prefix *prefix, uint64_t id, struct bytes segment)
{
    scan_segment(prefix, id, segment, NULL);
}

void
log_prefix_scan_summary(struct log_prefix *prefix, uint64_t id,
                        struct bytes segment, struct bytes summary)
{
    scan_segment(prefix, id, segment, &summary);
}

void
log_prefix_note_synced(struct log_prefix *prefix, uint64_t bytes)
{
    if (prefix->stop != 0 && !prefix->is_unfilled &&
        prefix->stop >> 32 == prefix->last_id && (uint32_t)prefix->stop < bytes)
        prefix->synced = max_u64(prefix->synced, prefix->stop);
}

/* ---- judging ---- */

static bool
has_rebooted(const struct log_prefix *prefix)
{
    return prefix->boot == 0 || prefix->boot != prefix->last_boot;
}

struct cut {
    uint64_t place;
    uint64_t step; /* that is open there, or 0 */
    bool is_at_gap;
};

/* Return where the log must be cut if it begins with segment `base`. */
static struct cut
find_cut(const struct log_prefix *prefix, uint64_t base)
{
    uint64_t from = max_u64(prefix->synced, log_place(base, 0));
    struct cut cut = {prefix->end, prefix->step, false};
    const struct event *missing = NULL;
    size_t count, i;
    const struct event *events = events_of(prefix, &count);

    for (i = 0; i < count && !cut.is_at_gap; i++) {
        const struct event *event = &events[i];

        if (event->kind == EVENT_GAP && event->value > from) {
            cut = event->place < prefix->synced
                      ? (struct cut){prefix->synced, 0, true}
                      : (struct cut){event->place, event->step, true};
        }
        if (event->place < from) continue;
        if (event->kind == EVENT_MISSING && missing == NULL) missing = event;
        if (event->kind == EVENT_HEALED) missing = NULL;
    }
    if (missing == NULL || missing->place > cut.place) return cut;
    return (struct cut){missing->place, missing->step, cut.is_at_gap};
}

/* A base counts only if all frames from there to its mark are kept. */
static void
choose_base(struct log_prefix *prefix)
{
    size_t count;
    const struct event *events = events_of(prefix, &count);

    while (count-- > 0) {
        const struct event *event = &events[count];

        if (event->kind == EVENT_BASE &&
            find_cut(prefix, event->value).place > event->place) {
            prefix->base = event->value;
            return;
        }
    }
}

static bool
has_synced_gap(const struct log_prefix *prefix)
{
    size_t count, i;
    const struct event *events = events_of(prefix, &count);

    for (i = 0; i < count; i++) {
        if (events[i].kind == EVENT_GAP && events[i].place < prefix->synced &&
            events[i].value > log_place(prefix->base, 0))
            return true;
    }
    return false;
}

void
log_prefix_finish(struct log_prefix *prefix)
{
    struct cut cut;

    if (!prefix->is_ordered) {
        prefix->cut = UINT64_MAX;
        return;
    }
    choose_base(prefix);
    cut = find_cut(prefix, prefix->base);
    prefix->cut = cut.step != 0 ? cut.step : cut.place;
    if (has_synced_gap(prefix) || (cut.is_at_gap && !has_rebooted(prefix))) {
        prefix->loss = LOG_LOSS_DAMAGE;
    } else if (cut.place < prefix->end ||
               (has_rebooted(prefix) && prefix->stop == 0)) {
        prefix->loss = LOG_LOSS_UNSYNCED;
    }
    buf_deinit(&prefix->events);
}

/* ---- results ---- */

bool
log_prefix_is_snapshot(const struct log_prefix *prefix)
{
    return prefix->is_ordered && prefix->ended_id == prefix->last_id &&
           prefix->stop == 0;
}

uint64_t
log_prefix_open_segment(const struct log_prefix *prefix)
{
    uint64_t id = prefix->end >> 32;

    if (!prefix->is_ordered || prefix->stop != 0) return 0;
    return prefix->ended_id == id ? id + 1 : id;
}

uint64_t
log_prefix_scanned(const struct log_prefix *prefix)
{
    return prefix->end >> 32 == prefix->last_id ? (uint32_t)prefix->end : 0;
}

bool
log_prefix_keeps(const struct log_prefix *prefix, uint64_t place)
{
    size_t count, low = 0, high;
    const struct start *starts = starts_of(prefix, &count);

    if (place >> 32 < prefix->base || place >= prefix->cut) return false;
    for (high = count; low < high;) {
        size_t middle = low + (high - low) / 2;

        if (starts[middle].place > place) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low == count || place < starts[low].cut;
}

bool
log_prefix_keeps_segment(const struct log_prefix *prefix, uint64_t id)
{
    uint64_t first = log_place(id, LOG_HEAD_BYTES);
    size_t count;
    const struct start *starts = starts_of(prefix, &count);

    if (id < prefix->base || prefix->cut >> 32 <= id) return false;
    for (size_t i = 0; i < count; i++) {
        if (starts[i].cut >> 32 <= id && starts[i].place > first) return false;
    }
    return true;
}

enum log_loss
log_prefix_loss_since(const struct log_prefix *prefix, uint64_t place)
{
    enum log_loss loss = prefix->loss;
    size_t count;
    const struct start *starts = starts_of(prefix, &count);

    while (count-- > 0 && starts[count].place > place) {
        if (starts[count].loss > loss) loss = starts[count].loss;
    }
    return loss;
}
