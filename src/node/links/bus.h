/*
 * bus.h - one worker's peers and links.
 */
#ifndef NODE_LINKS_BUS_H
#define NODE_LINKS_BUS_H

#include "base/timing.h"
#include "node/links/dial_fault.h"
#include "node/links/round_trips.h"
#include "node/node.h"
#include "node/time/time_host.h"

enum {
    BUS_ALL_PEERS = 32,      /* in larger rings links are dialled on demand */
    BUS_KEPT_MAX = 1 << 20,  /* bytes of a message that waits for its link */
    BUS_GREETINGS_MAX = 128, /* accepted links that have proved nothing yet */
    BUS_ADDRESS_MAX = MEMBER_ADDRESS_MAX + 8,
};

/* A message of members that waits for its link: the newest alone. */
struct bus_kept {
    uint8_t type; /* 0: none */
    uint64_t request_id;
    struct buf payload;
};

/* How somebody is dialled: a member, or a seed. */
struct bus_dial {
    struct bus_link *link; /* caller's, in any state but BROKEN; or NULL */
    int64_t next_ms;       /* monotonic; not earlier */
    int64_t backoff_ms;    /* before the dial after that */
    struct bus_kept kept;  /* worker 0 */
    struct dial_fault fault;
};

/* A member as one worker sees it. */
struct bus_peer {
    struct node_id id;
    uint32_t number; /* 0: none yet */
    bool is_gone;    /* REMOVED */
    bool is_lesser;  /* its id is less than this node's */
    bool is_in_other_rack;
    bool is_forgotten; /* members do not know it any more */
    bool has_links;    /* of free_forgotten() */
    bool is_wanted;    /* somebody asked for a link, in a large ring */
    bool is_calling;   /* it has dialled an open link of this worker */
    uint32_t calls;    /* of ring->calls, as last seen */
    struct bus_dial dial;
    struct bus_link *answered;   /* newest OPEN one that it dialled, or NULL */
    struct bus_link *moved_link; /* see replication/host/carrier.h */
    /* worker 0 */
    struct bus_link *sets_link; /* the home link of the same */
    bool is_up;                 /* PEER_REACHABLE was set and not yet missed */
    bool is_doubted;   /* another link broke: nothing was heard since */
    int64_t gossip_ms; /* it said last what it thinks of this node; 0 */
    /* since when other workers have no link to it; 0: they have */
    int64_t unlinked_ms;
    int64_t called_ms; /* since when it has a link to any worker; 0: none */
};

struct bus_seed {
    struct bus_dial dial;
    bool is_self, is_known; /* it is this node; `id` is its */
    struct node_id id;
    bool is_resolving, has_resolved;
    /* as members_seed_address() gives them */
    uint32_t name;
    struct member_ip address;
};

/* Progress of the CLOSING, CLOSED exchange in one direction. */
enum link_close { CLOSE_NONE, CLOSE_PENDING, CLOSE_DONE };

struct bus_link {
    struct link link; /* the first member: what the loop holds */
    struct bus_link *prev, *next;
    struct bus_peer *peer; /* NULL: not known (yet) */
    struct bus_seed *seed; /* NULL: not dialled as a seed */
    uint32_t number;       /* under which coord/ knows it; 0: it does not */
    bool is_ready;         /* dialled, and the answerer has said READY */
    bool is_lost;          /* BROKEN, and everybody was told */
    bool is_surplus;       /* broken by this side: says nothing of the peer */
    bool is_silent;
    /* Accepted, and no frame has come: the caller may drop it as a duplicate.
     */
    bool is_tentative;
    int64_t removed_ms; /* when its peer was seen to be removed; 0: it is not */
    bool is_greeting;   /* accepted, and has not proved itself yet */
    bool is_counted;    /* members know that it is open: members_meet */
    int64_t made_ms;    /* its nonce is as old */
    int64_t open_ms;
    int64_t loading_due_ms; /* of the next FRAME_LOADING */
    uint8_t peer_level;     /* the feature level that the peer supports */
    enum link_close own_close, peer_close; /* this node stops; the peer does */
    char address[BUS_ADDRESS_MAX];
    struct round_trip_probe probe;
    struct clock_probe clock;
};

