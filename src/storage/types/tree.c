/*
 * A branch holds, for each child, its number of entries and the first 8 bytes
 * of its first key. A search reads that key itself only when the 8 bytes tie.
 * The prefixes are meaningless in a tree that is not sorted.
 *
 * Changes first make the path from the root private. Leaves split in half,
 * except at either end of the tree, where a queue or a sorted load leaves them
 * full. Nodes merge with a neighbour when they fall below a quarter.
 */
#include "storage/types/tree.h"

#include "bus/wire.h"

enum { LEAF_ENTRIES_WANTED = 24, WIDE_ENTRY_BYTES = 256 };

struct branch {
    struct tree_node node;
    uint64_t prefixes[TREE_FANOUT];
    uint32_t counts[TREE_FANOUT];
    struct tree_node *children[TREE_FANOUT];
};

struct tree_pair
tree_pair_slowly(struct bytes entry)
{
    struct wire_reader reader = wire_reader(entry);
    uint64_t lead = wire_varint(&reader);
    struct tree_pair pair = {.flag = lead & 1};

    pair.key = wire_take(&reader, (size_t)(lead / 2));
    pair.value = wire_rest(&reader);
    return pair;
}

struct bytes
tree_pair_lead(char room[TREE_PAIR_LEAD_MAX], size_t key_size, bool flag)
{
    size_t lead = 2 * key_size + flag, size = 0;

    for (; lead >= 0x80; lead >>= 7)
        room[size++] = (char)(lead | 0x80);
    room[size++] = (char)lead;
    return bytes_of(room, size);
}

/* ---- references ---- */

/* Its children that are branches, and that nothing else refers to, are left to
 * tree_sweep(). */
static void
free_branch(struct pool *pool, struct branch *branch)
{
    uint32_t i;

    for (i = 0; i < branch->node.count; i++) {
        struct tree_node *child = branch->children[i];

        if (branch->node.height == 1) {
            leaf_release(pool, (struct leaf *)child);
        } else if (tree_node_unref(child)) {
            pool_push_garbage(pool, child);
        }
    }
    pool_give(pool, branch, sizeof(*branch));
}

static void
release(struct pool *pool, struct tree_node *node)
{
    if (node->height == 0) {
        leaf_release(pool, (struct leaf *)node);
    } else if (tree_node_unref(node)) {
        free_branch(pool, (struct branch *)node);
    }
}

void
tree_clear(struct tree *tree, struct pool *pool)
{
    if (tree->root != NULL) release(pool, tree->root);
    *tree = tree_empty(tree->shape, tree->leaf_bytes);
}

bool
tree_sweep(struct pool *pool, uint32_t budget)
{
    uint64_t spent = 0;

    while (spent < budget) {
        struct branch *branch = pool_pop_garbage(pool);

        if (branch == NULL) return false;
        spent += 1u + branch->node.count;
        free_branch(pool, branch);
    }
    return pool->garbage_count > 0;
}

struct tree
tree_share(const struct tree *tree, struct pool *pool)
{
    struct tree copy = *tree;

    if (tree->root == NULL) return copy;
    if (tree->root->refs == 0) {
        copy.root = &leaf_reserve(pool, (struct leaf *)tree->root, 0)->node;
    } else {
        atomic_fetch_add(&tree->root->refs, 1);
    }
    return copy;
}

/* ---- keys ---- */

static inline struct bytes
key_of(const struct tree *tree, struct bytes entry)
{
    return tree->shape == TREE_KEYS ? entry : tree_pair(entry).key;
}

/* The first 8 bytes, padded with zeros, as a number that sorts like them. */
static inline uint64_t
prefix_of(struct bytes key)
{
    uint64_t prefix = 0;
    size_t i = 0;

    if (LIKELY(key.size >= 8))
        return __builtin_bswap64(bytes_little(key.data, 8));
    if (key.size >= 4) {
        prefix = __builtin_bswap64(bytes_little(key.data, 4));
        i = 4;
    }
    for (; i < key.size; i++)
        prefix |= (uint64_t)(uint8_t)key.data[i] << (56 - 8 * i);
    return prefix;
}

/* Compare a stored key with one that has the same prefix. */
static int
compare_rest(struct bytes stored, const struct tree_key *key)
{
    size_t head = key->head_size;

    if (stored.size < head) return -1;
    if (head > 0) stored = bytes_of(stored.data + head, stored.size - head);
    return bytes_compare(stored, key->name);
}

