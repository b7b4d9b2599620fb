/*
 * save.h - decide when to take a snapshot: by rule, and before stopping.
 *
 * A snapshot is always a copy of a log (command/server/save.h). A node without
 * one opens a temporary log, writes all keys and concurrent changes to it,
 * takes the snapshot and closes the log. Before a stop that log stays open, and
 * the server takes a last snapshot once no worker can acknowledge a write any
 * more.
 *
 * A ring member cannot load a snapshot, which might bring back deleted keys. It
 * has an *implied* commit log instead: appendonly is on while save_needs_log()
 * says so. A marker makes the next start load that log (server/log_start.c).
 */
#ifndef NODE_STORAGE_SAVE_H
#define NODE_STORAGE_SAVE_H

#include "node/services/service/service.h"
#include "redis/command/command.h"

/* Why save rules would keep nothing on disk. */
enum save_obstacle {
    SAVE_UNHINDERED,
    /* Of the data directory: */
    SAVE_READ_ONLY,
    SAVE_NO_LINKS,      /* its file system has no hard links */
    SAVE_RESERVED_NAME, /* appenddirname names a snapshot's directory */
    /* Of the default rules in a ring: */
    SAVE_LOG_DECLINED, /* by an explicit appendonly no */
    SAVE_FEWER_COPIES, /* a log would keep the values that a prefix's N drops */
};

/* Return true if the saved membership has other members. Call it before the
 * workers run. */
bool save_was_in_ring(const struct node *node);
/* Return true once this run has had other members. */
bool save_is_in_ring(const struct node *node);
/* Call these three before the workers run. */
void save_limit_directory(struct node *node, enum save_obstacle obstacle);
/* The start loads an implied log. */
void save_begin_with_log(struct node *node);
/* A ring member starts without its keys. */
void save_begin_empty(struct node *node);

/* Any thread. */
enum save_obstacle save_obstacle(const struct node *node);
/* Any thread. The node passes SETTING_SAVE to config_changed when the answer
 * changes, and when it enters a ring. */
bool save_needs_log(const struct node *node);
/* Return true if the last tick needed one. Only a tick ends an implied log, so
 * that one CONFIG SET can replace a rule by appendonly. */
bool save_needed_log(const struct node *node);
/* Return true if the node began empty, and its disk ran short before it was in
 * sync. Such an implied log must neither delay a stop nor outlast it: the
 * previous release would load it, and never catch up either. */
bool save_is_log_useless(const struct node *node);
/* Return true if writers have waited for the log for much of the last seconds.
 * Worker 0. */
bool save_is_disk_slow(const struct node *node);
/* The errno of the last snapshot, or 0. Any thread. */
void save_note_error(struct node *node, int error);
int save_error(const struct node *node);
/* Begin the save that precedes a stop with these SHUTDOWN_* options. Return
 * false if none is needed; the caller then stops the node itself. */
bool save_before_stop(struct node *node, int64_t options);

/* The session closes. */
void save_forget(struct worker *worker, const struct session *session);

/* For struct cmd_host. The last two fall back on stop.c. */
void save_wait_command(struct cmd_call *call);
void save_stop_command(struct cmd_call *call);
void save_abort_command(struct cmd_call *call);

extern const struct service save_service;

#endif
