#include "base/rng.h"
#include "redis/script/functions.h"
#include "support/case.h"

#include <stdio.h>

enum { REPLICAS = 3, CHANGES = 40 };

static void
merge_from(struct catalog *to, struct catalog *from)
{
    struct buf all = {0};

    catalog_encode(from, &all);
    cr_assert(catalog_merge(to, buf_bytes(&all)));
    buf_deinit(&all);
}

/* A NULL value deletes. */
static void
apply(struct catalog *catalog, struct bytes name, const struct bytes *value,
      int64_t wall_ms)
{
    struct buf change = {0};

    if (value != NULL) {
        catalog_put(catalog, &change, CATALOG_FUNCTIONS, name, *value, wall_ms);
    } else {
        catalog_delete(catalog, &change, CATALOG_FUNCTIONS, name, wall_ms);
    }
    cr_assert(catalog_merge(catalog, buf_bytes(&change)));
    buf_deinit(&change);
}

static size_t
live_count(struct catalog *catalog)
{
    size_t count;
    struct catalog_record **list =
        catalog_list(catalog, CATALOG_FUNCTIONS, &count);

    for (size_t i = 0; i < count; i++)
        catalog_release(list[i]);
    mem_free(list);
    return count;
}

CASE(catalog, replicas_converge_whatever_the_order_and_the_clocks)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct rng rng = {seed};
        struct catalog *all[REPLICAS], *forward = catalog_new(),
                                       *back = catalog_new();

        for (int i = 0; i < REPLICAS; i++)
            all[i] = catalog_new();
        for (int i = 0; i < CHANGES; i++) {
            struct catalog *here = all[rng_below(&rng, REPLICAS)];
            struct bytes name = bytes_of(&"abcd"[rng_below(&rng, 4)], 1);
            struct bytes value = bytes_of(&i, sizeof(i));
            uint64_t kind = rng_below(&rng, 20);

            if (kind == 0) name.size = 0;
            apply(here, name, kind < 6 ? NULL : &value,
                  (int64_t)rng_below(&rng, 30));
            if (kind % 4 == 1) merge_from(here, all[rng_below(&rng, REPLICAS)]);
        }
        for (int i = 0; i < REPLICAS; i++) {
            merge_from(forward, all[i]);
            merge_from(back, all[REPLICAS - 1 - i]);
        }
        cr_assert(eq(u64, catalog_digest(forward), catalog_digest(back)));
        for (int i = 0; i < REPLICAS; i++) {
            merge_from(all[i], back);
            cr_assert(eq(u64, catalog_digest(all[i]), catalog_digest(forward)));
            catalog_free(all[i]);
        }
        catalog_free(forward);
        catalog_free(back);
    }
}

CASE(catalog, a_change_outranks_what_it_saw_despite_a_slow_clock)
{
    struct catalog *fast = catalog_new(), *slow = catalog_new();

    apply(fast, BYTES_LIT("a"), &BYTES_LIT("1"), 5000);
    merge_from(slow, fast);
    apply(slow, BYTES_LIT(""), NULL, 10);
    merge_from(slow, fast);
    cr_expect(eq(sz, live_count(slow), 0));
    apply(slow, BYTES_LIT("b"), &BYTES_LIT("2"), 10);
    merge_from(fast, slow);
    cr_expect(eq(sz, live_count(fast), 1));
    catalog_free(fast);
    catalog_free(slow);
}

CASE(catalog, a_joining_node_deletes_and_replaces_nothing)
{
    struct catalog *ring = catalog_new(), *joining = catalog_new();
    uint64_t digest;

    apply(ring, BYTES_LIT("a"), &BYTES_LIT("ring"), 10);
    digest = catalog_digest(ring);
    apply(joining, BYTES_LIT(""), NULL, 20);
    apply(joining, BYTES_LIT("a"), &BYTES_LIT("own"), 30);
    catalog_demote(joining);
    merge_from(ring, joining);
    cr_expect(eq(u64, catalog_digest(ring), digest));
    cr_expect(eq(sz, live_count(joining), 1));
    catalog_free(ring);
    catalog_free(joining);
}

CASE(catalog, its_size_is_bounded)
{
    enum { HALF = CATALOG_BYTES_MAX / 2 };
    struct catalog *catalog = catalog_new();
    struct bytes half = bytes_of(mem_must_zero(HALF), HALF);
    struct buf change = {0};

    (void)catalog_allow_trims(catalog, UINT64_MAX, UINT64_MAX);
    for (int i = 0; i < CATALOG_TOMBSTONES_KEPT + 100; i++)
        catalog_delete(catalog, &change, CATALOG_FUNCTIONS,
                       bytes_of(&i, sizeof(i)), 1);
    cr_assert(catalog_merge(catalog, buf_bytes(&change)));
    change.used = 0;
    catalog_encode(catalog, &change);
    cr_expect(eq(sz, change.used, CATALOG_TOMBSTONES_KEPT * 16 + 12));
    apply(catalog, BYTES_LIT("a"), &half, 1);
    for (int is_replaced = 0; is_replaced < 2; is_replaced++) {
        change.used = 0;
        catalog_put(catalog, &change, CATALOG_FUNCTIONS,
                    bytes_str(is_replaced ? "a" : "b"), half, 1);
        cr_expect(catalog_has_room(catalog, buf_bytes(&change)) == is_replaced);
    }
    mem_free((void *)half.data);
    buf_deinit(&change);
    catalog_free(catalog);
}

