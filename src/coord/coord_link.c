/*
 * Per-link state. coord_link_pick() uses rendezvous hashing.
 */
#include "coord/coord_link.h"

#include "base/hash.h"
#include "cluster/replication/host/access.h"
#include "coord/state.h"

void
coord_link_attach(struct coord *coord, struct link *link, uint32_t number)
{
    struct coord_link *to = mem_must_zero(sizeof(*to));

    ASSERT(link->coord_data == NULL);
    to->number = number;
    to->link = link;
    to->next = coord->links;
    if (to->next != NULL) to->next->prev = to;
    coord->links = to;
    link->coord_data = to;
}

void
coord_link_detach(struct coord *coord, struct link *link)
{
    struct coord_link *to = coord_link_of(link);

    if (to->next != NULL) to->next->prev = to->prev;
    if (to->prev != NULL) to->prev->next = to->next;
    if (to->prev == NULL) coord->links = to->next;
    mem_free(to);
    link->coord_data = NULL;
}

bool
coord_link_is_usable(const struct coord *coord, uint32_t number)
{
    if (number == coord->view->self) return true;
    return (ring_view_health(coord->view, number) & PEER_REACHABLE) &&
           coord_link_to(coord, number) != NULL;
}

bool
coord_link_probe(struct coord *coord, struct link *link, int64_t since_ms)
{
    if (link_confirm(link, since_ms, coord_now(coord), coord_wall(coord)))
        return true;
    coord->effects.wake(coord->effects.self, link);
    return false;
}

bool
coord_link_confirm(struct coord *coord, uint32_t number)
{
    struct link *link = coord_link_to(coord, number);

    return link != NULL && coord_link_is_usable(coord, number) &&
           coord_link_probe(coord, link, atomic_load(&coord->view->missed_ms));
}

bool
coord_link_is_backlogged(const struct link *link)
{
    return link != NULL &&
           link_unsent(link) + coord_link_of(link)->owed > BACKLOG_BYTES;
}

/* Return the entry of the peer's data centre. Return NULL if that is this
 * node's own or unknown, or if the table is full. */
static struct dc_distance *
distance_to(struct coord *coord, uint32_t number)
{
    uint64_t dc = ring_view_dc(coord->view, number);
    uint32_t i;

    if (dc == 0 || dc == ring_view_dc(coord->view, coord->view->self))
        return NULL;
    for (i = 0; i < ARRAY_LEN(coord->distances); i++) {
        struct dc_distance *distance = &coord->distances[i];

        if (distance->dc == 0) distance->dc = dc;
        if (distance->dc == dc) return distance;
    }
    return NULL;
}

int64_t
coord_link_farthest_ms(struct coord *coord)
{
    const struct coord_link *to;
    int64_t most_ms = 0;

    for (to = coord->links; to != NULL; to = to->next) {
        struct dc_distance *distance = distance_to(coord, to->number);
        int64_t ms = to->link->round_trip_ms;

        if (distance != NULL && ms > 0 &&
            (distance->round_trip_ms == 0 || ms < distance->round_trip_ms))
            distance->round_trip_ms = ms;
    }
    for (to = coord->links; to != NULL; to = to->next) {
        const struct dc_distance *distance = distance_to(coord, to->number);

        if (distance != NULL && distance->round_trip_ms > most_ms)
            most_ms = distance->round_trip_ms;
    }
    return most_ms;
}

static bool
is_answering(const struct coord *coord, const struct coord_link *link)
{
    return coord_link_to(coord, link->number) == link->link &&
           link_silence_ms(link->link, coord_now(coord)) <
               LINK_SILENT_MS + link->link->grace_ms &&
           link_unsent(link->link) <= BACKLOG_BYTES &&
           link->loading_until_ms <= coord_now(coord);
}

/* Return 0 for a peer in this data centre, and the most for one in another.
 * Until gossip tells where a peer is, its round trip must do. */
static int64_t
remoteness(const struct coord *coord, const struct coord_link *link)
{
    uint64_t own = ring_view_dc(coord->view, coord->view->self);
    uint64_t dc = ring_view_dc(coord->view, link->number);
    int64_t ms = link->link->round_trip_ms;

    if (own != 0 && dc != 0) return dc == own ? 0 : INT64_MAX;
    return ms != 0 ? ms : INT64_MAX - 1;
}

uint32_t
coord_link_pick(const struct coord *coord, uint32_t slot)
{
    uint32_t best = RING_NOBODY;
    const struct coord_link *link;
    int64_t nearest = INT64_MAX;
    uint64_t most = 0;

    for (link = coord->links; link != NULL; link = link->next) {
        uint64_t rank = hash_mix(slot + 1, link->number);
        int64_t far = remoteness(coord, link);

        if (far > nearest || (far == nearest && rank < most) ||
            !is_answering(coord, link))
            continue;
        best = link->number;
        nearest = far;
        most = rank;
    }
    return best;
}

uint32_t
coord_link_relay(const struct coord *coord, const struct set_route *route,
                 uint32_t turn)
{
    const struct ring_set *set = &route->set;
    uint32_t relay = RING_NOBODY;
    bool is_partitioned = false;

    for (uint32_t i = 0; i < set->member_count; i++) {
        uint32_t number = set->members[(turn + i) % set->member_count];

        if (!coord_link_is_usable(coord, number)) {
            is_partitioned = true;
        } else if (number != coord_self(coord) && number != route->cut_off) {
            relay = number;
        }
    }
    return is_partitioned ? relay : RING_NOBODY;
}
