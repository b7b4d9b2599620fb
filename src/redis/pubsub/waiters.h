/*
 * waiters.h - the clients that wait for keys of this node, from any node.
 *
 * A key has one queue for each condition that clients wait for. The registry
 * knows nothing of values: its caller says whether a condition holds. README
 * describes the protocol.
 *
 * Any thread may call these functions. The registry has its own lock, which is
 * taken after slot locks. "Locked" means that the key's slot must be locked.
 */
#ifndef REDIS_PUBSUB_WAITERS_H
#define REDIS_PUBSUB_WAITERS_H

#include "base/buf.h"
#include "storage/store/store.h"

enum {
    WAITERS_LEASE_MS = 3500, /* a waiter must register again within this time */
    WAITERS_TURN_MS = 500,   /* or within this time after it was woken */
    WAITERS_LIFE_MS = 600000, /* the limit of waiters_renew() */
    WAITERS_MAX = 1 << 22,
};

/* One blocked command of one client. */
struct waiter_id {
    uint64_t serial;
    uint16_t node;
    uint8_t worker;
};

enum wait_kind {
    WAIT_LIST,
    WAIT_SORTED_SET,
    WAIT_GROUP, /* an undelivered entry; the detail is the group's name */
    WAIT_ENTRY, /* an entry after the encoded ID; every waiter may read it */
    WAIT_CLAIM, /* as WAIT_GROUP, or an entry that XNACK has released */
};

struct wait_condition {
    enum wait_kind kind;
    struct bytes detail;
};

struct wait_request {
    const struct store_key *key;
    struct wait_condition condition;
    struct waiter_id id;
    uint64_t ticket; /* lower is served first; 0: a new arrival */
};

struct waiters;

struct waiters *waiters_new(void);
void waiters_free(struct waiters *all);
uint64_t waiters_key_count(const struct waiters *all);

/* Return a ticket later than all that this registry has issued or seen. Tickets
 * follow the wall clock, so they remain comparable after a failover. */
uint64_t waiters_new_ticket(struct waiters *all, uint64_t wall_us);
/* Register a waiter or renew its lease. If memory is short nothing happens, and
 * the client relies on its periodic probe. Locked. */
void waiters_add(struct waiters *all, const struct wait_request *request,
                 bool is_woken, int64_t now_ms);
void waiters_remove(struct waiters *all, const struct store_key *key,
                    struct waiter_id id);
/* Return 0 if it is the requester's turn, or else the number of others in the
 * queue. Locked. */
uint64_t waiters_rivals(struct waiters *all,
                        const struct wait_request *request);
/* Extend the leases of one worker's waiters from `oldest` on, except woken
 * ones. Return a token that changes whenever one of its waiters is dropped or
 * not added, other than by waiters_remove(). Callers limit the node's number.
 */
uint64_t waiters_renew(struct waiters *all, struct waiter_id oldest,
                       uint64_t wall_us, int64_t now_ms);
/* Drop the waiters whose time is up. */
void waiters_expire(struct waiters *all, int64_t now_ms);

/* Note that the key with this hash has changed. Locked. */
void waiters_touch(struct waiters *all, uint64_t hash);
/* Return true if a key has changed or lost a waiter since it was last taken. */
bool waiters_has_touched(const struct waiters *all);
/* Take such a key, and copy its name. Return false if there is none. */
bool waiters_take_touched(struct waiters *all, struct buf *name,
                          struct store_key *key);

/* The callbacks must not call the registry. */
struct waker {
    bool (*holds)(void *self, const struct wait_condition *condition);
    /* Return false if the waiter cannot be reached. It is then dropped. */
    bool (*wake)(void *self, struct waiter_id id);
    void *self;
};

/* Wake the first waiter of each queue whose condition holds, or all of them for
 * WAIT_ENTRY. A waiter is woken once per registration. Locked. */
void waiters_wake(struct waiters *all, const struct store_key *key,
                  const struct waker *waker, int64_t now_ms);

#endif
