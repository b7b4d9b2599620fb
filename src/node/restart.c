/*
 * What one process run leaves to the next.
 *
 * After a crash, a node starts above its saved ceiling, which can be seconds
 * ahead of the clock. Stamps made from it would beat writes that come later in
 * real time. So the node counts as loading until the clock has caught up.
 *
 * A clean stop lowers the ceiling to the highest stamp used. Without a commit
 * log, it also records each replica set's promise and position. That record is
 * never removed. It expires by itself, because a run raises the ceiling before
 * it promises or acknowledges anything.
 */
#include "node/inside.h"
#include "node/messages/debts_file.h"

#include "base/timing.h"
#include "bus/wire.h"
#include "cluster/replication/host/storage.h"

enum { ABOVE_MS = 2 };

/* ---- stopping ---- */

static uint64_t
highest_stamp(const struct ring *ring)
{
    const struct store *store = ring->view->store;
    uint64_t top = max_u64(store_noted(store).bits, ring->past.bits);

    for (uint32_t slot = 0; slot < store_slot_count(store); slot++)
        top = max_u64(top, store_clock(store, slot).bits);
    return top;
}

void
node_stopped(struct node *node)
{
    const struct node_effects *effects = &node->effects;
    const struct ring *ring = node->ring;
    struct buf out = {0};
    int64_t top_ms;
    bool is_saved;

    if (ring == NULL || !ring->is_joined || atomic_load(&ring->is_twin) ||
        ring_view_map(ring->view) == NULL)
        return;
    top_ms = stamp_wall_ms((struct stamp){highest_stamp(ring)});
    /* An idle node's next run must also know how long this one lasted. */
    if (top_ms < ring_time_stamp_ms(node->workers) - ABOVE_MS)
        top_ms = ring_time_stamp_ms(node->workers) - ABOVE_MS;
    ring_time_save_lead(node);
    debts_file_close(node->shared.hub, effects);
    wire_put_u64(&out, stamp_next(STAMP_NEVER, top_ms + ABOVE_MS, 0).bits);
    is_saved = effects->save(effects->self, NODE_FILE_CEILING, buf_bytes(&out));
    if (is_saved && !sets_have_log(ring->sets)) {
        sets_write_stopped(ring->sets, &out);
        (void)effects->save(effects->self, NODE_FILE_STOPPED, buf_bytes(&out));
    }
    buf_deinit(&out);
}

/* ---- starting ---- */

void
node_await_ceiling(struct node *node, int64_t now_ms, int64_t wall_ms)
{
    struct ring *ring = node->ring;
    int64_t ahead_ms = ring != NULL ? stamp_wall_ms(ring->past) - wall_ms : 0;

    if (ahead_ms <= ABOVE_MS || members_count(ring->members) <= 1) return;
    ring->ceiling_wait_ms =
        now_ms + (ahead_ms < CEILING_AHEAD_MS ? ahead_ms : CEILING_AHEAD_MS);
    node_begin_load(node);
}

void
restart_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;

    if (ring->ceiling_wait_ms == 0 ||
        (worker->env->now_ms < ring->ceiling_wait_ms &&
         (ring->time.clock.source == TIME_UNSET ||
          worker->env->wall_ms + ring->time.lead_ms <
              stamp_wall_ms(ring->past))))
        return;
    ring->ceiling_wait_ms = 0;
    node_end_load(worker->node);
}
