/*
 * What one process run leaves to the next.
 *
 * After a crash, a node starts above its saved ceiling, which can be seconds
 * ahead of the clock. Stamps made from it would beat writes that come later in
 * real time. So the node counts as loading until the clock has caught up.
 *
 * A clean stop lowers the ceiling to the highest stamp used. If the log is
 * complete, it also records which slots had every acknowledged write:
 *
 *     u64 ceiling, u64 fingerprint of the log, u64 hash of the map,
 *     a bit per slot, in bytes
 *
 * The next run treats these slots as a node does after a long pause: one
 * comparison makes them whole again, even while another owner is down. The
 * record is never removed. It expires by itself, because a run raises the
 * ceiling before it promises or acknowledges anything.
 */
#include "node/inside.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "replica/loan.h"
#include "sets/storage.h"

enum { WAIT_MAX_MS = 3000, ABOVE_MS = 2, HEAD_BYTES = 24 };

/* ---- stopping ---- */

static uint64_t
highest_stamp(const struct ring *ring)
{
    struct replica *replica = ring->replica;
    const struct store *held = atomic_load(&replica->held);
    uint64_t top = store_noted(replica->store).bits;
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        top = max_u64(top, replica_top(replica, slot).bits);
        if (held != NULL) top = max_u64(top, store_clock(held, slot).bits);
    }
    return top;
}

static void
put_whole_slots(const struct replica *replica, struct buf *out)
{
    uint32_t slot;
    uint8_t bits = 0;

    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct slot_state *state = &replica->slots[slot];

        if (replica_is_whole(state) || state->is_complete)
            bits |= (uint8_t)(1u << slot % 8);
        if (slot % 8 < 7 && slot + 1 < replica->slot_count) continue;
        wire_put_u8(out, bits);
        bits = 0;
    }
}

void
node_stopped(struct node *node, uint64_t log_fingerprint)
{
    const struct node_effects *effects = &node->effects;
    const struct ring *ring = node->ring;
    const struct ring_map *map;
    struct buf out = {0};
    int64_t top_ms;
    bool is_saved;

    if (ring == NULL || !ring->is_joined || atomic_load(&ring->is_twin) ||
        (map = replica_map(ring->replica)) == NULL)
        return;
    top_ms = stamp_wall_ms((struct stamp){highest_stamp(ring)});
    wire_put_u64(&out, stamp_next(STAMP_NEVER, top_ms + ABOVE_MS, 0).bits);
    is_saved = effects->save(effects->self, NODE_FILE_CEILING, buf_bytes(&out));
    if (ring->sets != NULL && sets_have_log(ring->sets)) is_saved = false;
    if (is_saved && ring->sets != NULL) {
        sets_write_stopped(ring->sets, &out);
        (void)effects->save(effects->self, NODE_FILE_STOPPED, buf_bytes(&out));
    } else if (is_saved && log_fingerprint != 0 &&
               !atomic_load(&node->shared.log_facts.is_partial)) {
        wire_put_u64(&out, log_fingerprint);
        wire_put_u64(&out, ring_map_hash(map));
        put_whole_slots(ring->replica, &out);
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
    ring->restart.wait_until_ms =
        now_ms + (ahead_ms < WAIT_MAX_MS ? ahead_ms : WAIT_MAX_MS);
    node_begin_load(node);
}

void
restart_tick(struct worker *worker)
{
    struct restart_state *restart = &worker->node->ring->restart;

    if (restart->wait_until_ms == 0 ||
        worker->env->now_ms < restart->wait_until_ms)
        return;
    restart->wait_until_ms = 0;
    node_end_load(worker->node);
}

void
node_loaded_intact(struct node *node, uint64_t log_fingerprint)
{
    struct store_stats stats;

    store_stats(node->shared.store, &stats);
    if (node->ring != NULL && stats.evicted == 0)
        node->ring->restart.log_fingerprint = log_fingerprint;
}

void
restart_trust_slots(struct ring *ring, const struct ring_map *map)
{
    struct replica *replica = ring->replica;
    struct buf *record = &ring->restart.record;
    struct wire_reader reader = wire_reader(buf_bytes(record));
    uint32_t slot;
    uint8_t bits = 0;

    if (record->used != HEAD_BYTES + (replica->slot_count + 7) / 8 ||
        wire_u64(&reader) != ring->past.bits ||
        wire_u64(&reader) != ring->restart.log_fingerprint ||
        wire_u64(&reader) != ring_map_hash(map))
        return;
    for (slot = 0; slot < replica->slot_count; slot++) {
        struct slot_state *state = &replica->slots[slot];

        if (slot % 8 == 0) bits = wire_u8(&reader);
        store_lock(replica->store, slot);
        state->is_complete = !state->is_settled && (bits >> slot % 8 & 1);
        store_unlock(replica->store, slot);
    }
    record->used = 0;
    ring_log(ring, "replica: the commit log is complete since the last stop");
}
