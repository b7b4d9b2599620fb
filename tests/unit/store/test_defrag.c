/* Memory that collections free can hold data of other types and sizes. */
#include "collections.h"
#include "storage/store/collections/collection_defrag.h"
#include "storage/store/entry_copy.h"
#include "storage/store/state.h"
#include "storage/store/write_context.h"
#include "support/case.h"
#include "support/fault.h"

#include <stdio.h>

enum { MIB = 1024 * 1024, LIMIT = 32 * MIB };

struct shape {
    enum value_type type;
    uint32_t count, size; /* of the elements */
};

static struct store_key
key_at(struct store *store, char name[16], uint32_t number)
{
    (void)snprintf(name, 16, "key:%u", number);
    return make_key(store, 0, name);
}

static void
add_element(struct collection *collection, uint32_t index, uint32_t size)
{
    static char data[40000];
    struct element element = {.name = bytes_of(data, size), .score = index};

    bytes_put_little(data, __builtin_bswap32(index), 4);
    if (collection->type == TYPE_BYTES) {
        collection_patch(collection, 0, index * size, element.name);
    } else if (collection->type == TYPE_LIST) {
        collection_insert(collection, index, element.name);
    } else {
        if (collection->type == TYPE_HASH || collection->type == TYPE_STREAM) {
            element.name.size = 4;
            element.value = bytes_of(data, size - 4);
        }
        (void)collection_put(collection, &element);
    }
}

/* Return false if memory is full. */
static bool
put(struct store *store, uint32_t number, struct shape shape)
{
    static const char text[40000];
    struct collection_edit edit;
    struct collection *collection;
    char name[16];
    struct store_key key = key_at(store, name, number);
    uint32_t i;

    if (store_make_room(store, (size_t)shape.count * shape.size, WALL) != 0)
        return false;
    if (shape.type == TYPE_STRING)
        return !store_put_plain(store, &key, bytes_of(text, shape.size), WALL);
    collection = edit_begin(&edit, store, &key, shape.type, WALL);
    for (i = 0; i < shape.count; i++)
        add_element(collection, i, shape.size);
    edit_commit(&edit, store);
    return true;
}

/* Return the number of keys that fit, from the key `first` on. */
static uint32_t
fill(struct store *store, uint32_t first, struct shape shape)
{
    uint32_t count = 0;

    while (put(store, first + count, shape))
        count++;
    return count;
}

static uint64_t
digest_of(struct store *store, uint32_t count)
{
    uint64_t digest = 0;
    char name[16];

    while (count-- > 0) {
        struct store_key key = key_at(store, name, count);

        digest = hash_mix(digest + 1, contents_digest(store, &key, WALL));
    }
    return digest;
}

/* Delete all keys but one in `each`, so that every slab keeps something. */
static void
thin_out(struct store *store, uint32_t count, uint32_t each)
{
    char name[16];

    while (count-- > 0) {
        struct store_key key = key_at(store, name, count);

        if (count % each != 0) (void)store_delete(store, &key, WALL);
    }
}

static uint64_t
taken(const struct store *store)
{
    return heap_taken_bytes(store->heap);
}

static void
tick(struct store *store, uint32_t count)
{
    while (count-- > 0)
        (void)store_tick(store, 0, 1000, WALL);
}

static void
shift(struct shape from, struct shape to)
{
    struct store *store = make_store(64, true), *fresh = make_store(64, true);
    uint32_t count;
    uint64_t digest;

    store_limit(store, LIMIT, POLICY_NOEVICTION);
    store_limit(fresh, LIMIT, POLICY_NOEVICTION);
    count = fill(store, 0, from);
    thin_out(store, count, 5);
    digest = digest_of(store, count);
    cr_expect(ge(u32, fill(store, count, to), fill(fresh, 0, to) * 7 / 10));
    cr_expect(le(u64, taken(store), LIMIT));
    cr_expect(eq(u64, digest_of(store, count), digest));
    cr_expect(store_ok(store));
    store_free(store);
    store_free(fresh);
}

FULL_CASE(defrag, every_type_gives_way_to_another_type_and_size)
{
    static const struct shape shapes[] = {
        {TYPE_HASH, 60, 200},  {TYPE_LIST, 12, 1000}, {TYPE_SET, 40, 300},
        {TYPE_STRING, 1, 700}, {TYPE_ZSET, 40, 150},  {TYPE_BYTES, 2, 3000},
        {TYPE_STREAM, 1, 300}, {TYPE_LIST, 2, 20000},
    };
    size_t i;

    for (i = 0; i < ARRAY_LEN(shapes); i++)
        shift(shapes[i], shapes[(i + 1) % ARRAY_LEN(shapes)]);
}

