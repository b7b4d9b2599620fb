/*
 * The Bloom filter commands.
 */
#include "storage/types/bloom.h"

#include "redis/command/collections.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/txn/nest.h"

#define NOT_FOUND "ERR not found"
#define BAD_DATA "ERR received bad data"
#define TOO_LARGE "ERR the filter would exceed 511 MiB or half of maxmemory"

enum {
    EXPANSION_MAX = 32768,
    CHUNK_BYTES = 1024 * 1024,
};

static const struct bloom_options defaults = {
    .error = 0.01, .capacity = 100, .expansion = 2};

static uint64_t
bytes_max(const struct cmd_call *call)
{
    struct nest_limits limits = nest_limits_of(call);

    return min_u64(limits.maxmemory > 0 ? limits.maxmemory / 2 : UINT64_MAX,
                   limits.has_old_rules ? BLOOM_OLD_BYTES_MAX
                                        : BLOOM_BYTES_MAX);
}

/* ---- options ---- */

static bool
parse_error_rate(struct cmd_call *call, uint32_t at,
                 struct bloom_options *options)
{
    return arguments_double(call, at, "ERR bad error rate", &options->error) &&
           ((options->error > 0 && options->error < 1) ||
            arguments_fail(call, "ERR (0 < error rate range < 1)"));
}

static bool
parse_capacity(struct cmd_call *call, uint32_t at,
               struct bloom_options *options)
{
    int64_t capacity;

    if (!arguments_int_between(call, at, INT64_MIN, INT64_MAX,
                               "ERR bad capacity", &capacity))
        return false;
    options->capacity = (uint64_t)capacity;
    return capacity > 0 ||
           arguments_fail(call, "ERR (capacity should be larger than 0)");
}

struct request {
    struct bloom_options options;
    bool has_expansion, is_fixed, must_exist;
    uint32_t first_item;
};

/* Parse from `at` up to ITEMS or the end. Only BF.INSERT has all options. */
static bool
parse_options(struct cmd_call *call, uint32_t at, bool is_insert,
              struct request *request)
{
    struct bloom_options *options = &request->options;
    int64_t expansion = 0;
    bool is_ok = true;

    for (; at < call->arg_count && is_ok && request->first_item == 0; at++) {
        bool has_value = at + 1 < call->arg_count;

        if (cmd_arg_is(call, at, "nonscaling")) {
            request->is_fixed = true;
        } else if (has_value && cmd_arg_is(call, at, "expansion")) {
            is_ok = arguments_int_between(call, ++at, 0, EXPANSION_MAX,
                                          "ERR bad expansion", &expansion);
            options->expansion = (uint32_t)expansion;
            request->has_expansion = expansion > 0;
        } else if (is_insert && cmd_arg_is(call, at, "nocreate")) {
            request->must_exist = true;
        } else if (is_insert && has_value && cmd_arg_is(call, at, "capacity")) {
            is_ok = parse_capacity(call, ++at, options);
        } else if (is_insert && has_value && cmd_arg_is(call, at, "error")) {
            is_ok = parse_error_rate(call, ++at, options);
        } else if (is_insert && cmd_arg_is(call, at, "items")) {
            request->first_item = at + 1;
        } else {
            is_ok = arguments_syntax_error(call);
        }
    }
    if (request->is_fixed) options->expansion = 0;
    return is_ok;
}

/* ---- writing ---- */

static bool
create(struct cmd_call *call, struct collection *filter,
       const struct bloom_options *options)
{
    return bloom_create(filter, options, bytes_max(call)) ||
           arguments_fail(call, TOO_LARGE);
}

static void
run_reserve(struct cmd_call *call)
{
    struct request request = {.options = defaults};
    struct collection *filter;

    if (!parse_error_rate(call, 2, &request.options) ||
        !parse_capacity(call, 3, &request.options) ||
        !parse_options(call, 4, false, &request))
        return;
    if (request.is_fixed && request.has_expansion) {
        reply_error(call->reply, "ERR Nonscaling filters cannot expand");
        return;
    }
    filter = cmd_open_write(call, &call->key, TYPE_BLOOM);
    if (filter == NULL) return;
    if (collection_count(filter) > 0) {
        reply_error(call->reply, "ERR item exists");
    } else if (create(call, filter, &request.options)) {
        reply_ok(call->reply);
    }
}

static void
add_items(struct cmd_call *call, const struct request *request, bool is_array)
{
    struct collection *filter = cmd_open_write(call, &call->key, TYPE_BLOOM);
    uint32_t count = call->arg_count - request->first_item, at;
    uint64_t most = bytes_max(call);

    if (filter == NULL) return;
    if (collection_count(filter) == 0 &&
        !(request->must_exist ? arguments_fail(call, NOT_FOUND)
                              : create(call, filter, &request->options)))
        return;
    if (!bloom_expect_items(filter, count))
        cmd_expect_large_change(call, filter);
    if (is_array) reply_array(call->reply, count);
    for (at = request->first_item; at < call->arg_count; at++) {
        enum bloom_outcome outcome = bloom_add(filter, call->args[at], most);

        if (outcome == BLOOM_FULL) {
            reply_error(call->reply, "ERR non scaling filter is full");
        } else if (outcome == BLOOM_TOO_LARGE) {
            reply_error(call->reply, TOO_LARGE);
        } else {
            reply_bool(call->reply, outcome == BLOOM_ADDED);
        }
    }
}

