/*
 * hub.h - route messages, keyspace events and invalidations to the workers and
 * nodes that want them. README describes the protocol.
 *
 * A node has one hub. Any thread may call it, also under slot locks. It only
 * appends to queues and feeds; each worker empties its own queue, and worker 0
 * sends the feeds.
 */
#ifndef REDIS_PUBSUB_HUB_H
#define REDIS_PUBSUB_HUB_H

#include "config/settings.h"
#include "redis/pubsub/channel_filter.h"
#include "redis/pubsub/feed.h"
#include "redis/pubsub/hub_types.h"
#include "redis/pubsub/item.h"
#include "redis/pubsub/topics.h"

/* The keys that a tracking client may have cached. Each has the epoch of its
 * first read as its mark, and is stale once that epoch has ended. */
struct hub_reader {
    struct topic_holder keys;
    uint64_t epoch;
    uint64_t forgotten_below; /* the client has dropped the keys of those */
    const struct hub_client *client;
    _Atomic bool skips_own; /* NOLOOP */
    struct dlist in_retired;
};

struct hub *hub_new(uint32_t worker_count, const uint8_t hash_seed[32],
                    struct hub_signals *signals);
/* All clients, readers and local interests must have been removed. */
void hub_free(struct hub *hub);
const struct hash_key *hub_hash_key(const struct hub *hub);
/* Read notify-keyspace-events. That happens under the hub's lock, so a slow
 * caller cannot bring back an older value. */
void hub_read_events(struct hub *hub, const struct settings *settings);

/* ---- clients and subscriptions ---- */

void hub_add_client(struct hub *hub, struct hub_client *client);
void hub_remove_client(struct hub *hub, const struct hub_client *client);
/* Return the client if it belongs to this worker, otherwise NULL. */
struct hub_client *hub_find_client(struct hub *hub, uint64_t id,
                                   uint32_t worker);

/* Count one more or one less subscriber of a worker. Return the subscription's
 * ticket, for ITEM_LOSS, or 0 if the table is full. */
uint64_t hub_subscribe(struct hub *hub, uint32_t worker, enum topic_kind kind,
                       struct bytes name);
void hub_unsubscribe(struct hub *hub, uint32_t worker, enum topic_kind kind,
                     struct bytes name);
/* Return a ticket for everything sent so far, or 0 if there is no other node.
 * Once all reachable nodes have it, signals.confirmed reaches the ticket and
 * the worker becomes due. */
uint64_t hub_ticket(struct hub *hub, uint32_t worker);

/* Note that the reader is about to read a key. Keys beyond `most` (0: no limit)
 * are invalidated, oldest first. */
void hub_track(struct hub *hub, struct hub_reader *reader, struct bytes key,
               uint64_t most);
struct hub_reader *hub_reader_new(const struct hub_client *client);
/* Its client gets no more notices. If it has many keys, hub_track() and
 * hub_trim_tracked() untrack them later. */
void hub_reader_free(struct hub *hub, struct hub_reader *reader);
/* Make all of the reader's present keys stale. This takes constant time. If
 * they are forgotten, the client has been told to drop them all. */
void hub_make_stale(struct hub *hub, struct hub_reader *reader,
                    bool are_forgotten);
/* Untrack a bounded number of stale keys. Unless they are forgotten, append a
 * NOTICE_OWN_KEY for each, until there are `bytes` of those. With 0 bytes, only
 * forgotten ones go. */
enum hub_stale {
    HUB_STALE_NONE,   /* none is left */
    HUB_STALE_MORE,   /* call it again */
    HUB_STALE_WAITING /* the next one's notice does not fit */
};
enum hub_stale hub_take_stale(struct hub *hub, struct hub_reader *reader,
                              struct buf *notices, size_t bytes);
/* Invalidate a bounded number of keys beyond `most`. */
void hub_trim_tracked(struct hub *hub, uint64_t most);

/* ---- queries; subscribers on unreachable nodes do not count ---- */

/* How many would receive a message on this channel, patterns included. */
uint64_t hub_receivers(struct hub *hub, enum topic_kind kind,
                       struct bytes channel);
/* Return false if it is certain that no node has a subscriber for the channel,
 * reachable or not. That needs open feeds: see hub_activate(). The message then
 * counts as sent. */
