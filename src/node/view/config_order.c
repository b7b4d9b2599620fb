#include "node/view/config_order.h"

#include "node/services/service/api.h"
#include "node/time/ring_time.h"
#include "node/view/part.h"
#include "redis/command/server/admin.h"

struct config_order {
    /* Its holder may wait for all slots, so EXEC must never take it. */
    struct lock applying;
    struct lock lock; /* of the versions; a leaf */
    struct stamp highest, versions[SETTING_COUNT];
    struct change {
        struct stamp version;
        struct buf value, shown; /* as sent, and as CONFIG GET then had it */
    } applied[SETTING_COUNT];    /* under `applying` */
};

static struct config_order *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_CONFIG_ORDER);
}

/* Return false if the directive has a later change. */
static bool
raise_version(struct config_order *order, struct bytes name,
              struct stamp version)
{
    int id = settings_find(name);

    if (id < 0) return true; /* the handler reports it */
    if (version.bits < order->versions[id].bits) return false;
    order->versions[id] = version;
    order->highest.bits = max_u64(order->highest.bits, version.bits);
    return true;
}

static void
put_version(struct buf *question, struct stamp version)
{
    char bytes[sizeof(version)];

    bytes_put_little(bytes, version.bits, sizeof(bytes));
    wire_put_bytes(question, bytes_of(bytes, sizeof(bytes)));
}

void
config_order_stamp(struct worker *worker, struct buf *question)
{
    struct config_order *order = state_of(worker_node(worker));
    struct wire_reader reader =
        wire_reader(buf_rest(question, PART_HEAD_BYTES));
    struct stamp version;

    lock_take(&order->lock);
    version = stamp_next(order->highest, ring_time_stamp_ms(worker),
                         mail_own_node(worker));
    for (uint32_t at = 0; reader.at < reader.end; at++) {
        struct bytes arg = wire_bytes(&reader);

        if (at >= 2 && at % 2 == 0) (void)raise_version(order, arg, version);
    }
    lock_drop(&order->lock);
    question->data[0] = PART_CONFIG;
    put_version(question, version);
}

bool
config_order_repeat(struct worker *worker, enum setting id,
                    struct buf *question)
{
    struct config_order *order = state_of(worker_node(worker));
    const struct change *change = &order->applied[id];
    struct buf shown = {0};
    bool is_in_force;

    wire_put_bytes(question, BYTES_LIT("CONFIG"));
    wire_put_bytes(question, BYTES_LIT("SET"));
    wire_put_bytes(question, bytes_str(settings_name(id)));
    lock_take(&order->applying);
    wire_put_bytes(question, buf_bytes(&change->value));
    put_version(question, change->version);
    settings_show(worker_shared(worker)->settings, id, &shown);
    is_in_force = change->version.bits != 0 &&
                  bytes_equal(buf_bytes(&shown), buf_bytes(&change->shown));
    lock_drop(&order->applying);
    buf_deinit(&shown);
    return is_in_force;
}

static void
remember(struct config_order *order, const struct cmd_call *call,
         struct stamp version)
{
    for (uint32_t at = 2; at < call->arg_count; at += 2) {
        int id = settings_find(call->args[at]);
        struct change *change;

        if (id < 0) continue;
        change = &order->applied[id];
        change->version = version;
        change->value.used = change->shown.used = 0;
        wire_put_raw(&change->value, call->args[at + 1]);
        settings_show(call->env->shared->settings, (enum setting)id,
                      &change->shown);
    }
}

bool
config_order_apply(struct cmd_call *call)
{
    struct config_order *order = state_of(worker_node(worker_of_call(call)));
    struct cmd_call newer = *call;
    struct wire_reader reader;
    struct stamp version;
    struct buf args = {0};

    if (call->arg_count < 5 || call->arg_count % 2 == 0) return false;
    reader = wire_reader(call->args[call->arg_count - 1]);
    version.bits = wire_u64(&reader);
    newer.spec = cmd_find(call->args, 2);
    if (!wire_is_done(&reader) || version.bits >> 63 != 0 ||
        newer.spec == NULL || newer.spec->view != CMD_VIEW_SETTINGS)
        return false;
    lock_take(&order->applying);
    lock_take(&order->lock);
    for (uint32_t at = 0; at + 1 < call->arg_count; at += 2) {
        if (at == 0 || raise_version(order, call->args[at], version))
            buf_must_add(&args, &call->args[at], 2 * sizeof(*call->args));
    }
    lock_drop(&order->lock);
    newer.args = (const void *)args.data;
    newer.arg_count = (uint32_t)(args.used / sizeof(*call->args));
    if (newer.arg_count > 2)
        admin_config_set(&newer);
    else
        reply_ok(call->reply);
    if (call->reply->errors == 0) remember(order, &newer, version);
    lock_drop(&order->applying);
    cmd_env_refresh(call->env);
    buf_deinit(&args);
    return true;
}

static void
release(struct node *node)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        buf_deinit(&state_of(node)->applied[id].value);
        buf_deinit(&state_of(node)->applied[id].shown);
    }
}

const struct service config_order_service = {
    .id = SERVICE_CONFIG_ORDER,
    .node_bytes = sizeof(struct config_order),
    .release = release,
};
