/*
 * start_errors.h - report a failed start in the log and on standard error.
 *
 * The steps of a start only log their errors. This module keeps the last
 * warnings and, if the start fails, repeats them on the original standard
 * error.
 */
#ifndef SYSTEM_SERVER_START_ERRORS_H
#define SYSTEM_SERVER_START_ERRORS_H

#include "config/settings.h"

/* Start keeping warnings. Call it before standard error is redirected. */
void start_errors_begin(void);
/* Release the original standard error. If `has_failed`, first print the
 * warnings that the log has not shown there. Any thread; later calls do
 * nothing. */
void start_errors_end(bool has_failed);
/* Append the lines of `problems` to the log file of a rejected configuration,
 * if it has a usable one. Quoted values are left out: they may be passwords. */
void start_errors_log_config(const struct settings *settings,
                             struct bytes problems);

#endif
