// A place in the log of one replica set.
#ifndef STORAGE_VERSION_POSITION_H
#define STORAGE_VERSION_POSITION_H

#include <stdint.h>

// No two primaries share a tenure (leader term), so a position names one entry
// and everything before it. Indexes start at 1 and continue across tenures.
// Zero is the empty log.
struct position {
    uint64_t tenure;
    uint64_t index;
};

static inline bool
position_equal(struct position a, struct position b)
{
    return a.tenure == b.tenure && a.index == b.index;
}

static inline bool
position_less(struct position a, struct position b)
{
    return a.tenure != b.tenure ? a.tenure < b.tenure : a.index < b.index;
}

static inline struct position
position_max(struct position a, struct position b)
{
    return position_less(a, b) ? b : a;
}

#endif
