/*
 * Sorted set commands over a range. A range of ranks, scores or names is first
 * resolved to ranks, so counting and LIMIT offsets cost O(log n).
 */
#include "base/number.h"
#include "redis/command/data/elements.h"
#include "redis/command/families.h"

enum range_kind { RANGE_RANK, RANGE_SCORE, RANGE_NAME };

struct bound {
    struct element element; /* its score or name */
    bool is_exclusive;
    int8_t infinity; /* for names: -1 is "-", 1 is "+" */
    int64_t index;   /* for ranks */
};

struct query {
    enum range_kind kind;
    struct bound min, max;
    bool is_reverse, with_scores;
    int64_t offset, limit; /* a negative limit means all */
};

/* ---- parsing ---- */

static bool
parse_score_bound(struct bytes text, struct bound *bound)
{
    bound->is_exclusive = text.size > 0 && text.data[0] == '(';
    if (bound->is_exclusive) text = bytes_of(text.data + 1, text.size - 1);
    return number_parse_double_loosely(text, &bound->element.score);
}

static bool
parse_name_bound(struct bytes text, struct bound *bound)
{
    if (text.size == 0) return false;
    if (text.data[0] == '-' || text.data[0] == '+') {
        bound->infinity = text.data[0] == '-' ? -1 : 1;
        return text.size == 1 || text.data[1] == '\0';
    }
    bound->is_exclusive = text.data[0] == '(';
    bound->element.name = bytes_of(text.data + 1, text.size - 1);
    return bound->is_exclusive || text.data[0] == '[';
}

/* The bounds are arguments `at` and `at + 1`. */
static bool
parse_bounds(struct cmd_call *call, uint32_t at, struct query *query)
{
    struct bytes min = call->args[at + query->is_reverse];
    struct bytes max = call->args[at + !query->is_reverse];

    switch (query->kind) {
    case RANGE_RANK: break;
    case RANGE_SCORE:
        return (parse_score_bound(min, &query->min) &&
                parse_score_bound(max, &query->max)) ||
               arguments_fail(call, "ERR min or max is not a float");
    case RANGE_NAME:
        return (parse_name_bound(min, &query->min) &&
                parse_name_bound(max, &query->max)) ||
               arguments_fail(call,
                              "ERR min or max not valid string range item");
    }
    return cmd_int_arg(call, at, &query->min.index) &&
           cmd_int_arg(call, at + 1, &query->max.index);
}

/* Only ZRANGE and ZRANGESTORE take REV, BYSCORE and BYLEX. */
static bool
parse_order(const struct cmd_call *call, uint32_t at, struct query *query)
{
    if (!query->is_reverse && cmd_arg_is(call, at, "rev")) {
        query->is_reverse = true;
        return true;
    }
    if (query->kind != RANGE_RANK) return false;
    if (cmd_arg_is(call, at, "byscore")) query->kind = RANGE_SCORE;
    if (cmd_arg_is(call, at, "bylex")) query->kind = RANGE_NAME;
    return query->kind != RANGE_RANK;
}

/* The source key is argument `source`, which is 2 for ZRANGESTORE. */
static bool
parse_query(struct cmd_call *call, uint32_t source, bool takes_order,
            struct query *query)
{
    uint32_t at;

    query->limit = -1;
    for (at = source + 3; at < call->arg_count; at++) {
        if (source == 1 && cmd_arg_is(call, at, "withscores")) {
            query->with_scores = true;
        } else if (cmd_arg_is(call, at, "limit") && at + 2 < call->arg_count) {
            if (!cmd_int_arg(call, at + 1, &query->offset) ||
                !cmd_int_arg(call, at + 2, &query->limit)) {
                return false;
            }
            at += 2;
        } else if (!takes_order || !parse_order(call, at, query)) {
            return arguments_syntax_error(call);
        }
    }
    if (query->kind == RANGE_RANK && query->limit != -1) {
        return arguments_fail(call,
                              "ERR syntax error, LIMIT is only supported in "
                              "combination with either BYSCORE or BYLEX");
    }
    if (query->kind == RANGE_NAME && query->with_scores) {
        return arguments_fail(call, "ERR syntax error, WITHSCORES not "
                                    "supported in combination with BYLEX");
    }
    return parse_bounds(call, source + 1, query);
}

