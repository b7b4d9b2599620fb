/*
 * A request that needs a report or a password check becomes a job:
 *
 *     waiting --post--> with the worker --is_done--> answered and freed
 *
 * A job that times out is answered at once, but stays until the worker is done
 * with it. After each job, posting pauses for PAUSE_FACTOR times as long as the
 * worker was busy, so any number of scrapers get about a tenth of one worker.
 */
#include "system/admin/requests.h"

#include "base/memory.h"
#include "base/ticks.h"
#include "node/readiness.h"
#include "system/admin/access.h"
#include "system/admin/routes.h"
#include "system/os/process/clock.h"

#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { PAUSE_FACTOR = 9, PAUSE_MAX_US = 100000, POLL_US = 100000 };

static const char login_text[] =
    "NOAUTH send the name and password of a user as Basic authorization, or "
    "requirepass as a Bearer token";

struct job {
    struct observation observation; /* first: see on_observed */
    struct evhttp_request *request; /* NULL once answered */
    const struct route *route;
    int64_t deadline_ms;
    int wake_fd;
    bool is_posted;
    _Atomic bool is_done;
};

struct requests {
    struct node *node;
    struct loops *loops;
    const struct recorder *recorder;
    int wake_fd;
    struct event *wake, *timer;
    uint64_t resume_us; /* monotonic; nothing is posted earlier */
    uint32_t count, posted_count;
    struct job *jobs[REQUESTS_MAX]; /* oldest first */
};

/* ---- jobs ---- */

/* On the worker's thread. */
static void
on_observed(struct observation *observation)
{
    struct job *job = (struct job *)(void *)observation;
    int wake_fd = job->wake_fd;

    atomic_store(&job->is_done, true);
    (void)eventfd_write(wake_fd, 1);
}

static void
free_job(struct job *job)
{
    observation_deinit(&job->observation);
    mem_free(job);
}

static void
refuse(struct job *job, enum response_status status, const char *text)
{
    if (job->request != NULL) response_error(job->request, status, text);
    job->request = NULL;
}

static const char *
header(struct evhttp_request *request, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(request), name);
}

static void
answer(const struct requests *all, struct job *job)
{
    struct observation *observation = &job->observation;

    switch (observation->outcome) {
    case OBSERVE_DONE:
        job->route->send(job->request, job->route, observation, all->recorder);
        break;
    case OBSERVE_WRONG_PASSWORD:
        refuse(job, STATUS_UNAUTHORIZED, "wrong user name or password");
        break;
    case OBSERVE_NO_PASSWORD:
        refuse(job, STATUS_FORBIDDEN,
               "this port needs a user with a password; set requirepass, or "
               "add a user with ACL SETUSER");
        break;
    case OBSERVE_NO_LOGIN: refuse(job, STATUS_UNAUTHORIZED, login_text); break;
    case OBSERVE_NO_USERS:
        refuse(job, STATUS_UNAVAILABLE,
               "the node does not have the ring's users yet; try again");
        break;
    case OBSERVE_FORBIDDEN:
        buf_must_add(&observation->replies, "", 1);
        if (observation->observer == OBSERVER_ANONYMOUS)
            refuse(job, STATUS_UNAUTHORIZED, login_text);
        else
            refuse(job, STATUS_FORBIDDEN, observation->replies.data);
        break;
    }
}

static void
pause_after(struct requests *all, const struct job *job)
{
    double busy_us = ticks_per_us > 0
                         ? (double)job->observation.busy_ticks / ticks_per_us
                         : 0;

    all->resume_us = max_u64(all->resume_us, clock_mono_us()) +
                     min_u64((uint64_t)busy_us * PAUSE_FACTOR, PAUSE_MAX_US);
}

static void
post(struct requests *all, struct job *job)
{
    struct message *message = observe_message(&job->observation);

    job->is_posted =
        loops_post(all->loops, loops_idlest_worker(all->loops), message);
    if (job->is_posted) {
        all->posted_count++;
    } else {
        message_free(message);
        refuse(job, STATUS_UNAVAILABLE, "the node is overloaded or stopping");
    }
}

/* Return false when the job is over. */
static bool
advance_job(struct requests *all, struct job *job)
{
    if (atomic_load(&job->is_done)) {
        all->posted_count--;
        pause_after(all, job);
        if (job->request != NULL) answer(all, job);
        return false;
    }
    if (clock_mono_ms() >= job->deadline_ms)
        refuse(job, STATUS_UNAVAILABLE, "the node is too busy to answer");
    return job->is_posted || job->request != NULL;
}

static void
advance(struct requests *all)
{
    struct timeval delay = {.tv_usec = POLL_US};
    uint32_t kept = 0, i;
    uint64_t now_us;

    for (i = 0; i < all->count; i++) {
        if (advance_job(all, all->jobs[i]))
            all->jobs[kept++] = all->jobs[i];
        else
            free_job(all->jobs[i]);
    }
    all->count = kept;
    now_us = clock_mono_us();
    if (now_us < all->resume_us)
        delay.tv_usec = (long)min_u64(all->resume_us - now_us, POLL_US);
    for (i = 0; i < all->count && now_us >= all->resume_us; i++) {
        if (!all->jobs[i]->is_posted && all->posted_count < REQUESTS_POSTED_MAX)
            post(all, all->jobs[i]);
    }
    if (all->count > 0) (void)evtimer_add(all->timer, &delay);
}

