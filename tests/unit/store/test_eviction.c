/* Which keys the policies keep. The store has space for about KEYS. */
#include "base/err.h"
#include "base/rng.h"
#include "make.h"
#include "storage/store/eviction/pressure.h"
#include "support/case.h"

#include <math.h>

enum { KEYS = 5000, VALUE_BYTES = 1900, LIMIT = 11 << 20, NEW = 1000000 };
enum { MINUTE_MS = 60000, DAY_MS = 1440 * MINUTE_MS };

static struct store *
make_cache(uint32_t slots, enum store_policy policy)
{
    struct store *store = make_store(slots, true);

    store_limit(store, LIMIT, policy);
    return store;
}

static void
free_cache(struct store *store)
{
    uint64_t keys = store_count(store, 0);

    cr_expect(keys > KEYS * 9 / 10 && keys < KEYS * 11 / 10, "%d", (int)keys);
    cr_expect(store_ok(store));
    store_free(store);
}

/* Valid until the next call. */
static const struct store_key *
key_of(struct store *store, uint32_t number)
{
    static struct store_key key;
    static uint64_t name;

    name = rng_next(&(struct rng){number});
    key = store_key(store, 0, bytes_of(&name, sizeof(name)));
    return &key;
}

static void
put(struct store *store, uint32_t number, int64_t ttl_ms)
{
    static char data[VALUE_BYTES];
    struct store_write write = {.part_count = 1,
                                .parts = {{data, VALUE_BYTES}},
                                .expire = EXPIRE_AT,
                                .expire_ms = WALL + ttl_ms};

    if (number % 100 == 0) store_tick(store, 0, 100, WALL);
    cr_assert(store_make_room(store, VALUE_BYTES, WALL) == ERR_OK);
    cr_assert(store_put(store, key_of(store, number), &write, WALL, NULL) ==
              ERR_OK);
}

static bool
get(struct store *store, uint32_t number)
{
    const struct store_key *key = key_of(store, number);

    if (store_get(store, key, STORE_TOUCH, WALL) != NULL) return true;
    store_miss(store, key);
    return false;
}

static bool
get_or_fill(struct store *store, uint32_t number)
{
    if (get(store, number)) return true;
    put(store, number, DAY_MS);
    return false;
}

/* As when the read has missed at a follower. */
static bool
get_or_fill_then_report(struct store *store, uint32_t number)
{
    const struct store_key *key = key_of(store, number);

    if (store_get(store, key, STORE_TOUCH, WALL) != NULL) return true;
    put(store, number, DAY_MS);
    store_note_miss(store, key->slot, key->hash);
    return false;
}

static uint32_t
percent_left(struct store *store, uint32_t first, uint32_t count)
{
    uint32_t left = 0;

    for (uint32_t i = first; i < first + count; i++)
        left +=
            store_get(store, key_of(store, i), STORE_NO_TOUCH, WALL) != NULL;
    return left * 100 / count;
}

/* Return the hit ratio in percent. */
static double
run_zipf(struct store *store, uint64_t seed,
         bool (*access)(struct store *, uint32_t))
{
    struct rng rng = {seed};
    uint32_t hits = 0;

    for (uint32_t i = 0; i < 10 * KEYS; i++)
        hits +=
            access(store, (uint32_t)pow(10 * KEYS,
                                        (double)rng_below(&rng, NEW) / NEW));
    return hits * 10.0 / KEYS;
}

CASE(eviction, sessions_last_until_they_are_read_and_then_leave)
{
    static const enum store_policy policies[] = {POLICY_ALLKEYS_LRU,
                                                 POLICY_VOLATILE_LRU};

    for (size_t p = 0; p < ARRAY_LEN(policies); p++) {
        struct store *store = make_cache(1024, policies[p]);
        uint32_t lost = 0;

        for (uint32_t i = 0; i < 3 * KEYS; i++) {
            put(store, i, DAY_MS);
            if (i >= KEYS / 3) lost += !get(store, i - KEYS / 3);
        }
        cr_expect(lost < KEYS / 100, "%u", lost);
        cr_expect(percent_left(store, 0, KEYS) == 0);
        free_cache(store);
    }
}

CASE(eviction, the_first_victims_are_the_oldest_keys)
{
    struct store *store = make_cache(1024, POLICY_ALLKEYS_LRU);

    for (uint32_t i = 0; i < KEYS * 5 / 4; i++)
        put(store, i, DAY_MS);
    cr_expect(percent_left(store, KEYS * 3 / 4, KEYS / 2) >= 99);
    free_cache(store);
}

