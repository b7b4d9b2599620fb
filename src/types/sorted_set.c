/*
 * Sorted sets. An entry is the score, encoded to sort as bytes, and the name.
 * A large set also has an index from the hashed name to that encoding.
 *
 * The index omits a long name and sets the pair's flag, if no other element has
 * the same score. The score then leads to the name.
 */
#include "types/type_ops.h"

enum {
    HASH_BYTES = 4,
    SCORE_BYTES = 8,
    SHORT_NAME_MAX = 32, /* not worth a second search in every lookup */
    /* A small put may have to restore the name, and must not fail. */
    OMITTED_NAME_MAX = POOL_MUST_BYTES / 4,
};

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

static struct bytes
entry_at(const struct collection *collection, uint64_t rank)
{
    struct tree_cursor cursor;

    tree_seek(&collection->elements, rank, &cursor);
    return tree_entry(&cursor);
}

/* Return the entry that tree_find() stopped before, or none at the end. */
static struct bytes
entry_from(const struct collection *collection,
           const struct tree_cursor *cursor)
{
    uint64_t rank;

    if (cursor->leaf != NULL && cursor->index < cursor->leaf->node.count)
        return tree_entry(cursor);
    rank = tree_rank(cursor);
    return rank < collection->elements.count ? entry_at(collection, rank)
                                             : BYTES_LIT("");
}

static bool
has_score(struct bytes entry, uint64_t score)
{
    return entry.size >= SCORE_BYTES && read_sortable(entry) == score;
}

void
sorted_set_decode_index(const struct collection *collection, struct bytes entry,
                        struct element *out)
{
    struct tree_pair pair = tree_pair(entry);
    struct bytes name = layout_after(pair.key, HASH_BYTES);
    uint64_t score = read_sortable(pair.value);

    if (pair.flag) {
        struct tree_key key = layout_number_key(score, BYTES_LIT(""));
        struct tree_cursor cursor;

        (void)tree_find(&collection->elements, &key, &cursor);
        name = layout_after(entry_from(collection, &cursor), SCORE_BYTES);
    }
    set_element(out, name, score);
}

static struct tree_key
without_name(struct tree_key key)
{
    key.name = BYTES_LIT("");
    return key;
}

/* A miss leaves the cursor where the whole name belongs. */
static bool
locate_in_index(const struct collection *collection, struct bytes name,
                struct tree_cursor *cursor, struct element *out)
{
    struct tree_key key = layout_hashed_key(collection, name);
    struct tree_key bare = without_name(key);

    if (name.size > SHORT_NAME_MAX &&
        tree_find(&collection->index, &bare, cursor)) {
        sorted_set_decode_index(collection, tree_entry(cursor), out);
        if (bytes_equal(out->name, name)) return true;
    }
    if (!tree_find(&collection->index, &key, cursor)) return false;
    sorted_set_decode_index(collection, tree_entry(cursor), out);
    return true;
}

/* Position the cursor at the name: in the index, or among the elements of a
 * small set. */
static bool
locate(const struct collection *collection, struct bytes name,
       struct tree_cursor *cursor, struct element *out)
{
    const struct tree *tree = &collection->elements;

