/*
 * upgrade.h - open a data directory of release 0.1, which had no ordered log.
 *
 *   1. Refuse to start while the old ring runs. Nothing has been written yet.
 *   2. Write kula.upgrade, and then raise the level in kula.node, which shuts
 *      out the old release.
 *   3. At every start with that file, load the old log and join the copies.
 *   4. Remove the file when the join has committed and the log is synced.
 *
 * A crash at any point therefore only repeats steps.
 */
#ifndef SYSTEM_SERVER_UPGRADE_H
#define SYSTEM_SERVER_UPGRADE_H

#include "config/settings.h"
#include "node/node.h"
#include "system/os/loop/loop.h"
#include "system/server/identity.h"

struct upgrade {
    int dir_fd;         /* borrowed */
    bool is_pending;    /* kula.upgrade exists */
    bool is_unhealthy;  /* a ring member without a record of a healthy stop */
    bool has_fresh_log; /* the old release's last run kept a commit log */
    bool is_joined;
    uint64_t joined_at; /* the log's position then */
};

/* Step 1, in the data directory. Errors have been logged. */
WARN_UNUSED int upgrade_check(struct upgrade *upgrade,
                              const struct settings *settings,
                              struct loops *loops);
/* Steps 2 and 3, before the node is made. It may turn appendonly on. */
WARN_UNUSED int upgrade_begin(struct upgrade *upgrade,
                              struct settings *settings,
                              struct identity *identity,
                              struct node_ring *ring);
/* Step 4; worker 0. */
void upgrade_tick(struct upgrade *upgrade, struct node *node);

#endif