static void
run_add(struct cmd_call *call)
{
    add_items(call, &(struct request){.options = defaults, .first_item = 2},
              false);
}

static void
run_add_many(struct cmd_call *call)
{
    add_items(call, &(struct request){.options = defaults, .first_item = 2},
              true);
}

static void
run_insert(struct cmd_call *call)
{
    struct request request = {.options = defaults};

    if (!parse_options(call, 2, true, &request)) return;
    if (request.first_item == 0 || request.first_item == call->arg_count) {
        (void)arguments_arity_error(call);
    } else {
        add_items(call, &request, true);
    }
}

/* ---- reading ---- */

static void
test_items(struct cmd_call *call, bool is_array)
{
    const struct collection *filter =
        cmd_open_read(call, &call->key, TYPE_BLOOM);
    uint32_t at;

    if (filter == NULL) return;
    if (is_array) reply_array(call->reply, call->arg_count - 2);
    for (at = 2; at < call->arg_count; at += BLOOM_BATCH) {
        uint32_t count = (uint32_t)min_u64(call->arg_count - at, BLOOM_BATCH);
        uint64_t found = bloom_contains(filter, &call->args[at], count);

        for (uint32_t i = 0; i < count; i++)
            reply_bool(call->reply, found >> i & 1);
    }
}

static void
run_exists(struct cmd_call *call)
{
    test_items(call, false);
}

static void
run_exists_many(struct cmd_call *call)
{
    test_items(call, true);
}

static void
run_card(struct cmd_call *call)
{
    const struct collection *filter =
        cmd_open_read(call, &call->key, TYPE_BLOOM);

    if (filter != NULL)
        reply_int(call->reply, (int64_t)bloom_totals(filter).items);
}

/* Return NULL after replying with an error. */
static const struct collection *
open_existing(struct cmd_call *call, struct bloom_totals *totals)
{
    const struct collection *filter =
        cmd_open_read(call, &call->key, TYPE_BLOOM);

    if (filter == NULL) return NULL;
    *totals = bloom_totals(filter);
    if (totals->layer_count > 0) return filter;
    reply_error(call->reply, NOT_FOUND);
    return NULL;
}

static void
reply_info(struct cmd_call *call, const struct bloom_totals *totals)
{
    const struct {
        const char *option, *label;
        uint64_t value;
    } facts[] = {
        {"capacity", "Capacity", totals->capacity},
        {"size", "Size", totals->header_bytes + totals->bytes},
        {"filters", "Number of filters", totals->layer_count},
        {"items", "Number of items inserted", totals->items},
        {"expansion", "Expansion rate", totals->expansion},
    };
    struct reply *reply = call->reply;
    bool has_labels = call->arg_count == 2 || reply->proto == 3;
    uint32_t at = 0, end = ARRAY_LEN(facts);

    if (call->arg_count == 3) {
        while (at < end && !cmd_arg_is(call, 2, facts[at].option))
            at++;
        if (at == end) {
            reply_error(reply, "ERR Invalid information value");
            return;
        }
        end = at + 1;
    }
    (has_labels ? reply_map : reply_array)(reply, end - at);
    for (; at < end; at++) {
        if (has_labels) reply_status(reply, facts[at].label);
        if (at == ARRAY_LEN(facts) - 1 && totals->expansion == 0) {
            reply_null(reply);
        } else {
            reply_int(reply, (int64_t)facts[at].value);
        }
    }
}

static void
run_info(struct cmd_call *call)
{
    struct bloom_totals totals;

    if (open_existing(call, &totals) != NULL) reply_info(call, &totals);
}

/* ---- BF.SCANDUMP, BF.LOADCHUNK ----
 *
 * The header has the iterator 1. That of any other chunk is 1 plus the offset
 * of its end. Redis loads no chunk that crosses the end of a layer. */

static size_t
chunk_bytes(struct bytes header, uint64_t offset)
{
    uint32_t count = bloom_header_of(header).layer_count, i;
    uint64_t end = 0;

    for (i = 0; i < count; i++) {
        end += bloom_layer_of(header, i).bytes;
        if (end > offset) return min_u64(end - offset, CHUNK_BYTES);
    }
    return 0;
}

