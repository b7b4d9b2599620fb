/*
 * Commands without keys of their own: those that speak of all keys, and EXEC.
 * All others run here and now.
 *
 *   EXEC       one command with all its keys (command/packed.h): run where all
 *              of them can be; with commands over all keys, or where its keys
 *              have different owners, one after another (counted), or refused:
 *              exec-spanning
 *   FLUSHALL   to each slot's acting primary, which raises the floors; again
 *   FLUSHDB    until all slots have been served; of many keys some slots at a
 *              time, and others go on in between
 *   KEYS DBSIZE  here if this node owns all slots and all are settled; else
 *   RANDOMKEY    each slot is assigned to one owner (assign.h)
 *   SCAN         a step is of slots that one node owns: here, or at the
 * primary; another follows as long as nothing was found
 */
#include "coord/inside.h"

#include "base/glob.h"
#include "base/hash.h"
#include "base/number.h"
#include "command/multi.h"
#include "command/packed.h"
#include "config/settings.h"
#include "coord/assign.h"

static void
fail_now(struct coord *coord, struct cmd_call *call, const char *text)
{
    size_t start = call->reply->out.used;

    reply_error(call->reply, text);
    execute_finish(coord, call, coord->op, start);
}

/* ---- EXEC ---- */

static void
run_sequence(struct coord *coord, struct cmd_call *call)
{
    struct client *client = call->client;
    struct parts *parts = parts_sequence();
    uint32_t db = client->db, i;

    stat_add(&coord->stats.exec_spanning);
    for (i = 0; i < packed_count(client); i++) {
        const struct cmd_spec *spec;
        uint32_t arg_count;
        const struct bytes *args = packed_at(client, i, &spec, &arg_count);
        int64_t to;

        parts_sequence_add(parts, args, arg_count, db);
        if (strcmp(spec->name, "select") == 0 &&
            number_parse_int(args[1], &to) && to >= 0 && to < STORE_DBS) {
            db = (uint32_t)to;
        }
    }
    packed_leave(client);
    parts_run_sequence(coord, call, parts);
}

/* exec-spanning refuse: nothing has run yet. */
static bool
is_refused(struct coord *coord, struct cmd_call *call)
{
    const struct settings *settings = coord->env->shared->settings;

    if (settings_int(settings, SETTING_EXEC_SPANNING) != SPANNING_REFUSE)
        return false;
    fail_now(coord, call,
             "EXECABORT Transaction discarded because of: keys with different "
             "owners (exec-spanning refuse)");
    multi_discard(call->client);
    return true;
}

/* All keys of the call have the same owners, or this node loads: then whoever
 * is asked will see. */
static bool
has_one_list(struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i;

    for (i = 1; map != NULL && i < call->key_count; i++) {
        if (!ring_list_same_owners(ring_map_list(map, call->keys[0].slot),
                                   ring_map_list(map, call->keys[i].slot))) {
            return false;
        }
    }
    return true;
}

static void
run_packed(struct coord *coord, struct cmd_call *call)
{
    struct client *client = call->client;
    struct cmd_call packed = *call;
    char *numbers;
    struct bytes *args = packed_make(client, &packed.arg_count, &numbers);

    packed.args = args;
    packed.wire = bytes_of(NULL, 0);
    packed.spec = cmd_find(args, packed.arg_count);
    if (!cmd_locate(&packed, false)) {
        fail_now(coord, call, "ERR out of memory");
    } else if (has_one_list(coord, &packed)) {
        coord->asker.deadline_ms += op_extra_ms(&packed);
        route_run(coord, &packed);
        call->is_taken = packed.is_taken;
        packed_leave(client);
    } else if (client->watched_count > 0) {
        fail_now(coord, call,
                 "EXECABORT Transaction discarded because of: watched keys "
                 "with different owners");
        multi_discard(client);
    } else if (!is_refused(coord, call)) {
        run_sequence(coord, call);
    }
    mem_free(args);
    mem_free(numbers);
}

