/*
 * peer_query.h - put a question to every reachable node of the ring.
 *
 * A handler passes a query to cmd_host; node/messages/queries.c carries it out.
 * Each node answers by the topic, and each answer adds a number to the query's
 * sum. A query ends when all have answered, or after quorum-timeout-ms.
 * Questions and answers can be lost.
 */
#ifndef REDIS_COMMAND_PEER_QUERY_H
#define REDIS_COMMAND_PEER_QUERY_H

#include "redis/resp/reply.h"

struct cmd_env;

/* The numbers are part of the bus format. */
enum peer_topic {
    TOPIC_CATALOG_MERGE = 1, /* settings/catalog_sync.h */
    TOPIC_CATALOG_COMPARE = 2,
    TOPIC_SCRIPT_PUT = 3, /* script/sharing.h */
    TOPIC_SCRIPT_GET = 4,
    TOPIC_SCRIPT_FLUSH = 5,
    TOPIC_SCRIPT_KILL = 6,
    TOPIC_CATALOG_REPEAT = 7,
    TOPIC_MASTER_NAME = 20, /* sentinel/sentinel.h */
    TOPIC_DATABASES = 30,   /* command/server/info/info_keyspace.h */
    TOPIC_SETTING = 31,     /* settings/config_set.h */
    TOPIC_COMMAND = 35,     /* node/view/part.h */
    TOPIC_KEY_CENSUS = 36,  /* command/server/info/key_census.h */
    TOPIC_REPORTS = 40,     /* node/reports/observe.h */
};

/* The bytes are copied. */
struct peer_query {
    enum peer_topic topic;
    struct bytes question;
    bool includes_self;  /* this node answers too, at once */
    bool ends_at_first;  /* end as soon as the sum is not 0 */
    bool needs_all;      /* the sum is 0 unless every member adds 1 to it */
    bool stays_local;    /* in this data centre, if that has all slots */
    uint32_t timeout_ms; /* 0: quorum-timeout-ms */
    /* Merge another node's answer into the context. May be NULL. */
    void (*merge)(struct buf *context, struct bytes answer);
    /* Write the client's reply. NULL: the handler has written it. */
    void (*finish)(struct cmd_env *env, struct bytes context, uint64_t sum,
                   struct reply *reply);
    /* Return true to go on with *next instead of finishing. May be NULL. */
    bool (*follow_up)(struct bytes context, uint64_t sum,
                      struct peer_query *next);
    struct bytes context;
};

#endif
