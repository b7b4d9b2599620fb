/*
 * view.h - whether a server command covers one node or the ring.
 *
 * A row with a `view` (routing.h) keeps a handler that knows only its own node.
 * In the ring's view, node/view/relay.c runs it on every node, for a client
 * with VIEW_PART, and merges the replies (view_merge.h).
 */
#ifndef REDIS_COMMAND_SERVER_RING_VIEW_H
#define REDIS_COMMAND_SERVER_RING_VIEW_H

#include "redis/command/command.h"

/* Return true if the connection has the ring's view, even of a ring of one. */
bool view_is_ring(const struct cmd_shared *shared, const struct client *client);
/* Return true if the call is a connection's, and there are nodes to ask. */
bool view_may_relay(const struct cmd_call *call);

static inline bool
view_is_part(const struct cmd_call *call)
{
    return call->client->view == VIEW_PART;
}

/* The `run` of every row with a view; cmd_table_init() sets it. */
void view_run(struct cmd_call *call);
/* KULA.VIEW [NODE | RING] */
void view_command(struct cmd_call *call);
/* Return true for KULA.VIEW NODE. It only narrows what a client sees, so it
 * needs no permission. */
bool view_is_narrowing(const struct cmd_spec *spec, const struct bytes *args,
                       uint32_t arg_count);

/* Begin the reply for a log of `length` entries. Return how many must follow.
 */
uint64_t view_begin_log(const struct cmd_call *call, uint64_t wanted,
                        uint64_t length);
/* Number a new entry of a log. Serials follow the clock, because tools that
 * poll a log skip the ids below the last one that they have seen. */
uint64_t view_next_serial(uint64_t *last, int64_t wall_ms);
/* Return the entry's id in a merged log. */
int64_t view_entry_id(const struct cmd_call *call, uint64_t serial);

#endif
