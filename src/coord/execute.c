/*
 * A key has changed if its version differs afterwards. A string is then sent
 * whole, and a collection as the change sets that the store captured.
 */
#include "coord/execute.h"

#include "command/outbox.h"
#include "coord/capture.h"
#include "coord/fetch.h"
#include "coord/loans.h"
#include "coord/noop_writes.h"
#include "coord/op.h"
#include "coord/op_stats.h"
#include "coord/outcome.h"
#include "coord/parking.h"
#include "coord/primary_reads.h"
#include "coord/quorum.h"
#include "coord/quorum_read.h"
#include "coord/replicate.h"
#include "coord/replies.h"
#include "coord/route.h"
#include "coord/scope.h"
#include "coord/state.h"
#include "coord/wait_track.h"
#include "coord/write_groups.h"
#include "replica/contested.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "resp/reply_limit.h"

enum {
    OP_ARGS_KEEP = 64 * 1024, /* a larger write is never run a second time */
    OP_BEFORE_MAX = 4096,     /* a larger key or value is not kept for undo */
    EVICTED_YOUNG_MS = 60 * 1000,
};

/* ---- capturing keys ---- */

struct touched *
execute_add_touched(struct coord *coord, const struct store_key *key)
{
    struct touched *to;

    if (coord->exec.touched_count == coord->exec.touched_room) {
        coord->exec.touched_room =
            coord->exec.touched_room > 0 ? 2 * coord->exec.touched_room : 16;
        coord->exec.touched =
            mem_must_array(coord->exec.touched, coord->exec.touched_room,
                           sizeof(*coord->exec.touched));
    }
    to = &coord->exec.touched[coord->exec.touched_count++];
    *to = (struct touched){.slot = key->slot, .db = key->db, .hash = key->hash};
    return to;
}

/* Calls `each` for all keys that the command may change or read. */
static void
for_keys(struct coord *coord, const struct cmd_call *call,
         void (*each)(struct coord *coord, const struct store_key *key,
                      uint32_t at))
{
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++)
        each(coord, &keys[i], i);
}

bool
execute_note_tenure(const struct coord *coord, uint32_t slot)
{
    const struct slot_state *state = &coord->replica->slots[slot];
    bool is_short = quorum_is_short(coord, coord->exec.quorum, slot);

    if (is_short) {
        replica_saw_short(coord->replica, slot, state->promised);
    } else {
        replica_saw_tenure(coord->replica, slot, state->promised);
    }
    return is_short;
}

static void
note_before(struct coord *coord, const struct store_key *key, uint32_t at)
{
    const struct slot_state *state = &coord->replica->slots[key->slot];
    struct touched *touched = execute_add_touched(coord, key);
    struct store_sight sight;
    size_t from = coord->exec.before.used;

    (void)at;
    touched->tenure = state->promised;
    touched->is_unfenced = state->is_lacking;
    touched->merged = state->merged;
    coord->exec.is_steady = state->tenure == TENURE_HELD && !state->is_short &&
                            !state->is_borrowed &&
                            state->lent_to == RING_NOBODY;
    coord->exec.is_short |= execute_note_tenure(coord, key->slot);
    capture_attach(coord, key);
    /* keep the old record, to undo a write that no other owner accepts */
    touched->is_before_kept = true;
    if (!store_look(coord->store, key, coord_wall(coord), &sight)) return;
    touched->version = sight.version;
    touched->newest = touched->previous = sight.newest;
    touched->is_before_kept = !sight.record.lacks_value &&
                              !sight.record.is_header &&
                              sight.record.source == NULL &&
                              sight.record.value.size <= OP_BEFORE_MAX &&
                              sight.record.key.size <= OP_BEFORE_MAX;
    if (!touched->is_before_kept) return;
    record_write(&coord->exec.before, &sight.record);
    touched->before_bytes = (uint32_t)(coord->exec.before.used - from);
}

static bool
is_same_key(const struct touched *a, const struct touched *b)
{
    return a->hash == b->hash && a->slot == b->slot;
}

