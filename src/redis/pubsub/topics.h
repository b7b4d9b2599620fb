/*
 * topics.h - who is interested in which channels, patterns, keys and prefixes.
 *
 * A topic exists while it has an interest. An interest links a topic to a
 * holder, which the caller embeds in a client, a worker or a peer. All lists
 * are in order of creation. There is no locking.
 */
#ifndef REDIS_PUBSUB_TOPICS_H
#define REDIS_PUBSUB_TOPICS_H

#include "base/dlist.h"
#include "base/hash.h"
#include "base/hash_index.h"

/* The numbers are part of the bus format. */
enum topic_kind {
    TOPIC_CHANNEL = 0,
    TOPIC_PATTERN = 1,
    TOPIC_SHARD = 2,
    TOPIC_PREFIX = 3,  /* CLIENT TRACKING BCAST */
    TOPIC_ANY_KEY = 4, /* the other tracking modes; its name is empty */
    TOPIC_KEY = 5,     /* a key that a client may have cached; never sent */
    TOPIC_KINDS
};

struct topic {
    struct hash_link by_name;
    struct dlist in_kind, interests;
    enum topic_kind kind;
    uint32_t senders;  /* the caller's; starts at 0 */
    struct bytes name; /* follows the structure */
};

struct topic_holder {
    struct dlist interests;
    uint32_t counts[TOPIC_KINDS];
    bool is_remote;
};

struct interest {
    struct hash_link by_pair;
    struct dlist in_topic, in_holder;
    struct topic *topic;
    struct topic_holder *holder;
    uint64_t count, mark; /* the caller's; both start at 0 */
};

struct topics {
    const struct hash_key *key;
    struct hash_index names, pairs;
    struct dlist kinds[TOPIC_KINDS];
    uint64_t topic_counts[TOPIC_KINDS], interest_counts[TOPIC_KINDS];
    size_t bytes;
};

enum { TOPICS_BYTES_MAX = 1 << 30 };

#define TOPIC_OF(link) CONTAINER_OF(link, struct topic, in_kind)
#define INTEREST_IN_TOPIC(link) CONTAINER_OF(link, struct interest, in_topic)
#define INTEREST_IN_HOLDER(link) CONTAINER_OF(link, struct interest, in_holder)

/* A table without interests holds no memory. The key is borrowed. */
void topics_init(struct topics *topics, const struct hash_key *key);
void holder_init(struct topic_holder *holder, bool is_remote);

struct topic *topics_find(const struct topics *topics, enum topic_kind kind,
                          struct bytes name);
/* Return NULL if there is no such interest. `topic` may be NULL. */
struct interest *topics_interest(const struct topics *topics,
                                 const struct topic *topic,
                                 const struct topic_holder *holder);
/* Find or create an interest. Return NULL without memory, or if the table would
 * exceed TOPICS_BYTES_MAX. */
struct interest *topics_add(struct topics *topics, enum topic_kind kind,
                            struct bytes name, struct topic_holder *holder);
/* This frees the topic too if the interest was its last. */
void topics_remove(struct topics *topics, struct interest *interest);
void topics_remove_holder(struct topics *topics, struct topic_holder *holder);

#endif
