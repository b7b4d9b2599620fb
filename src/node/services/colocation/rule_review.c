#include "node/services/colocation/rule_review.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "cluster/topology/key_rules/learning.h"
#include "coord/coord.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/colocation/rule_census.h"
#include "node/services/service/api.h"
#include "storage/store/reclaim.h"

#include <stdio.h>

enum {
    CROWDED_RULES = KEY_RULES_MAX / 2,
    CACHE_KEYS = 1000,
    CACHE_PERCENT = 95,
    FULL_PERCENT = 85, /* of maxmemory */
};

struct rule_review {
    uint32_t reviewed_rules; /* worker 0 */
};

static struct rule_review *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_RULE_REVIEW);
}

static uint32_t
held_slots(const struct ring *ring)
{
    return sets_status(ring_sets(ring))->slots;
}

/* ---- Judging a group ---- */

static bool
exceeds(struct group_size size, struct rule_limits limits)
{
    return size.keys > limits.keys || size.bytes > limits.bytes;
}

static bool
is_cache(const struct key_group *group)
{
    return group->cached.keys > CACHE_KEYS &&
           group->cached.keys * 100 >= group->all.keys * CACHE_PERCENT;
}

/* While a rule is undone, its owners also hold their share of the new copies.
 * So that has to begin before they are full. */
static bool
has_capacity(const struct ring *ring, struct group_size size)
{
    const struct store *store = ring_shared(ring)->store;
    uint64_t most = (uint64_t)ring_setting(ring, SETTING_MAXMEMORY);
    uint64_t share = size.bytes / store_slot_count(store) * held_slots(ring);

    return most == 0 || (uint64_t)store_used_bytes(store) + share <=
                            most / 100 * FULL_PERCENT;
}

/* Return why the rule should no longer gather the group, or NULL. */
static const char *
judge(const struct ring *ring, const struct key_rule *rule,
      const struct key_group *group)
{
    struct rule_limits limits =
        rule_limits_of(placement_host_limits(ring), rule->kind);

    if (!exceeds(group->all, limits)) return NULL;
    if (rule->kind == KEY_RULE_TENTATIVE || exceeds(group->cached, limits))
        return "are too many for what may be a cache";
    if (group->all.keys > limits.keys &&
        !settings_is_default(ring_shared(ring)->settings,
                             SETTING_COLOCATION_MAX_KEYS))
        return "exceed colocation-max-keys";
    return has_capacity(ring, group->all) ? NULL
                                          : "leave an owner too little memory";
}

/* ---- Undoing ---- */

static bool
applies(const struct worker *worker, struct key_rules *rules,
        const struct rule_change *change)
{
    const char *why;

    return rule_plan_apply(rules, change, worker_env(worker)->wall_ms, &why) ==
           RULE_PLAN_CHANGES;
}

static struct key_rules *
copy_rules(const struct store *store)
{
    const struct placement *placement = store_placement(store);
    struct key_rules *rules = mem_must_zero(sizeof(*rules));

    if (placement != NULL) *rules = placement->rules;
    return rules;
}

/* Return false if the rules cannot take the change. */
static bool
offer_undo(struct worker *worker, const struct key_rule *rule,
           struct group_size size, const char *why)
{
    struct rule_change change = {.verb = RULE_UNLEARN, .rule = *rule};
    struct key_rules *next = copy_rules(worker_shared(worker)->store);
    /* While one rule is spread, it needs no offer, and others mostly wait. */
    bool is_busy = key_rules_are_spreading(next);
    bool is_possible =
        !rule_change_spreads(&change, next) && applies(worker, next, &change);

    mem_free(next);
    (void)snprintf(change.reason, sizeof(change.reason),
                   "about %llu keys of %llu KB %s",
                   (unsigned long long)size.keys,
                   (unsigned long long)size.bytes / 1024, why);
    if (is_possible) placement_host_offer(worker, &change);
    return is_possible || is_busy;
}

/* Undo the group as if it had a rule of this kind. */
static bool
offer_exception(struct worker *worker, const struct key_group *group,
                enum key_rule_kind kind, const char *why)
{
    struct key_rule rule = group->rule;

    rule.kind = (uint8_t)kind;
    return rule.size > 0 && !key_rule_is_pattern(key_rule_prefix(&rule)) &&
           offer_undo(worker, &rule, group->all, why);
}

/* A pattern's group may be a queue after all. After a tentative rule, it can
 * learn one of its own at once. */
static bool
offer_to_spread(struct worker *worker, const struct key_group *group)
{
    return offer_exception(worker, group,
                           group->pattern != NULL ? KEY_RULE_TENTATIVE
                                                  : KEY_RULE_LEARNED,
                           "look like a cache");
}

static void
review_group(struct worker *worker, const struct key_rules *rules,
             const struct key_group *group)
{
    const struct key_rule *rule =
        key_rules_find(rules, key_rule_prefix(&group->rule));
    const char *why;

    if (rule == NULL) rule = group->pattern;
    if (rule == NULL || !key_rule_is_learned(rule) ||
        rule_plan_is_backing_off(rule, worker_env(worker)->wall_ms))
        return;
    why = judge(worker_ring(worker), rule, group);
    if (why != NULL) {
        if (!offer_exception(worker, group, rule->kind, why))
            (void)offer_undo(worker, rule, group->all, why);
    } else if (learning_is_guess(rule) && is_cache(group)) {
        (void)offer_to_spread(worker, group);
    }
}

