/*
 * mail.h - one-way messages to a worker of any node, this one included.
 *
 * A letter is delivered at most once. Letters from one worker to one address
 * keep their order while the link lasts. Between nodes a letter is a MAIL
 * frame:
 *
 *     u8 worker | u8 kind | bytes payload
 */
#ifndef NODE_SERVICES_SERVICE_MAIL_H
#define NODE_SERVICES_SERVICE_MAIL_H

#include "bus/wire.h"
#include "node/services/service/service.h"

/* The numbers are part of the bus format. Unknown kinds are ignored. */
enum mail_kind {
    MAIL_WAKE = 1,      /* wakeups.h */
    MAIL_CANCEL = 2,    /* wakeups.h */
    MAIL_RENEW = 3,     /* renewals.h */
    MAIL_RENEWED = 4,   /* renewals.h */
    MAIL_QUESTION = 80, /* queries.h */
    MAIL_ANSWER = 81,
    MAIL_MONITOR = 82,     /* a line, as RESP: monitor.c */
    MAIL_IDLE_TIMES = 89,  /* idle_times.h */
    MAIL_BACKUP_STEP = 90, /* backup/backup_relay.h */
    MAIL_BACKUP_REPLY = 91,
};

enum { MAIL_ANY_WORKER = 255 };

struct mail_address {
    uint16_t node;
    uint8_t worker;
};

/* This node's number; 0 if it is not part of a ring. */
uint16_t mail_own_node(const struct worker *worker);
/* Return false if the node cannot be reached, or its link is congested. Takes
 * no lock and delivers nothing, so it can be called under any lock. */
bool mail_send(struct worker *worker, struct mail_address to,
               enum mail_kind kind, struct bytes payload);
/* Name the link whose letters are about to be read, and NULL afterwards. */
void mail_set_source(struct worker *worker, struct link *link);
/* As mail_send(), but on the link of the letter that is being read, so it can
 * pass other mail. Other links may end at a worker that runs a slow command. */
bool mail_answer_directly(struct worker *worker, struct mail_address to,
                          enum mail_kind kind, struct bytes payload);
/* Return true if mail_flush() has anything to do. */
bool mail_is_waiting(const struct worker *worker);
/* Post the letters to other workers. Move the worker's own to `own`. */
void mail_flush(struct worker *worker, struct buf *own);

struct letter {
    enum mail_kind kind;
    struct bytes payload;
};

/* Read the next letter for this worker. Those for other workers are passed on.
 * Return false at the end. */
bool mail_next(struct worker *worker, struct wire_reader *letters,
               struct letter *letter);

extern const struct service mail_service;

#endif
