/*
 * lease_clients.h - clients that mostly read, and check that reads are
 * linearizable.
 */
#ifndef SIM_LEASE_CLIENTS_H
#define SIM_LEASE_CLIENTS_H

#include "sim/ordered_world.h"

enum { LEASE_COUNTERS = 6, LEASE_CLIENTS_EACH = 3 };

/* Every write raises a key's version by one. */
struct lease_key {
    uint64_t sent;  /* writes so far */
    uint64_t shown; /* the highest version in any reply */
    /* The same for distant reads. They can show a write that has committed with
     * a remote copy, and still waits for the home's before its reply. */
    uint64_t shown_away;
};

struct lease_client {
    struct lease_clients *all;
    struct sim_conn *conn;
    uint32_t node;
    uint64_t life;
    bool is_waiting, is_excused;
    bool may_be_stale; /* its request, under scope local */
    bool is_strict;    /* its request may use no lease */
    uint32_t kind;     /* of the request */
    uint32_t replies;  /* that it has */
    uint32_t keys[2];
    uint64_t least[2]; /* the keys' `shown` when it was sent */
    struct buf input;
};

struct lease_clients {
    struct ordered_world *world;
    bool is_resting;
    bool writes_need_all; /* so any node's trouble may fail them */
    bool has_clock_fault; /* leased reads may be stale */
    uint32_t stale_nodes; /* all their reads may be; a bit for each */
    uint64_t stale;       /* and so many were */
    /* The last key is in database 1, and absent in its even versions. */
    struct lease_key keys[LEASE_COUNTERS + 1];
    struct lease_client each[ORDERED_NODES_MAX * LEASE_CLIENTS_EACH];
};

/* `all` is zeroed. Node 0 must not be disturbed. */
void lease_clients_start(struct lease_clients *all,
                         struct ordered_world *world);
/* Wait for the last replies, and check that no write is lost. */
void lease_clients_end(struct lease_clients *all);

#endif
