/*
 * listings.h - the keys of a blocked command, and which of them share an
 * attempt.
 *
 * An attempt has the first key that its pass has yet to try, and the later ones
 * in that replica set. It may take from those that no other untried key
 * precedes, and only watches the rest. So a pass over empty keys needs one
 * attempt for each set, and keys keep their priority. Streams have none, so all
 * their keys are asked.
 */
#ifndef NODE_SERVICES_BLOCKED_LISTINGS_H
#define NODE_SERVICES_BLOCKED_LISTINGS_H

#include "cluster/replication/host/sets.h"

enum { LISTINGS_GROUP_MAX = UINT8_MAX };

enum listing_state { KEY_UNTRIED, KEY_TRIED, KEY_ASKED, KEY_WATCHED };

/* Where the client is registered for one key. */
struct listing {
    uint64_t ticket; /* 0: none yet */
    uint16_t node;
    uint16_t slot; /* when the command arrived */
    uint8_t state; /* enum listing_state, in the current pass */
    uint8_t next;  /* distance to the next key of its attempt; 0: none */
    bool is_listed;
    bool starts_attempt; /* it shares none with an earlier key */
};

struct listing_group {
    uint32_t keys[LISTINGS_GROUP_MAX];
    uint8_t count;
};

/* Return true if the first `count` keys fit in one attempt. */
bool listings_share_attempt(const struct listing *listings, uint32_t count,
                            const struct sets *sets);
/* Choose the keys of an attempt among those from `first` to before `end`, at
 * most LISTINGS_GROUP_MAX. Return its `takes` (command/attempt.h). */
uint8_t listings_choose(struct listing *listings, uint32_t first, uint32_t end,
                        const struct sets *sets, bool has_priority);
/* Get the keys that were chosen with `first`. */
void listings_group(const struct listing *listings, uint32_t first,
                    struct listing_group *group);
/* Give the asked and the watched keys of an attempt their next states. */
void listings_settle(struct listing *listings,
                     const struct listing_group *group,
                     enum listing_state asked, enum listing_state watched);
/* Return the first key in that state, or `end`. */
uint32_t listings_find(const struct listing *listings, uint32_t first,
                       uint32_t end, enum listing_state state);

#endif
