/*
 * Indirect collections on disk. Two stores get the same changes. One of them
 * moves its collections to disk, loads them and compacts its log in between.
 */
#include "base/err.h"
#include "base/lock_order.h"
#include "storage/persist/footer.h"
#include "storage/persist/recovery.h"
#include "storage/persist/relog.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/overwrite.h"
#include "storage/store/tier.h"
#include "storage/types/tree.h"
#include "support/case.h"
#include "support/scaled.h"
#include "tier_bed.h"
#include "unit/store/collections.h"

#include <stdio.h>

enum { SLOTS = 4, KEYS = 10, LONG_ELEMENTS = 100, STEPS = SCALED(1500, 400) };

static struct store_key
key_at(struct store *store, uint32_t index)
{
    static const char *const names[KEYS] = {"0", "1", "2", "3", "4",
                                            "5", "6", "7", "8", "9"};

    return make_key(store, 0, names[index]);
}

static struct object *
object_at(struct store *store, const struct store_key *key)
{
    const struct found found = lookup_key(store, key);

    return found.place.bucket != NULL ? place_object(found.place) : NULL;
}

static bool
is_cold(struct store *store, const struct store_key *key)
{
    const struct object *object = object_at(store, key);

    return object != NULL && object_is_cold_collection(object);
}

/* Append elements of 4 KB. With a bed, its log gets room for each. */
static void
grow(struct store *store, struct bed *bed, uint32_t index, uint32_t count,
     int64_t wall)
{
    const struct store_key key = key_at(store, index);
    enum value_type type = TYPE_HASH + index % 5;
    char data[4000];

    for (; count > 0; count--) {
        struct collection_edit edit;
        struct collection *collection =
            edit_begin(&edit, store, &key, type, wall);
        const struct element element = {.name = bytes_of(data, sizeof(data)),
                                        .value = bytes_of(data, 100)};

        memset(data, 'x', sizeof(data));
        (void)snprintf(data, 20, "%08u",
                       (uint32_t)collection_count(collection));
        if (type == TYPE_LIST) {
            collection_insert(collection, 0, element.name);
        } else {
            (void)collection_put(collection, &element);
        }
        edit_commit(&edit, store);
        if (bed != NULL) (void)disk_work(bed->disk, bed->log, bed->now_ms);
    }
}

static void
step_leaving(struct bed *bed)
{
    if (store_tier_is_busy(bed->store)) disk_tier_step(bed->store, 1);
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
}

static void
make_cold(struct bed *bed, const struct store_key *key)
{
    (void)bed_send_away(bed, key);
    while (store_tier_is_busy(bed->store))
        step_leaving(bed);
    cr_assert(is_cold(bed->store, key));
}

static void
read_piece(struct bed *bed, struct cold_load *load)
{
    struct cold_piece piece;
    char *data;

    cr_assert(cold_load_next(load, &piece));
    data = mem_must(piece.bytes);
    cold_load_add(
        load, bed->store,
        bytes_of(data, bed_read(bed, piece.place, data, piece.bytes)));
    mem_free(data);
}

static bool
finish_load(struct bed *bed, const struct store_key *key,
            struct cold_load *load)
{
    struct cold_piece piece;
    bool is_fine;

    while (cold_load_next(load, &piece))
        read_piece(bed, load);
    is_fine = disk_tier_finish_load(bed->store, key, load);
    cold_load_deinit(load);
    return is_fine;
}

static void
expect_equal(struct store *one, struct store *other, int64_t wall)
{
    uint32_t i;

    for (i = 0; i < SLOTS; i++)
        cr_assert(store_digest(one, i) == store_digest(other, i));
    for (i = 0; i < KEYS; i++) {
        const struct store_key key = key_at(one, i);

        cr_assert(contents_digest(one, &key, wall) ==
                      contents_digest(other, &key, wall),
                  "key %u", i);
    }
    cr_assert(store_ok(one) && store_unreadable(one) == 0);
}

