/*
 * The server does not announce that it has closed a connection. So each entry
 * holds a reference to the connection's bufferevent, whose callbacks libevent
 * clears when the server lets go of it. The socket closes with the last
 * reference, at the next sweep.
 */
#include "system/admin/connections.h"

#include "base/memory.h"
#include "system/os/loop/loop.h"
#include "system/os/process/clock.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>

static const struct timeval sweep_interval = {.tv_usec = 250000};

struct entry {
    struct bufferevent *stream;
    int64_t used_ms, deadline_ms;
};

struct connections {
    struct event *timer;
    struct loops *tls; /* NULL: plain HTTP */
    uint32_t count;
    struct entry entries[CONNECTIONS_MAX];
};

static bool
is_open(struct bufferevent *stream)
{
    bufferevent_event_cb on_event;

    bufferevent_getcb(stream, NULL, NULL, &on_event, NULL);
    return on_event != NULL;
}

/* The server closes a connection when it is told of a timeout. */
static void
time_out(struct bufferevent *stream, int options)
{
    bufferevent_trigger_event(stream, BEV_EVENT_READING | BEV_EVENT_TIMEOUT,
                              options);
}

static void
drop(struct connections *all, uint32_t index)
{
    struct bufferevent *stream = all->entries[index].stream;

    if (is_open(stream)) time_out(stream, 0);
    (void)bufferevent_decref(stream);
    all->entries[index] = all->entries[--all->count];
}

static void
sweep(struct connections *all)
{
    int64_t now_ms = clock_mono_ms();
    uint32_t i;

    for (i = all->count; i-- > 0;) {
        const struct entry *entry = &all->entries[i];

        if (!is_open(entry->stream) || now_ms >= entry->deadline_ms)
            drop(all, i);
    }
}

static void
on_timer(evutil_socket_t fd, short what, void *self)
{
    struct connections *all = self;

    (void)fd;
    (void)what;
    sweep(all);
    if (all->count == 0) (void)event_del(all->timer);
}

static void
on_input(struct evbuffer *input, const struct evbuffer_cb_info *change,
         void *stream)
{
    if (change->n_added == 0 ||
        evbuffer_get_length(input) <= CONNECTION_INPUT_MAX)
        return;
    (void)bufferevent_disable(stream, EV_READ);
    time_out(stream, BEV_TRIG_DEFER_CALLBACKS);
}

static void
make_space(struct connections *all)
{
    uint32_t oldest = 0, i;

    sweep(all);
    if (all->count < CONNECTIONS_MAX) return;
    for (i = 1; i < all->count; i++)
        if (all->entries[i].used_ms < all->entries[oldest].used_ms) oldest = i;
    drop(all, oldest);
}

static struct bufferevent *
new_stream(const struct connections *all, struct event_base *base)
{
    struct bufferevent *stream;

    if (all->tls == NULL)
        return bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
    stream = bufferevent_openssl_socket_new(
        base, -1, loops_new_ssl(all->tls, LOOP_TLS_ADMIN),
        BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
    /* Out of memory. Given NULL, the server would go on without TLS. */
    ASSERT(stream != NULL);
    return stream;
}

static struct bufferevent *
on_accept(struct event_base *base, void *self)
{
    struct connections *all = self;
    struct bufferevent *stream = new_stream(all, base);
    int64_t now_ms = clock_mono_ms();

    if (stream == NULL) return NULL;
    make_space(all);
    bufferevent_incref(stream);
    (void)evbuffer_add_cb(bufferevent_get_input(stream), on_input, stream);
    all->entries[all->count++] =
        (struct entry){stream, now_ms, now_ms + CONNECTION_FIRST_MS};
    if (!evtimer_pending(all->timer, NULL))
        (void)event_add(all->timer, &sweep_interval);
    return stream;
}

struct connections *
connections_new(struct event_base *base, struct loops *tls)
{
    struct connections *all = mem_must_zero(sizeof(*all));

    all->tls = tls;
    all->timer = event_new(base, -1, EV_PERSIST, on_timer, all);
    ASSERT(all->timer != NULL);
    return all;
}

void
connections_free(struct connections *all)
{
    if (all == NULL) return;
    while (all->count > 0)
        drop(all, 0);
    event_free(all->timer);
    mem_free(all);
}

void
connections_watch(struct connections *all, struct evhttp *server)
{
    evhttp_set_bevcb(server, on_accept, all);
}

void
connections_note_request(struct connections *all,
                         struct evhttp_request *request)
{
    const struct bufferevent *stream = evhttp_connection_get_bufferevent(
        evhttp_request_get_connection(request));
    uint32_t i;

    for (i = 0; i < all->count; i++) {
        struct entry *entry = &all->entries[i];

        if (entry->stream != stream) continue;
        entry->used_ms = clock_mono_ms();
        entry->deadline_ms = entry->used_ms + CONNECTION_NEXT_MS;
    }
}
