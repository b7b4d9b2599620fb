/*
 * Rows count towards maxmemory, cost no more keys than they must, and give
 * their memory back.
 */
#include "indexed.h"
#include "support/case.h"
#include "unit/persist/tier_bed.h"

enum { WIDE = 1536, MB = 1024 * 1024 };

struct cache {
    struct store *store;
    struct schema *schema;
    float vector[WIDE];
};

static void
cache_begin(struct cache *cache)
{
    struct rng rng = {1};

    cache->store = make_store(64, true);
    cache->schema = schema_of("PREFIX 1 d: SCHEMA t TAG v VECTOR FLAT 6 TYPE "
                              "FLOAT32 DIM 1536 DISTANCE_METRIC COSINE");
    random_vector(&rng, cache->vector, WIDE);
}

static void
cache_end(struct cache *cache)
{
    cr_assert(rows_ok(cache->store) && store_ok(cache->store));
    store_free(cache->store);
    schema_free(cache->schema);
}

static struct store_key
key_at(const struct cache *cache, uint32_t number, char name[NAME_BYTES])
{
    (void)snprintf(name, NAME_BYTES, "d:%u", number);
    return store_key(cache->store, 0, bytes_str(name));
}

/* Return false if memory is full. */
static bool
put_vector(struct cache *cache, uint32_t number)
{
    char name[NAME_BYTES];
    struct store_key key = key_at(cache, number, name);
    struct collection_edit edit;
    struct collection *hash;

    if (store_make_room(cache->store, sizeof(cache->vector), WALL) != ERR_OK)
        return false;
    hash = edit_begin(&edit, cache->store, &key, TYPE_HASH, WALL);
    put_field(hash, "t", BYTES_LIT("tag"), 0);
    put_field(hash, "v", bytes_of(cache->vector, sizeof(cache->vector)), 0);
    edit_commit(&edit, cache->store);
    return true;
}

static uint64_t
count_matches(const struct cache *cache)
{
    struct scan_request request = {.store = cache->store,
                                   .query = query_of(cache->store,
                                                     cache->schema, "@t:{tag}",
                                                     "", cache->vector, WIDE)};
    struct scan *scan = scan_all(&request);
    uint64_t total = scan_total(scan);

    cr_assert(scan_failure(scan) == SCAN_OK);
    scan_free(scan);
    query_free(request.query);
    return total;
}

/* Rows in all blocks, whether they are used or not. */
static uint64_t
allocated_rows(const struct cache *cache)
{
    const struct row_table *table = &indexes_of(cache->store)->first->table;

    return row_table_count(table) + table->counts[ROW_FREE] +
           table->retired_count * table->capacity;
}

CASE(memory, a_full_cache_stays_level)
{
    uint64_t least = UINT64_MAX, most = 0;
    struct cache cache;

    cache_begin(&cache);
    store_limit(cache.store, 24 * MB, POLICY_ALLKEYS_LRU);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t i = 0; i < 15000; i++) {
        uint64_t keys = store_count(cache.store, 0);

        cr_assert(put_vector(&cache, i));
        if (i % 20 == 0) follow_all(cache.store);
        if (i < 4000 || i % 100 > 0) continue;
        least = min_u64(least, keys);
        most = max_u64(most, keys);
        cr_assert(!store_is_over_maxmemory(cache.store));
        cr_assert(allocated_rows(&cache) < keys + keys / 16 + BLOCK_ROWS_MAX);
        cr_assert(count_matches(&cache) == store_count(cache.store, 0));
    }
    cr_assert(least > most - most / 16 && least > 2000, "%d to %d keys",
              (int)least, (int)most);
    cr_assert(stats_of(cache.store).bytes / stats_of(cache.store).rows < 2250);
    cache_end(&cache);
}

/* At saturation, the follower gets little time. */
CASE(memory, evicted_rows_are_reused_without_the_follower)
{
    struct cache cache;
    uint64_t most = 0;

    cache_begin(&cache);
    store_free(cache.store);
    cache.store = ring_store(64, 1);
    store_limit(cache.store, 16 * MB, POLICY_ALLKEYS_LRU);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    follow_all(cache.store);
    for (uint32_t i = 0; i < 5000; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&cache, i, name);

        cr_assert(put_vector(&cache, i));
        most = max_u64(most, store_count(cache.store, 0));
        if (i % 4 > 0) continue;
        /* As for another primary. */
        cr_assert(store_evict(
            cache.store, key.slot, key.hash,
            object_newest(store_get(cache.store, &key, STORE_HEAD, WALL)),
            WALL));
    }
    cr_assert(most < 2500 && allocated_rows(&cache) <= most + BLOCK_ROWS_MAX);
    cr_assert(count_matches(&cache) == store_count(cache.store, 0));
    cache_end(&cache);
}

CASE(memory, deleted_rows_that_await_the_follower_are_limited)
{
    enum { KEYS = 10000, KEPT = KEYS / 100 };
    struct buf text = {0};
    struct cache cache;

    /* An empty row is large only if it has many numbers. */
    cache_begin(&cache);
    buf_must_printf(&text, "PREFIX 1 d: SCHEMA t TAG");
    for (uint32_t i = 1; i < SCHEMA_FIELDS_MAX; i++)
        buf_must_printf(&text, " n%u NUMERIC", i);
    buf_must_add(&text, "", 1);
    schema_free(cache.schema);
    cache.schema = schema_of(text.data);
    buf_deinit(&text);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    follow_all(cache.store);
    for (uint32_t i = 0; i < KEYS; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&cache, i, name);

        cr_assert(put_vector(&cache, i));
        if (i % 100 > 0) cr_assert(store_delete(cache.store, &key, WALL));
    }
    cr_assert(allocated_rows(&cache) * 8 * SCHEMA_FIELDS_MAX < 9 * MB);
    cr_assert(count_matches(&cache) == KEPT);
    indexes_tick(cache.store);
    follow_all(cache.store);
    cr_assert(stats_of(cache.store).unindexed_slots == 0);
    cr_assert(stats_of(cache.store).rows == KEPT);
    cache_end(&cache);
}

