/*
 * housekeeping.h - periodic work on the sessions and the store.
 */
#ifndef NODE_HOUSEKEEPING_H
#define NODE_HOUSEKEEPING_H

struct worker;

/* Check a tenth of the sessions for timeouts, output limits and idle memory. */
void housekeeping_clients(struct worker *worker);
void housekeeping_store(struct worker *worker); /* worker 0 */
bool housekeeping_step(struct worker *worker);  /* the rest of that work */
/* After writes, on any worker: see that their postponed values are compressed.
 * housekeeping_compress() is the step that does it. */
void housekeeping_arrivals(struct worker *worker);
bool housekeeping_compress(struct worker *worker);
/* Drop more expired keys, once worker->expire_ms has come. */
void housekeeping_expire(struct worker *worker);

#endif
