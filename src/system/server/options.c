#include "system/server/options.h"

#include "base/memory.h"
#include "config/check.h"
#include "config/settings.h"
#include "system/os/process/arguments.h"

#include <string.h>

static bool
is_one_of(const char *arg, const char *a, const char *b)
{
    return !strcmp(arg, a) || (b != NULL && !strcmp(arg, b));
}

/* The arguments that are no directives but tasks. */
static bool
take_task(struct options *options, const char *arg)
{
    if (is_one_of(arg, "--check-config", NULL)) {
        options->task = OPTIONS_CHECK;
    } else if (is_one_of(arg, "--version", "-v")) {
        options->task = OPTIONS_VERSION;
    } else if (is_one_of(arg, "--help", "-h")) {
        options->task = OPTIONS_HELP;
    } else {
        return false;
    }
    return true;
}

/* As in Redis, a final "-" is standard input, unless it is the only value of
 * the directive before it. */
static bool
is_final_stdin(int argc, char **argv, int at)
{
    const char *before = argv[at - 1];

    return at == argc - 1 && strcmp(argv[at], "-") == 0 &&
           (strncmp(before, "--", 2) != 0 ||
            settings_find(bytes_str(before + 2)) < 0);
}

void
options_parse(struct options *options, int argc, char **argv)
{
    size_t room = (size_t)(argc > 0 ? argc : 1) * sizeof(char *);
    bool in_files = true;
    int i;

    memset(options, 0, sizeof(*options));
    options->files = mem_must(room);
    options->directives = mem_must(room);
    for (i = 1; i < argc; i++) {
        bool is_long = !strncmp(argv[i], "--", 2);

        /* -v could be a directive's value: after the first directive only the
         * long names are tasks. */
        if ((in_files || is_long) && take_task(options, argv[i])) continue;
        if (is_long) in_files = false;
        if (in_files || is_final_stdin(argc, argv, i)) {
            options->files[options->file_count++] = argv[i];
        } else {
            options->directives[options->directive_count++] = argv[i];
        }
    }
}

void
options_deinit(struct options *options)
{
    mem_free(options->files);
    mem_free(options->directives);
}

/* config/arguments.c lists the forms that a directive can have. */
void
options_hide_secrets(int argc, char **argv)
{
    bool is_secret = false, needs_value = false;

    for (int i = 1; i < argc; i++) {
        char *value = argv[i];

        if (!needs_value && !strncmp(value, "--", 2) && value[2] != '\0') {
            char *name = value + strspn(value, "- \t");
            size_t size = strcspn(name, " \t\r\n=");

            is_secret = check_is_secret(bytes_of(name, size));
            value = name + size + strspn(name + size, " \t\r\n=");
            needs_value = is_secret && *value == '\0';
        } else {
            needs_value = false;
        }
        if (is_secret) arguments_hide(value, strlen(value));
    }
}

const char *
options_help(void)
{
    return "Usage: kula-server [FILE ...] [--DIRECTIVE VALUE ...]\n"
           "\n"
           "Serves the Redis protocol. FILE is in redis.conf syntax, - is\n"
           "standard input; directives on the command line override files.\n"
           "Without a file the defaults apply. --DIRECTIVE=VALUE works too.\n"
           "kula.conf(5) lists the directives.\n"
           "\n"
           "  -h, --help      show this help\n"
           "  -v, --version   show the version\n"
           "  --check-config  check the configuration and exit\n"
           "\n"
           "Signals: TERM and INT stop the server (a second INT forces it);\n"
           "HUP reloads the configuration; USR1 reopens the log file.\n"
           "\n"
           "Exit codes: 0 clean shutdown; 1 startup or shutdown failed\n"
           "(the log says why); 2 invalid usage or configuration.\n"
           "\n"
           "Examples:\n"
           "  kula-server /etc/kula/kula.conf\n"
           "  kula-server --port 7000 --maxmemory 1gb\n"
           "  echo 'port 7000' | kula-server - --loglevel verbose\n"
           "\n"
           "A ring of three nodes on this machine (first-ring.md in the\n"
           "manual continues from here):\n"
           "  mkdir n1 n2 n3\n"
           "  kula-server --port 6379 --dir n1 "
           "--ring-seeds 127.0.0.1:16379 >n1/log &\n"
           "  kula-server --port 6380 --dir n2 "
           "--ring-seeds 127.0.0.1:16379 >n2/log &\n"
           "  kula-server --port 6381 --dir n3 "
           "--ring-seeds 127.0.0.1:16379 >n3/log &\n"
           "  kula-ctl status --wait --nodes 3\n";
}
