/*
 * map.h - which nodes hold a slot: a pure function of the members' facts.
 *
 * The ring is a circle of slot positions. Each member holds some of them as
 * its tokens. A slot's owners are the first N distinct members clockwise from
 * it, skipping those that would put two copies in one rack while another rack
 * is free; the members after them, in order, are its stand-ins. Equal facts
 * give equal maps on every node. A majority agrees on the facts (topology/).
 *
 * It does not know who is alive, nor how anybody is reached.
 *
 * A newcomer (JOINING) does not own a slot at once. Of the members of the
 * slot's list as it will be, those that do not serve the slot yet enter it one
 * at a time, lowest number first: that one is the slot's `pending` (it gets
 * every write, and counts for nothing). When it has published that it serves
 * the slot, the list is the next one, and the last of the old list leaves it.
 *
 * Source: DeCandia et al., "Dynamo" (2007), 4.2, 6.2 (strategy 3).
 */
#ifndef RING_MAP_H
#define RING_MAP_H

#include "base/rng.h"
#include "ring/slot.h"

enum {
    RING_NUMBERS = 4096,  /* node numbers: 0 is nobody's */
    RING_OWNERS_MAX = 8,  /* N, in all data centres together */
    RING_AUTO_COPIES = 3, /* of a divided ring with `replicas auto` */
    RING_DCS_MAX = 8,
    RING_VNODES_MAX = 4096,
    /* New rings then have few sets, and older ones 64 tokens per weight. */
    RING_VNODES_UNSET = 0,
    RING_NOBODY = 0,
};

enum ring_status {
    RING_JOINING, /* holds tokens, serves the slots of its bitmap */
    RING_NORMAL,  /* serves all slots that are its */
    RING_LEAVING, /* kept for later: treated as NORMAL */
};

/* What placement needs of a member. Borrowed until ring_map_new returns. */
struct ring_member {
    uint32_t number;   /* node number, 1 .. RING_NUMBERS - 1 */
    uint64_t dc, rack; /* hashes of their names */
    enum ring_status status;
    const uint16_t *tokens; /* slot positions, ascending, distinct */
    uint32_t token_count;
    const uint64_t *served; /* JOINING: bitmap of slots; NULL: none */
    const uint16_t *led; /* tokens in whose range it is the planned primary */
    uint32_t led_count;
};

/* How many copies: in all, or per data centre. */
struct ring_replicas {
    uint32_t count; /* N without data centres; used if dc_count == 0 */
    uint32_t dc_count;
    struct {
        uint64_t dc;
        uint32_t count;
    } dcs[RING_DCS_MAX];
    bool is_auto; /* the planner chooses `count` */
};

/* N, summed over all data centres. */
static inline uint32_t
ring_replicas_total(const struct ring_replicas *replicas)
{
    uint32_t count = replicas->dc_count == 0 ? replicas->count : 0, i;

    for (i = 0; i < replicas->dc_count; i++)
        count += replicas->dcs[i].count;
    return count;
}

/* The owners of one slot, most preferred first. */
struct ring_list {
    uint16_t owners[RING_OWNERS_MAX]; /* node numbers; all serve the slot */
    uint8_t count;                    /* N_eff: min(N, members that serve it) */
    bool is_spreading; /* every target owner that it lacks is pending */
    uint16_t pending;  /* node number of the newcomer, or RING_NOBODY */
    uint32_t hash;     /* over owners and pending: two nodes that compute
                        * another hash have other facts */
};

struct ring_map; /* immutable */

/* What a map begins with: all that is asked of it for each command. */
struct ring_lists {
    const uint16_t *of_slot; /* index into lists */
    const struct ring_list *lists;
    uint32_t slot_count;
};

/*
 * Members may come in any order; numbers are distinct. Two members that claim
 * one position: the smaller number has it, the other follows right behind, as
 * if there were room between (so a newcomer's claim moves nobody's copies but
 * its own). A slot that no member serves (all are JOINING and
 * none serves it) has count 0. slot_count: a power of two, SLOT_COUNT but in
 * simulations; tokens are below it. Never fails (mem_must).
 */
struct ring_map *ring_map_new(const struct ring_member *members, uint32_t count,
                              const struct ring_replicas *replicas,
                              uint32_t slot_count);
/*
 * The map of an agreed layout, whose epoch is above 0. `members` give the
 * target owners. `current` has the present owners of each slot, or is NULL if
 * they are the target. The first target owner that a list lacks is its
 * `pending`; the README has the order under `replicas auto`.
 */
struct ring_map *
ring_map_agreed(const struct ring_member *members, uint32_t count,
                const struct ring_replicas *replicas, uint32_t slot_count,
                const struct ring_list *current, uint64_t epoch);
