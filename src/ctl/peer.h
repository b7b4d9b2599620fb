/*
 * peer.h - a connection to one node: hiredis, with its failures sorted by exit
 * code.
 */
#ifndef CTL_PEER_H
#define CTL_PEER_H

#include "ctl/ctl.h"

#include <hiredis/hiredis.h>

enum { PEER_ENDS_BYTES = 128 };

struct tunnel;

struct peer {
    redisContext *context; /* owned; NULL: not connected */
    struct tunnel *tunnel; /* owned; NULL without TLS */
    const char *tls_hint;  /* for a plain connection, until its first reply */
    char ends[PEER_ENDS_BYTES]; /* as in CLIENT INFO; "" if not TCP */
    bool is_source;             /* it has a login of its own */
    bool has_view;              /* KULA.VIEW NODE need not be sent */
    int code;                   /* of the last failure; CTL_OK: none */
    char error[CTL_ERROR_MAX];
};

/* Connects, authenticates, selects the database. False: code and error say
 * why. peer_close follows in any case. */
bool peer_open(struct peer *peer, const struct ctl *ctl, const char *host,
               uint16_t port, int64_t timeout_ms);
/* The node that the command line names. */
bool peer_open_first(struct peer *peer, const struct ctl *ctl);
void peer_close(struct peer *peer);
/* Close it, and set code and error. */
void peer_abandon(struct peer *peer, int code, const char *why);
/* Return true if the server sees other addresses at the ends of the connection
 * than we do, as behind a published port or a tunnel. */
bool peer_is_forwarded(struct peer *peer);
/* The reply, which the caller frees (freeReplyObject). NULL: an error, or an
 * error reply; code and error say which. */
redisReply *peer_call(struct peer *peer, int count, const char **words);
/* Make server commands cover only this node, and have quorum errors sent in
 * place of a close. Does nothing at the server of a verb's URL. */
bool peer_choose_node_view(struct peer *peer);

/* Run one command on the node that the command line names. Reports a failure
 * and returns the exit code; an error reply counts as CTL_REFUSED. The caller
 * frees *reply; `reply` may be NULL. */
int peer_request(const struct ctl *ctl, int count, const char **words,
                 redisReply **reply);
/* The same for commands that must reach one node, even behind a load balancer.
 * Zero `peer` before the first, and close it after the last. */
int peer_request_on(struct peer *peer, const struct ctl *ctl, int count,
                    const char **words, redisReply **reply);
/* As peer_request(), for optional information: returns NULL on any failure. */
redisReply *peer_try(const struct ctl *ctl, int count, const char **words);

typedef void peer_writer(const redisReply *reply, struct buf *out);
/* Print the reply to a command without arguments. Returns the exit code. */
int peer_show(const struct ctl *ctl, const char *command, peer_writer *write);

/* The exit code for an error reply. */
int peer_code_of(const char *error);
/* Return advice to append to an error reply, or "". */
const char *peer_advice(const struct peer *peer, const char *error);

/* ---- pipelines and replication ---- */

void peer_set_timeout(struct peer *peer, int64_t timeout_ms);
/* Queue encoded commands. The next three functions send them. */
void peer_send(struct peer *peer, struct bytes commands);
/* Send them now. A failure closes the connection. */
void peer_flush(struct peer *peer);
/* Return the next reply, which may be an error reply. NULL: the connection is
 * closed; code and error say why. */
redisReply *peer_receive(struct peer *peer);
/* The same, but return NULL if no reply is complete after one wait of up to
 * `wait_ms`. The connection is then still open unless `context` is NULL. */
redisReply *peer_poll(struct peer *peer, int wait_ms);
/* Read bytes that are not replies. Return how many, 0 if none came within
 * `wait_ms`, or -1 at the end. */
int64_t peer_read(struct peer *peer, char *out, size_t size, int wait_ms);

#endif
