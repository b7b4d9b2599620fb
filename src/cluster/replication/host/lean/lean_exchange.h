/*
 * lean_exchange.h - ask other members about values, and answer them.
 */
#ifndef CLUSTER_REPLICATION_HOST_LEAN_LEAN_EXCHANGE_H
#define CLUSTER_REPLICATION_HOST_LEAN_LEAN_EXCHANGE_H

#include "cluster/replication/host/lean/lean_state.h"

enum lean_fetch {
    LEAN_IS_COMING,      /* a member that should have it has yet to answer */
    LEAN_IS_SOUGHT,      /* the others are being asked */
    LEAN_IS_UNAVAILABLE, /* no member has sent it; ask again later */
    LEAN_IS_DOWN,        /* only members that are DOWN can have it */
};

/* A command needs a stub's value. Its slot may be locked. */
enum lean_fetch lean_exchange_fetch(struct lean *lean,
                                    const struct lean_value *value);
/* The same for a value that this node should keep. */
void lean_exchange_fill(struct lean *lean, const struct lean_value *value);
/* Replace a surplus value by a stub, once all its holders confirm it. */
void lean_exchange_offer(struct lean *lean, const struct lean_value *value);

/* Return false if the message is malformed. */
WARN_UNUSED bool lean_exchange_receive(struct lean *lean, uint16_t node,
                                       struct bytes bytes);
void lean_exchange_tick(struct lean *lean);
void lean_exchange_deinit(struct lean *lean);

#endif
