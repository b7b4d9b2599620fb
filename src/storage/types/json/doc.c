/*
 * A group's code is a proper prefix of its rows, so a search for it ends before
 * the first of them. The rows of an array need no order of their own.
 */
#include "storage/types/json/doc.h"

#include "base/compare.h"
#include "base/err.h"
#include "bus/wire.h"

#include <math.h>
#include <stdlib.h>

enum section { ELEMENTS, MEMBERS, NAMES, SECTIONS = 4 };

enum {
    CODE_LONG = 0xc0,
    CODE_BYTES_MAX = 9,
    ROW_OVERHEAD_MAX = 48,
    UNINDEXED_SERIALS = 16,
};

/* ---- rows ---- */

static uint64_t
group_of(uint64_t id, enum section section)
{
    return id * SECTIONS + section;
}

static uint64_t
children_group(const struct doc_value *container)
{
    return group_of(container->id,
                    container->kind == DOC_OBJECT ? MEMBERS : ELEMENTS);
}

static size_t
significant_bytes(uint64_t number)
{
    return number == 0 ? 0 : 8 - (size_t)__builtin_clzll(number) / 8;
}

static size_t
encode(char *to, uint64_t number)
{
    size_t size = number < CODE_LONG ? 0 : significant_bytes(number), i;

    to[0] = (char)(size == 0 ? number : CODE_LONG - 1 + size);
    for (i = 1; i <= size; i++)
        to[i] = (char)(number >> 8 * (size - i));
    return 1 + size;
}

static void
put_code(struct buf *row, uint64_t number)
{
    char code[CODE_BYTES_MAX];

    buf_must_add(row, code, encode(code, number));
}

static uint64_t
read_code(struct wire_reader *reader)
{
    uint64_t lead = wire_u8(reader), number = 0;

    if (lead < CODE_LONG) return lead;
    for (; lead >= CODE_LONG; lead--)
        number = number << 8 | wire_u8(reader);
    return number;
}

static void
put_value(struct buf *row, const struct doc_value *value, uint64_t id)
{
    uint64_t number = 0;

    wire_put_u8(row, (uint8_t)value->kind);
    if (value->kind == DOC_STRING) {
        wire_put_raw(row, value->text);
    } else if (doc_is_container(value)) {
        number = id;
    } else if (value->kind == DOC_INTEGER) {
        number = value->integer < 0 ? ~(value->large << 1) : value->large << 1;
    } else if (doc_is_number(value)) {
        number = value->large;
    }
    for (; number != 0; number >>= 8)
        wire_put_u8(row, (uint8_t)number);
}

static struct doc_value
read_value(struct wire_reader *reader, const struct collection *doc,
           uint64_t parent)
{
    uint8_t kind = wire_u8(reader);
    struct bytes rest = wire_rest(reader);
    struct doc_value value = {.kind = kind <= DOC_OBJECT ? kind : DOC_NULL};
    uint64_t number = 0;
    size_t i;

    if (kind == DOC_STRING) {
        value.text = rest;
        return value;
    }
    for (i = min_u64(rest.size, 8); i > 0; i--)
        number = number << 8 | (uint8_t)rest.data[i - 1];
    if (doc_is_container(&value)) {
        value.doc = doc;
        value.id = number;
        /* This rules out cycles. */
        if (number <= parent || number >> 56 != 0) value.kind = DOC_NULL;
        return value;
    }
    value.large = kind == DOC_INTEGER ? number >> 1 ^ -(number & 1) : number;
    if (kind == DOC_DOUBLE && !isfinite(value.real)) value.kind = DOC_NULL;
    return value;
}

/* Return the row's group. */
static uint64_t
read_node(const struct collection *doc, struct bytes row, uint64_t rank,
          struct doc_node *out)
{
    struct wire_reader reader = wire_reader(row);
    uint64_t group = read_code(&reader);

    out->rank = (uint32_t)rank;
    out->parent = group / SECTIONS;
    out->is_member = group % SECTIONS == MEMBERS;
    out->serial = out->is_member ? read_code(&reader) : 0;
    out->name = out->is_member ? wire_bytes(&reader) : BYTES_LIT("");
    out->value = read_value(&reader, doc, out->parent);
    return group;
}

/* Return no bytes if there is no such row. */
static struct bytes
row_at(const struct collection *doc, uint64_t rank)
{
    struct tree_cursor cursor;

    if (rank >= doc->elements.count) return BYTES_LIT("");
    tree_seek(&doc->elements, rank, &cursor);
    return tree_entry(&cursor);
}

