/*
 * A segment's bytes, and what is left of them when some are changed or cut off.
 */
#include "base/buf.h"
#include "base/err.h"
#include "base/hash.h"
#include "storage/log/frame.h"
#include "support/case.h"
#include "unit/bus/golden.h"

#include <string.h>

enum {
    FRAMES = 6,
    PAD_AT = 3, /* a PAD lies before this one */
    PAD_BYTES = 20,
    KIND = 9,
    ZEROS = 100, /* of a segment that was not closed */
};

#define SALT UINT64_C(0x1122334455667788)

struct segment {
    struct buf bytes;
    size_t at[FRAMES + 1]; /* where frames begin; the last: END */
    size_t pad_at;
};

static void
put(struct segment *segment, const struct log_frame *frame)
{
    char head[LOG_FRAME_BYTES];

    frame_put(head, SALT, segment->bytes.used, frame,
              frame_check(frame->payload));
    buf_must_add(&segment->bytes, head, sizeof(head));
    buf_must_add(&segment->bytes, frame->payload.data, frame->payload.size);
}

/* Frame i has the slot i and a payload of 5 * i letters. */
static void
make_segment(struct segment *segment, bool is_closed)
{
    static const char zeros[ZEROS], letters[] = "abcdefghijklmnopqrstuvwxyz";
    char head[LOG_HEAD_BYTES];
    uint16_t i;

    *segment = (struct segment){0};
    frame_put_head(head, 7, SALT);
    buf_must_add(&segment->bytes, head, sizeof(head));
    for (i = 0; i < FRAMES; i++) {
        struct log_frame frame = {.slot = i, .kind = KIND, .flags = 1};

        if (i == PAD_AT) {
            struct log_frame pad = {.kind = LOG_KIND_PAD,
                                    .payload = bytes_of(zeros, PAD_BYTES)};

            segment->pad_at = segment->bytes.used;
            put(segment, &pad);
        }
        segment->at[i] = segment->bytes.used;
        frame.payload = bytes_of(letters, 5 * i);
        put(segment, &frame);
    }
    segment->at[FRAMES] = segment->bytes.used;
    if (is_closed) {
        put(segment, &(struct log_frame){.kind = LOG_KIND_END});
    } else {
        buf_must_add(&segment->bytes, zeros, sizeof(zeros));
    }
}

struct found {
    bool frames[FRAMES];
    uint32_t count, damaged, torn;
    struct log_range range; /* of the last damage */
    bool is_hurt, is_ended;
    int err;
};

/* Only frames that were written, each once, in their order. */
static struct found
read_all(struct bytes bytes)
{
    struct log_reader reader;
    struct log_frame frame;
    struct found found = {0};
    enum log_read kind;
    int32_t last = -1;

    found.err = log_reader_init(&reader, bytes, &found.is_hurt);
    if (found.err != ERR_OK) return found;
    while ((kind = log_reader_next(&reader, &frame, &found.range)) !=
           LOG_READ_DONE) {
        found.damaged += kind == LOG_READ_DAMAGE;
        found.torn += kind == LOG_READ_TORN;
        if (kind != LOG_READ_FRAME) continue;
        if (!log_reader_is_ok(&reader, &frame)) {
            log_reader_damaged(&reader);
            continue;
        }
        cr_assert(frame.slot < FRAMES && frame.slot > last);
        cr_assert(frame.kind == KIND && frame.flags == 1);
        cr_assert(frame.payload.size == 5u * frame.slot);
        last = frame.slot;
        found.frames[frame.slot] = true;
        found.count++;
    }
    found.is_ended = reader.is_ended;
    return found;
}

CASE(frame, a_segment_is_as_the_header_says_to_the_byte)
{
    struct segment segment;
    struct found found;

    make_segment(&segment, true);
    cr_expect(golden_is("log-segment", buf_bytes(&segment.bytes)));
    found = read_all(buf_bytes(&segment.bytes));
    cr_expect(found.count == FRAMES && found.is_ended && !found.is_hurt);
    cr_expect(found.damaged + found.torn == 0);
    buf_deinit(&segment.bytes);
}

CASE(frame, one_that_was_not_closed_ends_with_its_zeros)
{
    struct segment segment;
    struct found found;

    make_segment(&segment, false);
    found = read_all(buf_bytes(&segment.bytes));
    cr_expect(found.count == FRAMES && !found.is_ended);
    cr_expect(found.damaged + found.torn == 0);
    buf_deinit(&segment.bytes);
}

