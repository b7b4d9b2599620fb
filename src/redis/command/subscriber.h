/*
 * subscriber.h - a client that receives pushes, or whose messages other nodes
 * do.
 *
 * Its interests are in its worker's table, env->topics, and are counted in the
 * hub. Their marks are their tickets. Only its worker touches it, except for
 * `reader`, which is the hub's.
 */
#ifndef REDIS_COMMAND_SUBSCRIBER_H
#define REDIS_COMMAND_SUBSCRIBER_H

#include "redis/command/command.h"
#include "redis/pubsub/hub.h"

enum tracking_flag {
    TRACKING_BCAST = 1 << 0,
    TRACKING_OPTIN = 1 << 1,
    TRACKING_OPTOUT = 1 << 2,
    TRACKING_NOLOOP = 1 << 3,
    TRACKING_BROKEN = 1 << 4, /* the target of REDIRECT is gone */
};

struct subscriber {
    struct topic_holder topics;
    struct dlist in_env;
    struct client *client;
    /* While a reply waits for other nodes; node/messages/messages.c. */
    struct dlist in_confirming;
    uint64_t ticket;
    /* Of the last subscription that has run ahead of that reply, or 0. The held
     * output from `later_at` on waits for this one. */
    uint64_t later_ticket;
    size_t later_at;
    /* Its own messages, and how its output waits for them. */
    struct hub_receipt receipt;
    enum hub_wait wait;
    struct dlist in_awaiting; /* with DELAY_ARRIVAL */
    /* With CLIENT_TRACKING. */
    struct hub_reader *reader; /* owned */
    uint32_t tracking;         /* enum tracking_flag */
    uint64_t redirect;         /* a client id, or 0 */
    uint64_t caching_for; /* the client's command that CLIENT CACHING meant */
    uint64_t tracking_since; /* the ticket of CLIENT TRACKING ON */
    /* While it has stale keys; service/pushes.c. */
    struct dlist in_stale;
    int64_t named_ms;    /* when it last took names */
    uint32_t name_steps; /* how often */
    /* The other nodes whose clients redirect to it: a bit for each number,
     * modulo 64. */
    uint64_t source_nodes;
};

/* Return the client's subscriber, which lasts until subscriber_free(). */
struct subscriber *subscriber_of(struct cmd_env *env, struct client *client);
void subscriber_free(struct cmd_env *env, struct client *client);
/* This node has sent messages of the client. */
void subscriber_note_sent(struct cmd_env *env, struct client *client,
                          struct hub_receipt receipt);

/* Return false if a table is full. */
bool subscriber_add(struct cmd_env *env, struct client *client,
                    enum topic_kind kind, struct bytes name);
void subscriber_remove(struct cmd_env *env, struct client *client,
                       struct interest *interest);
/* Any client. */
uint32_t subscriber_count(const struct client *client, enum topic_kind kind);

void subscriber_stop_tracking(struct cmd_env *env, struct client *client);
/* End all subscriptions and tracking. Return false if there were none. */
bool subscriber_reset(struct cmd_env *env, struct client *client);

#endif