/* Return the position at which the key is first named, using the hash index. */
static uint32_t
first_named(struct coord *coord, uint32_t at)
{
    const struct touched *touched = coord->exec.touched;
    uint32_t mask = coord->exec.named_room - 1, i;

    for (i = (uint32_t)touched[at].hash & mask; coord->exec.named[i] != 0;
         i = (i + 1) & mask) {
        if (is_same_key(&touched[coord->exec.named[i] - 1], &touched[at]))
            return coord->exec.named[i] - 1;
    }
    coord->exec.named[i] = at + 1;
    return at;
}

static void
note_names(struct coord *coord)
{
    uint32_t room = 64, i;

    while (room < 2 * coord->exec.touched_count)
        room *= 2;
    mem_free(coord->exec.named);
    coord->exec.named = mem_must_zero(room * sizeof(*coord->exec.named));
    coord->exec.named_room = room;
    for (i = 0; i < coord->exec.touched_count; i++)
        (void)first_named(coord, i);
}

static bool
is_named_before(struct coord *coord, uint32_t at)
{
    enum { FEW = 64 };
    uint32_t i = 0;

    if (coord->exec.touched_count > FEW) {
        if (coord->exec.named_room == 0) note_names(coord);
        return first_named(coord, at) < at;
    }
    while (!is_same_key(&coord->exec.touched[i], &coord->exec.touched[at]))
        i++;
    return i < at;
}

void
execute_note_after(struct coord *coord, struct store *store,
                   const struct store_key *key, uint32_t at)
{
    struct touched *touched = &coord->exec.touched[at];
    struct store_sight sight;

    if (!store_look(store, key, coord_wall(coord), &sight)) return;
    if (sight.version == touched->version) /* the command may have read it */
        replica_note_shown(coord->replica, key->slot);
    if (sight.version == touched->version || is_named_before(coord, at)) return;
    if (UNLIKELY(sight.record.lacks_value) && /* EXPIRE of a value on disk */
        !store_record(store, key, coord_wall(coord), &sight.record)) {
        return;
    }
    touched->is_changed = true;
    touched->is_counter =
        sight.record.kind == RECORD_VALUE && record_is_counter(&sight.record);
    touched->newest = sight.newest;
    if (record_is_collection(&sight.record))
        capture_record(coord, touched, &sight.record);
    replica_note_write(coord->replica, key->slot);
    if (coord->exec.record_count == coord->exec.record_room) {
        coord->exec.record_room =
            coord->exec.record_room > 0 ? 2 * coord->exec.record_room : 16;
        coord->exec.record_ends =
            mem_must_array(coord->exec.record_ends, coord->exec.record_room,
                           sizeof(*coord->exec.record_ends));
    }
    record_write(&coord->exec.records, &sight.record);
    coord->exec.record_ends[coord->exec.record_count++] =
        (uint32_t)coord->exec.records.used;
}

static void
note_after(struct coord *coord, const struct store_key *key, uint32_t at)
{
    const struct write_context *context = &coord->exec.context;
    struct touched *touched = &coord->exec.touched[at];

    store_set_write_context(coord->store, key->slot, NULL);
    if (context->count > 0 || context->is_revocable)
        capture_note_tenure(coord, touched);
    execute_note_after(coord, coord->store, key, at);
    if (uncommitted_any(coord->replica, key->slot))
        write_groups_note_key(coord, touched, key);
}

static void
note_seen(struct coord *coord, const struct store_key *key, uint32_t at)
{
    const struct slot_state *state = &coord->replica->slots[key->slot];
    struct touched *touched = execute_add_touched(coord, key);
    struct store_sight sight;

    (void)at;
    replica_note_shown(coord->replica, key->slot);
    (void)store_look(coord->store, key, coord_wall(coord), &sight);
    touched->version = sight.version;
    touched->newest = sight.newest;
    touched->merged = state->merged;
    if (state->tenure == TENURE_HELD) touched->tenure = state->promised;
}

/* ---- the guards ---- */

