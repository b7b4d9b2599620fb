/*
 * outdated_log.h - tell the operator that the ring has returned to old data.
 *
 * A commit log is out of date if its node has since run without it. Such a copy
 * is normally repaired from a peer. If no owner has a better one, it becomes
 * the ring's data, and the node that leads from it reports that.
 */
#ifndef NODE_REPORTS_OUTDATED_LOG_H
#define NODE_REPORTS_OUTDATED_LOG_H

struct diagnosis_sink;
struct node;
struct worker;

/* Record the event, and end the warning after a day. See checks.h. */
void outdated_log_tick(struct worker *worker);
/* Any thread. The warning is there as soon as the old data is served. */
void outdated_log_report(const struct node *node,
                         const struct diagnosis_sink *sink);

#endif
