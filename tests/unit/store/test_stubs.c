/* Stubs: entries whose values only other owners keep. */
#include "base/rng.h"
#include "ring.h"
#include "storage/store/overwrite.h"
#include "storage/store/stubs.h"
#include "support/case.h"
#include "support/scaled.h"

#include <stdio.h>

enum { SLOTS = 1, STORES = 3, KEYS = 6, WAYS = SCALED(2000, 400), ROUNDS = 4 };

/* Keys that begin with a digit have so many copies. */
static uint32_t
copies_by_name(const void *self, struct bytes name)
{
    (void)self;
    return name.data[0] >= '0' && name.data[0] <= '9'
               ? (uint32_t)(name.data[0] - '0') << STORE_RULE_COPIES_SHIFT
               : 0;
}

static struct store *
lean_store(uint32_t node)
{
    static const struct store_rules rules = {copies_by_name, NULL};
    struct store *store = ring_store(SLOTS, node);

    store_set_rules(store, &rules);
    return store;
}

static bool
is_stub(struct store *store, const char *name)
{
    struct store_key key = make_key(store, 0, name);

    return store_is_stub(store, &key);
}

struct findings {
    struct value_id ids[KEYS];
    uint32_t count;
    bool wants_stubs;
};

static void
note_value(void *context, const struct lean_value *value)
{
    struct findings *findings = context;

    if (value->is_stub == findings->wants_stubs)
        findings->ids[findings->count++] = value->id;
}

static struct findings
scan_slot(struct store *store, uint32_t rank, uint32_t least, bool wants_stubs)
{
    struct findings findings = {.wants_stubs = wants_stubs};
    const struct stub_scan scan = {rank, least, WALL, note_value, &findings};
    uint64_t cursor = 0;

    do {
        (void)stubs_scan(store, 0, &cursor, &scan);
    } while (cursor != 0);
    return findings;
}

/* Return how many values were replaced. */
static uint32_t
thin(struct store *store, uint32_t rank, uint32_t least)
{
    struct findings surplus = scan_slot(store, rank, least, false);

    for (uint32_t i = 0; i < surplus.count; i++)
        cr_assert(stubs_thin(store, surplus.ids[i]));
    return surplus.count;
}

CASE(stubs, values_go_behind_the_owners_that_keep_them)
{
    struct store *store = lean_store(1);
    struct store_key key = make_key(store, 0, "1a");
    struct findings lacking;
    uint64_t digest;

    put_text(store, "1a", "some value", WALL);
    put_text(store, "2a", "some value", WALL);
    put_text(store, "1b", "short", WALL);
    put_text(store, "a", "some value", WALL);
    digest = store_digest(store, 0);
    cr_expect(eq(u32, thin(store, 0, 10), 0));
    cr_expect(eq(u32, thin(store, 1, 10), 1));
    cr_expect(is_stub(store, "1a") && !is_stub(store, "2a") &&
              !is_stub(store, "1b") && !is_stub(store, "a"));
    cr_expect(eq(u64, store_digest(store, 0), digest),
              "it is the same version");
    cr_expect(eq(u32, scan_slot(store, 1, 10, true).count, 0));
    lacking = scan_slot(store, 0, 10, true);
    cr_assert(eq(u32, lacking.count, 1));
    cr_expect(eq(u64, lacking.ids[0].hash, key.hash));
    cr_expect(not(stubs_fill(store, lacking.ids[0], bytes_str("some VALUE"))));
    cr_expect(text_is(store, "1a", NULL, WALL));
    cr_expect(store_ok(store) && !store_scrub_slot(store, 0, NULL));
    cr_expect(stubs_lose(store, lacking.ids[0]));
    cr_expect(not(stubs_lose(store, lacking.ids[0])));
    cr_expect(store_ok(store) && !store_has_stubs(store));
    store_free(store);
}

CASE(stubs, the_same_version_with_its_value_makes_it_whole)
{
    struct store *a = lean_store(1), *b = lean_store(2), *c = lean_store(3);

    put_text(a, "1a", "some value", WALL);
    cr_assert(copy_key(a, b, "1a", WALL, NULL) == STORE_STORED);
    cr_assert(thin(b, 1, 1) == 1);
    cr_expect(copy_key(b, c, "1a", WALL, NULL) == STORE_STORED);
    cr_expect(is_stub(c, "1a"));
    cr_expect(copy_key(b, a, "1a", WALL, NULL) == STORE_COVERED);
    cr_expect(text_is(a, "1a", "some value", WALL));
    cr_expect(copy_key(a, c, "1a", WALL, NULL) == STORE_COVERED);
    cr_expect(text_is(c, "1a", "some value", WALL));
    cr_expect(eq(u64, store_digest(a, 0), store_digest(c, 0)));
    cr_expect(store_ok(a) && store_ok(b) && store_ok(c));
    store_free(a);
    store_free(b);
    store_free(c);
}

static void
overwrite_from(struct store *from, struct store *to, const char *name)
{
    struct store_key key = make_key(from, 0, name);
    struct record record;

    cr_assert(overwrite_export(from, key.slot, key.hash, &record));
    cr_assert(overwrite_key(to, &key, &record, WALL));
    cr_expect(eq(u64, store_digest(from, 0), store_digest(to, 0)));
    cr_expect(store_ok(to));
}

