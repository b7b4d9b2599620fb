/*
 * client_budget.h - keep all clients' memory within maxmemory-clients.
 *
 * It covers partial requests, MULTI's queues, commands under way in the ring,
 * unread replies and pushes. A client that holds less than FOOTPRINT_LEAST
 * never waits for it, and is never closed.
 *
 *     state      when                    what happens
 *     tight      the budget is used up   Large requests are not read, and large
 *                                        reads wait, in order of arrival. The
 *                                        largest holders that have been stuck
 *                                        for two seconds are closed.
 *     urgent     1.5 times the budget    The same for smaller requests. A
 *                                        silent sender has only a second. A
 *                                        subscriber cannot be paused, so a full
 *                                        socket is enough to close it, while
 *                                        subscribers hold half of the budget.
 *     critical   the container is full   A full socket or one idle tick is
 *                                        enough for anybody. A subscriber that
 *                                        grows is closed too.
 *
 * A monitor counts as a subscriber. So does a client with tracking, but only
 * while its invalidations outrun its socket.
 *
 * On each worker, two clients never wait. The *oldest sender* has the oldest
 * unfinished input, and is never closed either. The *favoured* client is the
 * first that waited, until its command is done. So every request finishes,
 * however the budget is held.
 */
#ifndef NODE_CLIENT_BUDGET_H
#define NODE_CLIENT_BUDGET_H

#include "node/services/service/service.h"
#include "session/session.h"

extern const struct service client_budget_service;

/* The client's buffers have changed. This may kill any client of the worker. */
void client_budget_note(struct cmd_env *env, struct client *client,
                        bool has_grown);
/* Call it after a send for a session that has buffered input or is listed. */
void client_budget_update(struct worker *worker, struct session *session);
/* The session closes. If that is for its memory, log it. */
void client_budget_forget(struct worker *worker, struct session *session);

/* The next two are for a tight budget. Return true if memory may be reserved
 * for the rest of a request. Otherwise lower *room, the size of a receive. */
bool client_budget_allows_room(struct worker *worker, struct session *session,
                               size_t *room);
/* Return true if the client may keep a read's large reply. Otherwise it waits.
 */
bool client_budget_admits_reply(struct cmd_env *env, struct client *client);

/* Return true if a large request may start in the ring. Otherwise it waits for
 * the worker's earlier ones. Their copies meet at the primary, which could only
 * refuse them. The intake cannot prevent that, because it lets slow senders
 * overlap, and they may all finish at once. */
bool client_budget_admits_request(struct cmd_env *env, struct client *client);

#endif
