/*
 * seen_siblings.h - what a connection's KULA.SIBLINGS have returned, so that
 * its KULA.RESOLVE drops no value that it has not read.
 *
 * Both commands may run at other nodes. So the client's node takes the stamps
 * from the first one's reply, and adds them to the second as its SEEN option.
 */
#ifndef REDIS_COMMAND_SEEN_SIBLINGS_H
#define REDIS_COMMAND_SEEN_SIBLINGS_H

#include "redis/command/command.h"

/* A connection remembers this many reads, and as many may be under way. */
enum { SEEN_SIBLINGS_MAX = 1024 };

/* Use this instead of cmd_run() for a client's command with `uses_siblings`. */
void seen_siblings_run(struct cmd_call *call, bool has_key);
/* Call it with each reply that a router has held, in order. `spec` may be NULL.
 * The client has `seen_siblings`. */
void seen_siblings_note_reply(struct client *client,
                              const struct cmd_spec *spec, struct bytes reply);

#endif
