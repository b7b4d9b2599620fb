/*
 * tls_expiry.h - find when the first certificate in use expires.
 *
 * A CA bundle may hold roots that are unrelated or already replaced. A CA
 * therefore counts only if it has signed this node's chain or a peer's.
 */
#ifndef SYSTEM_OS_NET_TLS_EXPIRY_H
#define SYSTEM_OS_NET_TLS_EXPIRY_H

#include "system/os/net/tls_context.h"

#include <stdatomic.h>

/* Unix times, for a group of certificates. One is due for renewal in its last
 * 30 days, or in the last quarter of a shorter lifetime. Automatic renewals
 * come before that. */
struct tls_end {
    int64_t first_s;          /* the first of them expires */
    int64_t due_s, due_end_s; /* the first becomes due, and that one expires */
};

/* The same for all certificates in use. All are 0 while TLS is off. */
struct tls_expiry {
    _Atomic int64_t first_s, due_s, due_end_s;
};

/* Return when the context's certificate, its chain or its CA expires, or when
 * no CA is left to verify peers. The context must have a certificate. */
struct tls_end tls_expiry_of(tls_context *context);
/* Start again from the ends of the contexts that are now in use. */
void tls_expiry_set(struct tls_expiry *expiry, const struct tls_end *ends,
                    uint32_t count);
/* Return when a certificate that is due expires, or 0 if none is due. */
int64_t tls_expiry_near_end_s(const struct tls_expiry *expiry, int64_t now_s);
/* Lower `expiry` whenever a peer is verified through a CA that expires
 * earlier. Call before the context is shared; `expiry` must outlive it. */
void tls_expiry_watch_peers(tls_context *context, struct tls_expiry *expiry);

#endif
