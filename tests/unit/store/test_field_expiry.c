/* Each owner frees expired hash fields by itself, and none of them returns. */
#include "cluster/replication/hints/hints.h"
#include "collections.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_merge.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/overwrite.h"
#include "storage/store/shed.h"
#include "storage/store/state.h"
#include "storage/store/write_context.h"
#include "storage/types/overlay.h"
#include "support/case.h"

#include <stdio.h>

enum { FIELDS = 1000, LIVE = FIELDS, BUDGET = 1000 };

#define DUE (WALL + 1000)
#define LATER (DUE + SKEW + 500)

/* With `expire_ms` below 0, the fields are removed. */
static void
write_hash(struct store *store, const char *key_name, uint32_t first,
           uint32_t count, int64_t expire_ms, int64_t wall_ms)
{
    static const char value[500];
    struct store_key key = make_key(store, 0, key_name);
    struct collection_edit edit;
    struct collection *hash =
        edit_begin(&edit, store, &key, TYPE_HASH, wall_ms);
    uint32_t name;

    for (name = first; name < first + count; name++) {
        struct element field = {.name = bytes_of(&name, sizeof(name)),
                                .value = bytes_of(value, sizeof(value)),
                                .expire_ms = expire_ms};

        if (expire_ms < 0) {
            (void)collection_remove(hash, field.name);
        } else {
            (void)collection_put(hash, &field);
        }
    }
    edit_commit(&edit, store);
}

static void
write_fields(struct store *store, uint32_t first, uint32_t count,
             int64_t expire_ms, int64_t wall_ms)
{
    write_hash(store, "h", first, count, expire_ms, wall_ms);
}

static struct store *
with_fields(struct store *store)
{
    write_fields(store, LIVE, 1, 0, WALL);
    write_fields(store, 0, FIELDS, DUE, WALL);
    return store;
}

/* Expired fields included. */
static uint32_t
count_of(struct store *store, const char *name)
{
    struct store_key key = make_key(store, 0, name);
    struct collection_view view;
    uint32_t count =
        collection_view_open(&view, store,
                             store_get(store, &key, STORE_NO_TOUCH, WALL))
            ->elements.count;

    collection_view_close(&view);
    return count;
}

static uint32_t
stored_count(struct store *store)
{
    return count_of(store, "h");
}

/* Return the number of calls that it took. */
static uint32_t
expire(struct store *store, int64_t wall_ms)
{
    uint32_t calls = 1;

    if (store->ring != NULL) store_confirm_time(store, wall_ms);
    while (store_expire(store, BUDGET, wall_ms))
        cr_assert(calls++ < FIELDS);
    return calls;
}

CASE(field_expiry, fields_are_freed_in_steps_without_a_write)
{
    struct store *store = with_fields(make_store(4, true));
    struct store_key key = make_key(store, 0, "h");
    uint64_t version, digest;

    write_fields(store, 0, 2, LATER + 1000, WALL);
    version = store_version(store, &key);
    digest = contents_digest(store, &key, LATER);
    (void)expire(store, DUE);
    store_pause_expiry(store, true);
    (void)expire(store, LATER);
    cr_expect(eq(u32, stored_count(store), FIELDS + 1));
    store_pause_expiry(store, false);
    cr_expect(gt(u32, expire(store, LATER), 3));
    cr_expect(eq(u32, stored_count(store), 3));
    cr_expect(eq(u64, contents_digest(store, &key, LATER), digest));
    (void)store_tick(store, 0, BUDGET, LATER + 2000);
    cr_expect(eq(u32, stored_count(store), 1));
    cr_expect(lt(u64, pool_bytes(&store->pool), 2000));
    cr_expect(eq(u64, store_version(store, &key), version));
    cr_expect(store_ok(store));
    store_free(store);
}

/* With one slot, the other keys are in further tables of its directory. */
static void
expire_beside_a_huge_hash(uint32_t slots, uint32_t keys)
{
    struct store *store = make_store(slots, true);
    char name[16];
    uint32_t i;

    write_fields(store, 0, 20 * FIELDS, DUE, WALL);
    write_fields(store, 20 * FIELDS, 1, 0, WALL);
    for (i = 0; i < keys; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "%u", i);
        key = make_key(store, 0, name);
        put_text(store, name, "v", WALL);
        cr_assert(store_set_expiry(store, &key, LATER + 500, WALL) == ERR_OK);
    }
    (void)store_expire(store, BUDGET, LATER);
    for (i = 0; i < 100; i++)
        (void)store_expire(store, BUDGET, LATER + 1000);
    cr_expect(eq(u64, store_count(store, 0), 1));
    cr_expect(gt(u32, stored_count(store), FIELDS), "it is still being freed");
    while (store_expire(store, 100 * BUDGET, LATER + 1000))
        ;
    cr_expect(eq(u32, stored_count(store), 1));
    store_free(store);
}

