/*
 * frame.h - a segment of the log, to the byte; little endian.
 *
 *   0    "KULALOG\n"
 *   8    u32 version (1)        12  u32 0x01020304, as the machine writes it
 *   16   u64 number of the segment
 *   24   u64 salt               32  salt again     40  and again
 *   48   u32 flags: 1 tracked, 2 ordered (prefix.h)
 *   52   u32 if ordered, the previous segment of this process run, or 0
 *   56   u64 XXH3 of the bytes before
 *   64   frames, one behind the other; what follows the last is zero, or
 *        behind an END: a footer
 *
 *   frame   u32 mark | u32 check | u32 payload bytes | u16 slot | u8 kind |
 *           u8 flags | payload
 *
 *   mark    32 bits, odd, that follow from the salt, the frame's place and the
 *           rest of its head: where a frame begins, and where it ends, can be
 *           told without knowing the one before. So a damaged one takes no
 *           other with it, and what lies in a value, or in a file used before,
 *           is not taken for one
 *   check   of the payload: low half of its XXH3
 *
 * Three salts, for without it no frame can be found: two that agree will do.
 *
 *   footer  frames which say the same as all before END, in fewer bytes; and at
 *           the end of the file
 *           "KULAFOOT" | u64 number of the segment | u64 where the footer
 *           begins | u64 XXH3 of the bytes before
 */
#ifndef STORAGE_LOG_FRAME_H
#define STORAGE_LOG_FRAME_H

#include "base/bytes.h"

enum {
    LOG_HEAD_BYTES = 64,
    LOG_FRAME_BYTES = 16,
    LOG_FOOTER_BYTES = 32, /* what ends a footer */
    LOG_VERSION = 1,
    LOG_ANY_SLOT = 0xffff, /* of a frame that concerns several */
};

enum log_kind {
    LOG_KIND_END = 1,  /* the segment is whole; nothing follows */
    LOG_KIND_PAD = 2,  /* skip its payload */
    LOG_KIND_OPEN = 3, /* the same: the process ended while it was written */
    LOG_KIND_MARK = 4, /* the same, except for prefix.h */
    /* what else there is belongs to who writes it */
    LOG_KIND_FREE = 8,
};

struct log_frame {
    uint16_t slot;
    uint8_t kind, flags;
    struct bytes payload; /* borrowed */
};

void frame_put_head(char out[LOG_HEAD_BYTES], uint64_t id, uint64_t salt);
/* Mark a head as written by a version that maintains a manifest (manifest.h).
 * Older versions write zero there and ignore the field. */
void frame_track_head(char head[LOG_HEAD_BYTES]);
bool frame_head_is_tracked(const char head[LOG_HEAD_BYTES]);
/* Mark a head as part of an ordered log, and read that back. */
void frame_order_head(char head[LOG_HEAD_BYTES], uint64_t previous_id);
bool frame_head_is_ordered(const char head[LOG_HEAD_BYTES],
                           uint64_t *previous_id);

uint32_t frame_check(struct bytes payload);
/* Head of a frame at `at` of its segment; the payload follows. */
void frame_put(char out[LOG_FRAME_BYTES], uint64_t salt, size_t at,
               const struct log_frame *frame, uint32_t check);

/*
 * Reads a segment's bytes in order. Payloads are not checked, as several
 * readers may share the work: who uses a frame asks log_reader_is_ok first, and
 * goes on after log_reader_damaged if it is not. Other damage is seen by all
 * readers alike.
 */
struct log_reader {
    struct bytes bytes; /* the whole segment */
    uint64_t id, salt;
    size_t at;        /* of the next frame */
    size_t frame_at;  /* of the last one */
    size_t hurt_from; /* damage that is to be reported; 0: none */
    bool is_ended;    /* an END was read */
};

enum log_read {
    LOG_READ_FRAME,
    LOG_READ_DAMAGE, /* bytes that are no frames, others behind them */
    LOG_READ_TORN,   /* the same at the end: the last thing that was written */
    LOG_READ_DONE,
};

/* Bytes [from, to) of the segment. */
struct log_range {
    size_t from, to;
};

/* ERR_SYNTAX: no segment, or of another version or byte order; a damaged head
 * that can still be read sets *is_hurt. One that was made ahead and never used
 * has no frames. */
WARN_UNUSED int log_reader_init(struct log_reader *reader, struct bytes bytes,
                                bool *is_hurt);
/* Why not, of one that log_reader_init() refuses. */
enum log_refusal {
    LOG_REFUSED_HURT,    /* it was ours, but its frames can't be found */
    LOG_REFUSED_STRANGE, /* somebody else's */
    LOG_REFUSED_VERSION,
    LOG_REFUSED_ORDER, /* of bytes */
};
enum log_refusal log_refusal(struct bytes bytes);
/* There is nothing but zeros in it. */
bool log_is_unused(struct bytes bytes);
/* `range` is set with DAMAGE and TORN. */
enum log_read log_reader_next(struct log_reader *reader,
                              struct log_frame *frame, struct log_range *range);
/* Like log_reader_next(), but also return the log's own kinds, and pass over
 * damage silently. Return false at the end. */
bool log_reader_next_any(struct log_reader *reader, struct log_frame *frame);
void frame_put_footer(char out[LOG_FOOTER_BYTES], uint64_t id, uint64_t from);
/* `file` is a segment with all that is behind it; its frames are what is left
 * of it. Where the footer's frames are, which nobody has looked at; an empty
 * range: there is no footer. */
struct log_range log_take_footer(struct bytes *file);
/* It lies behind the END of this segment: else it is a value that looks like
 * one, and the file has no footer. */
bool log_footer_is_own(struct bytes file, struct log_range footer);
/* Reads these instead of the segment's; reader->id is the number that the
 * footer was made for. False: one is damaged or missing; ask anew for the
 * segment's. Looks at the head, too, and at the END before the footer. */
bool log_reader_init_footer(struct log_reader *reader, struct bytes file,
                            struct log_range footer);
/* The last frame's payload is what was written. */
bool log_reader_is_ok(const struct log_reader *reader,
                      const struct log_frame *frame);
/* It is not: the next call says what is left out. */
void log_reader_damaged(struct log_reader *reader);

#endif
