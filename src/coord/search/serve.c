/*
 * serve.c - scan this node's slots for a search, a step at a time.
 */
#include "coord/search/serve.h"

#include "cluster/member/catalog.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/sets.h"
#include "coord/execute.h"
#include "coord/one_set/own_reads.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "coord/scatter/leadership.h"
#include "coord/scatter/parts.h"
#include "coord/search/format.h"
#include "coord/search/state.h"
#include "coord/txn/finishing.h"
#include "redis/command/call_stats.h"
#include "storage/query/match.h"
#include "storage/query/tally.h"
#include "storage/store/moving.h"

enum {
    OPEN_MAX = 16, /* scans of one worker */
    TRIAL_COST_MAX = 20 * INDEX_STEP_BUDGET,
    TURN_COST = 5000, /* of a step, besides its scanning */
    HIT_BYTES = 48,   /* at most, besides its key, sort value and content */
};

#define MALFORMED "ERR malformed request from another node"
#define TOO_SLOW                                                               \
    "ERR the query has too many phrases, stars or fuzzy words for one of the " \
    "documents"

static struct outcome
answer(struct op *op, struct bytes reply)
{
    op_set_reply(op, reply);
    return outcome_of(op, OUTCOME_DONE);
}

/* Return 0 unless this node can serve the slots. */
static uint64_t
mark_of(struct coord *coord, const struct op *op)
{
    if (coord_is_alone(coord)) return op->asker.hops == 0 ? 2 : 0;
    return ring_view_map(coord->view) != NULL
               ? leadership_mark(coord, &op->search->share->slots)
               : 0;
}

/* ---- before the scan ---- */

static struct outcome
cancel(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct wire_reader reader = wire_reader(call->args[1]);
    uint64_t id = wire_u64(&reader);
    size_t start = call->reply->out.used;

    for (struct op *op = coord->oldest; op != NULL; op = op->newer) {
        if (op->search != NULL && op->search->share != NULL &&
            op->asker.link != NULL && op->asker.link == routing->asker.link &&
            op->asker.request_id == id)
            op->search->share->is_cancelled = true;
    }
    reply_ok(call->reply);
    return execute_finish(coord, routing, call, start);
}

static struct outcome
confirm_schema(const struct coord *coord, struct op *op,
               const struct cmd_call *call)
{
    uint64_t hash = search_read_head(call->args[SEARCH_ARG_HEAD]).schema_hash;

    return search_find_hash(coord, call->args[SEARCH_ARG_NAME]) == hash
               ? answer(op, BYTES_LIT("#"))
               : answer(op, SEARCH_STALE);
}

/* For a part of a search of this node's client, until that is cancelled. */
static struct copy_proof *
proof_of(const struct op *op)
{
    return &op->asker.parent->search->proof;
}

/* Return false if the request is malformed. */
static bool
begin_share(struct coord *coord, struct op *op, struct bytes head)
{
    struct bytes bitmap = search_read_head(head).bitmap;
    struct share *share;

    if (bitmap.size != sizeof(share->slots.words)) return false;
    share = search_of(coord, op)->share = mem_must_zero(sizeof(*share));
    for (size_t i = 0; i < ARRAY_LEN(share->slots.words); i++)
        share->slots.words[i] = bytes_little(bitmap.data + 8 * i, 8);
    share->is_follower = op->asker.parent != NULL &&
                         search_uses_own_copy(op->asker.parent->search);
    if (share->is_follower) {
        share->history = proof_of(op)->history;
    } else {
        share->mark = mark_of(coord, op);
        share->history = own_copy_history(coord);
    }
    op->switches = store_switches(coord->store);
    return true;
}

static bool
is_wanted(const struct op *op)
{
    return search_has_asker(op) && !op->search->share->is_cancelled;
}

/* Return true if this node has served the slots, with the same keys, since the
 * request arrived. */
static bool
has_slots(struct coord *coord, const struct op *op)
{
    const struct share *share = op->search->share;
    bool is_served =
        share->is_follower
            ? own_copy_is_intact(coord, share->history)
            : share->mark != 0 && share->mark == mark_of(coord, op);

    return is_served && !store_is_switching(coord->store) &&
           op->switches == store_switches(coord->store);
}

struct outcome
search_serve(struct coord *coord, struct routing *routing,
             struct cmd_call *call)
{
    struct outcome outcome;
    struct share *share;
    struct op *op;
    bool reads_keys;

