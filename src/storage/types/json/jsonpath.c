/*
 * A recursive-descent parser. Its functions return the index of a new node.
 * After an error the input is at its end, so every loop stops.
 *
 *     segment    .name | .* | ..name | ..* | [.[.]] "[" selector, ... "]"
 *     selector   string | * | index | [start]:[end][:[step]] | ?or
 *     or         and || and ...
 *     and        unary && unary ...
 *     unary      !unary | (or) | term [operator term]
 *     term       @ segment... | $ segment... | string | JSON
 */
#include "storage/types/json/jsonpath.h"

#include "base/number.h"
#include "storage/types/json/parse.h"
#include "storage/types/json/pattern.h"

enum { NODES_MAX = 4096, NESTING_MAX = 16, LITERAL_MEMORY = 8 * 1024 * 1024 };

struct parser {
    struct jsonpath *path;
    struct bytes text;
    size_t at;
    uint32_t nesting, literal_count;
    const char *error;
};

/* The children of a node, while they are being added. */
struct family {
    uint32_t parent, last;
};

static uint32_t parse_or(struct parser *parser);

static void
fail(struct parser *parser, const char *error)
{
    if (parser->error == NULL) {
        parser->error = error;
        parser->path->error_at = parser->at;
    }
    parser->at = parser->text.size;
}

/* Return 0 at the end. */
static char
peek(const struct parser *parser)
{
    return parser->at < parser->text.size ? parser->text.data[parser->at] : 0;
}

static bool
is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static bool
take(struct parser *parser, const char *token)
{
    size_t size = strlen(token);

    if (size > parser->text.size - parser->at ||
        memcmp(parser->text.data + parser->at, token, size) != 0)
        return false;
    parser->at += size;
    return true;
}

static void
skip_space(struct parser *parser)
{
    while (is_one_of(peek(parser), " \t\r\n"))
        parser->at++;
}

static bool
take_spaced(struct parser *parser, const char *token)
{
    skip_space(parser);
    if (!take(parser, token)) return false;
    skip_space(parser);
    return true;
}

static struct bytes
text_since(const struct parser *parser, size_t start)
{
    return bytes_of(parser->text.data + start, parser->at - start);
}

static uint32_t
add_node(struct parser *parser, struct jsonpath_node node)
{
    struct buf *nodes = &parser->path->nodes;
    uint32_t index = (uint32_t)(nodes->used / sizeof(node));

    if (index >= NODES_MAX) fail(parser, "it has too many parts");
    buf_must_add(nodes, &node, sizeof(node));
    return index;
}

static struct family
add_parent(struct parser *parser, enum jsonpath_kind kind)
{
    return (struct family){
        .parent = add_node(parser, (struct jsonpath_node){.kind = kind})};
}

static void
adopt(const struct parser *parser, struct family *family, uint32_t child)
{
    if (family->last == 0) {
        jsonpath_node(parser->path, family->parent)->first = child;
    } else {
        jsonpath_node(parser->path, family->last)->next = child;
    }
    family->last = child;
}

/* ---- strings and numbers ---- */

/* Let the JSON parser read the text, and return the rank of its value. */
static uint32_t
add_literal(struct parser *parser, struct bytes text)
{
    struct doc_parser json = {.memory_max = LITERAL_MEMORY};

    if (parser->error == NULL &&
        doc_parse(&json, text, &parser->path->literals) != DOC_PARSED)
        fail(parser, "invalid value");
    return parser->literal_count++;
}

/* Resolve a string's escapes as JSON does. Any other character stands for
 * itself after a backslash, but keeps it, as a regular expression needs. */
static struct bytes
unescape(struct parser *parser, struct bytes text)
{
    struct buf *strings = &parser->path->strings, json = {0};
    struct doc_value value;
    size_t i;

    buf_must_add(&json, "\"", 1);
    for (i = 0; i < text.size; i++) {
        char c = text.data[i];

        if (c == '\\' && is_one_of(text.data[i + 1], "\"\\/bfnrtu")) {
            buf_must_add(&json, text.data + i++, 2);
        } else if (c == '\\' && text.data[i + 1] == '\'') {
            continue;
        } else if (c == '\\' || c == '"' || (uint8_t)c < ' ') {
            buf_must_printf(&json, "\\u%04x", (unsigned)c);
        } else {
            buf_must_add(&json, &c, 1);
        }
    }
    buf_must_add(&json, "\"", 1);
    i = add_literal(parser, buf_bytes(&json));
    buf_deinit(&json);
    value = doc_at(&parser->path->literals, i).value;
    if (parser->error != NULL || value.kind != DOC_STRING) return text;
    /* No string grows, so the buffer never moves after this. */
    if (strings->room == 0) buf_must_reserve(strings, parser->text.size);
    buf_must_add(strings, value.text.data, value.text.size);
    return buf_rest(strings, strings->used - value.text.size);
}

