/*
 * housekeeping.h - periodic work on the sessions and the store.
 */
#ifndef NODE_HOUSEKEEPING_H
#define NODE_HOUSEKEEPING_H

struct worker;

/* Check a tenth of the sessions for timeouts, output limits and idle memory. */
void housekeeping_clients(struct worker *worker);
void housekeeping_store(struct worker *worker); /* worker 0 */
/* Drop more expired keys, once worker->expire_ms has come. */
void housekeeping_expire(struct worker *worker);

#endif
