/*
 * chain_history.h - find one order for all commands of all connections.
 *
 * Each write raises the versions of its keys by one, and each reply shows the
 * versions. The order must explain the replies, keep each connection's commands
 * as sent, and put a command after all that were answered before it was sent.
 */
#ifndef SIM_SWARMS_CHAIN_HISTORY_H
#define SIM_SWARMS_CHAIN_HISTORY_H

#include "sim/ordered_world.h"

enum { CHAIN_CLIENTS_MAX = 12, CHAIN_KEYS_MAX = 256 };

struct chain_command {
    uint64_t sent, answered; /* by a counter of all such events */
    int64_t sent_ms;
    uint32_t kind, key_count, keys[2], versions[2];
    bool is_write;
};

struct chain_history {
    struct buf commands[CHAIN_CLIENTS_MAX]; /* that have succeeded */
    /* Writes in doubt, whose versions no reply has named. */
    uint32_t unknown[CHAIN_KEYS_MAX];
};

/* Fail the world if there is no such order. Frees the history. */
void chain_history_check(struct chain_history *history,
                         struct ordered_world *world);

#endif
