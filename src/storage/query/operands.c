/*
 * operands.c - parse numbers, points, vectors, tags and text into leaves.
 */
#include "storage/query/operands.h"

#include "base/memory.h"
#include "base/number.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { EDITS_MAX = 3 };

/* ---- the tree ---- */

uint32_t
operands_add_node(struct parser *parser, struct query_node node)
{
    struct query *query = parser->query;
    uint32_t count = query->node_count;

    if (count == QUERY_NODES_MAX) {
        tokens_fail(parser, "ERR the query has too many terms");
        return 0;
    }
    if ((count & (count - 1)) == 0) {
        void *nodes = mem_try_resize(query->nodes, 2 * sizeof(node) * count);

        if (nodes == NULL) {
            tokens_fail(parser, KEYWORDS_NO_MEMORY);
            return 0;
        }
        query->nodes = nodes;
    }
    node.weight = 1;
    query->nodes[count] = node;
    return query->node_count++;
}

void
operands_adopt(struct parser *parser, struct family *family, uint32_t child)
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

uint32_t
operands_add_parent(struct parser *parser, const struct family *family,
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
    return operands_add_node(parser, parent);
}

uint32_t
operands_add_above(struct parser *parser, uint32_t child, enum query_kind kind)
{
    struct query_node node = {.kind = kind, .first = child};

    if (child == 0) return 0;
    node.cost = parser->query->nodes[child].cost;
    return operands_add_node(parser, node);
}

/* ---- fields ---- */

uint32_t
operands_take_field(struct parser *parser)
{
    struct query *query = parser->query;
    struct bytes name;
    int field;

    tokens_expect(parser, "@");
    name = tokens_take_word(parser);
    field =
        schema_find(query->schema, words_unescape(&query->words, name, false));
    if (field >= 0) return (uint32_t)field;
    tokens_fail_about(parser, "Unknown field '", name, "'");
    return 0;
}

static bool
require_type(struct parser *parser, uint32_t field, enum schema_type type)
{
    const struct schema_field *about = &parser->query->schema->fields[field];

    if (about->type == type) return true;
    keywords_fail(parser->in, "ERR field '%.*s' is not a %s field",
                  KEYWORDS_SHOWN(about->name), schema_types[type]);
    parser->at = parser->text.size;
    return false;
}

/* A NOINDEX field matches nothing. */
static uint32_t
add_leaf(struct parser *parser, struct query_node leaf)
{
    const struct query *query = parser->query;

    if (leaf.field == TERMS_ANY_TEXT
            ? !query_has_text(query)
            : schema_has_flag(&query->schema->fields[leaf.field],
                              SCHEMA_NOINDEX))
        leaf = (struct query_node){.kind = QUERY_OR};
    return operands_add_node(parser, leaf);
}

/* ---- numbers and points ---- */

/* Return the next double towards `direction`, which makes a bound inclusive.
 * Beyond infinity it is NaN, with which every comparison fails. */
static double
beyond(double bound, double direction)
{
    return bound == direction ? (double)NAN : nextafter(bound, direction);
}

static double
parse_bound(struct parser *parser, double inwards)
{
    return tokens_accept(parser, "(")
               ? beyond(tokens_take_number(parser), inwards)
               : tokens_take_number(parser);
}

static uint32_t
parse_bounds(struct parser *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_NUMBER, .field = field};
    bool is_exclusive;

    if (!require_type(parser, field, SCHEMA_NUMERIC)) return 0;
    tokens_skip_spaces(parser);
    is_exclusive = tokens_is_at(parser, "(");
    node.low = node.high = parse_bound(parser, HUGE_VAL);
    if (!is_exclusive && tokens_accept(parser, "]")) {
        tokens_need_dialect_2(parser);
    } else {
        (void)tokens_accept(parser, ",");
        node.high = parse_bound(parser, -HUGE_VAL);
        tokens_expect(parser, "]");
    }
    return add_leaf(parser, node);
}

