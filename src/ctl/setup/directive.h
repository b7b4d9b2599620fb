/*
 * directive.h - walk over the lines of a ring file, for the verbs that edit or
 * compare it.
 */
#ifndef CTL_SETUP_DIRECTIVE_H
#define CTL_SETUP_DIRECTIVE_H

#include "base/bytes.h"

enum { DIRECTIVE_WORD_ROOM = 200 };

/* A trimmed line, and its first two words. Longer ones are empty. */
struct directive {
    struct bytes line;
    char name[DIRECTIVE_WORD_ROOM], first[DIRECTIVE_WORD_ROOM];
};

/* Take the first line from `rest`. Return false if there is none. */
bool directive_next(struct bytes *rest, struct directive *out);
bool directive_is_user(const struct directive *line);
/* Return false if `text` has no line for that user. */
bool directive_find_user(struct bytes text, const char *user,
                         struct directive *out);

#endif
