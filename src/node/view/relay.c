/*
 * A relay has up to three rounds, each of which is one query:
 *
 *     CHECK --> the command runs here --> RUN --> CONFIRM --> reply
 *                                                  ^   |
 *                                                  +---+ some node is not ready
 *
 * Running here first keeps a malformed command from the other nodes. A question
 * that visits all workers cannot be answered at once, so this node gets it by
 * mail like any other. The open query owns the relay.
 */
#include "node/view/relay.h"

#include "base/memory.h"
#include "node/admin/clients.h"
#include "node/evict.h"
#include "node/links/bus.h"
#include "node/messages/monitor.h"
#include "node/messages/queries.h"
#include "node/services/service/api.h"
#include "node/view/config_handoff.h"
#include "node/view/config_order.h"
#include "node/view/config_plan.h"
#include "node/view/part.h"
#include "redis/command/call_stats.h"
#include "redis/command/reply_size.h"
#include "redis/command/server/ring/view.h"
#include "redis/command/server/ring/view_merge.h"
#include "redis/resp/count.h"
#include "redis/resp/reply_limit.h"

enum {
    MONITOR_MS = 1000, /* less than a subscription lasts */
    PAUSE_LATE_MS = 250,
    WAIT_MAX_MS = 20 * 1000,
    REQUEST_BYTES_MAX = 1 << 20,
};

enum round { ROUND_CHECK, ROUND_RUN, ROUND_CONFIRM };

struct relay {
    struct worker *worker;
    const struct cmd_spec *spec;
    uint64_t client_id;
    bool is_change;
    enum round round;
    int64_t deadline_ms;
    int64_t late_ms; /* from then on, a pause must be renewed; 0: never */
    struct buf own;  /* the question for this node; empty: it gets plan.run */
    struct relay_plan plan;
    struct buf expected; /* the answer to CHECK or CONFIRM */
    struct buf parts;    /* the answers to RUN, one after the other */
    uint16_t differing;  /* a node whose answer was not the expected one */
    uint16_t absent;     /* a node that was not awaited */
    uint16_t failed;     /* a node that has failed, */
    struct buf error;    /* and its error; empty: it has not answered */
    uint32_t failures;
    struct buf replaced;  /* by CONFIG SET here (config_order_prepare) */
    struct stamp version; /* of that change */
    uint8_t checked[RING_NUMBERS / 8]; /* a bit per answer to CHECK */
    struct clients_job clients;        /* of CMD_VIEW_CLIENTS */
    struct reply reply;
};

static struct relay *
relay_new(const struct cmd_call *call)
{
    struct relay *relay = mem_must_zero(sizeof(*relay));

    relay->worker = worker_of_call(call);
    relay->spec = call->spec;
    relay->client_id = call->client->id;
    reply_init(&relay->reply);
    relay->reply.proto = call->reply->proto;
    return relay;
}

static void
relay_free(struct relay *relay)
{
    buf_deinit(&relay->own);
    buf_deinit(&relay->plan.check);
    buf_deinit(&relay->plan.run);
    buf_deinit(&relay->plan.confirm);
    buf_deinit(&relay->expected);
    buf_deinit(&relay->parts);
    buf_deinit(&relay->error);
    buf_deinit(&relay->replaced);
    clients_job_deinit(&relay->clients);
    reply_deinit(&relay->reply);
    mem_free(relay);
}

/* ---- answers ---- */

static bool
is_error(struct bytes value)
{
    return value.size > 0 && value.data[0] == '-';
}

static void
note_failure(struct relay *relay, uint16_t node, struct bytes error)
{
    if (relay->failures++ > 0) return;
    relay->failed = node;
    wire_put_raw(&relay->error, error);
}

static void
hand_off(struct relay *relay, uint16_t node)
{
    if (relay->spec->view == CMD_VIEW_SETTINGS && relay->round == ROUND_RUN)
        config_handoff_add(relay->worker, node, buf_bytes(&relay->replaced),
                           relay->version);
}