bool
execute_has_tenure(struct coord *coord, uint32_t slot, uint32_t list_hash)
{
    struct slot_state *state = &coord->replica->slots[slot];
    bool is_strict = coord->exec.quorum.mode == MODE_STRICT;

    if (replica_may_write(coord->replica, slot, list_hash) &&
        !(is_strict && state->is_lacking)) {
        return true;
    }
    state->is_wanted = true;
    if (!is_strict) state->is_short_fine = true;
    return false;
}

static bool
is_fetched(const struct op *op, uint32_t at, struct stamp tenure)
{
    return op != NULL && at < op->touched_count &&
           fetch_is_done(op, &op->touched[at], tenure);
}

/* Return true if the slots of the keys from `first` on allow the write now. */
static bool
may_write(struct coord *coord, const struct cmd_call *call, uint32_t first)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = first; i < count; i++) {
        uint32_t slot = keys[i].slot;
        const struct ring_list *list = ring_map_list(map, slot);
        const struct slot_state *state = &coord->replica->slots[slot];

        if (UNLIKELY(
                replica_is_lent(coord->replica, slot) ||
                (state->is_borrowed && state->loan != loans_id(coord->op)))) {
            coord->exec.obstacle = OBSTACLE_LOAN;
            return false;
        }
        if (!execute_has_tenure(coord, slot, list->hash)) return false;
        if (UNLIKELY(coord->exec.lacks_owners) &&
            quorum_lacks_owners(coord, slot))
            replica_shorten(coord->replica, slot, coord_wall(coord));
        /* a short tenure's promisers may lack acknowledged writes */
        if (UNLIKELY(state->is_short && !state->is_settled) &&
            !quorum_needs_no_copy(call)) {
            return false;
        }
        if (state->tenure == TENURE_OPEN &&
            !is_fetched(coord->op, i, state->promised)) {
            coord->exec.obstacle = OBSTACLE_OPEN_TENURE;
            return false;
        }
    }
    return true;
}

void
execute_forget(struct coord *coord)
{
    if (UNLIKELY(coord->exec.named_room > 0)) {
        mem_free(coord->exec.named);
        coord->exec.named = NULL;
        coord->exec.named_room = 0;
    }
    coord->exec.touched_count = coord->exec.record_count = 0;
    coord->exec.records.used = coord->exec.before.used = 0;
    coord->exec.guards.used = 0;
    coord->exec.obstacle = OBSTACLE_OTHER;
    coord->exec.is_short = coord->exec.has_long_delta = false;
    if (coord->exec.context.count > 0)
        write_context_reset(&coord->exec.context);
}

static bool
is_one_of_many(const struct cmd_call *call)
{
    return call->spec->route == CMD_ROUTE_COMMIT &&
           (call->args[1].data[0] & BRANCH_ONE_OF_MANY);
}

static void
note_one_of_many(struct coord *coord, const struct store_key *key, uint32_t at)
{
    (void)at;
    primary_reads_note(coord, key->slot);
}

static bool
enter_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;

    if (!may_write(coord, call, 0)) return false;
    capture_begin(coord, call);
    for_keys(coord, call, note_before);
    if (UNLIKELY(is_one_of_many(call))) for_keys(coord, call, note_one_of_many);
    return true;
}

/* Return true if the call's last key can be served by the execution that has
 * begun: with its quorum, and without a value from another owner. */
static bool
fits_execution(struct coord *coord, const struct cmd_call *call)
{
    struct quorum quorum = coord->exec.quorum, strictest;
    struct cmd_call one = *call;

    one.keys = &call->keys[call->key_count - 1];
    one.key_count = 1;
    strictest = quorum_strictest(quorum, quorum_of_call(coord, &one));
    return strictest.r == quorum.r && strictest.w == quorum.w &&
           strictest.scope == quorum.scope &&
           (strictest.mode == MODE_STRICT) == (quorum.mode == MODE_STRICT) &&
           !store_is_stub(coord->store, one.keys) &&
           route_has_one_list(
               coord, (const struct store_key[]){call->keys[0], *one.keys}, 2);
}

