#include "node/view/config_order.h"

#include "node/evict.h"
#include "node/services/service/api.h"
#include "node/time/ring_time.h"
#include "node/view/part.h"
#include "redis/command/server/admin.h"

struct config_order {
    /* Its holder may wait for all slots, so EXEC must never take it. */
    struct lock applying;
    struct lock lock; /* of the fields below; a leaf */
    struct stamp highest, versions[SETTING_COUNT];
    struct change {
        struct stamp version;
        struct stamp first; /* since the last local edit; 0: none yet */
        struct buf shown;   /* as CONFIG GET then had it */
    } applied[SETTING_COUNT];
};

static struct config_order *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_CONFIG_ORDER);
}

/* Return false if the directive has a later change. */
static bool
raise_version(struct config_order *order, enum setting id, struct stamp version)
{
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

/* Fill `shown` with the directive's value, and note if it is a local edit. */
static void
inspect(struct worker *worker, enum setting id, struct buf *shown)
{
    struct config_order *order = state_of(worker_node(worker));
    struct change *change = &order->applied[id];

    shown->used = 0;
    settings_show(worker_shared(worker)->settings, id, shown);
    lock_take(&order->lock);
    if (!bytes_equal(buf_bytes(shown), buf_bytes(&change->shown)))
        change->first.bits = 0;
    lock_drop(&order->lock);
}

static void
remember(struct worker *worker, enum setting id, struct stamp version)
{
    struct config_order *order = state_of(worker_node(worker));
    struct change *change = &order->applied[id];
    struct buf shown = {0};

    settings_show(worker_shared(worker)->settings, id, &shown);
    lock_take(&order->lock);
    if (version.bits >= change->version.bits) {
        change->version = version;
        if (change->first.bits == 0) change->first = version;
        change->shown.used = 0;
        wire_put_raw(&change->shown, buf_bytes(&shown));
    }
    lock_drop(&order->lock);
    buf_deinit(&shown);
}

/* Return a reader at the first directive of a PART_RUN question. */
static struct wire_reader
read_directives(const struct buf *question)
{
    struct wire_reader reader =
        wire_reader(buf_rest(question, PART_HEAD_BYTES));

    (void)wire_bytes(&reader); /* CONFIG */
    (void)wire_bytes(&reader); /* SET */
    return reader;
}

/* config_plan_make() has left out unknown names. */
static bool
next_directive(struct wire_reader *reader, enum setting *id)
{
    struct bytes name = wire_bytes(reader);

    (void)wire_bytes(reader);
    if (reader->is_bad) return false;
    *id = (enum setting)settings_find(name);
    return true;
}

void
config_order_prepare(struct worker *worker, const struct buf *question,
                     struct buf *replaced)
{
    struct wire_reader reader = read_directives(question);
    struct buf shown = {0};
    enum setting id;

    while (next_directive(&reader, &id)) {
        inspect(worker, id, &shown);
        wire_put_u16(replaced, (uint16_t)id);
        wire_put_bytes(replaced, buf_bytes(&shown));
    }
    buf_deinit(&shown);
}

struct stamp
config_order_stamp(struct worker *worker, struct buf *question)
{
    struct config_order *order = state_of(worker_node(worker));
    struct wire_reader reader = read_directives(question);
    struct stamp version;
    enum setting id;

    lock_take(&order->lock);
    version = stamp_next(order->highest, ring_time_stamp_ms(worker),
                         mail_own_node(worker));
    while (next_directive(&reader, &id))
        (void)raise_version(order, id, version);
    lock_drop(&order->lock);
    /* Otherwise the new values would pass for local edits. */
    for (reader = read_directives(question); next_directive(&reader, &id);)
        remember(worker, id, version);
    question->data[0] = PART_CONFIG;
    put_version(question, version);
    return version;
}

bool
config_order_repeat(struct worker *worker, enum setting id, struct stamp since,
                    struct buf *question)
{
    struct config_order *order = state_of(worker_node(worker));
    const struct change *change = &order->applied[id];
    struct buf shown = {0};
    bool is_unedited;

    wire_put_bytes(question, BYTES_LIT("CONFIG"));
    wire_put_bytes(question, BYTES_LIT("SET"));
    wire_put_bytes(question, bytes_str(settings_name(id)));
    lock_take(&order->applying);
    inspect(worker, id, &shown);
    lock_take(&order->lock);
    wire_put_bytes(question, buf_bytes(&change->shown));
    put_version(question, change->version);
    is_unedited = change->first.bits != 0 && change->first.bits <= since.bits;
    lock_drop(&order->lock);
    lock_drop(&order->applying);
    buf_deinit(&shown);
    return is_unedited;
}

/* After a steep drop in its file, a node starts with its last maxmemory
 * (system/server/limit_guard.h). That value hides the operator's edit. */
static bool
is_held_back(const struct settings *settings, enum setting id)
{
    return id == SETTING_MAXMEMORY && settings_is_set(settings, id) &&
           settings_is_computed(settings, id);
}

/* Return false if the directive has a later change, or if it does not have the
 * value `replaced`, which may be NULL. */
static bool
admits(struct worker *worker, struct bytes name, struct stamp version,
       const struct bytes *replaced)
{
    struct config_order *order = state_of(worker_node(worker));
    int id = settings_find(name);
    struct buf shown = {0};
    bool is_admitted;

    if (id < 0) return true; /* the handler reports it */
    if (replaced != NULL &&
        is_held_back(worker_shared(worker)->settings, (enum setting)id))
        return false;
    inspect(worker, (enum setting)id, &shown);
    lock_take(&order->lock);
    is_admitted =
        (replaced == NULL || bytes_equal(buf_bytes(&shown), *replaced)) &&
        raise_version(order, (enum setting)id, version);
    lock_drop(&order->lock);
    buf_deinit(&shown);
    return is_admitted;
}

static bool
apply(const struct cmd_call *call, const struct bytes *replaced)
{
    struct worker *worker = worker_of_call(call);
    struct config_order *order = state_of(worker_node(worker));
    struct cmd_call newer = *call;
    struct wire_reader reader;
    struct stamp version;
    struct buf args = {0};
    int64_t limit;

    if (call->arg_count < 5 || call->arg_count % 2 == 0) return false;
    reader = wire_reader(call->args[call->arg_count - 1]);
    version.bits = wire_u64(&reader);
    newer.spec = cmd_find(call->args, 2);
    if (!wire_is_done(&reader) || version.bits >> 63 != 0 ||
        newer.spec == NULL || newer.spec->view != CMD_VIEW_SETTINGS)
        return false;
    lock_take(&order->applying);
    for (uint32_t at = 0; at + 1 < call->arg_count; at += 2) {
        if (at == 0 || admits(worker, call->args[at], version, replaced))
            buf_must_add(&args, &call->args[at], 2 * sizeof(*call->args));
    }
    newer.args = (const void *)args.data;
    newer.arg_count = (uint32_t)(args.used / sizeof(*call->args));
    limit = settings_int(worker_shared(worker)->settings, SETTING_MAXMEMORY);
    if (newer.arg_count > 2)
        admin_config_set(&newer);
    else
        reply_ok(call->reply);
    evict_note_ring_limit(worker, limit);
    for (uint32_t at = 2; at < newer.arg_count; at += 2) {
        int id = settings_find(newer.args[at]);

        if (id >= 0 && call->reply->errors == 0)
            remember(worker, (enum setting)id, version);
    }
    lock_drop(&order->applying);
    cmd_env_refresh(call->env);
    buf_deinit(&args);
    return true;
}

bool
config_order_apply(struct cmd_call *call)
{
    return apply(call, NULL);
}

bool
config_order_apply_hint(struct cmd_call *call)
{
    struct cmd_call change = *call;

    if (call->arg_count != 6) return false;
    change.arg_count--;
    return apply(&change, &call->args[change.arg_count]);
}

static void
release(struct node *node)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++)
        buf_deinit(&state_of(node)->applied[id].shown);
}

const struct service config_order_service = {
    .id = SERVICE_CONFIG_ORDER,
    .node_bytes = sizeof(struct config_order),
    .release = release,
};
