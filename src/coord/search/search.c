/*
 * search.c - send a search to the nodes that scan, and repeat it until it is
 * whole.
 */
#include "coord/search/search.h"

#include "cluster/replication/host/sets.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/forward.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/client_order.h"
#include "coord/scatter/primary_slots.h"
#include "coord/scatter/reply_merge.h"
#include "coord/search/catch_up.h"
#include "coord/search/page.h"
#include "redis/command/search/definitions.h"
#include "redis/command/search/names.h"
#include "redis/command/search/search_reply.h"
#include "redis/resp/quorum_error.h"
#include "storage/store/moving.h"

enum {
    AT_ONCE_MAX =
        10, /* documents that each primary sends without being asked */
    SPARE_MIN = 16,
    WATCH_MS = 20,     /* between looks for the client */
    FAILURES_MAX = 8,  /* of rounds that take longer than the timeout */
    UNLINKS_MAX = 128, /* of DD, in one round */
};

#define TIMED_OUT "ERR Timeout limit was reached"

static bool
is_info(const struct op *op)
{
    return strcmp(op->spec->name, "ft.info") == 0;
}

static bool
is_on_names(const struct op *op)
{
    return strcmp(op->spec->name, "ft.create") == 0 ||
           strcmp(op->spec->name, "ft._list") == 0;
}

static bool
is_ft_search(const struct op *op)
{
    return !op->is_write && !is_info(op);
}

/* Write the words from the query on, and return their number. FT.INFO counts
 * the documents, and DD lists a batch of them. */
static uint32_t
query_args(const struct op *op, const struct cmd_call *call,
           const struct bytes **args)
{
    static const struct bytes all[][5] = {
        {{"*", 1}, {"NOCONTENT", 9}, {"LIMIT", 5}, {"0", 1}, {"0", 1}},
        {{"*", 1}, {"NOCONTENT", 9}, {"LIMIT", 5}, {"0", 1}, {"10000", 5}}};

    *args = is_ft_search(op) ? call->args + 2 : all[op->is_write];
    return is_ft_search(op) ? call->arg_count - 2 : ARRAY_LEN(all[0]);
}

/* ---- giving up ---- */

/* Return the time that TIMEOUT leaves. */
static int64_t
time_left_ms(const struct coord *coord, const struct search *search)
{
    if (search->timeout_ms == 0) return INT64_MAX;
    return search->timeout_ms - (coord_now(coord) - search->began_ms);
}

/* Return an outcome if nobody wants the result. A write runs without its
 * client. */
static struct outcome
check_wanted(struct coord *coord, struct op *op)
{
    if (!op->is_write && !search_has_asker(op))
        return op_error(coord, op, "ERR the client has left");
    return time_left_ms(coord, op->search) < 0 ? op_error(coord, op, TIMED_OUT)
                                               : outcome_none();
}

static void
send_cancel(struct coord *coord, const struct op *part)
{
    char id[sizeof(part->id)] = {0};
    const struct bytes args[] = {BYTES_LIT("kula.search_cancel"),
                                 bytes_of(id, sizeof(id))};
    struct client nobody = {.proto = 2};
    struct cmd_call call = {.client = &nobody,
                            .spec = cmd_find(args, ARRAY_LEN(args)),
                            .args = args,
                            .arg_count = ARRAY_LEN(args)};
    uint32_t number = coord_link_of(part->asked)->number;
    struct outcome outcome;

    if (coord_link_to(coord, number) != part->asked) return;
    bytes_put_little(id, part->id, sizeof(id));
    outcome = forward_call(coord, op_for_node(coord, &call), &call, number);
    if (outcome.op != NULL) op_set_timer(coord, outcome.op, 0); /* no memory */
}

static void
watch(struct coord *coord, struct op *op)
{
    int64_t left_ms = time_left_ms(coord, op->search);

    if (!op->is_write)
        op_set_timer(coord, op,
                     left_ms < WATCH_MS ? (uint32_t)left_ms + 1 : WATCH_MS);
}

