/*
 * sequences.h - number one worker's writes to each set.
 *
 * The set remembers a request's reply until the worker reports that it has no
 * use for it (replication/log/set.h). That is when the request and all that
 * follow it directly have ended.
 */
#ifndef COORD_ONE_SET_SEQUENCES_H
#define COORD_ONE_SET_SEQUENCES_H

#include "coord/op.h"

/* Give the request the next number in the set. Return false if too many are
 * open. */
bool sequences_open(struct coord *coord, uint64_t set,
                    struct rset_request *request, uint64_t after);
/* Return true if request `later` is, or can only run after, the open request
 * `earlier`. It may miss a long chain. */
bool sequences_follows(struct coord *coord, uint64_t set, uint64_t later,
                       uint64_t earlier);
/* Have an unsent request follow the open request `after` too. Return false if
 * one predecessor cannot express that. */
bool sequences_chain(struct coord *coord, uint64_t set,
                     struct rset_request *request, uint64_t after);
/* The op no longer needs its number. With `is_void`, the request will not be
 * sent again and may not have run, so those that follow it must be cancelled.
 */
void sequences_close(struct coord *coord, struct op *op, bool is_void);
/* Give back a number that no op has had, and whose reply had so many bytes. */
void sequences_release(struct coord *coord, uint64_t set,
                       struct rset_request *request, size_t reply_bytes);
/* Update op->set.request.answered. Return false if the request that the op
 * follows is void. */
bool sequences_refresh(struct coord *coord, struct op *op);
/* Call `release` for each set that has had no request since the last call, and
 * still remembers large replies. It returns false to be called again. */
void sequences_release_idle(struct coord *coord,
                            bool (*release)(struct coord *coord, uint64_t set,
                                            const struct rset_request *last));
/* Forget the sets before generation `epoch`. Return false if a request to one
 * of them is still open. */
bool sequences_retire(struct coord *coord, uint64_t epoch);
void sequences_free(struct coord *coord);

#endif
