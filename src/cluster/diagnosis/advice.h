/*
 * advice.h - merge the findings of all nodes into one list.
 *
 * The nodes can disagree, as in a partition. So a finding names the nodes that
 * report it, unless all do.
 */
#ifndef CLUSTER_DIAGNOSIS_ADVICE_H
#define CLUSTER_DIAGNOSIS_ADVICE_H

#include "cluster/diagnosis/verdict.h"

/* One line of the merged list. */
struct advice {
    const char *kind, *code;
    /* The numbers of the nodes that it concerns. For a finding about a node's
     * setup that names no peer, these are the nodes that report it. */
    const uint32_t *nodes;
    size_t node_count;
    struct bytes text;
    const char *command;
    const void *finding; /* the original in a node's reply, or NULL */
};

/* The advice is borrowed for the call. */
struct advice_sink {
    void (*take)(void *self, const struct advice *advice);
    void *self;
};

/* Report the most urgent first. */
void advice_report(const struct verdict_input *input,
                   const struct advice_sink *sink);
/* Report the notes, which are not among the findings. */
void advice_report_notes(const struct verdict_input *input,
                         const struct advice_sink *sink);
/* Return true if the node reports this finding or note too. */
bool advice_is_reported(const struct verdict_node *node, struct datum finding);

#endif
