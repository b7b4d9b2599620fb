/*
 * expression.c - parse the text of a query, by recursive descent.
 *
 * README has the grammar. Each rule returns a node, or 0 if it has only stop
 * words. A failure moves to the end of the text, which ends every loop.
 */
#include "storage/query/expression.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"
#include "storage/query/document.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { ANY_FIELD = -1 };
enum { COST_COLUMN, COST_TEXT, COST_VECTOR, COST_COUNT };

/* ---- errors and memory ---- */

static void
fail(struct expression *parser, const char *message)
{
    keywords_fail(parser->in, "%s", message);
    parser->at = parser->text.size;
}

static void
fail_about(struct expression *parser, const char *before, struct bytes name,
           const char *after)
{
    keywords_fail(parser->in, "ERR %s%.*s%s", before, KEYWORDS_SHOWN(name),
                  after);
    parser->at = parser->text.size;
}

static void
fail_syntax(struct expression *parser, const char *expected)
{
    keywords_fail(parser->in, "ERR Syntax error at offset %zu: expected %s",
                  parser->at, expected);
    parser->at = parser->text.size;
}

/* A short text can use a long parameter many times, so each use counts. */
static bool
grow(struct expression *parser, size_t size)
{
    parser->size += size;
    if (parser->size <= QUERY_BYTES_MAX) return true;
    fail(parser, "ERR the query with its parameters is longer than 16 MiB");
    return false;
}

void *
expression_allocate(struct expression *parser, size_t size)
{
    void *block = mem_try(size + 1);

    if (block != NULL &&
        buf_add(&parser->query->blocks, &block, sizeof(block)) == 0)
        return block;
    mem_free(block);
    fail(parser, KEYWORDS_NO_MEMORY);
    return NULL;
}

struct bytes
expression_keep(struct expression *parser, struct bytes bytes)
{
    char *copy =
        bytes.size > 0 ? expression_allocate(parser, bytes.size) : NULL;

    if (copy == NULL) return BYTES_LIT("");
    memcpy(copy, bytes.data, bytes.size);
    return bytes_of(copy, bytes.size);
}

/* ---- the tree ---- */

static uint32_t
add_node(struct expression *parser, struct query_node node)
{
    struct query *query = parser->query;
    uint32_t count = query->node_count;

    if (count == QUERY_NODES_MAX) {
        fail(parser, "ERR the query has too many terms");
        return 0;
    }
    if ((count & (count - 1)) == 0) {
        void *nodes = mem_try_resize(query->nodes, 2 * sizeof(node) * count);

        if (nodes == NULL) {
            fail(parser, KEYWORDS_NO_MEMORY);
            return 0;
        }
        query->nodes = nodes;
    }
    query->nodes[count] = node;
    return query->node_count++;
}

/* The children of a future AND or OR, in one list for each cost. */
struct family {
    uint32_t first[COST_COUNT], last[COST_COUNT];
};

static void
adopt(struct expression *parser, struct family *family, uint32_t child)
{
    struct query_node *nodes = parser->query->nodes;
    uint8_t cost;

    if (child == 0) return;
    cost = nodes[child].cost;
    if (family->first[cost] == 0)
        family->first[cost] = child;
    else
        nodes[family->last[cost]].next = child;
    family->last[cost] = child;
}

static uint32_t
add_parent(struct expression *parser, const struct family *family,
           enum query_kind kind)
{
    struct query_node *nodes = parser->query->nodes, parent = {.kind = kind};
    uint8_t cost;

    for (cost = COST_COUNT; cost-- > 0;) {
        if (family->first[cost] == 0) continue;
        if (parent.first == 0) parent.cost = cost;
        nodes[family->last[cost]].next = parent.first;
        parent.first = family->first[cost];
    }
    if (parent.first == 0 || nodes[parent.first].next == 0) return parent.first;
    return add_node(parser, parent);
}

