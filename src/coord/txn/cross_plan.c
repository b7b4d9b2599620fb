/*
 * A command with its keys at one site is one step there. Any other is split by
 * key, or runs at each site that it writes, on excerpts of the other keys. The
 * steps are only collected here, unless planning needs their replies.
 */
#include "coord/txn/cross_plan.h"

#include "base/ascii.h"
#include "base/number.h"
#include "base/ticks.h"
#include "coord/one_set/waiting.h"
#include "coord/txn/cross_commit.h"
#include "coord/txn/cross_effects.h"
#include "coord/txn/cross_listing.h"
#include "coord/txn/cross_lock.h"
#include "coord/txn/cross_placement.h"
#include "coord/txn/cross_preload.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/cross_scan.h"
#include "coord/txn/cross_stage.h"
#include "redis/command/call_stats.h"
#include "redis/command/outbox.h"
#include "redis/command/txn/large_copy.h"
#include "redis/command/txn/span.h"

#include <stdio.h>

/* Sending less of a source costs no more than another round. */
enum { SELECT_FROM_BYTES = 4096 };

/* A key of the command that is being planned. */
struct planned_key {
    uint32_t key;
    struct key_use use;
};

struct plan {
    struct cmd_call *call;
    struct buf keys; /* struct planned_key */
};

#define plan_keys(plan) CROSS_ITEMS(planned_key, (plan)->keys)
#define plan_count(plan) CROSS_COUNT(planned_key, (plan)->keys)

static uint32_t
site_of(const struct cross *cross, const struct planned_key *key)
{
    return cross_keys(cross)[key->key].site;
}

/* ---- steps ---- */

static struct cross_step
new_step(const struct cross *cross, const struct cmd_call *call, uint32_t site)
{
    uint32_t flags = call->spec->flags;

    return (struct cross_step){
        .site = site,
        .first_key = (uint32_t)(cross->step_keys.used / sizeof(uint32_t)),
        .args.at = cross->log.used,
        .db = (uint8_t)call->client->db,
        .proto = call->reply->proto,
        .is_write = site != CROSS_NOWHERE && (flags & CMD_WRITE),
        .is_overwrite = (flags & CMD_WRITE) &&
                        write_class_of(call->spec, call->args,
                                       call->arg_count) >= WRITE_DELETE,
        .is_random = (flags & CMD_RANDOM) != 0,
        /* as in Redis, a script that has begun to write may finish */
        .needs_room = call->is_in_script &&
                      (flags & cross->nest.refused_when_full) &&
                      !cross_has_writes(cross) && !cross->has_committed &&
                      !cross->lock.has_room,
    };
}

static void
add_args(struct cross *cross, struct cross_step *step, const struct bytes *args,
         uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count && cross_is_running(cross); i++) {
        wire_put_varint(&cross->log, args[i].size);
        (void)cross_append(cross, &cross->log, args[i].data, args[i].size);
    }
    step->arg_count += count;
    step->args.size = cross->log.used - step->args.at;
}

static void
add_keys(struct cross *cross, struct cross_step *step,
         const struct planned_key *keys, uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++)
        (void)cross_append(cross, &cross->step_keys, &keys[i].key,
                           sizeof(uint32_t));
    step->keys = count;
}

static void
add_step(struct cross *cross, const struct cross_step *step)
{
    if (cross_append(cross, &cross->steps, step, sizeof(*step)) &&
        step->is_write)
        cross_sites(cross)[step->site].writes = true;
}

/* The steps from `first` on are the command's. */
static void
add_result(struct cross *cross, const struct cmd_call *call, uint32_t first,
           bool is_split)
{
    const struct cross_result result = {call->spec, first,
                                        cross_step_count(cross) - first,
                                        is_split, call_stats_is_deferred(call)};

    (void)cross_append(cross, &cross->results, &result, sizeof(result));
}

static void
add_answered(struct cross *cross, const struct cmd_call *call,
             struct bytes reply, struct bytes outbox)
{
    struct cross_step step = new_step(cross, call, CROSS_NOWHERE);

