/*
 * tokens.h - chooses the target tokens of a member of a draft layout.
 * The same draft always gives the same tokens, so a dry run is exact.
 */
#ifndef CLUSTER_TOPOLOGY_TOKENS_H
#define CLUSTER_TOPOLOGY_TOKENS_H

#include "cluster/member/layout.h"

/* Give tokens to a member that has none. */
void tokens_assign(const struct layout *draft, struct layout_member *member,
                   uint32_t vnodes);
/* Add or drop tokens to match a new weight. The others stay where they are. */
void tokens_reweigh(const struct layout *draft, struct layout_member *member,
                    double weight, uint32_t vnodes);
/* Take tokens from members that would hold well over their share. */
void tokens_even_out(struct layout *draft, uint32_t vnodes);

#endif
