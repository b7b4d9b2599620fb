/*
 * heirs.h - knows which missing members can never return, for
 * replace-lost-majority.
 *
 * An heir is a node without a vote at the address of a member. If an address
 * has at most one process, and data goes with its address, an heir proves that
 * the member is lost. Survivors use that in topology/recovery.h. Heirs use it
 * to forget a ring that has no survivor.
 */
#ifndef CLUSTER_MEMBER_HEIRS_H
#define CLUSTER_MEMBER_HEIRS_H

#include "cluster/member/member.h"

/* While this is off, no member has an heir, and this node announces none. */
void heirs_enable(struct members *members, bool is_on);
bool heirs_are_enabled(const struct members *members);
/* Return true if the member is silent, and its heir was heard just now. */
bool heirs_replace(const struct members *members,
                   const struct member_view *view);
/* Return true if that holds for every numbered member that is silent. */
bool heirs_replace_all(const struct members *members);

#endif
