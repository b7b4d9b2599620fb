/*
 * The parsers of FT.CREATE and FT.SEARCH, and the replies that echo them.
 */
#include "redis/command/search/search_reply.h"
#include "support/case.h"
#include "support/documents.h"
#include "support/fault.h"

#define VECTOR(dim) "VECTOR FLAT 6 TYPE FLOAT32 DISTANCE_METRIC L2 DIM " #dim
#define FIELDS "SCHEMA t TEXT c TAG n NUMERIC g GEO v " VECTOR(1)
#define BLOB "PARAMS 2 q AAAA"

/* `refusal` is a part of the expected error, or NULL. */
static void
expect_error(const struct query_error *error, const char *refusal,
             const char *input)
{
    cr_expect(refusal == NULL ? error->text[0] == '\0'
                              : strstr(error->text, refusal) != NULL,
              "%.200s: '%s'", input, error->text);
}

static void
expect_schema(const char *text, const char *refusal)
{
    struct query_error error;

    schema_free(schema_from(text, &error));
    expect_error(&error, refusal, text);
}

static void
expect_query(const char *text, const char *options, const char *refusal)
{
    struct query_error error;
    struct schema *schema = schema_from(FIELDS, &error);

    query_free(query_from(schema, text, options, &error));
    expect_error(&error, refusal, text);
    schema_free(schema);
}

/* Replace the text. A # in the format becomes the number of the repetition. */
static const char *
repeat(struct buf *out, const char *head, const char *format, int count,
       const char *tail)
{
    struct bytes after = bytes_str(format);
    struct bytes before = ascii_take_until(&after, '#');
    int i;

    out->used = 0;
    buf_must_add(out, head, strlen(head));
    for (i = 0; i < count; i++) {
        buf_must_add(out, before.data, before.size);
        if (before.size < strlen(format))
            buf_must_printf(out, "%d%s", i, after.data);
    }
    buf_must_add(out, tail, strlen(tail) + 1);
    return out->data;
}

CASE(schema, what_is_missing_or_mistaken_is_refused_by_name)
{
    static const char *const rows[][2] = {
        {"FILTER @n>1 SCHEMA t TEXT", "ERR FILTER is not supported"},
        {"PREFIX 2 p: SCHEMA t TEXT", "ERR t is not supported as an option"},
        {"SKIPINITIALSCAN SCHEMA t TEXT", "SKIPINITIALSCAN is not"},
        {"LANGUAGE german SCHEMA t TEXT", "LANGUAGE german is not"},
        {"ON LIST SCHEMA t TEXT", "ON LIST is not"},
        {"SCHEMA t TEXT PHONETIC dm:en", "PHONETIC is not"},
        {"SCHEMA t TEXT SORTABLE NOINDEX", NULL},
        {"SCHEMA v " VECTOR(1) " NOINDEX", "NOINDEX is not"},
        {"SCHEMA t GEOSHAPE", "GEOSHAPE is not"},
        {"SCHEMA v VECTOR SVS-VAMANA 0", "SVS-VAMANA is not"},
        {"SCHEMA v VECTOR FLAT 2 TYPE INT8", "TYPE INT8 is not"},
        {"SCHEMA v VECTOR FLAT 2 DIM 2", "TYPE, DIM and DISTANCE_METRIC"},
        {"SCHEMA v VECTOR FLAT 6 DIM 2", "fewer arguments"},
        {"SCHEMA v " VECTOR(0), "DIM needs"},
        {"SCHEMA v " VECTOR(32769), "DIM needs"},
        {"SCHEMA v " VECTOR(32768), NULL},
        {"SCHEMA t", "does not have a type"},
        {"SCHEMA", "a field"},
        {"PREFIX -1 SCHEMA t TEXT", "PREFIX needs"},
        {"SCHEMA t TEXT u AS t TAG", "Duplicate field"},
        {"SCHEMA c TAG SEPARATOR ab", "single character"},
        {"ON JSON SCHEMA $.a[ TAG", "invalid JSONPath"},
        {"SCORE 1.0 NOOFFSETS NOHL NOFIELDS NOFREQS MAXTEXTFIELDS LANGUAGE "
         "english SCHEMA t TEXT WEIGHT 2 SORTABLE WITHSUFFIXTRIE INDEXMISSING "
         "INDEXEMPTY",
         NULL},
    };
    struct buf text = {0};
    size_t i;

    for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        expect_schema(rows[i][0], rows[i][1]);
    expect_schema(repeat(&text, "SCHEMA", " f# TAG", 128, ""), NULL);
    expect_schema(repeat(&text, "SCHEMA", " f# TAG", 129, ""), "128 fields");
    expect_schema(repeat(&text, "SCHEMA ", "f", 32768, " TAG"), "32 KiB");
    buf_deinit(&text);
}

