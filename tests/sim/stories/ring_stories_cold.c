/*
 * Values on disk. A partition ends with the same hash, whether or not it was on
 * disk meanwhile. A follower reads what it needs in the background.
 */
#include "sim/stories/story.h"

#include "base/lock_order.h"
#include "base/rng.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/counts.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"

#include <stdio.h>

enum { NODES = 3, DETECTED_MS = 8000, SKEW_MS = 600, STEPS = 6, SEEDS = 24 };

/* Return the number of copies that went to disk with shields. */
static uint32_t
spill(struct sim *sim)
{
    uint32_t count = 0;

    for (uint32_t node = 0; node < NODES; node++) {
        struct store *store = sim_store(sim, node);
        struct store_key key = store_key(store, 0, bytes_str("k"));
        struct found found;

        store_lock(store, key.slot);
        found = lookup_key(store, &key);
        if (found.place.bucket != NULL && disk_tier_spill(store, &found)) {
            const struct object *object = place_object(found.place);

            count += object_is_cold_collection(object) &&
                     cold_unmarked(object).bits < object->stamp.bits;
        }
        store_unlock(store, key.slot);
    }
    return count;
}

static void
write_randomly(struct sim *sim, uint32_t node, struct rng *dice, uint32_t step)
{
    uint64_t kind = rng_below(dice, 8);
    int field = 'a' + (int)rng_below(dice, 3);
    char line[32];

    if (kind < 2) {
        (void)snprintf(line, sizeof(line), "%s", kind ? "DEL k" : "FLUSHALL");
    } else if (kind == 2) {
        (void)snprintf(line, sizeof(line), "HDEL k %c", field);
    } else {
        (void)snprintf(line, sizeof(line), "HSET k %c %u", field, step);
    }
    cr_assert(sim_call(sim, node, line)[0] != '-', "%s", line);
}

static uint32_t
run_partition(uint64_t seed, bool spills, struct buf *result)
{
    struct sim_ring ring = SLOPPY;
    uint32_t primary, spilled = 0;
    struct rng dice = {seed};
    struct sim *sim;

    ring.read_quorum = ring.write_quorum = 1; /* so both sides can flush */
    sim = ring_with_logs(&ring, NODES, seed, &QUICK);
    for (uint32_t node = 0; node < NODES; node++) {
        disk_tier_attach(sim_store(sim, node),
                         &(struct disk_tier_io){.read = disk_read_place,
                                                .self = sim_disk(sim, node)});
        if (seed % 2) store_limit(sim_store(sim, node), 0, POLICY_ALLKEYS_LRU);
    }
    primary = primary_of(sim, 0, NODES, "k");
    SAYS(sim, primary, "HSET k a old b old c old d old", ":4\r\n");
    is_equal(sim, NODES);
    sim_partition(sim, 1u << (primary + 1) % NODES,
                  1u << primary | 1u << (primary + 2) % NODES);
    (void)sim_run_for(sim, DETECTED_MS);
    for (uint32_t step = 1; step <= STEPS; step++) {
        write_randomly(sim, (primary + step % 2) % NODES, &dice, step);
        (void)sim_run_for(sim, SKEW_MS);
        if (spills) spilled += spill(sim);
    }
    sim_heal(sim);
    is_equal(sim, NODES);
    if (spills) (void)spill(sim);
    is_equal(sim, NODES);
    buf_must_printf(result, "%s", sim_call(sim, primary, "HMGET k a b c d"));
    sim_free(sim);
    return spilled;
}

CASE(ring_cold, shields_on_disk_merge_like_those_in_memory)
{
    uint32_t spilled = 0;

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct buf warm = {0}, cold = {0};

        (void)run_partition(seed, false, &warm);
        spilled += run_partition(seed, true, &cold);
        cr_expect(bytes_equal(buf_bytes(&warm), buf_bytes(&cold)), "seed %u",
                  (uint32_t)seed);
        buf_deinit(&warm);
        buf_deinit(&cold);
    }
    cr_assert(spilled > SEEDS);
}

enum { BASES = 40 };

struct watched_disk {
    struct disk *disk;
    uint32_t waits; /* reads with the sets' lock, which hold up a worker */
};

static size_t
read_watched(void *self, uint64_t place, char *out, size_t size)
{
    struct watched_disk *watched = self;

    watched->waits += lock_order.sets != SETS_MODE_NONE;
    return disk_read_place(watched->disk, place, out, size);
}

static void
spill_bases(struct store *store)
{
    for (uint32_t i = 0; i < BASES; i++) {
        char name[16];
        struct store_key key;
        struct found found;

        (void)snprintf(name, sizeof(name), "{k}%u", i);
        key = store_key(store, 0, bytes_str(name));
        store_lock(store, key.slot);
        found = lookup_key(store, &key);
        (void)disk_tier_spill(store, &found);
        store_unlock(store, key.slot);
    }
    cr_assert_eq(store_external_count(store), BASES);
}

CASE(ring_cold, a_follower_loads_again_what_left_while_an_entry_waited)
{
    struct sim *sim = ring_with_logs(&SLOPPY, NODES, 1, &QUICK);
    uint32_t primary = primary_of(sim, 0, NODES, "k");
    uint32_t follower = (primary + 1) % NODES;
    struct watched_disk watched = {sim_disk(sim, follower), 0};
    struct store *store = sim_store(sim, follower);
    struct buf line = {0};

    disk_tier_attach(
        store, &(struct disk_tier_io){.read = read_watched, .self = &watched});
    for (uint32_t i = 0; i < BASES; i++) {
        line.used = 0;
        buf_must_printf(&line, "HSET {k}%u a %0200u b 1%c", i, i, 0);
        SAYS(sim, primary, line.data, ":2\r\n");
    }
    is_equal(sim, NODES);
    spill_bases(store);
    line.used = 0;
    buf_must_printf(&line, "MULTI\r\n");
    for (uint32_t i = 0; i < BASES; i++)
        buf_must_printf(&line, "HSET {k}%u b 2\r\n", i);
    buf_must_printf(&line, "EXEC\r\n");
    sim_send(sim, sim_connect(sim, primary, 0, NULL, NULL, NULL),
             buf_bytes(&line));
    for (uint32_t ms = 0; store_external_count(store) == BASES; ms++) {
        cr_assert_lt(ms, DETECTED_MS);
        (void)sim_run_for(sim, 1);
    }
    cr_assert_gt(store_external_count(store), 0); /* so the entry still waits */
    spill_bases(store);
    is_equal(sim, NODES);
    cr_assert_eq(store_external_count(store), 0);
    cr_assert_eq(watched.waits, 0);
    buf_deinit(&line);
    sim_free(sim);
}
