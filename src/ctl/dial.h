/*
 * dial.h - open a TCP connection within a time limit. hiredis would try only
 * one address of a name, and wait for DNS without a limit.
 */
#ifndef CTL_DIAL_H
#define CTL_DIAL_H

#include "base/base.h"

enum { DIAL_WHY_BYTES = 256 };

/* Return a blocking socket to the first address of `host` that accepts, or -1
 * and the reason. The limit includes the look-up. */
int dial_host(const char *host, uint16_t port, int64_t timeout_ms,
              char why[DIAL_WHY_BYTES]);

#endif
