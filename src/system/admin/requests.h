/*
 * requests.h - authorize HTTP requests, and pass them to a worker at a pace
 * that leaves it free for its clients.
 */
#ifndef SYSTEM_ADMIN_REQUESTS_H
#define SYSTEM_ADMIN_REQUESTS_H

#include "system/admin/recorder.h"
#include "system/os/loop/loop.h"

#include <event2/event.h>
#include <event2/http.h>

enum {
    REQUESTS_MAX = 64,         /* waiting or with the worker */
    REQUESTS_POSTED_MAX = 4,   /* with the worker */
    REQUEST_TIMEOUT_MS = 5000, /* until 503 */
};

struct requests;

/* NULL and errno if there is no file descriptor. */
struct requests *requests_new(struct event_base *base, struct node *node,
                              struct loops *loops,
                              const struct recorder *recorder);
/* Answer what is open with 503. Call it before evhttp_free. */
void requests_abandon(struct requests *all);
/* The node must not deliver anything afterwards. NULL is fine. */
void requests_free(struct requests *all);

/* Answer a request that arrived at `listener`, now or later. */
void requests_serve(struct requests *all, struct evhttp_request *request,
                    const struct socket_listener *listener);

#endif
