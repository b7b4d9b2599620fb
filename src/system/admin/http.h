/*
 * http.h - the admin port: its listeners and its thread.
 */
#ifndef SYSTEM_ADMIN_HTTP_H
#define SYSTEM_ADMIN_HTTP_H

#include "system/os/loop/loop.h"

enum { HTTP_FILES = 96 }; /* file descriptors to reserve */

struct http;

/* Listen as admin-port and admin-bind say, and start the thread. *http stays
 * NULL if admin-port is 0. Logs the cause of an error. */
WARN_UNUSED int http_start(struct http **http, struct node *node,
                           struct loops *loops);
/* End the thread and close the listeners. NULL and repeated calls are fine. */
void http_stop(struct http *http);
/* Call it when the node is freed or no longer runs. NULL is fine. */
void http_free(struct http *http);

#endif
