/*
 * cross_placement.h - a transaction and the co-location rules.
 */
#ifndef COORD_TXN_CROSS_PLACEMENT_H
#define COORD_TXN_CROSS_PLACEMENT_H

#include "base/base.h"

struct cmd_call;
struct coord;
struct cross;
struct store_key;

/* Before an attempt, on the fiber: wait while known keys are being moved, and
 * then look up their slots again.
 * Return true if a move has brought all known keys into one set. */
bool cross_placement_begin(struct cross *cross);
/* Return true if the rules are changing, or have changed during the command. */
bool cross_placement_is_changing(const struct cross *cross);
/* During a round, off the fiber. A walk of all slots waits for a move, which
 * waits for all leases. So an attempt without a lock gives up its leases and
 * restarts. */
void cross_placement_give_way(struct cross *cross);
/* After a transaction has committed: let the ring learn from it. */
void cross_placement_learn(const struct cross *cross);
/* The same for a located EXEC across sets that joins a window. */
void cross_placement_learn_exec(struct coord *coord,
                                const struct cmd_call *call);
/* The same for keys of several sets. `ordered` is as in learning_note(). */
void cross_placement_learn_keys(struct coord *coord,
                                const struct store_key *keys, uint32_t count,
                                uint64_t ordered);

#endif