static uint32_t
add_not(struct expression *parser, uint32_t child)
{
    struct query_node node = {.kind = QUERY_NOT, .first = child};

    if (child == 0) return 0;
    node.cost = parser->query->nodes[child].cost;
    return add_node(parser, node);
}

/* ---- tokens ---- */

static struct bytes
rest(const struct expression *parser)
{
    return bytes_of(parser->text.data + parser->at,
                    parser->text.size - parser->at);
}

static bool
is_at(const struct expression *parser, const char *token)
{
    return ascii_starts_with(rest(parser), token);
}

static bool
is_at_end(const struct expression *parser)
{
    return parser->at == parser->text.size;
}

static bool
accept_here(struct expression *parser, const char *token)
{
    if (!is_at(parser, token)) return false;
    parser->at += strlen(token);
    return true;
}

static void
skip_spaces(struct expression *parser)
{
    while (!is_at_end(parser) && ascii_is_space(*rest(parser).data))
        parser->at++;
}

static bool
accept(struct expression *parser, const char *token)
{
    skip_spaces(parser);
    return accept_here(parser, token);
}

static void
expect(struct expression *parser, const char *token)
{
    if (!accept(parser, token)) fail_syntax(parser, token);
}

/* Return true if a word or a parameter begins so many bytes ahead. */
static bool
is_at_term(const struct expression *parser, size_t ahead)
{
    struct bytes text = rest(parser);

    if (ahead < text.size && text.data[ahead] == '$') ahead++;
    return ahead < text.size && !words_is_separator(text.data[ahead]);
}

/* Skip all that only separates words. */
static void
skip_punctuation(struct expression *parser)
{
    while (!is_at_end(parser) && !is_at_term(parser, 0) &&
           !is_at(parser, "=>")) {
        char c = *rest(parser).data;

        if (c != '\0' && strchr("()[]{}|-@*\"%~:", c) != NULL) return;
        parser->at++;
    }
}

/* The word keeps its escapes, and may be empty. */
static struct bytes
take_word(struct expression *parser)
{
    struct bytes word = rest(parser);

    word.size = words_span(word);
    parser->at += word.size;
    return word;
}

static bool
accept_keyword(struct expression *parser, const char *keyword)
{
    size_t start = parser->at;

    skip_spaces(parser);
    if (keywords_equal(take_word(parser), keyword)) return true;
    parser->at = start;
    return false;
}

/* Take all before the first unescaped stop, without trailing spaces. */
static struct bytes
take_until(struct expression *parser, const char *stops)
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

/* Take the name after a $, and return the parameter's value. */
static struct bytes
take_parameter(struct expression *parser)
{
    struct bytes name = take_word(parser);
    const struct bytes *pair = NULL;

    if (parser->params != NULL)
        pair = bsearch(&name, parser->params, parser->param_count,
                       2 * sizeof(name), words_compare);
    if (pair == NULL) fail_about(parser, "No such parameter `", name, "`");
    return pair != NULL && grow(parser, pair[1].size) ? pair[1] : BYTES_LIT("");
}

/* A number, a name or a hint. */
static struct bytes
take_value(struct expression *parser)
{
    struct bytes value;

    if (accept(parser, "$")) return take_parameter(parser);
    value = take_until(parser, " \t\r\n,;|()[]{}@=");
    if (value.size == 0) fail_syntax(parser, "a value");
    return value;
}

static double
take_number(struct expression *parser)
{
    bool is_negated = accept(parser, "-");
    struct bytes text;
    double number = 0;

    if (!is_negated) (void)accept_here(parser, "+");
    text = take_value(parser);
    if (!number_parse_double(text, &number))
        fail_about(parser, "Syntax error: '", text, "' is not a number");
    return is_negated ? -number : number;
}

/* Take @name. After a failure the result is still some field. */
static uint32_t
take_field(struct expression *parser)
{
    struct query *query = parser->query;
    struct bytes name;
    int field;

    expect(parser, "@");
    name = take_word(parser);
    field =
        schema_find(query->schema, words_unescape(&query->words, name, false));
    if (field >= 0) return (uint32_t)field;
    fail_about(parser, "Unknown field '", name, "'");
    return 0;
}