static struct bytes
first_key(const struct tree *tree, const struct tree_node *node)
{
    while (node->height > 0)
        node = ((const struct branch *)node)->children[0];
    return key_of(tree, leaf_entry((const struct leaf *)node, 0));
}

static uint64_t
first_prefix(const struct tree *tree, const struct tree_node *node)
{
    if (node->height > 0) return ((const struct branch *)node)->prefixes[0];
    return prefix_of(first_key(tree, node));
}

/* ---- positions ---- */

static inline struct tree_node *
descend(struct tree_cursor *cursor, struct branch *branch, uint32_t at)
{
    cursor->branches[cursor->depth] = branch;
    cursor->at[cursor->depth++] = (uint8_t)at;
    return branch->children[at];
}

static inline void
prefetch_span(const struct tree_node *node, size_t from, size_t to)
{
    for (; from < to; from += 64)
        PREFETCH((const void *)((uintptr_t)node + from));
}

static inline bool
has_wide_entries(const struct tree *tree)
{
    return tree->bytes > WIDE_ENTRY_BYTES * (uint64_t)tree->count;
}

/* Fetch the starts of entries together with their leaf's header, guessing that
 * all `count` have one size. A Bloom filter's do. */
static inline void
prefetch_entries(const struct tree *tree, const struct tree_node *leaf,
                 uint64_t count, uint64_t from, uint64_t to)
{
    uint64_t size = (tree->bytes + tree->count - 1) / tree->count;

    for (; from < to; from++)
        PREFETCH((const void *)((uintptr_t)leaf + sizeof(struct leaf) +
                                2 * count + from * size));
}

void
tree_seek(const struct tree *tree, uint64_t rank, struct tree_cursor *cursor)
{
    struct tree_node *node = tree->root;
    uint64_t total = tree->count;

    ASSERT(rank <= total);
    cursor->depth = 0;
    while (node != NULL && node->height > 0) {
        struct branch *branch = (struct branch *)node;
        uint32_t at = 0;

        if (rank < total / 2) {
            for (; rank >= branch->counts[at]; at++)
                rank -= branch->counts[at];
        } else {
            for (at = node->count; total > rank || at == node->count;)
                total -= branch->counts[--at];
            rank -= total;
        }
        total = branch->counts[at];
        node = descend(cursor, branch, at);
        if (branch->node.height == 1) {
            if (has_wide_entries(tree))
                prefetch_entries(tree, node, total, rank, rank + 1);
            break;
        }
        prefetch_span(node, offsetof(struct branch, counts), sizeof(*branch));
    }
    cursor->leaf = (struct leaf *)node;
    cursor->index = (uint32_t)rank;
}

/* The last child whose first key is not above `key`, or the first child. */
static uint32_t
find_child(const struct tree *tree, const struct branch *branch,
           const struct tree_key *key, uint64_t prefix)
{
    uint32_t low = 0, high = 0, i;

    for (i = 1; i < branch->node.count; i++) {
        low += branch->prefixes[i] < prefix;
        high += branch->prefixes[i] <= prefix;
    }
    while (low < high) {
        uint32_t middle = (low + high + 1) / 2;

        if (compare_rest(first_key(tree, branch->children[middle]), key) <= 0) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return low;
}

static bool
find_entry(const struct tree *tree, const struct tree_key *key, uint64_t prefix,
           struct tree_cursor *cursor)
{
    uint32_t low = 0, high = cursor->leaf->node.count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;
        struct bytes stored = key_of(tree, leaf_entry(cursor->leaf, middle));
        uint64_t other = prefix_of(stored);
        uint32_t is_before = other < prefix;

        if (UNLIKELY(other == prefix)) {
            int order = compare_rest(stored, key);

            cursor->index = middle;
            if (order == 0) return true;
            is_before = order < 0;
        }
        /* without a branch, which would be mispredicted every second time */
        low += (middle + 1 - low) & -is_before;
        high -= (high - middle) & (is_before - 1);
    }
    cursor->index = low;
    return false;
}

bool
tree_find(const struct tree *tree, const struct tree_key *key,
          struct tree_cursor *cursor)
{
    uint64_t prefix = prefix_of(bytes_of(key->head, key->head_size));
    struct tree_node *node = tree->root;

