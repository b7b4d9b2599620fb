/*
 * evictor.policy holds the combined policy, so code that only asks whether the
 * store evicts need not know about rules.
 */
#include "storage/store/eviction/policy.h"

#include "base/memory.h"
#include "storage/store/state.h"

#include <string.h>

enum {
    LRM_POLICIES = 1 << POLICY_ALLKEYS_LRM | 1 << POLICY_VOLATILE_LRM,
    ALLKEYS_POLICIES = 1 << POLICY_ALLKEYS_LRU | 1 << POLICY_ALLKEYS_LFU |
                       1 << POLICY_ALLKEYS_RANDOM | 1 << POLICY_ALLKEYS_LRM,
};

/* ---- the table ---- */

static size_t
rules_bytes(uint32_t prefix_count)
{
    return sizeof(struct policy_rules) +
           prefix_count * sizeof(struct policy_prefix);
}

/* Return prefix_count if it is absent. */
static uint32_t
prefix_index(const struct policy_rules *rules, struct bytes name)
{
    uint32_t at;

    for (at = 0; at < rules->prefix_count; at++) {
        const struct policy_prefix *prefix = &rules->prefixes[at];

        if (bytes_equal(bytes_of(prefix->name, prefix->size), name)) break;
    }
    return at;
}

/* The order is total, so that kula-ctl can compare the nodes' lists. */
static bool
comes_before(const struct policy_prefix *a, const struct policy_prefix *b)
{
    return a->size != b->size ? a->size > b->size
                              : memcmp(a->name, b->name, a->size) < 0;
}

void
policy_put_prefix(struct policy_rules **rules, struct bytes name,
                  struct policy_rule rule)
{
    struct policy_rules *table =
        *rules != NULL ? *rules : mem_must_zero(rules_bytes(0));
    struct policy_prefix prefix = {.rule = rule, .size = (uint8_t)name.size};
    uint32_t at = prefix_index(table, name);

    ASSERT(name.size > 0 && name.size <= POLICY_PREFIX_BYTES_MAX);
    memcpy(prefix.name, name.data, name.size);
    if (at == table->prefix_count) {
        table = mem_must_array(table, 1, rules_bytes(at + 1));
        for (; at > 0 && comes_before(&prefix, &table->prefixes[at - 1]); at--)
            table->prefixes[at] = table->prefixes[at - 1];
        table->is_first_byte[(uint8_t)name.data[0]] = true;
        table->prefix_count++;
        table->count++;
    }
    table->prefixes[at] = prefix;
    *rules = table;
}

void
policy_put_database(struct policy_rules **rules, uint32_t db,
                    struct policy_rule rule)
{
    ASSERT(db < STORE_DBS);
    if (*rules == NULL) *rules = mem_must_zero(rules_bytes(0));
    (*rules)->count += !(*rules)->databases[db].is_set;
    (*rules)->databases[db] = rule;
}

struct policy_rule
policy_get_prefix(const struct policy_rules *rules, struct bytes name)
{
    uint32_t at = rules != NULL ? prefix_index(rules, name) : 0;

    return rules != NULL && at < rules->prefix_count ? rules->prefixes[at].rule
                                                     : (struct policy_rule){0};
}

struct policy_rule
policy_get_database(const struct policy_rules *rules, uint32_t db)
{
    return rules != NULL ? rules->databases[db] : (struct policy_rule){0};
}

uint32_t
policy_digest(const struct policy_rules *rules)
{
    uint64_t digest = 0;

    if (rules == NULL) return 0;
    for (uint32_t i = 0; i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        digest ^= hash_mix(hash_plain(bytes_of(prefix->name, prefix->size)),
                           prefix->rule.policy);
    }
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (rules->databases[db].is_set)
            digest ^= hash_mix(db, rules->databases[db].policy);
    }
    return (uint32_t)digest;
}

static struct policy_rule
find_rule(const struct policy_rules *rules, uint32_t db, struct bytes name)
{
    if (rules == NULL || name.size == 0 ||
        !rules->is_first_byte[(uint8_t)name.data[0]])
        return policy_get_database(rules, db);
    for (uint32_t i = 0; i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        if (prefix->size <= name.size &&
            memcmp(prefix->name, name.data, prefix->size) == 0)
            return prefix->rule;
    }
    return rules->databases[db];
}

static uint32_t
prefix_policies(const struct policy_rules *rules)
{
    uint32_t bits = 0;

    for (uint32_t i = 0; rules != NULL && i < rules->prefix_count; i++)
        bits |= 1u << rules->prefixes[i].rule.policy;
    return bits;
}

