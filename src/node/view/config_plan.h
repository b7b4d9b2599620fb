/*
 * config_plan.h - what CONFIG SET asks of other nodes in the ring's view.
 */
#ifndef NODE_VIEW_CONFIG_PLAN_H
#define NODE_VIEW_CONFIG_PLAN_H

#include "redis/command/command.h"

/* The questions of a relay's rounds (part.h). An empty one is skipped. */
struct relay_plan {
    struct buf check;   /* all nodes must agree, or nothing changes */
    struct buf run;     /* the command for the other nodes */
    struct buf confirm; /* repeated until all nodes agree */
};

/* Fill a zeroed plan. Return false after replying with an error. The handler
 * reports the errors that a single node would. */
bool config_plan_make(struct cmd_call *call, struct relay_plan *plan);
/* Reply that a directive must be set node by node. */
void config_plan_refuse(struct reply *reply, enum setting id, const char *why);

#endif
