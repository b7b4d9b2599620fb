/*
 * fiber.h - run a function on its own stack, so that it can be suspended.
 *
 * A fiber belongs to one thread. It runs only inside fiber_resume().
 */
#ifndef BASE_FIBER_H
#define BASE_FIBER_H

#include "base/base.h"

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
