/*
 * Which documents match a query, in which order, and with which fields.
 */
#include "base/rng.h"
#include "storage/query/distance.h"
#include "storage/query/tally.h"
#include "support/case.h"
#include "support/documents.h"
#include "support/fault.h"

#include <math.h>

#define VECTOR(type) "VECTOR FLAT 6 DISTANCE_METRIC L2 DIM 2 TYPE " type
#define HASH                                                                   \
    "SCHEMA t TEXT u TEXT NOSTEM c TAG d TAG SEPARATOR | CASESENSITIVE "       \
    "n NUMERIC f TEXT SORTABLE UNF g GEO o TEXT NOINDEX v " VECTOR("FLOAT16")
#define JSON                                                                   \
    "ON JSON SCHEMA $.t AS t TEXT $.c AS c TAG $..e AS e TAG $.n AS n "        \
    "NUMERIC $.v AS v " VECTOR("FLOAT16")
/* As FLOAT16, "@@" is 2.125 and "@B" is 3.125. */
#define TARGET "PARAMS 2 q @@@@"

struct trial {
    struct schema *schema;
    struct query *query;
    struct sample sample;
};

static void
trial_init(struct trial *trial, const char *document, const char *text,
           const char *options)
{
    struct query_error error;

    trial->schema = schema_from(document[0] == '{' ? JSON : HASH, &error);
    trial->query = query_from(trial->schema, text, options, &error);
    cr_assert(trial->query != NULL, "%s: %s", text, error.text);
    sample_init(&trial->sample, document);
    cr_assert(sample_read(&trial->sample, trial->schema) == DOCUMENT_OK, "%s",
              document);
}

static void
trial_deinit(struct trial *trial)
{
    sample_deinit(&trial->sample);
    query_free(trial->query);
    schema_free(trial->schema);
}

/* Semicolons separate the queries of each list. */
static void
expect_matches(const char *document, const char *options, const char *hits,
               const char *misses)
{
    struct bytes lists[] = {bytes_str(misses), bytes_str(hits)};
    struct trial trial;
    int is_hit;

    for (is_hit = 0; is_hit < 2; is_hit++) {
        while (lists[is_hit].size > 0) {
            struct bytes part = ascii_take_until(&lists[is_hit], ';');
            char *text = mem_must_text(part.data, part.size);

            trial_init(&trial, document, text, options);
            cr_expect(match_document(trial.query, &trial.sample.document) ==
                          is_hit,
                      "%s in %s", text, document);
            cr_expect(sample_agrees_with_row(&trial.sample, trial.query),
                      "%s in %s", text, document);
            trial_deinit(&trial);
            mem_free(text);
        }
    }
}

CASE(match, words_are_folded_stemmed_and_split)
{
    expect_matches("t=The dog's WALKING to Öresund, ΟΔΟΣ;u=cats a\\-b x_y", "",
                   "walks;@t:walk;@t:'dog';öRESUND;οδοσ;οδος;the dog;@u:cats;"
                   "a\\-b;x_y;dog,cats;dog -the",
                   "@u:walk;@u:cat;the;oresund;b;x;@t:(dog cats); ;dog-cats");
    expect_matches("t=walking", "VERBATIM", "walking", "walk");
    expect_matches("t=walking", "", "walk*;*king;*lki*;walking*",
                   "king*;*walki;walkings*;*kl*");
    expect_matches("t=red", "PARAMS 6 w RED e  o red|x", "$w;@t:$w;$w*",
                   "red $e;$o");
    expect_matches("t=\xff\xc3 \xe2\x84\xaa \xc8\xba", "",
                   "\xff\xc3;k;\xe2\xb1\xa5", "\xff");
}

