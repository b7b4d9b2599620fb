/*
 * Each key is placed by itself; the command has one place if they all agree.
 */
#include "coord/route.h"

#include "command/span.h"
#include "coord/coord_link.h"
#include "coord/hedge.h"
#include "coord/op.h"
#include "coord/ordering.h"
#include "coord/outcome.h"
#include "coord/primary_reads.h"
#include "coord/quorum.h"
#include "coord/scope.h"
#include "coord/state.h"
#include "sets/sets.h"

enum { ACTING_AFTER_MS = 100 }; /* without an owner, before a stand-in acts */

bool
route_may_pass_on(const struct coord *coord)
{
    return coord->asker.hops < HOPS_QUICK ||
           coord_now(coord) >= coord->asker.rested_ms;
}

bool
route_is_for_primary(const struct coord *coord, uint32_t slot)
{
    return primary_reads_forbid(coord, slot, coord->replica->self) &&
           coord->asker.hops < HOPS_QUICK;
}

uint32_t
route_primary(const struct coord *coord, uint32_t slot)
{
    if (coord_is_ordered(coord)) return sets_primary(coord->ordered.sets, slot);
    return replica_primary(coord->replica,
                           ring_map_list(replica_map(coord->replica), slot));
}

bool
route_are_together(const struct coord *coord, uint32_t slot, uint32_t other)
{
    const struct ring_map *map = replica_map(coord->replica);
    const struct sets *sets = coord->ordered.sets;

    if (sets != NULL) return sets_id(sets, slot) == sets_id(sets, other);
    return ring_list_same_owners(ring_map_list(map, slot),
                                 ring_map_list(map, other));
}

bool
route_has_one_list(const struct coord *coord, const struct store_key *keys,
                   uint32_t count)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i;

    for (i = 1; map != NULL && i < count; i++) {
        if (!route_are_together(coord, keys[0].slot, keys[i].slot))
            return false;
    }
    return true;
}

bool
route_avoids_loans(const struct coord *coord, const struct store_key *keys,
                   uint32_t count)
{
    const struct replica *replica = coord->replica;
    const struct ring_map *map = replica_map(replica);
    const struct ring_list *first;
    uint32_t primary, i;

    if (LIKELY(atomic_load(&replica->scope) <= SCOPE_ALL) || map == NULL ||
        count < 2 || coord_is_ordered(coord))
        return false;
    first = ring_map_list(map, keys[0].slot);
    if (replica_each_total(coord->replica, first, 1) < 2)
        return false; /* one data centre */
    primary = replica_primary(replica, first);
    for (i = 1; i < count; i++) {
        if (replica_primary(replica, ring_map_list(map, keys[i].slot)) !=
            primary)
            return true;
    }
    return false;
}

uint32_t
route_home(const struct coord *coord, const struct cmd_call *call)
{
    const struct replica *replica = coord->replica;
    uint32_t count, number;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (coord_is_alone(coord) || coord_is_ordered(coord) ||
        coord->asker.client == NULL ||
        !(replica_health(replica, replica->self) & PEER_AWAY))
        return RING_NOBODY;
    number =
        replica_primary(replica, ring_map_list(replica_map(replica),
                                               count > 0 ? keys[0].slot : 0));
    if (number == RING_NOBODY || (replica_health(replica, number) & PEER_AWAY))
        return RING_NOBODY;
    return coord_link_is_usable(coord, number) ? number : RING_NOBODY;
}

static bool
is_settled(const struct coord *coord, uint32_t slot)
{
    bool is;

    store_lock(coord->store, slot);
    is = replica_is_settled(coord->replica, slot);
    store_unlock(coord->store, slot);
    return is;
}

/* In a set, only the primary is certain to have all acknowledged writes. */
bool
route_has_whole_slot(const struct coord *coord, uint32_t slot)
{
    if (coord_is_ordered(coord))
        return route_primary(coord, slot) == coord_self(coord);
    return ring_list_owns(ring_map_list(replica_map(coord->replica), slot),
                          coord_self(coord)) &&
           is_settled(coord, slot);
}

static struct pace *
pace_of(const struct coord *coord, uint32_t number)
{
    struct link *link = coord_link_to(coord, number);

    return &coord_link_of(link)->requests;
}

/* Choose another owner to read at: the primary, or with is_any a much quicker
 * one. */
static uint32_t
reader(const struct coord *coord, const struct ring_list *list, bool is_any)
{
    uint32_t best = replica_primary(coord->replica, list), best_ms, ms, i;

    if (best == coord->replica->self ||
        (best != RING_NOBODY && !coord_link_is_usable(coord, best))) {
        best = RING_NOBODY;
    }
    if (best != RING_NOBODY && !is_any) return best;
    best_ms = best != RING_NOBODY ? hedge_late_ms(coord, pace_of(coord, best))
                                  : UINT32_MAX;
    for (i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];

        if (number == coord->replica->self || number == best ||
            !coord_link_is_usable(coord, number)) {
            continue;
        }
        ms = hedge_late_ms(coord, pace_of(coord, number));
        if (best != RING_NOBODY && 2 * ms >= best_ms) continue;
        best = number;
        best_ms = ms;
    }
    return best;
}

