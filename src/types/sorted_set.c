/*
 * Sorted sets. An entry is the score, encoded to sort as bytes, and the name.
 * A large set also has an index from the hashed name to that encoding.
 */
#include "types/type_ops.h"

enum { HASH_BYTES = 4, SCORE_BYTES = 8 };

#define SIGN_BIT (UINT64_C(1) << 63)

/* Negative zero becomes zero, because the two compare equal. */
static uint64_t
sortable(double score)
{
    uint64_t bits;

    memcpy(&bits, &score, sizeof(bits));
    return bits > SIGN_BIT ? ~bits : bits | SIGN_BIT;
}

static uint64_t
read_sortable(struct bytes bytes)
{
    if (bytes.size < SCORE_BYTES) return SIGN_BIT;
    return __builtin_bswap64(bytes_little(bytes.data, SCORE_BYTES));
}

static void
set_element(struct element *out, struct bytes name, uint64_t bits)
{
    bits = bits & SIGN_BIT ? bits & ~SIGN_BIT : ~bits;
    *out = (struct element){.name = name};
    memcpy(&out->score, &bits, sizeof(bits));
}

static void
decode(const struct collection *collection, struct bytes entry,
       struct element *out)
{
    (void)collection;
    set_element(out, layout_after(entry, SCORE_BYTES), read_sortable(entry));
}

void
sorted_set_decode_index(struct bytes entry, struct element *out)
{
    struct tree_pair pair = tree_pair(entry);

    set_element(out, layout_after(pair.key, HASH_BYTES),
                read_sortable(pair.value));
}

/* Position the cursor at the name: in the index, or among the elements of a
 * small set. */
static bool
locate(const struct collection *collection, struct bytes name,
       struct tree_cursor *cursor, struct element *out)
{
    const struct tree *tree = &collection->elements;

    if (collection->is_hashed) {
        struct tree_key key = layout_hashed_key(collection, name);

        if (!tree_find(&collection->index, &key, cursor)) return false;
        sorted_set_decode_index(tree_entry(cursor), out);
        return true;
    }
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
insert_index(struct collection *collection, struct tree_cursor *cursor,
             const struct tree_key *scored)
{
    struct tree_key key = layout_hashed_key(collection, scored->name);
    char lead[TREE_PAIR_LEAD_MAX];
    const struct bytes parts[] = {
        tree_pair_lead(lead, HASH_BYTES + key.name.size, false),
        {key.head, HASH_BYTES},
        key.name,
        {scored->head, SCORE_BYTES},
    };

    if (!tree_insert(&collection->index, collection->pool, cursor, parts, 4))
        collection->has_failed = true;
}

static void
build_index(struct collection *collection)
{
    struct tree_cursor from, to;

    collection->is_hashed = true;
    collection->elements.leaf_bytes = TREE_LEAF_SORTED;
    for (tree_seek(&collection->elements, 0, &from);
         from.index < collection->elements.count; from.index++) {
        struct bytes entry = tree_entry(&from);
        struct tree_key key = layout_number_key(
            read_sortable(entry), layout_after(entry, SCORE_BYTES));
        struct element found;

        if (!locate(collection, key.name, &to, &found))
            insert_index(collection, &to, &key);
    }
}

static void
remove_element(struct collection *collection, struct bytes name, double score)
{
    struct tree_key key = layout_number_key(sortable(score), name);
    struct tree_cursor cursor;

    if (tree_find(&collection->elements, &key, &cursor))
        tree_remove(&collection->elements, collection->pool, &cursor, 1);
}

static void
update_index(struct collection *collection, struct tree_cursor *cursor,
             const struct tree_key *key)
{
    size_t size = tree_entry(cursor).size;
    char *entry =
        tree_resize(&collection->index, collection->pool, cursor, size);

    if (entry == NULL) {
        collection->has_failed = true;
    } else {
        memcpy(entry + size - SCORE_BYTES, key->head, SCORE_BYTES);
    }
}

static enum put_outcome
put(struct collection *collection, const struct element *element)
{
    struct tree_key key =
        layout_number_key(sortable(element->score), element->name);
    const struct bytes parts[] = {{key.head, SCORE_BYTES}, key.name};
    struct tree_cursor cursor;
    struct element old;
    bool is_new = !locate(collection, key.name, &cursor, &old);

    if (!is_new && sortable(old.score) == sortable(element->score))
        return PUT_SAME;
    if (is_new && !collection->is_hashed &&
        layout_is_outgrown(collection, SCORE_BYTES + key.name.size)) {
        build_index(collection);
        return put(collection, element);
    }
    if (!is_new) remove_element(collection, key.name, old.score);
    if (collection->is_hashed && is_new)
        insert_index(collection, &cursor, &key);
    if (collection->is_hashed && !is_new)
        update_index(collection, &cursor, &key);
    if (!tree_find(&collection->elements, &key, &cursor) &&
        !tree_insert(&collection->elements, collection->pool, &cursor, parts,
                     2)) {
        collection->has_failed = true;
    }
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

static struct bytes
entry_at(const struct collection *collection, uint64_t rank)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    return tree_entry(&cursor);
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