CASE(schema, the_encoding_omits_temporary_and_the_case_of_keywords)
{
    const struct bytes stored =
        BYTES_LIT("\6\0PREFIX\1\0001\2\0P:\11\0STOPWORDS\1\0001\2\0un"
                  "\6\0SCHEMA\1\0T\4\0TEXT");
    struct query_error error;
    struct schema *schema = schema_from(
        "prefix 1 P: Temporary 9 stopwords 1 UN schema T text", &error);
    size_t size;

    cr_expect(bytes_equal(schema->encoding, stored));
    schema_free(schema);
    schema = schema_decode(stored);
    cr_assert(schema != NULL);
    cr_expect(schema_covers(schema, BYTES_LIT("P:")));
    cr_expect(not(schema_covers(schema, BYTES_LIT("p:1"))));
    cr_expect(not(schema_covers(schema, BYTES_LIT("P"))));
    schema_free(schema);
    for (size = 0; size < stored.size; size++)
        cr_expect(schema_decode(bytes_of(stored.data, size)) == NULL);
    cr_expect(schema_decode(bytes_of(stored.data, stored.size + 1)) == NULL);
}

CASE(query, what_is_missing_or_mistaken_is_refused_by_name)
{
    static const char *const rows[][3] = {
        {"%fix%", "LEVEL12", "ERR a fuzzy term needs a higher feature level"},
        {"red ~fox", "LEVEL12", "an optional term needs"},
        {"@g:[13 52 10 km]", "LEVEL12", "a GEO query needs a higher"},
        {"fox=>{$weight: 2}", "LEVEL12", "$weight needs"},
        {"*", "LEVEL12 WITHSCORES", "ERR WITHSCORES needs"},
        {"*", "LEVEL12 SCORER DOCSCORE", "ERR SCORER needs"},
        {"*", "LEVEL12 FILTER n 1 2", "ERR FILTER needs"},
        {"-@c:{a} @c:{b}", "DIALECT 1", "add parentheses or DIALECT 2"},
        {"-fox (hen)", "DIALECT 1", "add parentheses or DIALECT 2"},
        {"@t:fox|@c:hen", "DIALECT 1", "not a TEXT"},
        {"@c:{a}|fox", "DIALECT 1", "add parentheses or DIALECT 2"},
        {"-@c:{a} @n>1", "DIALECT 1", NULL},
        {"%%fix%", "", "expected %"},
        {"%%%%fix%%%%", "", "expected a term"},
        {"w'f?x'", "", "wildcard"},
        {"@c:{w'f?x'}", "", "wildcard"},
        {"@g:[13 52 10 yd]", "", "m, km, mi or ft"},
        {"@g:[13 92 10 km]", "", "a valid longitude"},
        {"@t|c:fox", "", "lists of fields"},
        {"(fox)=>{$slop: 2}", "", "slop is not"},
        {"fox=>{$weight: -2}", "", "not negative"},
        {"*", "HIGHLIGHT", "ERR HIGHLIGHT is not supported"},
        {"*", "SCORER TFIDF", "SCORER TFIDF is not"},
        {"*", "FILTER t 1 2", "not a NUMERIC"},
        {"*", "FILTER n 1 2]", "is not a number"},
        {"*", "DIALECT 3", "DIALECT 3 is not"},
        {"*", "SORTBY v", "SORTBY a vector"},
        {"*", "SORTBY absent", "`absent`"},
        {"*", "LIMIT 0", "missing after LIMIT"},
        {"*", "LIMIT -1 1", "LIMIT needs"},
        {"*", "RETURN 2 t AS DIALECT 2", "AS needs"},
        {"*", "PARAMS 1 a", "PARAMS needs"},
        {"*", "PARAMS 6 a 1 b 2 a 3", "Duplicate parameter `a`"},
        {"$a", "PARAMS 2 b 1", "No such parameter `a`"},
        {"@absent:{a}", "", "Unknown field 'absent'"},
        {"@t:{a}", "", "not a TAG"},
        {"@c:the", "", "not a TEXT"},
        {"@c>1", "", "not a NUMERIC"},
        {"@n:[1 nan]", "", "'nan' is not a number"},
        {"(@c:{a}", "", "offset 7: expected )"},
        {"fox)", "", "expected the end"},
        {"fox |", "", "expected a term"},
        {"@c:{}", "", "expected a tag"},
        {"\"fox", "", "expected \""},
        {"*=>[KNN -1 @v $q]", BLOB, "KNN needs"},
        {"*=>[KNN 1 @v $q RERANK 1]", BLOB, "RERANK is not"},
        {"*=>[KNN 1 @v $q]", "PARAMS 2 q AAAAA", "blob size (5)"},
        {"*=>[KNN 1 @v $q]", "PARAMS 2 q AA\xff\x7f", "not finite"},
        {"@v:[VECTOR_RANGE -1 $q]", BLOB, "radius"},
        {"*=>[KNN 1 @v $q EF_RUNTIME 9 HYBRID_POLICY BATCHES BATCH_SIZE 5]",
         BLOB " DIALECT 1 LANGUAGE english TIMEOUT 0", NULL},
        {"@v:[VECTOR_RANGE 1 $q]=>{$EPSILON: 0.1; $yield_distance_as: d;}",
         BLOB " SORTBY d", NULL},
    };
    size_t i;

    for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        expect_query(rows[i][0], rows[i][1], rows[i][2]);
}

