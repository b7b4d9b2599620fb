/*
 * stream_id.h - the ID of a stream entry: milliseconds and a sequence number.
 */
#ifndef STORAGE_TYPES_STREAM_ID_H
#define STORAGE_TYPES_STREAM_ID_H

#include "base/bytes.h"

struct stream_id {
    uint64_t ms, seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

enum { STREAM_ID_BYTES = 16, STREAM_ID_TEXT_MAX = 41 };

static inline bool
stream_id_less(struct stream_id a, struct stream_id b)
{
    return a.ms != b.ms ? a.ms < b.ms : a.seq < b.seq;
}

static inline bool
stream_id_equal(struct stream_id a, struct stream_id b)
{
    return a.ms == b.ms && a.seq == b.seq;
}

/* Both return false, and change nothing, at the end of the range. */
static inline bool
stream_id_increment(struct stream_id *id)
{
    if (stream_id_equal(*id, STREAM_ID_MAX)) return false;
    if (++id->seq == 0) id->ms++;
    return true;
}

static inline bool
stream_id_decrement(struct stream_id *id)
{
    if (stream_id_equal(*id, STREAM_ID_MIN)) return false;
    if (id->seq-- == 0) id->ms--;
    return true;
}

/* The stored form is big endian, so memcmp() sorts it. */
static inline void
stream_id_encode(char out[STREAM_ID_BYTES], struct stream_id id)
{
    bytes_put_little(out, __builtin_bswap64(id.ms), 8);
    bytes_put_little(out + 8, __builtin_bswap64(id.seq), 8);
}

static inline struct stream_id
stream_id_decode(const char in[STREAM_ID_BYTES])
{
    return (struct stream_id){__builtin_bswap64(bytes_little(in, 8)),
                              __builtin_bswap64(bytes_little(in + 8, 8))};
}

enum stream_id_form {
    STREAM_ID_INVALID,
    STREAM_ID_FULL,     /* "5-1" */
    STREAM_ID_MS_ONLY,  /* "5" */
    STREAM_ID_AUTO_SEQ, /* "5-*" */
    STREAM_ID_LIMIT,    /* "-" or "+" */
};

/* Accept what Redis accepts. A missing sequence number is 0. */
enum stream_id_form stream_id_parse(struct bytes text, struct stream_id *id);
/* Return the length. Writes no terminator. */
size_t stream_id_format(char out[STREAM_ID_TEXT_MAX], struct stream_id id);

#endif
