/*
 * exposure.h - note that data crosses a network unencrypted, on a node whose
 * operator has set up TLS for clients and so probably expects it everywhere.
 */
#ifndef NODE_REPORTS_EXPOSURE_H
#define NODE_REPORTS_EXPOSURE_H

struct diagnosis_sink;
struct worker;

/* See checks.h. */
void exposure_check(struct worker *worker, const struct diagnosis_sink *sink);

#endif
