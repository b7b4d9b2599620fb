/*
 * Redis and Kula list a field's flags as bare words. Valkey follows each with 0
 * or 1, spells some differently, and nests a vector's parameters.
 */
#include "ctl/migrate/index_command.h"

#include "base/memory.h"
#include "base/number.h"
#include "bus/wire.h"
#include "ctl/migrate/meter.h"
#include "ctl/segment.h"

struct translation {
    const char *in_info, *keyword;
};

static const struct translation field_flags[] = {
    {"CASESENSITIVE", "CASESENSITIVE"},
    {"SORTABLE", "SORTABLE"},
    {"UNF", "UNF"},
    {"NOSTEM", "NOSTEM"},
    {"NO_STEM", "NOSTEM"},
    {"NOINDEX", "NOINDEX"},
    {"WITHSUFFIXTRIE", "WITHSUFFIXTRIE"},
    {"WITH_SUFFIX_TRIE", "WITHSUFFIXTRIE"},
    {"INDEXEMPTY", "INDEXEMPTY"},
    {"INDEXMISSING", "INDEXMISSING"},
};

static const struct translation vector_options[] = {
    {"data_type", "TYPE"},
    {"dim", "DIM"},
    {"dimensions", "DIM"},
    {"distance_metric", "DISTANCE_METRIC"},
    {"M", "M"},
    {"m", "M"},
    {"ef_construction", "EF_CONSTRUCTION"},
};

/* Some releases show `unset` for an option that was not given. */
static const struct {
    const char *in_info, *keyword, *unset;
} definition_options[] = {
    {"key_type", "ON", ""},
    {"filter", "FILTER", ""},
    {"default_language", "LANGUAGE", "english"},
    {"language_field", "LANGUAGE_FIELD", "__language"},
    {"default_score", "SCORE", "1"},
    {"score_field", "SCORE_FIELD", "__score"},
    {"payload_field", "PAYLOAD_FIELD", "__payload"},
};

static void
put_count(struct buf *words, int64_t count)
{
    char digits[NUMBER_INT_ROOM];

    wire_put_bytes(words, bytes_of(digits, number_format_int(digits, count)));
}

static void
put_value(struct buf *words, const redisReply *value)
{
    if (value != NULL && value->type == REDIS_REPLY_INTEGER) {
        put_count(words, value->integer);
    } else {
        wire_put_bytes(words, value_bytes(value));
    }
}

/* Return false if the value is missing, empty or `unset`. */
static bool
put_option(struct buf *words, const char *keyword, const redisReply *value,
           const char *unset)
{
    struct bytes text = value_bytes(value);

    if (value == NULL || (value->type != REDIS_REPLY_INTEGER &&
                          (text.size == 0 || bytes_is_nocase(text, unset))))
        return false;
    wire_put_bytes(words, bytes_str(keyword));
    put_value(words, value);
    return true;
}

static void
put_values(struct buf *words, const redisReply *list)
{
    for (size_t i = 0; i < value_count(list); i++)
        put_value(words, value_at(list, i));
}

static void
put_list(struct buf *words, const char *keyword, const redisReply *list)
{
    if (list == NULL) return;
    wire_put_bytes(words, bytes_str(keyword));
    put_count(words, (int64_t)value_count(list));
    put_values(words, list);
}

static void
put_vector(struct buf *words, const redisReply *field)
{
    const redisReply *nested = value_find(field, "index");
    const redisReply *options = nested != NULL ? nested : field;
    const redisReply *algorithm = value_find(options, "algorithm");
    struct buf pairs = {0};
    int64_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(vector_options); i++) {
        const char *name = vector_options[i].in_info;
        const redisReply *value = value_find(options, name);

        count +=
            put_option(&pairs, vector_options[i].keyword,
                       value != NULL ? value : value_find(algorithm, name), "");
    }
    put_value(words, value_count(algorithm) > 0 ? value_find(algorithm, "name")
                                                : algorithm);
    put_count(words, 2 * count);
    wire_put_raw(words, buf_bytes(&pairs));
    buf_deinit(&pairs);
}

