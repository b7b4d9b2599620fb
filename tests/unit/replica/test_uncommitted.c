/* The groups of uncommitted keys, and the references that stand for them. */
#include "world.h"

#include "replica/merge.h"
#include "replica/uncommitted.h"
#include "store/write_context.h"
#include "unit/repair/groups.h"

enum { KEYS = 24, SLOTS = 4, PICKED_MAX = 5 };

/* Keys of different slots share a hash. */
static struct key_version
version(uint32_t key, uint64_t stamp)
{
    return (struct key_version){
        key % SLOTS, key / SLOTS + 1, {stamp}, {stamp - 1}};
}

static uint32_t
tracked_in(const struct replica *replica, uint32_t slot)
{
    return atomic_load(&replica->under_way[slot].uncommitted);
}

/* ---- against a model ---- */

struct model {
    struct replica *replica;
    uint32_t group[KEYS]; /* a bit for each member; 0: not in a group */
    uint64_t written[KEYS], committed[KEYS], clock;
};

/* The distinct keys of one call. */
struct picked {
    struct key_version keys[PICKED_MAX];
    uint32_t count, bits;
};

static uint32_t
number_of(struct key_version key)
{
    return (uint32_t)(key.hash - 1) * SLOTS + key.slot;
}

static struct picked
pick(struct rng *rng, uint64_t stamp)
{
    struct picked picked = {0};

    for (uint64_t left = 1 + rng_below(rng, PICKED_MAX); left > 0; left--) {
        uint32_t key = (uint32_t)rng_below(rng, KEYS);

        if (picked.bits >> key & 1) continue;
        picked.bits |= 1u << key;
        picked.keys[picked.count++] = version(key, stamp);
    }
    return picked;
}

static uint32_t
closure(const struct model *model, uint32_t bits)
{
    uint32_t all = bits;

    for (uint32_t key = 0; key < KEYS; key++)
        if (bits >> key & 1) all |= model->group[key];
    return all;
}

static void
remove_keys(struct model *model, uint32_t bits)
{
    for (uint32_t key = 0; key < KEYS; key++)
        model->group[key] = bits >> key & 1 ? 0 : model->group[key] & ~bits;
}

static void
add(struct model *model, const struct picked *picked)
{
    uint32_t all = closure(model, picked->bits);

    uncommitted_add(model->replica, picked->keys, picked->count, WALL);
    for (uint32_t key = 0; key < KEYS; key++) {
        if ((all >> key & 1) == 0) continue;
        if (model->group[key] == 0) model->committed[key] = model->clock - 1;
        if (picked->bits >> key & 1) model->written[key] = model->clock;
        model->group[key] = all;
    }
}

static void
commit(struct model *model, const struct picked *picked)
{
    uint64_t stamp = picked->keys[0].newest.bits;

    uncommitted_commit(model->replica, picked->keys, picked->count, WALL);
    for (uint32_t i = 0; i < picked->count; i++) {
        uint32_t key = number_of(picked->keys[i]);

        model->committed[key] = max_u64(model->committed[key], stamp);
        if (stamp >= model->written[key]) remove_keys(model, 1u << key);
    }
}

static void
check_close(const struct model *model, const struct picked *picked,
            uint32_t most)
{
    struct key_version *keys = mem_must(picked->count * sizeof(*keys));
    uint32_t all = closure(model, picked->bits), found = 0;
    uint32_t count = picked->count, size = (uint32_t)__builtin_popcount(all);
    bool fits = size <= most;

    memcpy(keys, picked->keys, count * sizeof(*keys));
    cr_assert(uncommitted_is_closed(model->replica, keys, count) ==
              (all == picked->bits));
    cr_assert(uncommitted_close(model->replica, &keys, &count, most) == fits);
    cr_assert(count == (fits ? size : picked->count));
    for (uint32_t i = 0; i < count; i++) {
        found |= 1u << number_of(keys[i]);
        if (i + 1 == picked->count) cr_assert(found == picked->bits);
    }
    cr_assert(found == (fits ? all : picked->bits));
    mem_free(keys);
}

