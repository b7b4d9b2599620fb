/*
 * Commands that pop the lowest or highest members of a sorted set.
 */
#include "redis/command/blocking.h"
#include "redis/command/data/elements.h"
#include "redis/command/families.h"

/* `count` is at most the size of the set. */
static void
pop_members(struct collection *zset, uint64_t count, bool is_max,
            struct element_writer *writer)
{
    uint64_t size = collection_count(zset);

    if (count == 0) return;
    collection_walk(zset, is_max ? size - 1 : 0, count, is_max, elements_write,
                    writer);
    collection_remove_range(zset, is_max ? size - count : 0, count);
}

static void
pop(struct cmd_call *call, bool is_max)
{
    struct element_writer writer = {call->reply, SHOW_NAME | SHOW_SCORE, false};
    struct collection *zset;
    int64_t wanted = 1;
    uint64_t count;

    if (call->arg_count > 3) {
        (void)arguments_syntax_error(call);
        return;
    }
    if (call->arg_count == 3 && !arguments_count(call, 2, &wanted)) return;
    if (!cmd_open_existing(call, TYPE_ZSET, &zset)) return;
    if (zset == NULL) {
        reply_array(call->reply, 0);
        return;
    }
    count = min_u64((uint64_t)wanted, collection_count(zset));
    if (call->arg_count == 3) {
        writer = elements_begin_array(call->reply, writer.parts, count);
    } else { /* flat even in RESP3 */
        reply_array(call->reply, 2 * (int64_t)count);
    }
    pop_members(zset, count, is_max, &writer);
}

static void
run_zpopmin(struct cmd_call *call)
{
    pop(call, false);
}

static void
run_zpopmax(struct cmd_call *call)
{
    pop(call, true);
}

/* ---- from the first of several keys ---- */

/* Write the whole reply. Return false if every key is empty. */
static bool
pop_first(struct cmd_call *call, const struct multi_pop *pop, bool is_nested)
{
    struct element_writer writer = {call->reply, SHOW_NAME | SHOW_SCORE,
                                    is_nested};
    uint32_t at;

    for (at = pop->first_key; at < pop->first_key + pop->key_count; at++) {
        struct store_key key = cmd_key(call, at);
        struct collection *zset;
        enum value_type type;
        uint64_t count;

        /* Opening every absent key would take quadratic time. */
        if (!cmd_block_may_take(call, &key, TYPE_ZSET) ||
            !cmd_key_type(call, &key, &type)) {
            continue;
        }
        zset = cmd_open_write(call, &key, TYPE_ZSET);
        if (zset == NULL) return true;
        count = min_u64((uint64_t)pop->count, collection_count(zset));
        if (count == 0) continue;
        reply_array(call->reply, is_nested ? 2 : 3);
        reply_bulk(call->reply, call->args[at]);
        if (is_nested) reply_array(call->reply, (int64_t)count);
        pop_members(zset, count, pop->is_second_end, &writer);
        return true;
    }
    reply_null_array(call->reply);
    return false;
}

static void
run_zmpop(struct cmd_call *call)
{
    struct multi_pop request;

    if (arguments_multi_pop(call, 1, "min", "max", &request))
        (void)pop_first(call, &request, true);
}

static void
run_bzmpop(struct cmd_call *call)
{
    struct multi_pop request;
    int64_t timeout_ms;

    if (arguments_multi_pop(call, 2, "min", "max", &request) &&
        cmd_timeout_arg(call, 1, &timeout_ms) &&
        !pop_first(call, &request, true)) {
        cmd_block(call, timeout_ms);
    }
}

static void
pop_or_block(struct cmd_call *call, bool is_max)
{
    struct multi_pop request = {.first_key = 1,
                                .key_count = call->arg_count - 2,
                                .is_second_end = is_max,
                                .count = 1};
    int64_t timeout_ms;

    if (cmd_timeout_arg(call, call->arg_count - 1, &timeout_ms) &&
        !pop_first(call, &request, false)) {
        cmd_block(call, timeout_ms);
    }
}

static void
run_bzpopmin(struct cmd_call *call)
{
    pop_or_block(call, false);
}

static void
run_bzpopmax(struct cmd_call *call)
{
    pop_or_block(call, true);
}

/* clang-format off */
const struct cmd_spec cmd_zset_pop_table[] = {
    {.name = "zpopmin", .group = "sorted-set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zpopmin, .acl = "write sortedset fast",
     .key_spec = "RW access delete", .since = "5.0.0",
     .complexity = "O(log N) per member",
     .summary = "Removes and returns the lowest-scoring members.",
     .syntax = "key [count]"},
    {.name = "zpopmax", .group = "sorted-set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zpopmax, .acl = "write sortedset fast",
     .key_spec = "RW access delete", .since = "5.0.0",
     .complexity = "O(log N) per member",
     .summary = "Removes and returns the highest-scoring members.",
     .syntax = "key [count]"},
    {.name = "zmpop", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .span = CMD_SPAN_POP,
     .run = run_zmpop, .acl = "write sortedset slow",
     .since = "7.0.0",
     .complexity = "O(log N) per member",
     .summary = "Pops from the first sorted set that has members.",
     .syntax = "numkeys key [key ...] <MIN | MAX> [COUNT count]"},
    {.name = "bzmpop", .group = "sorted-set",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_BLOCKING | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_2,
     .span = CMD_SPAN_POP,
     .run = run_bzmpop, .acl = "write sortedset slow blocking",
     .since = "7.0.0",
     .complexity = "O(log N) per member",
     .summary = "As ZMPOP, but waits for a member.",
     .syntax = "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]"},
    {.name = "bzpopmin", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_BLOCKING | CMD_FAST,
     .key_first = 1, .key_last = -2, .key_step = 1,
     .span = CMD_SPAN_POP,
     .run = run_bzpopmin, .acl = "write sortedset fast blocking",
     .key_spec = "RW access delete", .since = "5.0.0",
     .complexity = "O(log N)",
     .summary = "Pops the lowest-scoring member, or waits for one.",
     .syntax = "key [key ...] timeout"},
    {.name = "bzpopmax", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_BLOCKING | CMD_FAST,
     .key_first = 1, .key_last = -2, .key_step = 1,
     .span = CMD_SPAN_POP,
     .run = run_bzpopmax, .acl = "write sortedset fast blocking",
     .key_spec = "RW access delete", .since = "5.0.0",
     .complexity = "O(log N)",
     .summary = "Pops the highest-scoring member, or waits for one.",
     .syntax = "key [key ...] timeout"},
    {.name = NULL},
};
/* clang-format on */
