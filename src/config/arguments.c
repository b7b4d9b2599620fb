/*
 * Turn command-line arguments into configuration lines, as redis-server does.
 *
 *   --save 60 100            a name, then one argument per value
 *   --port=7000              the first value can follow an equals sign
 *   "--save 60 100"          one argument, split like a line of a file
 *   --requirepass --word     the first value may start with two dashes
 *   --save --port 7000       except after --save, which alone means save ""
 */
#include "config/settings.h"

#include "base/err.h"
#include "base/memory.h"
#include "config/line.h"

static bool
is_option(const char *arg)
{
    return strncmp(arg, "--", 2) == 0 && arg[2] != '\0';
}

/* Requote the words, so that a line break cannot start another directive. */
static void
add_option(struct bytes option, struct buf *lines)
{
    struct bytes words[LINE_WORDS_MAX];
    char *unquoted = mem_must(option.size + 1);
    int count = line_split(option, unquoted, words, LINE_WORDS_MAX), i;
    size_t at;

    for (i = 0; i < count; i++) {
        if (i > 0) buf_must_add(lines, " ", 1);
        line_quote(lines, words[i]);
    }
    /* Pass malformed text on as one line; the loader reports it. */
    for (at = 0; count < 0 && at < option.size; at++) {
        const char *c = &option.data[at];

        buf_must_add(lines, *c == '\n' || *c == '\r' ? " " : c, 1);
    }
    mem_free(unquoted);
}

static void
add_value(const char *value, struct buf *lines)
{
    buf_must_add(lines, " ", 1);
    line_quote(lines, bytes_str(value));
}

int
settings_from_arguments(const char *const *args, uint32_t count,
                        struct buf *lines)
{
    uint32_t at = 0;

    if (count > 0 && !is_option(args[0])) return ERR_SYNTAX;
    while (at < count) {
        struct bytes option = line_trim(bytes_str(args[at++] + 2));
        size_t name_size = strcspn(option.data, " \t\r\n=");
        bool has_value = name_size > 0 && option.data[name_size] == '=';
        int id = settings_find(option);

        add_option(has_value ? bytes_of(option.data, name_size) : option,
                   lines);
        if (has_value) {
            add_value(option.data + name_size + 1, lines);
        } else if (id == SETTING_SAVE && (at == count || is_option(args[at]))) {
            add_value("", lines);
        } else if (id >= 0 && at < count) {
            add_value(args[at++], lines);
        }
        while (at < count && !is_option(args[at]))
            add_value(args[at++], lines);
        buf_must_add(lines, "\n", 1);
    }
    return ERR_OK;
}
