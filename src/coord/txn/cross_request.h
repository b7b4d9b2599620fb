/*
 * cross_request.h - write a transaction's requests, and read their replies.
 */
#ifndef COORD_TXN_CROSS_REQUEST_H
#define COORD_TXN_CROSS_REQUEST_H

#include "coord/txn/cross_state.h"

/* Zero it, add keys and steps, send it, and read the reply of its part. */
struct request {
    struct buf head, commands;
    struct buf keys;     /* uint32_t positions, as in `head`; not for phases */
    struct buf answered; /* uint32_t steps that want an answer */
    uint32_t mark;
    uint8_t flags;
    bool is_stage; /* it may ask for copies */
};

/* Of `head`, only further flags, the phase and its fields are used. */
void request_begin(struct cross *cross, struct request *request,
                   struct branch_head head);
void request_deinit(struct request *request);
/* List a key, unless it is listed already. Its version is checked if it has
 * been seen. `export` may be NULL. */
void request_add_key(struct cross *cross, struct request *request, uint32_t key,
                     bool checks_watch, const struct excerpt_range *export);
/* Add a step. Without imports, all its keys are listed; otherwise those of its
 * site. */
void request_add_step(struct cross *cross, struct request *request,
                      uint32_t step, bool has_imports);
/* Add what a site commits: its writes, its unanswered steps and its checked
 * keys. CROSS_NOWHERE stands for all sites together. */
void request_add_site(struct cross *cross, struct request *request,
                      uint32_t site);
/* Add the request to a round, for a member or routed by keys (RING_NOBODY). */
void request_send(struct cross *cross, struct request *request,
                  struct parts *round, const char *command, uint32_t number);
/* Run a command without keys as a round of its own. The reply is valid until
 * the next round, and empty if the attempt was abandoned. */
struct bytes request_run_call(struct cross *cross, const struct cmd_call *call);

/* Read one line of RESP that has a number, or return -1. */
int64_t request_read_length(struct wire_reader *reader);
/* Return true and set *rest if the reply is BRANCH_OK. Otherwise abandon the
 * attempt as that reply calls for. */
bool request_check(struct cross *cross, struct bytes reply,
                   struct wire_reader *rest);
/* Return true if the reply of a KULA.COMMIT shows that nothing was written. */
bool request_was_refused(struct bytes reply);
/* Return true for NOQUORUM or UNCERTAIN, and let the attempt be repeated. */
bool request_lacked_quorum(struct cross *cross, struct bytes reply);
void request_read_answers(struct cross *cross, const struct request *request,
                          struct wire_reader *rest);

static inline const uint32_t *
request_numbers(const struct buf *buf, uint32_t *count)
{
    *count = (uint32_t)(buf->used / sizeof(uint32_t));
    return (const uint32_t *)(const void *)buf->data;
}

#endif
