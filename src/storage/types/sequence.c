/*
 * Lists and streams. A list's entries are its values. A stream is a sorted map,
 * whose names and values the stream commands define.
 */
#include "storage/types/type_ops.h"

static void
remove_range(struct collection *collection, uint64_t rank, uint64_t count)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    tree_remove(&collection->elements, collection->pool, &cursor, count);
}

/* Write `bytes` at `offset` of the entry, which gets the size `size`. */
static void
write_at(struct collection *collection, struct tree_cursor *cursor, size_t size,
         size_t offset, struct bytes bytes)
{
    size_t had = tree_entry(cursor).size;
    char *entry =
        tree_resize(&collection->elements, collection->pool, cursor, size);

    if (entry == NULL) {
        collection->has_failed = true;
        return;
    }
    if (offset > had) memset(entry + had, 0, offset - had);
    if (bytes.size > 0) memcpy(entry + offset, bytes.data, bytes.size);
}

void
sequence_patch(struct collection *collection, struct tree_cursor *cursor,
               uint32_t offset, struct bytes bytes)
{
    struct bytes entry = tree_entry(cursor);
    size_t at = offset;

    if (type_has_pairs(collection->type))
        at += entry.size - tree_pair(entry).value.size;
    write_at(collection, cursor, max_u64(entry.size, at + bytes.size), at,
             bytes);
}

static void
patch(struct collection *collection, uint64_t rank, uint32_t offset,
      struct bytes bytes)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    sequence_patch(collection, &cursor, offset, bytes);
}

/* ---- lists ---- */

static void
decode_list(const struct collection *collection, struct bytes entry,
            struct element *out)
{
    (void)collection;
    *out = (struct element){.value = entry};
}

void
list_insert(struct collection *collection, uint64_t rank, struct bytes value)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    if (!tree_insert(&collection->elements, collection->pool, &cursor, &value,
                     1))
        collection->has_failed = true;
}

void
list_set(struct collection *collection, uint64_t rank, struct bytes value)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    write_at(collection, &cursor, value.size, 0, value);
}

const struct type_ops list_ops = {
    .decode = decode_list,
    .remove_range = remove_range,
    .patch = patch,
};

/* ---- streams ---- */

static void
decode_stream(const struct collection *collection, struct bytes entry,
              struct element *out)
{
    struct tree_pair pair = tree_pair(entry);

    (void)collection;
    *out = (struct element){.name = pair.key, .value = pair.value};
}

static bool
locate(const struct collection *collection, struct bytes name,
       struct tree_cursor *cursor)
{
    struct tree_key key = {.name = name};

    return tree_find(&collection->elements, &key, cursor);
}

static bool
find(const struct collection *collection, struct bytes name,
     struct element *out)
{
    struct tree_cursor cursor;

    if (!locate(collection, name, &cursor)) return false;
    decode_stream(collection, tree_entry(&cursor), out);
    return true;
}

static enum put_outcome
put(struct collection *collection, const struct element *element)
{
    char lead[TREE_PAIR_LEAD_MAX];
    const struct bytes parts[] = {
        tree_pair_lead(lead, element->name.size, false), element->name,
        element->value};
    size_t at = parts[0].size + parts[1].size;
    struct tree_cursor cursor;

    if (!locate(collection, element->name, &cursor)) {
        if (!tree_insert(&collection->elements, collection->pool, &cursor,
                         parts, 3)) {
            collection->has_failed = true;
        }
        return PUT_ADDED;
    }
    if (bytes_equal(tree_pair(tree_entry(&cursor)).value, element->value))
        return PUT_SAME;
    write_at(collection, &cursor, at + element->value.size, at, element->value);
    return PUT_CHANGED;
}

static bool
remove_name(struct collection *collection, struct bytes name)
{
    struct tree_cursor cursor;

    if (!locate(collection, name, &cursor)) return false;
    tree_remove(&collection->elements, collection->pool, &cursor, 1);
    return true;
}

static uint64_t
rank_of(const struct collection *collection, enum collection_key by,
        const struct element *bound, bool or_equal)
{
    struct tree_cursor cursor;
    bool is_found = locate(collection, bound->name, &cursor);

    (void)by;
    return tree_rank(&cursor) + (is_found && or_equal);
}

const struct type_ops stream_ops = {
    .decode = decode_stream,
    .find = find,
    .put = put,
    .remove = remove_name,
    .remove_range = remove_range,
    .patch = patch,
    .rank = rank_of,
};
