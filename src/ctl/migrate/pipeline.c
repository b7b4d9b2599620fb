#include "ctl/migrate/pipeline.h"

#include "base/number.h"
#include "ctl/migrate/meter.h"
#include "ctl/wait.h"
#include "storage/object/limits.h"

#include <stdio.h>

enum {
    BATCH_COMMANDS = 1000,
    BATCH_BYTES = 1024 * 1024,
    PATIENCE_MS = 60 * 1000,
    RELOCATE_MS = 100,
    TRIES_PER_NODE = 10,
    REQUEST_BYTES_DEFAULT = 512 * 1024 * 1024,
    REQUEST_OVERHEAD = 1024,
};

/* The state of one pipeline_run(). */
struct run {
    enum pipeline_retry retry;
    pipeline_handler *handle;
    void *context;
    size_t next; /* the first step that has not been handled */
    uint32_t failures;
    int64_t deadline_ms;
    char reason[CTL_ERROR_MAX];
};

int64_t
pipeline_deadline_ms(const struct ctl *ctl)
{
    return ctl->wait_ms >= 0 ? wait_deadline_ms(ctl)
                             : wait_now_ms() + PATIENCE_MS;
}

/* ---- the batch ---- */

static size_t
step_count(const struct pipeline *pipeline)
{
    return pipeline->steps.used / sizeof(struct pipeline_step);
}

static const struct pipeline_step *
step_at(const struct pipeline *pipeline, size_t index)
{
    return (const struct pipeline_step *)(void *)pipeline->steps.data + index;
}

static void
put_header(struct buf *out, char kind, size_t number)
{
    char text[1 + NUMBER_INT_ROOM] = {kind};

    buf_must_add(out, text, 1 + number_format_int(text + 1, (int64_t)number));
    buf_must_add(out, "\r\n", 2);
}

void
pipeline_add(struct pipeline *pipeline, uint32_t db, uint32_t tag,
             const struct bytes *words, uint32_t count)
{
    struct buf *out = &pipeline->commands;
    struct pipeline_step step = {.at = out->used, .db = db, .tag = tag};
    uint32_t i;

    put_header(out, '*', count);
    for (i = 0; i < count; i++) {
        put_header(out, '$', words[i].size);
        if (i == 1) {
            step.key_at = out->used;
            step.key_size = words[i].size;
        }
        buf_must_add(out, words[i].data, words[i].size);
        buf_must_add(out, "\r\n", 2);
    }
    buf_must_add(&pipeline->steps, &step, sizeof(step));
}

bool
pipeline_is_full(const struct pipeline *pipeline)
{
    return step_count(pipeline) >= BATCH_COMMANDS ||
           pipeline->commands.used >= BATCH_BYTES;
}

struct bytes
pipeline_key(const struct pipeline *pipeline, const struct pipeline_step *step)
{
    return bytes_of(pipeline->commands.data + step->key_at, step->key_size);
}

/* ---- one attempt ---- */

static bool
needs_select(const struct pipeline_step *step, uint32_t *selected)
{
    if (step->db == PIPELINE_ANY_DB || step->db == *selected) return false;
    *selected = step->db;
    return true;
}

static void
send_rest(struct pipeline *pipeline, size_t first)
{
    size_t from = step_at(pipeline, first)->at, i;
    uint32_t selected = pipeline->selected;
    char select[48];

    for (i = first; i < step_count(pipeline); i++) {
        const struct pipeline_step *step = step_at(pipeline, i);

        if (!needs_select(step, &selected)) continue;
        peer_send(&pipeline->peer,
                  bytes_of(pipeline->commands.data + from, step->at - from));
        (void)snprintf(select, sizeof(select),
                       "*2\r\n$6\r\nSELECT\r\n$%d\r\n%u\r\n",
                       snprintf(NULL, 0, "%u", selected), selected);
        peer_send(&pipeline->peer, bytes_str(select));
        from = step->at;
    }
    peer_send(&pipeline->peer, buf_rest(&pipeline->commands, from));
}

