/*
 * Three owners write to one map during a partition. In whatever order their
 * copies are then merged, the result is the same, and for each element it is
 * the last write.
 */
#include "base/rng.h"
#include "collections.h"
#include "storage/store/collections/collection_changes.h"
#include "storage/store/collections/collection_merge.h"
#include "storage/store/write_context.h"
#include "support/case.h"
#include "support/scaled.h"

#include <stdio.h>

enum { OWNERS = 3, NAMES_MAX = 300, ABSENT = 0 };

enum trouble {
    SHIELDED = 1, /* owner 0 keeps a full tenure */
    DELETES = 2,
    OVERWRITES = 4, /* by strings; only convergence is checked */
    EXCHANGES = 8,  /* the partition leaks */
};

struct world {
    struct store *stores[OWNERS];
    struct write_context contexts[OWNERS];
    struct store_key key;
    struct rng rng;
    enum value_type type;
    uint32_t names, trouble;
    int64_t wall_ms;
    uint32_t last[NAMES_MAX]; /* the value of each name's last write */
};

static uint32_t
roll(struct world *world, uint32_t bound)
{
    return (uint32_t)rng_below(&world->rng, bound);
}

static struct element
element_of(const struct world *world, uint32_t name, uint32_t value,
           char room[2][16])
{
    struct element element = {.value = BYTES_LIT("")};

    (void)snprintf(room[0], 16, "name%u", name);
    (void)snprintf(room[1], 16, "%u", value);
    element.name = bytes_str(room[0]);
    if (world->type == TYPE_HASH) element.value = bytes_str(room[1]);
    if (world->type == TYPE_ZSET) element.score = value;
    return element;
}

static void
write_name(struct world *world, uint32_t owner, uint32_t name, uint32_t value)
{
    struct store *store = world->stores[owner];
    char room[2][16];
    struct element element = element_of(world, name, value, room);
    struct collection_edit edit;
    struct collection *map;

    world->wall_ms++;
    if (value == ABSENT &&
        store_get(store, &world->key, STORE_NO_TOUCH, world->wall_ms) == NULL)
        return;
    map = edit_begin(&edit, store, &world->key, world->type, world->wall_ms);
    if (map == NULL) return;
    write_context_reset(&world->contexts[owner]);
    if (value == ABSENT) {
        (void)collection_remove(map, element.name);
    } else {
        (void)collection_put(map, &element);
    }
    edit_commit(&edit, store);
    world->last[name] = value;
}

static enum store_outcome
copy(struct world *world, struct store *from, struct store *to)
{
    enum store_outcome outcome = copy_key(from, to, "k", world->wall_ms, NULL);

    cr_assert(outcome <= STORE_BEATEN);
    return outcome;
}

static void
begin(struct world *world, uint64_t seed, uint32_t trouble)
{
    uint32_t i;

    *world = (struct world){.rng = {seed},
                            .type = TYPE_HASH + seed % 3,
                            .names = seed % 10 == 0 ? NAMES_MAX : 5,
                            .trouble = trouble,
                            .wall_ms = WALL};
    for (i = 0; i < OWNERS; i++) {
        world->stores[i] = ring_store(1, i + 1);
        store_set_write_context(world->stores[i], 0, &world->contexts[i]);
    }
    world->key = make_key(world->stores[0], 0, "k");
    for (i = 0; i < world->names; i++) {
        if (roll(world, 3) > 0) write_name(world, 0, i, 1);
    }
    for (i = 1; i < OWNERS; i++)
        (void)copy(world, world->stores[0], world->stores[i]);
}

static void
end(struct world *world)
{
    uint32_t i;

    for (i = 0; i < OWNERS; i++) {
        cr_assert(store_ok(world->stores[i]));
        store_free(world->stores[i]);
        write_context_deinit(&world->contexts[i]);
    }
}

static void
split(struct world *world)
{
    uint32_t i;

    for (i = 0; i < OWNERS; i++)
        world->contexts[i].mode = CHANGE_UNFENCED;
    if (world->trouble & SHIELDED) world->contexts[0].mode = CHANGE_MARKED;
}