CASE(words, skipping_loses_no_word_that_contains_the_part)
{
    static const char *const rare[] = {"k", "K", "s",        "\\",  "-",
                                       "É", "é", "\xc5\xbf", "\xff"};
    static const char *const parts[] = {"k", "ks", "sk", "-k", "k-", "é", "\\"};
    struct query_error error;
    struct schema *schema = schema_from(HASH, &error);
    struct rng rng = {.state = 1};
    struct words words = {0};
    struct buf made = {0};
    size_t skipped = 0, found = 0;
    int round;

    for (round = 0; round < 20000; round++) {
        struct bytes part = bytes_str(parts[round % 7]), text, word;
        size_t counts[2] = {0};
        int skips, left;

        made.used = 0;
        for (left = round % 40; left > 0; left--)
            buf_must_printf(&made, "%s",
                            rng_below(&rng, 3) == 0   ? rare[rng_below(&rng, 9)]
                            : rng_below(&rng, 2) == 0 ? "x"
                                                      : " ");
        for (skips = 0; skips < 2; skips++) {
            for (text = buf_bytes(&made);;) {
                skipped += text.size;
                if (skips) words_skip(&text, part);
                skipped -= text.size;
                if (!words_next(&words, schema, &text, &word)) break;
                if (memmem(word.data, word.size, part.data, part.size) != NULL)
                    counts[skips] += word.size;
            }
        }
        cr_assert(eq(sz, counts[0], counts[1]), "round %d", round);
        found += counts[0];
    }
    cr_expect(skipped > 10000 && found > 10000);
    buf_deinit(&made);
    words_deinit(&words);
    schema_free(schema);
}

/* Matching relies on this property of libstemmer. */
CASE(words, a_stem_differs_from_its_word_only_at_its_end)
{
    static const char *const ends[] = {
        "",     "s",      "y",       "ed",  "ies",  "ied",   "ing",   "ying",
        "edly", "yingly", "ational", "bli", "enci", "iviti", "bility"};
    struct words words = {0};
    char word[16];
    size_t i, end;

    for (i = 0; i < 26 * 27; i++) {
        for (end = 0; end < sizeof(ends) / sizeof(ends[0]); end++) {
            const char head[] = {(char)('a' + i / 27),
                                 (char)(i % 27 < 26 ? 'a' + i % 27 : 0), 0};
            struct bytes stem;

            (void)snprintf(word, sizeof(word), "%s%s", head, ends[end]);
            stem = words_stem(&words, bytes_str(word));
            cr_expect(strncmp(word, stem.data, max_u64(stem.size, 3) - 2) == 0,
                      "%s", word);
        }
    }
    words_deinit(&words);
}

CASE(match, a_phrase_needs_adjacent_words_of_one_text)
{
    expect_matches("t=red red fox of the hills;u=", "",
                   "\"red fox\";\"Fox, hills\";@t:(\"red red fox\");@u:\"\"",
                   "\"fox red\";\"red hills\";\"fox hill\";@t:\"\";@f:\"\"");
    expect_matches("{\"t\":[\"big red\",\"fox\"]}", "", "red fox;\"big red\"",
                   "\"red fox\"");
}

CASE(match, operators_bind_as_in_the_grammar)
{
    expect_matches("t=red fox;u=hen", "",
                   "*;red fox|cat dog;cat dog|hen;-cat red;--red;@t:red hen;"
                   "@t:-hen;-(red cat);-@n:[1 2];ismissing(@n);-ismissing(@t)",
                   "-*;cat (dog|hen);-red cat|dog;@t:(red hen);ismissing(@t);"
                   "ismissing");
}

CASE(match, dialect_1_binds_as_in_redis)
{
    expect_matches("t=red fox;u=hen;c=x;n=1", "DIALECT 1",
                   "@t:red fox;-red cat;cat dog|red fox;@c:{x} cat|hen;"
                   "(@t:'red fox');cat|dog|hen;@t:red the hen;-cat -dog;"
                   "@c:{y}|@c:{x};@t:red hen @n==1;~cat dog",
                   "@t:red hen;-cat \"dog\";@c:{y} cat|hen;(-@t:'red fox');"
                   "cat @c:{y}|@n:[5];cat red*|hen");
}