static bool
awaits(void *self, uint16_t node)
{
    struct relay *relay = self;
    uint32_t health =
        ring_view_health(ring_view(worker_ring(relay->worker)), node);
    uint32_t gone = PEER_DOWN | PEER_RETURNING;

    if (node == mail_own_node(relay->worker))
        return relay->spec->view == CMD_VIEW_CLIENTS ||
               (relay->spec->view == CMD_VIEW_SETTINGS &&
                relay->round == ROUND_RUN) ||
               (relay->spec->view == CMD_VIEW_PAUSE &&
                relay->round == ROUND_CONFIRM);
    if (!clients_may_be_at(&relay->clients.query, node)) return false;
    /* A node that missed CHECK may be smaller. A hint compares the values. */
    if (relay->round == ROUND_RUN && relay->plan.check.used > 0 &&
        !(relay->checked[node / 8] & 1U << node % 8)) {
        hand_off(relay, node);
        return false;
    }
    if (health & PEER_REACHABLE) return true;
    /* A ring-wide value reaches the node later. Applications set one as they
     * start, which must work during an outage. */
    if (relay->spec->view == CMD_VIEW_SETTINGS && relay->round == ROUND_CONFIRM)
        return false;
    /* After half the ring has died, no node is declared DOWN. CONFIG SET need
     * not wait for that, because it leaves a hint. */
    if (relay->spec->view == CMD_VIEW_SETTINGS) gone |= PEER_SILENT;
    if (relay->is_change && !(health & gone)) return true;
    relay->absent = node;
    hand_off(relay, node);
    return false;
}

static void
miss(void *self, uint16_t node)
{
    struct relay *relay = self;

    hand_off(relay, node);
    /* A late node still gets the subscription, before its next commands. */
    if (relay->spec->view != CMD_VIEW_MONITOR)
        note_failure(relay, node, BYTES_LIT(""));
}

static void
take(void *self, uint16_t node, struct bytes answer)
{
    struct relay *relay = self;

    if (relay->round == ROUND_CHECK)
        relay->checked[node / 8] |= (uint8_t)(1U << node % 8);
    if (resp_count(answer) != 1) {
        miss(relay, node);
    } else if (is_error(answer)) {
        note_failure(relay, node, bytes_of(answer.data + 1, answer.size - 3));
    } else if (relay->round != ROUND_RUN) {
        if (!bytes_equal(answer, buf_bytes(&relay->expected)))
            relay->differing = node;
    } else if (relay->parts.used + answer.size >
               reply_size_limit(worker_env(relay->worker), false)) {
        note_failure(relay, node, bytes_str(reply_limit_error(false)));
    } else {
        wire_put_raw(&relay->parts, answer);
    }
}

static void
answer_here(struct relay *relay, const struct buf *question, struct buf *answer)
{
    bool is_answered = part_answer(relay->worker, (struct mail_address){0},
                                   buf_bytes(question), answer);

    ASSERT(is_answered);
}

/* ---- the reply ---- */

static void
name_node(struct worker *worker, uint16_t node, struct buf *out)
{
    struct member_view view;

    buf_must_printf(out, "node %u", node);
    ring_enter(worker);
    if (members_by_number(ring_members(worker_ring(worker)), node, &view) &&
        view.facts != NULL)
        buf_must_printf(out, " (%s:%u)", view.facts->host, view.facts->port);
    ring_leave(worker);
}

static void
reply_failure(struct relay *relay)
{
    struct buf text = {0};

    name_node(relay->worker, relay->failed, &text);
    if (relay->error.used == 0) {
        buf_must_printf(&text, " did not answer");
    } else {
        buf_must_printf(&text, " replied: ");
        wire_put_raw(&text, buf_bytes(&relay->error));
    }
    if (relay->failures > 1)
        buf_must_printf(&text, "; %u more failed", relay->failures - 1);
    if (relay->is_change)
        buf_must_printf(&text, relay->round == ROUND_CHECK
                                   ? "; nothing has changed"
                                   : "; the other nodes ran the command");
    reply_errorf(&relay->reply, "ERR %.*s", (int)text.used, text.data);
    buf_deinit(&text);
}