static bool
require_type(struct expression *parser, uint32_t field, enum schema_type type)
{
    const struct schema_field *about = &parser->query->schema->fields[field];

    if (about->type == type) return true;
    if (about->type == SCHEMA_GEO)
        fail(parser, "ERR GEO queries are not supported");
    keywords_fail(parser->in, "ERR field '%.*s' is not a %s field",
                  KEYWORDS_SHOWN(about->name), schema_types[type]);
    parser->at = parser->text.size;
    return false;
}

/* ---- numbers ---- */

/* Return the next double towards `direction`, which makes a bound inclusive.
 * Beyond infinity it is NaN, with which every comparison fails. */
static double
beyond(double bound, double direction)
{
    return bound == direction ? (double)NAN : nextafter(bound, direction);
}

static double
parse_bound(struct expression *parser, double inwards)
{
    return accept(parser, "(") ? beyond(take_number(parser), inwards)
                               : take_number(parser);
}

static uint32_t
parse_bounds(struct expression *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_NUMBER, .field = field};
    bool is_exclusive;

    if (!require_type(parser, field, SCHEMA_NUMERIC)) return 0;
    skip_spaces(parser);
    is_exclusive = is_at(parser, "(");
    node.low = node.high = parse_bound(parser, HUGE_VAL);
    if (is_exclusive || !accept(parser, "]")) {
        (void)accept(parser, ",");
        node.high = parse_bound(parser, -HUGE_VAL);
        expect(parser, "]");
    }
    return add_node(parser, node);
}

static uint32_t
parse_comparison(struct expression *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_NUMBER,
                              .field = field,
                              .low = -HUGE_VAL,
                              .high = HUGE_VAL};
    bool is_negated = accept(parser, "!=");

    if (is_negated || accept(parser, "=="))
        node.low = node.high = take_number(parser);
    else if (accept(parser, "<="))
        node.high = take_number(parser);
    else if (accept(parser, ">="))
        node.low = take_number(parser);
    else if (accept(parser, "<"))
        node.high = beyond(take_number(parser), -HUGE_VAL);
    else if (accept(parser, ">"))
        node.low = beyond(take_number(parser), HUGE_VAL);
    else if (accept(parser, "|"))
        fail(parser, "ERR lists of fields are not supported");
    else
        fail_syntax(parser, "':' or a comparison");
    if (!require_type(parser, field, SCHEMA_NUMERIC)) return 0;
    return is_negated ? add_not(parser, add_node(parser, node))
                      : add_node(parser, node);
}

/* ---- vectors ---- */

static bool
accept_hint(struct expression *parser)
{
    return accept_keyword(parser, "EF_RUNTIME") ||
           accept_keyword(parser, "EPSILON") ||
           accept_keyword(parser, "HYBRID_POLICY") ||
           accept_keyword(parser, "BATCH_SIZE");
}

static void
refuse_word(struct expression *parser, const char *expected)
{
    struct bytes word = take_word(parser);

    if (word.size == 0) fail_syntax(parser, expected);
    fail_about(parser, "", word, " is not supported");
}

/* Parse =>{$name: value; ...}, if it is next. */
static void
parse_attributes(struct expression *parser, struct query_vector *target)
{
    size_t start = parser->at;

    if (!accept(parser, "=>") || !accept(parser, "{")) {
        parser->at = start;
        return;
    }
    while (accept(parser, "$")) {
        bool is_name = accept_keyword(parser, "YIELD_DISTANCE_AS");
        struct bytes value;

        if (!is_name && !accept_hint(parser)) refuse_word(parser, "a name");
        expect(parser, ":");
        value = take_value(parser);
        if (is_name) target->name = expression_keep(parser, value);
        if (!accept(parser, ";")) break;
    }
    expect(parser, "}");
}

