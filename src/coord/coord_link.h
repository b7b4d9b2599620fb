/*
 * coord_link.h - the coordinator's state of each link, and which peers it can
 * use.
 */
#ifndef COORD_COORD_LINK_H
#define COORD_COORD_LINK_H

#include "coord/state.h"
#include "ring/sets.h"

struct set_route;

/* Unsent bytes above which a link gets no more requests or replies. */
enum { BACKLOG_BYTES = 4 * LINK_OUT_SOFT };
/* Reads soon return to a slow owner, since the others are in other racks. */
enum { NEARBY_AVOIDED_MS = 500 };

struct coord_link {
    struct coord_link *next, *prev; /* all links of this worker */
    struct link *link;
    uint32_t number; /* of the member */
    size_t owed;     /* bytes of replies that are waiting to be sent to it */
    int64_t loading_until_ms; /* it had no map, and is not asked before then */
    int64_t asked_ms;         /* when the last request was sent on it */
    int64_t avoided_until_ms; /* by reads, because it was slow */
    int64_t leased_until_ms;  /* one_set/direct_read.c */
    uint64_t monitored_request; /* script_monitor.h */
    uint64_t gap_request;       /* the last to get a MONITOR_GAP */
    uint64_t delegated_request; /* op_outbox.h */
    struct link_reads reads;
};

static inline struct coord_link *
coord_link_of(const struct link *link)
{
    return link->coord_data;
}

/* Return this worker's open link to a member, or NULL. */
static inline struct link *
coord_link_to(const struct coord *coord, uint32_t number)
{
    return coord->effects.link(coord->effects.self, number);
}

/* Return another member to send through, or RING_NOBODY. One helps only if this
 * node has lost sight of some member, and not if it would answer from a fork.
 * `turn` chooses among them. */
uint32_t coord_link_relay(const struct coord *coord,
                          const struct set_route *route, uint32_t turn);

/* Create and free link->coord_data. */
void coord_link_attach(struct coord *coord, struct link *link, uint32_t number);
void coord_link_detach(struct coord *coord, struct link *link);

/* Return true for this node, and for a reachable member with an open link. */
bool coord_link_is_usable(const struct coord *coord, uint32_t number);
/* Return true if the peer was heard after since_ms. If not, send it a PING. */
bool coord_link_probe(struct coord *coord, struct link *link, int64_t since_ms);
/* Return true for another member that is usable, and was heard after this node
 * last lost one. Links time out one by one, so the others may be dead already.
 * If it was not heard, ask it for a sign of life. */
bool coord_link_confirm(struct coord *coord, uint32_t number);
/* Return true if so much is waiting for the peer that its requests must wait
 * too: more large replies would break the link. The link may be NULL. */
bool coord_link_is_backlogged(const struct link *link);
/* Return the round trip to the farthest other data centre. A link that opens
 * under overload measures the queues. So links within this data centre do not
 * count, and each other one has the shortest round trip of all links that this
 * worker has ever had to it. */
int64_t coord_link_farthest_ms(struct coord *coord);
/* Pick a responsive peer for a node that has no map, or return RING_NOBODY.
 * Those in this data centre come first. A slot always gets the same one of
 * them, so that a client sees its own writes. */
uint32_t coord_link_pick(const struct coord *coord, uint32_t slot);

#endif
