/*
 * A small part is an item, and joins a batch at once. Other parts are
 * ordinary commands, and are routed again when they start.
 */
#include "coord/scatter/multi_key.h"

#include "command/attempt.h"
#include "coord/execute.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/queue/batch.h"
#include "coord/quorum.h"
#include "coord/scatter/parts.h"
#include "coord/scatter/split_writes.h"
#include "coord/txn/cross.h"
#include "replication/host/sets.h"

/* Find or add the part for the slot's set. Return NULL at the limit of parts.
 */
static struct part *
part_for(const struct coord *coord, const struct op *op, struct parts *parts,
         const struct cmd_call *call, uint32_t slot)
{
    bool is_shared = op == NULL || !op_has(op, OP_KEY_BY_KEY);
    uint64_t set = sets_id(coord->ordered.sets, slot);
    struct part *part;

    for (uint32_t i = 0; is_shared && i < parts->count; i++) {
        if (parts->part[i].set == set) return &parts->part[i];
    }
    part = parts_add(parts, RING_NOBODY);
    if (part == NULL) return NULL;
    part->set = set;
    part->db = (uint8_t)call->client->db;
    return part;
}

static enum join
split_join(const struct cmd_spec *spec)
{
    if (spec->merge == CMD_MERGE_SUM) return JOIN_SUM;
    return spec->merge == CMD_MERGE_OK ? JOIN_OK : JOIN_VALUES;
}

/* Return NULL if there would be too many parts. */
static struct parts *
split(struct coord *coord, struct op *op, const struct cmd_call *call)
{
    struct parts *parts =
        parts_new(split_join(call->spec), call->client->proto);
    uint32_t i;

    for (i = 0; i < call->key_count; i++)
        sets_prefetch(coord->ordered.sets, call->keys[i].slot);
    parts->key_count = call->key_count;
    parts->part_of =
        mem_must_array(NULL, call->key_count, sizeof(*parts->part_of));
    for (i = 0; i < call->key_count; i++) {
        struct part *part =
            part_for(coord, op, parts, call, call->keys[i].slot);

        if (part == NULL) {
            parts_free(parts);
            return NULL;
        }
        parts->part_of[i] = (uint16_t)(part - parts->part);
    }
    return parts;
}

/* Return false if part `at` of coord->op cannot join a batch. */
static bool
batch_part(struct coord *coord, struct op *op, const struct cmd_call *call,
           const struct parts *parts, uint32_t at)
{
    uint32_t step = (uint32_t)call->spec->key_step;
    struct store_key keys[UINT8_MAX];
    struct bytes args[UINT8_MAX];
    struct cmd_call one = *call;

    args[0] = call->args[0];
    one.args = args;
    one.keys = keys;
    one.arg_count = 1;
    one.key_count = 0;
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (parts->part_of[i] != at) continue;
        if (one.arg_count + step > ARRAY_LEN(args)) return false;
        if (one.key_count == 0) one.key = call->keys[i];
        keys[one.key_count++] = call->keys[i];
        for (uint32_t k = 0; k < step; k++)
            args[one.arg_count++] = call->args[call->key_args[i] + k];
    }
    return batch_put_part(coord, &one, op, at, 0);
}

/* Start the first parts in batches, and give the others their arguments. */
static void
fill_parts(struct coord *coord, struct op *op, const struct cmd_call *call,
           struct parts *parts)
{
    if (op->asker.item != NULL && !op_has(op, OP_KEY_BY_KEY)) {
        while (parts->next < parts->count &&
               batch_part(coord, op, call, parts, parts->next))
            parts->next++;
    }
    for (uint32_t i = 0; i < call->key_count; i++) {
        struct part *part = &parts->part[parts->part_of[i]];

        if (parts->part_of[i] < parts->next) continue;
        if (part->arg_count == 0) parts_put_args(part, call->args, 1);
        parts_put_args(part, &call->args[call->key_args[i]],
                       (uint32_t)call->spec->key_step);
    }
}

static struct outcome
run_split(struct coord *coord, struct routing *routing, struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    struct parts *parts;

    if ((call->arg_count - 1) % (uint32_t)call->spec->key_step != 0) {
        reply_errorf(call->reply,
                     "ERR wrong number of arguments for '%s' command",
                     call->spec->name);
        return execute_finish(coord, routing, call, start);
    }
    parts = split(coord, routing->op, call);
    if (!op_keep_call(coord, routing, call)) {
        parts_free(parts);
        return op_error(coord, routing->op, "ERR out of memory");
    }
    op_note_slots(routing->op, call);
    if (parts == NULL || !split_writes_admit(coord, routing->op)) {
        parts_free(parts);
        return outcome_wait(routing->op, RETRY_MS);
    }
    fill_parts(coord, routing->op, call, parts);
    return op_scatter(coord, routing->op, parts);
}

static bool
may_split(const struct coord *coord, const struct cmd_call *call)
{
    return call->spec->route == CMD_ROUTE_SPLIT &&
           !settings_int(coord->env->shared->settings,
                         SETTING_MULTI_KEY_ISOLATION);
}

struct outcome
multi_key_run(struct coord *coord, struct routing *routing,
              struct cmd_call *call)
{
    if (may_split(coord, call)) return run_split(coord, routing, call);
    if (attempt_is_grouped(call))
        return execute_refuse(coord, routing, call, ATTEMPT_REGROUP);
    /* The set of a branch has been split since it was staged. */
    return call->lease_owner != 0 || call->spec->route == CMD_ROUTE_COMMIT
               ? execute_refuse_branch(coord, routing, call, BRANCH_LOST)
               : cross_run(coord, routing, call);
}