CASE(stubs, a_stub_overwrites_any_version_but_its_own)
{
    struct store *a = lean_store(1), *b = lean_store(2), *c = lean_store(3);
    struct store_key key = make_key(a, 0, "1a");

    put_text(c, "1a", "another value", WALL + 5);
    put_text(a, "1a", "some value", WALL);
    overwrite_from(a, b, "1a");
    cr_assert(thin(b, 1, 1) == 1);
    (void)!store_set_expiry(b, &key, WALL + 1000, WALL + 1);
    overwrite_from(b, a, "1a");
    cr_expect(text_is(a, "1a", "some value", WALL));
    overwrite_from(b, c, "1a");
    cr_expect(is_stub(c, "1a"));
    store_free(a);
    store_free(b);
    store_free(c);
}

CASE(stubs, a_write_before_the_last_expiry_merges_without_the_value)
{
    struct store *a = lean_store(1), *b = lean_store(2);
    struct store_key key = make_key(a, 0, "1a");

    put_text(a, "1a", "some value", WALL);
    cr_assert(thin(a, 1, 1) == 1);
    put_text(b, "1a", "later value", WALL + 1);
    (void)!store_set_expiry(a, &key, WALL + 1000, WALL + 2);
    cr_expect(copy_key(b, a, "1a", WALL + 3, NULL) != STORE_FULL);
    cr_expect(text_is(a, "1a", "later value", WALL + 3));
    cr_expect(text_is(a, "1a", NULL, WALL + 1001));
    store_free(a);
    store_free(b);
}

/* ---- whatever comes in whatever order ---- */

static void
write_some(struct rng *dice, struct store *store, const char *name,
           int64_t wall_ms)
{
    struct store_key key = make_key(store, 0, name);
    struct object *object = store_get(store, &key, STORE_HEAD, wall_ms);
    char text[32];

    switch (rng_below(dice, 6)) {
    case 0: (void)store_delete(store, &key, wall_ms); break;
    case 1:
        if (object != NULL)
            (void)!store_set_expiry(
                store, &key, wall_ms + (int64_t)rng_below(dice, 3000), wall_ms);
        break;
    case 2: /* as INCR does, to what is a number, or not there */
        if (object == NULL || object_is_counter(object))
            (void)!store_add(store, &key, 1, wall_ms);
        break;
    default:
        (void)snprintf(text, sizeof(text), "value %u",
                       (unsigned)rng_below(dice, 1000));
        put_text(store, name, text, wall_ms);
        break;
    }
}

static void
exchange(struct store *stores[STORES], uint32_t key_count, int64_t wall_ms)
{
    uint32_t from, to, k, round;

    for (round = 0; round < ROUNDS; round++) {
        for (to = 0; to < STORES; to++) /* what has expired ends */
            store_tick(stores[to], 0, 100, wall_ms);
        for (from = 0; from < STORES; from++) {
            for (to = 0; to < STORES; to++) {
                for (k = 0; k < key_count; k++) {
                    char name[4];

                    (void)snprintf(name, sizeof(name), "1%c", 'a' + (int)k);
                    if (from != to)
                        (void)copy_key(stores[from], stores[to], name, wall_ms,
                                       NULL);
                }
            }
        }
    }
}

CASE(stubs, stores_agree_in_the_end_whatever_they_had_let_go)
{
    struct rng dice = {7};
    uint32_t way, step, i, thinned = 0;

    for (way = 0; way < WAYS; way++) {
        struct store *stores[STORES];
        int64_t wall_ms = WALL;
        char name[4];

        for (i = 0; i < STORES; i++)
            stores[i] = lean_store(i + 1);
        for (step = 0; step < 12; step++) {
            struct store *store = stores[rng_below(&dice, STORES)];

            (void)snprintf(name, sizeof(name), "1%c",
                           'a' + (int)rng_below(&dice, KEYS / 3));
            wall_ms += (int64_t)rng_below(&dice, 500);
            switch (rng_below(&dice, 4)) {
            case 0:
                (void)copy_key(stores[rng_below(&dice, STORES)], store, name,
                               wall_ms, NULL);
                break;
            case 1: /* the first one keeps all */
                (void)copy_key(store, stores[0], name, wall_ms, NULL);
                (void)copy_key(stores[0], store, name, wall_ms, NULL);
                if (store != stores[0] &&
                    store_digest(store, 0) == store_digest(stores[0], 0))
                    thinned += thin(store, 1, 1);
                break;
            default: write_some(&dice, store, name, wall_ms); break;
            }
        }
        wall_ms += 10000;
        exchange(stores, KEYS / 3, wall_ms);
        for (i = 0; i < STORES; i++) {
            cr_assert(store_ok(stores[i]), "way %u, store %u", way, i);
            cr_assert(store_digest(stores[i], 0) == store_digest(stores[0], 0),
                      "way %u, store %u", way, i);
        }
        for (i = 0; i < STORES; i++)
            store_free(stores[i]);
    }
    cr_expect(thinned > WAYS / 4, "%u values went", thinned);
}
