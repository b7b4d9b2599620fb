/*
 * output.h - write the lengths and strings of RDB data.
 */
#ifndef STORAGE_RDB_OUTPUT_H
#define STORAGE_RDB_OUTPUT_H

#include "base/buf.h"

enum { RDB_WIDE_LENGTH_BYTES = 9 };

/* Zeroed memory is an empty output. Free it with buf_deinit(). */
struct rdb_output {
    struct buf buf;
    bool compresses; /* LZF needs a large stack: not for worker threads */
    bool has_failed; /* out of memory; the contents are useless */
    /* Of compression, for each doubling of a string's size. */
    struct rdb_backoff {
        uint16_t failures, skipped;
    } backoffs[12];
};

void rdb_output_raw(struct rdb_output *output, struct bytes data);
/* A little-endian integer of up to 8 bytes. */
void rdb_output_little(struct rdb_output *output, uint64_t value, size_t size);
void rdb_output_length(struct rdb_output *output, uint64_t length);
/* A length of fixed size, which can be overwritten later. */
void rdb_output_wide_length(struct rdb_output *output, uint64_t length);
void rdb_output_string(struct rdb_output *output, struct bytes text);
/* Move all of `from` to the end of `output`. */
void rdb_output_move(struct rdb_output *output, struct rdb_output *from);

/* The magic and version that start a file. */
void rdb_output_header(struct rdb_output *output, uint32_t version);
/* Turn the whole contents into a DUMP payload. */
void rdb_output_footer(struct rdb_output *output, uint32_t version);

#endif
