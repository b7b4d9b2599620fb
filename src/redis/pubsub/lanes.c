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
    uint16_t *slots;           /* owned; of a write with messages */
    uint32_t slot_count, users, types;
    bool is_after_freeze;
    struct hub_sent sent;
};

/* A set whose primary must stay until its messages have arrived. */
struct pin {
    uint64_t set;
    uint64_t serial; /* of the last that was sent */
};

static struct pin *
pins_of(const struct hub *hub, size_t *count)
{
    *count = hub->pins.used / sizeof(struct pin);
    return (struct pin *)(void *)hub->pins.data;
}

static struct pin *
find_pin(const struct hub *hub, uint64_t set)
{
    size_t count;
    struct pin *pins = pins_of(hub, &count);

    for (size_t i = 0; i < count; i++) {
        if (pins[i].set == set) return &pins[i];
    }
    return NULL;
}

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
    mem_free(place->slots);
    mem_free(place);
}

void
lanes_sign(struct item *item, const struct lane_author *author)
{
    item->client = author->generation;
    item->number = author->tenure;
    item->topic =
        bytes_of(author->index, author->has_index ? sizeof(author->index) : 0);
}

static void
send_place(struct hub *hub, struct lane_place *place, struct bytes items)
{
    const struct hub_route route = {.types = place->types};
    struct item item;

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type == ITEM_MESSAGE) lanes_sign(&item, &place->author);
        hub_route_item(hub, &item, &route, &place->sent);
    }
    if (place->author.tenure != 0) {
        struct pin *pin = find_pin(hub, place->lane->set);

        ASSERT(pin != NULL);
        pin->serial = hub->item_serial;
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

/* Return true if a place with messages is not sent. Set 0 stands for all. */
static bool
has_unsent(const struct hub *hub, uint64_t set)
{
    struct dlist *link;

    DLIST_FOR(link, &hub->publishing) {
        const struct lane *lane =
            CONTAINER_OF(link, struct lane_place, in_publishing)->lane;

        if (lane != NULL && (set == 0 || lane->set == set)) return true;
    }
    return false;
}

static struct pin *
find_arrived(const struct hub *hub)
{
    size_t count;
    struct pin *pins = pins_of(hub, &count);

    for (size_t i = 0; i < count; i++) {
        if (!arrival_is_expected(hub, pins[i].serial) &&
            !has_unsent(hub, pins[i].set))
            return &pins[i];
    }
    return NULL;
}

bool
lanes_have_pins(const struct hub *hub)
{
    return hub->has_pins;
}

bool
lanes_may_unpin(struct hub *hub)
{
    bool may_unpin;

    lock_take(&hub->lock);
    may_unpin = find_arrived(hub) != NULL;
    lock_drop(&hub->lock);
    return may_unpin;
}

uint64_t
lanes_unpin(struct hub *hub)
{
    struct pin *pin;
    uint64_t set = 0;
    size_t count;

    lock_take(&hub->lock);
    if ((pin = find_arrived(hub)) != NULL) {
        const struct pin *pins = pins_of(hub, &count);

        set = pin->set;
        *pin = pins[count - 1];
        hub->pins.used -= sizeof(*pin);
        hub->has_pins = count > 1;
    }
    lock_drop(&hub->lock);
    return set;
}

uint64_t
lanes_dropped(const struct hub *hub)
{
    return hub->dropped;
}

bool
lanes_have_messages(struct hub *hub)
{
    bool has_any;

    lock_take(&hub->lock);
    has_any = arrival_is_expected(hub, UINT64_MAX) || has_unsent(hub, 0);
    lock_drop(&hub->lock);
    return has_any;
}

bool
lanes_have_events(struct hub *hub)
{
    struct dlist *link;
    bool has_any;

    lock_take(&hub->lock);
    has_any = !dlist_is_empty(&hub->lanes);
    DLIST_FOR(link, &hub->peers) {
        const struct hub_peer *peer = PEER_OF(link);

        has_any |=
            hub_peer_is_present(peer) && peer->event_end > peer->feed.acked;
    }
    lock_drop(&hub->lock);
    return has_any;
}

bool
lanes_have_slot(struct hub *hub, uint32_t slot)
{
    struct dlist *link;
    bool has_slot = false;

    lock_take(&hub->lock);
    DLIST_FOR(link, &hub->publishing) {
        const struct lane_place *place =
            CONTAINER_OF(link, struct lane_place, in_publishing);

        for (uint32_t i = 0; i < place->slot_count && place->slots[i] <= slot;
             i++)
            has_slot |= place->slots[i] == slot;
    }
    lock_drop(&hub->lock);
    return has_slot;
}

void
lanes_add_messages(struct lane_place *place, struct lane_author author,
                   const uint16_t *slots, uint32_t slot_count)
{
    struct hub *hub = place->hub;

    ASSERT(author.tenure != 0 && slot_count > 0);
    place->slots = mem_must_array(NULL, slot_count, sizeof(*slots));
    memcpy(place->slots, slots, slot_count * sizeof(*slots));
    place->slot_count = slot_count;
    lock_take(&hub->lock);
    place->author = author;
    place->types |= ITEM_BIT(ITEM_MESSAGE);
    dlist_append(&hub->publishing, &place->in_publishing);
    if (find_pin(hub, place->lane->set) == NULL)
        buf_must_add(&hub->pins, &(struct pin){.set = place->lane->set},
                     sizeof(struct pin));
    hub->has_pins = true;
    lock_drop(&hub->lock);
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