static double
parse_lone_bound(struct parser *parser, struct bytes text, double inwards)
{
    double bound;

    parser->text = text;
    parser->at = 0;
    bound = parse_bound(parser, inwards);
    if (!tokens_is_at_end(parser))
        tokens_fail_about(parser, "FILTER: '", text, "' is not a number");
    return bound;
}

uint32_t
operands_parse_filter(struct parser *parser, const struct bytes args[3])
{
    int field = schema_find(parser->query->schema, args[0]);
    struct query_node node = {.kind = QUERY_NUMBER, .field = (uint32_t)field};

    if (field < 0) tokens_fail_about(parser, "Unknown field '", args[0], "'");
    if (field < 0 || !require_type(parser, node.field, SCHEMA_NUMERIC))
        return 0;
    node.low = parse_lone_bound(parser, args[1], HUGE_VAL);
    node.high = parse_lone_bound(parser, args[2], -HUGE_VAL);
    return add_leaf(parser, node);
}

static uint32_t
parse_circle(struct parser *parser, uint32_t field)
{
    struct query_node node = {
        .kind = QUERY_GEO, .field = field, .cost = COST_TEXT};
    double unit_m;

    tokens_need_level(parser, "a GEO query");
    node.centre.longitude = tokens_take_number(parser);
    node.centre.latitude = tokens_take_number(parser);
    node.radius_m = tokens_take_number(parser);
    unit_m = geohash_unit_m(tokens_take_value(parser));
    if (!geohash_is_valid(node.centre) || node.radius_m < 0 || unit_m == 0)
        tokens_fail(parser, "ERR a GEO query needs a valid longitude, latitude "
                            "and radius, and m, km, mi or ft");
    node.radius_m *= unit_m;
    tokens_expect(parser, "]");
    return add_leaf(parser, node);
}

static uint32_t
parse_comparison(struct parser *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_NUMBER,
                              .field = field,
                              .low = -HUGE_VAL,
                              .high = HUGE_VAL};
    bool is_negated = tokens_accept(parser, "!=");
    uint32_t leaf;

    tokens_need_dialect_2(parser);
    if (is_negated || tokens_accept(parser, "=="))
        node.low = node.high = tokens_take_number(parser);
    else if (tokens_accept(parser, "<="))
        node.high = tokens_take_number(parser);
    else if (tokens_accept(parser, ">="))
        node.low = tokens_take_number(parser);
    else if (tokens_accept(parser, "<"))
        node.high = beyond(tokens_take_number(parser), -HUGE_VAL);
    else if (tokens_accept(parser, ">"))
        node.low = beyond(tokens_take_number(parser), HUGE_VAL);
    else if (tokens_accept(parser, "|"))
        tokens_fail(parser, "ERR lists of fields are not supported");
    else
        tokens_fail_syntax(parser, "':' or a comparison");
    if (!require_type(parser, field, SCHEMA_NUMERIC)) return 0;
    leaf = add_leaf(parser, node);
    return is_negated ? operands_add_above(parser, leaf, QUERY_NOT) : leaf;
}

/* ---- vectors ---- */

static bool
accept_hint(struct parser *parser)
{
    return tokens_accept_keyword(parser, "EF_RUNTIME") ||
           tokens_accept_keyword(parser, "EPSILON") ||
           tokens_accept_keyword(parser, "HYBRID_POLICY") ||
           tokens_accept_keyword(parser, "BATCH_SIZE");
}

static void
refuse_word(struct parser *parser, const char *expected)
{
    struct bytes word = tokens_take_word(parser);

    if (word.size == 0) tokens_fail_syntax(parser, expected);
    tokens_fail_about(parser, "", word, " is not supported");
}

static bool
accept_attributes(struct parser *parser)
{
    size_t start = parser->at;

    if (tokens_accept(parser, "=>") && tokens_accept(parser, "{")) return true;
    parser->at = start;
    return false;
}

