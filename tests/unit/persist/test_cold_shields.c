/* Maps that go to disk with shields, and the late deletions that meet them. */
#include "storage/persist/relog.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_tidy.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/merge/traces.h"
#include "storage/store/overwrite.h"
#include "storage/store/write_context.h"
#include "storage/types/change_set.h"
#include "support/case.h"
#include "tier_bed.h"
#include "unit/store/collections.h"

/* After WALL, when the map is created. */
enum { DELETED_MS = 10, SHIELDED_MS = 20, LATER_MS = 2 * STORE_TOMBSTONE_MS };

struct world {
    struct store *store;
    struct write_context context;
    struct store_key key;
    struct bed bed;
};

static struct stamp
stamp_at(int64_t after_ms)
{
    return stamp_next(STAMP_NEVER, WALL + after_ms, 2);
}

static void
put_field(struct world *world, const char *name, int64_t wall)
{
    static const char value[8000]; /* too long for an inline map */
    struct collection_edit edit;

    write_context_reset(&world->context);
    (void)collection_put(
        edit_begin(&edit, world->store, &world->key, TYPE_HASH, wall),
        &(struct element){.name = bytes_str(name),
                          .value = bytes_of(value, sizeof(value))});
    edit_commit(&edit, world->store);
}

static const struct object *
spill(struct world *world)
{
    const struct object *object;

    cr_assert(bed_send_away(&world->bed, &world->key));
    object = place_object(lookup_key(world->store, &world->key).place);
    cr_assert(object_is_cold_collection(object));
    return object;
}

static struct collection *
load(struct world *world)
{
    const struct object *object =
        store_get(world->store, &world->key, STORE_NO_TOUCH, WALL + LATER_MS);

    cr_assert(object != NULL && object_is_indirect(object));
    return object_indirect(object).collection;
}

static void
begin(struct world *world)
{
    *world = (struct world){.store = ring_store(1, 1)};
    world->key = make_key(world->store, 0, "k");
    bed_begin(&world->bed, world->store);
    store_limit(world->store, 0, POLICY_ALLKEYS_LRU);
    store_set_write_context(world->store, 0, &world->context);
    put_field(world, "old", WALL);
    world->context.mode = CHANGE_MARKED;
    put_field(world, "new", WALL + SHIELDED_MS);
    (void)spill(world);
}

static void
end(struct world *world)
{
    store_free(world->store);
    write_context_deinit(&world->context);
    bed_end(&world->bed);
}

static void
fold_shields(struct world *world)
{
    const struct stamp repaired = stamp_at(SHIELDED_MS + 1);

    cr_assert(load(world)->overlay != NULL);
    store_set_repaired(world->store, 0, repaired, repaired);
    store_set_purge_bound(world->store, repaired);
    collection_tidy(world->store, WALL + LATER_MS);
    cr_assert(load(world)->overlay == NULL);
}

CASE(cold_shields, folded_shields_do_not_return_from_disk)
{
    struct world world;

    begin(&world);
    fold_shields(&world);
    (void)spill(&world);
    cr_expect(load(&world)->overlay == NULL);
    end(&world);
}

CASE(cold_shields, a_deletion_below_the_horizon_evicts_nothing)
{
    struct cell cell = {.oldest = stamp_marked(stamp_at(DELETED_MS), true)};
    struct world world;

    begin(&world);
    fold_shields(&world);
    (void)spill(&world);
    cell.key = world.key;
    cell.record = (struct record){
        .kind = RECORD_TOMBSTONE, .key = cell.key.name, .stamp = cell.oldest};
    cr_assert(
        cell_join_at_primary(world.store, &cell, stamp_at(1), WALL + LATER_MS));
    cr_expect(collection_count(load(&world)) == 2);
    end(&world);
}

CASE(cold_shields, an_eviction_floor_deletes_a_map_that_cannot_be_read)
{
    const struct record floor = {.kind = RECORD_FLOOR,
                                 .stamp = stamp_at(DELETED_MS)};
    struct buf readable = {0}, lost = {0};
    struct world world;

    begin(&world);
    cr_assert(traces_admit_floor(world.store, &floor, &readable));
    cr_assert(readable.used > 0);
    (void)spill(&world);
    world.bed.is_lost = true;
    cr_assert(traces_admit_floor(world.store, &floor, &lost));
    cr_expect(bytes_equal(buf_bytes(&lost), buf_bytes(&readable)));
    buf_deinit(&readable);
    buf_deinit(&lost);
    end(&world);
}

static void
flush(struct world *world)
{
    store_raise_floor(world->store, 0, 0, stamp_at(DELETED_MS),
                      WALL + LATER_MS);
}

static bool
is_cold(struct world *world)
{
    return object_is_cold_collection(
        place_object(lookup_key(world->store, &world->key).place));
}

/* Return the slot's digest after a flush that finds the map in memory. */
static uint64_t
flushed_digest(void)
{
    struct world world;
    uint64_t digest;

    begin(&world);
    (void)load(&world);
    flush(&world);
    digest = store_digest(world.store, 0);
    end(&world);
    return digest;
}

static void
expect_flushed(struct world *world)
{
    cr_expect(collection_count(load(world)) == 1);
    cr_expect(store_digest(world->store, 0) == flushed_digest());
    cr_expect(store_ok(world->store));
}

