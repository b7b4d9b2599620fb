/*
 * The bus has its own server context. It always requires a certificate and
 * resumes no sessions, so a client's session ticket is worth nothing there.
 */
#include "system/server/tls_setup.h"

#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "system/os/process/clock.h"
#include "system/server/node_certificate.h"

#include <stdio.h>
#include <sys/stat.h>

/* The first FILE_COUNT are paths. */
enum text {
    CERT,
    KEY,
    CLIENT_CERT,
    CLIENT_KEY,
    CA_FILE,
    CA_DIRECTORY,
    DH_FILE,
    FILE_COUNT,
    KEY_PASSWORD = FILE_COUNT,
    CLIENT_KEY_PASSWORD,
    PROTOCOLS,
    CIPHERS,
    CIPHERSUITES,
    TEXT_COUNT
};

static const enum setting text_settings[TEXT_COUNT] = {
    [CERT] = SETTING_TLS_CERT_FILE,
    [KEY] = SETTING_TLS_KEY_FILE,
    [CLIENT_CERT] = SETTING_TLS_CLIENT_CERT_FILE,
    [CLIENT_KEY] = SETTING_TLS_CLIENT_KEY_FILE,
    [CA_FILE] = SETTING_TLS_CA_CERT_FILE,
    [CA_DIRECTORY] = SETTING_TLS_CA_CERT_DIR,
    [DH_FILE] = SETTING_TLS_DH_PARAMS_FILE,
    [KEY_PASSWORD] = SETTING_TLS_KEY_FILE_PASS,
    [CLIENT_KEY_PASSWORD] = SETTING_TLS_CLIENT_KEY_FILE_PASS,
    [PROTOCOLS] = SETTING_TLS_PROTOCOLS,
    [CIPHERS] = SETTING_TLS_CIPHERS,
    [CIPHERSUITES] = SETTING_TLS_CIPHERSUITES,
};

static enum bus_tls
bus_mode(const struct settings *settings)
{
    if (settings_int(settings, SETTING_TLS_REPLICATION) != 0)
        return BUS_TLS_YES;
    return (enum bus_tls)settings_int(settings, SETTING_TLS_CLUSTER);
}

static bool
uses_role(const struct settings *settings, enum loop_tls_role role)
{
    if (role == LOOP_TLS_CLIENTS)
        return settings_int(settings, SETTING_TLS_PORT) != 0;
    if (role == LOOP_TLS_ADMIN)
        return settings_int(settings, SETTING_ADMIN_PORT) != 0 &&
               settings_int(settings, SETTING_ADMIN_TLS) != 0;
    return bus_mode(settings) != BUS_TLS_NO;
}

bool
tls_setup_is_on(const struct settings *settings)
{
    return settings_int(settings, SETTING_TLS_PORT) != 0 ||
           uses_role(settings, LOOP_TLS_ADMIN) ||
           bus_mode(settings) != BUS_TLS_NO;
}

/* The caller frees it. A relative path starts at `dir`, which the process has
 * not entered yet when the configuration is checked. */
static char *
read_text(const struct settings *settings, enum text which)
{
    char *text = settings_text(settings, text_settings[which]), *dir;
    struct buf path = {0};

    if (which >= FILE_COUNT || text[0] == '\0' || text[0] == '/') return text;
    dir = settings_text(settings, SETTING_DIR);
    buf_must_printf(&path, "%s/%s", dir[0] != '\0' ? dir : ".", text);
    buf_must_add(&path, "", 1);
    mem_free(dir);
    mem_free(text);
    return path.data;
}

static const char *
find_missing(const struct settings *settings, char *const *texts,
             const struct node_certificate *own)
{
    if (own->names.used == 0 &&
        (texts[CERT][0] == '\0' || texts[KEY][0] == '\0'))
        return "TLS needs tls-cert-file and tls-key-file";
    if ((texts[CLIENT_CERT][0] == '\0') != (texts[CLIENT_KEY][0] == '\0'))
        return "set both tls-client-cert-file and tls-client-key-file";
    if (texts[CA_FILE][0] == '\0' && texts[CA_DIRECTORY][0] == '\0' &&
        own->authority == NULL &&
        (bus_mode(settings) != BUS_TLS_NO ||
         (uses_role(settings, LOOP_TLS_CLIENTS) &&
          settings_int(settings, SETTING_TLS_AUTH_CLIENTS) != TLS_VERIFY_NO)))
        return "tls-auth-clients, tls-cluster and tls-replication need "
               "tls-ca-cert-file or tls-ca-cert-dir";
    return NULL;
}

