/*
 * OpenSSL reads and writes through a BIO of our own. During the handshake that
 * is the socket. Afterwards it reads from the bytes given to tls_decrypt, and
 * appends to `out`, so SSL_write never has to be repeated.
 */
#include "system/os/net/tls.h"

#include "base/memory.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>

enum {
    RECORD_ALERT = 21,
    RECORD_HANDSHAKE = 22,
    SEND_BYTES = 4 * TLS_RECORD_BYTES, /* plaintext for one system call */
    OUT_KEPT = 2048,                   /* a larger empty buffer is freed */
    /* Only a peer that provokes alerts and does not read them gets here. */
    OUT_MAX = 1024 * 1024,
};

struct tls {
    SSL *ssl;
    int fd;
    int first_byte; /* from the peer; -1: none yet */
    bool is_open;   /* the handshake is complete */
    bool is_within_record;
    const char *error;  /* NULL unless it has failed */
    struct bytes input; /* during tls_decrypt */
    struct buf out;     /* ciphertext, sent up to out_at */
    size_t out_at;
    uint64_t key_bytes; /* of ciphertext, both ways, since the last update */
    uint64_t key_bytes_most; /* 0: the keys are never updated */
};

static bool
is_retry(void)
{
    return errno == EAGAIN || errno == EINTR || errno == ENOBUFS;
}

/* ---- memory ---- */

static _Atomic int64_t held_bytes;

/* Each record takes and frees a buffer, which must not cost a shared write. */
static void
count_block(const void *block, int64_t sign)
{
    static thread_local int64_t pending;

    if (block != NULL) pending += sign * (int64_t)mem_room(block);
    if (pending > -SEND_BYTES && pending < SEND_BYTES) return;
    held_bytes += pending;
    pending = 0;
}

uint64_t
tls_memory_bytes(void)
{
    int64_t bytes = held_bytes;

    return bytes > 0 ? (uint64_t)bytes : 0;
}

static void
release(void *block, const char *file, int line)
{
    (void)file;
    (void)line;
    count_block(block, -1);
    mem_free(block);
}

static void *
resize(void *old, size_t size, const char *file, int line)
{
    void *block;

    if (size == 0) {
        release(old, file, line);
        return NULL;
    }
    count_block(old, -1);
    block = mem_try_resize(old, size);
    count_block(block != NULL ? block : old, 1);
    return block;
}

static void *
allocate(size_t size, const char *file, int line)
{
    return resize(NULL, size, file, line);
}

void
tls_count_memory(void)
{
    (void)CRYPTO_set_mem_functions(allocate, resize, release);
}

/* ---- the BIO ---- */

static int
bio_read(BIO *bio, char *out, size_t room, size_t *size)
{
    struct tls *tls = BIO_get_data(bio);
    ssize_t got;

    BIO_clear_retry_flags(bio);
    if (LIKELY(tls->is_open)) {
        *size = min_u64(room, tls->input.size);
        if (*size == 0) {
            BIO_set_retry_read(bio);
            return 0;
        }
        memcpy(out, tls->input.data, *size);
        tls->input = bytes_of(tls->input.data + *size, tls->input.size - *size);
        return 1;
    }
    got = recv(tls->fd, out, room, 0);
    if (got < 0 && is_retry()) BIO_set_retry_read(bio);
    if (got > 0 && tls->first_byte < 0) tls->first_byte = (uint8_t)out[0];
    *size = got > 0 ? (size_t)got : 0;
    return got > 0;
}

static int
bio_write(BIO *bio, const char *data, size_t size, size_t *taken)
{
    struct tls *tls = BIO_get_data(bio);
    ssize_t sent;

    BIO_clear_retry_flags(bio);
    if (LIKELY(tls->is_open)) {
        bool is_kept =
            tls->out.used < OUT_MAX && buf_add(&tls->out, data, size) == 0;

        *taken = is_kept ? size : 0;
        tls->key_bytes += size;
        return is_kept;
    }
    sent = send(tls->fd, data, size, MSG_NOSIGNAL);
    if (sent < 0 && is_retry()) BIO_set_retry_write(bio);
    *taken = sent > 0 ? (size_t)sent : 0;
    return sent > 0;
}

static long
bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method; /* constant once made */

static void
make_bio_method(void)
{
    bio_method =
        BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kula");
    ASSERT(bio_method != NULL);
    (void)BIO_meth_set_read_ex(bio_method, bio_read);
    (void)BIO_meth_set_write_ex(bio_method, bio_write);
    (void)BIO_meth_set_ctrl(bio_method, bio_control);
}