static bool
is_zero(const redisReply *value)
{
    return value != NULL && (value->type == REDIS_REPLY_INTEGER
                                 ? value->integer == 0
                                 : bytes_is_nocase(value_bytes(value), "0"));
}

static void
put_field(struct buf *words, const redisReply *field)
{
    enum { NAMES_END = 4 }; /* the path and the alias may look like flags */

    put_value(words, value_find(field, "identifier"));
    (void)put_option(words, "AS", value_find(field, "attribute"), "");
    put_value(words, value_find(field, "type"));
    if (value_is(field, "type", "VECTOR")) put_vector(words, field);
    (void)put_option(words, "SEPARATOR", value_find(field, "SEPARATOR"), "");
    (void)put_option(words, "WEIGHT", value_find(field, "WEIGHT"), "1");
    for (size_t i = 0; i < ARRAY_LEN(field_flags); i++) {
        for (size_t at = NAMES_END; at < value_count(field); at++) {
            if (bytes_equal(value_bytes(value_at(field, at)),
                            bytes_str(field_flags[i].in_info)) &&
                !is_zero(value_at(field, at + 1)))
                wire_put_bytes(words, bytes_str(field_flags[i].keyword));
        }
    }
}

void
index_command_from_info(struct bytes name, const redisReply *info,
                        struct buf *words)
{
    const redisReply *definition = value_find(info, "index_definition");
    const redisReply *prefixes = value_find(definition, "prefixes");
    const redisReply *fields = value_find(info, "attributes");

    wire_put_bytes(words, name);
    for (size_t i = 0; i < ARRAY_LEN(definition_options); i++)
        (void)put_option(words, definition_options[i].keyword,
                         value_find(definition, definition_options[i].in_info),
                         definition_options[i].unset);
    (void)put_option(words, "LANGUAGE", value_find(info, "language"),
                     "english");
    if (value_count(prefixes) > 0) put_list(words, "PREFIX", prefixes);
    put_values(words, value_find(info, "index_options"));
    put_list(words, "STOPWORDS", value_find(info, "stopwords_list"));
    put_list(words, "STOPWORDS", value_find(info, "stop_words"));
    wire_put_bytes(words, BYTES_LIT("SCHEMA"));
    for (size_t i = 0; i < value_count(fields); i++)
        put_field(words, value_at(fields, i));
}

struct bytes
index_command_name(struct bytes words)
{
    struct wire_reader reader = wire_reader(words);

    return wire_bytes(&reader);
}

static void
note(const char *what, struct bytes words, const char *why)
{
    struct buf name = {0};

    segment_put_key(&name, index_command_name(words), 128);
    meter_note("%s %.*s: %s", what, (int)name.used, name.data, why);
    buf_deinit(&name);
}

void
index_command_note_kept(struct bytes words)
{
    note("did not replace the search index", words, "it exists already");
}

/* A server without search repeats the arguments, which may be binary. */
static const char *
explain(const redisReply *error)
{
    if (!value_is_error(error, "ERR unknown command")) return error->str;
    return strstr(error->str, "kula-ctl config") != NULL
               ? "search is off; see the setting 'search'"
               : "FT.CREATE is an unknown command there";
}

enum index_creation
index_command_run(struct pipeline *ring, struct bytes words)
{
    struct wire_reader reader = wire_reader(words);
    struct bytes *args = mem_must_array(NULL, words.size + 1, sizeof(*args));
    enum index_creation result = INDEX_REFUSED;
    uint32_t count = 1;
    redisReply *reply;

    args[0] = BYTES_LIT("FT.CREATE");
    while (reader.at < reader.end && !reader.is_bad)
        args[count++] = wire_bytes(&reader);
    reply = pipeline_try(ring, 0, args, count);
    if (reply != NULL && reply->type != REDIS_REPLY_ERROR) {
        result = INDEX_CREATED;
    } else if (reply != NULL && strstr(reply->str, "already exists") != NULL) {
        result = INDEX_EXISTED;
    } else if (reply != NULL) {
        note("skipped the search index", words, explain(reply));
    }
    freeReplyObject(reply);
    mem_free(args);
    return result;
}
