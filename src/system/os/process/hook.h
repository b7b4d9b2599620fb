/*
 * hook.h - run an operator's shell command without blocking the caller.
 *
 * The command runs under /bin/sh in its own process group. Its directory is /,
 * so CONFIG SET dir cannot change what a relative path means.
 */
#ifndef SYSTEM_OS_PROCESS_HOOK_H
#define SYSTEM_OS_PROCESS_HOOK_H

#include "base/bytes.h"

#include <sys/types.h>

enum { HOOK_OUTPUT_BYTES = 160 };

/* All zero is idle. Use from one thread. */
struct hook {
    pid_t pid; /* 0: not running */
    int output_fd;
    int64_t deadline_ms;
    bool has_timed_out;
    size_t output_size;
    char output[HOOK_OUTPUT_BYTES]; /* the end of stdout and stderr */
    char result[HOOK_OUTPUT_BYTES + 64];
};

/* Start a command on an idle hook. `input` must fit a pipe (4096 bytes). A
 * failure to start is reported by hook_poll. */
void hook_start(struct hook *hook, const char *command, struct bytes input,
                int64_t timeout_ms);
/* Return NULL while the command runs, then "" for success or else the error.
 * Call it regularly: it also kills the process group after the timeout. */
const char *hook_poll(struct hook *hook);
/* Kill a command that is still running. */
void hook_deinit(struct hook *hook);

#endif
