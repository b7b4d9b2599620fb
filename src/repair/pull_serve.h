/*
 * pull_serve.h - send a large collection to a node that asks for it.
 *
 * PULL payload:
 *     u16 slot | u64 key hash | u64 stamp and u64 overlay version of the
 * asker's copy (0: none) | u64 snapshot (0: none yet) | u64 position in it
 * PULL_ANSWER payload: u8 enum pull_answer, and then for
 *     RECORD   u64 tenure | a whole record
 *     CHANGES  u8 1 if more follow | u64 tenure | a record of the change sets
 *              that continue the asker's copy
 *     PIECE    u64 tenure | u64 snapshot | u64 next position | u8 1 if it is
 * the last | part of an image, which at position 0 has its header
 */
#ifndef REPAIR_PULL_SERVE_H
#define REPAIR_PULL_SERVE_H

#include "replica/replica.h"

enum pull_answer {
    PULL_REFUSED = 0, /* too many transfers, or the snapshot has expired */
    PULL_ABSENT = 1,
    PULL_RECORD = 2,
    PULL_CHANGES = 3,
    PULL_PIECE = 4,
    PULL_SAME = 5,
};

/* Append the answer to `out`. Return false if the frame is malformed. Any
 * thread. */
bool pull_serve(struct replica *replica, struct bytes payload, int64_t wall_ms,
                struct buf *out);
/* Drop the snapshots that nobody has read for a while. */
void pull_serve_tick(struct replica *replica, int64_t wall_ms);
void pull_serve_free(struct replica *replica);

#endif
