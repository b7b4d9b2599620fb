/*
 * Hashes and sets. A set is a hash without values.
 *
 * A large one is ordered by a keyed hash of the name, which is the same on all
 * nodes of a ring and so gives SCAN a cursor. A field with an expiry time has
 * the pair's flag set and 8 bytes before its value. It is also in the index.
 */
#include "storage/types/type_ops.h"

enum { HASH_BYTES = 4, EXPIRY_BYTES = 8 };

static inline void
decode(const struct collection *collection, struct bytes entry,
       struct element *out)
{
    struct tree_pair pair = {.key = entry};

    if (collection->type == TYPE_HASH) pair = tree_pair(entry);
    out->name =
        collection->is_hashed ? layout_after(pair.key, HASH_BYTES) : pair.key;
    out->value = pair.value;
    out->score = 0;
    out->expire_ms = 0;
    if (UNLIKELY(pair.flag) && pair.value.size >= EXPIRY_BYTES) {
        out->expire_ms = (int64_t)bytes_little(pair.value.data, EXPIRY_BYTES);
        out->value = layout_after(pair.value, EXPIRY_BYTES);
    }
}

static inline bool
is_same_name(struct bytes a, struct bytes b)
{
    return a.size == b.size &&
           (a.size == 0 || (a.data[a.size - 1] == b.data[a.size - 1] &&
                            memcmp(a.data, b.data, a.size) == 0));
}

/* Position the cursor at the name, or where it is to be inserted. */
static bool
locate(const struct collection *collection, struct bytes name,
       struct tree_key *key, struct tree_cursor *cursor)
{
    const struct tree *tree = &collection->elements;

    if (collection->is_hashed) {
        *key = layout_hashed_key(collection, name);
        return tree_find(tree, key, cursor);
    }
    *key = (struct tree_key){.name = name};
    for (tree_seek(tree, 0, cursor); cursor->index < tree->count;
         cursor->index++) {
        struct bytes entry = tree_entry(cursor);

        if (tree->shape == TREE_PAIRS) entry = tree_pair(entry).key;
        if (is_same_name(entry, name)) return true;
    }
    return false;
}

static bool
find(const struct collection *collection, struct bytes name,
     struct element *out)
{
    struct tree_cursor cursor;
    struct tree_key key;

    if (!locate(collection, name, &key, &cursor)) return false;
    decode(collection, tree_entry(&cursor), out);
    return true;
}

static void
update_index(struct collection *collection, struct bytes name, int64_t from_ms,
             int64_t to_ms)
{
    struct tree_key key = layout_number_key((uint64_t)from_ms, name);
    struct tree *index = &collection->index;
    struct tree_cursor cursor;

    if (LIKELY(from_ms == to_ms)) return;
    if (from_ms != 0 && tree_find(index, &key, &cursor))
        tree_remove(index, collection->pool, &cursor, 1);
    key = layout_number_key((uint64_t)to_ms, name);
    if (to_ms != 0 && !tree_find(index, &key, &cursor)) {
        const struct bytes parts[] = {{key.head, key.head_size}, name};

        if (!tree_insert(index, collection->pool, &cursor, parts, 2))
            collection->has_failed = true;
    }
}

/* The pieces of an entry. They point into the struct. */
struct pieces {
    char lead[TREE_PAIR_LEAD_MAX], expiry[EXPIRY_BYTES];
    struct bytes parts[5];
    size_t size;
};

static void
make_pieces(const struct collection *collection, const struct tree_key *key,
            const struct element *element, struct pieces *out)
{
    bool has_expiry = element->expire_ms != 0;
    uint32_t i;

    out->parts[0] = out->parts[3] = out->parts[4] = bytes_of(NULL, 0);
    out->parts[1] = bytes_of(key->head, key->head_size);
    out->parts[2] = key->name;
    if (collection->type == TYPE_HASH) {
        bytes_put_little(out->expiry, (uint64_t)element->expire_ms, 8);
        out->parts[0] = tree_pair_lead(
            out->lead, key->head_size + key->name.size, has_expiry);
        out->parts[3] = bytes_of(out->expiry, has_expiry ? EXPIRY_BYTES : 0);
        out->parts[4] = element->value;
    }
    for (out->size = 0, i = 0; i < ARRAY_LEN(out->parts); i++)
        out->size += out->parts[i].size;
}

static void
convert_to_hashed(struct collection *collection)
{
    struct collection small = *collection;
    struct tree_cursor from, to;

    collection->elements = tree_empty(small.elements.shape, TREE_LEAF_SORTED);
    collection->is_hashed = true;
    for (tree_seek(&small.elements, 0, &from);
         from.index < small.elements.count; from.index++) {
        struct element element;
        struct pieces pieces;
        struct tree_key key;

        decode(&small, tree_entry(&from), &element);
        if (locate(collection, element.name, &key, &to)) continue;
        make_pieces(collection, &key, &element, &pieces);
        if (!tree_insert(&collection->elements, collection->pool, &to,
                         pieces.parts, ARRAY_LEN(pieces.parts))) {
            collection->has_failed = true;
        }
    }
    tree_clear(&small.elements, collection->pool);
}