    step.is_answered = true;
    step.reply = cross_keep(cross, &cross->answers, reply);
    step.outbox = cross_keep(cross, &cross->answers, outbox);
    add_step(cross, &step);
    add_result(cross, call, cross_step_count(cross) - 1, false);
}

/* ---- commands without keys ---- */

/* Commit what there is, and go on as a new transaction without leases. */
static void
split_transaction(struct cross *cross)
{
    cross_commit(cross);
    if (!cross_is_running(cross)) return;
    cross_reply(cross, &cross->reply);
    cross->has_committed = true;
    cross->scan.end = 0; /* the names that were read ahead lack these writes */
    cross_reset(cross);
}

/* Return true if leases were refused, probably because keys are moving. */
static bool
has_met_move(const struct cross *cross)
{
    return cross->ending == CROSS_RETRY && cross->lock.id == 0 &&
           coord_has_bus(cross->coord) && cross_placement_is_changing(cross) &&
           waiting_is_disturbed(cross->coord, cross->op);
}

/* The transaction cannot restart, so it waits here for keys that move. */
static void
lease_after_split(struct cross *cross)
{
    while (cross_is_running(cross)) {
        (void)cross_placement_begin(cross);
        cross_lease_all(cross);
        if (cross_recover(cross) || !has_met_move(cross)) return;
        cross_revive(cross);
        cross_drop_sites(cross);
        cross_sleep(cross, RETRY_MS);
    }
}

/* A script that rewrites all keys must stay within the limit of effects.h. */
static bool
has_many_writes(const struct cross *cross)
{
    enum { STEPS_MAX = 512, BYTES_MAX = 256 * 1024 };

    return cross_step_count(cross) > STEPS_MAX || cross->log.used > BYTES_MAX;
}

/* On a single node, the command has counted itself. */
static void
add_part_answer(struct cross *cross, struct cmd_call *call, struct bytes reply)
{
    if (!cross_is_running(cross)) return;
    add_answered(cross, call, reply, BYTES_LIT(""));
    call->env->ticks = ticks_now();
    if (!coord_is_alone(cross->coord)) cross_plan_count(cross, call);
}

static void
run_listing(struct cross *cross, struct cmd_call *call)
{
    struct reply reply;

    reply_init(&reply);
    reply.proto = call->reply->proto;
    cross_listing_run(cross, call, &reply);
    if (reply.is_broken) cross_no_memory(cross);
    add_part_answer(cross, call, buf_bytes(&reply.out));
    reply_deinit(&reply);
}

/* A flush checks the lock itself. */
static void
run_flush(struct cross *cross, struct cmd_call *call, bool had_written)
{
    struct bytes reply;

    if (cross->lock.id == 0) cross_lock_check(cross);
    reply = request_run_call(cross, call);
    if (reply.size == 0 || request_was_refused(reply))
        cross->has_committed = had_written;
    if (!request_lacked_quorum(cross, reply))
        add_part_answer(cross, call, reply);
    cross_scan_forget(cross);
}

/* Earlier writes commit before a flush, or if they are many. The lock keeps
 * others from seeing them. */
static void
run_over_all_keys(struct cross *cross, struct cmd_call *call)
{
    bool is_flush = (call->spec->flags & CMD_WRITE) != 0;
    bool had_written = cross->has_committed || cross_has_writes(cross);
    /* Without a lock, a move would wait for the leases, and the command for the
     * move. */
    bool is_split = is_flush ||
                    (cross_has_writes(cross) && call->is_in_script &&
                     has_many_writes(cross)) ||
                    (cross->lock.id == 0 && cross->has_committed &&
                     cross_placement_is_changing(cross));

    if (!cross_lock_require(cross)) return;
    if (is_split) {
        cross->nest.has_committed = true;
        split_transaction(cross);
    }
    if (!cross_is_running(cross)) return;
    /* A loop of SCAN and DEL would otherwise lease all its keys each time. */
    if (is_split) cross_forget_keys(cross);
    if (is_flush) {
        run_flush(cross, call, had_written);
    } else {
        run_listing(cross, call);
    }
    cross->nest.has_committed = cross->has_committed; /* unless refused */
    if (is_split && cross_is_running(cross)) lease_after_split(cross);
}

