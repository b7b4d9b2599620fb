/* A flush costs the commands after it nothing for the keys that it removed. */
#include "collections.h"
#include "ring.h"
#include "storage/store/census.h"
#include "storage/store/reclaim.h"
#include "storage/store/state.h"
#include "storage/store/watch.h"
#include "support/case.h"

enum { KEYS = 5000, MIB = 1024 * 1024 };

static void
count_change(void *self, uint64_t hash)
{
    (void)hash;
    ++*(uint64_t *)self;
}

/* The listener hears of each entry that is written or freed. */
static void
count_changes(struct store *store, uint64_t *count)
{
    store_set_listener(store, &(struct store_listener){.changed = count_change,
                                                       .self = count});
}

static int
put(struct store *store, uint32_t db, uint32_t number, size_t size)
{
    static const char text[2 * HEAP_CELL_MAX];
    struct store_key key = store_key(store, db, bytes_of(&number, 4));
    struct store_write write = {.parts = {{text, size}},
                                .part_count = 1,
                                .expire = number % 3 ? EXPIRE_NONE : EXPIRE_AT,
                                .expire_ms = WALL + 1000};
    int err;

    store_lock(store, key.slot);
    err = store_put(store, &key, &write, WALL, NULL);
    store_unlock(store, key.slot);
    return err;
}

static void
delete_key(struct store *store, uint32_t db, uint32_t number)
{
    struct store_key key = store_key(store, db, bytes_of(&number, 4));

    cr_assert(store_delete(store, &key, WALL));
}

static void
fill(struct store *store, uint32_t db)
{
    for (uint32_t i = 0; i < KEYS; i++)
        ASSERT(put(store, db, i, i % 1000 ? 10 : HEAP_CELL_MAX) == ERR_OK);
}

static void
finish(struct store *store)
{
    do {
        cr_assert(store_ok(store));
    } while (store_reclaim(store));
    store_free(store);
}

CASE(flush, the_next_write_frees_nothing)
{
    for (int32_t db = -1; db < 1; db++) {
        struct store *store = make_store(1, true);
        uint64_t changes = 0;

        cr_assert(put(store, 20, 0, 1) == ERR_OK);
        delete_key(store, 20, 0); /* the database still occupies the slot */
        count_changes(store, &changes);
        for (uint32_t round = 0; round < 2; round++) {
            fill(store, 0);
            store_flush_lazily(store, db, WALL);
            changes = 0;
            cr_assert(put(store, 0, 3, 1) == ERR_OK);
            cr_expect(eq(u64, changes, 1));
            cr_expect(store_count(store, 0) == 1 &&
                      store_count_expires(store, 0) == 1 &&
                      store_slot_entries(store, 0) == 1);
        }
        cr_expect(store_is_reclaiming(store) && !store_has_marked_slots(store));
        finish(store);
    }
}

CASE(flush, a_follower_has_the_digest_of_an_empty_slot_at_once)
{
    struct store *store = ring_store(1, 1), *empty = ring_store(1, 2);
    struct stamp floor;

    fill(store, 0);
    for (uint32_t i = 0; i < KEYS; i += 7)
        delete_key(store, 0, i);
    floor = store_mint(store, 0, WALL);
    store_raise_floor_lazily(store, 0, 0, floor, WALL);
    store_raise_floor(empty, 0, 0, floor, WALL);
    store_lock(store, 0);
    cr_expect(store_is_reclaiming(store));
    cr_expect(store_digest(store, 0) == store_digest(empty, 0));
    cr_expect(store_count(store, 0) == 0 &&
              store_slot_tombstones(store, 0) == 0);
    store_unlock(store, 0);
    cr_assert(store_reclaim(store) && store_ok(store));
    store_flush_lazily(store, 0, WALL); /* resets what the rest counts in */
    finish(store);
    store_free(empty);
}

CASE(flush, another_database_keeps_its_keys_and_tombstones)
{
    for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
        struct store *store = ring_store(1, 1);

        fill(store, 0);
        cr_assert(put(store, 1, 1, 1) == ERR_OK);
        if (is_deleted) delete_key(store, 1, 1);
        store_flush_lazily(store, 0, WALL);
        store_lock(store, 0);
        cr_expect(eq(u32, store_slot_entries(store, 0), 1));
        store_unlock(store, 0);
        finish(store);
    }
}

