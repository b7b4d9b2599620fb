/*
 * List commands that push, read or edit. list_pop.c has those that pop.
 */
#include "redis/command/data/list.h"
#include "redis/command/collections.h"
#include "redis/command/data/arguments.h"
#include "redis/command/families.h"

static bool
visit_reply(void *context, const struct element *element)
{
    struct reply *reply = context;

    reply_bulk(reply, element->value);
    return !reply->is_broken;
}

void
list_reply_values(struct reply *reply, const struct collection *list,
                  uint64_t rank, uint64_t count, bool is_reverse)
{
    reply_array(reply, (int64_t)count);
    if (count > 0)
        collection_walk(list, rank, count, is_reverse, visit_reply, reply);
}

/* ---- pushing ---- */

static inline void
push(struct cmd_call *call, bool is_right, bool must_exist)
{
    struct collection *list = cmd_open_write(call, &call->key, TYPE_LIST);
    uint64_t length;
    uint32_t at;

    if (list == NULL) return;
    length = collection_count(list);
    if (length > 0 || !must_exist) {
        for (at = 2; at < call->arg_count; at++, length++)
            collection_insert(list, is_right ? length : 0, call->args[at]);
    }
    reply_int(call->reply, (int64_t)length);
}

static void
run_lpush(struct cmd_call *call)
{
    push(call, false, false);
}

static void
run_rpush(struct cmd_call *call)
{
    push(call, true, false);
}

static void
run_lpushx(struct cmd_call *call)
{
    push(call, false, true);
}

static void
run_rpushx(struct cmd_call *call)
{
    push(call, true, true);
}

/* ---- by index ---- */

static void
run_llen(struct cmd_call *call)
{
    const struct collection *list = cmd_open_read(call, &call->key, TYPE_LIST);

    if (list != NULL) reply_int(call->reply, (int64_t)collection_count(list));
}

/* An index outside the list gives a rank of at least its length. */
static uint64_t
rank_of(const struct collection *list, int64_t index)
{
    return (uint64_t)index + (index < 0 ? collection_count(list) : 0);
}

static void
run_lindex(struct cmd_call *call)
{
    const struct collection *list = cmd_open_read(call, &call->key, TYPE_LIST);
    struct element element;
    int64_t index = 0;

    if (list == NULL) return;
    if (collection_count(list) > 0 && !cmd_int_arg(call, 2, &index)) return;
    if (collection_at(list, rank_of(list, index), &element)) {
        reply_bulk(call->reply, element.value);
    } else {
        reply_null(call->reply);
    }
}

static void
run_lset(struct cmd_call *call)
{
    struct collection *list = cmd_open_write(call, &call->key, TYPE_LIST);
    int64_t index;

    if (list == NULL) return;
    if (collection_count(list) == 0) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (!cmd_int_arg(call, 2, &index)) return;
    if (rank_of(list, index) >= collection_count(list)) {
        reply_error(call->reply, "ERR index out of range");
        return;
    }
    collection_set(list, rank_of(list, index), call->args[3]);
    reply_ok(call->reply);
}

static void
run_lrange(struct cmd_call *call)
{
    const struct collection *list;
    struct rank_range range;
    int64_t start, stop;

    if (!cmd_int_arg(call, 2, &start) || !cmd_int_arg(call, 3, &stop)) return;
    list = cmd_open_read(call, &call->key, TYPE_LIST);
    if (list == NULL) return;
    range = arguments_rank_range(start, stop, collection_count(list));
    list_reply_values(call->reply, list, range.first, range.count, false);
}

static void
run_ltrim(struct cmd_call *call)
{
    struct collection *list;
    struct rank_range kept;
    int64_t start, stop;
    uint64_t end;

    if (!cmd_int_arg(call, 2, &start) || !cmd_int_arg(call, 3, &stop)) return;
    list = cmd_open_write(call, &call->key, TYPE_LIST);
    if (list == NULL) return;
    kept = arguments_rank_range(start, stop, collection_count(list));
    end = kept.first + kept.count;
    if (end < collection_count(list))
        collection_remove_range(list, end, collection_count(list) - end);
    if (kept.first > 0) collection_remove_range(list, 0, kept.first);
    reply_ok(call->reply);
}

