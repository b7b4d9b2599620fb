/*
 * authority.h - a ring's certificate authority (CA). kula-ctl creates and
 * replaces it, and each node signs its own certificate with it.
 *
 * While one CA replaces another, an authority also holds the previous CA's
 * certificate, and a cross-certificate in which that one vouches for the new
 * one. A peer that trusts either CA then accepts a node's certificate.
 *
 * A name is an IP address, a host name, or a wildcard such as *.example.com.
 */
#ifndef SYSTEM_OS_NET_AUTHORITY_H
#define SYSTEM_OS_NET_AUTHORITY_H

#include "base/buf.h"
#include "system/os/net/tls_context.h"

enum { AUTHORITY_NODE_DAYS = 90 };

struct authority;

/* The host names that a new CA may sign are localhost, `names` with their
 * subdomains, and all in the seeds' domains. It may sign any IP address. */
struct authority_plan {
    const char *ring_name;
    const char *names; /* separated by spaces, as tls-names has them */
    const char *seeds; /* hosts without ports, separated by spaces */
    const struct authority *previous; /* cross-signs the new CA; or NULL */
};

/* Both return NULL and the reason on failure. */
struct authority *authority_new(const struct authority_plan *plan,
                                char why[TLS_WHY_BYTES]);
/* Read one private key and its certificates, in any order. Every certificate
 * must be signed by one of them, which reveals damage. */
struct authority *authority_parse(struct bytes pem, char why[TLS_WHY_BYTES]);
void authority_free(struct authority *authority); /* NULL is fine */

/* Append the PEM blocks of a ring file. The key comes last, so that a file
 * which is cut anywhere lacks it. */
void authority_write(const struct authority *authority, struct buf *out);
/* Append the present CA's certificate, which clients trust: ca.crt. */
void authority_write_public(const struct authority *authority, struct buf *out);
bool authority_has_previous(const struct authority *authority);
/* Forget the previous CA and the cross-certificate. */
void authority_drop_previous(struct authority *authority);
/* Return true if the present CA of `other` is the present or previous one. */
bool authority_includes(const struct authority *authority,
                        const struct authority *other);

/* Return true if a certificate can hold the name. */
bool authority_is_name(struct bytes name);
/* Return true if it is a name, and none of the CAs forbids it. */
bool authority_permits(const struct authority *authority, struct bytes name);

/* Make the context trust the present and the previous CA. */
bool authority_add_trust(const struct authority *authority,
                         tls_context *context);
/* Give the context a fresh key, and a certificate for `names`, which are
 * separated by spaces and must be permitted. */
bool authority_certify(const struct authority *authority, const char *names,
                       tls_context *context);

#endif
