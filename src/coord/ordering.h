/*
 * ordering.h - keep a connection's commands on one slot in their order.
 *
 * A read behind a forwarded write follows it over the same link, and so sees
 * it. Reads and writes wait behind a command that has not been run or sent yet.
 * A write also waits behind an unanswered read, which may have to run again.
 * It passes a write that changed nothing if noop_writes.h allows it.
 * The functions speak of the command being routed (coord->asker, coord->op).
 */
#ifndef COORD_ORDERING_H
#define COORD_ORDERING_H

#include "coord/coord_link.h"
#include "coord/state.h"
#include "replica/relay.h"

enum order {
    ORDER_FREE,   /* nothing is ahead of it */
    ORDER_BEHIND, /* a forwarded write is ahead: go to the same node */
    ORDER_WAIT,   /* it could overtake an earlier command */
};

/* Return where the slot's writes go: to its primary or, if that would be this
 * node but owners follow another, to one of them. RING_NOBODY: nowhere. */
static inline uint32_t
ordering_writer(const struct coord *coord, const struct ring_list *list,
                uint32_t slot)
{
    uint32_t primary = replica_primary(coord->replica, list), relay;

    if (primary != coord->replica->self) return primary;
    relay = relay_of(coord->replica, slot, coord_now(coord));
    if (LIKELY(relay == RING_NOBODY) || !ring_list_owns(list, relay) ||
        !coord_link_is_usable(coord, relay))
        return primary;
    /* it has changed its mind */
    if (coord->asker.link != NULL &&
        coord_link_of(coord->asker.link)->number == relay)
        return primary;
    return relay;
}

enum order ordering_of(const struct coord *coord, uint32_t slot, bool is_write);
/* Return true if no earlier command of the client on the call's slots is still
 * to run, here or elsewhere. */
bool ordering_is_free(const struct coord *coord, const struct cmd_call *call);
/* The rule for a node without a map: return true if the command must wait. Only
 * reads overtake reads. */
bool ordering_is_behind_any(const struct coord *coord, uint32_t slot,
                            bool is_write);

#endif
