#include "ctl/tunnel.h"

#include "base/lock.h"
#include "base/memory.h"
#include "system/os/net/socket.h"
#include "system/os/net/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CHUNK_BYTES = 64 * 1024 };

struct tunnel {
    struct tls *tls;
    int remote, local;
    pthread_t thread;
    const char *_Atomic error;
    bool is_ended;            /* the server sends nothing more */
    struct bytes to_server;   /* plaintext in `outgoing` */
    struct bytes from_server; /* plaintext in `incoming` */
    char outgoing[CHUNK_BYTES], incoming[TLS_RECORD_BYTES + CHUNK_BYTES];
};

/* A context has one trust store and one certificate, so a ring and a source
 * with other settings each need their own. */
struct known_context {
    struct ctl_tls settings;
    tls_context *context;
    struct known_context *next;
};

/* The texts stay in the arguments or the environment, so pointers suffice. */
static bool
can_share(const struct ctl_tls *a, const struct ctl_tls *b)
{
    return a->is_insecure == b->is_insecure && a->ca_file == b->ca_file &&
           a->ca_directory == b->ca_directory && a->authority == b->authority &&
           a->cert_file == b->cert_file && a->key_file == b->key_file &&
           a->ciphers == b->ciphers && a->ciphersuites == b->ciphersuites;
}

static bool
has_ca_option(const struct ctl_tls *options)
{
    return options->ca_file != NULL || options->ca_directory != NULL;
}

/* Each is made once, so that a key's passphrase is not asked for again. */
static tls_context *
shared_context(const struct ctl_tls *ctl, char *why)
{
    static struct lock lock;
    static struct known_context *all;
    const struct tls_options options = {
        .verify = ctl->is_insecure ? TLS_VERIFY_NO : TLS_VERIFY_YES,
        .cert_file = ctl->cert_file,
        .key_file = ctl->key_file,
        .may_prompt = true,
        .ca_file = ctl->ca_file,
        .ca_directory = ctl->ca_directory,
        .authority = has_ca_option(ctl) ? NULL : ctl->authority,
        .ciphers = ctl->ciphers,
        .ciphersuites = ctl->ciphersuites,
    };
    struct known_context *known;
    tls_context *context;

    lock_take(&lock);
    known = all;
    while (known != NULL && !can_share(&known->settings, ctl))
        known = known->next;
    context = known != NULL ? known->context : tls_context_new(&options, why);
    if (known == NULL && context != NULL) {
        known = mem_must(sizeof(*known));
        *known = (struct known_context){*ctl, context, all};
        all = known;
    }
    lock_drop(&lock);
    return context;
}

static bool
is_retry(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR);
}

static void
skip(struct bytes *bytes, ssize_t count)
{
    if (count > 0)
        *bytes = bytes_of(bytes->data + count, bytes->size - (size_t)count);
}

/* Return false when there is nothing more to deliver. */
static bool
relay_from_server(struct tunnel *tunnel)
{
    struct bytes *plain = &tunnel->from_server;
    char *to = tunnel->incoming + TLS_RECORD_BYTES;
    ssize_t size;

    if (plain->size == 0 && !tunnel->is_ended) {
        enum tls_status status = TLS_ENDED;

        size = recv(tunnel->remote, to, CHUNK_BYTES, 0);
        if (is_retry(size)) return true;
        if (size > 0)
            status = tls_decrypt(tunnel->tls, to, (size_t)size, plain);
        if (status == TLS_FAILED)
            atomic_store(&tunnel->error, tls_error(tunnel->tls));
        tunnel->is_ended = status != TLS_OK;
    }
    if (plain->size > 0) {
        size = send(tunnel->local, plain->data, plain->size, MSG_NOSIGNAL);
        if (size < 0 && !is_retry(size)) return false;
        skip(plain, size);
    }
    return plain->size > 0 || !tunnel->is_ended;
}

/* Return false if the caller has closed its end. */
static bool
relay_to_server(struct tunnel *tunnel)
{
    struct bytes *plain = &tunnel->to_server;
    ssize_t size;

    if (plain->size == 0) {
        size = recv(tunnel->local, tunnel->outgoing, CHUNK_BYTES, 0);
        if (size <= 0 && !is_retry(size)) return false;
        if (size > 0) *plain = bytes_of(tunnel->outgoing, (size_t)size);
    }
    size = tls_send(tunnel->tls, plain, 1);
    /* If the server has gone, its last words may still say why. */
    skip(plain, size < 0 ? (ssize_t)plain->size : size);
    return true;
}

static void *
relay(void *self)
{
    struct tunnel *tunnel = self;

    while (relay_to_server(tunnel) && relay_from_server(tunnel)) {
        bool has_input = tunnel->from_server.size > 0;
        bool has_output =
            tunnel->to_server.size > 0 || tls_has_unsent(tunnel->tls);
        struct pollfd ends[2] = {
            {.fd = tunnel->local,
             .events = (short)((has_input ? POLLOUT : 0) |
                               (tunnel->to_server.size > 0 ? 0 : POLLIN))},
            {.fd = has_input && !has_output ? -1 : tunnel->remote,
             .events = (short)((has_output ? POLLOUT : 0) |
                               (has_input ? 0 : POLLIN))},
        };

        if (poll(ends, 2, -1) < 0 && errno != EINTR) break;
        if (ends[0].revents & (POLLHUP | POLLERR)) break;
    }
    tls_close(tunnel->tls);
    (void)shutdown(tunnel->local, SHUT_RDWR);
    return NULL;
}

