#include "coord/txn/lease_queue.h"

uint64_t
lease_queue_ticket(struct coord *coord, struct op *op)
{
    if (op->ticket == 0) op->ticket = leases_ticket(lease_table(coord));
    return op->ticket;
}

struct lease *
lease_queue_enter(struct coord *coord, struct op *op,
                  struct lease_request request)
{
    uint16_t *slots = mem_must_array(NULL, op->touched_count, sizeof(*slots));
    struct lease *lease;
    uint32_t i;

    for (i = 0; i < op->touched_count; i++)
        slots[i] = (uint16_t)op->touched[i].slot;
    request.worker = coord->env->worker;
    request.ticket = lease_queue_ticket(coord, op);
    lease =
        leases_enter(lease_table(coord), &request, slots, op->touched_count);
    mem_free(slots);
    return lease;
}

void
lease_queue_leave(struct coord *coord, struct lease **lease)
{
    coord->workers_to_wake |= leases_leave(lease_table(coord), *lease);
    *lease = NULL;
}

static uint64_t
own_bit(const struct coord *coord)
{
    return UINT64_C(1) << coord->env->worker;
}

bool
lease_queue_has_ready(const struct coord *coord)
{
    return (atomic_load(&lease_table(coord)->ready_workers) & own_bit(coord)) !=
           0;
}

bool
lease_queue_take_ready(struct coord *coord)
{
    if (LIKELY(!lease_queue_has_ready(coord))) return false;
    atomic_fetch_and(&lease_table(coord)->ready_workers, ~own_bit(coord));
    return true;
}
