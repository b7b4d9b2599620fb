/*
 * List commands that pop or move elements, and their blocking forms.
 */
#include "redis/command/blocking.h"
#include "redis/command/collections.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/list.h"

enum { NOT_BLOCKING = -1 };

/* Reply with one value. The list must not be empty. */
static inline void
pop_one(struct reply *reply, struct collection *list, bool is_right)
{
    uint64_t rank = is_right ? collection_count(list) - 1 : 0;
    struct element element;

    if (collection_at(list, rank, &element)) reply_bulk(reply, element.value);
    collection_remove_range(list, rank, 1);
}

/* Reply with an array of up to `wanted` values. */
static void
pop_many(struct reply *reply, struct collection *list, bool is_right,
         int64_t wanted)
{
    uint64_t length = collection_count(list);
    uint64_t count = min_u64(length, (uint64_t)wanted);

    list_reply_values(reply, list, is_right ? length - 1 : 0, count, is_right);
    /* A reply that is too large becomes an error; keep the values then. */
    if (count > 0 && !reply->is_broken)
        collection_remove_range(list, is_right ? length - count : 0, count);
}

/* ---- one key ---- */

static inline void
pop(struct cmd_call *call, bool is_right)
{
    bool has_count = call->arg_count == 3;
    struct collection *list;
    int64_t count = 1;

    if (call->arg_count > 3) {
        (void)arguments_arity_error(call);
        return;
    }
    if (has_count && !arguments_count(call, 2, &count)) return;
    if (!cmd_open_existing(call, TYPE_LIST, &list)) return;
    if (list == NULL || collection_count(list) == 0) {
        (has_count ? reply_null_array : reply_null)(call->reply);
    } else if (has_count) {
        pop_many(call->reply, list, is_right, count);
    } else {
        pop_one(call->reply, list, is_right);
    }
}

static void
run_lpop(struct cmd_call *call)
{
    pop(call, false);
}

static void
run_rpop(struct cmd_call *call)
{
    pop(call, true);
}

/* ---- the first of several keys that has an element ---- */

/* A count of 0 pops one value without an array around it. */
static void
pop_first(struct cmd_call *call, const struct multi_pop *pop,
          int64_t timeout_ms)
{
    uint32_t at;

    for (at = pop->first_key; at < pop->first_key + pop->key_count; at++) {
        struct store_key key = cmd_key(call, at);
        struct collection *list;
        enum value_type type;

        /* Opening every absent key would take quadratic time. */
        if (!cmd_block_may_take(call, &key, TYPE_LIST) ||
            !cmd_key_type(call, &key, &type))
            continue;
        list = cmd_open_write(call, &key, TYPE_LIST);
        if (list == NULL) return;
        if (collection_count(list) == 0) continue;
        reply_array(call->reply, 2);
        reply_bulk(call->reply, key.name);
        if (pop->count > 0) {
            pop_many(call->reply, list, pop->is_second_end, pop->count);
        } else {
            pop_one(call->reply, list, pop->is_second_end);
        }
        return;
    }
    if (timeout_ms != NOT_BLOCKING) cmd_block(call, timeout_ms);
    reply_null_array(call->reply);
}

static void
blocking_pop(struct cmd_call *call, bool is_right)
{
    struct multi_pop pop = {.first_key = 1,
                            .key_count = call->arg_count - 2,
                            .is_second_end = is_right};
    int64_t timeout_ms;

    if (cmd_timeout_arg(call, call->arg_count - 1, &timeout_ms))
        pop_first(call, &pop, timeout_ms);
}

static void
run_blpop(struct cmd_call *call)
{
    blocking_pop(call, false);
}

static void
run_brpop(struct cmd_call *call)
{
    blocking_pop(call, true);
}

static void
run_lmpop(struct cmd_call *call)
{
    struct multi_pop pop;

    if (arguments_multi_pop(call, 1, "left", "right", &pop))
        pop_first(call, &pop, NOT_BLOCKING);
}

static void
run_blmpop(struct cmd_call *call)
{
    struct multi_pop pop;
    int64_t timeout_ms;

    if (arguments_multi_pop(call, 2, "left", "right", &pop) &&
        cmd_timeout_arg(call, 1, &timeout_ms))
        pop_first(call, &pop, timeout_ms);
}

/* ---- moves ---- */

struct move {
    bool from_right, to_right;
    int64_t timeout_ms;
};

static void
move_element(struct cmd_call *call, struct collection *source,
             const struct move *move)
{
    struct store_key key = cmd_key(call, 2);
    struct collection *target = cmd_open_write(call, &key, TYPE_LIST);
    uint64_t rank = move->from_right ? collection_count(source) - 1 : 0;
    struct buf *copy = &call->env->scratch;
    struct element element;

    if (target == NULL || !collection_at(source, rank, &element)) return;
    copy->used = 0;
    if (buf_add(copy, element.value.data, element.value.size) != ERR_OK) {
        data_no_memory(call);
        return;
    }
    collection_remove_range(source, rank, 1);
    collection_insert(target, move->to_right ? collection_count(target) : 0,
                      buf_bytes(copy));
    reply_bulk(call->reply, buf_bytes(copy));
    data_trim_scratch(call);
}

