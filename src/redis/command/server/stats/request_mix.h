/*
 * request_mix.h - count sampled requests by the work that they cause in a ring.
 *
 * A MULTI block is one request. Slots are counted instead of replica sets, so
 * the mix does not depend on the ring's present size.
 */
#ifndef REDIS_COMMAND_SERVER_STATS_REQUEST_MIX_H
#define REDIS_COMMAND_SERVER_STATS_REQUEST_MIX_H

enum request_kind {
    REQUEST_READ,        /* of one slot */
    REQUEST_WRITE,       /* likewise */
    REQUEST_GATHER,      /* reads several slots */
    REQUEST_TRANSACTION, /* uses several slots, and writes */
    REQUEST_KINDS,
};

struct request_mix {
    double requests[REQUEST_KINDS], slots[REQUEST_KINDS];
};

struct cmd_call;

/* Add a command that stands for `weight` others to the node's hot_keys.mix. */
void request_mix_sample(const struct cmd_call *call, double weight);

#endif
