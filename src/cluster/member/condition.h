/*
 * condition.h - each member's sickness and report (sickness.h), as gossiped.
 */
#ifndef CLUSTER_MEMBER_CONDITION_H
#define CLUSTER_MEMBER_CONDITION_H

#include "cluster/member/member.h"
#include "cluster/member/sickness.h"

struct member_condition {
    enum sickness_cause cause; /* of its probation, until that ends */
    struct sickness_report report;
    int64_t heard_ms; /* monotonic; 0: never */
};

/* Nothing is gossiped before the first call. */
void members_set_report(struct members *members,
                        const struct sickness_report *report);
/* Any cause but SICK_NONE begins or prolongs a probation. */
void members_set_sickness(struct members *members, enum sickness_cause cause);
/* Return zeros for an unknown number. */
struct member_condition members_condition(const struct members *members,
                                          uint32_t number);

#endif