static void
run_move(struct cmd_call *call, const struct move *move)
{
    if (cmd_block_may_take(call, &call->key, TYPE_LIST)) {
        struct collection *source = cmd_open_write(call, &call->key, TYPE_LIST);

        if (source == NULL) return;
        if (collection_count(source) > 0) {
            move_element(call, source, move);
            return;
        }
    }
    if (move->timeout_ms != NOT_BLOCKING) cmd_block(call, move->timeout_ms);
    reply_null(call->reply);
}

static bool
parse_end(struct cmd_call *call, uint32_t at, bool *is_right)
{
    *is_right = cmd_arg_is(call, at, "right");
    return *is_right || cmd_arg_is(call, at, "left") ||
           arguments_syntax_error(call);
}

/* LMOVE, and BLMOVE with its timeout. */
static void
run_lmove(struct cmd_call *call)
{
    struct move move = {.timeout_ms = NOT_BLOCKING};

    if (parse_end(call, 3, &move.from_right) &&
        parse_end(call, 4, &move.to_right) &&
        (call->arg_count == 5 || cmd_timeout_arg(call, 5, &move.timeout_ms)))
        run_move(call, &move);
}

/* RPOPLPUSH, and BRPOPLPUSH with its timeout. */
static void
run_rpoplpush(struct cmd_call *call)
{
    struct move move = {.from_right = true, .timeout_ms = NOT_BLOCKING};

    if (call->arg_count == 3 || cmd_timeout_arg(call, 3, &move.timeout_ms))
        run_move(call, &move);
}

/* clang-format off */
const struct cmd_spec cmd_list_pop_table[] = {
    {.name = "lpop", .group = "list",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_lpop, .acl = "write list fast",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(M) for M elements returned",
     .summary = "Removes and returns the first elements of a list.",
     .syntax = "key [count]"},
    {.name = "rpop", .group = "list",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_rpop, .acl = "write list fast",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(M) for M elements returned",
     .summary = "Removes and returns the last elements of a list.",
     .syntax = "key [count]"},
    {.name = "blpop", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_BLOCKING,
     .key_first = 1, .key_last = -2, .key_step = 1,
     .span = CMD_SPAN_POP,
     .run = run_blpop, .acl = "write list slow blocking",
     .key_spec = "RW access delete", .since = "2.0.0",
     .complexity = "O(K) for K keys",
     .summary = "Pops from the head of the first nonempty list, or waits.",
     .syntax = "key [key ...] timeout"},
    {.name = "brpop", .group = "list",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_BLOCKING,
     .key_first = 1, .key_last = -2, .key_step = 1,
     .span = CMD_SPAN_POP,
     .run = run_brpop, .acl = "write list slow blocking",
     .key_spec = "RW access delete", .since = "2.0.0",
     .complexity = "O(K) for K keys",
     .summary = "Pops from the tail of the first nonempty list, or waits.",
     .syntax = "key [key ...] timeout"},
    {.name = "lmpop", .group = "list",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .span = CMD_SPAN_POP,
     .run = run_lmpop, .acl = "write list slow",
     .key_spec = "RW access delete", .since = "7.0.0",
     .complexity = "O(K + M) for K keys and M elements returned",
     .summary = "Pops elements from the first nonempty list.",
     .syntax = "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]"},
    {.name = "blmpop", .group = "list",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_BLOCKING | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_2,
     .span = CMD_SPAN_POP,
     .run = run_blmpop, .acl = "write list slow blocking",
     .key_spec = "RW access delete", .since = "7.0.0",
     .complexity = "O(K + M) for K keys and M elements returned",
     .summary = "Pops elements from the first nonempty list, or waits.",
     .syntax = "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]"},
    {.name = "lmove", .group = "list",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_MOVE,
     .run = run_lmove, .acl = "write list slow",
     .key_spec = "RW access delete", .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Moves an element from one list to another.",
     .syntax = "source destination <LEFT | RIGHT> <LEFT | RIGHT>"},
    {.name = "blmove", .group = "list",
     .args_min = 6, .args_max = 6,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_NOSCRIPT | CMD_BLOCKING,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_MOVE,
     .run = run_lmove, .acl = "write list slow blocking",
     .key_spec = "RW access delete", .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Moves an element from one list to another, or waits.",
     .syntax = "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout"},
    {.name = "rpoplpush", .group = "list",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_MOVE,
     .run = run_rpoplpush, .acl = "write list slow",
     .key_spec = "RW access delete", .since = "1.2.0",
     .complexity = "O(1)",
     .summary = "Moves the tail of one list to the head of another.",
     .syntax = "source destination"},
    {.name = "brpoplpush", .group = "list",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_NOSCRIPT | CMD_BLOCKING,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_MOVE,
     .run = run_rpoplpush, .acl = "write list slow blocking",
     .key_spec = "RW access delete", .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Moves the tail of one list to the head of another, or waits.",
     .syntax = "source destination timeout"},
    {.name = NULL},
};
/* clang-format on */
