/* A log read by another node, as when a backup is restored. */
#include "journal_world.h"

/* The first segments are small, so the log's thread must get its turns. */
static void
put_many(struct store *store, struct disk *disk, uint32_t first, uint32_t count)
{
    char name[32];
    uint32_t i;

    for (i = first; i < first + count; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "{t}%u", i);
        key = make_key(store, i % 2, name);
        cr_assert(store_put_plain(store, &key, BYTES_LIT("v"), WALL) == ERR_OK);
        if (i % 1000 == 0) (void)disk_work(disk, journal_log(store), 1000);
    }
}

static void
check_many(struct store *store, uint32_t first, uint32_t count)
{
    char name[32];
    uint32_t i;

    cr_expect(store_count(store, 0) + store_count(store, 1) == count);
    for (i = first; i < first + count; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "{t}%u", i);
        key = make_key(store, i % 2, name);
        cr_assert(store_get(store, &key, STORE_NO_TOUCH, WALL) != NULL);
    }
}

/* A slot of which the log has missed that keys went; then whoever reads it has
 * another hash seed, as one who looks into a backup has. */
static void
read_elsewhere(uint32_t count)
{
    const struct store_config config = {
        .slot_count = SLOTS, .node = 1, .hash_seed = {9}, .wall_ms = WALL};
    struct disk *disk = disk_new(1);
    struct world world = {.disk = disk, .wall_ms = WALL};
    struct log *log = disk_log(disk, LOG_SEGMENT_BYTES, LOG_SYNC_NO);
    struct store *store = make_store(SLOTS, true), *other = store_new(&config);
    struct log_rewrite rewrite = {.is_alone = true};

    (void)disk_work(disk, log, 1000);
    journal_attach(store, log);
    put_many(store, disk, 0, count);
    journal_attach(store, NULL);
    store_flush(store, -1, false, WALL);
    journal_attach(store, log);
    put_many(store, disk, count / 2, count);
    rewrite.slot = make_key(store, 0, "{t}").slot;
    while (!rewrite_step(store, &rewrite, 100000))
        (void)disk_work(disk, log, 1000);
    world_load_part(&world, other, 0, 1);
    check_many(other, count / 2, count);
    cr_expect(store_ok(other));
    journal_attach(store, NULL);
    store_free(other);
    store_free(store);
    log_free(log);
    disk_free(disk);
}

FULL_CASE(journal, a_store_with_another_hash_seed_reads_what_had_been_missed)
{
    read_elsewhere(10);
    read_elsewhere(150000); /* listed in several frames */
}

CASE(journal, a_floor_read_by_a_node_alone_leaves_what_is_newer)
{
    struct world world;
    struct store *alone = make_store(SLOTS, true);
    struct store_key old, new;
    struct stamp floor;

    world_begin(&world, RING);
    old = make_key(world.store, 0, "{t}old");
    new = make_key(world.store, 0, "{t}new");
    cr_assert(store_put_plain(world.store, &old, BYTES_LIT("v"), WALL) ==
              ERR_OK);
    floor = store_mint(world.store, old.slot, WALL);
    cr_assert(store_put_plain(world.store, &new, BYTES_LIT("v"), WALL) ==
              ERR_OK);
    observer_floor(world.store, old.slot, -1, floor); /* as cleaning does */
    world_load_part(&world, alone, 0, 1);
    cr_expect(store_get(alone, &old, STORE_NO_TOUCH, WALL) == NULL);
    cr_expect(store_get(alone, &new, STORE_NO_TOUCH, WALL) != NULL);
    store_free(alone);
    world_end(&world);
}

/* As a backup of a ring's node is. */
CASE(journal, siblings_read_by_a_node_alone_expire)
{
    struct world world;
    struct store *alone = make_store(SLOTS, true);
    struct store *other = ring_store(SLOTS, 2);
    struct store_key key;

    world_begin(&world, RING | SIBLINGS);
    store_keep_siblings(other, true);
    put_text(other, "k", "other", WALL);
    key = make_key(other, 0, "k");
    cr_assert(store_delete(other, &key, WALL));
    put_text(world.store, "k", "one", WALL + 1);
    key = make_key(world.store, 0, "k");
    cr_assert(store_set_expiry(world.store, &key, WALL + 5000, WALL + 1) ==
              ERR_OK);
    cr_assert(copy_key(other, world.store, "k", WALL + 1, NULL) ==
              STORE_STORED);
    world_load_part(&world, alone, 0, 1);
    cr_expect(text_is(alone, "k", "one", WALL + 2));
    key = make_key(alone, 0, "k");
    cr_expect(store_get(alone, &key, STORE_NO_TOUCH, WALL + 6000) == NULL);
    cr_expect(store_ok(alone));
    store_free(other);
    store_free(alone);
    world_end(&world);
}