/* ---- resolving ---- */

static uint64_t
rank_of(const struct collection *zset, enum range_kind kind,
        const struct bound *bound, bool or_equal)
{
    if (bound->infinity != 0)
        return bound->infinity < 0 ? 0 : collection_count(zset);
    return collection_rank(zset, kind == RANGE_SCORE ? BY_SCORE : BY_NAME,
                           &bound->element, or_equal);
}

/* Return the selected ranks, counted in the query's direction. */
static struct rank_range
resolve(const struct collection *zset, const struct query *query)
{
    uint64_t size = collection_count(zset), low, high, count;

    if (query->kind == RANGE_RANK)
        return arguments_rank_range(query->min.index, query->max.index, size);
    low = rank_of(zset, query->kind, &query->min, query->min.is_exclusive);
    high = rank_of(zset, query->kind, &query->max, !query->max.is_exclusive);
    if (high <= low || (uint64_t)query->offset >= high - low)
        return (struct rank_range){0, 0}; /* also for a negative offset */
    count = high - low - (uint64_t)query->offset;
    return (struct rank_range){(query->is_reverse ? size - high : low) +
                                   (uint64_t)query->offset,
                               min_u64(count, (uint64_t)query->limit)};
}

static void
walk(const struct collection *zset, const struct query *query,
     struct rank_range range, element_visitor *visit, void *context)
{
    if (range.count == 0) return;
    if (query->is_reverse)
        range.first = collection_count(zset) - 1 - range.first;
    collection_walk(zset, range.first, range.count, query->is_reverse, visit,
                    context);
}

/* ---- ZRANGE and its older forms ---- */

static void
reply_range(struct cmd_call *call, enum range_kind kind, bool is_reverse,
            bool takes_order)
{
    struct query query = {.kind = kind, .is_reverse = is_reverse};
    const struct collection *zset;
    struct element_writer writer;
    struct rank_range range;

    if (!parse_query(call, 1, takes_order, &query)) return;
    zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    range = resolve(zset, &query);
    writer = elements_begin_array(
        call->reply, query.with_scores ? SHOW_NAME | SHOW_SCORE : SHOW_NAME,
        range.count);
    walk(zset, &query, range, elements_write, &writer);
}

static void
run_zrange(struct cmd_call *call)
{
    reply_range(call, RANGE_RANK, false, true);
}

static void
run_zrevrange(struct cmd_call *call)
{
    reply_range(call, RANGE_RANK, true, false);
}

static void
run_zrangebyscore(struct cmd_call *call)
{
    reply_range(call, RANGE_SCORE, false, false);
}

static void
run_zrevrangebyscore(struct cmd_call *call)
{
    reply_range(call, RANGE_SCORE, true, false);
}

static void
run_zrangebylex(struct cmd_call *call)
{
    reply_range(call, RANGE_NAME, false, false);
}

static void
run_zrevrangebylex(struct cmd_call *call)
{
    reply_range(call, RANGE_NAME, true, false);
}

struct destination {
    const struct cmd_call *call;
    struct collection *zset;
};

static bool
copy_member(void *context, const struct element *member)
{
    const struct destination *to = context;

    return elements_store(to->call, to->zset, member->name, member->score);
}

static void
run_zrangestore(struct cmd_call *call)
{
    struct query query = {.kind = RANGE_RANK};
    struct store_key key = cmd_key(call, 2);
    const struct collection *source;
    struct collection *destination;
    struct rank_range range;

    if (!parse_query(call, 2, true, &query)) return;
    source = cmd_open_read(call, &key, TYPE_ZSET);
    if (source == NULL) return;
    destination = cmd_open_new(call, &call->key, TYPE_ZSET, false);
    if (destination == NULL) return;
    range = resolve(source, &query);
    walk(source, &query, range, copy_member,
         &(struct destination){call, destination});
    effects_repay(call);
    reply_int(call->reply, (int64_t)range.count);
}

/* ---- counting and removing ---- */

