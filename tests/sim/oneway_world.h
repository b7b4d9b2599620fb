/*
 * oneway_world.h - two or three owners with real stores, sets and repairs.
 */
#ifndef SIM_ONEWAY_WORLD_H
#define SIM_ONEWAY_WORLD_H

#include "base/rng.h"
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/oneway.h"
#include "support/plain.h"

enum { OWNERS_MAX = 3 };

struct node {
    struct world *world;
    uint32_t id;
    uint64_t run;
    struct store *store;
    struct rset *set;
    struct oneway *oneway;
    struct byte_queue links[OWNERS_MAX]; /* messages to each owner */
    bool is_isolated, was_repairing;
};

struct world {
    struct rng rng;
    struct node nodes[OWNERS_MAX];
    uint32_t owners, quorum;
    uint32_t store_slots, slot_count;
    uint32_t *slots; /* of the set */
    size_t backlog_max;
    int64_t wall_ms;
    uint64_t last_tenure;
    struct buf history;  /* the primary's state after each entry */
    const char *failure; /* the first one */
    uint64_t pieces[UINT8_MAX + 1], piece_bytes, largest_piece;
    uint64_t repairs; /* that have ended */
};

#define FOR_NODES(world, each)                                                 \
    for (struct node *each = (world)->nodes;                                   \
         each < (world)->nodes + (world)->owners; each++)

static inline uint32_t
world_random(struct world *world, uint64_t bound)
{
    return (uint32_t)rng_below(&world->rng, bound);
}

/* Set owners, quorum, store_slots, slot_count and backlog_max first. The set
 * has the first slot_count slots. */
void world_start(struct world *world);
void world_stop(struct world *world);
void world_expect(struct world *world, bool condition, const char *failure);
/* The primary of the highest tenure, or NULL. */
struct node *world_primary(struct world *world);
/* Deliver one message, if there is one. */
bool world_deliver(struct node *from, struct node *to);
bool world_step(struct node *from, struct node *to);
/* Flush, step and deliver once on each link. Return false if all is idle. */
bool world_turn(struct world *world);
/* Run until all is idle. All copies must then be whole and equal. */
void world_settle(struct world *world);
void world_reset_link(struct node *from, struct node *to);
void world_isolate(struct node *node, bool is_isolated);
/* Restart with the same store, as a copy that needs repair. */
void world_restart(struct node *node);

/* ---- oneway_writes.c ---- */

/* Make a random write to one of `keys` keys, and add its changes to `out`. */
void write_randomly(struct node *node, uint32_t keys, struct buf *out);
void write_string(struct node *node, const char *name, size_t size,
                  struct buf *out);
/* Add elements of 1,000 bytes to a collection. */
void write_elements(struct node *node, const char *name, enum value_type type,
                    uint32_t count, struct buf *out);
/* Append the changes as one entry, and free them. */
void write_append(struct node *node, struct buf *changes);

/* ---- oneway_stories.c ---- */

void run_stories(struct plain *tally, uint32_t keys);

#endif
