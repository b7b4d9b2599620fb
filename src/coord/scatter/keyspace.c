/*
 * A node's answer says how many slots it has served, so the coordinator can
 * tell whether every slot was read exactly once.
 */
#include "coord/scatter/keyspace.h"

#include "base/glob.h"
#include "base/hash.h"
#include "base/number.h"
#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/op.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "coord/scatter/leadership.h"
#include "coord/scatter/leased_keyspace.h"
#include "coord/scatter/parts.h"
#include "coord/scatter/primary_slots.h"
#include "coord/scatter/scan_window.h"
#include "coord/state.h"
#include "coord/txn/finishing.h"
#include "redis/command/data/scan.h"
#include "redis/command/server/cluster/cluster.h"
#include "storage/store/census.h"
#include "storage/store/moving.h"

/*
 * Send a command to a set of nodes that together serve all slots.
 *
 * The coordinator names each node's slots, because nodes disagree about
 * primaries during a restart or partition:
 *
 *     SCAN slots <bitmap> kula.count | kula.random | kula.keys <pattern>
 *                       | kula.scan 0 <options>
 *
 * Slot n is bit n % 8 of byte n / 8.
 */

enum { BROADCAST_ASSIGN_ARGS = 3 }; /* words before the inner command */

static size_t
bitmap_bytes(uint32_t slot_count)
{
    return (slot_count + 7) / 8;
}

/* Add a part with the leading words of a request. */
static struct part *
assign(const struct coord *coord, const struct cmd_call *call,
       struct parts *parts, uint32_t number, const uint8_t *bitmap)
{
    struct part *part = parts_add(parts, number);
    const struct bytes args[BROADCAST_ASSIGN_ARGS] = {
        BYTES_LIT("scan"), BYTES_LIT("slots"),
        bytes_of(bitmap, bitmap_bytes(coord->view->slot_count))};

    part->db = (uint8_t)call->client->db;
    parts_put_args(part, args, BROADCAST_ASSIGN_ARGS);
    return part;
}

/* Return parts that run the call's peer_command with these further arguments.
 * A cluster client's read covers only this node's shard. */
static struct parts *
broadcast_parts(struct coord *coord, const struct cmd_call *call,
                enum join join, const struct bytes *args, uint32_t arg_count)
{
    struct parts *parts = parts_new(join, call->client->proto);
    struct bytes name = bytes_str(call->spec->peer_command);
    const struct store_span span = {.end = coord->view->slot_count,
                                    .skipped = cluster_foreign_slots(call)};
    uint32_t primaries;
    const struct primary_slots *all = primary_slots_all(coord, &primaries);
    uint8_t bitmap[SLOT_COUNT / 8];

    for (uint32_t i = 0; i < primaries; i++) {
        uint32_t count = primary_slots_write(&all[i], span, bitmap);
        struct part *part;

        parts->slot_count += count;
        parts->has_gap |= count > 0 && all[i].number == RING_NOBODY;
        if (count == 0 || all[i].number == RING_NOBODY) continue;
        part = assign(coord, call, parts, all[i].number, bitmap);
        parts_put_args(part, &name, 1);
        parts_put_args(part, args, arg_count);
    }
    return parts;
}

static bool
broadcast_is_assigned(struct bytes bitmap, uint32_t slot)
{
    return ((uint8_t)bitmap.data[slot / 8] >> slot % 8 & 1) != 0;
}

/* Return true if a SCAN call is such a request, and was sent by a node. */
static bool
broadcast_is_assignment(const struct coord *coord,
                        const struct routing *routing,
                        const struct cmd_call *call)
{
    const struct op *parent = routing->asker.parent;
    bool is_internal = parent != NULL
                           ? parent->spec->route != CMD_ROUTE_EXEC &&
                                 parent->cross == NULL && !parts_is_scan(parent)
                           : routing->asker.link != NULL;

    return is_internal && call->arg_count > BROADCAST_ASSIGN_ARGS &&
           cmd_arg_is(call, 1, "slots") &&
           call->args[2].size == bitmap_bytes(coord->view->slot_count);
}

static bool
owns_all(struct coord *coord)
{
    return primary_slots_own(coord)->count == coord->view->slot_count;
}