CASE(match, dialect_2_has_the_quirks_of_redis)
{
    expect_matches("t=red fox 7;u=hen;c=x", "PARAMS 2 p hen",
                   "-red cat*;red|cat @c:{y};cat|dog|red @c:{x};'red fox'",
                   "@t:red $p;@t:red he*;red|cat|dog @c:{y};'fox red';red -8;"
                   "red-7");
}

/* Nodes of release 1.0 answer other parts of the same search. */
CASE(match, below_level_13_a_query_means_what_it_did)
{
    expect_matches("t=red fox ads agre;u=hen walk;c='a',b  c,d",
                   "LEVEL12 DIALECT 1",
                   "@t:red hen;'fox red';red -8;ad;red|cat|dog @c:{y};"
                   "@c:{'a'};@c:{b  c};@c:{\\d}",
                   "-red cat;walking;agreed;@c:{'d'}");
    expect_matches("t=ads agre;u=walk", "", "walking;agreed", "ad;@u:walking");
    expect_matches("t=happy", "LEVEL12", "*ppy", "*ppi");
    expect_matches("t=happy", "", "*ppy;*ppi", "happi*");
}

CASE(match, a_tag_has_the_spellings_of_redis)
{
    const char *document = "c=san jose,corp\\admin,eu-west,x  y,'tis";

    expect_matches(document, "PARAMS 2 p eu\\-west",
                   "@c:{'san jose'};@c:{san   jose};@c:{\"corp\\admin\"};"
                   "@c:{corp\\\\admin};@c:{$p};@c:{'x  y'};@c:{x\\ \\ y};"
                   "@c:{'tis|'z'}",
                   "@c:{x  y};@c:{\"san  jose\"}");
    expect_matches(document, "DIALECT 1", "@c:{'san  jose'}", "@c:{'x  y'}");
}

CASE(match, a_fuzzy_word_counts_edits_of_characters)
{
    expect_matches("t=Grüße kitten", "",
                   "%grüße%;%gruße%;%grße%;%grüßen%;%%gruse%%;%%%sitting%%%",
                   "%gruse%;%%sitting%%;%iktten%;@u:%kitten%");
    expect_matches("t=ab", "", "%ab\x80\x80\x80%",
                   "%ab\x80\x80\x80\x80\x80\x80\x80\x80%");
}

CASE(match, points_filters_and_fields_without_an_index)
{
    expect_matches("g=13.4,52.5;o=fox", "",
                   "@g:[13.4 52.6 11.2 km];@g:[13.4 52.5 1 M];-@o:fox",
                   "@g:[13.4 52.6 11.1 km];@g:[13.4 52.6 6 mi];fox;@o:fox;fo*");
    expect_matches("t=fox;n=2", "FILTER n (1 2 FILTER n -inf +inf", "fox|hen",
                   "hen;the");
    expect_matches("t=fox;n=2", "FILTER n 1 (2", "", "fox;*");
}

CASE(match, tags_are_whole_and_trimmed)
{
    expect_matches("c= New York ,a-b,É;d=Ab,c|d", "PARAMS 2 p A-B",
                   "@c:{new york};@c:{ x | a\\-b };@c:{\"a-b\"};@c:{é};@c:{$p};"
                   "@c:{new*};@c:{*ork};@c:{*w\\ y*};@d:{Ab\\,c};@d:{d}",
                   "@c:{new};@c:{\"\"};@c:{new\\*};@d:{ab\\,c};@d:{Ab};york");
    expect_matches("c=", "", "@c:{\"\"}", "ismissing(@c);@d:{\"\"}");
    expect_matches("{\"c\":[\"a,b\",true,null],\"e\":\"x\",\"o\":{\"e\":\"\"},"
                   "\"t\":null}",
                   "", "@c:{a\\,b};@c:{true};@e:{x} @e:{\"\"};ismissing(@t)",
                   "@c:{a};@c:{false};@c:{null}");
}

