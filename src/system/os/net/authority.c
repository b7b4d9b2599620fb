/*
 * A CA never expires: an end in ten years would stop no thief, and schedule an
 * outage. It has no path length, which would prevent cross-signing. Its name
 * constraints keep a stolen host from posing as any website to a browser that
 * trusts the console.
 */
#include "system/os/net/authority.h"

#include "base/ascii.h"
#include "base/memory.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>

enum {
    NAME_BYTES_MAX = 253,
    LABEL_BYTES_MAX = 63,
    CERTIFICATES_MAX = 8,
    SERIAL_BITS = 127,
};

struct authority {
    EVP_PKEY *key;
    X509 *certificates[CERTIFICATES_MAX]; /* the first is the key's */
    uint32_t count;
};

/* What a certificate says, apart from its extensions. */
struct request {
    const X509_NAME *subject;
    EVP_PKEY *key;
    X509 *issuer; /* NULL: itself */
    EVP_PKEY *issuer_key;
    bool is_authority;
    const char *names; /* in OpenSSL's syntax: constraints, or a node's names */
};

/* ---- names ---- */

static bool
next_name(const char **list, struct bytes *name)
{
    *list += strspn(*list, " ");
    *name = bytes_of(*list, strcspn(*list, " "));
    *list += name->size;
    return name->size > 0;
}

static bool
is_address(struct bytes name)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;

    if (name.size == 0 || name.size >= sizeof(text)) return false;
    memcpy(text, name.data, name.size);
    text[name.size] = '\0';
    return strlen(text) == name.size &&
           (inet_pton(AF_INET, text, &address) == 1 ||
            inet_pton(AF_INET6, text, &address) == 1);
}

static struct bytes
without_final_dot(struct bytes name)
{
    if (name.size > 0 && name.data[name.size - 1] == '.') name.size--;
    return name;
}

/* Return the name itself if its parent is a top-level domain, or the root. */
static struct bytes
parent_of(struct bytes name)
{
    const char *end = name.data + name.size;
    const char *dot = memchr(name.data, '.', name.size);
    struct bytes parent;

    if (dot == NULL) return name;
    parent = bytes_of(dot + 1, (size_t)(end - dot - 1));
    return memchr(parent.data, '.', parent.size) != NULL ? parent : name;
}

/* No public website has one of these top-level domains. */
static struct bytes
domain_of_seed(struct bytes name)
{
    static const char *const private_domains[] = {
        "internal", "local", "localdomain", "lan", "home", "corp"};
    const char *dot = memchr(name.data, '.', name.size);

    for (size_t i = 0; dot != NULL && i < ARRAY_LEN(private_domains); i++) {
        struct bytes parent =
            bytes_of(dot + 1, (size_t)(name.data + name.size - dot - 1));

        if (bytes_is_nocase(parent, private_domains[i])) return parent;
    }
    return parent_of(name);
}

bool
authority_is_name(struct bytes name)
{
    size_t label = 0;
    bool is_numeric = true;

    if (is_address(name)) return true;
    name = without_final_dot(name);
    if (name.size > NAME_BYTES_MAX) return false;
    if (ascii_starts_with(name, "*.")) name = parent_of(name);
    for (size_t i = 0; i < name.size; i++) {
        char c = name.data[i], lower = (char)(c | 0x20);
        bool is_digit = c >= '0' && c <= '9';

        if (c == '.' && label > 0) {
            label = 0;
            is_numeric = true;
        } else if (is_digit || (lower >= 'a' && lower <= 'z') || c == '-' ||
                   c == '_') {
            if (++label > LABEL_BYTES_MAX) return false;
            is_numeric = is_numeric && is_digit;
        } else {
            return false;
        }
    }
    return !is_numeric; /* such as 10.0.0.256, a mistyped address */
}

static void
add_name(struct buf *out, const char *prefix, struct bytes name)
{
    buf_must_printf(out, "%s%s%s:%.*s", out->used > 0 ? "," : "", prefix,
                    is_address(name) ? "IP" : "DNS",
                    (int)without_final_dot(name).size, name.data);
}

static bool
add_constraints(struct buf *out, const char *list, bool are_seeds, char *why)
{
    struct bytes name;

    while (next_name(&list, &name)) {
        if (!authority_is_name(name)) {
            (void)snprintf(why, TLS_WHY_BYTES,
                           "'%.*s' is not a host name or an IP address",
                           (int)min_u64(name.size, NAME_BYTES_MAX), name.data);
            return false;
        }
        if (is_address(name)) continue;
        name = without_final_dot(name);
        if (are_seeds)
            name = domain_of_seed(name);
        else if (name.data[0] == '*')
            name = parent_of(name);
        add_name(out, "permitted;", name);
    }
    return true;
}

