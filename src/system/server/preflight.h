/*
 * preflight.h - checks that involve several directives or the machine. They
 * change nothing, so they can run beside a live server.
 *
 * The functions append one line per problem and return the number of problems.
 */
#ifndef SYSTEM_SERVER_PREFLIGHT_H
#define SYSTEM_SERVER_PREFLIGHT_H

#include "config/settings.h"

/* Find configuration errors. Runs for --check-config and before every start. */
uint32_t preflight_config(const struct settings *settings,
                          struct buf *problems);
/* For --check-config: find addresses that a start could not listen on. These
 * are not configuration errors, since an interface or a DNS name may appear
 * later. A port that is in use is not reported. */
uint32_t preflight_listeners(const struct settings *settings,
                             struct buf *problems);
/* Both, inside a running server, whose command table must not be rebuilt. */
uint32_t preflight_restart(const struct settings *settings,
                           struct buf *problems);

#endif
