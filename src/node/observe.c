#include "node/observe.h"

#include "base/memory.h"
#include "base/ticks.h"
#include "command/acl/login.h"
#include "command/admin.h"
#include "node/inside.h"
#include "node/own_call.h"

enum {
    WORDS_MAX = 8,
    GATHER_MS = 1000,
    ANSWERS_BYTES_MAX = 16 << 20, /* later answers are dropped */
};

static const struct report {
    enum observe_report bit;
    const char *name;
    const char *words[WORDS_MAX];
    bool takes_key; /* as the last argument */
} reports[] = {
    {REPORT_INFO, "info", {"info", "everything"}, false},
    {REPORT_BRIEF_INFO,
     "info",
     {"info", "server", "clients", "memory", "stats", "errorstats", "ring",
      "cpu"},
     false},
    {REPORT_STATUS, "status", {"kula.status"}, false},
    {REPORT_MAP, "ring", {"kula.ring"}, false},
    {REPORT_HINTS, "hints", {"kula.hints"}, false},
    {REPORT_REPAIR, "repair", {"kula.repair", "status"}, false},
    {REPORT_JOBS, "jobs", {"kula.jobs"}, false},
    {REPORT_EVENTS, "events", {"kula.events"}, false},
    {REPORT_SCALE, "scale", {"kula.scale"}, false},
    {REPORT_TOPOLOGY, "topology", {"kula.topology", "status"}, false},
    {REPORT_LATENCY, "latency", {"latency", "histogram"}, false},
    {REPORT_SLOWLOG, "slowlog", {"slowlog", "get", "25"}, false},
    {REPORT_SLOWLOG_LENGTH, "slowlog_length", {"slowlog", "len"}, false},
    {REPORT_PLACEMENT, "placement", {"kula.ring", "key"}, true},
    {REPORT_COPY, "copy", {"kula.version"}, true},
    {REPORT_HOT_KEYS, "hotkeys", {"kula.hotkeys", "50"}, false},
    {REPORT_PREFIX_MEMORY, "prefixmemory", {"kula.prefixmemory"}, false},
    {REPORT_MEMBERS, "members", {"kula.nodes"}, false},
};

void
observation_deinit(struct observation *observation)
{
    buf_deinit(&observation->key);
    buf_deinit(&observation->user);
    buf_deinit(&observation->password);
    buf_deinit(&observation->replies);
    buf_deinit(&observation->answers);
}

struct message *
observe_message(struct observation *observation)
{
    struct message *message = mem_must_zero(sizeof(*message));

    message->kind = MESSAGE_OBSERVE;
    message->observation = observation;
    return message;
}

static bool
run_report(struct worker *worker, struct client *client,
           const struct report *report, struct bytes key, struct reply *reply)
{
    struct bytes args[WORDS_MAX + 1];
    uint32_t count;

    for (count = 0; count < WORDS_MAX && report->words[count] != NULL; count++)
        args[count] = bytes_str(report->words[count]);
    if (report->takes_key) args[count++] = key.size > 0 ? key : BYTES_LIT("");
    reply_bulk_str(reply, report->name);
    return own_call_run(worker, client, args, count, reply);
}

static bool
is_denial(struct bytes error)
{
    return error.size > 9 && (memcmp(error.data, "-NOAUTH ", 8) == 0 ||
                              memcmp(error.data, "-NOPERM ", 8) == 0);
}

/* Append a map of the wanted reports to `out`. If the client is denied one of
 * them, append the error text instead and return false. */
static bool
run_reports(struct worker *worker, struct client *client, uint32_t wanted,
            struct bytes key, struct buf *out)
{
    struct bytes error = {0};
    struct reply reply;
    int64_t count = 0;
    size_t i;

