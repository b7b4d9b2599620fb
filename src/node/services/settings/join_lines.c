/*
 * These findings are notes. A verb such as `kula-ctl replicas` leaves the files
 * alone, so a difference is often intended.
 */
#include "node/services/settings/join_lines.h"

#include "base/err.h"
#include "base/number.h"
#include "cluster/diagnosis/finding.h"
#include "cluster/member/layout.h"
#include "cluster/topology/topology.h"
#include "node/services/service/api.h"

#include <math.h>
#include <stdio.h>

struct check {
    const struct ring *ring;
    struct member_view self;
    struct bytes value; /* in the files */
    const struct diagnosis_sink *sink;
};

static bool
has_datacenter(const struct ring_replicas *replicas, uint64_t dc,
               uint32_t count)
{
    for (uint32_t i = 0; i < replicas->dc_count; i++) {
        if (replicas->dcs[i].dc == dc) return replicas->dcs[i].count == count;
    }
    return false;
}

static bool
are_equal(const struct ring_replicas *a, const struct ring_replicas *b)
{
    if (a->is_auto || b->is_auto) return a->is_auto == b->is_auto;
    if (a->dc_count != b->dc_count) return false;
    for (uint32_t i = 0; i < a->dc_count; i++) {
        if (!has_datacenter(b, a->dcs[i].dc, a->dcs[i].count)) return false;
    }
    return a->dc_count > 0 || a->count == b->count;
}

static void
check_replicas(const struct check *check)
{
    struct ring_replicas wanted;
    char command[256];

    if (ring_replicas_parse(check->value, &wanted) != ERR_OK ||
        are_equal(&wanted, ring_replicas(check->ring)))
        return;
    (void)snprintf(command, sizeof(command), "kula-ctl replicas '%.*s'",
                   (int)check->value.size, check->value.data);
    finding_report(check->sink, FINDING_REPLICAS_UNAPPLIED, command,
                   "The ring does not have the configured replicas '%.*s'. "
                   "Correct the file, or change the ring:",
                   (int)check->value.size, check->value.data);
}

static double
number_of(struct bytes text)
{
    long double number = 0;

    (void)number_parse_float(text, &number);
    return (double)number;
}

static void
check_weight(const struct check *check)
{
    double wanted = number_of(check->value);
    char command[64];

    if (wanted <= 0 || fabs(wanted - check->self.facts->weight) < 0.001) return;
    (void)snprintf(command, sizeof(command), "kula-ctl weight %u %g",
                   check->self.number, wanted);
    finding_report(check->sink, FINDING_WEIGHT_UNAPPLIED, command,
                   "Node %u has the weight %g, not its configured ring-weight. "
                   "Correct the file, or change the ring:",
                   check->self.number, check->self.facts->weight);
}

/* Balancing changes the number of tokens a little. */
static void
check_vnodes(const struct check *check)
{
    const struct layout *layout = members_layout(ring_members(check->ring));
    const struct member_facts *facts = check->self.facts;
    double wanted = number_of(check->value) * facts->weight;

    if (layout != NULL && layout_has_ranges(layout)) {
        finding_report(check->sink, FINDING_VNODES_UNAPPLIED, "",
                       "vnodes does not apply to a ring of few replica sets.");
    } else if (facts->token_count > 0 &&
               fabs(wanted - facts->token_count) > 1 + wanted / 4) {
        finding_report(check->sink, FINDING_VNODES_UNAPPLIED, "",
                       "The node's tokens do not match the configured vnodes, "
                       "which applies only when a node joins.");
    }
}

static void
check_role(const struct check *check)
{
    bool is_spare = topology_is_spare(ring_topology(check->ring), &check->self);
    char command[64];

    if (is_spare == bytes_equal(check->value, BYTES_LIT("spare"))) return;
    if (!is_spare) {
        finding_report(check->sink, FINDING_ROLE_UNAPPLIED, "",
                       "Node %u is no spare, despite its configured ring-role. "
                       "If it was promoted or has replaced a node, delete that "
                       "line.",
                       check->self.number);
        return;
    }
    (void)snprintf(command, sizeof(command), "kula-ctl promote %u",
                   check->self.number);
    finding_report(check->sink, FINDING_ROLE_UNAPPLIED, command,
                   "Node %u is a spare, despite its configured ring-role. "
                   "Correct the file, or change the ring:",
                   check->self.number);
}

static const struct {
    enum setting id;
    void (*run)(const struct check *check);
} checks[] = {{SETTING_REPLICAS, check_replicas},
              {SETTING_RING_WEIGHT, check_weight},
              {SETTING_VNODES, check_vnodes},
              {SETTING_RING_ROLE, check_role}};

bool
join_lines_cover(const struct node *node, enum setting id)
{
    for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
        if (checks[i].id == id) return node_ring(node) != NULL;
    }
    return false;
}

static void
check_line(struct node *node, enum setting id, const struct file_value *line,
           const struct diagnosis_sink *sink)
{
    struct ring *ring = node_ring(node);
    struct check check = {
        .ring = ring, .value = buf_bytes(&line->text), .sink = sink};
    bool is_member;

    if (ring == NULL || !line->is_named ||
        atomic_load(&node_shared(node)->is_loading))
        return;
    lock_take(ring_lock(ring));
    is_member =
        members_by_number(ring_members(ring),
                          members_self_number(ring_members(ring)), &check.self);
    for (size_t i = 0; is_member && i < ARRAY_LEN(checks); i++) {
        if (checks[i].id == id) checks[i].run(&check);
    }
    lock_drop(ring_lock(ring));
}

static void
note_difference(void *self, const struct finding *finding)
{
    (void)finding;
    *(bool *)self = true;
}

bool
join_lines_differ(struct node *node, enum setting id,
                  const struct file_value *line)
{
    bool differs = false;

    check_line(node, id, line,
               &(struct diagnosis_sink){note_difference, &differs});
    return differs;
}

void
join_lines_report(struct node *node,
                  const struct file_value files[SETTING_COUNT],
                  const struct diagnosis_sink *sink)
{
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        check_line(node, checks[i].id, &files[checks[i].id], sink);
}
