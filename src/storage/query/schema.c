/*
 * schema.c - parse FT.CREATE's arguments, and encode them for the catalog.
 */
#include "storage/query/schema.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "storage/query/keywords.h"
#include "storage/query/words.h"
#include "storage/types/json/jsonpath.h"

#include <stdlib.h>

const char *const schema_types[] = {"TAG", "NUMERIC", "TEXT",
                                    "GEO", "VECTOR",  NULL};
const char *const schema_elements[] = {"FLOAT32", "FLOAT64", "FLOAT16",
                                       "BFLOAT16", NULL};
const char *const schema_metrics[] = {"COSINE", "IP", "L2", NULL};
const char *const schema_flags[] = {
    "CASESENSITIVE",  "SORTABLE",   "UNF",          "NOSTEM", "NOINDEX",
    "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING", NULL};
const char *const schema_options[] = {"NOFREQS", "NOFIELDS",      "NOOFFSETS",
                                      "NOHL",    "MAXTEXTFIELDS", NULL};

#define STOP_WORDS                                                             \
    "a an and are as at be but by for if in into is it no not of on or such "  \
    "that the their then there these they this to was will with"

enum { STOP_WORD_COUNT = 33 };

static struct bytes *
new_list(struct bytes *old, uint32_t count)
{
    return mem_must_array(old, count + 1, sizeof(*old));
}

/* A longer list could not be encoded. */
static uint32_t
take_count(struct keywords *in)
{
    uint32_t count = keywords_count(in);

    return count < SCHEMA_BYTES_MAX ? count : SCHEMA_BYTES_MAX;
}

static void
parse_prefixes(struct keywords *in, struct schema *schema)
{
    uint32_t count = take_count(in);

    schema->prefixes = new_list(schema->prefixes, schema->prefix_count + count);
    while (count-- > 0)
        schema->prefixes[schema->prefix_count++] = keywords_value(in);
}

static void
parse_stop_words(struct keywords *in, struct schema *schema)
{
    uint32_t count = take_count(in);
    struct words words = {0};

    schema->has_stop_words = true;
    schema->stop_words = new_list(schema->stop_words, count);
    schema->stop_word_count = 0;
    while (count-- > 0 && in->left > 0)
        schema->stop_words[schema->stop_word_count++] =
            keywords_replace(in, words_fold(&words, *in->args));
    if (words.has_failed) keywords_fail(in, KEYWORDS_NO_MEMORY);
    words_deinit(&words);
}

static bool
accept_temporary(struct keywords *in)
{
    struct buf *encoding = in->encoding;
    bool is_temporary;

    in->encoding = NULL;
    is_temporary = keywords_accept(in, "TEMPORARY");
    if (is_temporary) (void)keywords_integer(in, 0, INT64_MAX);
    in->encoding = encoding;
    return is_temporary;
}

static void
parse_options(struct keywords *in, struct schema *schema, bool *is_temporary)
{
    static const char *const sources[] = {"HASH", "JSON", NULL};

    while (in->left > 0 && !keywords_accept(in, "SCHEMA")) {
        int option = keywords_accept_any(in, schema_options);

        if (option >= 0)
            schema->options |= 1u << option;
        else if (keywords_accept(in, "ON"))
            schema->is_json = keywords_choice(in, sources) == 1;
        else if (keywords_accept(in, "PREFIX"))
            parse_prefixes(in, schema);
        else if (keywords_accept(in, "STOPWORDS"))
            parse_stop_words(in, schema);
        else if (keywords_accept(in, "SCORE"))
            schema->score = keywords_number(in);
        else if (accept_temporary(in))
            *is_temporary = true;
        else if (!keywords_accept_language(in))
            keywords_refuse(in);
    }
}

