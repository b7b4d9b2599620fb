/*
 * answer.h - handle the requests of other nodes' keepers.
 */
#ifndef REPAIR_ANSWER_H
#define REPAIR_ANSWER_H

#include "replica/replica.h"

/*
 * Handle a TENURE, DIGESTS, RANGE, REPAIRED, EVICT, GIVE or VALUES frame of
 * member `from`. Append the answer's payload to `out` and set *type to its
 * frame type, or to 0 if there is no answer. Return false if the frame is
 * malformed. Runs on any worker.
 */
bool keeper_answer(struct replica *replica, uint32_t from,
                   const struct frame *frame, int64_t wall_ms, struct buf *out,
                   uint8_t *type);

#endif