CASE(match, numbers_compare_with_open_and_closed_bounds)
{
    expect_matches("n=-2.5", "PARAMS 2 p 2.5",
                   "@n:[-2.5];@n:[-inf +inf];@n:[(-3,-25e-1];@n==-$p;@n!=2;"
                   "@n<=-2.5;@n >= -2.5;@n<0;@n>-3;@n:[-$p ($p]",
                   "@n:[(-2.5 0];@n:[-3 (-2.5];@n:[0 -3];@n<-2.5;@n>-2.5;"
                   "@n!=-2.5");
    expect_matches("n=inf", "", "@n:[0 inf]", "@n:[0 (inf];@n>inf");
    expect_matches("{\"n\":[1,null,9]}", "", "@n==1 @n==9", "@n:[2 8]");
}

CASE(match, a_radius_is_inclusive_and_knn_needs_the_vector)
{
    const char *hits = "@v:[VECTOR_RANGE 1 $q];*=>[KNN 1 @v $q]";
    const char *misses = "@v:[VECTOR_RANGE 0.999 $q];fox=>[KNN 1 @v $q]";

    expect_matches("v=@@@B", TARGET, hits, misses);
    expect_matches("{\"v\":[2.125,3.125]}", TARGET, hits, misses);
    expect_matches("n=1", TARGET, "-@v:[VECTOR_RANGE inf $q]", hits);
}

CASE(document, a_malformed_number_or_vector_leaves_it_out)
{
    static const char *const documents[] = {
        "n=one",
        "n=",
        "n=nan",
        "v=@@@",
        "v=@@@|",
        "{\"n\":\"1\"}",
        "{\"n\":[[1]]}",
        "{\"v\":[1]}",
        "{\"v\":[]}",
        "{\"v\":[1,null,2]}",
        "{\"v\":\"@@@@\"}",
        "{\"v\":[1,65520]}",
    };
    struct query_error error;
    struct schema *schemas[] = {schema_from(HASH, &error),
                                schema_from(JSON, &error)};
    struct sample sample;
    size_t i;

    for (i = 0; i < sizeof(documents) / sizeof(documents[0]); i++) {
        bool is_json = documents[i][0] == '{';

        sample_init(&sample, documents[i]);
        cr_expect(sample_read(&sample, schemas[is_json]) == DOCUMENT_MALFORMED,
                  "%s", documents[i]);
        cr_expect(sample_read(&sample, schemas[!is_json]) ==
                  DOCUMENT_OTHER_TYPE);
        sample_deinit(&sample);
    }
    schema_free(schemas[0]);
    schema_free(schemas[1]);
}

CASE(document, each_level_leaves_out_its_own)
{
    struct query_error error;
    struct schema *schema = schema_from(
        "ON JSON SCHEMA $.g GEO $.c[*] AS v " VECTOR("FLOAT16"), &error);
    struct query *query =
        query_from(schema, "*=>[KNN 1 @v $q]", TARGET, &error);
    struct sample sample;
    const struct document *document = &sample.document;

    sample_init(&sample, "{\"g\":\"1, 2\",\"c\":[[9,9],null,[2.125,4.125]]}");
    cr_assert(sample_read(&sample, schema) == DOCUMENT_OK);
    cr_expect(document->is_left_out[DOCUMENT_LEVEL_12] &&
              !document->is_left_out[DOCUMENT_LEVEL_13]);
    cr_expect(leaf_distance(query, query->vectors, document->values[1]) == 4);
    sample_deinit(&sample);
    sample_init(&sample, "{\"g\":\"1,99\"}");
    cr_assert(sample_read(&sample, schema) == DOCUMENT_OK);
    cr_expect(!document->is_left_out[DOCUMENT_LEVEL_12] &&
              document->is_left_out[DOCUMENT_LEVEL_13]);
    sample_deinit(&sample);
    sample_init(&sample, "{\"c\":[[1,2,3],[4]]}");
    cr_expect(sample_read(&sample, schema) == DOCUMENT_MALFORMED);
    sample_deinit(&sample);
    query_free(query);
    schema_free(schema);
}