static void
act(struct world *world)
{
    uint32_t owner = roll(world, OWNERS), choice = roll(world, 12);
    struct store *store = world->stores[owner];

    if (choice == 0 && (world->trouble & DELETES)) {
        if (store_version(store, &world->key) == 0) return;
        (void)store_delete(store, &world->key, ++world->wall_ms);
        memset(world->last, 0, sizeof(world->last));
    } else if (choice == 1 && (world->trouble & OVERWRITES)) {
        put_text(store, "k", "text", ++world->wall_ms);
    } else if (choice <= 3 && (world->trouble & EXCHANGES)) {
        (void)copy(world, world->stores[roll(world, OWNERS)], store);
    } else {
        write_name(world, owner, roll(world, world->names),
                   roll(world, 3) == 0 ? ABSENT : 2 + roll(world, 1000));
    }
}

static bool
has_last_writes(struct world *world, struct store *store)
{
    const struct object *object =
        store_get(store, &world->key, STORE_NO_TOUCH, world->wall_ms);
    struct collection_view view;
    const struct collection *map =
        object != NULL && object_is_collection(object)
            ? collection_view_open(&view, store, object)
            : collection_view_empty(&view, store, world->type);
    bool is_right = true;
    uint32_t i;

    for (i = 0; i < world->names && is_right; i++) {
        char room[2][16];
        struct element got, want = element_of(world, i, world->last[i], room);

        if (!collection_find(map, want.name, &got)) {
            is_right = world->last[i] == ABSENT;
            continue;
        }
        is_right =
            world->last[i] != ABSENT &&
            (world->type != TYPE_ZSET || got.score == want.score) &&
            (world->type != TYPE_HASH || bytes_equal(got.value, want.value));
    }
    collection_view_close(&view);
    return is_right;
}

static bool
are_equal(struct world *world, struct store *a, struct store *b)
{
    return store_digest(a, 0) == store_digest(b, 0) &&
           contents_digest(a, &world->key, world->wall_ms) ==
               contents_digest(b, &world->key, world->wall_ms);
}

/* Each of the six orders, into a fresh store, and each copy a second time. */
static void
check_orders(struct world *world, uint64_t seed)
{
    static const uint8_t orders[][OWNERS] = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2},
                                             {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
    struct store *first = NULL;
    uint32_t order, i;

    for (order = 0; order < ARRAY_LEN(orders); order++) {
        struct store *store = ring_store(1, 9);
        uint64_t digest;

        for (i = 0; i < OWNERS; i++)
            (void)copy(world, world->stores[orders[order][i]], store);
        digest = store_digest(store, 0);
        for (i = 0; i < OWNERS; i++)
            (void)copy(world, world->stores[i], store);
        cr_assert(store_digest(store, 0) == digest, "seed %d", (int)seed);
        cr_assert(has_last_writes(world, store), "seed %d", (int)seed);
        if (first == NULL) {
            first = store;
            continue;
        }
        cr_assert(are_equal(world, first, store), "seed %d", (int)seed);
        store_free(store);
    }
    store_free(first);
}

static void
heal(struct world *world, uint64_t seed)
{
    uint32_t i;

    for (i = 0; i < 2 * OWNERS * OWNERS; i++)
        (void)copy(world, world->stores[i % OWNERS],
                   world->stores[i / OWNERS % OWNERS]);
    for (i = 1; i < OWNERS; i++) {
        cr_assert(are_equal(world, world->stores[0], world->stores[i]),
                  "seed %d", (int)seed);
    }
}

static void
run(uint32_t trouble)
{
    uint64_t many = is_release_run() ? 20000 : 4000;
    uint64_t seeds = is_full_run() ? SCALED(many, 300) : SCALED(600, 100), seed;

    for (seed = 1; seed <= seeds; seed++) {
        struct world world;
        uint32_t steps;

        begin(&world, seed, trouble);
        split(&world);
        for (steps = 1 + roll(&world, 24); steps > 0; steps--)
            act(&world);
        if (!(trouble & OVERWRITES)) check_orders(&world, seed);
        heal(&world, seed);
        cr_assert(has_last_writes(&world, world.stores[0]) ||
                      (trouble & OVERWRITES),
                  "seed %d", (int)seed);
        end(&world);
    }
}

CASE(collections, unfenced_writes_merge_by_element)
{
    run(0);
    run(EXCHANGES);
}

