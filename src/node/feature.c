/*
 * The level is a line of the ring-wide settings, so every release gossips and
 * saves it. The line's version is the level, so a merge never lowers it.
 *
 * What a member supports is a property of its running process, so it is learned
 * from the link and not from saved facts. A peer that sends no FEATURES frame
 * supports the lowest level of its bus protocol.
 */
#include "node/feature.h"

#include "base/memory.h"
#include "node/control.h"
#include "node/inside.h"
#include "node/pairs.h"

#include <stdio.h>

#define LINE_NAME "feature-level"

enum { BLOCKER_BYTES = MEMBER_ADDRESS_MAX + 64 };

uint32_t
feature_level(const struct ring *ring)
{
    return atomic_load(&ring->feature.level);
}

static uint32_t
level_in(struct bytes settings)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    uint64_t level;

    pairs_take(pairs, settings);
    level = pairs_version(pairs, BYTES_LIT(LINE_NAME));
    mem_free(pairs);
    return (uint32_t)min_u64(max_u64(level, FEATURE_LEVEL_ORDERED),
                             FEATURE_LEVEL_MAX);
}

/* The next agreed_take publishes the line. The ring lock is held. */
static void
propose_highest(struct ring *ring)
{
    if (level_in(buf_bytes(&ring->agreed_text)) < FEATURE_LEVEL_MAX)
        buf_must_printf(&ring->agreed_text, LINE_NAME " %u on\n",
                        FEATURE_LEVEL_MAX);
}

void
feature_update(struct ring *ring)
{
    const struct node_effects *effects = &ring->node->effects;
    struct bytes settings;
    uint64_t version = members_settings(ring->members, &settings);
    uint32_t level;

    if (version == 0 && ring->is_first_run && members_is_alone(ring->members))
        propose_highest(ring);
    if (version == ring->feature.settings_version && feature_level(ring) != 0)
        return;
    ring->feature.settings_version = version;
    level = level_in(settings);
    if (level == feature_level(ring)) return;
    /* The level falls only if an empty one-node ring yields to an older one. */
    if (effects->require_level != NULL && members_has_ring(ring->members))
        effects->require_level(effects->self, level);
    atomic_store(&ring->feature.level, level);
}

/* ---- links ---- */

void
feature_announce(struct worker *worker, struct bus_link *link)
{
    struct frame frame = {.type = FRAME_FEATURES};
    struct buf payload = {0};

    wire_put_u8(&payload, FEATURE_LEVEL_MAX);
    access_announce(worker->node, &payload);
    frame.payload = buf_bytes(&payload);
    if (link->peer_level == 0) link->peer_level = FEATURE_LEVEL_ORDERED;
    bus_write(worker, link, &frame, false);
    buf_deinit(&payload);
}

void
feature_frame(struct worker *worker, struct bus_link *link,
              const struct frame *frame)
{
    if (frame->payload.size == 0 || frame->payload.data[0] == 0)
        link_break(&link->link, "malformed FEATURES frame");
    else
        link->peer_level = (uint8_t)frame->payload.data[0];
    if (frame->payload.size >= 9)
        access_hear(worker->node,
                    bytes_of(frame->payload.data + 1, frame->payload.size - 1));
}

bool
feature_admits(struct worker *worker, struct bus_link *link)
{
    if (link->peer_level >= feature_level(worker->node->ring)) return true;
    link_refuse(&link->link, LINK_REFUSED_VERSION,
                "the ring's feature level needs a newer kula-server",
                worker->env->wall_ms);
    return false;
}

/* ---- KULA.FEATURE ---- */

/* Describe why a member prevents a raise. Return false if it does not. */
static bool
is_blocker(const struct ring *ring, uint32_t index, char *out, size_t room)
{
    const char *problem = "runs an older release";
    struct member_view view;

    if (!members_at(ring->members, index, &view) || view.is_self ||
        view.health == MEMBER_REMOVED)
        return false;
    if (view.number == 0)
        problem = "is about to join";
    else if (!(replica_health(ring->replica, view.number) & PEER_REACHABLE))
        problem = "is unreachable";
    else if (atomic_load(&ring->feature.supported[view.number]) >=
             FEATURE_LEVEL_MAX)
        return false;
    (void)snprintf(out, room, "node %u (%s:%u) %s", view.number,
                   view.facts->host, view.facts->port, problem);
    return true;
}

static void
reply_levels(struct reply *reply, const struct ring *ring)
{
    uint32_t total = members_count(ring->members), count = 0, i;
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

    return members_at(ring->members, index, &view) &&
           view.health != MEMBER_UP &&
           !(replica_health(ring->replica, view.number) & PEER_REACHABLE);
}

/* FORCE skips dead members: removing one needs the raise to happen first. */
static void
raise_level(struct reply *reply, struct ring *ring, bool is_forced)
{
    uint32_t total = members_count(ring->members), i;
    char text[BLOCKER_BYTES];

    if (atomic_load(&ring->node->shared.is_loading)) {
        reply_error(reply, "LOADING this node is still starting; retry");
        return;
    }
    for (i = 0; i < total && feature_level(ring) < FEATURE_LEVEL_MAX; i++) {
        if (is_forced && is_down(ring, i)) continue;
        if (!is_blocker(ring, i, text, sizeof(text))) continue;
        reply_errorf(reply, "ERR cannot raise the feature level: %s", text);
        return;
    }
    propose_highest(ring);
    reply_ok(reply);
}

void
control_feature(struct cmd_call *call)
{
    struct worker *worker = inside_worker(call);
    struct ring *ring = worker->node->ring;
    bool is_raise = call->arg_count > 1 && cmd_arg_is(call, 1, "raise");
    bool is_forced =
        is_raise && call->arg_count > 2 && cmd_arg_is(call, 2, "force");

    if (call->arg_count != 1u + is_raise + is_forced) {
        reply_error(call->reply, "ERR usage: KULA.FEATURE [RAISE [FORCE]]");
        return;
    }
    ring_enter(worker, NULL);
    if (is_raise)
        raise_level(call->reply, ring, is_forced);
    else
        reply_levels(call->reply, ring);
    ring_leave(worker);
}