/* It may concern the connection (CLIENT, HELLO), and then runs as the client.
 */
static void
run_here(struct cross *cross, const struct cmd_call *call)
{
    struct op *op = cross->op;
    size_t mark = outbox_mark(call->env);
    struct cmd_call here = *call;
    struct buf outbox = {0};
    struct reply reply;

    reply_init(&reply);
    reply.proto = call->reply->proto;
    here.reply = &reply;
    here.nest = NULL;
    if (op_has(op, OP_OWNS_CLIENT) && op->asker.client != NULL &&
        !call->is_in_script && call->spec->route != CMD_ROUTE_SELECT)
        here.client = op->asker.client;
    (void)cmd_execute(&here, false);
    if (here.client != call->client) {
        op_take_over(op, here.client);
        cross->reply.proto = cross->client.proto = here.client->proto;
    }
    outbox_take(call->env, mark, &outbox);
    if (reply.is_broken) cross_no_memory(cross);
    add_answered(cross, call, buf_bytes(&reply.out), buf_bytes(&outbox));
    buf_deinit(&outbox);
    reply_deinit(&reply);
}

/* ---- commands with keys ---- */

static void
plan_key(struct cross *cross, struct plan *plan, const struct store_key *key,
         struct key_use use)
{
    const struct planned_key planned = {cross_add_key(cross, key), use};

    if (planned.key != KEY_SET_NONE)
        (void)cross_append(cross, &plan->keys, &planned, sizeof(planned));
}

static void
place_keys(struct cross *cross, const struct plan *plan)
{
    uint32_t i;

    for (i = 0; i < plan_count(plan) && cross_is_running(cross); i++)
        (void)cross_place_key(cross, plan_keys(plan)[i].key);
}

/* After a split there is no restart. A conflict leads to another split. */
static void
lease_without_restart(struct cross *cross, const struct plan *plan)
{
    uint32_t *keys = mem_must_array(NULL, plan_count(plan), sizeof(*keys)), i;

    for (i = 0; i < plan_count(plan); i++)
        keys[i] = plan_keys(plan)[i].key;
    cross_lease_some(cross, keys, plan_count(plan));
    mem_free(keys);
    if (cross->ending != CROSS_RESTART && !has_met_move(cross)) return;
    cross_revive(cross);
    split_transaction(cross);
    lease_after_split(cross);
}

static bool
has_one_site(const struct cross *cross, const struct plan *plan)
{
    const struct planned_key *keys = plan_keys(plan);
    uint32_t i;

    for (i = 1; i < plan_count(plan); i++) {
        if (site_of(cross, &keys[i]) != site_of(cross, &keys[0])) return false;
    }
    return true;
}

/* Count the arguments that follow the last key's, such as JSON.MGET's path. */
static uint32_t
common_args(const struct cmd_spec *spec)
{
    return spec->key_last < 0 ? (uint32_t)(-1 - spec->key_last) : 0;
}

static bool
is_all_or_nothing(const struct cmd_spec *spec)
{
    return spec->span == CMD_SPAN_EACH && (spec->flags & CMD_WRITE);
}

/* Return true if copies can answer the command key by key. */
static bool
has_copies(const struct cross *cross, const struct plan *plan)
{
    for (uint32_t i = 0; i < plan_count(plan); i++) {
        if (!cross_keys(cross)[plan_keys(plan)[i].key].has_copy) return false;
    }
    return plan_count(plan) > 1 && plan->call->is_in_script &&
           plan->call->spec->route == CMD_ROUTE_SPLIT;
}

static bool
may_split(const struct cross *cross, const struct plan *plan)
{
    const struct cmd_spec *spec = plan->call->spec;

    if (is_all_or_nothing(spec) &&
        (cross->has_failed_part || cross->has_committed))
        return false;
    return (spec->route == CMD_ROUTE_SPLIT || spec->span == CMD_SPAN_EACH) &&
           (!has_one_site(cross, plan) || has_copies(cross, plan)) &&
           (plan->call->arg_count - 1 - common_args(spec)) %
                   (uint32_t)spec->key_step ==
               0;
}

