#include "cluster/replication/host/lag.h"

#include "cluster/member/ring_view.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/local_set.h"

enum {
    SAMPLE_MS = 5,
    /* Followers behind one bottleneck get unequal shares of it. */
    SHARED_FACTOR = 4,
};

/* A fork's writes have no positions. A member that it could not reach lacks
 * them until they are delivered, or this copy leads and the member catches up.
 */
static void
sample_fork(struct local_set *local, uint64_t index, int64_t now_ms)
{
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (i != local->self && local->lag[i].index == 0 &&
            local->acting_term != 0 &&
            !directory_peer(local->sets, local->set->members[i])->is_reachable)
            local->lag[i] =
                (struct lag_probe){.index = index + 1, .since_ms = now_ms};
    }
}

static void
sample(struct local_set *local, int64_t now_ms)
{
    struct rset_info info = rset_info(local->log);

    if (!info.has_tenure && local->has_provisional) {
        sample_fork(local, info.position.index, now_ms);
        return;
    }
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        struct lag_probe *probe = &local->lag[i];
        uint64_t acknowledged = info.has_tenure
                                    ? rset_follower(local->log, i).acknowledged
                                    : UINT64_MAX;

        if (acknowledged >= info.position.index) {
            *probe = (struct lag_probe){0};
        } else if (acknowledged >= probe->index) {
            probe->took_ms = probe->index != 0 ? now_ms - probe->since_ms : 0;
            probe->index = info.position.index;
            probe->since_ms = now_ms;
        }
    }
}

static void
sample_commit(struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    if (!info.is_established || info.tenure != local->commit_probe.tenure) {
        local->commit_probe.committed_ms = 0;
    } else if (info.commit >= local->commit_probe.index) {
        local->commit_probe.committed_ms = local->commit_probe.wall_ms - 1;
    } else {
        return;
    }
    local->commit_probe.tenure = info.is_established ? info.tenure : 0;
    local->commit_probe.index = info.position.index;
    local->commit_probe.wall_ms = sets_stamp_ms(local->sets);
}

int64_t
sets_lag_committed_ms(const struct sets *sets, uint32_t slot)
{
    const struct generation *present = &sets->present;
    const struct local_set *local =
        present->views[present->table->of_slot[slot]].local;

    return local_set_may_write(local) ? local->commit_probe.committed_ms : 0;
}

static bool
is_behind(const struct local_set *local, uint32_t member)
{
    return local->lag[member].index != 0 && member != local->self &&
           !(local->removed >> member & 1) && !local->is_handed_over;
}

/* The follower has all entries from before the position that was timed last. */
static int64_t
slowest_ms(const struct local_set *local, int64_t now_ms, int64_t ms)
{
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        const struct lag_probe *probe = &local->lag[i];
        int64_t age_ms = now_ms - probe->since_ms + probe->took_ms;

        if (is_behind(local, i) && age_ms > ms &&
            rset_follower(local->log, i).keeps_up)
            ms = age_ms;
    }
    return ms;
}

void
sets_lag_sample(struct sets *sets)
{
    struct local_set *local;
    int64_t ms = 0;

    if (sets->time.now_ms < sets->lag_ms) return;
    sets->lag_ms = sets->time.now_ms + SAMPLE_MS;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        sample(local, sets->time.now_ms);
        sample_commit(local);
        ms = slowest_ms(local, sets->time.now_ms, ms);
    }
    sets->status.lag_ms = ms;
}

bool
sets_lag_is_dirty(const struct local_set *local, uint32_t member)
{
    return is_behind(local, member) &&
           !rset_follower(local->log, member).keeps_up;
}

static int64_t
lag_ms(const struct local_set *local, uint32_t member)
{
    const struct lag_probe *probe = &local->lag[member];
    int64_t age_ms = local->sets->time.now_ms - probe->since_ms;

    if (!is_behind(local, member)) return 0;
    return age_ms > probe->took_ms ? age_ms : probe->took_ms;
}

int64_t
sets_lag_ms(struct sets *sets, uint32_t node)
{
    const struct local_set *local;
    int64_t ms = 0;

    lock_take(&sets->lock);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        int member = ring_set_member_index(local->set, node);

        if (member >= 0 && lag_ms(local, (uint32_t)member) > ms)
            ms = lag_ms(local, (uint32_t)member);
    }
    lock_drop(&sets->lock);
    return ms;
}

uint64_t
sets_lag_entries(struct sets *sets, uint32_t node)
{
    const struct local_set *local;
    uint64_t count = 0;

    lock_take(&sets->lock);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        int member = ring_set_member_index(local->set, node);
        struct rset_follower follower;

        if (member < 0 || rset_own_tenure(local->log) == 0) continue;
        follower = rset_follower(local->log, (uint32_t)member);
        if (follower.keeps_up && follower.acknowledged > 0)
            count += rset_last_index(local->log) - follower.acknowledged;
    }
    lock_drop(&sets->lock);
    return count;
}

/* A follower in the primary's data centre should keep up with any other. */
static bool
stands_out(const struct local_set *local, uint32_t member, int64_t least_ms)
{
    const struct ring_view *view = local->sets->config.view;
    const uint16_t *numbers = local->set->members;
    uint64_t dc = ring_view_dc(view, numbers[member]);
    bool is_near = dc == ring_view_dc(view, view->self);

    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (i != local->self &&
            (is_near || ring_view_dc(view, numbers[i]) == dc) &&
            rset_follower(local->log, i).keeps_up &&
            lag_ms(local, member) > least_ms + SHARED_FACTOR * lag_ms(local, i))
            return true;
    }
    return false;
}

bool
sets_lag_stands_out(struct sets *sets, uint32_t node, int64_t least_ms)
{
    const struct local_set *local;
    bool is_so = false;

    lock_take(&sets->lock);
    for (uint32_t at = 0; !is_so && (local = sets_next_local(sets, &at));) {
        int member = ring_set_member_index(local->set, node);

        is_so = member >= 0 && rset_own_tenure(local->log) != 0 &&
                stands_out(local, (uint32_t)member, least_ms);
    }
    lock_drop(&sets->lock);
    return is_so;
}