/* The frame that a byte belongs to; FRAMES: another. */
static uint32_t
frame_of(const struct segment *segment, size_t at)
{
    uint32_t i;

    if (at >= segment->pad_at && at < segment->at[PAD_AT]) return FRAMES;
    for (i = 0; i < FRAMES; i++) {
        if (at >= segment->at[i] && at < segment->at[i + 1]) return i;
    }
    return FRAMES;
}

static void
flip_each_byte(bool is_closed)
{
    struct segment segment;
    size_t at;

    make_segment(&segment, is_closed);
    for (at = LOG_HEAD_BYTES; at < segment.bytes.used; at++) {
        uint32_t hit = frame_of(&segment, at), i;
        struct found found;

        segment.bytes.data[at] ^= (char)(1 << at % 8);
        found = read_all(buf_bytes(&segment.bytes));
        segment.bytes.data[at] ^= (char)(1 << at % 8);
        cr_assert(found.damaged + found.torn == 1, "%zu", at);
        cr_assert(found.range.from <= at && found.range.to > at, "%zu: %zu %zu",
                  at, found.range.from, found.range.to);
        for (i = 0; i < FRAMES; i++)
            cr_assert(found.frames[i] == (i != hit), "%zu: %u", at, i);
        /* what comes last may have been torn, what doesn't was damaged */
        cr_assert(found.torn ==
                  (at >= segment.at[is_closed ? FRAMES : FRAMES - 1]));
    }
    buf_deinit(&segment.bytes);
}

CASE(frame, a_changed_bit_costs_the_frame_it_is_in_and_is_told_once)
{
    flip_each_byte(true);
    flip_each_byte(false);
}

CASE(frame, a_changed_bit_in_the_head_costs_no_frame)
{
    struct segment segment;
    size_t at;

    make_segment(&segment, true);
    for (at = 0; at < LOG_HEAD_BYTES; at++) {
        struct found found;

        segment.bytes.data[at] ^= (char)(1 << at % 8);
        found = read_all(buf_bytes(&segment.bytes));
        segment.bytes.data[at] ^= (char)(1 << at % 8);
        cr_assert(found.err == ERR_OK && found.is_hurt, "%zu", at);
        cr_assert(found.count == FRAMES && found.damaged + found.torn == 0);
    }
    buf_deinit(&segment.bytes);
}

CASE(frame, a_cut_costs_what_is_behind_it_and_is_told_once)
{
    struct segment segment;
    size_t size;

    make_segment(&segment, true);
    for (size = LOG_HEAD_BYTES; size < segment.bytes.used; size += 7) {
        struct found found = read_all(bytes_of(segment.bytes.data, size));
        bool is_between = size == segment.pad_at;
        uint32_t i;

        for (i = 0; i < FRAMES; i++)
            cr_assert(found.frames[i] == (segment.at[i] + 16 + 5 * i <= size));
        for (i = 0; i <= FRAMES; i++)
            is_between |= size == segment.at[i];
        cr_assert(found.torn == !is_between, "%zu", size);
        cr_assert(found.damaged == 0 && !found.is_ended);
    }
    cr_expect(read_all(bytes_of(segment.bytes.data, 63)).err == ERR_SYNTAX);
    cr_expect(read_all(bytes_of(NULL, 0)).err == ERR_SYNTAX);
    buf_deinit(&segment.bytes);
}

CASE(frame, a_lost_page_costs_what_was_in_it)
{
    struct segment segment;
    struct found found;

    make_segment(&segment, false);
    memset(segment.bytes.data + segment.at[1] + 3, 0,
           segment.at[3] - segment.at[1]);
    found = read_all(buf_bytes(&segment.bytes));
    cr_expect(found.damaged == 1 && found.torn == 0);
    cr_expect(found.count == 3 && found.frames[0] && found.frames[4]);
    cr_expect(found.range.from == segment.at[1]);
    cr_expect(found.range.to == segment.at[4]);
    buf_deinit(&segment.bytes);
}

CASE(frame, one_made_ahead_has_no_frames)
{
    static const char zeros[200];
    char torn[200] = {0};
    struct found found = read_all(bytes_of(zeros, sizeof(zeros)));

    cr_expect(found.err == ERR_OK && !found.is_hurt && found.count == 0);
    cr_expect(found.damaged + found.torn == 0);
    torn[150] = 1; /* its head was lost */
    found = read_all(bytes_of(torn, sizeof(torn)));
    cr_expect(found.err == ERR_OK && found.torn == 1 && found.count == 0);
}

