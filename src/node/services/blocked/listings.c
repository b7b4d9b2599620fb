#include "node/services/blocked/listings.h"

bool
listings_share_attempt(const struct listing *listings, uint32_t count,
                       const struct sets *sets)
{
    uint64_t set = sets_id(sets, listings[0].slot);

    if (set == 0 || count > LISTINGS_GROUP_MAX) return false;
    for (uint32_t i = 1; i < count; i++) {
        if (listings[i].starts_attempt ||
            sets_id(sets, listings[i].slot) != set)
            return false;
    }
    return true;
}

uint8_t
listings_choose(struct listing *listings, uint32_t first, uint32_t end,
                const struct sets *sets, bool has_priority)
{
    uint64_t set = sets_id(sets, listings[first].slot);
    struct listing *last = NULL;
    uint8_t asked = 0, watched = 0;
    bool has_skipped = false;

    ASSERT(end - first <= LISTINGS_GROUP_MAX);
    for (uint32_t i = first; i < end; i++) {
        if (listings[i].state != KEY_UNTRIED) continue;
        if (i > first && (set == 0 || listings[i].starts_attempt ||
                          sets_id(sets, listings[i].slot) != set)) {
            has_skipped = has_priority;
            continue;
        }
        if (last != NULL) last->next = (uint8_t)(&listings[i] - last);
        last = &listings[i];
        last->next = 0;
        last->state = has_skipped ? KEY_WATCHED : KEY_ASKED;
        ++*(has_skipped ? &watched : &asked);
    }
    return watched > 0 ? asked : 0;
}

void
listings_group(const struct listing *listings, uint32_t first,
               struct listing_group *group)
{
    group->keys[0] = first;
    for (group->count = 1; listings[first].next != 0; group->count++) {
        first += listings[first].next;
        group->keys[group->count] = first;
    }
}

void
listings_settle(struct listing *listings, const struct listing_group *group,
                enum listing_state asked, enum listing_state watched)
{
    for (uint32_t i = 0; i < group->count; i++) {
        struct listing *listing = &listings[group->keys[i]];

        listing->state =
            (uint8_t)(listing->state == KEY_ASKED ? asked : watched);
    }
}

uint32_t
listings_find(const struct listing *listings, uint32_t first, uint32_t end,
              enum listing_state state)
{
    while (first < end && listings[first].state != state)
        first++;
    return first;
}
