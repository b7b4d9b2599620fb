/*
 * A lane exists while it has places, and its first place is never filled. The
 * hold of waking.c suspends both rules.
 */
#include "redis/pubsub/lanes.h"

#include "base/err.h"
#include "base/memory.h"
#include "redis/pubsub/hub_state.h"

struct lane {
    struct dlist in_hub, places;
    uint64_t set;
};

struct lane_place {
    struct hub *hub;
    struct lane *lane; /* NULL: it has been sent */
    struct dlist in_lane, in_publishing;
    struct lane_author author; /* zero: it has no messages */
    struct buf items;          /* not empty: it is filled */
    uint32_t users, types;
    bool is_after_freeze;
    struct hub_sent sent;
};

static struct lane *
find_lane(const struct hub *hub, uint64_t set)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->lanes) {
        struct lane *lane = CONTAINER_OF(link, struct lane, in_hub);

        if (lane->set == set) return lane;
    }
    return NULL;
}

struct lane_place *
lanes_reserve(struct hub *hub, uint64_t set)
{
    struct lane_place *place = mem_must(sizeof(*place));

    *place = (struct lane_place){
        .hub = hub, .users = 1, .types = ITEM_BIT(ITEM_EVENT)};
    lock_take(&hub->lock);
    place->is_after_freeze = hub->waking.is_on;
    if ((place->lane = find_lane(hub, set)) == NULL) {
        place->lane = mem_must(sizeof(*place->lane));
        place->lane->set = set;
        dlist_init(&place->lane->places);
        dlist_append(&hub->lanes, &place->lane->in_hub);
    }
    dlist_append(&place->lane->places, &place->in_lane);
    lock_drop(&hub->lock);
    return place;
}

static void
free_if_unused(struct lane_place *place)
{
    if (place->users > 0 || place->lane != NULL) return;
    if (place->author.tenure != 0) dlist_remove(&place->in_publishing);
    mem_free(place);
}

static void
send_place(struct hub *hub, struct lane_place *place, struct bytes items)
{
    const struct hub_route route = {.types = place->types};
    struct item item;

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type == ITEM_MESSAGE) {
            item.client = place->author.generation;
            item.number = place->author.tenure;
        }
        hub_route_item(hub, &item, &route, &place->sent);
    }
    dlist_remove(&place->in_lane);
    place->lane = NULL;
    if (place->users > 1 || place->items.used > 0) arrival_wake(hub);
}

static void
advance(struct hub *hub, struct lane *lane)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &lane->places) {
        struct lane_place *place =
            CONTAINER_OF(link, struct lane_place, in_lane);

        if (place->items.used == 0) return;
        send_place(hub, place, buf_bytes(&place->items));
        hub->lane_bytes -= sizeof(*place) + place->items.room;
        buf_deinit(&place->items);
        free_if_unused(place);
    }
    dlist_remove(&lane->in_hub);
    mem_free(lane);
}

void
lanes_advance_all(struct hub *hub)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &hub->lanes)
        advance(hub, CONTAINER_OF(link, struct lane, in_hub));
}

void
lanes_fill(struct lane_place *place, struct bytes items)
{
    struct hub *hub = place->hub;
    struct lane *lane;

    lock_take(&hub->lock);
    lane = place->lane;
    ASSERT(lane != NULL && place->items.used == 0);
    if (UNLIKELY(hub->waking.is_on) && items.size > 0) hub_open_feeds(hub);
    if (lane->places.next == &place->in_lane && !hub->waking.is_on) {
        send_place(hub, place, items);
        advance(hub, lane);
    } else if (items.size > 0 && hub->lane_bytes <= HUB_HARD_BYTES &&
               buf_add(&place->items, items.data, items.size) == ERR_OK) {
        hub->lane_bytes += sizeof(*place) + place->items.room;
    } else {
        hub->dropped += items.size > 0;
        hub_route_dropped(hub, items, place->types);
        send_place(hub, place, BYTES_LIT(""));
    }
    lock_drop(&hub->lock);
}

void
lanes_abandon(struct lane_place *place, struct bytes items)
{
    lock_take(&place->hub->lock);
    /* After a freeze, the successor has run the write again. If it has the
     * entry after all, it sends GAP_INHERITED. */
    if (!place->is_after_freeze)
        hub_route_dropped(place->hub, items, place->types);
    lock_drop(&place->hub->lock);
    lanes_fill(place, BYTES_LIT(""));
}

