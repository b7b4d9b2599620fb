/*
 * log_loader.h - the thread that loads what log_start.h has chosen, and then
 * opens the commit log.
 */
#ifndef SYSTEM_SERVER_LOG_LOADER_H
#define SYSTEM_SERVER_LOG_LOADER_H

#include "system/server/log_setup.h"

/* Return false if there is nothing to load. `loaded` is not called then. */
WARN_UNUSED bool log_loader_start(struct log_setup *setup);

#endif