CASE(field_expiry, a_huge_hash_does_not_delay_other_keys)
{
    expire_beside_a_huge_hash(16, 200);
    expire_beside_a_huge_hash(1, 3000);
}

CASE(field_expiry, hashes_in_one_table_all_make_progress)
{
    struct store *store = with_fields(make_store(1, true));

    write_hash(store, "other", LIVE, 1, 0, WALL);
    write_hash(store, "other", 0, FIELDS, DUE, WALL);
    cr_expect(store_expire(store, BUDGET, LATER));
    cr_expect(lt(u32, count_of(store, "h"), FIELDS));
    cr_expect(lt(u32, count_of(store, "other"), FIELDS));
    store_free(store);
}

CASE(field_expiry, owners_wait_for_the_skew_and_free_late_arrivals)
{
    struct store *a = with_fields(ring_store(1, 1)), *b = ring_store(1, 2);
    struct store *whole = with_fields(ring_store(1, 1));
    struct store_key key = make_key(a, 0, "h");

    (void)expire(a, DUE + SKEW);
    cr_expect(eq(u32, stored_count(a), FIELDS + 1));
    (void)expire(a, LATER);
    cr_expect(eq(u32, stored_count(a), 1));
    cr_expect(eq(u64, a->slots[0].digest, whole->slots[0].digest));
    /* as in a pull, or a replay of the log */
    (void)expire(b, LATER);
    whole->is_held = true;
    cr_assert(copy_key(whole, b, "h", LATER, NULL) == STORE_STORED);
    (void)copy_key(whole, a, "h", LATER, NULL);
    cr_expect(eq(u64, contents_digest(b, &key, LATER),
                 contents_digest(a, &key, LATER)));
    (void)expire(b, LATER);
    cr_expect(stored_count(a) == 1 && stored_count(b) == 1);
    store_free(a);
    store_free(b);
    store_free(whole);
}

CASE(field_expiry, one_clock_that_jumps_ahead_frees_nothing)
{
    struct store *store = with_fields(ring_store(1, 1));

    (void)store_expire(store, BUDGET, LATER);
    store_confirm_time(store, DUE);
    (void)store_expire(store, BUDGET, LATER);
    cr_expect(eq(u32, stored_count(store), FIELDS + 1));
    (void)expire(store, LATER);
    cr_expect(eq(u32, stored_count(store), 1));
    store_free(store);
}

CASE(field_expiry, an_older_concurrent_write_does_not_return)
{
    struct store *a = ring_store(1, 1), *b = ring_store(1, 2);
    struct write_context context = {.mode = CHANGE_UNFENCED};
    struct store_key key = make_key(a, 0, "h");

    write_fields(a, LIVE, 1, 0, WALL);
    cr_assert(copy_key(a, b, "h", WALL, NULL) == STORE_STORED);
    store_set_write_context(a, 0, &context);
    store_set_write_context(b, 0, &context);
    write_fields(b, 0, 1, 0, WALL + 1);
    write_fields(a, 0, 1, DUE, WALL + 2);
    (void)expire(a, LATER);
    cr_assert(eq(u32, stored_count(a), 1));
    (void)copy_key(b, a, "h", LATER, NULL);
    (void)copy_key(a, b, "h", LATER, NULL);
    cr_expect(stored_count(a) == 1 && stored_count(b) == 1);
    cr_expect(eq(u64, store_version(a, &key), store_version(b, &key)));
    store_free(a);
    store_free(b);
    write_context_deinit(&context);
}

/* One of a primary and a follower has freed the fields when a write comes. */
static void
write_between(enum change_mode mode, uint32_t freed, bool empties)
{
    struct store *stores[2] = {with_fields(ring_store(1, 1)),
                               with_fields(ring_store(1, 1))};
    struct write_context context = {.mode = mode};
    struct store_key key = make_key(stores[0], 0, "h");
    uint32_t i;

    (void)expire(stores[freed], LATER);
    store_set_write_context(stores[0], 0, &context);
    write_fields(stores[0], empties ? LIVE : 0, 1, empties ? -1 : 0, LATER);
    cr_assert(collection_changes_apply(stores[1], &key,
                                       buf_bytes(&context.bytes),
                                       LATER) == STORE_STORED);
    for (i = 0; i < 2; i++) {
        cr_expect(empties == (contents_digest(stores[i], &key, LATER) == 0));
        (void)expire(stores[i], LATER + 1000);
    }
    for (i = 0; empties && i < 2; i++)
        (void)copy_key(stores[i], stores[1 - i], "h", LATER + 1000, NULL);
    cr_expect(eq(u64, stores[0]->slots[0].digest, stores[1]->slots[0].digest),
              "mode %u, freed on %u, empties %u", mode, freed, empties);
    for (i = 0; i < 2; i++) {
        if (!empties) cr_expect(eq(u32, stored_count(stores[i]), 2));
        cr_expect(store_ok(stores[i]));
        store_free(stores[i]);
    }
    write_context_deinit(&context);
}