void
operands_parse_weight(struct parser *parser, uint32_t node)
{
    double weight;

    if (!accept_attributes(parser)) return;
    tokens_need_level(parser, "$weight");
    while (tokens_accept(parser, "$")) {
        if (!tokens_accept_keyword(parser, "WEIGHT"))
            refuse_word(parser, "a name");
        tokens_expect(parser, ":");
        weight = tokens_take_number(parser);
        if (weight < 0 || isinf(weight))
            tokens_fail(parser, "ERR $weight must be finite and not negative");
        parser->query->nodes[node].weight = weight;
        if (!tokens_accept(parser, ";")) break;
    }
    tokens_expect(parser, "}");
}

/* Parse =>{$name: value; ...}, if it is next. */
static void
parse_attributes(struct parser *parser, struct query_vector *target)
{
    if (!accept_attributes(parser)) return;
    while (tokens_accept(parser, "$")) {
        bool is_name = tokens_accept_keyword(parser, "YIELD_DISTANCE_AS");
        struct bytes value;

        if (!is_name && !accept_hint(parser)) refuse_word(parser, "a name");
        tokens_expect(parser, ":");
        value = tokens_take_value(parser);
        if (is_name) target->name = tokens_keep(parser, value);
        if (!tokens_accept(parser, ";")) break;
    }
    tokens_expect(parser, "}");
}

/* Parse $blob. Return NULL after a failure. */
static struct query_vector *
parse_target(struct parser *parser, uint32_t field)
{
    struct query *query = parser->query;
    const struct schema_field *about = &query->schema->fields[field];
    struct query_vector target = {.field = field};

    if (!require_type(parser, field, SCHEMA_VECTOR)) return NULL;
    tokens_expect(parser, "$");
    target.blob = tokens_take_parameter(parser);
    if (target.blob.size != schema_vector_bytes(about))
        keywords_fail(parser->in,
                      "ERR query vector blob size (%zu) does not match index's "
                      "expected size (%zu)",
                      target.blob.size, schema_vector_bytes(about));
    if (!document_is_vector(about, target.blob))
        tokens_fail(parser, "ERR the query vector is not finite");
    if (query->vector_count == QUERY_VECTORS_MAX)
        tokens_fail(parser, "ERR a query has at most 16 vectors");
    if (keywords_have_failed(parser->in)) return NULL;
    target.blob = tokens_keep(parser, target.blob);
    /* A full array has failed the parser. */
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
    query->vectors[query->vector_count] = target;
    return &query->vectors[query->vector_count++];
}

static uint32_t
parse_range(struct parser *parser, uint32_t field)
{
    struct query_node node = {.kind = QUERY_RANGE,
                              .field = field,
                              .vector = (uint8_t)parser->query->vector_count,
                              .cost = COST_VECTOR};
    double radius = tokens_take_number(parser);
    struct query_vector *target = parse_target(parser, field);

    if (target == NULL) return 0;
    if (radius < 0) tokens_fail(parser, "ERR the radius must not be negative");
    target->radius = radius;
    tokens_expect(parser, "]");
    parse_attributes(parser, target);
    return operands_add_node(parser, node);
}

static struct bytes
default_name(struct parser *parser, uint32_t field)
{
    struct bytes name = parser->query->schema->fields[field].name;
    size_t room = name.size + sizeof("___score");
    char *text = tokens_allocate(parser, room);

    if (text == NULL) return BYTES_LIT("");
    (void)snprintf(text, room, "__%.*s_score", (int)name.size, name.data);
    return bytes_str(text);
}

void
operands_parse_knn(struct parser *parser)
{
    struct query *query = parser->query;
    struct query_vector *target;
    int64_t k = 0;

    tokens_need_dialect_2(parser);
    tokens_expect(parser, "[");
    if (!tokens_accept_keyword(parser, "KNN"))
        tokens_fail_syntax(parser, "KNN");
    if (!number_parse_int(tokens_take_value(parser), &k) || k < 0)
        tokens_fail(parser, "ERR KNN needs a count that is not negative");
    target = parse_target(parser, operands_take_field(parser));
    if (target == NULL) return;
    query->has_knn = true;
    query->k = k < UINT32_MAX ? (uint32_t)k : UINT32_MAX;
    target->name = default_name(parser, target->field);
    while (!keywords_have_failed(parser->in) && !tokens_accept(parser, "]")) {
        if (tokens_accept_keyword(parser, "AS"))
            target->name = tokens_keep(parser, tokens_take_value(parser));
        else if (accept_hint(parser))
            (void)tokens_take_value(parser);
        else
            refuse_word(parser, "]");
    }
    parse_attributes(parser, target);
}