static void
reply_difference(struct relay *relay)
{
    struct buf text = {0};

    name_node(relay->worker, relay->differing, &text);
    buf_must_printf(&text, relay->spec->view == CMD_VIEW_PAUSE
                               ? " is paused, but still has writes under way"
                               : " has another value");
    buf_must_add(&text, "", 1);
    if (relay->round == ROUND_CHECK) {
        config_plan_refuse(&relay->reply, SETTING_MAXMEMORY, text.data);
    } else {
        reply_errorf(&relay->reply, "ERR %s", text.data);
    }
    buf_deinit(&text);
}

/* That node may only be cut off, and go on taking writes. */
static void
reply_absence(struct relay *relay)
{
    struct buf text = {0};

    name_node(relay->worker, relay->absent, &text);
    reply_errorf(&relay->reply,
                 "ERR %.*s is down, but the other nodes are paused",
                 (int)text.used, text.data);
    buf_deinit(&text);
}

static void
reply_merged(struct relay *relay)
{
    struct bytes rest = buf_bytes(&relay->parts);
    uint32_t count = (uint32_t)resp_count(rest);
    struct bytes *parts = mem_must_array(NULL, count + 1, sizeof(*parts));

    for (uint32_t i = 0; i < count; i++) {
        parts[i] = rest;
        (void)resp_skip(&rest);
        parts[i].size -= rest.size;
    }
    if (relay->spec->view == CMD_VIEW_CLIENTS) {
        clients_merge(relay->worker, &relay->clients, parts, count,
                      &relay->reply);
    } else {
        view_merge(relay->spec->view, parts, count, &relay->reply);
    }
    mem_free(parts);
}

static void
finish(struct relay *relay, struct session *session)
{
    struct cmd_env *env = worker_env(relay->worker);
    struct cmd_call call = {
        .env = env, .client = &session->client, .reply = &relay->reply};

    if (is_error(buf_bytes(&relay->parts))) {
        reply_raw(call.reply, buf_bytes(&relay->parts));
        call.reply->errors = 1;
    } else if (relay->failures > 0) {
        reply_failure(relay);
    } else if (relay->differing != 0) {
        reply_difference(relay);
    } else if (relay->spec->view == CMD_VIEW_PAUSE && relay->absent != 0) {
        reply_absence(relay);
    } else if (relay->spec->view == CMD_VIEW_MONITOR) {
        relay->spec->run_here(&call); /* only now, so no line precedes the OK */
    } else {
        reply_merged(relay);
    }
    if (call.reply->errors > 0)
        call_stats_note_errors(&call, &env->stats[relay->spec->index]);
    if (call.reply->is_broken) session->client.flags |= CLIENT_KILLED;
    session_finish(session, env, buf_bytes(&call.reply->out));
    worker_wake(relay->worker, session);
}

/* ---- rounds ---- */

static void end_round(void *self);

/* Long enough for a node that has just crashed to be declared DOWN. */
static int64_t
round_timeout_ms(const struct relay *relay)
{
    int64_t timeout_ms =
        2 * settings_int(worker_shared(relay->worker)->settings,
                         SETTING_NODE_TIMEOUT_MS);

    if (relay->spec->view == CMD_VIEW_MONITOR) return MONITOR_MS;
    return timeout_ms < WAIT_MAX_MS ? timeout_ms : WAIT_MAX_MS;
}

