/*
 * A client's commands are found in its queue, and a peer's in peer_ops.h.
 */
#include "coord/ordering.h"

#include "coord/client_slots.h"
#include "coord/coord_link.h"
#include "coord/noop_writes.h"
#include "coord/op.h"
#include "coord/ordered/client_order.h"
#include "coord/parts.h"
#include "coord/slot_waits.h"
#include "coord/state.h"

/* Return true for FLUSHALL and the like, which concern every slot. */
static bool
is_of_all(const struct op *op)
{
    return op->touched_count == 0 && op->parts != NULL &&
           (op->spec->flags & CMD_WHOLE) != 0;
}

static uint32_t
primary_of(const struct coord *coord, uint32_t slot)
{
    return ordering_writer(
        coord, ring_map_list(replica_map(coord->replica), slot), slot);
}

/* A peer's command must not overtake one from the same link that waits here. A
 * write that is to be forwarded must not overtake one that ran here, which may
 * have to run again at the new primary. Commands with another hop count belong
 * to other clients, or are the same command coming back. */
static bool
chain_blocks(const struct coord *coord, const struct op *op, uint32_t slot,
             bool is_passed_on, bool passes)
{
    for (; op != NULL; op = op->peer_next) {
        if ((coord->op == NULL || op->serial < coord->op->serial) &&
            op->asker.link == coord->asker.link &&
            op->asker.hops == coord->asker.hops && op_has_slot(op, slot) &&
            !op_is_branch(op) &&
            (op_waits(op, op->step) || (op->is_pipelined && !passes) ||
             (is_passed_on && op->step == STEP_COPIES))) {
            return true;
        }
    }
    return false;
}

static enum order
order_on_link(const struct coord *coord, uint32_t slot, bool is_write,
              bool may_pass)
{
    const struct peer_ops *ops = &coord->peer_ops;
    bool is_passed_on =
        is_write && primary_of(coord, slot) != coord->replica->self;
    /* a direct read follows no write of its client */
    bool passes =
        may_pass && (is_write ? !is_passed_on : coord->asker.is_direct);

    if (!is_passed_on && !slot_waits_has_others(coord, slot) &&
        (passes || !noop_writes_may_have(coord, slot)))
        return ORDER_FREE;
    if (chain_blocks(coord, peer_ops_first(ops, slot), slot, is_passed_on,
                     passes) ||
        chain_blocks(coord, ops->others, slot, is_passed_on, passes))
        return ORDER_WAIT;
    return ORDER_FREE;
}

/* Return true if the write went to a node that is no longer the primary, or
 * over a link that has been replaced. A command sent now could overtake it. */
static bool
is_astray(const struct coord *coord, const struct op *op, uint32_t slot)
{
    return op->is_write && op->asked_count > 0 &&
           op->asked[0] != coord_link_to(coord, primary_of(coord, slot));
}

/* An op with loans has already waited its turn. It must not wait for an op that
 * waits for those loans. The same holds for a branch and its leases. */
static bool
skips_order(const struct coord *coord)
{
    return coord->asker.is_unordered ||
           (coord->op != NULL && coord->op->loans != NULL);
}

/* With `may_pass`, a write that runs here does not wait for pipelined ones. */
static enum order
order_of(const struct coord *coord, uint32_t slot, bool is_write, bool may_pass)
{
    const struct op *parent = coord->asker.parent, *op;
    struct client *client =
        parent != NULL ? parent->asker.client : coord->asker.client;
    enum order order = ORDER_FREE;

    if (skips_order(coord)) return order;
    if (coord->asker.link != NULL)
        return order_on_link(coord, slot, is_write, may_pass);
    if (client == NULL || !client_slots_may_have(client, slot, parent))
        return order;
    for (op = client->ops; op != NULL && op != coord->op && op != parent;
         op = op->next) {
        /* most name one other slot */
        if (LIKELY(op->touched_count == 1 && op->touched->slot != slot &&
                   op->step != STEP_PARTS)) {
            continue;
        }
        switch (op->step) {
        case STEP_RETRY:
        case STEP_FETCHING:
        case STEP_BORROWING:
            if (op_has_slot(op, slot) || is_of_all(op)) return ORDER_WAIT;
            break;
        case STEP_PARTS:
            if (parts_is_scan(op)) break; /* it names no key, and writes none */
            if (op_is_split(op) && !op_has_slot(op, slot)) break;
            return ORDER_WAIT;
        case STEP_FORWARDED:
            if (!op_has_slot(op, slot)) break;
            if (op_has(op, OP_SPANNING) || is_astray(coord, op, slot))
                return ORDER_WAIT;
            if (is_write && !op->is_write) return ORDER_WAIT;
            if (op->is_write) order = ORDER_BEHIND;
            break;
        case STEP_VERSIONS:
            if (!is_write || !op_has_slot(op, slot)) break;
            if (!op->is_pipelined || !may_pass ||
                primary_of(coord, slot) != coord->replica->self)
                return ORDER_WAIT;
            break;
        case STEP_COPIES: /* it ran here, and may have to run again */
            if (op_has_slot(op, slot) &&
                primary_of(coord, slot) != coord->replica->self)
                return ORDER_WAIT;
            break;
        case STEP_AWAIT:
        case STEP_IN_SET:
        case STEP_DONE:
        case STEP_FREE: break;
        }
    }
    return order;
}

enum order
ordering_of(const struct coord *coord, uint32_t slot, bool is_write)
{
    return order_of(coord, slot, is_write, true);
}

/* Return true if an earlier command on the slot was forwarded, even a read: a
 * multi-slot command may take another link. */
static bool
is_asked(const struct coord *coord, uint32_t slot)
{
    const struct op *parent = coord->asker.parent, *op;
    const struct client *client =
        parent != NULL ? parent->asker.client : coord->asker.client;

    if (client == NULL) return false;
    for (op = client->ops; op != NULL && op != coord->op && op != parent;
         op = op->next) {
        if (op->step == STEP_FORWARDED && op_has_slot(op, slot)) return true;
    }
    return false;
}

bool
ordering_is_free(const struct coord *coord, const struct cmd_call *call)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (skips_order(coord)) return true;
    if (coord_is_ordered(coord)) {
        uint64_t after;

        return client_order_allows(coord->op, &after) && after == 0;
    }
    for (i = 0; i < count; i++) {
        if (order_of(coord, keys[i].slot, is_write, false) != ORDER_FREE ||
            is_asked(coord, keys[i].slot)) {
            return false;
        }
    }
    return true;
}

bool
ordering_is_behind_any(const struct coord *coord, uint32_t slot, bool is_write)
{
    const struct client *client = coord->asker.client;
    const struct op *op = client != NULL ? client->ops : NULL;

    for (; op != NULL && op != coord->op; op = op->next) {
        if (op->step != STEP_DONE && (is_write || op->is_write) &&
            op_has_slot(op, slot)) {
            return true;
        }
    }
    return false;
}
