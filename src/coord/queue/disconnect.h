/*
 * disconnect.h - close a client's connection in place of a quorum error.
 *
 * Programs written for Redis survive a lost connection, but may exit on an
 * unknown error, or read it as "no". On the other hand, some libraries resend
 * all commands of a closed connection. On a shared one, a single key without a
 * quorum would then repeat the others' writes, and withhold their replies. So
 * `quorum-error-disconnect all` closes a connection only if the failed command
 * is alone on it, or if the node can serve no key.
 *
 * A resent pipeline arrives in pieces, and its first command can fail before
 * the second arrives. So a lone command waits for DISCONNECT_GRACE_MS.
 */
#ifndef COORD_QUEUE_DISCONNECT_H
#define COORD_QUEUE_DISCONNECT_H

#include "base/timing.h"
#include "coord/state.h"

enum disconnect_verdict { VERDICT_REPLY, VERDICT_WAIT, VERDICT_CLOSE };

/* The queue's first item has this quorum error. After VERDICT_WAIT, ask again
 * once disconnect_take_due() has returned the queue. */
enum disconnect_verdict disconnect_judge(struct coord *coord,
                                         struct client_queue *queue,
                                         struct bytes error);
/* Return true if a blocking command ends with a close, not with this error. */
bool disconnect_ends_blocking(struct coord *coord, const struct client *client,
                              struct bytes error);

/* Return when the oldest wait ends, or INT64_MAX. */
static inline int64_t
disconnect_deadline_ms(const struct coord *coord)
{
    const struct dlist *head = &coord->items.closing;

    return LIKELY(dlist_is_empty(head))
               ? INT64_MAX
               : CONTAINER_OF(head->next, struct client_queue, closing)
                     ->close_ms;
}

/* Return a queue whose wait has ended, or NULL. */
struct client_queue *disconnect_take_due(struct coord *coord);

/* The client no longer has this queue. */
static inline void
disconnect_note_detached(struct client_queue *queue)
{
    queue->client->net_in_when_idle = queue->client->net_in;
    if (UNLIKELY(queue->close_ms != 0)) dlist_remove(&queue->closing);
}

#endif
