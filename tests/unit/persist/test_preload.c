/* Collections whose elements are logged before the write that stores them. */
#include "journal_world.h"
#include "storage/store/collections/collection_entry.h"
#include "storage/store/collections/preload.h"

static const char ELEMENT[5000];

static void
settle(struct world *world)
{
    world->now_ms += 10;
    (void)disk_work(world->disk, world->log, world->now_ms);
}

static void
push(struct world *world, const struct store_key *key)
{
    struct collection_edit edit;

    collection_insert(edit_begin(&edit, world->store, key, TYPE_LIST, WALL), 0,
                      bytes_of(ELEMENT, sizeof(ELEMENT)));
    edit_commit(&edit, world->store);
    settle(world);
}

/* Preload a list of several segments, and return its target. */
static struct store_key
preload(struct world *world, uint64_t id)
{
    struct store_key key = make_key(world->store, 0, "live");
    struct preload_piece piece = {
        .id = id, .target = key.name, .type = TYPE_LIST, .count = 30};
    struct collection list;

    layout_init(&list, &world->store->pool, TYPE_LIST);
    for (uint64_t i = 0; i < piece.count; i++)
        collection_insert(&list, 0, bytes_of(ELEMENT, sizeof(ELEMENT)));
    for (uint64_t rank = 0; piece.rank != PRELOAD_COMPLETE;) {
        struct buf operations = {0};

        cr_assert(preload_write_elements(&list, &rank, &operations));
        piece.operations = buf_bytes(&operations);
        piece.rank = preload_apply(world->store, key.slot, &piece);
        cr_assert(piece.rank > 0);
        buf_deinit(&operations);
        settle(world);
    }
    cr_assert(world->store->preloads->logged.first_place != 0);
    layout_deinit(&list);
    return key;
}

static void
store_first(struct world *world, const struct store_key *key, int64_t expire_ms)
{
    struct collection list;

    layout_init(&list, &world->store->pool, TYPE_LIST);
    list.stamp = store_mint(world->store, key->slot, WALL);
    list.expire_ms = expire_ms;
    cr_assert(preload_copy(world->store, 1, &list));
    cr_assert(collection_entry_put(
        world->store, (struct found[]){lookup_key(world->store, key)}, key,
        &list, PLACE_COMPACTLY, 0));
    layout_deinit(&list);
}

static void
compact_one_segment(struct world *world)
{
    for (int i = 0; world->cleaned == 0; i++) {
        cr_assert(i < 100);
        world_clean(world);
        settle(world);
    }
}

static void
end(struct world *world)
{
    world_read_back(world);
    world_end(world);
}

CASE(preload, the_write_logs_only_a_header_even_after_many_other_preloads)
{
    struct store_key key;
    struct world world;
    uint64_t before;

    world_begin(&world, NO_TROUBLE | COLLECTIONS | TIER);
    for (uint64_t id = 1; id < 20; id++)
        key = preload(&world, id);
    (void)preload_apply(world.store, key.slot,
                        &(struct preload_piece){.kind = PRELOAD_DROP, .id = 2});
    push(&world, &key);
    world_read_back(&world);
    before = log_position(world.log);
    store_first(&world, &key, WALL + 100000);
    cr_assert(lt(u64, log_position(world.log) - before, sizeof(ELEMENT)));
    push(&world, &key);
    end(&world);
}

CASE(preload, the_log_may_lose_its_pieces_before_the_write)
{
    for (int is_rewrite = 0; is_rewrite < 2; is_rewrite++) {
        struct log_rewrite rewrite = {0};
        struct world world;
        struct store_key key;

        world_begin(&world, NO_TROUBLE | COLLECTIONS);
        key = preload(&world, 1);
        if (is_rewrite) {
            while (rewrite.since == 0) {
                settle(&world);
                rewrite.since = log_place(log_rewrite_begin(world.log), 0);
            }
            cr_assert(rewrite_step(world.store, &rewrite, UINT32_MAX));
            log_rewrite_end(world.log);
            settle(&world);
        } else {
            compact_one_segment(&world);
        }
        store_first(&world, &key, 0);
        end(&world);
    }
}

CASE(preload, compaction_keeps_it_after_another_image_in_its_group)
{
    struct store_key key;
    struct world world;
    uint16_t slot;

    world_begin(&world, NO_TROUBLE | COLLECTIONS);
    key = preload(&world, 1);
    slot = (uint16_t)key.slot;
    journal_group_begin(world.store, &slot, 1);
    push(&world, &key);
    store_first(&world, &key, 0);
    journal_group_end(world.store, &slot, 1);
    compact_one_segment(&world);
    end(&world);
}

CASE(preload, the_replaced_value_does_not_return_after_expiry_and_compaction)
{
    struct store_key key;
    struct world world;

    world_begin(&world, NO_TROUBLE | COLLECTIONS);
    key = preload(&world, 1);
    push(&world, &key);
    store_first(&world, &key, WALL + 1);
    world.wall_ms += 1000;
    world_tidy(&world, world.store);
    compact_one_segment(&world);
    end(&world);
}

struct replay {
    struct store *store;
    struct recovery recovery;
};

static void
replay_frame(void *self, const struct log_reader *reader,
             const struct log_frame *frame)
{
    struct replay *replay = self;

    recovery_apply(replay->store, &replay->recovery, reader, frame, WALL);
}

CASE(preload, recovery_frees_abandoned_ones)
{
    for (int is_restart = 0; is_restart < 2; is_restart++) {
        struct replay replay = {.recovery.parts = 1};
        struct store_key key;
        struct world world;

        world_begin(&world, NO_TROUBLE | COLLECTIONS);
        key = preload(&world, 1);
        if (is_restart) {
            journal_attach(world.store, world.log);
            push(&world, &key);
        } else {
            preload_lose_logged(world.store, key.slot, UINT64_MAX);
            preload_free_all(world.store);
        }
        replay.store = world_make_like(&world);
        disk_read(world.disk, &(struct disk_found){0}, replay_frame, &replay);
        cr_expect(replay.recovery.assemblies == NULL, "%d", is_restart);
        recovery_deinit(&replay.recovery);
        store_free(replay.store);
        end(&world);
    }
}