/* Return what is between the quotes. */
static struct bytes
skip_string(struct parser *parser)
{
    char quote = parser->text.data[parser->at++];
    size_t start = parser->at;

    while (parser->at < parser->text.size && peek(parser) != quote)
        parser->at += peek(parser) == '\\' ? 2 : 1;
    if (parser->at >= parser->text.size) {
        parser->at = start;
        fail(parser, "unterminated string");
        return BYTES_LIT("");
    }
    return bytes_of(parser->text.data + start, parser->at++ - start);
}

static uint32_t
parse_string(struct parser *parser, enum jsonpath_kind kind)
{
    struct bytes text = skip_string(parser);

    if (memchr(text.data, '\\', text.size) != NULL)
        text = unescape(parser, text);
    return add_node(parser, (struct jsonpath_node){.kind = kind, .text = text});
}

static bool
take_integer(struct parser *parser, int64_t *value)
{
    size_t start = parser->at;

    while (is_one_of(peek(parser), "-0123456789"))
        parser->at++;
    if (parser->at == start) return false;
    if (!number_parse_int(text_since(parser, start), value))
        fail(parser, "invalid index");
    return true;
}

/* ---- segments ---- */

static uint32_t
parse_index_or_slice(struct parser *parser)
{
    struct jsonpath_node node = {.kind = JSONPATH_INDEX, .step = 1};

    node.has_start = take_integer(parser, &node.start);
    if (take_spaced(parser, ":")) {
        node.kind = JSONPATH_SLICE;
        node.has_end = take_integer(parser, &node.end);
        if (take_spaced(parser, ":")) (void)take_integer(parser, &node.step);
    } else if (!node.has_start) {
        fail(parser, "expected a selector");
    }
    return add_node(parser, node);
}

static uint32_t
parse_selector(struct parser *parser)
{
    struct family filter;

    skip_space(parser);
    if (is_one_of(peek(parser), "'\""))
        return parse_string(parser, JSONPATH_NAME);
    if (take(parser, "*")) return add_parent(parser, JSONPATH_WILDCARD).parent;
    if (!take(parser, "?")) return parse_index_or_slice(parser);
    filter = add_parent(parser, JSONPATH_FILTER);
    adopt(parser, &filter, parse_or(parser));
    return filter.parent;
}

static uint32_t
parse_name(struct parser *parser)
{
    const char *ends =
        parser->nesting > 0 ? ".[](),'\" \t\r\n=!<>&|" : ".[](),'\" \t\r\n";
    size_t start = parser->at;
    struct jsonpath_node node = {.kind = JSONPATH_NAME};

    while (peek(parser) != '\0' && !is_one_of(peek(parser), ends))
        parser->at++;
    node.text = text_since(parser, start);
    if (node.text.size == 0) fail(parser, "expected a name");
    if (bytes_equal(node.text, BYTES_LIT("*"))) node.kind = JSONPATH_WILDCARD;
    return add_node(parser, node);
}

static uint32_t
parse_segment(struct parser *parser)
{
    bool is_deep = take(parser, "..");
    struct family segment =
        add_parent(parser, is_deep ? JSONPATH_DESCENDANTS : JSONPATH_CHILDREN);

    if (!is_deep) (void)take(parser, ".");
    if (!take(parser, "[")) {
        adopt(parser, &segment, parse_name(parser));
        return segment.parent;
    }
    do {
        adopt(parser, &segment, parse_selector(parser));
    } while (take_spaced(parser, ","));
    if (!take(parser, "]")) fail(parser, "expected ']'");
    return segment.parent;
}

/* Skip blanks only if a segment follows them. */
static bool
find_segment(struct parser *parser)
{
    size_t start = parser->at;

    skip_space(parser);
    if (is_one_of(peek(parser), ".[")) return true;
    parser->at = start;
    return false;
}

static uint32_t
parse_segments(struct parser *parser, struct family query)
{
    for (size_t end = parser->at; find_segment(parser); end = parser->at) {
        parser->path->has_blanks |= parser->at > end;
        adopt(parser, &query, parse_segment(parser));
    }
    return query.parent;
}

/* ---- conditions ---- */

static uint32_t
parse_literal(struct parser *parser)
{
    struct jsonpath_node node = {.kind = JSONPATH_LITERAL};
    size_t start = parser->at, depth = 0;
    char c;

    while ((c = peek(parser)) != '\0' &&
           (depth > 0 || !is_one_of(c, "]}(), \t\r\n=!<>&|"))) {
        if (c == '"') {
            (void)skip_string(parser);
            continue;
        }
        if (c == '[' || c == '{') depth++;
        if (c == ']' || c == '}') depth--;
        parser->at++;
    }
    node.start = add_literal(parser, text_since(parser, start));
    return add_node(parser, node);
}