/* A part without a parent ends at its next step. */
struct outcome
search_timer(struct coord *coord, struct op *op)
{
    struct outcome outcome = check_wanted(coord, op);

    if (outcome.kind == OUTCOME_NONE) {
        watch(coord, op);
        return outcome;
    }
    for (struct op *part = op->newer; part != NULL; part = part->newer) {
        if (part->asker.parent != op) continue;
        part->asker.parent = NULL;
        if (part->asked != NULL) send_cancel(coord, part);
    }
    return outcome;
}

/* The other parts of a failed round extend the op's deadline, so the failures
 * are timed instead. */
static bool
fails_too_long(struct coord *coord, struct op *op)
{
    struct search *search = op->search;

    if (search->failures++ == 0) search->failed_ms = coord_now(coord);
    op_extend_now(coord, op, 0);
    return search->failures > FAILURES_MAX &&
           coord_now(coord) - search->failed_ms > coord->timeout_ms &&
           (coord_is_alone(coord) || !waiting_is_disturbed(coord, op));
}

/* ---- definitions ---- */

static struct outcome
drop_definition(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    struct buf change = {0};
    struct outcome outcome = outcome_of(op, OUTCOME_RUN_AGAIN);

    op->search->stage = SEARCH_PUBLISHING;
    op_mark(op, OP_HAS_RUN);
    if (definitions_drop(coord->env, call->args[1], &change))
        outcome = search_publish(coord, op, buf_bytes(&change));
    buf_deinit(&change);
    return outcome;
}

static void
reply_unknown(const struct op *op, const struct cmd_call *call)
{
    struct bytes name = call->args[1];

    if (is_ft_search(op)) {
        reply_errorf(call->reply, "%.*s: no such index",
                     (int)min_u64(name.size, 200), name.data);
    } else if (is_info(op)) { /* programs look for either phrase */
        reply_error(call->reply, "Unknown index name: index not found");
    } else {
        reply_error(call->reply, "Unknown index name");
    }
}

static enum query_dialect
default_dialect(const struct cmd_shared *shared)
{
    if (!cmd_has_level(shared, FEATURE_LEVEL_13)) return QUERY_LEVEL_12;
    return settings_int(shared->settings, SETTING_SEARCH_DEFAULT_DIALECT) == 2
               ? QUERY_DIALECT_2
               : QUERY_DIALECT_1;
}

/* Check the user, and parse the query. Return false after an error reply. */
static bool
prepare(const struct coord *coord, struct op *op, struct cmd_call *call)
{
    struct search *search = op->search;
    struct query_error error;
    const struct bytes *args;
    uint32_t count = query_args(op, call, &args);

    if (search->schema == NULL) {
        reply_error(call->reply, "ERR out of memory");
        return false;
    }
    if (!definitions_permit(call, search->schema,
                            op->is_write ? USER_WRITE : USER_READ))
        return false;
    search->dialect = default_dialect(coord->env->shared);
    if (search_parse(coord, search, args, count, &error)) return true;
    reply_error(call->reply, error.text);
    return false;
}

/* ---- rounds ---- */

/* Return the nodes that scan, or NULL while a slot has no primary in reach. */
static const struct primary_slots *
find_scanners(struct coord *coord, const struct search *search,
              struct primary_slots *alone, uint32_t *count)
{
    const struct primary_slots *all;

    if (store_is_switching(coord->store)) return NULL;
    if (coord_is_alone(coord) || search_uses_own_copy(search)) {
        alone->number = coord_self(coord);
        memset(&alone->slots, 0xff, sizeof(alone->slots));
        *count = 1;
        return alone;
    }
    if (ring_view_map(coord->view) == NULL) return NULL;
    all = primary_slots_all(coord, count);
    for (uint32_t i = 0; i < *count; i++) {
        if (all[i].number == RING_NOBODY ||
            !coord_link_is_usable(coord, all[i].number))
            return NULL;
    }
    return all;
}