/* The layout's epoch, or 0 for a map made by ring_map_new. */
uint64_t ring_map_epoch(const struct ring_map *map);
/* True if the first target owner of each slot is its planned primary. */
bool ring_map_plans_primaries(const struct ring_map *map);
bool ring_map_has_member(const struct ring_map *map, uint32_t number);
/* The hash of a member's data centre. The map must have the member. */
uint64_t ring_map_dc(const struct ring_map *map, uint32_t number);
/* A number that only the members of its rack share. Likewise. */
uint32_t ring_map_rack(const struct ring_map *map, uint32_t number);
/* Return false also if the map lacks one of the members. */
bool ring_map_share_rack(const struct ring_map *map, uint32_t a, uint32_t b);
/* The slot's owners once all joins and changes in progress have finished. */
const struct ring_list *ring_map_target(const struct ring_map *map,
                                        uint32_t slot);
/* The number of consecutive slots, from `slot` on, with its list and target. */
uint32_t ring_map_run(const struct ring_map *map, uint32_t slot);
bool ring_map_will_own(const struct ring_map *map, uint32_t slot,
                       uint32_t number);
/* Return true if the node is being filled to become an owner of the slot. */
bool ring_map_is_pending(const struct ring_map *map, uint32_t slot,
                         uint32_t number);
void ring_map_free(struct ring_map *map); /* NULL is fine */

/* Borrowed until the map is freed. */
static inline const struct ring_list *
ring_map_list(const struct ring_map *map, uint32_t slot)
{
    const struct ring_lists *of = (const struct ring_lists *)(const void *)map;

    ASSERT(slot < of->slot_count);
    return &of->lists[of->of_slot[slot]];
}
/* So that it is in the cache when it is asked for. */
static inline void
ring_map_prefetch(const struct ring_map *map, uint32_t slot)
{
    const struct ring_lists *of = (const struct ring_lists *)(const void *)map;

    PREFETCH(&of->of_slot[slot]);
}
uint32_t ring_map_slot_count(const struct ring_map *map);
/* A hash of the present lists and the epoch, so it identifies an agreed map. */
uint64_t ring_map_hash(const struct ring_map *map);
/* The members behind the owners, in order, that are not in the list; writes at
 * most `room`, returns how many. */
uint32_t ring_map_standins(const struct ring_map *map, uint32_t slot,
                           uint16_t *out, uint32_t room);
/* True if `number` is an owner of the slot (pending is none). */
static inline bool
ring_list_owns(const struct ring_list *list, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == number) return true;
    }
    return false;
}
/* Slots of which `number` is an owner; of which it is the first one; of which
 * it is pending. */
uint32_t ring_map_owned(const struct ring_map *map, uint32_t number);
uint32_t ring_map_first(const struct ring_map *map, uint32_t number);
uint32_t ring_map_pending(const struct ring_map *map, uint32_t number);
/* Copies that a slot can have: N, but no more than there are members for it. */
uint32_t ring_map_copies(const struct ring_map *map);
/* True of a member whose data centre is to have no copies. */
bool ring_map_holds_none(const struct ring_map *map, uint32_t number);
/* Return a list of the slot in the order in which its owners keep values that
 * have fewer copies. Few sets have few lists, so there the order varies by
 * slot, with a period of the list's count. */
struct ring_list ring_map_holders(const struct ring_map *map,
                                  const struct ring_list *list, uint32_t slot);
/* Make the list of a slot that is on its way from `current` to `target`. */
void ring_list_toward(const struct ring_list *current,
                      const struct ring_list *target, struct ring_list *list);
/* True if both lists have the same set of owners, in whatever order. */
bool ring_list_same_owners(const struct ring_list *a,
                           const struct ring_list *b);

/*
 * Tokens for a newcomer, which even out the present ring: the most loaded
 * member holds at most 1.05 times the mean by weight as far as whole slots
 * allow, and adding it moves at most 1.1 times its ideal share of the copies.
 * `self` has number, dc, rack and weight of the newcomer; its tokens are
 * ignored. weights: of `members`, in their order (token counts go with
 * weight). Writes `vnodes` * self_weight tokens, at most its share of half the
 * positions (8192 of 16384) and of those that are free, and at least 1 as long
 * as one is free, ascending, none of them another member's; returns how many.
 * `out` has room for slot_count / 2. self->number is not looked at.
 */
struct ring_shape { /* what all members have in common */
    const struct ring_replicas *replicas;
    uint32_t vnodes, slot_count;
};
uint32_t ring_pick_tokens(const struct ring_member *members,
                          const double *weights, uint32_t count,
                          const struct ring_member *self, double self_weight,
                          const struct ring_shape *shape, struct rng *rng,
                          uint16_t *out);

/* "3", "auto" or "dc1:3 dc2:2". ERR_SYNTAX, ERR_RANGE (a count of 0 or above
 * RING_OWNERS_MAX in all). Names are hashed by ring_name_hash. */
WARN_UNUSED int ring_replicas_parse(struct bytes text,
                                    struct ring_replicas *replicas);
uint64_t ring_name_hash(struct bytes name);

#endif
