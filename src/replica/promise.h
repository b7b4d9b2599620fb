/*
 * promise.h - answer another owner's request for tenures.
 */
#ifndef REPLICA_PROMISE_H
#define REPLICA_PROMISE_H

#include "replica/replica.h"

/* Append the PROMISE payload for a TENURE frame to `out`. Return false if the
 * frame is malformed. Runs on any worker, without a lock. */
bool promise_answer(struct replica *replica, uint32_t from,
                    struct bytes payload, int64_t wall_ms, struct buf *out);

#endif
