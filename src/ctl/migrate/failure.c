#include "ctl/migrate/failure.h"

#include <stdarg.h>
#include <stdio.h>

bool
failure_set(struct failure *failure, int code, const char *format, ...)
{
    va_list args;

    if (failure->code != CTL_OK) return false;
    failure->code = code;
    va_start(args, format);
    (void)vsnprintf(failure->text, sizeof(failure->text), format, args);
    va_end(args);
    return false;
}

bool
failure_no_memory(struct failure *failure)
{
    return failure_set(failure, CTL_NEGATIVE, "out of memory");
}

bool
failure_start_thread(struct failure *failure, pthread_t *thread,
                     void *(*run)(void *), void *argument)
{
    int error = pthread_create(thread, NULL, run, argument);

    return error == 0 ||
           failure_set(failure, CTL_NEGATIVE, "cannot start a thread: %s",
                       strerror(error));
}
