/*
 * unsaved.h - tell the operator when the save rules do not keep a node's keys
 * on disk, or when its disk delays the writers.
 */
#ifndef NODE_REPORTS_UNSAVED_H
#define NODE_REPORTS_UNSAVED_H

struct diagnosis_sink;
struct node;

/* Worker 0. */
void unsaved_report(const struct node *node, const struct diagnosis_sink *sink);

#endif
