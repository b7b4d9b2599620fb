/*
 * Data that fits only when compressed is read, copied, logged and replayed.
 */
#include "base/lock_order.h"
#include "pages.h"
#include "ring.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/persist/recovery.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/compressor.h"
#include "storage/store/compression/postponed.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/overwrite.h"
#include "support/case.h"
#include "support/disk.h"

enum { SLOTS = 64, PAGES = 13000 }; /* three times the limit when plain */

static struct store *
limited(uint32_t node, enum store_policy policy)
{
    struct store *store = ring_store(SLOTS, node);

    store_compress_cold(store, true);
    store_limit(store, PAGES_LIMIT, policy);
    return store;
}

static void
write_pages(struct store *store, uint32_t first, uint32_t end, size_t noise)
{
    while (first < end && page_write(store, first, noise))
        first++;
    cr_assert(first == end, "page %u was refused", first);
}

static void
read_pages(struct store *store, uint32_t end, uint32_t times,
           enum store_touch touch)
{
    uint32_t wrong = 0;

    for (uint32_t i = 0; i < end * times; i++)
        wrong += !page_read(store, i / times, touch);
    cr_assert(wrong == 0, "%u reads were wrong", wrong);
}

static const struct object *
stored(struct store *store, uint32_t number)
{
    struct store_key key = page_key(store, &number);

    return store_get(store, &key, STORE_HEAD | STORE_NO_TOUCH, WALL);
}

static uint32_t
count_plain(struct store *store, uint32_t end)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < end; i++)
        count += !codec_is_used(stored(store, i));
    return count;
}

static void
tick(struct store *store, uint32_t times)
{
    while (times-- > 0)
        (void)store_tick(store, 0, 100, WALL);
}

/* As a repair does, which never asks for room. */
static void
copy_page(struct store *from, struct store *to, uint32_t number)
{
    struct store_key key = page_key(from, &number);
    struct record record;

    store_lock(from, key.slot);
    store_lock(to, key.slot);
    ASSERT(overwrite_export(from, key.slot, key.hash, &record) &&
           overwrite_key(to, &key, &record, WALL));
    store_unlock(to, key.slot);
    store_unlock(from, key.slot);
}

static void
finish(struct store *store)
{
    cr_expect(store_ok(store));
    store_flush(store, -1, false, WALL);
    tick(store, 10);
    cr_expect(store->compression.saved_bytes == 0);
    cr_expect(store->compression.unlogged_saved_bytes == 0);
    store_free(store);
}

CASE(compression, reads_evict_nothing_and_keep_a_hot_share_plain)
{
    struct store *store = limited(1, POLICY_ALLKEYS_LRU);
    uint32_t plain;

    write_pages(store, 0, PAGES, PAGE_NOISE);
    tick(store, 10);
    read_pages(store, PAGES, 1, STORE_TOUCH);
    cr_expect(count_plain(store, PAGES) == 0);
    read_pages(store, 1000, 4, STORE_TOUCH);
    plain = count_plain(store, PAGES);
    cr_expect(plain > 100 && plain < PAGES_LIMIT / 16 / PAGE_BYTES, "%u",
              plain);
    tick(store, 10);
    cr_expect(store_count(store, 0) == PAGES);
    finish(store);
}

CASE(compression, all_is_compressed_before_the_first_eviction_or_refusal)
{
    for (uint32_t evicts = 0; evicts < 2; evicts++) {
        struct store *store =
            limited(1, evicts ? POLICY_ALLKEYS_LRU : POLICY_NOEVICTION);
        uint32_t count = 100;

        write_pages(store, 0, count, PAGE_NOISE);
        read_pages(store, count, 4, STORE_TOUCH);
        while (page_write(store, count, PAGE_NOISE) && store->evicted == 0)
            count++;
        cr_expect(count > PAGES, "%u", count);
        for (uint32_t i = 0; i < count; i++)
            ASSERT(stored(store, i) == NULL || codec_is_used(stored(store, i)));
        finish(store);
    }
}

/* Raise *most to what has been compressed since the last call. */
static void
note_saving(const struct store *store, uint64_t *last, uint64_t *most)
{
    uint64_t saved = compression_saved_bytes(store);

    *most = max_u64(*most, saved - min_u64(saved, *last));
    *last = saved;
}

