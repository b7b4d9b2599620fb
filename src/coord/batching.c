#include "coord/batching.h"

#include "bus/wire.h"
#include "coord/dispatch.h"
#include "coord/prefetch.h"
#include "coord/proxy.h"
#include "coord/quorum.h"
#include "replication/host/sets.h"

enum {
    /* A batch waits as a whole for earlier commands on any of its slots. A
     * shorter one does not save enough to be worth that. */
    COMMANDS_MIN = 4,
    ARGS_BYTES_MAX = 32 * 1024, /* then it takes no further command */
    REPLY_BYTES_MAX = 8 * 1024, /* of the client's recent commands */
};

static bool
is_write(const struct cmd_spec *spec)
{
    return (spec->flags & CMD_WRITE) != 0;
}

/* ---- Planning ---- */

static bool
may_batch(const struct coord *coord, const struct client *client)
{
    return coord_now(coord) >= client->unbatched_ms &&
           client->op_largest <= REPLY_BYTES_MAX &&
           !coord->env->limits.is_pipeline_strict &&
           store_external_count(coord->store) == 0;
}

/* Count the first commands that could share a batch. */
static uint32_t
run_length(const struct sets *sets, const struct cmd_preview *commands,
           uint32_t count)
{
    uint64_t set = sets_id(sets, commands->slot);
    uint32_t length = 0;

    while (length < count && commands[length].spec != NULL &&
           commands[length].spec->is_batchable &&
           is_write(commands[length].spec) == is_write(commands->spec) &&
           sets_id(sets, commands[length].slot) == set)
        length++;
    return length;
}

/* A batch of reads is never forwarded. */
static bool
has_route(const struct coord *coord, const struct ring_map *map,
          const struct cmd_preview *first)
{
    return sets_is_ordered(coord->ordered.sets, first->slot) &&
           (is_write(first->spec) ||
            ring_list_owns(ring_map_list(map, first->slot), coord_self(coord)));
}

static bool
runs_at_once(const struct coord *coord, const struct cmd_preview *command)
{
    return command->spec != NULL &&
           (sets_primary(coord->ordered.sets, command->slot) ==
                coord_self(coord) ||
            (!is_write(command->spec) && coord->view->read_quorum == 1));
}

void
batching_plan(void *self, const struct client *client,
              struct cmd_preview *commands, uint32_t count)
{
    const struct coord *coord = self;
    const struct ring_map *map = ring_view_map(coord->view);
    const struct sets *sets = coord->ordered.sets;
    bool is_allowed = may_batch(coord, client);

    if (map == NULL) return;
    for (uint32_t i = 0; i < count; i++)
        sets_prefetch(sets, commands[i].slot);
    for (uint32_t at = 0; at < count;) {
        uint32_t length = run_length(sets, &commands[at], count - at);
        uint32_t end = at + (length > 0 ? length : 1);
        bool is_batch = is_allowed && length >= COMMANDS_MIN &&
                        has_route(coord, map, &commands[at]);

        for (; at < end; at++) {
            commands[at].may_batch = is_batch;
            commands[at].is_deferred =
                is_batch || !runs_at_once(coord, &commands[at]);
            if (!commands[at].is_deferred)
                prefetch_slot(coord, commands[at].slot);
        }
    }
}

/* ---- Collecting ---- */

/* The mode matters only without a quorum, and the batch is split then. */
static bool
fits(const struct open_batch *batch, const struct cmd_call *call, uint64_t set,
     struct quorum quorum)
{
    const struct op *op = batch->op;

    return op != NULL && op->is_write == is_write(call->spec) &&
           op->set.id == set && op->behind.used == 0 &&
           batch->index.count < CMD_BATCH_MAX &&
           op->args.used < ARGS_BYTES_MAX && quorum.r == batch->quorum.r &&
           quorum.w == batch->quorum.w && quorum.scope == batch->quorum.scope;
}

static void
open_batch(struct coord *coord, struct cmd_call call, uint64_t set,
           struct quorum quorum)
{
    struct op *op;

    call.spec = cmd_batch_spec(is_write(call.spec));
    call.is_counted = false;
    coord->asker = (struct asker){
        .client = call.client,
        .deadline_ms = coord_now(coord) + coord->timeout_ms,
    };
    coord->op = NULL;
    op = op_for_call(coord, &call);
    op->set.id = set;
    wire_put_bytes(&op->args, bytes_str(call.spec->name));
    op->arg_count = 1;
    coord->batch = (struct open_batch){.op = op, .quorum = quorum};
}

bool
batching_take(struct coord *coord, struct cmd_call *call)
{
    struct open_batch *batch = &coord->batch;
    uint64_t set = sets_id(coord->ordered.sets, call->key.slot);
    struct quorum quorum = quorum_of_call(coord, call);

    if (!cmd_batch_takes(call) ||
        (call->client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP)))
        return false;
    if (fits(batch, call, set, quorum)) {
        ASSERT(batch->op == call->client->last_op);
        op_add_commands(coord, batch->op, 1);
    } else {
        batching_submit(coord);
        open_batch(coord, *call, set, quorum);
    }
    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(&batch->op->args, call->args[i]);
    batch->op->arg_count += call->arg_count;
    cmd_batch_add(&batch->index, call);
    call->is_taken = true;
    return true;
}

void
batching_submit(void *self)
{
    struct coord *coord = self;
    const struct cmd_batch_index *index = &coord->batch.index;
    struct op *op = coord->batch.op;

    if (op == NULL) return;
    coord->batch.op = NULL;
    wire_put_bytes(&op->args, bytes_of(index->bytes, 1 + index->count));
    op->arg_count++;
    op_weigh(op);
    dispatch(coord, proxy_run_op(coord, op));
}