/* Return the quorum of the listing that starts at word `at`. That is a KEYS
 * with its pattern, or has a cursor and pairs of options, or has neither. */
static struct quorum
quorum_at(const struct coord *coord, const struct cmd_call *call,
          const struct cmd_spec *spec, uint32_t at)
{
    struct bytes pattern =
        spec->merge == CMD_MERGE_CONCAT ? call->args[at + 1] : BYTES_LIT("*");

    for (uint32_t i = at + 2; i + 1 < call->arg_count; i += 2) {
        if (cmd_arg_is(call, i, "match")) pattern = call->args[i + 1];
    }
    return quorum_of_listing(coord, call, pattern);
}

/* ---- one node's share ---- */

/* Only import-mode keeps a value beyond its expiry. */
static bool
is_held(const struct record *record, int64_t wall_ms)
{
    return record->has_expiry && record->expire_ms != 0 &&
           record->expire_ms < wall_ms;
}

/* Visit the slot's live keys in the client's database. */
static void
visit_slot(struct coord *coord, const struct cmd_call *call, uint32_t slot,
           void (*visit)(void *context, struct bytes name), void *context)
{
    struct store_entry entries[256];
    uint64_t from = 0;

    store_lock(coord->store, slot);
    while (store_slot_keys(coord->store, slot, call->client->db) > 0) {
        uint32_t count = store_entries(coord->store, slot, from,
                                       ARRAY_LEN(entries), entries, &from),
                 i;

        for (i = 0; i < count; i++) {
            struct record record;

            if (entries[i].is_tombstone ||
                !store_head_of(coord->store, slot, entries[i].hash,
                               coord_wall(coord), &record) ||
                record.kind != RECORD_VALUE || record.db != call->client->db ||
                is_held(&record, coord_wall(coord)) ||
                (store_may_have_movers(coord->store, slot) &&
                 store_is_stray(coord->store, slot, record.db, record.key))) {
                continue;
            }
            visit(context, record.key);
        }
        if (from == 0) break;
    }
    store_unlock(coord->store, slot);
}

struct found_keys {
    struct buf out; /* bulk strings */
    size_t most;    /* limit of `out`, which one key may exceed */
    struct bytes pattern;
    struct bytes assigned; /* bitmap; empty: the slots that this node leads */
    bool is_partial;       /* a requested slot is not in sync here */
    uint64_t count;
    uint64_t pick; /* random state for pick_key() */
};

/* Write the requested slots, and return their number. Return 0, and set
 * is_partial, unless this node leads them all. */
static uint32_t
read_assignment(struct coord *coord, struct found_keys *found,
                struct slot_bitmap *slots)
{
    const struct primary_slots *own = primary_slots_own(coord);
    size_t size = bitmap_bytes(coord->view->slot_count);
    uint32_t count = 0;

    *slots = own->slots;
    if (found->assigned.size == 0) return own->count;
    for (size_t at = 0; at < size; at += 8) {
        uint64_t word =
            bytes_little(found->assigned.data + at, min_u64(size - at, 8));

        found->is_partial |= (word & ~slots->words[at / 8]) != 0;
        slots->words[at / 8] &= word;
        count += (uint32_t)__builtin_popcountll(word);
    }
    return found->is_partial ? 0 : count;
}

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

/* Reservoir sampling of one key. */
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

/* Process a slot, and return true to continue. */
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

/* Visit the requested slots, starting at `from`, until one is not in sync here.
 * Returns how many were visited. */
static uint32_t
visit_slots(struct coord *coord, const struct cmd_call *call, uint32_t from,
            look_at *look, struct found_keys *found)
{
    const struct ring_view *view = coord->view;
    uint32_t i, count = 0;

    for (i = 0; i < view->slot_count; i++) {
        uint32_t slot = (from + i) % view->slot_count;

        if (found->assigned.size > 0
                ? !broadcast_is_assigned(found->assigned, slot)
                : route_primary(coord, slot) != view->self)
            continue;
        if (!route_has_whole_slot(coord, slot)) {
            found->is_partial = true;
            break;
        }
        count++;
        if (!store_is_occupied(coord->store, slot, call->client->db) ||
            store_is_flushed(coord->store, slot, call->client->db))
            continue;
        if (!look(coord, call, slot, found)) break;
    }
    return count;
}