/* False: nothing of it concerns the ring. */
static bool
run_exec(struct coord *coord, struct cmd_call *call)
{
    struct client *client = call->client;

    if (!(client->flags & CLIENT_MULTI) ||
        (client->flags & CLIENT_DIRTY_EXEC)) {
        return false; /* its errors are the local one's */
    }
    switch (packed_kind(client)) {
    case PACKED_HERE: return false;
    case PACKED_WHOLE: run_packed(coord, call); return true;
    case PACKED_MIXED:
        if (client->watched_count > 0) {
            fail_now(coord, call,
                     "EXECABORT Transaction discarded because of: watched "
                     "keys and commands over all keys");
            multi_discard(client);
        } else if (!is_refused(coord, call)) {
            run_sequence(coord, call);
        }
        return true;
    }
    return false;
}

/* ---- FLUSHALL, FLUSHDB ---- */

/* How many keys FLUSHDB, or FLUSHALL (db < 0), finds here; others are only
 * looked at, as long as they may share a slot with its own. */
static uint64_t
keys_to_flush(const struct coord *coord, int64_t db)
{
    enum { OTHERS_SHARE = 16 };
    uint64_t keys = 0, others = 0;
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        uint64_t count = store_count(coord->store, i);

        if (db < 0 || db == (int64_t)i) {
            keys += count;
        } else if (db == 0) {
            others += count;
        }
    }
    return keys + others / OTHERS_SHARE;
}

/* The slots of the next round end there: dropping what is in them takes some
 * milliseconds. Other nodes have as much in each slot as this one; if it has
 * none, or not yet all of them, nobody knows. */
static uint32_t
flushed_until(const struct coord *coord, int64_t db, uint32_t from)
{
    enum { ROUND_KEYS = 20 * 1000, ROUNDS = 64 };
    const struct replica *replica = coord->replica;
    uint64_t slots = replica->slot_count, keys = keys_to_flush(coord, db);
    uint64_t some = slots / ROUNDS;

    if (ring_map_owned(replica_map(replica), replica->self) > 0 &&
        atomic_load_explicit(&replica->unsettled, memory_order_relaxed) == 0) {
        /* those below `from` have gone */
        some = keys > ROUND_KEYS ? (slots - from) * ROUND_KEYS / keys : slots;
    }
    return (uint32_t)min_u64(from + max_u64(some, 1), slots);
}

/* FLUSHALL [ASYNC | SYNC]: its errors are the local one's. */
static bool
run_flush(struct coord *coord, struct cmd_call *call, bool is_all)
{
    struct bytes args[4] = {BYTES_LIT("kula.flush")};
    uint32_t from = coord->op != NULL ? coord->op->flushed : 0;
    int64_t db = is_all ? -1 : (int64_t)call->client->db;
    uint32_t until = flushed_until(coord, db, from);
    bool is_whole = from == 0 && until == coord->replica->slot_count;
    char text[3][24];

    if (call->arg_count > 2) return false;
    if (call->arg_count == 2 && !cmd_arg_is(call, 1, "async") &&
        !cmd_arg_is(call, 1, "sync")) {
        return false;
    }
    args[1] = bytes_of(text[0], number_format_int(text[0], db));
    args[2] = bytes_of(text[1], number_format_int(text[1], from));
    args[3] = bytes_of(text[2], number_format_int(text[2], until));
    parts_run_some(coord, call, args, is_whole ? 2 : 4, until);
    return true;
}

static void
note_floor(struct coord *coord, struct op *op, uint32_t slot, uint32_t db,
           struct stamp stamp)
{
    const struct slot_state *state = &coord->replica->slots[slot];
    struct record record = {
        .kind = RECORD_FLOOR, .db = db, .slot = slot, .stamp = stamp};