    if (key->head_size < 8)
        prefix |= prefix_of(key->name) >> 8 * key->head_size;
    cursor->depth = cursor->index = 0;
    while (node != NULL && node->height > 0) {
        struct branch *branch = (struct branch *)node;
        uint32_t at = find_child(tree, branch, key, prefix);

        node = descend(cursor, branch, at);
        if (branch->node.height > 1) {
            prefetch_span(node, 0, sizeof(*branch));
        } else if (has_wide_entries(tree)) {
            prefetch_entries(tree, node, branch->counts[at], 0,
                             branch->counts[at]);
        } else {
            prefetch_span(node, 0, 1024);
        }
    }
    cursor->leaf = (struct leaf *)node;
    return node != NULL && find_entry(tree, key, prefix, cursor);
}

enum { NUMBERED_HEAD = 5 }; /* a pair's lead and its u32 key */

/* A node, which has `count` of the numbers from `first` to below `end`. */
struct span {
    struct tree_node *node;
    uint32_t first, end, count;
};

static inline size_t
step_over(const struct branch *branch, size_t at, size_t step, uint64_t prefix)
{
    size_t next = at + step;

    return prefix < branch->prefixes[next] ? at : next;
}

/* The masks avoid jumps that would often be mispredicted. */
static ALWAYS_INLINE void
narrow_span(struct span *span, uint32_t number)
{
    const struct branch *branch = (const struct branch *)span->node;
    uint64_t prefix = (uint64_t)number << 32;
    size_t count = branch->node.count, at = 0;
    uint32_t has_next, end;

    static_assert(TREE_FANOUT < 32, "two steps leave eight children");
    if (LIKELY(count >= 8)) {
        size_t half = count / 2 & -(count / 16);

        at = step_over(branch, at, half, prefix);
        at = step_over(branch, at, count - half - 8, prefix);
        at = step_over(branch, at, 4, prefix);
        at = step_over(branch, at, 2, prefix);
        at = step_over(branch, at, 1, prefix);
    } else {
        for (size_t i = 1; i < count; i++)
            at += branch->prefixes[i] <= prefix;
    }
    span->node = branch->children[at];
    span->count = branch->counts[at];
    span->first = (uint32_t)(branch->prefixes[at] >> 32);
    has_next = at + 1 < count;
    end = (uint32_t)(branch->prefixes[at + has_next] >> 32);
    span->end ^= (span->end ^ end) & -has_next;
}

/* Without gaps, a number gives its index. The empty key also looks like 0. */
static inline bool
is_gapless(const struct span *span, uint32_t number)
{
    return span->first > 0 && span->end - span->first == span->count &&
           number - span->first < span->count;
}

static NOINLINE struct bytes
find_numbered(const struct tree *tree, struct leaf *leaf, uint32_t number)
{
    struct tree_cursor cursor;
    char name[4];

    cursor.leaf = leaf;
    bytes_put_little(name, __builtin_bswap32(number), 4);
    return find_entry(tree, &(struct tree_key){.name = bytes_of(name, 4)},
                      (uint64_t)number << 32, &cursor)
               ? tree_entry(&cursor)
               : BYTES_LIT("");
}

void
tree_probe(const struct tree *tree, struct tree_probe *probes, uint32_t count)
{
    struct span spans[TREE_PROBES_MAX];
    uint64_t size;
    uint32_t i;

    ASSERT(tree->count > 0 && count <= TREE_PROBES_MAX);
    size = (tree->bytes + tree->count - 1) / tree->count;
    for (i = 0; i < count; i++)
        spans[i] = (struct span){.node = tree->root};
    for (uint32_t height = tree->root->height; height > 1; height--) {
        for (i = 0; i < count; i++) {
            narrow_span(&spans[i], probes[i].number);
            PREFETCH(spans[i].node);
            PREFETCH((const char *)spans[i].node + 64);
            PREFETCH((const char *)spans[i].node + 128);
        }
    }
    for (i = 0; i < count; i++) {
        struct span *span = &spans[i];
        size_t at;

        if (tree->root->height > 0) narrow_span(span, probes[i].number);
        at = sizeof(struct leaf) + 2 * (size_t)span->count + NUMBERED_HEAD +
             (probes[i].number - span->first) * size + probes[i].offset;
        /* Only into L2: aligned leaves compete for a few sets of L1. */
        __builtin_prefetch(span->node, 0, 2);
        __builtin_prefetch((const void *)((uintptr_t)span->node + at), 0, 2);
        if (!is_gapless(span, probes[i].number))
            prefetch_entries(tree, span->node, span->count, 0, span->count);
    }
    for (i = 0; i < count; i++) {
        struct leaf *leaf = (struct leaf *)spans[i].node;
        uint32_t number = probes[i].number;
        size_t at = (size_t)probes[i].offset + NUMBERED_HEAD;
        struct bytes entry = is_gapless(&spans[i], number)
                                 ? leaf_entry(leaf, number - spans[i].first)
                                 : find_numbered(tree, leaf, number);

        probes[i].byte = at < entry.size ? (uint8_t)entry.data[at] : 0;
    }
}