/* Use the footer if the file has one. Return true in that case. */
static bool
recover_file(struct store *store, struct recovery *load,
             const struct disk_file *file, int64_t wall)
{
    const struct bytes whole = bytes_of(file->memory, file->bytes);
    struct bytes frames = whole;
    struct log_range footer = log_take_footer(&frames), range;
    struct log_frame frame, row;
    struct log_reader reader;
    bool is_hurt;

    if (footer.to > 0) {
        cr_assert(log_reader_init_footer(&reader, whole, footer));
    } else {
        cr_assert(log_reader_init(&reader, frames, &is_hurt) == ERR_OK);
    }
    load->footer = &reader;
    while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
        struct journal_reader rows = {frame.payload};

        if (footer.to == 0) recovery_apply(store, load, &reader, &frame, wall);
        while (footer.to > 0 && journal_next(&rows, &row))
            recovery_apply_footer(store, load, &row, wall);
    }
    load->footer = NULL;
    return footer.to > 0;
}

/* Recover the bed's log, move all that can go to disk, and compare. Return the
 * number of cold collections. */
static uint32_t
expect_recovery(struct bed *bed, struct store *plain, int64_t wall)
{
    struct store *store = make_store(SLOTS, true);
    struct bed copy = {.store = store, .disk = bed->disk};
    const struct disk_tier_io io = {.read = bed_read, .self = &copy};
    struct recovery load = {.parts = 1};
    uint32_t cold = 0, i;

    disk_tier_attach(store, &io);
    for (i = 0; i < bed->disk->count; i++)
        (void)recover_file(store, &load, &bed->disk->files[i], wall);
    recovery_deinit(&load);
    cr_assert(load.unknown == 0);
    for (i = 0; i < KEYS; i++) {
        const struct store_key key = key_at(store, i);

        (void)bed_send_away(&copy, &key);
        cold += is_cold(store, &key);
    }
    expect_equal(store, plain, wall);
    store_free(store);
    return cold;
}

struct twins {
    struct store *plain;
    struct bed bed;
    struct rng rng;
    int64_t wall;
    struct cold_load load;
    struct store_key loading;
    bool is_loading;
};

/* Begin a load, or finish the one that began some steps ago. */
static void
step_load(struct twins *twins, const struct store_key *key)
{
    if (twins->is_loading) {
        cr_assert(finish_load(&twins->bed, &twins->loading, &twins->load));
        twins->is_loading = false;
    } else if (disk_tier_begin_load(twins->bed.store, key, &twins->load)) {
        read_piece(&twins->bed, &twins->load);
        twins->loading = *key;
        twins->is_loading = true;
    }
}

static void
step_twins(struct twins *twins)
{
    struct store *store = twins->bed.store, *plain = twins->plain;
    uint32_t index = (uint32_t)rng_below(&twins->rng, KEYS);
    uint32_t count = (uint32_t)rng_below(&twins->rng, 20);
    const struct store_key key = key_at(store, index);
    int64_t wall = ++twins->wall;

    switch (rng_below(&twins->rng, 12)) {
    case 0:
        grow(store, &twins->bed, index, count, wall);
        grow(plain, NULL, index, count, wall);
        break;
    case 1:
        if (object_at(store, &key) == NULL) break;
        if (count < 3) {
            cr_assert(store_delete(store, &key, wall));
            cr_assert(store_delete(plain, &key, wall));
        } else if (count < 10) {
            cr_assert(store_set_expiry(store, &key, 2 * WALL, wall) == ERR_OK);
            cr_assert(store_set_expiry(plain, &key, 2 * WALL, wall) == ERR_OK);
        }
        break;
    case 2:
        cr_assert(contents_digest(store, &key, wall) ==
                  contents_digest(plain, &key, wall));
        break;
    case 3: step_load(twins, &key); break;
    case 4:
    case 5: step_leaving(&twins->bed); break;
    case 6:
    case 7: (void)bed_send_away(&twins->bed, &key); break;
    default: bed_work(&twins->bed); break;
    }
}

static void
run_twins(uint64_t seed)
{
    struct store *store = make_store(SLOTS, true);
    struct twins twins = {
        .plain = make_store(SLOTS, true), .rng = {seed}, .wall = WALL};
    uint32_t cold = 0, i;

    bed_begin(&twins.bed, store);
    for (i = 0; i < KEYS; i += 2) {
        grow(store, &twins.bed, i, LONG_ELEMENTS, WALL);
        grow(twins.plain, NULL, i, LONG_ELEMENTS, WALL);
    }
    for (i = 1; i <= STEPS; i++) {
        step_twins(&twins);
        if (i % 200 == 0 && !log_has_missed(twins.bed.log))
            cold += expect_recovery(&twins.bed, twins.plain, twins.wall);
    }
    if (twins.is_loading) step_load(&twins, NULL);
    cr_expect(cold > 0 && twins.bed.cleaned > 0 && store_fetched(store) > 0);
    expect_equal(store, twins.plain, twins.wall);
    store_free(store);
    store_free(twins.plain);
    bed_end(&twins.bed);
}

