/*
 * Where a command is run.
 *
 *   no keys              here, or whole.c
 *   a write              at the primary of its keys' slots, as things look
 *   a read               here if this node owns all of its keys, settled;
 *                        else at an owner, the primary first
 *   keys of several      nodes, and reads of several lists of owners: split
 *                        (parts.c) if the command can be joined again, else at
 *                        the primary of most of them, which borrows the others'
 *                        slots (loans.c)
 *   nobody to be reached wait, until the deadline
 *
 * While this node loads it has no map: any other node is asked, which knows
 * where to run it; commands on one slot one after another.
 *
 * A read behind a write of the same connection to the same slot goes where that
 * write went, over the same link: so it sees it. Behind one that has not been
 * run or sent yet, reads and writes of that slot wait; writes also behind a
 * read that is not answered yet.
 */
#include "coord/inside.h"

#include "base/hash.h"
#include "command/multi.h"

bool
route_is_usable(const struct coord *coord, uint32_t number)
{
    if (number == coord->replica->self) return true;
    return (replica_health(coord->replica, number) & PEER_REACHABLE) &&
           coord->effects.link(coord->effects.self, number) != NULL;
}

bool
route_has_room(const struct coord *coord, uint32_t number)
{
    const struct link *link;

    if (number == coord->replica->self) return true;
    if (!(replica_health(coord->replica, number) & PEER_REACHABLE))
        return false;
    link = coord->effects.link(coord->effects.self, number);
    return link != NULL && link_unsent(link) <= COPIES_UNSENT_MOST &&
           coord_link_of(link)->full_until_ms <= coord_now(coord);
}

bool
route_may_pass_on(const struct coord *coord)
{
    return coord->asker.hops < HOPS_QUICK ||
           coord_now(coord) >= coord->asker.rested_ms;
}

const struct store_key *
route_keys(const struct cmd_call *call, uint32_t *count)
{
    switch ((enum cmd_key_shape)call->spec->key_shape) {
    case CMD_KEYS_NONE: break;
    case CMD_KEYS_ONE: *count = 1; return &call->key;
    case CMD_KEYS_MANY: *count = call->key_count; return call->keys;
    }
    *count = 0;
    return NULL;
}

bool
route_owns_all(const struct coord *coord, const struct op *op, uint32_t number)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (!ring_list_owns(ring_map_list(map, op->touched[i].slot), number))
            return false;
    }
    return true;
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

enum order {
    ORDER_FREE,   /* nothing of this client is before it */
    ORDER_BEHIND, /* a write that is elsewhere: go there, too */
    ORDER_WAIT,   /* something that has not run yet, or elsewhere, over several
                   * slots: it may wait for one of them while others pass */
};

static bool
has_slot(const struct op *op, uint32_t slot)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (op->touched[i].slot == slot) return true;
    }
    return false;
}

/* FLUSHALL and its kin: it names no slot, and speaks of all. */
static bool
is_of_all(const struct op *op)
{
    return op->touched_count == 0 && op->parts != NULL &&
           (op->spec->flags & CMD_WHOLE) != 0;
}

static uint32_t
primary_of(const struct coord *coord, uint32_t slot)
{
    return replica_primary(coord->replica,
                           ring_map_list(replica_map(coord->replica), slot));
}

/* A peer's commands on a slot follow each other over its link: none overtakes
 * one that waits here; nor does a write that is to be passed on overtake one
 * that ran here, as that may have to run again, there. Those that were passed
 * on more often or less are of other clients, or it is itself, come back. */
static enum order
order_on_link(const struct coord *coord, uint32_t slot, bool is_write)
{
    bool is_passed_on =
        is_write && primary_of(coord, slot) != coord->replica->self;
    const struct op *op =
        waits_has_others(coord, slot) || is_passed_on ? coord->oldest : NULL;

    for (; op != NULL && op != coord->op; op = op->newer) {
        if (op->asker.link == coord->asker.link &&
            op->asker.hops == coord->asker.hops && has_slot(op, slot) &&
            (op_waits(op, op->step) ||
             (is_passed_on && op->step == STEP_COPIES))) {
            return ORDER_WAIT;
        }
    }
    return ORDER_FREE;
}

/* Whom it was sent to is not who would run it now: it may come back, and run
 * after what is sent now. Or there is another link to the same node now, and
 * what goes over that may overtake it. */
