/*
 * lone.h - the coordinators of a node without a bus. They run long scripts, and
 * the commands that wait for those.
 */
#ifndef NODE_LONE_H
#define NODE_LONE_H

struct node;
struct session;
struct worker;

void lone_begin(struct node *node);
void lone_turn_end(struct worker *worker);
/* The session has replies to collect. */
void lone_session_due(struct worker *worker, struct session *session);

#endif
