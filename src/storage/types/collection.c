/*
 * Reading hides expired hash fields. Writing goes to the type's operations,
 * then to the overlay and the change set.
 */
#include "storage/types/collection.h"

#include "storage/types/operation.h"
#include "storage/types/sorted_index.h"
#include "storage/types/type_ops.h"

/* ---- reading ---- */

enum value_type
collection_type(const struct collection *collection)
{
    return collection->type;
}

static uint64_t
hidden_count(const struct collection *collection)
{
    if (LIKELY(collection->type != TYPE_HASH || collection->index.count == 0))
        return 0;
    return hash_expired_count(collection, collection->now_ms);
}

static bool
is_hidden(const struct collection *collection, const struct element *element)
{
    return UNLIKELY(element->expire_ms != 0) &&
           element->expire_ms < collection->now_ms;
}

uint64_t
collection_count(const struct collection *collection)
{
    return collection->elements.count - hidden_count(collection);
}

uint64_t
collection_stored_count(const struct collection *collection)
{
    return collection->elements.count;
}

uint64_t
collection_payload_bytes(const struct collection *collection)
{
    return collection->blob != NULL ? collection->blob->size
                                    : collection->elements.bytes;
}

bool
collection_has_failed(const struct collection *collection)
{
    return collection->has_failed;
}

bool
collection_is_small(const struct collection *collection)
{
    return layout_is_small(collection);
}

struct bytes
collection_bytes(const struct collection *collection)
{
    const struct blob *blob = collection->blob;

    return blob != NULL ? bytes_of(blob->data, blob->size) : BYTES_LIT("");
}

bool
collection_find(const struct collection *collection, struct bytes name,
                struct element *out)
{
    return type_ops_of(collection)->find(collection, name, out) &&
           !is_hidden(collection, out);
}

uint64_t
collection_rank(const struct collection *collection, enum collection_key key,
                const struct element *bound, bool or_equal)
{
    return type_ops_of(collection)->rank(collection, key, bound, or_equal);
}

/* The rank in the tree of the visible element with this rank. */
static uint64_t
stored_rank(const struct collection *collection, uint64_t rank)
{
    uint64_t stored = collection->elements.count;
    uint64_t visible = stored - hidden_count(collection);
    bool is_reverse = rank > visible / 2;
    struct tree_cursor cursor;
    struct element element;

    if (LIKELY(visible == stored)) return rank;
    if (is_reverse) rank = visible - 1 - rank;
    tree_seek(&collection->elements, is_reverse ? stored - 1 : 0, &cursor);
    for (;; tree_step(&cursor, is_reverse)) {
        hash_ops.decode(collection, tree_entry(&cursor), &element);
        if (!is_hidden(collection, &element) && rank-- == 0)
            return tree_rank(&cursor);
    }
}

void
collection_walk(const struct collection *collection, uint64_t rank,
                uint64_t count, bool is_reverse, element_visitor *visit,
                void *context)
{
    const struct type_ops *ops = type_ops_of(collection);
    uint64_t total = collection_count(collection);
    struct tree_cursor cursor;
    struct element element;

    if (rank >= total || count == 0) return;
    count = min_u64(count, is_reverse ? rank + 1 : total - rank);
    tree_seek(&collection->elements, stored_rank(collection, rank), &cursor);
    for (;; tree_step(&cursor, is_reverse)) {
        ops->decode(collection, tree_entry(&cursor), &element);
        if (is_hidden(collection, &element)) continue;
        if (!visit(context, &element) || --count == 0) return;
    }
}

bool
collection_stored_at(const struct collection *collection, uint64_t position,
                     struct element *out)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, position, &cursor);
    type_ops_of(collection)->decode(collection, tree_entry(&cursor), out);
    return !is_hidden(collection, out);
}

bool
collection_at(const struct collection *collection, uint64_t rank,
              struct element *out)
{
    return rank < collection_count(collection) &&
           collection_stored_at(collection, stored_rank(collection, rank), out);
}

