#include "coord/one_set/sloppy.h"

#include "command/attempt.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/one_set/changes.h"
#include "coord/one_set/flush.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/stubs.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/phases.h"
#include "replication/host/forks/sloppy.h"

/* ---- Who may run it ---- */

static bool
is_flush(const struct cmd_call *call)
{
    return call->spec->route == CMD_ROUTE_PEER_FLUSH;
}

static uint32_t
first_slot(const struct coord *coord)
{
    return coord->op->touched_count > 0 ? coord->op->touched->slot : 0;
}

/* Return the nodes that the command needs, or 0 if it needs a quorum. */
static uint32_t
nodes_needed(const struct coord *coord, const struct cmd_call *call)
{
    struct quorum quorum = quorum_of_call(coord, call);

    if (quorum.mode == MODE_STRICT || quorum.scope == SCOPE_EACH ||
        phase_of(call) != PHASE_NONE || flush_is_step(call))
        return 0;
    return ring_view_cap(
        coord->op->is_write ? quorum.w : quorum.r,
        ring_map_list(ring_view_map(coord->view), first_slot(coord)));
}

static bool
needs_keys(const struct cmd_call *call)
{
    if ((call->spec->flags & (CMD_NESTS | CMD_INTERNAL)) ||
        (call->spec->key_shape != CMD_KEYS_ONE &&
         call->spec->route != CMD_ROUTE_SPLIT))
        return true;
    return (call->spec->flags & CMD_WRITE) && !quorum_needs_no_copy(call);
}

/* List the set's other members, and then the stand-ins. */
static struct copy_plan
plan_copies(const struct coord *coord, const struct cmd_call *call,
            const struct ring_set *set)
{
    uint16_t standins[STANDINS_MAX];
    uint32_t count =
        is_flush(call)
            ? 0
            : ring_map_standins(ring_view_map(coord->view), first_slot(coord),
                                standins, STANDINS_MAX);
    struct copy_plan plan = {0};

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (set->members[i] != coord_self(coord))
            plan.nodes[plan.count++] = set->members[i];
    }
    plan.wanted = plan.count;
    for (uint32_t i = 0; i < count && plan.count < COPY_NODES_MAX; i++) {
        if (standins[i] != coord_self(coord) &&
            ring_set_member_index(set, standins[i]) < 0)
            plan.nodes[plan.count++] = standins[i];
    }
    return plan;
}

bool
sloppy_has_hope(const struct coord *coord, const struct cmd_call *call,
                const struct ring_set *set)
{
    uint32_t needed = nodes_needed(coord, call);
    struct copy_plan plan = plan_copies(coord, call, set);

    if (needed == 0 ||
        (needs_keys(call) &&
         quorum_survivors(coord, set->members, set->member_count) == 0))
        return false;
    return 1 + quorum_survivors(coord, plan.nodes, plan.count) >= needed;
}

uint32_t
sloppy_executor(const struct coord *coord, const struct cmd_call *call,
                const struct set_route *route)
{
    const struct ring_set *set = &route->set;
    uint16_t standin;

    if (LIKELY(route->acting == RING_NOBODY && route->primary != RING_NOBODY) ||
        route->is_waiting || nodes_needed(coord, call) == 0)
        return RING_NOBODY;
    if (route->acting != RING_NOBODY) return route->acting;
    for (uint32_t i = 0; i < set->member_count; i++) {
        if (set->members[i] == coord_self(coord) ||
            coord_link_is_usable(coord, set->members[i]))
            return RING_NOBODY;
    }
    if (needs_keys(call)) return RING_NOBODY;
    return quorum_standins(coord, first_slot(coord), &standin, 1) > 0
               ? standin
               : RING_NOBODY;
}

bool
sloppy_make_up(const struct coord *coord, const struct ring_set *set,
               uint32_t members, uint32_t needed, struct copy_plan *plan)
{
    struct quorum quorum = coord->exec.quorum;
    uint16_t standins[STANDINS_MAX];
    uint32_t count;

    if (quorum.mode == MODE_STRICT || quorum.scope == SCOPE_EACH ||
        coord->op->touched_count == 0)
        return false;
    count = quorum_standins(coord, first_slot(coord), standins, STANDINS_MAX);
    *plan = (struct copy_plan){.needed = (uint8_t)(needed - members),
                               .copies = (uint8_t)needed};
    for (uint32_t i = 0; i < count; i++) {
        if (ring_set_member_index(set, standins[i]) < 0 &&
            !sloppy_is_full(coord->ordered.sets, standins[i]))
            plan->nodes[plan->count++] = standins[i];
    }
    return members >= set->quorum && members + plan->count >= needed;
}

/* ---- Reads ---- */

/* Without the keys, only a whole value or a deletion is known. A counter has
 * only this side's increments. */
