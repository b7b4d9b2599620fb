/*
 * founding.h - why a node has no ring yet, and which other rings it has met.
 */
#ifndef CLUSTER_MEMBER_FOUNDING_H
#define CLUSTER_MEMBER_FOUNDING_H

#include "cluster/member/member.h"

enum founding_wait {
    FOUNDING_DONE,       /* the node has a ring */
    FOUNDING_KEEPS_KEYS, /* it has found one, but joining would lose its keys */
    FOUNDING_FEW_NODES,  /* fewer than bootstrap-expect */
    FOUNDING_FEW_SEEDS,  /* no majority of the seeds answers */
    FOUNDING_FOR_KEYS,   /* another node has keys, and so must be the founder */
    FOUNDING_FOR_OTHERS,
};

struct founding_state {
    enum founding_wait wait;
    uint32_t heard, wanted; /* nodes or seeds, with FOUNDING_FEW_* */
    bool is_seed;           /* this node has found itself among its seeds */
    bool has_met_rival;     /* lately: another ring that will not merge */
};

struct founding_state founding_state(const struct members *members);
/* Return true if node `id` has answered for the seed, and was then in another
 * ring that will not merge. */
bool founding_seed_is_rival(const struct members *members, uint32_t seed,
                            const struct node_id *id);

#endif