struct few_keys {
    const struct store *store;
    struct scan_options options;
    struct found_keys *found;
};

static void
add_scanned(void *context, const struct object *object)
{
    struct few_keys *few = context;
    struct bytes name = object_key(object);
    uint32_t slot = store_key(few->store, object_db(object), name).slot;

    if (broadcast_is_assigned(few->found->assigned, slot) &&
        scan_matches_key(&few->options, object))
        add_key(few->found, name);
}

/* Return the slots served: none unless one step of SCAN covers this node. */
static uint32_t
scan_few(struct coord *coord, const struct cmd_call *call,
         struct found_keys *found)
{
    struct few_keys few = {.store = coord->store, .found = found};
    struct cmd_call scan = *call;
    struct slot_bitmap assigned;
    size_t start = call->reply->out.used;
    uint32_t slots;

    scan.args += BROADCAST_ASSIGN_ARGS;
    scan.arg_count -= BROADCAST_ASSIGN_ARGS;
    if (!scan_parse_options(&scan, 2, &few.options)) {
        call->reply->out.used = start;
        return 0;
    }
    found->pattern = BYTES_LIT("*");
    slots = read_assignment(coord, found, &assigned);
    return store_scan(coord->store, call->client->db, (struct store_span){0},
                      (uint64_t)few.options.count, false, coord_wall(coord),
                      add_scanned, &few) == 0
               ? slots
               : 0;
}

static void
add_object(void *context, const struct object *object)
{
    add_key(context, object_key(object));
}

/* Return true if the request is for all slots, as in an undivided ring. The
 * store then answers it at one moment. */
static bool
is_for_all(struct coord *coord, const struct found_keys *found)
{
    struct found_keys probe = {.assigned = found->assigned};
    struct slot_bitmap assigned;

    return read_assignment(coord, &probe, &assigned) ==
               coord->view->slot_count &&
           !cmd_keys_are_moving(coord->env->shared);
}

/* Return the slots served. */
static uint32_t
find_keys(struct coord *coord, const struct cmd_call *call,
          struct found_keys *found)
{
    if (!is_for_all(coord, found))
        return visit_slots(coord, call, 0, look_for_keys, found);
    (void)store_scan(coord->store, call->client->db, (struct store_span){0},
                     UINT64_MAX, false, coord_wall(coord), add_object, found);
    return coord->view->slot_count;
}

static void
find_any(struct coord *coord, const struct cmd_call *call,
         struct found_keys *found)
{
    struct buf name = {0};

    if (!is_for_all(coord, found)) {
        (void)visit_slots(coord, call, (uint32_t)hash_mix(found->pick, 1),
                          look_for_any, found);
    } else if (store_random(coord->store, call->client->db, false,
                            coord_wall(coord), &name)) {
        pick_key(found, buf_bytes(&name));
    }
    buf_deinit(&name);
}

/* The internal command starts at word `at`. An assignment precedes it unless
 * that is 0. */
