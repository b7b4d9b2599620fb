/*
 * From the text of a file to settings. Every line is looked at, so that one
 * start names all the mistakes of a file, not the first alone.
 *
 * A few directives are no settings: CONFIG knows nothing of them. They are
 * told apart here.
 */
#include "config/settings.h"

#include "base/ascii.h"
#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/check.h"
#include "config/derived.h"
#include "config/inside.h"
#include "config/line.h"
#include "config/renames.h"
#include "config/table.h"
#include "config/text_file.h"

enum { SHOWN_BYTES_MAX = 120 }; /* of a bad line in a message */

static const struct {
    const char *name, *why;
} refused[] = {
    {"loadmodule-ex", "modules are not supported: remove the line"},
    {"sentinel", "remove the line; for Sentinel clients, set sentinel-port"},
};

struct loading {
    struct settings *settings;
    const char *file_name;
    uint32_t line_number; /* from 1 */
    uint32_t depth;
    settings_include *include;
    void *context;
    struct buf *problems;
    bool is_ring_file;
    char *unquoted; /* room for the longest line's words */
};

static bool
is_other_directive(struct bytes name)
{
    return settings_find(name) >= 0 || bytes_is_nocase(name, "include") ||
           bytes_is_nocase(name, "loadmodule");
}

/* Return the line's first word, up to a sign that other formats put there. */
static struct bytes
name_of(struct bytes line)
{
    size_t size = 0;

    while (size < line.size && memchr(" \t=:", line.data[size], 4) == NULL)
        size++;
    return bytes_of(line.data, size);
}

/* Messages go to logs, so they show only values that cannot be secret. */
static size_t
shown_size(struct bytes line)
{
    struct bytes name = name_of(line);
    const char *meant = settings_suggest(name);
    bool is_public = !check_is_secret(name) &&
                     (meant != NULL ? !check_is_secret(bytes_str(meant))
                                    : is_other_directive(name));
    size_t size = name.size;

    /* A character such as a no-break space can hide the end of the name. */
    for (size_t i = name.size; i > 0 && !is_public; i--) {
        if ((unsigned char)name.data[i - 1] >= 0x80) size = i - 1;
    }
    return min_u64(is_public ? line.size : size, SHOWN_BYTES_MAX);
}

/* Point out a likely cause that is easy to overlook. */
static void
add_hint(struct buf *out, struct bytes line)
{
    const char *confusable = text_file_confusable(line);

    if (confusable != NULL) {
        buf_must_printf(out, " (the line contains %s)", confusable);
    } else if (memmem(line.data, line.size, " # ", 3) != NULL ||
               memmem(line.data, line.size, "\t#", 2) != NULL) {
        buf_must_printf(out, " (a comment needs a line of its own)");
    }
}

/* In a damaged ring file any word may be a secret, unless it names a directive.
 * That includes the word with which `why` may begin. */
static uint32_t
private_problem(struct loading *load, struct bytes line, const char *why,
                const char *meant)
{
    struct bytes name = name_of(line);

    buf_must_printf(load->problems, "%s:%u: ", load->file_name,
                    load->line_number);
    if (is_other_directive(name))
        buf_must_printf(load->problems, "%.*s: ", (int)name.size, name.data);
    if (why[0] == '\'') why = "invalid value";
    buf_must_printf(load->problems, "%s", why);
    if (meant != NULL)
        buf_must_printf(load->problems, " (did you mean '%s'?)", meant);
    add_hint(load->problems, line);
    buf_must_add(load->problems, "\n", 1);
    return 1;
}

static uint32_t
problem(struct loading *load, struct bytes line, const char *why,
        const char *meant)
{
    size_t size = shown_size(line), i;
    bool is_cut = line.size > size;

    if (load->is_ring_file) return private_problem(load, line, why, meant);
    buf_must_printf(load->problems, "%s:%u: '", load->file_name,
                    load->line_number);
    for (i = 0; i < size; i++) {
        unsigned char c = (unsigned char)line.data[i];

        buf_must_printf(load->problems, "%c", c < ' ' || c == 0x7f ? '?' : c);
    }
    buf_must_printf(load->problems, "%s': %s", is_cut ? "..." : "", why);
    if (meant != NULL) {
        buf_must_printf(load->problems, " (did you mean '%s'?)", meant);
    }
    add_hint(load->problems, line);
    buf_must_add(load->problems, "\n", 1);
    return 1;
}