static void
on_event(evutil_socket_t fd, short what, void *self)
{
    eventfd_t count;

    if (what & EV_READ) (void)eventfd_read(fd, &count);
    advance(self);
}

/* ---- authorization ---- */

static void
note_address(struct job *job)
{
    char *host = NULL;
    uint16_t port = 0;

    evhttp_connection_get_peer(evhttp_request_get_connection(job->request),
                               &host, &port);
    (void)snprintf(job->observation.address, sizeof(job->observation.address),
                   "%s:%u", host != NULL ? host : "", port);
}

/* Decide who is asking, or refuse the job. */
static void
identify(struct job *job, const struct socket_listener *listener)
{
    struct observation *observation = &job->observation;
    const char *credentials = header(job->request, "Authorization");
    const char *host = header(job->request, "Host");
    bool is_local = socket_listens_on_loopback(listener);

    note_address(job);
    if (is_local && host != NULL &&
        !access_host_is_local(host, listener->host)) {
        refuse(job, STATUS_FORBIDDEN,
               "the Host header must be localhost or a loopback address");
    } else if (job->route->is_public) {
        observation->observer = OBSERVER_TRUSTED;
    } else if (credentials != NULL &&
               access_credentials(credentials, &observation->user,
                                  &observation->password)) {
        observation->observer = is_local ? OBSERVER_USER : OBSERVER_REMOTE;
    } else if (credentials != NULL || !is_local) {
        refuse(job, STATUS_UNAUTHORIZED, login_text);
    } else {
        observation->observer = OBSERVER_ANONYMOUS;
    }
}

/* ---- requests ---- */

static void
send_readiness(struct evhttp_request *request, struct node *node)
{
    const char *obstacle = readiness_obstacle(node);
    char text[32];

    (void)snprintf(text, sizeof(text), "%s\n",
                   obstacle != NULL ? obstacle : "ready");
    response_text(request, obstacle != NULL ? STATUS_UNAVAILABLE : STATUS_OK,
                  text);
}

static void
start_job(struct requests *all, struct evhttp_request *request,
          const struct socket_listener *listener)
{
    struct job *job = mem_must_zero(sizeof(*job));
    struct observation *observation = &job->observation;

    job->request = request;
    job->route = routes_find(request);
    job->deadline_ms = clock_mono_ms() + REQUEST_TIMEOUT_MS;
    job->wake_fd = all->wake_fd;
    observation->done = on_observed;
    identify(job, listener);
    if (job->request == NULL) {
        /* It was refused. */
    } else if (!routes_prepare(job->route, request, observation)) {
        refuse(job, STATUS_BAD_REQUEST, "the query must be ?name=KEY");
    } else if (job->route->is_public) {
        answer(all, job);
    } else if (all->count == REQUESTS_MAX) {
        refuse(job, STATUS_UNAVAILABLE, "too many requests");
    } else {
        all->jobs[all->count++] = job;
        advance(all);
        return;
    }
    free_job(job);
}

void
requests_serve(struct requests *all, struct evhttp_request *request,
               const struct socket_listener *listener)
{
    enum evhttp_cmd_type method = evhttp_request_get_command(request);
    const char *path = routes_path(request);

    if (method != EVHTTP_REQ_GET && method != EVHTTP_REQ_HEAD)
        response_error(request, STATUS_BAD_METHOD, "use GET or HEAD");
    else if (strcmp(path, "/healthz") == 0)
        response_text(request, STATUS_OK, "ok\n");
    else if (strcmp(path, "/readyz") == 0)
        send_readiness(request, all->node);
    else
        start_job(all, request, listener);
}

struct requests *
requests_new(struct event_base *base, struct node *node, struct loops *loops,
             const struct recorder *recorder)
{
    int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct requests *all;

    if (wake_fd < 0) return NULL;
    all = mem_must_zero(sizeof(*all));
    all->node = node;
    all->loops = loops;
    all->recorder = recorder;
    all->wake_fd = wake_fd;
    all->wake = event_new(base, wake_fd, EV_READ | EV_PERSIST, on_event, all);
    all->timer = evtimer_new(base, on_event, all);
    ASSERT(all->wake != NULL && all->timer != NULL);
    (void)event_add(all->wake, NULL);
    return all;
}

void
requests_abandon(struct requests *all)
{
    uint32_t i;

    for (i = 0; i < all->count; i++)
        refuse(all->jobs[i], STATUS_UNAVAILABLE, "the node is stopping");
}

void
requests_free(struct requests *all)
{
    if (all == NULL) return;
    while (all->count > 0)
        free_job(all->jobs[--all->count]);
    event_free(all->wake);
    event_free(all->timer);
    (void)close(all->wake_fd);
    mem_free(all);
}