CASE(cold_collections, make_no_difference_to_contents_or_recovery)
{
    uint64_t seed;

    for (seed = 1; seed <= 3; seed++)
        run_twins(seed);
}

CASE(cold_collections, unchanged_ones_leave_without_a_write)
{
    struct store *store = make_store(SLOTS, true);
    struct bed bed;
    uint32_t i;

    bed_begin(&bed, store);
    for (i = 0; i < 5; i++) {
        const struct store_key key = key_at(store, i);
        uint64_t position, contents;

        grow(store, &bed, i, LONG_ELEMENTS, WALL);
        contents = contents_digest(store, &key, WALL);
        make_cold(&bed, &key);
        cr_expect(object_type(object_at(store, &key)) == TYPE_HASH + i);
        position = log_position(bed.log);
        cr_expect(contents_digest(store, &key, WALL) == contents);
        cr_expect(bed_send_away(&bed, &key));
        cr_expect(log_position(bed.log) == position);
    }
    while (store->pool.garbage_count > 0)
        (void)tree_sweep(&store->pool, 1000);
    cr_expect(pool_bytes(&store->pool) == 0 && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, small_changes_need_no_new_image)
{
    struct store *store = make_store(SLOTS, true),
                 *plain = make_store(SLOTS, true);
    struct bed bed;

    bed_begin(&bed, store);
    for (uint32_t round = 0; round < 20; round++) {
        const struct store_key key = key_at(store, round % 5);
        uint64_t position;

        grow(store, &bed, round % 5, round < 5 ? 14 : 1, WALL);
        grow(plain, NULL, round % 5, round < 5 ? 14 : 1, WALL);
        position = log_position(bed.log);
        make_cold(&bed, &key);
        cr_expect(round < 5 || log_position(bed.log) == position);
    }
    while (bed.cleaned < 8) {
        cr_assert(expect_recovery(&bed, plain, WALL) == 5);
        bed_work(&bed);
    }
    expect_equal(store, plain, WALL);
    store_free(store);
    store_free(plain);
    bed_end(&bed);
}

CASE(cold_collections, are_read_from_a_footer_after_recovery)
{
    static const char text[3000];
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 0);
    const struct store_key filler = make_key(store, 0, "filler");
    struct bed bed;
    uint32_t i;

    bed_begin(&bed, store);
    bed.disk->footer = footer_write;
    grow(store, &bed, 0, 3, WALL);
    make_cold(&bed, &key);
    for (i = 0; i < 60; i++) {
        cr_assert(store_put_plain(store, &filler, bytes_of(text, sizeof(text)),
                                  WALL) == ERR_OK);
        (void)disk_work(bed.disk, bed.log, bed.now_ms);
    }
    cr_assert(log_take_footer(&(struct bytes){bed.disk->files[0].memory,
                                              bed.disk->files[0].bytes})
                  .to > 0);
    cr_expect(expect_recovery(&bed, store, WALL) == 1);
    store_free(store);
    bed_end(&bed);
}

enum { LIMIT = 16 << 20, LARGE_ELEMENTS = 700 /* 2.8 MB */, CHANGED = 3 };

static uint64_t peak_bytes;

static uint64_t
resident_bytes(const struct store *store)
{
    return heap_taken_bytes(store->heap) + heap_idle_bytes(store->heap);
}

static void
make_room(struct store *store)
{
    peak_bytes = max_u64(peak_bytes, resident_bytes(store));
    store_tier_room(store, WALL);
}

