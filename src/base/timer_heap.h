/*
 * timer_heap.h - an intrusive binary heap of timers, earliest first.
 *
 * A zeroed heap is empty, and a zeroed timer is not set.
 */
#ifndef BASE_TIMER_HEAP_H
#define BASE_TIMER_HEAP_H

#include "base/base.h"

struct timer {
    int64_t due_ms;
    size_t position; /* in the heap, from 1 */
};

struct timer_heap {
    struct timer **timers;
    size_t count, capacity;
};

void timer_heap_deinit(struct timer_heap *heap);
void timer_heap_set(struct timer_heap *heap, struct timer *timer,
                    int64_t due_ms);
/* Does nothing to a timer that is not set. */
void timer_heap_cancel(struct timer_heap *heap, struct timer *timer);

/* Return NULL if no timer is set. */
static inline struct timer *
timer_heap_first(const struct timer_heap *heap)
{
    return heap->count > 0 ? heap->timers[1] : NULL;
}

#endif