/* ---- by value ---- */

/* Positions count from the end at which the search starts. */
struct search {
    struct bytes value;
    bool is_reverse;
    uint64_t position; /* of the first element to look at, then of the match */
    uint64_t run, run_max; /* consecutive matches found, and wanted */
};

static bool
visit_search(void *context, const struct element *element)
{
    struct search *search = context;

    if (bytes_equal(element->value, search->value))
        return ++search->run < search->run_max;
    if (search->run > 0) return false;
    search->position++;
    return true;
}

/* Find the next run of matches before position `end`. */
static bool
search_next(struct search *search, const struct collection *list, uint64_t end)
{
    uint64_t position = search->position;

    search->run = 0;
    if (position >= end) return false;
    collection_walk(list,
                    search->is_reverse ? collection_count(list) - 1 - position
                                       : position,
                    end - position, search->is_reverse, visit_search, search);
    return search->run > 0;
}

/* Return the lowest rank of the run that was found. */
static uint64_t
search_rank(const struct search *search, const struct collection *list)
{
    return search->is_reverse
               ? collection_count(list) - search->position - search->run
               : search->position;
}

static void
run_linsert(struct cmd_call *call)
{
    struct search pivot = {.value = call->args[3], .run_max = 1};
    bool is_after = cmd_arg_is(call, 2, "after");
    struct collection *list;

    if (!is_after && !cmd_arg_is(call, 2, "before")) {
        (void)arguments_syntax_error(call);
        return;
    }
    list = cmd_open_write(call, &call->key, TYPE_LIST);
    if (list == NULL) return;
    if (!search_next(&pivot, list, collection_count(list))) {
        reply_int(call->reply, collection_count(list) > 0 ? -1 : 0);
        return;
    }
    collection_insert(list, pivot.position + is_after, call->args[4]);
    reply_int(call->reply, (int64_t)collection_count(list));
}

static uint64_t
magnitude(int64_t value)
{
    return value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
}

static void
run_lrem(struct cmd_call *call)
{
    struct search search = {.value = call->args[3]};
    struct collection *list;
    uint64_t removed = 0;
    int64_t count;

    if (!cmd_int_arg(call, 2, &count)) return;
    list = cmd_open_write(call, &call->key, TYPE_LIST);
    if (list == NULL) return;
    search.is_reverse = count < 0;
    search.run_max = count == 0 ? UINT64_MAX : magnitude(count);
    while (search.run_max > 0 && !collection_has_failed(list) &&
           search_next(&search, list, collection_count(list))) {
        collection_remove_range(list, search_rank(&search, list), search.run);
        removed += search.run;
        search.run_max -= search.run;
    }
    reply_int(call->reply, (int64_t)removed);
}

struct lpos_options {
    int64_t rank, count, max_length; /* count is -1 without COUNT */
};

static bool
parse_lpos_option(struct cmd_call *call, uint32_t at,
                  struct lpos_options *options)
{
    if (at + 1 == call->arg_count) return arguments_syntax_error(call);
    if (cmd_arg_is(call, at, "count")) {
        return arguments_int_between(call, at + 1, 0, INT64_MAX,
                                     "ERR COUNT can't be negative",
                                     &options->count);
    }
    if (cmd_arg_is(call, at, "maxlen")) {
        return arguments_int_between(call, at + 1, 0, INT64_MAX,
                                     "ERR MAXLEN can't be negative",
                                     &options->max_length);
    }
    if (!cmd_arg_is(call, at, "rank")) return arguments_syntax_error(call);
    if (!arguments_int_between(call, at + 1, -INT64_MAX, INT64_MAX, NULL,
                               &options->rank))
        return false;
    return options->rank != 0 ||
           arguments_fail(call,
                          "ERR RANK can't be zero: use 1 to start from the "
                          "first match, 2 from the second ... or use negative "
                          "to start from the end of the list");
}

