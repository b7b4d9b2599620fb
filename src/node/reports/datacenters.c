/*
 * Lag is sampled on ticks, so requests pay nothing for it.
 */
#include "node/reports/datacenters.h"

#include "base/memory.h"
#include "cluster/replication/host/lag.h"
#include "cluster/replication/host/summary.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"
#include "redis/command/server/admin.h"
#include "ring/sets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { UPDATE_MS = 200, TOTALS_MAX = 256 };

struct lag_state {
    _Atomic int64_t ms[RING_NUMBERS]; /* by member number */
    int64_t next_ms;                  /* of the next update */
    uint32_t roster;                  /* of the bus, at the last update */

    /* Under the ring's lock. A total outlasts the members that it includes. */
    uint64_t counted[RING_NUMBERS]; /* the bytes that are in `totals` */
    struct {
        uint64_t dc, bytes;
    } totals[TOTALS_MAX];
};

static struct lag_state *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_DATACENTERS);
}

/* ---- measuring ---- */

/* Any data centres beyond TOTALS_MAX share the last total. */
static uint64_t *
total_of(struct lag_state *state, uint64_t dc)
{
    uint32_t i = 0;

    while (i < TOTALS_MAX - 1 && state->totals[i].dc != 0 &&
           state->totals[i].dc != dc)
        i++;
    state->totals[i].dc = dc;
    return &state->totals[i].bytes;
}

/* Removed members count too. The ring's lock must be held. */
static void
count_sent_bytes(const struct ring *ring)
{
    struct lag_state *state = state_of(ring);

    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        uint64_t dc = ring_view_dc(ring_view(ring), number), bytes;

        if (dc == 0) continue;
        bytes = bus_sent_bytes(ring, number);
        *total_of(state, dc) += bytes - state->counted[number];
        state->counted[number] = bytes;
    }
}

static void
datacenters_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    const struct bus *bus = worker_bus(worker);
    int64_t now_ms = worker_env(worker)->now_ms;
    uint32_t i;

    if (now_ms < state_of(ring)->next_ms) return;
    state_of(ring)->next_ms = now_ms + UPDATE_MS;
    /* A number's next holder may be in another data centre. */
    if (state_of(ring)->roster != bus->roster) {
        state_of(ring)->roster = bus->roster;
        ring_enter(worker);
        count_sent_bytes(ring);
        ring_leave(worker);
    }
    for (i = 0; i < bus->peer_count; i++) {
        uint32_t number = bus->peers[i]->number;

        if (bus->by_number[number] != bus->peers[i]) continue;
        atomic_store(&state_of(ring)->ms[number],
                     sets_lag_ms(ring_sets(ring), number));
    }
}

/* ---- reporting ---- */

struct datacenter {
    char name[MEMBER_NAME_MAX + 1];
    uint32_t nodes, reachable, dirty_slots;
    int64_t lag_ms;
    uint64_t sent_bytes;
};

static void
add_member(const struct ring *ring, const struct member_view *view,
           struct datacenter *dc)
{
    int64_t lag_ms = atomic_load(&state_of(ring)->ms[view->number]);

    dc->nodes++;
    dc->reachable +=
        view->is_self ||
        (ring_view_health(ring_view(ring), view->number) & PEER_REACHABLE) != 0;
    dc->dirty_slots +=
        summary_of_peer(ring_sets(ring), view->number).dirty_slots;
    if (lag_ms > dc->lag_ms) dc->lag_ms = lag_ms;
}

static int
by_name(const void *left, const void *right)
{
    const struct datacenter *a = left, *b = right;

    return strcmp(a->name, b->name);
}

/* Return the data centres, sorted by name. The caller frees them. */
static struct datacenter *
collect(struct ring *ring, uint32_t *count)
{
    struct datacenter *dcs;
    struct member_view view;
    uint32_t i, k;

    *count = 0;
    if (ring == NULL) return NULL;
    lock_take(ring_lock(ring));
    count_sent_bytes(ring);
    dcs = mem_must_zero((members_count(ring_members(ring)) + 1) * sizeof(*dcs));
    for (i = 0; members_at(ring_members(ring), i, &view); i++) {
        if (view.health == MEMBER_REMOVED || view.number == RING_NOBODY)
            continue;
        for (k = 0; k < *count && strcmp(dcs[k].name, view.facts->dc) != 0; k++)
            ;
        if (k == *count) {
            (void)snprintf(dcs[k].name, sizeof(dcs[k].name), "%s",
                           view.facts->dc);
            dcs[k].sent_bytes = *total_of(
                state_of(ring), ring_name_hash(bytes_str(view.facts->dc)));
            ++*count;
        }
        add_member(ring, &view, &dcs[k]);
    }
    lock_drop(ring_lock(ring));
    qsort(dcs, *count, sizeof(*dcs), by_name);
    return dcs;
}

static const char *
scope_name(const struct ring *ring)
{
    return quorum_scope_name(
        ring != NULL ? (enum quorum_scope)atomic_load(&ring_view(ring)->scope)
                     : SCOPE_ALL);
}