/* Give each of the next candidates to the list of its primary. */
static void
divide_keys(const struct coord *coord, const struct search *search,
            const struct primary_slots *primaries, struct buf *keys)
{
    const struct page_hit *next =
        page_hits(&search->page.candidates) + search->page.used;

    for (size_t i = 0, count = page_lacks(search); i < count; i++) {
        uint32_t slot = store_key(coord->store, 0, next[i].hit.key).slot;
        uint32_t at = 0;

        while (!(primaries[at].slots.words[slot / 64] >> slot % 64 & 1))
            at++;
        wire_put_bytes(&keys[at], next[i].hit.key);
    }
}

static void
add_part(struct parts *parts, const struct op *op, const struct cmd_call *call,
         const struct primary_slots *primary, struct bytes keys)
{
    const struct search *search = op->search;
    struct part *part = parts_add(parts, primary->number);
    uint8_t bitmap[SLOT_COUNT / 8];
    struct search_head asked = {.schema_hash = search->schema_hash,
                                .counts = search->stage == SEARCH_COUNTING,
                                .dialect = search->dialect,
                                .bitmap = bytes_of(bitmap, sizeof(bitmap)),
                                .tally = buf_bytes(&search->tally)};
    struct buf head = {0};
    const struct bytes *args;
    uint32_t count = query_args(op, call, &args);

    (void)primary_slots_write(primary, (struct store_span){.end = SLOT_COUNT},
                              bitmap);
    if (search->stage == SEARCH_LISTING) {
        asked.wanted = page_wanted(search);
        asked.reads = search->reads;
    } else if (search->stage == SEARCH_FETCHING) {
        asked.wanted = (uint32_t)page_lacks(search);
        asked.reads = true;
    }
    search_put_head(&head, &asked);
    parts_put_args(part,
                   (const struct bytes[]){BYTES_LIT("kula.search"),
                                          buf_bytes(&head), call->args[1],
                                          keys},
                   SEARCH_ARG_QUERY);
    parts_put_args(part, args, count);
    buf_deinit(&head);
}

static bool
needs_confirmation(const struct search *search)
{
    return search_uses_own_copy(search) && !search->proof.is_schema_confirmed;
}

/* Definitions are not in the log, so a follower's proof does not cover them. It
 * asks the primary while it scans. */
static void
add_confirmation(struct parts *parts, const struct search *search,
                 struct bytes name)
{
    char hash[sizeof(search->schema_hash)];
    const struct bytes args[] = {BYTES_LIT("kula.search"),
                                 bytes_of(hash, sizeof(hash)), name,
                                 BYTES_LIT(""), BYTES_LIT("")};

    bytes_put_little(hash, search->schema_hash, sizeof(hash));
    parts_add_command(parts, search->proof.primary, 0, args, ARRAY_LEN(args));
}

/* Documents come with the listing if few of them are in vain. They also do if
 * nearest neighbours have changed before they could be fetched. */
static void
plan_listing(struct op *op, uint32_t primaries)
{
    struct search *search = op->search;
    const struct query *query = search->query;
    uint64_t listed = query->has_knn ? query->k : query->offset + query->count;
    uint64_t spare = (uint64_t)(SPARE_MIN + query->count / 8)
                     << min_u64(search->misses, 20);
    bool are_few =
        query->offset == 0 &&
        (listed <= AT_ONCE_MAX || (primaries == 1 && listed <= query->count));

    search->reads = !op->is_write && query->count > 0 &&
                    (are_few || (query->has_knn && search->misses > 0));
    search->spare =
        search->reads ? 0 : (uint32_t)min_u64(spare, QUERY_RESULTS_MAX);
}

static struct outcome
begin_round(struct coord *coord, struct op *op, const struct cmd_call *call,
            enum search_stage stage)
{
    struct search *search = op->search;
    struct outcome outcome = check_wanted(coord, op);
    struct primary_slots alone;
    uint32_t count = 0;
    const struct primary_slots *all =
        find_scanners(coord, search, &alone, &count);
    struct parts *parts;
    struct buf *keys;