static bool
agrees(const struct model *model)
{
    uint32_t counts[SLOTS] = {0};
    bool is_same = true;

    for (uint32_t key = 0; key < KEYS; key++) {
        bool is_grouped = model->group[key] != 0;
        uint64_t stamp = model->committed[key];

        counts[key % SLOTS] += is_grouped;
        is_same &=
            !uncommitted_is_withheld(model->replica, version(key, stamp)) &&
            uncommitted_is_withheld(model->replica, version(key, stamp + 1)) ==
                is_grouped;
    }
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        is_same &= tracked_in(model->replica, slot) == counts[slot] &&
                   uncommitted_any(model->replica, slot) == (counts[slot] > 0);
    }
    return is_same;
}

static void
take_step(struct model *model, struct rng *rng)
{
    uint64_t choice = rng_below(rng, 16);
    uint64_t stamp =
        choice < 4 ? ++model->clock : model->clock - rng_below(rng, 8);
    struct picked picked = pick(rng, stamp);

    if (choice < 4) {
        add(model, &picked);
    } else if (choice < 11) {
        commit(model, &picked);
    } else if (choice < 15) {
        check_close(model, &picked, 1 + (uint32_t)rng_below(rng, KEYS));
    } else {
        uncommitted_dissolve(model->replica, picked.keys, picked.count);
        remove_keys(model, closure(model, picked.bits));
    }
}

CASE(uncommitted, random_calls_agree_with_a_model)
{
    for (uint32_t seed = 1; seed <= 20; seed++) {
        struct world *world = world_new(1, 1, 1, 1);
        struct model model = {.replica = world->nodes[1].replica, .clock = 10};
        struct rng rng = {seed};

        for (uint32_t step = 0; step < 500; step++) {
            take_step(&model, &rng);
            cr_assert(agrees(&model), "seed %u, step %u", seed, step);
        }
        world_free(world);
    }
}

CASE(uncommitted, a_write_above_the_key_limit_is_not_tracked_at_all)
{
    struct world *world = world_new(1, 1, 1, 1);
    struct replica *replica = world->nodes[1].replica;
    const struct key_version pair[] = {version(1, 5), version(2, 5)};
    struct key_version filler = {.newest = {5}};

    for (uint32_t i = 1; i < UNCOMMITTED_KEYS_MAX; i++) {
        filler.hash = hash_mix(i, 1);
        uncommitted_add(replica, &filler, 1, WALL);
    }
    uncommitted_add(replica, pair, 2, WALL);
    cr_expect(tracked_in(replica, 1) == 0 && tracked_in(replica, 2) == 0);
    uncommitted_commit(replica, &filler, 1, WALL);
    uncommitted_add(replica, pair, 2, WALL);
    cr_expect(tracked_in(replica, 1) == 1 && tracked_in(replica, 2) == 1);
    cr_expect(tracked_in(replica, 0) == UNCOMMITTED_KEYS_MAX - 2);
    world_free(world);
}

/* ---- the sweep ---- */

enum { SECOND = 1000 }; /* between two sweeps */

static bool
survives_sweep(struct replica *replica, struct key_version key, int64_t wall_ms)
{
    uncommitted_sweep(replica, wall_ms);
    return uncommitted_is_withheld(replica, key);
}

CASE(uncommitted, only_a_commit_extends_the_time_of_an_idle_key)
{
    struct world *world = world_new(1, 1, 1, 1);
    struct replica *replica = world->nodes[1].replica;
    const struct key_version first[] = {version(0, 5), version(1, 5)};
    const struct key_version last[] = {version(0, 9), version(1, 9)};
    const int64_t end_ms = WALL + UNCOMMITTED_IDLE_MS;

    uncommitted_add(replica, first, 2, WALL);
    uncommitted_add(replica, last, 2, WALL + SECOND);
    uncommitted_commit(replica, &first[1], 1, WALL + SECOND);
    uncommitted_commit(replica, &first[1], 1, WALL + 2 * SECOND); /* no news */
    cr_expect(survives_sweep(replica, last[0], end_ms - SECOND));
    cr_expect(not(survives_sweep(replica, last[0], end_ms)));
    cr_expect(uncommitted_is_withheld(replica, last[1]));
    cr_expect(not(survives_sweep(replica, last[1], end_ms + SECOND)));
    world_free(world);
}

