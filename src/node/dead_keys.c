#include "node/dead_keys.h"

#include "base/feature_level.h"
#include "base/memory.h"
#include "command/prefix.h"
#include "node/inside.h"
#include "replication/hints/confirmation.h"
#include "replication/host/sets.h"
#include "store/pressure.h"

enum {
    TOMBSTONES_SHARE = 20, /* of maxmemory */
    URGENT_SHARE = 4, /* above this, they are not kept for fewer than W nodes */
    STEPS = 8,        /* a tick asks for at least this part of their age */
    KEPT_MS =
        1000, /* shedding aborts older WATCHes of absent keys in the slot */
    SEND_MS = 200,
    ASKED_MS = 2000, /* a request lasts so long */
};

struct dead_keys {
    struct lock lock; /* of `peers` */
    struct confirmation peers[RING_NUMBERS];
    struct confirmation own;        /* for the next frame */
    uint64_t wanted_ms, allowed_ms; /* wall times */
    uint64_t settled_ms; /* no cell that was sent before then is under way */
    uint64_t committed_through, writes; /* the sets' status a tick ago */
    int64_t asked_until_ms, urgent_until_ms, send_ms; /* monotonic */
    _Atomic uint32_t silent;                          /* members */
    struct shed_filter filter;
};

/* The peers' last frames together. */
struct survey {
    uint64_t confirmed_ms, drained_ms, heard_ms; /* the least */
    uint64_t held_ms;                            /* the latest */
};

struct dead_keys *
dead_keys_new(void)
{
    return mem_must_zero(sizeof(struct dead_keys));
}

/*
 * Copies of a committed write may still be under way, and their receivers pass
 * them on. None is left once all nodes have drained their links, and have heard
 * that from all others, since any of them last held a write. Without an answer
 * from every member, wait until committed-through has passed the write. That
 * stamp moves only while this node holds none and all its sets have a primary.
 */
static bool
is_settled(struct dead_keys *dead, const struct sets_status *status,
           const struct survey *peers, uint64_t wall_ms)
{
    struct confirmation *own = &dead->own;
    struct stamp through = {status->committed_through};
    uint64_t writes =
        status->provisional_writes + status->cells_sent + status->hints_taken;
    bool has_moved = through.bits > dead->committed_through;

    if (writes != dead->writes || status->has_undelivered ||
        status->hint_count > 0 || own->held_ms > wall_ms) {
        own->held_ms = wall_ms;
        dead->settled_ms = 0;
    }
    dead->writes = writes;
    dead->committed_through = through.bits;
    own->drained_ms = status->is_sending_cells ? 0 : wall_ms;
    own->heard_ms = min_u64(peers->drained_ms, own->drained_ms);
    if (min_u64(own->heard_ms, peers->heard_ms) >
        max_u64(own->held_ms, peers->held_ms))
        dead->settled_ms = wall_ms;
    return has_moved && max_u64((uint64_t)stamp_wall_ms(through),
                                dead->settled_ms) > own->held_ms;
}

static void
take_request(struct dead_keys *dead, const struct confirmation *request,
             int64_t now_ms)
{
    if (request->wanted_ms == 0) return;
    dead->asked_until_ms = now_ms + ASKED_MS;
    if (request->is_urgent) dead->urgent_until_ms = now_ms + ASKED_MS;
    dead->wanted_ms = max_u64(dead->wanted_ms, request->wanted_ms);
}

/* Ask for as large a part of the tombstones' age as is over the budget. */
static void
check_budget(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct dead_keys *dead = ring->dead_keys;
    int64_t max_bytes =
        settings_int(ring->node->shared.settings, SETTING_MAXMEMORY);
    uint64_t budget = (uint64_t)max_bytes / TOMBSTONES_SHARE;
    uint64_t wall_ms = (uint64_t)worker->env->wall_ms, from_ms, kept;
    struct store_ring_stats stats;
    bool has_pressure;

    store_ring_stats(ring->node->shared.store, &stats);
    has_pressure = max_bytes > 0 && stats.tombstone_bytes > budget;
    atomic_store(&ring->view->has_pressure, has_pressure);
    if (!has_pressure) return;
    from_ms = max_u64(dead->wanted_ms,
                      (uint64_t)stamp_wall_ms(ring->sets_committed_through));
    kept = budget * STEPS / stats.tombstone_bytes;
    dead->wanted_ms =
        wall_ms -
        max_u64((wall_ms - min_u64(from_ms, wall_ms)) * kept / STEPS, KEPT_MS);
    dead->own.wanted_ms = dead->wanted_ms;
    dead->own.is_urgent =
        stats.tombstone_bytes > (uint64_t)max_bytes / URGENT_SHARE;
    take_request(dead, &dead->own, worker->env->now_ms);
}

/* Take the peers' requests too. Fewer than W silent members cannot acknowledge
 * a write, so their confirmations are not waited for. */
