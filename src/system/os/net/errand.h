/*
 * errand.h - carry out an exchange with another server (command/exchange.h) on
 * a thread of its own, since name lookups block.
 */
#ifndef SYSTEM_OS_NET_ERRAND_H
#define SYSTEM_OS_NET_ERRAND_H

#include "redis/command/exchange.h"

enum { ERRANDS_MAX = 64 };

struct errand;

/* Take over the exchange's buffers. Return NULL, and leave them, if ERRANDS_MAX
 * are under way or there is no thread. */
struct errand *errand_start(struct exchange *exchange);
/* Return false while it runs. Otherwise move the exchange to *out. */
bool errand_poll(struct errand *errand, struct exchange *out);
/* A thread that still runs sends nothing more, and ends by itself. */
void errand_release(struct errand *errand);

#endif
