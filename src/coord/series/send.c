#include "coord/series/send.h"

#include "base/ticks.h"
#include "coord/one_set/leased_read.h"
#include "coord/op_stats.h"
#include "coord/queue/batch.h"
#include "coord/queue/queue_precedence.h"
#include "coord/queue/read_run.h"
#include "coord/reads/choice.h"
#include "coord/reads/proof.h"
#include "coord/reads/send.h"
#include "coord/route.h"
#include "coord/scatter/divide.h"
#include "coord/series/series.h"
#include "coord/windows/join.h"
#include "redis/command/clock.h"
#include "redis/pubsub/hub.h"

enum {
    /* Of the expected replies of one series. A batch skips larger ones. */
    EXPECTED_BYTES_MAX = 1 << 20,
};

/* Keys are grouped by their set, or else by a holder's number. */
#define GROUP_OF_NODE(number) (UINT64_C(1) << 63 | (number))

struct sending {
    struct coord *coord;
    struct series *series;
    const struct batch_kind *kind;
    size_t expected;
    bool may_lease, may_forward;
};

/* ---- Parts ---- */

static inline struct series_span
keep_args(struct series *series, const struct cmd_call *call)
{
    struct series_span span = {(uint32_t)series->data.used, 0};

    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(&series->data, call->args[i]);
    span.size = (uint32_t)series->data.used - span.at;
    return span;
}

static inline uint32_t
new_part(struct series *series, struct series_span args, uint32_t arg_count)
{
    uint32_t at = (uint32_t)(series->parts.used / sizeof(struct series_part));

    buf_must_reserve(&series->parts, sizeof(struct series_part));
    series->parts.used += sizeof(struct series_part);
    *series_part(series, at) =
        (struct series_part){.args = args, .arg_count = arg_count};
    series->reads[series->count].part_count++;
    return at;
}

static NOINLINE void
send_events(struct coord *coord)
{
    struct cmd_env *env = coord->env;

    coord->effects.send_items(coord->effects.self, buf_bytes(&env->outbox),
                              (struct hub_route){.types = UINT32_MAX}, NULL);
    env->outbox.used = 0;
}

/* It runs as the proxy, so that the read is counted only once it stands. */
static inline bool
read_here(const struct sending *sending, struct cmd_call *call, uint32_t at)
{
    struct coord *coord = sending->coord;
    struct series *series = sending->series;
    struct series_part *part = series_part(series, at);
    const struct batch_kind *kind = sending->kind;
    struct client *client = call->client;
    size_t start = series->data.used, events = coord->env->outbox.used;
    struct reply *reply = call->reply;
    struct reply own = {.out = series->data,
                        .most = start + coord_reply_most(coord, false),
                        .proto = kind->proto};
    bool has_run;

    coord_set_proxy(coord, kind->proto, kind->db, kind->flags, kind->own);
    call->client = &coord->proxy;
    call->reply = &own;
    call->wall_ms = series->wall_ms;
    call->has_time = true;
    part->mark = series_mark(coord, call);
    has_run = leased_read_run(coord, call, NULL);
    call->has_time = false;
    call->client = client;
    call->reply = reply;
    series->data = own.out;
    if (!has_run) return false;
    part->fate = SERIES_LOCAL;
    part->spent = op_stats_spent(call);
    part->reply =
        (struct series_span){(uint32_t)start, (uint32_t)(own.out.used - start)};
    if (UNLIKELY(part->reply.size > SERIES_SMALL_REPLY) &&
        !series_keeps_large(coord, series, part->reply.size)) {
        series->data.used = start;
        part->fate = SERIES_MISSING;
        series->needs_survey = true;
    }
    if (UNLIKELY(coord->env->outbox.used > events)) send_events(coord);
    return true;
}

static inline void
ask_holder(const struct sending *sending, const struct cmd_call *call,
           uint32_t at, struct coord_link *link)
{
    struct series *series = sending->series;
    struct ticket *ticket = queue_item_new_ticket(sending->coord);

    ticket->key.item = NULL;
    ticket->series = series;
    ticket->at = at;
    series->asked++;
    read_send_part(
        sending->coord, link, ticket, call,
        &(struct read_request_context){
            .kind = sending->kind,
            .args = series_bytes(series, series_part(series, at)->args),
            .expected = sending->expected,
            .wall_ms = series->wall_ms});
}

static NOINLINE void
ask_set(const struct sending *sending, const struct cmd_call *call, uint32_t at,
        uint64_t set)
{
    struct coord *coord = sending->coord;
    struct series *series = sending->series;
    struct series_part *part = series_part(series, at);
    struct queue_item *item = queue_item_new(coord);
    struct bytes args = series_bytes(series, part->args);

    buf_must_add(&item->data, args.data, args.size);
    item->spec = call->spec;
    item->arg_count = call->arg_count;
    item->kind = *sending->kind;
    item->kind.set = part->set = set;
    item->series = series;
    item->serial = at;
    item->keys = &item->one;
    item->one.slot = call->key.slot;
    part->mark = proof_known_commit(coord, set);
    if (call->arg_count <= UINT8_MAX &&
        batch_put_proven(coord, item, sending->expected, series->wall_ms)) {
        series->asked++;
        return;
    }
    part->fate = SERIES_MISSING;
    series->needs_survey = true;
    queue_item_free(coord, item);
}

