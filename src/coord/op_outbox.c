#include "coord/op_outbox.h"

#include "base/err.h"
#include "base/glob.h"
#include "base/hash.h"
#include "bus/wire.h"
#include "cluster/replication/host/access.h"
#include "cluster/replication/log/pin.h"
#include "coord/coord_link.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/batch.h"
#include "redis/command/notify.h"
#include "redis/command/pubsub.h"
#include "redis/command/scripting.h"
#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"
#include "redis/pubsub/lanes.h"

enum {
    MESSAGES = ITEM_BIT(ITEM_MESSAGE) | ITEM_BIT(ITEM_TENURE),
    EVENTS = ITEM_BIT(ITEM_EVENT),
    INVALIDATIONS = ITEM_BIT(ITEM_INVALIDATE),
    FLUSHES = ITEM_BIT(ITEM_FLUSH),
    CHANNELS_TAG = 0xfe, /* no reply begins with it */
    CHANNELS_BYTES_MAX = 64 * 1024,
};

static void
send_items(struct coord *coord, struct bytes items, struct hub_route route,
           struct client *sender)
{
    coord->effects.send_items(coord->effects.self, items, route, sender);
}

static const struct asker *
first_asker(const struct op *op)
{
    while (op->asker.parent != NULL)
        op = op->asker.parent;
    return &op->asker;
}

static uint64_t
writer_of(const struct op *op)
{
    const struct client *client = op != NULL ? first_asker(op)->client : NULL;

    if (op != NULL && op->batch != NULL) return op->batch->client;
    if (op != NULL && op->window != NULL) return op->writer;
    return client != NULL ? client->id : 0;
}

void
op_outbox_add(struct op *op, struct bytes items)
{
    if (buf_reserve(&op->outbox, items.size) == ERR_OK)
        buf_must_add(&op->outbox, items.data, items.size);
}

static bool
has_any(const struct buf *outbox, uint32_t types)
{
    struct bytes items = buf_bytes(outbox);
    struct item item;

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type < 32 && (types & ITEM_BIT(item.type))) return true;
    }
    return false;
}

/* Different sets' tenures are not ordered, and below level 13 an item cannot
 * name its set. There, only a request that outlives a division has one. */
static struct lane_author
author_of(const struct coord *coord, const struct op *op,
          const struct local_set *local)
{
    const struct rset_request *request = &op->set.request;
    const uint64_t name[] = {op->set.id, request->session, request->run,
                             request->sequence};
    bool is_undivided =
        local->set->slot_count == store_slot_count(coord->store);
    struct lane_author author = {
        .generation = ring_set_epoch(op->set.id),
        .tenure = rset_info(local->log).tenure,
        .request = hash_plain(bytes_of(name, sizeof(name))),
        .has_index = !is_undivided &&
                     cmd_has_level(coord->env->shared, FEATURE_LEVEL_13)};

    bytes_put_little(author.index, ring_set_index(op->set.id),
                     sizeof(author.index));
    if (!is_undivided && !author.has_index) author.tenure = 1;
    return author;
}

static void
send_gap(struct coord *coord, enum gap_cause cause, uint8_t tag,
         struct bytes channel)
{
    const struct item gap = {
        .type = ITEM_GAP, .tag = tag, .number = cause, .name = channel};

    hub_send_gap(coord->env->shared->hub, &gap, coord_now(coord));
}

/* A script can also take the command's name from its arguments. */
static bool
script_may_publish(const struct cmd_env *env,
                   const struct named_command *script)
{
    for (uint32_t i = 3; i < script->arg_count; i++) {
        if (glob_match(BYTES_LIT("*publish"), script->args[i], true))
            return true;
    }
    return env->shared->scripting->may_publish(env, script->spec,
                                               script->args[1]);
}

static void
report_command(struct coord *coord, enum gap_cause cause,
               const struct named_command *command)
{
    enum topic_kind kind;

    if (pubsub_publishes(command->spec, &kind)) {
        send_gap(coord, cause, (uint8_t)kind, command->args[1]);
    } else if (nested_is_script(command->spec) &&
               script_may_publish(coord->env, command)) {
        send_gap(coord, cause, GAP_ANY_TOPIC, BYTES_LIT(""));
    }
}