CASE(memory, an_index_that_does_not_fit_is_searched_without_rows)
{
    struct cache cache;
    uint32_t count = 0;

    cache_begin(&cache);
    store_limit(cache.store, 16 * MB, POLICY_NOEVICTION);
    while (put_vector(&cache, count))
        count++;
    indexes_define(cache.store, &cache.schema->encoding, 1);
    follow_all(cache.store);
    cr_assert(!store_is_over_maxmemory(cache.store));
    cr_assert(stats_of(cache.store).unindexed_slots > 0);
    cr_assert(stats_of(cache.store).pending_slots == 0);
    cr_assert(count_matches(&cache) == count);

    store_limit(cache.store, 32 * MB, POLICY_NOEVICTION);
    indexes_tick(cache.store);
    follow_all(cache.store);
    cr_assert(stats_of(cache.store).unindexed_slots == 0);
    cr_assert(stats_of(cache.store).pending_keys == 0);
    cr_assert(stats_of(cache.store).rows == count);
    cache_end(&cache);
}

CASE(memory, a_document_without_a_vector_pays_for_none)
{
    struct cache cache;

    cache_begin(&cache);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t i = 0; i < 1000; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&cache, i, name);
        struct collection_edit edit;

        put_field(edit_begin(&edit, cache.store, &key, TYPE_HASH, WALL), "t",
                  BYTES_LIT("tag"), 0);
        edit_commit(&edit, cache.store);
    }
    follow_all(cache.store);
    cr_assert(count_matches(&cache) == 1000);
    cr_assert(stats_of(cache.store).bytes < 1000 * 200);
    cache_end(&cache);
}

/* Steps count the follower's work, and read no clock. */
CASE(memory, a_write_that_leaves_the_vector_does_not_round_it_again)
{
    uint32_t steps[2] = {0};
    struct cache cache;

    cache_begin(&cache);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 2000; i++)
            cr_assert(put_vector(&cache, i));
        while (indexes_follow(cache.store) != INDEX_DONE)
            steps[round]++;
    }
    cr_assert(2 * steps[1] < steps[0], "%u and %u", steps[0], steps[1]);
    cache_end(&cache);
}

CASE(memory, a_removal_frees_its_row_at_once_and_blocks_follow)
{
    struct cache cache;
    uint64_t bytes;

    cache_begin(&cache);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t i = 0; i < 2000; i++)
        cr_assert(put_vector(&cache, i));
    follow_all(cache.store);
    bytes = stats_of(cache.store).bytes;
    for (uint32_t i = 0; i < 2000; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&cache, i, name);

        if (i % 20 > 0) cr_assert(store_delete(cache.store, &key, WALL));
    }
    cr_assert((uint64_t)cache.store->index_bytes <= bytes / 19);
    follow_all(cache.store);
    cr_assert(allocated_rows(&cache) < 100 + 2 * BLOCK_ROWS_MAX);
    cr_assert(indexes_of(cache.store)->first->table.pool.spare <
              2 * CODE_PAGE_ENTRIES_MAX);
    cr_assert(count_matches(&cache) == 100);
    store_flush(cache.store, 0, false, WALL);
    follow_all(cache.store);
    cr_assert(allocated_rows(&cache) == 0 && cache.store->index_bytes == 0);
    cache_end(&cache);
}

/* Such a key frees little more than its row. */
CASE(memory, evicting_keys_on_disk_counts_their_rows)
{
    enum { KEYS = 1000, WANTED = 100 * 1024 };
    struct cache cache;
    uint64_t freed = 0;
    struct bed bed;

    cache_begin(&cache);
    bed_begin(&bed, cache.store);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t i = 0; i < KEYS; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&cache, i, name);

        cr_assert(put_vector(&cache, i));
        follow_all(cache.store);
        (void)disk_work(bed.disk, bed.log, bed.now_ms += 10);
        cr_assert(bed_send_away(&bed, &key));
    }
    store_limit(cache.store, 0, POLICY_ALLKEYS_LRU);
    for (int i = 0; i < 100 && freed < WANTED; i++)
        freed +=
            store_evict_bytes(cache.store, WANTED - freed, NULL, NULL, WALL);
    cr_assert(freed >= WANTED);
    cr_assert(store_count(cache.store, 0) > KEYS - WANTED / WIDE - 16);
    cache_end(&cache);
    bed_end(&bed);
}

/* Freeing the flushed entry marks the new key's row as gone. */
CASE(memory, the_follower_rests_if_a_key_is_back_without_memory)
{
    struct cache cache;
    uint32_t steps = 0;

    cache_begin(&cache);
    indexes_define(cache.store, &cache.schema->encoding, 1);
    for (uint32_t i = 0; i < 1000; i++)
        cr_assert(put_vector(&cache, i));
    store_flush_async(cache.store, 0, WALL);
    cr_assert(put_vector(&cache, 0));
    while (store_reclaim(cache.store))
        ;
    store_limit(cache.store, 1, POLICY_NOEVICTION);
    while (indexes_follow(cache.store) != INDEX_DONE)
        cr_assert(++steps < 1000);
    cr_assert(stats_of(cache.store).pending_keys == 1);
    cr_assert(count_matches(&cache) == 1);
    cache_end(&cache);
}
