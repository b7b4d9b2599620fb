/*
 * status_findings.h - the consequences and remedies in `status`.
 */
#ifndef CTL_STATUS_STATUS_FINDINGS_H
#define CTL_STATUS_STATUS_FINDINGS_H

#include "cluster/diagnosis/verdict.h"
#include "ctl/gather.h"

/* The node-name of a row of KULA.NODES, or "node 3" if it has none. */
struct verdict_text status_findings_label(const redisReply *row);

void status_findings_write_text(const struct verdict_input *input,
                                const struct gather *gather,
                                const struct ctl *ctl, struct buf *out);
void status_findings_write_notes(const struct verdict_input *input,
                                 const struct gather *gather,
                                 const struct ctl *ctl, struct buf *out);
/* Write the arrays `findings` and `notes`. */
void status_findings_write_json(const struct verdict_input *input,
                                const struct gather *gather,
                                const struct ctl *ctl, struct json *json);

#endif
