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

struct tls_expiry {
    _Atomic int64_t first_s; /* Unix time; 0: TLS is off */
};

/* Return the Unix time at which the context's certificate, its chain or its CA
 * expires, or at which no CA is left to verify peers. The context must have a
 * certificate. */
int64_t tls_expiry_of(tls_context *context);
/* Lower `expiry` whenever a peer is verified through a CA that expires
 * earlier. Call before the context is shared; `expiry` must outlive it. */
void tls_expiry_watch_peers(tls_context *context, struct tls_expiry *expiry);

#endif
