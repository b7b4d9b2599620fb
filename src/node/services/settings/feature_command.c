/*
 * KULA.FEATURE shows and raises the feature level.
 */
#include "node/services/service/api.h"

#include "node/services/service/control.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/floor.h"

/* A ring below the floor goes no further, so that it can still roll back. */
static uint32_t
next_level(const struct ring *ring)
{
    return floor_is_awaited(ring) ? FEATURE_LEVEL_FLOOR : FEATURE_LEVEL_MAX;
}

static void
reply_levels(struct reply *reply, const struct ring *ring)
{
    uint32_t level = next_level(ring), index = 0;
    char text[FEATURE_BLOCKER_BYTES];
    int64_t count = 0;
    size_t blockers;

    reply_map(reply, 3);
    reply_bulk_str(reply, "level");
    reply_int(reply, feature_level(ring));
    reply_bulk_str(reply, "supported");
    reply_int(reply, level);
    reply_bulk_str(reply, "blockers");
    blockers = reply_defer(reply);
    for (; feature_next_blocker(ring, level, false, &index, text); count++)
        reply_bulk_str(reply, text);
    reply_set_array(reply, blockers, count);
}

/* A forced raise skips dead members: removing one needs the raise to happen
 * first. `level` is next_level(), or the floor. */
static void
raise_level(struct reply *reply, struct worker *worker, uint32_t level,
            bool is_forced)
{
    struct ring *ring = worker_ring(worker);
    bool is_below_floor =
        floor_is_awaited(ring) && members_has_ring(ring_members(ring));
    char text[FEATURE_BLOCKER_BYTES];
    uint32_t index = 0;

    if (is_below_floor ? worker_is_reading(worker)
                       : atomic_load(&ring_shared(ring)->is_loading)) {
        reply_error(reply, "LOADING this node is still starting; retry");
        return;
    }
    if (feature_next_blocker(ring, level, is_forced, &index, text)) {
        reply_errorf(reply, "ERR cannot raise the feature level: %s", text);
        return;
    }
    if (is_below_floor)
        floor_force(ring);
    else
        feature_propose(ring, level);
    reply_ok(reply);
}

void
control_feature(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    struct ring *ring = worker_ring(worker);
    bool is_raise = call->arg_count > 1 && cmd_arg_is(call, 1, "raise");
    bool is_forced =
        is_raise && call->arg_count > 2 && cmd_arg_is(call, 2, "force");
    bool is_unblock = call->arg_count > 1 && cmd_arg_is(call, 1, "unblock");

    if (call->arg_count != 1u + is_raise + is_forced + is_unblock) {
        reply_error(call->reply,
                    "ERR usage: KULA.FEATURE [RAISE [FORCE] | UNBLOCK]");
        return;
    }
    ring_enter(worker);
    if (is_raise)
        raise_level(call->reply, worker, next_level(ring), is_forced);
    else if (is_unblock && floor_is_awaited(ring))
        raise_level(call->reply, worker, FEATURE_LEVEL_FLOOR, true);
    else if (is_unblock)
        reply_ok(call->reply);
    else
        reply_levels(call->reply, ring);
    ring_leave(worker);
}
