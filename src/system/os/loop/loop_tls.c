/*
 * The TLS state that the workers share: contexts, which a reload replaces, and
 * counters.
 */
#include "system/os/loop/loop_inside.h"

#include "base/log_line.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

/* A link may last for months. RFC 8446, section 5.5, allows an AES-GCM key
 * about 390 GB, and an update costs only microseconds. */
enum { LINK_KEY_BYTES = 1 << 30 };

void
loops_swap_tls(struct loops *all, struct loop_tls *tls)
{
    uint32_t i;

    lock_take(&all->tls_lock);
    for (i = 0; i < LOOP_TLS_ROLES; i++) {
        tls_context *before = all->tls_contexts[i];

        all->tls_contexts[i] = tls->contexts[i];
        tls->contexts[i] = before;
    }
    tls->bus = atomic_exchange(&all->bus_tls, tls->bus);
    lock_drop(&all->tls_lock);
}

struct tls *
loops_new_tls(struct loops *all, enum loop_tls_role role, int fd)
{
    struct tls *tls = NULL;

    lock_take(&all->tls_lock);
    if (all->tls_contexts[role] != NULL)
        tls = tls_new(all->tls_contexts[role], fd);
    lock_drop(&all->tls_lock);
    if (tls != NULL && role != LOOP_TLS_CLIENTS)
        tls_update_keys_every(tls, LINK_KEY_BYTES);
    return tls;
}

struct ssl_st *
loops_new_ssl(struct loops *all, enum loop_tls_role role)
{
    SSL *ssl = NULL;

    lock_take(&all->tls_lock);
    if (all->tls_contexts[role] != NULL) ssl = SSL_new(all->tls_contexts[role]);
    lock_drop(&all->tls_lock);
    return ssl;
}

bool
loops_certificate_misses(struct loops *all, const char *host)
{
    bool misses;

    lock_take(&all->tls_lock);
    misses = all->tls_contexts[LOOP_TLS_CLIENTS] != NULL &&
             !tls_context_covers(all->tls_contexts[LOOP_TLS_CLIENTS], host);
    lock_drop(&all->tls_lock);
    return misses;
}

struct loop_tls_counts
loops_tls_counts(const struct loops *all)
{
    struct loop_tls_counts counts = {.failures =
                                         atomic_load(&all->tls_failures)};
    uint32_t i;

    for (i = 0; i < all->worker_count; i++) {
        counts.tls_links += atomic_load(&all->loops[i].tls_links);
        counts.plain_links += atomic_load(&all->loops[i].plain_links);
    }
    return counts;
}

void
loop_report_tls(struct loop *loop, bool is_bus, int fd, const char *why)
{
    struct handshake_queue *queue = &loop->handshakes[is_bus];
    char name[SOCKET_NAME_ROOM] = "(disconnected)";
    union socket_end peer = {0};
    socklen_t size = sizeof(peer);

    atomic_fetch_add(&loop->all->tls_failures, 1);
    if (loop->now_ms < queue->quiet_until_ms) return;
    queue->quiet_until_ms = loop->now_ms + LOOP_COMPLAINT_MS;
    if (getpeername(fd, &peer.any, &size) == 0) socket_name(&peer, name);
    log_line(LOG_LEVEL_WARNING, "TLS with %s %s failed: %s",
             is_bus ? "bus peer" : "client", name, why);
}