    op->is_short |= execute_note_tenure(coord, slot);
    store_raise_floor(coord->store, slot, db, stamp, coord_wall(coord));
    if (op->touched_count % 1024 == 0 || op->touched == &op->one) {
        struct touched *more =
            mem_must_array(op->touched == &op->one ? NULL : op->touched,
                           (size_t)op->touched_count + 1024, sizeof(*more));

        op->touched = more;
        coord->record_ends =
            mem_must_array(coord->record_ends, (size_t)op->touched_count + 1024,
                           sizeof(*coord->record_ends));
        coord->record_room = op->touched_count + 1024;
    }
    replica_note_write(coord->replica, slot);
    op->touched[op->touched_count++] = (struct touched){
        .slot = slot,
        .db = db,
        .newest = stamp,
        .tenure = state->promised,
        .is_changed = true,
    };
    record_write(&coord->records, &record);
    coord->record_ends[coord->record_count++] = (uint32_t)coord->records.used;
}

/* Other owners may have keys that this one has not heard of. Slot locked. */
static bool
may_lack_keys(const struct coord *coord, uint32_t slot)
{
    return coord->replica->slots[slot].tenure == TENURE_OPEN ||
           !replica_is_settled(coord->replica, slot);
}

/* The slot is locked, and this node may write it. db < 0: all. */
static void
flush_slot(struct coord *coord, struct op *op, uint32_t slot, int64_t db)
{
    struct stamp stamp = store_mint(coord->store, slot, coord_wall(coord));
    bool is_all = may_lack_keys(coord, slot);
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        bool has_keys = i == 0 || is_all || store_count(coord->store, i) > 0;

        if (db == (int64_t)i || (db < 0 && has_keys))
            note_floor(coord, op, slot, i, stamp);
    }
}

/* The slots from .. until whose acting primary is this node; returns how many.
 */
static uint32_t
flush_slots(struct coord *coord, struct op *op, int64_t db, uint32_t from,
            uint32_t until)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t slot, count = 0;

    for (slot = from; slot < until; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (replica_primary(coord->replica, list) != coord->replica->self)
            continue;
        store_lock(coord->store, slot);
        if (execute_has_tenure(coord, slot, list->hash)) {
            flush_slot(coord, op, slot, db);
            count++;
        }
        store_unlock(coord->store, slot);
    }
    return count;
}

/* Between nodes: kula.flush database [from until]. */
static void
serve_flush(struct coord *coord, struct cmd_call *call)
{
    struct op *op = coord->op;
    int64_t db = 0, from = 0, until = coord->replica->slot_count;
    bool has_range = call->arg_count == 4;
    uint32_t count;

    if (!number_parse_int(call->args[1], &db) || db < -1 || db >= STORE_DBS ||
        (has_range && (!number_parse_int(call->args[2], &from) ||
                       !number_parse_int(call->args[3], &until) || from < 0 ||
                       until > coord->replica->slot_count))) {
        fail_now(coord, call, "ERR malformed request from another node");
        return;
    }
    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
        (void)op_keep_args(op, call);
    }
    if (!loans_keep_all(coord, op)) return; /* or some are always on loan */
    coord->records.used = 0;
    coord->record_count = 0;
    op->touched_count = 0;
    op->has_run = op->is_write = true;
    op->quorum = coord->quorum = route_quorum(coord, call);
    count = flush_slots(coord, op, db, (uint32_t)from, (uint32_t)until);
    op->reply.used = 0;
    buf_must_printf(&op->reply, "*2\r\n:%u\r\n:0\r\n", count);
    await_note(op, NULL, false, coord_wall(coord));
    op_set_step(coord, op, STEP_COPIES);
    copies_send(coord, op);
}

/* ---- KEYS, DBSIZE, RANDOMKEY ---- */

static bool
owns_all(const struct coord *coord)
{
    const struct replica *replica = coord->replica;

    return ring_map_owned(replica_map(replica), replica->self) ==
               replica->slot_count &&
           atomic_load_explicit(&replica->unsettled, memory_order_relaxed) == 0;
}

