/*
 * The command line. Options and words may come in any order; what is named
 * there outranks the environment.
 */
#include "ctl/ctl.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/spelling.h"
#include "ctl/manual.h"
#include "storage/object/limits.h"
#include "system/os/net/authority.h"
#include "system/os/process/arguments.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    PORT_USUAL = 6379,
    TIMEOUT_MS = 5000,
    WAIT_MS = 60 * 1000,
    RESERVE_S = 30,
    RESERVE_S_MAX = 3600,
    SECONDS_MAX = 24 * 3600,
    DB_MAX = STORE_DBS - 1,
};

static void
set_text(char **text, const char *data, size_t size)
{
    mem_free(*text);
    *text = mem_must_text(data, size);
}

/* A part of a URL, with its %xx resolved. */
static void
set_part(char **text, const char *data, size_t size)
{
    char *out;
    size_t i, used = 0;

    set_text(text, data, size);
    out = *text;
    for (i = 0; i < size; i++) {
        if (data[i] == '%' && i + 2 < size &&
            ascii_read_hex(out + used, data + i + 1, 1)) {
            used++;
            i += 2;
        } else {
            out[used++] = data[i];
        }
    }
    out[used] = '\0';
}

static bool
read_number(const char *text, int64_t least, int64_t most, int64_t *value)
{
    return number_parse_int(bytes_str(text), value) && *value >= least &&
           *value <= most;
}

static bool
read_port(struct ctl *ctl, const char *text)
{
    int64_t port;

    if (!read_number(text, 1, UINT16_MAX, &port)) return false;
    ctl->port = (uint16_t)port;
    ctl->has_port = true;
    return true;
}

static bool
read_ms(const char *text, int64_t *ms)
{
    long double seconds;

    if (!number_parse_float(bytes_str(text), &seconds)) return false;
    if (seconds < 0 || seconds > SECONDS_MAX) return false;
    *ms = (int64_t)(seconds * 1000);
    return true;
}

static bool
read_host(struct ctl *ctl, const char *data, size_t size)
{
    if (size == 0 || size >= CTL_HOST_MAX) return false;
    memcpy(ctl->host, data, size);
    ctl->host[size] = '\0';
    ctl->has_host = true;
    ctl->socket_path = NULL;
    return true;
}

/* host, host:port, [v6]:port */
static bool
read_place(struct ctl *ctl, const char *at, size_t size)
{
    const char *colon = memrchr(at, ':', size);
    char port[8];
    size_t host = size;

    if (size > 0 && at[0] == '[') {
        const char *end = memchr(at, ']', size);

        if (end == NULL) return false;
        colon = end + 1 < at + size && end[1] == ':' ? end + 1 : NULL;
        if (!read_host(ctl, at + 1, (size_t)(end - at) - 1)) return false;
    } else {
        if (colon != NULL) host = (size_t)(colon - at);
        if (host > 0 && !read_host(ctl, at, host)) return false;
    }
    if (colon == NULL) return true;
    size -= (size_t)(colon - at) + 1;
    if (size == 0 || size >= sizeof(port)) return false;
    memcpy(port, colon + 1, size);
    port[size] = '\0';
    return read_port(ctl, port);
}

/* Return what follows the scheme, or NULL. */
static const char *
read_scheme(struct ctl *ctl, const char *url)
{
    static const struct {
        const char *prefix;
        bool is_tls;
    } schemes[] = {{"redis://", false},
                   {"rediss://", true},
                   {"valkey://", false},
                   {"valkeys://", true},
                   {"kula://", false}};
    size_t i;

    for (i = 0; i < ARRAY_LEN(schemes); i++) {
        size_t size = strlen(schemes[i].prefix);

        if (strncasecmp(url, schemes[i].prefix, size) != 0) continue;
        if (schemes[i].is_tls) ctl->tls.is_on = true;
        ctl->has_scheme = true;
        return url + size;
    }
    return NULL;
}

/* [user]:password, or one word for resolve_login() */
static void
read_login(struct ctl *ctl, const char *at, size_t size)
{
    const char *colon = memchr(at, ':', size);
    size_t user = colon != NULL ? (size_t)(colon - at) : 0;

    mem_free(ctl->url_login);
    ctl->url_login = NULL;
    if (colon == NULL && size > 0) set_part(&ctl->url_login, at, size);
    if (user > 0) set_part(&ctl->user, at, user);
    if (colon != NULL && size > 1)
        set_part(&ctl->password, colon + 1, size - user - 1);
}

