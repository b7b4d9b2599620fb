#include "node/blocked/listings.h"

void
listings_choose(struct listing *listings, uint32_t first, uint32_t end,
                const struct sets *sets, struct listing_group *group)
{
    uint64_t set = sets_id(sets, listings[first].slot);
    enum listing_state state = KEY_ASKED;

    ASSERT(end - first <= LISTINGS_GROUP_MAX);
    group->count = group->takes = 0;
    for (uint32_t i = first; i < end; i++) {
        if (listings[i].state == KEY_TRIED) continue;
        if (i > first && (set == 0 || sets_id(sets, listings[i].slot) != set)) {
            state = KEY_WATCHED;
            continue;
        }
        listings[i].state = (uint8_t)state;
        group->keys[group->count++] = i;
        if (state == KEY_ASKED) group->takes++;
    }
}

void
listings_settle(struct listing *listings, uint32_t first, uint32_t end,
                bool has_more)
{
    for (uint32_t i = first; i < end; i++) {
        if (listings[i].state == KEY_WATCHED && has_more) {
            listings[i].state = KEY_UNTRIED;
        } else if (listings[i].state != KEY_UNTRIED) {
            listings[i].state = KEY_TRIED;
        }
    }
}