    reply_init(&reply);
    reply.proto = 3;
    for (i = 0; i < ARRAY_LEN(reports) && !is_denial(error); i++) {
        size_t start = reply.out.used;

        error.size = 0;
        if (!(wanted & reports[i].bit)) continue;
        if (run_report(worker, client, &reports[i], key, &reply)) {
            count++;
        } else {
            error = buf_rest(&reply.out, reply.last_error);
            reply.out.used = start;
        }
    }
    if (is_denial(error)) {
        buf_must_add(out, error.data + 1, error.size - 3);
        count = -1;
    } else {
        reply_set_map(&reply, 0, count);
        wire_put_raw(out, buf_bytes(&reply.out));
    }
    reply_deinit(&reply);
    return count >= 0;
}

void
observe_answer(struct worker *worker, struct bytes question, struct buf *answer)
{
    struct wire_reader reader = wire_reader(question);
    uint32_t wanted = wire_u32(&reader);
    struct bytes key = wire_rest(&reader);

    if (!reader.is_bad) (void)run_reports(worker, NULL, wanted, key, answer);
}

static enum observe_outcome
log_in(struct worker *worker, struct client *client,
       const struct observation *observation)
{
    const struct bytes args[] = {BYTES_LIT("auth"),
                                 buf_bytes(&observation->user),
                                 buf_bytes(&observation->password)};
    struct reply reply;
    bool is_ok;

    if (observation->observer < OBSERVER_USER) return OBSERVE_DONE;
    if (observation->observer == OBSERVER_REMOTE &&
        login_accepts(worker->env->shared, args[1], BYTES_LIT("")))
        return OBSERVE_NO_PASSWORD;
    reply_init(&reply);
    is_ok = own_call_run(worker, client, args, ARRAY_LEN(args), &reply);
    reply_deinit(&reply);
    return is_ok ? OBSERVE_DONE : OBSERVE_WRONG_PASSWORD;
}

static void
keep_answer(void *self, uint16_t node, struct bytes answer)
{
    struct buf *answers = &((struct observation *)self)->answers;

    if (answers->used + answer.size > ANSWERS_BYTES_MAX) return;
    wire_put_u16(answers, node);
    wire_put_bytes(answers, answer);
}

static void
finish(void *self)
{
    struct observation *observation = self;

    observation->done(observation);
}

/* Running the ring-wide reports here also proves that the client may. */
static enum observe_outcome
observe_self(struct worker *worker, struct client *client,
             struct observation *observation)
{
    struct bytes key = buf_bytes(&observation->key);
    struct buf own = {0};

    if (!run_reports(worker, client, observation->ring_reports, key, &own)) {
        observation->replies = own;
        return OBSERVE_FORBIDDEN;
    }
    if (observation->ring_reports != 0)
        keep_answer(observation, mail_own_node(worker), buf_bytes(&own));
    buf_deinit(&own);
    return run_reports(worker, client, observation->reports, key,
                       &observation->replies)
               ? OBSERVE_DONE
               : OBSERVE_FORBIDDEN;
}

static void
observe_peers(struct worker *worker, struct observation *observation)
{
    const struct gathering gathering = {keep_answer, finish, observation};
    struct buf question = {0};

    wire_put_u32(&question, observation->ring_reports);
    wire_put_raw(&question, buf_bytes(&observation->key));
    queries_gather(worker, TOPIC_REPORTS, buf_bytes(&question), GATHER_MS,
                   &gathering);
    buf_deinit(&question);
}

void
observe_start(struct worker *worker, struct observation *observation)
{
    uint64_t began = ticks_now();
    struct client client;

    client_init(&client, 0, worker->env->now_ms);
    login_reset(worker->env, &client);
    memcpy(client.address, observation->address, sizeof(observation->address));
    observation->outcome = log_in(worker, &client, observation);
    if (observation->outcome == OBSERVE_DONE) {
        observation->outcome = observe_self(
            worker, observation->observer == OBSERVER_TRUSTED ? NULL : &client,
            observation);
    }
    client_deinit(&client);
    observation->busy_ticks = ticks_now() - began;
    if (observation->outcome == OBSERVE_DONE && observation->ring_reports != 0)
        observe_peers(worker, observation);
    else
        finish(observation);
}
