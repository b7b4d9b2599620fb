/*
 * messages.h - connect a worker to the hub: Pub/Sub, keyspace events and
 * client tracking. src/redis/pubsub/README describes the protocol.
 */
#ifndef NODE_MESSAGES_MESSAGES_H
#define NODE_MESSAGES_MESSAGES_H

#include "session/session.h"

struct bus_link;
struct frame;
struct drop_events;
struct node;
struct node_config;
struct worker;

struct messages {
    struct dlist confirming; /* subscribers, by ticket */
    struct dlist awaiting;   /* publishers with DELAY_ARRIVAL */
    struct buf items;        /* the queue, while it is delivered */
    uint64_t recheck;        /* from hub_begin_recheck(), or 0 */
    bool may_confirm;
    uint32_t shards_version; /* as last seen */
    /* worker 0 */
    uint64_t ring_view; /* changes with the members and their health */
    uint64_t primaries; /* sets_status.changes, as last reported */
    int64_t ship_ms;
    struct drop_events *drops; /* owned; for all workers */
};

void messages_start(struct node *node, const struct node_config *config);
void messages_end(struct worker *worker);
void messages_open(struct worker *worker, struct session *session);
void messages_close(struct worker *worker, struct session *session);

/* ---- for cmd_host ---- */
void messages_confirm(struct cmd_call *call);
void messages_throttle(struct cmd_call *call);
const char *messages_gate(struct cmd_call *call);
void messages_after_command(struct cmd_env *env, struct client *client);
/* CONFIG SET notify-keyspace-events: apply it to the whole ring. */
void messages_events_changed(struct cmd_call *call);

/* ---- for coord_effects ---- */
void messages_send(void *self, struct bytes items, struct hub_route route,
                   struct client *sender);

/* ---- for store_listener ---- */
void messages_key_lost(void *node, enum store_loss why,
                       const struct store_key *key);
bool messages_hear_expiry(void *node);
enum store_pace messages_expiry_pace(void *node, uint32_t slot);
struct store_announced messages_announced(void *node, uint32_t slot);

/* ---- events ---- */
void messages_frame(struct worker *worker, struct bus_link *link,
                    const struct frame *frame);
/* Return true while the output of a client with a subscriber waits for its
 * messages to arrive. */
bool messages_delay_output(struct worker *worker, struct session *session);
/* Return true while postponed publishers must go on waiting. */
bool messages_postpone(const struct worker *worker);
/* Before anything else in a turn. */
void messages_turn(struct worker *worker);
/* Deliver the queue, outside any client's turn. */
void messages_deliver(struct worker *worker);
/* The same, then wake other workers and send the feeds. */
void messages_turn_end(struct worker *worker);
void messages_tick(struct worker *worker);
int64_t messages_deadline_ms(const struct worker *worker);

#endif
