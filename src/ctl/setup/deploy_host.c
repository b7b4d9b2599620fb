#include "ctl/setup/deploy_host.h"

#include "base/ascii.h"
#include "config/text_file.h"
#include "ctl/setup/remote.h"

#include <stdio.h>

/* A login shell may print something of its own first. */
#define OBJECT_START "{\"schema\":"
#define FILE_START "== ring file =="
#define WARNING "Warning: "

/* A new client port waits for a restart. Until then, the host's kula-ctl
 * reaches the node only with the former file, so that is kept. FIND_NODE puts
 * the options for it in $at, or deletes it once it is needless. */
#define INSTALLED HOST_FOLDER "/" RING_FILE
#define FORMER INSTALLED ".running"
#define KEEP_FORMER "test -f " FORMER " || cp -p " INSTALLED " " FORMER "; "
#define FIND_NODE                                                              \
    "at=; if test -f " FORMER "; then kula-ctl version >/dev/null 2>&1 && "    \
    "rm " FORMER " || at=\"--ring " FORMER " -h 127.0.0.1\"; fi; "

enum { SCRIPT_ROOM = 2048, RELOAD_WAIT_S = 15 };

void
deploy_host_deinit(struct deploy_host *host)
{
    ring_copy_deinit(&host->installed);
    json_decref(host->nodes);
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

static json_t *
parse_nodes(const struct buf *out)
{
    struct bytes text = find(out, OBJECT_START);
    json_t *object =
        json_loadb(text.data, text.size, JSON_DISABLE_EOF_CHECK, NULL);
    json_t *nodes = json_incref(json_object_get(object, "nodes"));

    json_decref(object);
    return nodes;
}

void
deploy_host_inspect(struct deploy_host *host)
{
    const struct remote_call call = {
        .destination = host->destination,
        .script = FIND_NODE "kula-ctl nodes $at --json 2>/dev/null || true; "
                            "echo " FILE_START "; cat " INSTALLED};
    struct buf out = {0};

    if (remote_run(&call, &out, &host->error)) {
        struct bytes text = find(&out, FILE_START);

        (void)text_file_next_line(&text);
        if (ring_copy_parse(&host->installed, text) == CTL_OK) {
            host->nodes = parse_nodes(&out);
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

/* A node of release 0.9 has no digest. There a login has to suffice. */
static bool
has_digest(const struct deploy_host *host, const char *wanted)
{
    const json_t *self = deploy_host_self(host);
    const char *digest = deploy_host_field(self, "ring_file");

    return self != NULL && (digest[0] == '\0' || strcmp(digest, wanted) == 0);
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
    char script[SCRIPT_ROOM];
    const struct remote_call call = {.destination = host->destination,
                                     .script = script,
                                     .input = buf_bytes(&ring->text)};
    struct buf out = {0};

    (void)snprintf(
        script, sizeof(script),
        "%skula-ctl join; systemctl reload kula-server || { echo It has the "
        "file, but its node does not run. >&2; exit 1; }; " FIND_NODE
        "end=$(($(date +%%s) + %d)); while test $(date +%%s) -lt $end; do "
        "sleep 0.1; seen=$(kula-ctl nodes $at --json 2>/dev/null) || continue; "
        "case $seen in *%s*) break;; *ring_file???[0-9a-f]*) ;; *) break;; "
        "esac; done; printf %%s \"$seen\"",
        keeps_port(host->installed.settings, ring->settings) ? "" : KEEP_FORMER,
        (int)RELOAD_WAIT_S, ring->file->digest);
    if (remote_run(&call, &out, &host->error)) {
        json_decref(host->nodes);
        host->nodes = parse_nodes(&out);
        host->has_loaded = has_digest(host, ring->file->digest);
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
deploy_host_restart(struct deploy_host *host, int64_t wait_s)
{
    char script[SCRIPT_ROOM];
    const struct remote_call call = {.destination = host->destination,
                                     .script = script,
                                     .shows_errors = true};
    struct buf out = {0};

    /* Only the output of the step that fails is kept. If the former port
     * stays, the status uses it: the later nodes may not have TLS yet. */
    (void)snprintf(
        script, sizeof(script),
        "fail() { printf \"%%s %%s\" \"$1\" \"$said\"; exit 1; }; " FIND_NODE
        "said=$(kula-ctl safe-to-stop $at --reserve --wait) || fail \"not "
        "restarted:\"; "
        "said=$(systemctl restart kula-server 2>&1) || fail \"the restart "
        "failed:\"; "
        "test -z \"$at\" || kula-ctl version $at >/dev/null 2>&1 || at=; "
        "said=$(kula-ctl status $at --wait=%lld) || { said=$(echo \"$said\" | "
        "head -n 1); fail \"restarted, but:\"; }; rm -f " FORMER,
        (long long)wait_s);
    host->is_restarted = remote_run(&call, &out, &host->error);
    if (!host->is_restarted && out.used > 0) {
        host->error.used = 0;
        remote_put_text(buf_bytes(&out), &host->error);
    }
    buf_deinit(&out);
}

json_t *
deploy_host_status(const struct deploy_host *host)
{
    const struct remote_call call = {.destination = host->destination,
                                     .script = FIND_NODE
                                     "kula-ctl status $at --json"};
    struct buf out = {0}, error = {0};
    json_t *nodes;

    /* It lists the nodes even if the ring is not healthy. */
    (void)remote_run(&call, &out, &error);
    nodes = parse_nodes(&out);
    buf_deinit(&out);
    buf_deinit(&error);
    return nodes;
}
