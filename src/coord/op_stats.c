#include "coord/op_stats.h"

#include "bus/wire.h"
#include "command/call_stats.h"
#include "command/txn/packed.h"

/* Return the op's arguments in memory that the caller frees, or NULL. */
static struct bytes *
decode_args(const struct op *op)
{
    struct wire_reader reader = wire_reader(buf_bytes(&op->args));
    struct bytes *args =
        op->arg_count > 0 ? mem_try(op->arg_count * sizeof(*args)) : NULL;
    uint32_t i;

    for (i = 0; args != NULL && i < op->arg_count; i++)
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
        call.args = args = decode_args(op);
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
op_stats_count_batch(struct coord *coord, const struct op *op,
                     const struct cmd_batch_result *results)
{
    struct reply reply = {.out.data = op->reply.data};
    struct cmd_call call = call_of(coord, op, &reply);
    struct cmd_batch_reader reader;

    if (!op_decode_args(coord, buf_bytes(&op->args), op->arg_count)) return;
    reader = cmd_batch_open(coord->args, op->arg_count);
    for (; cmd_batch_next(&reader, &call); results++) {
        reply.last_error = reply.out.used;
        reply.errors =
            results->bytes > 0 && reply.out.data[reply.out.used] == '-';
        reply.out.used += results->bytes;
        call_stats_add(&call, ticks_of(results->spent));
        if (UNLIKELY(results->bytes >= coord->env->limits.large_bytes))
            call_stats_note_large(&call, 0, results->bytes);
    }
}