/* Choose another owner of this data centre, preferably the primary. Return
 * RING_NOBODY for a forwarded read, which unsettled owners could pass in a
 * loop. */
static uint32_t
local_reader(const struct coord *coord, const struct ring_list *list)
{
    uint32_t primary = replica_primary(coord->replica, list),
             best = RING_NOBODY, i;

    for (i = 0; i < list->count && coord->asker.hops == 0; i++) {
        uint32_t number = list->owners[i];

        if (number == coord->replica->self || !scope_is_local(coord, number) ||
            !coord_link_is_usable(coord, number) ||
            (replica_health(coord->replica, number) & PEER_RETURNING)) {
            continue;
        }
        if (best == RING_NOBODY || number == primary) best = number;
    }
    return best;
}

/* Return true if all owners would give the same answer: nothing is ahead of the
 * read, and R + W > N. */
static bool
may_be_any(const struct coord *coord, struct quorum quorum,
           const struct ring_list *list, enum order order)
{
    if (order != ORDER_FREE || coord->asker.link != NULL) return false;
    return replica_cut(quorum.r, list) + replica_cut(quorum.w, list) >
           list->count;
}

static struct place
place_read(struct coord *coord, const struct cmd_call *call,
           const struct ring_list *list, uint32_t slot)
{
    uint32_t self = coord->replica->self, primary, number;
    enum order order = ordering_of(coord, slot, false);
    struct quorum quorum;
    bool is_any;

    if (order == ORDER_WAIT) return (struct place){.kind = PLACE_BEHIND};
    if (order == ORDER_BEHIND || route_is_for_primary(coord, slot) ||
        (coord->op != NULL && op_has(coord->op, OP_READ_AT_PRIMARY) &&
         route_may_pass_on(coord))) {
        primary = ordering_writer(coord, list, slot);
        if (primary == self)
            return (struct place){.kind = PLACE_HERE, .number = self};
        if (primary != RING_NOBODY && coord_link_is_usable(coord, primary))
            return (struct place){.kind = PLACE_THERE, .number = primary};
    }
    if (ring_list_owns(list, self) && is_settled(coord, slot) &&
        !(coord->op != NULL && op_has(coord->op, OP_READ_ELSEWHERE))) {
        return (struct place){.kind = PLACE_HERE, .number = self};
    }
    if (!route_may_pass_on(coord)) return (struct place){.kind = PLACE_NOWHERE};
    quorum = quorum_of_call(coord, call);
    is_any = may_be_any(coord, quorum, list, order);
    number =
        quorum.scope == SCOPE_LOCAL ? local_reader(coord, list) : RING_NOBODY;
    if (number == RING_NOBODY) number = reader(coord, list, is_any);
    if (number == RING_NOBODY) return (struct place){.kind = PLACE_NOWHERE};
    return (struct place){
        .kind = PLACE_THERE, .number = number, .may_hedge = is_any};
}

static struct place
place_write(struct coord *coord, const struct ring_list *list, uint32_t slot)
{
    uint32_t number = ordering_writer(coord, list, slot);

    if (ordering_of(coord, slot, true) == ORDER_WAIT)
        return (struct place){.kind = PLACE_BEHIND};
    if (number == coord->replica->self)
        return (struct place){.kind = PLACE_HERE, .number = number};
    if (number == RING_NOBODY || !coord_link_is_usable(coord, number) ||
        !route_may_pass_on(coord)) {
        return (struct place){.kind = PLACE_NOWHERE};
    }
    /* the primary's link is backlogged */
    if (number != coord->replica->self &&
        link_unsent(coord_link_to(coord, number)) > COPIES_UNSENT_MOST)
        return (struct place){.kind = PLACE_BEHIND};
    return (struct place){.kind = PLACE_THERE, .number = number};
}

static bool
may_act(const struct cmd_call *call, struct quorum quorum,
        const struct ring_list *list)
{
    if (quorum.mode == MODE_STRICT || quorum.scope == SCOPE_EACH) return false;
    if (!(call->spec->flags & CMD_WRITE))
        return call->spec->key_shape == CMD_KEYS_ONE &&
               replica_cut(quorum.r, list) == 1;
    return quorum_needs_no_copy(call);
}

/* Return the stand-in that may run the call because no owner has been reachable
 * for a while, or RING_NOBODY. */
