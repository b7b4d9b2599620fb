/*
 * part.h - one node's share of a relayed command: TOPIC_COMMAND.
 *
 *     question   u8 step | u8 protocol | u64 client id | bytes argument ...
 *     answer     one RESP value
 *
 * The client's node has checked its permissions. A part is not counted in the
 * statistics, logged as slow or shown to monitors.
 */
#ifndef NODE_VIEW_PART_H
#define NODE_VIEW_PART_H

#include "node/services/service/mail.h"
#include "redis/command/command.h"

/* The numbers are part of the bus format. */
enum part_step {
    PART_RUN = 0,      /* the arguments are a command whose row has a view */
    PART_SETTINGS = 1, /* they are directives: list their values */
    PART_WRITERS = 2,  /* count the paused clients with a write under way */
    PART_MONITOR = 3,  /* send MONITOR's lines to the asking node for a while */
    PART_CONFIG = 4,   /* CONFIG SET, then its version as a u64 */
    PART_HINT = 5,     /* that for one directive, then the value it replaces */
};

enum { PART_HEAD_BYTES = 10 };

/* Start a question in an empty buffer. The caller adds the arguments. */
void part_begin(struct buf *question, enum part_step step, uint8_t proto,
                uint64_t client_id);
/* Append the answer to `letter` and return true. If it needs other workers,
 * return false instead; the completed letter is sent to `from` later. */
bool part_answer(struct worker *worker, struct mail_address from,
                 struct bytes question, struct buf *letter);
/* cmd_host.clients for a client with VIEW_PART. */
void part_clients(struct cmd_call *call, const struct client_query *query);

#endif
