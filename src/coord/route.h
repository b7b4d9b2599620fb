/*
 * route.h - choose where a command with keys runs.
 *
 *   a write               at the primary of its keys, or through an owner that
 *                         follows a rival (replica/relay.h)
 *   a read                here if this node owns the keys and is settled;
 *                         otherwise at another owner, preferably the primary,
 *                         or a local one under scope local
 *   keys in several places  PLACE_PARTS; also a read over several owner lists
 *   no owner reachable    at a stand-in, if the command allows it
 *   no map yet            at any peer, which routes it
 */
#ifndef COORD_ROUTE_H
#define COORD_ROUTE_H

#include "coord/state.h"

enum {
    HOPS_QUICK = 3, /* after this many, a command rests before each hop */
    HOPS_REST_MS = 50,
};

enum place_kind {
    PLACE_HERE,
    PLACE_THERE,
    PLACE_ACTING,  /* here, as a stand-in: standin.c */
    PLACE_PARTS,   /* multi_key.c */
    PLACE_BEHIND,  /* not before an earlier command has run */
    PLACE_NOWHERE, /* no suitable node is reachable */
};

struct place {
    enum place_kind kind;
    uint32_t number; /* of the node */
    bool may_hedge;  /* any owner would do */
    bool is_standin; /* it relies on stand-ins, which take single keys */
};

/* The call's keys must have been located. */
struct place route_place(struct coord *coord, const struct cmd_call *call,
                         bool is_write);
/* Return false while a much-forwarded command rests, which gives nodes that
 * disagree about the primary time to agree. */
bool route_may_pass_on(const struct coord *coord);
/* Return true if a read of the slot must go to its primary: primary_reads.h. */
bool route_is_for_primary(const struct coord *coord, uint32_t slot);
/* Return the slot's primary, or RING_NOBODY. The node must have a map. */
uint32_t route_primary(const struct coord *coord, uint32_t slot);
/* Return true if the slots have the same owners, or the same replica set. */
bool route_are_together(const struct coord *coord, uint32_t slot,
                        uint32_t other);
/* Return true if this node's copy of the slot may serve KEYS and the like. */
bool route_has_whole_slot(const struct coord *coord, uint32_t slot);
/* Return true if all keys have the same owners. A node without a map leaves
 * that check to the peer that it asks. */
bool route_has_one_list(const struct coord *coord, const struct store_key *keys,
                        uint32_t count);
/* Return true if the keys have several primaries and must not be brought to one
 * by loans (loans.h). Across data centres, a loan and its return each take an
 * election over the WAN, and block the slot's other writes meanwhile. Rings of
 * scope all still borrow. */
bool route_avoids_loans(const struct coord *coord, const struct store_key *keys,
                        uint32_t count);
/* If this node is away from the home data centre, return a node there that can
 * coordinate a client's transaction, so that no lease waits for the WAN.
 * Otherwise return RING_NOBODY. */
uint32_t route_home(const struct coord *coord, const struct cmd_call *call);
/* Try the call again shortly. */
WARN_UNUSED struct outcome route_wait_behind(struct coord *coord,
                                             struct cmd_call *call);
/* The same when no node can run it now. Fails at once if the quorum is lost. */
WARN_UNUSED struct outcome route_wait(struct coord *coord,
                                      struct cmd_call *call);

#endif