/* As in redis-cli, a single word before the @ is the password. If the password
 * comes from an option or the environment, the word is the user. */
static void
resolve_login(struct ctl *ctl)
{
    char **part = ctl->password == NULL ? &ctl->password : &ctl->user;

    if (*part != NULL) return;
    ctl->may_be_user =
        ctl->url_login != NULL && ctl->user == NULL && ctl->password == NULL;
    *part = ctl->url_login;
    ctl->url_login = NULL;
}

/* scheme://[login@][host][:port][/db][?query]; redis-cli ignores a query too */
static bool
read_url(struct ctl *ctl, const char *url, int64_t db_max)
{
    const char *at = read_scheme(ctl, url), *sign;
    struct bytes db = {0};
    size_t size;

    if (at == NULL) return false;
    sign = strrchr(at, '@');
    if (sign != NULL) {
        read_login(ctl, at, (size_t)(sign - at));
        at = sign + 1;
    }
    size = strcspn(at, "/?");
    /* strcspn() stops at the terminator. */
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
    if (at[size] == '/')
        db = bytes_of(at + size + 1, strcspn(at + size + 1, "/?"));
    if (db.size > 0 &&
        !(number_parse_int(db, &ctl->db) && ctl->db >= 0 && ctl->db <= db_max))
        return false;
    return read_place(ctl, at, size);
}

/* What -h and -u take: a URL, host, host:port, [v6]:port or a bare v6 address.
 */
static bool
read_address(struct ctl *ctl, const char *text, int64_t db_max)
{
    if (strstr(text, "://") != NULL) return read_url(ctl, text, db_max);
    if (text[0] == '\0' || strpbrk(text, "@/") != NULL) return false;
    if (text[0] != '[' && strchr(text, ':') != strrchr(text, ':'))
        return read_host(ctl, text, strlen(text));
    return read_place(ctl, text, strlen(text));
}

bool
options_is_address(const char *word)
{
    struct ctl place = {0};

    return strstr(word, "://") != NULL ||
           (read_address(&place, word, 0) && place.port != 0 &&
            access(word, F_OK) != 0);
}

enum color { COLOR_AUTO, COLOR_ALWAYS, COLOR_NEVER };

/* Return the index of `text` among the names, which end with NULL; or -1. */
static int
read_choice(const char *text, const char *const *names)
{
    int i;

    for (i = 0; names[i] != NULL; i++) {
        if (strcmp(names[i], text) == 0) return i;
    }
    return -1;
}

static bool
read_color(enum color *color, const char *text)
{
    int index =
        read_choice(text, (const char *[]){"auto", "always", "never", NULL});

    if (index >= 0) *color = (enum color)index;
    return index >= 0;
}

static bool
read_method(struct ctl *ctl, const char *text)
{
    int index =
        read_choice(text, (const char *[]){"auto", "psync", "scan", NULL});

    if (index >= 0) ctl->method = (enum ctl_method)index;
    return index >= 0;
}

/* redis-MAJOR.MINOR[.PATCH] or the same with valkey, from 7.0 on */
static bool
read_target(struct ctl *ctl, const char *text)
{
    enum { PART_MAX = 99, MAJOR_MIN = 7 };
    int64_t parts[3] = {0};
    uint32_t count = 0;

    ctl->is_for_valkey = !strncasecmp(text, "valkey-", 7);
    if (!ctl->is_for_valkey && strncasecmp(text, "redis-", 6) != 0)
        return false;
    text = strchr(text, '-');
    while (*text != '\0' && count < ARRAY_LEN(parts)) {
        struct bytes part = bytes_of(text + 1, strcspn(text + 1, "."));

        if (!number_parse_int(part, &parts[count]) || parts[count] < 0 ||
            parts[count++] > PART_MAX)
            return false;
        text = part.data + part.size;
    }
    ctl->target_version = 100 * parts[0] + parts[1];
    return *text == '\0' && count >= 2 && parts[0] >= MAJOR_MIN;
}

