#include "coord/ordered/client_order.h"

#include "coord/client_slots.h"
#include "coord/parts.h"

/* Return true if the op may use slots that it does not name. */
static bool
has_any_slots(const struct op *op)
{
    if (op->step == STEP_PARTS) return !parts_is_scan(op) && !op_is_split(op);
    return op->touched_count == 0 && op->parts != NULL &&
           (op->spec->flags & CMD_WHOLE) != 0;
}

/* Only a write can pass, because a read may run on another copy or run again.
 * `latest` is the last of the earlier writes so far. Naming it covers the
 * others only if it follows them. */
static bool
may_pass(const struct op *op, const struct op *earlier,
         const struct op **latest)
{
    if (!op->is_write || earlier->set.request.sequence == 0 ||
        earlier->set.id != op->set.id)
        return false;
    if (*latest != NULL &&
        earlier->set.request.after != (*latest)->set.request.sequence)
        return false;
    *latest = earlier;
    return true;
}

static bool
shares_a_slot(const struct op *op, const struct op *other)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (op_has_slot(other, op->touched[i].slot)) return true;
    }
    return false;
}

bool
client_order_allows(const struct op *op, uint64_t *after)
{
    const struct op *own = op, *latest = NULL;
    struct client *client;

    while (own->asker.parent != NULL) /* a part splits again with its set */
        own = own->asker.parent;
    client = own->asker.client;
    *after = 0;
    if (client == NULL || client->ops == own || op_is_branch(op) ||
        (op->touched_count == 1 &&
         !client_slots_may_have(client, op->touched->slot, own)))
        return true;
    for (const struct op *earlier = client->ops; earlier != own;
         earlier = earlier->next) {
        if (earlier->step == STEP_DONE) continue;
        if (has_any_slots(earlier)) return false;
        if (shares_a_slot(op, earlier) && !may_pass(op, earlier, &latest))
            return false;
    }
    if (latest != NULL) *after = latest->set.request.sequence;
    return true;
}
