#include "repair/keeper.h"

#include "base/memory.h"
#include "repair/compare.h"
#include "repair/held.h"
#include "repair/pull.h"
#include "repair/pull_serve.h"
#include "repair/round.h"
#include "repair/scrub.h"
#include "repair/stub_sync.h"
#include "replica/downtime.h"
#include "replica/partition.h"
#include "replica/planner.h"
#include "replica/publish.h"
#include "replica/remap.h"
#include "replica/tenure.h"
#include "replica/uncommitted.h"

enum { PLAN_WANTED_MS = 10 }; /* least time between plans on request */

struct keeper *
keeper_new(const struct keeper_config *config,
           const struct keeper_effects *effects)
{
    struct keeper *keeper = mem_must_zero(sizeof(*keeper));

    keeper->repair = mem_must_zero(sizeof(*keeper->repair));
    keeper->replica = config->replica;
    keeper->effects = *effects;
    keeper->rng.state = config->rng_seed;
    keeper->repair->repair_ms =
        config->repair_ms > 0 ? config->repair_ms : 2000;
    keeper_set_budget(keeper, config->budget_percent);
    keeper->slots =
        mem_must_zero(keeper->replica->slot_count * sizeof(*keeper->slots));
    return keeper;
}

static void
free_comparisons(struct keeper *keeper)
{
    uint32_t i;

    for (i = 0; i < keeper->peer_count; i++) {
        compare_abort(&keeper->peers[i]);
        mem_free(keeper->peers[i].compare);
    }
}

static void
replace_peers(struct keeper *keeper, const struct ring_map *map)
{
    uint32_t i;

    free_comparisons(keeper);
    remap_peers(keeper, map);
    for (i = 0; i < keeper->peer_count; i++)
        keeper->peers[i].compare = mem_must_zero(sizeof(struct compare));
}

void
keeper_free(struct keeper *keeper)
{
    if (keeper == NULL) return;
    tenure_abort_all(keeper);
    pull_free(keeper);
    pull_serve_free(keeper->replica);
    free_comparisons(keeper);
    remap_free_peers(keeper);
    buf_deinit(&keeper->scratch);
    mem_free(keeper->slots);
    mem_free(keeper->repair->lean.slots);
    mem_free(keeper->repair);
    mem_free(keeper);
}

void
keeper_set_budget(struct keeper *keeper, uint32_t percent)
{
    keeper->repair->budget_percent = percent > 0 ? percent : 1;
}

void
keeper_remap(struct keeper *keeper, const struct ring_map *from,
             const struct ring_map *to, bool is_first, int64_t now_ms,
             int64_t wall_ms)
{
    struct replica *replica = keeper->replica;
    uint32_t slot;

    ASSERT(ring_map_slot_count(to) == replica->slot_count);
    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    keeper_replan(keeper);
    if (from != NULL && ring_map_hash(from) == ring_map_hash(to)) return;
    keeper->seq++;
    tenure_abort_all(keeper);
    round_stop(keeper);
    replace_peers(keeper, to);
    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(to, slot);
        const struct ring_list *old =
            from != NULL ? ring_map_list(from, slot) : NULL;

        if (old != NULL && old->hash == list->hash) continue;
        if (ring_list_owns(list, replica->self) ||
            list->pending == replica->self) {
            held_adopt_slot(replica, slot, wall_ms);
        }
        remap_slot(keeper, slot, old, list, is_first);
    }
    keeper->is_served_new = true;
}

void
keeper_peer_changed(struct keeper *keeper, uint32_t number, int64_t now_ms)
{
    struct peer *peer = keeper_peer(keeper, number);
    uint32_t slot;

    keeper->plan_ms = now_ms;
    downtime_note(keeper, number, now_ms);
    if (peer == NULL) return;
    peer->retry_ms = now_ms;
    peer->failures = 0;
    for (slot = 0; slot < keeper->replica->slot_count; slot++) {
        keeper->slots[slot].told = 0; /* it may not have heard */
    }
}

void
keeper_member_removed(struct keeper *keeper, uint32_t number)
{
    keeper->removed[number / 64] |= UINT64_C(1) << number % 64;
}