CASE(field_expiry, owners_converge_whichever_has_freed_them)
{
    uint32_t mode, i;

    for (mode = CHANGE_FENCED; mode <= CHANGE_UNSHIELDED; mode++) {
        for (i = 0; i < 4; i++)
            write_between(mode, i % 2, i / 2);
    }
}

/* Each side sends its record before it gets the other's. */
CASE(field_expiry, a_tombstone_and_an_emptied_hash_do_not_swap)
{
    struct store *a = ring_store(1, 1), *b = ring_store(1, 2);
    struct store_key key = make_key(a, 0, "h");
    struct buf from_a, from_b;
    struct collection emptied;
    struct overlay *overlay;
    struct stamp floor = store_mint(a, 0, WALL);
    uint64_t digest;

    put_text(a, "h", "v", WALL);
    cr_assert(store_delete(a, &key, WALL));
    digest = store_digest(a, 0);
    layout_init(&emptied, store_pool(b), TYPE_HASH);
    emptied.stamp = store_newest(a, &key);
    overlay = overlay_ensure(&emptied); /* it once absorbed a deletion */
    overlay->floor = overlay->newest = overlay->unmarked = floor;
    cr_assert(overwrite_collection(b, &key, &emptied));
    layout_deinit(&emptied);
    cr_assert(ne(u64, store_digest(b, 0), digest));
    from_a = record_bytes_of(a, &key, WALL);
    from_b = record_bytes_of(b, &key, WALL);
    cr_expect(merge_bytes(a, buf_bytes(&from_b), WALL, NULL) == STORE_COVERED);
    cr_expect(merge_bytes(b, buf_bytes(&from_a), WALL, NULL) == STORE_STORED);
    cr_expect(store_digest(a, 0) == digest && store_digest(b, 0) == digest);
    buf_deinit(&from_a);
    buf_deinit(&from_b);
    store_free(a);
    store_free(b);
}

static bool
needs_no_traces(void *context, uint32_t slot)
{
    (void)context;
    (void)slot;
    return false;
}

CASE(field_expiry, a_volatile_policy_spares_the_hint_of_a_hash_without_a_ttl)
{
    struct store *keys = ring_store(1, 1);
    struct hint_store hints = {.store = ring_store(1, 1)};
    const struct hint_eviction eviction = {.needs_traces = needs_no_traces,
                                           .wall_ms = WALL};

    store_limit(keys, 0, POLICY_VOLATILE_LRU);
    write_fields(hints.store, 0, 2, DUE, WALL);
    hints.max_bytes = hint_store_bytes(&hints);
    cr_expect(!hint_store_make_room(&hints, keys, 1, &eviction));
    cr_expect(store_count(hints.store, 0) == 1);
    store_free(hints.store);
    store_free(keys);
}

CASE(field_expiry, a_volatile_policy_keeps_a_late_hash_without_a_ttl)
{
    struct store *from = ring_store(1, 1), *to = ring_store(1, 2);
    struct cell cell = {.key = make_key(to, 0, "h")};
    struct wire_reader reader;
    struct buf bytes;

    store_limit(to, 0, POLICY_VOLATILE_LRU);
    write_fields(from, 0, 2, DUE, WALL);
    bytes = record_bytes_of(from, &cell.key, WALL);
    reader = wire_reader(buf_bytes(&bytes));
    cr_assert(record_read(&reader, &cell.record));
    cell.oldest = cell.record.stamp;
    shed_load_through(to, 0, store_mint(to, 0, WALL + 10));
    cr_assert(cell_join_at_primary(to, &cell, STAMP_NEVER, WALL + 10));
    cr_expect(shed_stats(to).late_evicted == 0);
    cr_expect(shed_stats(to).late_kept == 1);
    buf_deinit(&bytes);
    store_free(from);
    store_free(to);
}
