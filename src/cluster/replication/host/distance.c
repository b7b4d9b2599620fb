#include "cluster/replication/host/distance.h"

#include "cluster/member/ring_view.h"

#include <stdio.h>

enum { FRAMES_PER_ROUND_TRIP = 16, PACE_MAX_MS = 5, QUIET_MS = 5000 };

/* A node whose data centre is not known yet counts as near. */
static bool
is_distant(const struct sets *sets, uint32_t node)
{
    uint64_t own = ring_view_dc(sets->config.view, sets->self);
    uint64_t dc = ring_view_dc(sets->config.view, node);

    return dc != own && dc != 0 && own != 0;
}

/* A node may feed many sets, which all leave it at about the same time. */
static void
log_failed_feeder(struct sets *sets, uint16_t node)
{
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        struct sets_peer *peer = &sets->peers[i];
        char line[96];

        if (peer->node != node || sets->time.now_ms < peer->quiet_ms) continue;
        peer->quiet_ms = sets->time.now_ms + QUIET_MS;
        (void)snprintf(line, sizeof(line),
                       "replica sets: giving up node %u as a feeder: %s", node,
                       peer->is_reachable ? "it has stalled"
                                          : "it is unreachable");
        sets->config.log(sets->config.log_context, line);
    }
}

static void
report_feeder(struct local_set *local)
{
    struct rset_feeder feeder = rset_feeder(local->log);

    if (feeder.failures != local->feeder_failures)
        log_failed_feeder(local->sets, local->feeder);
    local->sets->feeder_failures += feeder.failures - local->feeder_failures;
    local->feeder_failures = feeder.failures;
    if (feeder.owner != RSET_NO_OWNER)
        local->feeder = local->set->members[feeder.owner];
}

void
distance_update_set(struct local_set *local)
{
    const struct ring_set *set = local->set;
    uint32_t members = 0;

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (i != local->self && is_distant(local->sets, set->members[i]))
            members |= 1U << i;
    }
    rset_note_distant(local->log, members, ring_set_index(set->id));
    report_feeder(local);
}

bool
distance_may_feed(const struct local_set *local)
{
    uint32_t primary = rset_info(local->log).primary;

    return primary != RSET_NO_OWNER &&
           is_distant(local->sets, local->set->members[primary]) &&
           rset_feeder(local->log).owner == RSET_NO_OWNER;
}

void
distance_update_peer(const struct sets *sets, struct sets_peer *peer)
{
    peer->is_distant = is_distant(sets, peer->node);
}

/* Other frames of the link must not overtake a message of the host. */
static bool
is_urgent(const struct sets *sets, const struct sets_peer *peer)
{
    return !sets->is_calm || peer->told != sets->announced ||
           peer->message_ms == INT64_MAX;
}

/* The peer gets two frames at once, and then one for each step. Entries share
 * them, and only the latest status is sent. */
bool
distance_paces(struct sets *sets, struct sets_peer *peer)
{
    const struct sets_links *links = &sets->config.links;
    int64_t now_ms = sets->time.now_ms, step_ms;

    if (now_ms < peer->paced_ms && !is_urgent(sets, peer)) {
        if (!rset_table_is_idle(sets->table, peer->node))
            sets_call_again(sets, peer->paced_ms);
        return true;
    }
    step_ms = links->round_trip_ms(links->context, peer->link, peer->node) /
              FRAMES_PER_ROUND_TRIP;
    if (step_ms > PACE_MAX_MS) step_ms = PACE_MAX_MS;
    if (step_ms > 0 && rset_table_has_output(sets->table, peer->node))
        peer->paced_ms =
            peer->paced_ms > now_ms - step_ms ? now_ms + step_ms : now_ms;
    return false;
}
