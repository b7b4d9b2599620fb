#include "coord/scatter/leased_keyspace.h"

#include "cluster/replication/host/access.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "redis/command/call_stats.h"
#include "redis/command/clock.h"
#include "redis/command/server/cluster/cluster.h"
#include "storage/store/reclaim.h"

/* Return the serial of a lease that shows all acknowledged writes now, or 0.
 * Those of a short commit may still be in a prepare. */
static uint32_t
find_lease(struct coord *coord, struct quorum quorum)
{
    struct sets *sets = coord->ordered.sets;
    struct local_set *local;
    uint32_t serial = 0;

    waiting_lock(coord);
    local = sets_find(sets, sets_id(sets, 0));
    if (local != NULL && local->set->slot_count == coord->view->slot_count) {
        struct quorum_plan plan =
            quorum_in_set(coord->view, quorum, local->set, 0, false);

        if (plan.is_current && plan.read > 1 && quorum.scope != SCOPE_LOCAL &&
            read_leases_use(local, plan.read, 1) &&
            ledger_locks_nothing(&sets->ledgers) &&
            read_leases_may_cover(sets, 0))
            serial = read_leases_of(sets, local->set->id)->serial;
    }
    sets_leave(sets);
    return serial;
}

/* Another thread may have begun to repair the copy. It withdraws the lease
 * before it drops the lock. */
static bool
is_still_held(struct coord *coord, uint32_t serial)
{
    struct sets *sets = coord->ordered.sets;
    bool is_held;

    waiting_lock(coord);
    is_held = read_leases_of(sets, sets_id(sets, 0))->serial == serial;
    sets_leave(sets);
    return is_held;
}

bool
leased_keyspace_run(struct coord *coord, struct cmd_call *call,
                    struct quorum quorum)
{
    size_t start = call->reply->out.used;
    uint32_t serial;

    if (sets_status(coord->ordered.sets)->total != 1 ||
        cluster_is_client(call) || quorum.mode == MODE_STRICT ||
        !quorum_allows_lease(coord, call) ||
        (serial = find_lease(coord, quorum)) == 0 ||
        store_is_reclaiming(coord->store) ||
        cmd_keys_are_moving(coord->env->shared))
        return false;
    cmd_clock_update(call);
    call->spec->run(call);
    if (call->reply->errors == 0 && !is_still_held(coord, serial)) {
        call->reply->out.used = start;
        call->reply->is_broken = false;
        return false;
    }
    call->is_counted = true;
    call_stats_note(call);
    return true;
}
