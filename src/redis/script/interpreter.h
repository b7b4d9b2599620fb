/*
 * interpreter.h - a worker's interpreters.
 *
 * A run has an interpreter to itself, so a worker needs more than one only
 * while runs are suspended.
 */
#ifndef REDIS_SCRIPT_INTERPRETER_H
#define REDIS_SCRIPT_INTERPRETER_H

#include "redis/script/state.h"
#include "redis/script/vm.h"

/* Return an interpreter that has begun the job, or NULL if memory runs out. */
struct interpreter *interpreter_take(struct script_worker *worker,
                                     const struct vm_job *job);
/* Keep it for another run, unless it is broken or large. */
void interpreter_give(struct script_worker *worker,
                      struct interpreter *interpreter, int64_t now_ms);
/* Free what has been idle for long. */
void interpreter_trim(struct script_worker *worker, int64_t now_ms);
void interpreter_clear(struct script_worker *worker);

#endif
