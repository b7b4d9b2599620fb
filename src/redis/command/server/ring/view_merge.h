/*
 * view_merge.h - make one reply from the replies of several nodes.
 *
 * A part is RESP in the client's protocol, and is not an error. For a client
 * with VIEW_PART, two kinds of commands add what the merge needs:
 *
 *     a log         [entries wanted, time, newest entry, time, entry ...]
 *     HOTKEYS GET   [keys wanted, map with all keys that the node follows]
 *
 * Whatever the parts contain, exactly one value is written.
 */
#ifndef REDIS_COMMAND_SERVER_RING_VIEW_MERGE_H
#define REDIS_COMMAND_SERVER_RING_VIEW_MERGE_H

#include "base/bytes.h"
#include "redis/command/routing.h"
#include "redis/resp/reply.h"

/* For any view but CMD_VIEW_CLIENTS. It consumes the parts. */
void view_merge(enum cmd_view view, struct bytes *parts, uint32_t count,
                struct reply *reply);
/* Return a part's number, or 0 if it is something else. */
uint64_t view_merge_number(struct bytes part);
/* Return the contents of a bulk string, or nothing. */
struct bytes view_merge_string(struct bytes part);

#endif