static bool
is_temporary(const redisReply *reply)
{
    static const char *const errors[] = {"NOQUORUM ",  "UNCERTAIN ", "LOADING ",
                                         "TRYAGAIN ",  "DUPLICATE ", "BUSY ",
                                         "MASTERDOWN "};
    size_t i;

    for (i = 0; i < ARRAY_LEN(errors); i++) {
        if (value_is_error(reply, errors[i])) return true;
    }
    return false;
}

static redisReply *
await_reply(struct pipeline *pipeline)
{
    struct peer *peer = &pipeline->peer;
    int64_t deadline_ms;
    redisReply *reply;

    if (pipeline->relocate == NULL) return peer_receive(peer);
    deadline_ms =
        pipeline_deadline_ms(pipeline->ctl) + pipeline->ctl->timeout_ms;
    while ((reply = peer_poll(peer, RELOCATE_MS)) == NULL &&
           peer->context != NULL) {
        pipeline->relocate(pipeline->context);
        if (wait_now_ms() > deadline_ms)
            peer_abandon(peer, CTL_TIMED_OUT, "no answer in time");
    }
    return reply;
}

/* A refused SELECT has let the command run in another database. */
static redisReply *
receive(struct pipeline *pipeline, const struct pipeline_step *step)
{
    if (needs_select(step, &pipeline->selected)) {
        redisReply *reply = await_reply(pipeline);

        if (reply != NULL)
            (void)pipeline_expect(pipeline, reply, REDIS_REPLY_STATUS);
        freeReplyObject(reply);
    }
    return await_reply(pipeline);
}

/* Advance run->next up to the first command that has to be sent again. */
static void
attempt(struct pipeline *pipeline, struct run *run)
{
    size_t i;

    send_rest(pipeline, run->next);
    for (i = run->next; i < step_count(pipeline); i++) {
        redisReply *reply = receive(pipeline, step_at(pipeline, i));

        if (reply == NULL && pipeline->peer.code == CTL_TIMED_OUT)
            (void)failure_set(pipeline->failure, CTL_TIMED_OUT,
                              "the %s does not answer", pipeline->name);
        if (i != run->next || pipeline->failure->code != CTL_OK) {
            /* only drain the connection */
        } else if (run->retry != RETRY_NONE &&
                   (reply == NULL || is_temporary(reply))) {
            (void)snprintf(run->reason, sizeof(run->reason), "%s",
                           reply != NULL ? reply->str : pipeline->peer.error);
        } else if (run->handle(run->context, step_at(pipeline, i), &reply)) {
            run->next++;
        }
        freeReplyObject(reply);
    }
}

/* ---- retries ---- */

/* Other threads dial while a pipeline's own thread replaces its members. */
static pthread_mutex_t members_mutex = PTHREAD_MUTEX_INITIALIZER;

uint32_t
pipeline_contacts(const struct pipeline *pipeline)
{
    uint32_t count;

    (void)pthread_mutex_lock(&members_mutex);
    count = pipeline->members.count + 1;
    (void)pthread_mutex_unlock(&members_mutex);
    return count;
}

void
pipeline_set_members(struct pipeline *pipeline, redisReply *status)
{
    struct gather members = {.status = status};

    gather_list_nodes(&members, pipeline->ctl);
    for (uint32_t i = 0; i < members.count; i++)
        members.nodes[i].is_first &= pipeline->contact == 0;
    (void)pthread_mutex_lock(&members_mutex);
    gather_deinit(&pipeline->members);
    pipeline->members = members;
    (void)pthread_mutex_unlock(&members_mutex);
}

bool
pipeline_dial(const struct pipeline *pipeline, uint32_t attempt,
              struct peer *peer)
{
    struct ctl contact = *pipeline->ctl;
    uint32_t index;

    (void)pthread_mutex_lock(&members_mutex);
    index = attempt % (pipeline->members.count + 1);
    if (index > 0)
        gather_contact(&contact, &pipeline->members.nodes[index - 1]);
    (void)pthread_mutex_unlock(&members_mutex);
    contact.db = 0;
    if (peer_open_first(peer, &contact) && peer_choose_node_view(peer))
        return true;
    peer_close(peer);
    return false;
}

