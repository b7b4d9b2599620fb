#include "ctl/setup/deploy_host.h"

#include "base/ascii.h"
#include "config/text_file.h"
#include "ctl/setup/remote.h"
#include "ctl/setup/scripts.h"

#include <stdio.h>

#define OBJECT_START "{\"schema\":"
#define FILE_START "== ring file =="
#define WARNING "Warning: "

enum { ARGUMENTS_ROOM = 200, RELOAD_WAIT_S = 15 };

void
deploy_host_deinit(struct deploy_host *host)
{
    ring_copy_deinit(&host->installed);
    json_decref(host->nodes);
    buf_deinit(&host->silence);
    buf_deinit(&host->error);
}

const char *
deploy_host_field(const json_t *row, const char *name)
{
    const char *text = json_string_value(json_object_get(row, name));

    return text != NULL ? text : "";
}

const json_t *
deploy_host_self(const struct deploy_host *host)
{
    for (size_t i = 0; i < json_array_size(host->nodes); i++) {
        const json_t *row = json_array_get(host->nodes, i);

        if (json_is_true(json_object_get(row, "self"))) return row;
    }
    return NULL;
}

/* Return the output from `mark` on, or nothing. */
static struct bytes
find(const struct buf *out, const char *mark)
{
    const char *start = memmem(out->data, out->used, mark, strlen(mark));

    if (start == NULL) return BYTES_LIT("");
    return bytes_of(start, out->used - (size_t)(start - out->data));
}

/* Return kula-ctl's JSON object in `out`, or NULL. */
static json_t *
parse_object(const struct buf *out)
{
    struct bytes text = find(out, OBJECT_START);

    return json_loadb(text.data, text.size, JSON_DISABLE_EOF_CHECK, NULL);
}

static void
take_nodes(struct deploy_host *host, const struct buf *out)
{
    json_t *object = parse_object(out);

    json_decref(host->nodes);
    host->nodes = json_incref(json_object_get(object, "nodes"));
    host->silence.used = 0;
    remote_put_text(bytes_str(deploy_host_field(object, "error")),
                    &host->silence);
    json_decref(object);
}

/* Call a step of deploy_host.sh. */
static struct remote_call
call_of(const struct deploy_host *host, const char *arguments)
{
    return (struct remote_call){.destination = host->destination,
                                .script = script_deploy_host,
                                .arguments = arguments};
}

void
deploy_host_inspect(struct deploy_host *host)
{
    const struct remote_call call = call_of(host, "inspect");
    struct buf out = {0};

    if (remote_run(&call, &out, &host->error)) {
        struct bytes text = find(&out, FILE_START);

        (void)text_file_next_line(&text);
        if (ring_copy_parse(&host->installed, text) == CTL_OK) {
            take_nodes(host, &out);
        } else {
            buf_must_printf(&host->error,
                            "its ring file is damaged; replace it there with "
                            "'kula-ctl join --force'");
        }
    }
    buf_deinit(&out);
}

static void
take_warnings(const struct deploy_host *host, struct bytes said,
              struct buf *warnings)
{
    while (said.size > 0) {
        struct bytes line = text_file_next_line(&said);
        size_t skip = strlen(WARNING);

        if (!ascii_starts_with(line, WARNING)) continue;
        buf_must_printf(warnings, "%s: ", host->destination);
        remote_put_text(bytes_of(line.data + skip, line.size - skip), warnings);
        buf_must_add(warnings, "\n", 1);
    }
}

/* kula-ctl prefers the TLS port. */
static bool
keeps_port(const struct settings *from, const struct settings *to)
{
    int64_t secure = settings_int(to, SETTING_TLS_PORT);

    return secure == settings_int(from, SETTING_TLS_PORT) &&
           (secure != 0 ||
            settings_int(to, SETTING_PORT) == settings_int(from, SETTING_PORT));
}

void
deploy_host_install(struct deploy_host *host, const struct ring_copy *ring,
                    struct buf *warnings)
{
    char arguments[ARGUMENTS_ROOM];
    struct remote_call call = call_of(host, arguments);
    struct buf out = {0};

    (void)snprintf(arguments, sizeof(arguments), "install %s %d %s",
                   ring->file->digest, (int)RELOAD_WAIT_S,
                   keeps_port(host->installed.settings, ring->settings)
                       ? "same-port"
                       : "new-port");
    call.input = buf_bytes(&ring->text);
    if (remote_run(&call, &out, &host->error)) {
        take_nodes(host, &out);
        host->has_loaded =
            strcmp(deploy_host_field(deploy_host_self(host), "ring_file"),
                   ring->file->digest) == 0;
        if (!host->has_loaded)
            buf_must_printf(&host->error,
                            "it has the file, but its node has not loaded it "
                            "within %d s; 'journalctl -u kula-server' says why",
                            (int)RELOAD_WAIT_S);
    }
    take_warnings(host, buf_bytes(&out), warnings);
    buf_deinit(&out);
}

void
deploy_host_restart(struct deploy_host *host, int64_t wait_s, bool is_outage)
{
    char arguments[ARGUMENTS_ROOM];
    struct remote_call call = call_of(host, arguments);
    struct buf out = {0};

    (void)snprintf(arguments, sizeof(arguments), "restart %lld %s",
                   (long long)wait_s, is_outage ? "outage" : "permit");
    call.shows_errors = true;
    host->is_restarted = remote_run(&call, &out, &host->error);
    if (!host->is_restarted && out.used > 0) {
        host->error.used = 0;
        remote_put_text(buf_bytes(&out), &host->error);
    }
    buf_deinit(&out);
}

json_t *
deploy_host_ask(const struct deploy_host *host, const char *verb)
{
    char arguments[ARGUMENTS_ROOM];
    const struct remote_call call = call_of(host, arguments);
    struct buf out = {0}, error = {0};
    json_t *object;

    (void)snprintf(arguments, sizeof(arguments), "ask %s", verb);
    /* A negative answer has an exit code, but is still an answer. */
    (void)remote_run(&call, &out, &error);
    object = parse_object(&out);
    buf_deinit(&out);
    buf_deinit(&error);
    return object;
}