enum option {
    OPTION_FLAG, /* sets a bool of struct ctl */
    OPTION_TEXT, /* sets a const char * of struct ctl */
    OPTION_HOST,
    OPTION_PORT,
    OPTION_SOCKET,
    OPTION_URL,
    OPTION_USER,
    OPTION_PASS,
    OPTION_DB,
    OPTION_COLOR,
    OPTION_TIMEOUT,
    OPTION_WAIT,
    OPTION_RESERVE,
    OPTION_NODES,
    OPTION_KEY,
    OPTION_NAME,
    OPTION_METHOD,
    OPTION_TARGET,
    OPTION_RELAY_FUNCTIONS,
    OPTION_HELP,
    OPTION_VERSION,
};

enum takes { NOTHING, VALUE, PERHAPS /* with '=' only */ };

#define FLAG(field) OPTION_FLAG, NOTHING, offsetof(struct ctl, field)
#define TEXT(field) OPTION_TEXT, VALUE, offsetof(struct ctl, field)

static const struct row {
    const char *name;
    enum option option;
    enum takes takes;
    size_t offset; /* of the field that a FLAG or TEXT sets */
} rows[] = {
    {"-h", OPTION_HOST, VALUE, 0},
    {"--host", OPTION_HOST, VALUE, 0},
    {"-p", OPTION_PORT, VALUE, 0},
    {"-s", OPTION_SOCKET, VALUE, 0},
    {"--socket", OPTION_SOCKET, VALUE, 0},
    {"-u", OPTION_URL, VALUE, 0},
    {"--url", OPTION_URL, VALUE, 0},
    {"--uri", OPTION_URL, VALUE, 0},
    {"--ring", TEXT(ring)},
    {"--user", OPTION_USER, VALUE, 0},
    {"--username", OPTION_USER, VALUE, 0},
    {"-a", OPTION_PASS, VALUE, 0},
    {"--pass", OPTION_PASS, VALUE, 0},
    {"--password", OPTION_PASS, VALUE, 0},
    {"--tls", FLAG(tls.is_on)},
    {"--insecure", FLAG(tls.is_insecure)},
    {"--no-host-check", FLAG(tls.skips_host_check)},
    {"--cacert", TEXT(tls.ca_file)},
    {"--cacertdir", TEXT(tls.ca_directory)},
    {"--cert", TEXT(tls.cert_file)},
    {"--sni", TEXT(tls.sni)},
    {"--tls-ciphers", TEXT(tls.ciphers)},
    {"--tls-ciphersuites", TEXT(tls.ciphersuites)},
    {"-n", OPTION_DB, VALUE, 0},
    {"--db", OPTION_DB, VALUE, 0},
    {"--json", FLAG(is_json)},
    {"--color", OPTION_COLOR, VALUE, 0},
    {"--timeout", OPTION_TIMEOUT, VALUE, 0},
    {"--wait", OPTION_WAIT, PERHAPS, 0},
    {"--nodes", OPTION_NODES, VALUE, 0},
    {"--key", OPTION_KEY, VALUE, 0},
    {"--port", OPTION_PORT, VALUE, 0},
    {"--reserve", OPTION_RESERVE, PERHAPS, 0},
    {"--release", FLAG(is_release)},
    {"--keys", FLAG(wants_keys)},
    {"--yes", FLAG(is_confirmed)},
    {"-y", FLAG(is_confirmed)},
    {"--dry-run", FLAG(is_dry_run)},
    {"--force", FLAG(is_forced)},
    {"--autoscale", FLAG(is_autoscale)},
    {"--follow", FLAG(is_following)},
    {"--prune", FLAG(prunes)},
    {"--keep-users", FLAG(keeps_users)},
    {"--replace-users", FLAG(replaces_users)},
    {"--settings", FLAG(copies_settings)},
    {"--skip-indexes", FLAG(skips_indexes)},
    {"--method", OPTION_METHOD, VALUE, 0},
    {"--valkey", FLAG(is_for_valkey)},
    {"--target", OPTION_TARGET, VALUE, 0},
    {"--name", OPTION_NAME, VALUE, 0},
    {"--cache", FLAG(is_cache)},
    {"--kubernetes", TEXT(kubernetes)},
    {"--address", TEXT(address)},
    {"--into", TEXT(into)},
    {"--finish", FLAG(is_finishing)},
    {"--restart", FLAG(is_restarting)},
    {"--relay", FLAG(is_relayed)},
    {"--relay-functions", OPTION_RELAY_FUNCTIONS, NOTHING, 0},
    {"--help", OPTION_HELP, NOTHING, 0},
    {"-?", OPTION_HELP, NOTHING, 0},
    {"--version", OPTION_VERSION, NOTHING, 0},
    {"-v", OPTION_VERSION, NOTHING, 0},
    {"-V", OPTION_VERSION, NOTHING, 0},
};

