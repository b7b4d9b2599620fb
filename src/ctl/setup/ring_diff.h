/*
 * ring_diff.h - say how two ring files differ, so that an operator can check a
 * deployment. It gives only names, because any value may be a secret.
 */
#ifndef CTL_SETUP_RING_DIFF_H
#define CTL_SETUP_RING_DIFF_H

#include "ctl/setup/ring_copy.h"

/* Append a line for each difference, such as "adds user billing", "changes
 * maxmemory" or "removes the previous CA". */
void ring_diff(const struct ring_copy *from, const struct ring_copy *to,
               struct buf *out);

#endif
