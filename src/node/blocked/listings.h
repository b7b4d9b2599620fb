/*
 * listings.h - the keys of a blocked command, and which of them share an
 * attempt.
 *
 * An attempt has the first key that its pass has yet to try, and the later ones
 * in that replica set. It may take from those that no other untried key
 * precedes, and only watches the rest. So a pass over empty keys needs one
 * attempt for each set, and keys keep their priority.
 */
#ifndef NODE_BLOCKED_LISTINGS_H
#define NODE_BLOCKED_LISTINGS_H

#include "replication/host/sets.h"

enum { LISTINGS_GROUP_MAX = UINT8_MAX };

enum listing_state { KEY_UNTRIED, KEY_TRIED, KEY_ASKED, KEY_WATCHED };

/* Where the client is registered for one key. */
struct listing {
    uint64_t ticket; /* 0: none yet */
    uint16_t node;
    uint16_t slot; /* when the command arrived */
    uint8_t state; /* enum listing_state, in the current pass */
    bool is_listed;
};

struct listing_group {
    uint32_t keys[LISTINGS_GROUP_MAX];
    uint8_t count;
    uint8_t takes; /* the first so many are KEY_ASKED */
};

/* Choose the keys of an attempt among those from `first` to before `end`, at
 * most LISTINGS_GROUP_MAX. */
void listings_choose(struct listing *listings, uint32_t first, uint32_t end,
                     const struct sets *sets, struct listing_group *group);
/* That attempt took nothing. `has_more`: a watched key was not empty. */
void listings_settle(struct listing *listings, uint32_t first, uint32_t end,
                     bool has_more);

#endif
