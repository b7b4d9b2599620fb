/*
 * failure.h - the first thing that went wrong in a long job.
 */
#ifndef CTL_MIGRATE_FAILURE_H
#define CTL_MIGRATE_FAILURE_H

#include "ctl/ctl.h"

#include <pthread.h>

struct failure {
    int code; /* enum ctl_exit; CTL_OK: none */
    char text[CTL_ERROR_MAX];
};

/* Keeps an earlier failure. Returns false. */
bool failure_set(struct failure *failure, int code, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool failure_no_memory(struct failure *failure);
/* Start a thread, or set the failure and return false. */
bool failure_start_thread(struct failure *failure, pthread_t *thread,
                          void *(*run)(void *), void *argument);

#endif
