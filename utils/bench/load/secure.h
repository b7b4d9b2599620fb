/*
 * secure.h - TLS for kula-load's connections.
 */
#ifndef BENCH_SECURE_H
#define BENCH_SECURE_H

#include <openssl/ssl.h>
#include <sys/types.h>

/* Trust the certificates in `ca_path`; host names are not checked. Both return
 * NULL after a line on stderr. */
SSL_CTX *secure_new_context(const char *ca_path);
/* Do the handshake on a blocking socket, and make it non-blocking. */
SSL *secure_connect(SSL_CTX *context, int fd);

/* As send() and recv() without waiting. `tls` is NULL on a plain connection. */
ssize_t secure_send(SSL *tls, int fd, const char *data, size_t size);
ssize_t secure_receive(SSL *tls, int fd, char *data, size_t size);

#endif
