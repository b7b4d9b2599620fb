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

/* Call it before a PART_RUN question runs here. For each directive, append its
 * id as a u16 and its current value as bytes. */
void config_order_prepare(struct worker *worker, const struct buf *question,
                          struct buf *replaced);
/* Turn that question, which has run here, into PART_CONFIG. Return its version.
 */
struct stamp config_order_stamp(struct worker *worker, struct buf *question);
/* Add the directive's latest relayed change to a PART_HINT question. Return
 * false if it had a local edit, such as a reload, after the change `since`. */
bool config_order_repeat(struct worker *worker, enum setting id,
                         struct stamp since, struct buf *question);
/* Answer PART_CONFIG or PART_HINT. Return false if it is malformed. */
bool config_order_apply(struct cmd_call *call);
bool config_order_apply_hint(struct cmd_call *call);

extern const struct service config_order_service;

#endif
