/*
 * server_hooks.h - the process's reaction to signals, and its periodic work.
 * The loop of worker 0 calls both (struct loop_hooks), with the server as self.
 */
#ifndef SYSTEM_SERVER_SERVER_HOOKS_H
#define SYSTEM_SERVER_SERVER_HOOKS_H

#include "base/base.h"

struct server;

void server_hooks_signal(void *self, int number);
/* Return the resident bytes that count for maxmemory. */
uint64_t server_hooks_tick(void *self);

/* Stop serving, and make the process exit with an error. Any thread. */
void server_hooks_fail(struct server *server);

#endif