/* The live keys of one slot and the client's database. */
static void
visit_slot(struct coord *coord, const struct cmd_call *call, uint32_t slot,
           void (*visit)(void *context, struct bytes name), void *context)
{
    struct store_entry entries[256];
    uint64_t from = 0;

    store_lock(coord->store, slot);
    do {
        uint32_t count = store_entries(coord->store, slot, from,
                                       ARRAY_LEN(entries), entries, &from),
                 i;

        for (i = 0; i < count; i++) {
            struct record record;

            if (entries[i].is_tombstone ||
                !store_head_of(coord->store, slot, entries[i].hash,
                               coord_wall(coord), &record) ||
                record.kind != RECORD_VALUE || record.db != call->client->db) {
                continue;
            }
            visit(context, record.key);
        }
    } while (from != 0);
    store_unlock(coord->store, slot);
}

struct found_keys {
    struct buf out; /* bulk strings */
    size_t most;    /* bytes of it, and one key */
    struct bytes pattern;
    struct bytes assigned; /* bitmap; empty: the slots that this node leads */
    bool is_partial;       /* a requested slot is not in sync here */
    uint64_t count;
    uint64_t pick; /* ALL_ANY: the one to be kept */
    bool is_only;  /* the other databases are empty */
};

static void
add_key(void *context, struct bytes name)
{
    struct found_keys *found = context;

    if (found->out.used > found->most ||
        (!bytes_equal(found->pattern, BYTES_LIT("*")) &&
         !glob_match(found->pattern, name, false))) {
        return;
    }
    found->count++;
    buf_must_printf(&found->out, "$%zu\r\n", name.size);
    buf_must_add(&found->out, name.data, name.size);
    buf_must_add(&found->out, "\r\n", 2);
}

static void
count_key(void *context, struct bytes name)
{
    struct found_keys *found = context;

    (void)name;
    found->count++;
}

/* Keeps each with the chance that makes all equally likely in the end. */
static void
pick_key(void *context, struct bytes name)
{
    struct found_keys *found = context;

    found->pick = hash_mix(found->pick, ++found->count);
    if (found->pick % found->count != 0) return;
    found->out.used = 0;
    buf_must_printf(&found->out, "$%zu\r\n", name.size);
    buf_must_add(&found->out, name.data, name.size);
    buf_must_add(&found->out, "\r\n", 2);
}

/* What is to be done with a slot; true: go on. */
typedef bool look_at(struct coord *coord, const struct cmd_call *call,
                     uint32_t slot, struct found_keys *found);

static bool
look_for_keys(struct coord *coord, const struct cmd_call *call, uint32_t slot,
              struct found_keys *found)
{
    visit_slot(coord, call, slot, add_key, found);
    return found->out.used <= found->most;
}

static bool
look_for_any(struct coord *coord, const struct cmd_call *call, uint32_t slot,
             struct found_keys *found)
{
    visit_slot(coord, call, slot, pick_key, found);
    return found->count == 0;
}

/* Without a look at each key where there are none of other databases: millions
 * take so long that others would take this node for gone. */
static bool
look_how_many(struct coord *coord, const struct cmd_call *call, uint32_t slot,
              struct found_keys *found)
{
    if (!found->is_only) {
        visit_slot(coord, call, slot, count_key, found);
        return true;
    }
    store_lock(coord->store, slot);
    found->count += store_slot_entries(coord->store, slot) -
                    store_slot_tombstones(coord->store, slot);
    store_unlock(coord->store, slot);
    return true;
}

/* Visit the requested slots, starting at `from`, until one is not in sync here.
 * Returns how many were visited. */
