/*
 * fiber.h - run a function on its own stack, so that it can be suspended.
 *
 * It runs only inside fiber_resume(), which any thread may call, one at a time.
 */
#ifndef BASE_FIBER_H
#define BASE_FIBER_H

#include "base/base.h"

/* Marks a function that fibers call, and that uses a thread-local variable.
 * Inlined into one that yields, it could use the previous thread's, because
 * compilers keep the thread pointer in a register across calls. On x86-64, each
 * access goes through a segment register instead. */
#ifdef __x86_64__
#define USES_THREAD_LOCAL
#else
#define USES_THREAD_LOCAL NOINLINE
#endif

struct fiber;

/* Return NULL if no stack can be mapped. */
struct fiber *fiber_new(void);
/* Its function must have returned. NULL is allowed. */
void fiber_free(struct fiber *fiber);

/* Set the function that the next fiber_resume() starts. A fiber can be used
 * again once its function has returned. */
void fiber_prepare(struct fiber *fiber, void (*run)(void *), void *argument);
/* Run until the fiber yields. Return true if its function has returned. */
bool fiber_resume(struct fiber *fiber);
/* Return from fiber_resume(). Call it on the fiber's stack. */
void fiber_yield(struct fiber *fiber);

#endif
