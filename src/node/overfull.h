/*
 * overfull.h - stop the growth of slots whose owner is far above maxmemory.
 *
 * An owner accepts every copy, or it would diverge. A few large keys with
 * different primaries can therefore fill it while those primaries have room. It
 * then gossips FLAG_OVERFULL, and every node answers OOM for its slots.
 */
#ifndef NODE_OVERFULL_H
#define NODE_OVERFULL_H

struct worker;

/* Worker 0, once a second: update cmd_shared.overfull_slots and labels. */
void overfull_second(struct worker *worker);

#endif