/* For an entry that does not name its channels, as below level 13. */
static void
guess_messages(struct coord *coord, enum gap_cause cause,
               const struct cmd_call *call)
{
    struct named_command command = {call->spec, call->args, call->arg_count, 0};
    struct packed_reader reader;

    if (call->spec->run != packed_run) {
        report_command(coord, cause, &command);
    } else if (packed_open(&reader, call)) {
        while (packed_next_command(&reader, &command))
            report_command(coord, cause, &command);
    }
}

/* A batch has no messages, because a command that publishes runs alone. */
static bool
may_have_messages(const struct cmd_call *call)
{
    return call->spec->run == packed_run || nested_is_script(call->spec);
}

/* Return false if they are too many, or without memory. */
static bool
list_channels(struct bytes outbox, struct buf *gaps)
{
    struct item item, gap = {0};

    while (item_read(&outbox, &item) == ITEM_READ) {
        if (item.type != ITEM_MESSAGE ||
            (gaps->used > 0 && item_kind(&item) == gap.tag &&
             bytes_equal(item.name, gap.name)))
            continue;
        gap = (struct item){.type = ITEM_GAP,
                            .tag = (uint8_t)item_kind(&item),
                            .name = item.name};
        if (gaps->used + gap.name.size > CHANNELS_BYTES_MAX ||
            !item_put(gaps, &gap))
            return false;
    }
    return true;
}

struct bytes
op_outbox_logged_reply(const struct cmd_call *call, struct bytes reply,
                       struct buf *scratch)
{
    struct buf gaps = {0};

    if (LIKELY(!may_have_messages(call)) || reply.size == 0 ||
        !cmd_has_level(call->env->shared, FEATURE_LEVEL_13))
        return reply;
    /* Without the list, a resend falls back on guess_messages(). */
    if (list_channels(buf_bytes(&call->env->outbox), &gaps) &&
        buf_reserve(scratch, 1 + 10 + gaps.used + reply.size) == ERR_OK) {
        wire_put_u8(scratch, CHANNELS_TAG);
        wire_put_bytes(scratch, buf_bytes(&gaps));
        wire_put_raw(scratch, reply);
        reply = buf_bytes(scratch);
    }
    buf_deinit(&gaps);
    return reply;
}

static void
report_messages(struct coord *coord, enum gap_cause cause,
                const struct cmd_call *call, struct bytes *gaps)
{
    struct item gap;

    if (gaps == NULL) guess_messages(coord, cause, call);
    while (gaps != NULL && item_read(gaps, &gap) == ITEM_READ)
        send_gap(coord, cause, gap.tag, gap.name);
}

/* Return false if `logged` has no list of channels. */
static bool
split_logged(struct bytes logged, struct bytes *gaps, struct bytes *reply)
{
    struct wire_reader reader = wire_reader(logged);

    if (wire_u8(&reader) != CHANNELS_TAG) return false;
    *gaps = wire_bytes(&reader);
    *reply = wire_rest(&reader);
    return !reader.is_bad;
}

struct bytes
op_outbox_rejoin(struct coord *coord, struct op *op,
                 const struct cmd_call *call, const struct local_set *local,
                 struct bytes logged)
{
    struct bytes gaps, reply;
    bool has_list =
        may_have_messages(call) && split_logged(logged, &gaps, &reply);
    /* Unless the primary sends them, they were in the reply that is lost. */
    enum gap_cause cause =
        op->set.publishes_in_log ? GAP_INHERITED : GAP_DROPPED;
    bool is_inherited = op->set.request.since != rset_info(local->log).tenure;
    struct item tenure = {.type = ITEM_TENURE};
    struct lane_author author;

    if (is_inherited &&
        (notify_listening(coord->env) & ~(uint32_t)HUB_TRACKING))
        send_gap(coord, GAP_INHERITED, GAP_ANY_EVENT, BYTES_LIT(""));
    if (is_inherited || !op->set.publishes_in_log)
        report_messages(coord, cause, call, has_list ? &gaps : NULL);
    if (!has_list) reply = logged;
    if (!op->set.publishes_in_log) return reply;
    author = author_of(coord, op, local);
    ASSERT(op->place == NULL);
    op->place = lanes_join(coord->env->shared->hub, author.request);
    lanes_sign(&tenure, &author);
    (void)item_put(&op->outbox, &tenure);
    return reply;
}

