#include "ctl/migrate/directives.h"

#include "config/line.h"
#include "config/text_file.h"
#include "ctl/migrate/sentinels.h"
#include "ctl/migrate/user_rules.h"

enum { ROLE_PORT_USUAL = 9379 };

static redisReply *
read_settings(const struct ctl *ring)
{
    const char *words[] = {"CONFIG", "GET", "sentinel-*", "ring-name",
                           "role-port"};

    return ring != NULL ? peer_try(ring, ARRAY_LEN(words), words) : NULL;
}

static bool
is_off(const redisReply *settings, const char *port)
{
    return value_is(settings, port, "") || value_is(settings, port, "0");
}

/* A login also finds a password that an ACL rule has set. */
static bool
accepts_password(const struct ctl *ring, char *password)
{
    struct ctl client;
    struct peer peer;
    bool is_ok;

    if (ring == NULL) return false;
    client = *ring;
    client.user = NULL;
    client.password = password;
    client.may_be_user = false;
    is_ok = peer_open_first(&peer, &client);
    peer_close(&peer);
    return is_ok;
}

static bool
is_default_user(const struct ctl *login)
{
    return login->password != NULL &&
           (login->user == NULL || !strcmp(login->user, "default"));
}

void
directives_find(const struct source *source, const struct ctl *ring,
                struct buf *out)
{
    const struct sentinels *sentinels = source->sentinels;
    redisReply *settings = read_settings(ring);
    const char *names = value_text(settings, "sentinel-master-names");

    out->used = 0;
    if (is_off(settings, "sentinel-port")) {
        buf_must_printf(out, "sentinel-port %u\n", sentinels->login.port);
        if (is_off(settings, "role-port"))
            buf_must_printf(out, "role-port %d\n", ROLE_PORT_USUAL);
    }
    if (!value_is(settings, "ring-name", sentinels->name) &&
        !user_rules_has(bytes_str(names), bytes_str(sentinels->name))) {
        buf_must_printf(out, "sentinel-master-names %s%s", names,
                        names[0] != '\0' ? " " : "");
        line_quote(out, bytes_str(sentinels->name));
        buf_must_add(out, "\n", 1);
    }
    if (is_default_user(&sentinels->login) &&
        !value_is(settings, "sentinel-requirepass", sentinels->login.password))
        buf_must_printf(out,
                        "sentinel-requirepass <the Sentinels' password>\n");
    if (is_default_user(&source->ctl) &&
        !accepts_password(ring, source->ctl.password))
        buf_must_printf(out, "requirepass <the master's password>\n");
    freeReplyObject(settings);
}

void
directives_write(struct bytes lines, struct buf *out)
{
    bool has_password;

    if (lines.size == 0) return;
    has_password = memmem(lines.data, lines.size, "requirepass ", 12) != NULL;
    buf_must_printf(out, "For the Sentinels' clients, each node needs these "
                         "directives in kula.conf:\n");
    while (lines.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&lines));

        buf_must_printf(out, "    %.*s\n", (int)line.size, line.data);
    }
    if (has_password)
        buf_must_printf(out, "A password directive is needed only if clients "
                             "log in without an ACL user's name.\n");
}

void
directives_json(struct bytes lines, struct json *json)
{
    json_open(json, "directives", '[');
    while (lines.size > 0)
        json_bytes(json, NULL, text_file_trim(text_file_next_line(&lines)));
    json_close(json, ']');
}
