/* Eviction rules for prefixes and databases. */
#include "base/memory.h"
#include "ring.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/reclaim.h"
#include "support/case.h"

#include <stdio.h>

enum { LIMIT = 8 * 1024 * 1024, VALUE_BYTES = 1000, KEPT = 2000 };

static struct policy_rule
rule(enum store_policy policy)
{
    return (struct policy_rule){.is_set = true, .policy = (uint8_t)policy};
}

static void
set_only_rule(struct store *store, const char *prefix, enum store_policy policy)
{
    struct policy_rules *rules = NULL;

    policy_put_prefix(&rules, bytes_str(prefix), rule(policy));
    mem_free(policy_set_rules(store, rules));
}

/* Return how many keys were written before the first refusal. */
static uint32_t
fill(struct store *store, uint32_t db, const char *prefix, uint32_t count,
     int64_t expire_ms)
{
    static const char value[VALUE_BYTES] = {0};
    struct store_write write = {.parts = {{value, sizeof(value)}},
                                .part_count = 1,
                                .expire = expire_ms ? EXPIRE_AT : EXPIRE_NONE,
                                .expire_ms = expire_ms};

    for (uint32_t i = 0; i < count; i++) {
        struct store_key key;
        char name[32];

        (void)snprintf(name, sizeof(name), "%s%u", prefix, i);
        key = make_key(store, db, name);
        if (store_make_room(store, VALUE_BYTES, WALL) != ERR_OK ||
            store_put(store, &key, &write, WALL, NULL) != ERR_OK)
            return i;
    }
    return count;
}

CASE(policy, the_longest_prefix_wins_then_the_database)
{
    struct store *store = make_store(1, true);
    struct policy_rules *rules = NULL;
    const uint32_t db = STORE_DBS - 1;

    store_limit(store, 0, POLICY_ALLKEYS_LFU);
    policy_put_prefix(&rules, BYTES_LIT("a:"), rule(POLICY_NOEVICTION));
    policy_put_prefix(&rules, BYTES_LIT("a:b:"), rule(POLICY_ALLKEYS_LRU));
    policy_put_database(&rules, db, rule(POLICY_VOLATILE_TTL));
    mem_free(policy_set_rules(store, rules));
    cr_expect(policy_of(store, db, BYTES_LIT("a:b:")) == POLICY_ALLKEYS_LRU);
    cr_expect(policy_of(store, db, BYTES_LIT("a:b")) == POLICY_NOEVICTION);
    cr_expect(policy_of(store, db, BYTES_LIT("a")) == POLICY_VOLATILE_TTL);
    cr_expect(policy_of(store, 0, BYTES_LIT("")) == POLICY_ALLKEYS_LFU);
    cr_expect(!policy_may_evict(store, db, BYTES_LIT("x"), false));
    cr_expect(policy_may_evict(store, db, BYTES_LIT("x"), true));
    cr_expect(!policy_evicts_all(store));
    store_free(store);
}

/* The jobs exist before their rule. One slot makes the tables split. */
CASE(policy, writes_fail_only_when_nothing_evictable_is_left)
{
    for (enum store_policy policy = POLICY_ALLKEYS_LRU;
         policy <= POLICY_VOLATILE_TTL; policy++) {
        struct store *store = make_store(policy % 2 ? 1 : 1024, true);
        uint32_t more;

        store_limit(store, LIMIT, policy);
        cr_assert(fill(store, 0, "job:", KEPT, WALL + 1) == KEPT);
        cr_assert(fill(store, 1, "old:", KEPT, WALL + 9) == KEPT);
        set_only_rule(store, "job:", POLICY_NOEVICTION);
        cr_assert(fill(store, 1, "page:", 10000, WALL + 9) == 10000);
        cr_assert(store_ok(store));
        more = fill(store, 0, "job:more", 10000, 0);
        cr_expect(more < 10000);
        cr_expect(store_count(store, 0) == KEPT + more);
        cr_expect(store_count(store, 1) == 0, "policy %d", policy);
        mem_free(policy_set_rules(store, NULL));
        cr_expect(fill(store, 1, "page:", 100, WALL + 9) == 100);
        cr_assert(store_ok(store));
        store_free(store);
    }
}

CASE(policy, a_rule_frees_a_full_store_at_once)
{
    struct store *store = make_store(16384, true);

    store_limit(store, LIMIT, POLICY_NOEVICTION);
    cr_assert(fill(store, 0, "job:", KEPT, 0) == KEPT);
    cr_assert(fill(store, 1, "page:{a}", 10000, 0) < 10000); /* a late slot */
    set_only_rule(store, "page:", POLICY_ALLKEYS_LRU);
    cr_expect(fill(store, 1, "page:", 3000, 0) == 3000);
    cr_expect(store_count(store, 0) == KEPT);
    store_flush_lazily(store, 1, WALL);
    cr_expect(fill(store, 1, "page:", 1000, 0) == 1000);
    cr_assert(store_ok(store));
    store_free(store);
}

CASE(policy, a_stale_mark_evicts_no_protected_key)
{
    struct store *store = make_store(16384, true);
    uint64_t count;

    store_limit(store, LIMIT, POLICY_ALLKEYS_RANDOM);
    set_only_rule(store, "other:", POLICY_NOEVICTION);
    cr_assert(fill(store, 0, "job:{a}", 10000, 0) == 10000);
    count = store_count(store, 0);
    set_only_rule(store, "job:", POLICY_NOEVICTION);
    cr_expect(store_make_room(store, LIMIT / 2, WALL) == ERR_MEMORY);
    cr_expect(store_count(store, 0) == count);
    store_free(store);
}

CASE(policy, an_eviction_does_not_outdate_a_protected_provisional_write)
{
    struct store *from = ring_store(1, 1), *to = ring_store(1, 2);
    static const char *const names[] = {"job:1", "page:1"};

    store_limit(to, LIMIT, POLICY_ALLKEYS_LRU);
    set_only_rule(to, "job:", POLICY_NOEVICTION);
    store_raise_evicted(to, 0, store_mint(to, 0, WALL + 10));
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct cell cell = {.key = make_key(to, 0, names[i])};

        put_text(from, names[i], "v", WALL);
        cr_assert(store_record(from, &cell.key, WALL, &cell.record));
        cell.oldest = cell.record.stamp;
        cr_assert(cell_join(to, &cell, STAMP_NEVER, WALL + 10));
    }
    cr_expect(text_is(to, "job:1", "v", WALL + 10));
    cr_expect(text_is(to, "page:1", NULL, WALL + 10));
    store_free(from);
    store_free(to);
}