/* Count the rows that sort before `key`. */
static uint32_t
rank_of(const struct collection *doc, struct bytes key)
{
    struct tree_cursor cursor;

    (void)tree_find(&doc->elements, &(struct tree_key){.name = key}, &cursor);
    return (uint32_t)tree_rank(&cursor);
}

static uint32_t
group_start(const struct collection *doc, uint64_t group)
{
    char code[CODE_BYTES_MAX];

    return rank_of(doc, bytes_of(code, encode(code, group)));
}

/* The rows of the groups from `first` up to, but not including, `end`. */
static struct doc_span
span_between(const struct collection *doc, uint64_t first, uint64_t end)
{
    uint32_t start = group_start(doc, first), stop = group_start(doc, end);

    return (struct doc_span){start, stop > start ? stop - start : 0};
}

/* Write the start of a NAMES row. */
static void
put_name_key(struct buf *key, uint64_t id, struct bytes name)
{
    key->used = 0;
    put_code(key, group_of(id, NAMES));
    wire_put_bytes(key, name);
}

/* Find the NAMES row of a member. */
static bool
find_name(const struct collection *doc, uint64_t id, struct bytes name,
          uint32_t *rank, uint64_t *serial)
{
    struct buf key = {0};
    struct wire_reader reader;
    bool is_found;

    put_name_key(&key, id, name);
    *rank = rank_of(doc, buf_bytes(&key));
    reader = wire_reader(row_at(doc, *rank));
    is_found = bytes_equal(wire_take(&reader, key.used), buf_bytes(&key));
    *serial = read_code(&reader);
    buf_deinit(&key);
    return is_found;
}

/* ---- reading ---- */

struct doc_node
doc_at(const struct collection *doc, uint64_t rank)
{
    struct doc_node node;

    (void)read_node(doc, row_at(doc, rank), rank, &node);
    return node;
}

bool
doc_is_too_large(const struct collection *doc)
{
    return doc->elements.bytes > DOC_BYTES_MAX ||
           doc->elements.count > DOC_ROWS_MAX;
}

struct doc_span
doc_span_of(const struct doc_value *container)
{
    uint64_t group = children_group(container);

    return span_between(container->doc, group, group + 1);
}

void
doc_children_open(struct doc_children *children, const struct doc_value *value)
{
    children->doc = doc_is_container(value) ? value->doc : NULL;
    if (children->doc == NULL) return;
    children->group = children_group(value);
    children->rank = group_start(value->doc, children->group);
    tree_seek(&value->doc->elements, children->rank, &children->cursor);
}

bool
doc_children_next(struct doc_children *children, struct doc_node *out)
{
    const struct collection *doc = children->doc;

    if (doc == NULL || children->rank >= doc->elements.count ||
        read_node(doc, tree_entry(&children->cursor), children->rank, out) !=
            children->group)
        return false;
    if (++children->rank < doc->elements.count)
        tree_step(&children->cursor, false);
    return true;
}

static bool
find_indexed(const struct doc_value *object, struct bytes name,
             struct doc_node *out)
{
    char key[2 * CODE_BYTES_MAX];
    size_t size = encode(key, children_group(object));
    uint64_t serial;
    uint32_t rank;

    if (!find_name(object->doc, object->id, name, &rank, &serial)) return false;
    size += encode(key + size, serial);
    *out = doc_at(object->doc, rank_of(object->doc, bytes_of(key, size)));
    return out->is_member && out->parent == object->id;
}

bool
doc_find(const struct doc_value *object, struct bytes name,
         struct doc_node *out)
{
    struct doc_children children;

    if (object->kind != DOC_OBJECT) return false;
    doc_children_open(&children, object);
    while (doc_children_next(&children, out)) {
        if (bytes_equal(out->name, name)) return true;
        if (out->serial >= UNINDEXED_SERIALS)
            return find_indexed(object, name, out);
    }
    return false;
}

uint64_t
doc_survey(const struct doc_value *value, struct buf *ids)
{
    size_t at = ids->used;
    uint64_t bytes = 0;

    if (!doc_is_container(value)) return 0;
    if (buf_add(ids, &value->id, sizeof(uint64_t)) != ERR_OK) return UINT64_MAX;
    for (; at < ids->used; at += sizeof(uint64_t)) {
        struct doc_value array = {.kind = DOC_ARRAY, .doc = value->doc};
        struct doc_children rows;
        struct doc_node node;

        memcpy(&array.id, ids->data + at, sizeof(uint64_t));
        doc_children_open(&rows, &array);
        /* The three groups of an ID are neighbours. */
        for (; rows.rank < value->doc->elements.count; rows.rank++) {
            struct bytes row = tree_entry(&rows.cursor);
            uint64_t group = read_node(value->doc, row, rows.rank, &node);

            if (node.parent != array.id) break;
            bytes += row.size + 2;
            if (group % SECTIONS != NAMES && doc_is_container(&node.value) &&
                buf_add(ids, &node.value.id, sizeof(uint64_t)) != ERR_OK)
                return UINT64_MAX;
            if (rows.rank + 1 < value->doc->elements.count)
                tree_step(&rows.cursor, false);
        }
    }
    return bytes;
}