/* One worker's share. */
struct bus {
    struct bus_peer **peers; /* owned array, ascending by id */
    uint32_t peer_count, peer_room;
    struct bus_peer *by_number[RING_NUMBERS];
    struct bus_seed *seeds; /* worker 0; owned array */
    uint32_t seed_count;
    int64_t lookup_ms; /* seed names were last looked up; 0: never */
    struct bus_link *links;
    uint32_t greeting_count; /* of those, is_greeting */
    struct buf scratch;
    int64_t checked_ms, wake_ms;
    uint32_t roster, epoch; /* of the ring, as last seen */
    uint32_t aborts;        /* stop_state.aborts likewise */
    bool is_active;         /* coord_set_active was called */
    bool owes_closed;       /* some peer_close is pending */
    struct session **due;   /* owned array: session_resume is due */
    uint32_t due_count, due_room;
    _Atomic uint64_t received_bytes, cross_rack_bytes; /* counters for INFO */
    _Atomic uint64_t client_bytes; /* of replies and messages among those */
};

/* Counters for INFO, of all workers. */
struct bus_failures {
    _Atomic uint64_t refusals, links_lost;
};

const struct bus_failures *bus_failures(const struct ring *ring);
/* Return NULL if the node has no ring. */
struct bus *worker_bus(const struct worker *worker);

static inline bool
bus_is_open(const struct bus_link *link)
{
    return link != NULL && link->link.state == LINK_OPEN;
}

/* peers.c: who is to be dialled, and is. */
struct bus *bus_new(const struct worker *worker);
void bus_free(struct worker *worker); /* all links with it */
struct bus_peer *bus_find(const struct bus *bus, const struct node_id *id);
/* Tells coord/ of all links that it does not know, and may. */
void bus_announce_all(struct worker *worker);
/* Takes over members, numbers, removals. */
void bus_refresh(struct worker *worker);
/* Whoever has called any worker since is dialled at once. */
void bus_call_back(struct worker *worker);
void bus_dial_due(struct worker *worker);
/* A member's frame: over a link that is there; worker 0 keeps it for the one
 * that it will have; false: nothing of that. */
bool bus_send(struct worker *worker, const struct node_id *to, uint32_t seed,
              const struct frame *frame);
void bus_keep(struct bus_kept *kept, const struct frame *frame);
void bus_send_kept(struct worker *worker, struct bus_link *link,
                   struct bus_kept *kept);
/* Return true if this worker keeps a link to the member. */
bool bus_needs_link(const struct worker *worker, const struct bus_peer *peer);

/* discovery.c: seed names; worker 0. */
void discovery_tick(struct worker *worker);
/* Return the host to dial for a seed, or NULL if there is none. */
const char *discovery_address(const struct worker *worker, uint32_t index,
                              uint16_t *port);

/* health.c */
/* Publish this worker's links; on worker 0 also cmd_shared.is_unavailable. */
void health_update(struct worker *worker);
/* Return true if no worker lacks its link to the member; any thread. */
bool health_is_linked(const struct ring *ring, uint32_t number);
/* Return true if the member has dialled any worker's open link; any thread. */
bool health_is_called(const struct ring *ring, uint32_t number);

/* bus.c: the links of one worker. */
/* Return the link that carries requests to the member, or NULL. */
struct link *bus_data_link(const struct bus_peer *peer);
struct bus_link *bus_link_new(struct worker *worker, bool is_caller,
                              const struct node_id *expected,
                              const char *address);
void bus_link_free(struct worker *worker, struct bus_link *link);
/* The peer of an OPEN link is who has its id, as far as is known; otherwise the
 * link breaks: false. */
bool bus_meet(struct worker *worker, struct bus_link *link);
/* Tells coord/ of an OPEN link whose number has become known or changed. */
void bus_announce(struct worker *worker, struct bus_link *link);
void bus_break(struct worker *worker, struct bus_link *link,
               const char *reason);
void bus_write(struct worker *worker, struct bus_link *link,
               const struct frame *frame, bool is_asking);
/* Its link is gone: when to dial again. */
void bus_dial_later(struct worker *worker, struct bus_dial *dial,
                    bool was_good);
void bus_look_at(struct worker *worker, struct bus_link *link);
void bus_end_greeting(struct worker *worker, struct bus_link *link);

/* bus_check.c */
void bus_check(struct worker *worker); /* silence, dials; every 20 ms */
void bus_tick(struct worker *worker);
void bus_turn_end(struct worker *worker);
/* Any thread: the bytes of all frames to a member, as of the last ticks. */
uint64_t bus_sent_bytes(const struct ring *ring, uint32_t number);

#endif
