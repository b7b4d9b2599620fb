/*
 * chain_clients.h - clients that send random pipelines, and record the replies.
 *
 * Each node has two. One waits for its replies, and the other goes on sending,
 * as tasks on a shared connection do.
 */
#ifndef SIM_SWARMS_CHAIN_CLIENTS_H
#define SIM_SWARMS_CHAIN_CLIENTS_H

#include "sim/swarms/chain_history.h"

enum { CHAIN_PENDING_MAX = 24 };

struct chain_clients {
    struct ordered_world *world;
    bool has_large_values, is_resting;
    uint64_t events, spilled;
    uint32_t expiring;                  /* the latest key with a TTL */
    uint64_t seen_gone[CHAIN_KEYS_MAX]; /* the first such event; 0: none */
    struct chain_history history;
    struct chain_client {
        struct chain_clients *all;
        struct sim_conn *conn;
        uint32_t node, last_gone;
        uint64_t life;
        struct buf input;
        struct chain_command pending[CHAIN_PENDING_MAX];
        uint32_t sent, answered;
        uint32_t lines_answered; /* of the first pending command */
        bool is_aborted;         /* one of those got an error */
    } each[CHAIN_CLIENTS_MAX];
};

void chain_clients_start(struct chain_clients *all,
                         struct ordered_world *world);
/* Run for about so long. Keys expire meanwhile, and with a log they go to disk.
 */
void chain_clients_work(struct chain_clients *all, int64_t ms);
/* Wait for all replies, and check the history. */
void chain_clients_end(struct chain_clients *all);

#endif
