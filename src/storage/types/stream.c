#include "storage/types/stream.h"

enum {
    AT_LENGTH = STREAM_ID_BYTES,
    AT_ADDED = AT_LENGTH + 8,
    AT_OPEN = AT_ADDED + 8,
    AT_DELETED = AT_OPEN + 1, /* appending and trimming change what precedes */
    AT_HANDLE = AT_DELETED + STREAM_ID_BYTES,
    METADATA_BYTES = AT_HANDLE + 4, /* without the optional byte */
    PREFIX_BYTES_MAX = STREAM_EXTRA_BYTES + 2 + STREAM_NAME_MAX,
    BLOCK_NAME_BYTES = 1 + STREAM_ID_BYTES,
};

/* ---- metadata ---- */

void
stream_open(struct stream *stream, const struct collection *elements)
{
    struct element first;
    const char *at;

    *stream = (struct stream){.elements = elements};
    if (!collection_at(elements, 0, &first) || first.name.size != 1 ||
        first.name.data[0] != STREAM_METADATA ||
        first.value.size < METADATA_BYTES)
        return;
    at = first.value.data;
    stream->exists = true;
    stream->last_id = stream_id_decode(at);
    stream->length = bytes_little(at + AT_LENGTH, 8);
    stream->entries_added = bytes_little(at + AT_ADDED, 8);
    stream->open_entries = (uint8_t)at[AT_OPEN];
    stream->max_deleted_id = stream_id_decode(at + AT_DELETED);
    stream->last_handle = (uint32_t)bytes_little(at + AT_HANDLE, 4);
    stream->has_idle_index =
        first.value.size > METADATA_BYTES && (at[METADATA_BYTES] & 1);
}

void
stream_open_writable(struct stream *stream, struct collection *elements)
{
    stream_open(stream, elements);
    stream->writable = elements;
}

/* Write bytes `from` to `to` of the metadata, or all of it if it is new. */
static void
save_part(struct stream *stream, uint32_t from, uint32_t to)
{
    char value[METADATA_BYTES + 1];

    stream_id_encode(value, stream->last_id);
    bytes_put_little(value + AT_LENGTH, stream->length, 8);
    bytes_put_little(value + AT_ADDED, stream->entries_added, 8);
    bytes_put_little(value + AT_OPEN, stream->open_entries, 1);
    stream_id_encode(value + AT_DELETED, stream->max_deleted_id);
    bytes_put_little(value + AT_HANDLE, stream->last_handle, 4);
    value[METADATA_BYTES] = (char)stream->has_idle_index;
    if (stream->exists) {
        collection_patch(stream->writable, 0, from,
                         bytes_of(value + from, to - from));
    } else {
        struct element metadata = {.name = BYTES_LIT("\0"),
                                   .value = bytes_of(value, METADATA_BYTES)};

        (void)collection_put(stream->writable, &metadata);
    }
}

void
stream_save(struct stream *stream)
{
    save_part(stream, 0, METADATA_BYTES + (uint32_t)stream->has_idle_index);
    stream->exists = true;
}

/* ---- records ---- */

uint64_t
stream_rank(const struct stream *stream, struct bytes name)
{
    return collection_rank(stream->elements, BY_NAME,
                           &(struct element){.name = name}, false);
}

struct bytes
stream_extra_prefix(char out[STREAM_EXTRA_BYTES], enum stream_extra kind)
{
    out[0] = STREAM_OWNED;
    bytes_put_little(out + 1, STREAM_EXTRA_HANDLE, 4);
    out[5] = (char)kind;
    return bytes_of(out, STREAM_EXTRA_BYTES);
}

struct stream_span
stream_prefix_span(const struct stream *stream, struct bytes prefix)
{
    uint64_t rank = stream_rank(stream, prefix);
    char end[PREFIX_BYTES_MAX];
    size_t size = prefix.size;

    ASSERT(size > 0 && size <= sizeof(end));
    memcpy(end, prefix.data, size);
    while ((uint8_t)end[size - 1] == UINT8_MAX) /* stops at the kind */
        size--;
    end[size - 1] = (char)((uint8_t)end[size - 1] + 1);
    return (struct stream_span){rank, stream_rank(stream, bytes_of(end, size)) -
                                          rank};
}

bool
stream_span_next(const struct stream *stream, struct stream_span *span,
                 struct element *element)
{
    if (span->count == 0) return false;
    span->count--;
    return collection_at(stream->elements, span->rank++, element);
}

void
stream_put(struct stream *stream, struct bytes name, struct bytes value)
{
    (void)collection_put(stream->writable,
                         &(struct element){.name = name, .value = value});
}

void
stream_remove_prefix(struct stream *stream, struct bytes prefix)
{
    struct stream_span span = stream_prefix_span(stream, prefix);

    if (span.count > 0)
        collection_remove_range(stream->writable, span.rank, span.count);
}

/* ---- blocks ---- */

static struct bytes
block_name(char name[BLOCK_NAME_BYTES], struct stream_id base)
{
    name[0] = STREAM_BLOCK;
    stream_id_encode(name + 1, base);
    return bytes_of(name, BLOCK_NAME_BYTES);
}

