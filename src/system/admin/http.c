/*
 * Each listener has its own evhttp, because the access rules depend on the
 * listener. Only one thread uses libevent at a time: the caller's before and
 * after the admin thread runs.
 */
#include "system/admin/http.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "system/admin/connections.h"
#include "system/admin/document.h"
#include "system/admin/requests.h"
#include "system/os/process/crash.h"
#include "system/os/process/signals.h"

#include <errno.h>
#include <event2/listener.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    SITES_MAX = 16,
    BACKLOG = 128,
    HEADER_BYTES_MAX = 16 * 1024, /* with the request line */
    BODY_BYTES_MAX = 1024,
};

struct site {
    struct http *http;
    struct socket_listener listener;
    struct evhttp *server;
};

struct http {
    struct event_base *base;
    struct connections *connections;
    struct recorder *recorder;
    struct requests *requests;
    struct event *stop;
    int stop_fd;
    pthread_t thread;
    bool is_running, has_tls;
    uint32_t site_count;
    struct site sites[SITES_MAX];
};

/* ---- listeners ---- */

static void
on_request(struct evhttp_request *request, void *self)
{
    struct site *site = self;

    connections_note_request(site->http->connections, request);
    requests_serve(site->http->requests, request, &site->listener);
}

static void
resume_accepting(evutil_socket_t fd, short what, void *acceptor)
{
    (void)fd;
    (void)what;
    (void)evconnlistener_enable(acceptor);
}

/* Without file descriptors the listener stays readable: do not spin. */
static void
on_accept_error(struct evconnlistener *acceptor, void *server)
{
    static const struct timeval pause = {.tv_usec = 100000};

    (void)server;
    if (event_base_once(evconnlistener_get_base(acceptor), -1, EV_TIMEOUT,
                        resume_accepting, acceptor, &pause) == 0)
        (void)evconnlistener_disable(acceptor);
}

static void
add_site(struct http *http, const struct socket_listener *listener)
{
    struct site *site = &http->sites[http->site_count++];
    struct evconnlistener *acceptor = evconnlistener_new(
        http->base, NULL, NULL, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC,
        0, listener->fd);

    *site = (struct site){http, *listener, evhttp_new(http->base)};
    ASSERT(site->server != NULL && acceptor != NULL);
    evhttp_set_max_headers_size(site->server, HEADER_BYTES_MAX);
    evhttp_set_max_body_size(site->server, BODY_BYTES_MAX);
    evhttp_set_gencb(site->server, on_request, site);
    connections_watch(http->connections, site->server);
    evconnlistener_set_error_cb(acceptor, on_accept_error);
    (void)evhttp_bind_listener(site->server, acceptor);
}

static bool
is_covered(const struct http *http, const union socket_end *end)
{
    uint32_t i;

    for (i = 0; i < http->site_count; i++)
        if (socket_covers(&http->sites[i].listener.end, end)) return true;
    return false;
}

/* Listen on the addresses of one word of admin-bind that this machine has. A
 * leading '-' allows it to have none. */
static bool
listen_on(struct http *http, const char *word, uint16_t port)
{
    union socket_end ends[SITES_MAX];
    struct socket_listener listener;
    uint32_t served = 0, count, i;
    bool is_optional = word[0] == '-', is_ok;
    char why[256] = "too many addresses";

    count = socket_prepare_listener(&listener, word + is_optional, port, ends,
                                    SITES_MAX, why);
    is_ok = count > 0;
    for (i = 0; i < count && is_ok && http->site_count < SITES_MAX; i++) {
        listener.end = ends[i];
        if (is_covered(http, &ends[i])) {
            served++;
        } else if (socket_listen_at(&listener, BACKLOG, why) == ERR_OK) {
            add_site(http, &listener);
            served++;
        } else {
            is_ok = errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT;
        }
    }
    if (is_ok && (is_optional || served > 0)) return true;
    log_line(LOG_LEVEL_WARNING,
             "cannot listen on %s (admin-port, admin-bind): %s", listener.name,
             why);
    return false;
}