    if (call->arg_count <= SEARCH_ARG_QUERY)
        return cancel(coord, routing, call);
    if (!op_keep_call(coord, routing, call))
        return op_error(coord, routing->op, "ERR out of memory");
    op = routing->op;
    if (call->args[SEARCH_ARG_HEAD].size == sizeof(uint64_t))
        return confirm_schema(coord, op, call);
    if (op->search == NULL &&
        !begin_share(coord, op, call->args[SEARCH_ARG_HEAD]))
        return op_error(coord, op, MALFORMED);
    share = op->search->share;
    if (!is_wanted(op) || !has_slots(coord, op))
        return answer(op, PARTS_UNANSWERED);
    reads_keys = search_read_head(call->args[SEARCH_ARG_HEAD]).schema_hash != 0;
    if (share->is_follower && own_reads_delay_listings(coord))
        return answer(op, PARTS_UNANSWERED);
    if (!coord_is_alone(coord) && !share->is_follower) {
        if (share->proven_ms == 0 && reads_keys &&
            own_reads_delay_listings(coord))
            return route_wait(coord, routing, call, WAIT_OWN_WRITE);
        if (share->proven_ms == 0 &&
            !leadership_prove(coord, routing, call,
                              quorum_of_listing(coord, call, BYTES_LIT("*")),
                              &outcome))
            return outcome;
        if (share->proven_ms == 0) /* the workers' clocks are rounded */
            share->proven_ms = coord_now(coord) + 1;
        if (finishing_has_older(coord, share->proven_ms))
            return finishing_wait(coord, routing, call);
    }
    if (!reads_keys) return answer(op, BYTES_LIT("#"));
    op_set_step(coord, op, STEP_SEARCH);
    buf_must_add(&coord->scans, &op->id, sizeof(op->id));
    search_serve_wake(coord);
    return outcome_none();
}

/* ---- the scan ---- */

/* Fill share->args, and the request's keys. Return an error text or NULL. */
static const char *
decode_args(struct coord *coord, struct op *op, struct scan_request *request)
{
    struct share *share = op->search->share;
    struct wire_reader reader;
    size_t count = 0;

    if (!op_decode_args(coord, buf_bytes(&op->args), op->arg_count))
        return "ERR out of memory";
    reader = wire_reader(coord->args[SEARCH_ARG_KEYS]);
    for (; !reader.is_bad && !wire_is_done(&reader); count++)
        (void)wire_bytes(&reader);
    if (reader.is_bad || count > QUERY_RESULTS_MAX) return MALFORMED;
    share->args = mem_try((op->arg_count + count) * sizeof(*share->args));
    if (share->args == NULL) return "ERR out of memory";
    memcpy(share->args, coord->args, op->arg_count * sizeof(*share->args));
    reader = wire_reader(coord->args[SEARCH_ARG_KEYS]);
    for (size_t i = 0; i < count; i++)
        share->args[op->arg_count + i] = wire_bytes(&reader);
    request->keys = count > 0 ? share->args + op->arg_count : NULL;
    request->key_count = (uint32_t)count;
    return NULL;
}

static struct outcome
open_scan(struct coord *coord, struct op *op)
{
    struct search *search = op->search;
    struct share *share = search->share;
    struct scan_request request = {.store = coord->store,
                                   .slots = &share->slots,
                                   .bytes_max = search_bytes_max(coord)};
    const char *failure = decode_args(coord, op, &request);
    struct query_error error;
    struct search_head head;

    if (failure != NULL) return op_error(coord, op, failure);
    head = search_read_head(share->args[SEARCH_ARG_HEAD]);
    if (!search_load_schema(coord, search, share->args[SEARCH_ARG_NAME]) ||
        search->schema_hash != head.schema_hash)
        return answer(op, SEARCH_STALE);
    if (search->schema == NULL) return op_error(coord, op, "ERR out of memory");
    search->dialect = head.dialect;
    if (!search_parse(coord, search, share->args + SEARCH_ARG_QUERY,
                      op->arg_count - SEARCH_ARG_QUERY, &error))
        return op_error(coord, op, error.text);
    if (head.tally.size > 0) {
        if (!tally_reset(search->query))
            return op_error(coord, op, "ERR out of memory");
        if (!tally_add(search->query, head.tally))
            return op_error(coord, op, MALFORMED);
    }
    coord->search_effects->follow_definitions(coord->effects.self);
    request.query = search->query;
    request.wanted = head.wanted;
    request.reads_results = head.reads;
    request.counts = head.counts;
    share->commit = (struct copy_commit){0};
    share->scan = scan_begin(&request);
    return share->scan != NULL ? outcome_none()
                               : op_error(coord, op, "ERR out of memory");
}

