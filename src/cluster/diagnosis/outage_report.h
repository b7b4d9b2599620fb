/*
 * outage_report.h - the findings about unreachable members: which commands
 * fail, and how to end that. Private to diagnosis/.
 */
#ifndef CLUSTER_DIAGNOSIS_OUTAGE_REPORT_H
#define CLUSTER_DIAGNOSIS_OUTAGE_REPORT_H

#include "cluster/diagnosis/writer.h"

enum {
    KEYED = (1 << IMPACT_KEYED_CLASSES) - 1,
    WRITES = KEYED & ~(1 << IMPACT_READS),
};

/* Return true if the two members draw on the same count of copies. */
static inline bool
share_copies(const struct diagnosis_input *input,
             const struct diagnosis_member *a, const struct diagnosis_member *b)
{
    return input->replicas->dc_count == 0 || a->dc == b->dc;
}

void outage_report(struct writer *writer);

#endif
