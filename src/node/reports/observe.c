#include "node/reports/observe.h"

#include "base/ticks.h"
#include "node/messages/queries.h"
#include "node/services/service/api.h"
#include "node/services/service/mail.h"
#include "node/services/service/own_call.h"
#include "redis/command/acl/login.h"

enum {
    GATHER_MS = 1000,
    ANSWERS_BYTES_MAX = 16 << 20, /* later answers are dropped */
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

/* Return true if something other than a login keeps clients from the reports.
 * HTTP has no equivalent of it, so a password takes its place. */
static bool
needs_password(const struct cmd_shared *shared,
               const struct observation *observation)
{
    return observation->observer == OBSERVER_REMOTE ||
           !login_has_public_port(shared) ||
           observe_is_renamed(shared->settings,
                              observation->reports | observation->ring_reports);
}

static enum observe_outcome
log_in(struct worker *worker, struct client *client,
       const struct observation *observation)
{
    const struct bytes args[] = {BYTES_LIT("auth"),
                                 buf_bytes(&observation->user),
                                 buf_bytes(&observation->password)};
    struct cmd_shared *shared = worker_shared(worker);
    struct reply reply;
    bool is_ok;

    if (observation->observer == OBSERVER_TRUSTED) return OBSERVE_DONE;
    if (atomic_load(&shared->users.is_awaited)) return OBSERVE_NO_USERS;
    if (observation->observer == OBSERVER_ANONYMOUS)
        return (client->flags & CLIENT_AUTHENTICATED) &&
                       !needs_password(shared, observation)
                   ? OBSERVE_DONE
                   : OBSERVE_NO_LOGIN;
    if (needs_password(shared, observation) &&
        login_accepts(shared, args[1], BYTES_LIT("")))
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

    if (!observe_run_reports(worker, client, observation->ring_reports, key,
                             &own)) {
        observation->replies = own;
        return OBSERVE_FORBIDDEN;
    }
    if (observation->ring_reports != 0)
        keep_answer(observation, mail_own_node(worker), buf_bytes(&own));
    buf_deinit(&own);
    return observe_run_reports(worker, client, observation->reports, key,
                               &observation->replies)
               ? OBSERVE_DONE
               : OBSERVE_FORBIDDEN;
}

static void
observe_peers(struct worker *worker, struct observation *observation)
{
    const struct gathering gathering = {
        .take = keep_answer, .end = finish, .self = observation};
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

    client_init(&client, 0, worker_env(worker)->now_ms);
    login_reset(worker_env(worker), &client);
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
