/*
 * The position of image_write() counts the elements (or bytes of a string) and
 * then the marks.
 */
#include "storage/types/image.h"

#include "storage/types/operation.h"
#include "storage/types/type_ops.h"

#include <math.h>

enum {
    FLAG_TYPE = 0x07,
    FLAG_RETIRED = 0x08, /* earlier releases set it */
    FLAG_HORIZON = 0x10,
    FLAG_EXPIRY = 0x20,
    FLAG_OVERLAY = 0x40,
};

static uint32_t
common_flags(const struct collection *collection)
{
    return collection->horizon.bits != 0 ? FLAG_HORIZON : 0u;
}

void
image_write_header(const struct collection *collection, struct buf *out)
{
    const struct overlay *overlay = collection->overlay;

    wire_put_u8(out, (uint8_t)(type_short_code(collection->type) |
                               common_flags(collection) |
                               (collection->expire_ms != 0 ? FLAG_EXPIRY : 0u) |
                               (overlay != NULL ? FLAG_OVERLAY : 0u)));
    if (type_short_code(collection->type) == 0)
        wire_put_u8(out, collection->type);
    wire_put_u64(out, collection->stamp.bits);
    if (collection->horizon.bits != 0)
        wire_put_u64(out, collection->horizon.bits);
    if (collection->expire_ms != 0)
        wire_put_u64(out, (uint64_t)collection->expire_ms);
    if (overlay == NULL) return;
    wire_put_u64(out, overlay->base.bits);
    wire_put_u64(out, overlay->unmarked.bits);
    wire_put_u64(out, overlay->floor.bits);
    wire_put_u64(out, overlay->newest.bits);
    wire_put_u64(out, overlay->digest);
}

struct stamp
image_header_unmarked(struct bytes header, struct stamp otherwise)
{
    enum { FROM_END = 4 * sizeof(uint64_t) };
    struct wire_reader reader;

    if (!(header.data[0] & FLAG_OVERLAY)) return otherwise;
    reader = wire_reader(layout_after(header, header.size - FROM_END));
    return (struct stamp){wire_u64(&reader)};
}

bool
image_read_header(struct wire_reader *reader, struct pool *pool,
                  struct collection *out, struct summary *summary)
{
    uint8_t flags = wire_u8(reader);
    uint8_t type = flags & FLAG_TYPE ? flags & FLAG_TYPE : wire_u8(reader);
    uint64_t digest = 0, newest;

    layout_init(out, pool, type);
    out->stamp.bits = newest = wire_u64(reader);
    if (flags & FLAG_HORIZON) out->horizon.bits = wire_u64(reader);
    if (flags & FLAG_EXPIRY) out->expire_ms = (int64_t)wire_u64(reader);
    if (flags & FLAG_OVERLAY) {
        struct overlay *overlay = overlay_ensure(out);

        overlay->base.bits = wire_u64(reader);
        overlay->unmarked.bits = wire_u64(reader);
        overlay->floor.bits = wire_u64(reader);
        overlay->newest.bits = wire_u64(reader);
        digest = wire_u64(reader);
        if (!type_is_map(out->type) || overlay->unmarked.bits > newest)
            return false;
    }
    *summary = overlay_summary(out);
    summary->digest = digest;
    return !reader->is_bad && flags < 0x80 && out->type >= TYPE_HASH &&
           out->type <= TYPE_BLOOM &&
           type_short_code(type) == (flags & FLAG_TYPE) && newest != 0 &&
           newest >> 63 == 0 && out->expire_ms >= 0 &&
           summary->base.bits <= newest && summary->floor.bits <= newest &&
           summary->newest_mark.bits <= newest;
}

enum value_type
image_type(struct bytes header)
{
    int code = header.data[0] & FLAG_TYPE;

    return (enum value_type)(code != 0 ? code : header.data[1]);
}

bool
image_is_complete(const struct collection *collection,
                  const struct summary *summary)
{
    bool is_empty = collection->elements.count == 0 && collection->blob == NULL;

    return overlay_summary(collection).digest == summary->digest &&
           (!is_empty || type_is_map(collection->type));
}

static uint64_t
content_units(const struct collection *collection)
{
    return collection->blob != NULL ? collection->blob->size
                                    : collection->elements.count;
}

/* Write entries of the elements or the marks from *rank on. */
static bool
write_entries(const struct collection *collection, const struct tree *tree,
              uint64_t *rank, size_t limit, struct buf *out)
{
    const struct type_ops *ops = type_ops_of(collection);
    struct operation operation = {0};
    struct tree_cursor cursor;

    if (*rank >= tree->count) return true;
    for (tree_seek(tree, *rank, &cursor);; tree_step(&cursor, false)) {
        if (tree != &collection->elements) {
            operation.code = OPERATION_MARK;
            overlay_decode(tree_entry(&cursor), &operation.mark);
        } else {
            operation.code =
                ops->put != NULL ? OPERATION_PUT : OPERATION_INSERT;
            operation.rank = *rank;
            ops->decode(collection, tree_entry(&cursor), &operation.element);
        }
        if (!operation_write(out, collection->type, &operation)) return false;
        if (++*rank == tree->count || out->used >= limit) return true;
    }
}