/* Recovery cannot log, so the unchanged collections must make the room. */
CASE(cold_collections, recovery_keeps_the_limit_within_a_group)
{
    static const uint16_t slots[SLOTS] = {0, 1, 2, 3};
    struct store *store = make_store(SLOTS, true);
    struct store *copy = make_store(SLOTS, true);
    struct recovery load = {.parts = 1, .make_room = make_room};
    struct bed bed;
    const struct disk_tier_io io = {.read = bed_read, .self = &bed};
    uint32_t i;

    bed_begin(&bed, store);
    for (i = 0; i < KEYS; i++) {
        const struct store_key key = key_at(store, i);

        grow(store, &bed, i, LARGE_ELEMENTS, WALL);
        make_cold(&bed, &key);
    }
    journal_group_begin(store, slots, SLOTS);
    for (i = 0; i < CHANGED; i++)
        grow(store, NULL, i, 1, WALL);
    journal_group_end(store, slots, SLOTS);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);

    disk_tier_attach(copy, &io);
    store_limit(copy, LIMIT, POLICY_ALLKEYS_LRU);
    for (i = 0; i < bed.disk->count; i++) {
        (void)recover_file(copy, &load, &bed.disk->files[i], WALL);
        make_room(copy);
    }
    recovery_deinit(&load);
    cr_expect(lt(u64, peak_bytes, LIMIT + LIMIT / 4));
    cr_expect(le(u64, resident_bytes(copy), LIMIT));
    expect_equal(copy, store, WALL);
    store_free(copy);
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, one_that_has_just_been_loaded_is_not_evicted)
{
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 3);
    const int64_t later = WALL + 5000; /* one just written would stay */
    struct cold_piece piece;
    struct cold_load load;
    struct bed bed;

    bed_begin(&bed, store);
    grow(store, &bed, 3, 20 * LONG_ELEMENTS, WALL);
    make_cold(&bed, &key);
    while (store->pool.garbage_count > 0)
        (void)tree_sweep(&store->pool, UINT32_MAX);
    cr_assert(disk_tier_begin_load(store, &key, &load));
    while (cold_load_next(&load, &piece))
        read_piece(&bed, &load);
    store_limit(store, (uint64_t)store_used_bytes(store) * 3 / 4,
                POLICY_ALLKEYS_LRU);
    cr_assert(eq(int, store_make_room(store, 0, later), ERR_OK));
    /* The search found nothing to move. With all slots, it would now pause. */
    cr_assert(store->is_tier_spent);
    store->evictor.vain_pause_ms = 1000;
    cr_assert(finish_load(&bed, &key, &load));
    cr_expect(eq(int, store_make_room(store, 0, later), ERR_OK));
    cr_expect(eq(u64, store->evicted, 0));
    cr_expect(is_cold(store, &key));
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, damage_is_an_error_and_keeps_the_segment)
{
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 3);
    struct cold_load load;
    struct bed bed;
    uint32_t i;

    bed_begin(&bed, store);
    grow(store, &bed, 3, LONG_ELEMENTS, WALL);
    make_cold(&bed, &key);
    bed.flips_at = 20000;
    cr_assert(disk_tier_begin_load(store, &key, &load));
    cr_expect(finish_load(&bed, &key, &load) == false);
    cr_expect(disk_tier_fetch(store, &key, WALL) == false);
    cr_expect(store_unreadable(store) == 2 && is_cold(store, &key));
    for (i = 0; i < 1000 && !bed.clean.is_damaged; i++)
        bed_work(&bed);
    cr_expect(bed.clean.is_damaged);
    bed.flips_at = 0;
    cr_expect(disk_tier_fetch(store, &key, WALL) && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, are_copied_in_steps_after_a_passing_read_error)
{
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 3);
    struct bed bed;

    bed_begin(&bed, store);
    grow(store, &bed, 3, LONG_ELEMENTS, WALL);
    make_cold(&bed, &key);
    bed.flips_at = 20000;
    cr_expect(disk_tier_fetch(store, &key, WALL) == false);
    cr_expect(not(relog_defer(store, key.slot, object_at(store, &key))));
    bed.flips_at = 0;
    cr_expect(relog_defer(store, key.slot, object_at(store, &key)));
    store_free(store);
    bed_end(&bed);
}

/* Have the collection's own block moved, unless it is anchored. Return true if
 * it has a new address. */
static bool
try_to_move(struct store *store, const struct store_key *key)
{
    struct object *object = object_at(store, key);
    struct collection *old = object_indirect(object).collection, *now = old;
    int64_t budget = INT64_MAX;

    heap_evacuate_begin(store->heap);
    cr_assert(layout_evacuate(&now, &(struct layout_position){0}, &budget));
    collection_view_refresh(object, now);
    (void)heap_evacuate_end(store->heap);
    return now != old;
}