/* ---- adding rows ---- */

/* Return the rank at which the next ID is or belongs. */
static uint32_t
read_next_id(const struct collection *doc, uint64_t *id)
{
    uint32_t rank = group_start(doc, group_of(0, NAMES));
    struct wire_reader reader = wire_reader(row_at(doc, rank));

    *id = read_code(&reader) == group_of(0, NAMES) ? read_code(&reader) : 1;
    return rank;
}

void
doc_filler_begin(struct doc_filler *filler, struct collection *doc)
{
    *filler = (struct doc_filler){.doc = doc};
    filler->rank = read_next_id(doc, &filler->first_id);
    filler->next_id = filler->first_id;
}

/* Encode a child of the open container. */
static bool
encode_row(struct doc_filler *filler, const struct bytes *name,
           const struct doc_value *value)
{
    struct buf *row = &filler->row;

    row->used = 0;
    if (buf_reserve(row, (name != NULL ? name->size : 0) + ROW_OVERHEAD_MAX +
                             (value->kind == DOC_STRING ? value->text.size
                                                        : 0)) != ERR_OK) {
        filler->doc->has_failed = true;
        return false;
    }
    put_code(row, group_of(filler->open_id, name != NULL ? MEMBERS : ELEMENTS));
    if (name != NULL) {
        put_code(row, filler->serial);
        wire_put_bytes(row, *name);
    }
    put_value(row, value, filler->next_id);
    filler->next_id += doc_is_container(value);
    return true;
}

void
doc_filler_add(struct doc_filler *filler, const struct bytes *name,
               const struct doc_value *value)
{
    struct collection *doc = filler->doc;
    struct buf *row = &filler->row;

    if (!encode_row(filler, name, value)) return;
    collection_insert(doc, filler->rank++, buf_bytes(row));
    if (name != NULL && filler->serial >= UNINDEXED_SERIALS) {
        put_name_key(row, filler->open_id, *name);
        put_code(row, filler->serial);
        collection_insert(doc, rank_of(doc, buf_bytes(row)), buf_bytes(row));
    }
    filler->serial++;
}

void
doc_filler_open_next(struct doc_filler *filler)
{
    filler->open_id = max_u64(filler->open_id + 1, filler->first_id);
    filler->rank = filler->doc->elements.count;
    filler->serial = 0;
}

void
doc_filler_end(struct doc_filler *filler)
{
    char row[2 * CODE_BYTES_MAX];
    size_t size = encode(row, group_of(0, NAMES));
    uint64_t old;
    uint32_t rank;

    buf_deinit(&filler->row);
    if (filler->next_id == filler->first_id) return;
    size += encode(row + size, filler->next_id);
    rank = read_next_id(filler->doc, &old);
    if (old == 1) {
        collection_insert(filler->doc, rank, bytes_of(row, size));
    } else {
        collection_set(filler->doc, rank, bytes_of(row, size));
    }
}

/* The value's own row has been written. Copy what it contains, and finish. */
static void
copy_contents(struct doc_filler *filler, struct doc_value value)
{
    struct buf queue = {0};
    size_t at = 0;

    while (doc_is_container(&value) && !filler->doc->has_failed) {
        struct doc_children children;
        struct doc_node node;

        doc_filler_open_next(filler);
        doc_children_open(&children, &value);
        while (doc_children_next(&children, &node)) {
            doc_filler_add(filler, node.is_member ? &node.name : NULL,
                           &node.value);
            if (doc_is_container(&node.value) &&
                buf_add(&queue, &node.value, sizeof(value)) != ERR_OK)
                filler->doc->has_failed = true;
        }
        if (at == queue.used) break;
        memcpy(&value, queue.data + at, sizeof(value));
        at += sizeof(value);
    }
    buf_deinit(&queue);
    doc_filler_end(filler);
}

void
doc_add_root(struct collection *doc, const struct doc_value *value)
{
    struct doc_filler filler;

    doc_filler_begin(&filler, doc);
    doc_filler_add(&filler, NULL, value);
    copy_contents(&filler, *value);
}

