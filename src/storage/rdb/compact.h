/*
 * compact.h - the encodings that pack a sequence of words into one string.
 *
 *     listpack  u32 size | u16 count | (word | backward length)... | 0xff
 *     ziplist   u32 size | u32 tail | u16 count | (previous length | word)... |
 * 0xff intset    u32 width | u32 count | integer... zipmap    u8 count |
 * (length | name | length | u8 free | value | free)... | 0xff
 *
 * Reading accepts any bytes.
 */
#ifndef STORAGE_RDB_COMPACT_H
#define STORAGE_RDB_COMPACT_H

#include "base/number.h"
#include "bus/wire.h"
#include "storage/rdb/output.h"

enum compact_kind {
    COMPACT_LISTPACK,
    COMPACT_ZIPLIST,
    COMPACT_INTSET,
    COMPACT_ZIPMAP
};

struct compact {
    enum compact_kind kind;
    struct wire_reader reader; /* is_bad: malformed */
    uint64_t declared, seen;   /* words */
    uint32_t width;
};

/* `text` may point to `digits`, so a word must not be moved. */
struct compact_word {
    struct bytes text;
    char digits[NUMBER_INT_ROOM];
};

const char *compact_name(enum compact_kind kind);
void compact_open(struct compact *compact, enum compact_kind kind,
                  struct bytes data);
bool compact_has_more(const struct compact *compact);
/* After the end, the word is empty and the data counts as malformed. */
struct bytes compact_next(struct compact *compact, struct compact_word *word);
int64_t compact_next_int(struct compact *compact);
/* Return true if all words were read and the data is well formed. */
bool compact_is_done(const struct compact *compact);

/* The words of a listpack under construction, without its frame. The README
 * explains boundary words. */
struct listpack {
    struct rdb_output words;
    uint64_t count;
    bool is_padded;         /* for Redis before 8.8 and Valkey before 9.1 */
    bool has_boundary_word; /* stays set after listpack_write() */
};

void listpack_add(struct listpack *listpack, struct bytes text);
void listpack_add_int(struct listpack *listpack, int64_t value);
/* Write the words of `first` and `second` as one RDB string, and empty both. */
void listpack_write(struct rdb_output *output, struct listpack *first,
                    struct listpack *second);

#endif