CASE(query, its_size_is_limited)
{
    const char *range = "@v:[VECTOR_RANGE 1 $q] ";
    struct buf text = {0}, more = {0};

    (void)repeat(&more, "fox", ")", 32, "");
    expect_query(repeat(&text, "", "(", 32, more.data), "", NULL);
    expect_query(repeat(&text, "-", "(", 32, more.data), "", "32 levels");
    expect_query(repeat(&text, "", "@t:", 1000, "fox"), "", "32 levels");
    expect_query(repeat(&text, "", "* ", 65536, ""), "", "too many terms");
    expect_query(repeat(&text, "", "a ", 300000, ""), "", "too many terms");
    expect_query(repeat(&text, "", range, 16, ""), BLOB, NULL);
    expect_query(repeat(&text, "", range, 17, ""), BLOB, "16 vectors");
    expect_query("*", repeat(&more, "RETURN 1025", " f#", 1025, ""), "1024");
    (void)repeat(&more, "PARAMS 2 p ", "0000000000000000", 1024, "");
    expect_query(repeat(&text, "", "@c:{$p}", 1000, ""), more.data, NULL);
    expect_query(repeat(&text, "", "@c:{$p}", 1024, ""), more.data, "16 MiB");
    buf_deinit(&text);
    buf_deinit(&more);
}

CASE(query, it_keeps_no_copy_of_a_parameter_for_each_use)
{
    struct buf text = {0}, options = {0};
    struct query_error error;
    struct schema *schema = schema_from(FIELDS, &error);
    struct query *query = query_from(
        schema, repeat(&text, "x", "|$p", 4000, ""),
        repeat(&options, "PARAMS 2 p ", "zzzzzzzz", 500, ""), &error);

    cr_assert(query != NULL, "%s", error.text);
    cr_expect(lt(u64, query->bytes, 1 << 20));
    query_free(query);
    schema_free(schema);
    buf_deinit(&text);
    buf_deinit(&options);
}

CASE(query, a_clamp_counts_only_if_it_could_cut_the_reply)
{
    static const struct {
        const char *text, *options;
        uint32_t count;
        bool is_clamped;
    } rows[] = {
        {"*", "", 10, false},
        {"*", "LIMIT 999990 10", 10, false},
        {"*", "LIMIT 999995 10", 5, true},
        {"*", "LIMIT 9223372036854775807 9223372036854775807", 0, true},
        {"*=>[KNN 5 @v $q]", BLOB " LIMIT 0 2000000", 1000000, false},
        {"*=>[KNN 9999999999 @v $q]", BLOB, 10, false},
        {"*=>[KNN 2000000 @v $q]", BLOB " LIMIT 0 2000000", 1000000, true},
        {"*=>[KNN 2000000 @v $q]", BLOB " SORTBY n", 10, true},
    };
    struct query_error error;
    struct schema *schema = schema_from(FIELDS, &error);
    size_t i;

    for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct query *query =
            query_from(schema, rows[i].text, rows[i].options, &error);

        cr_expect(eq(u32, query->count, rows[i].count), "row %zu", i);
        cr_expect(query->is_clamped == rows[i].is_clamped, "row %zu", i);
        cr_expect(le(u32, query->k, QUERY_RESULTS_MAX));
        query_free(query);
    }
    schema_free(schema);
}