static void
run_scan_dump(struct cmd_call *call)
{
    const struct collection *filter;
    struct bloom_totals totals;
    struct buf chunk = {0};
    int64_t iterator, next = 1;
    bool is_ok = true;

    if (!arguments_int_between(call, 2, 0, INT64_MAX, NULL, &iterator)) return;
    filter = open_existing(call, &totals);
    if (filter == NULL) return;
    bloom_dump_header(filter, &chunk);
    if (iterator > 0) {
        size_t size = chunk_bytes(buf_bytes(&chunk), (uint64_t)iterator - 1);

        chunk.used = 0;
        is_ok = bloom_dump_bytes(filter, (uint64_t)iterator - 1, size, &chunk);
        next = size > 0 ? iterator + (int64_t)size : 0;
    }
    if (is_ok) {
        reply_array(call->reply, 2);
        reply_int(call->reply, next);
        reply_bulk(call->reply, buf_bytes(&chunk));
    } else {
        data_no_memory(call);
    }
    buf_deinit(&chunk);
}

static void
run_load_chunk(struct cmd_call *call)
{
    struct bytes chunk = call->args[3];
    struct bloom_totals totals;
    struct collection *filter;
    int64_t iterator;
    uint64_t end;

    if (!arguments_int_between(call, 2, 1, INT64_MAX, NULL, &iterator)) return;
    filter = cmd_open_write(call, &call->key, TYPE_BLOOM);
    if (filter == NULL) return;
    end = (uint64_t)iterator - 1;
    if (end > 0 && collection_count(filter) == 0) {
        reply_error(call->reply, NOT_FOUND);
    } else if (end > 0 && chunk.size <= end &&
               end <= bloom_totals(filter).bytes) {
        cmd_expect_large_change(call, filter);
        bloom_load_bytes(filter, end - chunk.size, chunk);
        reply_ok(call->reply);
    } else if (end > 0 || bloom_check(chunk, &totals) != NULL ||
               totals.header_bytes != chunk.size) {
        reply_error(call->reply, BAD_DATA);
    } else if (totals.bytes > bytes_max(call)) {
        reply_error(call->reply, TOO_LARGE);
    } else {
        bloom_load_header(cmd_open_new(call, &call->key, TYPE_BLOOM, true),
                          chunk);
        reply_ok(call->reply);
    }
}

/* clang-format off */
const struct cmd_spec cmd_bloom_table[] = {
    {.name = "bf.reserve", .group = "bloom",
     .args_min = 4, .args_max = 7,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_reserve, .acl = "write fast bloom",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Creates an empty Bloom filter.",
     .syntax = "key error-rate capacity [EXPANSION expansion] [NONSCALING]"},
    {.name = "bf.add", .group = "bloom",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_add, .acl = "write slow bloom",
     .key_spec = "RW access insert", .since = "1.0.0",
     .complexity = "O(K) for K probes",
     .summary = "Adds an item to a Bloom filter, creating it if needed.",
     .syntax = "key item"},
    {.name = "bf.madd", .group = "bloom",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_add_many, .acl = "write slow bloom",
     .key_spec = "RW access insert", .since = "1.0.0",
     .complexity = "O(K) for each item, with K probes",
     .summary = "Adds items to a Bloom filter, creating it if needed.",
     .syntax = "key item [item ...]"},
    {.name = "bf.insert", .group = "bloom",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_insert, .acl = "write slow bloom",
     .key_spec = "RW access insert", .since = "1.0.0",
     .complexity = "O(K) for each item, with K probes",
     .summary = "Adds items to a Bloom filter, with options for creating it.",
     .syntax = "key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] "
               "[NOCREATE] [NONSCALING] ITEMS item [item ...]"},
    {.name = "bf.exists", .group = "bloom",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_exists, .acl = "read slow bloom",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(K) for K probes",
     .summary = "Tests whether an item may have been added.",
     .syntax = "key item"},
    {.name = "bf.mexists", .group = "bloom",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_exists_many, .acl = "read slow bloom",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(K) for each item, with K probes",
     .summary = "Tests whether each of several items may have been added.",
     .syntax = "key item [item ...]"},
    {.name = "bf.card", .group = "bloom",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_card, .acl = "read fast bloom",
     .key_spec = "RO", .since = "2.4.4",
     .complexity = "O(L) for L layers",
     .summary = "Counts the items that a Bloom filter took as new.",
     .syntax = "key"},
    {.name = "bf.info", .group = "bloom",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_info, .acl = "read fast bloom",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(L) for L layers",
     .summary = "Returns the capacity, size and item count of a Bloom "
                "filter.",
     .syntax = "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]"},
    {.name = "bf.scandump", .group = "bloom",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_scan_dump, .acl = "read slow bloom",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(N) for a chunk of N bytes",
     .summary = "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK.",
     .syntax = "key iterator"},
    {.name = "bf.loadchunk", .group = "bloom",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_load_chunk, .acl = "write slow bloom",
     .key_spec = "RW update", .since = "1.0.0",
     .complexity = "O(N) for a chunk of N bytes",
     .summary = "Restores a chunk from BF.SCANDUMP.",
     .syntax = "key iterator data"},
    {.name = NULL},
};
/* clang-format on */
