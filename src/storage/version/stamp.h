/*
 * stamp.h - the version of one write: 64 bits, unique, totally ordered.
 *
 *   63                      22 21        12 11         0
 *   | milliseconds since 2020 |  counter   | node number |
 *
 * A stamp is a hybrid logical clock reading (Kulkarni et al. 2014) with the
 * minter's number in it, so it is also a dot. Stamps are minted per slot:
 * a new one is larger than every one the slot has seen. 0 is "never".
 */
#ifndef STORAGE_VERSION_STAMP_H
#define STORAGE_VERSION_STAMP_H

#include "base/base.h"

#define STAMP_EPOCH_MS INT64_C(1577836800000) /* 2020-01-01T00:00:00Z */
/* A peer's time ends in 2088. A year later, records refuse its stamps. */
#define STAMP_WALL_MS_MAX (STAMP_EPOCH_MS + (INT64_C(63) << 35))

enum {
    STAMP_NODE_BITS = 12,
    STAMP_COUNTER_BITS = 10,
    STAMP_MS_SHIFT = STAMP_NODE_BITS + STAMP_COUNTER_BITS,
    STAMP_NODE_MAX = (1 << STAMP_NODE_BITS) - 1
};

struct stamp {
    uint64_t bits;
};

#define STAMP_NEVER ((struct stamp){0})

/* Milliseconds (Unix time) when the stamp was minted, as its minter's clock
 * or a clock it had heard of had it. */
static inline int64_t
stamp_wall_ms(struct stamp stamp)
{
    return (int64_t)(stamp.bits >> STAMP_MS_SHIFT) + STAMP_EPOCH_MS;
}

static inline uint32_t
stamp_node(struct stamp stamp)
{
    return (uint32_t)(stamp.bits & STAMP_NODE_MAX);
}

/*
 * The next stamp after `last` at `wall_ms` by `node`: wall time if that is
 * ahead, else one tick (of the counter, carrying into the milliseconds) after
 * `last`. Wall times before 2020 count as 2020.
 */
static inline struct stamp
stamp_next(struct stamp last, int64_t wall_ms, uint32_t node)
{
    uint64_t ms =
        wall_ms > STAMP_EPOCH_MS ? (uint64_t)(wall_ms - STAMP_EPOCH_MS) : 0;
    uint64_t wall = ms << STAMP_COUNTER_BITS;
    uint64_t after = (last.bits >> STAMP_NODE_BITS) + 1;
    uint64_t tick = wall > after ? wall : after;

    return (struct stamp){tick << STAMP_NODE_BITS | node};
}

/* With ordered replication, an odd counter marks a provisional write. */
static inline bool
stamp_is_provisional(struct stamp stamp)
{
    return stamp.bits >> STAMP_NODE_BITS & 1;
}

/* A counter that ends in binary 11 marks a provisional write that is numbered:
 * it runs again if its entry is lost. Up to 0.7, any provisional write could
 * have such a counter. */
static inline bool
stamp_is_numbered(struct stamp stamp)
{
    return (stamp.bits >> STAMP_NODE_BITS & 3) == 3;
}

/* Return true if it is numbered and later than `after`, unless that is 0. */
static inline bool
stamp_is_withheld(struct stamp stamp, struct stamp after)
{
    return after.bits != 0 && stamp.bits > after.bits &&
           stamp_is_numbered(stamp);
}

/* Return the first stamp from this one on that is ordered, or else provisional
 * but not numbered. */
static inline struct stamp
stamp_marked(struct stamp stamp, bool is_provisional)
{
    uint64_t tick = stamp.bits >> STAMP_NODE_BITS;

    stamp.bits += (is_provisional ? (1 - tick) & 3 : tick & 1)
                  << STAMP_NODE_BITS;
    return stamp;
}

/* Return the first numbered stamp from this one on. */
static inline struct stamp
stamp_numbered(struct stamp stamp)
{
    stamp.bits |= UINT64_C(3) << STAMP_NODE_BITS;
    return stamp;
}

#endif