/* ---- tags ---- */

static void
refuse_wildcards(struct parser *parser)
{
    if (tokens_is_at(parser, "w'"))
        tokens_fail(parser, "ERR wildcard patterns are not supported");
}

/* Take all up to the closing quote. */
static struct bytes
take_quoted(struct parser *parser, const char *quote)
{
    struct bytes text = tokens_take_until(parser, quote);

    tokens_expect(parser, quote);
    return text;
}

/* A leaf's terms must be added without another's between them. */
static void
add_term(struct parser *parser, struct query_node *leaf, uint32_t kind,
         struct bytes text, uint64_t flags)
{
    struct query *query = parser->query;
    uint64_t term = terms_hash(query->key, kind, text) | flags;
    size_t count = query->terms.used / sizeof(term);

    if (count == QUERY_TERMS_MAX) {
        tokens_fail(parser, "ERR the query has too many terms");
    } else if (buf_add(&query->terms, &term, sizeof(term)) != 0) {
        tokens_fail(parser, KEYWORDS_NO_MEMORY);
    } else if (leaf->term_count++ == 0) {
        leaf->first_term = (uint32_t)count;
    }
}

static uint32_t
add_with_terms(struct parser *parser, struct query_node leaf)
{
    if (leaf.term_count > 1)
        qsort(parser->query->terms.data + leaf.first_term * sizeof(uint64_t),
              leaf.term_count, sizeof(uint64_t), terms_compare);
    return add_leaf(parser, leaf);
}

/* Take a tag in single quotes, unless they are only a part of it. */
static bool
accept_single_quoted(struct parser *parser, struct bytes *tag)
{
    size_t start = parser->at;

    if (parser->query->dialect != QUERY_LEVEL_12 &&
        tokens_accept_here(parser, "'")) {
        *tag = tokens_take_until(parser, "'");
        if (tokens_accept_here(parser, "'")) {
            tokens_skip_spaces(parser);
            if (tokens_is_at(parser, "|") || tokens_is_at(parser, "}") ||
                tokens_is_at(parser, "*"))
                return true;
        }
    }
    parser->at = start;
    return false;
}

static struct bytes
take_tag(struct parser *parser, bool folds)
{
    struct query *query = parser->query;
    bool is_parameter = tokens_accept_here(parser, "$"),
         is_quoted = !is_parameter;
    struct bytes tag;

    if (is_parameter) {
        tag = tokens_take_parameter(parser);
    } else if (tokens_accept_here(parser, "\"")) {
        tokens_need_dialect_2(parser);
        tag = take_quoted(parser, "\"");
    } else if (!accept_single_quoted(parser, &tag)) {
        is_quoted = false;
        tag = tokens_take_until(parser, "|{}*");
        if (tag.size == 0) tokens_fail_syntax(parser, "a tag");
    }
    if (query->dialect != QUERY_LEVEL_12)
        return words_unescape_tag(&query->words, tag, folds,
                                  !is_quoted ||
                                      query->dialect == QUERY_DIALECT_1);
    if (!is_parameter) return words_unescape(&query->words, tag, folds);
    return folds ? words_fold(&query->words, tag) : tag;
}

