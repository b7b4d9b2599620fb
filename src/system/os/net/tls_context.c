#include "system/os/net/tls_context.h"

#include "base/bytes.h"
#include "system/os/net/authority.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>

const char *
tls_context_take_error(void)
{
    unsigned long code = ERR_peek_error();
    const char *text = ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code))
                                              : ERR_reason_error_string(code);

    ERR_clear_error();
    return text != NULL ? text : "unknown error";
}

static bool
is_set(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static bool
fail_because(char *why, const char *what, const char *name, const char *cause)
{
    (void)snprintf(why, TLS_WHY_BYTES, "%s '%.256s': %s", what, name, cause);
    ERR_clear_error();
    return false;
}

static bool
fail(char *why, const char *what, const char *name)
{
    return fail_because(why, what, name, tls_context_take_error());
}

/* ---- protocols and ciphers ---- */

static const struct {
    const char *name;
    uint64_t disabling_option;
} versions[] = {
    {"tlsv1", SSL_OP_NO_TLSv1},
    {"tlsv1.1", SSL_OP_NO_TLSv1_1},
    {"tlsv1.2", SSL_OP_NO_TLSv1_2},
    {"tlsv1.3", SSL_OP_NO_TLSv1_3},
};

static bool
set_protocols(SSL_CTX *context, const char *list, char *why)
{
    uint64_t disabled = SSL_OP_NO_SSL_MASK;
    const char *word = is_set(list) ? list : "TLSv1.2 TLSv1.3";

    do {
        struct bytes name = bytes_of(word, strcspn(word, " "));
        size_t i = 0;

        while (i < ARRAY_LEN(versions) &&
               !bytes_is_nocase(name, versions[i].name))
            i++;
        if (i == ARRAY_LEN(versions)) {
            return fail_because(why, "invalid protocols", list,
                                "use TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3");
        }
        disabled &= ~versions[i].disabling_option;
        word += name.size + strspn(word + name.size, " ");
    } while (*word != '\0');
    (void)SSL_CTX_set_options(context, disabled);
    return true;
}

static bool
set_dh_parameters(SSL_CTX *context, const char *path, char *why)
{
    EVP_PKEY *parameters;
    BIO *file;

    if (!is_set(path)) return SSL_CTX_set_dh_auto(context, 1) == 1;
    file = BIO_new_file(path, "r");
    parameters = file != NULL ? PEM_read_bio_Parameters(file, NULL) : NULL;
    (void)BIO_free(file);
    if (parameters != NULL && SSL_CTX_set0_tmp_dh_pkey(context, parameters))
        return true;
    EVP_PKEY_free(parameters);
    return fail(why, "cannot load the DH parameters", path);
}

static bool
set_ciphers(SSL_CTX *context, const struct tls_options *options, char *why)
{
    if (is_set(options->ciphers) &&
        SSL_CTX_set_cipher_list(context, options->ciphers) != 1)
        return fail(why, "invalid ciphers", options->ciphers);
    if (is_set(options->ciphersuites) &&
        SSL_CTX_set_ciphersuites(context, options->ciphersuites) != 1)
        return fail(why, "invalid ciphersuites", options->ciphersuites);
    if (options->prefers_own_ciphers)
        (void)SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
    return !options->is_server ||
           set_dh_parameters(context, options->dh_file, why);
}

static void
set_sessions(SSL_CTX *context, const struct tls_options *options)
{
    static const unsigned char id[] = "kula";

    if (!options->resumes_sessions) {
        (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
        (void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
        (void)SSL_CTX_set_num_tickets(context, 0);
        return;
    }
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_SERVER);
    (void)SSL_CTX_sess_set_cache_size(context, options->session_cache_size);
    (void)SSL_CTX_set_timeout(context, options->session_timeout_s);
    (void)SSL_CTX_set_session_id_context(context, id, sizeof(id) - 1);
}

/* ---- certificates ---- */

static bool
load_authorities(SSL_CTX *context, const struct tls_options *options, char *why)
{
    static const int modes[] = {
        [TLS_VERIFY_NO] = SSL_VERIFY_NONE,
        [TLS_VERIFY_YES] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
        [TLS_VERIFY_OPTIONAL] = SSL_VERIFY_PEER,
    };
    const char *file = options->ca_file, *directory = options->ca_directory;

    SSL_CTX_set_verify(context, modes[options->verify], NULL);
    if (is_set(file) && SSL_CTX_load_verify_file(context, file) != 1)
        return fail(why, "cannot load the CA certificates", file);
    if (is_set(directory) && SSL_CTX_load_verify_dir(context, directory) != 1)
        return fail(why, "cannot use the CA directory", directory);
    if (options->authority != NULL &&
        !authority_add_trust(options->authority, context))
        return fail(why, "cannot load the CA certificates", "of ring-file");
    if (!is_set(file) && !is_set(directory) && options->authority == NULL &&
        options->verify != TLS_VERIFY_NO &&
        SSL_CTX_set_default_verify_paths(context) != 1)
        return fail(why, "cannot load the CA certificates", "of the system");
    return true;
}

static int
give_password(char *out, int room, int is_writing, void *self)
{
    const char *password = *(const char **)self;
    size_t size = password != NULL ? strlen(password) : 0;

    (void)is_writing;
    if (size == 0 || size >= (size_t)room) return -1;
    memcpy(out, password, size + 1);
    return (int)size;
}

static bool
load_key(SSL_CTX *context, const struct tls_options *options, char *why)
{
    const char *password = options->key_password, *path = options->key_file;
    int code;

    if (is_set(password) || !options->may_prompt) {
        SSL_CTX_set_default_passwd_cb(context, give_password);
        SSL_CTX_set_default_passwd_cb_userdata(context, (void *)&password);
    }
    code = SSL_CTX_use_PrivateKey_file(context, path, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb(context, NULL);
    SSL_CTX_set_default_passwd_cb_userdata(context, NULL);
    if (code != 1) return fail(why, "cannot load the private key", path);
    if (SSL_CTX_check_private_key(context) == 1) return true;
    return fail_because(why, "cannot load the private key", path,
                        "it does not match the certificate");
}

/* Return X509_V_OK, or the reason why a peer would refuse the certificate. */
static int
verify_own(SSL_CTX *context, const struct tls_options *options)
{
    X509 *own = SSL_CTX_get0_certificate(context);
    STACK_OF(X509) *chain = NULL;
    X509_STORE_CTX *check;
    int result = X509_V_ERR_OUT_OF_MEM;

    if (X509_cmp_current_time(X509_get0_notAfter(own)) < 0)
        return X509_V_ERR_CERT_HAS_EXPIRED;
    if (X509_cmp_current_time(X509_get0_notBefore(own)) > 0)
        return X509_V_ERR_CERT_NOT_YET_VALID;
    if (!options->checks_own_chain) return X509_V_OK;
    (void)SSL_CTX_get0_chain_certs(context, &chain);
    check = X509_STORE_CTX_new();
    if (check != NULL &&
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), own,
                            chain) == 1) {
        (void)X509_STORE_CTX_set_purpose(check, options->is_server
                                                    ? X509_PURPOSE_SSL_SERVER
                                                    : X509_PURPOSE_SSL_CLIENT);
        result = X509_verify_cert(check) == 1 ? X509_V_OK
                                              : X509_STORE_CTX_get_error(check);
    }
    X509_STORE_CTX_free(check);
    return result;
}

static bool
load_certificate(SSL_CTX *context, const struct tls_options *options, char *why)
{
    const char *path = options->cert_file;
    int result;

    if (is_set(path)) {
        if (SSL_CTX_use_certificate_chain_file(context, path) != 1)
            return fail(why, "cannot load the certificate", path);
        if (!load_key(context, options, why)) return false;
    } else if (is_set(options->own_names)) {
        path = "from the CA of ring-file";
        if (!authority_certify(options->authority, options->own_names, context))
            return fail(why, "cannot get a certificate", path);
    } else {
        return true;
    }
    result = verify_own(context, options);
    if (result == X509_V_OK) return true;
    return fail_because(why,
                        options->is_server ? "unusable server certificate"
                                           : "unusable client certificate",
                        path, X509_verify_cert_error_string(result));
}

tls_context *
tls_context_new(const struct tls_options *options, char why[TLS_WHY_BYTES])
{
    SSL_CTX *context = SSL_CTX_new(options->is_server ? TLS_server_method()
                                                      : TLS_client_method());

    if (context == NULL) {
        (void)fail(why, "cannot initialize", "OpenSSL");
        return NULL;
    }
    (void)SSL_CTX_set_options(context,
                              SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
    /* An idle connection would otherwise hold two buffers of 17 KiB. */
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    set_sessions(context, options);
    if (set_protocols(context, options->protocols, why) &&
        set_ciphers(context, options, why) &&
        load_authorities(context, options, why) &&
        load_certificate(context, options, why)) {
        ERR_clear_error();
        return context;
    }
    SSL_CTX_free(context);
    return NULL;
}

void
tls_context_free(tls_context *context)
{
    SSL_CTX_free(context);
}

bool
tls_context_covers(const tls_context *context, const char *host)
{
    X509 *own = SSL_CTX_get0_certificate(context);
    int result = X509_check_ip_asc(own, host, 0);

    if (result == -2) /* it is not an address */
        result = X509_check_host(own, host, 0, 0, NULL);
    ERR_clear_error();
    return result == 1;
}
