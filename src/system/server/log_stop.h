/*
 * log_stop.h - complete the commit log or the last snapshot at a stop.
 */
#ifndef SYSTEM_SERVER_LOG_STOP_H
#define SYSTEM_SERVER_LOG_STOP_H

#include "system/server/log_setup.h"

/* Call once no worker runs. Return false if a last snapshot was wanted and has
 * failed. */
WARN_UNUSED bool log_stop(struct log_setup *setup);

#endif
