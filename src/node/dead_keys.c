#include "node/dead_keys.h"

#include "base/feature_level.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "node/inside.h"
#include "replication/host/sets.h"

enum {
    TOMBSTONES_SHARE = 20, /* of maxmemory */
    STEPS = 8,             /* a tick asks for at least this part of their age */
    KEPT_MS =
        1000, /* shedding aborts older WATCHes of absent keys in the slot */
    SEND_MS = 200,
    ASKED_MS = 2000, /* a request lasts so long */
};

struct dead_keys {
    struct {
        _Atomic uint64_t confirmed_ms, wanted_ms;
    } peers[RING_NUMBERS];
    uint64_t confirmed_ms, wanted_ms, allowed_ms; /* wall times */
    uint64_t held_ms; /* when this node last had a provisional write */
    uint64_t committed_through, writes; /* the sets' status a tick ago */
    int64_t asked_until_ms, send_ms;    /* monotonic */
    bool is_asking;                     /* in the next frame */
};

struct dead_keys *
dead_keys_new(void)
{
    return mem_must_zero(sizeof(struct dead_keys));
}

/* Copies of a committed write may still be under way. So after any provisional
 * write, confirm nothing until committed-through has passed it. That stamp
 * moves only while this node holds none and all its sets have a primary. */
static bool
confirm(struct dead_keys *dead, const struct sets_status *status,
        uint64_t wall_ms)
{
    struct stamp through = {status->committed_through};
    uint64_t writes = status->provisional_writes + status->standin_writes +
                      status->hints_sent + status->hints_taken;
    bool has_moved = through.bits > dead->committed_through;

    if (writes != dead->writes || status->has_undelivered ||
        status->hint_count > 0 || dead->held_ms > wall_ms)
        dead->held_ms = wall_ms;
    dead->writes = writes;
    dead->committed_through = through.bits;
    if (!has_moved || (uint64_t)stamp_wall_ms(through) <= dead->held_ms)
        return false;
    dead->confirmed_ms = wall_ms - 1;
    return true;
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
    dead->asked_until_ms = worker->env->now_ms + ASKED_MS;
    dead->is_asking = true;
}

/* Take the peers' requests, and return the time that all have confirmed. Fewer
 * than W silent members cannot acknowledge a write, so they are left out. */
static uint64_t
survey_peers(struct worker *worker)
{
    const struct ring_view *view = worker->node->ring->view;
    struct dead_keys *dead = worker->node->ring->dead_keys;
    uint64_t heard_ms = dead->confirmed_ms, all_ms = heard_ms;
    uint32_t silent = 0;

    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        uint32_t number = worker->bus->peers[i]->number;
        uint64_t confirmed_ms, wanted_ms;

        if (number == 0) continue;
        confirmed_ms = atomic_load(&dead->peers[number].confirmed_ms);
        wanted_ms = atomic_exchange(&dead->peers[number].wanted_ms, 0);
        if (wanted_ms != 0)
            dead->asked_until_ms = worker->env->now_ms + ASKED_MS;
        dead->wanted_ms = max_u64(dead->wanted_ms, wanted_ms);
        all_ms = min_u64(all_ms, confirmed_ms);
        if (ring_view_health(view, number) & PEER_REACHABLE) {
            heard_ms = min_u64(heard_ms, confirmed_ms);
        } else {
            silent++;
        }
    }
    return silent < min_u64(atomic_load(&view->write_quorum),
                            ring_replicas_total(&worker->node->ring->replicas))
               ? heard_ms
               : all_ms;
}

static void
tell_peers(struct worker *worker)
{
    struct dead_keys *dead = worker->node->ring->dead_keys;
    struct frame frame = {.type = FRAME_DEAD_KEYS};
    struct buf payload = {0};

    wire_put_u64(&payload, dead->confirmed_ms);
    wire_put_u64(&payload, dead->is_asking ? dead->wanted_ms : 0);
    frame.payload = buf_bytes(&payload);
    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        struct bus_link *link = worker->bus->peers[i]->dial.link;

        if (bus_is_open(link)) bus_write(worker, link, &frame, false);
    }
    buf_deinit(&payload);
    dead->is_asking = false;
    dead->send_ms = worker->env->now_ms + SEND_MS;
}

void
dead_keys_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct dead_keys *dead = ring->dead_keys;
    const struct cmd_env *env = worker->env;
    bool is_confirmed =
        confirm(dead, sets_status(ring->sets), (uint64_t)env->wall_ms);
    uint64_t allowed_ms, shed_ms = 0;

    check_budget(worker);
    if (!ring->is_joined || !cmd_has_level(env->shared, FEATURE_LEVEL_5))
        return;
    if (dead->allowed_ms == 0) dead->allowed_ms = (uint64_t)env->wall_ms;
    allowed_ms = survey_peers(worker);
    if (env->now_ms < dead->asked_until_ms) {
        if (env->now_ms >= dead->send_ms) tell_peers(worker);
        if (is_confirmed) shed_ms = min_u64(allowed_ms, dead->wanted_ms);
    } else if (!sets_status(ring->sets)->may_have_forks) {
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
    struct wire_reader reader = wire_reader(payload);
    uint64_t wall_ms = (uint64_t)worker->env->wall_ms;
    uint64_t confirmed_ms = min_u64(wire_u64(&reader), wall_ms);
    uint64_t wanted_ms = min_u64(wire_u64(&reader), wall_ms);

    if (reader.is_bad || from >= ARRAY_LEN(dead->peers)) return false;
    atomic_store(&dead->peers[from].confirmed_ms, confirmed_ms);
    if (wanted_ms != 0) atomic_store(&dead->peers[from].wanted_ms, wanted_ms);
    return true;
}

int64_t
dead_keys_stalled_ms(const struct ring *ring, int64_t wall_ms)
{
    return wall_ms - (int64_t)ring->dead_keys->allowed_ms;
}
