/*
 * impact.h - predict which commands fail while some nodes are unreachable.
 *
 * impact_failing() alone decides whether a side can serve. The coordinator, the
 * health checks and the diagnosis differ only in which nodes they count.
 */
#ifndef CLUSTER_DIAGNOSIS_IMPACT_H
#define CLUSTER_DIAGNOSIS_IMPACT_H

#include "ring/map.h"

enum impact_class {
    IMPACT_READS,
    IMPACT_BLIND_WRITES,     /* a stand-in can run them: SET, DEL */
    IMPACT_MERGEABLE_WRITES, /* the others, which need an owner: HSET, EXPIRE */
    IMPACT_CONDITIONAL_WRITES,
    /* These two need every slot. */
    IMPACT_LISTING, /* KEYS, DBSIZE */
    IMPACT_FLUSH,
    IMPACT_CLASSES,
    IMPACT_KEYED_CLASSES = IMPACT_LISTING,
};

struct impact_quorums {
    uint8_t r, w;
    uint8_t ring_w; /* which decides the commit quorum; 0: w */
    /* Nodes that suffice where the owners cannot commit; 0: r and w. */
    uint8_t sloppy_r, sloppy_w;
    uint8_t holders; /* owners that keep the values; 0: all */
    bool is_strict, is_conditional_safe, is_per_datacenter;
    bool merges_claims; /* INCR and SADD do, even if is_conditional_safe */
    bool bars_reads,
        bars_writes;    /* the node reaches under half of the owners */
    bool standins_read; /* a node without the keys may answer a read */
    uint64_t voting_dc; /* see ring_list_electors() */
};

/* The nodes on one side of a partition, as they concern one slot. */
struct impact_side {
    const struct ring_map *map;
    const struct ring_list *list;
    uint32_t up; /* the owners here, as a bitmap of positions in the list */
    uint32_t doubted;  /* those that cannot help to elect a primary */
    uint32_t standins; /* further nodes that can store a write */
    bool has_primary;
};

enum impact_state {
    IMPACT_UNREACHABLE,
    IMPACT_RETURNING, /* it has restarted, and may have lost entries */
    IMPACT_UP,
};

struct impact {
    uint32_t failing[IMPACT_CLASSES]; /* slots */
    uint32_t affected;                /* slots where any keyed class fails */
    uint32_t leaderless;              /* slots that can have no primary */
    uint32_t degraded;                /* slots with an unreachable owner */
    uint32_t at_risk; /* the most slots that one more failure would affect */
};

/* Return true if `wanted` owners are up, in each data centre if that is asked.
 * A quorum is capped at the owners that exist. `up` is a bitmap of positions in
 * the list. */
bool impact_has_quorum(const struct ring_map *map, const struct ring_list *list,
                       uint32_t up, uint32_t wanted, bool is_per_datacenter);
/* Return a bitmap of the classes that the side cannot serve. */
uint32_t impact_failing(const struct impact_quorums *quorums,
                        const struct impact_side *side);
/* `primaries` has each slot's elected primary, or RING_NOBODY. `states` has
 * RING_NUMBERS elements, indexed by node number. */
struct impact impact_measure(const struct ring_map *map,
                             const uint16_t *primaries,
                             const enum impact_state *states,
                             const struct impact_quorums *quorums);

#endif
