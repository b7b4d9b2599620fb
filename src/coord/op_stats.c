#include "coord/op_stats.h"

#include "bus/wire.h"
#include "command/call_stats.h"
#include "command/txn/packed.h"

/* Return the arguments in memory that the caller frees, or NULL. */
static struct bytes *
decode_args(struct bytes wire, uint32_t count)
{
    struct wire_reader reader = wire_reader(wire);
    struct bytes *args = count > 0 ? mem_try(count * sizeof(*args)) : NULL;
    uint32_t i;

    for (i = 0; args != NULL && i < count; i++)
        args[i] = wire_bytes(&reader);
    return args;
}

/* The queued commands share the transaction's time equally. */
static void
count_queued(const struct cmd_call *packed, uint64_t ticks)
{
    struct named_command command;
    struct packed_reader reader;
    struct cmd_call call = *packed;

    if (!packed_open(&reader, packed)) return;
    while (packed_next_command(&reader, &command)) {
        call.spec = command.spec;
        call.args = command.args;
        call.arg_count = command.arg_count;
        call_stats_add(&call, ticks / reader.command_count);
    }
}

static uint64_t
ticks_of(uint32_t spent)
{
    return (uint64_t)(spent * ticks_per_us / CALL_STATS_UNITS_PER_US);
}

static struct cmd_call
call_of(struct coord *coord, const struct op *op, struct reply *reply)
{
    return (struct cmd_call){
        .env = coord->env,
        .client = op->asker.client != NULL ? op->asker.client : &coord->proxy,
        .spec = op->spec,
        .reply = reply,
        .wall_ms = coord_wall(coord),
    };
}

void
op_stats_count(struct coord *coord, const struct op *op)
{
    struct cmd_env *env = coord->env;
    uint64_t ticks = ticks_of(op->spent);
    bool is_packed = op->spec->run == packed_run;
    bool is_large = op->reply.used >= env->limits.large_bytes;
    struct reply reply = {.out = op->reply,
                          .errors =
                              op->reply.used > 0 && op->reply.data[0] == '-'};
    struct cmd_call call = call_of(coord, op, &reply);
    struct bytes *args = NULL;

    if (op->spec->flags & CMD_ATTEMPT)
        return; /* node/blocked/blocked.c counts it */
    if (UNLIKELY(is_packed || is_large ||
                 op->spent / CALL_STATS_UNITS_PER_US >= env->limits.slow_us)) {
        call.args = args = decode_args(buf_bytes(&op->args), op->arg_count);
        call.arg_count = args != NULL ? op->arg_count : 0;
    }
    if (LIKELY(!is_packed)) {
        call_stats_add(&call, ticks);
        if (UNLIKELY(is_large)) call_stats_note_large(&call, 0, op->reply.used);
    } else if (reply.errors > 0) {
        call_stats_note_errors(
            &call, &env->stats[cmd_find_name(BYTES_LIT("exec"))->index]);
    } else if (op->reply.used > 1 && op->reply.data[0] == '*' &&
               op->reply.data[1] != '-') {
        count_queued(&call, ticks);
    }
    if (UNLIKELY(args != NULL)) mem_free(args);
}

void
op_stats_count_items(struct coord *coord, const struct op *op,
                     const struct cmd_batch_result *results)
{
    const struct set_batch *batch = op->batch;
    const struct cmd_limits *limits = &coord->env->limits;
    struct reply reply = {.out.data = op->reply.data};
    struct cmd_call call = call_of(coord, op, &reply);
    uint32_t counts[2] = {0};

    for (uint32_t i = 0; i < batch->count; i++) {
        const struct batch_member *member = &batch->members[i];
        const struct cmd_batch_result *result = &results[member->command];
        bool is_large = result->bytes >= limits->large_bytes;
        struct bytes *args = NULL;

        if (!member->op->is_pipeline) continue;
        if (UNLIKELY(is_large || result->spent / CALL_STATS_UNITS_PER_US >=
                                     limits->slow_us)) {
            call = call_of(coord, member->op, &reply);
            args = decode_args(batch_args_of(batch, member), member->arg_count);
        }
        call.spec = cmd_at(member->spec);
        call.args = args;
        call.arg_count = args != NULL ? member->arg_count : 0;
        reply.last_error = result->at;
        reply.out.used = result->at + result->bytes;
        reply.errors = reply.out.data[result->at] == '-';
        call_stats_add(&call, ticks_of(result->spent));
        if (UNLIKELY(is_large)) call_stats_note_large(&call, 0, result->bytes);
        if (UNLIKELY(args != NULL)) mem_free(args);
        counts[(call.spec->flags & CMD_WRITE) != 0]++;
    }
    op_count_latency(coord, op, false, counts[0]);
    op_count_latency(coord, op, true, counts[1]);
}
