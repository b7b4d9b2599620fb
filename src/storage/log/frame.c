#include "storage/log/frame.h"

#include "base/err.h"
#include "base/hash.h"

#include <string.h>

enum {
    AT_VERSION = 8,
    AT_ORDER = 12,
    AT_ID = 16,
    AT_SALT = 24,
    SALTS = 3,
    AT_TRACKED = 48,
    AT_PREVIOUS = 52,
    AT_CHECK = 56,
    AT_FOOTER_ID = 8,
    ORDER = 0x01020304,
};

static const char magic[8] = {'K', 'U', 'L', 'A', 'L', 'O', 'G', '\n'};
static const char footer_magic[8] = {'K', 'U', 'L', 'A', 'F', 'O', 'O', 'T'};

void
frame_put_head(char out[LOG_HEAD_BYTES], uint64_t id, uint64_t salt)
{
    const uint32_t order = ORDER;
    uint32_t i;

    memset(out, 0, LOG_HEAD_BYTES);
    memcpy(out, magic, sizeof(magic));
    bytes_put_little(out + AT_VERSION, LOG_VERSION, 4);
    memcpy(out + AT_ORDER, &order, 4);
    bytes_put_little(out + AT_ID, id, 8);
    for (i = 0; i < SALTS; i++)
        bytes_put_little(out + AT_SALT + 8 * i, salt, 8);
    bytes_put_little(out + AT_CHECK, hash_plain(bytes_of(out, AT_CHECK)), 8);
}

void
frame_track_head(char head[LOG_HEAD_BYTES])
{
    head[AT_TRACKED] = 1;
    bytes_put_little(head + AT_CHECK, hash_plain(bytes_of(head, AT_CHECK)), 8);
}

bool
frame_head_is_tracked(const char head[LOG_HEAD_BYTES])
{
    return (head[AT_TRACKED] & 1) != 0;
}

void
frame_order_head(char head[LOG_HEAD_BYTES], uint64_t previous_id)
{
    head[AT_TRACKED] |= 2;
    bytes_put_little(head + AT_PREVIOUS, previous_id, 4);
    bytes_put_little(head + AT_CHECK, hash_plain(bytes_of(head, AT_CHECK)), 8);
}

bool
frame_head_is_ordered(const char head[LOG_HEAD_BYTES], uint64_t *previous_id)
{
    *previous_id = bytes_little(head + AT_PREVIOUS, 4);
    return (head[AT_TRACKED] & 2) != 0;
}

/* Odd, so that zeros are no mark. */
static uint32_t
mark_of(uint64_t salt, size_t at, const struct log_frame *frame)
{
    uint64_t rest = (uint64_t)frame->payload.size << 32 |
                    (uint64_t)frame->slot << 16 | (uint64_t)frame->kind << 8 |
                    frame->flags;

    return (uint32_t)hash_mix(hash_mix(salt, at), rest) | 1;
}

uint32_t
frame_check(struct bytes payload)
{
    return (uint32_t)hash_plain(payload);
}

void
frame_put(char out[LOG_FRAME_BYTES], uint64_t salt, size_t at,
          const struct log_frame *frame, uint32_t check)
{
    bytes_put_little(out, mark_of(salt, at, frame), 4);
    bytes_put_little(out + 4, check, 4);
    bytes_put_little(out + 8, frame->payload.size, 4);
    bytes_put_little(out + 12, frame->slot, 2);
    out[14] = (char)frame->kind;
    out[15] = (char)frame->flags;
}

/* ---- reading ---- */

/* The salt that two of three agree on. */
static bool
find_salt(const char *head, uint64_t *salt)
{
    uint64_t salts[SALTS];
    uint32_t i;

    for (i = 0; i < SALTS; i++)
        salts[i] = bytes_little(head + AT_SALT + 8 * i, 8);
    *salt = salts[0] == salts[1] ? salts[0] : salts[2];
    return salts[0] == salts[1] || salts[0] == salts[2] || salts[1] == salts[2];
}

bool
log_is_unused(struct bytes bytes)
{
    size_t i;

    for (i = 0; i + 8 <= bytes.size; i += 8) {
        if (bytes_little(bytes.data + i, 8) != 0) return false;
    }
    for (; i < bytes.size; i++) {
        if (bytes.data[i] != 0) return false;
    }
    return true;
}