static uint32_t
visit_slots(struct coord *coord, const struct cmd_call *call, uint32_t from,
            look_at *look, struct found_keys *found)
{
    const struct replica *replica = coord->replica;
    uint32_t i, count = 0;

    for (i = 0; i < replica->slot_count; i++) {
        uint32_t slot = (from + i) % replica->slot_count;
        const struct ring_list *list =
            ring_map_list(replica_map(replica), slot);
        bool is_settled;

        if (found->assigned.size > 0
                ? !assign_has(found->assigned, slot)
                : replica_primary(replica, list) != replica->self)
            continue;
        store_lock(coord->store, slot);
        is_settled = replica_is_settled(replica, slot);
        store_unlock(coord->store, slot);
        if (!is_settled || !ring_list_owns(list, replica->self)) {
            found->is_partial = true;
            break;
        }
        count++;
        if (!look(coord, call, slot, found)) break;
    }
    return count;
}

static bool
is_only_db(const struct store *store, uint32_t db)
{
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        if (i != db && store_count(store, i) > 0) return false;
    }
    return true;
}

/* Between nodes: kula.count, kula.keys pattern, kula.random. The command
 * starts at word `at`: 0, or ASSIGN_ARGS after an assignment. */
static void
serve_keys(struct coord *coord, struct cmd_call *call, uint32_t at)
{
    struct reply *reply = call->reply;
    struct found_keys found = {.pick = (uint64_t)coord_wall(coord),
                               .most = reply->most,
                               .is_only =
                                   is_only_db(coord->store, call->client->db)};
    size_t start = reply->out.used;
    uint32_t slots;

    if (at > 0) found.assigned = call->args[at - 1];
    if (cmd_arg_is(call, at, "kula.count")) {
        slots = visit_slots(coord, call, 0, look_how_many, &found);
        reply_array(reply, 2);
        reply_int(reply, slots);
        reply_int(reply, (int64_t)found.count);
    } else if (cmd_arg_is(call, at, "kula.keys") && call->arg_count > at + 1) {
        found.pattern = call->args[at + 1];
        slots = visit_slots(coord, call, 0, look_for_keys, &found);
        reply_array(reply, 2);
        reply_int(reply, slots);
        reply_array(reply, (int64_t)found.count);
        reply_raw(reply, buf_bytes(&found.out));
        if (found.out.used > found.most) reply->is_broken = true;
    } else if (!cmd_arg_is(call, at, "kula.random")) {
        reply_error(reply, "ERR malformed request from another node");
    } else {
        (void)visit_slots(coord, call, (uint32_t)hash_mix(found.pick, 1),
                          look_for_any, &found);
        if (found.count > 0) {
            reply_raw(reply, buf_bytes(&found.out));
        } else if (found.is_partial) { /* no slots served: ask again */
            reply_array(reply, 2);
            reply_int(reply, 0);
            reply_int(reply, 0);
        } else {
            reply_null(reply);
        }
    }
    buf_deinit(&found.out);
    execute_finish(coord, call, coord->op, start);
}

static bool
run_keys(struct coord *coord, struct cmd_call *call)
{
    const char *name = call->spec->name;
    struct bytes args[2] = {BYTES_LIT("kula.keys")};

    if (owns_all(coord)) return false;
    if (strcmp(name, "keys") == 0) {
        args[1] = call->args[1];
        parts_run_all(coord, call, ALL_KEYS, args, 2);
    } else if (strcmp(name, "dbsize") == 0) {
        args[0] = BYTES_LIT("kula.count");
        parts_run_all(coord, call, ALL_COUNT, args, 1);
    } else {
        args[0] = BYTES_LIT("kula.random");
        parts_run_all(coord, call, ALL_ANY, args, 1);
    }
    return true;
}

/* ---- SCAN ---- */

/* The first slot from there on that this node has no whole copy of; a step ends
 * there, or after some with keys. */