/* Reply with each selected position, and return how many there were. */
static int64_t
reply_positions(struct cmd_call *call, const struct collection *list,
                const struct lpos_options *options)
{
    struct search search = {
        .value = call->args[2], .is_reverse = options->rank < 0, .run_max = 1};
    uint64_t end = collection_count(list), matches = 0;
    int64_t wanted = options->count < 0 ? 1 : options->count, found = 0;

    if (options->max_length > 0)
        end = min_u64(end, (uint64_t)options->max_length);
    for (; search_next(&search, list, end); search.position++) {
        if (++matches < magnitude(options->rank)) continue;
        reply_int(call->reply, (int64_t)search_rank(&search, list));
        if (++found == wanted) break;
    }
    return found;
}

static void
run_lpos(struct cmd_call *call)
{
    struct lpos_options options = {.rank = 1, .count = -1};
    const struct collection *list;
    uint32_t at;

    for (at = 3; at < call->arg_count; at += 2) {
        if (!parse_lpos_option(call, at, &options)) return;
    }
    list = cmd_open_read(call, &call->key, TYPE_LIST);
    if (list == NULL) return;
    if (options.count >= 0) {
        size_t place = reply_defer(call->reply);

        reply_set_array(call->reply, place,
                        reply_positions(call, list, &options));
    } else if (reply_positions(call, list, &options) == 0) {
        reply_null(call->reply);
    }
}

/* clang-format off */
const struct cmd_spec cmd_list_table[] = {
    {.name = "lpush", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lpush, .acl = "write list fast",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(1) for each element",
     .summary = "Prepends elements to a list.",
     .syntax = "key element [element ...]"},
    {.name = "rpush", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_rpush, .acl = "write list fast",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(1) for each element",
     .summary = "Appends elements to a list.",
     .syntax = "key element [element ...]"},
    {.name = "lpushx", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lpushx, .acl = "write list fast",
     .key_spec = "RW insert", .since = "2.2.0",
     .complexity = "O(1) for each element",
     .summary = "Prepends elements to a list that exists.",
     .syntax = "key element [element ...]"},
    {.name = "rpushx", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_rpushx, .acl = "write list fast",
     .key_spec = "RW insert", .since = "2.2.0",
     .complexity = "O(1) for each element",
     .summary = "Appends elements to a list that exists.",
     .syntax = "key element [element ...]"},
    {.name = "llen", .group = "list",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_llen, .acl = "read list fast",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the length of a list.",
     .syntax = "key"},
    {.name = "lindex", .group = "list",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lindex, .acl = "read list slow",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N)",
     .summary = "Returns the list element at an index.",
     .syntax = "key index"},
    {.name = "lset", .group = "list",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lset, .acl = "write list slow",
     .key_spec = "RW update", .since = "1.0.0",
     .complexity = "O(log N)",
     .summary = "Replaces the list element at an index.",
     .syntax = "key index element"},
    {.name = "lrange", .group = "list",
     .args_min = 4, .args_max = 4,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lrange, .acl = "read list slow",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N + M) for M elements returned",
     .summary = "Returns a range of list elements.",
     .syntax = "key start stop"},
    {.name = "ltrim", .group = "list",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_ltrim, .acl = "write list slow",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(M) for M elements removed",
     .summary = "Keeps only a range of a list.",
     .syntax = "key start stop"},
    {.name = "linsert", .group = "list",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_linsert, .acl = "write list slow",
     .key_spec = "RW insert", .since = "2.2.0",
     .complexity = "O(N)",
     .summary = "Inserts a list element next to another.",
     .syntax = "key <BEFORE | AFTER> pivot element"},
    {.name = "lrem", .group = "list",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lrem, .acl = "write list slow",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(N)",
     .summary = "Removes the list elements that have a value.",
     .syntax = "key count element"},
    {.name = "lpos", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lpos, .acl = "read list slow",
     .key_spec = "RO access", .since = "6.0.6",
     .complexity = "O(N)",
     .summary = "Returns the indexes of a value in a list.",
     .syntax = "key element [RANK rank] [COUNT num-matches] [MAXLEN len]"},
    {.name = NULL},
};
/* clang-format on */
