#include "sim/ordered_world.h"

#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "cluster/topology/topology.h"
#include "node/inside.h"
#include "node/services/settings/feature.h"
#include "sim/check.h"
#include "sim/inside.h"
#include "sim/past.h"
#include "storage/store/overwrite.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    SETTLE_MS = 120 * 1000,
    STEP_MS = 100,
    PURGE_MS = 60 * 1000,
    GOSSIP_MS = 5000
};

uint32_t
ordered_level(const struct ordered_world *world, uint32_t node)
{
    return feature_level(sim_node(world->sim, node)->ring);
}

static void
found_at_level(struct ordered_world *world, uint32_t started)
{
    struct sim *sim = world->sim;

    (void)ordered_settle(world);
    (void)sim_run_for(sim, GOSSIP_MS);
    for (uint32_t i = 0; i < started; i++) {
        if (ordered_level(world, i) != world->level)
            ordered_fail(world, "node %u starts at level %u", i,
                         ordered_level(world, i));
    }
}

void
ordered_start(struct ordered_world *world, uint64_t seed, uint32_t workers,
              uint32_t started, bool is_noisy)
{
    world->ring.started = world->ring.seeds = started;
    world->ring.has_level_12 = world->level != 0;
    world->members = (1U << started) - 1;
    world->is_noisy = is_noisy;
    world->sim =
        sim_new(&(struct sim_config){.seed = seed,
                                     .nodes = world->nodes,
                                     .workers = workers,
                                     .delay_most_ms = 2,
                                     .compresses = sim_seed_compresses(seed),
                                     .ring = &world->ring,
                                     .log = world->log});
    if (world->log != NULL)
        sim_set_setting(world->sim, SETTING_AUTO_AOF_REWRITE_MIN_SIZE, "200kb");
    if (world->has_threads) sim_interleave(world->sim, NULL, NULL);
    if (is_noisy) sim_be_noisy(world->sim);
    sim_exit_when_stopped(world->sim);
    if (world->level != 0) found_at_level(world, started);
    (void)ordered_settle(world);
}

void
ordered_live(struct ordered_world *world, uint32_t counters)
{
    struct verdict verdict = {0};

    past_live(world->sim, world->ring.started, "counter", counters, &verdict);
    if (verdict.count > 0)
        ordered_fail(world, "%.*s", (int)verdict.text.used, verdict.text.data);
    verdict_deinit(&verdict);
}

void
ordered_fail(struct ordered_world *world, const char *format, ...)
{
    va_list arguments;
    int used;

    if (world->failure[0] != '\0') return;
    used = snprintf(world->failure, sizeof(world->failure),
                    "at %lld ms: ", (long long)sim_now_ms(world->sim));
    va_start(arguments, format);
    (void)vsnprintf(world->failure + used,
                    sizeof(world->failure) - (size_t)used, format, arguments);
    va_end(arguments);
}

static const struct ring *
ring_of_node(const struct ordered_world *world, uint32_t node)
{
    return sim_is_up(world->sim, node) ? sim_node(world->sim, node)->ring
                                       : NULL;
}

uint32_t
ordered_number(const struct ordered_world *world, uint32_t node)
{
    const struct ring *ring = ring_of_node(world, node);

    return ring != NULL ? members_self_number(ring->members) : 0;
}

bool
ordered_is_dismissed(const struct ordered_world *world, uint32_t node,
                     uint32_t number)
{
    const struct layout *layout =
        members_layout(ring_of_node(world, node)->members);

    return layout_is_removed(layout, number) ||
           layout_find(layout, number)->is_leaving;
}

/* Return what the node is still doing, or NULL. */
static const char *
unrest(struct sim *sim, uint32_t node, bool is_only, uint64_t *epoch)
{
    const struct ring *ring = sim_node(sim, node)->ring;
    const struct layout *layout = members_layout(ring->members);
    struct member_view self;

    if (atomic_load(&ring->node->shared.is_loading)) return "is loading";
    if (layout == NULL) return is_only ? NULL : "has no layout";
    if (*epoch != 0 && layout->epoch != *epoch) return "has another layout";
    *epoch = layout->epoch;
    if (!members_find(ring->members, &ring->link.self, &self) ||
        self.facts->phase != MEMBER_NORMAL || node_is_stopping(ring->node))
        return "is not NORMAL";
    if (topology_is_busy(ring->topology)) return "is in a change";
    return check_sets_unrest(sim, node);
}

bool
ordered_settle(struct ordered_world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;
    uint32_t quiet_steps = 0, node = 0;
    const char *why = NULL;
    uint32_t up = 0;

    for (uint32_t i = 0; i < world->nodes; i++)
        up += sim_is_up(world->sim, i);
    while (quiet_steps < 3 && sim_now_ms(world->sim) < until_ms) {
        uint64_t epoch = 0;

        (void)sim_run_for(world->sim, STEP_MS);
        why = NULL;
        for (node = 0; node < world->nodes && why == NULL; node++) {
            if (sim_is_up(world->sim, node))
                why = unrest(world->sim, node, up == 1, &epoch);
        }
        quiet_steps = why == NULL ? quiet_steps + 1 : 0;
    }
    if (why != NULL) ordered_fail(world, "node %u %s", node - 1, why);
    return why == NULL;
}

/* Return what is wrong with the slot, or NULL. */
static const char *
check_slot(struct ordered_world *world, uint32_t slot)
{
    uint64_t digest = 0;
    uint32_t copies = 0;

    for (uint32_t node = 0; node < world->nodes; node++) {
        const struct ring *ring = ring_of_node(world, node);
        const struct store *store;

        if (ring == NULL) continue;
        store = ring->node->shared.store;
        if (!ring_list_owns(ring_map_list(ring_view_map(ring->view), slot),
                            ring->view->self)) {
            if (store_slot_entries(store, slot) > 0) return "has a stray copy";
        } else if (copies++ > 0 && store_digest(store, slot) != digest) {
            return "differs between its owners";
        } else if (store_slot_tombstones(store, slot) > 0) {
            return "keeps tombstones";
        } else {
            digest = store_digest(store, slot);
        }
    }
    return copies > 0 ? NULL : "has no copy";
}

void
ordered_check_copies(struct ordered_world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + PURGE_MS;
    uint32_t slot_count = 0, slot = 0;

    for (uint32_t node = 0; node < world->nodes; node++) {
        const struct ring *ring = ring_of_node(world, node);

        if (ring == NULL) continue;
        sim_finish_turns(world->sim, node);
        slot_count = store_slot_count(ring->node->shared.store);
        if (sets_status(ring->sets)->damaged > 0 ||
            sets_status(ring->sets)->diverged > 0)
            ordered_fail(world, "node %u has found a damaged copy", node);
        if (!store_ok(ring->node->shared.store))
            ordered_fail(world, "the store of node %u is inconsistent", node);
    }
    while (slot < slot_count) {
        const char *why = check_slot(world, slot);

        if (why == NULL) {
            slot++;
        } else if (sim_now_ms(world->sim) < until_ms) {
            (void)sim_run_for(world->sim, 1000);
        } else {
            ordered_fail(world, "slot %u %s", slot, why);
            return;
        }
    }
}
