/*
 * hub_state.h - the hub's data, and what its files offer to each other.
 * Every function here needs the lock.
 */
#ifndef REDIS_PUBSUB_HUB_STATE_H
#define REDIS_PUBSUB_HUB_STATE_H

#include "base/lock.h"
#include "config/events.h"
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
    /* hub.item_serial at its last hub_take(), and when the last recheck that it
     * has ended began */
    uint64_t taken_serial, rechecked_serial;
    bool has_overflowed;
};

/* What is known of a peer's present process run. It outlasts the feeds. A time
 * of 0 means never. */
struct peer_run {
    uint64_t nonce, former_nonce;
    int64_t heard_ms, published_ms, event_ms; /* its last packet of each kind */
    int64_t led_ms;      /* when it last ceased to be a primary */
    int64_t returned_ms; /* when it last became reachable as a primary */
    int64_t reset_ms, stopping_ms;
    uint64_t replaced_ticket; /* hub.ticket at led_ms */
    uint64_t reset_ticket;    /* hub.ticket when its healthy link broke, or 0 */
    uint64_t known_ticket;   /* the last that it has acknowledged on any feed */
    uint64_t overdue_ticket; /* the last confirmed without it on a live feed */
    uint64_t echo;           /* see late.c */
    uint8_t flags;           /* of its last data packet */
    bool is_old, leads, has_left;
    bool has_lane;    /* it has sent a lane's message */
    bool is_stopping; /* as is_closing, but also after the feed's end */
    bool is_buried;   /* see failover_bury() */
};

enum debt_kind { DEBT_NONE, DEBT_EVENTS, DEBT_MESSAGES /* and events */ };

/* What the peer may lack if this node dies; see debts.c. */
struct peer_debt {
    enum debt_kind owed, saving, saved;
    enum debt_kind inherited; /* from the last run, and not yet reported */
    uint64_t end; /* the feed's offset that pays it, or HUB_DISCARDED */
    int64_t incurred_ms;
};

enum { LATE_BUCKETS = 1024, LATE_HEAD_BYTES = 4 };

/* The serials of this node's last messages; see late.c. */
struct late_table {
    uint64_t channels[LATE_BUCKETS];
    uint64_t heads[LATE_BUCKETS]; /* by a channel's first bytes, for patterns */
    uint64_t any, event;
};

struct hub_peer {
    struct topic_holder interests; /* first */
    struct dlist in_hub;
    uint32_t node;
    enum hub_reach reach;
    struct feed feed;
    size_t snapshot_bytes; /* do not count towards the hard limit */
    uint64_t sent_ticket, acked_ticket, seen_ticket; /* of ITEM_SYNC */
    uint64_t last_item;                              /* hub.item_serial */
    uint64_t lane_end;      /* the feed's offset behind a lane's last message */
    uint64_t event_end;     /* likewise the last event, or gap of a channel */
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
    uint64_t message_end; /* the feed's offset behind the last marked message */
    uint64_t gap_end;     /* like a mark, for the last GAP_ANY_TOPIC */
    uint64_t late_ticket; /* the last that was confirmed without it */
    struct peer_run run;
    struct peer_debt debt;
};

/* The latest primary whose messages have come, of one set of a divided ring. */
struct set_tenure {
    uint64_t generation, tenure;
    uint64_t ticket; /* hub.ticket when its first message came */
    int64_t until_ms;
};

