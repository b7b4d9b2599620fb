/*
 * tokens.c - read the text of a query, and keep its parser's errors and memory.
 */
#include "storage/query/tokens.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

/* ---- errors and memory ---- */

void
tokens_fail(struct parser *parser, const char *message)
{
    keywords_fail(parser->in, "%s", message);
    parser->at = parser->text.size;
}

void
tokens_fail_about(struct parser *parser, const char *before, struct bytes name,
                  const char *after)
{
    keywords_fail(parser->in, "ERR %s%.*s%s", before, KEYWORDS_SHOWN(name),
                  after);
    parser->at = parser->text.size;
}

void
tokens_fail_syntax(struct parser *parser, const char *expected)
{
    keywords_fail(parser->in, "ERR Syntax error at offset %zu: expected %s",
                  parser->at, expected);
    parser->at = parser->text.size;
}

void
tokens_need_level(struct parser *parser, const char *feature)
{
    if (parser->query->dialect == QUERY_LEVEL_12)
        tokens_fail_about(parser, "", bytes_str(feature),
                          " needs a higher feature level; upgrade all nodes, "
                          "then run kula-ctl upgrade finalize");
}

void
tokens_need_dialect_2(struct parser *parser)
{
    if (parser->query->dialect != QUERY_DIALECT_1 ||
        keywords_have_failed(parser->in))
        return;
    parser->needs_dialect_2 = true;
    tokens_fail(parser, "ERR this needs DIALECT 2");
}

/* A short text can use a long parameter many times, so each use counts. */
bool
tokens_grow(struct parser *parser, size_t size)
{
    parser->size += size;
    if (parser->size <= QUERY_BYTES_MAX) return true;
    tokens_fail(parser,
                "ERR the query with its parameters is longer than 16 MiB");
    return false;
}

void *
tokens_allocate(struct parser *parser, size_t size)
{
    void *block = mem_try(size + 1);

    parser->query->bytes += size + 4 * sizeof(block);
    if (block != NULL &&
        buf_add(&parser->query->blocks, &block, sizeof(block)) == 0)
        return block;
    mem_free(block);
    tokens_fail(parser, KEYWORDS_NO_MEMORY);
    return NULL;
}

struct bytes
tokens_keep(struct parser *parser, struct bytes bytes)
{
    char *copy = bytes.size > 0 ? tokens_allocate(parser, bytes.size) : NULL;

    if (copy == NULL) return BYTES_LIT("");
    memcpy(copy, bytes.data, bytes.size);
    return bytes_of(copy, bytes.size);
}

/* ---- tokens ---- */

static struct bytes
rest(const struct parser *parser)
{
    return bytes_of(parser->text.data + parser->at,
                    parser->text.size - parser->at);
}

bool
tokens_is_at(const struct parser *parser, const char *token)
{
    return ascii_starts_with(rest(parser), token);
}

bool
tokens_is_at_end(const struct parser *parser)
{
    return parser->at == parser->text.size;
}

bool
tokens_accept_here(struct parser *parser, const char *token)
{
    if (!tokens_is_at(parser, token)) return false;
    parser->at += strlen(token);
    return true;
}

void
tokens_skip_spaces(struct parser *parser)
{
    while (!tokens_is_at_end(parser) && ascii_is_space(*rest(parser).data))
        parser->at++;
}

bool
tokens_accept(struct parser *parser, const char *token)
{
    tokens_skip_spaces(parser);
    return tokens_accept_here(parser, token);
}

void
tokens_expect(struct parser *parser, const char *token)
{
    if (!tokens_accept(parser, token)) tokens_fail_syntax(parser, token);
}

/* Return true if a word or a parameter is next. */
static bool
is_at_term(const struct parser *parser)
{
    struct bytes text = rest(parser);
    size_t at = text.size > 0 && text.data[0] == '$';

    return at < text.size && !words_is_separator(text.data[at]);
}

struct bytes
tokens_take_word(struct parser *parser)
{
    struct bytes word = rest(parser);

    word.size = words_span(word);
    parser->at += word.size;
    return word;
}

bool
tokens_accept_keyword(struct parser *parser, const char *keyword)
{
    size_t start = parser->at;

    tokens_skip_spaces(parser);
    if (keywords_equal(tokens_take_word(parser), keyword)) return true;
    parser->at = start;
    return false;
}

struct bytes
tokens_take_until(struct parser *parser, const char *stops)
{
    struct bytes text = rest(parser);
    size_t at = 0, size = 0;

    while (at < text.size) {
        char c = text.data[at];

        if (c != '\0' && strchr(stops, c) != NULL) break;
        at += c == '\\' && at + 1 < text.size ? 2 : 1;
        if (!ascii_is_space(c)) size = at;
    }
    parser->at += at;
    return bytes_of(text.data, size);
}