static uint32_t
hash_at(const struct tree *tree, const struct tree_cursor *cursor)
{
    struct bytes entry = tree_entry(cursor);

    if (tree->shape == TREE_PAIRS) entry = tree_pair(entry).key;
    return __builtin_bswap32((uint32_t)bytes_little(entry.data, 4));
}

/* The cursor is the first hash prefix that has not been visited. */
uint64_t
collection_scan(const struct collection *collection, uint64_t cursor,
                uint64_t count, element_visitor *visit, void *context)
{
    bool is_sorted_set = collection->type == TYPE_ZSET;
    const struct tree *tree =
        is_sorted_set ? &collection->index : &collection->elements;
    struct tree_key key = layout_number_key(cursor << 32, BYTES_LIT(""));
    struct tree_cursor at;
    struct element element;
    uint64_t rank, seen;

    if (!collection->is_hashed) {
        collection_walk(collection, 0, UINT64_MAX, false, visit, context);
        return 0;
    }
    if (cursor > UINT32_MAX) return 0;
    key.head_size = 4;
    (void)tree_find(tree, &key, &at);
    rank = tree_rank(&at);
    tree_seek(tree, rank, &at);
    for (seen = 0; rank + seen < tree->count; seen++) {
        if (seen > 0) tree_step(&at, false);
        if (seen > 0 && seen >= count && hash_at(tree, &at) != cursor)
            return hash_at(tree, &at);
        cursor = hash_at(tree, &at);
        if (is_sorted_set) {
            sorted_index_decode(collection, tree_entry(&at), &element);
        } else {
            hash_ops.decode(collection, tree_entry(&at), &element);
        }
        if (!is_hidden(collection, &element) && !visit(context, &element))
            break;
    }
    return 0;
}

/* ---- writing ---- */

static void
record(struct collection *collection, const struct operation *operation)
{
    struct change *change = collection->change;

    if (change == NULL) return;
    change->is_changed = true;
    change->operation_count++;
    change->renewal_count += operation->code == OPERATION_EXPIRE;
    if (change->ops != NULL &&
        !operation_write(change->ops, collection->type, operation)) {
        collection->has_failed = true;
    }
}

static inline bool
uses_overlay(const struct collection *collection)
{
    const struct change *change = collection->change;

    return change != NULL &&
           UNLIKELY(change->mode != CHANGE_FENCED ||
                    collection->overlay != NULL) &&
           type_is_map(collection->type);
}

static bool
may_write(const struct collection *collection, struct mark_name of)
{
    return !collection->has_failed &&
           (!uses_overlay(collection) || overlay_admits(collection, of));
}

/* A write that changes no element still matters if it leaves a mark. */
static bool
leaves_mark(struct collection *collection, struct mark_name of)
{
    return uses_overlay(collection) && overlay_note(collection, of);
}

enum put_outcome
collection_put(struct collection *collection, const struct element *element)
{
    struct mark_name of = {.name = element->name};
    enum put_outcome outcome;

    if (!may_write(collection, of)) return PUT_SAME;
    outcome = type_ops_of(collection)->put(collection, element);
    if (leaves_mark(collection, of) || outcome != PUT_SAME) {
        record(collection,
               &(struct operation){.code = OPERATION_PUT, .element = *element});
    }
    return outcome;
}

void
collection_renew(struct collection *collection, const struct element *field)
{
    struct change *change = collection->change;
    uint64_t before = change != NULL ? change->operation_count : 0;

    (void)collection_put(collection, field);
    if (change != NULL)
        change->renewal_count += change->operation_count - before;
}

bool
collection_remove(struct collection *collection, struct bytes name)
{
    struct mark_name of = {.name = name};
    struct element old;
    bool is_visible, is_removed;

    if (!may_write(collection, of)) return false;
    is_visible = hidden_count(collection) == 0 ||
                 collection_find(collection, name, &old);
    is_removed = type_ops_of(collection)->remove(collection, name);
    if (leaves_mark(collection, of) || is_removed) {
        record(collection, &(struct operation){.code = OPERATION_REMOVE,
                                               .element.name = name});
    }
    return is_removed && is_visible;
}

