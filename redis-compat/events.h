/*
 * events.h - compare the keyspace notifications that each command causes.
 */
#ifndef REDIS_COMPAT_EVENTS_H
#define REDIS_COMPAT_EVENTS_H

#include "run.h"

/* Enable all classes through `control`, and subscribe `listener`. */
void events_start(struct pair *control, struct pair *listener);
enum events_leeway { EVENTS_EXACT, EVENTS_BUT_MISSES, EVENTS_ANY };

/* How far the events of an op that is about to be sent may differ. */
enum events_leeway events_leeway(const struct pair *pair, const struct op *op);
/* Read each server's events since the last call into `lists`, as text. In a
 * ring they come from several nodes, so they are sorted. Return false if the
 * misses that the leeway left out differ in number. */
bool events_collect(struct runner *runner, enum events_leeway leeway,
                    struct piece lists[SIDES]);

#endif