static bool
connect_contact(struct pipeline *pipeline)
{
    int64_t patience_ms = pipeline_deadline_ms(pipeline->ctl) - wait_now_ms();

    pipeline->selected = 0;
    if (pipeline->relocate != NULL) pipeline->relocate(pipeline->context);
    if (!pipeline_dial(pipeline, pipeline->contact, &pipeline->peer))
        return false;
    if (patience_ms > pipeline->ctl->timeout_ms)
        peer_set_timeout(&pipeline->peer, patience_ms);
    return pipeline->on_connect == NULL ||
           pipeline->on_connect(pipeline->context);
}

static bool
prepare_retry(struct pipeline *pipeline, struct run *run)
{
    bool is_lost = pipeline->peer.context == NULL;

    if (run->failures++ == 0) {
        run->deadline_ms = pipeline_deadline_ms(pipeline->ctl);
        meter_note("retrying: %s: %s", pipeline->name, run->reason);
    }
    if (!wait_pause(run->deadline_ms)) {
        return failure_set(
            pipeline->failure, is_lost ? pipeline->peer.code : CTL_TIMED_OUT,
            "gave up on the %s: %s", pipeline->name, run->reason);
    }
    if (is_lost || run->failures % TRIES_PER_NODE == 0) {
        peer_close(&pipeline->peer);
        pipeline->contact =
            (pipeline->contact + 1) % (pipeline->members.count + 1);
    }
    if (run->retry == RETRY_ALL) run->next = 0;
    return true;
}

bool
pipeline_run(struct pipeline *pipeline, enum pipeline_retry retry,
             pipeline_handler *handle, void *context)
{
    struct run run = {.retry = retry, .handle = handle, .context = context};

    while (run.next < step_count(pipeline) &&
           pipeline->failure->code == CTL_OK) {
        size_t before = run.next;

        if (pipeline->peer.context != NULL || connect_contact(pipeline)) {
            attempt(pipeline, &run);
        } else {
            (void)snprintf(run.reason, sizeof(run.reason), "%s",
                           pipeline->peer.error);
        }
        if (run.next > before && retry == RETRY_REST && run.failures > 0)
            run.deadline_ms = pipeline_deadline_ms(pipeline->ctl);
        if (run.next < step_count(pipeline) &&
            pipeline->failure->code == CTL_OK)
            (void)prepare_retry(pipeline, &run);
    }
    pipeline->commands.used = pipeline->steps.used = 0;
    return pipeline->failure->code == CTL_OK;
}

/* ---- single commands ---- */

static bool
keep_reply(void *context, const struct pipeline_step *step, redisReply **reply)
{
    (void)step;
    *(redisReply **)context = *reply;
    *reply = NULL;
    return true;
}

redisReply *
pipeline_try(struct pipeline *pipeline, uint32_t db, const struct bytes *words,
             uint32_t count)
{
    redisReply *reply = NULL;

    ASSERT(step_count(pipeline) == 0 || pipeline->failure->code != CTL_OK);
    pipeline_add(pipeline, db, 0, words, count);
    (void)pipeline_run(pipeline, RETRY_REST, keep_reply, &reply);
    return reply;
}

bool
pipeline_expect(struct pipeline *pipeline, const redisReply *reply, int type)
{
    int code;

    if (reply->type == type && type != REDIS_REPLY_ERROR) return true;
    if (reply->type != REDIS_REPLY_ERROR)
        return failure_set(pipeline->failure, CTL_NEGATIVE,
                           "unexpected reply from the %s", pipeline->name);
    code = peer_code_of(reply->str);
    return failure_set(pipeline->failure,
                       code == CTL_NEGATIVE ? CTL_REFUSED : code,
                       "the %s answered: %s%s", pipeline->name, reply->str,
                       peer_advice(&pipeline->peer, reply->str));
}