static uint32_t
whole_until(const struct coord *coord, uint32_t slot)
{
    enum { STEP_SLOTS = 256 };
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t end = coord->replica->slot_count, self = coord->replica->self;
    uint32_t used = 0;
    bool is_settled = true;

    for (; slot < end && used < STEP_SLOTS && is_settled; slot += is_settled) {
        store_lock(coord->store, slot);
        is_settled = ring_list_owns(ring_map_list(map, slot), self) &&
                     replica_is_settled(coord->replica, slot);
        used += store_slot_entries(coord->store, slot) > 0;
        store_unlock(coord->store, slot);
    }
    return slot;
}

/* Where the slot that its cursor is in belongs to somebody else, he is asked.
 */
static bool
run_scan(struct coord *coord, struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t slot, number;
    int64_t cursor;

    if (assign_is_request(coord, call)) {
        serve_keys(coord, call, ASSIGN_ARGS);
        return true;
    }
    call->scan_end = 0;
    if (owns_all(coord)) return false;
    if (!number_parse_int(call->args[1], &cursor)) return false;
    if (coord->asker.client != NULL && coord->op == NULL) {
        struct parts *steps = parts_sequence();

        parts_sequence_add(steps, call->args, call->arg_count,
                           call->client->db);
        parts_run_sequence(coord, call, steps);
        return true;
    }
    slot = (uint32_t)((uint64_t)cursor >> 32);
    if (slot >= coord->replica->slot_count) return false;
    call->scan_end = whole_until(coord, slot);
    if (call->scan_end > slot) return false;
    number = replica_primary(coord->replica, ring_map_list(map, slot));
    if (number == RING_NOBODY || !route_is_usable(coord, number) ||
        number == coord->replica->self || !route_may_pass_on(coord)) {
        route_wait(coord, call);
        return true;
    }
    request_ask(coord, call, coord->op, number);
    return true;
}

/* ---- the others ---- */

/* What it has changed of the connection counts for those behind it. */
static void
take_over(struct op *op, const struct client *client)
{
    op->proto = client->proto;
    op->own = client->quorum;
    op->flags = client->flags & CLIENT_NO_TOUCH;
    if (client->flags & CLIENT_REPLY_OFF) op->is_silent = true;
}

/*
 * One of run_sequence()'s commands that may concern the connection (CLIENT,
 * HELLO, ...): run for the client itself, as long as it is there, and without
 * waiting, as in any EXEC. packed_leave() has seen to SELECT.
 */
static bool
run_in_exec(struct coord *coord, struct cmd_call *call)
{
    struct op *exec = coord->asker.parent;
    size_t start = call->reply->out.used;

    if (exec == NULL) return false;
    call->is_in_exec = true;
    if (exec->asker.client != NULL && strcmp(call->spec->name, "select") != 0)
        call->client = exec->asker.client;
    (void)cmd_execute(call, false);
    if (exec->asker.client != NULL && call->client == exec->asker.client)
        take_over(exec, call->client);
    execute_finish(coord, call, coord->op, start);
    return true;
}

bool
whole_run(struct coord *coord, struct cmd_call *call)
{
    const char *name = call->spec->name;

    if (call->spec->run == multi_exec) return run_exec(coord, call);
    if (replica_map(coord->replica) == NULL) return false;
    if (strcmp(name, "kula.flush") == 0) {
        serve_flush(coord, call);
        return true;
    }
    if (strcmp(name, "kula.wait") == 0) {
        await_serve(coord, call);
        return true;
    }
    if (strncmp(name, "kula.", 5) == 0 && (call->spec->flags & CMD_INTERNAL)) {
        serve_keys(coord, call, 0);
        return true;
    }
    if (strcmp(name, "dbsize") == 0) return run_keys(coord, call);
    if (strcmp(name, "wait") == 0) return await_run(coord, call);
    if (!(call->spec->flags & CMD_WHOLE)) return run_in_exec(coord, call);
    if (strcmp(name, "flushall") == 0) return run_flush(coord, call, true);
    if (strcmp(name, "flushdb") == 0) return run_flush(coord, call, false);
    if (strcmp(name, "scan") == 0) return run_scan(coord, call);
    return run_keys(coord, call);
}