    search->stage = SEARCH_IDLE;
    if (outcome.kind != OUTCOME_NONE) return outcome;
    if (all == NULL) {
        /* As for a key, another node's failure costs only a delay. */
        if (!coord_is_alone(coord) && waiting_is_disturbed(coord, op))
            op_extend_now(coord, op, 0);
        return outcome_wait(op, WAIT_OWNERSHIP);
    }
    keys = mem_must_zero(count * sizeof(*keys));
    if (stage == SEARCH_FETCHING) {
        divide_keys(coord, search, all, keys);
    } else {
        search_clear_page(coord, search);
        op->switches = store_switches(coord->store);
    }
    if (stage == SEARCH_LISTING) plan_listing(op, count);
    search->stage = stage;
    parts = parts_new(JOIN_SEARCH, op->proto);
    for (uint32_t i = 0; i < count; i++) {
        if (stage != SEARCH_FETCHING || keys[i].used > 0)
            add_part(parts, op, call, &all[i], buf_bytes(&keys[i]));
        buf_deinit(&keys[i]);
    }
    mem_free(keys);
    if (needs_confirmation(search))
        add_confirmation(parts, search, call->args[1]);
    outcome = op_scatter(coord, op, parts);
    watch(coord, op);
    return outcome;
}

/* One command for each key needs no transaction, whatever the settings. */
static struct outcome
delete_next(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    struct page *page = &op->search->page;
    size_t left = page_count(&page->candidates) - page->used;
    struct parts *parts;

    if (left == 0)
        return page->is_cut ? begin_round(coord, op, call, SEARCH_LISTING)
                            : drop_definition(coord, op, call);
    parts = parts_new(JOIN_SUM, op->proto);
    while (parts->count < min_u64(left, UNLINKS_MAX)) {
        const struct bytes args[] = {
            BYTES_LIT("unlink"),
            page_hits(&page->candidates)[page->used++].hit.key};

        parts_add_command(parts, RING_NOBODY, 0, args, ARRAY_LEN(args));
    }
    op->search->stage = SEARCH_DELETING;
    op_mark(op, OP_HAS_RUN);
    op_extend_now(coord, op, 0);
    return op_scatter(coord, op, parts);
}

/* Return true if every part has done its work. */
static bool
is_whole(const struct coord *coord, const struct op *op)
{
    if (reply_merge_failed_part(op->parts) != NULL) return false;
    if (op->search->stage == SEARCH_DELETING) return true;
    for (uint32_t i = 0; i < op->parts->count; i++) {
        if (op->parts->part[i].reply.data[0] != SEARCH_TAG) return false;
    }
    /* No node switches its co-location rules before this one holds keys. */
    return !store_is_switching(coord->store) &&
           op->switches == store_switches(coord->store);
}

/* A primary in trouble can give up before the search's own time is over. That
 * must cost the client only a delay, so the round is repeated. */
static bool
has_failed_early(struct coord *coord, const struct op *op,
                 const struct part *part)
{
    return op->search->stage != SEARCH_DELETING && !coord_is_alone(coord) &&
           reply_is_quorum_error(buf_bytes(&part->reply)) &&
           (coord_now(coord) - op->search->began_ms < coord->timeout_ms ||
            waiting_is_disturbed(coord, op));
}

static struct outcome
repeat_or_fail(struct coord *coord, struct op *op)
{
    struct search *search = op->search;
    const struct part *failed = reply_merge_failed_part(op->parts);
    bool is_stale = false;

    if (failed != NULL && !has_failed_early(coord, op, failed)) {
        struct bytes error = buf_bytes(&failed->reply);

        if (error.size == 0 ||
            (op_has(op, OP_HAS_RUN) && reply_is_quorum_error(error)))
            return outcome_of(op, OUTCOME_FAILED);
        op_set_reply(op, error);
        return outcome_of(op, OUTCOME_DONE);
    }
    for (uint32_t i = 0; i < op->parts->count; i++)
        is_stale |=
            bytes_equal(buf_bytes(&op->parts->part[i].reply), SEARCH_STALE);
    search->stage = SEARCH_IDLE;
    if (fails_too_long(coord, op)) return outcome_of(op, OUTCOME_FAILED);
    /* A comparison can move whole catalogs, so they become rare. */
    if (is_stale && !coord_is_alone(coord) &&
        (search->failures & (search->failures - 1)) == 0)
        return search_catch_up(coord, op);
    return outcome_wait(op, WAIT_OWNERSHIP);
}

