/*
 * An entry is a pair of the hashed name and the encoded score.
 *
 * The index omits a long name and sets the pair's flag, if no other element has
 * the same score. The score then leads to the name.
 */
#include "storage/types/sorted_index.h"

#include "storage/types/sorted_entry.h"

enum {
    HASH_BYTES = 4,
    SHORT_NAME_MAX = 32, /* not worth a second search in every lookup */
    /* A small put may have to restore the name, and must not fail. */
    OMITTED_NAME_MAX = POOL_MUST_BYTES / 4,
};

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
sorted_index_decode(const struct collection *collection, struct bytes entry,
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

bool
sorted_index_locate(const struct collection *collection, struct bytes name,
                    struct tree_cursor *cursor, struct element *out)
{
    struct tree_key key = layout_hashed_key(collection, name);
    struct tree_key bare = without_name(key);

    if (name.size > SHORT_NAME_MAX &&
        tree_find(&collection->index, &bare, cursor)) {
        sorted_index_decode(collection, tree_entry(cursor), out);
        if (bytes_equal(out->name, name)) return true;
    }
    if (!tree_find(&collection->index, &key, cursor)) return false;
    sorted_index_decode(collection, tree_entry(cursor), out);
    return true;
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

void
sorted_index_build(struct collection *collection)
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

        if (!sorted_index_locate(collection, key.name, &to, &found))
            insert_index(collection, &to, &key, is_tied);
    }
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

void
sorted_index_put(struct collection *collection, struct tree_cursor *cursor,
                 const struct tree_key *key, bool is_new,
                 const struct tree_cursor *place)
{
    struct bytes tie = tie_at(collection, place,
                              read_sortable(bytes_of(key->head, SCORE_BYTES)));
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
        sorted_index_locate(collection, other.name, cursor, &found) &&
        tree_pair(tree_entry(cursor)).flag)
        restore_name(collection, cursor, &other);
}