struct hub {
    struct hash_key key;
    struct lock lock;
    struct hub_signals *signals;
    struct topics topics, tracked;
    struct hash_index clients;
    struct dlist peers;
    struct hub_peer *by_node[RING_NUMBERS];
    uint32_t self;
    _Atomic uint32_t events;
    bool is_active, is_joining, is_closed;
    uint64_t ticket, item_serial;
    uint64_t feeds_interrupted, feeds_lost, loss_disconnections;
    int64_t ship_ms; /* what hub_ship() has last returned */
    uint64_t local_topics[TOPIC_KINDS];
    struct buf channel; /* of the event that is being routed */
    uint32_t sender;    /* failover_bit() of the message that is being routed */
    struct buf head;    /* of the item that is being put into a feed */
    uint64_t feed_budget; /* see hub_limit_feeds() */
    struct buf setting;   /* of the last hub_announce() */
    struct dlist retired; /* freed readers that still have keys */
    struct dlist lanes;
    size_t lane_bytes;         /* of filled places */
    uint64_t awaiting;         /* a bit per worker, for arrival_wake() */
    _Atomic uint64_t progress; /* see lanes_progress() */
    struct buf pins;           /* struct pin of lanes.c */
    _Atomic uint64_t dropped;
    _Atomic bool has_pins, has_far_peer, is_paused;
    _Atomic bool lacks_subscribers; /* see lanes_admit() */
    /* By then, a peer with subscribers has opened its feed by itself. */
    _Atomic int64_t unheard_until_ms;
    _Atomic int64_t started_until_ms; /* the same, after this node's start */
    struct dlist publishing;          /* places with messages */
    struct {
        uint64_t generation, tenure;
        uint64_t ticket;  /* hub.ticket when its first message came */
        int64_t until_ms; /* 0: it has just been used */
    } primary; /* the latest whose messages have come; if divided, tenure 0 */
    struct buf set_tenures; /* struct set_tenure, by the set's index */
    struct {
        bool is_on;
        int64_t until_ms;
        struct buf items;
    } waking;
    struct {
        uint64_t ticket;
        int64_t until_ms;
    } failover; /* of the last primary that has died */
    /* By gap_scope: no subscription up to this ticket is left. */
    uint64_t closed_tickets[2];
    bool leads; /* this node is a primary */
    /* When a set last had no known primary; INT64_MAX: now; 0: never. */
    int64_t leaderless_ms;
    struct {
        int64_t trusted_until_ms; /* all members' subscriptions are known */
        struct hub_debts_file former;
        struct channel_filter channels; /* of the messages that are owed */
        /* The filter has changed since the last save began, or before the one
         * that is running. */
        bool has_grown, is_saving_growth;
        uint64_t saving_serial, saved_serial; /* item_serial at their start */
    } debts;
    struct late_table late;
    struct dlist results; /* see results.c; oldest first */
    size_t result_bytes;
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

/* Return its bit in hub_receipt.peers. */
static inline uint64_t
hub_peer_bit(const struct hub_peer *peer)
{
    return UINT64_C(1) << peer->node % 64;
}

/* Return the feed's offset behind the last item that was routed to the peer,
 * or HUB_DISCARDED. */
static inline uint64_t
hub_peer_end(const struct hub_peer *peer)
{
    if (!feed_is_open(&peer->feed) || peer->is_broken) return HUB_DISCARDED;
    return peer->feed.acked + feed_backlog(&peer->feed);
}

static inline bool
hub_has_events(const struct hub *hub)
{
    return (hub->events & (EVENTS_KEYSPACE | EVENTS_KEYEVENT)) != 0;
}

#define HUB_EVENT_HEAD BYTES_LIT("__key")

static inline bool
hub_is_event_channel(struct bytes name)
{
    return name.size >= HUB_EVENT_HEAD.size &&
           bytes_equal(bytes_of(name.data, HUB_EVENT_HEAD.size),
                       HUB_EVENT_HEAD);
}

/* Return the bytes with which every channel of the topic begins. */
static inline struct bytes
hub_literal_head(const struct topic *topic)
{
    size_t size = 0;

    if (topic->kind != TOPIC_PATTERN) return topic->name;
    while (size < topic->name.size &&
           strchr("*?[\\", topic->name.data[size]) == NULL)
        size++;
    return bytes_of(topic->name.data, size);
}

static inline bool
hub_may_match_event(const struct topic *topic)
{
    struct bytes head = hub_literal_head(topic);

    if (topic->kind == TOPIC_PATTERN && head.size < HUB_EVENT_HEAD.size)
        return bytes_equal(head, bytes_of(HUB_EVENT_HEAD.data, head.size));
    return topic->kind <= TOPIC_PATTERN && hub_is_event_channel(head);
}

/* Find or create the peer. */
struct hub_peer *hub_add_peer(struct hub *hub, uint32_t node,
                              struct hub_time time);

/* The current message has been routed to the peer. */
void arrival_mark(struct hub *hub, struct hub_peer *peer, struct bytes channel,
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
/* Return true if a peer that is present may lack a lane's message with this
 * serial or an earlier one. */
bool arrival_is_expected(const struct hub *hub, uint64_t serial);

/* The messages that the peer has not confirmed are about to be acknowledged. */
void debts_incur(struct hub *hub, struct hub_peer *peer);
/* The same for the current message, whose receipt then waits for the file. */
void debts_incur_message(struct hub *hub, struct hub_peer *peer,
                         struct bytes channel, struct hub_receipt *receipt);
/* The same for all peers that may have subscribers unknown to this node. */
void debts_incur_unknown(struct hub *hub, struct bytes channel,
                         struct hub_receipt *receipt);
/* The current message goes to the peer. If that has a debt, it may come to
 * cover this message. */
void debts_note_message(struct hub *hub, const struct hub_peer *peer,
                        struct bytes channel);
/* Call it after the members or their feeds have changed. */
void debts_update_trust(struct hub *hub);
/* Incur the debts of events, and settle others. Return when it is due again. */
int64_t debts_review(struct hub *hub, int64_t now_ms);
struct peer_debt debts_inherit(const struct hub *hub, uint32_t node);

/* Return true while the messages up to that serial are neither at the peer nor
 * saved as a debt. */
static inline bool
debts_delay_replies(const struct hub *hub, const struct hub_peer *peer,
                    uint64_t serial)
{
    if (peer->debt.owed != DEBT_MESSAGES || peer->feed.acked >= peer->debt.end)
        return false;
    return peer->debt.saved != DEBT_MESSAGES ||
           ((hub->debts.has_grown || hub->debts.is_saving_growth) &&
            serial > hub->debts.saved_serial);
}

/* End feeds until the budget allows so many more bytes in the feed to `to`,
 * which may be among them. */
void feed_budget_make_room(struct hub *hub, const struct hub_peer *to,
                           size_t bytes);

void waking_begin(struct hub *hub, int64_t now_ms);
/* Send all that is delayed. */
void waking_end(struct hub *hub);
/* End the delay if it is time. `is_synced` is as the feeds have it. */
void waking_review(struct hub *hub, bool is_synced);
/* During the delay: return true if the item is kept until its end. */
bool waking_delays(struct hub *hub, const struct item *item,
                   const struct hub_route *route);
/* Send the filled places at the front of each lane. */
void lanes_advance_all(struct hub *hub);

/* The peer's feed has ended, with so many bytes acknowledged. */
void loss_note_end(struct hub *hub, struct hub_peer *peer, uint64_t acked);
/* Begin a new feed with the losses. */
void loss_report(struct hub *hub, struct hub_peer *peer);
/* Remove the interests that the peer's present feed has not named. */
void loss_drop_stale(struct hub *hub, struct hub_peer *peer);
/* Return the topic that an item's tag and name give, or NULL. */
const struct topic *loss_topic_of(const struct hub *hub,
                                  const struct item *item);
/* Pass a peer's ITEM_LOSS to the workers. */
void loss_receive(struct hub *hub, const struct hub_peer *peer,
                  const struct item *loss);
/* Tell the workers of a topic's loss, for the subscriptions with tickets from
 * `first` to `last`. `topic` may be NULL. */
void loss_close_topic(struct hub *hub, const struct topic *topic,
                      uint64_t first, uint64_t last);
/* The same for all topics of a scope. */
void loss_close(struct hub *hub, enum gap_scope scope, uint64_t first,
                uint64_t last);
/* The same for the topics that may match a channel of the filter. */
void loss_close_matching(struct hub *hub, const struct channel_filter *filter,
                         uint64_t last);
/* Append the losses of a queue that has overflowed. Return false without
 * memory. */
bool loss_report_overflow(struct hub_worker *worker);

/* Return its bit in topic.senders. */
static inline uint32_t
failover_bit(const struct hub_peer *peer)
{
    return UINT32_C(1) << peer->node % 32;
}

/* The peer's run has ended. This takes effect once for each run. */
void failover_bury(struct hub *hub, struct hub_peer *peer, int64_t now_ms);
/* Call it before the peer is updated. `member` is NULL if it is none. */
void failover_note_reach(struct hub *hub, struct hub_peer *peer,
                         const struct hub_member *member, int64_t now_ms);
/* The lease of the peer's open feed has expired. */
void failover_note_expiry(struct hub *hub, const struct hub_peer *peer);
void failover_note_packet(struct hub_peer *peer, int64_t now_ms);
/* Call it before the message is routed, and reset hub.sender afterwards. */
void failover_note_message(struct hub *hub, struct hub_peer *peer,
                           const struct item *message, int64_t now_ms);
/* Return the last ticket that GAP_INHERITED concerns now, or 0. Its sender has
 * not failed, whatever its link does. */
uint64_t failover_ticket(const struct hub *hub, const struct hub_peer *sender,
                         int64_t now_ms);

/* This node sends a message with the present item_serial. */
void late_note_message(struct hub *hub, struct bytes channel);
/* Call it regularly, and before an interest of a peer is added. */
void late_note_writes(struct hub *hub, int64_t now_ms);
bool late_has_missed(const struct hub *hub, const struct topic *topic,
                     uint64_t echo);
/* Return the last ticket that was confirmed without the peer. */
uint64_t late_ticket(const struct hub *hub, const struct hub_peer *peer);

/* The message with the present item_serial is a result. */
void results_keep(struct hub *hub, const struct item *message);
/* Free the results up to that serial, and the oldest beyond the limit. */
void results_drop(struct hub *hub, uint64_t serial);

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

/* Let the workers whose publishers wait ask again. */
static inline void
arrival_wake(struct hub *hub)
{
    if (hub->awaiting != 0) hub->progress++;
    for (; hub->awaiting != 0; hub->awaiting &= hub->awaiting - 1)
        hub_route_wake(hub, (uint32_t)__builtin_ctzll(hub->awaiting));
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
/* Route an ITEM_GAP like a message on its channel. Here, it concerns the
 * subscriptions up to `ticket`. */
void hub_route_gap(struct hub *hub, const struct item *gap, bool is_local,
                   uint64_t ticket);
/* Route GAP_DROPPED in place of those items that have one of the `types`. */
void hub_route_dropped(struct hub *hub, struct bytes items, uint32_t types);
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
