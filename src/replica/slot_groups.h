/*
 * slot_groups.h - sets of slots on the wire, in groups of 128.
 *
 *   varint groups | u16 group | u64 u64 mask | u32 lists | ...
 *
 * `lists` is a hash of the slots' owner lists. It shows the receiver whether
 * both nodes have the same map for these slots.
 */
#ifndef REPLICA_SLOT_GROUPS_H
#define REPLICA_SLOT_GROUPS_H

#include "bus/wire.h"
#include "replica/replica.h"

enum { GROUP_SLOTS = 128 };

struct mask {
    uint64_t bits[2]; /* slots of a group, the lowest is bit 0 */
};

struct group {
    uint32_t index; /* its first slot / GROUP_SLOTS */
    struct mask mask;
    uint32_t lists; /* slots_lists() of the sender */
};

static inline bool
mask_has(const struct mask *mask, uint32_t slot)
{
    return (mask->bits[slot / 64 % 2] >> slot % 64 & 1) != 0;
}

static inline void
mask_set(struct mask *mask, uint32_t slot)
{
    mask->bits[slot / 64 % 2] |= UINT64_C(1) << slot % 64;
}

static inline uint32_t
mask_count(const struct mask *mask)
{
    return (uint32_t)__builtin_popcountll(mask->bits[0]) +
           (uint32_t)__builtin_popcountll(mask->bits[1]);
}

static inline bool
mask_equal(const struct mask *a, const struct mask *b)
{
    return a->bits[0] == b->bits[0] && a->bits[1] == b->bits[1];
}

/* The next slot of the group at or after `slot`; UINT32_MAX: none. */
uint32_t group_next(const struct group *group, uint32_t slot);
/* Start an iteration that group_next(group, slot + 1) continues. */
static inline uint32_t
group_first(const struct group *group)
{
    return group_next(group, group->index * GROUP_SLOTS);
}

/* Return true if both this node and `from` own every slot of the group. */
bool slots_are_shared(const struct replica *replica, const struct ring_map *map,
                      uint32_t from, const struct group *group);
/* Combine the hashes of the group's owner lists. */
uint32_t slots_lists(const struct ring_map *map, const struct group *group);
/* Combine the digests of the group's slots, locking each. First advance each
 * slot's clock to `learn`. */
uint64_t slots_digest(struct replica *replica, const struct group *group,
                      struct stamp learn);
/* One slot's contribution to that digest. */
uint64_t slots_mix(uint32_t slot, uint64_t digest);

/* Return the group that starts at slots[*at] of an ascending array, and advance
 * *at. */
struct group slots_group(const struct ring_map *map, const uint16_t *slots,
                         uint32_t count, uint32_t *at);
uint32_t slots_group_count(const uint16_t *slots, uint32_t count);
void slots_put_mask(struct buf *out, const struct mask *mask);
struct mask slots_read_mask(struct wire_reader *reader);
void slots_put_group(struct buf *out, const struct group *group);
/* Return false if the group is empty, out of range or not ascending. *after
 * starts at 0 and tracks the order. */
bool slots_read_group(struct wire_reader *reader, uint32_t slot_count,
                      uint32_t *after, struct group *group);
/* Read the number of groups. Return false if it is too large. */
bool slots_read_count(struct wire_reader *reader, uint32_t slot_count,
                      uint32_t *count);

#endif