CASE(frame, what_is_no_segment_of_this_version_is_refused)
{
    char head[LOG_HEAD_BYTES], text[LOG_HEAD_BYTES];

    memset(text, 'x', sizeof(text));
    memcpy(text + 24, "no salt, but letters", 20);
    cr_expect(read_all(bytes_of(text, sizeof(text))).err == ERR_SYNTAX);
    frame_put_head(head, 7, SALT);
    cr_expect(read_all(bytes_of(head, sizeof(head))).err == ERR_OK);
    head[8] = LOG_VERSION + 1;
    bytes_put_little(head + 56, hash_plain(bytes_of(head, 56)), 8);
    cr_expect(read_all(bytes_of(head, sizeof(head))).err == ERR_SYNTAX);
}

/* A value that holds a whole segment, as a copy of a log might. */
CASE(frame, frames_within_a_value_are_none)
{
    struct segment segment, outer = {0};
    struct log_frame frame = {.slot = 0, .kind = KIND, .flags = 1};
    char head[LOG_HEAD_BYTES];
    struct log_reader reader;
    struct log_range range;
    bool is_hurt;

    make_segment(&segment, true);
    frame_put_head(head, 8, SALT);
    buf_must_add(&outer.bytes, head, sizeof(head));
    frame.payload = buf_bytes(&segment.bytes);
    put(&outer, &frame);
    outer.bytes.data[LOG_HEAD_BYTES] ^= 2;
    cr_assert(log_reader_init(&reader, buf_bytes(&outer.bytes), &is_hurt) ==
              ERR_OK);
    cr_expect(log_reader_next(&reader, &frame, &range) == LOG_READ_TORN);
    cr_expect(range.from == LOG_HEAD_BYTES);
    cr_expect(log_reader_next(&reader, &frame, &range) == LOG_READ_DONE);
    buf_deinit(&outer.bytes);
    buf_deinit(&segment.bytes);
}

/* ---- footers ---- */

/* A segment with two frames in its footer, which was made for another one: that
 * is for its reader to see. */
static void
make_footer(struct segment *segment, bool is_closed)
{
    const struct log_frame frame = {.kind = KIND, .payload = BYTES_LIT("row")};
    char last[LOG_FOOTER_BYTES];
    uint64_t from;

    make_segment(segment, is_closed);
    from = segment->bytes.used;
    put(segment, &frame);
    put(segment, &frame);
    frame_put_footer(last, 8, from);
    buf_must_add(&segment->bytes, last, sizeof(last));
}

/* The last `bytes` of its frames are zeros. */
static bool
is_footer_taken(struct segment *segment, size_t bytes)
{
    struct bytes file = buf_bytes(&segment->bytes), rest = file;
    struct log_range footer = log_take_footer(&rest);
    struct log_reader reader;
    bool is_taken;

    cr_assert(footer.to > 0);
    memset(segment->bytes.data + footer.to - bytes, 0, bytes);
    is_taken = log_reader_init_footer(&reader, file, footer);
    cr_expect(reader.id == 8 || is_taken == false);
    buf_deinit(&segment->bytes);
    return is_taken;
}

CASE(frame, a_footer_counts_only_as_a_whole)
{
    const size_t frame_bytes = LOG_FRAME_BYTES + 3;
    struct segment segment;
    size_t bytes;

    for (bytes = 0; bytes <= 2 * frame_bytes; bytes++) {
        make_footer(&segment, true);
        cr_expect(is_footer_taken(&segment, bytes) == (bytes == 0),
                  "without the last %zu bytes", bytes);
    }
    make_footer(&segment, false);
    cr_expect(is_footer_taken(&segment, 0) == false, "no END before it");
}

/* What a client writes may look like one, at the end of what a killed process
 * has left. */
CASE(frame, a_value_that_ends_like_a_footer_is_none)
{
    struct segment segment;
    struct log_frame frame = {.kind = KIND};
    char value[LOG_FOOTER_BYTES];
    struct bytes rest;
    struct log_range footer;

    make_footer(&segment, true);
    rest = buf_bytes(&segment.bytes);
    footer = log_take_footer(&rest);
    cr_expect(log_footer_is_own(buf_bytes(&segment.bytes), footer));
    buf_deinit(&segment.bytes);
    make_segment(&segment, false);
    frame_put_footer(value, 8, LOG_HEAD_BYTES);
    frame.payload = bytes_of(value, sizeof(value));
    put(&segment, &frame);
    rest = buf_bytes(&segment.bytes);
    footer = log_take_footer(&rest);
    cr_assert(footer.to > 0, "it looks like one");
    cr_expect(log_footer_is_own(buf_bytes(&segment.bytes), footer) == false);
    buf_deinit(&segment.bytes);
}