/* Return false if the element at that rank is missing or is not a block. */
static bool
block_at(const struct stream *stream, uint64_t rank, struct stream_block *block)
{
    struct element element;

    if (!collection_at(stream->elements, rank, &element) ||
        element.name.size != BLOCK_NAME_BYTES ||
        element.name.data[0] != STREAM_BLOCK)
        return false;
    stream_block_open(block, stream_id_decode(element.name.data + 1),
                      element.value);
    return true;
}

/* Count the elements up to and including the block that would hold `id`. */
static uint64_t
rank_after(const struct stream *stream, struct stream_id id)
{
    char name[BLOCK_NAME_BYTES];

    return collection_rank(stream->elements, BY_NAME,
                           &(struct element){.name = block_name(name, id)},
                           true);
}

static uint64_t
first_block_rank(const struct stream *stream)
{
    const char kind = STREAM_BLOCK;

    return stream_rank(stream, bytes_of(&kind, 1));
}

uint64_t
stream_block_total(const struct stream *stream)
{
    return collection_count(stream->elements) - first_block_rank(stream);
}

static void
set_live(struct stream *stream, uint64_t rank, uint32_t live)
{
    char byte = (char)live;

    collection_patch(stream->writable, rank, 0, bytes_of(&byte, 1));
}

static void
remove_blocks(struct stream *stream, uint64_t rank, uint64_t count)
{
    if (rank + count == collection_count(stream->elements))
        stream->open_entries = 0;
    collection_remove_range(stream->writable, rank, count);
}

/* ---- reading ---- */

/* Make the block at cursor->rank the current one. */
static bool
load_block(struct stream_cursor *cursor)
{
    struct stream_entry entry;

    cursor->offset_count = 0;
    if (!block_at(cursor->stream, cursor->rank, &cursor->block)) return false;
    while (cursor->is_reverse &&
           cursor->offset_count < STREAM_BLOCK_ENTRIES_MAX &&
           stream_block_next(&cursor->block, &entry) &&
           !stream_id_less(cursor->last, entry.id))
        cursor->offsets[cursor->offset_count++] = (uint32_t)entry.at;
    return true;
}

void
stream_seek(struct stream_cursor *cursor, const struct stream *stream,
            struct stream_id first, struct stream_id last, bool is_reverse)
{
    cursor->stream = stream;
    cursor->first = first;
    cursor->last = last;
    cursor->is_reverse = is_reverse;
    cursor->is_done = true;
    if (!stream->exists || stream_id_less(last, first) ||
        stream_id_less(stream->last_id, first))
        return;
    cursor->rank = rank_after(stream, is_reverse ? last : first) - 1;
    cursor->is_done = !load_block(cursor);
    if (cursor->is_done && !is_reverse) { /* `first` precedes every block */
        cursor->rank++;
        cursor->is_done = !load_block(cursor);
    }
}

static bool
next_in_block(struct stream_cursor *cursor, struct stream_entry *entry)
{
    if (cursor->is_reverse) {
        if (cursor->offset_count == 0) return false;
        cursor->block.at = cursor->offsets[--cursor->offset_count];
    }
    return stream_block_next(&cursor->block, entry);
}

bool
stream_next(struct stream_cursor *cursor, struct stream_entry *entry)
{
    while (!cursor->is_done) {
        if (!next_in_block(cursor, entry)) {
            cursor->rank += cursor->is_reverse ? UINT64_MAX : 1;
            cursor->is_done = !load_block(cursor);
        } else if (stream_id_less(entry->id, cursor->first)) {
            cursor->is_done = cursor->is_reverse;
        } else if (stream_id_less(cursor->last, entry->id)) {
            cursor->is_done = true;
        } else {
            return true;
        }
    }
    return false;
}

bool
stream_find(const struct stream *stream, struct stream_id id,
            struct stream_entry *entry)
{
    struct stream_cursor cursor;

    stream_seek(&cursor, stream, id, id, false);
    return stream_next(&cursor, entry);
}

struct stream_id
stream_edge_id(const struct stream *stream, bool is_last)
{
    struct stream_cursor cursor;
    struct stream_entry entry;

    stream_seek(&cursor, stream, STREAM_ID_MIN, STREAM_ID_MAX, is_last);
    return stream_next(&cursor, &entry) ? entry.id : STREAM_ID_MIN;
}

uint64_t
stream_count_after(const struct stream *stream, struct stream_id id,
                   uint64_t limit)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    uint64_t count = 0;

    if (!stream_id_increment(&id)) return 0;
    stream_seek(&cursor, stream, id, STREAM_ID_MAX, false);
    while (count < limit && stream_next(&cursor, &entry))
        count++;
    return count;
}

/* ---- writing ---- */

static bool
start_block(struct stream *stream, struct stream_id id,
            struct stream_words entry, struct buf *scratch)
{
    uint64_t rank = collection_count(stream->elements) - 1;
    char name[BLOCK_NAME_BYTES];
    struct element element = {.name = block_name(name, id),
                              .value = stream_block_encode(scratch, entry)};
    struct stream_block last;