    if (collection->is_hashed)
        return locate_in_index(collection, name, cursor, out);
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
insert_pair(struct collection *collection, struct tree_cursor *cursor,
            const struct tree_key *hashed, const struct tree_key *scored)
{
    char lead[TREE_PAIR_LEAD_MAX];
    const struct bytes parts[] = {
        tree_pair_lead(lead, HASH_BYTES + hashed->name.size,
                       hashed->name.size < scored->name.size),
        {hashed->head, HASH_BYTES},
        hashed->name,
        {scored->head, SCORE_BYTES},
    };

    if (!tree_insert(&collection->index, collection->pool, cursor, parts, 4))
        collection->has_failed = true;
}

/* A bare hash may be taken by another long name, or be the empty name's key. */
static bool
find_bare_place(const struct collection *collection,
                const struct tree_key *bare, struct tree_cursor *cursor)
{
    struct tree_key empty = layout_hashed_key(collection, BYTES_LIT(""));

    return memcmp(bare->head, empty.head, HASH_BYTES) != 0 &&
           !tree_find(&collection->index, bare, cursor);
}

/* `cursor` is where the whole name belongs. */
static void
insert_index(struct collection *collection, struct tree_cursor *cursor,
             const struct tree_key *scored, bool is_tied)
{
    struct tree_key key = layout_hashed_key(collection, scored->name);
    struct tree_key bare = without_name(key);
    struct tree_cursor bare_place;

    if (!is_tied && key.name.size > SHORT_NAME_MAX &&
        key.name.size <= OMITTED_NAME_MAX &&
        find_bare_place(collection, &bare, &bare_place)) {
        insert_pair(collection, &bare_place, &bare, scored);
    } else {
        insert_pair(collection, cursor, &key, scored);
    }
}

/* Replace the index entry at the cursor by one with the whole name. */
static void
restore_name(struct collection *collection, struct tree_cursor *cursor,
             const struct tree_key *scored)
{
    struct tree_key key = layout_hashed_key(collection, scored->name);

    tree_remove(&collection->index, collection->pool, cursor, 1);
    (void)tree_find(&collection->index, &key, cursor);
    insert_pair(collection, cursor, &key, scored);
}

static void
build_index(struct collection *collection)
{
    uint32_t count = collection->elements.count;
    struct tree_cursor to;

    collection->is_hashed = true;
    collection->elements.leaf_bytes = TREE_LEAF_SORTED;
    for (uint32_t i = 0; i < count; i++) {
        struct bytes entry = entry_at(collection, i);
        uint64_t score = read_sortable(entry);
        struct tree_key key =
            layout_number_key(score, layout_after(entry, SCORE_BYTES));
        bool is_tied =
            (i > 0 && has_score(entry_at(collection, i - 1), score)) ||
            (i + 1 < count && has_score(entry_at(collection, i + 1), score));
        struct element found;

        if (!locate(collection, key.name, &to, &found))
            insert_index(collection, &to, &key, is_tied);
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

/* Return the entry beside `place` that has this score, or none. tree_find()
 * stops at the start of a leaf only if no entry precedes it. */
static struct bytes
tie_at(const struct collection *collection, const struct tree_cursor *place,
       uint64_t score)
{
    struct bytes entry = place->index > 0
                             ? leaf_entry(place->leaf, place->index - 1)
                             : BYTES_LIT("");

    if (!has_score(entry, score)) entry = entry_from(collection, place);
    return has_score(entry, score) ? entry : BYTES_LIT("");
}

/* Index an element that is about to be inserted. `cursor` is from locate(). */
static void
put_index(struct collection *collection, struct tree_cursor *cursor,
          const struct tree_key *key, bool is_new, struct bytes tie)
{
    struct tree_key other = *key;
    struct element found;

    if (is_new) {
        insert_index(collection, cursor, key, tie.size > 0);
    } else if (tie.size > 0 && tree_pair(tree_entry(cursor)).flag) {
        restore_name(collection, cursor, key);
    } else {
        update_index(collection, cursor, key);
    }
    other.name = layout_after(tie, SCORE_BYTES);
    if (other.name.size > SHORT_NAME_MAX &&
        locate_in_index(collection, other.name, cursor, &found) &&
        tree_pair(tree_entry(cursor)).flag)
        restore_name(collection, cursor, &other);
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
        build_index(collection);
        return put(collection, element);
    }
    if (!is_new) remove_element(collection, key.name, old.score);
    is_there = tree_find(&collection->elements, &key, &place);
    if (collection->is_hashed) {
        put_index(collection, &cursor, &key, is_new,
                  tie_at(collection, &place, score));
    }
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
