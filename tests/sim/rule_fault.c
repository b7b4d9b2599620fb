#include "sim/rule_fault.h"

#include "node/inside.h"
#include "node/placement_host.h"
#include "store/moving.h"

void
sim_toggle_rule(struct sim *sim, uint32_t node, const char *prefix, uint32_t db)
{
    struct rule_change change = {.verb = RULE_PIN};
    const struct placement *placement;
    const struct key_rule *rule = NULL;

    if (!sim_is_up(sim, node) || sim_is_paused(sim, node) ||
        sim_ring_view(sim, node) == NULL)
        return;
    placement = store_placement(sim_store(sim, node));
    if (prefix == NULL) {
        change.pinned = store_pinned_dbs(sim_store(sim, node)) ^ 1u << db;
    } else {
        if (placement != NULL)
            rule = key_rules_find(&placement->rules, bytes_str(prefix));
        change.verb =
            rule != NULL && key_rule_is_active(rule) ? RULE_DELETE : RULE_ADD;
        change.rule.size = (uint8_t)strlen(prefix);
        memcpy(change.rule.prefix, prefix, change.rule.size);
    }
    placement_host_offer(&sim_node(sim, node)->workers[0], &change);
}