/* Return true if the census has found keys. */
static bool
review_groups(struct worker *worker, const struct rule_census *census)
{
    bool has_keys = false;

    for (uint32_t i = 0; i < CENSUS_GROUPS; i++) {
        if (census->groups[i].samples == 0) continue;
        review_group(worker, census->rules, &census->groups[i]);
        has_keys = true;
    }
    return has_keys;
}

/* Every owner weighs the keys, because any of them may be short of memory. */
static void
review_rule(struct worker *worker, const struct key_rules *rules,
            const struct key_rule *rule)
{
    const struct ring *ring = worker_ring(worker);
    struct store *store = worker_shared(worker)->store;
    struct rule_census census = {.rules = rules};
    struct rule_change change = {.verb = RULE_RETIRE, .rule = *rule};
    uint32_t slot = slot_crc16(key_rule_prefix(rule)) % store_slot_count(store);

    if (!rule_census_add(&census, store, slot) ||
        review_groups(worker, &census) || rules->count <= CROWDED_RULES ||
        sets_primary(ring_sets(ring), slot) != ring_view(ring)->self)
        return;
    (void)snprintf(change.reason, sizeof(change.reason),
                   "it has no keys, and the ring has %u rules", rules->count);
    placement_host_offer(worker, &change);
}

static void
review_next_literal(struct worker *worker, const struct key_rules *rules)
{
    for (uint32_t i = 0; i < rules->literal_count; i++) {
        uint32_t at = state_of(worker_node(worker))->reviewed_rules++ %
                      rules->literal_count;
        const struct key_rule *rule = &rules->all[rules->literals[at]];

        if (!key_rule_is_learned(rule)) continue;
        review_rule(worker, rules, rule);
        return;
    }
}

static void
review_patterns(struct worker *worker, const struct key_rules *rules)
{
    struct rule_census census = {.rules = rules};
    bool has_learned = false;

    for (uint32_t i = 0; i < rules->pattern_count; i++)
        has_learned |= key_rule_is_learned(&rules->all[rules->patterns[i]]);
    if (!has_learned) return;
    rule_census_add_fullest(&census, worker_shared(worker)->store,
                            held_slots(worker_ring(worker)),
                            (uint64_t)worker_env(worker)->now_ms);
    (void)review_groups(worker, &census);
}

/* ---- Learning ---- */

/* Return true if the next rules would gather a cache. It then gets an entry
 * that keeps it spread. */
static bool
protects_a_cache(struct worker *worker, const struct key_rules *next)
{
    const struct ring *ring = worker_ring(worker);
    struct store *store = worker_shared(worker)->store;
    const struct placement *placement = store_placement(store);
    struct rule_limits limits =
        rule_limits_of(placement_host_limits(ring), KEY_RULE_TENTATIVE);
    struct rule_census census = {
        .rules = next, .ignored = placement != NULL ? &placement->rules : NULL};

    rule_census_forecast(&census, store, held_slots(ring));
    for (uint32_t i = 0; i < CENSUS_GROUPS; i++) {
        const struct key_group *group = &census.groups[i];

        if (is_cache(group) ||
            group->all.keys > max_u64(limits.keys, CACHE_KEYS)) {
            (void)offer_to_spread(worker, group);
            return true;
        }
    }
    return false;
}

static bool
may_guess(struct worker *worker, const struct rule_change *change)
{
    struct key_rules *next = copy_rules(worker_shared(worker)->store);
    bool may = applies(worker, next, change) && !protects_a_cache(worker, next);

    mem_free(next);
    return may;
}

/* Each worker offers what its coordinator has learned. Worker 0 also weighs
 * some of the keys that learned rules have gathered on this node. */
static void
rule_review_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct store *store = worker_shared(worker)->store;
    const struct placement *placement = store_placement(store);
    struct rule_change change;

    if (!placement_host_is_idle(ring) ||
        atomic_load(&worker_shared(worker)->is_loading) ||
        store_is_reclaiming(store))
        return;
    if (worker_index(worker) == 0 && placement != NULL) {
        /* A slice may have waited for a node, or after a failure. */
        if (key_rules_are_spreading(&placement->rules))
            placement_host_rouse(ring);
        review_next_literal(worker, &placement->rules);
        review_patterns(worker, &placement->rules);
    }
    if (ring_setting(ring, SETTING_COLOCATION_LEARNING) &&
        coord_take_learned(worker_coord(worker), &change) &&
        (!learning_is_guess(&change.rule) || may_guess(worker, &change)))
        placement_host_offer(worker, &change);
}

const struct service rule_review_service = {
    .id = SERVICE_RULE_REVIEW,
    .node_bytes = sizeof(struct rule_review),
    .tick = rule_review_tick,
};
