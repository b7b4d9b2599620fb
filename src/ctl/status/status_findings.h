/*
 * status_findings.h - the consequences and remedies in `status`.
 *
 * Each node diagnoses the ring as it sees it (diagnosis/README). The nodes can
 * disagree, as in a partition, so a consequence names the nodes that report it
 * unless all do.
 */
#ifndef CTL_STATUS_STATUS_FINDINGS_H
#define CTL_STATUS_STATUS_FINDINGS_H

#include "ctl/gather.h"

/* The node-name of a row of KULA.NODES, or "node 3" if it has none. */
struct status_label {
    char text[72];
};
struct status_label status_findings_label(const redisReply *row);

void status_findings_write_text(const struct gather *gather,
                                const struct ctl *ctl, struct buf *out);
/* Write the array `findings`. */
void status_findings_write_json(const struct gather *gather,
                                const struct ctl *ctl, struct json *json);
/* Return the text of a finding that makes the node unusable, or NULL. */
const char *status_findings_unusable(const struct gathered *node);
/* Return true if a node is sick, or has a wrong clock or certificate. */
bool status_findings_are_degraded(const struct gather *gather);

#endif
