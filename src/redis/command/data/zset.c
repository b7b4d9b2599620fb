/*
 * Sorted set commands that name their members. See also zset_range.c,
 * zset_pop.c, algebra.c and sample.c.
 */
#include "redis/command/data/zset.h"

#include "redis/command/data/elements.h"
#include "redis/command/families.h"

#include <math.h>

/* ---- ZADD and ZINCRBY ---- */

enum { CONDITIONS = ZADD_NX | ZADD_XX | ZADD_GT | ZADD_LT };

static inline uint32_t
flag_of(struct bytes word)
{
    static const char *const names[] = {"nx", "xx", "ch", "gt", "lt", "incr"};
    uint32_t i;

    if (word.size == 0 || word.data[0] <= '9') return 0; /* a score */
    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (bytes_is_nocase(word, names[i])) return 1u << i;
    }
    return 0;
}

uint32_t
zset_parse_flags(const struct bytes *args, uint32_t count, uint32_t allowed,
                 uint32_t *flags)
{
    uint32_t at;

    for (at = 2; at < count && (flag_of(args[at]) & allowed); at++)
        *flags |= flag_of(args[at]);
    return at;
}

/* CH changes only the reply. Every other option makes ZADD conditional. */
static enum write_class
classify_zadd(const struct bytes *args, uint32_t count)
{
    uint32_t flags = 0;

    (void)zset_parse_flags(args, count, UINT32_MAX, &flags);
    return flags & (CONDITIONS | ZADD_INCR) ? WRITE_CONDITIONAL : WRITE_UPDATE;
}

/* `old` is NULL for a new member. */
static bool
is_allowed(uint32_t flags, const struct element *old, double score)
{
    if (old == NULL) return !(flags & ZADD_XX);
    return !(flags & ZADD_NX) && !((flags & ZADD_GT) && score <= old->score) &&
           !((flags & ZADD_LT) && score >= old->score);
}

bool
zset_add(struct collection *zset, struct bytes name, double score,
         uint32_t flags)
{
    enum put_outcome outcome;
    struct element old;

    if ((flags & CONDITIONS) &&
        !is_allowed(flags, collection_find(zset, name, &old) ? &old : NULL,
                    score)) {
        return false;
    }
    outcome = elements_put_score(zset, name, score);
    return outcome == PUT_ADDED ||
           (outcome == PUT_CHANGED && (flags & ZADD_CH));
}

static void
increment(struct cmd_call *call, struct collection *zset, struct bytes name,
          double score, uint32_t flags)
{
    struct element old;
    bool exists = collection_find(zset, name, &old);

    if (exists) score += old.score;
    if (!is_allowed(flags, exists ? &old : NULL, score)) {
        reply_null(call->reply);
    } else if (isnan(score)) {
        reply_error(call->reply, "ERR resulting score is not a number (NaN)");
    } else {
        (void)elements_put_score(zset, name, score);
        reply_double(call->reply, score);
    }
}

static bool
check_flags(struct cmd_call *call, uint32_t flags, uint32_t words)
{
    uint32_t exclusive = flags & (ZADD_NX | ZADD_GT | ZADD_LT);

    if (words == 0 || words % 2 != 0) return arguments_syntax_error(call);
    if ((flags & ZADD_NX) && (flags & ZADD_XX)) {
        return arguments_fail(
            call, "ERR XX and NX options at the same time are not compatible");
    }
    if ((exclusive & (exclusive - 1)) != 0) {
        return arguments_fail(call, "ERR GT, LT, and/or NX options at the "
                                    "same time are not compatible");
    }
    if ((flags & ZADD_INCR) && words > 2) {
        return arguments_fail(
            call, "ERR INCR option supports a single increment-element pair");
    }
    return true;
}

