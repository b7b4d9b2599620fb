/*
 * Parts are ordinary commands, and are routed again when they start.
 */
#include "coord/multi_key.h"

#include "command/span.h"
#include "coord/borrow.h"
#include "coord/coord_link.h"
#include "coord/cross.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/op.h"
#include "coord/ordering.h"
#include "coord/outcome.h"
#include "coord/parts.h"
#include "coord/primary_reads.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "sets/sets.h"

/* ---- split by key ---- */

/* Find or add the node's part. A read is compared with other owners, so the
 * keys of its part must have the same ones. A key without a list gets a part of
 * its own. */
static struct part *
part_for(struct parts *parts, const struct cmd_call *call, uint32_t number,
         const struct ring_list *list)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    struct part *part;
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        part = &parts->part[i];
        if (part->number == number && list != NULL && part->list != NULL &&
            (is_write || ring_list_same_owners(part->list, list))) {
            return part;
        }
    }
    part = parts_add(parts, number);
    if (part == NULL) return NULL;
    part->list = list;
    part->db = (uint8_t)call->client->db;
    parts_put_args(part, call->args, 1);
    return part;
}

static struct part *
part_of_set(struct parts *parts, const struct cmd_call *call, uint64_t set)
{
    struct part *part;

    for (uint32_t i = 0; i < parts->count; i++) {
        if (parts->part[i].set == set) return &parts->part[i];
    }
    part = part_for(parts, call, RING_NOBODY, NULL);
    if (part != NULL) part->set = set;
    return part;
}

/* Return NULL if the key cannot be placed now. */
static struct part *
part_of_key(struct coord *coord, struct parts *parts,
            const struct cmd_call *one)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t slot = one->keys->slot;
    struct place place;

    if (coord_is_ordered(coord) && coord->op != NULL &&
        op_has(coord->op, OP_KEY_BY_KEY))
        return part_for(parts, one, RING_NOBODY, NULL);
    if (coord_is_ordered(coord))
        return part_of_set(parts, one, sets_id(coord->ordered.sets, slot));
    place = route_place(coord, one, (one->spec->flags & CMD_WRITE) != 0);
    if (place.kind == PLACE_NOWHERE || place.kind == PLACE_BEHIND) return NULL;
    return part_for(parts, one, place.number,
                    place.is_standin ? NULL : ring_map_list(map, slot));
}

static enum join
split_join(const struct cmd_spec *spec)
{
    if (spec->merge == CMD_MERGE_SUM) return JOIN_SUM;
    return spec->merge == CMD_MERGE_OK ? JOIN_OK : JOIN_VALUES;
}

/* Return NULL if a key cannot be placed now. */
static struct parts *
split(struct coord *coord, const struct cmd_call *call)
{
    struct parts *parts =
        parts_new(split_join(call->spec), call->client->proto);
    uint32_t i;

    parts->key_count = call->key_count;
    parts->part_of =
        mem_must_array(NULL, call->key_count, sizeof(*parts->part_of));
    for (i = 0; i < call->key_count; i++) {
        struct cmd_call one = *call;
        struct part *part;

        one.keys = &call->keys[i];
        one.key_count = 1;
        part = part_of_key(coord, parts, &one);
        if (part == NULL) {
            parts_free(parts);
            return NULL;
        }
        parts->part_of[i] = (uint16_t)(part - parts->part);
        parts_put_args(part, &call->args[call->key_args[i]],
                       (uint32_t)call->spec->key_step);
    }
    return parts;
}

static struct outcome
run_split(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    struct parts *parts;

    if ((call->arg_count - 1) % (uint32_t)call->spec->key_step != 0) {
        reply_errorf(call->reply,
                     "ERR wrong number of arguments for '%s' command",
                     call->spec->name);
        return execute_finish(coord, call, start);
    }
    parts = split(coord, call);
    if (!op_keep_call(coord, call)) {
        parts_free(parts);
        return op_error(coord, coord->op, "ERR out of memory");
    }
    op_note_slots(coord->op, call);
    if (parts == NULL) return outcome_wait(coord->op, RETRY_MS);
    return op_scatter(coord, coord->op, parts);
}

/* ---- all at one node ---- */

/* Return 1 plus the number of keys whose primary is this member, or 0 if it is
 * unusable or does not own them all. */
static uint32_t
share_of(const struct coord *coord, const struct store_key *keys,
         uint32_t count, uint32_t number)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t share = 1, i;

    if (!coord_link_is_usable(coord, number)) return 0;
    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, keys[i].slot);

        if (!ring_list_owns(list, number)) return 0;
        share += replica_primary(coord->replica, list) == number;
    }
    return share;
}

