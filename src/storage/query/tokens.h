/*
 * tokens.h - read the text of a query piece by piece, for its parser.
 *
 * A failure moves to the end of the text, which ends every loop.
 */
#ifndef STORAGE_QUERY_TOKENS_H
#define STORAGE_QUERY_TOKENS_H

#include "storage/query/keywords.h"
#include "storage/query/query.h"

enum token {
    TOKEN_END, /* of the text or of a group */
    TOKEN_BAR,
    TOKEN_MINUS,
    TOKEN_TILDE,
    TOKEN_OPEN,
    TOKEN_ALL,
    TOKEN_PHRASE,
    TOKEN_PARAMETER,
    TOKEN_WORD,
    TOKEN_STOP_WORD,
    TOKEN_NUMBER,
    TOKEN_PATTERN,
    /* These name a field. */
    TOKEN_FIELD, /* @name: before text */
    TOKEN_TAGS,
    TOKEN_RANGE,
    TOKEN_COMPARISON,
    TOKEN_MISSING,
};

struct parser {
    struct query *query;
    struct keywords *in; /* receives the errors */
    struct bytes text;
    struct bytes *params; /* names and values in turn, sorted by name */
    uint32_t param_count; /* of pairs */
    size_t size;          /* of the text and the values put into it so far */
    size_t at;
    const char *peeked_at;
    enum token peeked, last; /* `last` began the last operand without parts */
    uint32_t depth, operands, named_fields;
    bool needs_dialect_2;
    const char *ambiguity; /* the first that dialect 1 has met */
};

void tokens_fail(struct parser *parser, const char *message);
void tokens_fail_about(struct parser *parser, const char *before,
                       struct bytes name, const char *after);
void tokens_fail_syntax(struct parser *parser, const char *expected);
/* Fail below feature level 13. */
void tokens_need_level(struct parser *parser, const char *feature);
/* Dialect 1 lacks what comes next. End it, so that the text is parsed again. */
void tokens_need_dialect_2(struct parser *parser);

/* Count more bytes of text. Return false if there are too many. */
bool tokens_grow(struct parser *parser, size_t size);
/* Return memory that the query owns. After a failure it is NULL. */
void *tokens_allocate(struct parser *parser, size_t size);
/* Return a copy that the query owns. After a failure it is empty. */
struct bytes tokens_keep(struct parser *parser, struct bytes bytes);

/* Skip punctuation, and say what follows. */
enum token tokens_peek(struct parser *parser);
bool tokens_is_at(const struct parser *parser, const char *token);
bool tokens_is_at_end(const struct parser *parser);
void tokens_skip_spaces(struct parser *parser);
/* Take the token if it is next. All but the first skip spaces before it. */
bool tokens_accept_here(struct parser *parser, const char *token);
bool tokens_accept(struct parser *parser, const char *token);
bool tokens_accept_keyword(struct parser *parser, const char *keyword);
void tokens_expect(struct parser *parser, const char *token);

/* The word keeps its escapes, and may be empty. */
struct bytes tokens_take_word(struct parser *parser);
/* Take all before the first unescaped stop, without trailing spaces. */
struct bytes tokens_take_until(struct parser *parser, const char *stops);
/* Take the name after a $, and return the parameter's value. */
struct bytes tokens_take_parameter(struct parser *parser);
/* A number, a name or a hint. */
struct bytes tokens_take_value(struct parser *parser);
double tokens_take_number(struct parser *parser);

#endif
