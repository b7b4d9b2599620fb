/*
 * The verbs, and those that need no ring.
 */
#include "ctl/ctl.h"

#include "base/memory.h"
#include "ctl/json.h"
#include "ctl/peer.h"
#include "ctl/value.h"
#include "os/arguments.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

static const struct ctl_verb verbs[] = {
#define X(id, name, words, run, summary) {name, words, run, summary},
    CTL_VERBS(X)
#undef X
};

const struct ctl_verb *
ctl_find_verb(const char *name)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(verbs); i++) {
        if (!strcmp(verbs[i].name, name)) return &verbs[i];
    }
    return NULL;
}

int
ctl_fail(const struct ctl *ctl, int code, const char *format, ...)
{
    char text[CTL_ERROR_MAX];
    struct buf out = {0};
    struct json json;
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    fprintf(stderr, "kula-ctl: %s\n", text);
    if (!ctl->is_json) return code;
    json_begin(&json, &out, ctl->verb != NULL ? ctl->verb->name : "error");
    json_bool(&json, "ok", false);
    json_text(&json, "error", text);
    json_finish(&json);
    ctl_print(&out);
    return code;
}

int
ctl_usage(const struct ctl *ctl)
{
    return ctl_fail(ctl, CTL_USAGE, "usage: kula-ctl %s %s", ctl->verb->name,
                    ctl->verb->words);
}

int
ctl_confirm(const struct ctl *ctl, const char *question)
{
    char answer[16];

    if (ctl->is_confirmed) return CTL_OK;
    if (ctl->is_json || !isatty(STDIN_FILENO))
        return ctl_fail(ctl, CTL_USAGE, "nothing changed: confirm with --yes");
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(answer, sizeof(answer), stdin) != NULL &&
        (!strcasecmp(answer, "y\n") || !strcasecmp(answer, "yes\n")))
        return CTL_OK;
    return ctl_fail(ctl, CTL_NEGATIVE, "nothing changed");
}

void
ctl_print(struct buf *text)
{
    if (text->used > 0) (void)fwrite(text->data, 1, text->used, stdout);
    (void)fflush(stdout);
    buf_deinit(text);
}

/* ---- help, version ---- */

static const char options_text[] =
    "Options:\n"
    "  -h HOST, -p PORT      any node of the ring (127.0.0.1, 6379)\n"
    "  -s PATH               its unix socket\n"
    "  -u URL                redis://[[user:]password@]host[:port][/db]\n"
    "  --user NAME           user name\n"
    "  -a, --pass PASSWORD   password (prefer REDISCLI_AUTH)\n"
    "  --tls                 use TLS, as does a rediss:// URL\n"
    "  --cacert FILE, --cacertdir DIR   trusted CAs (the system's)\n"
    "  --cert FILE --key FILE           client certificate and private key\n"
    "  --sni NAME            the name in the server's certificate (HOST)\n"
    "  --no-host-check       accept any name from a trusted CA\n"
    "  --insecure            accept any certificate\n"
    "  --tls-ciphers LIST, --tls-ciphersuites LIST\n"
    "  -n DB                 database of --key (0)\n"
    "  --json                one JSON object instead of text\n"
    "  --color=WHEN          auto, always or never; NO_COLOR is respected\n"
    "  --timeout SECONDS     time limit for each reply (5)\n"
    "  --yes                 make a change without asking\n"
    "  --dry-run             print the plan and change nothing\n"
    "  --wait[=SECONDS]      wait for a change to finish or a check to pass\n"
    "  --force               override safety checks; can lose data\n"
    "  --help, --version\n"
    "NODE is a node number, a node-name or HOST:PORT.\n"
    "To add a node, start kula-server with ring-seeds and an empty dir.\n"
    "Environment: KULA_URL (as -u), REDISCLI_AUTH (password), NO_COLOR,\n"
    "  KULA_CACERT, KULA_CERT, KULA_KEY, KULA_SNI (as the TLS options),\n"
    "  KULA_SOURCE_AUTH (password of the Redis in import and compare)\n"
    "Exit codes: 0 success, 1 not healthy or check failed, 2 usage, 3 cannot\n"
    "  connect, 4 authentication failed, 5 timed out, or only some nodes\n"
    "  answered, 6 cannot read or write a file, 7 a log or RDB file is\n"
    "  damaged, 8 change refused (1 for colocate), 9 change cancelled,\n"
    "  130 ended by Ctrl-C\n";

static void
put_help(struct buf *out)
{
    size_t i;

    buf_must_printf(out, "Usage: kula-ctl [OPTION ...] VERB [WORD ...]\n\n"
                         "Verbs:\n");
    for (i = 0; i < ARRAY_LEN(verbs); i++) {
        buf_must_printf(out, "  %-12s %s\n", verbs[i].name, verbs[i].summary);
    }
    buf_must_printf(out, "\n%s", options_text);
}

int
help_run(struct ctl *ctl)
{
    const struct ctl_verb *verb = NULL;
    struct buf out = {0}, text = {0};
    struct json json;

    if (ctl->word_count > 0) {
        verb = ctl_find_verb(ctl->words[0]);
        if (verb == NULL) {
            return ctl_fail(ctl, CTL_USAGE, "no such verb: %s (try help)",
                            ctl->words[0]);
        }
        buf_must_printf(&text, "kula-ctl %s%s%s\n    %s\n", verb->name,
                        verb->words[0] != '\0' ? " " : "", verb->words,
                        verb->summary);
    } else {
        put_help(&text);
    }
    if (!ctl->is_json) {
        ctl_print(&text);
        return CTL_OK;
    }
    json_begin(&json, &out, "help");
    json_bool(&json, "ok", true);
    json_bytes(&json, "text", buf_bytes(&text));
    json_finish(&json);
    buf_deinit(&text);
    ctl_print(&out);
    return CTL_OK;
}

int
version_run(struct ctl *ctl)
{
    const char *words[] = {"INFO", "server"};
    struct buf out = {0};
    struct json json;
    struct peer peer;
    redisReply *info = NULL;
    struct bytes version = bytes_of("", 0);

    if (peer_open_first(&peer, ctl)) info = peer_call(&peer, 2, words);
    if (info != NULL) version = value_info(info, "kula_version");
    if (ctl->is_json) {
        json_begin(&json, &out, "version");
        json_bool(&json, "ok", info != NULL);
        json_text(&json, "kula_ctl", KULA_VERSION);
        if (version.size > 0) json_bytes(&json, "server", version);
        if (info == NULL) json_text(&json, "error", peer.error);
        json_finish(&json);
    } else {
        buf_must_printf(&out, "kula-ctl %s\n", KULA_VERSION);
        if (info == NULL) {
            buf_must_printf(&out, "no server: %s\n", peer.error);
        } else {
            buf_must_printf(&out, "server   %.*s\n", (int)version.size,
                            version.size > 0 ? version.data : "");
        }
    }
    ctl_print(&out);
    freeReplyObject(info);
    peer_close(&peer);
    return info != NULL ? CTL_OK : peer.code;
}

static void
on_interrupt(int number)
{
    (void)number;
    _exit(CTL_INTERRUPTED);
}

int
main(int argc, char **argv)
{
    char **arguments = arguments_copy(argc, argv);
    struct ctl ctl;
    int code;

    options_hide_passwords(argc, argv);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGINT, on_interrupt); /* demo has its own */
    code = options_read(&ctl, argc, arguments);
    if (code == CTL_OK && ctl.verb != NULL) code = ctl.verb->run(&ctl);
    options_deinit(&ctl);
    arguments_free(arguments);
    return code;
}
