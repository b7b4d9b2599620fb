#include "sets/lag.h"

#include "sets/state.h"

enum { SAMPLE_MS = 5 };

static void
sample(struct local_set *local, int64_t now_ms)
{
    struct rset_info info = rset_info(local->log);

    for (uint32_t i = 0; i < local->set->member_count; i++) {
        struct lag_probe *probe = &local->lag[i];
        struct rset_follower follower = rset_follower(local->log, i);

        if (!info.holds_tenure ||
            follower.acknowledged >= info.position.index) {
            *probe = (struct lag_probe){0};
        } else if (follower.acknowledged >= probe->index) {
            probe->took_ms = probe->index != 0 ? now_ms - probe->since_ms : 0;
            probe->index = info.position.index;
            probe->since_ms = now_ms;
        }
    }
}

void
sets_lag_sample(struct sets *sets)
{
    struct local_set *local;

    if (sets->time.now_ms < sets->lag_ms) return;
    sets->lag_ms = sets->time.now_ms + SAMPLE_MS;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        sample(local, sets->time.now_ms);
}

static void
add_set(const struct local_set *local, uint32_t member, struct sets_lag *lag)
{
    const struct lag_probe *probe = &local->lag[member];
    int64_t ms = local->sets->time.now_ms - probe->since_ms;

    if (probe->index == 0 || (local->removed >> member & 1)) return;
    if (probe->took_ms > ms) ms = probe->took_ms;
    if (ms > lag->ms) lag->ms = ms;
    if (!rset_follower(local->log, member).keeps_up)
        lag->dirty_slots += local->set->slot_count;
}

struct sets_lag
sets_lag_of(struct sets *sets, uint32_t node)
{
    struct sets_lag lag = {0};
    const struct local_set *local;

    lock_take(&sets->lock);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        int member = ring_set_member_index(local->set, node);

        if (member >= 0 && !local->is_handed_over)
            add_set(local, (uint32_t)member, &lag);
    }
    lock_drop(&sets->lock);
    return lag;
}