struct bytes
tokens_take_parameter(struct parser *parser)
{
    struct bytes name = tokens_take_word(parser);
    const struct bytes *pair = NULL;

    tokens_need_dialect_2(parser);
    if (parser->params != NULL)
        pair = bsearch(&name, parser->params, parser->param_count,
                       2 * sizeof(name), words_compare);
    if (pair == NULL)
        tokens_fail_about(parser, "No such parameter `", name, "`");
    return pair != NULL && tokens_grow(parser, pair[1].size) ? pair[1]
                                                             : BYTES_LIT("");
}

struct bytes
tokens_take_value(struct parser *parser)
{
    struct bytes value;

    if (tokens_accept(parser, "$")) return tokens_take_parameter(parser);
    value = tokens_take_until(parser, " \t\r\n,;|()[]{}@=");
    if (value.size == 0) tokens_fail_syntax(parser, "a value");
    return value;
}

double
tokens_take_number(struct parser *parser)
{
    bool is_negated = tokens_accept(parser, "-");
    struct bytes text;
    double number = 0;

    if (!is_negated) (void)tokens_accept_here(parser, "+");
    text = tokens_take_value(parser);
    if (!number_parse_double(text, &number))
        tokens_fail_about(parser, "Syntax error: '", text, "' is not a number");
    return is_negated ? -number : number;
}

/* ---- looking ahead ---- */

/* Dialect 2 has phrases in single quotes. Otherwise they separate words. */
static bool
is_at_single_quotes(const struct parser *parser)
{
    struct bytes text = rest(parser);

    return parser->query->dialect == QUERY_DIALECT_2 && text.size > 2 &&
           text.data[0] == '\'' && text.data[1] != '\'' &&
           memchr(text.data + 1, '\'', text.size - 1) != NULL;
}

/* Skip all that only separates words. */
static void
skip_punctuation(struct parser *parser)
{
    while (!tokens_is_at_end(parser) && !is_at_term(parser) &&
           !tokens_is_at(parser, "=>") && !is_at_single_quotes(parser)) {
        char c = *rest(parser).data;

        if (c != '\0' && strchr("()[]{}|-@*\"%~:", c) != NULL) return;
        parser->at++;
    }
}

static bool
is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static enum token
take_field_token(struct parser *parser)
{
    (void)tokens_take_word(parser);
    if (!tokens_accept(parser, ":")) return TOKEN_COMPARISON;
    if (tokens_accept(parser, "{")) return TOKEN_TAGS;
    return tokens_accept(parser, "[") ? TOKEN_RANGE : TOKEN_FIELD;
}

/* What is no token counts as a word, whose parser then fails. */
static enum token
take_word_token(struct parser *parser)
{
    struct query *query = parser->query;
    struct bytes word = tokens_take_word(parser);
    size_t digits = 0;

    if (word.size == 0) return TOKEN_WORD;
    if (tokens_is_at(parser, "*")) return TOKEN_PATTERN;
    if (keywords_equal(word, "ISMISSING") && tokens_accept(parser, "("))
        return TOKEN_MISSING;
    if (words_is_stop(query->schema, words_unescape(&query->words, word, true)))
        return TOKEN_STOP_WORD;
    while (digits < word.size && is_digit(word.data[digits]))
        digits++;
    return digits == word.size ? TOKEN_NUMBER : TOKEN_WORD;
}

static enum token
take_token(struct parser *parser)
{
    if (tokens_is_at_end(parser) || tokens_is_at(parser, "=>"))
        return TOKEN_END;
    switch (parser->text.data[parser->at++]) {
    case ')': return TOKEN_END;
    case '|': return TOKEN_BAR;
    case '~': return TOKEN_TILDE;
    case '(': return TOKEN_OPEN;
    case '"':
    case '\'': return TOKEN_PHRASE;
    case '$': return TOKEN_PARAMETER;
    case '%': return TOKEN_PATTERN;
    case '*': return is_at_term(parser) ? TOKEN_PATTERN : TOKEN_ALL;
    case '@': return take_field_token(parser);
    case '-':
        return parser->query->dialect != QUERY_LEVEL_12 &&
                       !tokens_is_at_end(parser) && is_digit(*rest(parser).data)
                   ? TOKEN_NUMBER
                   : TOKEN_MINUS;
    default: parser->at--; return take_word_token(parser);
    }
}

enum token
tokens_peek(struct parser *parser)
{
    size_t start;

    if (rest(parser).data == parser->peeked_at) return parser->peeked;
    skip_punctuation(parser);
    start = parser->at;
    parser->peeked = take_token(parser);
    parser->at = start;
    parser->peeked_at = rest(parser).data;
    return parser->peeked;
}