static void
add_members(struct cmd_call *call, uint32_t flags)
{
    uint32_t count = call->arg_count, at;
    uint32_t first = zset_parse_flags(call->args, count, UINT32_MAX, &flags);
    struct collection *zset;
    int64_t counted = 0;
    double score = 0;

    if (!check_flags(call, flags, count - first)) return;
    /* Check backwards, to end with the first score. */
    for (at = count - 2; at >= first; at -= 2) {
        if (!arguments_double(call, at, NULL, &score)) return;
    }
    zset = cmd_open_write(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    if (flags & ZADD_INCR) {
        increment(call, zset, call->args[first + 1], score, flags);
        return;
    }
    for (at = first; at < count; at += 2) {
        if (at > first) (void)arguments_double(call, at, NULL, &score);
        counted += zset_add(zset, call->args[at + 1], score, flags);
    }
    reply_int(call->reply, counted);
}

static void
run_zadd(struct cmd_call *call)
{
    add_members(call, 0);
}

static void
run_zincrby(struct cmd_call *call)
{
    add_members(call, ZADD_INCR);
}

static void
run_zrem(struct cmd_call *call)
{
    elements_run_remove(call, TYPE_ZSET);
}

/* ---- reads ---- */

static void
run_zcard(struct cmd_call *call)
{
    elements_run_count(call, TYPE_ZSET);
}

static void
reply_scores(struct cmd_call *call, bool is_array)
{
    const struct collection *zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    struct element member;
    uint32_t at;

    if (zset == NULL) return;
    if (is_array) reply_array(call->reply, call->arg_count - 2);
    for (at = 2; at < call->arg_count; at++) {
        if (collection_find(zset, call->args[at], &member)) {
            reply_double(call->reply, member.score);
        } else {
            reply_null(call->reply);
        }
    }
}

static void
run_zscore(struct cmd_call *call)
{
    reply_scores(call, false);
}

static void
run_zmscore(struct cmd_call *call)
{
    reply_scores(call, true);
}

static bool
check_rank_option(struct cmd_call *call)
{
    if (call->arg_count > 4) return arguments_arity_error(call);
    return call->arg_count == 3 || cmd_arg_is(call, 3, "withscore") ||
           arguments_syntax_error(call);
}

static void
reply_rank(struct cmd_call *call, bool is_reverse)
{
    bool with_score = call->arg_count == 4;
    const struct collection *zset;
    struct element member;
    uint64_t rank;

    if (!check_rank_option(call)) return;
    zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    if (!collection_find(zset, call->args[2], &member)) {
        if (with_score) {
            reply_null_array(call->reply);
        } else {
            reply_null(call->reply);
        }
        return;
    }
    rank = collection_rank(zset, BY_SCORE_AND_NAME, &member, false);
    if (is_reverse) rank = collection_count(zset) - 1 - rank;
    if (with_score) reply_array(call->reply, 2);
    reply_int(call->reply, (int64_t)rank);
    if (with_score) reply_double(call->reply, member.score);
}

static void
run_zrank(struct cmd_call *call)
{
    reply_rank(call, false);
}

static void
run_zrevrank(struct cmd_call *call)
{
    reply_rank(call, true);
}

/* clang-format off */
const struct cmd_spec cmd_zset_table[] = {
    {.name = "zadd", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = classify_zadd, .is_claim = true,
     .run = run_zadd, .acl = "write sortedset fast",
     .key_spec = "RW update", .since = "1.2.0",
     .complexity = "O(log N) per member",
     .summary = "Adds members or updates their scores.",
     .syntax = "key [NX | XX] [GT | LT] [CH] [INCR] score member [score "
               "member ...]"},
    {.name = "zincrby", .group = "sorted-set",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zincrby, .acl = "write sortedset fast",
     .key_spec = "RW access update", .since = "1.2.0",
     .complexity = "O(log N)",
     .summary = "Adds to a member's score.",
     .syntax = "key amount member"},
    {.name = "zrem", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = write_class_update, .is_claim = true,
     .run = run_zrem, .acl = "write sortedset fast",
     .key_spec = "RW delete", .since = "1.2.0",
     .complexity = "O(log N) per member",
     .summary = "Removes members.",
     .syntax = "key member [member ...]"},
    {.name = "zcard", .group = "sorted-set",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zcard, .acl = "read sortedset fast",
     .key_spec = "RO", .since = "1.2.0",
     .complexity = "O(1)",
     .summary = "Returns the number of members.",
     .syntax = "key"},
    {.name = "zscore", .group = "sorted-set",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zscore, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "1.2.0",
     .complexity = "O(log N)",
     .summary = "Returns the score of a member.",
     .syntax = "key member"},
    {.name = "zmscore", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zmscore, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(log N) per member",
     .summary = "Returns the scores of several members.",
     .syntax = "key member [member ...]"},
    {.name = "zrank", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrank, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Returns a member's rank, lowest score first.",
     .syntax = "key member [WITHSCORE]"},
    {.name = "zrevrank", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrevrank, .acl = "read sortedset fast",
     .key_spec = "RO access", .since = "2.0.0",
     .complexity = "O(log N)",
     .summary = "Returns a member's rank, highest score first.",
     .syntax = "key member [WITHSCORE]"},
    {.name = NULL},
};
/* clang-format on */