bool hub_may_be_heard(struct hub *hub, enum topic_kind kind,
                      struct bytes channel);
/* With is_local, these two leave out the subscribers of other nodes. */
uint64_t hub_subscribers(struct hub *hub, enum topic_kind kind,
                         struct bytes name, bool is_local);
/* Return the number of topics. `visit` may be NULL; it runs under the lock. */
uint64_t hub_list(struct hub *hub, enum topic_kind kind, bool is_local,
                  void (*visit)(void *self, struct bytes name), void *self);

struct hub_stats {
    uint64_t topics[TOPIC_KINDS]; /* of this node's clients */
    uint64_t tracked_items;
    uint64_t feeds_interrupted, feeds_lost, loss_disconnections;
};
void hub_stats(struct hub *hub, struct hub_stats *stats);
/* Count clients that were disconnected because of ITEM_LOSS. */
void hub_note_disconnections(struct hub *hub, uint64_t count);

/* ---- sending ---- */

/* Messages that are on their way to other nodes of this data centre. */
struct hub_receipt {
    uint64_t serial; /* of the last */
    uint64_t peers;  /* a bit for each node's number, modulo 64 */
};

enum hub_wait {
    HUB_WAIT_NONE,
    HUB_WAIT_PROMPT,  /* for the nodes that are less than 100 ms behind */
    HUB_WAIT_HEALTHY, /* for the reachable ones that do not lag by 400 ms */
};

/* Strike off the nodes that have the messages, or whose feed has ended. A node
 * that is not waited for needs a saved debt instead. After false, the worker
 * becomes due when it should ask again. */
bool hub_has_arrived(struct hub *hub, uint32_t worker,
                     struct hub_receipt *receipt, enum hub_wait wait);

struct hub_sent {
    struct hub_receipt receipt;
    uint64_t receivers;
    bool is_congested; /* the sender should wait: hub_is_congested() */
};

struct hub_sent hub_publish(struct hub *hub, enum topic_kind kind,
                            struct bytes channel, struct bytes payload);

/* Route messages, events, invalidations and flushes. They may be malformed. */
struct hub_sent hub_send(struct hub *hub, struct bytes items,
                         struct hub_route route);
void hub_send_one(struct hub *hub, const struct item *item);
/* Send an ITEM_GAP, which disconnects the subscribers that it concerns. */
void hub_send_gap(struct hub *hub, const struct item *gap, int64_t now_ms);
/* Send an ITEM_NOTICE. Return false if its client is known to be gone. */
bool hub_notify(struct hub *hub, const struct item *notice);
/* Tell the tracking clients of another node that they may have missed
 * invalidations. */
void hub_flush_node(struct hub *hub, uint32_t node);
/* Send a line of the ring-wide settings on all feeds, also on later ones. */
void hub_announce(struct hub *hub, struct bytes line);
bool hub_is_congested(struct hub *hub);

/* Return true while feeds are being opened and signals.is_synced is false. */
bool hub_is_syncing(struct hub *hub);
/* Return true if a client of that other node tracks keys. */
bool hub_is_tracking(struct hub *hub, uint32_t node);

/* Exchange the worker's queue for the empty buffer `items`. Return
 * signals.confirmed as of that moment. */
uint64_t hub_take(struct hub *hub, uint32_t worker, struct buf *items);

/* ---- results ---- */

typedef void hub_result_visitor(void *self, struct bytes channel,
                                struct bytes payload);
/* A client has just begun to subscribe to the channel. Visit the results that
 * it will not get from its worker's queue. `visit` runs under the lock. */
void hub_visit_results(struct hub *hub, const struct hub_client *client,
                       struct bytes channel, hub_result_visitor *visit,
                       void *self);
/* The client unsubscribes. If it returns, it gets none of the present results.
 */
void hub_leave_results(struct hub *hub, const struct hub_client *client,
                       struct bytes channel);
/* If signals.must_recheck has the worker, these two are due. Between them, it
 * runs the commands that have reached its sockets. The first returns a serial
 * for the second, which is never 0. */
uint64_t hub_begin_recheck(struct hub *hub, uint32_t worker);
void hub_end_recheck(struct hub *hub, uint32_t worker, uint64_t serial);

