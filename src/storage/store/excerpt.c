#include "storage/store/excerpt.h"

#include "base/err.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/collections/preload.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"
#include "storage/types/operation.h"

enum {
    FLAG_RAW = 1,
    FLAG_TEXT = 2,
    FLAG_PIECE = 4,
    FLAG_PRELOADED = 8,
    FLAG_FILTERED = 16,
    HEAD_BYTES = 10
};

/* ---- writing ---- */

struct writer {
    struct buf *out;
    enum value_type type;
    uint64_t count;
    bool is_fine;
};

static bool
write_element(void *context, const struct element *element)
{
    struct writer *writer = context;
    struct operation operation = {
        .code = type_is_ranked(writer->type) ? OPERATION_INSERT : OPERATION_PUT,
        .rank = writer->count++,
        .element = *element,
    };

    writer->is_fine &= operation_write(writer->out, writer->type, &operation);
    return writer->is_fine;
}

static bool
write_elements(const struct collection *collection,
               const struct excerpt_range *range, struct buf *out)
{
    struct writer writer = {out, collection_type(collection), 0, true};
    uint64_t count = collection_count(collection), ends = range->ends;
    struct element element;

    if (ends == 0 || ends > count / 2) {
        collection_walk(collection, 0, count, false, write_element, &writer);
        return writer.is_fine;
    }
    collection_walk(collection, 0, ends, false, write_element, &writer);
    collection_walk(collection, count - ends, ends, false, write_element,
                    &writer);
    if (writer.type == TYPE_SET &&
        collection_find(collection, range->member, &element))
        (void)write_element(&writer, &element);
    return writer.is_fine;
}

struct excerpt_range
excerpt_range_of_form(char room[EXCERPT_FORM_BYTES], enum excerpt_form form,
                      uint64_t number)
{
    room[0] = (char)form;
    bytes_put_little(room + 1, number, 8);
    return (struct excerpt_range){.member = {room, EXCERPT_FORM_BYTES}};
}

/* `out` ends with the head. */
static bool
write_form(const struct collection *collection,
           const struct excerpt_range *range, struct buf *out)
{
    struct wire_reader reader = wire_reader(range->member);
    char *flags = out->data + out->used - HEAD_BYTES + 1;
    uint8_t form = wire_u8(&reader);
    uint64_t number = wire_u64(&reader);

    if (form != EXCERPT_PIECE) {
        *flags = FLAG_PRELOADED;
        wire_put_u64(out, number);
        return form == EXCERPT_REFERENCE ||
               write_elements(collection, range, out);
    }
    *flags = FLAG_PIECE;
    number = min_u64(number, collection->elements.count);
    wire_put_varint(out, number);
    wire_put_varint(out, collection->elements.count);
    return preload_write_elements(collection, &number, out);
}

static bool
is_set_type(enum value_type type)
{
    return type == TYPE_SET || type == TYPE_ZSET;
}

struct filter {
    struct writer writer;
    const struct collection *source;
};

static bool
write_if_member(void *context, const struct element *wanted)
{
    struct filter *filter = context;
    struct element element;

    return !collection_find(filter->source, wanted->name, &element) ||
           write_element(&filter->writer, &element);
}

/* `out` ends with the head. Without a match, any element keeps the key's type.
 */
static bool
write_filtered(struct store *store, const struct collection *collection,
               struct bytes other, struct buf *out)
{
    struct filter filter = {{out, collection_type(collection), 0, true},
                            collection};
    struct collection wanted;

    if (!is_set_type(filter.writer.type))
        return write_elements(collection, &(struct excerpt_range){.ends = 1},
                              out);
    out->data[out->used - HEAD_BYTES + 1] = FLAG_FILTERED;
    wire_put_u64(out, collection_count(collection));
    if (other.size > 0 && is_set_type(excerpt_type(other))) {
        layout_init(&wanted, &store->pool, excerpt_type(other));
        filter.writer.is_fine = excerpt_load(&wanted, other);
        if (filter.writer.is_fine)
            collection_walk(&wanted, 0, collection_count(&wanted), false,
                            write_if_member, &filter);
        layout_deinit(&wanted);
    }
    if (filter.writer.count == 0)
        collection_walk(collection, 0, 1, false, write_element, &filter.writer);
    return filter.writer.is_fine;
}

bool
excerpt_write(struct store *store, const struct store_key *key,
              const struct excerpt_range *range, int64_t wall_ms,
              struct buf *out)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH, wall_ms);
    char scratch[OBJECT_TEXT_ROOM];
    struct collection_view view;
    struct bytes text;
    bool is_fine;

    if (object == NULL) return true;
    if (!object_is_readable(object) || buf_reserve(out, HEAD_BYTES) != ERR_OK)
        return false;
    wire_put_u8(out, (uint8_t)object_type(object));
    wire_put_u8(out, object_is_collection(object)
                         ? 0
                         : (object->flags & OBJECT_RAW ? FLAG_RAW : 0) |
                               (object->flags & OBJECT_TEXT ? FLAG_TEXT : 0));
    wire_put_u64(out, (uint64_t)store_key_expiry_ms(object));
    if (object_type(object) == TYPE_STRING) {
        text = object_text(object, scratch);
        return range->ends > 0 || buf_add(out, text.data, text.size) == ERR_OK;
    }
    collection_view_open(&view, store, object)->now_ms = wall_ms;
    if (range->ends == EXCERPT_FILTERED) {
        is_fine = write_filtered(store, view.collection, range->member, out);
    } else if (range->ends == 0 && range->member.size == EXCERPT_FORM_BYTES &&
               image_bytes(view.collection) > PRELOAD_SEND_BYTES) {
        is_fine = write_form(view.collection, range, out);
    } else {
        is_fine = write_elements(view.collection, range, out);
    }
    collection_view_close(&view);
    return is_fine;
}

