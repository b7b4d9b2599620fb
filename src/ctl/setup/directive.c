#include "ctl/setup/directive.h"

#include "base/memory.h"
#include "config/line.h"
#include "config/text_file.h"

bool
directive_next(struct bytes *rest, struct directive *out)
{
    char *fields[] = {out->name, out->first}, *scratch;
    struct bytes words[2] = {0};

    if (rest->size == 0) return false;
    *out =
        (struct directive){.line = text_file_trim(text_file_next_line(rest))};
    scratch = mem_must(out->line.size + 1);
    /* It fills `words` even if the line has more. */
    (void)line_split(out->line, scratch, words, ARRAY_LEN(words));
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (words[i].size > 0 && words[i].size < DIRECTIVE_WORD_ROOM)
            memcpy(fields[i], words[i].data, words[i].size);
    }
    mem_free(scratch);
    return true;
}

bool
directive_is_user(const struct directive *line)
{
    return strcasecmp(line->name, "user") == 0;
}

bool
directive_find_user(struct bytes text, const char *user, struct directive *out)
{
    while (directive_next(&text, out)) {
        if (directive_is_user(out) && strcmp(out->first, user) == 0)
            return true;
    }
    return false;
}