static uint32_t
load_include(struct loading *load, struct bytes line, const struct bytes *args,
             uint32_t count)
{
    if (count != 1)
        return problem(load, line, "wrong number of arguments", NULL);
    if (load->include == NULL) {
        return problem(load, line, "include is not possible here", NULL);
    }
    if (load->depth + 1 >= SETTINGS_DEPTH_MAX) {
        return problem(load, line,
                       "includes are nested too deeply; check for a cycle",
                       NULL);
    }
    return load->include(load->context, args[0], load->settings, load->problems,
                         load->depth + 1);
}

static uint32_t
load_ring_file(struct loading *load, struct bytes line, struct bytes path)
{
    if (load->include == NULL)
        return problem(load, line, "ring-file is not possible here", NULL);
    if (load->settings->ring_file.pem.used > 0)
        return problem(load, line, "a ring file is loaded already", NULL);
    if (path.size == 0) return 0;
    return load->include(load->context, path, load->settings, load->problems,
                         SETTINGS_RING_FILE);
}

static uint32_t
load_rename(struct loading *load, struct bytes line, const struct bytes *args,
            uint32_t count)
{
    const char *why = count == 2 ? renames_add(load->settings, args[0], args[1])
                                 : "wrong number of arguments";

    return why != NULL ? problem(load, line, why, NULL) : 0;
}

/* Recognize the files of Redis, Redis Stack and Valkey, with any version or
 * platform after the name. */
static bool
is_built_in_module(struct bytes path)
{
    static const char *const names[] = {
        "rejson",      "redisjson",    "json",          "valkeyjson",
        "valkey-json", "valkey_json",  "redisbloom",    "rebloom",
        "valkeybloom", "valkey-bloom", "valkey_bloom",  "redisearch",
        "search",      "valkeysearch", "valkey-search", "valkey_search"};
    const char *end = path.data + path.size, *file = end;

    while (file > path.data && file[-1] != '/')
        file--;
    if (end - file > 3 && memcmp(file, "lib", 3) == 0) file += 3;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        size_t size = strlen(names[i]);

        if ((size_t)(end - file) > size &&
            (file[size] == '.' || file[size] == '-') &&
            bytes_is_nocase(bytes_of(file, size), names[i]))
            return true;
    }
    return false;
}

static uint32_t
load_module(struct loading *load, struct bytes line, const struct bytes *args,
            uint32_t count)
{
    if (count == 0)
        return problem(load, line, "wrong number of arguments", NULL);
    if (!is_built_in_module(args[0]))
        return problem(load, line,
                       "modules are not supported, and only JSON, Bloom "
                       "filters and search are built in: remove the line",
                       NULL);
    if (count > 1)
        log_line(LOG_LEVEL_WARNING,
                 "%s:%u: the module is built in; its arguments are ignored",
                 load->file_name, load->line_number);
    return 0;
}

/* Redis's CONFIG REWRITE adds "user default on nopass ~* &* +@all" to a file.
 * Before 6.2 it lacks "&*", and still allows all channels. */
static bool
is_unrestricted_user(const struct bytes *words, int count)
{
    static const char *const rules[] = {
        "on", "nopass", "~*", "+@all", "&*", "sanitize-payload", "alldbs"};
    const uint32_t required = 0xf; /* the first four */
    uint32_t seen = 0;
    int i;

    if (count < 2 || !bytes_is_nocase(words[0], "user") ||
        !bytes_equal(words[1], BYTES_LIT("default")))
        return false;
    for (i = 2; i < count; i++) {
        size_t rule = 0;

        while (!bytes_is_nocase(words[i], rules[rule])) {
            if (++rule == ARRAY_LEN(rules)) return false;
        }
        seen |= 1u << rule;
    }
    return (seen & required) == required;
}

static bool
is_user(struct bytes line)
{
    return line.size > 4 && bytes_is_nocase(bytes_of(line.data, 4), "user") &&
           (line.data[4] == ' ' || line.data[4] == '\t');
}