static void
forbid_waiting(const struct lock *awaited, bool may_give_up)
{
    (void)may_give_up;
    ASSERT(awaited == NULL);
}

CASE(flush, a_count_of_another_database_takes_no_lock)
{
    struct store *store = ring_store(1, 1);

    store_share(store, true);
    cr_assert(put(store, 0, 1, 1) == ERR_OK && put(store, 1, 1, 1) == ERR_OK);
    store_lock(store, 0);
    store_raise_floor_lazily(store, 0, 0, store_mint(store, 0, WALL), WALL);
    lock_scheduler = forbid_waiting;
    cr_expect(eq(u64, census_count_all(store, 1, true), 1));
    lock_scheduler = NULL;
    store_unlock(store, 0);
    cr_expect(store_has_marked_slots(store));
    cr_expect(eq(u64, census_count_all(store, 0, true), 0));
    finish(store);
}

CASE(flush, watch_sees_only_its_own_key_come_and_go)
{
    struct store *store = make_store(1, true);
    struct store_key came = make_key(store, 0, "came");
    struct store_key absent = make_key(store, 0, "absent");
    struct watch_token of_came = store_watch_token(store, &came, WALL);
    struct watch_token of_absent = store_watch_token(store, &absent, WALL);

    fill(store, 0);
    put_text(store, "came", "v", WALL);
    store_flush_async(store, -1, WALL);
    cr_expect(store_has_changed(store, &came, of_came, WALL));
    cr_expect(!store_has_changed(store, &absent, of_absent, WALL));
    finish(store);
}

CASE(flush, new_keys_expire_while_the_old_ones_are_freed)
{
    struct store *store = make_store(1, true);

    fill(store, 0);
    store_flush_lazily(store, -1, WALL);
    cr_assert(put(store, 0, 3, 1) == ERR_OK);
    (void)store_tick(store, 0, 100, WALL + 2000);
    cr_expect(store_is_reclaiming(store) && store_count(store, 0) == 0);
    store_free(store);
}

/* Its elements are blocks, which no slab's owner leads to. */
static void
put_list(struct store *store, uint32_t number)
{
    static const char text[300];
    struct store_key key = store_key(store, 0, bytes_of(&number, 4));
    struct collection_edit edit;
    struct collection *list = edit_begin(&edit, store, &key, TYPE_LIST, WALL);

    for (uint32_t i = 0; i < 30; i++)
        collection_insert(list, i, bytes_of(text, sizeof(text)));
    edit_commit(&edit, store);
}

/* The new values need slabs of another size class. */
static void
refill_full_store(enum store_policy policy, bool has_lists)
{
    enum { LIMIT = 24 * MIB, WRITES = 2000 };
    struct store *store = make_store(256, true);
    uint64_t changes = 0, most = 0, keys = 0;
    struct store_stats stats;

    store_limit(store, LIMIT, POLICY_NOEVICTION);
    for (; store_make_room(store, 9000, WALL) == ERR_OK; keys++) {
        if (has_lists) {
            put_list(store, (uint32_t)keys);
        } else {
            ASSERT(put(store, 0, (uint32_t)keys, 200) == ERR_OK);
        }
    }
    cr_assert(!has_lists || pool_bytes(&store->pool) > LIMIT / 2);
    store_limit(store, LIMIT, policy);
    store_flush_lazily(store, -1, WALL);
    count_changes(store, &changes);
    for (uint32_t i = 0; i < WRITES; i++, changes = 0) {
        ASSERT(store_make_room(store, 2000, WALL) == ERR_OK);
        ASSERT(put(store, 0, i, 2000) == ERR_OK);
        most = max_u64(most, changes);
        store_stats(store, &stats);
        ASSERT(stats.used_bytes <= LIMIT + (has_lists ? LIMIT / 8 : 0));
    }
    cr_expect(lt(u64, most, keys / 2));
    cr_expect(stats.evicted == 0 && store_count(store, 0) == WRITES);
    cr_expect(store_ok(store));
    store_free(store);
}

CASE(flush, a_full_store_takes_new_keys_while_it_frees_the_old)
{
    refill_full_store(POLICY_NOEVICTION, false);
    refill_full_store(POLICY_ALLKEYS_LRU, true);
}
