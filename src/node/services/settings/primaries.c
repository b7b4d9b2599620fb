/*
 * The request is a line of the ring-wide text, so any node can take it and it
 * survives restarts. The named node stays on probation while the line says
 * "off". That is a preference: it still leads a set that nobody else can.
 * A small node does the same unasked.
 */
#include "node/services/settings/primaries.h"

#include "base/memory.h"
#include "cluster/topology/small_node.h"
#include "cluster/topology/topology.h"
#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/events.h"
#include "node/services/settings/state.h"

#include <stdio.h>

enum { LINE_NAME_BYTES = 24 };

/* The seniority keeps the line from passing to the number's next holder. */
static struct bytes
line_name(const struct ring *ring, uint32_t number, char name[LINE_NAME_BYTES])
{
    struct member_view view = {0};

    (void)members_by_number(ring_members(ring), number, &view);
    (void)snprintf(name, LINE_NAME_BYTES, AGREED_PRIMARIES "%u",
                   member_seniority(view.era, number));
    return bytes_str(name);
}

static bool
are_off(const struct ring *ring, uint32_t number)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    char name[LINE_NAME_BYTES];
    bool is_off;

    pairs_take(pairs, buf_bytes(&ring_settings(ring)->agreed_text));
    is_off = bytes_equal(pairs_value(pairs, line_name(ring, number, name)),
                         BYTES_LIT("off"));
    mem_free(pairs);
    return is_off;
}

static bool
has_successor(const struct ring *ring, uint32_t number)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(ring_members(ring), i, &view); i++) {
        if (view.number != 0 && view.number != number &&
            view.health == MEMBER_UP &&
            !topology_is_spare(ring_topology(ring), &view) &&
            !are_off(ring, view.number))
            return ring_replicas_total(ring_replicas(ring)) > 1;
    }
    return false;
}

const char *
primaries_set(struct worker *worker, uint32_t number, bool is_off)
{
    const char *value = is_off ? "off" : "on";
    char name[LINE_NAME_BYTES];

    if (is_off && !has_successor(worker_ring(worker), number))
        return "ERR no other node can take over its primaries";
    if (!agreed_put(worker, line_name(worker_ring(worker), number, name),
                    bytes_str(value)))
        return "ERR the ring-wide settings are full or not loaded yet";
    events_record(worker, EVENT_OPERATOR, "primaries",
                  "turned primaries %s for node %u", value, number);
    return NULL;
}

void
primaries_apply(struct ring *ring)
{
    uint32_t self = members_self_number(ring_members(ring));
    const struct settings *settings = ring_shared(ring)->settings;
    const uint64_t gauges[MEMBER_GAUGES] = {
        [GAUGE_FLAGS] = gauges_pack_limits(
            (uint64_t)settings_int(settings, SETTING_MAXMEMORY),
            disk_limit_capacity(settings))};
    const char *until = NULL;

    if (small_node_is_with(ring_members(ring), self,
                           gauges_unpack_limits(gauges)))
        until = "it has a quarter of its peers' maxmemory";
    if (are_off(ring, self)) until = "'kula-ctl primaries on'";
    members_yield(ring_members(ring), until);
}
