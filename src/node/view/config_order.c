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

void
config_order_stamp(struct worker *worker, struct buf *question)
{
    struct config_order *order = state_of(worker_node(worker));
    struct wire_reader reader =
        wire_reader(buf_rest(question, PART_HEAD_BYTES));
    struct stamp version;
    char bytes[sizeof(version)];

    lock_take(&order->lock);
    version = stamp_next(order->highest, ring_time_stamp_ms(worker),
                         mail_own_node(worker));
    for (uint32_t at = 0; reader.at < reader.end; at++) {
        struct bytes arg = wire_bytes(&reader);

        if (at >= 2 && at % 2 == 0) (void)raise_version(order, arg, version);
    }
    lock_drop(&order->lock);
    question->data[0] = PART_CONFIG;
    bytes_put_little(bytes, version.bits, sizeof(bytes));
    wire_put_bytes(question, bytes_of(bytes, sizeof(bytes)));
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
    lock_drop(&order->applying);
    cmd_env_refresh(call->env);
    buf_deinit(&args);
    return true;
}

const struct service config_order_service = {
    .id = SERVICE_CONFIG_ORDER,
    .node_bytes = sizeof(struct config_order),
};