CASE(compression, a_lower_limit_is_met_in_short_steps)
{
    for (uint32_t percent = 60; percent <= 100; percent += 40) {
        struct store *store = limited(1, POLICY_ALLKEYS_LRU);
        uint64_t last = 0, most = 0, limit;
        uint32_t count = PAGES;

        store_limit(store, 64 * PAGES_LIMIT, POLICY_ALLKEYS_LRU);
        write_pages(store, 0, count, PAGE_NOISE);
        tick(store, 1);
        limit = (uint64_t)store_used_bytes(store) / 100 * percent;
        store_limit(store, limit, POLICY_ALLKEYS_LRU);
        for (uint32_t ticks = 0; ticks < 30; ticks++) {
            for (uint32_t i = 0; i < 5; i++, count++) {
                write_pages(store, count, count + 1, PAGE_NOISE);
                note_saving(store, &last, &most);
            }
            (void)store_begin_tick(store, 0, 100, WALL);
            do {
                note_saving(store, &last, &most);
            } while (store_step(store));
        }
        cr_expect(lt(u64, most, 120 * PAGE_BYTES));
        cr_expect(store->evicted == 0 && !store_is_over_maxmemory(store));
        finish(store);
    }
}

CASE(compression, a_cache_that_evicts_anyway_keeps_hot_values_plain)
{
    struct store *store = limited(1, POLICY_ALLKEYS_LFU);
    uint64_t evicted;

    for (uint32_t first = 0; first < PAGES * 3 / 2; first += 100) {
        write_pages(store, first, first + 100, PAGE_NOISE);
        read_pages(store, 20, 1, STORE_TOUCH);
    }
    cr_expect(count_plain(store, 20) == 20);
    tick(store, 1);
    evicted = store->evicted;
    for (uint32_t i = 0; i < 8000; i++)
        (void)page_read(store, PAGES + i / 4, STORE_TOUCH);
    tick(store, 1);
    cr_expect(evicted > 0 && store->evicted == evicted);
    finish(store);
}

CASE(compression, a_follower_holds_what_its_primary_holds)
{
    struct store *from = limited(1, POLICY_NOEVICTION);
    struct store *to = limited(2, POLICY_NOEVICTION);
    uint64_t saved;

    write_pages(from, 0, PAGES, PAGE_NOISE);
    saved = compression_saved_bytes(from);
    for (uint32_t i = 0; i < PAGES; i++) {
        copy_page(from, to, i);
        if (i % 500 > 0) continue;
        cr_assert(store_relieve(to, WALL).short_bytes == 0);
        cr_assert(!store_is_over_maxmemory(to));
    }
    cr_expect(compression_saved_bytes(from) == saved);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        cr_expect(store_digest(from, slot) == store_digest(to, slot));
    finish(from);
    finish(to);
}

static bool
write_under_the_sets_lock(struct store *store, uint32_t number)
{
    bool is_written;

    lock_order.sets = SETS_MODE_EXCLUSIVE;
    is_written = page_write(store, number, PAGE_NOISE);
    lock_order.sets = SETS_MODE_NONE;
    return is_written;
}

CASE(compression, under_the_sets_lock_a_bounded_queue_takes_new_values)
{
    struct store *store = limited(1, POLICY_NOEVICTION);
    uint32_t plain;

    write_pages(store, 200, PAGES, PAGE_NOISE);
    tick(store, 10);
    for (uint32_t i = 0; i < 200; i++)
        cr_assert(write_under_the_sets_lock(store, i));
    plain = count_plain(store, 200);
    cr_expect(plain > 20 && plain * PAGE_BYTES <= PAGES_LIMIT / 128, "%u",
              plain);
    cr_expect(postponed_is_behind(store));
    while (store_compress_postponed(store))
        continue;
    cr_expect(count_plain(store, PAGES) == 0 && postponed_bytes(store) == 0);
    read_pages(store, PAGES, 1, STORE_NO_TOUCH);
    finish(store);
}

CASE(compression, postponed_values_cause_no_early_refusal)
{
    uint32_t counts[2] = {0};

    for (uint32_t postpones = 0; postpones < 2; postpones++) {
        struct store *store = limited(1, POLICY_NOEVICTION);
        uint32_t *count = &counts[postpones];

        /* The queue stays full, which is its worst state. */
        while (postpones ? write_under_the_sets_lock(store, *count)
                         : page_write(store, *count, PAGE_NOISE))
            ++*count;
        cr_expect(!store_is_over_maxmemory(store));
        finish(store);
    }
    cr_expect(counts[1] >= counts[0] - counts[0] / 200, "%u of %u", counts[1],
              counts[0]);
}

