/*
 * Which documents match a query, in which order, and with which fields.
 */
#include "base/rng.h"
#include "storage/query/distance.h"
#include "support/case.h"
#include "support/documents.h"
#include "support/fault.h"

#include <math.h>

#define VECTOR(type) "VECTOR FLAT 6 DISTANCE_METRIC L2 DIM 2 TYPE " type
#define HASH                                                                   \
    "SCHEMA t TEXT u TEXT NOSTEM c TAG d TAG SEPARATOR | CASESENSITIVE "       \
    "n NUMERIC f TEXT SORTABLE UNF v " VECTOR("FLOAT16")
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
            cr_expect(sample_passes_signatures(&trial.sample, trial.query),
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
                   "king*;*walk;walkings*;*kl*");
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
CASE(words, a_word_begins_with_the_start_of_its_stem)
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
            struct bytes start;

            (void)snprintf(word, sizeof(word), "%s%s", head, ends[end]);
            start = words_stem_start(words_stem(&words, bytes_str(word)));
            cr_expect(strncmp(word, start.data, start.size) == 0, "%s", word);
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

/* Stemming it would hold its slot for long, after each write of the key. */
CASE(match, a_long_value_of_few_words_is_not_read_for_its_signature)
{
    struct buf hash = {0};
    struct trial trial;

    buf_must_printf(&hash, "u=short;t=");
    while (hash.used < 100000)
        buf_must_printf(&hash, "request handled ");
    buf_must_add(&hash, "", 1);
    trial_init(&trial, hash.data, "handle", "");
    cr_expect(document_signature(&trial.sample.document, 0) == UINT64_MAX);
    cr_expect(document_signature(&trial.sample.document, 1) ==
              words_bit(BYTES_LIT("short")));
    cr_expect(match_document(trial.query, &trial.sample.document));
    trial_deinit(&trial);
    buf_deinit(&hash);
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
