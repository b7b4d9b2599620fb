/*
 * exact_clients.h - clients at all nodes, which record what they see.
 *
 * A third send lone commands, and a third wait for each pipeline's replies. The
 * rest go on sending, as tasks on a shared connection do. Only the clients of a
 * disturbed node may get errors or lose their connections.
 */
#ifndef SIM_SWARMS_EXACT_CLIENTS_H
#define SIM_SWARMS_EXACT_CLIENTS_H

#include "sim/swarms/exact_requests.h"

enum { EXACT_PENDING_MAX = 32 };

struct exact_clients {
    struct exact_load load;
    bool ignores_reads; /* those of read-only pipelines */
    bool is_resting;
    uint32_t connections;
    int64_t rush_until_ms;
    struct exact_client {
        struct exact_clients *all;
        struct sim_conn *conn;
        uint32_t node, connection;
        uint64_t life;
        struct buf input;
        uint32_t greetings; /* replies that come before the first request's */
        struct exact_request pending[EXACT_PENDING_MAX];
        uint32_t sent, answered;
        uint32_t lines_answered; /* of the first pending request */
        bool has_line_failed;    /* one of those */
        bool owes_exec;          /* it has sent a WATCH */
        uint32_t watched_read;   /* the GET after a successful WATCH */
    } each[EXACT_CLIENTS];
};

void exact_clients_start(struct exact_clients *all,
                         struct ordered_world *world);
/* Send at full speed for so long. Otherwise commands are rare, to save time. */
void exact_clients_rush(struct exact_clients *all, int64_t ms);
/* Run until everything that was sent so far has its reply. */
void exact_clients_drain(struct exact_clients *all);
/* Read all keys, and check the history. */
void exact_clients_end(struct exact_clients *all);

#endif
