#include "sim/rule_fault.h"

#include "node/inside.h"
#include "node/services/colocation/placement_host.h"
#include "storage/store/moving.h"

#include <stdio.h>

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

/* `command` must return 1 for each key. */
static bool
for_each_key(struct sim *sim, const char *command, const char *prefix)
{
    char line[256];

    (void)snprintf(
        line, sizeof(line),
        "EVAL \"redis.call('select', 0) local n = 0 for i = 1, 24 do "
        "n = n + redis.call('%s', '%s-' .. i) end return n\" 0",
        command, prefix);
    return strcmp(sim_call(sim, 0, line), ":24\r\n") == 0;
}

bool
sim_add_large_rule(struct sim *sim, const char *prefix)
{
    char line[64];

    sim_set_setting(sim, SETTING_COLOCATION_MAX_KEYS, "100");
    (void)snprintf(line, sizeof(line), "KULA.COLOCATE ADD %s", prefix);
    return sim_call(sim, 0, line)[0] == '+' &&
           for_each_key(sim, "incr", prefix);
}

bool
sim_has_keys_of_rule(struct sim *sim, const char *prefix)
{
    return for_each_key(sim, "exists", prefix);
}
