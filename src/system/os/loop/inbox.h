/*
 * inbox.h - what other threads leave for a worker: node messages and accepted
 * connections. Bounded; an eventfd wakes the owner if its thread is asleep.
 *
 * Any thread puts, the owner alone takes. The lock is held for some stores.
 *
 *     sender   sets has_news,   then reads is_asleep
 *     owner    sets is_asleep,  then reads has_news
 *
 * All four are sequentially consistent, so at least one side sees the other's
 * flag. A thread that changes waits_in must likewise read has_news afterwards.
 */
#ifndef SYSTEM_OS_LOOP_INBOX_H
#define SYSTEM_OS_LOOP_INBOX_H

#include "base/lock.h"
#include "node/node.h"
#include "system/os/net/socket.h"

enum {
    INBOX_MESSAGES_MAX = 64 * 1024,
    INBOX_ARRIVALS_MAX = 256, /* more are served where they were accepted */
};

struct arrival {
    int fd;
    const struct socket_listener *listener;
    union socket_end peer;
    bool is_tls; /* it counts as an unfinished handshake */
};

/* An epoll set in which a thread waits. */
struct wait_set {
    int epoll_fd;
    _Atomic bool is_asleep;
};

struct inbox {
    int event_fd; /* never read: watch it edge-triggered */
    _Atomic(struct wait_set *) waits_in; /* where the owner's thread does */
    _Atomic bool has_news;               /* written under the lock */
    struct lock lock;
    bool is_closed;
    struct message *first, **last; /* chained by message_link */
    uint32_t message_count;
    uint32_t arrival_count;
    struct arrival arrivals[INBOX_ARRIVALS_MAX];
};

/* What the owner takes in one go. */
struct inbox_load {
    struct message *first;
    uint32_t arrival_count;
    struct arrival arrivals[INBOX_ARRIVALS_MAX];
};

WARN_UNUSED int inbox_init(struct inbox *inbox, struct wait_set *waits_in);
/* Takes nothing any more; frees and closes what lies there. */
void inbox_close(struct inbox *inbox);
void inbox_deinit(struct inbox *inbox);
/* False: full or closed; the caller keeps it. */
bool inbox_put_message(struct inbox *inbox, struct message *message);
bool inbox_put_arrival(struct inbox *inbox, const struct arrival *arrival);
/* Give the owner a turn without leaving anything. */
void inbox_ring(struct inbox *inbox);
void inbox_take(struct inbox *inbox, struct inbox_load *load);

#endif
