/*
 * lend.h - the home's side of a loan. loans.h describes the protocol.
 */
#ifndef COORD_LEND_H
#define COORD_LEND_H

#include "coord/state.h"

/* Handle LEND and BACK. */
void lend_request(struct coord *coord, struct link *link,
                  const struct frame *frame);
void lend_returned(struct coord *coord, struct link *link,
                   const struct frame *frame);
/* End the loans of a link, or all loans if it is NULL. */
void lend_link_lost(struct coord *coord, const struct link *link);
/* Grant the requests that are ready and end those that have expired. */
void lend_turn(struct coord *coord);
int64_t lend_deadline_ms(const struct coord *coord);

#endif