static void
begin_round(struct relay *relay, enum round round, const struct buf *question)
{
    const struct gathering gathering = {.take = take,
                                        .end = end_round,
                                        .self = relay,
                                        .awaits = awaits,
                                        .miss = miss,
                                        .is_delayed = relay->differing != 0,
                                        .is_repeated = !relay->is_change ||
                                                       round != ROUND_RUN};
    int64_t timeout_ms = round_timeout_ms(relay);

    if (relay->differing == 0)
        relay->deadline_ms = worker_env(relay->worker)->now_ms + timeout_ms;
    relay->round = round;
    relay->differing = 0;
    relay->expected.used = 0;
    if (relay->spec->view == CMD_VIEW_PAUSE) {
        wire_put_raw(&relay->expected, BYTES_LIT(":0\r\n"));
    } else if (round != ROUND_RUN) {
        answer_here(relay, question, &relay->expected);
    }
    queries_gather(relay->worker, TOPIC_COMMAND, buf_bytes(question),
                   timeout_ms, &gathering);
}

/* A pause can run out while a crashed node is awaited. It then starts once
 * more, so that it lasts as long after the OK as the client has asked. */
static void
renew_late_pause(struct relay *relay)
{
    if (relay->round != ROUND_CONFIRM || relay->differing != 0 ||
        relay->late_ms == 0 ||
        worker_env(relay->worker)->now_ms < relay->late_ms)
        return;
    relay->late_ms = 0;
    relay->round = ROUND_CHECK;
}

static void
note_replaced(struct relay *relay)
{
    if (relay->spec->view == CMD_VIEW_SETTINGS && relay->plan.run.used > 0)
        config_order_prepare(relay->worker, &relay->plan.run, &relay->replaced);
}

/* Begin the round after relay->round. Return false if there is none. */
static bool
advance(struct relay *relay)
{
    if (relay->failures > 0) return false;
    renew_late_pause(relay);
    if (relay->round == ROUND_CHECK) {
        int64_t limit = settings_int(worker_shared(relay->worker)->settings,
                                     SETTING_MAXMEMORY);

        if (relay->differing != 0) return false;
        note_replaced(relay);
        if (relay->own.used > 0) answer_here(relay, &relay->own, &relay->parts);
        if (is_error(buf_bytes(&relay->parts))) return false;
        evict_note_ring_limit(relay->worker, limit);
        if (relay->plan.run.used > 0) {
            if (relay->spec->view == CMD_VIEW_SETTINGS)
                relay->version =
                    config_order_stamp(relay->worker, &relay->plan.run);
            begin_round(relay, ROUND_RUN, &relay->plan.run);
            return true;
        }
    }
    if (relay->plan.confirm.used == 0 ||
        (relay->round == ROUND_CONFIRM &&
         (relay->differing == 0 ||
          worker_env(relay->worker)->now_ms >= relay->deadline_ms)))
        return false;
    begin_round(relay, ROUND_CONFIRM, &relay->plan.confirm);
    return true;
}

static void
end_round(void *self)
{
    struct relay *relay = self;
    struct session *session = clients_find(relay->worker, relay->client_id);

    if (session != NULL && advance(relay)) return;
    if (session != NULL) finish(relay, session);
    relay_free(relay);
}

/* ---- starting ---- */

static void
put_command(struct buf *question, const struct cmd_call *call)
{
    part_begin(question, PART_RUN, call->reply->proto, call->client->id);
    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(question, call->args[i]);
}

/* Return false after replying with an error. */
static bool
admit(struct cmd_call *call)
{
    size_t size = 0;

    for (uint32_t i = 0; i < call->arg_count; i++)
        size += 1 + call->args[i].size;
    if (size > REQUEST_BYTES_MAX) {
        reply_error(call->reply,
                    "ERR a server command for other nodes is limited to 1 MiB");
    } else if (!queries_have_room(worker_of_call(call))) {
        reply_error(call->reply,
                    "ERR too many commands are waiting for other nodes");
    } else {
        return true;
    }
    return false;
}

/* A ring that has shrunk to one node keeps its router. */
static bool
has_peers(const struct worker *worker, const struct client_query *query)
{
    for (uint32_t i = 0; i < worker_peer_count(worker); i++) {
        const struct bus_peer *peer = worker_bus(worker)->peers[i];

        if (peer->number != 0 && !peer->is_gone &&
            clients_may_be_at(query, (uint16_t)peer->number))
            return true;
    }
    return false;
}