CASE(cold_collections, one_keeps_its_address_only_while_it_is_logged_again)
{
    enum { BLOCKS = 4 * HEAP_SLAB_BYTES / sizeof(struct collection) };
    const size_t size = sizeof(struct collection);
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 3);
    uint64_t place, written = 0;
    void *blocks[BLOCKS];
    struct bed bed;
    uint32_t i;

    bed_begin(&bed, store);
    grow(store, &bed, 3, LONG_ELEMENTS, WALL);
    for (i = 0; i < BLOCKS; i++)
        blocks[i] = pool_take(&store->pool, size);
    for (i = 0; i < BLOCKS * 3 / 4; i++) /* its slab becomes the sparsest */
        if (i < BLOCKS / 4 || i % 4 == 0) {
            pool_give(&store->pool, blocks[i], size);
            blocks[i] = NULL;
        }
    place = object_place(object_at(store, &key));
    cr_assert(relog_defer(store, key.slot, object_at(store, &key)));
    do {
        cr_assert(not(try_to_move(store, &key)));
        (void)disk_work(bed.disk, bed.log, bed.now_ms);
    } while (!relog_step(store, 1, &written));
    cr_expect(ne(u64, object_place(object_at(store, &key)), place));
    cr_expect(try_to_move(store, &key));
    for (i = 0; i < BLOCKS; i++)
        pool_give(&store->pool, blocks[i], size);
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, headers_are_exported_and_merged_without_a_read)
{
    struct store *store = ring_store(SLOTS, 1);
    const struct store_key key = key_at(store, 0);
    struct buf warm, cold;
    struct bed bed;

    bed_begin(&bed, store);
    grow(store, &bed, 0, LONG_ELEMENTS, WALL);
    warm = record_bytes_of(store, &key, WALL);
    make_cold(&bed, &key);
    cold = record_bytes_of(store, &key, WALL);
    cr_expect(bytes_equal(buf_bytes(&warm), buf_bytes(&cold)));
    cr_expect(merge_bytes(store, buf_bytes(&warm), WALL, NULL) ==
              STORE_COVERED);
    cr_expect(bed.reads == 0);
    buf_deinit(&warm);
    buf_deinit(&cold);
    store_free(store);
    bed_end(&bed);
}

CASE(cold_collections, a_cold_collection_is_exported_whole_for_overwriting)
{
    struct store *store = ring_store(SLOTS, 1), *copy = ring_store(SLOTS, 2);
    const struct store_key key = key_at(store, 0);
    struct wire_reader reader;
    struct record record;
    struct buf bytes = {0};
    struct bed bed;

    bed_begin(&bed, store);
    grow(store, &bed, 0, 20, WALL);
    make_cold(&bed, &key);
    cr_assert(overwrite_export(store, key.slot, key.hash, &record));
    record_write(&bytes, &record);
    reader = wire_reader(buf_bytes(&bytes));
    cr_assert(record_read(&reader, &record));
    cr_assert(overwrite_key(copy, &key, &record, WALL));
    make_cold(&bed, &key);
    expect_equal(store, copy, WALL);
    buf_deinit(&bytes);
    journal_attach(store, NULL);
    store_free(store);
    store_free(copy);
    bed_end(&bed);
}

static bool
refuse_dropping(void *self)
{
    (void)self;
    return false;
}

static void
count_step(void *steps)
{
    ++*(uint32_t *)steps;
}

/* A step takes the sets' lock, whose holder may be waiting for the evictor. */
CASE(cold_collections, a_write_that_makes_room_opens_no_step)
{
    uint32_t steps = 0;
    const struct store_order order = {
        .begin = refuse_dropping, .logging = count_step, .self = &steps};
    struct store *store = make_store(SLOTS, true);
    const struct store_key key = key_at(store, 0);
    struct bed bed;

    bed_begin(&bed, store);
    grow(store, &bed, 0, 10, WALL);
    store_limit(store, 1, POLICY_ALLKEYS_LRU);
    store_set_order(store, &order);
    lock_order =
        (struct lock_order){.sets = SETS_MODE_EXECUTING, .is_writing = true};
    store_tier_room(store, WALL);
    cr_expect(is_cold(store, &key) && lock_order.is_writing);
    cr_expect(steps == 0);
    lock_order = (struct lock_order){0};
    store_free(store);
    bed_end(&bed);
}
