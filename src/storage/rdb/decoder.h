/*
 * decoder.h - the state that the readers of files, values and streams share.
 */
#ifndef STORAGE_RDB_DECODER_H
#define STORAGE_RDB_DECODER_H

#include "storage/rdb/input.h"
#include "storage/rdb/item.h"

#define DECODER_TOO_NEW "the source is newer than Redis 8.8 and Valkey 9.1. "

struct decoder {
    struct rdb_input *input;
    rdb_visitor *visit;
    void *context;
    struct rdb_key key;
    struct buf key_room, name_room, value_room;
    bool is_file;   /* and not a payload */
    bool is_backup; /* it has read RDB_AUX_BACKUP */
};

/* Visit the item unless reading has failed. Return true to continue. */
static inline bool
decoder_emit(struct decoder *decoder, const struct rdb_item *item)
{
    if (!rdb_input_is_ok(decoder->input)) return false;
    return decoder->visit(decoder->context, item) ||
           rdb_input_fail(decoder->input, RDB_STOPPED, "stopped");
}

/* Count down a declared number of things, until reading fails. */
static inline bool
decoder_has_next(const struct decoder *decoder, uint64_t *left)
{
    if (*left == 0 || !rdb_input_is_ok(decoder->input)) return false;
    (*left)--;
    return true;
}

static inline void
decoder_skip_lengths(struct decoder *decoder, uint64_t count)
{
    while (decoder_has_next(decoder, &count))
        (void)rdb_input_length(decoder->input);
}

/* value_reader.c */
/* Return false after recording a failure if the type cannot be read. */
bool value_reader_check_type(struct decoder *decoder, uint32_t type);
/* Visit decoder->key with a value of this type, which has been checked. */
void value_reader_read(struct decoder *decoder, uint32_t type);

/* stream_reader.c */
void stream_reader_read(struct decoder *decoder, uint32_t type);

#endif