uint64_t
tree_rank(const struct tree_cursor *cursor)
{
    uint64_t rank = cursor->index;
    uint32_t depth, i;

    for (depth = 0; depth < cursor->depth; depth++) {
        for (i = 0; i < cursor->at[depth]; i++)
            rank += cursor->branches[depth]->counts[i];
    }
    return rank;
}

static bool
is_at_edge(const struct tree_cursor *cursor, uint32_t depth, bool is_first)
{
    return cursor->at[depth] ==
           (is_first ? 0 : cursor->branches[depth]->node.count - 1);
}

void
tree_step_slowly(struct tree_cursor *cursor, bool is_reverse)
{
    struct tree_node *node;
    uint32_t at;

    do {
        ASSERT(cursor->depth > 0);
        cursor->depth--;
    } while (is_at_edge(cursor, cursor->depth, is_reverse));
    at = cursor->at[cursor->depth];
    node = descend(cursor, cursor->branches[cursor->depth],
                   is_reverse ? at - 1 : at + 1);
    while (node->height > 0) {
        node = descend(cursor, (struct branch *)node,
                       is_reverse ? node->count - 1u : 0);
    }
    cursor->leaf = (struct leaf *)node;
    cursor->index = is_reverse ? node->count - 1u : 0;
}

/* ---- branches ---- */

/* The pointer to the path's node at `depth`. */
static struct tree_node **
link_at(struct tree *tree, const struct tree_cursor *cursor, uint32_t depth)
{
    if (depth == 0) return &tree->root;
    return &cursor->branches[depth - 1]->children[cursor->at[depth - 1]];
}

/* Each new branch pays for freeing at least two dead ones, so no rate of writes
 * can outrun the sweep. */
static struct branch *
new_branch(struct pool *pool, uint32_t height)
{
    struct branch *branch = pool_take(pool, sizeof(*branch));

    (void)tree_sweep(pool, 2 * TREE_FANOUT);
    ASSERT(height <= TREE_HEIGHT_MAX);
    atomic_init(&branch->node.refs, 1);
    branch->node.height = (uint8_t)height;
    return branch;
}

static void
move_children(struct branch *to, uint32_t at, const struct branch *from,
              uint32_t first, uint32_t count)
{
    memmove(to->prefixes + at, from->prefixes + first,
            count * sizeof(uint64_t));
    memmove(to->counts + at, from->counts + first, count * sizeof(uint32_t));
    memmove(to->children + at, from->children + first, count * sizeof(void *));
}

static void
append_shared(struct branch *to, const struct branch *from)
{
    uint32_t i;

    move_children(to, to->node.count, from, 0, from->node.count);
    to->node.count = (uint16_t)(to->node.count + from->node.count);
    for (i = 0; i < from->node.count; i++)
        atomic_fetch_add(&from->children[i]->refs, 1);
}

static struct branch *
own_branch(struct pool *pool, struct tree_node **link)
{
    struct branch *branch = (struct branch *)*link, *copy;

    if (LIKELY(tree_node_is_private(*link))) return branch;
    copy = new_branch(pool, branch->node.height);
    append_shared(copy, branch);
    release(pool, *link);
    *link = &copy->node;
    return copy;
}

static void
own_path(struct tree *tree, struct pool *pool, struct tree_cursor *cursor)
{
    uint32_t depth;

    for (depth = 0; depth < cursor->depth; depth++)
        cursor->branches[depth] =
            own_branch(pool, link_at(tree, cursor, depth));
}

static bool
own_leaf(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
         size_t size)
{
    struct leaf *leaf = leaf_reserve(pool, cursor->leaf, size);

    if (leaf == NULL) return false;
    cursor->leaf = leaf;
    *link_at(tree, cursor, cursor->depth) = &leaf->node;
    return true;
}

