/*
 * tls_setup.h - turn the tls-* directives into the event loop's TLS contexts,
 * at start-up and whenever they are reloaded.
 */
#ifndef SYSTEM_SERVER_TLS_SETUP_H
#define SYSTEM_SERVER_TLS_SETUP_H

#include "base/lock.h"
#include "system/os/loop/loop.h"
#include "system/os/net/socket.h"
#include "system/os/net/tls_expiry.h"

struct tls_setup {
    const struct settings *settings;
    struct loops *loops;
    struct lock lock;         /* orders reloads */
    struct tls_expiry expiry; /* of the certificate that expires first */
    _Atomic uint64_t files;   /* a hash of their status at the last load */
    int64_t checked_ms;       /* worker 0: for tls-auto-reload-interval */
    _Atomic bool has_failed;  /* the last load */
    /* For a certificate that the node signs; the lock guards the first two. */
    char host[SOCKET_HOST_ROOM]; /* that the node announces */
    struct buf left_out;         /* see node_certificate.h */
    _Atomic int64_t signed_s;    /* Unix time of the last attempt; 0: none */
};

struct diagnosis_sink;

void tls_setup_deinit(struct tls_setup *setup);
bool tls_setup_is_on(const struct settings *settings);
/* Return false, and the reason, if the directives could not be applied. */
bool tls_setup_check(const struct settings *settings, char why[TLS_WHY_BYTES]);
/* The same for a running node, which may have peers although it has no seeds.
 */
bool tls_setup_check_change(const struct tls_setup *setup,
                            char why[TLS_WHY_BYTES]);
/* Read the files and use them for new connections. On failure, log the reason,
 * change nothing and return false. Any thread. */
bool tls_setup_load(struct tls_setup *setup);
/* The node has chosen its address: sign again, if it signs. Returns as above.
 */
bool tls_setup_announce(struct tls_setup *setup, const char *host);
/* Warn of a load that failed, and of names that the node could not sign. */
void tls_setup_report(struct tls_setup *setup,
                      const struct diagnosis_sink *sink);
/* Renew that certificate when it is due. Reload files that have changed, if
 * tls-auto-reload-interval asks for it. */
void tls_setup_tick(struct tls_setup *setup, int64_t now_ms);

#endif