/* Stage the steps from `first` on. They cannot be taken back if one fails, so
 * an EXEC or script then restarts, and runs such commands whole. */
static void
try_parts(struct cross *cross, const struct cmd_call *call, uint32_t first)
{
    cross_stage(cross, NULL, 0);
    for (; first < cross_step_count(cross) && cross_is_running(cross);
         first++) {
        struct bytes reply =
            extent_bytes(&cross->answers, cross_steps(cross)[first].reply);

        if (reply.size == 0 || reply.data[0] != '-') continue;
        cross->has_failed_part = true;
        if (call->args == cross->args) {
            cross_answer(cross, reply);
        } else {
            cross_abandon(cross, CROSS_RESTART);
        }
    }
}

static void
plan_split(struct cross *cross, const struct plan *plan)
{
    const struct cmd_call *call = plan->call;
    uint32_t width = (uint32_t)call->spec->key_step, i;
    uint32_t common = common_args(call->spec);

    for (i = 0; i < plan_count(plan) && cross_is_running(cross); i++) {
        const struct planned_key *key = &plan_keys(plan)[i];
        struct cross_step step = new_step(cross, call, site_of(cross, key));

        add_args(cross, &step, call->args, 1);
        add_args(cross, &step, call->args + 1 + (size_t)i * width, width);
        add_args(cross, &step, call->args + call->arg_count - common, common);
        add_keys(cross, &step, key, 1);
        add_step(cross, &step);
    }
}

/* Mark the sites that are to run the command. Return how many there are. */
static uint32_t
choose_sites(const struct cross *cross, const struct plan *plan, bool *runs)
{
    uint64_t *bytes = mem_must_zero(cross_site_count(cross) * sizeof(*bytes));
    uint32_t largest = site_of(cross, plan_keys(plan)), count = 0, i;

    for (i = 0; i < plan_count(plan); i++) {
        const struct planned_key *key = &plan_keys(plan)[i];
        uint32_t site = site_of(cross, key);

        bytes[site] += cross_keys(cross)[key->key].bytes;
        if (bytes[site] > bytes[largest]) largest = site;
        count += key->use.is_written && !runs[site];
        runs[site] |= key->use.is_written;
    }
    mem_free(bytes);
    if (count == 0) runs[largest] = true;
    return count > 0 ? count : 1;
}

static void
note_moves(struct cross *cross, const struct plan *plan)
{
    const struct planned_key *keys = plan_keys(plan);
    const struct cross_move *moves = CROSS_ITEMS(cross_move, cross->moves);
    struct cross_move move = {site_of(cross, &keys[0]),
                              site_of(cross, &keys[plan_count(plan) - 1])};
    uint32_t i;

    if (!keys[0].use.is_source || move.from == move.to) return;
    for (i = 0; i < CROSS_COUNT(cross_move, cross->moves); i++) {
        if (moves[i].from == move.from && moves[i].to == move.to) return;
    }
    buf_must_add(&cross->moves, &move, sizeof(move));
}

static void
add_import(struct cross *cross, uint32_t number, struct bytes excerpt)
{
    const struct store_key *key = &cross->key_set.keys[number];
    const struct branch_import import = {(uint8_t)key->db, key->name, excerpt};

    if (cross_reserve(cross, &cross->log, key->name.size + excerpt.size))
        branch_write_import(&cross->log, &import);
}

static struct extent
add_imports(struct cross *cross, uint32_t site,
            const struct cross_export *exports, uint32_t count)
{
    size_t at = cross->log.used;
    uint32_t i;

    for (i = 0; i < count && cross_is_running(cross); i++) {
        if (cross_keys(cross)[exports[i].key].site != site)
            add_import(cross, exports[i].key, exports[i].excerpt);
    }
    return (struct extent){at, cross->log.used - at};
}

