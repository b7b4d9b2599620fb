/* Maps that go to disk with shields, and the late deletions that meet them. */
#include "store/collections/cold_collection.h"
#include "store/collections/collection_tidy.h"
#include "store/merge/provisional.h"
#include "store/merge/traces.h"
#include "store/write_context.h"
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
