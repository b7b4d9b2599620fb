/*
 * quorum.h - the quorum that a command needs, and whether it can be reached.
 */
#ifndef COORD_QUORUM_H
#define COORD_QUORUM_H

#include "cluster/diagnosis/impact.h"
#include "coord/state.h"
#include "ring/quorum_plan.h"

enum { STANDINS_MAX = 8 }; /* nodes considered after a slot's owners */

/* Combine the ring's settings with a prefix's and a connection's, as set. */
struct quorum quorum_resolve(const struct ring_view *view, struct quorum prefix,
                             struct quorum own);
/* Combine the settings of the connection, the keys' prefixes and the ring.
 * Several keys get the strictest. A safe conditional write is strict. If
 * `safe` is explicit, it needs a majority of all owners in place of a local
 * quorum. */
struct quorum quorum_of_call(const struct coord *coord,
                             const struct cmd_call *call);
/* The same for a listing of the keys that match a glob pattern. It is at least
 * as strict as each strict prefix rule whose keys can match. */
struct quorum quorum_of_listing(const struct coord *coord,
                                const struct cmd_call *call,
                                struct bytes pattern);
/* Return true if a conditional write of the command's keys would be safe. */
bool quorum_has_safe_key(const struct coord *coord,
                         const struct cmd_call *call);
/* Return true if a node that reaches under half of the owners refuses a command
 * with this resolved quorum. A strict key has no writer on the other side, and
 * a quorum of 1 asks for an answer from any node. */
bool quorum_needs_half(struct quorum quorum, bool is_write);
/* Return true for a write that counts or claims, and so may not run without a
 * quorum of owners. With one, it runs like any mergeable write. */
bool quorum_guards_claim(const struct coord *coord,
                         const struct cmd_call *call);
/* The quorums for impact_failing(): for a command, and for the keys of a
 * prefix rule, or of none if that is NULL. */
struct impact_quorums quorum_needs(const struct coord *coord,
                                   const struct cmd_call *call);
struct impact_quorums quorum_needs_of_rule(const struct ring_view *view,
                                           const struct prefix_rule *rule);

/* Count a resolved quorum in the voters of the slot's set. */
static inline struct quorum_plan
quorum_in_set(const struct ring_view *view, struct quorum quorum,
              const struct ring_set *set, uint32_t slot, bool is_at_primary)
{
    const struct ring_list *list = ring_map_list(ring_view_map(view), slot);

    return quorum_plan_of(
        (struct quorum_request){.quorum = {quorum.r, quorum.w},
                                .ring_w = view->write_quorum,
                                .auto_copies = view->auto_copies,
                                .is_at_primary = is_at_primary},
        set, list);
}

/* Return true if the write can run without a current copy of its keys. */
bool quorum_needs_no_copy(const struct cmd_call *call);

/* List the slot's usable stand-ins in order, this node included. */
uint32_t quorum_standins(const struct coord *coord, uint32_t slot,
                         uint16_t *out, uint32_t room);
/* Return false if `sloppy-quorum majority` lacks nodes. Unlike is_outnumbered,
 * this counts only links that coord_link_confirm() accepts. */
bool quorum_confirm_majority(struct coord *coord);

/* Return false if the failure detector has given up on the member. */
bool quorum_is_survivor(const struct coord *coord, uint32_t number);
/* Count the members that the failure detector has not given up on. */
uint32_t quorum_survivors(const struct coord *coord, const uint16_t *numbers,
                          uint32_t count);
uint32_t quorum_surviving_electors(const struct coord *coord,
                                   const struct ring_set *set);
/* Return true if too few members survive for this node to run the command, so
 * that waiting is pointless. */
bool quorum_is_lost(const struct coord *coord, const struct cmd_call *call);

/* For quorum_allows_lease(), if the connection, a prefix or R may decide. */
bool quorum_is_leasable(const struct coord *coord, const struct cmd_call *call);

/* Return true if a lease may replace the round of a located read. It may not in
 * strict mode, with an explicit R above 1 or scope each, or for a transaction.
 * An R of 1 that need not see every commit has no round to replace. */
static inline bool
quorum_allows_lease(const struct coord *coord, const struct cmd_call *call)
{
    const struct quorum *own = &call->client->quorum;
    const struct ring_view *view = coord->view;

    if (view->lease_ms == 0 || op_is_watching(call) || op_needs_round(call) ||
        ((call->spec->flags & CMD_INTERNAL) &&
         call->spec->route != CMD_ROUTE_BATCH &&
         call->spec->route != CMD_ROUTE_PEER_READ &&
         call->spec->route != CMD_ROUTE_PEER_SEARCH))
        return false;
    if (UNLIKELY((own->r | own->mode | own->scope) != 0 ||
                 coord->env->shared->prefixes != NULL ||
                 view->read_quorum == 1))
        return quorum_is_leasable(coord, call);
    return !view->is_strict && view->scope != SCOPE_EACH;
}

#endif
