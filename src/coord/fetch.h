/*
 * fetch.h - STEP_FETCHING: get a command's keys from other owners before it
 * runs.
 *
 * While a slot's tenure is open, its keys are fetched from the promisers before
 * they are written, so that nothing acknowledged under an older tenure is
 * missed. A value that this node's disk has lost, or that only other owners
 * keep, is fetched from all of them.
 *
 * FETCH payload:   varint count | each: varint slot, u64 key hash
 * RECORDS payload: varint count | each: varint slot, its floors as in RANGE,
 *                  and one of
 *     u8 0  the key is absent
 *     u8 1  u64 tenure (0: unknown), a record
 *     u8 2  absent: u64 key hash, u64 stamp up to which it may have been
 * evicted u8 3  unreadable or a stub: u64 key hash, u64 newest stamp (all ones:
 * the link is backlogged, ask again)
 */
#ifndef COORD_FETCH_H
#define COORD_FETCH_H

#include "coord/state.h"

/* Fetch the keys of op->touched whose tenure is open. */
WARN_UNUSED struct outcome fetch_open_keys(struct coord *coord, struct op *op);
/* Fetch all keys of op->touched, because a value is missing here. */
WARN_UNUSED struct outcome fetch_lost_value(struct coord *coord, struct op *op);
/* As fetch_open_keys(), for a write that stays in STEP_COPIES and is resent
 * afterwards. Return false if a promiser cannot be asked, or there is none. */
bool fetch_for_resend(struct coord *coord, struct op *op);
/* Return true if the key was fetched from all promisers of this tenure. */
bool fetch_is_done(const struct op *op, const struct touched *touched,
                   struct stamp tenure);
/* Handle RECORDS. */
WARN_UNUSED struct outcome fetch_answer(struct coord *coord, struct link *link,
                                        const struct frame *frame);
/* A node that the op was fetching from will not answer. */
WARN_UNUSED struct outcome fetch_link_lost(struct coord *coord, struct op *op);

/* Answer a peer's FETCH. */
void fetch_serve(struct coord *coord, struct link *link,
                 const struct frame *frame);

#endif
