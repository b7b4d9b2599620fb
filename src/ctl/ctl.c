/*
 * The verbs, and those that need no ring.
 */
#include "ctl/ctl.h"

#include "base/memory.h"
#include "base/spelling.h"
#include "ctl/json.h"
#include "ctl/manual.h"
#include "ctl/peer.h"
#include "ctl/setup/ring_option.h"
#include "ctl/value.h"
#include "system/os/process/arguments.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

static const struct ctl_verb verbs[] = {
#define X(name, run, has_dry_run) {name, run, has_dry_run},
    CTL_VERBS(X)
#undef X
};

/* Return advice for what other tools call a verb, or NULL. */
static const char *
advice_for(const char *name)
{
    static const struct {
        const char *words[6], *advice;
    } rows[] = {
        {{"add", "add-node", "meet"},
         "to add a node, run 'kula-ctl join' on its host, or start kula-server "
         "with ring-seeds and an empty dir"},
        {{"create", "new", "setup"}, "did you mean 'init'?"},
        {{"apply", "push", "reload", "restart"}, "did you mean 'deploy'?"},
        {{"user", "useradd", "add-user"}, "did you mean 'adduser'?"},
        {{"rotate", "passwd"}, "did you mean 'rekey'?"},
        {{"get", "set", "del", "keys", "scan", "flushall"},
         "send commands with redis-cli"},
        {{"info", "health", "check", "cluster", "stats"},
         "did you mean 'status'?"},
        {{"ping"}, "did you mean 'ready'?"},
        {{"migrate", "load", "sync"}, "did you mean 'import'?"},
        {{"dump", "save", "snapshot"}, "did you mean 'backup'?"},
        {{"decommission", "del-node", "forget"},
         "use 'leave' for a live node, and 'remove' for a dead one"},
        {{"failover", "drain"}, "did you mean 'primaries off'?"},
        {{"hotkeys"}, "did you mean 'top'?"},
        {{"bigkeys", "memkeys"}, "did you mean 'memory'?"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        for (size_t j = 0; j < ARRAY_LEN(rows[i].words); j++) {
            if (rows[i].words[j] != NULL && !strcasecmp(rows[i].words[j], name))
                return rows[i].advice;
        }
    }
    return NULL;
}

const struct ctl_verb *
ctl_find_verb(const struct ctl *ctl, const char *name)
{
    struct spelling spelling = spelling_of(bytes_str(name));
    const char *advice = advice_for(name);

    for (size_t i = 0; i < ARRAY_LEN(verbs); i++) {
        if (!strcmp(verbs[i].name, name)) return &verbs[i];
        spelling_offer(&spelling, verbs[i].name);
    }
    if (options_is_address(name)) {
        (void)ctl_fail(ctl, CTL_USAGE, "the node's address must follow -h");
    } else if (advice == NULL && spelling.nearest != NULL) {
        (void)ctl_fail(ctl, CTL_USAGE, "no such verb: %s (did you mean '%s'?)",
                       name, spelling.nearest);
    } else {
        (void)ctl_fail(ctl, CTL_USAGE, "no such verb: %s (%s)", name,
                       advice != NULL ? advice : "try --help");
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
    struct buf forms = {0};

    manual_put_forms(ctl->verb->name, "\n   or: kula-ctl ", &forms);
    (void)ctl_fail(ctl, CTL_USAGE,
                   "usage: kula-ctl %s\n'kula-ctl help %s' has examples",
                   forms.data, ctl->verb->name);
    buf_deinit(&forms);
    return CTL_USAGE;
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

static const char overview_end[] =
    "\n"
    "'kula-ctl help VERB' explains a verb and its options, with examples.\n"
    "\n"
    "Common options ('kula-ctl help options' has all, also those for TLS):\n"
    "  --ring FILE               hosts, CA and password from a ring file\n"
    "  -h HOST[:PORT], -p PORT   any node of the ring (127.0.0.1:6379)\n"
    "  -u URL                    redis[s]://[[user:]password@]host[:port]\n"
    "  --user NAME, -a PASSWORD  the login (prefer REDISCLI_AUTH to -a)\n"
    "  --json                    one JSON object instead of text\n"
    "\n"
    "Exit codes: 0 success, 1 not healthy or check failed, 2 usage, 3 cannot\n"
    "  connect, 4 authentication failed, 5 timed out, or only some nodes\n"
    "  answered, 6 cannot read or write a file, 7 a file is damaged, 8 change\n"
    "  refused (1 for colocate), 9 change cancelled, 130 ended by Ctrl-C\n";

static void
put_overview(struct buf *out)
{
    buf_must_printf(out, "Usage: kula-ctl [OPTION ...] VERB [WORD ...]\n");
    manual_put_verbs(out);
    buf_must_printf(out, "%s", overview_end);
}

int
ctl_list_verbs(void)
{
    struct buf text = {0};

    put_overview(&text);
    fprintf(stderr, "kula-ctl: inspect and manage a Kula ring\n\n%.*s",
            (int)text.used, text.data);
    buf_deinit(&text);
    return CTL_USAGE;
}

int
help_run(struct ctl *ctl)
{
    const char *topic = ctl->word_count > 0 ? ctl->words[0] : NULL;
    struct buf out = {0}, text = {0};
    struct json json;

    if (topic == NULL) {
        put_overview(&text);
    } else if (!strcmp(topic, "options")) {
        manual_put_section("OPTIONS", &text);
    } else if (!strcmp(topic, "environment")) {
        manual_put_section("ENVIRONMENT", &text);
    } else if (ctl_find_verb(ctl, topic) != NULL) {
        manual_put_verb(topic, &text);
    } else {
        return CTL_USAGE;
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
    if (code == CTL_OK && ctl.verb != NULL) code = ring_option_apply(&ctl);
    if (code == CTL_OK && ctl.verb != NULL) code = ctl.verb->run(&ctl);
    options_deinit(&ctl);
    arguments_free(arguments);
    return code;
}