/* List the distinct keys that some site which runs the command lacks. */
static uint32_t
list_exports(struct cross *cross, const struct plan *plan, const bool *runs,
             uint32_t runners, struct cross_export *exports)
{
    uint32_t mark = ++cross->mark, count = 0, i;

    for (i = 0; i < plan_count(plan); i++) {
        const struct planned_key *planned = &plan_keys(plan)[i];
        struct cross_key *key = &cross_keys(cross)[planned->key];

        /* Only a selection runs away from its destination, and ignores it. */
        if (planned->use.is_written && !runs[key->site]) continue;
        if (key->mark == mark || (runners == 1 && runs[key->site])) continue;
        key->mark = mark;
        exports[count++] = (struct cross_export){.key = planned->key,
                                                 .range = planned->use.range};
    }
    return count;
}

/*
 * A semi-join for intersections and differences.
 *
 * If a small source has every member of the result, it goes to the primaries of
 * the large ones. They send back only the members that they share with it.
 */

/* Return true if a source is worth filtering by one of `filter_bytes`.
 * The filter travels there and back, and a round costs as much as 4 KB. */
static bool
cross_filter_pays(uint64_t source_bytes, uint64_t filter_bytes)
{
    return source_bytes > 4 * filter_bytes + 4096;
}

/* As cross_stage(), but filter large exports by the export `small`. It takes
 * one more round. Earlier commands of the transaction may have enlarged the
 * filter.
 */
static void
cross_filter_stage(struct cross *cross, struct cross_export small,
                   struct cross_export *exports, uint32_t count)
{
    struct buf members = {0};

    cross_stage(cross, &small, 1);
    if (!cross_is_running(cross)) return;
    (void)cross_keep(cross, &members, small.excerpt);
    for (uint32_t i = 0; i < count; i++) {
        if (cross_filter_pays(cross_keys(cross)[exports[i].key].bytes,
                              members.used))
            exports[i].range =
                (struct excerpt_range){EXCERPT_FILTERED, buf_bytes(&members)};
    }
    cross_stage(cross, exports, count);
    buf_deinit(&members);
}

/* Return the source by which to filter the others, or KEY_SET_NONE. If all
 * large ones are at one site, the command runs there instead. */
static uint32_t
find_filter(const struct cross *cross, const struct plan *plan)
{
    enum span_bound bound = span_bound_of(plan->call->spec);
    const struct cross_key *known = cross_keys(cross);
    const struct planned_key *keys = plan_keys(plan);
    uint32_t first = keys[0].use.is_written, count = plan_count(plan);
    uint32_t site = CROSS_NOWHERE, filter, i;

    if (bound == SPAN_UNBOUNDED || count <= first ||
        count > SPAN_FILTERED_KEYS_MAX)
        return KEY_SET_NONE;
    filter = keys[first].key;
    for (i = first; i < count && bound == SPAN_WITHIN_EACH; i++) {
        if (known[keys[i].key].bytes < known[filter].bytes)
            filter = keys[i].key;
    }
    for (i = first; i < count; i++) {
        const struct cross_key *key = &known[keys[i].key];

        if (!cross_filter_pays(key->bytes, known[filter].bytes)) continue;
        if (site != CROSS_NOWHERE && site != key->site) return filter;
        site = key->site;
    }
    return KEY_SET_NONE;
}

/* Add the command as a step of each site that runs it. */
static void
add_runs(struct cross *cross, const struct plan *plan, const bool *runs,
         const struct cross_export *exports, uint32_t count)
{
    const struct cmd_call *call = plan->call;
    struct cross_step step =
        new_step(cross, call, site_of(cross, plan_keys(plan)));

    add_args(cross, &step, call->args, call->arg_count);
    add_keys(cross, &step, plan_keys(plan), plan_count(plan));
    for (uint32_t i = 0; i < cross_site_count(cross) && cross_is_running(cross);
         i++) {
        if (!runs[i]) continue;
        step.site = i;
        step.imports = add_imports(cross, i, exports, count);
        add_step(cross, &step);
        step.is_twin = step.is_answered = true;
    }
}

/* Forget the steps from `first` on, which have written nothing. */
static void
drop_steps(struct cross *cross, uint32_t first)
{
    cross->log.used = cross_steps(cross)[first].args.at;
    cross->steps.used = first * sizeof(struct cross_step);
    cross->first_pending = first;
}

