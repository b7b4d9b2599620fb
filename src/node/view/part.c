#include "node/view/part.h"

#include "base/err.h"
#include "node/admin/clients.h"
#include "node/links/features.h"
#include "node/messages/monitor_relay.h"
#include "node/services/service/api.h"
#include "node/view/config_order.h"
#include "redis/command/reply_size.h"
#include "redis/command/server/admin.h"
#include "redis/resp/reply_limit.h"

/* Stands for the client at the asking node. */
struct guest {
    struct client client;
    struct mail_address from;
    struct bytes letter;
};

static const char MALFORMED[] = "ERR malformed request from another node";

void
part_begin(struct buf *question, enum part_step step, uint8_t proto,
           uint64_t client_id)
{
    wire_put_u8(question, (uint8_t)step);
    wire_put_u8(question, proto);
    wire_put_u64(question, client_id);
}

void
part_clients(struct cmd_call *call, const struct client_query *query)
{
    const struct guest *guest =
        CONTAINER_OF(call->client, struct guest, client);

    clients_ask_for(call, query, guest->from, guest->letter);
}

static void
run_command(struct cmd_call *call)
{
    const struct cmd_spec *spec =
        call->arg_count > 0 ? cmd_find(call->args, call->arg_count) : NULL;

    if (spec == NULL || spec->view == CMD_VIEW_NONE ||
        spec->view == CMD_VIEW_MONITOR ||
        !cmd_has_arity(spec, call->arg_count)) {
        reply_error(call->reply, MALFORMED);
        return;
    }
    call->spec = spec;
    spec->run_here(call);
    cmd_env_refresh(call->env);
    if (call->reply->errors == 0 && (spec->run_here == admin_client_pause ||
                                     spec->run_here == admin_client_unpause))
        features_note_pause(worker_of_call(call));
}

static void
list_settings(struct cmd_call *call)
{
    struct buf *value = &call->env->scratch;

    reply_array(call->reply, call->arg_count);
    for (uint32_t i = 0; i < call->arg_count; i++) {
        int id = settings_find(call->args[i]);

        value->used = 0;
        if (id >= 0)
            settings_show(call->env->shared->settings, (enum setting)id, value);
        reply_bulk(call->reply, buf_bytes(value));
    }
}

static void
run_step(struct cmd_call *call, uint8_t step, uint16_t asker)
{
    if (step == PART_RUN) {
        run_command(call);
    } else if (step == PART_CONFIG) {
        if (!config_order_apply(call)) reply_error(call->reply, MALFORMED);
    } else if (step == PART_HINT) {
        if (!config_order_apply_hint(call)) reply_error(call->reply, MALFORMED);
    } else if (step == PART_SETTINGS) {
        list_settings(call);
    } else if (step == PART_WRITERS) {
        part_clients(call, &(struct client_query){.counts_writers = true});
    } else if (step != PART_MONITOR) {
        reply_error(call->reply, MALFORMED);
    } else if (monitor_relay_subscribe(worker_of_call(call), asker)) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "ERR too many nodes have monitors");
    }
}

/* Fill `args` with an array of struct bytes. */
static bool
read_args(struct wire_reader *reader, struct buf *args)
{
    while (!reader->is_bad && reader->at < reader->end) {
        struct bytes arg = wire_bytes(reader);

        if (buf_add(args, &arg, sizeof(arg)) != ERR_OK) return false;
    }
    return !reader->is_bad;
}

bool
part_answer(struct worker *worker, struct mail_address from,
            struct bytes question, struct buf *letter)
{
    struct cmd_env *env = worker_env(worker);
    struct wire_reader reader = wire_reader(question);
    struct guest guest = {.from = from, .letter = buf_bytes(letter)};
    uint8_t step = wire_u8(&reader);
    struct buf args = {0};
    struct reply reply;
    struct cmd_call call = {.env = env,
                            .client = &guest.client,
                            .reply = &reply,
                            .store = env->shared->store,
                            .wall_ms = env->wall_ms};
    bool is_answered;

    reply_init(&reply);
    reply.proto = wire_u8(&reader) == 3 ? 3 : 2;
    reply.most = reply_size_limit(env, false);
    client_init(&guest.client, wire_u64(&reader), env->now_ms);
    guest.client.flags = CLIENT_PROXY;
    guest.client.view = VIEW_PART;
    if (read_args(&reader, &args)) {
        call.args = (const void *)args.data;
        call.arg_count = (uint32_t)(args.used / sizeof(*call.args));
        run_step(&call, step, from.node);
    } else {
        reply_error(&reply, MALFORMED);
    }
    if (reply.is_broken) {
        buf_must_printf(letter, "-%s\r\n", reply_limit_error(false));
    } else {
        wire_put_raw(letter, buf_bytes(&reply.out));
    }
    is_answered = !(guest.client.flags & CLIENT_WAITING);
    client_deinit(&guest.client);
    reply_deinit(&reply);
    buf_deinit(&args);
    return is_answered;
}