static bool
is_astray(const struct coord *coord, const struct op *op, uint32_t slot)
{
    return op->is_write && op->asked_count > 0 &&
           op->asked[0] != coord->effects.link(coord->effects.self,
                                               primary_of(coord, slot));
}

/* What this client has under way on the slot, before the command. A read that
 * is still being compared, here or where it was asked, may have to run again,
 * there or elsewhere: then it must not see what the client writes behind it.
 * Who has borrowed slots has waited for all this, and must not wait for
 * somebody who waits for them. */
static enum order
order_of(const struct coord *coord, uint32_t slot, bool is_write)
{
    const struct op *parent = coord->asker.parent, *op;
    struct client *client =
        parent != NULL ? parent->asker.client : coord->asker.client;
    enum order order = ORDER_FREE;

    if (coord->op != NULL && coord->op->loans != NULL) return order;
    if (coord->asker.link != NULL) return order_on_link(coord, slot, is_write);
    if (client == NULL || !queue_may_have(client, slot)) return order;
    for (op = client->ops; op != NULL && op != coord->op && op != parent;
         op = op->next) {
        /* most are of one other slot, and say nothing of this one */
        if (LIKELY(op->touched_count == 1 && op->touched->slot != slot &&
                   op->step != STEP_PARTS)) {
            continue;
        }
        switch (op->step) {
        case STEP_RETRY:
        case STEP_FETCHING:
        case STEP_BORROWING:
            if (has_slot(op, slot) || is_of_all(op)) return ORDER_WAIT;
            break;
        case STEP_PARTS:
            if (parts_is_scan(op)) break; /* it names no key, and writes none */
            return ORDER_WAIT;
        case STEP_ASKED:
            if (!has_slot(op, slot)) break;
            if (op->is_spanning || is_astray(coord, op, slot))
                return ORDER_WAIT;
            if (is_write && !op->is_write) return ORDER_WAIT;
            if (op->is_write) order = ORDER_BEHIND;
            break;
        case STEP_VERSIONS:
            if (is_write && has_slot(op, slot)) return ORDER_WAIT;
            break;
        case STEP_COPIES: /* it ran here, and may have to run again */
            if (has_slot(op, slot) &&
                primary_of(coord, slot) != coord->replica->self)
                return ORDER_WAIT;
            break;
        case STEP_AWAIT:
        case STEP_DONE:
        case STEP_FREE: break;
        }
    }
    return order;
}

static struct pace *
pace_of(const struct coord *coord, uint32_t number)
{
    struct link *link = coord->effects.link(coord->effects.self, number);

    return &coord_link_of(link)->requests;
}

/* An owner other than this node to read at: the primary, or, if it may be any,
 * one that is much quicker. */
static uint32_t
reader(const struct coord *coord, const struct ring_list *list, bool is_any)
{
    uint32_t best = replica_primary(coord->replica, list), best_ms, ms, i;

    if (best == coord->replica->self ||
        (best != RING_NOBODY && !route_is_usable(coord, best))) {
        best = RING_NOBODY;
    }
    if (best != RING_NOBODY && !is_any) return best;
    best_ms = best != RING_NOBODY ? hedge_late_ms(coord, pace_of(coord, best))
                                  : UINT32_MAX;
    for (i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];

        if (number == coord->replica->self || number == best ||
            !route_is_usable(coord, number)) {
            continue;
        }
        ms = hedge_late_ms(coord, pace_of(coord, number));
        if (best != RING_NOBODY && 2 * ms >= best_ms) continue;
        best = number;
        best_ms = ms;
    }
    return best;
}

/* A read that is behind nothing, of a quorum that meets each that was written
 * to: all owners give the same answer. */
static bool
may_be_any(const struct coord *coord, const struct cmd_call *call,
           const struct ring_list *list, enum order order)
{
    struct quorum quorum;

    if (order != ORDER_FREE || coord->asker.link != NULL) return false;
    quorum = route_quorum(coord, call);
    return replica_cut(quorum.r, list) + replica_cut(quorum.w, list) >
           list->count;
}