/* ---- other nodes ---- */

enum hub_reach {
    HUB_SILENT,      /* down as far as anybody knows, or no member */
    HUB_UNREACHABLE, /* alive, but not reachable from here */
    HUB_REACHABLE,
};

struct hub_time {
    int64_t now_ms;
    uint64_t wall_us;
};

struct hub_member {
    uint16_t node;
    enum hub_reach reach;
    bool is_far;  /* in another data centre */
    bool is_gone; /* removed from the ring */
};

struct hub_ring {
    uint32_t self;
    bool is_joining; /* the members are not known yet: nothing is confirmed */
    const struct hub_member *members; /* all others */
    uint32_t count;
};

void hub_set_ring(struct hub *hub, const struct hub_ring *ring,
                  struct hub_time time);
/* `leads` says for each node's number whether it is the primary of any slot.
 * Unless all slots have an elected one, no peer counts as replaced. */
void hub_set_primaries(struct hub *hub, const bool leads[], bool are_elected,
                       int64_t now_ms);
/* A link to that node has broken without a silence, as when it is killed. */
void hub_note_reset(struct hub *hub, uint32_t node, int64_t now_ms);

/* A process run of another node. */
struct hub_run {
    uint64_t nonce;
    bool is_old; /* release 1.0, which sends no ITEM_GAP */
};

/* Call it before hub_receive(), with the sender of the frame. */
void hub_note_run(struct hub *hub, uint32_t node, struct hub_run run,
                  struct hub_time time);
/* Any worker calls it before its turn, if signals.awake_ms is HUB_AWAKE_MS old.
 * That is how the hub notices that the process was frozen. */
enum { HUB_AWAKE_MS = 50 };
void hub_note_time(struct hub *hub, int64_t now_ms);
/* Open feeds to all members from now on. Until then the hub only answers. */
void hub_activate(struct hub *hub);
/* Deliver no more messages of other nodes. Call it before they learn of a stop:
 * they then wait no longer, so their messages could overtake each other. */
void hub_close(struct hub *hub);
/* That node is about to exit. Until its next ACK or feed, nobody counts its
 * subscribers or waits for it. What it still sends is delivered. */
void hub_note_closing(struct hub *hub, uint32_t node);

/* The bytes of kula.debts. */
struct hub_debts_file {
    uint8_t nodes[HUB_DEBTS_BYTES];
    struct channel_filter channels;
};

/* Take over the debts that the last run has saved (debts.c). Call it first. An
 * empty file has none, and a damaged one has all. */
void hub_load_debts(struct hub *hub, struct bytes file);
/* While signals.must_save is set, these two are due, around a durable write of
 * `file`. The first returns false if there is nothing to do. */
bool hub_begin_saving_debts(struct hub *hub, struct hub_debts_file *file);
void hub_end_saving_debts(struct hub *hub);
/* At a stop: drop the debts that have been paid, however recently. */
void hub_settle_debts(struct hub *hub);

/* Set the memory that the feeds to absent nodes may take together, and end the
 * largest until the others fit. They may always hold 4 MiB of messages. */
void hub_limit_feeds(struct hub *hub, uint64_t bytes);
/* Estimate the memory of all feeds, as far as it is within that limit. */
uint64_t hub_feed_bytes(struct hub *hub);

enum { HUB_SETTING_BYTES_MAX = 256 };

struct hub_received {
    struct feed_packet ack; /* to be sent back, unless its flags are 0 */
    struct buf settings;    /* lines to apply before that; the caller frees */
};

/* Handle the payload of a FEED frame. */
void hub_receive(struct hub *hub, uint32_t node, struct bytes payload,
                 struct hub_time time, struct hub_received *received);

/* Both run under the hub's lock. */
struct hub_wire {
    bool (*has_room)(void *self, uint32_t node);
    void (*send)(void *self, uint32_t node, const struct feed_packet *packet);
    void *self;
};

/* Send what is due and expire leases. Return when to call it again, unless
 * signals.must_ship asks sooner. */
int64_t hub_ship(struct hub *hub, const struct hub_wire *wire,
                 struct hub_time time);

#endif
