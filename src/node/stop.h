/*
 * stop.h - graceful stop.
 */
#ifndef NODE_STOP_H
#define NODE_STOP_H

#include "node/links/bus.h"

void stop_command(struct cmd_call *call); /* SHUTDOWN */
void stop_abort_command(struct cmd_call *call);
void stop_removed(struct worker *worker); /* the ring has removed this node */
/* Handle CLOSING or CLOSED. */
void stop_frame(struct worker *worker, struct bus_link *link, uint8_t type);
void stop_turn_end(struct worker *worker);
int64_t stop_deadline_ms(const struct worker *worker);

#endif
