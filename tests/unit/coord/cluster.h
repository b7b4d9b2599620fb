/*
 * cluster.h - coordinators with real stores and links, and one client each.
 *
 * The ring has (N,R,W) = (3,2,2) and holds all its tenures at the start. No
 * frame of a coordinator moves until the test delivers it, so a test can stop
 * an operation in any step.
 */
#ifndef UNIT_COORD_CLUSTER_H
#define UNIT_COORD_CLUSTER_H

#include "coord/state.h"
#include "unit/replica/world.h"

/* Nodes are numbered from 1. */
void cluster_begin(uint32_t count);
void cluster_end(void);
struct world *cluster_world(void);
struct coord *cluster_coord(uint32_t at);
struct link *cluster_link(uint32_t at, uint32_t to);
struct client *cluster_client(uint32_t at);

/* Return a key name whose primary is this node. It stays valid. */
const char *cluster_key(uint32_t primary);
/* Run a command line as the node's client. Return the op that it left in the
 * client's queue, or NULL if it was answered at once. */
struct op *cluster_send(uint32_t at, const char *format, ...) PRINTF_LIKE(2, 3);
/* Take the replies that are due, with a space between their lines. */
const char *cluster_replies(uint32_t at);

/* Deliver what one node has written to another, and give that one a turn. */
void cluster_deliver(uint32_t from, uint32_t to);
/* Deliver everything until nothing more is written. Time stands still. */
void cluster_deliver_all(void);
/* Let time pass, with or without deliveries. */
void cluster_run(int64_t ms);
void cluster_wait(int64_t ms);
/* Break the link between two nodes. It does not reopen by itself. */
void cluster_break(uint32_t a, uint32_t b);
/* Replace the link by a new one, which opens with the next deliveries. */
void cluster_reconnect(uint32_t a, uint32_t b);

/* Have delivered frames go to `receiver` instead of coord_frame(). */
typedef void cluster_receiver(struct coord *coord, struct link *link,
                              const struct frame *frame);
void cluster_set_receiver(cluster_receiver *receiver);

#define EXPECT_TEXT(actual, expected)                                          \
    do {                                                                       \
        const char *text_ = (actual);                                          \
                                                                               \
        cr_expect(strcmp(text_, expected) == 0, "got \"%s\"", text_);          \
    } while (0)
#define EXPECT_PREFIX(at, prefix)                                              \
    do {                                                                       \
        const char *text_ = cluster_replies(at);                               \
                                                                               \
        cr_expect(strncmp(text_, prefix, strlen(prefix)) == 0, "got \"%s\"",   \
                  text_);                                                      \
    } while (0)

#endif