static struct survey
survey_peers(struct worker *worker)
{
    const struct ring *ring = worker->node->ring;
    struct dead_keys *dead = ring->dead_keys;
    struct survey all = {UINT64_MAX, UINT64_MAX, UINT64_MAX, 0};
    uint64_t reachable_ms = UINT64_MAX;
    uint32_t silent = 0;

    lock_take(&dead->lock);
    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        uint32_t number = worker->bus->peers[i]->number;
        struct confirmation *peer = &dead->peers[number];

        if (number == 0) continue;
        take_request(dead, peer, worker->env->now_ms);
        peer->wanted_ms = 0;
        all.confirmed_ms = min_u64(all.confirmed_ms, peer->confirmed_ms);
        all.drained_ms = min_u64(all.drained_ms, peer->drained_ms);
        all.heard_ms = min_u64(all.heard_ms, peer->heard_ms);
        all.held_ms = max_u64(all.held_ms, peer->held_ms);
        if (ring_view_health(ring->view, number) & PEER_REACHABLE) {
            reachable_ms = min_u64(reachable_ms, peer->confirmed_ms);
        } else {
            silent++;
        }
    }
    lock_drop(&dead->lock);
    dead->silent = silent;
    if (silent < min_u64(atomic_load(&ring->view->write_quorum),
                         ring_replicas_total(&ring->replicas)))
        all.confirmed_ms = reachable_ms;
    return all;
}

/* Return true if the silent members are enough for the W of the key's prefix.
 */
static bool
spares_key(const void *context, struct bytes key)
{
    const struct ring *ring = context;
    const struct prefixes *prefixes = atomic_load(&ring->node->shared.prefixes);
    const struct prefix_rule *rule =
        prefixes != NULL ? prefixes_find(prefixes, key) : NULL;

    return rule != NULL && rule->quorum.w != 0 &&
           rule->quorum.w <= ring->dead_keys->silent;
}

/* The frame follows the cells on the link of the replica sets. */
static void
tell_peers(struct worker *worker)
{
    struct dead_keys *dead = worker->node->ring->dead_keys;
    struct frame frame = {.type = FRAME_DEAD_KEYS};
    struct buf payload = {0};

    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        const struct bus_peer *peer = worker->bus->peers[i];
        const struct link *link = bus_link_to(worker, peer->number);
        struct confirmation own = dead->own;

        if (link == NULL) continue;
        if (link->owner != peer->sets_link) own.drained_ms = 0;
        payload.used = 0;
        confirmation_write(&own, &payload);
        frame.payload = buf_bytes(&payload);
        bus_write(worker, link->owner, &frame, false);
    }
    buf_deinit(&payload);
    dead->own.wanted_ms = 0;
    dead->send_ms = worker->env->now_ms + SEND_MS;
}

/* A follower that lacks a deletion could fork and write the old key again. So
 * a primary confirms only what its followers have. */
void
dead_keys_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct dead_keys *dead = ring->dead_keys;
    const struct cmd_env *env = worker->env;
    const struct sets_status *status = sets_status(ring->sets);
    struct survey peers = survey_peers(worker); /* before the status is read */
    bool is_confirmed =
        is_settled(dead, status, &peers, (uint64_t)env->wall_ms);
    bool is_urgent = env->now_ms < dead->urgent_until_ms;
    uint64_t allowed_ms, shed_ms = 0;

    if (is_confirmed)
        dead->own.confirmed_ms =
            (uint64_t)(env->wall_ms - 1 - (is_urgent ? 0 : status->lag_ms));
    check_budget(worker);
    if (!ring->is_joined || !cmd_has_level(env->shared, FEATURE_LEVEL_5))
        return;
    if (dead->allowed_ms == 0) {
        dead->allowed_ms = (uint64_t)env->wall_ms;
        dead->filter = (struct shed_filter){spares_key, ring};
    }
    store_set_shed_filter(env->shared->store, dead->silent > 0 && !is_urgent
                                                  ? &dead->filter
                                                  : NULL);
    allowed_ms = min_u64(peers.confirmed_ms, dead->own.confirmed_ms);
    if (env->now_ms < dead->asked_until_ms) {
        if (env->now_ms >= dead->send_ms) tell_peers(worker);
        if (is_confirmed) shed_ms = min_u64(allowed_ms, dead->wanted_ms);
    } else if (!status->may_have_forks) {
        allowed_ms = (uint64_t)env->wall_ms; /* nothing is waited for */
    }
    dead->allowed_ms = max_u64(dead->allowed_ms, allowed_ms);
    store_set_shed_bound(env->shared->store,
                         shed_ms != 0
                             ? stamp_next(STAMP_NEVER, (int64_t)shed_ms, 0)
                             : STAMP_NEVER);
}

bool
dead_keys_frame(struct worker *worker, uint32_t from, struct bytes payload)
{
    struct dead_keys *dead = worker->node->ring->dead_keys;
    struct confirmation message;

    if (!confirmation_read(payload, (uint64_t)worker->env->wall_ms, &message) ||
        from >= ARRAY_LEN(dead->peers))
        return false;
    lock_take(&dead->lock);
    message.wanted_ms = max_u64(message.wanted_ms, dead->peers[from].wanted_ms);
    dead->peers[from] = message;
    lock_drop(&dead->lock);
    return true;
}

int64_t
dead_keys_stalled_ms(const struct ring *ring, int64_t wall_ms)
{
    return wall_ms - (int64_t)ring->dead_keys->allowed_ms;
}