/* Choose the common owner that is the primary of most keys; every node makes
 * the same choice. *owners is the number of common owners. */
static uint32_t
best_place(const struct coord *coord, const struct store_key *keys,
           uint32_t count, uint32_t *owners)
{
    const struct ring_map *map = replica_map(coord->replica);
    const struct ring_list *first = ring_map_list(map, keys[0].slot);
    uint32_t best = RING_NOBODY, most = 0, i, k;

    *owners = 0;
    for (i = 0; i < first->count; i++) {
        uint32_t number = first->owners[i], share;

        for (k = 1; k < count; k++) {
            if (!ring_list_owns(ring_map_list(map, keys[k].slot), number))
                break;
        }
        if (k < count) continue;
        ++*owners;
        share = share_of(coord, keys, count, number);
        if (share > most || (share == most && share > 0 && number < best)) {
            best = number;
            most = share;
        }
    }
    return best;
}

/* Return true if one COPY could not keep the command whole, if this node may
 * not read it, or if the keys have no common owner that can be reached. */
static bool
needs_transaction(const struct coord *coord, const struct cmd_call *call,
                  uint32_t owners, uint32_t place)
{
    uint32_t i;

    if (call->spec->route == CMD_ROUTE_COMMIT || !cross_is_allowed(coord))
        return false;
    if (owners == 0 || ((call->spec->flags & CMD_WRITE) &&
                        route_avoids_loans(coord, call->keys, call->key_count)))
        return true;
    if ((span_may_move(call->spec) || place == RING_NOBODY) &&
        !route_has_one_list(coord, call->keys, call->key_count))
        return true;
    for (i = 0; i < call->key_count && !(call->spec->flags & CMD_WRITE); i++) {
        if (primary_reads_forbid(coord, call->keys[i].slot,
                                 coord->replica->self))
            return true;
    }
    return false;
}

/* Return true if the keys' common owners are enough for the read's quorum. If
 * the keys have other owners too, only the usable ones count. */
static bool
can_confirm(const struct coord *coord, const struct cmd_call *call,
            uint32_t owners)
{
    const struct ring_list *first =
        ring_map_list(replica_map(coord->replica), call->keys[0].slot);
    struct quorum quorum = quorum_of_call(coord, call);
    uint32_t usable = 0, i;

    if (route_has_one_list(coord, call->keys, call->key_count))
        return owners >= quorum.r;
    for (i = 0; i < first->count; i++) {
        usable +=
            share_of(coord, call->keys, call->key_count, first->owners[i]) > 0;
    }
    return usable >= quorum.r && quorum.scope != SCOPE_EACH;
}

static struct outcome
run_together(struct coord *coord, struct cmd_call *call)
{
    uint32_t count = call->key_count, self = coord->replica->self, owners;
    const struct store_key *keys = call->keys;
    uint32_t number = best_place(coord, keys, count, &owners);
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    bool is_last = !route_may_pass_on(coord);

    if (needs_transaction(coord, call, owners, number))
        return cross_run(coord, call);
    if (owners == 0 && call->spec->route == CMD_ROUTE_COMMIT)
        return execute_refuse_branch(coord, call, BRANCH_LOST);
    if (owners == 0) {
        return execute_refuse(coord, call,
                              "ERR the keys of this command have different "
                              "owners; a {hash tag} keeps them together");
    }
    if (share_of(coord, keys, count, self) > 0 && (is_last || !is_write))
        number = self;
    if (!ordering_is_free(coord, call)) return route_wait_behind(coord, call);
    if (number == RING_NOBODY || (is_last && number != self))
        return route_wait(coord, call);
    if (number != self) {
        op_mark(op_for_call(coord, call), OP_SPANNING);
        return forward_call(coord, call, number, false);
    }
    /* a read that too few owners could confirm needs the tenures too */
    if (is_write || !can_confirm(coord, call, owners))
        return borrow_run(coord, call);
    return execute_read(coord, call);
}

static bool
may_split(const struct coord *coord, const struct cmd_call *call)
{
    return call->spec->route == CMD_ROUTE_SPLIT &&
           (!settings_int(coord->env->shared->settings,
                          SETTING_MULTI_KEY_ISOLATION) ||
            !cross_is_allowed(coord));
}

struct outcome
multi_key_run(struct coord *coord, struct cmd_call *call)
{
    if (may_split(coord, call)) return run_split(coord, call);
    if (!coord_is_ordered(coord)) return run_together(coord, call);
    /* The set of a branch has been split since it was staged. */
    return call->lease_owner != 0 || call->spec->route == CMD_ROUTE_COMMIT
               ? execute_refuse_branch(coord, call, BRANCH_LOST)
               : cross_run(coord, call);
}