static bool
is_counting(const struct share *share)
{
    return search_read_head(share->args[SEARCH_ARG_HEAD]).counts;
}

static struct outcome
write_tally(struct op *op)
{
    op->reply.used = 0;
    wire_put_u8(&op->reply, SEARCH_TAG);
    tally_write(op->search->query, &op->reply);
    op_weigh(op);
    return outcome_of(op, OUTCOME_DONE);
}

static struct outcome
write_results(struct coord *coord, struct op *op)
{
    const struct share *share = op->search->share;
    const struct scan *scan = share->scan;
    size_t bytes = HIT_BYTES;

    switch (scan_failure(scan)) {
    case SCAN_OK: break;
    case SCAN_NO_INDEX: return answer(op, SEARCH_STALE);
    case SCAN_NO_MEMORY: return op_error(coord, op, SEARCH_TOO_LARGE);
    case SCAN_UNREADABLE:
        return op_error(coord, op, "ERR a document cannot be read from disk");
    case SCAN_TOO_SLOW: return op_error(coord, op, TOO_SLOW);
    }
    if (is_counting(share)) return write_tally(op);
    for (uint32_t i = 0; i < scan_count(scan); i++) {
        struct scan_result result = scan_result(scan, i);

        bytes += HIT_BYTES + result.key.size + result.sort.size +
                 result.content.size;
    }
    op->reply.used = 0;
    if (bytes > REPLY_MOST || buf_reserve(&op->reply, bytes) != ERR_OK)
        return op_error(coord, op, SEARCH_TOO_LARGE);
    wire_put_u8(&op->reply, SEARCH_TAG);
    wire_put_u64(&op->reply, scan_total(scan));
    wire_put_u64(&op->reply, scan_malformed(scan));
    for (uint32_t i = 0; i < scan_count(scan); i++) {
        struct scan_result result = scan_result(scan, i);
        struct search_hit hit = {result.key, result.sort, result.content,
                                 BYTES_LIT("")};
        char room[8];

        if (op->search->query->has_knn)
            hit.distance = match_sort_number(room, result.distance);
        search_put_hit(&op->reply, &hit);
    }
    op_weigh(op);
    return outcome_of(op, OUTCOME_DONE);
}

/* Return an outcome if the slots or the definition have changed. */
static struct outcome
check_again(struct coord *coord, struct op *op)
{
    const struct search *search = op->search;

    if (!has_slots(coord, op)) return answer(op, PARTS_UNANSWERED);
    return search_find_hash(coord, search->share->args[SEARCH_ARG_NAME]) ==
                   search->schema_hash
               ? outcome_none()
               : answer(op, SEARCH_STALE);
}

static uint64_t
count_changes(const struct coord *coord)
{
    return catalog_generation(coord->env->shared->catalog) +
           store_switches(coord->store) +
           (coord_is_alone(coord) ? 0
                                  : sets_status(coord->ordered.sets)->changes);
}

static struct outcome
wait_or_refuse(struct op *op, enum copy_verdict verdict)
{
    return verdict == COPY_PENDING ? outcome_none()
                                   : answer(op, PARTS_UNANSWERED);
}

/* A listing follows each count, and waits for its entries too. */
static struct outcome
end_scan(struct coord *coord, struct op *op)
{
    struct share *share = op->search->share;
    struct outcome outcome = check_again(coord, op);
    enum copy_verdict verdict = COPY_READY;

    if (outcome.kind != OUTCOME_NONE) return outcome;
    if (!is_counting(share))
        verdict =
            own_copy_await_commit(coord, op, share->history, &share->commit);
    return verdict == COPY_READY ? write_results(coord, op)
                                 : wait_or_refuse(op, verdict);
}

