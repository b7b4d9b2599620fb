/*
 * connections.h - limit the number, lifetime and input of HTTP connections.
 *
 * libevent 2.1 has no limit on connections, and its timeouts start again with
 * every byte received.
 */
#ifndef SYSTEM_ADMIN_CONNECTIONS_H
#define SYSTEM_ADMIN_CONNECTIONS_H

#include <event2/event.h>
#include <event2/http.h>

enum {
    CONNECTIONS_MAX = 64, /* a new one replaces the least recently used */
    CONNECTION_FIRST_MS = 10000, /* to send the first request */
    CONNECTION_NEXT_MS = 30000,  /* to read a response and send the next one */
    CONNECTION_INPUT_MAX = 64 * 1024, /* received and not yet parsed */
};

struct connections;
struct loops;

/* Connections use TLS, with the certificate of `tls`, unless that is NULL. */
struct connections *connections_new(struct event_base *base, struct loops *tls);
void connections_free(struct connections *all); /* after evhttp_free */
/* Apply the limits to this server's future connections. */
void connections_watch(struct connections *all, struct evhttp *server);
/* A complete request has arrived: extend its connection's deadline. */
void connections_note_request(struct connections *all,
                              struct evhttp_request *request);

#endif