/* ---- opening ---- */

struct tls *
tls_new(tls_context *context, int fd)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct tls *tls = mem_must_zero(sizeof(*tls));
    BIO *bio;

    (void)pthread_once(&once, make_bio_method);
    tls->fd = fd;
    tls->first_byte = -1;
    tls->ssl = SSL_new(context);
    bio = tls->ssl != NULL ? BIO_new(bio_method) : NULL;
    if (bio == NULL) {
        ERR_clear_error();
        tls_free(tls);
        return NULL;
    }
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    if (SSL_is_server(tls->ssl))
        SSL_set_accept_state(tls->ssl);
    else
        SSL_set_connect_state(tls->ssl);
    return tls;
}

void
tls_free(struct tls *tls)
{
    if (tls == NULL) return;
    SSL_free(tls->ssl);
    buf_deinit(&tls->out);
    mem_free(tls);
}

bool
tls_send_name(struct tls *tls, const char *name)
{
    char *copy = mem_must_text(name, strlen(name));
    bool is_set = SSL_set_tlsext_host_name(tls->ssl, copy) != 0;

    mem_free(copy);
    if (!is_set) tls->error = tls_context_take_error();
    return is_set;
}

static enum tls_status
status_of(struct tls *tls, int result)
{
    long verdict;

    switch (SSL_get_error(tls->ssl, result)) {
    case SSL_ERROR_WANT_READ: return TLS_WANTS_READ;
    case SSL_ERROR_WANT_WRITE: return TLS_WANTS_WRITE;
    case SSL_ERROR_ZERO_RETURN: return TLS_ENDED;
    default: break;
    }
    verdict = SSL_get_verify_result(tls->ssl);
    if (ERR_peek_error() == 0)
        tls->error = "the connection was closed";
    else if (ERR_GET_REASON(ERR_peek_last_error()) ==
             SSL_R_CERTIFICATE_VERIFY_FAILED)
        tls->error = X509_verify_cert_error_string(verdict);
    else if (!tls_has_answered(tls))
        tls->error = "the peer does not use TLS";
    else
        tls->error = tls_context_take_error();
    ERR_clear_error();
    return tls->first_byte < 0 ? TLS_ENDED : TLS_FAILED;
}

enum tls_status
tls_handshake(struct tls *tls)
{
    int result;

    ERR_clear_error();
    result = SSL_do_handshake(tls->ssl);
    tls->is_open = result == 1;
    return tls->is_open ? TLS_OK : status_of(tls, result);
}

bool
tls_is_first_byte(uint8_t byte)
{
    return byte == RECORD_HANDSHAKE;
}

bool
tls_has_answered(const struct tls *tls)
{
    return tls->first_byte == RECORD_HANDSHAKE ||
           tls->first_byte == RECORD_ALERT;
}

const char *
tls_error(const struct tls *tls)
{
    return tls->error != NULL ? tls->error : "the connection was closed";
}

bool
tls_peer_is(const struct tls *tls, const char *host)
{
    X509 *peer = SSL_get0_peer_certificate(tls->ssl);
    int result;

    /* A leading dot would match any subdomain. */
    if (peer == NULL || SSL_get_verify_result(tls->ssl) != X509_V_OK ||
        host[0] == '\0' || host[0] == '.')
        return false;
    result = X509_check_ip_asc(peer, host, 0);
    if (result == -2) /* it is not an address */
        result = X509_check_host(peer, host, 0,
                                 X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL);
    ERR_clear_error();
    return result == 1;
}