/* ---- signing ---- */

static bool
add_extension(X509 *certificate, X509 *issuer, int id, const char *value)
{
    X509V3_CTX context = {0};
    X509_EXTENSION *extension;
    bool is_ok;

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    extension = X509V3_EXT_nconf_nid(NULL, &context, id, value);
    is_ok = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_ok;
}

static bool
add_extensions(X509 *certificate, X509 *issuer, const struct request *request)
{
    bool is_ca = request->is_authority;
    const struct {
        int id;
        const char *value;
    } rows[] = {
        {NID_basic_constraints,
         is_ca ? "critical,CA:TRUE" : "critical,CA:FALSE"},
        {NID_key_usage,
         is_ca ? "critical,keyCertSign" : "critical,digitalSignature"},
        {NID_ext_key_usage, "serverAuth,clientAuth"},
        {NID_subject_key_identifier, "hash"},
        {NID_authority_key_identifier,
         request->issuer != NULL ? "keyid,issuer" : "keyid:always"},
        {is_ca ? NID_name_constraints : NID_subject_alt_name, request->names},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (!add_extension(certificate, issuer, rows[i].id, rows[i].value))
            return false;
    }
    return true;
}

static bool
set_random_serial(X509 *certificate)
{
    BIGNUM *number = BN_new();
    bool is_ok =
        number != NULL &&
        BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
        BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;

    BN_free(number);
    return is_ok;
}

/* It starts in the past, because the signer's clock may be ahead. A node's
 * starts a year ago, so that a host that boots with a wrong date still links.
 * Apple's systems refuse a lifetime above 825 days. */
static bool
set_validity(X509 *certificate, bool is_unlimited)
{
    ASN1_TIME *end = X509_getm_notAfter(certificate);

    if (X509_time_adj_ex(X509_getm_notBefore(certificate),
                         is_unlimited ? -1 : -365, 0, NULL) == NULL)
        return false;
    /* RFC 5280, 4.1.2.5: "no well-defined expiration date". */
    if (is_unlimited) return ASN1_TIME_set_string(end, "99991231235959Z") == 1;
    return X509_time_adj_ex(end, AUTHORITY_NODE_DAYS, 0, NULL) != NULL;
}

static X509 *
sign(const struct request *request)
{
    X509 *certificate = X509_new();
    X509 *issuer = request->issuer != NULL ? request->issuer : certificate;

    /* Without a digest, OpenSSL takes the key's default: SHA-256. */
    if (certificate != NULL && request->subject != NULL &&
        request->key != NULL && X509_set_version(certificate, X509_VERSION_3) &&
        X509_set_subject_name(certificate, request->subject) &&
        X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
        X509_set_pubkey(certificate, request->key) &&
        set_random_serial(certificate) &&
        set_validity(certificate, request->is_authority) &&
        add_extensions(certificate, issuer, request) &&
        X509_sign(certificate, request->issuer_key, NULL) > 0)
        return certificate;
    X509_free(certificate);
    return NULL;
}

static X509_NAME *
new_subject(const char *common_name)
{
    X509_NAME *subject = X509_NAME_new();

    if (subject != NULL &&
        X509_NAME_add_entry_by_NID(subject, NID_commonName, MBSTRING_ASC,
                                   (const unsigned char *)common_name, -1, -1,
                                   0) == 1)
        return subject;
    X509_NAME_free(subject);
    return NULL;
}

/* Clients look a CA up by its subject, so no two may share one. */
static X509_NAME *
new_unique_subject(const char *ring_name)
{
    BIGNUM *number = BN_new();
    char text[64];
    bool is_ok = number != NULL &&
                 BN_rand(number, 32, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY);

    if (is_ok)
        (void)snprintf(text, sizeof(text), "Kula ring %.40s %08lx", ring_name,
                       (unsigned long)BN_get_word(number));
    BN_free(number);
    return is_ok ? new_subject(text) : NULL;
}

static EVP_PKEY *
new_key(void)
{
    return EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
}

static bool
add_certificate(struct authority *authority, X509 *certificate)
{
    ASSERT(authority->count < CERTIFICATES_MAX);
    if (certificate != NULL)
        authority->certificates[authority->count++] = certificate;
    return certificate != NULL;
}

