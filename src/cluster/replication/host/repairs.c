#include "cluster/replication/host/repairs.h"

#include "cluster/replication/host/local_set.h"
enum {
    UNSENT_MAX = 256 * 1024, /* on a link, before it gets another piece */
    STEPS = 8, /* for one node in one turn, since clients wait meanwhile */
    POLL_MS = 1,
    LEAD_BYTES =
        8 << 20, /* of one set's walk through the log, over another's */
    STALLED_MS = 1000,
};

/* A set that needs the follower for a commit, or to succeed a stopping primary,
 * is repaired at full speed. */
static bool
is_urgent(const struct local_set *local, uint32_t follower)
{
    const struct sets *sets = local->sets;
    uint32_t others = !(local->set->away >> local->self & 1);

    for (uint32_t i = 0; i < sets->peer_count; i++) {
        int member = ring_set_member_index(local->set, sets->peers[i].node);

        others += member >= 0 && (uint32_t)member != follower &&
                  ring_set_is_elector(local->set, (uint32_t)member) &&
                  sets->peers[i].is_reachable;
    }
    return others < local->set->quorum || sets->is_stopping ||
           rset_outage(local->log).acting == local->self;
}

/* The rate is for the follower's node, whose sets share it by their slots. */
static int64_t
pause_us(const struct local_set *local, uint16_t node, size_t bytes)
{
    const struct sets *sets = local->sets;
    const struct ring_sets *table = sets->present.table;
    uint64_t slots = 0;

    for (uint32_t i = 0; i < table->count; i++) {
        if (ring_set_member_index(&table->sets[i], node) >= 0)
            slots += table->sets[i].slot_count;
    }
    return (int64_t)(1e6 * (double)bytes * (double)slots /
                     ((double)sets->repair_rate * local->set->slot_count));
}

/* The sets share one commit log. If their repairs of a node keep together, the
 * disk is read once for all, and that node's log gets the same order. Return
 * the place that none may pass. */
static uint64_t
place_limit(const struct sets *sets, uint16_t node)
{
    uint64_t limit = UINT64_MAX;
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        int follower = local->oneway != NULL
                           ? ring_set_member_index(local->set, node)
                           : -1;
        uint64_t place =
            follower >= 0 ? oneway_place(local->oneway, (uint32_t)follower) : 0;

        if (place != 0 &&
            sets->time.now_ms < local->served_ms[follower] + STALLED_MS)
            limit = min_u64(limit, place + LEAD_BYTES);
    }
    return limit;
}

static bool
must_wait_for_other_sets(const struct local_set *local, uint32_t follower)
{
    uint64_t place = oneway_place(local->oneway, follower);

    return place > LEAD_BYTES &&
           place > place_limit(local->sets, local->set->members[follower]) &&
           !is_urgent(local, follower);
}

static int64_t
serve_follower(struct local_set *local, uint32_t follower, size_t unsent,
               uint32_t *steps)
{
    struct sets *sets = local->sets;
    uint16_t node = local->set->members[follower];
    int64_t now_ms = sets->time.now_ms,
            *resume_us = &local->resume_us[follower];
    bool is_limited = sets->repair_rate > 0 && !is_urgent(local, follower);

    local->served_ms[follower] = now_ms;
    local_set_repeat_report(local);
    if (*steps < STEPS)
        oneway_pause_walk(local->oneway, follower,
                          must_wait_for_other_sets(local, follower));
    for (; *steps < STEPS; ++*steps) {
        size_t queued = rset_table_unsent(sets->table, node);
        enum repair_step step;

        if (is_limited && *resume_us / 1000 > now_ms) return *resume_us / 1000;
        if (unsent + queued >= UNSENT_MAX) return now_ms + POLL_MS;
        step = oneway_step(local->oneway, follower);
        if (step == REPAIR_NO_VALUE) return now_ms + POLL_MS;
        if (step != REPAIR_WORKED) {
            local->repairing &= ~(1U << follower);
            return INT64_MAX;
        }
        sets->status.sent_bytes +=
            rset_table_unsent(sets->table, node) - queued;
        if (!is_limited) continue;
        if (*resume_us < now_ms * 1000) *resume_us = now_ms * 1000;
        *resume_us += pause_us(local, node,
                               rset_table_unsent(sets->table, node) - queued);
    }
    return now_ms;
}

static int64_t
serve_set(struct local_set *local, uint16_t node, size_t unsent,
          uint32_t *steps)
{
    int member = local->oneway != NULL && (local->repairing != 0 ||
                                           rset_is_repairing(local->log))
                     ? ring_set_member_index(local->set, node)
                     : -1;

    if (member < 0) return INT64_MAX;
    if (!oneway_resume(local->oneway, (uint32_t)member))
        return local->sets->time.now_ms + POLL_MS;
    return local->repairing >> member & 1
               ? serve_follower(local, (uint32_t)member, unsent, steps)
               : INT64_MAX;
}

/* The sets take turns, beginning after the last one that was served. */
int64_t
repairs_serve(struct sets *sets, struct sets_peer *peer, size_t unsent)
{
    uint32_t first = peer->next_repair, steps = 0;
    int64_t next_ms = INT64_MAX;
    struct local_set *local;

    for (uint32_t lap = 0; lap < 2; lap++) {
        for (uint32_t at = lap == 0 ? first : 0;
             (local = sets_next_local(sets, &at)) &&
             (lap == 0 || at <= first);) {
            uint32_t before = steps;
            int64_t at_ms = serve_set(local, peer->node, unsent, &steps);

            if (at_ms < next_ms) next_ms = at_ms;
            if (steps > before) peer->next_repair = at;
        }
    }
    return next_ms;
}