int
log_reader_init(struct log_reader *reader, struct bytes bytes, bool *is_hurt)
{
    const uint32_t order = ORDER;

    *reader = (struct log_reader){.bytes = bytes, .at = LOG_HEAD_BYTES};
    *is_hurt = false;
    if (bytes.size < LOG_HEAD_BYTES) return ERR_SYNTAX;
    if (log_is_unused(bytes_of(bytes.data, LOG_HEAD_BYTES))) return ERR_OK;
    if (!find_salt(bytes.data, &reader->salt) || reader->salt == 0)
        return ERR_SYNTAX;
    reader->id = bytes_little(bytes.data + AT_ID, 8);
    *is_hurt = bytes_little(bytes.data + AT_CHECK, 8) !=
               hash_plain(bytes_of(bytes.data, AT_CHECK));
    if (*is_hurt) return ERR_OK;
    if (memcmp(bytes.data, magic, sizeof(magic)) != 0) return ERR_SYNTAX;
    if (bytes_little(bytes.data + AT_VERSION, 4) != LOG_VERSION)
        return ERR_SYNTAX;
    return memcmp(bytes.data + AT_ORDER, &order, 4) == 0 ? ERR_OK : ERR_SYNTAX;
}

enum log_refusal
log_refusal(struct bytes bytes)
{
    const uint32_t order = ORDER;

    if (bytes.size > LOG_HEAD_BYTES) bytes.size = LOG_HEAD_BYTES;
    if (log_is_unused(bytes)) return LOG_REFUSED_HURT;
    if (bytes.size < AT_ORDER + sizeof(order) ||
        memcmp(bytes.data, magic, sizeof(magic)) != 0)
        return LOG_REFUSED_STRANGE;
    if (bytes_little(bytes.data + AT_VERSION, 4) != LOG_VERSION)
        return LOG_REFUSED_VERSION;
    if (memcmp(bytes.data + AT_ORDER, &order, sizeof(order)) != 0)
        return LOG_REFUSED_ORDER;
    return LOG_REFUSED_HURT;
}

/* True if a frame begins at `at`. */
static bool
read_frame(const struct log_reader *reader, size_t at, struct log_frame *frame)
{
    const char *head = reader->bytes.data + at;
    size_t size;

    if (at + LOG_FRAME_BYTES > reader->bytes.size) return false;
    size = bytes_little(head + 8, 4);
    if (size > reader->bytes.size - at - LOG_FRAME_BYTES) return false;
    frame->payload = bytes_of(head + LOG_FRAME_BYTES, size);
    frame->slot = (uint16_t)bytes_little(head + 12, 2);
    frame->kind = (uint8_t)head[14];
    frame->flags = (uint8_t)head[15];
    return bytes_little(head, 4) == mark_of(reader->salt, at, frame);
}

static bool
is_whole(const struct log_reader *reader, size_t at,
         const struct log_frame *frame)
{
    return bytes_little(reader->bytes.data + at + 4, 4) ==
           frame_check(frame->payload);
}

/* The next place from `at` on where a whole frame begins (a mark alone is found
 * by chance in every other gigabyte); the end if there is none. */
static size_t
find_frame(const struct log_reader *reader, size_t at)
{
    const char *data = reader->bytes.data;
    size_t end = reader->bytes.size;

    if (reader->salt == 0) return end;
    while (at + LOG_FRAME_BYTES <= end) {
        struct log_frame frame;
        uint64_t word;

        memcpy(&word, data + at, 8);
        if (word == 0) { /* most of a segment's rest */
            at += 8;
            continue;
        }
        if (read_frame(reader, at, &frame) && is_whole(reader, at, &frame))
            return at;
        at++;
    }
    return end;
}

/* Where the bytes that are not zero end. */
static size_t
find_zeros(const struct log_reader *reader, size_t from)
{
    size_t at = reader->bytes.size;

    while (at >= from + 8) {
        uint64_t word;

        memcpy(&word, reader->bytes.data + at - 8, 8);
        if (word != 0) break;
        at -= 8;
    }
    while (at > from && reader->bytes.data[at - 1] == 0)
        at--;
    return at;
}

/* Nothing follows: what was left out before may have been no frame at all. */
static enum log_read
end_reading(struct log_reader *reader, struct log_range *range)
{
    size_t from = reader->hurt_from;
    size_t to = from != 0 ? find_zeros(reader, from) : 0;

    reader->hurt_from = 0;
    if (to == from) return LOG_READ_DONE;
    *range = (struct log_range){from, to};
    return LOG_READ_TORN;
}

