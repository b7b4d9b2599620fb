/*
 * Union, intersection and difference of sets and sorted sets.
 *
 * An intersection or difference walks one source and looks its members up in
 * the others. A union merges all sources through a temporary hash index. The
 * result borrows its names from the sources, and is then sent or stored. A
 * union of sets that is stored needs no index: it merges in its destination.
 */
#include "base/memory.h"
#include "redis/command/data.h"
#include "redis/command/data/elements.h"
#include "redis/command/txn/span.h"

#include <math.h>
#include <stdlib.h>

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum output { REPLY, STORE, COUNT };
enum aggregate { SUM, MINIMUM, MAXIMUM, OCCURRENCES };

struct source {
    const struct collection *collection;
    uint64_t size;
    uint64_t whole_size; /* of its key, if only some members were sent here */
    uint32_t position;   /* among the arguments */
    double weight;
    bool is_set; /* its scores count as 1 */
};

/* A cell of the index. The hash spares reading other members' names. */
struct cell {
    uint32_t hash;
    uint32_t position; /* in the result, + 1; 0: free */
};

struct algebra {
    struct cmd_call *call;
    enum value_type type; /* of the result */
    enum operation operation;
    enum output output;
    enum aggregate aggregate;
    bool with_scores;
    int64_t limit; /* of COUNT; 0: none */
    struct source *sources;
    uint32_t source_count;
    const struct source *walked;
    struct member_list result; /* COUNT uses only its count */
    struct cell *index;        /* of a union */
    size_t index_size;         /* a power of two */
    struct collection *destination;
};

/* ---- computing ---- */

static double
weighted(const struct algebra *algebra, const struct source *source,
         const struct element *member)
{
    return source->is_set || algebra->aggregate == OCCURRENCES
               ? source->weight
               : source->weight * member->score;
}

/* 0 * inf and inf - inf count as 0. */
static double
zero_if_nan(double score)
{
    return isnan(score) ? 0 : score;
}

static double
combine(enum aggregate aggregate, double old, double score)
{
    switch (aggregate) {
    case SUM:
    case OCCURRENCES: break;
    case MINIMUM: return score < old ? score : old;
    case MAXIMUM: return score > old ? score : old;
    }
    return zero_if_nan(old + score);
}

static bool
emit(struct algebra *algebra, struct bytes name, double score)
{
    if (algebra->output == COUNT)
        return ++algebra->result.count != (uint64_t)algebra->limit;
    return elements_gather(&algebra->result,
                           &(struct element){.name = name, .score = score});
}

static bool
visit_for_intersection(void *context, const struct element *member)
{
    struct algebra *algebra = context;
    double score = zero_if_nan(weighted(algebra, algebra->sources, member));
    struct element other;
    uint32_t i;

    for (i = 1; i < algebra->source_count; i++) {
        const struct source *source = &algebra->sources[i];

        if (!collection_find(source->collection, member->name, &other))
            return true;
        score = combine(algebra->aggregate, score,
                        weighted(algebra, source, &other));
    }
    return emit(algebra, member->name, score);
}

static bool
visit_for_difference(void *context, const struct element *member)
{
    struct algebra *algebra = context;
    struct element other;
    uint32_t i;

    for (i = 1; i < algebra->source_count; i++) {
        const struct source *source = &algebra->sources[i];

        if (source->size > 0 &&
            collection_find(source->collection, member->name, &other)) {
            return true;
        }
    }
    return emit(algebra, member->name,
                weighted(algebra, algebra->sources, member));
}

/* Return the name's cell in the index, or the free one for it. */
static struct cell *
find_in_index(const struct algebra *algebra, struct bytes name)
{
    /* The store's hash is keyed, so clients cannot choose collisions. */
    uint32_t hash =
        (uint32_t)store_key_in(algebra->call->store, 0, 0, name).hash;

    for (size_t at = hash;; at++) {
        struct cell *cell = &algebra->index[at & (algebra->index_size - 1)];

        if (cell->position == 0) {
            cell->hash = hash;
            return cell;
        }
        if (cell->hash == hash &&
            bytes_equal(algebra->result.items[cell->position - 1].name, name))
            return cell;
    }
}