void
doc_insert(struct collection *doc, const struct doc_value *array,
           uint64_t index, const struct doc_value *value)
{
    struct doc_filler filler;

    doc_filler_begin(&filler, doc);
    filler.open_id = array->id;
    filler.rank = group_start(doc, children_group(array)) + index;
    doc_filler_add(&filler, NULL, value);
    copy_contents(&filler, *value);
}

void
doc_add_member(struct collection *doc, const struct doc_value *object,
               struct bytes name, const struct doc_value *value)
{
    struct doc_span span = doc_span_of(object);
    struct doc_filler filler;

    doc_filler_begin(&filler, doc);
    filler.open_id = object->id;
    filler.rank = (uint64_t)span.first + span.count;
    if (span.count > 0) filler.serial = doc_at(doc, filler.rank - 1).serial + 1;
    doc_filler_add(&filler, &name, value);
    copy_contents(&filler, *value);
}

/* ---- changing and removing rows ---- */

static void
note_containers(struct collection *doc, const struct doc_value *value,
                struct buf *ids)
{
    if (doc_survey(value, ids) == UINT64_MAX) doc->has_failed = true;
}

/* Remove the rows of these containers, and free the list. Each run of IDs takes
 * one operation. */
static void
drop_containers(struct collection *doc, struct buf *list)
{
    uint64_t *ids = (void *)list->data;
    size_t end = list->used / sizeof(*ids), start;

    if (end > 1) qsort(ids, end, sizeof(*ids), compare_u64);
    for (; end > 0; end = start) {
        struct doc_span span;

        for (start = end - 1; start > 0 && ids[start - 1] + 1 == ids[start];)
            start--;
        span = span_between(doc, group_of(ids[start], ELEMENTS),
                            group_of(ids[end - 1] + 1, ELEMENTS));
        collection_remove_range(doc, span.first, span.count);
    }
    buf_deinit(list);
}

void
doc_replace(struct collection *doc, uint64_t rank,
            const struct doc_value *value)
{
    struct doc_node old = doc_at(doc, rank);
    struct doc_filler filler;
    struct buf ids = {0};

    note_containers(doc, &old.value, &ids);
    doc_filler_begin(&filler, doc);
    filler.open_id = old.parent;
    filler.serial = old.serial;
    if (encode_row(&filler, old.is_member ? &old.name : NULL, value))
        collection_set(doc, rank, buf_bytes(&filler.row));
    drop_containers(doc, &ids);
    copy_contents(&filler, *value);
}

void
doc_append_text(struct collection *doc, uint64_t rank, struct bytes text)
{
    collection_patch(doc, rank, (uint32_t)row_at(doc, rank).size, text);
}

void
doc_remove(struct collection *doc, struct doc_span span)
{
    struct buf ids = {0};
    uint32_t i, rank;
    uint64_t serial;

    for (i = 0; i < span.count; i++) {
        struct doc_node node = doc_at(doc, span.first + i);

        note_containers(doc, &node.value, &ids);
        if (node.serial >= UNINDEXED_SERIALS &&
            find_name(doc, node.parent, node.name, &rank, &serial))
            collection_remove_range(doc, rank, 1);
    }
    collection_remove_range(doc, span.first, span.count);
    drop_containers(doc, &ids);
}

void
doc_merge(struct collection *doc, uint64_t rank, const struct doc_value *patch)
{
    static const struct doc_value null = {.kind = DOC_NULL};
    struct doc_node target = doc_at(doc, rank), change, member;
    struct doc_children changes;

    if (patch->kind == DOC_NULL && target.is_member) {
        doc_remove(doc, (struct doc_span){target.rank, 1});
        return;
    }
    if (patch->kind != DOC_OBJECT) {
        doc_replace(doc, rank, patch);
        return;
    }
    if (target.value.kind != DOC_OBJECT) {
        doc_replace(doc, rank, &(struct doc_value){.kind = DOC_OBJECT});
        target = doc_at(doc, rank);
    }
    doc_children_open(&changes, patch);
    while (!doc->has_failed && doc_children_next(&changes, &change)) {
        bool is_object = change.value.kind == DOC_OBJECT;

        if (!doc_find(&target.value, change.name, &member)) {
            if (change.value.kind == DOC_NULL) continue;
            /* An object is merged into the new member, which drops its nulls.
             */
            doc_add_member(doc, &target.value, change.name,
                           is_object ? &null : &change.value);
            if (!is_object || !doc_find(&target.value, change.name, &member))
                continue;
        }
        doc_merge(doc, member.rank, &change.value);
    }
}
