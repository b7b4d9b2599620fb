/*
 * quorum_plan.h - all arithmetic on R and W.
 *
 *     as set --quorum_plan_resolve()--> owners --quorum_plan_of()--> voters
 *
 * Settings and requests carry R and W as set. The first step needs no slot. The
 * second applies its result to one replica set, whose members differ from the
 * slot's owners during a change. Both are inline because every request takes
 * them, and uses only a part of the result.
 */
#ifndef RING_QUORUM_PLAN_H
#define RING_QUORUM_PLAN_H

#include "ring/sets.h"

struct quorum_pair {
    uint8_t r, w; /* 0: not set */
};

struct quorum_settings {
    struct quorum_pair ring, prefix, connection; /* a later one overrides */
    /* With `replicas auto`, the most owners that a slot has; otherwise 0. */
    uint32_t auto_copies;
    bool three_is_majority;
};

/* With `replicas auto`, an R or W is set as for three copies: 2 is a majority,
 * and more is all. */
static inline uint8_t
quorum_plan_scale(uint32_t as_set, uint32_t auto_copies)
{
    if (as_set < 2 || auto_copies <= RING_AUTO_COPIES) return (uint8_t)as_set;
    return (uint8_t)(as_set == 2 ? auto_copies / 2 + 1 : auto_copies);
}

/* The reverse, for a request that names its R or W as a connection would. */
static inline uint8_t
quorum_plan_as_set(uint32_t owners, uint32_t auto_copies)
{
    bool is_majority =
        owners > 2 && owners <= quorum_plan_scale(2, auto_copies);

    return (uint8_t)(is_majority ? 2 : owners);
}

static inline struct quorum_pair
quorum_plan_override(struct quorum_pair base, struct quorum_pair with)
{
    return (struct quorum_pair){with.r != 0 ? with.r : base.r,
                                with.w != 0 ? with.w : base.w};
}

/*
 * Return the owners that a request's R and W stand for.
 *
 * With a copy on every node there is no stand-in, so a quorum of all would stop
 * with one failure. A ring's or prefix's 3 is therefore a majority, unless its
 * other side is 1. A connection's 1 must then be a majority too. That holds
 * without three_is_majority too, because another node may have it already.
 */
static inline struct quorum_pair
quorum_plan_resolve(struct quorum_settings settings)
{
    struct quorum_pair pair =
        quorum_plan_override(settings.ring, settings.prefix);
    struct quorum_pair own = settings.connection;

    if (settings.auto_copies > RING_AUTO_COPIES && pair.r > 1 && pair.w > 1) {
        if (own.r == 1 && pair.w >= RING_AUTO_COPIES) own.r = 2;
        if (own.w == 1 && pair.r >= RING_AUTO_COPIES) own.w = 2;
        if (settings.three_is_majority) pair.r = pair.w = 2;
    }
    pair = quorum_plan_override(pair, own);
    return (struct quorum_pair){
        quorum_plan_scale(pair.r, settings.auto_copies),
        quorum_plan_scale(pair.w, settings.auto_copies)};
}

static inline uint32_t
quorum_plan_cap(uint32_t quorum, uint32_t owners)
{
    return (uint32_t)max_u64(min_u64(quorum, owners), 1);
}

struct quorum_request {
    struct quorum_pair quorum; /* resolved */
    uint32_t ring_w;           /* likewise */
    uint32_t auto_copies;
    bool is_at_primary;
};

struct quorum_plan {
    /* Voters that have a write before its reply. It also waits for its commit.
     * Stand-ins can replace only those beyond the commit quorum. */
    uint32_t write;
    uint32_t read;     /* voters that a read consults */
    bool is_current;   /* the read sees every commit */
    bool is_of_tenure; /* its voters only confirm the primary's tenure */
    bool is_local;     /* any voter's copy will do */
};

/* `list` has the owners of one of the set's slots. */
static inline struct quorum_plan
quorum_plan_of(struct quorum_request request, const struct ring_set *set,
               const struct ring_list *list)
{
    uint32_t r = quorum_plan_cap(request.quorum.r, list->count);
    uint32_t w = quorum_plan_cap(request.quorum.w, list->count);
    uint32_t least_r =
        list->count + 1U - (uint32_t)min_u64(request.ring_w, list->count);
    uint32_t overlap = ring_set_overlap(set);
    struct quorum_plan plan = {
        .write = ring_set_copies(set, list, w),
        .read =
            (uint32_t)min_u64(ring_set_copies(set, list, r), set->member_count),
        .is_current = r >= least_r};

    if (UNLIKELY(set->member_count > list->count) && request.auto_copies != 0) {
        uint32_t readers =
            set->member_count -
            (ring_set_member_index(set, list->pending) >= 0 ? 1U : 0);

        /* In a division the map loses owners before the set does. Those still
         * answer reads with R = 1, so a W of all must include them. */
        if (set->learners == 0 && w >= list->count &&
            quorum_plan_as_set(request.quorum.w, request.auto_copies) >=
                RING_AUTO_COPIES)
            plan.write = (uint32_t)max_u64(w, readers);
        /* To a primary whose map has more owners, a W of 3 is a majority. */
        if ((set->learners != 0 || readers > list->count) && w >= list->count)
            plan.is_current = true;
    }
    /* A read that overlaps the ring's writes must overlap this set's commits,
     * although the set may have a further member. At the primary, it is enough
     * to overlap the set's elections. */
    if (!plan.is_current) {
        plan.is_local = r == 1;
    } else if (r == least_r && request.is_at_primary && set->quorum < overlap) {
        plan.read = set->quorum;
        plan.is_of_tenure = true;
    } else {
        plan.read = (uint32_t)max_u64(plan.read, overlap);
    }
    return plan;
}

#endif
