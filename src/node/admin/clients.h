/*
 * clients.h - CLIENT LIST and KILL, across the workers.
 */
#ifndef NODE_ADMIN_CLIENTS_H
#define NODE_ADMIN_CLIENTS_H

#include "node/services/service/host.h"
#include "node/services/service/mail.h"

/* CLIENT LIST or KILL, with copies of all that the query borrows. */
struct clients_job {
    struct client_query query;
    uint64_t *ids;      /* owned */
    char *texts;        /* owned: the tests */
    uint64_t client_id; /* who asked */
    uint64_t count;     /* of the clients that were not listed, but acted on */
    bool kills_asker;   /* who is closed once the answer is there */
    bool is_too_much;   /* the list passes the output limit; its asker, too */
    struct buf lines;
    /* For a relayed command: the start of the answer, and its address. */
    struct buf letter;
    struct mail_address to;
};

void clients_job_deinit(struct clients_job *job);
void clients_ask(struct cmd_call *call, const struct client_query *query);
void clients_deliver(struct worker *worker, struct message *message);
/* As clients_ask(), but append the answer to `letter` and mail it. */
void clients_ask_for(struct cmd_call *call, const struct client_query *query,
                     struct mail_address to, struct bytes letter);
void clients_copy_query(struct clients_job *job,
                        const struct client_query *query);
/* Reply with the sum of several such answers. */
void clients_merge(const struct worker *worker, struct clients_job *job,
                   const struct bytes *parts, uint32_t count,
                   struct reply *reply);
/* Return what this node adds to a new client's id, to make it unique. */
uint64_t clients_id_prefix(struct worker *worker);
/* Return false if the query's ids rule out that node. */
bool clients_may_be_at(const struct client_query *query, uint16_t node);
struct session *clients_find(const struct worker *worker, uint64_t id);

#endif
