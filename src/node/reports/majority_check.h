/*
 * majority_check.h - offers `sloppy-quorum majority` to a ring that it suits,
 * and warns if it is set but not in effect.
 */
#ifndef NODE_REPORTS_MAJORITY_CHECK_H
#define NODE_REPORTS_MAJORITY_CHECK_H

struct diagnosis_sink;
struct worker;

void majority_check(struct worker *worker, const struct diagnosis_sink *sink);

#endif