/* Run a SINTERCARD or ZINTERCARD with LIMIT on growing parts of one source. A
 * part can only give too low a count, so an error or the limit is the reply.
 * Return false if whole sources are needed after all. */
static bool
count_in_parts(struct cross *cross, const struct plan *plan, const bool *runs,
               struct cross_export *exports, uint32_t count)
{
    enum { FIRST_ENDS = 4, ELEMENT_BYTES = 16, GROWTH = 8 };
    uint64_t limit = span_count_limit(plan->call, plan_count(plan)), bytes;
    uint32_t first = cross_step_count(cross);
    struct cross_export part = {.key = find_filter(cross, plan)};
    char reached[sizeof(":4294967295\r\n")];

    if (limit == 0 || limit > UINT32_MAX || count == 0) return false;
    (void)snprintf(reached, sizeof(reached), ":%u\r\n", (uint32_t)limit);
    if (part.key == KEY_SET_NONE) part.key = exports[0].key;
    part.range.ends = FIRST_ENDS * limit;
    bytes = 2 * part.range.ends * ELEMENT_BYTES;
    while (cross_filter_pays(cross_keys(cross)[part.key].bytes, bytes)) {
        const struct cross_step *step;
        struct bytes reply;

        if (count == 1 && exports[0].key == part.key) {
            exports[0] = part;
            cross_stage(cross, exports, 1);
        } else {
            cross_filter_stage(cross, part, exports, count);
        }
        add_runs(cross, plan, runs, exports, count);
        if (cross_is_running(cross)) cross_stage(cross, NULL, 0);
        if (!cross_is_running(cross)) return true;
        step = &cross_steps(cross)[first];
        reply = extent_bytes(&cross->answers, step->reply);
        if (!ascii_starts_with(reply, ":") ||
            bytes_equal(reply, bytes_str(reached)))
            return true;
        bytes = GROWTH * max_u64(bytes, step->imports.size);
        part.range.ends *= GROWTH;
        drop_steps(cross, first);
        for (uint32_t i = 0; i < count; i++)
            exports[i].range = (struct excerpt_range){0};
    }
    return false;
}

static void
fetch_exports(struct cross *cross, const struct plan *plan,
              struct cross_export *exports, uint32_t count)
{
    struct cross_export filter = {.key = find_filter(cross, plan)};

    if (large_copy_is_possible(plan->call->spec) && plan_count(plan) == 2) {
        cross_preload_stage(cross, plan_keys(plan)[0].key,
                            plan_keys(plan)[1].key, exports, count);
    } else if (filter.key != KEY_SET_NONE) {
        cross_filter_stage(cross, filter, exports, count);
    } else if (count > 0) {
        cross_stage(cross, exports, count);
    }
}

/* Return the position of the command's first step. */
static uint32_t
plan_whole(struct cross *cross, const struct plan *plan)
{
    bool *runs = mem_must_zero(cross_site_count(cross));
    struct cross_export *exports =
        mem_must_array(NULL, plan_count(plan), sizeof(*exports));
    uint32_t count = list_exports(cross, plan, runs,
                                  choose_sites(cross, plan, runs), exports);
    uint32_t first = cross_step_count(cross);

    if (!count_in_parts(cross, plan, runs, exports, count)) {
        fetch_exports(cross, plan, exports, count);
        add_runs(cross, plan, runs, exports, count);
    }
    note_moves(cross, plan);
    mem_free(exports);
    mem_free(runs);
    return first;
}

/* Return the site of the largest source, if the command stores a selection and
 * is cheaper there than at its destination, key number *to. */
static uint32_t
selecting_site(const struct cross *cross, const struct plan *plan, uint32_t *to)
{
    const struct planned_key *keys = plan_keys(plan);
    uint64_t most = 0, at_destination = 0;
    uint32_t site = CROSS_NOWHERE, i;

    if (!span_selects(plan->call->spec, plan_count(plan), to))
        return CROSS_NOWHERE;
    for (i = 0; i < plan_count(plan); i++) {
        const struct cross_key *key = &cross_keys(cross)[keys[i].key];

        if (i == *to) continue;
        if (key->site == site_of(cross, &keys[*to])) {
            at_destination += key->bytes;
        } else if (key->bytes > most) {
            most = key->bytes;
            site = key->site;
        }
    }
    return most > 2 * at_destination + SELECT_FROM_BYTES ? site : CROSS_NOWHERE;
}