/* The name may point into the collection. */
static void
remove_copy(struct collection *collection, struct bytes name)
{
    char room[128];
    struct buf copy = {0};

    if (name.size <= sizeof(room)) {
        if (name.size > 0) memcpy(room, name.data, name.size);
        (void)collection_remove(collection, bytes_of(room, name.size));
    } else if (buf_add(&copy, name.data, name.size) == 0) {
        (void)collection_remove(collection, buf_bytes(&copy));
        buf_deinit(&copy);
    } else {
        collection->has_failed = true;
    }
}

void
collection_remove_range(struct collection *collection, uint64_t rank,
                        uint64_t count)
{
    const struct type_ops *ops = type_ops_of(collection);
    struct element element;

    if (count == 0 || collection->has_failed) return;
    if (ops->remove_range != NULL && !uses_overlay(collection)) {
        ops->remove_range(collection, rank, count);
        record(collection, &(struct operation){.code = OPERATION_REMOVE_RANGE,
                                               .rank = rank,
                                               .count = count});
        return;
    }
    for (; count > 0 && collection_at(collection, rank, &element); count--)
        remove_copy(collection, element.name);
}

void
collection_remove_expired(struct collection *collection, uint64_t most)
{
    uint64_t count = min_u64(hidden_count(collection), most);

    for (; count > 0 && collection->index.count > 0; count--)
        remove_copy(collection, hash_first_expiring(collection));
}

void
collection_insert(struct collection *collection, uint64_t rank,
                  struct bytes value)
{
    if (collection->has_failed) return;
    list_insert(collection, rank, value);
    record(collection, &(struct operation){.code = OPERATION_INSERT,
                                           .rank = rank,
                                           .element.value = value});
}

void
collection_set(struct collection *collection, uint64_t rank, struct bytes value)
{
    if (collection->has_failed) return;
    list_set(collection, rank, value);
    record(collection, &(struct operation){.code = OPERATION_SET,
                                           .rank = rank,
                                           .element.value = value});
}

static void
record_patch(struct collection *collection, uint64_t rank, uint32_t offset,
             struct bytes bytes)
{
    record(collection, &(struct operation){.code = OPERATION_PATCH,
                                           .rank = rank,
                                           .count = offset,
                                           .element.value = bytes});
}

/* It is recorded first: an edited string has no snapshot to roll back to. */
void
collection_patch(struct collection *collection, uint64_t rank, uint32_t offset,
                 struct bytes bytes)
{
    record_patch(collection, rank, offset, bytes);
    if (collection->has_failed) return;
    type_ops_of(collection)->patch(collection, rank, offset, bytes);
}

void
collection_patch_at(struct collection *collection, struct tree_cursor *cursor,
                    uint32_t offset, struct bytes bytes)
{
    record_patch(collection, tree_rank(cursor), offset, bytes);
    if (!collection->has_failed)
        sequence_patch(collection, cursor, offset, bytes);
}

void
collection_set_expiry(struct collection *collection, int64_t expire_ms)
{
    struct mark_name of = {.is_expiry = true};

    if (!may_write(collection, of)) return;
    collection->expire_ms = expire_ms;
    (void)leaves_mark(collection, of);
    record(collection, &(struct operation){.code = OPERATION_EXPIRE,
                                           .element.expire_ms = expire_ms});
}

void
collection_copy(struct collection *to, const struct collection *from)
{
    struct collection shared;

    ASSERT(to->type == from->type && to->elements.root == NULL &&
           to->blob == NULL);
    layout_share(&shared, from);
    layout_drop_overlay(&shared);
    to->elements = shared.elements;
    to->index = shared.index;
    to->blob = shared.blob;
    to->is_hashed = shared.is_hashed;
    to->expire_ms = shared.expire_ms;
}