static bool
write_patch(size_t offset, struct bytes bytes, struct buf *out)
{
    return operation_write(out, TYPE_BYTES,
                           &(struct operation){.code = OPERATION_PATCH,
                                               .count = offset,
                                               .element.value = bytes});
}

/* Pages of zeros are left out. An empty patch at the end supplies them all. */
static bool
write_bytes(const struct blob *blob, uint64_t *position, size_t bytes,
            struct buf *out)
{
    bool is_padded = false;
    size_t end;

    if (*position > blob->size) return false;
    end = *position + min_u64(bytes, blob->size - *position);
    do {
        size_t offset = *position;
        struct bytes run = byte_string_next_run(blob, &offset, end);

        if (offset > *position && !is_padded) {
            if (!write_patch(blob->size, BYTES_LIT(""), out)) return false;
            is_padded = true;
        }
        if (!write_patch(offset, run, out)) return false;
        *position = offset + run.size;
    } while (*position < end);
    return true;
}

enum image_progress
image_write(const struct collection *collection, uint64_t *position,
            size_t bytes, struct buf *out)
{
    const struct overlay *overlay = collection->overlay;
    uint64_t units = content_units(collection), rank;
    size_t limit = bytes < SIZE_MAX - out->used ? out->used + bytes : SIZE_MAX;
    bool is_fine = collection->blob != NULL
                       ? write_bytes(collection->blob, position, bytes, out)
                       : write_entries(collection, &collection->elements,
                                       position, limit, out);

    if (!is_fine) return IMAGE_NO_MEMORY;
    if (*position < units) return IMAGE_MORE;
    if (overlay == NULL) return IMAGE_DONE;
    rank = *position - units;
    if (!write_entries(collection, &overlay->marks, &rank, limit, out))
        return IMAGE_NO_MEMORY;
    *position = units + rank;
    return rank < overlay->marks.count ? IMAGE_MORE : IMAGE_DONE;
}

uint64_t
image_bytes(const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;

    return collection_payload_bytes(collection) +
           6 * (uint64_t)collection->elements.count +
           (overlay != NULL ? overlay->marks.bytes + overlay->marks.count : 0);
}

/* ---- the inline form ---- */

bool
image_fits_inline(const struct collection *collection)
{
    return layout_is_small(collection) && collection->elements.count > 0 &&
           collection->index.count == 0 && collection->overlay == NULL;
}

void
image_inline(const struct collection *collection,
             char lead[IMAGE_INLINE_LEAD_MAX], struct bytes parts[2])
{
    const struct leaf *leaf = (const struct leaf *)collection->elements.root;

    lead[0] = (char)common_flags(collection);
    lead[1] = (char)leaf->node.count;
    bytes_put_little(lead + 2, collection->horizon.bits, 8);
    parts[0] = bytes_of(lead, collection->horizon.bits != 0 ? 10 : 2);
    parts[1] = bytes_of(leaf->bytes, leaf->size);
}

static size_t
lead_bytes(struct bytes value)
{
    return value.data[0] & FLAG_HORIZON ? 10 : 2;
}

void
image_borrow(struct collection *collection, struct leaf *leaf,
             struct bytes value)
{
    uint32_t count = (uint8_t)value.data[1];

    if (value.data[0] & FLAG_HORIZON)
        collection->horizon.bits = bytes_little(value.data + 2, 8);
    leaf_borrow(leaf, layout_after(value, lead_bytes(value)), count);
    collection->elements.root = &leaf->node;
    collection->elements.count = count;
    collection->elements.bytes = leaf->size - 2 * count;
}

static bool
entry_ok(const struct collection *collection, struct bytes entry)
{
    struct element element;
    struct tree_pair pair;

    if (collection->type == TYPE_HASH) {
        pair = tree_pair(entry);
        return !pair.flag && pair.key.data != NULL;
    }
    if (collection->type != TYPE_ZSET) return true;
    sorted_set_ops.decode(collection, entry, &element);
    return entry.size >= 8 && !isnan(element.score);
}

bool
image_inline_ok(enum value_type type, struct bytes value)
{
    struct collection collection;
    struct leaf leaf;
    uint32_t i;

    if (value.size == 0 ||
        (value.data[0] & ~(FLAG_RETIRED | FLAG_HORIZON)) != 0 ||
        value.size <= lead_bytes(value) ||
        value.size - lead_bytes(value) > TREE_LEAF_LARGE) {
        return false;
    }
    layout_init(&collection, NULL, type);
    image_borrow(&collection, &leaf, value);
    if (!leaf_is_valid(&leaf)) return false;
    for (i = 0; i < leaf.node.count; i++) {
        if (!entry_ok(&collection, leaf_entry(&leaf, i))) return false;
    }
    return type != TYPE_ZSET || tree_ok(&collection.elements, true);
}
