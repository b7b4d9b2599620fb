/*
 * pause_meter.h - tell a ring node how long its whole process could not run.
 *
 * A thread that only sleeps wakes on time beside busy threads. It is late when
 * a CPU quota is used up, or the machine is suspended.
 */
#ifndef SYSTEM_SERVER_PAUSE_METER_H
#define SYSTEM_SERVER_PAUSE_METER_H

struct node;

/* Return NULL if the thread cannot be created. */
struct pause_meter *pause_meter_start(struct node *node);
void pause_meter_stop(struct pause_meter *meter); /* accepts NULL */

#endif
