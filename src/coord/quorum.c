/*
 * "Can reach" asks about open links and decides whether a write runs now. "Is
 * lost" asks the failure detector and decides whether it is worth waiting.
 */
#include "coord/quorum.h"

#include "coord/coord_link.h"
#include "coord/scope.h"
#include "coord/state.h"

enum { UNFILLABLE_MS = 1000 }; /* then the survivors are asked again first */

/* ---- what is needed ---- */

static struct quorum
ring_quorum(const struct replica *replica)
{
    return (struct quorum){
        .r = (uint8_t)atomic_load_explicit(&replica->read_quorum,
                                           memory_order_relaxed),
        .w = (uint8_t)atomic_load_explicit(&replica->write_quorum,
                                           memory_order_relaxed),
        .mode = atomic_load_explicit(&replica->is_strict, memory_order_relaxed)
                    ? MODE_STRICT
                    : MODE_SLOPPY,
        .scope = atomic_load_explicit(&replica->scope, memory_order_relaxed),
    };
}

/* Return the strictest quorum of the keys. *is_safe enters as the ring's
 * conditional-writes setting and leaves true if any key is safe. */
static struct quorum
prefix_quorum(const struct prefixes *prefixes, const struct cmd_call *call,
              struct quorum ring, bool *is_safe)
{
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct quorum all = ring;
    bool is_ring_safe = *is_safe;

    *is_safe = false;
    for (i = 0; i < count; i++) {
        const struct prefix_rule *rule = prefixes_find(prefixes, keys[i].name);
        struct quorum one =
            rule != NULL ? quorum_over(rule->quorum, ring) : ring;

        all = i == 0 ? one : quorum_strictest(all, one);
        *is_safe |=
            rule != NULL && rule->conditional != PREFIX_CONDITIONAL_UNSET
                ? rule->conditional == PREFIX_CONDITIONAL_SAFE
                : is_ring_safe;
    }
    return all;
}

/* A lock must outlive the data centre that granted it. */
static NOINLINE struct quorum
widen_to_majority(const struct replica *replica, struct quorum quorum)
{
    const struct ring_map *map = replica_map(replica);
    uint8_t majority =
        (uint8_t)(map != NULL ? ring_map_copies(map) / 2 + 1 : 1);

    quorum.scope = SCOPE_ALL;
    return quorum_strictest(quorum,
                            (struct quorum){.r = majority, .w = majority});
}

struct quorum
quorum_of_call(const struct coord *coord, const struct cmd_call *call)
{
    const struct prefixes *prefixes = atomic_load_explicit(
        &coord->env->shared->prefixes, memory_order_acquire);
    bool is_safe = atomic_load_explicit(&coord->replica->is_conditional_safe,
                                        memory_order_relaxed);
    struct quorum quorum = ring_quorum(coord->replica);

    if (UNLIKELY(prefixes != NULL))
        quorum = prefix_quorum(prefixes, call, quorum, &is_safe);
    quorum = quorum_over(call->client->quorum, quorum);
    if (is_safe && (call->spec->flags & CMD_WRITE) &&
        write_class_of(call->spec, call->args, call->arg_count) ==
            WRITE_CONDITIONAL) {
        quorum.mode = MODE_STRICT;
        quorum.w = quorum_strictest(quorum, ring_quorum(coord->replica)).w;
        if (UNLIKELY(quorum.scope == SCOPE_LOCAL))
            quorum = widen_to_majority(coord->replica, quorum);
    }
    return quorum;
}

bool
quorum_needs_no_copy(const struct cmd_call *call)
{
    return write_class_of(call->spec, call->args, call->arg_count) >=
           WRITE_INCREMENT;
}

/* ---- what can be reached now ---- */

bool
quorum_is_standin_fit(const struct coord *coord, uint32_t number)
{
    return number != coord->replica->self &&
           coord_link_is_usable(coord, number) &&
           !(replica_health(coord->replica, number) & PEER_RETURNING);
}

uint32_t
quorum_standins(const struct coord *coord, uint32_t slot, uint16_t *out,
                uint32_t room)
{
    uint16_t numbers[STANDINS_MAX];
    uint32_t count = ring_map_standins(replica_map(coord->replica), slot,
                                       numbers, STANDINS_MAX),
             fit = 0, i;

    for (i = 0; i < count && fit < room; i++) {
        if (numbers[i] == coord->replica->self ||
            quorum_is_standin_fit(coord, numbers[i]))
            out[fit++] = numbers[i];
    }
    return fit;
}

