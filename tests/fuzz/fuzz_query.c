/*
 * FT.SEARCH's arguments, one on each line. They are run on a JSON document, and
 * on a hash whose texts are the input itself. Each dialect reads them in turn.
 */
#include "redis/command/search/search_reply.h"
#include "storage/query/tally.h"
#include "support/documents.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define VECTOR "VECTOR FLAT 6 DIM 2 TYPE FLOAT32 DISTANCE_METRIC "

static void
check_tree(const struct query *query, uint32_t index, uint32_t depth)
{
    const struct query_node *node = &query->nodes[index];
    uint32_t child;

    ASSERT(index > 0 && index < query->node_count);
    ASSERT(depth <= 6 * QUERY_DEPTH_MAX + 12);
    ASSERT(node->field < query->schema->field_count ||
           (node->field == TERMS_ANY_TEXT && node->kind >= QUERY_TERMS));
    ASSERT(node->kind != QUERY_RANGE || node->vector < query->vector_count);
    for (child = node->first; child != 0; child = query->nodes[child].next)
        check_tree(query, child, depth + 1);
}

/* Count the sample, and then read the input as another node's tally. */
static void
count(struct query *query, struct sample *sample, struct bytes input)
{
    struct buf written = {0};

    ASSERT(tally_reset(query));
    match_count(query, &sample->document);
    tally_write(query, &written);
    ASSERT(tally_reset(query) && tally_add(query, buf_bytes(&written)));
    (void)!tally_add(query, input);
    buf_deinit(&written);
}

static void
apply(struct query *query, struct sample *sample, struct bytes input)
{
    int field = match_sort_field(query);
    struct buf content = {0};
    struct reply reply;

    check_tree(query, query->root, 0);
    ASSERT(query->offset + query->count <= QUERY_RESULTS_MAX);
    ASSERT(sample_read(sample, query->schema) == DOCUMENT_OK);
    if (query->needs_tally) count(query, sample, input);
    (void)match_document(query, &sample->document);
    ASSERT(sample_agrees_with_row(sample, query));
    if (field >= 0)
        (void)match_sort_value(query, sample->document.values[field]);
    ASSERT(match_content(query, &sample->document, 0, &content));
    reply_init(&reply);
    search_reply_result(&reply, query, input, buf_bytes(&content));
    search_reply_result(&reply, query, input, input); /* as if damaged */
    reply_deinit(&reply);
    buf_deinit(&content);
}

static void
run(const char *definition, struct sample *sample, struct bytes input)
{
    struct query_error error;
    struct schema *schema = schema_from(definition, &error);
    struct arguments args;

    args.count = 0;
    arguments_add(&args, input, '\n');
    for (int dialect = 0; dialect <= QUERY_DIALECT_2; dialect++) {
        struct query *query =
            query_parse(schema, key_of_terms(), (enum query_dialect)dialect,
                        args.at, args.count, &error);

        ASSERT((query == NULL) ==
               ascii_starts_with(bytes_str(error.text), "ERR"));
        if (query != NULL) apply(query, sample, input);
        query_free(query);
    }
    schema_free(schema);
    sample_deinit(sample);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = size > 0 ? bytes_of(data, size) : BYTES_LIT("\n");
    struct sample sample;

    sample_init(&sample, "n=1;v=AAAABBBB;g=13,52");
    sample_put(&sample, BYTES_LIT("t"), input);
    sample_put(&sample, BYTES_LIT("u"), input);
    sample_put(&sample, BYTES_LIT("c"), input);
    run("SCHEMA t TEXT u TEXT NOSTEM c TAG n NUMERIC g GEO v " VECTOR "COSINE",
        &sample, input);
    sample_init(&sample, "{\"t\":[\"Red foxes\",\"\"],\"c\":[true,\"a b\"],"
                         "\"n\":[1,2.5],\"v\":[1,-2]}");
    run("ON JSON STOPWORDS 0 SCHEMA $.t AS t TEXT $.u AS u TEXT $.c[*] AS c "
        "TAG CASESENSITIVE $.n AS n NUMERIC $.v AS v " VECTOR "L2",
        &sample, input);
    return 0;
}
