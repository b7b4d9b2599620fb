/*
 * upgrade.h - the steps with which a server opens the data of an old release.
 * The README of this folder lists every old format.
 *
 * A directory of release 0.1 has no ordered log, and is converted:
 *
 *   1. Write kula.upgrade, and then raise the version in kula.node, which shuts
 *      out the old release.
 *   2. At every start with that file, load the old log and join the copies.
 *   3. Remove the file when the join has committed and the log is synced.
 *
 * A crash at any point therefore only repeats steps.
 */
#ifndef SYSTEM_SERVER_UPGRADE_UPGRADE_H
#define SYSTEM_SERVER_UPGRADE_UPGRADE_H

#include "config/settings.h"
#include "node/node.h"
#include "system/server/identity.h"

struct upgrade {
    int dir_fd;           /* borrowed */
    bool is_pending;      /* kula.upgrade exists */
    bool is_unhealthy;    /* a ring member without a record of a healthy stop */
    bool has_fresh_log;   /* the last run kept a commit log */
    uint64_t last_run_ms; /* the wall time at which it began; 0: unknown */
    bool is_joined;
    uint64_t joined_at; /* the log's position then */
};

/* Steps 1 and 2, before the node is made. It may turn appendonly on. Errors
 * have been logged. */
WARN_UNUSED int upgrade_begin(struct upgrade *upgrade,
                              struct settings *settings,
                              struct identity *identity,
                              struct node_ring *ring);
/* Step 3; worker 0. Return false, after logging why, if the server must exit
 * because its ring still runs a release that is too old. */
WARN_UNUSED bool upgrade_tick(struct upgrade *upgrade, struct node *node);

#endif
