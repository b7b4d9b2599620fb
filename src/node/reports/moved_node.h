/*
 * moved_node.h - report a `rack` or `datacenter` that this node has started
 * with, but that the placement of its copies does not use.
 */
#ifndef NODE_REPORTS_MOVED_NODE_H
#define NODE_REPORTS_MOVED_NODE_H

struct diagnosis_sink;
struct worker;

/* See checks.h. */
void moved_node_check(struct worker *worker, const struct diagnosis_sink *sink);

#endif