static inline uint64_t
group_of(void *self, uint32_t slot)
{
    const struct sending *sending = self;
    struct coord *coord = sending->coord;
    uint64_t set = sets_id(coord->ordered.sets, slot);
    const struct read_choice *choice;

    if (!sending->may_lease) return set;
    choice = read_choice_of(coord, set, slot);
    if (choice->is_local) return GROUP_OF_NODE(coord_self(coord));
    return choice->link != NULL && sending->may_forward
               ? GROUP_OF_NODE(choice->link->number)
               : set;
}

/* A local part of several sets that is busy cannot go in one batch. */
static inline void
send_part(const struct sending *sending, struct cmd_call *call, uint32_t at,
          uint64_t group)
{
    struct coord *coord = sending->coord;
    uint64_t set = sets_id(coord->ordered.sets, call->key.slot);
    struct coord_link *link;

    if (group == GROUP_OF_NODE(coord_self(coord))) {
        if (read_here(sending, call, at)) return;
        window_note_held_read(coord, &call->key);
    } else if (group != set &&
               (link = read_choice_of(coord, set, call->key.slot)->link) !=
                   NULL) {
        ask_holder(sending, call, at, link);
        return;
    }
    if (route_has_one_set(coord, call->keys, call->key_count)) {
        ask_set(sending, call, at, set);
    } else {
        series_part(sending->series, at)->fate = SERIES_MISSING;
        sending->series->needs_survey = true;
    }
}

static void
add_part(void *self, struct cmd_call *part, uint64_t group)
{
    const struct sending *sending = self;
    struct series *series = sending->series;

    send_part(sending, part,
              new_part(series, keep_args(series, part), part->arg_count),
              group);
}

/* ---- Reads ---- */

static inline struct series_read *
begin_read(struct series *series, const struct cmd_call *call,
           struct queue_item *item)
{
    struct series_read *read = &series->reads[series->count];

    *read = (struct series_read){
        .spec = call->spec,
        .item = item,
        .arg_count = call->arg_count,
        .first_part =
            (uint32_t)(series->parts.used / sizeof(struct series_part))};
    return read;
}

static NOINLINE void
send_divided(struct sending *sending, const struct cmd_call *call,
             struct series_read *read)
{
    struct coord *coord = sending->coord;
    struct buf *plan = &coord->scratch;
    uint64_t frames = coord->reads.sent_frames;

    plan->used = 0;
    sending->series->needs_survey = true;
    divide(call, &(struct divider){group_of, add_part, NULL, sending}, plan);
    read->plan = series_keep(sending->series, buf_bytes(plan));
    read->is_staggered = coord->reads.sent_frames != frames;
}

static inline void
end_read(const struct sending *sending, uint64_t serial)
{
    struct series *series = sending->series;

    series->count++;
    series->expected_bytes += sending->expected;
    series->queue->series.through = serial;
}

/* Return true if the series' frames are unsent, and have its time. */
static inline bool
is_open(const struct coord *coord, const struct series *series, int64_t wall_ms)
{
    return series != NULL && series->count < SERIES_READS_MAX &&
           series->turn == coord->reads.turn && series->wall_ms == wall_ms &&
           series->expected_bytes < EXPECTED_BYTES_MAX;
}

/* ---- Reads without items ---- */

static NOINLINE struct series *
begin_shared(struct coord *coord, const struct cmd_call *call)
{
    struct queue_item *item = queue_item_new(coord);

    item->spec = call->spec;
    item->key_count = 0;
    item->kind = batch_kind_of(coord, call);
    item->began_us = coord->env->wall_us;
    item->is_silent = read_run_is_silent(call->client);
    item->state = QUEUE_SENT;
    item->turn = coord->items.turn;
    queue_item_append(coord, item, call->client);
    item->series = series_new(coord, item->queue, call->wall_ms);
    item->series->item = item;
    return item->series;
}

/* A command that changes the connection has waited for an empty queue. */
static inline bool
may_share(const struct coord *coord, const struct queue_item *last,
          const struct cmd_call *call)
{
    return is_open(coord, last->series, call->wall_ms) &&
           last->series->item == last &&
           last->is_silent == read_run_is_silent(call->client) &&
           (LIKELY(coord->env->shared->prefixes == NULL) ||
            read_run_has_quorum(coord, last, call));
}

/* Return true if the read differs from the series' last only by a short key. */
static inline bool
repeats(const struct coord *coord, const struct series *series,
        const struct cmd_call *call)
{
    return series->reads[series->count - 1].spec == call->spec &&
           call->arg_count == 2 && call->args[1].size <= UINT8_MAX &&
           coord->env->shared->prefixes == NULL;
}