static bool
create(struct authority *authority, const struct authority_plan *plan,
       const char *constraints)
{
    X509_NAME *subject = new_unique_subject(plan->ring_name);
    struct request request = {
        .subject = subject, .is_authority = true, .names = constraints};
    bool is_ok;

    request.key = request.issuer_key = authority->key = new_key();
    is_ok = add_certificate(authority, sign(&request));
    if (is_ok && plan->previous != NULL) {
        request.issuer = plan->previous->certificates[0];
        request.issuer_key = plan->previous->key;
        is_ok = add_certificate(authority, sign(&request)) &&
                add_certificate(authority, X509_dup(request.issuer));
    }
    X509_NAME_free(subject);
    return is_ok;
}

struct authority *
authority_new(const struct authority_plan *plan, char why[TLS_WHY_BYTES])
{
    struct authority *authority = mem_must_zero(sizeof(*authority));
    struct buf constraints = {0};
    bool is_ok;

    buf_must_printf(&constraints, "critical,permitted;DNS:localhost");
    is_ok = add_constraints(&constraints, plan->names, false, why) &&
            add_constraints(&constraints, plan->seeds, true, why);
    buf_must_add(&constraints, "", 1);
    if (is_ok && !create(authority, plan, constraints.data)) {
        const char *reason = ERR_reason_error_string(ERR_peek_error());

        (void)snprintf(why, TLS_WHY_BYTES, "cannot create the CA: %s",
                       reason != NULL ? reason : "unknown error");
        ERR_clear_error();
        is_ok = false;
    }
    buf_deinit(&constraints);
    if (is_ok) return authority;
    authority_free(authority);
    return NULL;
}

void
authority_free(struct authority *authority)
{
    if (authority == NULL) return;
    for (uint32_t i = 0; i < authority->count; i++)
        X509_free(authority->certificates[i]);
    EVP_PKEY_free(authority->key);
    mem_free(authority);
}

/* ---- PEM ---- */

/* These three return NULL, or what is wrong. */
static const char *
read_block(struct authority *authority, const char *label,
           const unsigned char *der, long size)
{
    if (strcmp(label, PEM_STRING_X509) != 0) {
        if (authority->key != NULL) return "there is a second private key";
        authority->key = d2i_AutoPrivateKey(NULL, &der, size);
        return authority->key != NULL ? NULL : "the CA's key is damaged";
    }
    if (authority->count == CERTIFICATES_MAX)
        return "there are too many certificates";
    return add_certificate(authority, d2i_X509(NULL, &der, size))
               ? NULL
               : "a certificate is damaged";
}

static const char *
read_blocks(struct authority *authority, struct bytes pem)
{
    BIO *input = BIO_new_mem_buf(pem.data, (int)min_u64(pem.size, INT32_MAX));
    const char *why = input != NULL ? NULL : "the CA is missing";

    while (why == NULL && !BIO_eof(input)) {
        char *label, *header;
        unsigned char *der;
        long size;

        if (PEM_read_bio(input, &label, &header, &der, &size) != 1) {
            why = "the CA's key or a certificate is damaged";
            break;
        }
        why = read_block(authority, label, der, size);
        OPENSSL_free(label);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)size);
    }
    (void)BIO_free(input);
    return why;
}

static bool
is_root(X509 *certificate)
{
    return X509_self_signed(certificate, 0) == 1;
}

static bool
has_issuer(const struct authority *authority, X509 *certificate)
{
    for (uint32_t i = 0; i < authority->count; i++) {
        EVP_PKEY *key = X509_get0_pubkey(authority->certificates[i]);

        if (key != NULL && X509_verify(certificate, key) == 1) return true;
    }
    return false;
}

/* A key holds its public half too, which may match although the rest is bad. */
static bool
is_sound(EVP_PKEY *key)
{
    EVP_PKEY_CTX *check = key != NULL ? EVP_PKEY_CTX_new(key, NULL) : NULL;
    bool is_ok = check != NULL && EVP_PKEY_pairwise_check(check) == 1;

    EVP_PKEY_CTX_free(check);
    return is_ok;
}

/* Also moves the key's own certificate to the front. */
static const char *
check_blocks(struct authority *authority)
{
    X509 **all = authority->certificates;
    bool has_own = false;

    if (!is_sound(authority->key)) return "the CA's key is damaged";
    for (uint32_t i = 0; i < authority->count; i++) {
        X509 *certificate = all[i];

        if (!has_issuer(authority, certificate))
            return "a certificate is damaged, or its issuer's is missing";
        if (X509_check_ca(certificate) == 0)
            return "a certificate is not that of a CA";
        if (is_root(certificate) &&
            X509_check_private_key(certificate, authority->key) == 1) {
            all[i] = all[0];
            all[0] = certificate;
            has_own = true;
        }
    }
    return has_own ? NULL : "the key is not that of a root CA in the file";
}