static uint32_t
parse_term(struct parser *parser)
{
    if (take(parser, "@"))
        return parse_segments(parser, add_parent(parser, JSONPATH_CURRENT));
    if (take(parser, "$"))
        return parse_segments(parser, add_parent(parser, JSONPATH_ROOT));
    if (is_one_of(peek(parser), "'\""))
        return parse_string(parser, JSONPATH_STRING);
    return parse_literal(parser);
}

static uint32_t
parse_comparison(struct parser *parser)
{
    /* In the order of the kinds from JSONPATH_EQUAL on. */
    static const char *const operators[] = {
        "==", "!=", "<=", ">=", "=~", "<", ">"};
    struct family test = add_parent(parser, JSONPATH_EXISTS);
    uint32_t i;

    adopt(parser, &test, parse_term(parser));
    for (i = 0; i < ARRAY_LEN(operators); i++) {
        if (!take_spaced(parser, operators[i])) continue;
        jsonpath_node(parser->path, test.parent)->kind = JSONPATH_EQUAL + i;
        adopt(parser, &test, parse_term(parser));
        break;
    }
    return test.parent;
}

static uint32_t
parse_unary(struct parser *parser)
{
    struct family negation;
    bool is_negated = false;
    uint32_t condition;

    while (take_spaced(parser, "!"))
        is_negated = !is_negated;
    if (take_spaced(parser, "(")) {
        condition = parse_or(parser);
        if (!take_spaced(parser, ")")) fail(parser, "expected ')'");
    } else {
        condition = parse_comparison(parser);
    }
    if (!is_negated) return condition;
    negation = add_parent(parser, JSONPATH_NOT);
    adopt(parser, &negation, condition);
    return negation.parent;
}

static uint32_t
parse_or(struct parser *parser)
{
    struct family any = add_parent(parser, JSONPATH_OR);

    if (++parser->nesting > NESTING_MAX)
        fail(parser, "its filters are nested too deeply");
    do {
        struct family all = add_parent(parser, JSONPATH_AND);

        adopt(parser, &any, all.parent);
        do {
            adopt(parser, &all, parse_unary(parser));
        } while (take_spaced(parser, "&&"));
    } while (take_spaced(parser, "||"));
    parser->nesting--;
    return any.parent;
}

/* ---- paths ---- */

/* "$ref" is the name of a member. */
bool
jsonpath_is_legacy(struct bytes text)
{
    struct parser parser = {.text = text, .at = 1};

    return text.size == 0 || text.data[0] != '$' ||
           (text.size > 1 && !find_segment(&parser));
}

const char *
jsonpath_parse(struct jsonpath *path, struct bytes text, struct pool *pool)
{
    struct parser parser = {.path = path, .text = text};
    struct family root;

    *path = (struct jsonpath){.is_legacy = jsonpath_is_legacy(text)};
    layout_init(&path->literals, pool, TYPE_JSON);
    root = add_parent(&parser, JSONPATH_ROOT);
    if (text.size == 0) return "it is empty";
    if (text.size > JSONPATH_BYTES_MAX) return "it is longer than 64 KiB";
    if (bytes_equal(text, BYTES_LIT("."))) return NULL;
    if (path->is_legacy) {
        adopt(&parser, &root, parse_segment(&parser));
    } else {
        parser.at = 1;
    }
    (void)parse_segments(&parser, root);
    if (parser.at < text.size) fail(&parser, "expected '.' or '['");
    return parser.error;
}

void
jsonpath_deinit(struct jsonpath *path)
{
    uint32_t i;

    for (i = 0; i < path->nodes.used / sizeof(struct jsonpath_node); i++)
        pattern_destroy(jsonpath_node(path, i)->pattern);
    buf_deinit(&path->nodes);
    buf_deinit(&path->strings);
    layout_deinit(&path->literals);
}

bool
jsonpath_is_root(const struct jsonpath *path)
{
    return jsonpath_node(path, 0)->first == 0;
}

const struct jsonpath_node *
jsonpath_take_last(struct jsonpath *path)
{
    uint32_t *link = &jsonpath_node(path, 0)->first;

    while (*link != 0) {
        struct jsonpath_node *segment = jsonpath_node(path, *link);
        const struct jsonpath_node *selector =
            jsonpath_node(path, segment->first);

        if (segment->kind != JSONPATH_CHILDREN || selector->next != 0 ||
            (selector->kind != JSONPATH_NAME &&
             selector->kind != JSONPATH_INDEX))
            break;
        if (segment->next == 0) {
            *link = 0;
            return selector;
        }
        link = &segment->next;
    }
    return NULL;
}