static bool
grow_index(struct algebra *algebra)
{
    size_t size = (size_t)max_u64(64, 4 * algebra->index_size);
    struct cell *index = NULL;

    if (size / 2 <= UINT32_MAX &&
        effects_borrow(algebra->call, size * sizeof(*index)))
        index = mem_try(size * sizeof(*index));
    algebra->result.has_failed = index == NULL;
    if (index == NULL) return false;
    memset(index, 0, size * sizeof(*index));
    for (size_t i = 0; i < algebra->index_size; i++) {
        size_t at = algebra->index[i].hash;

        if (algebra->index[i].position == 0) continue;
        while (index[at & (size - 1)].position != 0)
            at++;
        index[at & (size - 1)] = algebra->index[i];
    }
    mem_free(algebra->index);
    algebra->index = index;
    algebra->index_size = size;
    return true;
}

static bool
visit_for_union(void *context, const struct element *member)
{
    struct algebra *algebra = context;
    double score = zero_if_nan(weighted(algebra, algebra->walked, member));
    struct cell *cell;

    if (2 * algebra->result.count >= algebra->index_size &&
        !grow_index(algebra))
        return false;
    cell = find_in_index(algebra, member->name);
    if (cell->position != 0) {
        struct member *known = &algebra->result.items[cell->position - 1];

        known->score = combine(algebra->aggregate, known->score, score);
        return true;
    }
    cell->position = (uint32_t)algebra->result.count + 1;
    return emit(algebra, member->name, score);
}

static int
compare_sizes(const void *a, const void *b)
{
    const struct source *one = a, *two = b;

    if (one->whole_size != two->whole_size)
        return one->whole_size < two->whole_size ? -1 : 1;
    return (one->position > two->position) - (one->position < two->position);
}

static void
walk_sources(struct algebra *algebra, uint32_t first, uint32_t end,
             element_visitor *visit)
{
    for (; first < end && !algebra->result.has_failed; first++) {
        algebra->walked = &algebra->sources[first];
        collection_walk(algebra->walked->collection, 0, algebra->walked->size,
                        false, visit, algebra);
    }
}

static bool
visit_unless_indexed(void *context, const struct element *member)
{
    struct algebra *algebra = context;

    return find_in_index(algebra, member->name)->position != 0 ||
           emit(algebra, member->name,
                weighted(algebra, algebra->sources, member));
}

/* Many small sources are cheaper to merge than to search one by one. */
static void
subtract(struct algebra *algebra)
{
    struct member_list *result = &algebra->result;
    uint64_t merged = 0, lookups = 0;
    size_t excluded;
    uint32_t i;

    for (i = 1; i < algebra->source_count; i++) {
        merged += algebra->sources[i].size;
        if (algebra->sources[i].size > 0) lookups += algebra->sources->size;
    }
    if (merged > 0 && lookups < 2 * (merged + algebra->sources->size)) {
        walk_sources(algebra, 0, 1, visit_for_difference);
        return;
    }
    if (!grow_index(algebra)) return;
    walk_sources(algebra, 1, algebra->source_count, visit_for_union);
    excluded = result->count;
    walk_sources(algebra, 0, 1, visit_unless_indexed);
    result->count -= excluded;
    if (result->count == 0) return;
    memmove(result->items, result->items + excluded,
            result->count * sizeof(*result->items));
}

static void
compute(struct algebra *algebra)
{
    if (algebra->operation == DIFFERENCE) {
        subtract(algebra);
        return;
    }
    /* Redis also begins with the smallest, so sums round alike. */
    qsort(algebra->sources, algebra->source_count, sizeof(*algebra->sources),
          compare_sizes);
    if (algebra->operation == UNION) {
        walk_sources(algebra, 0, algebra->source_count, visit_for_union);
    } else {
        walk_sources(algebra, 0, 1, visit_for_intersection);
    }
}

/* ---- output ---- */

static int
compare_members(const void *a, const void *b)
{
    const struct member *one = a, *two = b;

    if (one->score != two->score) return one->score < two->score ? -1 : 1;
    return bytes_compare(one->name, two->name);
}

static void
reply_result(struct algebra *algebra)
{
    struct element_writer writer = {algebra->call->reply, SHOW_NAME, false};
    struct member_list *result = &algebra->result;
    size_t i;

    if (algebra->type == TYPE_SET) {
        elements_order_integers(result);
        reply_set(writer.reply, (int64_t)result->count);
    } else {
        if (result->count > 1) {
            qsort(result->items, result->count, sizeof(*result->items),
                  compare_members);
        }
        if (algebra->with_scores) writer.parts |= SHOW_SCORE;
        writer =
            elements_begin_array(writer.reply, writer.parts, result->count);
    }
    for (i = 0; i < result->count; i++) {
        struct element member = {.name = result->items[i].name,
                                 .score = result->items[i].score};

        if (!elements_write(&writer, &member)) break;
    }
}