/* Parse $blob. Return NULL after a failure. */
static struct query_vector *
parse_target(struct expression *parser, uint32_t field)
{
    struct query *query = parser->query;
    const struct schema_field *about = &query->schema->fields[field];
    struct query_vector target = {.field = field};

    if (!require_type(parser, field, SCHEMA_VECTOR)) return NULL;
    expect(parser, "$");
    target.blob = take_parameter(parser);
    if (target.blob.size != schema_vector_bytes(about))
        keywords_fail(parser->in,
                      "ERR query vector blob size (%zu) does not match index's "
                      "expected size (%zu)",
                      target.blob.size, schema_vector_bytes(about));
    if (!document_is_vector(about, target.blob))
        fail(parser, "ERR the query vector is not finite");
    if (query->vector_count == QUERY_VECTORS_MAX)
        fail(parser, "ERR a query has at most 16 vectors");
    if (keywords_have_failed(parser->in)) return NULL;
    target.blob = expression_keep(parser, target.blob);
    query->vectors[query->vector_count] = target;
    return &query->vectors[query->vector_count++];
}

static uint32_t
parse_range(struct expression *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_RANGE,
                              .field = field,
                              .vector = parser->query->vector_count,
                              .cost = COST_VECTOR};
    double radius = take_number(parser);
    struct query_vector *target = parse_target(parser, field);

    if (target == NULL) return 0;
    if (radius < 0) fail(parser, "ERR the radius must not be negative");
    target->radius = radius;
    expect(parser, "]");
    parse_attributes(parser, target);
    return add_node(parser, node);
}

static struct bytes
default_name(struct expression *parser, uint32_t field)
{
    struct bytes name = parser->query->schema->fields[field].name;
    size_t room = name.size + sizeof("___score");
    char *text = expression_allocate(parser, room);

    if (text == NULL) return BYTES_LIT("");
    (void)snprintf(text, room, "__%.*s_score", (int)name.size, name.data);
    return bytes_str(text);
}

static void
parse_knn(struct expression *parser)
{
    struct query *query = parser->query;
    struct query_vector *target;
    int64_t k = 0;

    expect(parser, "[");
    if (!accept_keyword(parser, "KNN")) fail_syntax(parser, "KNN");
    if (!number_parse_int(take_value(parser), &k) || k < 0)
        fail(parser, "ERR KNN needs a count that is not negative");
    target = parse_target(parser, take_field(parser));
    if (target == NULL) return;
    query->has_knn = true;
    query->k = k < UINT32_MAX ? (uint32_t)k : UINT32_MAX;
    target->name = default_name(parser, target->field);
    while (!keywords_have_failed(parser->in) && !accept(parser, "]")) {
        if (accept_keyword(parser, "AS"))
            target->name = expression_keep(parser, take_value(parser));
        else if (accept_hint(parser))
            (void)take_value(parser);
        else
            refuse_word(parser, "]");
    }
    parse_attributes(parser, target);
}

/* ---- tags and text ---- */

static void
refuse_wildcards(struct expression *parser)
{
    if (is_at(parser, "w'"))
        fail(parser, "ERR wildcard patterns are not supported");
}

/* Take all up to the closing quote. */
static struct bytes
take_quoted(struct expression *parser)
{
    struct bytes text = take_until(parser, "\"");

    expect(parser, "\"");
    return text;
}

static uint32_t
parse_tag(struct expression *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_TAG, .field = field};
    struct words *words = &parser->query->words;
    bool folds = !schema_has_flag(&parser->query->schema->fields[field],
                                  SCHEMA_CASESENSITIVE);
    struct bytes tag;

    node.is_open_left = accept(parser, "*");
    refuse_wildcards(parser);
    if (accept_here(parser, "$")) {
        tag = take_parameter(parser);
        if (folds) tag = words_fold(words, tag);
    } else if (accept_here(parser, "\"")) {
        tag = words_unescape(words, take_quoted(parser), folds);
    } else {
        tag = words_unescape(words, take_until(parser, "|{}*"), folds);
        if (tag.size == 0) fail_syntax(parser, "a tag");
    }
    node.is_open_right = accept_here(parser, "*");
    node.text = expression_keep(parser, tag);
    if (!node.is_open_left && !node.is_open_right)
        node.signature = words_tag_bits(node.text);
    return add_node(parser, node);
}