/* Return false after replying with an error. */
static bool
make_plan(struct relay *relay, struct cmd_call *call)
{
    enum cmd_view view = call->spec->view;

    relay->is_change = view >= CMD_VIEW_CHANGE ||
                       (view == CMD_VIEW_LOG && call->arg_count == 3 &&
                        cmd_arg_is(call, 2, "reset"));
    if (view == CMD_VIEW_MONITOR) {
        part_begin(&relay->plan.run, PART_MONITOR, 2, 0);
        return true;
    }
    put_command(&relay->own, call);
    if (view == CMD_VIEW_SETTINGS) return config_plan_make(call, &relay->plan);
    put_command(&relay->plan.run, call);
    if (view == CMD_VIEW_PAUSE) {
        part_begin(&relay->plan.confirm, PART_WRITERS, 2, 0);
        relay->late_ms = call->env->now_ms + PAUSE_LATE_MS;
    }
    return true;
}

/* Return true if a query has taken the relay. Otherwise it has replied. */
static bool
start(struct relay *relay, struct cmd_call *call)
{
    const struct relay_plan *plan = &relay->plan;
    size_t at = call->reply->out.used;

    if (call->is_in_exec || plan->run.used + plan->confirm.used == 0) {
        note_replaced(relay);
        call->spec->run_here(call);
        if (!relay->is_change || plan->run.used == 0 ||
            is_error(buf_rest(&call->reply->out, at)))
            return false;
        if (relay->spec->view == CMD_VIEW_SETTINGS) {
            relay->client_id = 0; /* nobody waits */
            relay->version =
                config_order_stamp(relay->worker, &relay->plan.run);
            begin_round(relay, ROUND_RUN, &plan->run);
            return true;
        }
        queries_tell_peers(call, TOPIC_COMMAND, buf_bytes(&plan->run));
        return false;
    }
    if (plan->check.used > 0) {
        begin_round(relay, ROUND_CHECK, &plan->check);
    } else if (!advance(relay)) {
        reply_raw(call->reply, buf_bytes(&relay->parts));
        call->reply->errors++;
        call->reply->last_error = at;
        return false;
    }
    call->client->flags |= CLIENT_WAITING;
    return true;
}

void
relay_run(struct cmd_call *call)
{
    if (!has_peers(worker_of_call(call), &(struct client_query){0})) {
        call->spec->run_here(call);
    } else if (admit(call)) {
        struct relay *relay = relay_new(call);

        if (!make_plan(relay, call) || !start(relay, call)) relay_free(relay);
    }
}

static void
start_for_clients(struct cmd_call *call, const struct client_query *query)
{
    struct relay *relay = relay_new(call);

    relay->is_change = query->is_kill;
    clients_copy_query(&relay->clients, query);
    put_command(&relay->plan.run, call);
    if (call->is_in_exec) {
        relay->client_id = 0; /* nobody waits */
        clients_ask(call, query);
    } else {
        call->client->flags |= CLIENT_WAITING;
    }
    begin_round(relay, ROUND_RUN, &relay->plan.run);
}

void
relay_clients(struct cmd_call *call, const struct client_query *query)
{
    if (view_is_part(call)) {
        part_clients(call, query);
    } else if (!view_may_relay(call) || (call->is_in_exec && !query->is_kill) ||
               (query->ids == NULL &&
                !view_is_ring(call->env->shared, call->client)) ||
               !has_peers(worker_of_call(call), query)) {
        clients_ask(call, query);
    } else if (admit(call)) {
        start_for_clients(call, query);
    }
}

void
relay_tick(struct worker *worker)
{
    struct buf question = {0};

    if (!monitor_wants_ring(worker)) return;
    part_begin(&question, PART_MONITOR, 2, 0);
    queries_tell_peers(&(struct cmd_call){.env = worker_env(worker)},
                       TOPIC_COMMAND, buf_bytes(&question));
    buf_deinit(&question);
}
