/*
 * Members gossip their capacities, not how full they are. Those figures stay
 * right under a bulk load, although they are seconds old. An absent member
 * counts as it last reported.
 */
#include "node/storage/peer_disks.h"

#include "cluster/member/condition.h"
#include "cluster/member/layout.h"
#include "node/services/service/api.h"
#include "ring/sets.h"

/* Return a member's capacity, as if it held as many slots as this node. */
static uint64_t
capacity_of(const struct members *members, uint32_t number, double slot_ratio)
{
    struct member_condition condition = members_condition(members, number);
    double bytes = (double)condition.report.capacity_bytes * slot_ratio;

    if (condition.heard_ms == 0) return PEER_DISKS_UNKNOWN;
    return bytes < (double)PEER_DISKS_UNLIMITED ? (uint64_t)bytes
                                                : PEER_DISKS_UNLIMITED;
}

/* Return the most that a write quorum of the other electors can hold. */
static uint64_t
capacity_of_set(const struct members *members, const struct ring_set *set,
                uint32_t write_quorum, const uint16_t slots[RING_NUMBERS])
{
    uint32_t self = members_self_number(members), count = 0;
    uint64_t needed =
        max_u64(set->quorum, min_u64(write_quorum, ring_set_electors(set)));
    uint64_t descending[RING_OWNERS_MAX] = {0};

    for (uint32_t i = 0; i < set->member_count; i++) {
        uint32_t number = set->members[i], at = count;
        uint64_t bytes;

        if (number == self || !ring_set_is_elector(set, i)) continue;
        bytes =
            capacity_of(members, number, (double)slots[self] / slots[number]);
        for (count++; at > 0 && descending[at - 1] < bytes; at--)
            descending[at] = descending[at - 1];
        descending[at] = bytes;
    }
    return descending[needed - 1];
}

static uint64_t
capacity_of_table(const struct members *members, const struct ring_sets *table)
{
    const struct ring_set *set, *end = table->sets + table->count;
    uint16_t slots[RING_NUMBERS] = {0};
    uint64_t least = PEER_DISKS_UNKNOWN;

    for (set = table->sets; set < end; set++) {
        for (uint32_t i = 0; i < set->member_count; i++)
            slots[set->members[i]] += (uint16_t)set->slot_count;
    }
    for (set = table->sets; set < end; set++) {
        if (ring_set_member_index(set, members_self_number(members)) < 0)
            continue;
        least =
            min_u64(least, capacity_of_set(members, set,
                                           table->rules.write_quorum, slots));
    }
    return least;
}

uint64_t
peer_disks_capacity(struct ring *ring)
{
    const struct layout *layout;
    uint64_t bytes = 0;

    if (ring == NULL) return 0;
    lock_take(ring_lock(ring));
    layout = members_layout(ring_members(ring));
    if (layout != NULL && layout->sets != NULL)
        bytes = capacity_of_table(ring_members(ring), layout->sets);
    lock_drop(ring_lock(ring));
    return bytes;
}
