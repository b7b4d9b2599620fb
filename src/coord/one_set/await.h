/*
 * await.h - WAIT at a primary: count the followers that have reached the
 * positions at which its sets were when the question arrived.
 */
#ifndef COORD_ONE_SET_AWAIT_H
#define COORD_ONE_SET_AWAIT_H

#include "replication/log/set.h"

struct coord;

struct set_mark {
    uint64_t set, run;
    struct rset_ticket ticket;
};

/* Append a mark for the slot's set, unless `marks` has one. */
void set_await_mark(const struct coord *coord, uint32_t slot,
                    struct buf *marks);
/* Return the fewest followers that any of the sets has at its mark. */
uint32_t set_await_count(const struct coord *coord,
                         const struct set_mark *marks, size_t count);

#endif
