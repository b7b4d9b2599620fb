/*
 * Several workers append to shared replica sets while the log's thread syncs
 * and polls. No synced position falls, and recovery finds every entry.
 */
#include "base/err.h"
#include "base/lock.h"
#include "support/plain.h"
#include "support/set_bed.h"

#include <pthread.h>
#include <sched.h>

enum { WORKERS = 3, SETS = 2, ENTRIES_EACH = 1000, LARGE = 5000 };

static const char *const names[SETS] = {"a", "b"};

struct world {
    struct set_bed bed;
    struct lock lock; /* steps do not overlap */
    struct set {
        struct logged_set *logged;
        struct position position;
        uint64_t synced;
    } sets[SETS];
    _Atomic uint32_t working;
};

/* The key's value is the index of its set's last entry. */
static void
write_entry(struct world *world, uint32_t id, size_t header_size)
{
    static const char header[LARGE];
    struct store *store = world->bed.store;
    const struct store_key key = store_key(store, 0, bytes_str(names[id]));
    const uint16_t slot = (uint16_t)key.slot;
    struct set *set = &world->sets[id];

    lock_take(&world->lock);
    store_lock(store, slot);
    set->position.index++;
    set_log_begin_step(world->bed.sets);
    ASSERT(store_put_plain(store, &key, bytes_of(&set->position.index, 8),
                           SET_BED_WALL_MS) == ERR_OK);
    set_log_append(set->logged, set->position, bytes_of(header, header_size));
    if (set->position.index % 100 == 0)
        (void)set_log_checkpoint(set->logged, set->position, BYTES_LIT("blob"));
    store_unlock(store, slot);
    set_log_end_step(world->bed.sets);
    ASSERT(log_is_covered(world->bed.log));
    lock_drop(&world->lock);
}

static void *
work(void *self)
{
    struct world *world = self;
    uint32_t i;

    for (i = 0; i < ENTRIES_EACH; i++) {
        write_entry(world, i % SETS, i % 7 == 0 ? LARGE : 10);
        if (i % 16 == 0) (void)sched_yield();
    }
    world->working--;
    return NULL;
}

static void
sync_sets(struct world *world, struct plain *tally)
{
    struct set_synced synced[SETS];
    uint32_t count;

    set_bed_sync(&world->bed);
    count = set_log_take_synced(world->bed.sets, synced, SETS);
    while (count-- > 0) {
        struct set *set = &world->sets[synced[count].id];

        if (synced[count].position.index < set->synced) tally->failed++;
        set->synced = synced[count].position.index;
    }
}

static void
check_set(struct world *world, uint32_t id, struct plain *tally)
{
    const uint64_t last = WORKERS * ENTRIES_EACH / SETS;
    const struct recovered_set *found =
        set_recovery_find(&world->bed.recovery, id);
    struct store *store = world->bed.store;
    const struct store_key key = store_key(store, 0, bytes_str(names[id]));
    const struct object *object;

    PLAIN_CHECK(tally, world->sets[id].synced == last, "set %u", id);
    PLAIN_CHECK(tally, found->position.index == last, "set %u", id);
    PLAIN_CHECK(tally, found->loss == LOG_LOSS_UNSYNCED, "set %u", id);
    store_lock(store, key.slot);
    object = store_get(store, &key, STORE_NO_TOUCH, SET_BED_WALL_MS);
    PLAIN_CHECK(tally, bytes_equal(object_value(object), bytes_of(&last, 8)),
                "set %u", id);
    store_unlock(store, key.slot);
}

int
main(void)
{
    static struct world world;
    pthread_t workers[WORKERS];
    struct plain tally = {0};
    uint32_t i;

    world.bed = (struct set_bed){.disk = disk_new(1),
                                 .segment_bytes = 2 * 1024 * 1024,
                                 .policy = LOG_SYNC_ALWAYS,
                                 .is_shared = true};
    set_bed_start(&world.bed);
    set_bed_sync(&world.bed);
    for (i = 0; i < SETS; i++)
        world.sets[i].logged = set_log_open(world.bed.sets, i);
    world.working = WORKERS;
    for (i = 0; i < WORKERS; i++) {
        if (pthread_create(&workers[i], NULL, work, &world) != 0) return 1;
    }
    while (world.working > 0) {
        sync_sets(&world, &tally);
        (void)sched_yield();
    }
    for (i = 0; i < WORKERS; i++)
        (void)pthread_join(workers[i], NULL);
    sync_sets(&world, &tally);
    set_bed_crash(&world.bed, true);
    set_bed_end(&world.bed);
    set_bed_start(&world.bed);
    for (i = 0; i < SETS; i++)
        check_set(&world, i, &tally);
    set_bed_end(&world.bed);
    disk_free(world.bed.disk);
    return plain_end(&tally);
}