static struct outcome
serve(struct coord *coord, struct routing *routing, struct cmd_call *call,
      uint32_t at)
{
    const struct cmd_spec *spec =
        cmd_find(call->args + at, call->arg_count - at);
    struct reply *reply = call->reply;
    struct found_keys found = {.pick = (uint64_t)coord_wall(coord),
                               .most = reply->most};
    size_t start = reply->out.used;
    struct outcome outcome;
    uint32_t slots;

    if (spec == NULL || spec->route != CMD_ROUTE_PEER_READ ||
        call->arg_count - at < (uint32_t)spec->args_min ||
        (spec->merge == CMD_MERGE_NONE && at == 0)) {
        return execute_refuse(coord, routing, call,
                              "ERR malformed request from another node");
    }
    if (!leadership_prove(coord, routing, call,
                          quorum_at(coord, call, spec, at), &outcome))
        return outcome;
    if (at > 0) found.assigned = call->args[at - 1];
    if (spec->merge == CMD_MERGE_SUM) {
        struct slot_bitmap assigned;

        slots = read_assignment(coord, &found, &assigned);
        found.count =
            is_for_all(coord, &found)
                ? census_count_all(coord->store, call->client->db, true)
                : census_count(coord->store, call->client->db, &assigned, true);
        reply_array(reply, 2);
        reply_int(reply, slots);
        reply_int(reply, (int64_t)found.count);
    } else if (spec->merge != CMD_MERGE_ANY) {
        found.pattern = call->args[at + 1];
        slots = spec->merge == CMD_MERGE_CONCAT ? find_keys(coord, call, &found)
                                                : scan_few(coord, call, &found);
        reply_array(reply, 2);
        reply_int(reply, slots);
        reply_array(reply, (int64_t)found.count);
        reply_raw(reply, buf_bytes(&found.out));
        if (found.out.used > found.most) reply->is_broken = true;
    } else {
        find_any(coord, call, &found);
        if (found.count > 0) {
            reply_raw(reply, buf_bytes(&found.out));
        } else if (found.is_partial) {
            reply_raw(reply, PARTS_UNANSWERED);
        } else {
            reply_null(reply);
        }
    }
    buf_deinit(&found.out);
    return execute_finish(coord, routing, call, start);
}

static void
add_ahead(void *context, const struct object *object)
{
    struct few_keys *few = context;

    if (few->found->out.used <= few->found->most &&
        scan_matches_key(&few->options, object))
        wire_put_bytes(&few->found->out, object_key(object));
}

/*
 * KULA.SCAN_AHEAD head options, for scan_window.h.
 *
 *     head    u64 position | u64 keys to look at | bitmap of slots
 *     reply   '#' | u32 store_switches() | u64 next position | bytes name ...
 */
static struct outcome
serve_ahead(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct wire_reader head = wire_reader(call->args[1]);
    struct reply *reply = call->reply;
    struct found_keys found = {.most = reply->most};
    struct few_keys few = {.found = &found};
    struct slot_bitmap assigned;
    _Atomic uint64_t skipped[SLOT_COUNT / 64];
    struct store_span span = {.cursor = wire_u64(&head), .skipped = skipped};
    uint64_t count = wire_u64(&head), next;
    uint32_t switches = store_switches(coord->store);
    size_t start = reply->out.used;
    struct quorum quorum = quorum_at(coord, call, call->spec, 0);
    struct outcome outcome;

    found.assigned = wire_rest(&head);
    if (head.is_bad || found.assigned.size != sizeof(skipped))
        return execute_refuse(coord, routing, call,
                              "ERR malformed request from another node");
    if (!scan_parse_options(call, 2, &few.options))
        return execute_finish(coord, routing, call, start);
    if ((span.cursor == 0 || quorum.mode == MODE_STRICT) &&
        !leadership_prove(coord, routing, call, quorum, &outcome))
        return outcome;
    (void)read_assignment(coord, &found, &assigned);
    for (size_t i = 0; i < ARRAY_LEN(skipped); i++)
        atomic_init(&skipped[i], ~assigned.words[i]);
    next = store_scan(coord->store, call->client->db, span, count, false,
                      coord_wall(coord), add_ahead, &few);
    if (found.is_partial || found.out.used > found.most ||
        switches != store_switches(coord->store)) {
        reply_raw(reply, PARTS_UNANSWERED);
    } else {
        wire_put_u8(&reply->out, '#');
        wire_put_u32(&reply->out, switches);
        wire_put_u64(&reply->out, next);
        reply_raw(reply, buf_bytes(&found.out));
    }
    buf_deinit(&found.out);
    return execute_finish(coord, routing, call, start);
}

struct outcome
keyspace_serve(struct coord *coord, struct routing *routing,
               struct cmd_call *call)
{
    if (strcmp(call->spec->name, "kula.scan_ahead") == 0)
        return serve_ahead(coord, routing, call);
    return serve(coord, routing, call, 0);
}

/* ---- KEYS, DBSIZE, RANDOMKEY ---- */

static enum join
join_of(const struct cmd_spec *spec)
{
    if (spec->merge == CMD_MERGE_SUM) return JOIN_COUNT;
    return spec->merge == CMD_MERGE_CONCAT ? JOIN_KEYS : JOIN_ANY;
}

