/*
 * query.c - parse the options of FT.SEARCH. expression.c parses the query.
 */
#include "storage/query/query.h"

#include "base/memory.h"
#include "storage/query/expression.h"
#include "storage/query/plan.h"
#include "storage/query/tally.h"

#include <stdlib.h>

/* What can be resolved only after the query, which needs the parameters. */
struct pending {
    struct bytes sort_by; /* `data` is NULL without SORTBY */
    int64_t offset, count;
    struct buf filters; /* three struct bytes for each */
};

/* As in Redis, a name is returned only once. */
static void
add_return(struct parser *parser, struct bytes source, struct bytes name)
{
    struct query *query = parser->query;
    struct query_return *returns;
    uint32_t i;

    for (i = 0; i < query->return_count; i++)
        if (bytes_equal(query->returns[i].name, name)) return;
    if (i == QUERY_RETURNS_MAX) {
        keywords_fail(parser->in, "ERR RETURN has at most 1024 fields");
        return;
    }
    returns = mem_must_array(query->returns, (i | 7) + 1, sizeof(*returns));
    returns[i].source = tokens_keep(parser, source);
    returns[i].name = tokens_keep(parser, name);
    query->returns = returns;
    query->return_count++;
}

static void
parse_returns(struct parser *parser)
{
    struct keywords *in = parser->in;
    uint32_t count = keywords_count(in), end = in->left - count;

    if (count == 0) parser->query->has_content = false;
    while (in->left > end) {
        struct bytes source = keywords_value(in), name = source;

        if (in->left > end && keywords_accept(in, "AS")) {
            if (in->left == end) keywords_fail(in, "ERR AS needs a name");
            name = keywords_value(in);
        }
        add_return(parser, source, name);
    }
}

static void
parse_params(struct parser *parser)
{
    struct keywords *in = parser->in;
    uint32_t count = keywords_count(in), i;
    struct bytes *params;

    if (count % 2 != 0 || parser->params != NULL) {
        keywords_fail(in, "ERR PARAMS needs one list of names and values");
        return;
    }
    params = tokens_allocate(parser, count * sizeof(*params));
    if (params == NULL) return;
    for (i = 0; i < count; i++)
        params[i] = keywords_value(in);
    qsort(params, count / 2, 2 * sizeof(*params), words_compare);
    for (i = 2; i < count; i += 2)
        if (bytes_equal(params[i - 2], params[i]))
            keywords_fail(in, "ERR Duplicate parameter `%.*s`",
                          KEYWORDS_SHOWN(params[i]));
    parser->params = params;
    parser->param_count = count / 2;
}

static void
parse_filter(struct parser *parser, struct buf *filters)
{
    struct bytes args[3];

    for (size_t i = 0; i < ARRAY_LEN(args); i++)
        args[i] = keywords_value(parser->in);
    if (buf_add(filters, args, sizeof(args)) != 0)
        keywords_fail(parser->in, KEYWORDS_NO_MEMORY);
}

/* Take one of the options that release 1.0 lacks, if it is next. */
static bool
accept_newer_option(struct parser *parser, struct pending *pending)
{
    static const char *const scorers[] = {"BM25STD", "DOCSCORE", NULL};
    struct keywords *in = parser->in;

    if (keywords_accept(in, "WITHSCORES")) {
        tokens_need_level(parser, in->last);
        parser->query->with_scores = true;
    } else if (keywords_accept(in, "SCORER")) {
        tokens_need_level(parser, in->last);
        parser->query->is_docscore = keywords_choice(in, scorers) == 1;
    } else if (keywords_accept(in, "FILTER")) {
        tokens_need_level(parser, in->last);
        parse_filter(parser, &pending->filters);
    } else {
        return false;
    }
    return true;
}

static void
parse_option(struct parser *parser, struct pending *pending)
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
        bool is_first = keywords_choice(in, dialects) == 0;

        if (query->dialect != QUERY_LEVEL_12)
            query->dialect = is_first ? QUERY_DIALECT_1 : QUERY_DIALECT_2;
    } else if (!accept_newer_option(parser, pending) &&
               !keywords_accept_language(in)) {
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
query_parse(const struct schema *schema, const struct hash_key *key,
            enum query_dialect dialect, const struct bytes *args,
            uint32_t count, struct query_error *error)
{
    struct query *query = mem_must_zero(sizeof(*query));
    struct keywords in = {args, count, "FT.SEARCH", error, NULL};
    struct parser parser = {.query = query, .in = &in};
    struct pending pending = {.count = 10};

    error->text[0] = '\0';
    query->schema = schema;
    query->key = key;
    query->dialect = dialect;
    query->work_max = UINT64_MAX;
    query->has_content = true;
    parser.text = keywords_value(&in);
    while (in.left > 0)
        parse_option(&parser, &pending);
    if (!keywords_have_failed(&in))
        expression_parse(&parser, (const void *)pending.filters.data,
                         pending.filters.used / (3 * sizeof(struct bytes)));
    buf_deinit(&pending.filters);
    resolve_order(query, &in, pending.sort_by);
    clamp(query, &pending);
    if (!keywords_have_failed(&in)) plan_query(&parser);
    buf_deinit(&query->words.folded);
    /* The nodes' array may be half empty. A tally and a scan take about seven
     * times the terms. */
    query->bytes +=
        2 * sizeof(*query->nodes) * query->node_count + 8 * query->terms.room;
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
    tally_free(query);
    buf_deinit(&query->blocks);
    buf_deinit(&query->terms);
    buf_deinit(&query->first_term);
    buf_deinit(&query->sort_value);
    words_deinit(&query->words);
    mem_free(query->returns);
    mem_free(query->nodes);
    mem_free(query);
}
