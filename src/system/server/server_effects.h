/*
 * server_effects.h - the I/O that a node asks of its process, and the settings
 * that CONFIG SET applies to the process. Any worker calls the effects.
 */
#ifndef SYSTEM_SERVER_SERVER_EFFECTS_H
#define SYSTEM_SERVER_SERVER_EFFECTS_H

#include "node/node.h"

struct server;

struct node_effects server_effects(struct server *server);

/* Return true if the store has got another policy, and that one evicts. */
bool server_effects_apply_memory_limit(struct server *server);
void server_effects_apply_compression(struct server *server);

#endif