static bool
enter_read(void *self, struct cmd_call *call)
{
    const struct coord *coord = self;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct store_sight sight;

    for (uint32_t i = 0; coord->ordered.lacks_keys && i < count; i++) {
        if (!store_look(call->store, &keys[i], 0, &sight) ||
            !record_is_plain_string(&sight.record) ||
            (sight.record.kind == RECORD_TOMBSTONE && sight.record.has_expiry))
            return false;
    }
    return set_locks_allow_sloppy(coord->ordered.local, call) &&
           set_stubs_enter(self, call);
}

static void
leave_read(void *self, struct cmd_call *call)
{
    (void)self, (void)call;
}

static bool
extend_read(void *self, struct cmd_call *call)
{
    const struct coord *coord = self;
    struct cmd_call one = *call;

    one.keys = &call->keys[call->key_count - 1];
    one.key_count = 1;
    return coord->ordered.local != NULL &&
           sets_has_slot(coord->ordered.local, one.keys->slot) &&
           set_locks_allow_sloppy(coord->ordered.local, &one) &&
           set_stubs_extend(call) &&
           quorum_of_call(coord, &one).mode != MODE_STRICT;
}

/* Return true if it has a reply. */
static bool
execute(struct coord *coord, struct cmd_call *call, struct store *store,
        const struct cmd_guard *guard)
{
    bool has_reply;

    call->store = store;
    call->guard = guard;
    call->wants_slots = false;
    has_reply = cmd_execute(call, true);
    call->guard = NULL;
    call->store = coord->store;
    return has_reply || (!call->is_spanning &&
                         (execute_refuse_lost_lease(call) ||
                          set_locks_refuse(coord, coord->ordered.local, call)));
}

static void
take_reply(struct coord *coord, struct cmd_call *call, size_t start)
{
    struct op *op = coord->op;

    execute_take_reply(op, call, start);
    op->set.holder = (uint16_t)coord_self(coord);
    stat_add(op->is_write ? &coord->stats.sloppy_writes
                          : &coord->stats.sloppy_reads);
}

static struct outcome
not_executed(struct op *op, const struct cmd_call *call)
{
    if (!call->is_spanning) return outcome_wait(op, RETRY_MS);
    op_mark(op, OP_CROSS);
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

static bool
copy_old_keys(const struct op *op, const struct sloppy_site *site)
{
    for (uint32_t i = 0; site->has_old_keys && i < op->touched_count; i++) {
        if (!sloppy_copy_old_key(site, op->touched[i].slot,
                                 op->touched[i].hash))
            return false;
    }
    return true;
}

/* Return NULL if no store has what the read needs. */
static struct store *
store_to_read(const struct coord *coord, const struct sloppy_site *site)
{
    const struct op *op = coord->op;
    bool needs_hints = site->local == NULL && !site->has_old_keys;

    for (uint32_t i = 0; site->has_old_keys && i < op->touched_count; i++)
        needs_hints |=
            sloppy_has_hint(site, op->touched[i].slot, op->touched[i].hash);
    if (!needs_hints) return coord->store;
    return copy_old_keys(op, site) ? site->sets->sloppy.hint_store.store : NULL;
}

static struct outcome
run_read(struct coord *coord, struct cmd_call *call,
         const struct sloppy_site *site)
{
    const struct cmd_guard guard = {enter_read,     leave_read,  coord,
                                    set_stubs_lost, extend_read, true};
    struct store *store = store_to_read(coord, site);
    size_t start = call->reply->out.used;

    if (store == NULL || !execute(coord, call, store, &guard)) {
        return store == coord->store ? not_executed(coord->op, call)
                                     : outcome_of(coord->op, OUTCOME_FAILED);
    }
    take_reply(coord, call, start);
    return outcome_of(coord->op, OUTCOME_DONE);
}

/* ---- Writes ---- */

static bool
enter_write(void *self, struct cmd_call *call)
{
    const struct coord *coord = self;

    if (!set_locks_allow_sloppy(coord->ordered.local, call) ||
        !set_stubs_enter(self, call))
        return false;
    write_changes_begin(self, call, true);
    return true;
}

static bool
extend_write(void *self, struct cmd_call *call)
{
    if (!extend_read(self, call)) return false;
    write_changes_extend(self, call);
    return true;
}

static void
leave_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;

    if (!write_changes_end(coord, call) && coord->ordered.local != NULL)
        coord->ordered.local->is_damaged = true;
}

