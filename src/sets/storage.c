#include "sets/storage.h"

#include "sets/durable.h"
#include "sets/guard.h"
#include "sets/upkeep.h"

/* A recovered copy must drop no key by itself while it waits for the layout. */
void
sets_open_log(struct sets *sets, struct log *log, struct set_recovery *recovery,
              struct sets_time time)
{
    guard_enter(sets, time);
    if (recovery->count > 0) sets_upkeep_attach(sets);
    durable_open(sets, log, recovery);
    guard_leave(sets);
}

bool
sets_have_log(const struct sets *sets)
{
    return sets->durable != NULL;
}

/* Without any set, it has been started on another node's log. */
void
sets_note_alone(struct sets *sets, bool is_alone, struct sets_time time)
{
    if (sets->durable == NULL) return;
    guard_enter(sets, time);
    sets->durable->has_direct_writes = is_alone;
    if (is_alone && sets->self == RING_NOBODY) {
        store_set_order(sets->config.store, NULL);
        durable_end_recovery(sets);
    }
    guard_leave(sets);
}

void
sets_note_lost_values(struct sets *sets, struct sets_time time)
{
    if (sets->durable == NULL) return;
    guard_enter(sets, time);
    sets->durable->has_lost_values = true;
    durable_serve(sets, UINT64_MAX);
    guard_leave(sets);
}

bool
sets_hold_log(struct sets *sets, uint64_t below_id, struct sets_time time)
{
    uint64_t id;

    guard_enter(sets, time);
    if (sets->durable == NULL) return true;
    durable_serve(sets, below_id);
    guard_commit(sets);
    return set_log_wanted(sets->durable->set_log, below_id, &id, 1) == 0;
}

void
sets_release_log(struct sets *sets)
{
    guard_leave(sets);
}
