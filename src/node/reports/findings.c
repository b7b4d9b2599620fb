#include "node/reports/findings.h"
#include "node/minority.h"

#include "base/memory.h"
#include "cluster/diagnosis/diagnosis.h"
#include "cluster/member/condition.h"
#include "cluster/member/heirs.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "cluster/replication/host/summary.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/topology.h"
#include "cluster/topology/vote.h"
#include "config/policy_name.h"
#include "coord/quorum.h"
#include "node/links/bus.h"
#include "node/reports/mistakes.h"
#include "node/reports/outdated_log.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/services/settings/eviction_rules.h"
#include "node/sickness_host.h"
#include "node/storage/save.h"
#include "node/time/ring_time.h"
#include "redis/command/prefix.h"
#include "redis/command/server/save_rules.h"
#include "ring/sets.h"
#include "storage/index/indexes.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct output {
    struct reply *reply;
    uint32_t count;
    bool wants_notes; /* and nothing else */
};

static int
by_name(const void *one, const void *other)
{
    const struct diagnosis_member *a = one, *b = other;
    int order = strcmp(a->name, b->name);

    if (order != 0) return order;
    return (a->number > b->number) - (a->number < b->number);
}

static bool
has_heir(const struct members *members, const struct member_view *old)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.number == RING_NOBODY && view.health == MEMBER_UP &&
            members_is_same_place(old, &view))
            return true;
    }
    return false;
}

static bool
is_address_taken(const struct members *members, const struct member_view *old)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.number == RING_NOBODY && view.health == MEMBER_UP &&
            view.facts->bus_port == old->facts->bus_port &&
            strcmp(view.facts->host, old->facts->host) == 0)
            return true;
    }
    return false;
}

/* Recovery needs heirs that were heard just now. The advice does not: a new pod
 * can have a row for a while before its name resolves. */
static bool
will_recover(const struct members *members)
{
    struct member_view view;

    if (!heirs_are_enabled(members) || vote_has_majority(members)) return false;
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.number != RING_NOBODY && view.health != MEMBER_UP &&
            view.health != MEMBER_REMOVED && !heirs_replace(members, &view) &&
            !is_address_taken(members, &view))
            return false;
    }
    return true;
}

/* Fill in the members of an input that has its map. The caller frees the
 * result. The ring lock is held. */
static struct diagnosis_member *
collect_members(const struct ring *ring, struct diagnosis_input *input)
{
    struct diagnosis_member *all =
        mem_must_zero((members_count(ring_members(ring)) + 1) * sizeof(*all));
    uint16_t slots[RING_NUMBERS] = {0};
    struct member_view view;
    uint32_t slot, i;

    for (slot = 0; slot < ring_map_slot_count(input->map);
         slot += ring_map_run(input->map, slot)) {
        const struct ring_list *list = ring_map_target(input->map, slot);

        for (i = 0; i < list->count; i++)
            slots[list->owners[i]] += (uint16_t)ring_map_run(input->map, slot);
    }
    for (i = 0; members_at(ring_members(ring), i, &view); i++) {
        struct diagnosis_member *member = &all[input->member_count];
        struct round_trip trip = round_trips_get(ring, view.number);
        struct gauge_limits limits = gauges_unpack_limits(view.extras->gauges);

        if (view.number == RING_NOBODY || view.health == MEMBER_REMOVED)
            continue;
        input->member_count++;
        member->number = view.number;
        member->slots = slots[view.number];
        member->capacity_mb = limits.disk != 0 ? limits.disk : limits.memory;
        if (member->capacity_mb == GAUGE_UNLIMITED) member->capacity_mb = 0;
        member->dc = ring_name_hash(bytes_str(view.facts->dc));
        member->is_self = view.is_self;
        member->is_spare = topology_is_spare(ring_topology(ring), &view);
        member->is_reachable =
            view.is_self ||
            (ring_view_health(ring_view(ring), view.number) & PEER_REACHABLE);
        member->is_returning = view.facts->phase == MEMBER_RETURNING;
        member->is_loading = view.is_loading;
        member->is_failed = !member->is_reachable && !view.is_loading &&
                            view.health != MEMBER_UP;
        member->is_down = member->is_failed && view.health == MEMBER_DOWN;
        member->is_calling = health_is_called(ring, view.number);
        member->has_heir =
            member->is_failed && has_heir(ring_members(ring), &view);
        member->sickness = sickness_text(
            members_condition(ring_members(ring), view.number).cause);
        member->lags = sickness_host_sees_lag(ring, view.number);
        member->has_clock = view.is_self || trip.us != 0;
        member->clock_offset_ms = trip.clock_offset_ms;
        (void)snprintf(member->name, sizeof(member->name), "%s",
                       view.extras->name);
        (void)snprintf(member->address, sizeof(member->address), "%s:%u",
                       view.facts->host, view.facts->port);
        (void)snprintf(member->rack, sizeof(member->rack), "%s",
                       view.facts->rack);
    }
    qsort(all, input->member_count, sizeof(*all), by_name);
    input->members = all;
    return all;
}