static void
store_result(struct algebra *algebra)
{
    struct cmd_call *call = algebra->call;
    struct collection *destination =
        cmd_open_new(call, &call->key, algebra->type, false);
    size_t i;

    if (destination == NULL) return;
    for (i = 0; i < algebra->result.count; i++) {
        const struct member *member = &algebra->result.items[i];

        if (!elements_store(call, destination, member->name, member->score))
            break;
    }
    reply_int(call->reply, (int64_t)algebra->result.count);
}

static bool
visit_for_stored_union(void *context, const struct element *member)
{
    struct algebra *algebra = context;

    algebra->result.has_failed =
        !elements_store_once(algebra->call, algebra->destination, member->name);
    return !algebra->result.has_failed;
}

/* Large sets are all in the order of their members' hashes, so each source
 * passes through the destination's leaves only once. */
static void
store_union(struct algebra *algebra)
{
    struct cmd_call *call = algebra->call;

    algebra->destination = cmd_open_new(call, &call->key, TYPE_SET, false);
    if (algebra->destination == NULL) return;
    walk_sources(algebra, 0, algebra->source_count, visit_for_stored_union);
    reply_int(call->reply, (int64_t)collection_count(algebra->destination));
    effects_repay(call);
}

static void
finish(struct algebra *algebra)
{
    algebra->result.call = algebra->call;
    compute(algebra);
    if (algebra->result.has_failed) {
        data_no_memory(algebra->call);
    } else if (algebra->output == REPLY) {
        reply_result(algebra);
    } else if (algebra->output == STORE) {
        store_result(algebra);
    } else {
        reply_int(algebra->call->reply, (int64_t)algebra->result.count);
    }
    mem_free(algebra->index);
    mem_free(algebra->result.items);
    effects_repay(algebra->call);
}

/* ---- arguments ---- */

/* Sorted set commands accept sets too. The caller frees algebra->sources. */
static bool
open_sources(struct algebra *algebra, uint32_t first, uint32_t count)
{
    struct cmd_call *call = algebra->call;
    uint32_t i;

    algebra->sources = mem_try(count * sizeof(*algebra->sources));
    algebra->source_count = count;
    if (algebra->sources == NULL) {
        data_no_memory(call);
        return false;
    }
    for (i = 0; i < count; i++) {
        struct store_key key = cmd_key(call, first + i);
        const struct collection *collection;
        enum value_type type;
        uint64_t size;

        if (!cmd_key_type(call, &key, &type) || type != TYPE_SET)
            type = algebra->type;
        collection = cmd_open_read(call, &key, type);
        if (collection == NULL) return false;
        size = collection_count(collection);
        algebra->sources[i] = (struct source){
            collection, size,
            /* A count has no sums, whose rounding depends on the order. */
            algebra->output == COUNT ? size
                                     : span_source_size(call, key.name, size),
            i, 1, type == TYPE_SET};
    }
    return true;
}

static bool
parse_weights(struct algebra *algebra, uint32_t first)
{
    uint32_t i;

    for (i = 0; i < algebra->source_count; i++) {
        if (!arguments_double(algebra->call, first + i,
                              "ERR weight value is not a float",
                              &algebra->sources[i].weight)) {
            return false;
        }
    }
    return true;
}

static bool
parse_aggregate(struct algebra *algebra, uint32_t at)
{
    static const char *const names[] = {[SUM] = "sum",
                                        [MINIMUM] = "min",
                                        [MAXIMUM] = "max",
                                        [OCCURRENCES] = "count"};
    uint32_t i;

    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!cmd_arg_is(algebra->call, at, names[i])) continue;
        algebra->aggregate = (enum aggregate)i;
        return true;
    }
    return arguments_syntax_error(algebra->call);
}

