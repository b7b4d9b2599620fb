/*
 * config_order.h - makes the later of two relayed CONFIG SETs win on all nodes.
 *
 * The client's node runs the command, and then gives it a version. All nodes
 * apply it by that version. So does the client's, where an older change may
 * have run in between. Versions end at a restart, as the values do.
 */
#ifndef NODE_VIEW_CONFIG_ORDER_H
#define NODE_VIEW_CONFIG_ORDER_H

#include "node/services/service/service.h"
#include "redis/command/command.h"

/* Turn a PART_RUN question, which has run here, into PART_CONFIG. */
void config_order_stamp(struct worker *worker, struct buf *question);
/* Add the directive's latest relayed value to a PART_CONFIG question.
 * Return false if something else has replaced it here, such as a reload. */
bool config_order_repeat(struct worker *worker, enum setting id,
                         struct buf *question);
/* Answer PART_CONFIG. Return false if it is malformed. */
bool config_order_apply(struct cmd_call *call);

extern const struct service config_order_service;

#endif