/* The caller frees the result. */
static uint16_t *
collect_primaries(const struct ring *ring, uint32_t slot_count)
{
    uint16_t *primaries = mem_must_zero(slot_count * sizeof(*primaries));

    for (uint32_t slot = 0; slot < slot_count; slot++) {
        if (sets_is_ordered(ring_sets(ring), slot))
            primaries[slot] = (uint16_t)sets_primary(ring_sets(ring), slot);
    }
    return primaries;
}

static void
put_finding(void *self, const struct finding *finding)
{
    struct output *output = self;
    struct reply *reply = output->reply;
    enum impact_class which;

    if (finding_is_note(finding_kind(finding->code)) != output->wants_notes)
        return;
    output->count++;
    reply_map(reply, 9);
    control_put_text(reply, "kind", finding_kind(finding->code));
    control_put_text(reply, "text", finding->text);
    control_put_text(reply, "command", finding->command);
    control_put_int(reply, "slots", finding->slots);
    reply_bulk_str(reply, "failing");
    reply_array(reply, __builtin_popcount(finding->classes));
    for (which = 0; which < IMPACT_CLASSES; which++) {
        if (finding->classes >> which & 1)
            reply_bulk_str(reply, diagnosis_class_name(which));
    }
    control_put_text(reply, "code", finding_name(finding->code));
    reply_bulk_str(reply, "nodes");
    reply_array(reply, finding->node_count);
    for (uint32_t i = 0; i < finding->node_count; i++)
        reply_int(reply, finding->nodes[i]);
    control_put_text(reply, "address",
                     finding->address != NULL ? finding->address : "");
    reply_bulk_str(reply, "summary");
    reply_bulk(reply, bytes_of(finding->text, finding->summary_size));
}

/* Return why only-home-votes has no effect, or NULL. */
static const char *
why_all_vote(const struct ring *ring, const struct ring_replicas *replicas)
{
    char *name =
        settings_text(ring_shared(ring)->settings, SETTING_HOME_DATACENTER);
    uint64_t home = ring_name_hash(bytes_str(name));
    uint32_t at_home = 0;

    mem_free(name);
    if (!ring_has_home(ring)) return "It needs a home-datacenter";
    if (replicas->dc_count == 0) return "It needs replicas by data centre";
    for (uint32_t i = 0; i < replicas->dc_count; i++) {
        if (replicas->dcs[i].dc == home) at_home = replicas->dcs[i].count;
    }
    if (ring_home_can_vote_alone(at_home, ring_view(ring)->write_quorum))
        return NULL;
    return "It needs three copies at home, and a write-quorum of at most their "
           "majority";
}

static void
check_votes(const struct ring *ring, const struct ring_replicas *replicas,
            struct output *output)
{
    const char *why = ring_setting(ring, SETTING_ONLY_HOME_VOTES)
                          ? why_all_vote(ring, replicas)
                          : NULL;

    if (why != NULL)
        finding_report(&(struct diagnosis_sink){put_finding, output},
                       FINDING_HOME_VOTES_UNUSED, "",
                       "only-home-votes has no effect. %s.", why);
}

static bool
lacks_one_node(const struct ring *ring, const struct layout *layout)
{
    return copies_lack_one_node(ring_members(ring), layout,
                                topology_load(ring_topology(ring)));
}

static void
diagnose(struct ring *ring, struct diagnosis_input *input,
         struct output *output)
{
    const struct cmd_shared *shared = ring_shared(ring);
    const struct prefixes *prefixes = atomic_load(&shared->prefixes);
    struct impact_quorums rules[PREFIXES_MAX];
    struct diagnosis_member *members;
    struct summary_prepares prepares = summary_totals(ring_sets(ring)).prepares;
    struct ring_replicas replicas;
    uint16_t *primaries =
        collect_primaries(ring, ring_map_slot_count(input->map));
    uint32_t i;