static uint32_t
standins_count(const struct coord *coord, uint32_t slot)
{
    uint16_t fit[STANDINS_MAX];
    uint32_t count = quorum_standins(coord, slot, fit, STANDINS_MAX), i;
    uint32_t others = 0;

    for (i = 0; i < count; i++)
        others += fit[i] != coord->replica->self;
    return others;
}

/* Count the owners that can be sent a copy now, up to `most`. */
static uint32_t
owners_with_room(const struct coord *coord, const struct ring_list *list,
                 uint32_t most)
{
    uint32_t reached = 0, i;

    for (i = 0; i < list->count && reached < most; i++)
        reached += coord_link_has_room(coord, list->owners[i]);
    return reached;
}

bool
quorum_lacks_owners(const struct coord *coord, uint32_t slot)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    uint32_t w = replica_w(coord->replica, list);

    return owners_with_room(coord, list, w) < w;
}

bool
quorum_can_reach(struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    coord->exec.lacks_owners = false;
    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, keys[i].slot);
        uint32_t w = replica_cut(coord->exec.quorum.w, list);
        uint32_t ring_w = replica_w(coord->replica, list);
        uint32_t reached =
            owners_with_room(coord, list, w > ring_w ? w : ring_w);

        if (coord->exec.quorum.mode != MODE_STRICT) {
            coord->exec.lacks_owners |= reached < ring_w;
            if (reached < w) reached += standins_count(coord, keys[i].slot);
        }
        if (reached < w) return false;
        if (UNLIKELY(coord->exec.quorum.scope == SCOPE_EACH) &&
            replica_each_lacking(
                coord->replica, list, w,
                scope_select(coord, list, coord_link_has_room)) != 0)
            return false;
    }
    return true;
}

/* ---- what survives ---- */

bool
quorum_is_survivor(const struct coord *coord, uint32_t number)
{
    uint32_t health = replica_health(coord->replica, number);

    return (health & PEER_REACHABLE) || !(health & PEER_SILENT);
}

uint32_t
quorum_survivors(const struct coord *coord, const uint16_t *numbers,
                 uint32_t count)
{
    uint32_t survivors = 0, i;

    for (i = 0; i < count; i++)
        survivors += quorum_is_survivor(coord, numbers[i]);
    return survivors;
}

/* Return true if the surviving owners have just failed to grant a full tenure.
 * A write that waited for one would hold up those behind it in its slot. */
static bool
is_unfillable(const struct coord *coord, uint32_t slot)
{
    const struct slot_state *state = &coord->replica->slots[slot];
    bool is;

    store_lock(coord->store, slot);
    is = state->tenure != TENURE_NONE && state->is_lacking &&
         state->is_unfillable &&
         coord_wall(coord) < stamp_wall_ms(state->promised) + UNFILLABLE_MS;
    store_unlock(coord->store, slot);
    return is;
}

static bool
is_lost_in(const struct coord *coord, const struct cmd_call *call,
           struct quorum quorum, uint32_t slot)
{
    const struct ring_map *map = replica_map(coord->replica);
    const struct ring_list *list = ring_map_list(map, slot);
    uint32_t owners = quorum_survivors(coord, list->owners, list->count);
    uint32_t w = replica_cut(quorum.w, list), count;
    uint16_t standins[STANDINS_MAX];

    if (owners == list->count) return false;
    if (quorum.scope == SCOPE_EACH &&
        replica_each_lacking(
            coord->replica, list, call->spec->flags & CMD_WRITE ? w : quorum.r,
            scope_select(coord, list, quorum_is_survivor)) != 0)
        return true;
    if (!(call->spec->flags & CMD_WRITE))
        return owners < replica_cut(quorum.r, list);
    if (quorum.mode == MODE_STRICT) {
        return owners < w || is_unfillable(coord, slot) ||
               owners < replica_overlap(list->count,
                                        replica_w(coord->replica, list));
    }
    if (owners == 0 && !quorum_needs_no_copy(call)) return true;
    count = ring_map_standins(map, slot, standins, STANDINS_MAX);
    return owners + quorum_survivors(coord, standins, count) < w;
}

bool
quorum_is_lost(const struct coord *coord, const struct cmd_call *call)
{
    struct quorum quorum = quorum_of_call(coord, call);
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (replica_map(coord->replica) == NULL) return false;
    for (i = 0; i < count; i++) {
        if (is_lost_in(coord, call, quorum, keys[i].slot)) return true;
    }
    return false;
}
