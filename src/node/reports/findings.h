/*
 * findings.h - run diagnosis/ on this node's view of the ring.
 */
#ifndef NODE_REPORTS_FINDINGS_H
#define NODE_REPORTS_FINDINGS_H

#include "cluster/diagnosis/finding.h"

struct layout;
struct node;
struct reply;
struct ring;

/* Write the array `findings` of KULA.STATUS. Takes the ring lock. */
void findings_reply(const struct node *node, enum refusal refusal,
                    struct reply *reply);
/* Write the array `notes`. */
void findings_reply_notes(const struct node *node, struct reply *reply);
/* Write a string for each warning about the ring as a plan would leave it, and
 * return their number. The ring lock is held. */
uint32_t findings_reply_for_plan(const struct ring *ring,
                                 const struct layout *plan,
                                 struct reply *reply);

#endif