static bool
extend_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    uint32_t last = call->key_count - 1;
    const struct store_key *key = &call->keys[last];

    /* Checked first, so that this node does not ask for another's tenure. */
    if (!coord_holds_tenure(coord, key->slot) || !fits_execution(coord, call) ||
        !may_write(coord, call, last))
        return false;
    note_before(coord, key, last);
    return true;
}

/* Owners disagree about a busy key that is evicted again and again. */
static void
note_evictions(struct coord *coord)
{
    struct stamp evicted =
        store_evicted(coord->store, coord->exec.touched->slot);

    if (coord_wall(coord) - stamp_wall_ms(evicted) < EVICTED_YOUNG_MS)
        coord->exec.is_steady = false;
}

static void
leave_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;

    for_keys(self, call, note_after);
    if (coord->exec.record_count == 0 && coord->exec.touched_count == 1)
        note_evictions(coord);
    if (UNLIKELY(call->wants_slots)) execute_forget(self);
    if (coord->exec.touched_count > 1 || coord->exec.has_long_delta)
        write_groups_add(coord, call);
}

static bool
may_read(const struct coord *coord, uint32_t slot)
{
    return replica_is_settled(coord->replica, slot) &&
           !route_is_for_primary(coord, slot);
}

static bool
extend_read(void *self, struct cmd_call *call)
{
    struct coord *coord = self;

    return may_read(coord, call->keys[call->key_count - 1].slot) &&
           fits_execution(coord, call) &&
           ring_list_owns(
               ring_map_list(replica_map(coord->replica), call->keys[0].slot),
               coord->replica->self);
}

static bool
enter_stage(void *self, struct cmd_call *call)
{
    return may_write(self, call, 0);
}

static void
note_staged(struct coord *coord, const struct store_key *key, uint32_t at)
{
    (void)at;
    replica_note_shown(coord->replica, key->slot);
}

static void
leave_stage(void *self, struct cmd_call *call)
{
    for_keys(self, call, note_staged);
}

static bool
enter_read(void *self, struct cmd_call *call)
{
    const struct coord *coord = self;
    uint32_t count, i;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++) {
        if (!may_read(coord, keys[i].slot)) return false;
    }
    return true;
}

static void
leave_read(void *self, struct cmd_call *call)
{
    if (LIKELY(!call->wants_slots)) for_keys(self, call, note_seen);
}

/* Other owners are asked for a lost value once. For a stub they are asked until
 * all have answered or the op times out. A write waits for the value, or for
 * the keeper to delete the key as lost. */
static enum cmd_lost
lost_value(void *self, bool is_stub)
{
    struct coord *coord = self;
    const struct op *op = coord->op;

    if (op == NULL || op->value_search == VALUE_NOT_ASKED ||
        (is_stub && (op->is_write || op->value_search != VALUE_GONE))) {
        coord->exec.obstacle = OBSTACLE_LOST_VALUE;
        return CMD_LOST_ELSEWHERE;
    }
    return op->value_search == VALUE_GONE ? CMD_LOST_FOR_GOOD : CMD_LOST;
}

void
execute_init(struct coord *coord)
{
    coord->guard_write = (struct cmd_guard){enter_write, leave_write,  coord,
                                            lost_value,  extend_write, false};
    coord->guard_read = (struct cmd_guard){enter_read, leave_read,  coord,
                                           lost_value, extend_read, false};
    coord->guard_stage = (struct cmd_guard){enter_stage, leave_stage, coord,
                                            lost_value,  NULL,        false};
}

void
execute_deinit(struct coord *coord)
{
    mem_free(coord->exec.touched);
    mem_free(coord->exec.named);
    mem_free(coord->exec.record_ends);
    buf_deinit(&coord->exec.records);
    buf_deinit(&coord->exec.before);
    buf_deinit(&coord->exec.guards);
    write_context_deinit(&coord->exec.context);
}

/* ---- after the handler ---- */

