/*
 * dead_keys.h - keep tombstones within their share of maxmemory.
 *
 * A node with too many asks the ring to shed the oldest: to purge them ahead of
 * the horizon. replication/hints/README says when that is allowed. While any
 * node asks, all send each other FRAME_DEAD_KEYS
 * (replication/hints/confirmation.h).
 */
#ifndef NODE_DEAD_KEYS_H
#define NODE_DEAD_KEYS_H

#include "base/buf.h"

struct ring;
struct worker;

/* Release it with mem_free(). */
struct dead_keys *dead_keys_new(void);
/* On worker 0, after the sets' tick. */
void dead_keys_tick(struct worker *worker);
/* On any worker. Return false if the frame is malformed. */
bool dead_keys_frame(struct worker *worker, uint32_t from,
                     struct bytes payload);
/* How long shedding has waited for confirmations; below level 5, for ever. */
int64_t dead_keys_stalled_ms(const struct ring *ring, int64_t wall_ms);

#endif