struct authority *
authority_parse(struct bytes pem, char why[TLS_WHY_BYTES])
{
    struct authority *authority = mem_must_zero(sizeof(*authority));
    const char *problem = read_blocks(authority, pem);

    if (problem == NULL) problem = check_blocks(authority);
    ERR_clear_error();
    if (problem == NULL) return authority;
    (void)snprintf(why, TLS_WHY_BYTES, "%s", problem);
    authority_free(authority);
    return NULL;
}

/* Only a lack of memory can make it fail. */
static void
write_blocks(X509 *const *certificates, uint32_t count, const EVP_PKEY *key,
             struct buf *out)
{
    BIO *text = BIO_new(BIO_s_mem());
    bool is_ok = text != NULL;
    char *data;
    long size;

    for (uint32_t i = 0; i < count && is_ok; i++)
        is_ok = PEM_write_bio_X509(text, certificates[i]) == 1;
    if (is_ok && key != NULL)
        is_ok = PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL);
    ASSERT(is_ok);
    size = BIO_get_mem_data(text, &data);
    buf_must_add(out, data, (size_t)size);
    (void)BIO_free(text);
}

void
authority_write(const struct authority *authority, struct buf *out)
{
    write_blocks(authority->certificates, authority->count, authority->key,
                 out);
}

void
authority_write_public(const struct authority *authority, struct buf *out)
{
    write_blocks(authority->certificates, 1, NULL, out);
}

bool
authority_has_previous(const struct authority *authority)
{
    return authority->count > 1;
}

void
authority_drop_previous(struct authority *authority)
{
    while (authority->count > 1)
        X509_free(authority->certificates[--authority->count]);
}

bool
authority_includes(const struct authority *authority,
                   const struct authority *other)
{
    for (uint32_t i = 0; i < authority->count; i++) {
        if (EVP_PKEY_eq(X509_get0_pubkey(authority->certificates[i]),
                        other->key) == 1)
            return true;
    }
    return false;
}

/* ---- a node's certificate ---- */

/* Takes `names`, from add_name. */
static X509 *
sign_node(const struct authority *authority, EVP_PKEY *key, struct buf *names)
{
    X509_NAME *subject = new_subject("kula-node");
    X509 *certificate;

    buf_must_add(names, "", 1);
    certificate = sign(&(struct request){.subject = subject,
                                         .key = key,
                                         .issuer = authority->certificates[0],
                                         .issuer_key = authority->key,
                                         .names = names->data});
    X509_NAME_free(subject);
    buf_deinit(names);
    return certificate;
}

/* OpenSSL judges only whole certificates, so this signs one for the name. */
bool
authority_permits(const struct authority *authority, struct bytes name)
{
    struct buf names = {0};
    X509 *trial;
    bool is_permitted;

    if (!authority_is_name(name)) return false;
    add_name(&names, "", name);
    trial = sign_node(authority, authority->key, &names);
    /* The check of no purpose decodes the names for the next one. */
    is_permitted = trial != NULL && X509_check_purpose(trial, -1, 0) == 1;
    for (uint32_t i = 0; i < authority->count && is_permitted; i++) {
        NAME_CONSTRAINTS *constraints = X509_get_ext_d2i(
            authority->certificates[i], NID_name_constraints, NULL, NULL);

        is_permitted = constraints == NULL ||
                       NAME_CONSTRAINTS_check(trial, constraints) == X509_V_OK;
        NAME_CONSTRAINTS_free(constraints);
    }
    X509_free(trial);
    ERR_clear_error();
    return is_permitted;
}

bool
authority_add_trust(const struct authority *authority, tls_context *context)
{
    for (uint32_t i = 0; i < authority->count; i++) {
        X509 *certificate = authority->certificates[i];

        if (is_root(certificate) &&
            !X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate))
            return false;
    }
    return true;
}

bool
authority_certify(const struct authority *authority, const char *names,
                  tls_context *context)
{
    EVP_PKEY *key = new_key();
    struct buf list = {0};
    struct bytes name;
    X509 *own;
    bool is_ok;

    while (next_name(&names, &name))
        add_name(&list, "", name);
    own = sign_node(authority, key, &list);
    is_ok = own != NULL && SSL_CTX_use_certificate(context, own) == 1 &&
            SSL_CTX_use_PrivateKey(context, key) == 1;
    for (uint32_t i = 1; i < authority->count && is_ok; i++) {
        if (!is_root(authority->certificates[i]))
            is_ok = SSL_CTX_add1_chain_cert(context,
                                            authority->certificates[i]) == 1;
    }
    X509_free(own);
    EVP_PKEY_free(key);
    return is_ok;
}