CASE(document, it_has_the_first_expiry_of_an_indexed_field)
{
    struct trial trial;
    int i;

    trial_init(&trial, "n=1", "*", "");
    cr_expect(eq(i64, trial.sample.document.expire_ms, 0));
    for (i = 0; i < 3; i++) {
        struct element field = {.name = bytes_of(&"xut"[i], 1),
                                .value = BYTES_LIT("fox"),
                                .expire_ms = 1000 + i};

        (void)collection_put(&trial.sample.collection, &field);
    }
    cr_assert(sample_read(&trial.sample, trial.schema) == DOCUMENT_OK);
    cr_expect(eq(i64, trial.sample.document.expire_ms, 1001));
    trial.sample.collection.now_ms = 2000;
    cr_assert(sample_read(&trial.sample, trial.schema) == DOCUMENT_OK);
    cr_expect(trial.sample.document.values[0].data == NULL);
    trial_deinit(&trial);
}

CASE(document, json_numbers_round_to_the_nearest_element)
{
    static const struct {
        const char *type, *document;
        double first, second;
    } rows[] = {
        {"FLOAT16", "{\"v\":[2049,-2051]}", 2048, -2052},
        {"FLOAT16", "{\"v\":[65519,1e-7]}", 65504, 0x1p-23},
        {"FLOAT16", "{\"v\":[1.9999,0]}", 2, 0},
        {"BFLOAT16", "{\"v\":[257,-1e38]}", 256, -0x1.2cp126},
        {"FLOAT32", "{\"v\":[16777217,0.5]}", 16777216, 0.5},
        {"FLOAT64", "{\"v\":[18446744073709551615,0.1]}", 0x1p64, 0.1},
    };
    struct query_error error;
    struct sample sample;
    char text[128];
    double got[2];
    size_t i;

    for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct schema *schema;

        (void)snprintf(text, sizeof(text), "ON JSON SCHEMA $.v " VECTOR("%s"),
                       rows[i].type);
        schema = schema_from(text, &error);
        sample_init(&sample, rows[i].document);
        cr_assert(sample_read(&sample, schema) == DOCUMENT_OK);
        distance_decode(schema->fields[0].element,
                        sample.document.values[0].data, 0, 2, got);
        cr_expect(eq(dbl, got[0], rows[i].first));
        cr_expect(eq(dbl, got[1], rows[i].second));
        sample_deinit(&sample);
        schema_free(schema);
    }
}

static double
measure(enum schema_metric metric, uint32_t count, const double *one,
        const double *other)
{
    struct schema_field field = {
        .element = SCHEMA_FLOAT64, .metric = metric, .dimensions = count};

    return distance_exact(&field, (const char *)one, (const char *)other);
}

CASE(distance, it_equals_a_plain_computation_for_any_length)
{
    double a[200], b[200], ab = 0, aa = 0, bb = 0, zero = 0, huge = 1e200;
    struct rng rng = {.state = 1};
    uint32_t n;

    for (n = 1; n <= 200; n++) {
        a[n - 1] = (double)rng_below(&rng, 2000) / 8 - 124.9375;
        b[n - 1] = (double)rng_below(&rng, 2000) / 8 - 124.9375;
        ab += a[n - 1] * b[n - 1];
        aa += a[n - 1] * a[n - 1];
        bb += b[n - 1] * b[n - 1];
        cr_expect(eq(dbl, measure(SCHEMA_L2, n, a, b), aa - 2 * ab + bb));
        cr_expect(eq(dbl, measure(SCHEMA_IP, n, a, b), 1 - ab));
        cr_expect(epsilon_eq(dbl, measure(SCHEMA_COSINE, n, a, b),
                             1 - ab / sqrt(aa * bb), 1e-12));
        cr_expect(eq(dbl, measure(SCHEMA_COSINE, n, a, a), 0));
    }
    cr_expect(eq(dbl, measure(SCHEMA_COSINE, 1, a, &zero), 1));
    cr_expect(eq(dbl, measure(SCHEMA_COSINE, 1, &huge, &huge), HUGE_VAL));
}