CASE(uncommitted, a_key_that_was_asked_for_is_dropped_sooner)
{
    struct world *world = world_new(1, 1, 1, 1);
    struct replica *replica = world->nodes[1].replica;
    const int64_t end_ms = WALL + UNCOMMITTED_ASKED_MS;
    struct key_version keys[2];
    struct buf bytes = {0};

    world_put(world, 1, 0, "a", "1");
    world_put(world, 1, 0, "b", "2");
    keys[0] = version_of(replica, "a", WALL);
    keys[1] = version_of(replica, "b", WALL);
    cr_expect(export_key(replica, "a", WALL, &bytes).kind == RECORD_VALUE);
    uncommitted_add(replica, keys, 2, WALL);
    cr_expect(export_key(replica, "a", WALL, &bytes).kind == RECORD_REFERENCE);
    (void)export_key(replica, "a", WALL + SECOND, &bytes); /* extends nothing */
    cr_expect(survives_sweep(replica, keys[0], end_ms - SECOND));
    cr_expect(not(survives_sweep(replica, keys[0], end_ms)));
    cr_expect(uncommitted_is_withheld(replica, keys[1]));
    cr_expect(export_key(replica, "a", end_ms, &bytes).kind == RECORD_VALUE);
    buf_deinit(&bytes);
    world_free(world);
}

CASE(uncommitted, a_key_that_anti_entropy_has_covered_is_dropped)
{
    struct world *world = world_new(1, 1, 1, 1);
    struct replica *replica = world->nodes[1].replica;
    const struct key_version keys[] = {version(0, 9), version(1, 9)};

    uncommitted_add(replica, keys, 2, WALL);
    for (uint32_t slot = 0; slot < 2; slot++) {
        store_lock(replica->store, slot);
        store_set_repaired(replica->store, slot, (struct stamp){8 + slot},
                           STAMP_NEVER);
        store_unlock(replica->store, slot);
    }
    cr_expect(survives_sweep(replica, keys[0], WALL));
    cr_expect(tracked_in(replica, 1) == 0);
    cr_expect(uncommitted_is_closed(replica, keys, 1));
    world_free(world);
}

CASE(uncommitted, sweeps_are_a_second_apart_unless_the_clock_is_set_back)
{
    struct world *world = world_new(1, 1, 1, 1);
    struct replica *replica = world->nodes[1].replica;
    const struct key_version key = version(0, 9);
    const int64_t long_ago_ms = WALL - UNCOMMITTED_IDLE_MS;

    uncommitted_sweep(replica, WALL);
    uncommitted_add(replica, &key, 1, long_ago_ms);
    cr_expect(survives_sweep(replica, key, WALL + SECOND - 1));
    cr_expect(not(survives_sweep(replica, key, WALL + SECOND)));
    uncommitted_add(replica, &key, 1, long_ago_ms);
    cr_expect(not(survives_sweep(replica, key, WALL + 1)));
    world_free(world);
}

/* ---- replica_covers ---- */

/* A reference to the version of "k" that node `at` has now. */
static struct record
reference_of(struct world *world, uint32_t at)
{
    struct replica *replica = world->nodes[at].replica;
    struct key_version key = version_of(replica, "k", world->wall_ms);
    struct buf bytes = {0};
    struct record record;

    uncommitted_add(replica, &key, 1, world->wall_ms);
    record = export_key(replica, "k", world->wall_ms, &bytes);
    cr_assert(record.kind == RECORD_REFERENCE);
    record.key = bytes_str("k");
    buf_deinit(&bytes);
    world->wall_ms++;
    return record;
}