CASE(compression, a_postponed_value_waits_for_a_busy_slot_and_survives_a_flush)
{
    struct store *store = limited(1, POLICY_NOEVICTION);
    const uint32_t first = 0;
    uint32_t slot = page_key(store, &first).slot;

    store->is_single = false;
    write_pages(store, 0, PAGES, PAGE_NOISE);
    cr_assert(write_under_the_sets_lock(store, first));
    store_lock(store, slot);
    cr_expect(!store_compress_postponed(store) && postponed_bytes(store) > 0);
    store_unlock(store, slot);
    store_flush(store, -1, true, WALL);
    cr_expect(!store_compress_postponed(store) && postponed_bytes(store) == 0);
    finish(store);
}

CASE(compression, with_free_memory_only_cold_values_are_compressed)
{
    struct store *store = limited(1, POLICY_ALLKEYS_LRU);
    int64_t before;

    write_pages(store, 0, 1500, PAGE_NOISE);
    before = store_data_bytes(store);
    cr_expect(count_plain(store, 1500) == 1500);
    for (uint32_t i = 0; i < 30; i++) {
        for (uint32_t k = 0; k < 1500; k += 10) /* some in every slab */
            ASSERT(page_read(store, k, STORE_TOUCH));
        tick(store, 1);
    }
    cr_expect(store_data_bytes(store) < before * 6 / 10);
    read_pages(store, 1500, 1, STORE_NO_TOUCH);
    cr_expect(count_plain(store, 1500) == 150);
    read_pages(store, 1500, 1, STORE_TOUCH);
    cr_expect(count_plain(store, 1500) == 1500);
    finish(store);
}

CASE(compression, a_lower_limit_hurries_the_hand_without_cooling_keys)
{
    struct store *store = limited(1, POLICY_ALLKEYS_LFU);
    uint32_t number = 0, heat;
    struct store_key key = page_key(store, &number);

    store_limit(store, 0, POLICY_ALLKEYS_LFU);
    write_pages(store, 0, PAGES / 2, PAGE_NOISE);
    read_pages(store, 1, 2, STORE_TOUCH);
    heat = store_heat(store, &key);
    store_limit(store, PAGES_LIMIT, POLICY_ALLKEYS_LFU);
    write_pages(store, PAGES / 2, PAGES, PAGE_NOISE);
    while (compressor_is_due(store))
        (void)store_relieve(store, WALL);
    cr_expect(store_count(store, 0) == PAGES &&
              !store_is_over_maxmemory(store));
    cr_expect(heat > 0 && store_heat(store, &key) == heat);
    finish(store);
}

CASE(compression, no_write_waits_for_a_whole_lap_over_random_values)
{
    struct store *store = limited(1, POLICY_NOEVICTION);
    uint32_t count = 0, helpers = 0, left = SLOTS + 1;

    while (page_write(store, count++, PAGE_BYTES)) {
        helpers += store->compression.unswept_slots < left;
        left = store->compression.unswept_slots;
    }
    cr_expect(helpers > 20 && !compressor_is_due(store), "%u", helpers);
    cr_expect(!store_is_over_maxmemory(store));
    finish(store);
}

CASE(compression, no_tick_compresses_for_a_whole_shortage)
{
    enum { COUNT = 30000, NOISE = PAGE_BYTES / 5 * 4 };
    struct store *store = limited(1, POLICY_ALLKEYS_LRU);

    store_limit(store, 0, POLICY_ALLKEYS_LRU);
    write_pages(store, 0, COUNT, NOISE);
    store_limit(store, (uint64_t)store_used_bytes(store) / 21 * 20,
                POLICY_ALLKEYS_LRU);
    (void)store_begin_tick(store, 0, 100, WALL);
    cr_expect(lt(u32, COUNT - count_plain(store, COUNT), COUNT / 100));
    tick(store, 20);
    cr_expect(store_count(store, 0) == COUNT &&
              !store_is_over_maxmemory(store));
    finish(store);
}

/* Return the ticks of the hand's first lap that finds the values cold. */
static uint32_t
ticks_of_cold_lap(size_t noise)
{
    enum { VALUES = 100000, VALUE_BYTES = CODEC_VALUE_MIN, LAPS = 2 };
    struct store *store = ring_store(SLOTS, 1);
    uint64_t text[PAGE_BYTES / 8];
    uint32_t ticks = 0;

    store_compress_cold(store, true);
    for (uint32_t i = 0; i < VALUES; i++) {
        struct store_key key = page_key(store, &i);

        (void)page_text(i, noise, text);
        ASSERT(store_put_plain(store, &key, bytes_of(text, VALUE_BYTES),
                               WALL) == ERR_OK);
    }
    for (uint32_t laps = 0; laps < LAPS;) {
        uint32_t slot = store->compression.hand.slot;

        compressor_tick(store);
        while (compressor_step(store))
            ;
        ticks += laps == LAPS - 1;
        laps += store->compression.hand.slot < slot;
    }
    cr_expect((count_plain(store, VALUES) == 0) == (noise < VALUE_BYTES));
    store_free(store);
    return ticks;
}