static bool
is_first_attempt(const struct routing *routing)
{
    return routing->op == NULL && routing->asker.client != NULL;
}

struct outcome
keyspace_read(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    const struct op *parent = routing->asker.parent;
    size_t start = call->reply->out.used;
    struct quorum quorum = quorum_at(coord, call, call->spec, 0);
    struct outcome outcome;
    struct parts *parts;

    /* A transaction acts on the result, so it asks the primaries. */
    if ((parent == NULL || parent->cross == NULL) && owns_all(coord) &&
        !store_is_reclaiming(coord->store) && !cluster_is_client(call) &&
        !cmd_keys_are_moving(coord->env->shared))
        return leadership_prove(coord, routing, call, quorum, &outcome)
                   ? execute_local(coord, routing, call)
                   : outcome;
    /* KEYS takes long, and writes wait for the holder of a lease. */
    if (is_first_attempt(routing) && call->spec->merge != CMD_MERGE_CONCAT &&
        leased_keyspace_run(coord, call, quorum))
        return execute_finish(coord, routing, call, start);
    parts = broadcast_parts(coord, call, join_of(call->spec), call->args + 1,
                            call->arg_count - 1);
    (void)op_keep_call(coord, routing, call);
    return op_scatter(coord, routing->op, parts);
}

struct outcome
keyspace_read_slot(struct coord *coord, struct routing *routing,
                   struct cmd_call *call)
{
    const struct bytes args[] = {bytes_str(call->spec->peer_command),
                                 BYTES_LIT("*")};
    bool lists = call->spec->merge == CMD_MERGE_CONCAT;
    uint32_t slots = coord->view->slot_count, number;
    uint8_t bitmap[SLOT_COUNT / 8] = {0};
    int64_t slot, most = 0;
    struct parts *parts;

    if (!cluster_is_client(call) || !number_parse_int(call->args[2], &slot) ||
        slot < 0 || slot >= slots ||
        (lists && (!number_parse_int(call->args[3], &most) || most <= 0)) ||
        shards_has(cluster_foreign_slots(call), (uint32_t)slot) ||
        ring_list_owns(
            ring_map_list(ring_view_map(coord->view), (uint32_t)slot),
            coord->view->self))
        return execute_local(coord, routing, call);
    number = route_primary(coord, (uint32_t)slot);
    if (number == RING_NOBODY)
        return route_wait(coord, routing, call, WAIT_NO_PRIMARY);
    parts = parts_new(join_of(call->spec), call->client->proto);
    parts->slot_count = 1;
    parts->key_count = (uint32_t)min_u64((uint64_t)most, UINT32_MAX);
    bitmap[slot / 8] = (uint8_t)(1U << slot % 8);
    parts_put_args(assign(coord, call, parts, number, bitmap), args,
                   lists ? 2 : 1);
    (void)op_keep_call(coord, routing, call);
    return op_scatter(coord, routing->op, parts);
}

/* ---- SCAN ---- */

/* Return where a local step ends: at the first slot that is not complete here,
 * or after STEP_SLOTS that have keys. */
static uint32_t
whole_until(const struct coord *coord, const _Atomic uint64_t *skipped,
            uint32_t slot)
{
    enum { STEP_SLOTS = 256 };
    uint32_t end = coord->view->slot_count;
    uint32_t used = 0;
    bool is_settled = true;

    for (; slot < end && used < STEP_SLOTS && is_settled; slot += is_settled) {
        if (skipped != NULL && shards_has(skipped, slot)) continue;
        is_settled = route_has_whole_slot(coord, slot);
        store_lock_lazily(coord->store, slot); /* an estimate will do */
        used += store_slot_entries(coord->store, slot) > 0;
        store_unlock(coord->store, slot);
    }
    return slot;
}

static struct outcome
begin_steps(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct parts *steps = parts_new(JOIN_STEPS, call->client->proto);

    parts_add_command(steps, RING_NOBODY, call->client->db, call->args,
                      call->arg_count);
    (void)op_keep_call(coord, routing,
                       call); /* without arguments there is one step */
    return op_scatter(coord, routing->op, steps);
}

