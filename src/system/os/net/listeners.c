/*
 * Decisions use the bound addresses, not the configured words: an address has
 * many spellings, a name has many addresses, and an IPv6 wildcard accepts no
 * IPv4 connections.
 */
#include "system/os/net/listeners.h"

#include "base/err.h"
#include "base/log_line.h"
#include "system/os/loop/loop_inside.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static bool
is_kind(const struct socket_listener *listener, bool is_bus)
{
    return !listener->is_unix && listener->is_bus == is_bus;
}

/* Return true if a listener of this kind, on any port, accepts `end`. */
static bool
is_covered(const struct loops *loops, const union socket_end *end, bool is_bus)
{
    uint32_t i;

    for (i = 0; i < loops->listening_count; i++) {
        const struct socket_listener *listener = &loops->listening[i].listener;

        if (is_kind(listener, is_bus) && socket_covers(&listener->end, end))
            return true;
    }
    return false;
}

/* ---- opening ---- */

/* Return true if `wide` accepts every connection that `narrow` would. */
static bool
includes(const struct socket_listener *wide,
         const struct socket_listener *narrow)
{
    return !wide->is_unix && is_kind(narrow, wide->is_bus) &&
           wide->is_tls == narrow->is_tls &&
           wide->is_cluster == narrow->is_cluster &&
           wide->is_replica == narrow->is_replica &&
           wide->is_sentinel == narrow->is_sentinel &&
           wide->is_role == narrow->is_role &&
           socket_covers(&wide->end, &narrow->end);
}

static int
open_one(struct loops *loops, struct socket_listener *listener, int backlog,
         char why[256])
{
    uint32_t kept = 0, i;
    int err;

    for (i = 0; i < loops->listening_count; i++)
        if (includes(&loops->listening[i].listener, listener)) return ERR_OK;
    /* The kernel refuses a wildcard beside a listener that it overlaps. */
    for (i = 0; i < loops->listening_count; i++) {
        if (includes(listener, &loops->listening[i].listener))
            (void)close(loops->listening[i].listener.fd);
        else
            loops->listening[kept++] = loops->listening[i];
    }
    loops->listening_count = kept;
    err = socket_listen_at(listener, backlog, why);
    if (err != ERR_OK) return err;
    err = loops_listen(loops, listener);
    if (err != ERR_OK) {
        (void)close(listener->fd);
        (void)snprintf(why, 256, "more than %d listening addresses",
                       (int)SOCKET_LISTENERS_MAX);
        errno = EMFILE;
    }
    return err;
}

/* Log the failure in errno. Returns ERR_OK if the address may be skipped. */
static int
report(const struct socket_listener *listener, bool is_optional,
       const char *why)
{
    bool may_skip = errno == EAFNOSUPPORT || errno == EPROTONOSUPPORT ||
                    errno == ESOCKTNOSUPPORT || errno == EPFNOSUPPORT ||
                    errno == ENOPROTOOPT ||
                    (is_optional && errno == EADDRNOTAVAIL);

    log_line(may_skip ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING,
             "cannot listen on %s%s: %s", listener->name,
             listener->is_bus ? " for other nodes (bus-port, bus-bind)" : "",
             why);
    return may_skip ? ERR_OK : ERR_SYSTEM;
}

int
listeners_open(struct loops *loops, const char *word, uint16_t port,
               int backlog, enum listener_kind kind, uint32_t *count)
{
    union socket_end ends[SOCKET_LISTENERS_MAX];
    uint32_t before = *count, end_count, i;
    bool is_optional = word[0] == '-';
    struct socket_listener listener;
    int err = ERR_OK;
    char why[256];

    end_count = socket_prepare_listener(&listener, word + is_optional, port,
                                        ends, ARRAY_LEN(ends), why);
    listener.is_bus = kind == LISTENER_BUS;
    listener.is_tls = kind == LISTENER_TLS || kind == LISTENER_CLUSTER_TLS ||
                      kind == LISTENER_REPLICA_TLS ||
                      kind == LISTENER_SENTINEL_TLS ||
                      kind == LISTENER_ROLE_TLS;
    listener.is_role = kind == LISTENER_ROLE || kind == LISTENER_ROLE_TLS;
    listener.is_sentinel =
        kind == LISTENER_SENTINEL || kind == LISTENER_SENTINEL_TLS;
    listener.is_replica =
        kind == LISTENER_REPLICA || kind == LISTENER_REPLICA_TLS;
    listener.is_cluster =
        kind == LISTENER_CLUSTER || kind == LISTENER_CLUSTER_TLS;
    if (end_count == 0) return report(&listener, is_optional, why);
    for (i = 0; i < end_count && err == ERR_OK; i++) {
        /* A name needs only one address that belongs to this machine. */
        bool has_others = *count > before || i + 1 < end_count;

        listener.end = ends[i];
        if (end_count > 1) socket_name(&ends[i], listener.name);
        if (open_one(loops, &listener, backlog, why) == ERR_OK)
            ++*count;
        else
            err = report(&listener, is_optional || has_others, why);
    }
    return err;
}

/* ---- the announced address ---- */

bool
listeners_cover(const struct loops *loops, const char *host, bool is_bus)
{
    union socket_end end;

    return socket_parse(host, &end) && is_covered(loops, &end, is_bus);
}

const struct socket_listener *
listeners_public_bus(const struct loops *loops)
{
    uint32_t i;

    for (i = 0; i < loops->listening_count; i++) {
        const struct socket_listener *listener = &loops->listening[i].listener;

        if (listener->is_bus && !socket_listens_on_loopback(listener))
            return listener;
    }
    return NULL;
}

struct choice {
    const struct loops *loops;
    char host[SOCKET_HOST_ROOM];
    int rank;
};

/* Among candidates of equal rank the first wins. `name` may be NULL. */
static void
consider(struct choice *choice, const union socket_end *end, const char *name)
{
    bool is_public = !socket_is_loopback(end);
    int rank = 1 + 2 * is_public + is_covered(choice->loops, end, false);

    if (rank <= choice->rank || socket_is_wildcard(end) ||
        !is_covered(choice->loops, end, true))
        return;
    choice->rank = rank;
    if (name != NULL && is_public)
        (void)snprintf(choice->host, sizeof(choice->host), "%s", name);
    else
        socket_host(end, choice->host, sizeof(choice->host));
}

static void
consider_listeners(struct choice *choice, bool is_bus)
{
    const struct loops *loops = choice->loops;
    uint32_t i;

    for (i = 0; i < loops->listening_count; i++) {
        const struct socket_listener *listener = &loops->listening[i].listener;

        if (is_kind(listener, is_bus))
            consider(choice, &listener->end, is_bus ? listener->host : NULL);
    }
}

void
listeners_choose_host(const struct loops *loops, char out[SOCKET_HOST_ROOM])
{
    struct choice choice = {.loops = loops};
    union socket_end end;

    if (socket_parse("127.0.0.1", &end)) consider(&choice, &end, NULL);
    consider_listeners(&choice, true);
    if (socket_interface_address(AF_INET, &end)) consider(&choice, &end, NULL);
    consider_listeners(&choice, false);
    if (socket_interface_address(AF_INET6, &end)) consider(&choice, &end, NULL);
    if (socket_parse("::1", &end)) consider(&choice, &end, NULL);
    (void)snprintf(out, SOCKET_HOST_ROOM, "%s", choice.host);
}
