#include "redis/command/server/ring/view.h"

#include "redis/command/server/admin.h"
#include "ring/map.h"

/* Clients of the cluster and role ports ask each node themselves. */
bool
view_is_ring(const struct cmd_shared *shared, const struct client *client)
{
    if ((client->flags & CLIENT_PROXY) || client->id == 0) return false;
    if (client->view != VIEW_DEFAULT) return client->view == VIEW_RING;
    return !(client->flags & CLIENT_CLUSTER) && !client->sees_roles &&
           settings_int(shared->settings, SETTING_SERVER_VIEW) ==
               SERVER_VIEW_RING;
}

bool
view_may_relay(const struct cmd_call *call)
{
    return call->env->router != NULL && !call->is_in_script &&
           !(call->client->flags & CLIENT_PROXY) && call->client->id != 0;
}

void
view_run(struct cmd_call *call)
{
    const struct cmd_shared *shared = call->env->shared;

    /* The filters of a CLIENT command decide which nodes it needs, so it is
     * relayed once they are parsed. */
    if (call->spec->view != CMD_VIEW_CLIENTS && view_may_relay(call) &&
        view_is_ring(shared, call->client)) {
        shared->host->relay(call);
    } else {
        call->spec->run_here(call);
    }
}

void
view_command(struct cmd_call *call)
{
    struct client *client = call->client;

    if (call->arg_count == 1) {
        reply_bulk_str(call->reply, view_is_ring(call->env->shared, client)
                                        ? "ring"
                                        : "node");
    } else if (call->arg_count == 2 &&
               (cmd_arg_is(call, 1, "node") || cmd_arg_is(call, 1, "ring"))) {
        client->view = cmd_arg_is(call, 1, "node") ? VIEW_NODE : VIEW_RING;
        reply_ok(call->reply);
    } else {
        admin_syntax_error(call);
    }
}

bool
view_is_narrowing(const struct cmd_spec *spec, const struct bytes *args,
                  uint32_t arg_count)
{
    return spec->run == view_command && arg_count == 2 &&
           bytes_is_nocase(args[1], "node");
}

uint64_t
view_begin_log(const struct cmd_call *call, uint64_t wanted, uint64_t length)
{
    uint64_t count = min_u64(wanted, length);

    if (view_is_part(call)) {
        reply_array(call->reply, 1 + 2 * (int64_t)count);
        reply_int(call->reply, (int64_t)wanted);
    } else {
        reply_array(call->reply, (int64_t)count);
    }
    return count;
}

uint64_t
view_next_serial(uint64_t *last, int64_t wall_ms)
{
    /* Counting from 2020 keeps ids below 2^53, so JavaScript reads them. */
    const int64_t epoch_ms = INT64_C(1577836800000);

    return *last =
               max_u64(*last + 1,
                       wall_ms > epoch_ms ? (uint64_t)(wall_ms - epoch_ms) : 0);
}

int64_t
view_entry_id(const struct cmd_call *call, uint64_t serial)
{
    return (int64_t)(serial * RING_NUMBERS +
                     call->env->shared->host->node_number(call));
}
