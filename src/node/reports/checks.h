/*
 * checks.h - the checks that other files add to a node's warnings and notes.
 *
 * To add one, write a function that calls finding_report(), and
 * list it in checks.c. It runs on worker 0 without any lock: once a second, and
 * in each tick while the node has a warning. The node may be loading, or have
 * no ring. Each new text is logged, so it must hold no figure that keeps
 * changing.
 */
#ifndef NODE_REPORTS_CHECKS_H
#define NODE_REPORTS_CHECKS_H

struct diagnosis_sink;
struct worker;

void checks_run(struct worker *worker, const struct diagnosis_sink *sink);

#endif
