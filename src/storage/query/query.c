/*
 * query.c - parse the options of FT.SEARCH. expression.c parses the query.
 */
#include "storage/query/query.h"

#include "base/memory.h"
#include "storage/query/expression.h"

/* What can be resolved only after the query, which needs the parameters. */
struct pending {
    struct bytes sort_by; /* `data` is NULL without SORTBY */
    int64_t offset, count;
};

static void
parse_returns(struct expression *parser)
{
    struct query *query = parser->query;
    struct keywords *in = parser->in;
    uint32_t count = keywords_count(in), end = in->left - count;

    if (count == 0) query->has_content = false;
    query->return_count = 0;
    query->returns =
        expression_allocate(parser, count * sizeof(*query->returns));
    while (query->returns != NULL && in->left > end) {
        struct query_return *field = &query->returns[query->return_count++];

        field->name = field->source =
            expression_keep(parser, keywords_value(in));
        if (in->left == end || !keywords_accept(in, "AS")) continue;
        if (in->left == end) keywords_fail(in, "ERR AS needs a name");
        field->name = expression_keep(parser, keywords_value(in));
    }
}

static void
parse_params(struct expression *parser)
{
    struct keywords *in = parser->in;
    uint32_t count = keywords_count(in);

    if (count % 2 != 0 || parser->params != NULL) {
        keywords_fail(in, "ERR PARAMS needs one list of names and values");
        return;
    }
    parser->params = in->args;
    parser->param_count = count;
    in->args += count;
    in->left -= count;
}

static void
parse_option(struct expression *parser, struct pending *pending)
{
    static const char *const dialects[] = {"1", "2", NULL};
    static const char *const directions[] = {"ASC", "DESC", NULL};
    struct query *query = parser->query;
    struct keywords *in = parser->in;

    if (keywords_accept(in, "NOCONTENT")) {
        query->has_content = false;
    } else if (keywords_accept(in, "VERBATIM")) {
        query->is_verbatim = true;
    } else if (keywords_accept(in, "RETURN")) {
        parse_returns(parser);
    } else if (keywords_accept(in, "SORTBY")) {
        pending->sort_by = keywords_value(in);
        query->is_descending = keywords_accept_any(in, directions) == 1;
    } else if (keywords_accept(in, "LIMIT")) {
        pending->offset = keywords_integer(in, 0, INT64_MAX);
        pending->count = keywords_integer(in, 0, INT64_MAX);
    } else if (keywords_accept(in, "PARAMS")) {
        parse_params(parser);
    } else if (keywords_accept(in, "TIMEOUT")) {
        query->timeout_ms = keywords_integer(in, 0, INT64_MAX);
        if (query->timeout_ms > INT32_MAX) query->timeout_ms = INT32_MAX;
    } else if (keywords_accept(in, "DIALECT")) {
        (void)keywords_choice(in, dialects);
    } else if (!keywords_accept_language(in)) {
        keywords_refuse(in);
    }
}

int
query_find_distance(const struct query *query, struct bytes name)
{
    uint32_t i;

    for (i = query->vector_count; i-- > 0;)
        if (name.size > 0 && bytes_equal(query->vectors[i].name, name))
            return (int)i;
    return -1;
}

static void
resolve_order(struct query *query, struct keywords *in, struct bytes name)
{
    int distance = query->has_knn ? (int)query->vector_count - 1 : -1, field;

    if (name.size > 0 && name.data[0] == '@')
        name = bytes_of(name.data + 1, name.size - 1);
    if (name.data != NULL) distance = query_find_distance(query, name);
    if (distance >= 0) {
        query->order = QUERY_BY_DISTANCE;
        query->sort_by = (uint32_t)distance;
        return;
    }
    if (name.data == NULL) return;
    field = schema_find(query->schema, name);
    if (field < 0)
        keywords_fail(in, "ERR Property `%.*s` not loaded nor in schema",
                      KEYWORDS_SHOWN(name));
    else if (query->schema->fields[field].type == SCHEMA_VECTOR)
        keywords_fail(in, "ERR SORTBY a vector is not supported");
    query->order = QUERY_BY_FIELD;
    query->sort_by = (uint32_t)field;
}

static void
clamp(struct query *query, const struct pending *pending)
{
    const int64_t most = QUERY_RESULTS_MAX;
    int64_t offset = pending->offset < most ? pending->offset : most;

    query->is_clamped = pending->count > most - offset;
    query->offset = (uint32_t)offset;
    query->count =
        (uint32_t)(query->is_clamped ? most - offset : pending->count);
    if (!query->has_knn) return;
    /* In another order, any of the k results could be on the page. */
    if (query->order != QUERY_BY_DISTANCE || query->is_descending ||
        query->sort_by != query->vector_count - 1)
        query->is_clamped = true;
    if (query->k > most)
        query->k = QUERY_RESULTS_MAX;
    else
        query->is_clamped = false;
}

struct query *
query_parse(const struct schema *schema, const struct bytes *args,
            uint32_t count, struct query_error *error)
{
    struct query *query = mem_must_zero(sizeof(*query));
    struct keywords in = {args, count, "FT.SEARCH", error, NULL};
    struct expression parser = {.query = query, .in = &in};
    struct pending pending = {.count = 10};

    error->text[0] = '\0';
    query->schema = schema;
    query->has_content = true;
    parser.text = keywords_value(&in);
    while (in.left > 0)
        parse_option(&parser, &pending);
    if (!keywords_have_failed(&in)) expression_parse(&parser);
    resolve_order(query, &in, pending.sort_by);
    clamp(query, &pending);
    if (!keywords_have_failed(&in)) return query;
    query_free(query);
    return NULL;
}

void
query_free(struct query *query)
{
    void *block;
    size_t at;

    if (query == NULL) return;
    for (at = 0; at < query->blocks.used; at += sizeof(block)) {
        memcpy(&block, query->blocks.data + at, sizeof(block));
        mem_free(block);
    }
    buf_deinit(&query->blocks);
    buf_deinit(&query->sort_value);
    words_deinit(&query->words);
    mem_free(query->nodes);
    mem_free(query);
}