void
execute_check_reply(const struct cmd_call *call, size_t start)
{
    struct reply *reply = call->reply;

    if (LIKELY(!reply->is_broken)) return;
    reply->is_broken = false;
    reply->out.used = start;
    reply_error(reply, reply_limit_error(call->spec->flags & CMD_WRITE));
}

void
execute_take_reply(struct op *op, const struct cmd_call *call, size_t start)
{
    execute_check_reply(call, start);
    op_set_reply(op, buf_rest(&call->reply->out, start));
    op->spent += op_stats_spent(call);
    if (call->is_counted) op->is_uncounted = false;
    if (UNLIKELY(outbox_mark(call->env) > 0))
        outbox_take(call->env, 0, &op->outbox);
    call->reply->out.used = start;
}

struct outcome
execute_finish(struct coord *coord, struct cmd_call *call, size_t start)
{
    const struct asker *asker = &coord->asker;

    /* An op takes the outbox to the asker, or behind the client's other ops. */
    if (UNLIKELY(outbox_mark(call->env) > 0) &&
        (asker->client == NULL || asker->client->ops != NULL))
        (void)op_for_call(coord, call);
    if (coord->op != NULL) { /* a part always has one */
        execute_take_reply(coord->op, call, start);
        return outcome_of(coord->op, OUTCOME_DONE);
    }
    execute_check_reply(call, start);
    if (asker->client != NULL) {
        stat_add(&coord->stats.ops_local);
    } else {
        replies_send(coord, asker->link, asker->request_id, REPLY_DONE,
                     buf_rest(&call->reply->out, start), op_stats_spent(call));
        call->reply->out.used = start;
    }
    return outcome_none();
}

struct outcome
execute_refuse(struct coord *coord, struct cmd_call *call, const char *text)
{
    size_t start = call->reply->out.used;

    reply_error(call->reply, text);
    return execute_finish(coord, call, start);
}

static void
reply_branch_result(struct cmd_call *call, enum branch_result why)
{
    const char bytes[] = {BRANCH_TAG, (char)why};

    reply_raw(call->reply, bytes_of(bytes, sizeof(bytes)));
}

struct outcome
execute_refuse_branch(struct coord *coord, struct cmd_call *call,
                      enum branch_result why)
{
    size_t start = call->reply->out.used;

    reply_branch_result(call, why);
    return execute_finish(coord, call, start);
}

static bool
has_lost_lease(const struct cmd_call *call)
{
    uint32_t i;

    for (i = 0; i < call->key_count && call->lease_owner != 0; i++) {
        if (leases_excludes(&call->env->shared->leases, call->keys[i].slot,
                            call->lease_owner))
            return true;
    }
    return false;
}

bool
execute_refuse_lost_lease(struct cmd_call *call)
{
    if (!has_lost_lease(call)) return false;
    reply_branch_result(call, BRANCH_LOST);
    return true;
}

static void
keep_touched(struct coord *coord, struct op *op)
{
    uint32_t count = coord->exec.touched_count;

    if (op->touched != &op->one) mem_free(op->touched);
    op->touched = &op->one;
    if (count > 1) {
        op->touched = coord->exec.touched;
        coord->exec.touched = NULL;
        coord->exec.touched_room = 0;
    } else if (count == 1) {
        op->one = coord->exec.touched[0];
    }
    op->touched_count = count;
    coord->exec.touched_count = 0;
}

struct outcome
execute_not_now(struct coord *coord, struct cmd_call *call)
{
    bool has_args = op_keep_call(coord, call);
    struct op *op = coord->op;

    if (!has_args) return outcome_of(op, OUTCOME_FAILED);
    op_note_slots(op, call);
    if (call->is_spanning) {
        op_mark(op, OP_CROSS);
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    }
    if (has_lost_lease(call))
        return execute_refuse_branch(coord, call, BRANCH_LOST);
    if (coord_is_alone(coord) || coord_is_ordered(coord) ||
        replica_map(coord->replica) == NULL || parking_is_needed(coord, op))
        return outcome_wait(op, RETRY_MS);
    if (quorum_is_lost(coord, call)) return outcome_of(op, OUTCOME_FAILED);
    switch (coord->exec.obstacle) {
    case OBSTACLE_OPEN_TENURE: return fetch_open_keys(coord, op);
    case OBSTACLE_LOST_VALUE: return fetch_lost_value(coord, op);
    case OBSTACLE_LOAN: return loans_wait(coord, op);
    case OBSTACLE_OTHER: break;
    }
    coord_wake_keeper(coord);
    return outcome_wait(op, RETRY_MS);
}