static void
add_count(struct tree *tree, const struct tree_cursor *cursor, int64_t count,
          int64_t bytes)
{
    uint32_t depth;

    tree->count += (uint32_t)count;
    tree->bytes += (uint64_t)bytes;
    for (depth = 0; depth < cursor->depth; depth++)
        cursor->branches[depth]->counts[cursor->at[depth]] += (uint32_t)count;
}

/* The first key of the path's node at `depth` has changed. */
static void
update_prefix(struct tree *tree, const struct tree_cursor *cursor,
              uint32_t depth)
{
    uint64_t prefix;

    if (depth == 0) return;
    prefix = first_prefix(tree, *link_at(tree, cursor, depth));
    while (depth-- > 0) {
        cursor->branches[depth]->prefixes[cursor->at[depth]] = prefix;
        if (cursor->at[depth] != 0) break;
    }
}

static uint32_t
entries_below(const struct tree_node *node)
{
    uint32_t count = 0, i;

    if (node->height == 0) return node->count;
    for (i = 0; i < node->count; i++)
        count += ((const struct branch *)node)->counts[i];
    return count;
}

static void
insert_child(const struct tree *tree, struct branch *branch, uint32_t at,
             struct tree_node *child)
{
    move_children(branch, at + 1, branch, at, branch->node.count - at);
    branch->node.count++;
    branch->children[at] = child;
    branch->counts[at] = entries_below(child);
    branch->prefixes[at] = first_prefix(tree, child);
}

static void
remove_child(struct branch *branch, uint32_t at)
{
    branch->node.count--;
    move_children(branch, at, branch, at + 1, branch->node.count - at);
}

/* Link `node` behind the path's leaf, whose count already includes it. */
static void
attach(struct tree *tree, struct pool *pool, const struct tree_cursor *cursor,
       struct tree_node *node)
{
    enum { HALF = TREE_FANOUT / 2 };
    struct branch *branch, *right;
    uint32_t depth;

    for (depth = cursor->depth; depth > 0; depth--) {
        uint32_t at = cursor->at[depth - 1] + 1u;

        branch = cursor->branches[depth - 1];
        branch->counts[at - 1] -= entries_below(node);
        if (branch->node.count < TREE_FANOUT) {
            insert_child(tree, branch, at, node);
            return;
        }
        right = new_branch(pool, branch->node.height);
        move_children(right, 0, branch, HALF, TREE_FANOUT - HALF);
        right->node.count = TREE_FANOUT - HALF;
        branch->node.count = HALF;
        insert_child(tree, at > HALF ? right : branch,
                     at > HALF ? at - HALF : at, node);
        node = &right->node;
    }
    branch = new_branch(pool, node->height + 1u);
    insert_child(tree, branch, 0, tree->root);
    insert_child(tree, branch, 1, node);
    tree->root = &branch->node;
}

/* ---- growing ---- */

/* Move the leaf's entries from `index` on to a new leaf, and seek again. */
static void
split_leaf(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
           uint32_t index)
{
    uint64_t rank = tree_rank(cursor);
    uint32_t count = cursor->leaf->node.count - index;
    size_t size = cursor->leaf->size - 2 * (size_t)index -
                  leaf_start(cursor->leaf, index);
    struct leaf *right = leaf_reserve(pool, NULL, size);

    leaf_append(right, cursor->leaf, index);
    (void)own_leaf(tree, pool, cursor, 0);
    leaf_remove(cursor->leaf, index, count);
    (void)own_leaf(tree, pool, cursor, 0); /* shrinks it */
    attach(tree, pool, cursor, &right->node);
    tree_seek(tree, rank, cursor);
    own_path(tree, pool, cursor);
}

static void
gather(char *to, const struct bytes *parts, uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        if (parts[i].size == 0) continue;
        memcpy(to, parts[i].data, parts[i].size);
        to += parts[i].size;
    }
}

static bool
has_space(const struct tree *tree, const struct leaf *leaf, size_t size)
{
    return leaf == NULL || (leaf->node.count < LEAF_ENTRIES_MAX &&
                            leaf->size + size + 2 <= tree->leaf_bytes);
}

/* Widen the leaves of a tree with large entries. Each leaf costs about 50 bytes
 * of header and branch, which too few entries would share. */
static void
fit_leaves_to_entries(struct tree *tree)
{
    uint64_t wanted = LEAF_ENTRIES_WANTED * tree->bytes / tree->count;

    if (wanted > tree->leaf_bytes)
        tree->leaf_bytes = (uint16_t)min_u64(wanted, TREE_LEAF_LARGE);
}

