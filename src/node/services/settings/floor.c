#include "node/services/settings/floor.h"

#include "config/choices.h"
#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/numbered.h"
#include "node/services/settings/pinned.h"

#include <stdio.h>

enum { LINE_BYTES = 128 };

struct floor {
    _Atomic bool is_forced, has_old_peer;
    char old_peer[MEMBER_ADDRESS_MAX + 16]; /* constant once has_old_peer */
    char blocker[FEATURE_BLOCKER_BYTES];    /* at the last tick; worker 0 */
};

/* Directives that had no effect below a level. */
static const struct {
    enum setting id;
    uint32_t level;
} dormant[] = {
    {SETTING_PREFIX_POLICY, 6},    {SETTING_DATABASE_POLICY, 6},
    {SETTING_SLOPPY_QUORUM, 8},    {SETTING_SERVER_VIEW, 9},
    {SETTING_ONLY_HOME_VOTES, 11}, {SETTING_SEARCH, 12},
};

static struct floor *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_FLOOR);
}

bool
floor_is_awaited(const struct ring *ring)
{
    return feature_level(ring) < FEATURE_LEVEL_FLOOR;
}

void
floor_force(struct ring *ring)
{
    state_of(ring)->is_forced = true;
}

void
floor_note_old_peer(struct ring *ring, const char *address)
{
    struct floor *floor = state_of(ring);

    lock_take(ring_lock(ring));
    if (floor_is_awaited(ring) && !floor->has_old_peer) {
        (void)snprintf(floor->old_peer, sizeof(floor->old_peer), "%s", address);
        floor->has_old_peer = true;
    }
    lock_drop(ring_lock(ring));
}

const char *
floor_old_peer(const struct ring *ring)
{
    return state_of(ring)->has_old_peer ? state_of(ring)->old_peer : NULL;
}

const char *
floor_blocker(const struct ring *ring)
{
    return state_of(ring)->blocker;
}

static void
log_raise(struct ring *ring, uint32_t before)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof(line),
                   "upgrade: raised the ring to feature level %d",
                   FEATURE_LEVEL_FLOOR);
    ring_log(ring, line);
    for (size_t i = 0; i < ARRAY_LEN(dormant); i++) {
        bool is_majority = dormant[i].id == SETTING_SLOPPY_QUORUM &&
                           ring_setting(ring, dormant[i].id) == SLOPPY_MAJORITY;

        if ((before >= dormant[i].level && !is_majority) ||
            !settings_is_set(ring_shared(ring)->settings, dormant[i].id))
            continue;
        (void)snprintf(line, sizeof(line), "upgrade: %s takes effect now",
                       settings_name(dormant[i].id));
        ring_log(ring, line);
    }
}

/* A founder is about to publish the highest level. Any other node can judge its
 * peers only once it has taken its number. */
static bool
is_old_ring(const struct ring *ring)
{
    const struct members *members = ring_members(ring);

    return !(ring_is_first_run(ring) && members_is_alone(members)) &&
           members_has_ring(members) &&
           members_self_number(members) == ring_view(ring)->self;
}

static void
floor_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    const struct cmd_env *env = worker_env(worker);
    char *blocker = state_of(ring)->blocker;
    uint32_t before, index = 0;
    bool is_due;

    blocker[0] = '\0';
    if (!floor_is_awaited(ring) || floor_old_peer(ring) != NULL) return;
    ring_enter(worker);
    before = feature_level(ring);
    /* Newer settings may have the raise. Their only holder may be dead, so
     * they delay neither the advice nor a forced raise. */
    is_due = before < FEATURE_LEVEL_FLOOR && is_old_ring(ring) &&
             (state_of(ring)->is_forced ||
              (!feature_next_blocker(ring, FEATURE_LEVEL_FLOOR, false, &index,
                                     blocker) &&
               !members_awaits_settings(ring_members(ring))));
    if (is_due) {
        numbered_note_raise(ring, before, env->wall_ms);
        feature_propose(ring, FEATURE_LEVEL_FLOOR);
    }
    ring_leave(worker);
    if (!is_due || !agreed_take(worker)) return;
    pinned_refresh(worker);
    log_raise(ring, before);
}

const struct service floor_service = {
    .id = SERVICE_FLOOR,
    .node_bytes = sizeof(struct floor),
    .tick = floor_tick,
};