/* Return the largest R of the call's slots. */
static uint32_t
most_readers(const struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i, most = 0;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, keys[i].slot);
        uint32_t r = replica_cut(coord->exec.quorum.r, list);

        if (UNLIKELY(coord->exec.quorum.scope == SCOPE_EACH))
            r = replica_each_total(coord->replica, list, r);
        if (r > most) most = r;
    }
    return most;
}

/* Return true if later writes need not wait for this one, which changed
 * nothing. It might then fail instead of running again, so other owners must be
 * unlikely to have anything newer. */
static bool
may_pipeline(const struct coord *coord, const struct op *op)
{
    return op->touched_count == 1 && op_has_fixed_slots(op) &&
           op->asker.parent == NULL && op->loans == NULL &&
           !(op->spec->flags & CMD_ATTEMPT) && coord->exec.is_steady &&
           !coord->exec.lacks_owners &&
           !atomic_load_explicit(&coord->replica->may_be_partitioned,
                                 memory_order_relaxed) &&
           !contested_may_be(coord->replica, coord_wall(coord));
}

/* Hold the reply until r - 1 other owners have confirmed what was read. */
static struct outcome
ask_others(struct coord *coord, struct cmd_call *call, size_t start, uint32_t r)
{
    bool has_args = op_keep_call(coord, call);
    struct op *op = coord->op;

    execute_take_reply(op, call, start);
    if (!has_args) return outcome_of(op, OUTCOME_FAILED);
    keep_touched(coord, op);
    if (op->is_write && may_pipeline(coord, op)) {
        noop_writes_enter(coord, op);
    } else if (op->is_write) {
        noop_writes_overtake(coord, op->touched, op->touched_count);
    }
    return quorum_read_begin(coord, op, r);
}

/* Return true if the asking peer can confirm the read that has just run. */
static bool
is_direct(const struct coord *coord, const struct cmd_call *call, uint32_t r)
{
    return coord->asker.is_direct && coord->op == NULL && r == 2 &&
           coord->exec.quorum.scope <= SCOPE_ALL &&
           coord->exec.touched_count == 1 && !call->reply->is_broken &&
           outbox_mark(call->env) == 0 &&
           !contested_may_be(coord->replica, coord_wall(coord));
}

static struct outcome
reply_unconfirmed(struct coord *coord, struct cmd_call *call, size_t start)
{
    struct buf *out = &call->reply->out;

    wire_put_u64(out, coord->exec.touched->version);
    replies_send(coord, coord->asker.link, coord->asker.request_id,
                 REPLY_UNCONFIRMED, buf_rest(out, start), op_stats_spent(call));
    out->used = start;
    return outcome_none();
}

/* Return how many owners confirm a write that changed nothing (GETEX, a failed
 * SET NX) like a read. This node may have been deposed without knowing it. */
static uint32_t
noop_readers(const struct coord *coord, const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (count == 0 || !route_has_one_list(coord, keys, count)) return 1;
    return most_readers(coord, call);
}

/* Mark one key of each slot that was read but not changed. */
static void
note_witnesses(struct coord *coord)
{
    uint64_t seen[SLOT_COUNT / 64] = {0};
    uint32_t i;

    for (i = 0; i < coord->exec.touched_count; i++) {
        uint32_t slot = coord->exec.touched[i].slot;

        if (coord->exec.touched[i].is_changed)
            seen[slot / 64] |= UINT64_C(1) << slot % 64;
    }
    for (i = 0; i < coord->exec.touched_count; i++) {
        uint32_t slot = coord->exec.touched[i].slot;
        uint64_t bit = UINT64_C(1) << slot % 64;

        coord->exec.touched[i].is_witness = (seen[slot / 64] & bit) == 0;
        seen[slot / 64] |= bit;
    }
}

