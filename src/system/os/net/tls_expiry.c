#include "system/os/net/tls_expiry.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <time.h>

enum { NOTICE_S = 30 * 24 * 60 * 60 };

static const struct tls_end never = {INT64_MAX, INT64_MAX, INT64_MAX};

/* Of certificates that are all needed. */
static struct tls_end
earlier(struct tls_end a, struct tls_end b)
{
    struct tls_end end = a.due_s < b.due_s ? a : b;

    end.first_s = a.first_s < b.first_s ? a.first_s : b.first_s;
    return end;
}

/* Of certificates that can replace each other. */
static struct tls_end
later(struct tls_end a, struct tls_end b)
{
    return a.first_s > b.first_s ? a : b;
}

static struct tls_end
end_of(const X509 *certificate)
{
    int64_t end_s, notice_s = NOTICE_S;
    struct tm time;

    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) != 1)
        return never;
    end_s = timegm(&time);
    if (ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &time) == 1 &&
        (end_s - timegm(&time)) / 4 < notice_s)
        notice_s = (end_s - timegm(&time)) / 4;
    return (struct tls_end){end_s, end_s - notice_s, end_s};
}

/* A trusted certificate with the same name and key takes over from this one. */
static struct tls_end
end_with_renewals(X509_STORE_CTX *check, const X509 *authority)
{
    STACK_OF(X509) *namesakes =
        X509_STORE_CTX_get1_certs(check, X509_get_subject_name(authority));
    struct tls_end end = end_of(authority);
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
static struct tls_end
end_of_issuers(X509_STORE_CTX *check)
{
    const STACK_OF(X509) *path = X509_STORE_CTX_get0_chain(check);
    struct tls_end end = never;
    int i;

    for (i = 1; i < sk_X509_num(path); i++)
        end = earlier(end, end_with_renewals(check, sk_X509_value(path, i)));
    return end;
}

/* Of the trusted certificate that lasts longest. */
static struct tls_end
end_of_trust(const X509_STORE *store)
{
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    struct tls_end end = {0};
    int i;

    for (i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509 *authority =
            X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));

        if (authority != NULL) end = later(end, end_of(authority));
    }
    return end.first_s != 0 ? end : never;
}

struct tls_end
tls_expiry_of(tls_context *context)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    X509 *own = SSL_CTX_get0_certificate(context);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    STACK_OF(X509) *chain = NULL;
    struct tls_end end = end_of(own);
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

void
tls_expiry_set(struct tls_expiry *expiry, const struct tls_end *ends,
               uint32_t count)
{
    struct tls_end end = count > 0 ? never : (struct tls_end){0};

    for (uint32_t i = 0; i < count; i++)
        end = earlier(end, ends[i]);
    atomic_store(&expiry->first_s, end.first_s);
    atomic_store(&expiry->due_end_s, end.due_end_s);
    atomic_store(&expiry->due_s, end.due_s);
}

int64_t
tls_expiry_near_end_s(const struct tls_expiry *expiry, int64_t now_s)
{
    return now_s >= atomic_load(&expiry->due_s)
               ? atomic_load(&expiry->due_end_s)
               : 0;
}

/* Return true if the value was lower. */
static bool
lower(_Atomic int64_t *least, int64_t value)
{
    int64_t known = atomic_load(least);

    while (value < known && !atomic_compare_exchange_weak(least, &known, value))
        continue;
    return value < known;
}

static int
verify_peer(X509_STORE_CTX *check, void *self)
{
    struct tls_expiry *expiry = self;
    int result = X509_verify_cert(check);
    struct tls_end end = result == 1 ? end_of_issuers(check) : never;

    (void)lower(&expiry->first_s, end.first_s);
    if (lower(&expiry->due_s, end.due_s))
        atomic_store(&expiry->due_end_s, end.due_end_s);
    return result;
}

void
tls_expiry_watch_peers(tls_context *context, struct tls_expiry *expiry)
{
    SSL_CTX_set_cert_verify_callback(context, verify_peer, expiry);
}