struct parse {
    struct ctl *ctl;
    int argc, at;
    char **argv;
    enum color color;
    bool wants_help, wants_version;
    bool may_lack_host;  /* the last argument is -h, after a verb */
    bool has_only_words; /* after "--" */
    const char *verb;
};

static bool
apply(struct parse *parse, const struct row *row, const char *value)
{
    struct ctl *ctl = parse->ctl;
    void *field = (char *)ctl + row->offset;

    switch (row->option) {
    case OPTION_FLAG: *(bool *)field = true; return true;
    case OPTION_TEXT: *(const char **)field = value; return true;
    case OPTION_HOST: return read_address(ctl, value, DB_MAX);
    case OPTION_PORT:
        if (!read_port(ctl, value)) return false;
        ctl->base_port = ctl->port;
        return true;
    case OPTION_SOCKET: ctl->socket_path = value; return value[0] != '\0';
    case OPTION_URL:
        /* Other tools take a user name after -u, which is no host. */
        return strchr(value, ':') != NULL && read_address(ctl, value, DB_MAX);
    case OPTION_USER: set_text(&ctl->user, value, strlen(value)); return true;
    case OPTION_PASS:
        set_text(&ctl->password, value, strlen(value));
        return true;
    case OPTION_DB: return read_number(value, 0, DB_MAX, &ctl->db);
    case OPTION_COLOR: return read_color(&parse->color, value);
    case OPTION_TIMEOUT:
        return read_ms(value, &ctl->timeout_ms) && ctl->timeout_ms > 0;
    case OPTION_WAIT:
        ctl->wait_ms = WAIT_MS;
        ctl->is_wait_plain = value[0] == '\0';
        return value[0] == '\0' || read_ms(value, &ctl->wait_ms);
    case OPTION_RESERVE:
        ctl->reserve_s = RESERVE_S;
        return value[0] == '\0' ||
               read_number(value, 1, RESERVE_S_MAX, &ctl->reserve_s);
    case OPTION_NODES: return read_number(value, 1, 4000, &ctl->nodes);
    case OPTION_KEY:
        /* As in redis-cli, the --key that follows --cert is its private key. */
        if (ctl->tls.cert_file != NULL && ctl->tls.key_file == NULL)
            ctl->tls.key_file = value;
        else
            ctl->key = value;
        return true;
    case OPTION_NAME: ctl->names[ctl->name_count++] = value; return true;
    case OPTION_METHOD: return read_method(ctl, value);
    case OPTION_TARGET: return read_target(ctl, value);
    case OPTION_RELAY_FUNCTIONS:
        ctl->is_relayed = ctl->is_functions_only = true;
        return true;
    case OPTION_HELP: parse->wants_help = true; return true;
    case OPTION_VERSION: parse->wants_version = true; return true;
    }
    return false;
}

static int
usage(const struct ctl *ctl, const char *what, const char *arg)
{
    return ctl_fail(ctl, CTL_USAGE, "%s: %s (try --help)", what, arg);
}

static bool
is_number_next(const struct parse *parse)
{
    int64_t ms;

    return parse->at + 1 < parse->argc &&
           read_ms(parse->argv[parse->at + 1], &ms);
}

/* Return the index of its row, or -1. */
static int
find_option(struct bytes name)
{
    for (int i = 0; i < (int)ARRAY_LEN(rows); i++) {
        if (bytes_equal(bytes_str(rows[i].name), name)) return i;
    }
    return -1;
}

