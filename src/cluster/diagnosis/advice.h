/*
 * advice.h - merge the findings of all nodes into one list.
 *
 * The nodes can disagree, as in a partition. So a finding names the nodes that
 * report it, unless all do.
 */
#ifndef CLUSTER_DIAGNOSIS_ADVICE_H
#define CLUSTER_DIAGNOSIS_ADVICE_H

#include "cluster/diagnosis/verdict.h"

struct advice_sink {
    /* `finding` is the original in a node's reply, or NULL. */
    void (*take)(void *self, const char *kind, struct bytes text,
                 const char *command, const void *finding);
    void *self;
};

/* Report the most urgent first. */
void advice_report(const struct verdict_input *input,
                   const struct advice_sink *sink);
/* Report the notes, which are not among the findings. */
void advice_report_notes(const struct verdict_input *input,
                         const struct advice_sink *sink);
/* Return true if the node has a finding or note with this text. */
bool advice_is_reported(const struct verdict_node *node, const char *kind,
                        const char *text);

#endif