/* The first document must come first, although its key is the greater. */
static void
expect_order(const char *options, const char *first, const char *second)
{
    struct bytes sorts[2];
    struct trial trials[2];
    int i;

    for (i = 0; i < 2; i++) {
        struct trial *trial = &trials[i];

        trial_init(trial, i == 0 ? first : second, "*=>[KNN 9 @v $q]", options);
        sorts[i] = match_sort_value(
            trial->query,
            trial->sample.document.values[match_sort_field(trial->query)]);
    }
    cr_expect(match_compare(trials[0].query, sorts[0], BYTES_LIT("b"), sorts[1],
                            BYTES_LIT("a")) < 0,
              "%s before %s", first, second);
    cr_expect(match_compare(trials[0].query, sorts[1], BYTES_LIT("a"), sorts[1],
                            BYTES_LIT("b")) < 0,
              "a tie goes by key");
    trial_deinit(&trials[0]);
    trial_deinit(&trials[1]);
}

CASE(match, missing_values_sort_last_in_both_directions)
{
    expect_order(TARGET, "v=@B@@", "v=@B@B");
    expect_order(TARGET " SORTBY n", "n=-10", "n=-9");
    expect_order(TARGET " SORTBY n", "n=-1", "n=0");
    expect_order(TARGET " SORTBY @n ASC", "n=9", "n=10");
    expect_order(TARGET " SORTBY n", "n=inf", "t=x");
    expect_order(TARGET " SORTBY n DESC", "n=10", "n=9");
    expect_order(TARGET " SORTBY n DESC", "n=-inf", "t=x");
    expect_order(TARGET " SORTBY t", "t=a", "t=B");
    expect_order(TARGET " SORTBY f", "f=B", "f=a");
    expect_order(TARGET " SORTBY t DESC", "t=", "n=1");
    expect_order(TARGET " SORTBY n", "{\"n\":[1,9]}", "{\"n\":[2,0]}");
}

static void
expect_content(const char *document, const char *options, const char *want)
{
    struct buf out = {0}, shown = {0};
    struct trial trial;
    size_t at, size;

    trial_init(&trial, document, "*=>[KNN 1 @v $q]", options);
    cr_assert(match_content(trial.query, &trial.sample.document, 0, &out));
    for (at = 0; at < out.used; at += 4 + size) {
        size = bytes_little(out.data + at, 4);
        buf_must_printf(&shown, " %.*s", (int)size, out.data + at + 4);
    }
    buf_must_add(&shown, "", 1);
    cr_expect(eq(str, shown.data + (out.used > 0), want));
    for (size = at - 1; at > 0 && size <= at; size++) {
        out.used = 0;
        cr_expect(match_content(trial.query, &trial.sample.document, size,
                                &out) == (size == at));
    }
    buf_deinit(&out);
    buf_deinit(&shown);
    trial_deinit(&trial);
}

CASE(match, a_result_shows_the_fields_that_were_asked_for)
{
    const char *hash = "v=@@@B;x=1;__v_score=old";
    const char *json = "{\"v\":[2.125,2.125],\"n\":3.0,\"c\":[true,\"a\"]}";

    expect_content(hash, TARGET, "__v_score 1 v @@@B x 1");
    expect_content(hash, TARGET " NOCONTENT", "");
    expect_content(hash, TARGET " RETURN 0", "");
    expect_content(hash, TARGET " RETURN 6 x x __v_score AS d t", "x 1 d 1");
    expect_content(hash, TARGET " RETURN 1 x RETURN 1 v", "x 1 v @@@B");
    expect_content(json, TARGET " RETURN 7 n c $.c[0] $.c[1] AS a $.[",
                   "n 3 c [true,\"a\"] $.c[0] 1 a a");
    expect_content("{\"n\":1,\"v\":[2.125,1.125]}", TARGET " SORTBY n",
                   "__v_score 1 n 1 $ {\"n\":1,\"v\":[2.125,1.125]}");
}

