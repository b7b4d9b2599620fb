/*
 * chore.h - a function that is called when somebody asks for it, by a thread of
 * its own: what may take long, and nobody waits for.
 */
#ifndef SYSTEM_OS_THREADS_CHORE_H
#define SYSTEM_OS_THREADS_CHORE_H

struct chore;

/* NULL: there can't be another thread. */
struct chore *chore_new(void (*run)(void *self), void *self);
/* Any thread. It is called once more after the last time that it was asked
 * for, however often that was. */
void chore_ask(struct chore *chore);
/* Waits for a call that is under way; one that was asked for is made first.
 * NULL is fine. */
void chore_free(struct chore *chore);

#endif