static uint32_t
parse_tags(struct expression *parser, uint32_t field)
{
    struct family family = {0};

    if (!require_type(parser, field, SCHEMA_TAG)) return 0;
    do {
        adopt(parser, &family, parse_tag(parser, field));
    } while (accept(parser, "|"));
    expect(parser, "}");
    return add_parent(parser, &family, QUERY_OR);
}

/* Add one of the leaves for each text field in the scope. */
static uint32_t
add_text(struct expression *parser, int scope, struct query_node unstemmed,
         struct query_node stemmed)
{
    const struct schema *schema = parser->query->schema;
    struct family family = {0};
    uint32_t i;

    if (scope != ANY_FIELD &&
        !require_type(parser, (uint32_t)scope, SCHEMA_TEXT))
        return 0;
    for (i = 0; i < schema->field_count; i++) {
        const struct schema_field *field = &schema->fields[i];
        struct query_node node =
            schema_has_flag(field, SCHEMA_NOSTEM) ? unstemmed : stemmed;

        if (field->type != SCHEMA_TEXT ||
            (scope != ANY_FIELD && scope != (int)i))
            continue;
        node.field = i;
        node.cost = COST_TEXT;
        adopt(parser, &family, add_node(parser, node));
    }
    if (family.first[COST_TEXT] == 0)
        return add_node(parser, (struct query_node){.kind = QUERY_OR});
    return add_parent(parser, &family, QUERY_OR);
}

static uint32_t
parse_word(struct expression *parser, int scope)
{
    struct query_node node = {.kind = QUERY_WORD}, stemmed;
    struct query *query = parser->query;
    struct bytes word;

    node.is_open_left = accept_here(parser, "*");
    refuse_wildcards(parser);
    word = accept_here(parser, "$")
               ? words_fold(&query->words, take_parameter(parser))
               : words_unescape(&query->words, take_word(parser), true);
    node.is_open_right = accept_here(parser, "*");
    node.text = expression_keep(parser, word);
    if (node.is_open_left || node.is_open_right)
        return add_text(parser, scope, node, node);
    /* An empty parameter must not widen the query, as a stop word does. */
    if (word.size == 0) {
        node.kind = QUERY_PHRASE;
        return add_text(parser, scope, node, node);
    }
    if (words_is_stop(query->schema, word)) {
        if (scope != ANY_FIELD)
            (void)require_type(parser, (uint32_t)scope, SCHEMA_TEXT);
        return 0;
    }
    node.signature = words_bit(word);
    stemmed = node;
    word = words_stem(&query->words, word);
    stemmed.signature = words_bit(word);
    stemmed.is_stem = !query->is_verbatim;
    if (stemmed.is_stem) stemmed.text = expression_keep(parser, word);
    return add_text(parser, scope, node, stemmed);
}

static uint32_t
parse_phrase(struct expression *parser, int scope)
{
    struct query_node node = {.kind = QUERY_PHRASE}, stemmed = node;
    struct bytes quoted = take_quoted(parser), text = quoted, word;
    struct query *query = parser->query;
    struct buf list = {0};

    while (words_next(&query->words, query->schema, &text, &word)) {
        uint32_t size = (uint32_t)word.size;

        if (buf_add(&list, &size, sizeof(size)) != 0 ||
            buf_add(&list, word.data, size) != 0)
            fail(parser, KEYWORDS_NO_MEMORY);
        node.signature |= words_bit(word);
        stemmed.signature |= words_bit(words_stem(&query->words, word));
    }
    node.text = stemmed.text = expression_keep(parser, buf_bytes(&list));
    buf_deinit(&list);
    if (node.text.size == 0 && quoted.size > 0) return 0;
    return add_text(parser, scope, node, stemmed);
}

