/*
 * tls.h - one TLS connection on a socket.
 *
 * The handshake uses the socket directly and reads nothing beyond its own
 * records. After it, the caller receives the ciphertext, by whatever system
 * call, and tls_decrypt consumes all of it. No complete record stays buffered,
 * so a socket that is not readable has no input.
 */
#ifndef SYSTEM_OS_NET_TLS_H
#define SYSTEM_OS_NET_TLS_H

#include "base/buf.h"
#include "system/os/net/tls_context.h"

#include <sys/types.h>

enum {
    TLS_RECORD_BYTES = 16 * 1024, /* of plaintext */
    TLS_OVERHEAD_BYTES = 512,     /* ciphertext minus plaintext, per record */
};

enum tls_status {
    TLS_OK,
    TLS_WANTS_READ,
    TLS_WANTS_WRITE,
    TLS_ENDED,  /* the peer will send nothing more */
    TLS_FAILED, /* see tls_error */
};

struct tls;

/* Have OpenSSL allocate through base/memory.h, so that the buffers of a storm
 * of handshakes are known as such. Call it before any use of OpenSSL. */
void tls_count_memory(void);
/* Return about how much it holds, nearly all of it for connections. */
uint64_t tls_memory_bytes(void);

/* Return NULL without memory. The caller keeps the descriptor. */
struct tls *tls_new(tls_context *context, int fd);
void tls_free(struct tls *tls); /* NULL is fine */
/* Before a client's handshake: send `name` as SNI. */
bool tls_send_name(struct tls *tls, const char *name);

/* Advance the handshake. TLS_ENDED: the peer left without sending anything. */
enum tls_status tls_handshake(struct tls *tls);
/* Return true if a connection that begins with this byte is TLS. */
bool tls_is_first_byte(uint8_t byte);
/* Return true if the peer has answered in TLS, even if only to refuse. */
bool tls_has_answered(const struct tls *tls);
/* Why the connection failed; a static text. */
const char *tls_error(const struct tls *tls);
/* Copy the common name of the peer's verified certificate, or "". */
void tls_peer_name(const struct tls *tls, char *out, size_t room);
/* Return true if the peer's verified certificate is for `host`, which is a name
 * or an address. */
bool tls_peer_is(const struct tls *tls, const char *host);

/* Return the number of writable bytes that tls_decrypt needs before its input:
 * TLS_RECORD_BYTES while a record is incomplete, otherwise 0. */
size_t tls_headroom(const struct tls *tls);
/* Decrypt in place. *plain may be empty; it is valid with TLS_ENDED too. */
enum tls_status tls_decrypt(struct tls *tls, char *data, size_t size,
                            struct bytes *plain);

/* With TLS 1.3, update the keys of both directions at the first write after
 * each `bytes` of traffic. OpenSSL never does that by itself. */
void tls_update_keys_every(struct tls *tls, uint64_t bytes);

/* Encrypt and send until the socket is full. Return the bytes of plaintext
 * taken, or -1 if the connection is gone. While tls_has_unsent, call it again
 * when the socket is writable, if need be with no pieces. */
ssize_t tls_send(struct tls *tls, const struct bytes *pieces, uint32_t count);
bool tls_has_unsent(const struct tls *tls);
/* Encrypt for a caller that sends by itself. Return the size of the ciphertext,
 * or 0, with nothing taken, if it might not fit or tls_send has to be used. */
size_t tls_encrypt(struct tls *tls, struct bytes plain, char *out, size_t room);
/* Send close_notify, or the alert after a failure, if the socket takes it. */
void tls_close(struct tls *tls);

#endif
