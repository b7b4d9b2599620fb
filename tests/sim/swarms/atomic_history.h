/*
 * atomic_history.h - the keys and requests of atomic.h, shared by its clients
 * (atomic_client.c) and its oracles (check_atomic.c).
 */
#ifndef SIM_ATOMIC_HISTORY_H
#define SIM_ATOMIC_HISTORY_H

#include "sim/swarms/atomic.h"

/* Journals with conditional writes come before those with mergeable ones. */
enum atomic_key {
    KEY_TEXT,
    KEY_LARGE_LIST,
    KEY_HASH,
    KEY_SET,
    KEY_LARGE_HASH,
    KEY_LARGE_SET,
    KEY_ZSET,
    KEY_QUEUE, /* the last queue and the last bag start large */
    KEY_BAG = KEY_QUEUE + 3,
    KEY_ACCOUNT = KEY_BAG + 2,
    KEY_COUNTER = KEY_ACCOUNT + 3,
    KEY_BATON = KEY_COUNTER + 2,
    KEY_COUNT = KEY_BATON + 3,
};

enum {
    ATOMIC_NAME_BYTES = 24,
    REQUESTS_MAX = 8192,
    /* What a single-key write adds to an account or counter. It is more than
     * all transfers together. */
    DEPOSIT = 1000 * 1000 * 1000,
};

enum request_end { REQUEST_UNKNOWN, REQUEST_REFUSED, REQUEST_DONE };

/* An element that a request adds is '#', its number and optional padding. */
struct atomic_request {
    enum atomic_job job;
    enum request_end end;
    uint32_t journals; /* bit i: it writes to key i */
    uint32_t replies;  /* still expected */
};

struct atomic_history {
    struct atomic_config config;
    char names[KEY_COUNT][ATOMIC_NAME_BYTES];
    struct atomic_request requests[REQUESTS_MAX];
    uint32_t count;
};

/* Read all keys through node 0 and compare them with the history. */
void check_atomic(struct sim *sim, const struct atomic_history *history,
                  struct verdict *verdict);

#endif