CASE(match, a_long_document_is_split_once_and_not_read_without_end)
{
    struct buf hash = {0}, text = {0};
    struct trial trial;

    buf_must_printf(&hash, "t=");
    while (hash.used < 200000)
        buf_must_printf(&hash, "request ");
    buf_must_printf(&hash, "handled%c", 0);
    for (int is_phrase = 0; is_phrase < 2; is_phrase++) {
        text.used = 0;
        buf_must_printf(&text, "%s", is_phrase ? "\"" : "");
        for (int i = 0; i < 2000; i++)
            buf_must_printf(&text, "request%s", is_phrase ? " " : "x|");
        buf_must_printf(&text, "handled%s%c", is_phrase ? "\"" : "", 0);
        trial_init(&trial, hash.data, text.data, "");
        cr_expect(match_document(trial.query, &trial.sample.document) !=
                  is_phrase);
        cr_expect((trial.query->work > trial.query->work_max) == is_phrase);
        cr_expect(lt(u64, trial.query->work, is_phrase ? 80000000 : 2000000));
        trial_deinit(&trial);
    }
    buf_deinit(&hash);
    buf_deinit(&text);
}

/* ---- scores ---- */

static const char *const corpus[] = {"t=walking walks home;c=a,b",
                                     "t=walk;u=home home;c=a", "u=far away"};

/* Each document is counted on its own, as if by another node. */
static double
score_of(const char *fields, const char *text, const char *options,
         size_t which)
{
    struct query_error error;
    struct schema *schema = schema_from(fields, &error);
    struct query *query = query_from(schema, text, options, &error);
    struct buf parts[ARRAY_LEN(corpus)] = {0};
    struct sample sample;
    double score;

    cr_assert(query != NULL, "%s: %s", text, error.text);
    for (size_t i = 0; i < ARRAY_LEN(corpus); i++) {
        sample_init(&sample, corpus[i]);
        cr_assert(sample_read(&sample, schema) == DOCUMENT_OK);
        cr_assert(tally_reset(query));
        match_count(query, &sample.document);
        tally_write(query, &parts[i]);
        sample_deinit(&sample);
    }
    cr_assert(tally_reset(query));
    for (size_t i = 0; i < ARRAY_LEN(corpus); i++) {
        cr_assert(tally_add(query, buf_bytes(&parts[i])));
        buf_deinit(&parts[i]);
    }
    sample_init(&sample, corpus[which]);
    cr_assert(sample_read(&sample, schema) == DOCUMENT_OK);
    cr_assert(match_document(query, &sample.document), "%s", text);
    score = match_score(query, &sample.document);
    sample_deinit(&sample);
    query_free(query);
    schema_free(schema);
    return score;
}

/* For a term of `count` documents, in the first. The average length is 4. */
static double
bm25(double count, double frequency)
{
    return log(1 + (3 - count + 0.5) / (count + 0.5)) * 2.2 * frequency /
           (frequency + 1.2 * (0.25 + 0.75 * 3 / 4));
}

