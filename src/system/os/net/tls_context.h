/*
 * tls_context.h - the certificates and options of one side of TLS connections.
 *
 * A context is immutable. Connections keep theirs alive, so it can be replaced
 * while they run.
 */
#ifndef SYSTEM_OS_NET_TLS_CONTEXT_H
#define SYSTEM_OS_NET_TLS_CONTEXT_H

#include "base/base.h"

enum { TLS_WHY_BYTES = 512 };

enum tls_verify { TLS_VERIFY_NO, TLS_VERIFY_YES, TLS_VERIFY_OPTIONAL };

struct authority;

/* Texts are borrowed during tls_context_new. NULL and "" mean unset. */
struct tls_options {
    bool is_server;
    enum tls_verify verify; /* the peer's certificate */
    const char *cert_file, *key_file;
    const char *key_password; /* unset: ask on the terminal if may_prompt */
    bool may_prompt;
    /* Reject a certificate that a peer with the same CAs would reject. */
    bool checks_own_chain;
    /* The CAs to trust. If all three are unset, they are the system's. */
    const char *ca_file, *ca_directory;
    const struct authority *authority;
    const char *own_names; /* without cert_file: `authority` certifies these */
    const char *dh_file;
    const char *protocols; /* such as "TLSv1.2 TLSv1.3", the default */
    const char *ciphers, *ciphersuites;
    bool prefers_own_ciphers;
    bool resumes_sessions;
    int64_t session_cache_size, session_timeout_s;
};

/* OpenSSL's SSL_CTX. */
struct ssl_ctx_st;
typedef struct ssl_ctx_st tls_context;

/* Read the files. Return NULL and the reason if any is unusable, which includes
 * a certificate outside its period of validity. */
tls_context *tls_context_new(const struct tls_options *options,
                             char why[TLS_WHY_BYTES]);
void tls_context_free(tls_context *context); /* NULL is fine */

/* Return true if its own certificate is for `host`, a name or an address. */
bool tls_context_covers(const tls_context *context, const char *host);

/* Return the root cause in this thread's OpenSSL error queue, and clear it. */
const char *tls_context_take_error(void);

#endif