static bool
listen_on_all(struct http *http, const struct settings *settings)
{
    uint16_t port = (uint16_t)settings_int(settings, SETTING_ADMIN_PORT);
    char *words = settings_text(settings, SETTING_ADMIN_BIND), *rest = words;
    const char *word;
    bool is_ok = true;

    while (is_ok && (word = strtok_r(rest, " ", &rest)) != NULL)
        is_ok = listen_on(http, word, port);
    mem_free(words);
    if (is_ok && http->site_count == 0) {
        log_line(LOG_LEVEL_WARNING, "cannot start: this machine has none of "
                                    "the addresses in 'admin-bind'");
    }
    return is_ok && http->site_count > 0;
}

static void
announce(const struct http *http)
{
    uint32_t i;

    for (i = 0; i < http->site_count; i++) {
        const struct socket_listener *listener = &http->sites[i].listener;
        char name[SOCKET_NAME_ROOM];

        socket_name(&listener->end, name);
        log_line(LOG_LEVEL_NOTICE, "console and metrics at %s://%s/%s",
                 http->has_tls ? "https" : "http", name,
                 socket_listens_on_loopback(listener)
                     ? ""
                     : " for users with a password");
    }
}

/* ---- the thread ---- */

static void
on_stop(evutil_socket_t fd, short what, void *base)
{
    (void)fd;
    (void)what;
    (void)event_base_loopbreak(base);
}

static void
on_library_message(int severity, const char *text)
{
    log_line(severity == EVENT_LOG_ERR ? LOG_LEVEL_WARNING : LOG_LEVEL_DEBUG,
             "admin port: %s", text);
}

static void *
thread_main(void *argument)
{
    struct http *http = argument;

    crash_thread_begin();
    signals_block();
    (void)event_base_dispatch(http->base);
    crash_thread_end();
    return NULL;
}

static bool
make_loop(struct http *http, struct node *node, struct loops *loops)
{
    document_init();
    event_set_log_callback(on_library_message);
    http->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (http->stop_fd >= 0) http->base = event_base_new();
    if (http->base == NULL) return false;
    http->connections =
        connections_new(http->base, http->has_tls ? loops : NULL);
    http->recorder = recorder_new(http->base, loops);
    http->requests = requests_new(http->base, node, loops, http->recorder);
    http->stop =
        event_new(http->base, http->stop_fd, EV_READ, on_stop, http->base);
    return http->requests != NULL && http->stop != NULL &&
           event_add(http->stop, NULL) == 0;
}

int
http_start(struct http **out, struct node *node, struct loops *loops)
{
    const struct settings *settings = node_shared(node)->settings;
    struct http *http;

    if (settings_int(settings, SETTING_ADMIN_PORT) == 0) return ERR_OK;
    *out = http = mem_must_zero(sizeof(*http));
    http->has_tls = settings_int(settings, SETTING_ADMIN_TLS) != 0;
    if (make_loop(http, node, loops)) {
        if (!listen_on_all(http, settings)) return ERR_SYSTEM;
        errno = pthread_create(&http->thread, NULL, thread_main, http);
        http->is_running = errno == 0;
    }
    if (!http->is_running) {
        log_line(LOG_LEVEL_WARNING, "cannot start the admin port: %s",
                 strerror(errno));
        return ERR_SYSTEM;
    }
    announce(http);
    return ERR_OK;
}

void
http_stop(struct http *http)
{
    if (http == NULL) return;
    if (http->is_running) {
        (void)eventfd_write(http->stop_fd, 1);
        (void)pthread_join(http->thread, NULL);
        http->is_running = false;
        requests_abandon(http->requests);
    }
    while (http->site_count > 0)
        evhttp_free(http->sites[--http->site_count].server);
}

void
http_free(struct http *http)
{
    if (http == NULL) return;
    http_stop(http);
    connections_free(http->connections);
    requests_free(http->requests);
    recorder_free(http->recorder);
    if (http->stop != NULL) event_free(http->stop);
    if (http->base != NULL) event_base_free(http->base);
    if (http->stop_fd >= 0) (void)close(http->stop_fd);
    mem_free(http);
}