static uint32_t
acting_node(const struct coord *coord, const struct cmd_call *call,
            uint32_t slot)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    int64_t since_ms = coord->asker.deadline_ms - coord->timeout_ms;
    /* its links to live owners may still be opening, or closing already */
    bool is_returning = (replica_health(coord->replica, coord->replica->self) &
                         PEER_RETURNING) != 0;
    uint16_t fit[RING_OWNERS_MAX];
    struct quorum quorum;
    uint32_t i, count;

    if (!route_may_pass_on(coord)) return RING_NOBODY;
    if (quorum_survivors(coord, list->owners, list->count) > 0 &&
        (coord->op == NULL || is_returning ||
         coord_now(coord) - since_ms < ACTING_AFTER_MS)) {
        return RING_NOBODY;
    }
    quorum = quorum_of_call(coord, call);
    if (!may_act(call, quorum, list)) return RING_NOBODY;
    for (i = 0; i < list->count; i++) {
        if (replica_health(coord->replica, list->owners[i]) & PEER_REACHABLE)
            return RING_NOBODY;
    }
    count = quorum_standins(coord, slot, fit, ARRAY_LEN(fit));
    if ((call->spec->flags & CMD_WRITE) &&
        count < replica_cut(quorum.w, list)) {
        return RING_NOBODY;
    }
    return count > 0 ? fit[0] : RING_NOBODY;
}

static struct place
place_acting(const struct coord *coord, const struct cmd_call *call,
             uint32_t slot, bool is_write)
{
    uint32_t number = acting_node(coord, call, slot);

    if (number == RING_NOBODY ||
        ordering_of(coord, slot, is_write) == ORDER_WAIT)
        return (struct place){.kind = PLACE_NOWHERE};
    return (struct place){.kind = number == coord->replica->self ? PLACE_ACTING
                                                                 : PLACE_THERE,
                          .number = number,
                          .is_standin = true};
}

static struct place
place_without_map(struct coord *coord, const struct cmd_call *call,
                  bool is_write)
{
    uint32_t count, number, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++) {
        if (ordering_is_behind_any(coord, keys[i].slot, is_write))
            return (struct place){.kind = PLACE_BEHIND};
    }
    number = coord_link_pick(coord, count > 0 ? keys[0].slot : 0);
    if (number == RING_NOBODY) return (struct place){.kind = PLACE_NOWHERE};
    return (struct place){.kind = PLACE_THERE, .number = number};
}

/* A stand-in takes the copies for one owner list, so an MSET or DEL that relies
 * on stand-ins is split into single keys. */
static bool
needs_standins(const struct coord *coord, const struct cmd_call *call,
               uint32_t slot)
{
    return call->spec->key_shape == CMD_KEYS_MANY &&
           quorum_needs_no_copy(call) && quorum_lacks_owners(coord, slot) &&
           quorum_of_call(coord, call).mode != MODE_STRICT;
}

static bool
needs_one_list(const struct coord *coord, const struct cmd_call *call)
{
    return span_may_move(call->spec) &&
           !atomic_load(&coord->env->shared->lacks_collections);
}

struct place
route_place(struct coord *coord, const struct cmd_call *call, bool is_write)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct place place = {.kind = PLACE_HERE, .number = coord->replica->self},
                 other;
    const struct ring_list *first = NULL;
    const struct store_key *keys;
    uint32_t count, i;

    if (UNLIKELY(map == NULL)) return place_without_map(coord, call, is_write);
    keys = cmd_located_keys(call, &count);
    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, keys[i].slot);

        if (i > 0 && keys[i].slot == keys[i - 1].slot) continue;
        other = is_write ? place_write(coord, list, keys[i].slot)
                         : place_read(coord, call, list, keys[i].slot);
        if (UNLIKELY(other.kind == PLACE_BEHIND)) return other;
        if (UNLIKELY(other.kind == PLACE_NOWHERE)) {
            other = place_acting(coord, call, keys[i].slot, is_write);
            if (count > 1 && other.is_standin) other.kind = PLACE_PARTS;
            return other;
        }
        other.is_standin = other.kind == PLACE_HERE &&
                           needs_standins(coord, call, keys[i].slot);
        if (i == 0) {
            place = other;
            first = list;
            continue;
        }
        place.may_hedge &= other.may_hedge;
        place.is_standin |= other.is_standin;
        if (other.number != place.number ||
            ((!is_write || place.is_standin || needs_one_list(coord, call)) &&
             !ring_list_same_owners(list, first))) {
            return (struct place){.kind = PLACE_PARTS};
        }
    }
    return place;
}

struct outcome
route_wait_behind(struct coord *coord, struct cmd_call *call)
{
    if (!op_keep_call(coord, call))
        return outcome_of(coord->op, OUTCOME_FAILED);
    op_note_slots(coord->op, call);
    return outcome_wait(coord->op, RETRY_MS);
}

struct outcome
route_wait(struct coord *coord, struct cmd_call *call)
{
    if (quorum_is_lost(coord, call))
        return outcome_of(op_for_call(coord, call), OUTCOME_FAILED);
    coord_wake_keeper(coord);
    return route_wait_behind(coord, call);
}