/* As scan_parse_options(), but a step will report the error. */
static bool
read_options(struct cmd_call *call, struct scan_options *options)
{
    size_t start = call->reply->out.used;

    if (scan_parse_options(call, 2, options)) return true;
    call->reply->out.used = start;
    call->reply->errors = 0;
    return false;
}

/* Such a page locks its slots for as long as KEYS, so it takes no lease. */
static bool
is_long_page(struct cmd_call *call)
{
    enum { LEASED_COUNT_MOST = 10000 };
    struct scan_options options;

    return read_options(call, &options) && options.count > LEASED_COUNT_MOST;
}

/* Try three ways in turn. If this node has no more than COUNT keys, all nodes
 * are asked for all of theirs. Next is a window. Steps need only one owner. */
static struct outcome
begin_scan(struct coord *coord, struct routing *routing, struct cmd_call *call,
           uint64_t cursor)
{
    const struct parts *failed =
        routing->op != NULL ? routing->op->parts : NULL;
    struct parts *parts = NULL;
    struct scan_options options;

    if ((failed != NULL && failed->join != JOIN_KEYS) ||
        !read_options(call, &options))
        return begin_steps(coord, routing, call);
    if (routing->op == NULL && cursor == 0 &&
        store_count(coord->store, call->client->db) <=
            (uint64_t)options.count) {
        parts = broadcast_parts(coord, call, JOIN_KEYS, call->args + 1,
                                call->arg_count - 1);
    } else if (!options.has_slot) {
        parts = scan_window_plan(coord, call, cursor, (uint64_t)options.count);
    }
    if (parts == NULL) return begin_steps(coord, routing, call);
    (void)op_keep_call(coord, routing, call);
    return op_scatter(coord, routing->op, parts);
}

static struct outcome
scan_here(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct quorum quorum = quorum_at(coord, call, call->spec, 0);
    struct outcome outcome;

    if ((cmd_arg_is(call, 1, "0") || quorum.mode == MODE_STRICT) &&
        !leadership_prove(coord, routing, call, quorum, &outcome))
        return outcome;
    call->scan_skipped = cluster_foreign_slots(call);
    outcome = execute_local(coord, routing, call);
    call->scan_skipped = NULL; /* a session reuses its call */
    return outcome;
}

struct outcome
keyspace_scan(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    uint32_t slot, number;
    uint64_t cursor;

    if ((broadcast_is_assignment(coord, routing, call) || owns_all(coord)) &&
        finishing_is_awaited(coord, routing->op))
        return finishing_wait(coord, routing, call);
    if (broadcast_is_assignment(coord, routing, call))
        return serve(coord, routing, call, BROADCAST_ASSIGN_ARGS);
    call->scan_end = 0;
    if (owns_all(coord) || !scan_read_cursor(call->args[1], &cursor))
        return scan_here(coord, routing, call);
    if (is_first_attempt(routing)) {
        if (!is_long_page(call) &&
            leased_keyspace_run(coord, call,
                                quorum_at(coord, call, call->spec, 0)))
            return execute_finish(coord, routing, call, start);
        return begin_scan(coord, routing, call, cursor);
    }
    if (routing->op != NULL &&
        (routing->op->parts != NULL || (routing->asker.parent != NULL &&
                                        routing->asker.parent->cross != NULL)))
        return begin_scan(coord, routing, call, cursor);
    slot = (uint32_t)(store_scan_position(coord->store, cursor) >> 32);
    if (slot >= coord->view->slot_count)
        return execute_local(coord, routing, call);
    call->scan_end = whole_until(coord, cluster_foreign_slots(call), slot);
    if (call->scan_end > slot) {
        call->scan_end =
            finishing_first_slot(coord, routing->op, slot, call->scan_end);
        return call->scan_end > slot ? scan_here(coord, routing, call)
                                     : finishing_wait(coord, routing, call);
    }
    number = route_primary(coord, slot);
    if (number == RING_NOBODY || !coord_link_is_usable(coord, number) ||
        number == coord->view->self || !route_may_pass_on(coord, routing)) {
        return route_wait(coord, routing, call, WAIT_NO_PRIMARY);
    }
    return forward_call(coord, op_for_call(coord, routing, call), call, number);
}