/* Return true if an entry for a full leaf should start a leaf of its own. */
static bool
starts_leaf(const struct tree *tree, const struct tree_cursor *cursor,
            size_t size)
{
    uint32_t count = cursor->leaf->node.count, depth;
    bool is_first = cursor->index == 0;

    if (!is_first && cursor->index < count) return false;
    if (count == 1 || size > tree->leaf_bytes / 2) return true;
    for (depth = 0; depth < cursor->depth; depth++) {
        if (!is_at_edge(cursor, depth, is_first)) return false;
    }
    return true;
}

/* Return true if a leaf at either end is better left as it is, because it could
 * not fill a larger allocation. */
static bool
fills_its_room(const struct tree *tree, const struct tree_cursor *cursor,
               size_t size)
{
    const struct leaf *leaf = cursor->leaf;

    return leaf != NULL && cursor->depth > 0 &&
           leaf->node.count >= LEAF_ENTRIES_MAX * 7 / 8 &&
           sizeof(*leaf) + leaf->size + size + 2 > leaf->room &&
           starts_leaf(tree, cursor, size);
}

static bool
has_spare_room(const struct leaf *leaf, size_t size)
{
    return leaf != NULL && tree_node_is_private(&leaf->node) &&
           sizeof(*leaf) + leaf->size + size + 2 <= leaf->room;
}

/* A new leaf at either end of a long tree will probably grow as large as its
 * full neighbour. Growing there in steps would copy it for most entries. */
static size_t
first_size(const struct tree *tree, const struct tree_cursor *cursor,
           size_t size)
{
    const struct leaf *full = cursor->leaf;

    if (cursor->depth < 2 || full->node.count == 1 ||
        size > tree->leaf_bytes / 2)
        return size + 2;
    return max_u64(size + 2, full->size);
}

/* Replace the caller's reference to a leaf that takes no more entries by one to
 * a leaf that is neither borrowed nor larger than it must be. */
static struct leaf *
finish_leaf(struct pool *pool, struct leaf *leaf)
{
    struct leaf *fitted;

    if (leaf->node.refs == 0) return leaf_reserve(pool, leaf, 0);
    if (!tree_node_is_private(&leaf->node) || leaf->size > TREE_LEAF_LARGE ||
        pool_good_size(pool, sizeof(*leaf) + leaf->size) >= leaf->room)
        return leaf;
    fitted = leaf_reserve(pool, NULL, leaf->size);
    leaf_append(fitted, leaf, 0);
    leaf_release(pool, leaf);
    return fitted;
}

bool
tree_insert(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
            const struct bytes *parts, uint32_t count)
{
    struct leaf *leaf;
    size_t size = 0;
    uint32_t i;

    for (i = 0; i < count; i++)
        size += parts[i].size;
    if (tree->count == UINT32_MAX) return false;
    own_path(tree, pool, cursor);
    if (!has_space(tree, cursor->leaf, size)) fit_leaves_to_entries(tree);
    while (!has_space(tree, cursor->leaf, size) &&
           !starts_leaf(tree, cursor, size)) {
        split_leaf(tree, pool, cursor,
                   size > tree->leaf_bytes / 2 ? cursor->index
                                               : cursor->leaf->node.count / 2u);
    }
    if (LIKELY(has_space(tree, cursor->leaf, size) &&
               !fills_its_room(tree, cursor, size))) {
        size_t had = cursor->leaf != NULL ? cursor->leaf->size : 0;

        if (!has_spare_room(cursor->leaf, size) &&
            !own_leaf(tree, pool, cursor, had + size + 2))
            return false;
        gather(leaf_insert(cursor->leaf, cursor->index, (uint32_t)size), parts,
               count);
        add_count(tree, cursor, 1, (int64_t)size);
        if (cursor->index == 0) update_prefix(tree, cursor, cursor->depth);
        return true;
    }
    leaf = leaf_reserve(pool, NULL, first_size(tree, cursor, size));
    if (leaf == NULL) return false;
    gather(leaf_insert(leaf, 0, (uint32_t)size), parts, count);
    add_count(tree, cursor, 1, (int64_t)size);
    if (cursor->index == 0) { /* the old leaf follows the new one */
        *link_at(tree, cursor, cursor->depth) = &leaf->node;
        update_prefix(tree, cursor, cursor->depth);
        leaf = finish_leaf(pool, cursor->leaf);
    } else {
        cursor->leaf = finish_leaf(pool, cursor->leaf);
        *link_at(tree, cursor, cursor->depth) = &cursor->leaf->node;
    }
    attach(tree, pool, cursor, &leaf->node);
    return true;
}