void
lanes_leave(struct lane_place *place)
{
    struct hub *hub = place->hub;

    lock_take(&hub->lock);
    place->users--;
    ASSERT(place->users > 0 || place->lane == NULL || place->items.used > 0);
    free_if_unused(place);
    lock_drop(&hub->lock);
}

void
lanes_send(struct hub *hub, uint64_t set, struct bytes events)
{
    struct lane_place *place = lanes_reserve(hub, set);

    lanes_fill(place, events);
    lanes_leave(place);
}

bool
lanes_carry_messages(const struct hub *hub)
{
    return !hub->has_far_peer;
}

void
lanes_pause(struct hub *hub, bool is_paused)
{
    hub->is_paused = is_paused;
}

bool
lanes_are_paused(const struct hub *hub)
{
    return hub->is_paused;
}

bool
lanes_admit(struct hub *hub, int64_t now_ms)
{
    if (atomic_load(&hub->signals->is_synced) ||
        (!hub->lacks_subscribers && now_ms >= hub->unheard_until_ms))
        return !hub->is_paused;
    hub_activate(hub);
    return false;
}

bool
lanes_admit_events(struct hub *hub, int64_t now_ms)
{
    if (LIKELY(now_ms >= hub->started_until_ms) || !hub_has_events(hub) ||
        atomic_load(&hub->signals->is_synced))
        return true;
    hub_activate(hub);
    return false;
}

uint64_t
lanes_pinned_set(const struct hub *hub)
{
    return hub->pinned_set;
}

void
lanes_note_pin(struct hub *hub, uint64_t set)
{
    hub->pinned_set = set;
}

uint64_t
lanes_dropped(const struct hub *hub)
{
    return hub->dropped;
}

bool
lanes_have_messages(struct hub *hub)
{
    struct dlist *link;
    bool has_any;

    lock_take(&hub->lock);
    has_any = arrival_is_expected(hub);
    DLIST_FOR(link, &hub->publishing) {
        if (has_any) break;
        has_any =
            CONTAINER_OF(link, struct lane_place, in_publishing)->lane != NULL;
    }
    lock_drop(&hub->lock);
    return has_any;
}

void
lanes_add_messages(struct lane_place *place, struct lane_author author)
{
    ASSERT(author.tenure != 0);
    lock_take(&place->hub->lock);
    place->author = author;
    place->types |= ITEM_BIT(ITEM_MESSAGE);
    dlist_append(&place->hub->publishing, &place->in_publishing);
    lock_drop(&place->hub->lock);
}

struct lane_place *
lanes_join(struct hub *hub, uint64_t request)
{
    struct lane_place *found = NULL;
    struct dlist *link;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->publishing) {
        struct lane_place *place =
            CONTAINER_OF(link, struct lane_place, in_publishing);

        if (place->author.request == request) found = place;
    }
    if (found != NULL) found->users++;
    lock_drop(&hub->lock);
    return found;
}

bool
lanes_has_sent(struct lane_place *place, uint32_t worker,
               struct hub_receipt *receipt)
{
    struct hub *hub = place->hub;
    bool is_sent, was_congested;

    lock_take(&hub->lock);
    is_sent = place->lane == NULL;
    was_congested = place->sent.is_congested;
    *receipt = place->sent.receipt;
    if (!is_sent || was_congested) hub->awaiting |= UINT64_C(1) << worker;
    lock_drop(&hub->lock);
    return is_sent && !(was_congested && hub_is_congested(hub));
}

uint64_t
lanes_progress(const struct hub *hub)
{
    return hub->progress;
}

bool
hub_is_congested(struct hub *hub)
{
    struct dlist *link;
    bool is_congested;

    lock_take(&hub->lock);
    is_congested =
        hub_route_has_full_queue(hub) || hub->lane_bytes > HUB_SOFT_BYTES;
    DLIST_FOR(link, &hub->peers)
        is_congested |= hub_route_is_congested(PEER_OF(link));
    lock_drop(&hub->lock);
    return is_congested;
}

void
hub_activate(struct hub *hub)
{
    lock_take(&hub->lock);
    hub_open_feeds(hub);
    lock_drop(&hub->lock);
}