/* Those who wait say so every few milliseconds; a plan looks at all slots. */
static int64_t
wanted_plan_ms(const struct keeper *keeper)
{
    return keeper->planned_ms + PLAN_WANTED_MS;
}

void
keeper_tick(struct keeper *keeper, int64_t now_ms, int64_t wall_ms)
{
    struct replica *replica = keeper->replica;
    uint32_t wanted = atomic_load(&replica->wanted), i;

    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    if (replica_map(replica) == NULL || replica->self == RING_NOBODY) return;
    if (wanted != keeper->wanted_seen && now_ms >= wanted_plan_ms(keeper)) {
        keeper->wanted_seen = wanted;
        keeper_replan(keeper);
    }
    tenure_tick(keeper);
    if (now_ms >= keeper->plan_ms) planner_run(keeper);
    tenure_tick(keeper); /* nobody to wait for: decided at once */
    round_tick(keeper);
    pull_tick(keeper);
    pull_serve_tick(replica, wall_ms);
    uncommitted_sweep(replica, wall_ms);
    for (i = 0; i < keeper->peer_count; i++) {
        compare_tick(keeper, &keeper->peers[i]);
    }
    scrub_tick(keeper);
    partition_tick(keeper);
    stub_sync_tick(keeper);
    publish_served(keeper);
    publish_settled(keeper);
}

int64_t
keeper_deadline_ms(const struct keeper *keeper)
{
    int64_t deadline_ms = keeper->plan_ms, due_ms;
    uint32_t i;

    if (replica_map(keeper->replica) == NULL) return INT64_MAX;
    due_ms = wanted_plan_ms(keeper);
    if (atomic_load(&keeper->replica->wanted) != keeper->wanted_seen &&
        due_ms < deadline_ms) {
        deadline_ms = due_ms;
    }
    due_ms = tenure_deadline_ms(keeper);
    if (due_ms < deadline_ms) deadline_ms = due_ms;
    due_ms = pull_deadline_ms(keeper);
    if (due_ms < deadline_ms) deadline_ms = due_ms;
    due_ms = stub_sync_deadline_ms(keeper);
    if (due_ms < deadline_ms) deadline_ms = due_ms;
    if (keeper->repair->scrub_ms < deadline_ms &&
        !atomic_load(&keeper->replica->is_alone))
        deadline_ms = keeper->repair->scrub_ms;
    if (keeper->repair->round.next_ms < deadline_ms &&
        !keeper->repair->round.is_running &&
        !atomic_load(&keeper->replica->is_alone)) {
        deadline_ms = keeper->repair->round.next_ms;
    }
    for (i = 0; i < keeper->peer_count; i++) {
        due_ms = compare_deadline_ms(keeper, &keeper->peers[i]);
        if (due_ms < deadline_ms) deadline_ms = due_ms;
    }
    return deadline_ms;
}

void
keeper_frame(struct keeper *keeper, uint32_t from, const struct frame *frame,
             int64_t now_ms, int64_t wall_ms)
{
    struct peer *peer = keeper_peer(keeper, from);

    keeper->now_ms = now_ms;
    keeper->wall_ms = wall_ms;
    if (frame->type == FRAME_PULL_ANSWER) {
        pull_answer(keeper, from, frame);
        return;
    }
    if (peer == NULL) return;
    if (frame->type == FRAME_PROMISE) {
        tenure_answer(keeper, from, frame);
        tenure_tick(keeper);
    } else if (frame->type == FRAME_VALUES_ANSWER) {
        stub_sync_reply(keeper, from, frame);
    } else if (peer->compare->phase != PHASE_IDLE) {
        compare_answer(keeper, peer, frame);
    }
    if (keeper->plan_ms <= now_ms) planner_run(keeper);
    compare_tick(keeper, peer);
}

void
keeper_status(const struct keeper *keeper, struct keeper_status *out)
{
    uint32_t i;

    *out = keeper->status;
    out->is_comparing = false;
    for (i = 0; i < keeper->peer_count; i++) {
        if (keeper->peers[i].compare->phase != PHASE_IDLE) {
            out->is_comparing = true;
        }
    }
}