/* Append the name of the home in effect, if there is one. */
static void
show_home(const struct ring *ring, struct buf *out)
{
    if (ring != NULL && ring_has_home(ring))
        settings_show(ring_shared(ring)->settings, SETTING_HOME_DATACENTER,
                      out);
}

/* Return true if only-home-votes is in effect, as the first slot shows. */
static bool
does_home_vote_alone(const struct ring *ring)
{
    const struct ring_view *view = ring != NULL ? ring_view(ring) : NULL;
    const struct ring_map *map = view != NULL ? ring_view_map(view) : NULL;
    const struct ring_list *list = map != NULL ? ring_map_list(map, 0) : NULL;

    return list != NULL &&
           ring_list_electors(map, list, view->voting_dc, view->write_quorum) !=
               (1U << list->count) - 1;
}

/* Return true if `replicas` does not name this node's data centre. */
static bool
is_outside_replicas(const struct ring *ring)
{
    const struct ring_map *map =
        ring != NULL ? ring_view_map(ring_view(ring)) : NULL;

    return map != NULL && ring_map_holds_none(map, ring_view(ring)->self);
}

struct feeders {
    uint32_t count;
    struct {
        uint32_t number, slots;
    } all[RING_NUMBERS];
    uint64_t failures;
};

/* The neighbours from which this node gets the entries of distant primaries. */
static void
find_feeders(const struct ring *ring, struct feeders *feeders)
{
    struct summary_totals totals = {0};

    if (ring != NULL) totals = summary_totals(ring_sets(ring));
    feeders->count = 0;
    feeders->failures = totals.feeder_failures;
    for (uint32_t i = 0; totals.fed_slots > 0 && i < RING_NUMBERS; i++) {
        uint32_t slots = summary_of_peer(ring_sets(ring), i).fed_slots;

        if (slots == 0) continue;
        feeders->all[feeders->count].number = i;
        feeders->all[feeders->count++].slots = slots;
    }
}

static void
reply_feeders(const struct ring *ring, struct reply *reply)
{
    struct feeders feeders;

    find_feeders(ring, &feeders);
    admin_pair_int(reply, "feeder_failures", (int64_t)feeders.failures);
    reply_bulk_str(reply, "feeders");
    reply_array(reply, feeders.count);
    for (uint32_t i = 0; i < feeders.count; i++) {
        reply_map(reply, 2);
        admin_pair_int(reply, "number", feeders.all[i].number);
        admin_pair_int(reply, "slots", feeders.all[i].slots);
    }
}

static void
print_feeders(const struct ring *ring, struct buf *out)
{
    struct feeders feeders;

    find_feeders(ring, &feeders);
    buf_must_printf(out, "feeder_failures:%llu\r\n",
                    (unsigned long long)feeders.failures);
    for (uint32_t i = 0; i < feeders.count; i++)
        buf_must_printf(out, "fed_by_%u:slots=%u\r\n", feeders.all[i].number,
                        feeders.all[i].slots);
}

void
datacenters_status(struct ring *ring, struct reply *reply)
{
    uint32_t count, i;
    struct datacenter *dcs = collect(ring, &count);
    struct buf home = {0};

    reply_field(reply, "scope", scope_name(ring));
    show_home(ring, &home);
    buf_must_add(&home, "", 1);
    reply_field(reply, "home_datacenter", home.data);
    buf_deinit(&home);
    admin_pair_int(reply, "only_home_votes", does_home_vote_alone(ring));
    admin_pair_int(reply, "outside_replicas", is_outside_replicas(ring));
    reply_bulk_str(reply, "datacenters");
    reply_array(reply, count);
    for (i = 0; i < count; i++) {
        reply_map(reply, 6);
        reply_field(reply, "name", dcs[i].name);
        admin_pair_int(reply, "nodes", dcs[i].nodes);
        admin_pair_int(reply, "reachable", dcs[i].reachable);
        admin_pair_int(reply, "dirty_slots", dcs[i].dirty_slots);
        admin_pair_int(reply, "lag_ms", dcs[i].lag_ms);
        admin_pair_int(reply, "sent_bytes", (int64_t)dcs[i].sent_bytes);
    }
    mem_free(dcs);
    reply_feeders(ring, reply);
}

void
datacenters_info(struct ring *ring, struct buf *out)
{
    uint32_t count, i;
    struct datacenter *dcs = collect(ring, &count);

    buf_must_printf(
        out, "replication_scope:%s\r\nhome_datacenter:", scope_name(ring));
    show_home(ring, out);
    buf_must_printf(out, "\r\n");
    for (i = 0; i < count; i++) {
        buf_must_printf(out,
                        "datacenter_%s:nodes=%u,reachable=%u,dirty_slots=%u,"
                        "lag_ms=%lld,sent_bytes=%llu\r\n",
                        dcs[i].name, dcs[i].nodes, dcs[i].reachable,
                        dcs[i].dirty_slots, (long long)dcs[i].lag_ms,
                        (unsigned long long)dcs[i].sent_bytes);
    }
    mem_free(dcs);
    print_feeders(ring, out);
}

const struct service datacenters_service = {
    .id = SERVICE_DATACENTERS,
    .node_bytes = sizeof(struct lag_state),
    .tick = datacenters_tick,
};
