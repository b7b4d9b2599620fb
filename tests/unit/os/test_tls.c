/* A TLS link updates the keys of both directions, whichever carries the data.
 */
#include "system/os/net/tls.h"

#include "support/case.h"

#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { KEY_BYTES = 100 * 1000, PIECE = 10 * 1000, ROUNDS = 100 };

struct end {
    SSL_CTX *context;
    struct tls *tls;
    int fd;
    uint32_t updates; /* of the key that it sends with */
    size_t received;
};

static void
on_message(int is_sent, int version, int type, const void *data, size_t size,
           SSL *ssl, void *self)
{
    struct end *end = self;

    (void)version;
    (void)ssl;
    end->updates += is_sent && type == SSL3_RT_HANDSHAKE && size > 0 &&
                    *(const uint8_t *)data == SSL3_MT_KEY_UPDATE;
}

static void
add_certificate(SSL_CTX *context)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509 *certificate = X509_new();

    cr_assert(X509_set_pubkey(certificate, key) &&
              X509_gmtime_adj(X509_getm_notBefore(certificate), 0) &&
              X509_gmtime_adj(X509_getm_notAfter(certificate), 60) &&
              X509_sign(certificate, key, NULL) &&
              SSL_CTX_use_certificate(context, certificate) &&
              SSL_CTX_use_PrivateKey(context, key));
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static void
connect_ends(struct end ends[2], int version)
{
    int fds[2];

    cr_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    for (int i = 0; i < 2; i++) {
        SSL_CTX *context =
            SSL_CTX_new(i == 0 ? TLS_client_method() : TLS_server_method());

        if (i == 1) add_certificate(context);
        (void)SSL_CTX_set_max_proto_version(context, version);
        (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
        SSL_CTX_set_msg_callback(context, on_message);
        (void)SSL_CTX_set_msg_callback_arg(context, &ends[i]);
        ends[i] = (struct end){context, tls_new(context, fds[i]), fds[i], 0, 0};
    }
    for (int i = 0; i < 8; i++)
        cr_assert(tls_handshake(ends[i % 2].tls) == TLS_OK || i < 6);
}

static void
send_text(struct end *end, size_t size)
{
    static char text[PIECE];

    memset(text, 'k', size);
    cr_assert(tls_send(end->tls, &(struct bytes){text, size}, 1) ==
              (ssize_t)size);
}

/* Take up to `most` bytes of ciphertext, which may end within a record. */
static void
receive(struct end *end, size_t most)
{
    static char room[TLS_RECORD_BYTES + 4 * PIECE];
    ssize_t got = recv(end->fd, room + TLS_RECORD_BYTES, most, 0);
    struct bytes plain;

    if (got <= 0) return;
    cr_assert(tls_decrypt(end->tls, room + TLS_RECORD_BYTES, (size_t)got,
                          &plain) == TLS_OK);
    for (size_t i = 0; i < plain.size; i++)
        end->received += plain.data[i] == 'k';
}

/* `updaters` has a bit for each end. The others start no update. */
static void
transfer(int version, int sender, int updaters)
{
    const uint32_t due = ROUNDS * PIECE / (KEY_BYTES + 2 * PIECE);
    struct end ends[2], *from = &ends[sender], *to = &ends[!sender];

    connect_ends(ends, version);
    for (int i = 0; i < 2; i++) {
        if (updaters >> i & 1) tls_update_keys_every(ends[i].tls, KEY_BYTES);
    }
    for (uint32_t round = 0; round < ROUNDS; round++) {
        send_text(from, PIECE);
        receive(to, 1 + round * 97);
        send_text(to, 1);
        receive(to, (size_t)4 * PIECE);
        receive(from, (size_t)4 * PIECE);
    }
    cr_expect(to->received == (size_t)ROUNDS * PIECE &&
              from->received == ROUNDS);
    for (int i = 0; i < 2; i++) {
        cr_expect(version == TLS1_3_VERSION
                      ? ends[i].updates >= due && ends[i].updates <= 3 * due
                      : ends[i].updates == 0,
                  "%u updates", ends[i].updates);
        tls_free(ends[i].tls);
        SSL_CTX_free(ends[i].context);
        (void)close(ends[i].fd);
    }
}

CASE(tls, one_end_is_enough_to_update_both_keys)
{
    for (int updaters = 1; updaters <= 3; updaters++) {
        transfer(TLS1_3_VERSION, 0, updaters);
        transfer(TLS1_3_VERSION, 1, updaters);
    }
}

CASE(tls, version_1_2_has_no_updates_and_goes_on)
{
    transfer(TLS1_2_VERSION, 0, 3);
}
