#include "storage/types/stream_block.h"

#include "base/err.h"

enum {
    IS_DELETED = 1,
    HAS_NAMES = 2,
    FLAG_BITS = 2,
    VARINT_MAX = 10,
    FULL_BYTES = 1024,
    /* Long field names make a block larger, so that they stay a small part. */
    FULL_BYTES_PER_NAME_BYTE = 16,
    FULL_BYTES_MAX = 4096,
    INTEGER_DIGITS_MAX = 18, /* so that the tag bit fits */
    /* The body is written first, and what precedes it backwards from here. */
    PREFIX_BYTES = 3 * VARINT_MAX,
};

/* ---- reading ---- */

void
stream_block_open(struct stream_block *block, struct stream_id base,
                  struct bytes bytes)
{
    struct wire_reader reader = wire_reader(bytes);
    uint16_t start;

    block->bytes = bytes;
    block->base = base;
    block->live = wire_u8(&reader);
    start = wire_u16(&reader);
    block->names = wire_bytes(&reader);
    block->entries_at =
        reader.is_bad ? bytes.size : (size_t)(reader.at - bytes.data);
    block->at = block->entries_at + start;
}

bool
stream_block_next(struct stream_block *block, struct stream_entry *entry)
{
    while (block->at < block->bytes.size) {
        struct wire_reader reader = wire_reader(bytes_of(
            block->bytes.data + block->at, block->bytes.size - block->at));
        uint64_t head = wire_varint(&reader);
        uint64_t ms = wire_varint(&reader);
        uint64_t seq = wire_varint(&reader);

        entry->body = wire_take(&reader, head >> FLAG_BITS);
        if (reader.is_bad) break;
        entry->at = block->at;
        block->at = (size_t)(reader.at - block->bytes.data);
        if (head & IS_DELETED) continue;
        entry->id.ms = block->base.ms + ms;
        entry->id.seq = ms == 0 ? block->base.seq + seq : seq;
        entry->names = block->names;
        entry->has_names = (head & HAS_NAMES) != 0;
        return true;
    }
    return false;
}

uint32_t
stream_block_count(struct stream_block block)
{
    struct stream_entry entry;
    uint32_t count = 0;

    while (stream_block_next(&block, &entry))
        count++;
    return count;
}

bool
stream_block_is_full(const struct stream_block *block)
{
    uint64_t limit =
        min_u64(block->names.size * FULL_BYTES_PER_NAME_BYTE, FULL_BYTES_MAX);

    return block->bytes.size - block->entries_at >= max_u64(limit, FULL_BYTES);
}

void
stream_fields_open(struct stream_fields *fields,
                   const struct stream_entry *entry)
{
    fields->body = wire_reader(entry->body);
    fields->names = wire_reader(entry->names);
    fields->has_names = entry->has_names;
    fields->count =
        wire_varint(entry->has_names ? &fields->body : &fields->names);
    fields->count = min_u64(fields->count, entry->body.size);
}

bool
stream_fields_next(struct stream_fields *fields, struct bytes *name,
                   struct bytes *value)
{
    uint64_t head;

    if (fields->count == 0) return false;
    fields->count--;
    *name = wire_bytes(fields->has_names ? &fields->body : &fields->names);
    head = wire_varint(&fields->body);
    if (head & 1) {
        int64_t number = (int64_t)(head >> 2);

        if (head & 2) number = -number - 1;
        *value =
            bytes_of(fields->digits, number_format_int(fields->digits, number));
    } else {
        *value = wire_take(&fields->body, head >> 1);
    }
    return true;
}

/* ---- writing; space is reserved first, so wire_put_*() cannot abort ---- */

static bool
reserve(struct buf *scratch, struct stream_words entry)
{
    size_t size = (size_t)2 * PREFIX_BYTES;
    uint32_t i;

    for (i = 0; i < entry.count; i++)
        size += VARINT_MAX + entry.words[i].size;
    scratch->used = 0;
    return scratch->room >= size || buf_reserve(scratch, size) == ERR_OK;
}