char *
tree_resize(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
            size_t size)
{
    size_t had = tree_entry(cursor).size;

    own_path(tree, pool, cursor);
    if (size == had && tree_node_is_private(&cursor->leaf->node))
        return (char *)(uintptr_t)tree_entry(cursor).data;
    while (cursor->leaf->node.count > 1 && size > had &&
           cursor->leaf->size - had + size > tree->leaf_bytes) {
        uint32_t beside = cursor->index > 0 ? cursor->index : 1;

        split_leaf(tree, pool, cursor,
                   size > tree->leaf_bytes / 2 ? beside
                                               : cursor->leaf->node.count / 2u);
    }
    if (!own_leaf(tree, pool, cursor, cursor->leaf->size - had + size))
        return NULL;
    tree->bytes += size - had;
    (void)leaf_resize(cursor->leaf, cursor->index, (uint32_t)size);
    if (size < had) (void)own_leaf(tree, pool, cursor, 0);
    return (char *)(uintptr_t)tree_entry(cursor).data;
}

/* ---- shrinking ---- */

/* Merge two neighbouring children if they fit well into one. */
static bool
merge_children(const struct tree *tree, struct pool *pool,
               struct branch *branch, uint32_t at)
{
    struct tree_node *left = branch->children[at],
                     *right = branch->children[at + 1];
    uint32_t count = (uint32_t)left->count + right->count;

    if (left->height > 0) {
        if (count > TREE_FANOUT * 3 / 4) return false;
        append_shared(own_branch(pool, &branch->children[at]),
                      (struct branch *)right);
    } else {
        struct leaf *leaf = (struct leaf *)left;
        size_t size = (size_t)leaf->size + ((struct leaf *)right)->size;

        if (count > LEAF_ENTRIES_MAX * 3 / 4 ||
            size > tree->leaf_bytes * 3u / 4)
            return false;
        leaf = leaf_reserve(pool, leaf, size);
        leaf_append(leaf, (struct leaf *)right, 0);
        branch->children[at] = &leaf->node;
    }
    branch->counts[at] += branch->counts[at + 1];
    remove_child(branch, at + 1);
    release(pool, right);
    return true;
}

static bool
is_sparse(const struct tree *tree, const struct tree_node *node)
{
    if (node->height > 0) return node->count < TREE_FANOUT / 4;
    return node->count < LEAF_ENTRIES_MAX / 4 &&
           ((const struct leaf *)node)->size < tree->leaf_bytes / 4u;
}

/* The path's node at `depth` has lost entries or children. */
static void
rebalance(struct tree *tree, struct pool *pool,
          const struct tree_cursor *cursor, uint32_t depth)
{
    for (; depth > 0; depth--) {
        struct branch *parent = cursor->branches[depth - 1];
        uint32_t at = cursor->at[depth - 1];

        if (!is_sparse(tree, parent->children[at])) return;
        if (at > 0 && merge_children(tree, pool, parent, at - 1)) continue;
        if (at + 1 < parent->node.count &&
            !merge_children(tree, pool, parent, at)) {
            break;
        }
    }
    while (tree->root->height > 0 && tree->root->count == 1) {
        struct branch *root = own_branch(pool, &tree->root);

        tree->root = root->children[0];
        pool_give(pool, root, sizeof(*root));
    }
}

static void
remove_leaf(struct tree *tree, struct pool *pool,
            const struct tree_cursor *cursor)
{
    uint32_t depth = cursor->depth;

    leaf_release(pool, cursor->leaf);
    while (depth > 0 && cursor->branches[depth - 1]->node.count == 1)
        pool_give(pool, cursor->branches[--depth], sizeof(struct branch));
    if (depth == 0) {
        tree->root = NULL;
        return;
    }
    remove_child(cursor->branches[depth - 1], cursor->at[depth - 1]);
    if (cursor->at[depth - 1] == 0) update_prefix(tree, cursor, depth - 1);
    rebalance(tree, pool, cursor, depth - 1);
}

