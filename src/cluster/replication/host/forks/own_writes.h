/*
 * own_writes.h - let a node read the provisional writes that it acknowledged.
 *
 * Such a write is at the node that executed it, its holder, and reaches the
 * primary only with that node's delivery. So the client's node marks the slot
 * and the holder. Before a command uses the slot anywhere else, it asks the
 * holder to deliver that slot first (urgent.h).
 *
 *     unmarked --write--> marked --command--> asked --answer--> unmarked
 *
 * If the answer names a node that acts for the set, the mark moves to that one.
 * Marks are given up if their holder is lost, or fails to deliver. One that
 * took the write through a third node is awaited, although it is out of reach.
 *
 * The lock must be held, except where noted.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_OWN_WRITES_H
#define CLUSTER_REPLICATION_HOST_FORKS_OWN_WRITES_H

#include "cluster/replication/host/state.h"

/* Where a command sees this node's writes to a slot. Any other value is the
 * number of the only such node, which acts for the slot's set. */
enum {
    OWN_WRITES_ANYWHERE = RING_NOBODY,
    OWN_WRITES_AT_STANDIN = RING_NUMBERS, /* no member of the set is in reach */
    OWN_WRITES_PENDING,                   /* nowhere yet; it has asked */
};

void own_writes_init(struct sets *sets);
void own_writes_deinit(struct sets *sets);

/* Call it before the write's client gets its reply. */
void own_writes_mark(struct sets *sets, uint16_t holder, uint32_t slot);
/* It also waits for the writes of peer_writes.h. */
uint32_t own_writes_locate(struct sets *sets, uint32_t slot);
/* Ask for the first few marked slots, although no command waits for them. */
void own_writes_ask_ahead(struct sets *sets);
/* Return a reachable holder of the slot, this node if it is one, or
 * RING_NOBODY. */
uint32_t own_writes_holder(struct sets *sets, uint32_t slot);
/* Take CELLS_HURRIED. */
void own_writes_answer(struct sets *sets, uint16_t holder,
                       const struct cells_message *answer);
void own_writes_tick(struct sets *sets);

/* These two need no lock. */
static inline bool
own_writes_exist(const struct sets *sets)
{
    return atomic_load_explicit(&sets->own_writes.count, memory_order_acquire) >
           0;
}

static inline bool
own_writes_are_in(const struct sets *sets, uint32_t slot)
{
    return UNLIKELY(own_writes_exist(sets)) && sets->own_writes.marks[slot] > 0;
}

#endif
