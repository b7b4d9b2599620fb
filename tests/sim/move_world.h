/*
 * move_world.h - five nodes whose slots move between replica sets.
 *
 * Layouts are agreed at once, and reach each node later. A key's value is the
 * number of its last write, and each write knows the one that it replaced.
 */
#ifndef SIM_MOVE_WORLD_H
#define SIM_MOVE_WORLD_H

#include "base/rng.h"
#include "replica/set/byte_queue.h"
#include "replica/set/slot_move.h"
#include "replica/set/table.h"

enum {
    NODES = 5,
    OWNERS = 3,
    SLOTS = 3,
    KEYS = 2, /* in each slot */
    ALL_KEYS = (1 << KEYS) - 1,
    EPOCHS = 12,
    SETS = EPOCHS * SLOTS,
    WRITES_MAX = 20000,
};

struct placement {
    uint32_t set;
    uint64_t move;
};

struct slot_keys {
    uint32_t value[KEYS];
};

/* A client's write or read of one slot, which waits for its commit. */
struct operation {
    enum { IDLE, CONFIRMING, WAITING } state;
    uint32_t slot;
    struct rset_read read;
    struct rset_ticket ticket;
    struct slot_keys at_least, result;
};

/* One node's part in one set. */
struct member {
    struct move_node *node;
    struct rset *set; /* NULL unless it is running */
    uint32_t id;
    struct buf checkpoint;
    struct slot_claim claims[SLOTS];
    uint32_t uncompared[OWNERS][SLOTS]; /* at the primary: keys to send */
    uint32_t wanted[SLOTS];             /* at a follower: keys to receive */
    struct operation operations[2];
};

struct move_node {
    uint16_t id;
    struct rset_table *table; /* NULL while it is down */
    uint32_t epoch;           /* of the layout that it knows */
    uint32_t forgotten_sets;  /* those below existed when it lost its data */
    struct member members[SETS];
    struct slot_copy copies[SLOTS];
    struct slot_keys keys[SLOTS];
    uint32_t fetched[SLOTS]; /* keys of the base of fetched_move */
    uint64_t fetched_move[SLOTS];
    struct byte_queue links[NODES];
    bool hears[NODES];
    bool is_isolated;
};

struct move_world {
    struct rng rng;
    uint64_t counter; /* for runs and tenures */
    size_t backlog_max;
    struct move_node nodes[NODES];

    uint32_t epoch, set_count;
    struct placement layouts[EPOCHS][SLOTS];
    uint16_t sets[SETS][OWNERS];
    uint64_t adopted[SLOTS]; /* the last move whose adoption has committed */

    uint32_t write_count, replaced[WRITES_MAX];
    struct slot_keys committed[SLOTS];
    uint64_t replies, repairs;
    const char *failure;
};

extern struct move_world world;

uint32_t move_random(uint32_t bound);
void move_fail(const char *failure);
void move_check_committed(uint32_t slot, const struct slot_keys *keys,
                          const struct slot_keys *at_least);

void move_node_start(struct move_node *node);
void move_node_stop(struct move_node *node, bool loses_data);
/* Each of these returns false if it had nothing to do. */
bool move_node_learn_layout(struct move_node *node);
bool move_node_fetch(struct move_node *node, const struct move_node *source,
                     uint32_t slot);
bool move_member_step(struct member *member, uint32_t slot);
bool move_member_compare(struct member *member, uint32_t follower);
bool move_member_write(struct member *member, uint32_t slot);
void move_member_read(struct member *member, uint32_t slot);

#endif
