#include "secure.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>

enum { HANDSHAKE_SECONDS = 10 };

SSL_CTX *
secure_new_context(const char *ca_path)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());

    if (context == NULL || SSL_CTX_load_verify_file(context, ca_path) != 1) {
        (void)fprintf(stderr, "kula-load: cannot read a certificate from %s\n",
                      ca_path);
        SSL_CTX_free(context);
        return NULL;
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(context, 1); /* one system call for a record */
    (void)signal(SIGPIPE, SIG_IGN);
    return context;
}

SSL *
secure_connect(SSL_CTX *context, int fd)
{
    const struct timeval limit = {.tv_sec = HANDSHAKE_SECONDS};
    SSL *tls = SSL_new(context);
    const char *reason;

    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    if (tls != NULL && SSL_set_fd(tls, fd) == 1 && SSL_connect(tls) == 1 &&
        fcntl(fd, F_SETFL, O_NONBLOCK) == 0)
        return tls;
    reason = ERR_reason_error_string(ERR_get_error());
    (void)fprintf(stderr, "kula-load: TLS handshake: %s\n",
                  reason != NULL ? reason : "no answer");
    SSL_free(tls);
    return NULL;
}

static ssize_t
fail(const SSL *tls)
{
    int code = SSL_get_error(tls, 0);

    if (code == SSL_ERROR_WANT_READ || code == SSL_ERROR_WANT_WRITE)
        errno = EAGAIN;
    else if (code != SSL_ERROR_SYSCALL)
        errno = code == SSL_ERROR_ZERO_RETURN ? ECONNRESET : EPROTO;
    return -1;
}

ssize_t
secure_send(SSL *tls, int fd, const char *data, size_t size)
{
    if (tls == NULL) return send(fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    return SSL_write_ex(tls, data, size, &size) == 1 ? (ssize_t)size
                                                     : fail(tls);
}

ssize_t
secure_receive(SSL *tls, int fd, char *data, size_t size)
{
    if (tls == NULL) return recv(fd, data, size, MSG_DONTWAIT);
    return SSL_read_ex(tls, data, size, &size) == 1 ? (ssize_t)size : fail(tls);
}
