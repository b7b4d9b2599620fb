/*
 * Commands that pick elements at random. They draw ranks, so every element is
 * equally likely.
 */
#include "base/compare.h"
#include "base/memory.h"
#include "redis/command/data.h"
#include "redis/command/data/elements.h"
#include "redis/resp/reply_limit.h"

#include <stdlib.h>

/* What is drawn from. Finding a rank among expired hash fields takes a walk. So
 * a small sample draws stored positions until it meets visible fields, and a
 * large one lists those fields once. */
struct population {
    const struct collection *collection;
    uint64_t size;
    bool has_gaps;          /* its ranks are stored positions */
    struct element *listed; /* owned; NULL: ranks are looked up */
    uint64_t listed_count;
};

static bool
is_large_sample(uint64_t count, uint64_t size)
{
    return count > size / 8;
}

static bool
list_element(void *context, const struct element *element)
{
    struct population *population = context;

    population->listed[population->listed_count++] = *element;
    return true;
}

static struct population
population_of(const struct cmd_call *call, const struct collection *collection,
              uint64_t draws)
{
    uint64_t size = collection_count(collection);
    uint64_t stored = collection_stored_count(collection);
    struct population population = {.collection = collection, .size = size};

    if (size == stored) return population;
    if (!is_large_sample(draws, size)) {
        population.size = stored;
        population.has_gaps = true;
    } else if (draws > 1 &&
               effects_borrow(call, size * sizeof(*population.listed))) {
        population.listed = mem_try(size * sizeof(*population.listed));
    }
    if (population.listed != NULL)
        collection_walk(collection, 0, size, false, list_element, &population);
    return population;
}

static uint64_t
random_rank(struct rng *rng, const struct population *population)
{
    struct element element;
    uint64_t rank;

    do {
        rank = rng_below(rng, population->size);
    } while (population->has_gaps &&
             !collection_stored_at(population->collection, rank, &element));
    return rank;
}

static bool
write_rank(struct element_writer *writer, const struct population *population,
           uint64_t rank)
{
    struct element element;
    bool exists;

    if (population->listed != NULL)
        return elements_write(writer, &population->listed[rank]);
    exists = population->has_gaps
                 ? collection_stored_at(population->collection, rank, &element)
                 : collection_at(population->collection, rank, &element);
    ASSERT(exists);
    return elements_write(writer, &element);
}

/* ---- a negative count: elements may repeat ---- */

/* The collection does not bound this reply, so something else must. */
static uint64_t
reply_max_bytes(const struct cmd_call *call)
{
    uint64_t limit = call->env->limits.out_normal.hard_bytes;

    return call->env->limits.is_out_implied
               ? min_u64(limit, (uint64_t)data_max_bytes(call))
               : limit;
}

static void
reply_repeating(struct cmd_call *call, const struct population *population,
                uint32_t parts, uint64_t count)
{
    const uint64_t least_bytes = sizeof("$0\r\n\r\n") - 1;
    uint64_t max_bytes = reply_max_bytes(call);
    struct reply *reply = call->reply;
    size_t start = reply->out.used;
    struct element_writer writer = elements_begin_array(reply, parts, count);

    for (; count > 0; count--) {
        if (count > max_bytes / least_bytes ||
            reply->out.used - start + count * least_bytes > max_bytes) {
            reply->out.used = start;
            reply_error(reply, reply_limit_error(false));
            return;
        }
        if (!write_rank(&writer, population,
                        random_rank(&call->env->rng, population)))
            return;
    }
}

/* ---- a positive count: distinct elements ---- */

/* Choose `count` different ranks. */
static void
choose_ranks(struct rng *rng, const struct population *population,
             uint64_t *ranks, uint64_t count)
{
    uint64_t size = population->size, chosen = 0, i;

    if (is_large_sample(count, size)) { /* Knuth's Algorithm S */
        for (i = 0; chosen < count; i++) {
            if (rng_below(rng, size - i) < count - chosen) ranks[chosen++] = i;
        }
    }
    while (chosen < count) { /* few draws collide; draw those again */
        for (i = chosen; i < count; i++)
            ranks[i] = random_rank(rng, population);
        qsort(ranks, count, sizeof(*ranks), compare_u64);
        for (i = chosen = 1; i < count; i++) {
            if (ranks[i] != ranks[chosen - 1]) ranks[chosen++] = ranks[i];
        }
    }
}

static void
reply_distinct(struct cmd_call *call, const struct population *population,
               uint32_t parts, uint64_t count)
{
    uint64_t *ranks = effects_borrow(call, count * sizeof(*ranks))
                          ? mem_try(count * sizeof(*ranks))
                          : NULL;
    struct element_writer writer;

    if (ranks == NULL) {
        data_no_memory(call);
        return;
    }
    choose_ranks(&call->env->rng, population, ranks, count);
    writer = elements_begin_array(call->reply, parts, count);
    for (; count > 0; count--) { /* in random order */
        uint64_t pick = rng_below(&call->env->rng, count);

        if (!write_rank(&writer, population, ranks[pick])) break;
        ranks[pick] = ranks[count - 1];
    }
    mem_free(ranks);
}