static void
remove_in_leaf(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
               uint32_t count)
{
    uint32_t bytes = leaf_start(cursor->leaf, cursor->index + count) -
                     leaf_start(cursor->leaf, cursor->index);

    own_path(tree, pool, cursor);
    add_count(tree, cursor, -(int64_t)count, -(int64_t)bytes);
    if (count == cursor->leaf->node.count) {
        remove_leaf(tree, pool, cursor);
        return;
    }
    (void)own_leaf(tree, pool, cursor, 0);
    leaf_remove(cursor->leaf, cursor->index, count);
    if (count > 1) (void)own_leaf(tree, pool, cursor, 0);
    if (cursor->index == 0) update_prefix(tree, cursor, cursor->depth);
    rebalance(tree, pool, cursor, cursor->depth);
}

void
tree_remove(struct tree *tree, struct pool *pool, struct tree_cursor *cursor,
            uint64_t count)
{
    uint64_t rank = count > 1 ? tree_rank(cursor) : 0;

    while (count > 0) {
        uint32_t here =
            (uint32_t)min_u64(count, cursor->leaf->node.count - cursor->index);

        ASSERT(here > 0);
        remove_in_leaf(tree, pool, cursor, here);
        count -= here;
        if (count > 0) tree_seek(tree, rank, cursor);
    }
}

/* ---- defragmenting ---- */

static void
evacuate_leaf(struct heap *heap, struct tree_node **link)
{
    struct leaf *leaf = (struct leaf *)*link;
    struct leaf *moved = heap_block_evacuate(heap, leaf, leaf->room);

    if (moved == leaf) return;
    moved->bytes = (char *)(moved + 1);
    *link = &moved->node;
}

/* The node's entries begin at the rank `first`. */
static bool
evacuate(struct heap *heap, struct tree_node **link, uint64_t first,
         uint64_t *rank, int64_t *budget)
{
    struct branch *branch;
    uint32_t i;

    --*budget;
    if (!tree_node_is_private(*link)) return true;
    if ((*link)->height == 0) {
        evacuate_leaf(heap, link);
        return true;
    }
    branch = heap_block_evacuate(heap, *link, sizeof(*branch));
    *link = &branch->node;
    for (i = 0; i < branch->node.count; i++)
        PREFETCH(branch->children[i]);
    for (i = 0; i < branch->node.count; first += branch->counts[i++]) {
        if (first + branch->counts[i] <= *rank) continue;
        if (*budget <= 0 && first > *rank) {
            *rank = first;
            return false;
        }
        if (!evacuate(heap, &branch->children[i], first, rank, budget))
            return false;
    }
    return true;
}

bool
tree_evacuate(struct tree *tree, struct pool *pool, uint64_t *rank,
              int64_t *budget)
{
    return tree->root == NULL ||
           evacuate(pool->heap, &tree->root, 0, rank, budget);
}

/* ---- checking ---- */

struct check {
    const struct tree *tree;
    bool is_sorted, has_last;
    struct bytes last;
    uint64_t bytes;
};

static bool
leaf_ok(struct check *check, const struct leaf *leaf)
{
    uint32_t i;

    for (i = 0; i < leaf->node.count; i++) {
        struct bytes entry = leaf_entry(leaf, i);
        struct bytes key = key_of(check->tree, entry);

        if (check->is_sorted && check->has_last &&
            bytes_compare(check->last, key) >= 0) {
            return false;
        }
        check->last = key;
        check->has_last = true;
        check->bytes += entry.size;
    }
    return leaf->node.count <= LEAF_ENTRIES_MAX;
}

static bool
node_ok(struct check *check, const struct tree_node *node)
{
    const struct branch *branch = (const struct branch *)node;
    uint32_t i;

    if (node->count == 0) return false;
    if (node->height == 0) return leaf_ok(check, (const struct leaf *)node);
    for (i = 0; i < node->count; i++) {
        const struct tree_node *child = branch->children[i];

        if (child->height + 1 != node->height || child->refs == 0 ||
            !node_ok(check, child) ||
            branch->counts[i] != entries_below(child) ||
            (check->is_sorted &&
             branch->prefixes[i] != first_prefix(check->tree, child))) {
            return false;
        }
    }
    return true;
}

bool
tree_ok(const struct tree *tree, bool is_sorted)
{
    struct check check = {.tree = tree, .is_sorted = is_sorted};

    if (tree->root == NULL) return tree->count == 0 && tree->bytes == 0;
    return node_ok(&check, tree->root) && check.bytes == tree->bytes &&
           entries_below(tree->root) == tree->count;
}
