/*
 * The trees of each type:
 *
 *     type    elements                           index
 *     hash    [hash] name -> [expiry] value      expiry name
 *     set     [hash] name
 *     zset    score name                         hash [name] -> score
 *     list    value
 *     stream  name -> value
 *     JSON    like a list (json.h)
 *     Bloom   like a stream (bloom.h)
 *
 * A small map is one leaf that is searched linearly. It has no hash prefixes,
 * and a small sorted set has no index.
 */
#include "storage/types/layout.h"

#include "base/memory.h"

void
layout_init(struct collection *collection, struct pool *pool,
            enum value_type type)
{
    bool has_values = type_has_pairs(type);

    *collection = (struct collection){
        .pool = pool,
        .elements =
            tree_empty(has_values ? TREE_PAIRS : TREE_KEYS, TREE_LEAF_LARGE),
        .index = tree_empty(type == TYPE_ZSET ? TREE_PAIRS : TREE_KEYS,
                            TREE_LEAF_SORTED),
        .type = (uint8_t)type,
    };
}

static void
set_shield_bytes(struct collection *collection, int64_t bytes)
{
    atomic_fetch_add_explicit(&collection->pool->shield_bytes,
                              bytes - collection->overlay->shield_bytes,
                              memory_order_relaxed);
    collection->overlay->shield_bytes = bytes;
}

void
layout_discount_shields(struct collection *collection)
{
    set_shield_bytes(collection, 0);
}

void
layout_drop_overlay(struct collection *collection)
{
    if (collection->overlay == NULL) return;
    layout_discount_shields(collection);
    collection->pool->mark_bytes -= collection->overlay->mark_bytes;
    tree_clear(&collection->overlay->marks, collection->pool);
    pool_give(collection->pool, collection->overlay, sizeof(struct overlay));
    collection->overlay = NULL;
}

void
layout_drop_logged(struct collection *collection)
{
    if (LIKELY(collection->logged == NULL)) return;
    mem_free(collection->logged);
    collection->logged = NULL;
}

void
layout_drop_blob(struct collection *collection)
{
    struct blob *blob = collection->blob;

    if (blob != NULL && tree_node_unref(&blob->node))
        pool_give(collection->pool, blob, blob->room);
    collection->blob = NULL;
}

void
layout_deinit(struct collection *collection)
{
    tree_clear(&collection->elements, collection->pool);
    tree_clear(&collection->index, collection->pool);
    layout_drop_blob(collection);
    layout_drop_overlay(collection);
    layout_drop_logged(collection);
}

void
layout_share(struct collection *to, const struct collection *from)
{
    *to = *from;
    to->elements = tree_share(&from->elements, from->pool);
    to->index = tree_share(&from->index, from->pool);
    to->logged = NULL;
    to->change = NULL;
    if (from->blob != NULL) atomic_fetch_add(&from->blob->node.refs, 1);
    if (from->overlay == NULL) return;
    to->overlay = pool_take(from->pool, sizeof(*to->overlay));
    *to->overlay = *from->overlay;
    to->pool->shield_bytes += to->overlay->shield_bytes;
    to->pool->mark_bytes += to->overlay->mark_bytes;
    to->overlay->marks = tree_share(&from->overlay->marks, from->pool);
}

struct collection *
layout_move_to_heap(struct collection *from)
{
    struct collection *to = pool_take(from->pool, sizeof(*to));

    *to = *from;
    to->change = NULL;
    if (to->elements.root != NULL && to->elements.root->refs == 0)
        to->elements = tree_share(&from->elements, from->pool);
    layout_init(from, to->pool, to->type);
    return to;
}

void
layout_destroy(struct collection *collection)
{
    if (collection == NULL) return;
    layout_deinit(collection);
    pool_give(collection->pool, collection, sizeof(*collection));
}

static void
evacuate_parts(struct collection *collection)
{
    struct heap *heap = collection->pool->heap;
    struct blob *blob = collection->blob;

    if (blob != NULL && tree_node_is_private(&blob->node))
        collection->blob = heap_block_evacuate(heap, blob, blob->room);
    if (collection->overlay != NULL) {
        collection->overlay = heap_block_evacuate(heap, collection->overlay,
                                                  sizeof(struct overlay));
    }
}

/* Return the collection's trees in turn, and then NULL. */
static struct tree *
tree_at(struct collection *collection, uint32_t index)
{
    if (index == 0) return &collection->elements;
    if (index == 1) return &collection->index;
    return index == 2 && collection->overlay != NULL
               ? &collection->overlay->marks
               : NULL;
}

bool
layout_evacuate(struct collection **collection,
                struct layout_position *position, int64_t *budget)
{
    struct pool *pool = (*collection)->pool;
    struct tree *tree;

    --*budget;
    if (*collection != atomic_load(&pool->anchored)) {
        *collection =
            heap_block_evacuate(pool->heap, *collection, sizeof(**collection));
    }
    evacuate_parts(*collection);
    while ((tree = tree_at(*collection, position->tree)) != NULL) {
        if (!tree_evacuate(tree, pool, &position->rank, budget)) return false;
        *position = (struct layout_position){.tree = position->tree + 1};
    }
    return true;
}

bool
layout_is_small(const struct collection *collection)
{
    const struct tree_node *root = collection->elements.root;

    if (collection->type > TYPE_LIST || collection->is_hashed) return false;
    return root == NULL ||
           (root->height == 0 &&
            ((const struct leaf *)root)->size <= TREE_LEAF_LARGE);
}

bool
layout_is_outgrown(const struct collection *collection, size_t size)
{
    const struct tree *tree = &collection->elements;

    return tree->count >= LEAF_ENTRIES_MAX ||
           tree->bytes + 2 * (uint64_t)tree->count + size + 2 > TREE_LEAF_LARGE;
}

static uint64_t
tree_memory(const struct tree *tree)
{
    uint64_t bytes = tree->bytes + 2 * (uint64_t)tree->count;

    return tree->count == 0 ? 0 : sizeof(struct leaf) + bytes + bytes / 6;
}

/* An overlay also keeps a small map from being stored inline and compressed. */
void
layout_count_shields(struct collection *collection)
{
    struct overlay *overlay = collection->overlay;
    uint64_t count = overlay->marks.count;
    uint64_t bytes = sizeof(*collection) + sizeof(struct leaf) +
                     sizeof(*overlay) + tree_memory(&overlay->marks);

    if (layout_is_small(collection)) bytes += collection->elements.bytes;
    collection->pool->mark_bytes += (int64_t)bytes - overlay->mark_bytes;
    overlay->mark_bytes = (int64_t)bytes;
    set_shield_bytes(collection, (int64_t)(bytes / max_u64(count, 1) *
                                           (count - overlay->unfenced_count)));
}

uint64_t
layout_memory(const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;

    return sizeof(*collection) + tree_memory(&collection->elements) +
           tree_memory(&collection->index) +
           (collection->blob != NULL ? collection->blob->room : 0) +
           (overlay != NULL ? sizeof(*overlay) + tree_memory(&overlay->marks)
                            : 0);
}

struct tree_key
layout_hashed_key(const struct collection *collection, struct bytes name)
{
    struct tree_key key =
        layout_number_key(hash_bytes(collection->pool->hash_key, name), name);

    key.head_size = 4;
    return key;
}
