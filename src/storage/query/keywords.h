/*
 * keywords.h - read the arguments of FT.CREATE and FT.SEARCH one by one.
 *
 * The first error stays. After it there are no more arguments, so a parser
 * needs to check only at its end.
 */
#ifndef STORAGE_QUERY_KEYWORDS_H
#define STORAGE_QUERY_KEYWORDS_H

#include "base/buf.h"
#include "storage/query/schema.h"

#define KEYWORDS_NO_MEMORY "OOM not enough memory for the search command"
/* For "%.*s". */
#define KEYWORDS_SHOWN(bytes)                                                  \
    (int)((bytes).size < 64 ? (bytes).size : 64), (bytes).data

struct keywords {
    const struct bytes *args;
    uint32_t left;
    const char *last; /* the last keyword, for errors */
    struct query_error *error;
    /* Optional: receives a schema's encoding. It never grows, and the values
     * that are taken point into it. */
    struct buf *encoding;
};

void keywords_fail(struct keywords *in, const char *format, ...)
    PRINTF_LIKE(2, 3);
/* Fail because the next argument is not supported. */
void keywords_refuse(struct keywords *in);

static inline bool
keywords_have_failed(const struct keywords *in)
{
    return in->error->text[0] != '\0';
}

/* `keyword` is in upper case; `text` may be in any. */
bool keywords_equal(struct bytes text, const char *keyword);
/* Take the next argument if it is this keyword. */
bool keywords_accept(struct keywords *in, const char *keyword);
/* The same for a list that ends with NULL. Return the place in it, or -1. */
int keywords_accept_any(struct keywords *in, const char *const *list);
/* Take the value of the last keyword, which must be in the list. */
int keywords_choice(struct keywords *in, const char *const *list);
struct bytes keywords_value(struct keywords *in);
/* Take the next argument, but encode and return `value` in its place. */
struct bytes keywords_replace(struct keywords *in, struct bytes value);
int64_t keywords_integer(struct keywords *in, int64_t least, int64_t most);
double keywords_number(struct keywords *in);
/* Take the number of arguments that follow as a list. */
uint32_t keywords_count(struct keywords *in);
/* Take LANGUAGE and its value, if they are next. */
bool keywords_accept_language(struct keywords *in);

#endif
