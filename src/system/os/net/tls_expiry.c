#include "system/os/net/tls_expiry.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <time.h>

static int64_t
earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t
later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t
end_of(const X509 *certificate)
{
    struct tm end;

    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
        return INT64_MAX;
    return timegm(&end);
}

/* A trusted certificate with the same name and key takes over from this one. */
static int64_t
end_with_renewals(X509_STORE_CTX *check, const X509 *authority)
{
    STACK_OF(X509) *namesakes =
        X509_STORE_CTX_get1_certs(check, X509_get_subject_name(authority));
    int64_t end = end_of(authority);
    int i;

    for (i = 0; i < sk_X509_num(namesakes); i++) {
        const X509 *other = sk_X509_value(namesakes, i);

        if (EVP_PKEY_eq(X509_get0_pubkey(other), X509_get0_pubkey(authority)) ==
            1)
            end = later(end, end_of(other));
    }
    sk_X509_pop_free(namesakes, X509_free);
    return end;
}

/* Of the CAs in the path that a verification has built, even if it failed. */
static int64_t
end_of_issuers(X509_STORE_CTX *check)
{
    const STACK_OF(X509) *path = X509_STORE_CTX_get0_chain(check);
    int64_t end = INT64_MAX;
    int i;

    for (i = 1; i < sk_X509_num(path); i++)
        end = earlier(end, end_with_renewals(check, sk_X509_value(path, i)));
    return end;
}

/* Of the trusted certificate that lasts longest. */
static int64_t
end_of_trust(const X509_STORE *store)
{
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    int64_t end = 0;
    int i;

    for (i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509 *authority =
            X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));

        if (authority != NULL) end = later(end, end_of(authority));
    }
    return end != 0 ? end : INT64_MAX;
}

int64_t
tls_expiry_of(tls_context *context)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    X509 *own = SSL_CTX_get0_certificate(context);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    STACK_OF(X509) *chain = NULL;
    int64_t end = end_of(own);
    int i;

    if (SSL_CTX_get_verify_mode(context) != SSL_VERIFY_NONE)
        end = earlier(end, end_of_trust(store));
    (void)SSL_CTX_get0_chain_certs(context, &chain);
    /* Peers use the intermediates that are sent, but their own copy of a root.
     */
    for (i = 0; i < sk_X509_num(chain); i++) {
        X509 *sent = sk_X509_value(chain, i);

        if (X509_self_signed(sent, 0) != 1) end = earlier(end, end_of(sent));
    }
    if (check != NULL && X509_STORE_CTX_init(check, store, own, chain) == 1) {
        (void)X509_verify_cert(check);
        end = earlier(end, end_of_issuers(check));
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return end;
}

static int
verify_peer(X509_STORE_CTX *check, void *self)
{
    struct tls_expiry *expiry = self;
    int result = X509_verify_cert(check);
    int64_t end = result == 1 ? end_of_issuers(check) : INT64_MAX;
    int64_t known = atomic_load(&expiry->first_s);

    while (end < known &&
           !atomic_compare_exchange_weak(&expiry->first_s, &known, end))
        continue;
    return result;
}

void
tls_expiry_watch_peers(tls_context *context, struct tls_expiry *expiry)
{
    SSL_CTX_set_cert_verify_callback(context, verify_peer, expiry);
}
