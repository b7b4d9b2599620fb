#include "cluster/replication/host/forks/check.h"

#include "cluster/replication/host/durable.h"

void
forks_check_write(const struct sets *sets, const struct local_set *local,
                  uint32_t slot)
{
    const struct sloppy *sloppy = &sets->sloppy;

    ASSERT_RULE(2, !delivery_is_clean(
                       local != NULL ? &sloppy->keys : &sloppy->hints, slot));
    if (local == NULL) return;
    ASSERT_RULE(1, rset_own_tenure(local->log) != 0 ||
                       rset_outage(local->log).is_detached);
}

static bool
is_logged(const struct sets *sets, uint64_t log_position)
{
    return sets->durable == NULL ||
           (sets->durable->synced >= log_position && !durable_is_saving(sets));
}

void
forks_check_shipped(const struct sets *sets, const struct shipment *shipment)
{
    ASSERT_RULE(3,
                __builtin_popcount(shipment->taken) >= shipment->plan.needed);
    ASSERT_RULE(3, is_logged(sets, shipment->log_position));
}

void
forks_check_taken(const struct sets *sets, const struct cells_message *question,
                  struct rset_ticket ticket, uint64_t log_position)
{
    const struct set_view *view = sets_view(sets, question->set);
    struct rset_info info;

    ASSERT_RULE(3, is_logged(sets, log_position));
    if (question->kind != CELLS_CONFIRM) return;
    ASSERT_RULE(4, view != NULL && view->local != NULL);
    info = rset_info(view->local->log);
    ASSERT_RULE(4, info.tenure == question->term);
    ASSERT_RULE(4, info.repairs == ticket.repairs && ticket.index != 0 &&
                       info.commit >= ticket.index);
}

void
forks_check_since(const struct sets *sets)
{
    ASSERT_RULE(5, sets->sloppy.keys.unclean_count == 0 &&
                       sets->sloppy.hints.unclean_count == 0);
}