static void
put_value(struct buf *out, struct bytes value)
{
    int64_t number;

    if (value.size > INTEGER_DIGITS_MAX || !number_parse_int(value, &number)) {
        wire_put_varint(out, value.size << 1);
        wire_put_raw(out, value);
    } else if (number >= 0) {
        wire_put_varint(out, (uint64_t)number << 2 | 1);
    } else {
        wire_put_varint(out, (uint64_t)(-number - 1) << 2 | 3);
    }
}

static size_t
varint_bytes(uint64_t value)
{
    return (size_t)(63 - __builtin_clzll(value | 1)) / 7 + 1;
}

/* Write a varint that ends at `end`, and return where it begins. */
static size_t
put_before(struct buf *out, size_t end, uint64_t value)
{
    size_t used = out->used, at = end - varint_bytes(value);

    out->used = at;
    wire_put_varint(out, value);
    out->used = used;
    return at;
}

/* Append an entry after a gap, and return the offset at which it begins. */
static size_t
put_entry(struct buf *out, struct stream_id delta, struct stream_words entry,
          bool has_names)
{
    size_t body_at = out->used + PREFIX_BYTES, at;
    uint64_t size;
    uint32_t i;

    out->used = body_at;
    if (has_names) wire_put_varint(out, entry.count / 2);
    for (i = 0; i < entry.count; i += 2) {
        if (has_names) wire_put_bytes(out, entry.words[i]);
        put_value(out, entry.words[i + 1]);
    }
    size = out->used - body_at;
    at = put_before(out, put_before(out, body_at, delta.seq), delta.ms);
    return put_before(out, at, size << FLAG_BITS | (has_names ? HAS_NAMES : 0));
}

struct bytes
stream_block_encode(struct buf *scratch, struct stream_words entry)
{
    size_t names_bytes = varint_bytes(entry.count / 2), end, at;
    uint32_t i;

    if (!reserve(scratch, entry)) return bytes_of(NULL, 0);
    for (i = 0; i < entry.count; i += 2)
        names_bytes += varint_bytes(entry.words[i].size) + entry.words[i].size;
    wire_put_little(scratch, 0, STREAM_BLOCK_HEADER_BYTES);
    wire_put_varint(scratch, names_bytes);
    wire_put_varint(scratch, entry.count / 2);
    for (i = 0; i < entry.count; i += 2)
        wire_put_bytes(scratch, entry.words[i]);
    end = scratch->used;
    at = put_entry(scratch, STREAM_ID_MIN, entry, false);
    memmove(scratch->data + end, scratch->data + at, scratch->used - at);
    scratch->used -= at - end;
    return buf_bytes(scratch);
}

static bool
has_same_names(const struct stream_block *block, struct stream_words entry)
{
    struct wire_reader names = wire_reader(block->names);
    uint32_t i;

    if (wire_varint(&names) != entry.count / 2) return false;
    for (i = 0; i < entry.count; i += 2) {
        if (!bytes_equal(wire_bytes(&names), entry.words[i])) return false;
    }
    return true;
}

struct bytes
stream_block_encode_next(struct buf *scratch, const struct stream_block *block,
                         struct stream_id id, struct stream_words entry)
{
    struct stream_id delta = {id.ms - block->base.ms, id.seq};

    if (!reserve(scratch, entry)) return bytes_of(NULL, 0);
    if (delta.ms == 0) delta.seq -= block->base.seq;
    return buf_rest(scratch, put_entry(scratch, delta, entry,
                                       !has_same_names(block, entry)));
}

void
stream_block_encode_header(char out[STREAM_BLOCK_HEADER_BYTES],
                           const struct stream_block *block, uint32_t live,
                           size_t start_at)
{
    bytes_put_little(out, live, 1);
    bytes_put_little(out + 1, start_at - block->entries_at, 2);
}

char
stream_block_deletion(const struct stream_block *block,
                      const struct stream_entry *entry)
{
    return (char)(block->bytes.data[entry->at] | IS_DELETED);
}