CASE(catalog, a_damaged_file_is_refused)
{
    struct catalog *catalog = catalog_new();
    struct buf file = {0};
    struct bytes records;

    apply(catalog, BYTES_LIT("a"), &BYTES_LIT("value"), 258);
    catalog_encode_file(catalog, &file);
    cr_assert(catalog_decode_file(buf_bytes(&file), &records));
    cr_expect(
        bytes_equal(records, BYTES_LIT("\1\0\2\1\0\0\0\0\0\0\1a\5value")));
    for (size_t i = 0; i < file.used; i++) {
        cr_expect_not(catalog_decode_file(bytes_of(file.data, i), &records));
        file.data[i] ^= 4;
        cr_expect_not(catalog_decode_file(buf_bytes(&file), &records));
        file.data[i] ^= 4;
    }
    buf_deinit(&file);
    catalog_free(catalog);
}

static void
outlast_tombstones(struct catalog *catalog, int64_t wall_ms)
{
    struct buf change = {0};

    (void)catalog_allow_trims(catalog, UINT64_MAX, UINT64_MAX);
    for (int i = 0; i < CATALOG_TOMBSTONES_KEPT; i++)
        catalog_delete(catalog, &change, CATALOG_FUNCTIONS,
                       bytes_of(&i, sizeof(i)), wall_ms);
    cr_assert(catalog_merge(catalog, buf_bytes(&change)));
    buf_deinit(&change);
}

CASE(catalog, a_deletion_outlasts_its_tombstone_whoever_asks_first)
{
    for (int ring_asks = 0; ring_asks < 2; ring_asks++) {
        struct catalog *ring = catalog_new(), *absent = catalog_new();

        apply(ring, BYTES_LIT("kept"), &BYTES_LIT("v"), 10);
        apply(ring, BYTES_LIT("deleted"), &BYTES_LIT("v"), 20);
        merge_from(absent, ring);
        apply(ring, BYTES_LIT("deleted"), NULL, 30);
        outlast_tombstones(ring, 40);
        apply(absent, BYTES_LIT("from its files"), &BYTES_LIT("v"), 50);
        if (ring_asks) merge_from(ring, absent);
        merge_from(absent, ring);
        merge_from(ring, absent);
        cr_expect(eq(sz, live_count(ring), 2));
        cr_expect(eq(u64, catalog_digest(ring), catalog_digest(absent)));
        catalog_free(ring);
        catalog_free(absent);
    }
}

CASE(catalog, a_new_node_brings_old_records_until_the_ring_adopts_them)
{
    struct catalog *ring = catalog_new(), *joining = catalog_new();
    struct buf change = {0};

    apply(ring, BYTES_LIT("old"), &BYTES_LIT("v"), 10);
    apply(ring, BYTES_LIT("gone"), NULL, 20);
    outlast_tombstones(ring, 30);
    apply(joining, BYTES_LIT("brought"), &BYTES_LIT("v"), 5);
    apply(joining, BYTES_LIT("gone"), NULL, 9000);
    outlast_tombstones(joining, 9000);
    catalog_demote(joining);
    merge_from(ring, joining);
    merge_from(joining, ring);
    cr_expect(eq(sz, live_count(joining), 2));
    catalog_put_adopted(ring, &change);
    cr_assert(catalog_merge(ring, buf_bytes(&change)));
    merge_from(joining, ring);
    apply(ring, BYTES_LIT("brought"), NULL, 20000);
    outlast_tombstones(ring, 30000);
    merge_from(ring, joining);
    cr_expect(eq(sz, live_count(ring), 1));
    buf_deinit(&change);
    catalog_free(ring);
    catalog_free(joining);
}

/* Tombstone number i gets the version i. */
CASE(catalog, tombstones_wait_for_the_members_and_then_count_as_names)
{
    enum { DELETED = CATALOG_TOMBSTONES_MAX + CATALOG_RECORDS_MAX };
    struct catalog *catalog = catalog_new();
    struct buf change = {0};

    for (int i = 0; i < DELETED; i++)
        catalog_delete(catalog, &change, CATALOG_FUNCTIONS,
                       bytes_of(&i, sizeof(i)), 1);
    cr_assert(catalog_merge(catalog, buf_bytes(&change)));
    change.used = 0;
    catalog_put(catalog, &change, CATALOG_FUNCTIONS, BYTES_LIT("new"),
                BYTES_LIT("v"), 1);
    cr_expect_not(catalog_has_room(catalog, buf_bytes(&change)));
    cr_expect(eq(u64, catalog_floor(catalog, CATALOG_TRIMMED), 0));
    cr_expect(catalog_allow_trims(catalog, 0, 100));
    cr_expect(eq(u64, catalog_floor(catalog, CATALOG_TRIMMED), 100));
    cr_expect(catalog_has_room(catalog, buf_bytes(&change)));
    cr_expect_not(catalog_allow_trims(catalog, 0, DELETED));
    cr_expect(eq(u64, catalog_floor(catalog, CATALOG_TRIMMED),
                 DELETED - CATALOG_TOMBSTONES_MAX));
    cr_expect_not(catalog_allow_trims(catalog, DELETED, DELETED));
    cr_expect(eq(u64, catalog_floor(catalog, CATALOG_TRIMMED),
                 DELETED - CATALOG_TOMBSTONES_KEPT));
    buf_deinit(&change);
    catalog_free(catalog);
}