redisReply *
pipeline_call(struct pipeline *pipeline, uint32_t db, const struct bytes *words,
              uint32_t count)
{
    redisReply *reply = pipeline_try(pipeline, db, words, count);

    if (reply == NULL || pipeline_expect(pipeline, reply, reply->type))
        return reply;
    freeReplyObject(reply);
    return NULL;
}

/* ---- opening ---- */

static bool
count_database(void *context, const struct pipeline_step *step,
               redisReply **reply)
{
    struct pipeline *pipeline = context;

    if ((*reply)->type == REDIS_REPLY_ERROR) return true;
    pipeline->selected = step->tag;
    pipeline->db_count = step->tag + 1;
    return true;
}

static bool
probe_databases(struct pipeline *pipeline, uint32_t end)
{
    char db[NUMBER_INT_ROOM];

    for (uint32_t i = pipeline->db_count; i < end; i++) {
        pipeline_add(pipeline, PIPELINE_ANY_DB, i,
                     PIPELINE_WORDS(BYTES_LIT("SELECT"),
                                    bytes_of(db, number_format_int(db, i))));
    }
    return pipeline_run(pipeline, RETRY_ALL, count_database, pipeline);
}

static bool
open_contact(struct pipeline *pipeline, const struct ctl *ctl, const char *name,
             struct failure *failure)
{
    *pipeline = (struct pipeline){
        .ctl = ctl, .name = name, .failure = failure, .db_count = 1};
    if (ctl->db != 0)
        return failure_set(failure, CTL_USAGE,
                           "this verb covers all databases: do not select one");
    if (!connect_contact(pipeline))
        return failure_set(failure, pipeline->peer.code, "%s: %s", name,
                           pipeline->peer.error);
    return true;
}

bool
pipeline_open(struct pipeline *pipeline, const struct ctl *ctl,
              const char *name, struct failure *failure)
{
    if (!open_contact(pipeline, ctl, name, failure)) return false;
    /* Most servers have 16, and count each refusal as an error. */
    return probe_databases(pipeline, STORE_LOW_DBS + 1) &&
           (pipeline->db_count <= STORE_LOW_DBS ||
            probe_databases(pipeline, STORE_DBS));
}

static uint64_t
read_limit(const struct ctl *ctl, const char *name)
{
    redisReply *config =
        peer_try(ctl, 3, (const char *[]){"CONFIG", "GET", name});
    int64_t limit;

    if (!number_parse_int(bytes_str(value_text(config, name)), &limit) ||
        limit <= REQUEST_OVERHEAD)
        limit = REQUEST_BYTES_DEFAULT;
    freeReplyObject(config);
    return (uint64_t)limit;
}

bool
pipeline_may_have(struct pipeline *pipeline, const char *section,
                  const char *field)
{
    redisReply *info =
        pipeline_try(pipeline, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("INFO"), bytes_str(section)));
    bool may_have = value_is_error(info, "") || value_info_int(info, field) > 0;

    freeReplyObject(info);
    return may_have;
}

bool
pipeline_open_ring(struct pipeline *pipeline, const struct ctl *ctl,
                   struct failure *failure)
{
    if (!pipeline_open(pipeline, ctl, ctl->is_source ? "target" : "ring",
                       failure))
        return false;
    /* These are optional: the user may lack the permission. */
    (void)gather_run(&pipeline->members, ctl, 0, NULL);
    pipeline->string_bytes_max = read_limit(ctl, "proto-max-bulk-len");
    pipeline->request_bytes_max =
        min_u64(read_limit(ctl, "client-query-buffer-limit") - REQUEST_OVERHEAD,
                pipeline->string_bytes_max);
    return true;
}

bool
pipeline_open_keyless(struct pipeline *pipeline, const struct ctl *ctl,
                      struct failure *failure)
{
    if (!open_contact(pipeline, ctl, "ring", failure)) return false;
    (void)gather_run(&pipeline->members, ctl, 0, NULL);
    return true;
}

void
pipeline_close(struct pipeline *pipeline)
{
    peer_close(&pipeline->peer);
    gather_deinit(&pipeline->members);
    buf_deinit(&pipeline->commands);
    buf_deinit(&pipeline->steps);
}