/* Run the command at `site` now, without writing anything. */
static void
stage_selection(struct cross *cross, const struct plan *plan, uint32_t site,
                uint32_t to)
{
    bool *runs = mem_must_zero(cross_site_count(cross));
    struct cross_export *exports =
        mem_must_array(NULL, plan_count(plan), sizeof(*exports));
    struct cross_step step;
    uint32_t count;

    runs[site] = true;
    count = list_exports(cross, plan, runs, 1, exports);
    if (count > 0) cross_stage(cross, exports, count);
    /* Absent, unless it is also a source: the first import of a key counts. */
    exports[count++] = (struct cross_export){.key = plan_keys(plan)[to].key};
    step = new_step(cross, plan->call, site);
    step.role = ROLE_SELECT;
    step.is_write = step.is_overwrite = false;
    add_args(cross, &step, plan->call->args, plan->call->arg_count);
    add_keys(cross, &step, plan_keys(plan), plan_count(plan));
    step.imports = add_imports(cross, site, exports, count);
    add_step(cross, &step);
    mem_free(exports);
    mem_free(runs);
    if (cross_is_running(cross)) cross_stage(cross, NULL, 0);
}

/* Move the excerpt from the last step's reply to a step that stores it. */
static void
store_selection(struct cross *cross, const struct plan *plan, uint32_t to)
{
    const struct planned_key *keys = plan_keys(plan);
    struct cross_step *last = &cross_steps(cross)[cross_step_count(cross) - 1];
    struct cross_step step = *last;
    struct wire_reader reply =
        wire_reader(extent_bytes(&cross->answers, last->reply));
    struct bytes excerpt;
    uint32_t i;

    if (wire_u8(&reply) == '-') return;
    while (wire_u8(&reply) != '\n' && !reply.is_bad)
        ;
    if (reply.is_bad) cross_abandon(cross, CROSS_FAILED);
    excerpt = wire_rest(&reply);
    last->reply.size -= excerpt.size;
    step.site = site_of(cross, &keys[to]);
    step.role = ROLE_STORE;
    step.is_write = true;
    step.reply = step.outbox = (struct extent){0};
    step.imports.at = cross->log.used;
    add_import(cross, keys[to].key, excerpt);
    for (i = 0; i < plan_count(plan); i++) {
        if (site_of(cross, &keys[i]) != step.site)
            add_import(cross, keys[i].key, BYTES_LIT(""));
    }
    step.imports.size = cross->log.used - step.imports.at;
    add_step(cross, &step);
}

/* Return false if the command should run whole instead. */
static bool
plan_halves(struct cross *cross, const struct plan *plan)
{
    uint32_t first = cross_step_count(cross), to = 0;
    uint32_t site = selecting_site(cross, plan, &to);

    if (site == CROSS_NOWHERE || find_filter(cross, plan) != KEY_SET_NONE)
        return false;
    stage_selection(cross, plan, site, to);
    if (cross_is_running(cross)) store_selection(cross, plan, to);
    add_result(cross, plan->call, first, false);
    return true;
}

/* Run a command with CMD_CLAIMS now. Return true if it asked for more keys,
 * which are then added to the plan. */
static bool
learn_claimed_keys(struct cross *cross, struct plan *plan, uint32_t first)
{
    const struct cross_step *step;
    struct wire_reader names;

    cross_stage(cross, NULL, 0);
    if (!cross_is_running(cross) || !cross_steps(cross)[first].lacks_keys)
        return false;
    step = &cross_steps(cross)[first];
    names = wire_reader(extent_bytes(&cross->answers, step->reply));
    while (names.at < names.end && !names.is_bad) {
        struct store_key key =
            store_key(cross->coord->store, step->db, wire_bytes(&names));

        plan_key(cross, plan, &key, (struct key_use){0});
    }
    drop_steps(cross, first);
    return true;
}

