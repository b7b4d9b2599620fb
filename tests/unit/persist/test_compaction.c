/* Compaction of a closed log, and of a value larger than a segment. */
#include "journal_world.h"

#include "storage/store/reclaim.h"

static struct bytes
first_segment(const struct world *world)
{
    const struct disk_file *file = &world->disk->files[0];

    return bytes_of(file->memory, file->bytes);
}

CASE(journal, a_log_that_was_closed_is_not_cleaned_on)
{
    struct compaction clean = {0};
    struct world world;
    struct store_key key;

    world_begin(&world, ALONE);
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, BYTES_LIT("value"), WALL) ==
              ERR_OK);
    journal_attach(world.store, NULL);
    cr_expect(
        compaction_step(world.store, &clean, first_segment(&world), SEGMENT));
    cr_expect(clean.bytes == 0 && !clean.is_damaged);
    world_end(&world);
}

/* Others would wait for it, and all of its slot would be written once more. */
CASE(journal, a_value_larger_than_a_segment_is_cleaned_without_missing_it)
{
    char *value = mem_must_zero(3 * SEGMENT);
    struct log_stats before, after;
    struct world world;
    struct store_key key;
    uint32_t i;

    world_begin(&world, ALONE);
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, bytes_of(value, 3 * SEGMENT),
                              WALL) == ERR_OK);
    for (i = 0; i < 10; i++) {
        (void)disk_work(world.disk, world.log, world.now_ms);
        (void)world_write_missed(&world);
    }
    cr_assert(log_has_missed(world.log) == false);
    log_stats(world.log, &before);
    for (i = 0; i < 100 && world.cleaned < 5; i++) {
        world.now_ms += 100;
        (void)log_switch_segment(world.log);
        (void)disk_work(world.disk, world.log, world.now_ms);
        world_clean(&world);
        (void)world_write_missed(&world);
    }
    log_stats(world.log, &after);
    cr_expect(eq(u64, after.missed, before.missed));
    cr_expect(eq(u32, (uint32_t)world.cleaned, 5));
    mem_free(value);
    world_end(&world);
}

static uint64_t
unfreed_entries(const struct store *store)
{
    uint64_t count = 0;

    for (uint32_t slot = 0; slot < SLOTS; slot++)
        count += store->slots[slot].used;
    return count;
}

/* Nothing else frees the keys here, so compaction must not just wait either. */
static void
compacts_after_a_flush(bool thins)
{
    enum { KEYS = 40000, KEPT = 10 * SLOTS };
    struct compaction clean = {.thinned_id = thins};
    struct buf remnant = {0};
    struct world world;
    bool is_over = false;
    char name[16];

    world_begin(&world, ALONE);
    for (uint32_t i = 0; i < KEYS; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "%u", i);
        key = make_key(world.store, 0, name);
        cr_assert(store_put_plain(world.store, &key, BYTES_LIT("v"), WALL) ==
                  ERR_OK);
        if (i % 100 == 0) (void)disk_work(world.disk, world.log, world.now_ms);
    }
    /* Another database keeps the slots from detaching their tables. */
    for (uint32_t i = 0; i < KEPT; i++) {
        struct store_key key = store_key(world.store, 1, bytes_of(&i, 4));

        cr_assert(store_put_plain(world.store, &key, BYTES_LIT("v"), WALL) ==
                  ERR_OK);
    }
    store_flush_lazily(world.store, 0, WALL);
    for (uint32_t step = 0; step < 100 && !is_over; step++) {
        uint64_t before = unfreed_entries(world.store);
        struct bytes segment = first_segment(&world);

        is_over =
            thins
                ? thinning_step(world.store, &clean, segment, &remnant, SEGMENT)
                : compaction_step(world.store, &clean, segment, SEGMENT);
        cr_assert(before - unfreed_entries(world.store) < KEYS / 4);
    }
    cr_expect(is_over && clean.bytes == 0 &&
              unfreed_entries(world.store) == KEPT);
    buf_deinit(&remnant);
    world_end(&world);
}

CASE(journal, a_step_frees_few_flushed_keys)
{
    compacts_after_a_flush(false);
    compacts_after_a_flush(true);
}

CASE(journal, a_thinned_log_is_read_back_as_it_was)
{
    static const uint32_t kinds[] = {ALONE, RING, ALONE | COLLECTIONS,
                                     RING | COLLECTIONS};

    for (uint32_t kind = 0; kind < ARRAY_LEN(kinds); kind++) {
        struct world world;
        uint64_t bytes = 0;

        world_begin(&world, kinds[kind] | TIER | THINS);
        for (uint32_t i = 1; i <= STEPS / 2 + 200; i++) {
            world_change(&world);
            world_look_after(&world);
            if (i % 500 == 0) world_read_back(&world);
        }
        cr_expect(world.disk->done[LOG_TASK_REPLACE] > STEPS / 3000);
        for (uint32_t i = 0; i < TIER_SEGMENTS; i++)
            bytes += world.store->tier->segment_bytes[i];
        cr_expect(eq(u64, bytes, store_disk_bytes(world.store)));
        world_end(&world);
    }
}

/* Thin the second segment, whose only live key is appended again. */
static void
thin_second_segment(struct world *world, bool takes_snapshot)
{
    static const char text[3000];
    struct compaction clean = {.thinned_id = 2};
    struct store_key key;
    struct bytes segment;

    world_begin(world, ALONE | TIER);
    key = make_key(world->store, 0, "key");
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert(store_put_plain(world->store, &key,
                                  bytes_of(text, sizeof(text)),
                                  WALL) == ERR_OK);
        cr_assert(log_switch_segment(world->log) != 0);
        (void)disk_work(world->disk, world->log, world->now_ms);
    }
    cr_assert(log_thin_begin(world->log, 2) == ERR_OK);
    (void)disk_work(world->disk, world->log, world->now_ms);
    cr_assert(!takes_snapshot || log_snapshot(world->log) == ERR_OK);
    cr_assert(log_clean_bytes(world->log, &segment, &clean.must_end));
    cr_assert(thinning_step(world->store, &clean, segment,
                            log_thin_remnant(world->log), SEGMENT));
    cr_assert(!clean.is_declined && clean.bytes > sizeof(text));
    log_thin_end(world->log);
}

CASE(journal, a_remnant_waits_until_the_copies_are_synced)
{
    struct world world;

    thin_second_segment(&world, false);
    world.disk->errors[LOG_TASK_SYNC] = EIO;
    (void)disk_work(world.disk, world.log, world.now_ms);
    cr_expect(world.disk->done[LOG_TASK_REPLACE] == 0);
    world_end(&world);
}

CASE(journal, a_snapshot_without_the_copies_gets_the_whole_segment)
{
    struct world world;

    thin_second_segment(&world, true);
    (void)disk_work(world.disk, world.log, world.now_ms);
    cr_expect(world.disk->files[1].bytes < 3000);
    cr_expect(world.disk->snapshot->files[1].bytes > 3000);
    world_end(&world);
}