CASE(compression, the_hand_slows_over_values_that_do_not_shrink)
{
    cr_expect(gt(u32, ticks_of_cold_lap(CODEC_VALUE_MIN),
                 ticks_of_cold_lap(8) * 5 / 4));
}

CASE(compression, only_a_required_lap_retries_all_values_that_do_not_shrink)
{
    struct store *store = ring_store(SLOTS, 1);
    const struct compressor_pass *pass = &store->compression.pass;

    store_compress_cold(store, true);
    write_pages(store, 0, 1000, PAGE_BYTES);
    tick(store, 40);
    cr_assert(not(compressor_is_due(store)));
    cr_expect(gt(u64, pass->tries, 0));
    cr_expect(lt(u64, pass->tried_bytes / PAGE_BYTES, pass->entries / 8));
    plain_require_lap(store);
    tick(store, 1);
    cr_expect(gt(u64, pass->tried_bytes / PAGE_BYTES, pass->entries / 2));
    store_free(store);
}

CASE(compression, copies_last_until_the_slot_is_unlocked)
{
    enum { KEYS = 1100 }; /* more than a slot keeps copies of */
    struct store *store = ring_store(1, 1);
    const struct object *copies[KEYS];
    uint64_t text[PAGE_BYTES / 8];

    compression_force(store);
    write_pages(store, 0, KEYS, PAGE_NOISE);
    store_lock(store, 0);
    for (uint32_t i = 0; i < KEYS; i++) {
        struct store_key key = page_key(store, &i);

        copies[i] = store_get(store, &key, STORE_TOUCH, WALL);
        ASSERT(store_get(store, &key, STORE_TOUCH, WALL) == copies[i]);
    }
    for (uint32_t i = 0; i < KEYS; i++)
        ASSERT(bytes_equal(object_value(copies[i]),
                           page_text(i, PAGE_NOISE, text)));
    store_unlock(store, 0);
    cr_expect(count_plain(store, KEYS) == 0);
    finish(store);
}

CASE(compression, the_scrub_finds_a_damaged_value)
{
    struct store *store = ring_store(1, 1);
    uint32_t number = 1;
    struct store_key key = page_key(store, &number);

    compression_force(store);
    write_pages(store, 0, 2, PAGE_NOISE);
    cr_expect(!store_scrub_slot(store, 0, NULL));
    cr_assert(store_damage_flip(store, &key));
    cr_expect(!object_is_readable(store_get(store, &key, STORE_TOUCH, WALL)));
    cr_expect(store_scrub_slot(store, 0, NULL) && store_count(store, 0) == 1);
    finish(store);
}

static void
replay_frame(void *store, const struct log_reader *reader,
             const struct log_frame *frame)
{
    struct recovery recovery = {.parts = 1};

    recovery_apply(store, &recovery, reader, frame, WALL);
    cr_expect(recovery.unknown == 0);
}

CASE(compression, a_value_with_a_vector_is_compressed_but_logged_plain)
{
    struct store *first = limited(1, POLICY_NOEVICTION);
    struct store *second = limited(2, POLICY_NOEVICTION);
    struct store *replayed = limited(2, POLICY_NOEVICTION);
    struct disk *disk = disk_new(1);
    struct log *log = disk_log(disk, 1024 * 1024, LOG_SYNC_EVERYSEC);
    uint32_t number = 0;
    struct store_key key = page_key(first, &number);
    struct disk_found found = {0};

    write_pages(first, 0, 1, PAGE_NOISE);
    copy_page(first, second, 0);
    write_pages(second, 0, 1, PAGE_NOISE);
    tick(second, 10);
    cr_assert(codec_is_logged_plain(stored(second, 0)));
    cr_expect(compression_unlogged_bytes(second) > PAGE_BYTES / 2);
    (void)disk_work(disk, log, 100000);
    journal_attach(second, log);
    overwrite_log_remains(second, key.slot, key.hash);
    journal_attach(second, NULL);
    recovery_begin(replayed, 1);
    compression_expect(replayed, PAGES_LIMIT);
    disk_read(disk, &found, replay_frame, replayed);
    recovery_end(replayed);
    cr_expect(count_plain(replayed, 1) == 0 && !plain_is_tight(replayed, 0));
    read_pages(replayed, 1, 1, STORE_TOUCH);
    cr_expect(bytes_equal(object_vector(stored(replayed, 0)),
                          object_vector(stored(second, 0))));
    finish(first);
    finish(second);
    finish(replayed);
    log_free(log);
    disk_free(disk);
}