static void
overwrite(struct collection *collection, struct tree_cursor *cursor,
          const struct pieces *pieces)
{
    char *to = tree_resize(&collection->elements, collection->pool, cursor,
                           pieces->size);
    uint32_t i;

    if (to == NULL) collection->has_failed = true;
    for (i = 0; to != NULL && i < ARRAY_LEN(pieces->parts); i++) {
        if (pieces->parts[i].size == 0) continue;
        memcpy(to, pieces->parts[i].data, pieces->parts[i].size);
        to += pieces->parts[i].size;
    }
}

/* Return true if a small map cannot take the entry in place of `had` bytes. */
static bool
needs_conversion(const struct collection *collection, size_t size, size_t had,
                 bool is_new)
{
    const struct tree *tree = &collection->elements;

    if (is_new) return layout_is_outgrown(collection, size);
    return tree->bytes + 2 * (uint64_t)tree->count + size - had >
           TREE_LEAF_LARGE;
}

static enum put_outcome
put(struct collection *collection, const struct element *element)
{
    struct element old = {0};
    struct tree_cursor cursor;
    struct pieces pieces;
    struct tree_key key;
    bool is_new = !locate(collection, element->name, &key, &cursor);

    if (!is_new) {
        if (collection->type == TYPE_SET) return PUT_SAME;
        decode(collection, tree_entry(&cursor), &old);
        if (old.expire_ms == element->expire_ms &&
            bytes_equal(old.value, element->value)) {
            return PUT_SAME;
        }
    }
    make_pieces(collection, &key, element, &pieces);
    if (!collection->is_hashed &&
        needs_conversion(collection, pieces.size,
                         is_new ? 0 : tree_entry(&cursor).size, is_new)) {
        convert_to_hashed(collection);
        return put(collection, element);
    }
    if (!is_new) {
        overwrite(collection, &cursor, &pieces);
    } else if (!tree_insert(&collection->elements, collection->pool, &cursor,
                            pieces.parts, ARRAY_LEN(pieces.parts))) {
        collection->has_failed = true;
    }
    if (collection->type == TYPE_HASH)
        update_index(collection, element->name, old.expire_ms,
                     element->expire_ms);
    is_new |= old.expire_ms != 0 && old.expire_ms < collection->now_ms;
    return is_new ? PUT_ADDED : PUT_CHANGED;
}

static bool
remove_name(struct collection *collection, struct bytes name)
{
    struct tree_cursor cursor;
    struct element old;
    struct tree_key key;

    if (!locate(collection, name, &key, &cursor)) return false;
    decode(collection, tree_entry(&cursor), &old);
    update_index(collection, name, old.expire_ms, 0);
    tree_remove(&collection->elements, collection->pool, &cursor, 1);
    return true;
}

uint64_t
hash_expired_count(const struct collection *collection, int64_t now_ms)
{
    struct tree_key key = layout_number_key((uint64_t)now_ms, BYTES_LIT(""));
    struct tree_cursor cursor;

    (void)tree_find(&collection->index, &key, &cursor);
    return tree_rank(&cursor);
}

uint64_t
hash_purge_expired(struct collection *collection, int64_t now_ms, uint64_t most)
{
    uint64_t count = min_u64(hash_expired_count(collection, now_ms), most), i;
    struct tree_cursor due, cursor;
    struct tree_key key;

    count = min_u64(count, collection->elements.count - 1);
    tree_seek(&collection->index, 0, &due);
    for (i = 0; i < count; i++) {
        if (i > 0) tree_step(&due, false);
        if (locate(collection, layout_after(tree_entry(&due), EXPIRY_BYTES),
                   &key, &cursor))
            tree_remove(&collection->elements, collection->pool, &cursor, 1);
    }
    tree_seek(&collection->index, 0, &due);
    tree_remove(&collection->index, collection->pool, &due, count);
    return count;
}

struct bytes
hash_first_expiring(const struct collection *collection)
{
    struct tree_cursor cursor;

    tree_seek(&collection->index, 0, &cursor);
    return layout_after(tree_entry(&cursor), EXPIRY_BYTES);
}

static int64_t
expiry_at(const struct tree *index, uint64_t rank)
{
    struct tree_cursor cursor;

    tree_seek(index, rank, &cursor);
    return (int64_t)__builtin_bswap64(
        bytes_little(tree_entry(&cursor).data, 8));
}

int64_t
hash_next_expiry_ms(const struct collection *collection, int64_t from_ms)
{
    uint64_t rank = hash_expired_count(collection, from_ms);

    return rank < collection->index.count ? expiry_at(&collection->index, rank)
                                          : 0;
}

int64_t
hash_last_expiry_ms(const struct collection *collection)
{
    const struct tree *index = &collection->index;

    if (index->count == 0 || index->count < collection->elements.count)
        return 0;
    return expiry_at(index, index->count - 1);
}

const struct type_ops hash_ops = {
    .decode = decode,
    .find = find,
    .put = put,
    .remove = remove_name,
};

const struct type_ops set_ops = {
    .decode = decode,
    .find = find,
    .put = put,
    .remove = remove_name,
};
