/* The expected replies follow the command references; see tests/README. */
#include "play.h"

#include "storage/types/bloom.h"
#include "storage/types/layout.h"

#include <stdio.h>

CASE(bloom, items_are_added_once_and_filters_scale)
{
    play_begin();
    play("BF.EXISTS k a", ":0");
    play("BF.INSERT k NOCREATE ITEMS a", "-ERR not found");
    play("BF.RESERVE k 1 10", "-ERR (0 < error rate range < 1)");
    play("BF.RESERVE k 0.1 999999999999",
         "-ERR the filter would exceed 511 MiB or half of maxmemory");
    play("BF.RESERVE k 0.001 2 EXPANSION 3", "+OK");
    play("BF.RESERVE k 0.001 2", "-ERR item exists");
    play("BF.MADD k a b a c", "*4 :1 :1 :0 :1");
    play("BF.MEXISTS k a c d", "*3 :1 :1 :0");
    play("BF.INFO k CAPACITY", "*1 :8");
    play("BF.CARD k", ":3");
    play("BF.INSERT n CAPACITY 1 NONSCALING ITEMS a b",
         "*2 :1 -ERR non scaling filter is full");
    play_end();
}

CASE(bloom, an_old_prepare_keeps_its_smaller_limit)
{
    play_begin();
    play_with_old_rules(true);
    play("BF.RESERVE k 0.01 350000000",
         "-ERR the filter would exceed 511 MiB or half of maxmemory");
    play_with_old_rules(false);
    play("BF.RESERVE k 0.01 350000000", "+OK");
    play_end();
}

/* A snapshot would have the tree copied from its root down. */
CASE(bloom, adding_items_takes_no_snapshot)
{
    const struct collection *filter;
    const struct tree_node *root;
    struct store *store;
    struct store_key key;

    play_begin();
    play("BF.INSERT k CAPACITY 100000 ITEMS a b c", "*3 :1 :1 :1");
    store = play_env()->shared->store;
    key = store_key(store, 0, BYTES_LIT("k"));
    store_lock(store, key.slot);
    filter =
        object_indirect(store_get(store, &key, STORE_NO_TOUCH, PLAY_START_MS))
            .collection;
    store_unlock(store, key.slot);
    root = filter->elements.root;
    play("BF.MADD k d e f", "*3 :1 :1 :1");
    cr_expect(filter->elements.root == root);
    play_end();
}

/* These are the bytes of the example in Redis's reference for BF.SCANDUMP. */
CASE(bloom, a_filter_of_redis_has_the_same_hash)
{
    play_begin();
    play("BF.LOADCHUNK k 1 \""
         "\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x01\\x00\\x00\\x00"
         "\\x05\\x00\\x00\\x00\\x02\\x00\\x00\\x00"
         "\\x08\\x00\\x00\\x00\\x00\\x00\\x00\\x00"
         "\\x40\\x00\\x00\\x00\\x00\\x00\\x00\\x00"
         "\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00"
         "\\x9a\\x99\\x99\\x99\\x99\\x99\\xa9\\x3f"
         "\\x4a\\xf7\\xd4\\x9e\\xde\\xf0\\x18\\x40\\x05\\x00\\x00\\x00"
         "\\x0a\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\"",
         "+OK");
    play("BF.LOADCHUNK k 10 x", "-ERR received bad data");
    play("BF.LOADCHUNK k 9 \"\\x01\\x08\\x00\\x80\\x00\\x04\\x20\\x00\"",
         "+OK");
    play("BF.MEXISTS k item1 item2", "*2 :1 :0");
    play_end();
}

static void
measure(struct bloom_options options, int count, int trials)
{
    struct collection filter;
    struct pool pool;
    int wrong = 0;
    char item[32];

    pool_init(&pool, NULL);
    layout_init(&filter, &pool, TYPE_BLOOM);
    cr_assert(bloom_create(&filter, &options, UINT64_MAX));
    for (int i = 0; i < count + trials; i++) {
        (void)snprintf(item, sizeof(item), "item:%d", i);
        if (i < count) {
            cr_assert(bloom_add(&filter, bytes_str(item), UINT64_MAX) <=
                      BLOOM_ADDED);
        } else {
            struct bytes name = bytes_str(item);

            wrong += bloom_contains(&filter, &name, 1) != 0;
        }
    }
    cr_log_info("rate %g: measured %g", options.error, (double)wrong / trials);
    cr_expect(wrong <= options.error * trials, "%d of %d", wrong, trials);
    layout_deinit(&filter);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
}

/* Every third number is added. The error rate leaves no false positive. */
static void
expect_exact_batches(uint64_t capacity, uint32_t count)
{
    struct bloom_options options = {1e-9, capacity, 2};
    struct bytes items[BLOOM_BATCH];
    uint32_t numbers[BLOOM_BATCH], n, size = 0;
    struct collection filter;
    struct pool pool;

    pool_init(&pool, NULL);
    layout_init(&filter, &pool, TYPE_BLOOM);
    cr_assert(bloom_create(&filter, &options, UINT64_MAX));
    for (n = 0; n < count; n += 3)
        cr_assert(bloom_add(&filter, bytes_of(&n, 4), UINT64_MAX) ==
                  BLOOM_ADDED);
    for (n = 0; n < count;) {
        uint64_t expected = 0;

        size = size % BLOOM_BATCH + 1;
        for (uint32_t i = 0; i < size; i++, n++) {
            numbers[i] = n;
            items[i] = bytes_of(&numbers[i], 4);
            expected |= (uint64_t)(n % 3 == 0 && n < count) << i;
        }
        cr_assert(bloom_contains(&filter, items, size) == expected);
    }
    layout_deinit(&filter);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
}

CASE(bloom, batches_find_their_items_whichever_blocks_exist)
{
    expect_exact_batches(100, 3);
    expect_exact_batches(100, 3000);     /* several layers */
    expect_exact_batches(100000, 3000);  /* all blocks */
    expect_exact_batches(1000000, 3000); /* some gaps */
    expect_exact_batches(1000000, 90);   /* mostly gaps */
}

CASE(bloom, false_positives_stay_within_the_rate)
{
    measure((struct bloom_options){0.01, 100, 2}, 6000, 20000);
    measure((struct bloom_options){0.01, 5000, 0}, 5000, 50000);
}

FULL_CASE(bloom, false_positives_stay_within_low_rates)
{
    measure((struct bloom_options){0.001, 100000, 0}, 100000, 500000);
    measure((struct bloom_options){0.0001, 100, 2}, 1500, 500000);
}
