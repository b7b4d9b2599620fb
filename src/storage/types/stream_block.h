/*
 * stream_block.h - consecutive stream entries, packed into one value.
 *
 * This is a stored format. Fixed-width integers are little endian. "bytes" is a
 * varint length followed by that many bytes.
 *
 *     block   u8 live | u16 start | bytes names | entry...
 *     names   varint count | bytes name...
 *     entry   varint (size << 2 | has_names << 1 | is_deleted) |
 *             varint ms | varint seq | body of `size` bytes
 *     body    value...                        one for each of the block's names
 *             varint count | (bytes name | value)...             with has_names
 *     value   varint (length << 1) | text
 *             varint (zigzag(n) << 1 | 1)                   a decimal integer n
 *
 * `ms` is relative to the block's base ID, which is that of its first entry.
 * So is `seq` if `ms` is 0. The first `start` bytes of the entries have been
 * trimmed. `live` counts the entries that are neither trimmed nor deleted; it
 * is not maintained in a stream's last block, so an append changes no old byte.
 *
 * Decoding accepts any bytes. A block ends at its first malformed entry, and a
 * malformed field reads as empty.
 */
#ifndef STORAGE_TYPES_STREAM_BLOCK_H
#define STORAGE_TYPES_STREAM_BLOCK_H

#include "base/number.h"
#include "bus/wire.h"
#include "storage/types/stream_id.h"

enum { STREAM_BLOCK_ENTRIES_MAX = 100, STREAM_BLOCK_HEADER_BYTES = 3 };

struct stream_block {
    struct bytes bytes, names;
    struct stream_id base;
    uint32_t live;
    size_t entries_at; /* offset of the first entry, trimmed or not */
    size_t at;         /* offset of the next entry to read */
};

struct stream_entry {
    struct stream_id id;
    size_t at; /* offset in the block */
    struct bytes body, names;
    bool has_names;
};

void stream_block_open(struct stream_block *block, struct stream_id base,
                       struct bytes bytes);
/* Read the next entry that is not deleted. Return false at the end. */
bool stream_block_next(struct stream_block *block, struct stream_entry *entry);
/* Count the entries that stream_block_next() has yet to return. */
uint32_t stream_block_count(struct stream_block block);
bool stream_block_is_full(const struct stream_block *block);

/* An entry to be written: field names alternate with values. */
struct stream_words {
    const struct bytes *words;
    uint32_t count;
};

/* Both use `scratch` for the result, which is empty without memory. The first
 * returns a whole block; the second, the bytes to append to one. */
struct bytes stream_block_encode(struct buf *scratch,
                                 struct stream_words entry);
struct bytes stream_block_encode_next(struct buf *scratch,
                                      const struct stream_block *block,
                                      struct stream_id id,
                                      struct stream_words entry);
/* `start_at` is the offset in the block of the first entry to keep. */
void stream_block_encode_header(char out[STREAM_BLOCK_HEADER_BYTES],
                                const struct stream_block *block, uint32_t live,
                                size_t start_at);
/* Return the byte at entry->at that marks the entry as deleted. */
char stream_block_deletion(const struct stream_block *block,
                           const struct stream_entry *entry);

struct stream_fields {
    uint64_t count; /* left to read */
    struct wire_reader body, names;
    bool has_names;
    char digits[NUMBER_INT_ROOM];
};

void stream_fields_open(struct stream_fields *fields,
                        const struct stream_entry *entry);
/* Return false after the last field. `value` is valid until the next call. */
bool stream_fields_next(struct stream_fields *fields, struct bytes *name,
                        struct bytes *value);

#endif
