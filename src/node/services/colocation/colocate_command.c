/*
 * KULA.COLOCATE [LIST], and KULA.COLOCATE ADD | DEL prefix.
 */
#include "node/services/service/control.h"

#include "cluster/replication/host/sets.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/service/api.h"
#include "storage/store/moving.h"

static void
put_rule(struct cmd_call *call, const struct key_rule *rule)
{
    static const char *const kinds[KEY_RULE_KINDS] = {
        [KEY_RULE_MANUAL] = "manual",       [KEY_RULE_LEARNED] = "learned",
        [KEY_RULE_TENTATIVE] = "tentative", [KEY_RULE_EXCLUDED] = "excluded",
        [KEY_RULE_OUTGROWN] = "outgrown",   [KEY_RULE_TOO_LARGE] = "too-large",
        [KEY_RULE_CACHE] = "too-large"};
    const struct ring *ring = worker_ring(worker_of_call(call));
    struct bytes prefix = key_rule_prefix(rule);
    bool has_slot = key_rule_is_active(rule) && !key_rule_is_pattern(prefix);
    struct reply *reply = call->reply;

    reply_map(reply, has_slot ? 5 : 3);
    reply_bulk_str(reply, "prefix");
    reply_bulk(reply, prefix);
    control_put_text(reply, "kind", kinds[rule->kind]);
    control_put_int(reply, "since_ms", (uint64_t)rule->since_ms);
    if (has_slot) {
        uint32_t slot;

        /* A rule with a shorter prefix decides instead. */
        prefix.size =
            key_rules_match(&store_placement(call->store)->rules, prefix);
        slot = slot_crc16(prefix) % store_slot_count(call->store);
        control_put_int(reply, "slot", slot);
        control_put_int(reply, "primary", sets_primary(ring_sets(ring), slot));
    }
}

static void
list(struct cmd_call *call)
{
    const struct placement *placement = store_placement(call->store);
    uint32_t count = placement != NULL ? placement->rules.count : 0;

    reply_map(call->reply, 2);
    control_put_text(call->reply, "phase",
                     placement_phase_name(placement != NULL
                                              ? placement->phase
                                              : PLACEMENT_STABLE));
    reply_bulk_str(call->reply, "rules");
    reply_array(call->reply, count);
    for (uint32_t i = 0; i < count; i++)
        put_rule(call, &placement->rules.all[i]);
}

static void
change(struct cmd_call *call, enum rule_verb verb, struct bytes prefix)
{
    const struct ring *ring = worker_ring(worker_of_call(call));
    struct rule_change change = {.verb = (uint8_t)verb};
    const char *why = key_rule_check(prefix);

    if (why == NULL && !ring_is_active(ring) &&
        store_placement(call->store) == NULL)
        why = "a single node has all keys together, and takes no rules";
    if (why != NULL) {
        reply_errorf(call->reply, "ERR %s", why);
        return;
    }
    change.rule.size = (uint8_t)prefix.size;
    memcpy(change.rule.prefix, prefix.data, prefix.size);
    placement_host_ask(call, &change, "ERR ");
}

void
control_colocate(struct cmd_call *call)
{
    if (call->arg_count == 1 ||
        (call->arg_count == 2 && cmd_arg_is(call, 1, "list"))) {
        list(call);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "add")) {
        change(call, RULE_ADD, call->args[2]);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "del")) {
        change(call, RULE_DELETE, call->args[2]);
    } else {
        reply_error(call->reply,
                    "ERR KULA.COLOCATE accepts LIST, ADD prefix or DEL prefix");
    }
}
