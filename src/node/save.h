/*
 * save.h - decide when to take a snapshot: by rule, and before stopping.
 *
 * A snapshot is always a copy of a log (command/save.h). A node without one
 * opens a temporary log, writes all keys and concurrent changes to it, takes
 * the snapshot and closes the log. Before a stop that log stays open, and the
 * server takes a last snapshot once no worker can acknowledge a write any more.
 */
#ifndef NODE_SAVE_H
#define NODE_SAVE_H

#include "command/command.h"

struct node;
struct worker;

struct saving {
    _Atomic int stop; /* enum stop_request of save.c */
    /* Worker 0. */
    bool is_for_stop; /* the end of the present save decides on the stop */
    bool has_warned;  /* that rules do not apply in a ring */
};

/* Return true if the saved membership has other members. Call it before the
 * workers run. */
bool save_was_in_ring(const struct node *node);
/* Return true once this run has had other members. */
bool save_is_in_ring(const struct node *node);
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