static bool
parse_options(struct algebra *algebra, uint32_t at)
{
    bool combines =
        algebra->operation != DIFFERENCE && algebra->output != COUNT;
    struct cmd_call *call = algebra->call;
    bool is_valid = true;

    for (; is_valid && at < call->arg_count; at++) {
        uint32_t left = call->arg_count - at - 1;

        if (combines && left >= algebra->source_count &&
            cmd_arg_is(call, at, "weights")) {
            is_valid = parse_weights(algebra, at + 1);
            at += algebra->source_count;
        } else if (combines && left > 0 && cmd_arg_is(call, at, "aggregate")) {
            is_valid = parse_aggregate(algebra, ++at);
        } else if (algebra->output == REPLY &&
                   cmd_arg_is(call, at, "withscores")) {
            algebra->with_scores = true;
        } else if (algebra->output == COUNT && left > 0 &&
                   cmd_arg_is(call, at, "limit")) {
            is_valid = arguments_int_between(call, ++at, 0, INT64_MAX,
                                             "ERR LIMIT can't be negative",
                                             &algebra->limit);
        } else {
            is_valid = arguments_syntax_error(call);
        }
    }
    return is_valid;
}

static void
combine_sets(struct cmd_call *call, enum operation operation,
             enum output output)
{
    struct algebra algebra = {.call = call,
                              .type = TYPE_SET,
                              .operation = operation,
                              .output = output};
    uint32_t first = output == STORE ? 2 : 1;

    if (open_sources(&algebra, first, call->arg_count - first))
        (operation == UNION && output == STORE ? store_union
                                               : finish)(&algebra);
    mem_free(algebra.sources);
}

static void
run_sintercard(struct cmd_call *call)
{
    struct algebra algebra = {.call = call,
                              .type = TYPE_SET,
                              .operation = INTERSECTION,
                              .output = COUNT};
    int64_t keys;

    if (!arguments_int_between(call, 1, 1, INT64_MAX,
                               "ERR numkeys should be greater than 0", &keys)) {
        return;
    }
    if (keys > call->arg_count - 2) {
        reply_error(call->reply,
                    "ERR Number of keys can't be greater than number of args");
    } else if (parse_options(&algebra, 2 + (uint32_t)keys) &&
               open_sources(&algebra, 2, (uint32_t)keys)) {
        finish(&algebra);
    }
    mem_free(algebra.sources);
}

static void
combine_zsets(struct cmd_call *call, enum operation operation,
              enum output output)
{
    struct algebra algebra = {.call = call,
                              .type = TYPE_ZSET,
                              .operation = operation,
                              .output = output};
    uint32_t first = output == STORE ? 3 : 2;
    int64_t keys;

    if (!cmd_int_arg(call, first - 1, &keys)) return;
    if (keys < 1) {
        reply_errorf(call->reply,
                     "ERR at least 1 input key is needed for '%s' command",
                     call->spec->name);
    } else if (keys > call->arg_count - first) {
        data_syntax_error(call);
    } else if (open_sources(&algebra, first, (uint32_t)keys) &&
               parse_options(&algebra, first + (uint32_t)keys)) {
        finish(&algebra);
    }
    mem_free(algebra.sources);
}

static void
run_sunion(struct cmd_call *call)
{
    combine_sets(call, UNION, REPLY);
}

static void
run_sunionstore(struct cmd_call *call)
{
    combine_sets(call, UNION, STORE);
}

static void
run_sinter(struct cmd_call *call)
{
    combine_sets(call, INTERSECTION, REPLY);
}

static void
run_sinterstore(struct cmd_call *call)
{
    combine_sets(call, INTERSECTION, STORE);
}

static void
run_sdiff(struct cmd_call *call)
{
    combine_sets(call, DIFFERENCE, REPLY);
}

static void
run_sdiffstore(struct cmd_call *call)
{
    combine_sets(call, DIFFERENCE, STORE);
}

static void
run_zunion(struct cmd_call *call)
{
    combine_zsets(call, UNION, REPLY);
}

static void
run_zunionstore(struct cmd_call *call)
{
    combine_zsets(call, UNION, STORE);
}

static void
run_zinter(struct cmd_call *call)
{
    combine_zsets(call, INTERSECTION, REPLY);
}

static void
run_zinterstore(struct cmd_call *call)
{
    combine_zsets(call, INTERSECTION, STORE);
}

static void
run_zdiff(struct cmd_call *call)
{
    combine_zsets(call, DIFFERENCE, REPLY);
}

static void
run_zdiffstore(struct cmd_call *call)
{
    combine_zsets(call, DIFFERENCE, STORE);
}

