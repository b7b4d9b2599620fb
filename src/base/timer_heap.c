#include "base/timer_heap.h"

#include "base/memory.h"

void
timer_heap_deinit(struct timer_heap *heap)
{
    mem_free(heap->timers);
    *heap = (struct timer_heap){0};
}

static void
put(struct timer_heap *heap, struct timer *timer, size_t position)
{
    heap->timers[position] = timer;
    timer->position = position;
}

/* Place the timer, starting from a vacant position. */
static void
sift(struct timer_heap *heap, struct timer *timer, size_t at)
{
    struct timer **timers = heap->timers;
    size_t child;

    for (; at > 1 && timers[at / 2]->due_ms > timer->due_ms; at /= 2)
        put(heap, timers[at / 2], at);
    for (; (child = 2 * at) <= heap->count; at = child) {
        if (child < heap->count &&
            timers[child + 1]->due_ms < timers[child]->due_ms)
            child++;
        if (timers[child]->due_ms >= timer->due_ms) break;
        put(heap, timers[child], at);
    }
    put(heap, timer, at);
}

void
timer_heap_set(struct timer_heap *heap, struct timer *timer, int64_t due_ms)
{
    if (timer->position == 0) timer->position = ++heap->count;
    if (heap->count >= heap->capacity) {
        heap->capacity = 2 * heap->count;
        heap->timers = mem_must_array(heap->timers, heap->capacity,
                                      sizeof(struct timer *));
    }
    timer->due_ms = due_ms;
    sift(heap, timer, timer->position);
}

void
timer_heap_cancel(struct timer_heap *heap, struct timer *timer)
{
    struct timer *last;

    if (timer->position == 0) return;
    last = heap->timers[heap->count--];
    if (last != timer) sift(heap, last, timer->position);
    timer->position = 0;
}