static struct tls_options
options_for(enum loop_tls_role role, const struct settings *settings,
            char *const *texts, const struct node_certificate *own)
{
    bool is_separate =
        role == LOOP_TLS_BUS_CLIENT && texts[CLIENT_CERT][0] != '\0';
    struct tls_options options = {
        .is_server = role != LOOP_TLS_BUS_CLIENT,
        .verify = TLS_VERIFY_YES,
        .cert_file = texts[is_separate ? CLIENT_CERT : CERT],
        .key_file = texts[is_separate ? CLIENT_KEY : KEY],
        .key_password = texts[is_separate ? CLIENT_KEY_PASSWORD : KEY_PASSWORD],
        .checks_own_chain = role != LOOP_TLS_CLIENTS && role != LOOP_TLS_ADMIN,
        .ca_file = texts[CA_FILE],
        .ca_directory = texts[CA_DIRECTORY],
        .authority = own->authority,
        .own_names = own->names.data,
        .dh_file = texts[DH_FILE],
        .protocols = texts[PROTOCOLS],
        .ciphers = texts[CIPHERS],
        .ciphersuites = texts[CIPHERSUITES],
        .prefers_own_ciphers =
            settings_int(settings, SETTING_TLS_PREFER_SERVER_CIPHERS) != 0,
    };

    /* Browsers and health checks have no certificate. */
    if (role == LOOP_TLS_ADMIN) options.verify = TLS_VERIFY_NO;
    if (role != LOOP_TLS_CLIENTS) return options;
    options.verify =
        (enum tls_verify)settings_int(settings, SETTING_TLS_AUTH_CLIENTS);
    options.resumes_sessions =
        settings_int(settings, SETTING_TLS_SESSION_CACHING) != 0;
    options.session_cache_size =
        settings_int(settings, SETTING_TLS_SESSION_CACHE_SIZE);
    options.session_timeout_s =
        settings_int(settings, SETTING_TLS_SESSION_CACHE_TIMEOUT);
    return options;
}

/* A single Redis often has tls-replication without any replica. Its certificate
 * need not suit the bus then. */
static bool
needs_bus(const struct settings *settings, bool has_links)
{
    return has_links ||
           settings_int(settings, SETTING_TLS_CLUSTER) != BUS_TLS_NO ||
           !settings_is_default(settings, SETTING_RING_SEEDS);
}

/* The caller frees the contexts and `own`, also after a failure. On success,
 * `why` is empty or says why other nodes would refuse this one. */
static bool
make_contexts(const struct tls_setup *setup, bool has_links,
              struct loop_tls *tls, struct node_certificate *own, char *why)
{
    const struct settings *settings = setup->settings;
    char *texts[TEXT_COUNT];
    const char *missing;
    bool is_ok;
    int i;

    why[0] = '\0';
    *tls = (struct loop_tls){.bus = bus_mode(settings)};
    if (!tls_setup_is_on(settings)) return true;
    if (!node_certificate_init(own, settings, setup->host, why)) return false;
    for (i = 0; i < TEXT_COUNT; i++)
        texts[i] = read_text(settings, (enum text)i);
    missing = find_missing(settings, texts, own);
    is_ok = missing == NULL;
    if (!is_ok) (void)snprintf(why, TLS_WHY_BYTES, "%s", missing);
    for (i = 0; i < LOOP_TLS_ROLES && is_ok; i++) {
        struct tls_options options =
            options_for((enum loop_tls_role)i, settings, texts, own);

        if (!uses_role(settings, (enum loop_tls_role)i)) continue;
        tls->contexts[i] = tls_context_new(&options, why);
        if (tls->contexts[i] == NULL && options.checks_own_chain &&
            !needs_bus(settings, has_links)) {
            options.checks_own_chain = false;
            tls->contexts[i] = tls_context_new(&options, why);
        }
        is_ok = tls->contexts[i] != NULL;
    }
    for (i = 0; i < TEXT_COUNT; i++)
        mem_free(texts[i]);
    return is_ok;
}

static void
free_contexts(struct loop_tls *tls)
{
    int i;

    for (i = 0; i < LOOP_TLS_ROLES; i++)
        tls_context_free(tls->contexts[i]);
}

static bool
check(const struct settings *settings, bool has_links, char *why)
{
    const struct tls_setup trial = {.settings = settings};
    struct node_certificate own = {0};
    struct loop_tls tls;
    bool is_ok = make_contexts(&trial, has_links, &tls, &own, why);

    node_certificate_deinit(&own);
    free_contexts(&tls);
    return is_ok;
}

bool
tls_setup_check(const struct settings *settings, char why[TLS_WHY_BYTES])
{
    return check(settings, false, why);
}