/* The primary starts from the first round, and gets the whole timeout. */
static struct outcome
leave_own_copy(struct coord *coord, struct op *op)
{
    op->search->needs_primary = true;
    op->search->stage = SEARCH_IDLE;
    op_extend_now(coord, op, 0);
    return outcome_wait(op, WAIT_TURN);
}

/* The page and query are freed first, or two searches could wait for each
 * other. */
static struct outcome
wait_or_fail(struct coord *coord, struct op *op, const char *failure)
{
    struct search *search = op->search;

    search->awaited = search->page.needed;
    /* Its own query would take the memory again, so waiting could not end. */
    if (search->awaited > 0) search->awaited += search->query_reserved;
    if (search->awaited == 0 || search->awaited >= search_bytes_max(coord))
        return op_error(coord, op, failure);
    search_clear_page(coord, search);
    search_drop_query(coord, search);
    search->stage = SEARCH_AWAITING_MEMORY;
    return outcome_wait(op, WAIT_TURN);
}

static void
write_reply(const struct op *op, const struct cmd_call *call)
{
    struct search *search = op->search;
    struct reply *reply = call->reply;
    bool is_changed = search->wants_arrays && reply->proto == 3;

    if (is_changed) reply->proto = 2;
    if (is_info(op)) {
        search_reply_info(reply, call->args[1], search->schema,
                          search->page.total, search->page.malformed);
    } else {
        page_reply(search, reply);
    }
    if (is_changed) reply->proto = 3;
}

static struct outcome
end_round(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct op *op = routing->op;
    struct search *search = op->search;
    size_t start = call->reply->out.used;
    const char *failure;

    if (!is_whole(coord, op))
        return search_uses_own_copy(search) ? leave_own_copy(coord, op)
                                            : repeat_or_fail(coord, op);
    if (needs_confirmation(search)) {
        parts_drop_last(op->parts);
        search->proof.is_schema_confirmed = true;
    }
    op_extend_now(coord, op, 0);
    if (search->stage == SEARCH_PROBING) return search_catch_up(coord, op);
    if (search->stage == SEARCH_DELETING) {
        search->stage = SEARCH_RESTING; /* others run between the batches */
        search->failures = 0;
        return outcome_wait(op, WAIT_TURN);
    }
    if (search->stage == SEARCH_COUNTING) {
        failure = page_take_tallies(search, op->parts);
        return failure != NULL ? op_error(coord, op, failure)
                               : begin_round(coord, op, call, SEARCH_LISTING);
    }
    failure = search->stage == SEARCH_LISTING
                  ? page_take_listing(coord, search, op->parts)
                  : page_take_fetched(coord, search, op->parts);
    if (failure != NULL) return wait_or_fail(coord, op, failure);
    if (op->is_write) return delete_next(coord, op, call);
    if (page_lacks(search) > 0)
        return begin_round(coord, op, call, SEARCH_FETCHING);
    if (page_is_short(search)) {
        search->misses++;
        return begin_round(coord, op, call, SEARCH_LISTING);
    }
    write_reply(op, call);
    return execute_finish(coord, routing, call, start);
}

/* A node that has just joined may reach no peer for a moment. If that lasts, it
 * is cut off, and goes on with what it has. */
static bool
awaits_first_peer(struct coord *coord, const struct search *search)
{
    struct primary_slots alone;
    const struct primary_slots *all;
    uint32_t count = 0;

    if (!search->has_caught_up ||
        catalog_is_compared(coord->env->shared->catalog) ||
        coord_now(coord) - search->began_ms > coord->timeout_ms / 2)
        return false;
    all = find_scanners(coord, search, &alone, &count);
    return all == NULL || count > 1 || all->number != coord_self(coord);
}