/* Return true for a small SET whose only option is a valid EX or PX. */
static bool
always_replies_ok(const struct cmd_call *call)
{
    enum { SMALL_BYTES = 4096 };
    const struct bytes *args = call->args;
    int64_t ttl;

    if (strcmp(call->spec->name, "set") != 0 ||
        args[1].size + args[2].size > SMALL_BYTES)
        return false;
    return call->arg_count == 3 ||
           (call->arg_count == 5 &&
            (cmd_arg_is(call, 3, "ex") || cmd_arg_is(call, 3, "px")) &&
            number_parse_int(args[4], &ttl) && ttl > 0 && ttl <= UINT32_MAX);
}

/* A prepare runs its commands only if it needs one of their replies. */
void
cross_plan_step(struct cross *cross, const struct cmd_call *call,
                const struct store_key *key)
{
    const struct planned_key planned = {.key = cross_add_key(cross, key)};
    struct cross_step step;

    if (planned.key == KEY_SET_NONE || !cross_place_key(cross, planned.key))
        return;
    step = new_step(cross, call, site_of(cross, &planned));
    add_args(cross, &step, call->args, call->arg_count);
    add_keys(cross, &step, &planned, 1);
    step.is_answered = always_replies_ok(call);
    if (step.is_answered)
        step.reply = cross_keep(cross, &cross->answers, BYTES_LIT("+OK\r\n"));
    add_step(cross, &step);
    add_result(cross, call, cross_step_count(cross) - 1, false);
}

static void
plan_keyed(struct cross *cross, struct plan *plan)
{
    const struct cmd_call *call = plan->call;
    const struct cmd_spec *spec = call->spec;
    uint32_t first;

    do {
        place_keys(cross, plan);
        if (cross->has_committed && cross_is_running(cross))
            lease_without_restart(cross, plan);
        if (cross_recover(cross)) cross_stage(cross, NULL, 0);
        if (!cross_is_running(cross) || plan_halves(cross, plan)) return;
        if (may_split(cross, plan)) {
            first = cross_step_count(cross);
            plan_split(cross, plan);
            if (is_all_or_nothing(spec)) try_parts(cross, call, first);
            add_result(cross, call, first, true);
            return;
        }
        first = plan_whole(cross, plan);
    } while ((spec->flags & CMD_CLAIMS) &&
             learn_claimed_keys(cross, plan, first));
    add_result(cross, call, first, false);
}

bool
cross_plan_is_new(struct cross *cross)
{
    if (++cross->planned <= cross->counted) return false;
    cross->counted++;
    return true;
}

void
cross_plan_count(struct cross *cross, struct cmd_call *call)
{
    if (call->is_in_script) {
        cross->is_count_due = true;
    } else if (!(call->spec->flags & CMD_ATTEMPT) && cross_plan_is_new(cross)) {
        call_stats_note_nested(call);
    }
}

void
cross_plan(struct cross *cross, struct cmd_call *call)
{
    struct plan plan = {.call = call};
    const struct store_key *keys;
    uint32_t count, i;
    bool is_simple;

    cross_effects_check(cross);
    if (!cmd_locate(call, false)) cross_no_memory(cross);
    if (!cross_is_running(cross)) return;
    call->env->ticks = ticks_now();
    keys = cmd_located_keys(call, &count);
    if (cmd_is_over_all_keys(call->spec)) {
        run_over_all_keys(cross, call);
        return;
    }
    /* As in Redis, it counts the copies of the writes before the EXEC. */
    if (call->spec->route == CMD_ROUTE_WAIT) {
        add_part_answer(cross, call, request_run_call(cross, call));
        return;
    }
    if (count == 0) {
        run_here(cross, call);
        return;
    }
    is_simple = cross->is_short && count == 1;
    if (is_simple) cross_plan_step(cross, call, keys);
    for (i = 0; !is_simple && i < count; i++)
        plan_key(cross, &plan, &keys[i], span_key_use(call, i));
    cross_plan_count(cross, call);
    if (!is_simple) plan_keyed(cross, &plan);
    buf_deinit(&plan.keys);
}
