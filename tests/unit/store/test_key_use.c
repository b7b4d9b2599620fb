/* Idle times and frequencies, in virtual time. */
#include "base/err.h"
#include "base/rng.h"
#include "make.h"
#include "storage/store/read_marks.h"
#include "storage/store/state.h"
#include "support/case.h"

#include <stdio.h>

enum { BOOT_MS = 5000 };

struct world {
    struct store *store;
    int64_t ms; /* since WALL */
};

static struct world
begin(uint32_t slots)
{
    struct world world = {make_store(slots, true), 0};

    store_age_key_use(world.store, BOOT_MS, WALL);
    return world;
}

static void
pass(struct world *world, int64_t seconds)
{
    for (; seconds > 0; seconds--) {
        world->ms += 1000;
        store_age_key_use(world->store, BOOT_MS + world->ms, WALL + world->ms);
    }
}

/* Valid until the next call. */
static struct store_key
key_of(const struct world *world, uint32_t i)
{
    static char name[24];

    (void)snprintf(name, sizeof(name), "key:%u", i);
    return make_key(world->store, 0, name);
}

static void
write_key(const struct world *world, uint32_t i)
{
    struct store_key key = key_of(world, i);

    cr_assert(store_put_plain(world->store, &key, BYTES_LIT("value"),
                              WALL + world->ms) == ERR_OK);
}

static void
read_key(const struct world *world, uint32_t i)
{
    struct store_key key = key_of(world, i);

    cr_assert(store_get(world->store, &key, STORE_TOUCH, WALL + world->ms));
}

static int64_t
idle_of(const struct world *world, uint32_t i)
{
    struct store_key key = key_of(world, i);

    return store_idle_s(world->store, &key, WALL + world->ms);
}

static uint32_t
frequency_of(const struct world *world, uint32_t i)
{
    struct store_key key = key_of(world, i);

    return store_frequency(world->store, &key);
}

static void
check_idle(const struct world *world, uint32_t i, int64_t used_ms)
{
    int64_t truth = (world->ms - used_ms) / 1000, idle = idle_of(world, i);

    cr_assert(idle <= truth && (truth < 60 || 2 * idle >= truth),
              "key %u: %lld s, not %lld s", i, (long long)idle,
              (long long)truth);
}

static void
check_hours_of_use(bool is_ring)
{
    enum { KEYS = 64, SECONDS = 6 * 3600 };
    struct world world = begin(4);
    int64_t used_ms[KEYS] = {0};
    struct rng rng = {7};

    if (is_ring) store_join_ring(world.store, 0);
    for (uint32_t i = 0; i < KEYS; i++)
        write_key(&world, i);
    while (world.ms / 1000 < SECONDS) {
        pass(&world, 1);
        for (uint32_t i = 0; i < KEYS; i++) {
            if (rng_below(&rng, 4 << i / 5) == 0) {
                (rng_below(&rng, 4) == 0 ? write_key : read_key)(&world, i);
                used_ms[i] = world.ms;
            }
            if (rng_below(&rng, 8) == 0) check_idle(&world, i, used_ms[i]);
        }
    }
    cr_expect(store_ok(world.store));
    store_free(world.store);
}

CASE(key_use, idle_time_is_between_half_and_all_of_the_truth)
{
    check_hours_of_use(false);
    check_hours_of_use(true);
}

CASE(key_use, an_unread_key_has_its_exact_idle_time)
{
    struct world world = begin(4);

    pass(&world, 3);
    write_key(&world, 0);
    for (int64_t second = 0; second < 200; second++, pass(&world, 1))
        cr_assert(eq(i64, idle_of(&world, 0), second));
    store_free(world.store);
}

CASE(key_use, idle_times_survive_growing_splitting_and_shrinking_tables)
{
    enum { OLD = 50, ALL = 5000 };
    struct world world = begin(1);

    for (uint32_t i = 0; i < OLD; i++)
        write_key(&world, i);
    pass(&world, 1000);
    for (uint32_t i = 0; i < OLD; i++)
        read_key(&world, i);
    pass(&world, 1000);
    for (uint32_t i = OLD; i < ALL; i++)
        write_key(&world, i);
    pass(&world, 10);
    for (uint32_t i = OLD; i < ALL; i++) {
        struct store_key key = key_of(&world, i);

        check_idle(&world, i, 2000000);
        cr_assert(store_delete(world.store, &key, WALL + world.ms));
    }
    for (uint32_t i = 0; i < OLD; i++)
        check_idle(&world, i, 1000000);
    cr_expect(store_ok(world.store));
    store_free(world.store);
}

/* Its reads before a restart, or at another owner, are unknown. */
CASE(key_use, a_key_with_an_old_stamp_is_idle_only_since_it_arrived)
{
    struct world world = begin(4), past = world;

    pass(&world, 1000);
    write_key(&past, 0);
    cr_expect(eq(i64, idle_of(&world, 0), 0));
    pass(&world, 100);
    check_idle(&world, 0, 1000000);
    store_free(world.store);
}

static void
send_marks(const struct world *from, const struct world *to)
{
    for (uint32_t cursor = 0; cursor != READ_MARKS_END;) {
        struct buf marks = {0};

        cursor = read_marks_write(from->store, cursor, NULL, 0, &marks);
        cr_assert(read_marks_merge(to->store, buf_bytes(&marks)));
        buf_deinit(&marks);
    }
}