/* FT.CREATE and FT._LIST need only the definitions. */
static struct outcome
run_on_names(struct coord *coord, struct routing *routing,
             struct cmd_call *call)
{
    struct op *op = routing->op;
    size_t start = call->reply->out.used;
    struct buf change = {0};
    struct outcome outcome;

    if (search_may_lack_definitions(coord, op))
        return search_catch_up(coord, op);
    if (awaits_first_peer(coord, op->search)) {
        op->search->has_caught_up = false;
        return outcome_wait(op, WAIT_OWNERSHIP);
    }
    if (!op->is_write) names_list(call);
    if (op->is_write && names_create(call, &change)) {
        op_mark(op, OP_HAS_RUN);
        outcome = search_publish(coord, op, buf_bytes(&change));
    } else {
        outcome = execute_finish(coord, routing, call, start);
    }
    buf_deinit(&change);
    return outcome;
}

/* Start, or start again, with the definition as it is now. */
static struct outcome
begin(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct op *op = routing->op;
    struct search *search = op->search;
    size_t start = call->reply->out.used;

    if (op->is_write && call->arg_count > 2 && !cmd_arg_is(call, 2, "dd"))
        return op_error(coord, op, "ERR FT.DROPINDEX accepts only DD");
    search_clear_page(coord, search);
    search->proof = (struct copy_proof){0};
    if (op->db != 0 || !search_load_schema(coord, search, call->args[1])) {
        /* A node that is cut off would ask nobody. */
        if (op->db == 0 && !search->has_caught_up && !coord_is_alone(coord))
            return begin_round(coord, op, call, SEARCH_PROBING);
        reply_unknown(op, call);
    } else if (prepare(coord, op, call)) {
        if (op->is_write && call->arg_count == 2)
            return drop_definition(coord, op, call);
        if (!op->is_write && !search->needs_primary)
            own_copy_begin(coord, call, search->schema->encoding,
                           &search->proof);
        return begin_round(coord, op, call,
                           search->query->needs_tally ? SEARCH_COUNTING
                                                      : SEARCH_LISTING);
    }
    return execute_finish(coord, routing, call, start);
}

static struct outcome
await_memory(struct coord *coord, struct routing *routing,
             struct cmd_call *call)
{
    struct op *op = routing->op;
    struct outcome outcome = check_wanted(coord, op);

    if (outcome.kind != OUTCOME_NONE) return outcome;
    op_extend_now(coord, op, 0);
    return search_must_wait(coord, op->search->awaited)
               ? outcome_wait(op, WAIT_REPLY_SPACE)
               : begin(coord, routing, call);
}

struct outcome
search_run(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    struct op *op;

    if (!op_keep_call(coord, routing, call))
        return op_error(coord, routing->op, "ERR out of memory");
    op = routing->op;
    if (op->search == NULL) {
        /* The user is checked when the definition is known. */
        if (call->client->flags & CLIENT_RESTRICTED)
            op->user = user_retain(call->client->user);
        op->is_uncounted = op->asker.client != NULL;
        client_order_stop(op->asker.client);
        /* valkey-glide cannot read the maps of RESP3. */
        search_of(coord, op)->wants_arrays =
            client_uses_library(call->client, "Glide");
    }
    switch (op->search->stage) {
    case SEARCH_IDLE: break;
    case SEARCH_PROBING:
    case SEARCH_COUNTING:
    case SEARCH_LISTING:
    case SEARCH_FETCHING:
    case SEARCH_DELETING: return end_round(coord, routing, call);
    case SEARCH_RESTING: return delete_next(coord, op, call);
    case SEARCH_AWAITING_MEMORY: return await_memory(coord, routing, call);
    case SEARCH_PUBLISHING:
        op_set_reply(op, BYTES_LIT("+OK\r\n"));
        return outcome_of(op, OUTCOME_DONE);
    }
    return is_on_names(op) ? run_on_names(coord, routing, call)
                           : begin(coord, routing, call);
}
