/*
 * KULA.FEATURE shows and raises the feature level.
 */
#include "node/services/service/api.h"

#include "base/memory.h"
#include "node/services/service/control.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/state.h"

#include <stdio.h>

enum { BLOCKER_BYTES = MEMBER_ADDRESS_MAX + 64 };

/* Describe why a member prevents a raise. Return false if it does not. */
static bool
is_blocker(const struct ring *ring, uint32_t index, char *out, size_t room)
{
    const char *problem = "runs an older release";
    struct member_view view;

    if (!members_at(ring_members(ring), index, &view) || view.is_self ||
        view.health == MEMBER_REMOVED)
        return false;
    if (view.number == 0)
        problem = "is about to join";
    else if (!(ring_view_health(ring_view(ring), view.number) & PEER_REACHABLE))
        problem = "is unreachable";
    else if (atomic_load(
                 &ring_settings(ring)->feature.supported[view.number]) >=
             FEATURE_LEVEL_MAX)
        return false;
    (void)snprintf(out, room, "node %u (%s:%u) %s", view.number,
                   view.facts->host, view.facts->port, problem);
    return true;
}

static void
reply_levels(struct reply *reply, const struct ring *ring)
{
    uint32_t total = members_count(ring_members(ring)), count = 0, i;
    char(*texts)[BLOCKER_BYTES] = mem_must_array(NULL, total, BLOCKER_BYTES);

    for (i = 0; i < total && feature_level(ring) < FEATURE_LEVEL_MAX; i++)
        count += is_blocker(ring, i, texts[count], BLOCKER_BYTES);
    reply_map(reply, 3);
    reply_bulk_str(reply, "level");
    reply_int(reply, feature_level(ring));
    reply_bulk_str(reply, "supported");
    reply_int(reply, FEATURE_LEVEL_MAX);
    reply_bulk_str(reply, "blockers");
    reply_array(reply, count);
    for (i = 0; i < count; i++)
        reply_bulk_str(reply, texts[i]);
    mem_free(texts);
}

static bool
is_down(const struct ring *ring, uint32_t index)
{
    struct member_view view;

    return members_at(ring_members(ring), index, &view) &&
           view.health != MEMBER_UP &&
           !(ring_view_health(ring_view(ring), view.number) & PEER_REACHABLE);
}

/* FORCE skips dead members: removing one needs the raise to happen first. */
static void
raise_level(struct reply *reply, struct worker *worker, bool is_forced)
{
    struct ring *ring = worker_ring(worker);
    uint32_t total = members_count(ring_members(ring)), i;
    char text[BLOCKER_BYTES];

    if (atomic_load(&ring_shared(ring)->is_loading)) {
        reply_error(reply, "LOADING this node is still starting; retry");
        return;
    }
    for (i = 0; i < total && feature_level(ring) < FEATURE_LEVEL_MAX; i++) {
        if (is_forced && is_down(ring, i)) continue;
        if (!is_blocker(ring, i, text, sizeof(text))) continue;
        reply_errorf(reply, "ERR cannot raise the feature level: %s", text);
        return;
    }
    feature_raise(ring, worker_env(worker)->wall_ms);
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

    if (call->arg_count != 1u + is_raise + is_forced) {
        reply_error(call->reply, "ERR usage: KULA.FEATURE [RAISE [FORCE]]");
        return;
    }
    ring_enter(worker);
    if (is_raise)
        raise_level(call->reply, worker, is_forced);
    else
        reply_levels(call->reply, ring);
    ring_leave(worker);
}