CASE(cold_shields, a_late_flush_leaves_the_map_on_disk)
{
    struct world world;

    begin(&world);
    flush(&world);
    cr_expect(is_cold(&world));
    cr_expect(store_digest(world.store, 0) == flushed_digest());
    expect_flushed(&world);
    (void)spill(&world);
    end(&world);
}

CASE(cold_shields, an_eviction_floor_leaves_the_map_on_disk)
{
    const struct record floor = {.kind = RECORD_FLOOR,
                                 .stamp = stamp_at(DELETED_MS)};
    struct buf cells = {0};
    struct world world;

    begin(&world);
    cr_assert(traces_admit_floor(world.store, &floor, &cells));
    cr_expect(cells.used > 0 && is_cold(&world));
    buf_deinit(&cells);
    end(&world);
}

static bool
is_large(size_t size)
{
    return size > 4096;
}

CASE(cold_shields, a_flush_without_memory_applies_at_the_next_load)
{
    struct world world;

    begin(&world);
    mem_set_fault(is_large);
    flush(&world);
    mem_set_fault(NULL);
    cr_expect(store_fetched(world.store) == 0);
    expect_flushed(&world);
    end(&world);
}

CASE(cold_shields, compaction_does_not_copy_an_image_that_lacks_a_flush)
{
    struct world world;

    begin(&world);
    world.bed.is_lost = true;
    flush(&world);
    world.bed.is_lost = false;
    cr_assert(log_switch_segment(world.bed.log) != 0);
    while (world.bed.cleaned == 0)
        bed_work(&world.bed);
    cr_expect(is_cold(&world));
    cr_expect(store_digest(world.store, 0) == flushed_digest());
    end(&world);
}

CASE(cold_shields, recovery_loads_no_map_for_a_flush)
{
    struct world world;

    begin(&world);
    world.store->is_filling = true;
    flush(&world);
    world.store->is_filling = false;
    cr_expect(world.bed.reads == 0);
    expect_flushed(&world);
    end(&world);
}

CASE(cold_shields, a_map_that_its_load_empties_is_absent)
{
    struct collection_edit edit;
    struct world world;

    begin(&world);
    write_context_reset(&world.context);
    cr_assert(collection_remove(edit_begin(&edit, world.store, &world.key,
                                           TYPE_HASH, WALL + SHIELDED_MS),
                                BYTES_LIT("new")));
    edit_commit(&edit, world.store);
    (void)spill(&world);
    world.bed.is_lost = true;
    flush(&world);
    world.bed.is_lost = false;
    cr_expect(store_get(world.store, &world.key, STORE_TOUCH,
                        WALL + LATER_MS) == NULL);
    cr_expect(store_count(world.store, 0) == 0 && store_ok(world.store));
    end(&world);
}

/* Make two unfenced writes on a copy. Return the first as a change set, and
 * apply the second, so that the first will not move the map's stamp. */
static struct buf
overtaken_change(struct world *world)
{
    struct buf changes[2] = {{0}};
    struct collection copy;

    layout_share(&copy, load(world));
    for (int i = 0; i < 2; i++) {
        struct change change = {.mode = CHANGE_UNFENCED,
                                .stamp = stamp_at(LATER_MS + i),
                                .ops = &changes[i]};

        change_set_begin(&copy, &change);
        (void)collection_put(
            &copy,
            &(struct element){.name = bytes_str(i == 0 ? "first" : "second"),
                              .value = BYTES_LIT("v")});
        cr_assert(change_set_end(&copy, STAMP_NEVER));
    }
    layout_deinit(&copy);
    cr_assert(collection_changes_apply(world->store, &world->key,
                                       buf_bytes(&changes[1]),
                                       WALL) == STORE_STORED);
    buf_deinit(&changes[1]);
    return changes[0];
}

CASE(cold_shields, an_overtaken_change_applies_to_a_cold_map)
{
    for (int is_entry = 0; is_entry <= 1; is_entry++) {
        struct record record = {.kind = RECORD_CHANGES};
        struct world world;
        struct buf change;

        begin(&world);
        change = overtaken_change(&world);
        record.value = buf_bytes(&change);
        (void)spill(&world);
        cr_expect(is_entry
                      ? overwrite_key(world.store, &world.key, &record, WALL)
                      : collection_changes_apply(world.store, &world.key,
                                                 record.value,
                                                 WALL) == STORE_STORED);
        cr_expect(collection_count(load(&world)) == 4);
        buf_deinit(&change);
        end(&world);
    }
}

CASE(cold_shields, an_overtaken_change_outdates_an_image_that_is_being_logged)
{
    struct world world;
    struct buf change;
    uint64_t written = 0;

    begin(&world);
    for (char name[] = "a"; name[0] < 'i'; name[0]++) {
        put_field(&world, name, WALL + SHIELDED_MS);
        (void)disk_work(world.bed.disk, world.bed.log, world.bed.now_ms);
    }
    change = overtaken_change(&world);
    cr_assert(
        relog_defer(world.store, 0,
                    place_object(lookup_key(world.store, &world.key).place)));
    cr_assert(collection_changes_apply(world.store, &world.key,
                                       buf_bytes(&change),
                                       WALL) == STORE_STORED);
    while (!relog_step(world.store, 1, &written))
        (void)disk_work(world.bed.disk, world.bed.log, world.bed.now_ms);
    cr_expect(load(&world)->logged == NULL);
    buf_deinit(&change);
    end(&world);
}
