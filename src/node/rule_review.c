#include "node/rule_review.h"

#include "coord/coord.h"
#include "node/inside.h"
#include "node/placement_host.h"
#include "replication/host/sets.h"
#include "store/moving.h"

#include <stdio.h>

enum { CROWDED_RULES = KEY_RULES_MAX / 2 };

static void
weigh(struct worker *worker, const struct key_rules *rules,
      const struct key_rule *rule, uint32_t slot)
{
    struct rule_limits limits =
        rule_limits_of(placement_host_limits(worker->node->ring), rule->kind);
    struct survey size = store_weigh_prefix(worker->env->shared->store, slot,
                                            key_rule_prefix(rule));
    struct rule_change change = {.verb = RULE_UNLEARN, .rule = *rule};

    if (size.keys > limits.keys || size.bytes > limits.bytes) {
        (void)snprintf(change.reason, sizeof(change.reason),
                       "about %llu keys of %llu KB have outgrown its limit of "
                       "%llu keys and %llu KB",
                       (unsigned long long)size.keys,
                       (unsigned long long)size.bytes / 1024,
                       (unsigned long long)limits.keys,
                       (unsigned long long)limits.bytes / 1024);
    } else if (size.keys == 0 && rules->count > CROWDED_RULES) {
        change.verb = RULE_RETIRE;
        (void)snprintf(change.reason, sizeof(change.reason),
                       "it has no keys, and the ring has %u rules",
                       rules->count);
    } else {
        return;
    }
    placement_host_offer(worker, &change);
}

static void
review_next(struct worker *worker, const struct key_rules *rules)
{
    struct ring *ring = worker->node->ring;

    for (uint32_t i = 0; i < rules->count; i++) {
        const struct key_rule *rule =
            &rules->all[ring->reviewed_rules++ % rules->count];
        uint32_t slot =
            slot_crc16(key_rule_prefix(rule)) % ring->view->slot_count;

        if (key_rule_is_learned(rule) &&
            !rule_plan_is_backing_off(rule, worker->env->wall_ms) &&
            sets_primary(ring->sets, slot) == ring->view->self) {
            weigh(worker, rules, rule, slot);
            return;
        }
    }
}

void
rule_review_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    const struct placement *placement =
        store_placement(worker->env->shared->store);
    struct rule_change change;

    if (!placement_host_is_idle(ring) ||
        atomic_load(&worker->node->shared.is_loading))
        return;
    if (worker->index == 0 && placement != NULL)
        review_next(worker, &placement->rules);
    if (ring_setting(ring, SETTING_COLOCATION_LEARNING) &&
        coord_take_learned(worker->coord, &change))
        placement_host_offer(worker, &change);
}
