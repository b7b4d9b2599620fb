/*
 * Whatever is done to a store, reading its log back gives the same store, by
 * any number of threads.
 */
#include "journal_world.h"

static bool
has_tables(struct world *world)
{
    struct store_key key = make_key(world->store, 0, "{t}");

    return world->store->slots[key.slot].one.depth > 0;
}

/* Everything has happened that was to be looked at. */
static void
check_range(struct world *world, uint32_t kind)
{
    cr_assert(world->cleaned > 2 && world->rewritten > 2 && world->missed > 2);
    cr_assert(world->evictions > 10 || !(kind & RING) || (kind & ONE_TAG));
    cr_assert(has_tables(world) || !(kind & ONE_TAG));
    cr_assert(world->sent_away > 1000 || !(kind & TIER));
    cr_assert(world->footers > 5 || !(kind & TIER));
    cr_assert(world->found_away > 10 || !(kind & TIER), "%d",
              (int)world->found_away);
}

static void
live(uint32_t kind)
{
    const bool is_short = SCALED(false, true);
    struct world world;
    uint32_t i;

    world_begin(&world, kind);
    for (i = 0; i < STEPS; i++) {
        world_change(&world);
        world_look_after(&world);
        world.wall_ms += world_roll(&world, 3);
        if (i % 1000 == 0) world_tidy(&world, world.store);
        if (i % 5000 == 4999) world_read_back(&world);
    }
    if (!is_short) check_range(&world, kind);
    cr_assert(store_unreadable(world.store) == 0);
    world_end(&world);
}

CASE(journal, a_store_alone_is_read_back_as_it_was)
{
    live(ALONE);
}

CASE(journal, a_store_in_a_ring_is_read_back_as_it_was)
{
    live(RING);
}

/* Versions, floors and horizons fall, as in a one-way repair. */
CASE(journal, overwritten_keys_and_floors_are_read_back_as_they_were)
{
    struct world world;
    char name[400];

    world_begin(&world, RING | COLLECTIONS | NO_TROUBLE);
    for (uint32_t i = 1; i <= 3000; i++) {
        struct store_key key = world_any_key(&world, world.store, name);
        struct slot_stamps stamps = store_slot_stamps(world.other, key.slot);
        struct record record;
        struct buf bytes = {0};

        if (i % 20 == 0) {
            store_raise_floor(world.store, key.slot, key.db,
                              store_mint(world.store, key.slot, WALL), WALL);
        }
        if (i % 40 == 0) overwrite_slot_stamps(world.store, key.slot, &stamps);
        world_change(&world);
        if (store_record(world.other, &key, 0, &record)) {
            struct wire_reader reader;

            record.is_header = false;
            record_write(&bytes, &record);
            reader = wire_reader(buf_bytes(&bytes));
            cr_assert(record_read(&reader, &record));
            cr_assert(overwrite_key(world.store, &key, &record, WALL));
        } else {
            overwrite_remove(world.store, key.slot, key.hash);
        }
        buf_deinit(&bytes);
        world_look_after(&world);
        world.wall_ms++;
        if (i % 500 == 0) world_read_back(&world);
    }
    cr_assert(world.cleaned > 0);
    world_end(&world);
}

CASE(journal, siblings_are_read_back_as_they_were)
{
    live(RING | SIBLINGS);
}

CASE(journal, values_on_disk_alone_are_read_back_as_they_were)
{
    live(ALONE | TIER);
    live(RING | TIER);
}

CASE(journal, collections_are_read_back_as_they_were)
{
    live(ALONE | COLLECTIONS);
    live(RING | COLLECTIONS);
}

CASE(journal, collections_with_a_disk_tier_are_read_back_as_they_were)
{
    live(ALONE | TIER | COLLECTIONS);
    live(RING | TIER | COLLECTIONS);
}

CASE(journal, a_value_that_the_disk_has_lost_is_not_changed)
{
    const struct disk_tier_io tier = {.read = read_nothing};
    struct world world;
    struct store_key key;
    struct found found;
    char text[100], *value;

    world_begin(&world, ALONE);
    disk_tier_attach(world.store, &tier);
    memset(text, '7', sizeof(text));
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, bytes_of(text, sizeof(text)),
                              WALL) == ERR_OK);
    found = lookup_key(world.store, &key);
    cr_assert(disk_tier_spill(world.store, &found));
    cr_expect(
        object_is_external(store_get(world.store, &key, STORE_TOUCH, WALL)));
    cr_expect(store_edit(world.store, &key, 5, WALL, &value) == ERR_MEMORY);
    cr_expect(store_add(world.store, &key, 1, WALL) == ERR_MEMORY);
    cr_expect(store_count(world.store, 0) == 1 && store_ok(world.store));
    cr_expect(store_delete(world.store, &key, WALL));
    cr_expect(store_ok(world.store));
    world_end(&world);
}

CASE(journal, a_slot_of_many_tables_is_read_back_as_it_was)
{
    live(RING | ONE_TAG);
}

static void
put_string(struct world *world, const struct store_key *key, const char *text)
{
    cr_assert(store_put_plain(world->store, key, bytes_of(text, strlen(text)),
                              WALL) == ERR_OK);
}

CASE(journal, a_group_has_only_the_last_of_adjacent_versions)
{
    struct store_key key, other_name, other_db;
    struct world world;
    uint16_t slot;
    size_t one, mark;

    world_begin(&world, RING | NO_TROUBLE);
    key = make_key(world.store, 0, "{t}a");
    other_name = make_key(world.store, 0, "{t}b");
    other_db = make_key(world.store, 1, "{t}b");
    slot = (uint16_t)key.slot;
    journal_group_begin(world.store, &slot, 1);
    put_string(&world, &key, "1");
    one = journal_group_bytes(world.store, slot);
    put_string(&world, &key, "a longer value");
    put_string(&world, &key, "2");
    cr_expect(journal_group_bytes(world.store, slot) == one);
    put_string(&world, &other_name, "3");
    put_string(&world, &other_db, "4");
    cr_expect(journal_group_bytes(world.store, slot) == 3 * one);
    /* An undone script returns to its mark, so the frame before must stay. */
    mark = journal_group_mark(world.store, slot);
    put_string(&world, &other_db, "5");
    cr_expect(journal_group_bytes(world.store, slot) == 4 * one);
    journal_group_discard(world.store, slot, mark);
    put_string(&world, &other_db, "6");
    put_string(&world, &other_db, "7");
    cr_expect(journal_group_bytes(world.store, slot) == 4 * one);
    journal_group_end(world.store, &slot, 1);
    world_read_back(&world);
    world_end(&world);
}