static void
parse_vector(struct keywords *in, struct schema_field *field)
{
    static const char *const algorithms[] = {"FLAT", "HNSW", NULL};
    static const char *const hints[] = {"INITIAL_CAP", "BLOCK_SIZE",
                                        "EF_RUNTIME", "EPSILON", NULL};
    int element = -1, metric = -1;
    uint32_t count;

    field->is_hnsw = keywords_choice(in, algorithms) == 1;
    field->edges = 16;
    field->ef_construction = 200;
    for (count = keywords_count(in); count >= 2 && in->left > 0; count -= 2) {
        if (keywords_accept(in, "TYPE"))
            element = keywords_choice(in, schema_elements);
        else if (keywords_accept(in, "DISTANCE_METRIC"))
            metric = keywords_choice(in, schema_metrics);
        else if (keywords_accept(in, "DIM"))
            field->dimensions =
                (uint32_t)keywords_integer(in, 1, SCHEMA_DIMENSIONS_MAX);
        else if (keywords_accept(in, "M"))
            field->edges = keywords_integer(in, 0, INT32_MAX);
        else if (keywords_accept(in, "EF_CONSTRUCTION"))
            field->ef_construction = keywords_integer(in, 0, INT32_MAX);
        else if (keywords_accept_any(in, hints) >= 0)
            (void)keywords_number(in);
        else
            keywords_refuse(in);
    }
    if (count > 0 || element < 0 || metric < 0 || field->dimensions == 0) {
        keywords_fail(in, "ERR a vector needs pairs of arguments that include "
                          "TYPE, DIM and DISTANCE_METRIC");
        return;
    }
    field->element = (enum schema_element)element;
    field->metric = (enum schema_metric)metric;
}

/* Return false at the next field's name. */
static bool
parse_field_option(struct keywords *in, struct schema_field *field)
{
    int flag = keywords_accept_any(in, schema_flags);

    if (flag == SCHEMA_NOINDEX && field->type == SCHEMA_VECTOR) {
        keywords_fail(in, "ERR NOINDEX is not supported for a vector");
    } else if (flag >= 0) {
        field->flags |= 1u << flag;
    } else if (field->type == SCHEMA_TEXT && keywords_accept(in, "WEIGHT")) {
        field->weight = keywords_number(in);
    } else if (field->type == SCHEMA_TAG && keywords_accept(in, "SEPARATOR")) {
        struct bytes separator = keywords_value(in);

        if (separator.size == 1)
            field->separator = separator.data[0];
        else
            keywords_fail(in, "ERR SEPARATOR needs a single character");
    } else if (keywords_accept(in, "PHONETIC")) {
        keywords_fail(in, "ERR %s is not supported", in->last);
    } else {
        return false;
    }
    return true;
}

static void
check_path(struct keywords *in, struct bytes text)
{
    struct jsonpath path;
    struct pool pool;
    const char *reason;

    pool_init(&pool, NULL);
    reason = jsonpath_parse(&path, text, &pool);
    if (reason != NULL)
        keywords_fail(in, "ERR invalid JSONPath '%.*s': %s",
                      KEYWORDS_SHOWN(text), reason);
    jsonpath_deinit(&path);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
}

static void
parse_field(struct keywords *in, struct schema *schema)
{
    struct schema_field field = {.path = keywords_value(in), .weight = 1};

    field.name = keywords_accept(in, "AS") ? keywords_value(in) : field.path;
    if (in->left == 0)
        keywords_fail(in, "ERR Field `%.*s` does not have a type",
                      KEYWORDS_SHOWN(field.name));
    in->last = "field type";
    field.type = (enum schema_type)keywords_choice(in, schema_types);
    if (field.type == SCHEMA_TAG && !schema->is_json) field.separator = ',';
    if (field.type == SCHEMA_VECTOR) parse_vector(in, &field);
    while (parse_field_option(in, &field))
        continue;
    if (schema->is_json) check_path(in, field.path);
    if (schema_find(schema, field.name) >= 0)
        keywords_fail(in, "ERR Duplicate field in schema - %.*s",
                      KEYWORDS_SHOWN(field.name));
    if (schema->field_count == SCHEMA_FIELDS_MAX)
        keywords_fail(in, "ERR an index has at most 128 fields");
    schema->fields =
        mem_must_array(schema->fields, schema->field_count + 1, sizeof(field));
    schema->fields[schema->field_count++] = field;
}

