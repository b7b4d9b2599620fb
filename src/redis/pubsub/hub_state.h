/*
 * hub_state.h - the hub's data, and what its files offer to each other.
 * Every function here needs the lock.
 */
#ifndef REDIS_PUBSUB_HUB_STATE_H
#define REDIS_PUBSUB_HUB_STATE_H

#include "base/lock.h"
#include "redis/pubsub/hub.h"
#include "ring/map.h"

enum {
    HUB_SOFT_BYTES =
        4 << 20, /* in a queue, feed or all lanes: publishers wait */
    HUB_HARD_BYTES = 64 << 20, /* its content is given up */
};

/* The mark of an interest that has missed a message; see loss.c. */
#define HUB_DISCARDED UINT64_MAX

struct hub_worker {
    struct topic_holder
        interests; /* first; the counts are numbers of clients */
    struct buf queue;
    uint64_t ticket; /* the last that it asked for */
    bool has_overflowed;
};

struct hub_peer {
    struct topic_holder interests; /* first */
    struct chain in_hub;
    uint32_t node;
    enum hub_reach reach;
    struct feed feed;
    size_t snapshot_bytes; /* do not count towards the hard limit */
    uint64_t sent_ticket, acked_ticket, seen_ticket; /* of ITEM_SYNC */
    uint64_t last_item;                              /* hub.item_serial */
    uint64_t lane_end;      /* the feed's offset behind a lane's last message */
    uint64_t opened_ticket; /* signals.confirmed when the feed started */
    uint64_t wake_ticket;   /* waking.c waits for its ACK; 0: it does not */
    int64_t flush_ms; /* the feed is silent: the next flush; otherwise 0 */
    bool is_broken;   /* an item was dropped: the feed must restart */
    bool is_late;     /* its feed did not open: nobody waits until it does */
    /* The node's view of who is reachable lags behind a start or a return. */
    bool is_new;     /* it has not been reachable yet, nor been given up */
    bool is_heard;   /* its feed has worked since it last became unreachable */
    bool is_closing; /* see hub_note_closing() */
    bool is_busy, is_wanted;
    bool is_member, is_far;
    /* arrival.c */
    bool is_behind, is_lagging, is_overdue;
    int64_t excused_ms; /* a delay before this time does not count */
    struct buf marks;
    /* loss.c: its dropped messages, without payloads, and the last's time */
    struct buf outdated;
    int64_t outdated_ms;
};

struct hub {
    struct hash_key key;
    struct lock lock;
    struct hub_signals *signals;
    struct topics topics, tracked;
    struct hash_index clients;
    struct chain peers;
    struct hub_peer *by_node[RING_NUMBERS];
    uint32_t self;
    _Atomic uint32_t events;
    bool is_active, is_joining, is_closed;
    uint64_t ticket, item_serial;
    uint64_t feeds_interrupted, feeds_lost, loss_disconnections;
    int64_t ship_ms; /* what hub_ship() has last returned */
    uint64_t local_topics[TOPIC_KINDS];
    struct buf channel;   /* of the event that is being routed */
    struct buf head;      /* of the item that is being put into a feed */
    uint64_t feed_budget; /* see hub_limit_feeds() */
    struct buf setting;   /* of the last hub_announce() */
    struct chain retired; /* freed readers that still have keys */
    struct chain lanes;
    size_t lane_bytes;         /* of filled places */
    uint64_t awaiting;         /* a bit per worker, for arrival_wake() */
    _Atomic uint64_t progress; /* see lanes_progress() */
    _Atomic uint64_t pinned_set, dropped;
    _Atomic bool has_far_peer, is_paused;
    _Atomic bool lacks_subscribers; /* see lanes_admit() */
    /* By then, a peer with subscribers has opened its feed by itself. */
    _Atomic int64_t unheard_until_ms;
    _Atomic int64_t started_until_ms; /* the same, after this node's start */
    struct chain publishing;          /* places with messages */
    struct {
        uint64_t generation, tenure;
        uint64_t ticket;  /* hub.ticket when its first message came */
        int64_t until_ms; /* 0: it has just been used */
    } primary;            /* the latest whose messages have come */
    struct {
        bool is_on;
        int64_t until_ms;
        struct buf items;
    } waking;
    uint32_t worker_count;
    struct hub_worker workers[64];
};

#define PEER_OF(link) CONTAINER_OF(link, struct hub_peer, in_hub)

/* Return true if the peer's subscribers count. */
static inline bool
hub_peer_is_present(const struct hub_peer *peer)
{
    if (peer->is_closing) return false;
    return peer->reach == HUB_REACHABLE || peer->is_heard ||
           (peer->is_new && peer->reach != HUB_SILENT);
}

static inline bool
hub_peer_is_silent(const struct hub_peer *peer)
{
    return peer->flush_ms != 0;
}

/* Return the feed's offset behind the last item that was routed to the peer,
 * or HUB_DISCARDED. */
static inline uint64_t
hub_peer_end(const struct hub_peer *peer)
{
    if (!feed_is_open(&peer->feed) || peer->is_broken) return HUB_DISCARDED;
    return peer->feed.acked + feed_backlog(&peer->feed);
}

