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

/* Return true if the saved membership has other members. Call it before the
 * workers run. */
bool save_was_in_ring(const struct node *node);
/* Return true once this run has had other members. */
bool save_is_in_ring(const struct node *node);
/* The directory cannot be written. Call it before the workers run. */
void save_ignore_rules(struct node *node);
/* The start loads an implied log. Call it before the workers run. */
void save_begin_with_log(struct node *node);
/* Any thread. The node passes SETTING_SAVE to config_changed when the answer
 * changes. */
bool save_needs_log(const struct node *node);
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