void
tls_peer_name(const struct tls *tls, char *out, size_t room)
{
    const X509 *peer = SSL_get0_peer_certificate(tls->ssl);
    const X509_NAME *subject;
    unsigned char *name = NULL;
    int index, size;

    out[0] = '\0';
    if (peer == NULL || SSL_get_verify_result(tls->ssl) != X509_V_OK) return;
    subject = X509_get_subject_name(peer);
    index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (index < 0) return;
    size = ASN1_STRING_to_UTF8(
        &name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
    /* A name that was cut short could be somebody else's. */
    if (size > 0 && (size_t)size < room && !memchr(name, 0, (size_t)size)) {
        memcpy(out, name, (size_t)size);
        out[size] = '\0';
    }
    OPENSSL_free(name);
    ERR_clear_error();
}

/* ---- input ---- */

size_t
tls_headroom(const struct tls *tls)
{
    return tls->is_within_record ? TLS_RECORD_BYTES : 0;
}

/* OpenSSL copies a whole record before it returns any plaintext, which is
 * shorter. So the output never overtakes the input. */
enum tls_status
tls_decrypt(struct tls *tls, char *data, size_t size, struct bytes *plain)
{
    size_t room = tls_headroom(tls) + size, used = 0, got;
    char *out = data - tls_headroom(tls);
    enum tls_status status = TLS_OK;

    tls->input = bytes_of(data, size);
    tls->key_bytes += size;
    while (tls->input.size > 0 && status == TLS_OK) {
        if (SSL_read_ex(tls->ssl, out + used, room - used, &got) == 1)
            used += got;
        else
            status = status_of(tls, 0);
    }
    tls->input = bytes_of(NULL, 0);
    tls->is_within_record = status != TLS_OK;
    *plain = bytes_of(out, used);
    return status == TLS_WANTS_READ ? TLS_OK : status;
}

/* ---- output ---- */

bool
tls_has_unsent(const struct tls *tls)
{
    return tls->out.used > 0;
}

/* Return false if the connection is gone. */
static bool
flush(struct tls *tls)
{
    ssize_t sent;

    if (!tls_has_unsent(tls)) return true;
    sent = send(tls->fd, tls->out.data + tls->out_at,
                tls->out.used - tls->out_at, MSG_NOSIGNAL);
    if (sent < 0) return is_retry();
    tls->out_at += (size_t)sent;
    if (tls->out_at == tls->out.used) tls->out_at = tls->out.used = 0;
    return true;
}

void
tls_update_keys_every(struct tls *tls, uint64_t bytes)
{
    tls->key_bytes_most = bytes;
}

/* The next write carries the update. It asks the peer for one too.
 * After a refusal, the next write tries again. */
static void
update_keys(struct tls *tls)
{
    if (SSL_version(tls->ssl) < TLS1_3_VERSION) return;
    if (SSL_key_update(tls->ssl, SSL_KEY_UPDATE_REQUESTED) == 1)
        tls->key_bytes = 0;
    ERR_clear_error();
}

static bool
seal(struct tls *tls, const char *data, size_t size)
{
    size_t taken;

    if (tls->error != NULL) return false;
    if (tls->key_bytes_most > 0 && tls->key_bytes >= tls->key_bytes_most)
        update_keys(tls);
    if (SSL_write_ex(tls->ssl, data, size, &taken) == 1) return true;
    (void)status_of(tls, 0);
    return false;
}

static void
trim(struct tls *tls)
{
    if (tls->out.used == 0 && tls->out.room > OUT_KEPT) buf_deinit(&tls->out);
}

ssize_t
tls_send(struct tls *tls, const struct bytes *pieces, uint32_t count)
{
    size_t taken = 0;
    size_t sealed = 0; /* since the last flush; small pieces share one */
    uint32_t i;

    if (!flush(tls)) return -1;
    for (i = 0; i < count; i++) {
        size_t at = 0;

        while (at < pieces[i].size && (sealed > 0 || !tls_has_unsent(tls))) {
            size_t size = min_u64(pieces[i].size - at, SEND_BYTES - sealed);

            if (buf_reserve(&tls->out, size + TLS_OVERHEAD_BYTES) != 0 ||
                !seal(tls, pieces[i].data + at, size))
                return -1;
            at += size;
            sealed = (sealed + size) % SEND_BYTES;
            if (sealed == 0 && !flush(tls)) return -1;
        }
        taken += at;
    }
    if (sealed > 0 && !flush(tls)) return -1;
    trim(tls);
    return (ssize_t)taken;
}

size_t
tls_encrypt(struct tls *tls, struct bytes plain, char *out, size_t room)
{
    size_t size;

    /* A peer can ask for records as small as 512 bytes. */
    if (tls_has_unsent(tls) || plain.size == 0 ||
        plain.size + plain.size / 4 + TLS_OVERHEAD_BYTES > room ||
        !seal(tls, plain.data, plain.size))
        return 0;
    size = tls->out.used;
    ASSERT(size <= room);
    memcpy(out, tls->out.data, size);
    tls->out.used = 0;
    trim(tls);
    return size;
}

void
tls_close(struct tls *tls)
{
    if (!tls->is_open) return;
    if (tls->error == NULL && !(SSL_get_shutdown(tls->ssl) & SSL_SENT_SHUTDOWN))
        (void)SSL_shutdown(tls->ssl);
    ERR_clear_error();
    (void)flush(tls);
}