CASE(score, it_is_the_sum_of_bm25_over_the_matching_parts)
{
    const char *fields = "SCORE 0.5 SCHEMA t TEXT u TEXT WEIGHT 2.5 c TAG";
    const double word = bm25(1, 1), stem = bm25(1, 2), home = bm25(2, 1);
    const struct {
        const char *text;
        double score;
    } rows[] = {
        {"walks", word + stem},
        {"walks=>{$weight:3}", 3 * word + stem},
        {"(walks|far|home)=>{$weight:3}", 3 * (word + stem + home)},
        {"@t:home ~far -away", home},
        {"(home far)|walk", stem},
        {"\"walks home\"", word + home},
        {"wal*", word},
        {"*alk*", stem},
        {"@c:{a|b|z}", home + word},
        {"*", 2.2 / (1 + 1.2 * (0.25 + 0.75 * 3 / 4))},
        {"-far", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect(epsilon_eq(dbl,
                             score_of(fields, rows[i].text, "WITHSCORES", 0),
                             0.5 * rows[i].score, 1e-11),
                  "%s", rows[i].text);
    cr_expect(score_of(fields, "home", "WITHSCORES SCORER DOCSCORE", 1) == 0.5);
    cr_expect(score_of("SCHEMA c TAG", "@c:{a}", "WITHSCORES", 1) == 0);
}

CASE(score, only_the_first_200_terms_of_a_pattern_count)
{
    struct buf hash = {0}, written = {0};
    struct trial trial;

    buf_must_printf(&hash, "t=");
    for (int i = 300; i > 0; i--)
        buf_must_printf(&hash, "w%03d ", i);
    buf_must_add(&hash, "", 1);
    trial_init(&trial, hash.data, "w*", "");
    cr_assert(tally_reset(trial.query));
    match_count(trial.query, &trial.sample.document);
    tally_write(trial.query, &written);
    cr_assert(tally_reset(trial.query));
    cr_assert(tally_add(trial.query, buf_bytes(&written)));
    for (int i = 200; i <= 201; i++)
        cr_expect((tally_pattern_rarity(trial.query,
                                        &trial.query->nodes[trial.query->root],
                                        bytes_str(i == 200 ? "w200" : "w201")) >
                   0) == (i == 200));
    written.used--;
    cr_expect(not(tally_add(trial.query, buf_bytes(&written))));
    trial_deinit(&trial);
    buf_deinit(&hash);
    buf_deinit(&written);
}

CASE(score, the_index_is_counted_only_if_the_order_or_reply_needs_it)
{
    static const struct {
        const char *text, *options;
        bool is_ranked, needs_tally;
    } rows[] = {
        {"fox", "", true, true},
        {"@c:{a|b}", "", true, true},
        {"@c:{a} @n>1 -fox", "", true, false},
        {"*", "", true, false},
        {"*", "WITHSCORES SORTBY n", false, true},
        {"@n>1", "", false, false},
        {"fox", "LIMIT 0 0", false, false},
        {"fox", "SCORER DOCSCORE", false, false},
        {"fox=>[KNN 1 @v $q]", TARGET, false, false},
        {"fox", "LEVEL12", false, false},
    };
    struct trial trial;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        trial_init(&trial, "n=1", rows[i].text, rows[i].options);
        cr_expect((trial.query->order == QUERY_BY_SCORE) == rows[i].is_ranked &&
                      trial.query->needs_tally == rows[i].needs_tally,
                  "row %zu", i);
        trial_deinit(&trial);
    }
}

CASE(match, a_failed_allocation_is_never_a_silent_miss)
{
    bool has_failed = true;
    uint64_t n;

    for (n = 1; has_failed; n++) {
        struct document *document;
        enum document_status status;
        struct buf out = {0};
        struct trial trial;
        bool is_done;

        trial_init(&trial, "t=Red;n=1", "red @n==1", "");
        document = &trial.sample.document;
        document_deinit(document);
        words_deinit(&trial.query->words);
        fault_begin(n);
        status = sample_read(&trial.sample, trial.schema);
        is_done = status == DOCUMENT_OK;
        cr_expect(is_done || status == DOCUMENT_NO_MEMORY);
        cr_expect(!is_done || match_document(trial.query, document) ||
                  trial.query->words.has_failed);
        is_done = is_done && !trial.query->words.has_failed &&
                  match_content(trial.query, document, 0, &out);
        has_failed = fault_end();
        cr_expect(is_done != has_failed, "fault %d", (int)n);
        buf_deinit(&out);
        trial_deinit(&trial);
    }
    cr_expect(gt(u64, n, 3));
}