/* The message omits a value, which may be a password. */
static int
refuse_option(const struct ctl *ctl, struct bytes name)
{
    struct spelling spelling = spelling_of(name);

    for (size_t i = 0; i < ARRAY_LEN(rows) && name.size > 2; i++) {
        if (rows[i].name[1] == '-') spelling_offer(&spelling, rows[i].name);
    }
    if (spelling.nearest != NULL)
        return ctl_fail(ctl, CTL_USAGE,
                        "no such option: %.*s (did you mean '%s'?)",
                        (int)name.size, name.data, spelling.nearest);
    return ctl_fail(ctl, CTL_USAGE,
                    "no such option: %.*s (try 'kula-ctl help options')",
                    (int)name.size, name.data);
}

static int
refuse_value(const struct ctl *ctl, const char *name, enum option option)
{
    static const char *const expected[OPTION_VERSION + 1] = {
        [OPTION_HOST] = "HOST, HOST:PORT or [IPV6]:PORT",
        [OPTION_PORT] = "a number from 1 to 65535",
        [OPTION_SOCKET] = "a path",
        [OPTION_URL] = "redis[s]://[[USER:]PASSWORD@]HOST[:PORT][/DB]",
        [OPTION_DB] = "the number of a database",
        [OPTION_COLOR] = "auto, always or never",
        [OPTION_TIMEOUT] = "seconds, above 0 and up to 86400",
        [OPTION_WAIT] = "seconds, up to 86400",
        [OPTION_RESERVE] = "seconds, from 1 to 3600",
        [OPTION_NODES] = "a number from 1 to 4000",
        [OPTION_METHOD] = "auto, psync or scan",
        [OPTION_TARGET] = "redis-X.Y[.Z] or valkey-X.Y[.Z], from 7.0 on",
    };

    ASSERT(expected[option] != NULL);
    return ctl_fail(ctl, CTL_USAGE, "invalid value for option: %s takes %s",
                    name, expected[option]);
}

/* The argument at parse->at is an option. */
static int
take_option(struct parse *parse)
{
    const char *arg = parse->argv[parse->at], *value = "";
    bool is_last = parse->at + 1 >= parse->argc;
    /* -p6379, but not -host or -pass: those are long options with one dash. */
    bool is_joined =
        strchr("pn", arg[1]) != NULL && arg[2] >= '0' && arg[2] <= '9';
    size_t size = is_joined ? 2 : strcspn(arg, "=");
    int i = find_option(bytes_of(arg, size));

    if (is_last && !strcmp(arg, "-h")) {
        parse->wants_help = true;
        parse->may_lack_host = parse->verb != NULL;
        return CTL_OK;
    }
    if (i < 0 && arg[1] == 'a')
        return ctl_fail(parse->ctl, CTL_USAGE,
                        "put a space between -a and the password");
    if (i < 0) return refuse_option(parse->ctl, bytes_of(arg, size));
    if (arg[size] != '\0') {
        if (rows[i].takes == NOTHING)
            return usage(parse->ctl, "takes no value", arg);
        value = arg + size + !is_joined;
    } else if (rows[i].takes == VALUE) {
        if (is_last) return usage(parse->ctl, "needs a value", arg);
        value = parse->argv[++parse->at];
    } else if (rows[i].takes == PERHAPS && is_number_next(parse)) {
        /* Otherwise "leave 4 --wait 5" would also take out node 5. */
        return ctl_fail(parse->ctl, CTL_USAGE,
                        "a number after %s is ambiguous: write %s=%s "
                        "for a time limit, or put %s last",
                        arg, arg, parse->argv[parse->at + 1], arg);
    }
    return apply(parse, &rows[i], value)
               ? CTL_OK
               : refuse_value(parse->ctl, rows[i].name, rows[i].option);
}

static void
take_word(struct parse *parse, const char *word)
{
    struct ctl *ctl = parse->ctl;

    if (parse->verb == NULL) {
        parse->verb = word;
    } else {
        ctl->words[ctl->word_count++] = word;
    }
}

/* A negative number is a value, and so is an ACL rule such as -flushall. */
static bool
is_option_here(const struct parse *parse, const char *arg)
{
    bool takes_rules = parse->verb != NULL &&
                       strcmp(parse->verb, "adduser") == 0 &&
                       parse->ctl->word_count >= 2;

    return !parse->has_only_words && arg[0] == '-' &&
           arg[1 + strspn(arg + 1, "0123456789")] != '\0' &&
           (!takes_rules || arg[1] == '-' || find_option(bytes_str(arg)) >= 0);
}

