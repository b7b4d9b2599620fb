/*
 * count.h - count the replies in a run of RESP2 or RESP3 bytes.
 */
#ifndef REDIS_RESP_COUNT_H
#define REDIS_RESP_COUNT_H

#include "base/bytes.h"

/* Return the number of top-level values, or -1 if one is malformed or
 * incomplete. */
int64_t resp_count(struct bytes text);
/* Remove the first value. Return false if it is malformed or incomplete. */
bool resp_skip(struct bytes *text);

#endif