    lock_take(ring_lock(ring));
    replicas = *ring_replicas(ring);
    input->will_recover = will_recover(ring_members(ring));
    members = collect_members(ring, input);
    input->lacks_one_node =
        lacks_one_node(ring, members_layout(ring_members(ring)));
    input->row_count = members_count(ring_members(ring));
    input->row_limit = MEMBER_MAX;
    lock_drop(ring_lock(ring));
    for (i = 0; i < input->member_count; i++)
        members[i].is_awaited =
            ring_set_member_index(&prepares.awaited, members[i].number) >= 0;
    input->stuck_transactions = prepares.stuck;
    input->clock_skew_max_ms = ring_setting(ring, SETTING_CLOCK_SKEW_MAX_MS);
    input->ring_offset_ms = ring_time_offset_ms(ring);
    input->replicas = &replicas;
    input->primaries = primaries;
    input->quorums = quorum_needs_of_rule(ring_view(ring), NULL);
    input->needs_half = minority_needs_half(ring) && !input->quorums.is_strict;
    input->has_indexes =
        indexes_stats(shared->store, BYTES_LIT("")).indexes > 0;
    input->is_conditional_auto =
        ring_setting(ring, SETTING_CONDITIONAL_WRITES) == CONDITIONAL_AUTO;
    for (i = 0; prefixes != NULL && i < prefixes->count; i++) {
        rules[i] = quorum_needs_of_rule(ring_view(ring), &prefixes->rules[i]);
        /* With a commit log, every owner keeps the values. */
        if (atomic_load(&shared->log) == NULL)
            rules[i].holders = prefixes->rules[i].copies;
    }
    input->rules = rules;
    input->rule_count = i;
    diagnosis_run(input, &(struct diagnosis_sink){put_finding, output});
    check_votes(ring, &replicas, output);
    *input = (struct diagnosis_input){0};
    mem_free(primaries);
    mem_free(members);
}

static void
check_eviction_rules(const struct node *node, struct output *output)
{
    const struct policy_rules *rules = policy_rules(node_shared(node)->store);
    char text[POLICY_NAME_WARNING_BYTES];
    struct finding finding = {
        .code = FINDING_EVICTION_PREFIX, .text = text, .command = ""};

    for (uint32_t i = 0; rules != NULL && i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        if (policy_name_warning(bytes_of(prefix->name, prefix->size), text))
            put_finding(output, &finding);
    }
    if (node_ring(node) == NULL || !eviction_rules_are_uneven(node_ring(node)))
        return;
    finding.code = FINDING_EVICTION_RULES_DIFFER;
    finding.text =
        "The nodes' configuration files have different eviction rules. Each "
        "applies to the whole ring, but only while a member's file has it.";
    put_finding(output, &finding);
}

static void
find_disk_trouble(const struct node *node, struct diagnosis_input *input)
{
    const struct log *log = atomic_load(&node_shared(node)->log);
    int error = log != NULL ? log_error(log) : 0;

    input->has_failed_save = save_rules_have_failed(node_shared(node));
    if (input->has_failed_save) error = save_error(node);
    input->lacks_permission = error == EACCES || error == EPERM;
}

void
findings_reply(const struct node *node, enum refusal refusal,
               struct reply *reply)
{
    struct ring *ring = node_ring(node);
    struct diagnosis_input input = {.refusal = refusal};
    struct output output = {.reply = reply};
    size_t place = reply_defer(reply);

    if (refusal == REFUSAL_DISK) find_disk_trouble(node, &input);
    if (ring != NULL && !atomic_load(&ring_shared(ring)->is_loading))
        input.map = ring_view_map(ring_view(ring));
    if (input.map != NULL) diagnose(ring, &input, &output);
    mistakes_report(node, &(struct diagnosis_sink){put_finding, &output});
    outdated_log_report(node, &(struct diagnosis_sink){put_finding, &output});
    check_eviction_rules(node, &output);
    reply_set_array(reply, place, output.count);
}

void
findings_reply_notes(const struct node *node, struct reply *reply)
{
    struct output output = {.reply = reply, .wants_notes = true};
    size_t place = reply_defer(reply);

    mistakes_report(node, &(struct diagnosis_sink){put_finding, &output});
    reply_set_array(reply, place, output.count);
}

/* A plan's warnings have no full stop. */
static void
put_warning(void *self, const struct finding *finding)
{
    struct output *output = self;

    output->count++;
    if (finding->command[0] != '\0')
        reply_bulkf(output->reply, "%s '%s'", finding->text, finding->command);
    else
        reply_bulk(output->reply,
                   bytes_of(finding->text, strlen(finding->text) - 1));
}

uint32_t
findings_reply_for_plan(const struct ring *ring, const struct layout *plan,
                        struct reply *reply)
{
    struct ring_map *map = layout_map(plan);
    struct diagnosis_input input = {.map = map, .replicas = &plan->replicas};
    struct output output = {.reply = reply};
    struct diagnosis_member *members;

    if (map == NULL) return 0;
    members = collect_members(ring, &input);
    input.lacks_one_node = lacks_one_node(ring, plan);
    diagnosis_check_racks(&input,
                          &(struct diagnosis_sink){put_warning, &output});
    mem_free(members);
    ring_map_free(map);
    return output.count;
}