/* Just above half full. The pages below 1000 are compressed. */
static struct store *
tight(void)
{
    struct store *store = limited(1, POLICY_NOEVICTION);

    write_pages(store, 1000, 3100, PAGE_BYTES);
    write_pages(store, 0, 1000, PAGE_NOISE);
    cr_assert(count_plain(store, 1000) == 0);
    return store;
}

CASE(compression, the_hottest_values_exceed_the_share_while_memory_is_ample)
{
    struct store *store = tight();

    read_pages(store, 1000, 5, STORE_TOUCH);
    cr_expect(count_plain(store, 250) == 250);
    cr_expect(store_used_bytes(store) < PAGES_LIMIT / 10 * 7);
    finish(store);
}

CASE(compression, deleted_and_random_values_take_none_of_the_hot_share)
{
    struct store *store = tight();
    uint32_t number = 0;
    struct store_key key = page_key(store, &number);

    read_pages(store, 1, 5, STORE_TOUCH);
    cr_assert(store->compression.hot_bytes > 0);
    store_delete(store, &key, WALL);
    cr_expect(store->compression.hot_bytes == 0);
    for (uint32_t i = 0; i < 5; i++)
        (void)page_read(store, 1000, STORE_TOUCH);
    (void)compressor_hurry(store, UINT64_MAX);
    cr_expect(store->compression.hot_bytes == 0);
    finish(store);
}

CASE(compression, a_follower_that_never_evicts_keeps_rewritten_values_plain)
{
    struct store *store = tight();
    uint32_t number = 0;
    struct store_key key = page_key(store, &number);

    for (uint32_t i = 0; i < 4; i++)
        store_warm_copy(store, key.slot, key.hash);
    write_pages(store, 0, 1, PAGE_NOISE);
    cr_expect(count_plain(store, 1) == 1);
    finish(store);
}

CASE(compression, turns_neither_wait_for_the_hand_nor_hurry_it_in_vain)
{
    struct store *store = limited(1, POLICY_NOEVICTION);

    write_pages(store, 0, 2800, PAGE_BYTES);
    lock_take(&store->evictor.lock);
    (void)store_relieve(store, WALL);
    lock_drop(&store->evictor.lock);
    for (uint32_t i = 0; i < 100; i++)
        (void)store_relieve(store, WALL);
    cr_expect(store->compression.unswept_slots > SLOTS / 2);
    tick(store, 10);
    cr_expect(!compressor_is_due(store));
    finish(store);
}

CASE(compression, a_much_lower_limit_waits_for_compression)
{
    struct store *store = limited(1, POLICY_NOEVICTION);

    store_limit(store, 0, POLICY_NOEVICTION);
    write_pages(store, 0, PAGES / 2, PAGE_NOISE);
    store_limit(store, PAGES_LIMIT, POLICY_NOEVICTION);
    store->evictor.max_bytes = 2 * PAGES_LIMIT; /* as during a ring's descent */
    store_step_limit(store);
    cr_expect(store->evictor.max_bytes == 2 * PAGES_LIMIT);
    store_limit(store, PAGES_LIMIT, POLICY_NOEVICTION);
    write_pages(store, PAGES / 2, PAGES, PAGE_NOISE);
    finish(store);
}

static uint32_t waits;

/* The slow command ends only for a thread that waits without a time limit. */
static void
end_if_awaited(const struct lock *awaited, bool may_give_up)
{
    if (awaited == NULL || may_give_up) return;
    waits++;
    lock_drop((struct lock *)awaited);
}

CASE(compression, a_single_node_waits_for_a_busy_slot_only_to_make_room)
{
    struct store *store = make_store(1, false);

    store_compress_cold(store, true);
    write_pages(store, 0, 2800, PAGE_BYTES);
    lock_scheduler = end_if_awaited;
    store_lock(store, 0);
    tick(store, 10);
    cr_assert(waits == 0);
    store_limit(store, PAGES_LIMIT / 2, POLICY_ALLKEYS_LRU);
    cr_expect(store_make_room(store, PAGE_BYTES, WALL) == ERR_OK);
    cr_assert(waits == 1);
    store_limit(store, 0, POLICY_ALLKEYS_LRU);
    store_lock(store, 0);
    tick(store, 10);
    cr_assert(waits == 1);
    store_unlock(store, 0);
    lock_scheduler = NULL;
    finish(store);
}