/* "" if it is not there. */
static const char *
env(const char *name)
{
    const char *value = getenv(name);

    return value != NULL ? value : "";
}

static void
own_env(char **text, const char *name)
{
    const char *value = env(name);

    if (value[0] != '\0') set_text(text, value, strlen(value));
}

static int
take_environment(struct ctl *ctl)
{
    const char *url = env("KULA_URL");

    own_env(&ctl->password, "REDISCLI_AUTH");
    if (url[0] != '\0' && !read_url(ctl, url, DB_MAX))
        return usage(ctl, "invalid URL", "KULA_URL");
    return CTL_OK;
}

static void
default_from_env(const char **option, const char *name)
{
    if (*option == NULL && env(name)[0] != '\0') *option = env(name);
}

/* These describe the ring, so the source of an import does not get them. */
static void
take_tls_environment(struct ctl *ctl)
{
    struct ctl_tls *tls = &ctl->tls;

    ctl->source_tls = *tls;
    if (tls->ca_directory == NULL)
        default_from_env(&tls->ca_file, "KULA_CACERT");
    default_from_env(&tls->sni, "KULA_SNI");
    if (tls->cert_file != NULL) return;
    default_from_env(&tls->cert_file, "KULA_CERT");
    default_from_env(&tls->key_file, "KULA_KEY");
}

static bool
has_color(enum color color)
{
    if (color != COLOR_AUTO) return color == COLOR_ALWAYS;
    return env("NO_COLOR")[0] == '\0' && isatty(STDOUT_FILENO);
}

static int
check_words(const struct ctl *ctl)
{
    const char *name = ctl->verb->name, *words;
    struct buf forms = {0};
    int code = CTL_OK;

    manual_put_forms(name, "\n", &forms);
    words = forms.data + strlen(name);
    if (ctl->word_count > 0 && strchr(words, '\n') == NULL &&
        (words[0] == '\0' || !strncmp(words, " [--", 4))) {
        code = usage(ctl, "unexpected argument", ctl->words[0]);
    } else if (ctl->is_dry_run && !ctl->verb->has_dry_run) {
        /* Ignoring it would make a change that the user meant to preview. */
        code = usage(ctl, "this verb has no --dry-run", name);
    }
    buf_deinit(&forms);
    return code;
}

static int
find_verb(struct parse *parse)
{
    struct ctl *ctl = parse->ctl;

    if (parse->wants_help) {
        ctl->word_count = parse->verb != NULL;
        ctl->words[0] = parse->verb;
        parse->verb = "help";
    } else if (parse->wants_version) {
#ifdef KULA_COMMIT
        printf("kula-ctl %s commit=%s\n", KULA_VERSION, KULA_COMMIT);
#else
        printf("kula-ctl %s\n", KULA_VERSION);
#endif
        (void)fflush(stdout);
        ctl->word_count = 0;
        return CTL_OK;
    }
    if (parse->argc <= 1) return ctl_list_verbs();
    if (parse->verb == NULL)
        return ctl_fail(ctl, CTL_USAGE, "missing verb (try --help)");
    ctl->verb = ctl_find_verb(ctl, parse->verb);
    if (ctl->verb == NULL) return CTL_USAGE;
    /* A script's "ready -h $UNSET" must not succeed. */
    if (parse->may_lack_host) {
        (void)help_run(ctl);
        return CTL_USAGE;
    }
    return parse->wants_help ? CTL_OK : check_words(ctl);
}

static int
find_private_key(struct ctl *ctl)
{
    if (ctl->tls.cert_file == NULL || ctl->tls.key_file != NULL) return CTL_OK;
    if (ctl->key == NULL) return usage(ctl, "needs --key", "--cert");
    ctl->tls.key_file = ctl->key;
    ctl->key = NULL;
    return CTL_OK;
}

