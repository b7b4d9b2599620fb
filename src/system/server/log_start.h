/*
 * log_start.h - decide what a start loads: the commit log, the last snapshot,
 * dump.rdb or nothing.
 */
#ifndef SYSTEM_SERVER_LOG_START_H
#define SYSTEM_SERVER_LOG_START_H

#include "system/server/log_setup.h"

/* Call before the loops run, with the fields up to `self` set. If there is
 * something to load, the node is LOADING from here on. An error ends the start,
 * and its cause is logged; log_stop() need not follow then. */
WARN_UNUSED int log_start_prepare(struct log_setup *setup);

#endif