static void
destroy(struct tunnel *tunnel)
{
    tls_free(tunnel->tls);
    if (tunnel->remote >= 0) (void)close(tunnel->remote);
    if (tunnel->local >= 0) (void)close(tunnel->local);
    mem_free(tunnel);
}

/* The default host is exempt under a private CA: a node's certificate names the
 * address by which other machines reach it. */
static bool
checks_host(const struct ctl_tls *options, const char *host)
{
    bool is_private = has_ca_option(options) || options->authority != NULL;
    bool is_local = strcmp(host, "127.0.0.1") == 0 ||
                    strcmp(host, "::1") == 0 || strcmp(host, "localhost") == 0;

    return !options->is_insecure && !options->skips_host_check &&
           !(is_private && is_local && options->sni == NULL);
}

/* Nodes after the first are reached by address. Each may have a certificate for
 * that, or share one for the name that the user gave. */
static bool
is_expected(const struct tls *tls, const struct ctl_tls *options,
            const char *host)
{
    const char *given =
        options->sni != NULL ? options->sni : options->first_host;

    if (!checks_host(options, host)) return true;
    return (checks_host(options, given) && tls_peer_is(tls, given)) ||
           (strcmp(host, options->first_host) != 0 && tls_peer_is(tls, host));
}

/* Some proxies route by the name. RFC 6066 allows neither an address nor a
 * final dot. */
static bool
send_name(struct tls *tls, const struct ctl_tls *options, const char *host)
{
    char name[CTL_HOST_MAX];
    union socket_end end;
    size_t size = strlen(host);

    if (options->sni != NULL) return tls_send_name(tls, options->sni);
    if (socket_parse(host, &end)) return true;
    if (size > 0 && host[size - 1] == '.') size--;
    (void)snprintf(name, sizeof(name), "%.*s", (int)size, host);
    return tls_send_name(tls, name);
}

/* Return NULL or the error. */
static const char *
shake_hands(struct tunnel *tunnel, const struct ctl_tls *options,
            const char *host)
{
    if (!send_name(tunnel->tls, options, host)) return tls_error(tunnel->tls);
    switch (tls_handshake(tunnel->tls)) {
    case TLS_OK:
        if (is_expected(tunnel->tls, options, host)) return NULL;
        return options->authority != NULL
                   ? "hostname mismatch (use the address that the node "
                     "announces, or add this name to the ring file's tls-names)"
                   : "hostname mismatch (reissue the node's certificate with "
                     "this host; if clients use another name, give it with "
                     "--sni)";
    case TLS_WANTS_READ:
    case TLS_WANTS_WRITE: return "no answer in time; is this a TLS port?";
    case TLS_ENDED:
    case TLS_FAILED: break;
    }
    return tls_error(tunnel->tls);
}

/* Return NULL or the error. Signals stay with the caller's thread. */
static const char *
start_relay(struct tunnel *tunnel, int fd)
{
    sigset_t all, before;
    int pair[2], code = 0;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return strerror(errno);
    tunnel->local = pair[0];
    if (dup3(pair[1], fd, O_CLOEXEC) < 0 ||
        fcntl(tunnel->local, F_SETFL, O_NONBLOCK) < 0 ||
        fcntl(tunnel->remote, F_SETFL, O_NONBLOCK) < 0)
        code = errno;
    (void)close(pair[1]);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    if (code == 0) code = pthread_create(&tunnel->thread, NULL, relay, tunnel);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return code == 0 ? NULL : strerror(code);
}

struct tunnel *
tunnel_open(const struct ctl_tls *options, const char *host, int fd,
            char why[TLS_WHY_BYTES])
{
    tls_context *context = shared_context(options, why);
    struct tunnel *tunnel;
    const char *error;

    if (context == NULL) return NULL;
    tunnel = mem_must_zero(sizeof(*tunnel));
    tunnel->local = -1;
    tunnel->remote = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (tunnel->remote >= 0) tunnel->tls = tls_new(context, tunnel->remote);
    error = tunnel->tls != NULL ? shake_hands(tunnel, options, host)
                                : strerror(errno);
    if (error == NULL) error = start_relay(tunnel, fd);
    if (error == NULL) return tunnel;
    (void)snprintf(why, TLS_WHY_BYTES, "TLS failed: %s", error);
    destroy(tunnel);
    return NULL;
}

const char *
tunnel_error(struct tunnel *tunnel)
{
    return tunnel != NULL ? atomic_load(&tunnel->error) : NULL;
}

void
tunnel_free(struct tunnel *tunnel)
{
    if (tunnel == NULL) return;
    (void)pthread_join(tunnel->thread, NULL);
    destroy(tunnel);
}
