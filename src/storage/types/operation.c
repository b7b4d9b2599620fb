/*
 * operation_read() checks everything that the trees would assert, so bytes from
 * a peer or a file can be applied without further checks.
 */
#include "storage/types/operation.h"

#include "base/err.h"
#include "storage/types/type_ops.h"

#include <math.h>

enum { MARK_OF_EXPIRY = 1, MARK_UNFENCED = 2, FIELDS_BYTES_MAX = 48 };

static void
write_element(struct buf *out, enum value_type type,
              const struct element *element)
{
    uint64_t score;

    wire_put_bytes(out, element->name);
    if (type_has_pairs(type)) wire_put_bytes(out, element->value);
    if (type == TYPE_HASH) wire_put_varint(out, (uint64_t)element->expire_ms);
    if (type != TYPE_ZSET) return;
    memcpy(&score, &element->score, sizeof(score));
    wire_put_u64(out, score);
}

bool
operation_write(struct buf *out, enum value_type type,
                const struct operation *operation)
{
    const struct element *element = &operation->element;
    const struct mark *mark = &operation->mark;
    size_t size = element->name.size + element->value.size +
                  mark->of.name.size + FIELDS_BYTES_MAX;

    if (out->used + size > POOL_MUST_BYTES && buf_reserve(out, size) != ERR_OK)
        return false;
    wire_put_u8(out, (uint8_t)operation->code);
    switch (operation->code) {
    case OPERATION_PUT: write_element(out, type, element); break;
    case OPERATION_REMOVE: wire_put_bytes(out, element->name); break;
    case OPERATION_REMOVE_RANGE:
    case OPERATION_PATCH:
        wire_put_varint(out, operation->rank);
        wire_put_varint(out, operation->count);
        if (operation->code == OPERATION_PATCH)
            wire_put_bytes(out, element->value);
        break;
    case OPERATION_INSERT:
    case OPERATION_SET:
        wire_put_varint(out, operation->rank);
        wire_put_bytes(out, element->value);
        break;
    case OPERATION_EXPIRE:
        wire_put_varint(out, (uint64_t)element->expire_ms);
        break;
    case OPERATION_MARK:
        wire_put_u8(out, (uint8_t)((mark->of.is_expiry ? MARK_OF_EXPIRY : 0) |
                                   (mark->is_unfenced ? MARK_UNFENCED : 0)));
        wire_put_u64(out, mark->stamp.bits);
        wire_put_bytes(out, mark->of.name);
        break;
    }
    return true;
}

static bool
read_element(struct wire_reader *reader, enum value_type type,
             struct element *out)
{
    uint64_t score;

    out->name = wire_bytes(reader);
    if (type_has_pairs(type)) out->value = wire_bytes(reader);
    if (type == TYPE_HASH) out->expire_ms = (int64_t)wire_varint(reader);
    if (type != TYPE_ZSET) return out->expire_ms >= 0;
    score = wire_u64(reader);
    memcpy(&out->score, &score, sizeof(score));
    return !isnan(out->score);
}

static bool
read_mark(struct wire_reader *reader, struct mark *out)
{
    uint8_t flags = wire_u8(reader);

    out->of.is_expiry = flags & MARK_OF_EXPIRY;
    out->is_unfenced = flags & MARK_UNFENCED;
    out->stamp.bits = wire_u64(reader);
    out->of.name = wire_bytes(reader);
    return flags <= (MARK_OF_EXPIRY | MARK_UNFENCED) &&
           out->of.name.size <= ELEMENT_BYTES_MAX;
}

static bool
read_fields(struct wire_reader *reader, const struct collection *collection,
            struct operation *out)
{
    const struct type_ops *ops = type_ops_of(collection);
    uint64_t count = collection->elements.count;
    struct element *element = &out->element;

    switch (out->code) {
    case OPERATION_PUT:
        return read_element(reader, collection->type, element) &&
               ops->put != NULL;
    case OPERATION_REMOVE:
        element->name = wire_bytes(reader);
        return ops->remove != NULL;
    case OPERATION_REMOVE_RANGE:
        out->rank = wire_varint(reader);
        out->count = wire_varint(reader);
        return ops->remove_range != NULL && out->rank <= count &&
               out->count <= count - out->rank;
    case OPERATION_INSERT:
    case OPERATION_SET:
        out->rank = wire_varint(reader);
        element->value = wire_bytes(reader);
        return type_is_ranked(collection->type) &&
               out->rank < count + (out->code == OPERATION_INSERT);
    case OPERATION_PATCH:
        out->rank = wire_varint(reader);
        out->count = wire_varint(reader);
        element->value = wire_bytes(reader);
        return ops->patch != NULL && out->count <= ELEMENT_BYTES_MAX &&
               element->value.size <= ELEMENT_BYTES_MAX - out->count &&
               out->rank < count + (collection->type == TYPE_BYTES);
    case OPERATION_EXPIRE:
        element->expire_ms = (int64_t)wire_varint(reader);
        return element->expire_ms >= 0;
    case OPERATION_MARK:
        return read_mark(reader, &out->mark) && collection->overlay != NULL;
    }
    return false;
}

bool
operation_read(struct wire_reader *reader, const struct collection *collection,
               struct operation *out)
{
    *out = (struct operation){.code = wire_u8(reader)};
    return read_fields(reader, collection, out) && !reader->is_bad &&
           out->element.name.size <= ELEMENT_BYTES_MAX &&
           out->element.value.size <= 2 * (size_t)ELEMENT_BYTES_MAX;
}