/* ---- reading ---- */

bool
excerpt_read_piece(struct bytes excerpt, struct preload_piece *piece)
{
    struct wire_reader reader = wire_reader(layout_after(excerpt, HEAD_BYTES));

    if (excerpt.size < HEAD_BYTES || excerpt.data[1] != FLAG_PIECE)
        return false;
    piece->kind = PRELOAD_ELEMENTS;
    piece->type = (uint8_t)excerpt.data[0];
    piece->rank = wire_varint(&reader);
    piece->count = wire_varint(&reader);
    piece->operations = wire_rest(&reader);
    return !reader.is_bad;
}

bool
excerpt_is_usable(struct store *store, struct bytes excerpt, bool must_last)
{
    return excerpt.size != HEAD_BYTES + 8 ||
           excerpt.data[1] != FLAG_PRELOADED ||
           (!must_last &&
            preload_is_ready(store,
                             bytes_little(excerpt.data + HEAD_BYTES, 8)));
}

static bool
fill(struct store *store, struct collection *collection, uint64_t preload,
     struct bytes operations)
{
    if (preload != 0 && preload_copy(store, preload, collection)) return true;
    return (preload == 0 || operations.size > 0) &&
           change_set_run(collection, operations);
}

static bool
put_collection(struct store *store, const struct store_key *key,
               enum value_type type, const struct store_write *write,
               uint64_t preload, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);
    struct collection collection;
    bool is_fine;

    layout_init(&collection, &store->pool, type);
    collection.stamp = store_mint(store, key->slot, wall_ms);
    collection.expire_ms = write->expire_ms;
    is_fine = fill(store, &collection, preload, write->parts[0]) &&
              collection_entry_put(store, &found, key, &collection,
                                   PLACE_COMPACTLY, 0);
    layout_deinit(&collection);
    return is_fine;
}

static struct bytes
read_value(struct wire_reader *reader, uint8_t flags)
{
    if (flags == FLAG_FILTERED) (void)wire_u64(reader);
    return wire_rest(reader);
}

bool
excerpt_put(struct store *store, const struct store_key *key,
            struct bytes excerpt, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(excerpt);
    struct found found = lookup_key(store, key);
    uint8_t type = wire_u8(&reader), flags = wire_u8(&reader);
    int64_t expire_ms = (int64_t)wire_u64(&reader);
    uint64_t preload = flags == FLAG_PRELOADED ? wire_u64(&reader) : 0;
    struct store_write write = {
        .parts = {read_value(&reader, flags)},
        .part_count = 1,
        .is_raw = (flags & FLAG_RAW) != 0,
        .is_text = (flags & FLAG_TEXT) != 0,
        .expire = expire_ms > 0 ? EXPIRE_AT : EXPIRE_NONE,
        .expire_ms = expire_ms,
    };

    if (found.place.bucket != NULL)
        entry_drop(store, &found, place_object(found.place), key->hash,
                   wall_ms);
    if (excerpt.size == 0) return true;
    if (reader.is_bad || type == TYPE_BYTES || type >= VALUE_TYPE_COUNT ||
        expire_ms < 0 || (flags & FLAG_PIECE))
        return false;
    if (type == TYPE_STRING)
        return store_put(store, key, &write, wall_ms, NULL) == ERR_OK;
    return put_collection(store, key, (enum value_type)type, &write, preload,
                          wall_ms);
}

bool
excerpt_has_expired(struct bytes excerpt, int64_t wall_ms)
{
    int64_t expire_ms = excerpt.size >= HEAD_BYTES
                            ? (int64_t)bytes_little(excerpt.data + 2, 8)
                            : 0;

    return expire_ms > 0 && expire_ms <= wall_ms;
}

void
excerpt_read_count(struct bytes excerpt, uint64_t *count)
{
    if (excerpt.size >= HEAD_BYTES + 8 && excerpt.data[1] == FLAG_FILTERED)
        *count = bytes_little(excerpt.data + HEAD_BYTES, 8);
}

enum value_type
excerpt_type(struct bytes excerpt)
{
    return (enum value_type)(uint8_t)excerpt.data[0];
}

bool
excerpt_load(struct collection *collection, struct bytes excerpt)
{
    return excerpt.size >= HEAD_BYTES &&
           change_set_run(collection, layout_after(excerpt, HEAD_BYTES));
}