/* Keys that have come and gone leave the tables split further. */
static struct world
owner_with(uint32_t keys, uint32_t gone)
{
    struct world world = begin(1);

    for (uint32_t i = 0; i < keys + gone; i++)
        write_key(&world, i);
    for (uint32_t i = keys; i < keys + gone; i++) {
        struct store_key key = key_of(&world, i);

        cr_assert(store_delete(world.store, &key, WALL));
    }
    return world;
}

CASE(key_use, marks_reach_exactly_the_read_keys_of_another_owner)
{
    static const uint32_t shapes[][3] = {
        {40000, 0, 0}, {1500, 6000, 0}, {1500, 0, 6000}};

    for (uint32_t n = 0; n < ARRAY_LEN(shapes); n++) {
        uint32_t keys = shapes[n][0];
        struct world from = owner_with(keys, shapes[n][1]);
        struct world to = owner_with(keys, shapes[n][2]);

        pass(&from, 200);
        for (uint32_t i = 0; i < keys; i += 2)
            read_key(&from, i);
        pass(&from, 100);
        pass(&to, 300);
        read_key(&to, 0);
        send_marks(&from, &to);
        cr_assert(eq(i64, idle_of(&to, 0), 0));
        for (uint32_t i = 2; i < keys; i += 2) {
            check_idle(&to, i, 200000);
            cr_assert(ge(i64, idle_of(&to, i + 1), 299));
        }
        store_free(from.store);
        store_free(to.store);
    }
}

/* Its Unix time was wrong when it started. */
static struct world
skewed_owner(int64_t skew_ms)
{
    struct world world = {make_store(1, true), 0};

    store_join_ring(world.store, 0);
    store_age_key_use(world.store, BOOT_MS, WALL + skew_ms);
    pass(&world, 1);
    write_key(&world, 0);
    pass(&world, 999);
    return world;
}

CASE(key_use, a_mark_that_goes_back_and_forth_still_grows_old)
{
    struct world one = skewed_owner(0), other = skewed_owner(1500);

    read_key(&one, 0);
    for (uint32_t minute = 0; minute < 120; minute++) {
        pass(&one, 61);
        pass(&other, 61);
        send_marks(&one, &other);
        send_marks(&other, &one);
        check_idle(&one, 0, 1000000);
        check_idle(&other, 0, 1000000);
    }
    store_free(one.store);
    store_free(other.store);
}

CASE(key_use, an_owner_with_a_wrong_clock_makes_no_key_more_idle)
{
    for (int64_t skew_s = -500; skew_s <= 500; skew_s += 71) {
        struct world from = skewed_owner(skew_s * 1000), to = skewed_owner(0);

        read_key(&from, 0);
        pass(&from, 200);
        pass(&to, 200);
        send_marks(&from, &to);
        cr_assert(idle_of(&to, 0) >= 50 && idle_of(&to, 0) <= 200);
        store_free(from.store);
        store_free(to.store);
    }
}

static uint32_t
count_busy_seconds(struct world *world, uint32_t seconds)
{
    uint32_t busy = 0;

    for (; seconds > 0; seconds--) {
        pass(world, 1);
        busy += world->store->sweep_demand[SWEEP_KEY_USE] > 0;
    }
    return busy;
}

CASE(key_use, the_sweep_reads_only_tables_with_a_mark_that_is_due)
{
    struct world world = owner_with(1000, 0);

    pass(&world, 10);
    cr_expect(eq(u32, count_busy_seconds(&world, 600), 0));
    read_key(&world, 0);
    cr_expect(gt(u32, count_busy_seconds(&world, 3600), 0));
    cr_expect(lt(u32, count_busy_seconds(&world, 3600), 10));
    store_free(world.store);
}

CASE(key_use, sweeps_share_one_budget)
{
    enum { MANY = 1000000 };
    struct store *store = make_store(1, true);
    uint64_t all = sweep_allowance(store, SWEEP_SCRUB, MANY);

    cr_expect(all > 1000 && all < 10000);
    cr_expect(eq(u64, sweep_allowance(store, SWEEP_KEY_USE, 100), 100));
    cr_expect(eq(u64, sweep_allowance(store, SWEEP_SCRUB, MANY), all - 100));
    cr_expect(
        eq(u64, sweep_allowance(store, SWEEP_COMPRESSION, all), all / 2 - 50));
    cr_expect(eq(u64, sweep_allowance(store, SWEEP_SCRUB, MANY), all / 2 - 50));
    store_free(store);
}

CASE(key_use, frequency_tells_hot_keys_apart_and_decays)
{
    static const uint32_t reads[] = {0, 1, 20, 100, 1000, 100000};
    static const uint32_t as_redis[] = {0, 6, 7, 9, 19, 146};
    struct world world = begin(4);

    store_limit(world.store, 0, POLICY_ALLKEYS_LFU);
    for (uint32_t i = 0; i < ARRAY_LEN(reads); i++) {
        write_key(&world, i);
        for (uint32_t k = 0; k < reads[i]; k++)
            read_key(&world, i);
        cr_expect(eq(u32, frequency_of(&world, i), as_redis[i]));
    }
    pass(&world, 7200);
    cr_expect(lt(u32, frequency_of(&world, 5), 7));
    store_free(world.store);
}
