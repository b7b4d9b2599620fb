#include "cluster/topology/key_rules/rule_slices.h"

#include "ring/slot.h"

enum { PAUSE_MS = 1000, DOUBLINGS_MAX = 9 };

/* Return how many slots make a slice, if `width` of them have this load. */
static uint16_t
fitting_step(uint64_t width, struct slice_load load, uint64_t slice_keys)
{
    uint64_t step = min_u64(width * slice_keys / max_u64(load.keys, 1),
                            width * SLICE_BYTES / max_u64(load.bytes, 1));

    return (uint16_t)max_u64(min_u64(step, min_u64(4 * width, SLOT_COUNT)), 1);
}

/* One rule is spread at a time. Deleting a pattern's exception gathers keys
 * instead. An operator is told of a key that cannot move. */
static bool
may_begin(const struct placement *placement, struct slice_load load)
{
    const struct rule_change *change = &placement->change;
    const struct key_rule *rule =
        key_rules_find(&placement->rules, key_rule_prefix(&change->rule));

    if (key_rules_are_spreading(&placement->rules)) return false;
    return change->verb == RULE_UNLEARN ||
           (change->verb == RULE_DELETE && rule != NULL &&
            key_rule_is_active(rule) && load.immovable == NULL);
}

/* An anchor does not keep a key from another rule, and nor would a second. */
static bool
may_anchor(const struct key_rules *rules, uint32_t old_anchors, uint64_t hash)
{
    for (uint32_t i = old_anchors; i < rules->anchor_count; i++) {
        if (rules->anchors[i].hash == hash) return false;
    }
    return rules->anchor_count < KEY_ANCHORS_MAX;
}

bool
rule_slices_divide(struct placement *placement, struct slice_load load,
                   uint64_t slice_keys)
{
    struct key_rules *rules = &placement->rules;
    struct key_spread spread = rules->spread;
    uint64_t width;

    if (may_begin(placement, load)) {
        spread = (struct key_spread){
            .rule = placement->change.rule,
            .step = SLOT_COUNT,
            .old_anchors = (uint8_t)rules->anchor_count,
            .is_deleted = placement->change.verb == RULE_DELETE};
        spread.rule.since_ms = 0;
    } else if (!rule_change_spreads(&placement->change, rules)) {
        return false;
    }
    width = min_u64(spread.step, (uint64_t)SLOT_COUNT - spread.done);
    spread.step = fitting_step(width, load, slice_keys);
    spread.is_deleted |= placement->change.verb == RULE_DELETE;
    if (load.immovable != NULL) {
        if (!may_anchor(rules, spread.old_anchors, load.immovable->hash))
            return false;
        rules->anchors[rules->anchor_count++] = *load.immovable;
    } else if (spread.step > width / 2) {
        if (placement_is_slice(placement))
            placement->next.spread.step = spread.step;
        return false;
    }
    rules->spread = spread;
    return true;
}

/* The keys of old anchors have probably shrunk. If not, they get new ones. */
bool
rule_slices_advance(struct key_rules *rules)
{
    struct key_spread *spread = &rules->spread;

    ASSERT(spread->step > 0 && spread->old_anchors <= rules->anchor_count);
    if (spread->done + spread->step < SLOT_COUNT) {
        spread->done += spread->step;
        spread->failures = 0;
        return false;
    }
    rules->anchor_count -= spread->old_anchors;
    memmove(rules->anchors, rules->anchors + spread->old_anchors,
            rules->anchor_count * sizeof(*rules->anchors));
    *spread = (struct key_spread){0};
    return true;
}

void
rule_slices_back_off(struct key_rules *rules, int64_t wall_ms)
{
    struct key_spread *spread = &rules->spread;
    uint64_t doublings = min_u64(spread->failures, DOUBLINGS_MAX);

    spread->rule.since_ms = wall_ms + ((int64_t)PAUSE_MS << doublings);
    spread->failures = (uint8_t)(doublings + 1);
}

bool
rule_slices_next(const struct placement *placement, int64_t wall_ms,
                 struct rule_change *change)
{
    const struct key_spread *spread = &placement->rules.spread;

    if (!key_rules_are_spreading(&placement->rules) ||
        (spread->failures > 0 && wall_ms < spread->rule.since_ms))
        return false;
    *change = (struct rule_change){.verb = spread->is_deleted ? RULE_DELETE
                                                              : RULE_UNLEARN,
                                   .rule = spread->rule};
    if (rule_change_spreads(&placement->change, &placement->rules))
        memcpy(change->reason, placement->change.reason,
               sizeof(change->reason));
    return true;
}