CASE(defrag, a_large_collection_shrinks_in_steps_without_a_limit)
{
    struct store *store = make_store(4, true);
    struct collection_edit edit;
    struct collection *list;
    char name[16];
    struct store_key key = key_at(store, name, 0);
    uint64_t before, digest;
    uint32_t i, steps = 0;

    cr_assert(put(store, 0, (struct shape){TYPE_LIST, 12000, 2100}));
    list = edit_begin(&edit, store, &key, TYPE_LIST, WALL);
    for (i = 0; i < 6000; i++)
        collection_remove_range(list, i, 1);
    edit_commit(&edit, store);
    cr_assert(not(tree_sweep(&store->pool, UINT32_MAX)));
    before = taken(store);
    digest = digest_of(store, 1);
    for (; collection_defrag_step(store, before); steps++) {
        cr_assert(store_ok(store));
        cr_assert(le(i64, collection_defrag_credit(store), before / 128));
    }
    cr_expect(ge(u32, steps, 3));
    cr_expect(le(u64, taken(store), before * 52 / 100));
    cr_expect(eq(i64, collection_defrag_credit(store), 0));
    cr_expect(eq(u64, digest_of(store, 1), digest));
    store_free(store);
}

CASE(defrag, shared_nodes_stay_until_their_snapshots_end)
{
    enum { KEYS = 400, EACH = 4 };
    struct store *store = make_store(4, true);
    struct entry_copy copies[KEYS / EACH] = {0};
    uint64_t before, digest;
    char name[16];
    uint32_t i;

    for (i = 0; i < KEYS; i++)
        cr_assert(put(store, i, (struct shape){TYPE_LIST, 4, 3000}));
    thin_out(store, KEYS, EACH);
    for (i = 0; i < KEYS / EACH; i++) {
        struct store_key key = key_at(store, name, i * EACH);

        cr_assert(entry_copy_make(&copies[i], store, &key, COPY_TO_RESTORE));
    }
    before = taken(store);
    digest = digest_of(store, KEYS);
    tick(store, 1);
    cr_expect(ge(u64, taken(store), before * 9 / 10));
    cr_expect(not(collection_defrag_step(store, before)), "it is in vain");
    for (i = 0; i < KEYS / EACH; i++)
        entry_copy_deinit(&copies[i]);
    tick(store, 100);
    cr_expect(le(u64, taken(store), before / 3));
    cr_expect(eq(u64, digest_of(store, KEYS), digest));
    store_free(store);
}

CASE(defrag, one_call_does_only_a_part_of_a_long_pass)
{
    enum { STRINGS = 100000, LISTS = 400 };
    struct store *store = make_store(64, true);
    uint32_t i;

    for (i = 0; i < LISTS; i++)
        cr_assert(put(store, i, (struct shape){TYPE_LIST, 4, 3000}));
    thin_out(store, LISTS, 4);
    for (i = LISTS; i < LISTS + STRINGS; i++)
        cr_assert(put(store, i, (struct shape){TYPE_STRING, 1, 8}));
    store_limit(store, 2 * MIB, POLICY_NOEVICTION);
    cr_expect(store_make_room(store, 0, WALL) != 0);
    cr_expect(store->defrag.is_active);
    store_free(store);
}

/* A class keeps the first slab that becomes empty. A pass that counted such
 * slabs without freeing them would be repeated for ever. */
CASE(defrag, empty_slabs_do_not_keep_passes_going)
{
    enum { CELLS_MIN = 4, CELLS_MAX = 14, KEYS = 3 * CELLS_MAX };
    struct store *store = make_store(4, true);
    uint32_t cells, steps = 0, i;
    char name[16];

    cr_assert(put(store, 0, (struct shape){TYPE_LIST, 500, 20000}));
    for (cells = CELLS_MIN; cells <= CELLS_MAX; cells++) {
        struct shape shape = {TYPE_LIST, 1, HEAP_SLAB_BYTES / cells - 200};

        for (i = 0; i < 3 * cells; i++)
            cr_assert(put(store, cells * KEYS + i, shape));
        for (i = 0; i <= cells; i++) {
            struct store_key key = key_at(store, name, cells * KEYS + i);

            cr_assert(store_delete(store, &key, WALL));
        }
    }
    while (collection_defrag_step(store, 0))
        cr_assert(steps++ < 100);
    cr_expect(steps > 0 && store_ok(store));
    store_free(store);
}

