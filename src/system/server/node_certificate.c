#include "system/server/node_certificate.h"

#include "base/ascii.h"
#include "config/ring_file.h"
#include "system/os/net/socket.h"
#include "system/server/seeds.h"

#include <unistd.h>

enum { RENEW_S = 24 * 3600, RETRY_S = 3600, SHOWN_BYTES_MAX = 400 };

static void
add_once(struct buf *list, struct bytes name)
{
    struct bytes rest = buf_bytes(list), word;

    while (ascii_next_word(&rest, &word)) {
        if (bytes_equal(word, name)) return;
    }
    if (list->used > 0) buf_must_add(list, " ", 1);
    buf_must_add(list, name.data, name.size);
}

static void
add_if_permitted(struct node_certificate *certificate, const char *name)
{
    if (authority_permits(certificate->authority, bytes_str(name)))
        add_once(&certificate->names, bytes_str(name));
}

/* A seed's name may lead to this node, now or once it replaces that host. So
 * may the host's own name, even if the node announces an address. DNS is not
 * asked, since it may be slow or down, and each node can sign any of these
 * names anyway. */
static void
add_seed_names(struct node_certificate *certificate,
               const struct settings *settings)
{
    struct member_config config = seeds_of(settings);

    for (uint32_t i = 0; i < config.seed_count; i++) {
        const char *host = config.seeds[i].host;
        char own[sizeof(config.seeds[i].host)];
        union socket_end end;

        if (socket_parse(host, &end)) continue;
        add_if_permitted(certificate, host);
        if (seeds_name_beside(host, own, sizeof(own)))
            add_if_permitted(certificate, own);
        if (gethostname(own, sizeof(own)) == 0)
            add_if_permitted(certificate, own);
    }
}

/* One forbidden name would make clients refuse the whole certificate. */
static void
choose_names(struct node_certificate *certificate,
             const struct settings *settings, const char *host)
{
    static const enum setting ids[] = {SETTING_ANNOUNCE_ADDRESS,
                                       SETTING_CLIENT_ANNOUNCE_ADDRESS,
                                       SETTING_TLS_NAMES};
    struct buf wanted = {0};
    struct bytes rest, name;

    buf_must_printf(&wanted, "127.0.0.1 ::1 localhost %s", host);
    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        buf_must_add(&wanted, " ", 1);
        settings_show(settings, ids[i], &wanted);
    }
    for (rest = buf_bytes(&wanted); ascii_next_word(&rest, &name);)
        add_once(authority_permits(certificate->authority, name)
                     ? &certificate->names
                     : &certificate->left_out,
                 name);
    add_seed_names(certificate, settings);
    buf_must_add(&certificate->names, "", 1);
    buf_deinit(&wanted);
}

bool
node_certificate_init(struct node_certificate *certificate,
                      const struct settings *settings, const char *host,
                      char why[TLS_WHY_BYTES])
{
    struct buf pem = {0};

    *certificate = (struct node_certificate){0};
    if (!ring_file_pem(settings, &pem)) return true;
    certificate->authority = authority_parse(buf_bytes(&pem), why);
    buf_deinit(&pem);
    if (certificate->authority == NULL) return false;
    if (settings_is_default(settings, SETTING_TLS_CERT_FILE))
        choose_names(certificate, settings, host);
    return true;
}

void
node_certificate_deinit(struct node_certificate *certificate)
{
    authority_free(certificate->authority);
    buf_deinit(&certificate->names);
    buf_deinit(&certificate->left_out);
}

/* The wall clock decides validity, so this also covers its jumps. */
bool
node_certificate_is_due(int64_t tried_s, bool has_failed, int64_t wall_s)
{
    return wall_s < tried_s ||
           wall_s - tried_s >= (has_failed ? RETRY_S : RENEW_S);
}

static void
add_shown(struct buf *list, struct bytes name)
{
    if (list->used > 0) buf_must_printf(list, ", ");
    for (size_t i = 0; i < name.size; i++) {
        bool is_printable = name.data[i] > ' ' && name.data[i] < 0x7f;

        buf_must_add(list, is_printable ? &name.data[i] : "?", 1);
    }
}

void
node_certificate_report(struct bytes left_out,
                        const struct diagnosis_sink *sink)
{
    struct buf forbidden = {0}, invalid = {0};
    struct bytes name;

    while (ascii_next_word(&left_out, &name))
        add_shown(authority_is_name(name) ? &forbidden : &invalid, name);
    if (forbidden.used > 0)
        finding_report(
            sink, FINDING_CERTIFICATE_OMITS_NAME, "kula-ctl rekey FOLDER",
            "The certificate omits %.*s, which a CA of the ring file "
            "forbids. List it in the file's tls-names, and complete a "
            "rekey.",
            (int)min_u64(forbidden.used, SHOWN_BYTES_MAX), forbidden.data);
    if (invalid.used > 0)
        finding_report(
            sink, FINDING_CERTIFICATE_OMITS_NAME, "",
            "The certificate omits %.*s, which is not a host name or "
            "an IP address. Correct tls-names or the announced "
            "address.",
            (int)min_u64(invalid.used, SHOWN_BYTES_MAX), invalid.data);
    buf_deinit(&forbidden);
    buf_deinit(&invalid);
}
