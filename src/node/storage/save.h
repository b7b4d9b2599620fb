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

#include "command/command.h"

struct node;
struct worker;

struct saving {
    _Atomic int stop;               /* enum stop_request of save.c */
    _Atomic bool is_stop_with_save; /* SHUTDOWN SAVE in a ring */
    _Atomic bool is_recovering;     /* from an implied log */
    _Atomic bool needed_log;        /* at the last tick */
    bool began_with_log;            /* an implied one */
    bool ignores_rules;             /* its directory cannot be written */
    /* Worker 0. */
    bool is_for_stop;     /* the end of the present save decides on the stop */
    int64_t ask_again_ms; /* for a log that could not be opened */
};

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
bool save_is_stopping(const struct node *node);

void save_tick(struct worker *worker);
/* For struct cmd_host. The last two fall back on stop.c. */
void save_wait_command(struct cmd_call *call);
void save_stop_command(struct cmd_call *call);
void save_abort_command(struct cmd_call *call);

#endif
