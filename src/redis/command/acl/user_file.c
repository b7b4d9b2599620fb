/*
 * As in Redis, a directive's words may be quoted, and those of an ACL file are
 * taken literally.
 */
#include "redis/command/acl/user_file.h"

#include "base/memory.h"
#include "base/spelling.h"
#include "config/line.h"
#include "config/text_file.h"
#include "redis/command/acl/rules.h"

#include <stdio.h>

enum { PROBLEMS_MAX = 100, PLACE_BYTES = 300 };

struct reading {
    struct rules_options options;
    struct user_list *list;
    struct buf *problems;
    uint32_t problem_count;
    const char *place;  /* "FILE:LINE" */
    const char *oddity; /* a character of the line that misleads, or NULL */
    size_t word;        /* the bad rule's position in the line; 0: unknown */
};

static struct reading
begin(const struct settings *settings, struct user_list *list,
      struct buf *problems)
{
    return (struct reading){.options = rules_options_of(settings),
                            .list = list,
                            .problems = problems};
}

/* Anything else may be a password, or the rest of one. */
static bool
is_public(const char *rule)
{
    static const char *const keywords[] = {
        "on",          "off",       "nopass",        "allkeys",  "allchannels",
        "allcommands", "resetkeys", "resetchannels", "resetpass"};
    struct spelling spelling = spelling_of(bytes_str(rule));

    if (rule[0] == '\0' || strchr("><", rule[0]) != NULL) return false;
    spelling.distance = 2; /* allow one edit; with two, "mypass" would match */
    for (size_t i = 0; i < ARRAY_LEN(keywords); i++)
        spelling_offer(&spelling, keywords[i]);
    return strchr("+-~%&", rule[0]) != NULL || spelling.nearest != NULL;
}

static void
report(struct reading *reading, const char *rule, const char *reason)
{
    if (reading->problem_count++ >= PROBLEMS_MAX) return;
    buf_must_printf(reading->problems, "%s: ", reading->place);
    if (is_public(rule))
        buf_must_printf(reading->problems, "'%s': ", rule);
    else if (rule[0] != '\0' && reading->word > 0)
        buf_must_printf(reading->problems, "word %zu: ", reading->word);
    buf_must_printf(reading->problems, "%s", reason);
    if (reading->oddity != NULL)
        buf_must_printf(reading->problems, " (the line contains %s)",
                        reading->oddity);
    buf_must_add(reading->problems, "\n", 1);
}

static void
add_user(struct reading *reading, struct user *user)
{
    const struct user *same = user_list_find(reading->list, user->name);

    if (same == NULL && reading->list->count < USER_FILE_USERS_MAX)
        user_list_add(reading->list, user_retain(user));
    else if (same == NULL)
        report(reading, "", "too many users");
    else if (!bytes_equal(buf_bytes(&same->text), buf_bytes(&user->text)))
        report(reading, "", "Duplicate user found");
}

static void
read_words(struct reading *reading, const struct bytes *words, size_t count)
{
    const char *refusal = count >= 2 && bytes_is_nocase(words[0], "user")
                              ? rules_refuse_name(words[1])
                              : "expected 'user NAME RULE ...'";
    struct rules_error error;
    struct user *user;

    if (refusal != NULL) {
        report(reading, "", refusal);
        return;
    }
    user = rules_new_user(words[1], reading->options);
    if (rules_apply(user, words + 2, count - 2, reading->options, &error)) {
        add_user(reading, user);
    } else {
        for (reading->word = 0; count > 2; count--)
            if (bytes_equal(words[count - 1], bytes_str(error.rule)))
                reading->word = count;
        if (strcmp(error.rule, "#") == 0)
            error.reason = "a comment needs a line of its own";
        report(reading, error.rule,
               error.reason != NULL ? error.reason
                                    : "Unmatched parenthesis in a selector");
    }
    user_release(user);
}

static void
read_line(struct reading *reading, struct bytes line, bool is_quoted)
{
    size_t room = line.size / 2 + 1, i;
    struct bytes *words, rest;
    int count = 0;
    char *copy;

    reading->oddity = text_file_confusable(line);
    if (line.size > 4 * USER_TEXT_MAX) {
        report(reading, "", "the line is too long");
        return;
    }
    words = mem_must_array(NULL, room, sizeof(*words));
    copy = mem_must_text(line.data, line.size);
    if (is_quoted) {
        count = line_split(line, copy, words, (uint32_t)room);
    } else {
        for (i = 0; i < line.size; i++)
            if (copy[i] == '\t') copy[i] = ' ';
        rest = bytes_of(copy, line.size);
        while (ascii_next_word(&rest, &words[count]))
            count++;
    }
    if (count >= 0)
        read_words(reading, words, (size_t)count);
    else
        report(reading, "", "Unbalanced quotes in configuration line");
    mem_free(copy);
    mem_free(words);
}

uint32_t
user_file_read(const struct settings *settings, struct bytes text,
               struct user_list *list, struct buf *problems)
{
    struct reading reading = begin(settings, list, problems);
    char *path = settings_text(settings, SETTING_ACLFILE), place[PLACE_BYTES];
    uint32_t number = 0;

    reading.place = place;
    while (text.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&text));

        (void)snprintf(place, sizeof(place), "%.256s:%u", path, ++number);
        if (line.size > 0 && line.data[0] != '#')
            read_line(&reading, line, false);
    }
    mem_free(path);
    return reading.problem_count;
}

uint32_t
user_file_read_directives(const struct settings *settings,
                          struct user_list *list, struct buf *problems)
{
    struct reading reading = begin(settings, list, problems);
    struct bytes line;
    size_t cursor = 0;

    while (settings_next_user(settings, &cursor, &reading.place, &line))
        read_line(&reading, line, true);
    return reading.problem_count;
}