static uint64_t
hash_files(const struct settings *settings)
{
    uint64_t facts[FILE_COUNT][3] = {{0}};
    int i;

    for (i = 0; i < FILE_COUNT; i++) {
        char *path = read_text(settings, (enum text)i);
        struct stat status;

        if (stat(path, &status) == 0) {
            facts[i][0] = status.st_ino;
            facts[i][1] = (uint64_t)status.st_ctim.tv_sec;
            facts[i][2] = (uint64_t)status.st_ctim.tv_nsec;
        }
        mem_free(path);
    }
    return hash_plain(bytes_of((const char *)facts, sizeof(facts)));
}

static void
watch_expiry(struct tls_setup *setup, const struct loop_tls *tls)
{
    struct tls_end ends[LOOP_TLS_ROLES] = {{0}};
    uint32_t count = 0;

    for (int i = 0; i < LOOP_TLS_ROLES; i++) {
        if (tls->contexts[i] == NULL) continue;
        ends[count++] = tls_expiry_of(tls->contexts[i]);
        tls_expiry_watch_peers(tls->contexts[i], &setup->expiry);
    }
    tls_expiry_set(&setup->expiry, ends, count);
}

static bool
has_links(const struct tls_setup *setup)
{
    struct loop_tls_counts counts = loops_tls_counts(setup->loops);

    return counts.tls_links + counts.plain_links > 0;
}

bool
tls_setup_check_change(const struct tls_setup *setup, char why[TLS_WHY_BYTES])
{
    return check(setup->settings, has_links(setup), why);
}

/* After a failure the old contexts stay, so their renewal stays due. */
static void
note_signing(struct tls_setup *setup, const struct node_certificate *own,
             bool is_ok, int64_t wall_s)
{
    bool signs = is_ok ? own->names.used > 0 : setup->signed_s != 0;

    setup->signed_s = signs ? wall_s : 0;
    setup->has_failed = !is_ok;
    if (!is_ok) return;
    setup->left_out.used = 0;
    buf_must_add(&setup->left_out, own->left_out.data, own->left_out.used);
}

static int64_t
wall_seconds(void)
{
    return (int64_t)(clock_wall_us() / 1000000);
}

bool
tls_setup_load(struct tls_setup *setup)
{
    struct node_certificate own = {0};
    int64_t wall_s = wall_seconds();
    char why[TLS_WHY_BYTES];
    struct loop_tls tls;
    bool is_ok;

    lock_take(&setup->lock);
    atomic_store(&setup->files, hash_files(setup->settings));
    is_ok = make_contexts(setup, has_links(setup), &tls, &own, why);
    note_signing(setup, &own, is_ok, wall_s);
    if (is_ok) {
        watch_expiry(setup, &tls);
        loops_swap_tls(setup->loops, &tls);
    }
    lock_drop(&setup->lock);
    node_certificate_deinit(&own);
    free_contexts(&tls);
    if (!is_ok)
        log_line(LOG_LEVEL_WARNING, "TLS certificates not loaded: %s", why);
    else if (tls_setup_is_on(setup->settings))
        log_line(LOG_LEVEL_NOTICE, "TLS certificates loaded");
    if (is_ok && why[0] != '\0')
        log_line(LOG_LEVEL_WARNING, "this node cannot form a ring: %s", why);
    return is_ok;
}

bool
tls_setup_announce(struct tls_setup *setup, const char *host)
{
    lock_take(&setup->lock);
    (void)snprintf(setup->host, sizeof(setup->host), "%s", host);
    lock_drop(&setup->lock);
    return setup->signed_s == 0 || tls_setup_load(setup);
}

void
tls_setup_report(struct tls_setup *setup, const struct diagnosis_sink *sink)
{
    if (setup->has_failed)
        finding_report(sink, FINDING_CERTIFICATE_NOT_LOADED, "",
                       "The TLS certificates could not be loaded, so the "
                       "previous ones stay in use. The log has the reason; "
                       "correct it, and reload.");
    if (setup->signed_s == 0) return;
    lock_take(&setup->lock);
    node_certificate_report(buf_bytes(&setup->left_out), sink);
    lock_drop(&setup->lock);
}

void
tls_setup_deinit(struct tls_setup *setup)
{
    buf_deinit(&setup->left_out);
}

void
tls_setup_tick(struct tls_setup *setup, int64_t now_ms)
{
    int64_t interval_s =
        settings_int(setup->settings, SETTING_TLS_AUTO_RELOAD_INTERVAL);
    int64_t signed_s = setup->signed_s;

    if (signed_s != 0 &&
        node_certificate_is_due(signed_s, setup->has_failed, wall_seconds()))
        (void)tls_setup_load(setup);
    if (interval_s == 0 || now_ms - setup->checked_ms < interval_s * 1000)
        return;
    setup->checked_ms = now_ms;
    if (tls_setup_is_on(setup->settings) &&
        hash_files(setup->settings) != atomic_load(&setup->files))
        (void)tls_setup_load(setup);
}