/* All tags without stars become one leaf, which needs one look-up in a row. */
static uint32_t
parse_tags(struct parser *parser, uint32_t field)
{
    struct query_node plain = {.kind = QUERY_TERMS, .field = field};
    bool folds = !schema_has_flag(&parser->query->schema->fields[field],
                                  SCHEMA_CASESENSITIVE);
    struct family family = {0};

    if (!require_type(parser, field, SCHEMA_TAG)) return 0;
    do {
        struct query_node starred = {
            .kind = QUERY_PATTERN, .field = field, .cost = COST_TEXT};
        struct bytes tag;

        starred.is_open_left = tokens_accept(parser, "*");
        refuse_wildcards(parser);
        tag = take_tag(parser, folds);
        starred.is_open_right = tokens_accept_here(parser, "*");
        if (starred.is_open_left || starred.is_open_right) {
            starred.text = tokens_keep(parser, tag);
            operands_adopt(parser, &family, add_leaf(parser, starred));
        } else {
            add_term(parser, &plain, TERMS_TAG + field, tag, 0);
        }
    } while (tokens_accept(parser, "|"));
    tokens_expect(parser, "}");
    if (plain.term_count > 0)
        operands_adopt(parser, &family, add_with_terms(parser, plain));
    return operands_add_parent(parser, &family, QUERY_OR);
}

/* ---- text ---- */

static void
add_stem(struct parser *parser, struct query_node *leaf, uint32_t kind,
         struct bytes stem)
{
    parser->query->choice.stems[(uint8_t)stem.data[0]] = true;
    add_term(parser, leaf, kind, stem,
             QUERY_TERM_IS_STEM | QUERY_TERM_IS_DERIVED);
}

static uint32_t
add_word(struct parser *parser, uint32_t scope, struct bytes word)
{
    struct query_node leaf = {.kind = QUERY_TERMS, .field = scope};
    struct query *query = parser->query;
    bool is_old = query->dialect == QUERY_LEVEL_12;
    struct bytes stem;
    char copy[WORDS_STEM_BYTES_MAX];

    if (query->is_verbatim || word.size > sizeof(copy) ||
        (scope != TERMS_ANY_TEXT &&
         schema_has_flag(&query->schema->fields[scope], SCHEMA_NOSTEM))) {
        add_term(parser, &leaf, TERMS_WORD, word, 0);
        return add_leaf(parser, leaf);
    }
    stem = words_stem(&query->words, word);
    stem.size = min_u64(stem.size, sizeof(copy));
    stem.data = memcpy(copy, stem.data, stem.size);
    add_stem(parser, &leaf, TERMS_STEM, stem);
    /* Release 1.0 finds exactly the words that have the same stem. */
    if (is_old) add_stem(parser, &leaf, TERMS_SHORT_STEM, stem);
    if (!is_old) add_term(parser, &leaf, TERMS_WORD, word, 0);
    if (is_old ? bytes_equal(words_stem(&query->words, stem), stem)
               : !bytes_equal(stem, word))
        add_term(parser, &leaf, TERMS_WORD, stem, QUERY_TERM_IS_DERIVED);
    return add_with_terms(parser, leaf);
}

/* Release 1.0 stems a word for each field on its own. */
static uint32_t
add_old_word(struct parser *parser, uint32_t scope, struct bytes word)
{
    struct family family = {0};

    for (uint32_t i = 0; i < parser->query->schema->field_count; i++)
        if (query_covers(parser->query, scope, i))
            operands_adopt(parser, &family, add_word(parser, i, word));
    return operands_add_parent(parser, &family, QUERY_OR);
}

/* Return the word, folded. A hyphen before a digit is a part of it. */
static struct bytes
take_text(struct parser *parser)
{
    struct words *words = &parser->query->words;
    size_t start = parser->at;

    refuse_wildcards(parser);
    if (tokens_accept_here(parser, "$"))
        return words_fold(words, tokens_take_parameter(parser));
    (void)tokens_accept_here(parser, "-");
    if (tokens_take_word(parser).size == 0) {
        tokens_fail_syntax(parser, "a term");
        return BYTES_LIT("");
    }
    return words_unescape(
        words, bytes_of(parser->text.data + start, parser->at - start), true);
}