/* The line may hold a password, so no message shows it. */
static uint32_t
load_user(struct loading *load, struct bytes line)
{
    struct buf *users = &load->settings->users;

    if (memchr(line.data, '\0', line.size) != NULL)
        return problem(load, BYTES_LIT("user"), "the line has a zero byte",
                       NULL);
    buf_must_printf(users, "%s:%u", load->file_name, load->line_number);
    buf_must_add(users, "", 1);
    buf_must_add(users, line.data, line.size);
    buf_must_add(users, "", 1);
    return 0;
}

bool
settings_next_user(const struct settings *settings, size_t *cursor,
                   const char **place, struct bytes *line)
{
    if (*cursor == settings->users.used) return false;
    *place = settings->users.data + *cursor;
    *line = bytes_str(*place + strlen(*place) + 1);
    *cursor += strlen(*place) + line->size + 2;
    return true;
}

/* Quotes that no shell removed, as in ["--save", "''"] in a container spec. */
static bool
is_empty_quotes(struct bytes word)
{
    return bytes_equal(word, BYTES_LIT("\"\"")) ||
           bytes_equal(word, BYTES_LIT("''"));
}

static uint32_t
load_unknown(struct loading *load, struct bytes line, struct bytes name)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(refused); i++) {
        if (bytes_is_nocase(name, refused[i].name)) {
            return problem(load, line, refused[i].why, NULL);
        }
    }
    if (settings_int(load->settings, SETTING_UNKNOWN_DIRECTIVE) ==
        UNKNOWN_STOP) {
        struct bytes known = name_of(name);

        if (bytes_is_nocase(known, "config") || bytes_is_nocase(known, "conf"))
            return problem(
                load, line,
                "name a file without an option, before the directives", NULL);
        if (known.size < name.size && settings_find(known) >= 0)
            return problem(load, line,
                           "write a space after the name, not '=' or ':'",
                           NULL);
        return problem(load, line, "unknown directive",
                       settings_suggest(known));
    }
    log_line(LOG_LEVEL_WARNING, "%s:%u: unknown directive, ignored",
             load->file_name, load->line_number);
    return 0;
}

/* A single value may start with '#'. So may a key prefix, a user's name and a
 * password hash. */
struct bytes
settings_strip_comment(struct bytes line, char *scratch)
{
    int id = settings_find(name_of(line));
    enum setting_kind kind =
        id >= 0 ? table_row((enum setting)id)->kind : KIND_TEXT;
    struct bytes rest;

    if (is_user(line) || id == SETTING_PREFIX_POLICY)
        return line_before_comment(line, scratch, 2, true);
    if (!table_takes_words(kind)) return line;
    rest = line_before_comment(line, scratch, 1, false);
    /* A comment in place of these values is no error. */
    if ((kind == KIND_OTHER || id == SETTING_ADMIN_BIND) &&
        rest.size < line.size && rest.size == name_of(line).size)
        rest.size = 0;
    return rest;
}

/* Where lines add up, the command line removes nothing. */
static bool
has_kept(enum setting id, const struct value *before, const struct value *now)
{
    enum setting_kind kind = table_row(id)->kind;

    if (kind == KIND_SAVE || kind == KIND_SEEDS || kind == KIND_POLICY_RULES)
        return now->text[0] != '\0';
    return kind == KIND_OUTPUT_LIMITS || value_equal(id, before, now);
}

static bool
load_setting(struct loading *load, enum setting id, const struct bytes *args,
             uint32_t count, char why[SETTING_WHY_BYTES])
{
    struct entry *entry = &load->settings->entries[id];
    struct value before, now;
    bool is_set;

    settings_value(load->settings, id, &before);
    is_set = settings_set(load->settings, id, args, count, why) == ERR_OK;
    settings_value(load->settings, id, &now);
    if (strcmp(load->file_name, "command line") != 0) {
        entry->is_from_file = !settings_is_default(load->settings, id);
    } else if (entry->is_from_file && !has_kept(id, &before, &now)) {
        entry->is_overridden = true;
    }
    value_deinit(&before);
    value_deinit(&now);
    return is_set;
}

bool
settings_is_overridden(const struct settings *settings, enum setting id)
{
    return settings->entries[id].is_overridden;
}

