#include "storage/log/summary.h"

void
log_summary_deinit(struct log_summary *summary)
{
    buf_deinit(&summary->marks);
    buf_deinit(&summary->step);
    buf_deinit(&summary->sync);
}

static void
put_mark(struct buf *out, size_t offset, const struct log_frame *frame)
{
    wire_put_u32(out, (uint32_t)offset);
    wire_put_u8(out, frame->flags);
    wire_put_u8(out, (uint8_t)frame->payload.size);
    wire_put_raw(out, frame->payload);
}

uint32_t
log_summary_read(struct wire_reader *marks, struct log_frame *frame)
{
    uint32_t offset = wire_u32(marks);

    *frame = (struct log_frame){.kind = LOG_KIND_MARK, .flags = wire_u8(marks)};
    frame->payload = wire_take(marks, wire_u8(marks));
    return offset;
}

static void
add_mark(struct log_summary *summary, size_t offset,
         const struct log_frame *frame)
{
    bool is_missing = frame->flags & LOG_MARK_MISSING;
    uint8_t flags = frame->flags & (uint8_t)~LOG_MARK_MISSING;
    struct log_mark mark;
    bool is_full = log_mark_read(frame->payload, &mark);
    bool is_same = summary->marks.used > 0 && summary->is_missing == is_missing;
    struct buf *out = &summary->marks;

    summary->has_last &= is_same;
    if (is_same && (flags == LOG_MARK_BEGIN || flags == LOG_MARK_COMMIT)) {
        out = &summary->step;
        out->used = 0;
    } else if (is_full && flags == 0 && summary->has_last &&
               mark.base == summary->last.base &&
               mark.synced >= summary->last.synced) {
        out = &summary->sync;
        out->used = 0;
    } else {
        wire_put_raw(out, buf_bytes(&summary->step));
        wire_put_raw(out, buf_bytes(&summary->sync));
        summary->step.used = summary->sync.used = 0;
    }
    put_mark(out, offset, frame);
    summary->is_missing = is_missing;
    if (!is_full) return;
    summary->last = mark;
    summary->has_last = true;
}

bool
log_summary_add(struct log_summary *summary, const struct log_reader *reader,
                const struct log_frame *frame)
{
    if (reader->frame_at !=
            (summary->end != 0 ? summary->end : LOG_HEAD_BYTES) ||
        frame->kind == LOG_KIND_OPEN || !log_reader_is_ok(reader, frame))
        return false;
    summary->end = reader->at;
    if (frame->kind != LOG_KIND_MARK && frame->kind != LOG_KIND_END)
        return true;
    if (frame->payload.size > UINT8_MAX) return false;
    add_mark(summary, reader->frame_at, frame);
    return true;
}
