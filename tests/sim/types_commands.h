/*
 * types_commands.h - random commands for collections, and their replies.
 */
#ifndef SIM_TYPES_COMMANDS_H
#define SIM_TYPES_COMMANDS_H

#include "sim/types_client.h"

/* Commands whose last reply is the outcome of `op_count` operations. */
struct types_request {
    struct types_history *history;
    struct rng *rng;
    struct buf *out;      /* receives the commands, one per line */
    struct types_op base; /* who asks, and when */
    uint32_t first_op, op_count;
    uint32_t replies; /* still to come */
    bool is_weak;     /* it waits for one copy only, so the write may be lost */
    bool is_flush;    /* it may have run in part after any error */
};

void types_choose_keys(struct types_history *history, struct rng *rng,
                       const struct types_config *config);

/* Each of these fills a request whose `base` names the key. */
void types_ask_random(struct types_request *request);
/* Bring the key to its usual size. */
void types_ask_fill(struct types_request *request);
void types_ask_flush(struct types_request *request);
/* Return false if there are fewer final questions than `step`. */
bool types_ask_final(struct types_request *request, uint32_t step);

enum types_answer {
    ANSWER_FINE,
    ANSWER_UNAVAILABLE,
    ANSWER_DISK_FULL,
    ANSWER_STRANGE
};

/* Record the request's last reply. */
enum types_answer types_take_reply(const struct types_request *request,
                                   struct bytes reply, int64_t now_ms);

#endif