FULL_CASE(collections, unfenced_writes_merge_with_those_of_a_full_tenure)
{
    run(SHIELDED);
    run(SHIELDED | EXCHANGES);
}

CASE(collections, a_deletion_removes_what_was_written_before_it)
{
    run(DELETES);
    run(DELETES | EXCHANGES);
}

FULL_CASE(collections, a_deletion_also_removes_writes_of_a_full_tenure)
{
    run(SHIELDED | DELETES);
    run(SHIELDED | DELETES | EXCHANGES);
}

CASE(collections, owners_converge_when_a_map_is_overwritten)
{
    run(DELETES | OVERWRITES | EXCHANGES);
    run(SHIELDED | DELETES | OVERWRITES | EXCHANGES);
}

CASE(collections, a_map_created_after_a_flush_keeps_older_elements_out)
{
    struct world world;

    begin(&world, 30, 0);
    world.contexts[1].mode = CHANGE_UNFENCED;
    write_name(&world, 1, 0, 7);
    world.wall_ms++;
    store_raise_floor(world.stores[0], 0, 0,
                      store_mint(world.stores[0], 0, world.wall_ms),
                      world.wall_ms);
    write_name(&world, 0, 1, 7);
    (void)copy(&world, world.stores[0], world.stores[1]);
    cr_expect(contents_digest(world.stores[0], &world.key, world.wall_ms) ==
              contents_digest(world.stores[1], &world.key, world.wall_ms));
    end(&world);
}

static struct buf
captured_write(struct world *world, uint32_t name)
{
    struct buf changes = {0};

    write_name(world, 0, name, 7);
    buf_must_add(&changes, world->contexts[0].bytes.data,
                 world->contexts[0].bytes.used);
    return changes;
}

CASE(collections, a_run_of_change_sets_applies_up_to_its_first_gap)
{
    struct world world;
    struct buf whole = {0}, gapped = {0};
    uint64_t before_gap = 0;

    begin(&world, 30, 0);
    for (uint32_t i = 0; i < 20; i++) {
        struct buf one;

        if (i == 10)
            before_gap =
                contents_digest(world.stores[0], &world.key, world.wall_ms);
        one = captured_write(&world, i);
        buf_must_add(&whole, one.data, one.used);
        if (i != 10) buf_must_add(&gapped, one.data, one.used);
        buf_deinit(&one);
    }
    cr_expect(collection_changes_apply(world.stores[2], &world.key,
                                       buf_bytes(&gapped),
                                       world.wall_ms) == STORE_LACKING);
    cr_expect(contents_digest(world.stores[2], &world.key, world.wall_ms) ==
              before_gap);
    for (uint32_t i = 1; i < OWNERS; i++) {
        cr_expect(collection_changes_apply(world.stores[i], &world.key,
                                           buf_bytes(&whole),
                                           world.wall_ms) == STORE_STORED);
        cr_expect(are_equal(&world, world.stores[0], world.stores[i]));
    }
    buf_deinit(&whole);
    buf_deinit(&gapped);
    end(&world);
}

CASE(collections, a_change_set_applies_only_to_its_base)
{
    struct world world;
    struct buf first, second;
    struct store *owner, *empty = ring_store(1, 9);

    begin(&world, 30, 0);
    owner = world.stores[1];
    first = captured_write(&world, 1);
    second = captured_write(&world, 2);
    cr_expect(first.used < 50);
    cr_expect(collection_changes_apply(empty, &world.key, buf_bytes(&first),
                                       world.wall_ms) == STORE_LACKING);
    cr_expect(collection_changes_apply(owner, &world.key, buf_bytes(&second),
                                       world.wall_ms) == STORE_LACKING);
    cr_expect(collection_changes_apply(owner, &world.key, buf_bytes(&first),
                                       world.wall_ms) == STORE_STORED);
    cr_expect(collection_changes_apply(owner, &world.key, buf_bytes(&second),
                                       world.wall_ms) == STORE_STORED);
    cr_expect(collection_changes_apply(owner, &world.key, buf_bytes(&first),
                                       world.wall_ms) == STORE_COVERED);
    cr_expect(are_equal(&world, world.stores[0], owner));
    cr_expect(store_count(empty, 0) == 0);
    buf_deinit(&first);
    buf_deinit(&second);
    store_free(empty);
    end(&world);
}
