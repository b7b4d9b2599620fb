/*
 * input.h - read the lengths and strings of RDB data that arrives in chunks.
 *
 * The first failure is kept, and everything after it reads as zero or empty.
 * Memory grows only as bytes arrive, never by a declared size.
 */
#ifndef STORAGE_RDB_INPUT_H
#define STORAGE_RDB_INPUT_H

#include "base/buf.h"

/* Return the next chunk, valid until the next call; empty at the end. */
typedef struct bytes rdb_source(void *self);

enum rdb_status {
    RDB_OK,
    RDB_STOPPED, /* by a visitor */
    RDB_TRUNCATED,
    RDB_CORRUPT,
    RDB_TOO_NEW, /* the error has a remedy */
    RDB_NO_MEMORY,
};

struct rdb_input {
    rdb_source *source; /* NULL: there is only one chunk */
    /* Optional. Asked before a buffer grows; returns false to refuse. */
    bool (*may_allocate)(void *self, uint64_t bytes);
    void *self;
    struct bytes chunk;
    size_t at;       /* in the chunk */
    uint64_t passed; /* bytes before the chunk */
    uint64_t crc;    /* of those */
    uint32_t version;
    bool skips_cbor; /* see nest_limits.has_old_rules */
    enum rdb_status status;
    char error[320]; /* includes the offset */
};

static inline struct rdb_input
rdb_input_of_bytes(struct bytes data)
{
    return (struct rdb_input){.chunk = data};
}

static inline struct rdb_input
rdb_input_of_source(rdb_source *source, void *self)
{
    return (struct rdb_input){.source = source, .self = self};
}

static inline bool
rdb_input_is_ok(const struct rdb_input *input)
{
    return input->status == RDB_OK;
}

static inline uint64_t
rdb_input_offset(const struct rdb_input *input)
{
    return input->passed + input->at;
}

/* The unread part of the current chunk. */
struct bytes rdb_input_rest(const struct rdb_input *input);
/* Return true if no byte is left. May call the source. */
bool rdb_input_is_at_end(struct rdb_input *input);
/* The checksum of all bytes read. */
uint64_t rdb_input_crc(const struct rdb_input *input);

/* Record a failure at the current offset. Returns false. */
bool rdb_input_fail(struct rdb_input *input, enum rdb_status status,
                    const char *format, ...) PRINTF_LIKE(3, 4);
/* Fail with "invalid WHAT" unless the condition holds. Returns is_ok. */
bool rdb_input_require(struct rdb_input *input, bool condition,
                       const char *what);

void rdb_input_copy(struct rdb_input *input, char *out, size_t size);
/* A little-endian integer of up to 8 bytes. */
uint64_t rdb_input_little(struct rdb_input *input, size_t size);
uint64_t rdb_input_length(struct rdb_input *input);
/* The next line that is not empty, without its end, and cut to fit `room`. It
 * is "" if the input ends first. */
void rdb_input_line(struct rdb_input *input, char *line, size_t room);
/* The result is valid until `room` is used again. */
struct bytes rdb_input_string(struct rdb_input *input, struct buf *room);

#endif
