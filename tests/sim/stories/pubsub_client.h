/*
 * pubsub_client.h - connections that collect replies and pushes, for stories.
 */
#ifndef SIM_PUBSUB_CLIENT_H
#define SIM_PUBSUB_CLIENT_H

#include "sim/stories/story.h"

enum {
    NODES = 5,
    PROMPT_MS = 150, /* ample for a few round trips */
    RECOVERY_MS = 12000,
};

struct peer {
    struct sim *sim;
    struct sim_conn *conn;
    struct buf got;
    size_t read_at;
    char text[512];
};

/* Five nodes with two workers each. */
struct sim *five_nodes(const struct sim_ring *ring, uint64_t seed);
/* Partition, pause, reset a link, restart the last node, or heal. */
void random_fault(struct sim *sim);
struct peer *peer_open(struct sim *sim, uint32_t node, uint32_t worker);
void peer_close(struct peer *peer);
/* Send inline commands, separated by "\n". */
void peer_send(struct peer *peer, const char *format, ...) PRINTF_LIKE(2, 3);
/* Return the next reply or push, waiting up to `ms` for it, or "". Its strings,
 * numbers and nulls are joined by spaces and truncated to fit `text`. */
char *peer_next(struct peer *peer, int64_t ms);

#define HEARS(peer, expected)                                                  \
    cr_assert(eq(str, peer_next(peer, RECOVERY_MS), expected))
#define HEARS_NOTHING(peer) cr_assert(eq(str, peer_next(peer, PROMPT_MS), ""))
#define ASKS(peer, line, expected)                                             \
    do {                                                                       \
        peer_send(peer, "%s", line);                                           \
        HEARS(peer, expected);                                                 \
    } while (0)

#endif