static uint32_t
policies_in(const struct policy_rules *rules)
{
    uint32_t bits = prefix_policies(rules);

    if (rules == NULL) return 0;
    for (uint32_t db = 0; db < STORE_DBS; db++) {
        if (rules->databases[db].is_set)
            bits |= 1u << rules->databases[db].policy;
    }
    return bits;
}

static bool
are_equal(const struct policy_rules *a, const struct policy_rules *b)
{
    if (a == NULL || b == NULL) return a == b;
    return a->prefix_count == b->prefix_count &&
           memcmp(a, b, rules_bytes(a->prefix_count)) == 0;
}

/* ---- changing the store's policies ---- */

enum store_policy
policy_combined(const struct store *store, enum store_policy fallback)
{
    uint32_t bits = (store->policies.in_rules | 1u << fallback) &
                    ~(1u << POLICY_NOEVICTION);

    /* import-mode sets the default to noeviction, and suspends the rules */
    if (bits == 0 || store->kept_through_ms == INT64_MAX) return fallback;
    if ((bits & (bits - 1)) != 0) return POLICY_ALLKEYS_LRU;
    return (enum store_policy)__builtin_ctz(bits);
}

static void
prepare_marks(struct store *store)
{
    if (store->candidates.in_slot == NULL)
        store->candidates.in_slot = mem_must_zero(
            store->slot_count * sizeof(*store->candidates.in_slot));
}

void
policy_note_implied_expiry(struct store *store)
{
    struct policies *policies = &store->policies;

    if (policies->has_implied_expiry) return;
    lock_take(&policies->lock);
    prepare_marks(store);
    policies->version++;
    policies->has_implied_expiry = true;
    policies->version++;
    lock_drop(&policies->lock);
}

struct policy_rules *
policy_set_rules(struct store *store, struct policy_rules *rules)
{
    struct policies *policies = &store->policies;
    struct policy_rules *before = NULL;

    lock_take(&policies->lock);
    if (are_equal(rules, policies->rules)) {
        mem_free(rules);
    } else {
        prepare_marks(store);
        policies->version++;
        before = atomic_exchange(&policies->rules, rules);
        policies->in_rules = policies_in(rules);
        store->evictor.policy = policy_combined(store, policies->fallback);
        policies->version++;
    }
    lock_drop(&policies->lock);
    return before;
}

void
policy_set_default(struct store *store, enum store_policy policy)
{
    struct policies *policies = &store->policies;
    enum store_policy combined;

    lock_take(&policies->lock);
    combined = policy_combined(store, policy);
    if (policy != policies->fallback || combined != store->evictor.policy) {
        policies->version++;
        policies->fallback = policy;
        store->evictor.policy = combined;
        policies->version++;
    }
    lock_drop(&policies->lock);
}

/* ---- reading them ---- */

const struct policy_rules *
policy_rules(const struct store *store)
{
    return store->policies.rules;
}

enum store_policy
policy_of(const struct store *store, uint32_t db, struct bytes name)
{
    struct policy_rule rule = find_rule(store->policies.rules, db, name);

    return rule.is_set ? rule.policy : store->policies.fallback;
}

bool
policy_may_evict(const struct store *store, uint32_t db, struct bytes name,
                 bool has_expiry)
{
    enum store_policy policy = policy_of(store, db, name);

    return policy != POLICY_NOEVICTION && policy_evicts_some(store) &&
           (has_expiry || !policy_is_volatile(policy));
}

bool
policy_evicts_some(const struct store *store)
{
    return store->evictor.policy != POLICY_NOEVICTION;
}

bool
policy_evicts_all(const struct store *store)
{
    uint32_t bits = store->policies.in_rules | 1u << store->policies.fallback;

    return (bits & ALLKEYS_POLICIES) == bits;
}

bool
policy_evicts_database(const struct store *store, uint32_t db)
{
    uint32_t bits = prefix_policies(store->policies.rules);

    return (bits & ALLKEYS_POLICIES) == bits &&
           policy_may_evict(store, db, BYTES_LIT(""), false);
}

bool
policy_has_allkeys(const struct store *store)
{
    uint32_t bits = store->policies.in_rules | 1u << store->policies.fallback;

    return (bits & ALLKEYS_POLICIES) != 0 && policy_evicts_some(store);
}

bool
policy_has_lrm_rule(const struct store *store)
{
    return (store->policies.in_rules & LRM_POLICIES) != 0;
}

struct stamp
policy_evicted_through(const struct store *store, const struct store_key *key)
{
    if (store->policies.rules != NULL &&
        policy_of(store, key->db, key->name) == POLICY_NOEVICTION)
        return STAMP_NEVER;
    return store_evicted(store, key->slot);
}

bool
policy_is_selective(const struct store *store)
{
    return policy_rules(store) != NULL ||
           policy_is_volatile(store->policies.fallback);
}