struct op *
execute_keep(struct coord *coord, struct cmd_call *call, size_t start)
{
    struct buf before;
    struct op *op;

    if (call->arg_count < 16 && coord->exec.records.used <= OP_ARGS_KEEP)
        (void)op_keep_call(coord, call);
    op = op_for_call(coord, call);
    execute_take_reply(op, call, start);
    keep_touched(coord, op);
    if (UNLIKELY(is_one_of_many(call))) op_mark(op, OP_ONE_OF_MANY);
    wait_track_note(op, NULL, false, coord_wall(coord));
    before = op->before; /* swap, to reuse its memory */
    op->before = coord->exec.before;
    coord->exec.before = before;
    coord->exec.before.used = 0;
    return op;
}

/* See data_delete(). These tombstones stop at their share of maxmemory. */
static bool
marks_absent_deletes(const struct coord *coord)
{
    const struct replica *replica = coord->replica;

    return (coord->exec.lacks_owners ||
            atomic_load_explicit(&replica->may_be_partitioned,
                                 memory_order_relaxed)) &&
           coord->exec.quorum.mode != MODE_STRICT &&
           !atomic_load_explicit(&replica->has_pressure, memory_order_relaxed);
}

/* ---- entry points ---- */

struct outcome
execute_write(struct coord *coord, struct cmd_call *call)
{
    struct execution *exec = &coord->exec;
    size_t start = call->reply->out.used;
    uint32_t readers;

    execute_forget(coord);
    exec->quorum = quorum_of_call(coord, call);
    if (!quorum_can_reach(coord, call)) return execute_not_now(coord, call);
    call->guard = &coord->guard_write;
    call->env->marks_absent_deletes = marks_absent_deletes(coord);
    if (!cmd_execute(call, true)) return execute_not_now(coord, call);
    readers = exec->record_count == 0 ? noop_readers(coord, call) : 0;
    if (readers > 1) return ask_others(coord, call, start, readers);
    if (coord->noops.count > 0)
        noop_writes_overtake(coord, exec->touched, exec->touched_count);
    if (exec->record_count == 0) return execute_finish(coord, call, start);
    if (exec->touched_count > 1) note_witnesses(coord);
    return replicate_write(coord, execute_keep(coord, call, start),
                           exec->is_short ? BASIS_SHORT_TENURE
                                          : BASIS_FULL_TENURE);
}

struct outcome
execute_read(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    uint32_t most;

    coord->exec.quorum = quorum_of_call(coord, call);
    most = most_readers(coord, call);
    execute_forget(coord);
    call->guard = &coord->guard_read;
    if (!cmd_execute(call, true)) return execute_not_now(coord, call);
    if (most <= 1) return execute_finish(coord, call, start);
    if (is_direct(coord, call, most))
        return reply_unconfirmed(coord, call, start);
    return ask_others(coord, call, start, most);
}

struct outcome
execute_local(struct coord *coord, struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    call->guard = NULL;
    if (!cmd_execute(call, false) && call->spec->key_shape != CMD_KEYS_NONE)
        return execute_not_now(coord, call);
    return execute_finish(coord, call, start);
}

struct outcome
execute_stage(struct coord *coord, struct cmd_call *call, bool will_write)
{
    size_t start = call->reply->out.used;

    if (coord_is_alone(coord) || coord_is_ordered(coord))
        return execute_local(coord, call);
    execute_forget(coord);
    coord->exec.quorum = quorum_of_call(coord, call);
    coord->exec.lacks_owners = false;
    call->guard = &coord->guard_stage;
    if ((will_write && !quorum_can_reach(coord, call)) ||
        !cmd_execute(call, true))
        return execute_not_now(coord, call);
    return execute_finish(coord, call, start);
}