static void
fill_defaults(struct schema *schema)
{
    const char *rest = STOP_WORDS;
    uint32_t i;

    if (schema->prefix_count == 0) {
        schema->prefixes = new_list(schema->prefixes, 1);
        schema->prefixes[schema->prefix_count++] = BYTES_LIT("");
    }
    if (!schema->has_stop_words) {
        schema->stop_words = new_list(NULL, STOP_WORD_COUNT);
        while (*rest != '\0')
            schema->stop_words[schema->stop_word_count++] =
                ascii_take_word(&rest);
    }
    schema->sorted_stop_words = new_list(NULL, schema->stop_word_count);
    memcpy(schema->sorted_stop_words, schema->stop_words,
           schema->stop_word_count * sizeof(struct bytes));
    qsort(schema->sorted_stop_words, schema->stop_word_count,
          sizeof(struct bytes), words_compare);
    for (i = 0; i < schema->stop_word_count; i++) {
        struct bytes word = schema->stop_words[i];

        if (word.size > 0)
            schema->stop_sizes[word.data[0] & 31] |= 1u << (word.size & 31);
    }
}

struct schema *
schema_parse(const struct bytes *args, uint32_t count, bool *is_temporary,
             struct query_error *error)
{
    struct buf encoding = {0};
    struct keywords in = {args, count, "FT.CREATE", error, &encoding};
    struct schema *schema;
    uint32_t i;

    /* Folding can make a stop word half as long again. */
    for (i = 0; i < count; i++)
        encoding.room += 2 + args[i].size * 3 / 2;
    if (encoding.room > SCHEMA_BYTES_MAX) encoding.room = SCHEMA_BYTES_MAX;
    schema = mem_must_zero(sizeof(*schema) + encoding.room);
    encoding.data = (char *)(schema + 1);
    schema->score = 1;
    error->text[0] = '\0';
    *is_temporary = false;
    parse_options(&in, schema, is_temporary);
    if (in.left == 0) keywords_fail(&in, "ERR SCHEMA and a field are required");
    while (in.left > 0)
        parse_field(&in, schema);
    if (keywords_have_failed(&in)) {
        schema_free(schema);
        return NULL;
    }
    schema->encoding = buf_bytes(&encoding);
    fill_defaults(schema);
    return schema;
}

struct schema *
schema_decode(struct bytes encoding)
{
    struct query_error error;
    struct schema *schema;
    struct bytes *args;
    bool is_temporary;
    uint32_t count = 0;
    size_t at = 0;

    if (encoding.size > SCHEMA_BYTES_MAX) return NULL;
    args = new_list(NULL, (uint32_t)encoding.size / 2);
    while (at + 2 <= encoding.size) {
        size_t size = bytes_little(encoding.data + at, 2);

        if (size > encoding.size - at - 2) break;
        args[count++] = bytes_of(encoding.data + at + 2, size);
        at += 2 + size;
    }
    schema = schema_parse(args, count, &is_temporary, &error);
    mem_free(args);
    if (schema == NULL || bytes_equal(schema->encoding, encoding))
        return schema;
    schema_free(schema);
    return NULL;
}

void
schema_free(struct schema *schema)
{
    if (schema == NULL) return;
    mem_free(schema->prefixes);
    mem_free(schema->stop_words);
    mem_free(schema->sorted_stop_words);
    mem_free(schema->fields);
    mem_free(schema);
}

bool
schema_covers(const struct schema *schema, struct bytes key)
{
    uint32_t i;

    for (i = 0; i < schema->prefix_count; i++) {
        struct bytes prefix = schema->prefixes[i];

        if (key.size >= prefix.size &&
            bytes_equal(bytes_of(key.data, prefix.size), prefix))
            return true;
    }
    return false;
}

int
schema_find(const struct schema *schema, struct bytes name)
{
    uint32_t i;

    for (i = 0; i < schema->field_count; i++)
        if (bytes_equal(schema->fields[i].name, name)) return (int)i;
    return -1;
}