/* The current message has been routed to the peer. */
void arrival_mark(struct hub *hub, struct hub_peer *peer,
                  struct hub_receipt *receipt);
/* Likewise an ITEM_SYNC. */
void arrival_mark_sync(struct hub *hub, struct hub_peer *peer);
/* Return true if only an ITEM_SYNC can show that the peer has caught up. */
bool arrival_needs_probe(const struct hub_peer *peer);
/* Take note of the feed's acknowledged offset. */
void arrival_confirm(struct hub *hub, struct hub_peer *peer, int64_t now_ms);
/* The feed has ended. */
void arrival_reset(struct hub *hub, struct hub_peer *peer);
/* Judge the peer's delay, and return when to do that again. */
int64_t arrival_ship(struct hub *hub, struct hub_peer *peer, int64_t now_ms);
void arrival_wake(struct hub *hub);
/* Return true if a peer that is present lacks a message of a lane. */
bool arrival_is_expected(const struct hub *hub);

/* End feeds until the budget allows so many more bytes in the feed to `to`,
 * which may be among them. */
void feed_budget_make_room(struct hub *hub, const struct hub_peer *to,
                           size_t bytes);

void waking_begin(struct hub *hub, int64_t now_ms);
/* Send all that is held. */
void waking_end(struct hub *hub);
/* End the hold if it is time. `is_synced` is as the feeds have it. */
void waking_review(struct hub *hub, bool is_synced);
/* During the hold: return true if the item is kept until its end. */
bool waking_holds(struct hub *hub, const struct item *item,
                  const struct hub_route *route);
/* Send the filled places at the front of each lane. */
void lanes_advance_all(struct hub *hub);

/* The peer's feed has ended, with so many bytes acknowledged. */
void loss_note_end(struct hub *hub, struct hub_peer *peer, uint64_t acked);
/* Begin a new feed with the losses. */
void loss_report(struct hub *hub, struct hub_peer *peer);
/* Remove the interests that the peer's present feed has not named. */
void loss_drop_stale(struct hub *hub, struct hub_peer *peer);
/* Pass a peer's ITEM_LOSS to the workers. */
void loss_receive(struct hub *hub, const struct hub_peer *peer,
                  const struct item *loss);
/* Remember that a former primary's message is dropped. */
void loss_note_outdated(struct hub_peer *peer, const struct item *message,
                        int64_t now_ms);
/* Tell the workers of those messages, and forget them. */
void loss_report_outdated(struct hub *hub, struct hub_peer *peer);
/* Append the losses of a queue that has overflowed. Return false without
 * memory. */
bool loss_report_overflow(struct hub_worker *worker);

static inline void
hub_set_bit(_Atomic uint64_t *bits, uint32_t worker)
{
    uint64_t bit = UINT64_C(1) << worker;

    if (!(atomic_load(bits) & bit)) atomic_fetch_or(bits, bit);
}

static inline void
hub_route_wake(struct hub *hub, uint32_t worker)
{
    if (atomic_load(&hub->signals->due) >> worker & 1) return;
    hub_set_bit(&hub->signals->due, worker);
    hub_set_bit(&hub->signals->unroused, worker);
}

static inline void
hub_route_ship_soon(struct hub *hub)
{
    if (atomic_load(&hub->signals->must_ship)) return;
    atomic_store(&hub->signals->must_ship, true);
    hub_set_bit(&hub->signals->unroused, 0);
}

/* As hub_activate(). */
static inline void
hub_open_feeds(struct hub *hub)
{
    if (!hub->is_active) hub_route_ship_soon(hub);
    hub->is_active = true;
}

/* Return false if the item is dropped. */
bool hub_route_to_worker(struct hub *hub, uint32_t worker,
                         const struct item *item);
void hub_route_to_peer(struct hub *hub, struct hub_peer *peer,
                       const struct item *item);
void hub_route_to_peers(struct hub *hub, const struct item *item);
bool hub_route_is_congested(const struct hub_peer *peer);
bool hub_route_has_full_queue(const struct hub *hub);
/* Return true if a successor of the item's primary has been heard. */
bool hub_route_is_outdated(const struct hub *hub, const struct item *item);
/* Call it after topics have come or gone. */
void hub_route_update_listening(struct hub *hub);

/* The sum of a topic's counts: this node's, or those of all reachable nodes. */
uint64_t hub_route_count(const struct topic *topic, bool is_local);
struct hub_client *hub_route_find_client(const struct hub *hub, uint64_t id);
bool hub_route_is_tracking(const struct topic_holder *holder);
/* Notify the key's readers and forget it. */
void hub_route_invalidate(struct hub *hub, struct topic *key, uint64_t writer);
/* Flush the clients whose tracking began with this ticket or a later one. */
void hub_route_flush(struct hub *hub, enum flush_cause cause, uint64_t ticket);
/* Flush all clients, because the peer's feed has failed or has only now opened.
 */
void hub_route_flush_feed(struct hub *hub, enum flush_cause cause,
                          const struct hub_peer *peer);
bool hub_route_notice(struct hub *hub, const struct item *notice);
void hub_route_item(struct hub *hub, const struct item *item,
                    const struct hub_route *route, struct hub_sent *sent);

#endif
