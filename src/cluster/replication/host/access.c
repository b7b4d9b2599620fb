#include "cluster/replication/host/access.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/read_leases.h"

void
sets_enter(struct sets *sets, struct sets_time time)
{
    guard_share(sets, time);
}

void
sets_leave(struct sets *sets)
{
    guard_leave(sets);
}

static const struct generation *
generation_of(const struct sets *sets, uint64_t id)
{
    return generation_view(&sets->present, id) != NULL ? &sets->present
                                                       : &sets->before;
}

bool
sets_route(const struct sets *sets, uint64_t id, struct set_route *route)
{
    const struct generation *generation = generation_of(sets, id);
    const struct set_view *view = generation_view(generation, id);

    if (view == NULL) return false;
    *route = (struct set_route){
        .set = generation->table->sets[ring_set_index(id)],
        .primary = set_view_primary(view),
        .acting = set_view_acting(view),
        .cut_off = view->acting,
        .relay = view->relay,
        .is_waiting = view->outage.is_waiting,
        .is_without_quorum =
            view->outage.lacks_quorum && !view->outage.is_waiting,
        .tenure = view->tenure,
        .local = view->local,
    };
    return true;
}

void
sets_note_relay(struct sets *sets, uint64_t id, uint32_t node, bool has_quorum)
{
    struct set_view *view = sets_view(sets, id);

    if (view == NULL || !view->outage.lacks_quorum) return;
    if (has_quorum || view->relay == node)
        view->relay = has_quorum ? (uint16_t)node : RING_NOBODY;
}

int64_t
sets_waited_ms(const struct sets *sets, uint32_t slot, int64_t since_ms)
{
    const struct ring_sets *table = sets->present.table;
    int64_t most_ms = 0;

    for (uint32_t i = 0; table != NULL && i < table->count; i++) {
        const struct outage *outage = &sets->present.views[i].outage;
        int64_t from_ms =
            outage->began_ms > since_ms ? outage->began_ms : since_ms;
        int64_t until_ms =
            outage->lacks_quorum ? sets->time.now_ms : outage->ended_ms;

        if (i != table->of_slot[slot] && outage->wait_ends_ms < until_ms)
            until_ms = outage->wait_ends_ms;
        if (until_ms - from_ms > most_ms) most_ms = until_ms - from_ms;
    }
    return most_ms;
}

struct local_set *
sets_find(const struct sets *sets, uint64_t id)
{
    const struct set_view *view = sets_view(sets, id);

    return view != NULL ? view->local : NULL;
}

bool
sets_has_slot(const struct local_set *local, uint32_t slot)
{
    uint32_t count = local->set->slot_count;

    /* With few sets, the slots are mostly one range. */
    if (count > 0 && local->slots[count - 1] - local->slots[0] == count - 1)
        return slot - local->slots[0] < count;
    return ring_sets_of_slot(generation_of(local->sets, local->set->id)->table,
                             slot) == local->set;
}

void
sets_begin_write(struct sets *sets)
{
    durable_begin(sets);
}

void
sets_note_damage(struct local_set *local)
{
    local->is_damaged = true;
    read_leases_publish(local);
    durable_save(local);
    guard_commit(local->sets);
}

bool
sets_are_saving(const struct sets *sets)
{
    return durable_is_saving(sets);
}

void
sets_await(struct sets *sets, uint32_t worker)
{
    uint64_t bit = UINT64_C(1) << worker;

    if (!(atomic_load_explicit(&sets->waiting_workers, memory_order_relaxed) &
          bit))
        atomic_fetch_or(&sets->waiting_workers, bit);
}

void
sets_note_read(struct sets *sets)
{
    guard_note_due(sets);
}