static bool
may_be_heard(const struct cmd_env *env)
{
    struct bytes items = buf_bytes(&env->outbox);
    struct item item;

    while (item_read(&items, &item) == ITEM_READ) {
        if (item.type == ITEM_MESSAGE &&
            (item.tag == MESSAGE_RESULT ||
             hub_may_be_heard(env->shared->hub, item_kind(&item), item.name)))
            return true;
    }
    return false;
}

void
op_outbox_reserve(const struct execution *exec)
{
    struct cmd_env *env = exec->coord->env;
    struct op *op = exec->op;
    bool has_messages = op->set.publishes_in_log && may_be_heard(env);

    ASSERT(op->place == NULL);
    if (op->set.publishes_in_log && !has_messages)
        item_filter(&env->outbox, 0, ~(uint32_t)MESSAGES);
    if (!has_messages && !has_any(&env->outbox, EVENTS)) return;
    op->place = lanes_reserve(env->shared->hub, op->set.id);
    op->must_fill = true;
    if (!has_messages) return;
    lanes_add_messages(op->place, author_of(exec->coord, op, exec->local),
                       env->slots, env->slot_count);
    rset_pin(exec->local->log);
}

/* A successor's messages can no longer overtake this primary's. */
static NOINLINE void
unpin_if_arrived(struct coord *coord, struct hub *hub)
{
    uint64_t set;

    if (!lanes_may_unpin(hub)) return;
    waiting_lock(coord);
    while ((set = lanes_unpin(hub)) != 0) {
        struct local_set *local = sets_find(coord->ordered.sets, set);

        if (local != NULL && rset_is_draining(local->log))
            guard_note_progress(local->sets);
        if (local != NULL) rset_unpin(local->log);
    }
    sets_leave(coord->ordered.sets);
}

static void
leave_place(struct op *op)
{
    if (op->must_fill) lanes_abandon(op->place, buf_bytes(&op->outbox));
    lanes_leave(op->place);
    op->place = NULL;
    op->must_fill = false;
}

static void
fill_place(struct op *op)
{
    uint32_t types = op->set.publishes_in_log ? MESSAGES | EVENTS : EVENTS;

    lanes_fill(op->place, buf_bytes(&op->outbox));
    op->must_fill = false;
    if (!has_any(&op->outbox, types & MESSAGES)) leave_place(op);
    item_filter(&op->outbox, 0, ~types);
}

void
op_outbox_void(struct op *op)
{
    if (op->place != NULL) leave_place(op);
    item_filter(&op->outbox, 0, INVALIDATIONS | FLUSHES);
}

void
op_outbox_flush(struct op *op)
{
    if (op->outbox.used == 0)
        (void)item_put(&op->outbox, &(struct item){.type = ITEM_FLUSH});
}

void
op_outbox_publish(struct coord *coord, struct op *op)
{
    send_items(coord, buf_bytes(&op->outbox),
               (struct hub_route){.types = MESSAGES}, op->asker.client);
    op->outbox.used = 0;
}

/* Return false if the items are too many for a frame. */
static bool
send_back(struct coord *coord, struct op *op, struct link *link)
{
    struct frame frame = {.type = FRAME_OUTBOX,
                          .request_id = op->asker.request_id};
    size_t place;

    if (op->outbox.used == 0) return true;
    if (op->outbox.used > FRAME_PAYLOAD_MAX) return false;
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_raw(&link->out, buf_bytes(&op->outbox));
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
    op->outbox.used = 0;
    return true;
}