CASE(defrag, a_block_stays_if_there_is_no_memory_to_move_it_to)
{
    enum { BLOCKS = 400, SIZE = 4000, EACH = 4 };
    struct heap *heap = heap_new(false);
    uint32_t i;
    void *blocks[BLOCKS];
    uint64_t before;

    for (i = 0; i < BLOCKS; i++)
        blocks[i] = heap_block_resize(heap, NULL, 0, SIZE);
    for (i = 0; i < BLOCKS; i++)
        if (i % EACH != 0) heap_block_give(heap, blocks[i], SIZE);
    heap_evacuate_begin(heap);
    for (i = 1; i < BLOCKS; i += EACH) /* writes take the free cells */
        blocks[i] = heap_block_resize(heap, NULL, 0, SIZE);
    fault_begin(1);
    while (heap_take(heap, 100, 0) != NULL) /* and the idle slabs */
        ;
    before = mem_live_bytes();
    for (i = 0; i < BLOCKS; i += EACH) {
        memset(blocks[i], 'x', SIZE);
        blocks[i] = heap_block_evacuate(heap, blocks[i], SIZE);
        cr_assert(memchr(blocks[i], 0, SIZE) == NULL);
    }
    cr_expect(fault_end());
    cr_expect(eq(u64, mem_live_bytes(), before));
    cr_expect(gt(u64, heap_evacuate_end(heap), 0));
    heap_free(heap);
}

CASE(defrag, useless_passes_cost_about_one_step_per_tick)
{
    enum { STRINGS = 100000, LISTS = 1200, EACH = 4, TICKS = 200 };
    struct store *store = make_store(64, true);
    struct entry_copy copies[LISTS / EACH] = {0};
    uint32_t busy_ticks = 0, i;
    char name[16];

    for (i = 0; i < LISTS; i++)
        cr_assert(put(store, i, (struct shape){TYPE_LIST, 4, 3000}));
    thin_out(store, LISTS, EACH);
    for (i = 0; i < LISTS / EACH; i++) { /* snapshots keep them in place */
        struct store_key key = key_at(store, name, i * EACH);

        cr_assert(entry_copy_make(&copies[i], store, &key, COPY_TO_RESTORE));
    }
    for (i = LISTS; i < LISTS + STRINGS; i++)
        cr_assert(put(store, i, (struct shape){TYPE_STRING, 1, 8}));
    for (i = 0; i < TICKS; i++) {
        tick(store, 1);
        busy_ticks += store->defrag.is_active;
    }
    /* A busy tick has 16 steps, and a pass keeps three ticks busy. */
    cr_expect(gt(u32, busy_ticks, 3), "passes are tried again");
    cr_expect(le(u32, busy_ticks, TICKS / 16 + 3));
    for (i = 0; i < LISTS / EACH; i++)
        entry_copy_deinit(&copies[i]);
    store_free(store);
}

/* Only one of two stores is defragmented. In a ring, with unfenced writes,
 * collections also have overlays. */
CASE(defrag, writes_between_steps_see_no_difference)
{
    enum { KEYS = 300 };
    struct store *stores[2] = {ring_store(1, 1), ring_store(1, 1)};
    struct write_context context = {0};
    struct rng rng = {7};
    uint32_t steps = 0, i, k;
    char name[16];

    for (i = 0; i < 12000; i++) {
        struct store_key key =
            key_at(stores[0], name, (uint32_t)rng_below(&rng, KEYS));
        uint64_t seed = rng_next(&rng);

        context.mode = seed % 8 == 0 ? CHANGE_UNFENCED : CHANGE_FENCED;
        for (k = 0; k < 2; k++) {
            store_set_write_context(stores[k], 0, &context);
            change_collection(stores[k], &key, &(struct rng){seed}, 900, WALL);
            write_context_reset(&context);
            if (i % 3000 == 2000) thin_out(stores[k], KEYS, 2);
        }
        if (i % 20 == 0) steps += collection_defrag_step(stores[0], 0);
    }
    cr_expect(ge(u32, steps, 4));
    cr_expect(eq(u64, digest_of(stores[0], KEYS), digest_of(stores[1], KEYS)));
    cr_expect(store_ok(stores[0]));
    for (k = 0; k < 2; k++)
        store_free(stores[k]);
    write_context_deinit(&context);
}
