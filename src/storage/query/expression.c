/*
 * expression.c - parse the operators of a query, by recursive descent.
 *
 * README has the grammars. Each rule returns a node, or 0 if it has only stop
 * words.
 */
#include "storage/query/expression.h"

#include "base/memory.h"
#include "storage/query/operands.h"

typedef uint32_t parse_rule(struct parser *parser, uint32_t scope);

static parse_rule parse_item;

static bool
is_dialect_1(const struct parser *parser)
{
    return parser->query->dialect == QUERY_DIALECT_1;
}

/* Redis's dialect 1 would read this very differently from dialect 2, and from
 * what it seems to say. That counts only if the rest is dialect 1 too. */
static void
note_ambiguity(struct parser *parser, const char *what)
{
    if (is_dialect_1(parser) && parser->ambiguity == NULL)
        parser->ambiguity = what;
}

/* ---- dialect 1: a bar binds tighter than a space ---- */

static uint32_t
parse_tight_union(struct parser *parser, uint32_t scope)
{
    struct family family = {0};

    for (;;) {
        enum token next;

        operands_adopt(parser, &family, parse_item(parser, scope));
        if (tokens_peek(parser) != TOKEN_BAR) break;
        tokens_expect(parser, "|");
        next = tokens_peek(parser);
        if (parser->last != TOKEN_TAGS) continue;
        if (next >= TOKEN_WORD && next <= TOKEN_PATTERN)
            note_ambiguity(parser, "a word after tags and a bar");
        else
            tokens_need_dialect_2(parser);
    }
    return operands_add_parent(parser, &family, QUERY_OR);
}

static bool
is_filter(enum token token)
{
    return token == TOKEN_OPEN || token == TOKEN_TAGS || token == TOKEN_RANGE;
}

/* Return true if what began with `start` includes the next union. */
static bool
reaches_on(struct parser *parser, enum token start)
{
    enum token next = tokens_peek(parser);

    if (next == TOKEN_END || start == TOKEN_FIELD) return false;
    if (start == TOKEN_OPEN) return true;
    if (next == TOKEN_TILDE) return false;
    if (start == TOKEN_TILDE) return true;
    if (next == TOKEN_MINUS || next == TOKEN_PHRASE) return false;
    if (is_filter(parser->last) || is_filter(next) || next == TOKEN_FIELD)
        note_ambiguity(parser, "a minus that reaches beyond words");
    return true;
}

static uint32_t
parse_unions(struct parser *parser, uint32_t scope, enum token start)
{
    struct family family = {0};

    do {
        operands_adopt(parser, &family, parse_tight_union(parser, scope));
    } while (reaches_on(parser, start));
    return operands_add_parent(parser, &family, QUERY_AND);
}

/* Bare words in a row are one operand. */
static uint32_t
parse_run(struct parser *parser, enum token token, uint32_t scope)
{
    struct family family = {0};
    uint32_t count = 0;

    do {
        operands_adopt(parser, &family, operands_parse(parser, token, scope));
        token = tokens_peek(parser);
        count++;
    } while (token == TOKEN_WORD || (token == TOKEN_NUMBER && count == 1));
    return operands_add_parent(parser, &family, QUERY_AND);
}

/* ---- dialect 2: a space binds tighter than a bar ---- */

/* What a minus, a tilde or a field covers. */
static uint32_t
parse_covered(struct parser *parser, uint32_t scope)
{
    struct family family = {0};
    enum token next;

    do {
        operands_adopt(parser, &family, parse_item(parser, scope));
        next = tokens_peek(parser);
    } while (parser->query->dialect == QUERY_DIALECT_2 &&
             (next == TOKEN_NUMBER || next == TOKEN_PARAMETER ||
              next == TOKEN_PATTERN));
    return operands_add_parent(parser, &family, QUERY_AND);
}

static uint32_t
parse_loose_union(struct parser *parser, uint32_t scope)
{
    struct family either = {0}, both = {0};
    uint32_t bars = 0, named_fields = parser->named_fields;
    enum token next;

    do {
        operands_adopt(parser, &both, parse_item(parser, scope));
        next = tokens_peek(parser);
        if (next == TOKEN_BAR) {
            tokens_expect(parser, "|");
            operands_adopt(parser, &either,
                           operands_add_parent(parser, &both, QUERY_AND));
            both = (struct family){0};
            bars++;
        } else if (next >= TOKEN_FIELD && bars >= 2 &&
                   parser->named_fields == named_fields &&
                   parser->query->dialect == QUERY_DIALECT_2) {
            /* In Redis, `a|b|c @t:{x}` filters all three words. */
            operands_adopt(parser, &either,
                           operands_add_parent(parser, &both, QUERY_AND));
            both = (struct family){0};
            operands_adopt(parser, &both,
                           operands_add_parent(parser, &either, QUERY_OR));
            either = (struct family){0};
        }
    } while (next != TOKEN_END);
    operands_adopt(parser, &either,
                   operands_add_parent(parser, &both, QUERY_AND));
    return operands_add_parent(parser, &either, QUERY_OR);
}