static uint32_t
parse_word(struct parser *parser, uint32_t scope)
{
    struct query_node node = {
        .kind = QUERY_PATTERN, .field = scope, .cost = COST_TEXT};
    const struct query *query = parser->query;
    struct bytes word;

    while (node.edits < EDITS_MAX && tokens_accept_here(parser, "%"))
        node.edits++;
    if (node.edits > 0) tokens_need_level(parser, "a fuzzy term");
    node.is_open_left = node.edits == 0 && tokens_accept_here(parser, "*");
    word = take_text(parser);
    node.is_open_right = node.edits == 0 && tokens_accept_here(parser, "*");
    for (uint32_t i = 0; i < node.edits; i++)
        if (!tokens_accept_here(parser, "%")) tokens_fail_syntax(parser, "%");
    if (node.is_open_left || node.is_open_right || node.edits > 0) {
        node.text = tokens_keep(parser, word);
        return add_leaf(parser, node);
    }
    /* An empty parameter must not widen the query, as a stop word does. */
    if (word.size == 0) {
        node.kind = QUERY_PHRASE;
        return add_leaf(parser, node);
    }
    if (words_is_stop(query->schema, word)) return 0;
    return query->dialect == QUERY_LEVEL_12 && query_has_text(query)
               ? add_old_word(parser, scope, word)
               : add_word(parser, scope, word);
}

static uint32_t
parse_phrase(struct parser *parser, uint32_t scope)
{
    struct query_node node = {
        .kind = QUERY_PHRASE, .field = scope, .cost = COST_TEXT};
    const char *quote = tokens_is_at(parser, "'") ? "'" : "\"";
    struct query *query = parser->query;
    struct bytes quoted, text, word;
    struct buf list = {0};

    tokens_expect(parser, quote);
    text = quoted = take_quoted(parser, quote);
    if (quoted.size == 0) tokens_need_dialect_2(parser);
    while (!keywords_have_failed(parser->in) &&
           words_next(&query->words, query->schema, &text, &word)) {
        uint32_t size = (uint32_t)word.size;

        if (buf_add(&list, &size, sizeof(size)) != 0 ||
            buf_add(&list, word.data, size) != 0)
            tokens_fail(parser, KEYWORDS_NO_MEMORY);
        add_term(parser, &node, TERMS_WORD, word, 0);
    }
    if (node.term_count == 1)
        node.kind = QUERY_TERMS;
    else
        node.text = tokens_keep(parser, buf_bytes(&list));
    buf_deinit(&list);
    if (node.term_count == 0 && quoted.size > 0) return 0;
    return add_with_terms(parser, node);
}

/* ---- any leaf ---- */

static uint32_t
parse_missing(struct parser *parser)
{
    struct query_node node = {.kind = QUERY_MISSING};

    tokens_need_dialect_2(parser);
    (void)tokens_take_word(parser);
    tokens_expect(parser, "(");
    node.field = operands_take_field(parser);
    tokens_expect(parser, ")");
    return add_leaf(parser, node);
}

static uint32_t
parse_condition(struct parser *parser)
{
    uint32_t field = operands_take_field(parser);

    if (!tokens_accept(parser, ":")) return parse_comparison(parser, field);
    if (tokens_accept(parser, "{")) return parse_tags(parser, field);
    tokens_expect(parser, "[");
    if (tokens_accept_keyword(parser, "VECTOR_RANGE"))
        return parse_range(parser, field);
    return parser->query->schema->fields[field].type == SCHEMA_GEO
               ? parse_circle(parser, field)
               : parse_bounds(parser, field);
}

uint32_t
operands_parse(struct parser *parser, enum token token, uint32_t scope)
{
    parser->last = token;
    if (++parser->operands > QUERY_TERMS_MAX) {
        tokens_fail(parser, "ERR the query has too many terms");
        return 0;
    }
    if (token == TOKEN_MISSING) return parse_missing(parser);
    if (token > TOKEN_FIELD) return parse_condition(parser);
    if (token == TOKEN_ALL) {
        tokens_expect(parser, "*");
        return operands_add_node(parser,
                                 (struct query_node){.kind = QUERY_ALL});
    }
    if (scope != TERMS_ANY_TEXT && !require_type(parser, scope, SCHEMA_TEXT))
        return 0;
    return token == TOKEN_PHRASE ? parse_phrase(parser, scope)
                                 : parse_word(parser, scope);
}
