/*
 * judge.h - decide which reads of a series stand, and answer them.
 */
#ifndef COORD_SERIES_JUDGE_H
#define COORD_SERIES_JUDGE_H

#include "coord/series/series.h"

/* Return true if the queue's first open item is in a series that has all its
 * answers. */
static inline bool
series_is_due(const struct client_queue *queue)
{
    return queue->open != NULL && UNLIKELY(queue->open->series != NULL) &&
           queue->open->series->asked == 0;
}

/* End that series. The reads that do not stand are waiting items afterwards. */
void series_judge(struct coord *coord, struct client_queue *queue);

#endif