/* ---- both ---- */

/* Parse what follows a parenthesis, a minus, a tilde or a field. */
static uint32_t
parse_after(struct parser *parser, uint32_t scope, enum token start)
{
    if (is_dialect_1(parser)) return parse_unions(parser, scope, start);
    return start == TOKEN_OPEN ? parse_loose_union(parser, scope)
                               : parse_covered(parser, scope);
}

static uint32_t
descend(struct parser *parser, uint32_t scope, enum token start)
{
    uint32_t node;

    if (parser->depth == QUERY_DEPTH_MAX) {
        tokens_fail(parser, "ERR the query is nested more than 32 levels deep");
        return 0;
    }
    parser->depth++;
    node = parse_after(parser, scope, start);
    parser->depth--;
    return node;
}

static uint32_t
parse_field(struct parser *parser, uint32_t scope)
{
    uint32_t field = operands_take_field(parser);

    tokens_expect(parser, ":");
    if (scope == TERMS_ANY_TEXT) return parse_after(parser, field, TOKEN_FIELD);
    if (scope != field) note_ambiguity(parser, "a field within a field");
    return descend(parser, field, TOKEN_FIELD);
}

static uint32_t
parse_item(struct parser *parser, uint32_t scope)
{
    enum token token = tokens_peek(parser);
    uint32_t node = 0;

    parser->named_fields += token >= TOKEN_FIELD;
    if (token == TOKEN_END || token == TOKEN_BAR) {
        tokens_fail_syntax(parser, "a term");
    } else if (token == TOKEN_MINUS || token == TOKEN_TILDE) {
        parser->at++;
        if (token == TOKEN_TILDE) tokens_need_level(parser, "an optional term");
        node = operands_add_above(parser, descend(parser, scope, token),
                                  token == TOKEN_MINUS ? QUERY_NOT
                                                       : QUERY_OPTIONAL);
    } else if (token == TOKEN_OPEN) {
        parser->at++;
        node = descend(parser, scope, token);
        tokens_expect(parser, ")");
        parser->last = token;
    } else if (token == TOKEN_FIELD) {
        node = parse_field(parser, scope);
    } else if (is_dialect_1(parser) &&
               (token == TOKEN_WORD || token == TOKEN_NUMBER)) {
        node = parse_run(parser, token, scope);
    } else {
        node = operands_parse(parser, token, scope);
    }
    (void)tokens_peek(parser);
    operands_parse_weight(parser, node);
    return node;
}

static void
parse_text(struct parser *parser)
{
    struct query *query = parser->query;

    query->node_count = 1;
    query->root = query->vector_count = 0;
    query->terms.used = 0;
    (void)tokens_grow(parser, parser->text.size);
    if (tokens_peek(parser) != TOKEN_END)
        query->root = parse_after(parser, TERMS_ANY_TEXT, TOKEN_OPEN);
    if (query->root == 0)
        query->root =
            operands_add_node(parser, (struct query_node){.kind = QUERY_OR});
    if (tokens_accept(parser, "=>")) operands_parse_knn(parser);
    tokens_skip_spaces(parser);
    if (!tokens_is_at_end(parser)) tokens_fail_syntax(parser, "the end");
    if (parser->ambiguity != NULL)
        tokens_fail_about(
            parser, "", bytes_str(parser->ambiguity),
            " is ambiguous in dialect 1; add parentheses or DIALECT 2");
}

void
expression_parse(struct parser *parser, const struct bytes *filters,
                 size_t filter_count)
{
    const struct parser start = *parser;
    struct query *query = parser->query;
    struct family family = {0};

    query->nodes = mem_must_zero(sizeof(*query->nodes));
    parse_text(parser);
    if (parser->needs_dialect_2) {
        *parser = start;
        parser->in->error->text[0] = '\0';
        query->dialect = QUERY_DIALECT_2;
        parse_text(parser);
    }
    operands_adopt(parser, &family, query->root);
    for (size_t i = 0; i < filter_count; i++)
        operands_adopt(parser, &family,
                       operands_parse_filter(parser, filters + 3 * i));
    query->root = operands_add_parent(parser, &family, QUERY_AND);
    if (query->words.has_failed) tokens_fail(parser, KEYWORDS_NO_MEMORY);
}
