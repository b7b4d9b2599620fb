/*
 * sentinels.h - ask Redis Sentinels which server is the master.
 *
 * The answer with the highest configuration epoch counts, as it does among the
 * Sentinels themselves.
 */
#ifndef CTL_MIGRATE_SENTINELS_H
#define CTL_MIGRATE_SENTINELS_H

#include "ctl/migrate/failure.h"
#include "ctl/peer.h"

enum { SENTINELS_MAX = 64 };

struct sentinels_address {
    char host[CTL_HOST_MAX];
    uint16_t port;
};

struct sentinels {
    struct ctl
        login; /* borrows its texts; without a password if none is needed */
    char name[CTL_HOST_MAX]; /* of the master */
    struct sentinels_address master;
    int64_t epoch;
    struct sentinels_address known[SENTINELS_MAX];
    uint32_t count;
    struct peer peer; /* to known[polled] */
    uint32_t polled;
    int64_t poll_ms; /* the time of the next poll */
};

/* Return true if this is the reply of a Sentinel to INFO. */
bool sentinels_match_info(const redisReply *info);

/* Find the master through the Sentinel at the address of `url`, which must
 * outlive the result. `name` may be NULL if there is only one master. Returns
 * NULL after setting the failure. *is_sentinel is false if no Sentinel was
 * recognised there. */
struct sentinels *sentinels_open(const struct ctl *url, const char *name,
                                 bool *is_sentinel, struct failure *failure);
/* Accepts NULL. */
void sentinels_free(struct sentinels *sentinels);

/* Update `master` from one Sentinel, unless that was done a moment ago. */
void sentinels_poll(struct sentinels *sentinels);
/* Update `master` from all of them. Return NULL if they agree that it is up
 * and no failover is under way. Otherwise return the reason for doubt. */
const char *sentinels_confirm(struct sentinels *sentinels, bool needs_majority);

#endif