int
options_read(struct ctl *ctl, int argc, char **argv)
{
    struct parse parse = {.ctl = ctl, .argc = argc, .argv = argv, .at = 1};
    int i, code;

    *ctl = (struct ctl){.host = "127.0.0.1",
                        .port = PORT_USUAL,
                        .timeout_ms = TIMEOUT_MS,
                        .wait_ms = -1};
    ctl->words = mem_must_array(NULL, (size_t)argc + 1, sizeof(char *));
    ctl->names = mem_must_array(NULL, (size_t)argc + 1, sizeof(char *));
    for (i = 1; i < argc; i++) /* so that every error comes in that form */
        if (!strcmp(argv[i], "--json")) ctl->is_json = true;
    code = take_environment(ctl);
    for (; code == CTL_OK && parse.at < argc; parse.at++) {
        const char *arg = argv[parse.at];
        bool is_option = is_option_here(&parse, arg);

        if (is_option && !strcmp(arg, "--")) {
            parse.has_only_words = true;
        } else if (is_option) {
            code = take_option(&parse);
        } else {
            take_word(&parse, arg);
        }
    }
    resolve_login(ctl);
    default_from_env(&ctl->ring, "KULA_RING");
    ctl->has_color = has_color(parse.color) && !ctl->is_json;
    memcpy(ctl->tls.first_host, ctl->host, sizeof(ctl->host));
    if (code == CTL_OK) code = find_private_key(ctl);
    take_tls_environment(ctl);
    if (code == CTL_OK && !ctl->tls.cert_file != !ctl->tls.key_file)
        code = usage(ctl, "set both or neither", "KULA_CERT, KULA_KEY");
    return code == CTL_OK ? find_verb(&parse) : code;
}

static bool
is_password_option(struct bytes name)
{
    int i = find_option(name);

    return i >= 0 && rows[i].option == OPTION_PASS;
}

void
options_hide_passwords(int argc, char **argv)
{
    for (int i = argc - 1; i > 0; i--) {
        char *login = strstr(argv[i], "://"), *end = strrchr(argv[i], '@');
        char *sign = argv[i] + strcspn(argv[i], "=");

        if (is_password_option(bytes_str(argv[i - 1]))) {
            arguments_hide(argv[i], strlen(argv[i]));
        } else if (*sign == '=' && is_password_option(bytes_of(
                                       argv[i], (size_t)(sign - argv[i])))) {
            arguments_hide(sign + 1, strlen(sign + 1));
        } else if (login != NULL && end != NULL && end > login) {
            arguments_hide(login + 3, (size_t)(end - login - 3));
        }
    }
}

/* These outrank the options, which apply to both sides. */
static void
take_source_environment(struct ctl_tls *tls)
{
    if (env("KULA_SOURCE_CACERT")[0] != '\0') {
        tls->ca_file = env("KULA_SOURCE_CACERT");
        tls->ca_directory = NULL;
    }
    if (env("KULA_SOURCE_CERT")[0] != '\0') {
        tls->cert_file = tls->key_file = env("KULA_SOURCE_CERT");
        if (env("KULA_SOURCE_KEY")[0] != '\0')
            tls->key_file = env("KULA_SOURCE_KEY");
    }
    if (env("KULA_SOURCE_SNI")[0] != '\0') tls->sni = env("KULA_SOURCE_SNI");
}

bool
options_of_source(struct ctl *source, const struct ctl *ctl, const char *url)
{
    *source = (struct ctl){.verb = ctl->verb,
                           .host = "127.0.0.1",
                           .port = PORT_USUAL,
                           .timeout_ms = ctl->timeout_ms,
                           .wait_ms = ctl->wait_ms,
                           .is_wait_plain = ctl->is_wait_plain,
                           .is_source = true};
    source->tls = ctl->source_tls;
    source->tls.is_on = false; /* the URL decides */
    source->tls.first_host[0] = '\0';
    source->tls.authority = NULL;
    take_source_environment(&source->tls);
    own_env(&source->password, "KULA_SOURCE_AUTH");
    own_env(&source->sentinel_user, "KULA_SENTINEL_USER");
    own_env(&source->sentinel_password, "KULA_SENTINEL_AUTH");
    if (!options_is_address(url) || !read_address(source, url, INT32_MAX))
        return false;
    resolve_login(source);
    return true;
}

void
options_deinit(struct ctl *ctl)
{
    mem_free(ctl->words);
    mem_free(ctl->names);
    authority_free(ctl->ring_authority);
    mem_free(ctl->ring_ca_file);
    mem_free(ctl->ring_digest);
    mem_free(ctl->user);
    mem_free(ctl->password);
    mem_free(ctl->url_login);
    mem_free(ctl->sentinel_user);
    mem_free(ctl->sentinel_password);
}
