/*
 * coord_link.h - the coordinator's state of each link, and which peers it can
 * use.
 *
 * Copies are acknowledged by count, so each link keeps its unacknowledged
 * copies in the order in which they were sent.
 */
#ifndef COORD_COORD_LINK_H
#define COORD_COORD_LINK_H

#include "coord/state.h"
#include "repair/hints.h"

enum {
    /* Unsent bytes above which a link gets no more copies or writes. */
    COPIES_UNSENT_MOST = 4 * LINK_OUT_SOFT,
    FULL_MS = 500, /* see coord_link.full_until_ms */
};

struct sent_copy {
    struct op *op; /* NULL: the copy delivers `hint` */
    struct hint hint;
    uint32_t run; /* op->run when it was sent */
    uint16_t
        target; /* the owner that a stand-in keeps it for, or RING_NOBODY */
    bool is_refused;
};

/* How quickly a peer gives one kind of answer; see hedge.c. */
struct pace {
    uint32_t late;    /* few answers take longer; in 1/1024 ms */
    uint8_t warm;     /* counts the first answers */
    bool is_probe;    /* it was asked after a pause */
    int64_t asked_ms; /* when it was last asked */
};

struct coord_link {
    struct coord_link *next, *prev; /* all links of this worker */
    struct link *link;
    uint64_t serial;   /* never reused */
    uint32_t number;   /* of the member */
    uint32_t refusals; /* copies that it has refused */
    size_t owed;       /* bytes of replies that are waiting to be sent to it */
    struct sent_copy *sent; /* owned ring buffer; `room` is a power of two */
    uint32_t room;
    uint64_t first;        /* number of the oldest copy in it */
    bool last_copy_taken;  /* this node accepted the peer's latest copy */
    uint32_t hints_out;    /* hints in flight */
    int64_t full_until_ms; /* it lacked space, and gets no copy before then */
    uint64_t monitored_request; /* script_monitor.h */
    struct pace versions, requests;
    struct buf held; /* held_frames.c */
    size_t held_at;
    uint32_t held_copies;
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

/* Copies are numbered from 0. */
static inline struct sent_copy *
coord_link_sent_at(const struct coord_link *to, uint64_t number)
{
    return &to->sent[number & (to->room - 1)];
}

/* Create and free link->coord_data. */
struct coord_link *coord_link_attach(struct coord *coord, struct link *link,
                                     uint32_t number);
void coord_link_detach(struct coord *coord, struct link *link);
/* Record a copy just before its frame is written, and return its entry. `op` is
 * NULL for a hint. */
struct sent_copy *coord_link_push(const struct link *link, struct op *op);

/* Return true for this node, and for a reachable member with an open link. */
bool coord_link_is_usable(const struct coord *coord, uint32_t number);
/* Return true if the member is usable and can be sent a copy now. */
bool coord_link_has_room(const struct coord *coord, uint32_t number);
/* Return true if so much is waiting for the peer that its requests must wait
 * too: more large replies would break the link. The link may be NULL. */
bool coord_link_is_backlogged(const struct link *link);
/* Return the round trip to the farthest other data centre. A link that opens
 * under overload measures the queues. So links within this data centre do not
 * count, and each other one has the shortest round trip of all links that this
 * worker has ever had to it. */
int64_t coord_link_farthest_ms(struct coord *coord);
/* Pick a responsive peer for a node that has no map, or return RING_NOBODY. A
 * slot always gets the same peer, so that a client sees its own writes. */
uint32_t coord_link_pick(const struct coord *coord, uint32_t slot);

#endif
