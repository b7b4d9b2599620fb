/*
 * compare.h - compare slots with one peer and exchange what differs.
 */
#ifndef REPAIR_COMPARE_H
#define REPAIR_COMPARE_H

#include "repair/state.h"

/* Start the most urgent comparison that is wanted, or handle a timeout. */
void compare_tick(struct keeper *keeper, struct peer *peer);
int64_t compare_deadline_ms(const struct keeper *keeper,
                            const struct peer *peer);
/* Process a DIGESTS_ANSWER or RANGE_ANSWER. Late answers are ignored. */
void compare_answer(struct keeper *keeper, struct peer *peer,
                    const struct frame *frame);
/* End the comparison. Its unfinished slots remain wanted. */
void compare_abort(struct peer *peer);

#endif