enum log_read
log_reader_next(struct log_reader *reader, struct log_frame *frame,
                struct log_range *range)
{
    while (!reader->is_ended) {
        size_t at = reader->at;

        if (UNLIKELY(!read_frame(reader, at, frame))) {
            if (at >= reader->bytes.size) break;
            if (reader->hurt_from == 0) reader->hurt_from = at;
            reader->at = find_frame(reader, at + 1);
            continue;
        }
        if (UNLIKELY(reader->hurt_from != 0)) {
            *range = (struct log_range){reader->hurt_from, at};
            reader->hurt_from = 0;
            return LOG_READ_DAMAGE;
        }
        reader->frame_at = at;
        reader->at = at + LOG_FRAME_BYTES + frame->payload.size;
        if (LIKELY(frame->kind > LOG_KIND_MARK)) return LOG_READ_FRAME;
        if (frame->kind == LOG_KIND_OPEN) continue;
        if (!is_whole(reader, at, frame)) reader->hurt_from = at;
        if (frame->kind == LOG_KIND_END) reader->is_ended = true;
    }
    return end_reading(reader, range);
}

bool
log_reader_next_any(struct log_reader *reader, struct log_frame *frame)
{
    if (reader->is_ended) return false;
    if (!read_frame(reader, reader->at, frame)) {
        reader->at = find_frame(reader, reader->at + 1);
        if (!read_frame(reader, reader->at, frame)) return false;
    }
    reader->frame_at = reader->at;
    reader->at += LOG_FRAME_BYTES + frame->payload.size;
    reader->is_ended = frame->kind == LOG_KIND_END;
    return true;
}

bool
log_reader_is_ok(const struct log_reader *reader, const struct log_frame *frame)
{
    return is_whole(reader, reader->frame_at, frame);
}

void
log_reader_damaged(struct log_reader *reader)
{
    reader->hurt_from = reader->frame_at;
}

/* ---- footers ---- */

void
frame_put_footer(char out[LOG_FOOTER_BYTES], uint64_t id, uint64_t from)
{
    memcpy(out, footer_magic, sizeof(footer_magic));
    bytes_put_little(out + AT_FOOTER_ID, id, 8);
    bytes_put_little(out + 16, from, 8);
    bytes_put_little(out + 24, hash_plain(bytes_of(out, 24)), 8);
}

struct log_range
log_take_footer(struct bytes *file)
{
    const struct log_range none = {0, 0};
    const char *last;
    uint64_t from;
    size_t end;

    if (file->size < LOG_HEAD_BYTES + LOG_FOOTER_BYTES) return none;
    end = file->size - LOG_FOOTER_BYTES;
    last = file->data + end;
    from = bytes_little(last + 16, 8);
    if (memcmp(last, footer_magic, sizeof(footer_magic)) != 0 ||
        bytes_little(last + 24, 8) != hash_plain(bytes_of(last, 24)) ||
        from < LOG_HEAD_BYTES || from >= end) {
        return none;
    }
    file->size = (size_t)from;
    return (struct log_range){(size_t)from, end};
}

/* The segment's frames come to their end at `at`. */
static bool
is_end(const struct log_reader *reader, size_t at)
{
    struct log_frame frame;

    return read_frame(reader, at - LOG_FRAME_BYTES, &frame) &&
           frame.kind == LOG_KIND_END && frame.payload.size == 0;
}

bool
log_footer_is_own(struct bytes file, struct log_range footer)
{
    struct log_reader reader;
    bool is_hurt;

    return log_reader_init(&reader, file, &is_hurt) == ERR_OK &&
           is_end(&reader, footer.from);
}

bool
log_reader_init_footer(struct log_reader *reader, struct bytes file,
                       struct log_range footer)
{
    struct bytes all = bytes_of(file.data, footer.to);
    struct log_range range;
    struct log_frame frame;
    enum log_read what;
    size_t end = footer.from;
    bool is_hurt;

    if (log_reader_init(reader, all, &is_hurt) != ERR_OK ||
        !is_end(reader, footer.from)) {
        return false;
    }
    reader->id = bytes_little(file.data + footer.to + AT_FOOTER_ID, 8);
    reader->at = footer.from;
    while ((what = log_reader_next(reader, &frame, &range)) == LOG_READ_FRAME) {
        if (!log_reader_is_ok(reader, &frame)) return false;
        end = reader->at;
    }
    reader->at = footer.from;
    /* lost frames that read as zeros are no damage to the reader */
    return what == LOG_READ_DONE && end == footer.to;
}
