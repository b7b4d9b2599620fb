/*
 * reported.h - read the codes in a node's KULA.STATUS, whatever its release.
 */
#ifndef CLUSTER_DIAGNOSIS_REPORTED_H
#define CLUSTER_DIAGNOSIS_REPORTED_H

#include "cluster/diagnosis/datum.h"
#include "cluster/diagnosis/matcher.h"

/* Read an element of `findings` or `notes`. The result borrows from it. */
struct reported reported_finding(struct datum finding);
/* The name of its code, also of one that only a newer release knows. */
const char *reported_code_name(struct datum finding);
/* Return true if it says that the bus of this row of `nodes` cannot be dialled.
 * The address decides, because a seed has no number. */
bool reported_cannot_dial(const struct reported *reported, struct datum row);
enum refusal reported_refusal(struct datum status);

#endif
