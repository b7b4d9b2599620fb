/*
 * The client leaves MULTI as soon as its transaction has been routed.
 */
#include "coord/transaction.h"

#include "base/number.h"
#include "command/multi.h"
#include "command/packed.h"
#include "config/settings.h"
#include "coord/execute.h"
#include "coord/keyed.h"
#include "coord/op.h"
#include "coord/parts.h"
#include "coord/state.h"

#define ABORTED "EXECABORT Transaction discarded because of: "

static bool
owns_keys(const struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i;
    const struct store_key *keys = coord_keys(call, &count);

    for (i = 0; map != NULL && i < count; i++) {
        if (!ring_list_owns(ring_map_list(map, keys[i].slot),
                            coord->replica->self))
            return false;
    }
    return map != NULL;
}

struct outcome
transaction_watch(struct coord *coord, struct cmd_call *call)
{
    if (owns_keys(coord, call)) return execute_local(coord, call);
    return execute_refuse(coord, call,
                          "ERR WATCH needs a node that owns the keys");
}

static struct outcome
abort_exec(struct coord *coord, struct cmd_call *call, const char *text)
{
    multi_discard(call->client);
    return execute_refuse(coord, call, text);
}

static struct outcome
run_sequence(struct coord *coord, struct cmd_call *call)
{
    const struct settings *settings = coord->env->shared->settings;
    struct client *client = call->client;
    struct parts *parts;
    uint32_t db = client->db, i;

    if (settings_int(settings, SETTING_EXEC_SPANNING) == SPANNING_REFUSE) {
        return abort_exec(coord, call,
                          ABORTED
                          "keys with different owners (exec-spanning refuse)");
    }
    stat_add(&coord->stats.exec_spanning);
    parts = parts_new(JOIN_SEQUENCE, client->proto);
    for (i = 0; i < packed_count(client); i++) {
        const struct cmd_spec *spec;
        uint32_t arg_count;
        const struct bytes *args = packed_at(client, i, &spec, &arg_count);
        int64_t to;

        parts_add_command(parts, RING_NOBODY, db, args, arg_count);
        if (spec->route == CMD_ROUTE_SELECT && number_parse_int(args[1], &to) &&
            to >= 0 && to < STORE_DBS) {
            db = (uint32_t)to;
        }
    }
    packed_leave(client);
    return op_scatter(coord, op_for_call(coord, call), parts);
}

/* Return true if all keys have the same owners. A node without a map leaves
 * that check to the peer that it asks. */
static bool
has_one_list(struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i;

    for (i = 1; map != NULL && i < call->key_count; i++) {
        if (!ring_list_same_owners(ring_map_list(map, call->keys[0].slot),
                                   ring_map_list(map, call->keys[i].slot))) {
            return false;
        }
    }
    return true;
}

static struct outcome
run_packed(struct coord *coord, struct cmd_call *call)
{
    struct client *client = call->client;
    struct cmd_call packed = *call;
    char *numbers;
    struct bytes *args = packed_make(client, &packed.arg_count, &numbers);
    struct outcome outcome;

    packed.args = args;
    packed.wire = bytes_of(NULL, 0);
    packed.spec = cmd_find(args, packed.arg_count);
    if (!cmd_locate(&packed, false)) {
        outcome = execute_refuse(coord, call, "ERR out of memory");
    } else if (has_one_list(coord, &packed)) {
        coord->asker.deadline_ms += op_extra_ms(&packed);
        outcome = keyed_run(coord, &packed);
        call->is_taken = packed.is_taken;
        packed_leave(client);
    } else if (client->watched_count > 0) {
        outcome = abort_exec(coord, call,
                             ABORTED "watched keys with different owners");
    } else {
        outcome = run_sequence(coord, call);
    }
    mem_free(args);
    mem_free(numbers);
    return outcome;
}

struct outcome
transaction_exec(struct coord *coord, struct cmd_call *call)
{
    const struct client *client = call->client;

    if (!(client->flags & CLIENT_MULTI) || (client->flags & CLIENT_DIRTY_EXEC))
        return execute_local(coord, call); /* for its error */
    switch (packed_kind(client)) {
    case PACKED_HERE: return execute_local(coord, call);
    case PACKED_WHOLE: return run_packed(coord, call);
    case PACKED_MIXED: break;
    }
    if (client->watched_count == 0) return run_sequence(coord, call);
    return abort_exec(coord, call,
                      ABORTED "watched keys and commands over all keys");
}

/* Changes to the connection apply to the later commands of the transaction. */
static void
take_over(struct op *op, const struct client *client)
{
    op->proto = client->proto;
    op->own = client->quorum;
    op->flags = client->flags & CLIENT_NO_TOUCH;
    if (client->flags & CLIENT_REPLY_OFF) op->is_silent = true;
}

struct outcome
transaction_run_local(struct coord *coord, struct cmd_call *call)
{
    struct op *exec = coord->asker.parent;
    size_t start = call->reply->out.used;

    call->is_in_exec = true;
    /* packed_leave() has already applied SELECT */
    if (exec->asker.client != NULL && call->spec->route != CMD_ROUTE_SELECT)
        call->client = exec->asker.client;
    (void)cmd_execute(call, false);
    if (exec->asker.client != NULL && call->client == exec->asker.client)
        take_over(exec, call->client);
    return execute_finish(coord, call, start);
}