static void
count_range(struct cmd_call *call, enum range_kind kind)
{
    struct query query = {.kind = kind, .limit = -1};
    const struct collection *zset;

    if (!parse_bounds(call, 2, &query)) return;
    zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    if (zset != NULL)
        reply_int(call->reply, (int64_t)resolve(zset, &query).count);
}

static void
run_zcount(struct cmd_call *call)
{
    count_range(call, RANGE_SCORE);
}

static void
run_zlexcount(struct cmd_call *call)
{
    count_range(call, RANGE_NAME);
}

static void
remove_range(struct cmd_call *call, enum range_kind kind)
{
    struct query query = {.kind = kind, .limit = -1};
    struct collection *zset;
    struct rank_range range;

    if (!parse_bounds(call, 2, &query)) return;
    zset = cmd_open_write(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    range = resolve(zset, &query);
    if (range.count > 0)
        collection_remove_range(zset, range.first, range.count);
    reply_int(call->reply, (int64_t)range.count);
}

static void
run_zremrangebyrank(struct cmd_call *call)
{
    remove_range(call, RANGE_RANK);
}

static void
run_zremrangebyscore(struct cmd_call *call)
{
    remove_range(call, RANGE_SCORE);
}

static void
run_zremrangebylex(struct cmd_call *call)
{
    remove_range(call, RANGE_NAME);
}

/* clang-format off */
const struct cmd_spec cmd_zset_range_table[] = {
    {.name = "zrange", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrange, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "1.2.0",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of members by rank, score or name.",
     .syntax = "key min max [BYSCORE | BYLEX] [REV] [LIMIT offset count] "
               "[WITHSCORES]"},
    {.name = "zrevrange", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrevrange, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "1.2.0",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of ranks, highest score first.",
     .syntax = "key start stop [WITHSCORES]"},
    {.name = "zrangebyscore", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrangebyscore, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "1.0.5",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of scores, lowest first.",
     .syntax = "key min max [WITHSCORES] [LIMIT offset count]"},
    {.name = "zrevrangebyscore", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrevrangebyscore, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "2.2.0",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of scores, highest first.",
     .syntax = "key max min [WITHSCORES] [LIMIT offset count]"},
    {.name = "zrangebylex", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrangebylex, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "2.8.9",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of names in ascending order.",
     .syntax = "key min max [LIMIT offset count]"},
    {.name = "zrevrangebylex", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrevrangebylex, .acl = "read sortedset slow",
     .key_spec = "RO access", .since = "2.8.9",
     .complexity = "O(log N + M) for M members",
     .summary = "Returns a range of names in descending order.",
     .syntax = "key max min [LIMIT offset count]"},
    {.name = "zrangestore", .group = "sorted-set",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_zrangestore, .acl = "write sortedset slow",
     .since = "6.2.0",
     .complexity = "O(log N) per member",
     .summary = "Stores a range of members under another key.",
     .syntax = "destination source min max [BYSCORE | BYLEX] [REV] [LIMIT "
               "offset count]"},
    {.name = "zcount", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zcount, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Counts the members in a range of scores.",
     .syntax = "key min max"},
    {.name = "zlexcount", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zlexcount, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "2.8.9",
     .complexity = "O(log N)",
     .summary = "Counts the members in a range of names.",
     .syntax = "key min max"},
    {.name = "zremrangebyrank", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zremrangebyrank, .acl = "write sortedset slow",
     .key_spec = "RW delete", .since = "2.0.0",
     .complexity = "O(log N) per member",
     .summary = "Removes a range of ranks.",
     .syntax = "key start stop"},
    {.name = "zremrangebyscore", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zremrangebyscore, .acl = "write sortedset slow",
     .key_spec = "RW delete", .since = "1.2.0",
     .complexity = "O(log N) per member",
     .summary = "Removes a range of scores.",
     .syntax = "key min max"},
    {.name = "zremrangebylex", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zremrangebylex, .acl = "write sortedset slow",
     .key_spec = "RW delete", .since = "2.8.9",
     .complexity = "O(log N) per member",
     .summary = "Removes a range of names.",
     .syntax = "key min max"},
    {.name = NULL},
};
/* clang-format on */