void
op_outbox_finish(struct coord *coord, struct op *op)
{
    struct link *link = op->asker.link;
    struct op *parent = op->asker.parent;
    bool is_delegated = op_has(op, OP_DELEGATED);
    struct hub_route route = {.types = ~(uint32_t)MESSAGES,
                              .writer = writer_of(op)};

    if (op->must_fill) fill_place(op);
    if (op->outbox.used == 0) return;
    if (is_delegated || (link != NULL && link->state != LINK_OPEN)) link = NULL;
    if (link != NULL) route.skip_node = coord_link_of(link)->number;
    send_items(coord, buf_bytes(&op->outbox), route, NULL);
    if (link != NULL &&
        hub_is_tracking(coord->env->shared->hub, route.skip_node)) {
        item_filter(&op->outbox, 0, MESSAGES | INVALIDATIONS);
    } else {
        item_filter(&op->outbox, 0, MESSAGES);
    }
    if (link != NULL && !send_back(coord, op, link))
        op_outbox_link_lost(coord, route.skip_node);
    if (parent != NULL &&
        buf_add(&parent->outbox, op->outbox.data, op->outbox.used) == ERR_OK)
        op->outbox.used = 0;
    if (op->asker.item == NULL && !is_delegated) op_outbox_publish(coord, op);
}

static struct hub_receipt
send_messages(struct coord *coord, struct op *op)
{
    const struct cmd_shared *shared = coord->env->shared;
    struct hub_sent sent = hub_send(shared->hub, buf_bytes(&op->outbox),
                                    (struct hub_route){.types = MESSAGES});

    op->outbox.used = 0;
    if (sent.is_congested && op->asker.client != NULL)
        shared->host->throttle(
            &(struct cmd_call){.env = coord->env, .client = op->asker.client});
    return sent.receipt;
}

bool
op_outbox_has_arrived(struct coord *coord, struct op *op,
                      struct hub_receipt *receipt)
{
    struct hub *hub = coord->env->shared->hub;
    uint32_t worker = coord->env->worker;

    if (op->outbox.used > 0) { /* this node is the sender after all */
        if (op->asker.item != NULL &&
            op->asker.item != op->asker.item->queue->open)
            return false;
        *receipt = send_messages(coord, op);
    }
    if ((op->place != NULL && !lanes_has_sent(op->place, worker, receipt)) ||
        !hub_has_arrived(hub, worker, receipt, HUB_WAIT_HEALTHY))
        return false;
    if (op->place != NULL) leave_place(op);
    return true;
}

void
op_outbox_frame(struct coord *coord, struct op *op, bool has_ended,
                struct bytes items)
{
    struct hub_route route = {
        .types = INVALIDATIONS, .writer = writer_of(op), .is_local = true};

    send_items(coord, items, route, NULL);
    if (op != NULL && op->step == STEP_FORWARDED &&
        buf_add(&op->outbox, items.data, items.size) == ERR_OK) {
        item_filter(&op->outbox, op->outbox.used - items.size, MESSAGES);
    } else if (!has_ended) {
        send_items(coord, items, (struct hub_route){.types = MESSAGES}, NULL);
    }
}

void
op_outbox_link_lost(struct coord *coord, uint32_t number)
{
    if (notify_listening(coord->env) & HUB_TRACKING)
        hub_flush_node(coord->env->shared->hub, number);
}

void
op_outbox_note_tracking(struct coord *coord)
{
    bool is_tracking = (notify_listening(coord->env) & HUB_TRACKING) != 0;
    bool has_begun = is_tracking && !coord->is_tracking;
    struct op *op;

    coord->is_tracking = is_tracking;
    for (op = coord->oldest; has_begun && op != NULL; op = op->newer) {
        op->is_untracked = op->step == STEP_IN_SET && op->is_write &&
                           op->spec->route != CMD_ROUTE_PEER_FLUSH &&
                           !has_any(&op->outbox, INVALIDATIONS);
        coord->has_untracked |= op->is_untracked;
    }
}

void
op_outbox_turn(struct coord *coord)
{
    struct hub *hub = coord->env->shared->hub;

    if (UNLIKELY(lanes_have_pins(hub))) unpin_if_arrived(coord, hub);
    op_outbox_note_tracking(coord);
    if (LIKELY(!coord->has_untracked)) return;
    for (const struct op *op = coord->oldest; op != NULL; op = op->newer) {
        if (op->is_untracked && op->step != STEP_DONE) return;
    }
    coord->has_untracked = false;
    hub_send_one(hub, &(struct item){.type = ITEM_FLUSH, .tag = FLUSH_MISSED});
}