static void
run_zintercard(struct cmd_call *call)
{
    combine_zsets(call, INTERSECTION, COUNT);
}

/* clang-format off */
const struct cmd_spec cmd_algebra_table[] = {
    {.name = "sunion", .group = "set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .run = run_sunion, .acl = "read set slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(N) for N members in all",
     .summary = "Returns the union of sets.",
     .syntax = "key [key ...]"},
    {.name = "sunionstore", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .span = CMD_SPAN_STORE_FIRST,
     .run = run_sunionstore, .acl = "write set slow",
     .since = "1.0.0",
     .complexity = "O(N) for N members in all",
     .summary = "Stores the union of sets.",
     .syntax = "destination key [key ...]"},
    {.name = "zunion", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .run = run_zunion, .acl = "read sortedset slow",
     .since = "6.2.0",
     .complexity = "O(N) for N members in all",
     .summary = "Returns the union of sorted sets.",
     .syntax = "numkeys key [key ...] [WEIGHTS weight [weight ...]] "
               "[AGGREGATE <SUM | MIN | MAX | COUNT>] [WITHSCORES]"},
    {.name = "zunionstore", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = arguments_keys_stored,
     .span = CMD_SPAN_STORE_FIRST,
     .run = run_zunionstore, .acl = "write sortedset slow",
     .since = "2.0.0",
     .complexity = "O(N) for N members in all",
     .summary = "Stores the union of sorted sets.",
     .syntax = "destination numkeys key [key ...] [WEIGHTS weight [weight "
               "...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]"},
    {.name = "sinter", .group = "set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .run = run_sinter, .acl = "read set slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Returns the intersection of sets.",
     .syntax = "key [key ...]"},
    {.name = "sinterstore", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_sinterstore, .acl = "write set slow",
     .since = "1.0.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Stores the intersection of sets.",
     .syntax = "destination key [key ...]"},
    {.name = "zinter", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .run = run_zinter, .acl = "read sortedset slow",
     .since = "6.2.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Returns the intersection of sorted sets.",
     .syntax = "numkeys key [key ...] [WEIGHTS weight [weight ...]] "
               "[AGGREGATE <SUM | MIN | MAX | COUNT>] [WITHSCORES]"},
    {.name = "zinterstore", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = arguments_keys_stored,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_zinterstore, .acl = "write sortedset slow",
     .since = "2.0.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Stores the intersection of sorted sets.",
     .syntax = "destination numkeys key [key ...] [WEIGHTS weight [weight "
               "...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]"},
    {.name = "sintercard", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .run = run_sintercard, .acl = "read set slow",
     .since = "7.0.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Counts the intersection of sets.",
     .syntax = "numkeys key [key ...] [LIMIT limit]"},
    {.name = "zintercard", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .run = run_zintercard, .acl = "read sortedset slow",
     .since = "7.0.0",
     .complexity = "O(K * N) for K keys, the smallest of size N",
     .summary = "Counts the intersection of sorted sets.",
     .syntax = "numkeys key [key ...] [LIMIT limit]"},
    {.name = "sdiff", .group = "set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .run = run_sdiff, .acl = "read set slow",
     .tips = "nondeterministic_output_order",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(K * N) for K keys, the first of size N",
     .summary = "Returns the difference of sets.",
     .syntax = "key [key ...]"},
    {.name = "sdiffstore", .group = "set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_sdiffstore, .acl = "write set slow",
     .since = "1.0.0",
     .complexity = "O(K * N) for K keys, the first of size N",
     .summary = "Stores the difference of sets.",
     .syntax = "destination key [key ...]"},
    {.name = "zdiff", .group = "sorted-set",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS,
     .find_keys = arguments_keys_counted_at_1,
     .run = run_zdiff, .acl = "read sortedset slow",
     .since = "6.2.0",
     .complexity = "O(K * N) for K keys, the first of size N",
     .summary = "Returns the difference of sorted sets.",
     .syntax = "numkeys key [key ...] [WITHSCORES]"},
    {.name = "zdiffstore", .group = "sorted-set",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = arguments_keys_stored,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_zdiffstore, .acl = "write sortedset slow",
     .since = "6.2.0",
     .complexity = "O(K * N) for K keys, the first of size N",
     .summary = "Stores the difference of sorted sets.",
     .syntax = "destination numkeys key [key ...]"},
    {.name = NULL},
};
/* clang-format on */
