/*
 * Sorted sets. An entry is the score, encoded to sort as bytes, and the name.
 * A large set also has an index by name.
 */
#include "storage/types/sorted_entry.h"
#include "storage/types/sorted_index.h"
#include "storage/types/type_ops.h"

static void
decode(const struct collection *collection, struct bytes entry,
       struct element *out)
{
    (void)collection;
    set_element(out, layout_after(entry, SCORE_BYTES), read_sortable(entry));
}

/* Position the cursor at the name: in the index, or among the elements of a
 * small set. */
static bool
locate(const struct collection *collection, struct bytes name,
       struct tree_cursor *cursor, struct element *out)
{
    const struct tree *tree = &collection->elements;

    if (collection->is_hashed)
        return sorted_index_locate(collection, name, cursor, out);
    for (tree_seek(tree, 0, cursor); cursor->index < tree->count;
         cursor->index++) {
        struct bytes entry = tree_entry(cursor);

        if (!bytes_equal(layout_after(entry, SCORE_BYTES), name)) continue;
        decode(collection, entry, out);
        return true;
    }
    return false;
}

static bool
find(const struct collection *collection, struct bytes name,
     struct element *out)
{
    struct tree_cursor cursor;

    return locate(collection, name, &cursor, out);
}

static void
remove_element(struct collection *collection, struct bytes name, double score)
{
    struct tree_key key = layout_number_key(sortable(score), name);
    struct tree_cursor cursor;

    if (tree_find(&collection->elements, &key, &cursor))
        tree_remove(&collection->elements, collection->pool, &cursor, 1);
}

static enum put_outcome
put(struct collection *collection, const struct element *element)
{
    uint64_t score = sortable(element->score);
    struct tree_key key = layout_number_key(score, element->name);
    const struct bytes parts[] = {{key.head, SCORE_BYTES}, key.name};
    struct tree_cursor cursor, place;
    struct element old;
    bool is_new = !locate(collection, key.name, &cursor, &old), is_there;

    if (!is_new && sortable(old.score) == score) return PUT_SAME;
    if (is_new && !collection->is_hashed &&
        layout_is_outgrown(collection, SCORE_BYTES + key.name.size)) {
        sorted_index_build(collection);
        return put(collection, element);
    }
    if (!is_new) remove_element(collection, key.name, old.score);
    is_there = tree_find(&collection->elements, &key, &place);
    if (collection->is_hashed)
        sorted_index_put(collection, &cursor, &key, is_new, &place);
    if (!is_there &&
        !tree_insert(&collection->elements, collection->pool, &place, parts, 2))
        collection->has_failed = true;
    return is_new ? PUT_ADDED : PUT_CHANGED;
}

static bool
remove_name(struct collection *collection, struct bytes name)
{
    struct tree_cursor cursor;
    struct element old;

    if (!locate(collection, name, &cursor, &old)) return false;
    if (collection->is_hashed)
        tree_remove(&collection->index, collection->pool, &cursor, 1);
    remove_element(collection, name, old.score);
    return true;
}

static void
remove_range(struct collection *collection, uint64_t rank, uint64_t count)
{
    struct tree_cursor cursor, at;
    struct element old;
    uint64_t i;

    tree_seek(&collection->elements, rank, &cursor);
    for (i = 0; collection->is_hashed && i < count; i++) {
        if (i > 0) tree_step(&cursor, false);
        if (locate(collection, layout_after(tree_entry(&cursor), SCORE_BYTES),
                   &at, &old)) {
            tree_remove(&collection->index, collection->pool, &at, 1);
        }
    }
    tree_seek(&collection->elements, rank, &cursor);
    tree_remove(&collection->elements, collection->pool, &cursor, count);
}

/* Binary search for a set with different scores, whose tree keys do not help.
 */
static uint64_t
search_name(const struct collection *collection, struct bytes name,
            bool or_equal)
{
    uint64_t low = 0, high = collection->elements.count;

    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        int order = bytes_compare(
            layout_after(entry_at(collection, middle), SCORE_BYTES), name);

        if (order < 0 || (order == 0 && or_equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static uint64_t
rank_of(const struct collection *collection, enum collection_key by,
        const struct element *bound, bool or_equal)
{
    uint64_t score = sortable(bound->score);
    struct tree_cursor cursor;
    struct tree_key key;
    bool is_found;

    if (collection->elements.count == 0) return 0;
    if (by == BY_NAME) {
        uint64_t last = collection->elements.count - 1;

        score = read_sortable(entry_at(collection, 0));
        if (score != read_sortable(entry_at(collection, last)))
            return search_name(collection, bound->name, or_equal);
    }
    key = by == BY_SCORE ? layout_number_key(score + or_equal, BYTES_LIT(""))
                         : layout_number_key(score, bound->name);
    is_found = tree_find(&collection->elements, &key, &cursor);
    return tree_rank(&cursor) + (is_found && or_equal && by != BY_SCORE);
}

const struct type_ops sorted_set_ops = {
    .decode = decode,
    .find = find,
    .put = put,
    .remove = remove_name,
    .remove_range = remove_range,
    .rank = rank_of,
};