static struct place
place_read(struct coord *coord, const struct cmd_call *call,
           const struct ring_list *list, uint32_t slot)
{
    uint32_t self = coord->replica->self, primary, number;
    enum order order = order_of(coord, slot, false);
    bool is_any;

    if (order == ORDER_WAIT) return (struct place){.kind = PLACE_BEHIND};
    if (order == ORDER_BEHIND) {
        primary = replica_primary(coord->replica, list);
        if (primary == self)
            return (struct place){.kind = PLACE_HERE, .number = self};
        if (primary != RING_NOBODY && route_is_usable(coord, primary))
            return (struct place){.kind = PLACE_THERE, .number = primary};
    }
    if (ring_list_owns(list, self) && is_settled(coord, slot) &&
        !(coord->op != NULL && coord->op->is_elsewhere)) {
        return (struct place){.kind = PLACE_HERE, .number = self};
    }
    if (!route_may_pass_on(coord)) return (struct place){.kind = PLACE_NOWHERE};
    is_any = may_be_any(coord, call, list, order);
    number = reader(coord, list, is_any);
    if (number == RING_NOBODY) return (struct place){.kind = PLACE_NOWHERE};
    return (struct place){
        .kind = PLACE_THERE, .number = number, .may_hedge = is_any};
}

static struct place
place_write(struct coord *coord, const struct ring_list *list, uint32_t slot)
{
    uint32_t number = replica_primary(coord->replica, list);

    if (order_of(coord, slot, true) == ORDER_WAIT)
        return (struct place){.kind = PLACE_BEHIND};
    if (number == coord->replica->self)
        return (struct place){.kind = PLACE_HERE, .number = number};
    if (number == RING_NOBODY || !route_is_usable(coord, number) ||
        !route_may_pass_on(coord)) {
        return (struct place){.kind = PLACE_NOWHERE};
    }
    /* large values: it has enough to read */
    if (number != coord->replica->self &&
        link_unsent(coord->effects.link(coord->effects.self, number)) >
            COPIES_UNSENT_MOST)
        return (struct place){.kind = PLACE_BEHIND};
    return (struct place){.kind = PLACE_THERE, .number = number};
}

/* Something of this client's that another node runs; a read, too: what wants
 * several slots does not go to the same node over the same link. */
static bool
is_asked(const struct coord *coord, uint32_t slot)
{
    const struct op *parent = coord->asker.parent, *op;
    const struct client *client =
        parent != NULL ? parent->asker.client : coord->asker.client;

    if (client == NULL) return false;
    for (op = client->ops; op != NULL && op != coord->op && op != parent;
         op = op->next) {
        if (op->step == STEP_ASKED && has_slot(op, slot)) return true;
    }
    return false;
}

bool
route_is_free(const struct coord *coord, const struct cmd_call *call)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    uint32_t count, i;
    const struct store_key *keys = route_keys(call, &count);

    if (coord->op != NULL && coord->op->loans != NULL) return true;
    for (i = 0; i < count; i++) {
        if (order_of(coord, keys[i].slot, is_write) != ORDER_FREE ||
            is_asked(coord, keys[i].slot)) {
            return false;
        }
    }
    return true;
}

/* What no owner can do now, a stand-in perhaps can. */
static struct place
place_acting(const struct coord *coord, const struct cmd_call *call,
             uint32_t slot, bool is_write)
{
    uint32_t number = acting_node(coord, call, slot);

    if (number == RING_NOBODY || order_of(coord, slot, is_write) == ORDER_WAIT)
        return (struct place){.kind = PLACE_NOWHERE};
    return (struct place){.kind = number == coord->replica->self ? PLACE_ACTING
                                                                 : PLACE_THERE,
                          .number = number,
                          .is_standin = true};
}

static bool
is_answering(const struct coord *coord, const struct coord_link *link)
{
    return coord->effects.link(coord->effects.self, link->number) ==
               link->link &&
           link_silence_ms(link->link, coord_now(coord)) < LINK_SILENT_MS &&
           link_unsent(link->link) <= COPIES_UNSENT_MOST &&
           link->full_until_ms <= coord_now(coord);
}

uint32_t
route_any(const struct coord *coord, uint32_t slot)
{
    uint32_t best = RING_NOBODY;
    const struct coord_link *link;
    uint64_t most = 0;

    for (link = coord->links; link != NULL; link = link->next) {
        uint64_t rank = hash_mix(slot + 1, link->number);

        if (rank < most || !is_answering(coord, link)) continue;
        best = link->number;
        most = rank;
    }
    return best;
}