/* ---- HRANDFIELD, SRANDMEMBER, ZRANDMEMBER ---- */

/* Reply with one random name, or null. Return false if there is none. */
static bool
reply_one(struct cmd_call *call, const struct collection *collection,
          uint64_t *rank)
{
    struct element_writer writer = {call->reply, SHOW_NAME, false};
    struct population population = population_of(call, collection, 1);

    if (population.size == 0) {
        reply_null(call->reply);
        return false;
    }
    *rank = random_rank(&call->env->rng, &population);
    (void)write_rank(&writer, &population, *rank);
    return true;
}

static bool
parse_sample(struct cmd_call *call, enum value_type type, int64_t *count,
             uint32_t *parts)
{
    *parts = SHOW_NAME;
    if (call->arg_count == 2) return true;
    if (type == TYPE_SET && call->arg_count > 3)
        return arguments_syntax_error(call);
    if (!arguments_int_between(call, 2, -INT64_MAX, INT64_MAX, NULL, count))
        return false;
    if (call->arg_count == 3) return true;
    if (call->arg_count > 4 ||
        !cmd_arg_is(call, 3, type == TYPE_HASH ? "withvalues" : "withscores")) {
        return arguments_syntax_error(call);
    }
    *parts |= type == TYPE_HASH ? SHOW_VALUE : SHOW_SCORE;
    return (*count >= -(INT64_MAX / 2) && *count <= INT64_MAX / 2) ||
           arguments_fail(call, "ERR value is out of range");
}

static void
sample(struct cmd_call *call, enum value_type type)
{
    const struct collection *collection;
    uint64_t size, rank;
    int64_t count = 0;
    uint32_t parts;

    if (!parse_sample(call, type, &count, &parts)) return;
    collection = cmd_open_read(call, &call->key, type);
    if (collection == NULL) return;
    size = collection_count(collection);
    if (call->arg_count == 2) {
        (void)reply_one(call, collection, &rank);
    } else if (count == 0 || size == 0) {
        reply_array(call->reply, 0);
    } else if (count < 0 || (uint64_t)count < size) {
        struct population population =
            population_of(call, collection, (uint64_t)llabs(count));

        if (count < 0) {
            reply_repeating(call, &population, parts, (uint64_t)-count);
        } else {
            reply_distinct(call, &population, parts, (uint64_t)count);
        }
        mem_free(population.listed);
        effects_repay(call);
    } else {
        struct element_writer writer =
            elements_begin_array(call->reply, parts, size);

        elements_walk_all(collection, elements_write, &writer);
    }
}

static void
run_hrandfield(struct cmd_call *call)
{
    sample(call, TYPE_HASH);
}

static void
run_srandmember(struct cmd_call *call)
{
    sample(call, TYPE_SET);
}

static void
run_zrandmember(struct cmd_call *call)
{
    sample(call, TYPE_ZSET);
}

/* ---- SPOP ---- */

static void
pop_several(struct cmd_call *call, struct collection *set, uint64_t count)
{
    struct element_writer writer = {call->reply, SHOW_NAME, false};
    uint64_t size = collection_count(set), rank;

    reply_set(call->reply, (int64_t)min_u64(count, size));
    if (count >= size) {
        elements_walk_all(set, elements_write, &writer);
        if (size > 0) collection_remove_range(set, 0, size);
        return;
    }
    while (count-- > 0 && reply_one(call, set, &rank))
        collection_remove_range(set, rank, 1);
}

static void
run_spop(struct cmd_call *call)
{
    struct collection *set;
    int64_t count = 0;
    uint64_t rank;

    if (call->arg_count > 3) {
        data_syntax_error(call);
        return;
    }
    if (call->arg_count == 3 && !arguments_count(call, 2, &count)) return;
    if (!cmd_open_existing(call, TYPE_SET, &set)) return;
    if (set == NULL && call->arg_count == 3) {
        reply_set(call->reply, 0);
    } else if (set == NULL) {
        reply_null(call->reply);
    } else if (call->arg_count == 3) {
        pop_several(call, set, (uint64_t)count);
    } else if (reply_one(call, set, &rank)) {
        collection_remove_range(set, rank, 1);
    }
}

/* clang-format off */
const struct cmd_spec cmd_sample_table[] = {
    {.name = "hrandfield", .group = "hash",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hrandfield, .acl = "read hash slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(log N) per field",
     .summary = "Returns random fields.",
     .syntax = "key [count [WITHVALUES]]"},
    {.name = "srandmember", .group = "set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_srandmember, .acl = "read set slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N) per member",
     .summary = "Returns random members.",
     .syntax = "key [count]"},
    {.name = "zrandmember", .group = "sorted-set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_zrandmember, .acl = "read sortedset slow",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(log N) per member",
     .summary = "Returns random members.",
     .syntax = "key [count [WITHSCORES]]"},
    {.name = "spop", .group = "set",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_RANDOM | CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_spop, .acl = "write set fast",
     .tips = "nondeterministic_output",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(log N) per member",
     .summary = "Removes and returns random members.",
     .syntax = "key [count]"},
    {.name = NULL},
};
/* clang-format on */