CASE(query, a_failed_allocation_is_an_error)
{
    struct query_error error;
    struct schema *schema = schema_from(FIELDS, &error);
    bool has_failed = true;
    uint64_t n;

    for (n = 1; has_failed; n++) {
        struct query *query;

        fault_begin(n);
        query = query_from(schema, "-Foxes \"a red\" @c:{x|$q}=>[KNN 1 @v $q]",
                           BLOB " RETURN 3 t AS u", &error);
        has_failed = fault_end();
        expect_error(&error, has_failed ? "OOM" : NULL, "a fault");
        query_free(query);
    }
    cr_expect(gt(u64, n, 10));
    schema_free(schema);
}

/* Return the reply as one line, and begin another in RESP3. */
static const char *
take_line(struct reply *reply)
{
    size_t from, to = 0;

    for (from = 0; from < reply->out.used; from++) {
        char c = reply->out.data[from];

        if (c != '\r') reply->out.data[to++] = (char)(c == '\n' ? ' ' : c);
    }
    reply->out.data[to - 1] = '\0';
    reply->out.used = 0;
    reply->proto = 3;
    return reply->out.data;
}

CASE(search_reply, results_have_the_shapes_of_redis)
{
    static const char *const lines[] = {
        "*3 :7 $1 k *2 $1 t $2 ab",
        "%5 +attributes *0 +format +STRING +total_results :7 +results *1 %3 "
        "+id $1 k +extra_attributes %1 $1 t $2 ab +values *0 +warning *0",
    };
    struct query_error error;
    struct schema *schema = schema_from(FIELDS, &error);
    struct query *query = query_from(schema, "*", "", &error);
    struct reply reply;
    int i;

    reply_init(&reply);
    for (i = 0; i < 2; i++) {
        search_reply_begin(&reply, query, 7, 1);
        /* The second value is cut short. */
        search_reply_result(&reply, query, BYTES_LIT("k"),
                            BYTES_LIT("\1\0\0\0t\2\0\0\0ab\1\0\0\0u\2\0\0\0a"));
        search_reply_end(&reply);
        cr_expect(eq(str, take_line(&reply), lines[i]));
    }
    reply_deinit(&reply);
    query_free(query);
    schema_free(schema);
}

CASE(search_reply, info_echoes_the_definition)
{
    static const char *const parts[][3] = {
        {"*50 +index_name $1 i +index_options *1 +NOHL +index_definition *6",
         "*10 +identifier $1 c +attribute $1 d +type +TAG +SEPARATOR $1 | "
         "+CASESENSITIVE +SORTABLE +num_docs :7",
         "+hash_indexing_failures :2 +indexing :0 +percent_indexed $1 1 "
         "+gc_stats *0 +cursor_stats *0 +stopwords_list *1 $2 un"},
        {"%25 +index_name", "+key_type +HASH +prefixes *1 $0  +default_score",
         "%5 +identifier $1 c +attribute $1 d +type +TAG +SEPARATOR $1 | "
         "+flags *2 +CASESENSITIVE +SORTABLE +num_docs :7"},
    };
    struct query_error error;
    struct schema *schema =
        schema_from("NOHL STOPWORDS 1 un SCHEMA c AS d TAG SEPARATOR | "
                    "SORTABLE CASESENSITIVE",
                    &error);
    struct reply reply;
    int i, j;

    reply_init(&reply);
    for (i = 0; i < 2; i++) {
        const char *line;

        search_reply_info(&reply, BYTES_LIT("i"), schema, 7, 2);
        line = take_line(&reply);
        for (j = 0; j < 3; j++)
            cr_expect(strstr(line, parts[i][j]) != NULL, "%s", line);
    }
    reply_deinit(&reply);
    schema_free(schema);
}