static bool
covers(struct world *world, uint32_t at, const struct record *reference,
       bool is_write)
{
    struct replica *replica = world->nodes[at].replica;
    struct store_key key = key_of(replica->store, reference);
    bool is_covered;

    store_lock(replica->store, key.slot);
    is_covered =
        replica_covers(replica, &key, reference, stamp_node(reference->stamp),
                       is_write, world->wall_ms);
    store_unlock(replica->store, key.slot);
    return is_covered;
}

CASE(covers, the_same_version_does_and_an_older_or_absent_one_does_not)
{
    struct world *world = world_new(4, 4, 1, 1);
    struct record reference;

    world_put(world, 1, 1u << 2, "k", "old");
    world_put(world, 1, 1u << 3, "k", "new");
    reference = reference_of(world, 1);
    cr_expect(not(covers(world, 2, &reference, true)));
    cr_expect(covers(world, 3, &reference, false));
    cr_expect(not(covers(world, 4, &reference, true)));
    world_free(world);
}

CASE(covers, the_same_stamp_in_another_version_suffices_only_for_a_write)
{
    struct world *world = world_new(2, 2, 1, 1);
    struct record reference;

    world_put(world, 1, 1u << 2, "k", "v");
    reference = reference_of(world, 1);
    reference.before++;
    cr_expect(covers(world, 2, &reference, true));
    cr_expect(not(covers(world, 2, &reference, false)));
    world_free(world);
}

CASE(covers, a_later_version_does_only_if_it_has_the_same_writer)
{
    struct world *world = world_new(3, 3, 1, 1);
    struct record reference;

    world_put(world, 1, 0, "k", "v");
    reference = reference_of(world, 1);
    world_del(world, 1, 1u << 2, "k");
    world_put(world, 3, 0, "k", "concurrent");
    cr_expect(covers(world, 2, &reference, false));
    cr_expect(not(covers(world, 3, &reference, true)));
    world_free(world);
}

static void
set_context(struct store *store, uint32_t slot, struct write_context *context)
{
    store_lock(store, slot);
    store_set_write_context(store, slot, context);
    store_unlock(store, slot);
}

CASE(covers, a_later_change_to_a_map_does_only_if_it_is_fenced)
{
    for (uint32_t is_fenced = 0; is_fenced < 2; is_fenced++) {
        struct world *world = world_new(1, 1, 1, 1);
        struct store *store = world->nodes[1].store;
        struct write_context context = {.mode = is_fenced ? CHANGE_FENCED
                                                          : CHANGE_UNFENCED};
        struct record reference;

        put_fields(store, "k", 0, 40, world->wall_ms);
        set_context(store, world_slot(world, "k"), &context);
        put_fields(store, "k", 40, 1, world->wall_ms);
        reference = reference_of(world, 1);
        put_fields(store, "k", 41, 1, world->wall_ms);
        set_context(store, world_slot(world, "k"), NULL);
        cr_expect(covers(world, 1, &reference, true) == (is_fenced == 1));
        write_context_deinit(&context);
        world_free(world);
    }
}

CASE(covers, a_flush_does_from_the_references_stamp_on)
{
    struct world *world = world_new(2, 2, 1, 1);
    struct store *store = world->nodes[2].store;
    uint32_t slot = world_slot(world, "k");
    struct record reference;

    world_put(world, 1, 0, "k", "v");
    reference = reference_of(world, 1);
    for (uint32_t i = 0; i < 2; i++) {
        store_lock(store, slot);
        store_raise_floor(store, slot, 0,
                          (struct stamp){reference.stamp.bits - 1 + i},
                          world->wall_ms);
        store_unlock(store, slot);
        cr_expect(covers(world, 2, &reference, false) == (i == 1));
    }
    world_free(world);
}