/* Reads may overtake reads. */
static bool
is_behind_any(const struct coord *coord, uint32_t slot, bool is_write)
{
    const struct client *client = coord->asker.client;
    const struct op *op = client != NULL ? client->ops : NULL;

    for (; op != NULL && op != coord->op; op = op->next) {
        if (op->step != STEP_DONE && (is_write || op->is_write) &&
            has_slot(op, slot)) {
            return true;
        }
    }
    return false;
}

static struct place
place_without_map(struct coord *coord, const struct cmd_call *call,
                  bool is_write)
{
    uint32_t count, number, i;
    const struct store_key *keys = route_keys(call, &count);

    for (i = 0; i < count; i++) {
        if (is_behind_any(coord, keys[i].slot, is_write))
            return (struct place){.kind = PLACE_BEHIND};
    }
    number = route_any(coord, count > 0 ? keys[0].slot : 0);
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
           acting_needs_no_copy(call) && copies_lack_owners(coord, slot) &&
           route_quorum(coord, call).mode != MODE_STRICT;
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
    keys = route_keys(call, &count);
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
            ((!is_write || place.is_standin) &&
             !ring_list_same_owners(list, first))) {
            return (struct place){.kind = PLACE_PARTS};
        }
    }
    return place;
}

void
route_wait_behind(struct coord *coord, struct cmd_call *call)
{
    struct op *op = coord->op;

    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
        if (!op_keep_args(op, call)) {
            op_fail(coord, op);
            return;
        }
    }
    op_note_slots(op, call);
    op_wait(coord, op, coord_now(coord) + RETRY_MS);
}

void
route_wait(struct coord *coord, struct cmd_call *call)
{
    if (quorum_is_lost(coord, call)) {
        if (coord->op == NULL) call->is_taken = true;
        op_fail(coord, coord->op != NULL ? coord->op : op_new(coord, call));
        return;
    }
    atomic_fetch_add_explicit(&coord->replica->wanted, 1, memory_order_relaxed);
    route_wait_behind(coord, call);
}

static bool
owns_keys(const struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i;
    const struct store_key *keys = route_keys(call, &count);

    for (i = 0; map != NULL && i < count; i++) {
        if (!ring_list_owns(ring_map_list(map, keys[i].slot),
                            coord->replica->self))
            return false;
    }
    return map != NULL;
}

/* WATCH remembers what this node's copy says: EXEC compares it at the primary.
 * So it may be one that is not settled: at worst EXEC refuses. */
static void
run_watch(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    if (owns_keys(coord, call)) {
        call->guard = NULL;
        (void)cmd_execute(call, true);
    } else {
        reply_error(call->reply, "ERR WATCH needs a node that owns the keys");
    }
    execute_finish(coord, call, coord->op, start);
}

/* While this node loads, and whom it can ask does so, too: that takes longer
 * than a client waits. Nothing has run anywhere. */
static void
refuse_loading(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    reply_error(call->reply,
                "LOADING this node is starting and reaches no other; retry");
    execute_finish(coord, call, coord->op, start);
}

static void
run_keyed(struct coord *coord, struct cmd_call *call)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    struct place place = route_place(coord, call, is_write);

    switch (place.kind) {
    case PLACE_HERE:
        if (is_write) {
            execute_write(coord, call, coord->op);
        } else {
            execute_read(coord, call, coord->op);
        }
        return;
    case PLACE_THERE: request_ask_at(coord, call, coord->op, &place); return;
    case PLACE_ACTING: acting_run(coord, call, coord->op); return;
    case PLACE_PARTS: parts_run(coord, call); return;
    case PLACE_BEHIND: route_wait_behind(coord, call); return;
    case PLACE_NOWHERE:
        if (UNLIKELY(replica_map(coord->replica) == NULL))
            refuse_loading(coord, call);
        else
            route_wait(coord, call);
        return;
    }
}

void
route_run(struct coord *coord, struct cmd_call *call)
{
    uint32_t count;

    (void)route_keys(call, &count);
    if (call->spec->run == multi_watch) {
        run_watch(coord, call);
    } else if (count > 0) {
        run_keyed(coord, call);
    } else if (!whole_run(coord, call)) {
        size_t start = call->reply->out.used;

        call->guard = NULL;
        (void)cmd_execute(call, false);
        execute_finish(coord, call, coord->op, start);
    }
}
