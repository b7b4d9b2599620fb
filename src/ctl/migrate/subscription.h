/*
 * subscription.h - collect the names of changed keys from the source's keyspace
 * notifications.
 *
 * A thread reads them, so the source never buffers for a slow ring. It
 * subscribes again when the connection breaks. That is a gap, and so is an
 * overflow of the list of names.
 */
#ifndef CTL_MIGRATE_SUBSCRIPTION_H
#define CTL_MIGRATE_SUBSCRIPTION_H

#include "ctl/migrate/source.h"

#include <pthread.h>

enum { SUBSCRIPTION_EXPIRING = 1024 };

struct subscription_state {
    int64_t heard_ms; /* the notifications up to this time have been read */
    int64_t write_ms; /* of the last write, not counting expiry or eviction */
    uint64_t writes;  /* a new connection counts as one */
    uint64_t gaps;
    uint32_t waiting; /* names in the list */
    bool is_connected;
};

/* A name can repeat, and can be in both lists. */
struct changed_keys {
    struct key_list at_ends; /* pushed to, popped, trimmed or given a TTL */
    struct key_list others;
};

/* Zero it before subscription_start(). */
struct subscription {
    const struct pipeline *source;
    struct peer peer;
    pthread_t thread;
    bool is_running;
    _Atomic bool is_stopping;
    /* Set by the caller. A replica announces expiry as "del", so that event is
     * then not counted as a write. */
    _Atomic bool is_replica;
    uint64_t
        expiring[SUBSCRIPTION_EXPIRING]; /* keys after "hexpired", by hash */

    pthread_mutex_t mutex; /* for the rest */
    struct subscription_state state;
    struct changed_keys changed;
    uint32_t *positions; /* in `changed`, by hash; may be out of date */
    bool is_overflowing;
};

/* Returns false after setting the failure. subscription_stop() must follow in
 * any case. */
bool subscription_start(struct subscription *subscription,
                        const struct pipeline *source);
void subscription_stop(struct subscription *subscription);
struct subscription_state subscription_state(struct subscription *subscription);
/* Move the names to the caller, who frees them. */
struct changed_keys subscription_take(struct subscription *subscription);
/* The source may have lost notifications. */
void subscription_note_gap(struct subscription *subscription);

/* Subscribe on a connection of the caller's, who must close it. Returns false
 * after setting the failure. */
bool subscription_open(const struct pipeline *source, struct peer *peer);
/* Return false unless the message is a notification. The results point into it.
 */
bool subscription_parse(const redisReply *message, struct key_name *key,
                        struct bytes *event);

#endif