    if (element.value.size == 0) return false;
    if (stream->exists && block_at(stream, rank, &last))
        set_live(stream, rank, stream_block_count(last));
    (void)collection_put(stream->writable, &element);
    stream->open_entries = 1;
    return true;
}

bool
stream_append(struct stream *stream, struct stream_id id,
              struct stream_words entry, struct buf *scratch)
{
    uint64_t rank = collection_count(stream->elements) - 1;
    struct stream_block last;

    if (stream->open_entries > 0 &&
        stream->open_entries < STREAM_BLOCK_ENTRIES_MAX &&
        block_at(stream, rank, &last) && !stream_block_is_full(&last)) {
        struct bytes bytes =
            stream_block_encode_next(scratch, &last, id, entry);

        if (bytes.size == 0) return false;
        collection_patch(stream->writable, rank, (uint32_t)last.bytes.size,
                         bytes);
        stream->open_entries++;
    } else if (!start_block(stream, id, entry, scratch)) {
        return false;
    }
    stream->last_id = id;
    stream->length++;
    stream->entries_added++;
    save_part(stream, 0, AT_DELETED);
    stream->exists = true;
    return true;
}

/* Does not save the metadata. */
static bool
remove_entry(struct stream *stream, struct stream_id id)
{
    struct stream_cursor cursor;
    struct stream_entry entry;
    struct stream_block block;
    uint32_t live;

    stream_seek(&cursor, stream, id, id, false);
    if (!stream_next(&cursor, &entry) || !block_at(stream, cursor.rank, &block))
        return false;
    live = stream_block_count(block) - 1;
    if (live == 0) {
        remove_blocks(stream, cursor.rank, 1);
    } else {
        char byte = stream_block_deletion(&block, &entry);

        collection_patch(stream->writable, cursor.rank, (uint32_t)entry.at,
                         bytes_of(&byte, 1));
        set_live(stream, cursor.rank, live);
    }
    stream->length--;
    return true;
}

bool
stream_trim_entry(struct stream *stream, struct stream_id id)
{
    if (!remove_entry(stream, id)) return false;
    save_part(stream, AT_LENGTH, AT_DELETED);
    return true;
}

bool
stream_delete(struct stream *stream, struct stream_id id)
{
    if (!remove_entry(stream, id)) return false;
    if (stream_id_less(stream->max_deleted_id, id)) stream->max_deleted_id = id;
    save_part(stream, AT_LENGTH, AT_HANDLE);
    return true;
}

/* Remove the blocks that can go without a look at their entries. */
static void
trim_blocks(struct stream *stream, uint64_t first,
            const struct stream_trim *trim)
{
    uint64_t end = collection_count(stream->elements), removed = 0, rank;
    struct stream_block block, next;

    for (rank = first; block_at(stream, rank, &block); rank++) {
        uint64_t live =
            min_u64(rank + 1 == end ? UINT64_MAX : block.live, stream->length);
        bool is_surplus = stream->length - live >= trim->max_length;

        if (!is_surplus && !stream_id_equal(trim->min_id, STREAM_ID_MIN)) {
            is_surplus = block_at(stream, rank + 1, &next)
                             ? !stream_id_less(trim->min_id, next.base)
                             : stream_id_less(stream->last_id, trim->min_id);
        }
        if (!is_surplus || (trim->limit > 0 && removed + live > trim->limit))
            break;
        removed += live;
        stream->length -= live;
    }
    if (rank > first) remove_blocks(stream, first, rank - first);
}

/* Trim within the first block by moving its start. */
static void
trim_entries(struct stream *stream, uint64_t rank,
             const struct stream_trim *trim)
{
    char header[STREAM_BLOCK_HEADER_BYTES];
    struct stream_block block;
    struct stream_entry entry;
    uint64_t length = stream->length;

    if (!block_at(stream, rank, &block)) return;
    for (;;) {
        if (stream->length == 0 || !stream_block_next(&block, &entry)) {
            remove_blocks(stream, rank, 1);
            return;
        }
        if (stream->length <= trim->max_length &&
            !stream_id_less(entry.id, trim->min_id))
            break;
        stream->length--;
        if (block.live > 0) block.live--;
    }
    if (stream->length == length) return;
    stream_block_encode_header(header, &block, block.live, entry.at);
    collection_patch(stream->writable, rank, 0,
                     bytes_of(header, sizeof(header)));
}

uint64_t
stream_trim(struct stream *stream, const struct stream_trim *trim)
{
    uint64_t length = stream->length, rank;

    if (length == 0 || (length <= trim->max_length &&
                        stream_id_equal(trim->min_id, STREAM_ID_MIN)))
        return 0;
    rank = first_block_rank(stream);
    trim_blocks(stream, rank, trim);
    if (!trim->is_approximate && !collection_has_failed(stream->elements))
        trim_entries(stream, rank, trim);
    if (stream->length != length) save_part(stream, AT_LENGTH, AT_DELETED);
    return length - stream->length;
}
