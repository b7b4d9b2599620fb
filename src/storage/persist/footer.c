/*
 * A footer repeats a segment's frames in order, without the values that
 * recovery may leave on disk. With 1 KiB values it is a fifteenth of the
 * segment.
 *
 *     | head | frames ... | END | SHORT | ... | MARK | SHORT | its offset |
 *
 * The MARK is the summary of an ordered segment (log/summary.h).
 *
 * A segment that is mostly keys and headers gets no footer. Its first megabyte
 * is enough to tell.
 */
#include "storage/persist/footer.h"

#include "base/err.h"
#include "bus/wire.h"
#include "storage/log/log.h"
#include "storage/log/summary.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal_format.h"

#include <string.h>

enum {
    PIECE_BYTES = 64 * 1024, /* written at once */
    SHARE = 4,               /* no longer than this part of the segment */
    GLANCE_BYTES = 1024 * 1024,
    ROW_BYTES = 8, /* before each payload */
};

struct footer {
    struct log_reader reader;
    struct buf piece; /* a frame: its head is made in the end */
    struct log_summary summary;
    uint64_t at; /* where in the file it belongs */
    log_releaser *release;
    bool (*write)(void *self, uint64_t at, struct bytes bytes);
    void *self;
};

static void
begin_piece(struct footer *footer)
{
    static const char head[LOG_FRAME_BYTES];

    footer->piece.used = 0;
    buf_must_add(&footer->piece, head, sizeof(head));
}

static bool
end_piece(struct footer *footer)
{
    struct bytes piece = buf_bytes(&footer->piece);
    const struct log_frame frame = {
        .slot = LOG_ANY_SLOT,
        .kind = JOURNAL_SHORT,
        .payload = bytes_of(piece.data + LOG_FRAME_BYTES,
                            piece.size - LOG_FRAME_BYTES),
    };

    if (frame.payload.size == 0) return true;
    frame_put(footer->piece.data, footer->reader.salt, footer->at, &frame,
              frame_check(frame.payload));
    if (!footer->write(footer->self, footer->at, piece)) return false;
    footer->at += piece.size;
    begin_piece(footer);
    return true;
}

/* Up to here it is short enough. */
static bool
is_worth_it(const struct footer *footer)
{
    size_t read = footer->reader.at;
    uint64_t bytes =
        footer->at - footer->reader.bytes.size + footer->piece.used;

    return read < GLANCE_BYTES || bytes <= read / SHARE;
}

static bool
put_row(struct footer *footer, const struct log_frame *frame)
{
    struct buf *piece = &footer->piece;
    struct bytes payload = frame->payload;

    if (payload.size > PIECE_BYTES) return false;
    if (piece->used + ROW_BYTES + payload.size > PIECE_BYTES &&
        !end_piece(footer)) {
        return false;
    }
    wire_put_u16(piece, frame->slot);
    wire_put_u8(piece, frame->kind);
    wire_put_u8(piece, frame->flags);
    wire_put_u32(piece, (uint32_t)payload.size);
    buf_must_add(piece, payload.data, payload.size);
    return true;
}

/* With its place, and if possible without its value. */
static bool
put_object(struct footer *footer, struct log_frame frame)
{
    const struct log_reader *reader = &footer->reader;
    const struct bytes whole = frame.payload;
    uint64_t place =
        log_place(reader->id, (uint64_t)(whole.data - reader->bytes.data));
    char out[DISK_TIER_HEADER_MAX];
    struct journal_image image;
    struct object head;

    if (!journal_image(whole, &image)) return false;
    memcpy(&head, whole.data, sizeof(head));
    if (!(head.flags & OBJECT_PLACED)) return false;
    frame.payload = disk_tier_header_image(whole, image.key.size, place, out);
    if (frame.payload.size > 0) return put_row(footer, &frame);
    frame.payload = whole;
    if (!put_row(footer, &frame)) return false;
    memcpy(footer->piece.data + footer->piece.used - whole.size + sizeof(head) +
               object_lead(head.flags) - sizeof(place),
           &place, sizeof(place));
    return true;
}

static bool
put_frame(struct footer *footer, const struct log_frame *frame)
{
    struct journal_reader group = {frame->payload};
    struct log_frame inner;

    if (frame->kind == JOURNAL_OBJECT) return put_object(footer, *frame);
    if (frame->kind != JOURNAL_GROUP) return put_row(footer, frame);
    while (journal_next(&group, &inner)) {
        if (!put_frame(footer, &inner)) return false;
    }
    return group.rest.size == 0;
}

static bool
put_all(struct footer *footer)
{
    struct log_reader *reader = &footer->reader;
    struct log_frame frame;

    while (log_reader_next_any(reader, &frame)) {
        if (!log_summary_add(&footer->summary, reader, &frame) ||
            (frame.kind > LOG_KIND_MARK && !put_frame(footer, &frame)) ||
            !is_worth_it(footer)) {
            return false;
        }
        if (footer->release != NULL &&
            log_is_release_due(reader->frame_at, reader->at))
            footer->release(bytes_of(reader->bytes.data, reader->at));
    }
    return reader->is_ended;
}

/* It goes before the last SHORT, because readers pass over marks. */
static bool
put_summary(struct footer *footer)
{
    const struct log_frame frame = {.slot = LOG_ANY_SLOT,
                                    .kind = LOG_KIND_MARK,
                                    .payload =
                                        buf_bytes(&footer->summary.marks)};
    char head[LOG_FRAME_BYTES];
    uint64_t at = footer->at, previous;

    if (!frame_head_is_ordered(footer->reader.bytes.data, &previous))
        return true;
    frame_put(head, footer->reader.salt, at, &frame,
              frame_check(frame.payload));
    footer->at += sizeof(head) + frame.payload.size;
    return footer->piece.used > LOG_FRAME_BYTES &&
           footer->write(footer->self, at, bytes_of(head, sizeof(head))) &&
           footer->write(footer->self, at + sizeof(head), frame.payload);
}

uint64_t
footer_write(struct bytes segment, log_releaser *release,
             bool (*write)(void *self, uint64_t at, struct bytes bytes),
             void *self)
{
    struct footer footer = {
        .at = segment.size, .release = release, .write = write, .self = self};
    char last[LOG_FOOTER_BYTES];
    uint64_t bytes = 0;
    bool is_hurt;

    if (log_reader_init(&footer.reader, segment, &is_hurt) != ERR_OK ||
        buf_reserve(&footer.piece, PIECE_BYTES + ROW_BYTES + LOG_FRAME_BYTES) !=
            ERR_OK) {
        return 0;
    }
    begin_piece(&footer);
    if (put_all(&footer) && put_summary(&footer) && end_piece(&footer) &&
        footer.at > segment.size) {
        frame_put_footer(last, footer.reader.id, segment.size);
        if (write(self, footer.at, bytes_of(last, sizeof(last))))
            bytes = footer.at + sizeof(last);
    }
    buf_deinit(&footer.piece);
    log_summary_deinit(&footer.summary);
    return bytes;
}