static inline bool
takes_call(const struct coord *coord, const struct cmd_call *call)
{
    return !cmd_keys_are_moving(coord->env->shared) &&
           !call->spec->uses_siblings &&
           call->client->late.cause == LATE_NONE &&
           read_send_takes(coord, call, call->client->op_largest) &&
           batch_takes_read(call) &&
           (call->spec->key_shape == CMD_KEYS_ONE ||
            call->spec->route == CMD_ROUTE_SPLIT);
}

bool
series_send_call(struct coord *coord, struct cmd_call *call)
{
    struct client_queue *queue = call->client->ops;
    struct sending sending = {.coord = coord,
                              .expected = call->client->op_largest,
                              .may_lease = true,
                              .may_forward = true};
    bool is_first = queue == NULL || queue->open == NULL;
    bool is_whole = call->spec->key_shape == CMD_KEYS_ONE;
    struct series *series = NULL;
    struct series_read *read;
    uint64_t group = 0;

    cmd_clock_update(call);
    if (!is_first) {
        if (queue->series.through != queue->serial || queue->has_loose)
            return false;
        if (may_share(coord, queue->last, call)) series = queue->last->series;
    }
    if (!(series != NULL && repeats(coord, series, call)) &&
        !takes_call(coord, call))
        return false;
    if (is_whole) group = group_of(&sending, call->key.slot);
    if (group >> 63 == 0 &&
        !sets_is_ordered(coord->ordered.sets, call->key.slot))
        return false;
    /* A first read that has no holder elsewhere has better ways. */
    if (is_first &&
        (is_whole
             ? group >> 63 == 0 || group == GROUP_OF_NODE(coord_self(coord))
             : route_has_one_set(coord, call->keys, call->key_count) &&
                   group_of(&sending, call->key.slot) >> 63 == 0))
        return false;
    if (series != NULL) {
        queue_item_count_command(coord, queue);
        series->item->more_commands++;
    } else {
        series = begin_shared(coord, call);
    }
    queue_precedence_count(coord, series->item);
    sending.series = series;
    sending.kind = &series->item->kind;
    read = begin_read(series, call, NULL);
    read->args = keep_args(series, call);
    if (LIKELY(is_whole)) {
        send_part(&sending, call, new_part(series, read->args, call->arg_count),
                  group);
    } else {
        send_divided(&sending, call, read);
    }
    end_read(&sending, series->queue->serial);
    if (UNLIKELY(series->asked == 0) && series->item == series->queue->open)
        queue_item_wake(coord, series->item);
    call->is_taken = true;
    return true;
}

/* ---- Reads with items ---- */

static bool
may_carry(const struct queue_item *item, uint64_t set)
{
    return item->state == QUEUE_WAITING && !item->is_write &&
           !item->avoids_series && item->key_count > 0 && item->user == NULL &&
           item->spec->batching != CMD_BATCHING_NEVER &&
           !item->spec->uses_siblings &&
           (set == 0 || (!item->is_alone &&
                         queue_item_expected(item) < EXPECTED_BYTES_MAX / 2));
}

bool
series_is_worthwhile(const struct coord *coord, const struct queue_item *item)
{
    uint64_t set = item->kind.set;

    if (set == 0) return true;
    for (uint32_t i = 0;
         i < SERIES_READS_MAX && (item = queue_item_next_open(item)) != NULL &&
         item->state == QUEUE_WAITING && !item->is_write;
         i++) {
        if (batch_set_of(coord, item) != set) return true;
    }
    return false;
}

bool
series_send_item(struct coord *coord, struct queue_item *item,
                 const struct queue_item *previous)
{
    struct sending sending = {.coord = coord,
                              .kind = &item->kind,
                              .expected = queue_item_expected(item)};
    struct series *series = previous != NULL ? previous->series : NULL;
    struct series_read *read;
    struct cmd_call call;

    if ((series != NULL && item->queue->series.through + 1 != item->serial) ||
        !may_carry(item, item->kind.set) || batch_needs_own_op(coord, item) ||
        !divide_locate(coord, item, &call) ||
        (item->kind.set == 0 && !divide_is_possible(coord, &call, NULL)))
        return false;
    coord->env->ticks = ticks_now();
    cmd_clock_update(&call);
    if (!is_open(coord, series, call.wall_ms) || series->item != NULL) {
        /* With large replies, series go one at a time. */
        if (series != NULL && sending.expected > SERIES_SMALL_REPLY)
            return false;
        series = series_new(coord, item->queue, call.wall_ms);
    }
    sending.series = series;
    sending.may_lease = leased_read_may_apply(&call) &&
                        store_external_count(coord->store) == 0 &&
                        quorum_allows_lease(coord, &call) &&
                        ((call.spec->flags & CMD_FAST) ||
                         coord->ordered.sets->config.workers == 1) &&
                        sending.expected < SERIES_SMALL_REPLY &&
                        item->failures == 0;
    sending.may_forward = read_send_takes(coord, &call, sending.expected);
    read = begin_read(series, &call, item);
    if (item->kind.set != 0) {
        add_part(&sending, &call, group_of(&sending, call.key.slot));
    } else {
        send_divided(&sending, &call, read);
    }
    end_read(&sending, item->serial);
    item->series = series;
    item->state = QUEUE_SENT;
    item->turn = coord->items.turn;
    return true;
}
