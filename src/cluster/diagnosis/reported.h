/*
 * reported.h - read the codes in a node's KULA.STATUS.
 */
#ifndef CLUSTER_DIAGNOSIS_REPORTED_H
#define CLUSTER_DIAGNOSIS_REPORTED_H

#include "base/bytes.h"
#include "cluster/diagnosis/datum.h"
#include "cluster/diagnosis/finding.h"

/* The part of a node's finding that the status decides by. */
struct reported {
    enum finding_code code;
    struct bytes summary, address; /* borrowed; see struct finding */
};

/* Read an element of `findings` or `notes`. The result borrows from it. */
struct reported reported_finding(struct datum finding);
/* Return true if it says that the bus of this row of `nodes` cannot be dialled.
 * The address decides, because a seed has no number. */
bool reported_cannot_dial(const struct reported *reported, struct datum row);
enum refusal reported_refusal(struct datum status);

#endif
