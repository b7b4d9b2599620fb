#include "coord/one_set/read_only.h"

#include "bus/wire.h"
#include "cluster/replication/host/sets.h"
#include "coord/one_set/scope.h"
#include "coord/state.h"
#include "redis/command/data/sort.h"
#include "redis/command/scripting.h"
#include "redis/command/txn/packed.h"

/* Only the primary can check the token of a watched key. */
static bool
transaction_only_reads(const struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;

    if (!packed_open(&reader, call) || reader.watched_left > 0) return false;
    while (packed_next_command(&reader, &command)) {
        if (!packed_only_reads(command.spec)) return false;
    }
    return true;
}

/* Return NULL if the call may write. A function can be replaced by one that
 * writes while its call is under way. */
static const char *
name_as_read(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    if (spec->run == packed_run)
        return transaction_only_reads(call) ? "kula.exec_ro" : NULL;
    if (spec->flags & CMD_CLAIMS)
        return sort_only_reads(call) ? "sort_ro" : NULL;
    if (!(scripting_is_eval(spec) || scripting_is_evalsha(spec)) ||
        !call->env->shared->scripting->only_reads(call->env, spec,
                                                  call->args[1]))
        return NULL;
    return scripting_is_eval(spec) ? "eval_ro" : "evalsha_ro";
}

/* Between data centres, scope local lets a read be stale to spare it the WAN.
 * That includes a MULTI of reads, which some clients make of any pipeline. */
static bool
may_stay_local(const struct coord *coord, const struct queue_item *item)
{
    return item->kind.quorum.scope == SCOPE_LOCAL &&
           item->kind.quorum.mode != MODE_STRICT &&
           item->spec->run == packed_run &&
           set_scope_spans_wan(coord, item->keys->slot);
}

/* A read must see all that a write would, and need no more owners. */
static bool
has_equal_quorum(const struct coord *coord, const struct queue_item *item)
{
    const struct ring_list *list =
        ring_map_list(ring_view_map(coord->view), item->keys->slot);
    uint32_t r = ring_view_cap(item->kind.quorum.r, list);
    uint32_t w = ring_view_w(coord->view, list);

    return item->kind.quorum.scope <= SCOPE_ALL && r <= w &&
           r + w > list->count &&
           sets_is_ordered(coord->ordered.sets, item->keys->slot);
}

bool
read_only_convert(const struct coord *coord, struct queue_item *item,
                  const struct cmd_call *call)
{
    const char *name = item->is_write ? name_as_read(call) : NULL;
    struct wire_reader args = wire_reader(buf_bytes(&item->data));
    struct buf renamed = {0};

    if (name == NULL ||
        !(has_equal_quorum(coord, item) || may_stay_local(coord, item)) ||
        buf_reserve(&renamed, item->data.used + strlen(name)) != ERR_OK)
        return false;
    (void)wire_bytes(&args);
    wire_put_bytes(&renamed, bytes_str(name));
    wire_put_raw(&renamed, wire_rest(&args));
    call->client->op_bytes += renamed.used - item->data.used;
    buf_deinit(&item->data);
    item->data = renamed;
    item->sent_as = item->spec;
    item->spec = cmd_find(&(struct bytes){name, strlen(name)}, 1);
    item->is_write = false;
    /* Like a conditional write, it must not run without a quorum. */
    if (item->kind.quorum.mode == MODE_STRICT)
        item->kind.own.mode = MODE_STRICT;
    return true;
}
