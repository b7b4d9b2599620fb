/*
 * downtime.h - how long each member has been DOWN.
 */
#ifndef REPLICA_DOWNTIME_H
#define REPLICA_DOWNTIME_H

#include "base/base.h"

struct keeper;

/* Call when the member's health has changed. */
void downtime_note(struct keeper *keeper, uint32_t number, int64_t now_ms);
/* Return true if tombstones need not wait for the member any more. That is
 * after forget-after, or after two minutes while tombstones take too much
 * memory. */
bool downtime_is_exceeded(const struct keeper *keeper, uint32_t number,
                          int64_t now_ms);

#endif
