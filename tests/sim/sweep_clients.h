/*
 * sweep_clients.h - one client of each kind at each healthy node, for
 * trouble_sweep.c. They know their replies, and time them.
 *
 * All keys have the hash tag {k}, so one node is the primary for all of them.
 * A troubled node has a subscriber and a publisher too. The oracles:
 *
 * - Every reply is the expected one, so each write takes effect once.
 * - Each job is popped once, and in order.
 * - A full SCAN returns every page.
 * - A tracking client hears of each write to the key that it has read.
 * - No message arrives twice. See sweep_clients_missed() for losses.
 */
#ifndef SIM_SWEEP_CLIENTS_H
#define SIM_SWEEP_CLIENTS_H

#include "sim/sim.h"

#define SWEEP_PAGE_PREFIX "{k}page:"

/* The last three are timed from the command of a client at another node. */
enum sweep_kind {
    SWEEP_GET,
    SWEEP_SET,
    SWEEP_MULTI,
    SWEEP_SCRIPT,
    SWEEP_PUBLISHING_SCRIPT,
    SWEEP_PUBLISH,
    SWEEP_SCAN,
    SWEEP_POP,
    SWEEP_SUBSCRIBER,
    SWEEP_TRACKING,
    SWEEP_KINDS,
};

struct sweep_waits {
    int64_t longest_ms;
    uint32_t count;
    uint32_t slow; /* of those, above SWEEP_PROMPT_MS */
};

/* PUBLISH waits 100 ms for a node that is behind. */
enum { SWEEP_PROMPT_MS = 150 };

struct sweep_clients;

struct sweep_config {
    uint32_t nodes;
    uint32_t troubled; /* a bit for each node */
    uint32_t pages;    /* that exist, from {k}page:0 on */
    bool is_away;      /* from home: only GET and messages need no primary */
};

/* Returns once all clients are ready. */
struct sweep_clients *sweep_clients_start(struct sim *sim,
                                          struct sweep_config config);
/* Return true if the healthy nodes have clients of this kind. */
bool sweep_clients_have(const struct sweep_clients *clients,
                        enum sweep_kind kind);
/* Send no more, and wait for what is due. */
void sweep_clients_stop(struct sweep_clients *clients);
void sweep_clients_free(struct sweep_clients *clients);

/* Get the waits at the healthy nodes since the last call. */
void sweep_clients_take_waits(struct sweep_clients *clients,
                              struct sweep_waits waits[SWEEP_KINDS]);
/* Count the oracles' complaints, each of which was printed. */
uint32_t sweep_clients_errors(const struct sweep_clients *clients);
bool sweep_clients_was_unsubscribed(const struct sweep_clients *clients,
                                    uint32_t node);
/* Count the messages that a node's subscriber lacks, although a client of this
 * kind at `sender` got its reply. */
uint32_t sweep_clients_missed(const struct sweep_clients *clients,
                              uint32_t node, uint32_t sender,
                              enum sweep_kind kind);

#endif