/* ---- operators ---- */

static uint32_t parse_unary(struct expression *parser, int scope);
static uint32_t parse_union(struct expression *parser, int scope);

static uint32_t
descend(struct expression *parser, int scope,
        uint32_t (*rule)(struct expression *parser, int scope))
{
    uint32_t node;

    if (parser->depth == QUERY_DEPTH_MAX) {
        fail(parser, "ERR the query is nested more than 32 levels deep");
        return 0;
    }
    parser->depth++;
    node = rule(parser, scope);
    parser->depth--;
    return node;
}

static uint32_t
parse_field(struct expression *parser, int scope)
{
    uint32_t field = take_field(parser);

    if (!accept(parser, ":")) return parse_comparison(parser, field);
    if (accept(parser, "{")) return parse_tags(parser, field);
    if (accept(parser, "["))
        return accept_keyword(parser, "VECTOR_RANGE")
                   ? parse_range(parser, field)
                   : parse_bounds(parser, field);
    return scope == ANY_FIELD ? parse_unary(parser, (int)field)
                              : descend(parser, (int)field, parse_unary);
}

static uint32_t
parse_unary(struct expression *parser, int scope)
{
    size_t start;
    uint32_t node = 0;

    skip_punctuation(parser);
    start = parser->at;
    if (accept_keyword(parser, "ISMISSING") && accept(parser, "(")) {
        node =
            add_node(parser, (struct query_node){.kind = QUERY_MISSING,
                                                 .field = take_field(parser)});
        expect(parser, ")");
        return node;
    }
    parser->at = start;
    if (is_at_term(parser, is_at(parser, "*")))
        return parse_word(parser, scope);
    if (is_at(parser, "@")) return parse_field(parser, scope);
    if (accept(parser, "\"")) return parse_phrase(parser, scope);
    if (accept(parser, "*"))
        return add_node(parser, (struct query_node){.kind = QUERY_ALL});
    if (accept(parser, "-"))
        return add_not(parser, descend(parser, scope, parse_unary));
    if (accept(parser, "(")) {
        node = descend(parser, scope, parse_union);
        expect(parser, ")");
    } else if (is_at(parser, "%")) {
        fail(parser, "ERR fuzzy terms are not supported");
    } else if (is_at(parser, "~")) {
        fail(parser, "ERR optional terms are not supported");
    } else {
        fail_syntax(parser, "a term");
    }
    return node;
}

static uint32_t
parse_and(struct expression *parser, int scope)
{
    struct family family = {0};
    size_t end;

    do {
        adopt(parser, &family, parse_unary(parser, scope));
        skip_punctuation(parser);
    } while (!is_at_end(parser) && !is_at(parser, ")") && !is_at(parser, "|") &&
             !is_at(parser, "=>"));
    end = parser->at;
    if (accept(parser, "=>") && accept(parser, "{"))
        fail(parser,
             "ERR query attributes are not supported, except for vectors");
    else
        parser->at = end;
    return add_parent(parser, &family, QUERY_AND);
}

static uint32_t
parse_union(struct expression *parser, int scope)
{
    struct family family = {0};

    do {
        adopt(parser, &family, parse_and(parser, scope));
    } while (accept(parser, "|"));
    return add_parent(parser, &family, QUERY_OR);
}

void
expression_parse(struct expression *parser)
{
    struct query *query = parser->query;

    query->nodes = mem_must_zero(sizeof(*query->nodes));
    query->node_count = 1;
    (void)grow(parser, parser->text.size);
    skip_punctuation(parser);
    if (!is_at_end(parser)) query->root = parse_union(parser, ANY_FIELD);
    if (query->root == 0)
        query->root = add_node(parser, (struct query_node){.kind = QUERY_OR});
    if (accept(parser, "=>")) parse_knn(parser);
    skip_spaces(parser);
    if (!is_at_end(parser)) fail_syntax(parser, "the end");
    if (query->words.has_failed) fail(parser, KEYWORDS_NO_MEMORY);
}
