/*
 * prepare.h - the steps of a start that concern the process: directory, log,
 * limits, background, listeners. Each says in the log what went wrong.
 */
#ifndef SYSTEM_SERVER_PREPARE_H
#define SYSTEM_SERVER_PREPARE_H

#include "config/settings.h"
#include "system/os/loop/loop.h"

/* Before the log is open: to standard error. */
WARN_UNUSED int prepare_directory(struct settings *settings);
/* Why a process can't change to `dir`, or NULL. It does not yet. */
const char *prepare_refuses_directory(const struct settings *settings);
WARN_UNUSED int prepare_log(const struct settings *settings);
/* Descriptors for maxclients (lowered with a warning if the system does not
 * give so many), transparent huge pages, OOM score. */
void prepare_limits(struct settings *settings);
/* tcp and unix listeners as `bind`, `port` and `unixsocket` say. Those that
 * were opened belong to `loops`. */
WARN_UNUSED int prepare_listeners(const struct settings *settings,
                                  struct loops *loops);
void prepare_oom_score(const struct settings *settings);
/* maxclients as far as descriptors allow: what is allowed now. */
uint64_t prepare_files(const struct settings *settings);
/* Raise the limit for the segments of a disk tier, and return how many of them
 * may stay open. */
uint32_t prepare_tier_files(const struct settings *settings);
/* What depends on the machine and nobody has set: maxmemory (80 % of what the
 * machine or the control group has) and io-threads (one per core). */
void prepare_defaults(struct settings *settings);
/* Log the workers, the memory limit and the ports. */
void prepare_announce(const struct settings *settings, struct loops *loops,
                      uint32_t worker_count);

#endif