static struct outcome
run_write(struct coord *coord, struct cmd_call *call,
          const struct sloppy_site *site, const struct copy_plan *plan)
{
    const struct cmd_guard guard = {enter_write, leave_write,  coord,
                                    NULL,        extend_write, true};
    struct buf *changes = &coord->ordered.changes;
    struct op *op = coord->op;
    struct store *store = sloppy_begin_write(site, op->args.used);
    size_t start = call->reply->out.used;
    bool has_reply = true;

    if (store == NULL || !copy_old_keys(op, site))
        return outcome_of(op, OUTCOME_FAILED);
    for (uint32_t i = 0; i < op->touched_count; i++)
        sloppy_prepare_slot(site, op->touched[i].slot);
    changes->used = 0;
    if (is_flush(call)) {
        set_flush_execute(coord, call, site->local, true);
    } else {
        has_reply = execute(coord, call, store, &guard);
    }
    if (changes->used > 1) {
        if (site->local != NULL && rset_info(site->local->log).holds_tenure)
            (void)local_set_append(site->local, NULL, bytes_of(NULL, 0),
                                   buf_bytes(changes));
        op->set.shipment = sloppy_ship(site, plan, buf_bytes(changes));
    }
    if (!has_reply && !call->is_spanning && attempt_is_grouped(call)) {
        reply_error(call->reply, ATTEMPT_REGROUP);
    } else if (!has_reply) {
        return not_executed(op, call);
    }
    take_reply(coord, call, start);
    if (changes->used <= 1) return outcome_of(op, OUTCOME_DONE);
    op_mark(op, OP_HAS_RUN);
    if (op->set.shipment == NULL) return outcome_of(op, OUTCOME_FAILED);
    return waiting_poll(coord, op);
}

/* ---- Both ---- */

/* Return true if the command names the keys that it uses, all in this set. */
static bool
names_keys_of(const struct coord *coord, const struct cmd_call *call,
              uint64_t set)
{
    const struct op *op = coord->op;

    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (sets_id(coord->ordered.sets, op->touched[i].slot) != set)
            return false;
    }
    return op->touched_count > 0 && !op_is_branch(op) && !is_flush(call);
}

static struct outcome
run_locked(struct coord *coord, struct cmd_call *call,
           const struct set_route *route, bool is_refused)
{
    struct op *op = coord->op;
    struct sets *sets = coord->ordered.sets;
    struct sloppy_site site = {.sets = sets, .set = route->set.id};
    struct copy_plan plan = plan_copies(coord, call, &route->set);
    uint32_t needed = nodes_needed(coord, call), usable = 1;

    for (uint32_t i = 0; i < plan.count; i++) {
        usable += coord_link_confirm(coord, plan.nodes[i]) &&
                  !(op->is_write && sloppy_is_full(sets, plan.nodes[i]));
    }
    if (!sloppy_has_hope(coord, call, &route->set))
        return outcome_of(op, OUTCOME_FAILED);
    if (usable < needed || (needed > 1 && sloppy_is_returning(sets)) ||
        (route->acting != RING_NOBODY &&
         !sloppy_site_find(sets, route->set.id, &site)) ||
        (site.local != NULL && !waiting_has_all_slots(op, site.local)))
        return outcome_wait(op, RETRY_MS);
    site.has_old_keys =
        site.has_old_keys && names_keys_of(coord, call, site.set);
    coord->ordered.lacks_keys = site.local == NULL && !site.has_old_keys;
    if (coord->ordered.lacks_keys && needs_keys(call))
        return outcome_of(op, OUTCOME_FAILED);
    if (coord->ordered.lacks_keys && call->spec->key_shape == CMD_KEYS_MANY) {
        if (call->key_count > 1) {
            op_mark(op, OP_KEY_BY_KEY);
            return outcome_of(op, OUTCOME_RUN_AGAIN);
        }
        call->key = call->keys[0];
    }
    coord->ordered.local = site.local;
    if (!op->is_write) return run_read(coord, call, &site);
    if (is_refused && sloppy_allow_eviction(sets) && op->set.holds++ == 0)
        return outcome_wait(op, 1);
    if (is_refused) {
        execute_take_reply(op, call, coord->ordered.reply_start);
        return outcome_of(op, OUTCOME_DONE);
    }
    plan.copies = (uint8_t)needed;
    plan.needed = (uint8_t)(needed - 1);
    if (site.local == NULL || rset_info(site.local->log).holds_tenure)
        plan.wanted = 0;
    return run_write(coord, call, &site, &plan);
}

struct outcome
sloppy_run(struct coord *coord, struct cmd_call *call,
           const struct set_route *route)
{
    size_t start = call->reply->out.used;
    bool is_refused = coord->op->is_write && !write_changes_admit(call);
    struct outcome outcome;

    coord->exec.quorum = quorum_of_call(coord, call);
    coord->ordered.reply_start = start;
    waiting_lock(coord);
    guard_exclude(coord->ordered.sets);
    outcome = run_locked(coord, call, route, is_refused);
    sets_leave(coord->ordered.sets);
    call->reply->out.used = start;
    return outcome;
}