static uint32_t
load_line(struct loading *load, struct bytes text)
{
    struct bytes line = settings_strip_comment(text, load->unquoted);
    struct bytes words[LINE_WORDS_MAX];
    char why[SETTING_WHY_BYTES];
    int count, id;

    if (line.size < text.size && load->file_name[0] != '\0')
        log_line(LOG_LEVEL_WARNING,
                 "%s:%u: ignoring '#' and the rest of the line; a comment "
                 "needs a line of its own",
                 load->file_name, load->line_number);
    if (line.size == 0 || line.data[0] == '#') return 0;
    count = line_split(line, load->unquoted, words, LINE_WORDS_MAX);
    if (is_unrestricted_user(words, count))
        return load_user(load, BYTES_LIT("user default on nopass ~* &* +@all"));
    if (is_user(line)) return load_user(load, line);
    if (count == LINE_UNBALANCED) {
        return problem(load, line, "Unbalanced quotes in configuration line",
                       NULL);
    }
    if (count == LINE_TOO_LONG) {
        return problem(load, line, "too many words", NULL);
    }
    ASSERT(count > 0);
    if (bytes_is_nocase(words[0], "include")) {
        return load_include(load, line, words + 1, (uint32_t)count - 1);
    }
    if (bytes_is_nocase(words[0], "rename-command"))
        return load_rename(load, line, words + 1, (uint32_t)count - 1);
    if (bytes_is_nocase(words[0], "loadmodule"))
        return load_module(load, line, words + 1, (uint32_t)count - 1);
    id = settings_find(words[0]);
    if (id < 0) return load_unknown(load, line, words[0]);
    if (id == SETTING_SAVE && count == 2 && is_empty_quotes(words[1]))
        words[1].size = 0;
    if (!load_setting(load, (enum setting)id, words + 1, (uint32_t)count - 1,
                      why)) {
        return problem(load, line, why, NULL);
    }
    if (load->is_ring_file)
        load->settings->entries[id].is_from_ring_file = true;
    if (id == SETTING_RING_FILE) return load_ring_file(load, line, words[1]);
    if (count == 2 && load->file_name[0] != '\0' &&
        line_before_comment(line, load->unquoted, 1, false).size < line.size)
        log_line(LOG_LEVEL_WARNING,
                 "%s:%u: the text from '#' on is the value of %s, not a "
                 "comment; quote it if that is intended",
                 load->file_name, load->line_number,
                 settings_name((enum setting)id));
    if (text_file_confusable(line) != NULL) {
        log_line(LOG_LEVEL_WARNING, "%s:%u: the value of %s contains %s",
                 load->file_name, load->line_number,
                 settings_name((enum setting)id), text_file_confusable(line));
    }
    return 0;
}

static uint32_t
load_lines(struct loading *load, struct bytes text)
{
    uint32_t count = 0;

    load->unquoted = mem_must(text.size + 1);
    while (text.size > 0) {
        load->line_number++;
        count += load_line(load, text_file_trim(text_file_next_line(&text)));
    }
    mem_free(load->unquoted);
    return count;
}

/* Its lines would be quoted as unknown directives. */
static bool
has_private_key(struct bytes text)
{
    while (text.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&text));

        if (ascii_starts_with(line, "-----") &&
            memmem(line.data, line.size, "PRIVATE KEY", 11) != NULL)
            return true;
    }
    return false;
}

uint32_t
settings_load(struct settings *settings, const char *file_name,
              struct bytes text, uint32_t depth, settings_include *include,
              void *context, struct buf *problems)
{
    struct loading load = {
        .settings = settings,
        .file_name = file_name,
        .depth = depth,
        .include = include,
        .context = context,
        .problems = problems,
    };

    ASSERT(depth < SETTINGS_DEPTH_MAX);
    if (text_file_is_wide(text)) {
        buf_must_printf(
            problems,
            "%s: the file is encoded as UTF-16 or UTF-32; save it as UTF-8\n",
            file_name);
        return 1;
    }
    if (has_private_key(text)) {
        buf_must_printf(problems,
                        "%s: the file contains a private key; if it is a ring "
                        "file, load it with ring-file\n",
                        file_name);
        return 1;
    }
    return load_lines(&load, text);
}

uint32_t
settings_load_private(struct settings *settings, const char *file_name,
                      struct bytes text, struct buf *problems)
{
    struct loading load = {.settings = settings,
                           .file_name = file_name,
                           .problems = problems,
                           .is_ring_file = true};

    return load_lines(&load, text);
}
