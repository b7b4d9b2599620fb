/*
 * jobs.h - connect the keeper's transfers to settings and to KULA.JOBS.
 */
#ifndef NODE_JOBS_H
#define NODE_JOBS_H

struct worker;

/* Call on every tick of worker 0, without the ring lock. */
void jobs_tick(struct worker *worker);

#endif