/* One early tick leaves a few keys older than the rest, so that the first
 * searches end before their laps have found the others. */
CASE(eviction, busy_keys_outlast_a_filling_between_two_ticks)
{
    enum { BUSY = 99 };

    for (uint32_t tick_at = 0; tick_at < KEYS / 3; tick_at += KEYS / 25) {
        struct store *store = make_cache(1024, POLICY_ALLKEYS_LRU);

        for (uint32_t i = 1; i <= BUSY; i++)
            put(store, i, DAY_MS);
        for (uint32_t i = 1; i < 2 * KEYS; i++) {
            if (i == tick_at) store_tick(store, 0, 100, WALL);
            put(store, NEW + 2 * i + 1, DAY_MS); /* odd numbers cause no tick */
            if (i % 5 == 0) (void)get(store, 1 + i / 5 % BUSY);
        }
        cr_expect(percent_left(store, 1, BUSY) == 100, "%u", tick_at);
        free_cache(store);
    }
}

CASE(eviction, new_keys_displace_popular_ones_that_lie_unused)
{
    for (int follows_miss = 0; follows_miss < 2; follows_miss++) {
        struct store *store = make_cache(1024, POLICY_ALLKEYS_LRU);

        (void)run_zipf(store, 1, get_or_fill);
        for (uint32_t i = NEW; i < NEW + KEYS / 2; i++) {
            if (follows_miss) cr_assert(!get(store, i));
            put(store, i, DAY_MS);
        }
        cr_expect(percent_left(store, NEW, KEYS / 2) >= 90);
        free_cache(store);
    }
}

static double
settled_zipf(enum store_policy policy, bool (*access)(struct store *, uint32_t))
{
    struct store *store = make_cache(1024, policy);
    double ratio;

    (void)run_zipf(store, 1, access);
    ratio = run_zipf(store, 2, access);
    free_cache(store);
    return ratio;
}

/* Exact LRU is four points below LFU here. */
CASE(eviction, lru_matches_lfu_on_a_skewed_load)
{
    double lfu = settled_zipf(POLICY_ALLKEYS_LFU, get_or_fill);

    cr_expect(settled_zipf(POLICY_ALLKEYS_LRU, get_or_fill) > lfu - 1);
    cr_expect(settled_zipf(POLICY_ALLKEYS_LRU, get_or_fill_then_report) >
              lfu - 1);
}

CASE(eviction, the_hottest_keys_outlast_a_scan_as_large_as_the_cache)
{
    struct store *store = make_cache(1024, POLICY_ALLKEYS_LRU);

    (void)run_zipf(store, 1, get_or_fill);
    for (uint32_t i = NEW; i < NEW + KEYS; i++)
        (void)get_or_fill(store, i);
    cr_expect(percent_left(store, 1, KEYS / 20) >= 90);
    free_cache(store);
}

/* Return the hit ratio of the fourth lap, in percent. */
static uint32_t
run_loop(struct store *store, uint32_t first, uint32_t count)
{
    uint32_t hits = 0;

    for (uint32_t i = 0; i < 4 * count; i++)
        hits += get_or_fill(store, first + i % count) && i >= 3 * count;
    return hits * 100 / count;
}

CASE(eviction, part_of_a_large_loop_stays_and_then_lru_resumes)
{
    struct store *store = make_cache(1024, POLICY_ALLKEYS_LRU);

    cr_expect(run_loop(store, 0, KEYS * 13 / 10) >= 40);
    for (uint32_t i = NEW; i < NEW + KEYS / 2; i++)
        put(store, i, DAY_MS);
    cr_expect(percent_left(store, NEW, KEYS / 2) >= 90);
    free_cache(store);
}

CASE(eviction, near_expiries_go_first_however_few_keys_share_a_slot)
{
    for (uint32_t slots = 1; slots <= 16384; slots *= 128) {
        struct store *store = make_cache(slots, POLICY_VOLATILE_TTL);

        for (uint32_t i = 0; i < 3 * KEYS; i++)
            put(store, i, i < KEYS / 2 ? DAY_MS : MINUTE_MS);
        cr_expect(percent_left(store, 0, KEYS / 2) >= 99, "%u slots", slots);
        free_cache(store);
    }
}