/* The check at the end decides. The earlier ones save work. */
static struct outcome
advance(struct coord *coord, struct op *op, uint32_t *budget)
{
    struct share *share = op->search->share;
    uint64_t changes = count_changes(coord);
    struct outcome outcome = outcome_none();
    enum index_progress progress;

    if (!is_wanted(op)) return answer(op, PARTS_UNANSWERED);
    if (share->is_follower) {
        enum copy_verdict verdict = own_copy_prove(coord, op, proof_of(op));

        if (verdict != COPY_READY) return wait_or_refuse(op, verdict);
    }
    if (share->scan == NULL) {
        outcome = open_scan(coord, op);
    } else if (changes != share->changes) {
        outcome = check_again(coord, op);
    }
    share->changes = changes;
    if (outcome.kind != OUTCOME_NONE) return outcome;
    /* The owner that evicts must hear which keys are returned. */
    execution_begin_branch(coord->env->worker);
    progress = scan_step(share->scan, budget, coord_wall(coord));
    execution_end_branch();
    if (progress == INDEX_WAITING) op_set_timer(coord, op, 1);
    return progress == INDEX_DONE ? end_scan(coord, op) : outcome_none();
}

/* ---- the queue ---- */

void
search_serve_wake(struct coord *coord)
{
    coord->search_effects->request_steps(coord->effects.self);
}

void
search_serve_resume(struct coord *coord, struct op *op)
{
    op->retry_ms = INT64_MAX;
    search_serve_wake(coord);
}

static struct op *
queued_op(struct coord *coord, size_t at)
{
    const uint64_t *ids = (const void *)coord->scans.data;
    struct op *op = op_find(coord, ids[at]);

    ASSERT(op != NULL && op->step == STEP_SEARCH);
    return op;
}

static bool
awaits_room(const struct op *op)
{
    const struct share *share = op->search->share;

    return !share->may_be_large && share->scan != NULL &&
           scan_bytes(share->scan) > SEARCH_SMALL_BYTES && is_wanted(op);
}

/* Each scan may take the whole temporary budget, so large ones go one by one.
 */
static void
give_room(struct coord *coord, size_t open)
{
    struct share *oldest = NULL;

    for (size_t at = open; at-- > 0;) {
        const struct op *op = queued_op(coord, at);

        if (op->search->share->may_be_large) return;
        if (awaits_room(op)) oldest = op->search->share;
    }
    if (oldest != NULL) oldest->may_be_large = true;
}

/* Return the oldest waiting op that has not had its trial, or NULL. */
static struct op *
next_trial(struct coord *coord)
{
    size_t count = coord->scans.used / sizeof(uint64_t);
    size_t low = OPEN_MAX, high = count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (queued_op(coord, middle)->search->share->is_tried) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count ? queued_op(coord, low) : NULL;
}

/* Every second turn is the trial's. */
struct op *
search_serve_next(struct coord *coord)
{
    size_t open = min_u64(coord->scans.used / sizeof(uint64_t), OPEN_MAX);

    give_room(coord, open);
    for (size_t i = 0; i < 2 * open; i++) {
        uint32_t turn = (uint32_t)((coord->next_scan + i) % (2 * open));
        struct op *op =
            turn % 2 == 0 ? queued_op(coord, turn / 2) : next_trial(coord);

        if (op == NULL || op_has_timer(op) || awaits_room(op)) continue;
        coord->next_scan = turn;
        return op;
    }
    return NULL;
}

/* A search that is not quick gives up all that it holds, and starts again in
 * its turn. So only one scan is open beyond OPEN_MAX. */
static void
charge_trial(struct coord *coord, struct op *op, uint32_t cost)
{
    struct share *share = op->search->share;

    share->trial_cost += cost;
    if (share->trial_cost < TRIAL_COST_MAX && !awaits_room(op)) return;
    share->is_tried = true;
    scan_free(share->scan);
    share->scan = NULL;
    mem_free(share->args);
    share->args = NULL;
    search_drop_query(coord, op->search);
}

struct outcome
search_serve_step(struct coord *coord, struct op *op, uint32_t *budget)
{
    bool is_trial = coord->next_scan % 2 == 1;
    uint32_t before = *budget;
    struct outcome outcome;
    uint64_t *ids;
    size_t at = 0;

    (void)call_stats_lap(coord->env);
    outcome = advance(coord, op, budget);
    op->spent += call_stats_units(coord->env, call_stats_lap(coord->env));
    *budget -= (uint32_t)min_u64(*budget, TURN_COST);
    if (outcome.kind == OUTCOME_NONE || is_trial) coord->next_scan++;
    if (outcome.kind == OUTCOME_NONE) {
        if (is_trial) charge_trial(coord, op, before - *budget);
        return outcome;
    }
    for (ids = (void *)coord->scans.data; ids[at] != op->id;)
        at++;
    coord->scans.used -= sizeof(*ids);
    memmove(ids + at, ids + at + 1, coord->scans.used - at * sizeof(*ids));
    return outcome;
}
